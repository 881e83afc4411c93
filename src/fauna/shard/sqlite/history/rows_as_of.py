"""Reconstruction of a table's rows as of a block, by undoing all later changes to the current rows."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import apsw

from fauna.chain.encoding import RESET, REWRITE, SCHEMA, decode_change, decode_row, encode_row
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.history.version_tables import TABLE_DEFINITION, Layout
from fauna.sqltypes import Stored

_LATEST: Final = (1 << 63) - 1
# For each row changed after a given time: its value before the first change, or NULL if it did not exist.
_TOUCHED: Final = "CREATE TEMP TABLE IF NOT EXISTS touched (key INTEGER PRIMARY KEY, row BLOB)"
_TOUCH: Final = "INSERT OR IGNORE INTO temp.touched VALUES (?1, ?2)"
_IS_TOUCHED: Final = "SELECT 1 FROM temp.touched WHERE key = ?1"


def touch_rows(chain: BlockReader, scratch: apsw.Connection, layout: Layout, height: int) -> int:
    """Record in `scratch` the first change to each row of a table after block `height`. Return the table's drop time, or 0.

    `layout` is the table's layout at that block; ALTER adds columns at the end.
    """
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


def rows_before_changes(shard: apsw.Connection, scratch: apsw.Connection, layout: Layout) -> Iterator[tuple[Stored, ...]]:
    """Yield the table's rows before all changes that `touch_rows` recorded. `shard` is a connection to the shard's file."""
    columns = ", ".join(f'"{column}"' for column in layout.columns)
    for row in shard.cursor().execute(f'SELECT rowid, {columns} FROM "{layout.name}"'):
        if not scratch.cursor().execute(_IS_TOUCHED, (row[0],)).fetchall():
            yield tuple(row[1:])
    for (encoded,) in scratch.cursor().execute("SELECT row FROM temp.touched WHERE row IS NOT NULL"):
        yield decode_row(bytes(encoded))[0]
