"""A row versions file of format 2, whose versions of all tables reach one block.

It is converted instead of rebuilt, because it may have the only copy of rows whose changes are pruned.
"""

from __future__ import annotations

from typing import Any, Final

import apsw

_FORMAT: Final = 2


def covers_all_tables(connection: apsw.Connection) -> bool:
    """Return whether the file has this format."""
    return bool(connection.execute("PRAGMA user_version").get == _FORMAT and connection.table_exists("main", "fauna_layouts"))


def built_tables(connection: apsw.Connection) -> list[Any]:
    """Return what would be the rows of `fauna_built`."""
    return connection.execute("SELECT DISTINCT name, height, 0 FROM fauna_layouts, fauna_indexed").fetchall()


def remove_old_tables(connection: apsw.Connection) -> None:
    """Drop the metadata, and the empty version tables that a shard had for layouts from before it was added."""
    layouts: list[Any] = connection.execute("SELECT name, columns FROM fauna_layouts").fetchall()
    own = {f"h{name[1:]}_{columns}" for name, columns in layouts}
    found = connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'h[0-9]*'").fetchall()
    for name in ("fauna_layouts", "fauna_schema", *[name for (name,) in found if name not in own]):
        connection.execute(f'DROP TABLE "{name!s}"')
