"""Row events for an instant ADD COLUMN or DROP COLUMN: the table's rows are emitted again with its new columns.

The chain has only the DDL statement. The rows come from the row versions that begin at its time. A cluster's ledger deletes the
rows in the same block if it lacks their new values; these deletions are not events, because the table is reported as emptied.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from fauna.catalog.sqlite.dropped_columns import DROP_MARKER
from fauna.catalog.sqlite.row_versions import Layout
from fauna.chain.encoding import (
    DELETE,
    RESET,
    REWRITE,
    SCHEMA,
    decode_change,
    encode_change,
    encode_reset,
    encode_row,
    read_text,
    text,
)
from fauna.shard.row_versions import Past
from fauna.sqltypes import Row

_ADDS: Final = re.compile(r"\s*ALTER TABLE \"?(\w+)\"? ADD COLUMN ", re.ASCII)
_ROW_ID: Final = "_rowid"


def with_rows(past: Past, time_us: int, changes: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the changes of a DDL block at `time_us`, followed by the rows whose columns it changed."""
    added: dict[str, None] = {}
    for encoded in changes:
        if encoded[0] == DELETE and read_text(encoded, 1)[0] in added:
            continue
        yield encoded
        if encoded[0] == SCHEMA:
            statement = decode_change(encoded).statement
            found = _ADDS.match(statement) or DROP_MARKER.match(statement)
            if found is not None:
                added[found[1]] = None
        elif encoded[0] == RESET:
            added.pop(decode_change(encoded).table, None)
    if added:
        past.know(time_us)
    for table in added:
        yield from as_rewritten(table, past.versions.begun(table, time_us))


def as_rewritten(table: str, rows: Iterable[tuple[Layout, Row]]) -> Iterator[bytes]:
    """Yield the changes that would empty a table and write these rows."""
    yield encode_reset(table)
    name = text(table)
    for layout, row in rows:
        key = row[layout.columns.index(_ROW_ID)] if _ROW_ID in layout.columns else 0
        assert isinstance(key, int)
        yield encode_change(REWRITE, name, key, b"", encode_row(row))
