"""The rows that a table had after a block, found backwards: those that there are now, with all later changes undone."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import apsw

from fauna.chain.encoding import RESET, REWRITE, SCHEMA, decode_change, decode_row, encode_row
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.history.version_tables import TABLE_DEFINITION, Layout
from fauna.sqltypes import Stored

_LATEST: Final = (1 << 63) - 1
# What came first to each row after a time: the row that was there before, or NULL: there was none.
_TOUCHED: Final = "CREATE TEMP TABLE IF NOT EXISTS touched (key INTEGER PRIMARY KEY, row BLOB)"
_TOUCH: Final = "INSERT OR IGNORE INTO temp.touched VALUES (?1, ?2)"
_IS_TOUCHED: Final = "SELECT 1 FROM temp.touched WHERE key = ?1"


def touch_rows(chain: BlockReader, scratch: apsw.Connection, layout: Layout, height: int) -> int:
    """Note on `scratch` what was first done to each row of a table in the blocks after that one.  The time at which the table was
    dropped; 0: it was not.  layout: that it had then; ALTER adds columns at the end."""
    scratch.execute(_TOUCHED)
    scratch.execute("DELETE FROM temp.touched")
    altered = False
    for block in chain.blocks(height + 1, _LATEST):
        for encoded in chain.changes(block):
            change = decode_change(encoded)
            if change.kind == SCHEMA:
                found = TABLE_DEFINITION.match(change.statement)
                if found is not None and found[2] == layout.name:
                    if found[1] == "DROP":
                        return block.decoded().time_us
                    altered = True
            elif change.table == layout.name and change.kind != RESET:
                before: bytes | None = change.before or None
                row = change.row_after if change.kind == REWRITE else change.row_before
                if altered and row is not None:  # a REWRITE of that kind has each row as it was, and the new columns
                    before = encode_row(row[: len(layout.columns)])
                scratch.execute(_TOUCH, (change.key, before))
    return 0


def rows_then(shard: apsw.Connection, scratch: apsw.Connection, layout: Layout) -> Iterator[tuple[Stored, ...]]:
    """The rows of the table before everything that `touch_rows` has noted.  shard: a connection on the shard's file."""
    columns = ", ".join(f'"{column}"' for column in layout.columns)
    for row in shard.cursor().execute(f'SELECT rowid, {columns} FROM "{layout.name}"'):
        if not scratch.cursor().execute(_IS_TOUCHED, (row[0],)).fetchall():
            yield tuple(row[1:])
    for (encoded,) in scratch.cursor().execute("SELECT row FROM temp.touched WHERE row IS NOT NULL"):
        yield decode_row(bytes(encoded))[0]
