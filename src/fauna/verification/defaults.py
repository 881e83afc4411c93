"""Default values of added columns, which are absent from the chain's images of older rows."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from contextlib import closing

import apsw

from fauna.chain.encoding import encode_row
from fauna.shard.sqlite.columns import Execute, read_columns, value_before
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.history.layouts import TABLE_DEFINITION


def defaults_of(
    table: str, shards: Iterable[apsw.Connection], versions: Iterable[apsw.Connection], configure: Configure
) -> list[bytes]:
    """Return the encoded defaults by column position. For a dropped table, the definition comes from the row versions file."""
    # The shards are read at different moments, and the latest has the most columns.
    if found := max([_read(shard.execute, table) for shard in shards], key=len, default=None):
        return found
    for connection in versions:
        with contextlib.suppress(apsw.Error), closing(apsw.Connection(":memory:")) as made:
            configure(made)
            for (statement,) in connection.execute("SELECT statement FROM fauna_schema ORDER BY id").fetchall():
                defined = TABLE_DEFINITION.match(str(statement))
                if defined is not None and defined[2] == table and defined[1] != "DROP":
                    made.execute(str(statement))
            found = _read(made.execute, table)
            if found:
                return found
    return []


def _read(run: Execute, table: str) -> list[bytes]:
    return [encode_row((value_before(run, column),))[1:] for column in read_columns(run, table).stored]
