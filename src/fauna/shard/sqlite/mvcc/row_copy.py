"""Copying rows by rowid between two connections of a shard."""

from __future__ import annotations

import json
from collections.abc import Collection

from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.writer import Writer

_LISTED = "rowid IN (SELECT value FROM json_each(?))"


def replace_rows(source: Handle, target: Writer, table: str, removed: Collection[int], copied: Collection[int]) -> None:
    """Delete the rows `removed` from the target, and then insert those of the rows `copied` that the source has.

    All are deleted first, because a unique value may have moved between rows. The caller has started both guards, and has
    turned off change capture and foreign keys. SQLite's errors are not translated.
    """
    shape, cursor = target.shapes.of(table), source.connection.cursor()
    try:
        target.do_again(f'DELETE FROM "{table}" WHERE {_LISTED}', (json.dumps(list(removed)),))
        rows = cursor.execute(f'SELECT {shape.written} FROM "{table}" WHERE {_LISTED}', (json.dumps(list(copied)),))
        target.handle.connection.executemany(target.shapes.insert_of(table), rows)
    finally:
        cursor.close(True)
