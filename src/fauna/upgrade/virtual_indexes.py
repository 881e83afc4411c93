"""The rebuild of indexes on virtual columns after an upgrade.

Such an index stores results of SQL functions. If a release corrects a function, the stored entries no longer match the
column, so lookups miss rows and a unique key admits duplicates. The file's `user_version` records the revision of the
functions that computed the entries. A rebuild changes no row and no definition, so it adds no block to the chain.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import apsw

from fauna.errors import SqlError
from fauna.shard.sqlite.columns import read_columns
from fauna.shard.sqlite.schema_edits import writable_schema
from fauna.shard.statement_thread import leniently

log = logging.getLogger(__name__)

FUNCTIONS_REVISION: Final = 21
"""Increase this number with every change to the result of a deterministic SQL function or conversion."""
_PROBLEMS_MAX: Final = 10
_CANDIDATES: Final = """
    SELECT i.name, i.tbl_name, i.sql FROM sqlite_schema AS i
    WHERE i.type = 'index' AND i.sql IS NOT NULL
      AND i.tbl_name IN (SELECT name FROM sqlite_schema WHERE type = 'table' AND sql LIKE '% GENERATED ALWAYS AS (%')
"""


def rebuild_outdated(connection: apsw.Connection, path: Path) -> None:
    """Rebuild the indexes on virtual columns, unless this revision of the functions computed them.

    An index that cannot be rebuilt, for example on a full disk, is logged and tried again at the next start.
    """
    if connection.execute("PRAGMA user_version").get == FUNCTIONS_REVISION:
        return
    indexes = list(indexes_on_virtual_columns(connection))
    is_complete = True
    for number, (name, definition) in enumerate(indexes, 1):
        log.info("Rebuilding index %d of %d on virtual columns in '%s' after an upgrade", number, len(indexes), path)
        try:
            _rebuild(connection, name, definition, path)
        except (apsw.Error, SqlError) as problem:
            is_complete = False
            log.warning("Index %s in '%s' cannot be rebuilt and may miss rows: %s. Run faunadb verify", name, path, problem)
    if is_complete:
        try:
            connection.execute(f"PRAGMA user_version = {FUNCTIONS_REVISION}")
        except apsw.FullError, apsw.IOError:
            log.warning("The disk of '%s' is full; its indexes are checked again at the next start", path)


@leniently()
def integrity_problems(connection: apsw.Connection) -> list[str]:
    """Run SQLite's integrity check, but do not compare rows with indexes in the tables that `rebuild_outdated` will reindex."""
    connection.execute("PRAGMA ignore_check_constraints = ON")  # a row that fails a corrected CHECK is not damaged
    is_current = connection.execute("PRAGMA user_version").get == FUNCTIONS_REVISION
    outdated = set() if is_current else {name for name, _ in indexes_on_virtual_columns(connection)}
    checks = [f"integrity_check({_PROBLEMS_MAX})"]
    if outdated:
        indexes = connection.execute("SELECT name, tbl_name FROM sqlite_schema WHERE type = 'index'").fetchall()
        tables = {table for _, table in indexes} - {table for name, table in indexes if name in outdated}
        checks = [f"quick_check({_PROBLEMS_MAX})", *[f'integrity_check("{table!s}")' for table in tables]]
    return [str(line) for check in checks for (line,) in connection.execute(f"PRAGMA {check}") if line != "ok"][:_PROBLEMS_MAX]


def indexes_on_virtual_columns(connection: apsw.Connection) -> Iterator[tuple[str, str]]:
    """Yield the name and definition of each index that reads a virtual column, directly or in an expression."""
    for name, table, definition in connection.execute(_CANDIDATES).fetchall():
        virtual = {column.name for column in read_columns(connection.execute, str(table)).columns if column.virtual}
        if not virtual.isdisjoint(re.findall(r"\w+", str(definition))):
            yield str(name), str(definition)


def _rebuild(connection: apsw.Connection, name: str, definition: str, path: Path) -> None:
    """Recompute an index. Rows that now share a unique value all get their entry, because no row may be lost."""
    try:
        connection.execute(f'REINDEX "{name}"')
    except apsw.ConstraintError:
        with connection:
            _redefine(connection, name, without_uniqueness(definition))
            connection.execute(f'REINDEX "{name}"')
            _redefine(connection, name, definition)
        log.warning("A unique key on a virtual column in '%s' has duplicates after the upgrade. Run faunadb doctor", path)


def without_uniqueness(definition: str) -> str:
    return definition.replace("CREATE UNIQUE INDEX", "CREATE INDEX", 1)


def _redefine(connection: apsw.Connection, name: str, definition: str) -> None:
    with writable_schema(connection, connection.execute, "fauna_reindex"):
        connection.execute("UPDATE sqlite_schema SET sql = ?1 WHERE type = 'index' AND name = ?2", (definition, name))
