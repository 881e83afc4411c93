"""The net changes of a transaction: one before image and one after image for each row."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.chain.encoding import (
    DELETE,
    INSERT,
    RESET,
    REWRITE,
    SCHEMA,
    UPDATE,
    encode_change,
    encode_reset,
    encode_schema,
)
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import SealedTables

ENGINE: Final = "sqlite"
CATALOG: Final = "catalog_entries"
"""The catalog table, with SQL names and types. It can change without any DDL statement in SQLite."""
UNSEEN: Final = 0
"""The image kind of a row that the hook could not show."""
Image = tuple[int, str, int, int, bytes, bytes]
"""A captured change: (kind, table, old rowid, new rowid, encoded old row, encoded new row).

For UNSEEN the old row is empty unless DDL has rebuilt it. For SCHEMA the statement takes the place of the table.
"""


def encode_row_change(kind: int, name: bytes, key: int, key_after: int, before: bytes, after: bytes) -> list[bytes]:
    """Encode a row change, as two changes if the rowid has changed. `name` is the encoded table name."""
    if kind == UPDATE and key != key_after:
        return [encode_change(DELETE, name, key, before, b""), encode_change(INSERT, name, key_after, b"", after)]
    return [encode_change(kind, name, key_after if kind != DELETE else key, before, after)]


def encode_ddl(kind: int, subject: str) -> bytes:
    """Encode a SCHEMA change for a statement, or a RESET for a table."""
    return encode_schema(ENGINE, subject) if kind == SCHEMA else encode_reset(subject)


def netted(images: Sequence[Image], tables: SealedTables, to_read: RowsToRead) -> tuple[list[bytes], bool]:
    """Return the netted, encoded changes, and whether they include DDL."""
    changes: list[bytes] = []
    if len(images) == 1:
        kind, table, key, key_after, before, after = images[0]
        if 0 < kind < RESET and (kind != UPDATE or before != after):
            if tables.layout(table).without_rowid:
                key = key_after = 0
            return encode_row_change(kind, tables.names[table], key, key_after, before, after), table == CATALOG
    net: dict[tuple[str, int], tuple[int, bytes, bytes]] = {}
    defines = False
    for kind, table, key, key_after, before, after in images:
        if kind == UNSEEN:
            to_read.unseen[table, key] = to_read.unseen[table, key_after] = bool(before)
        elif kind >= RESET:
            defines = True
            if kind == RESET:
                to_read.empty(table)
            changes += _flushed(net, tables)
            changes.append(encode_ddl(kind, table))
        elif tables.layout(table).without_rowid:
            defines = defines or table == CATALOG
            changes += encode_row_change(kind, tables.names[table], 0, 0, before, after)
        else:
            if kind != INSERT and kind != REWRITE:
                known = net.get((table, key))
                if known is None:
                    net[table, key] = (DELETE, before, b"")
                else:
                    net[table, key] = (known[0], known[1], b"")
            if kind != DELETE:
                known = net.get((table, key_after))
                if known is None:
                    net[table, key_after] = (kind if kind == REWRITE else INSERT, b"", after)
                else:
                    net[table, key_after] = (known[0], known[1], after)
    changes += _flushed(net, tables)
    if to_read.unseen:
        changes += to_read.changes()
    return changes, defines


def _flushed(net: dict[tuple[str, int], tuple[int, bytes, bytes]], tables: SealedTables) -> list[bytes]:
    changes: list[bytes] = []
    for (table, key), (kind, before, after) in net.items():
        if before == after:
            continue  # unchanged, or inserted and deleted again
        if before and after:
            kind = UPDATE
        elif before:
            kind = DELETE
        elif kind != REWRITE:
            kind = INSERT
        changes.append(encode_change(kind, tables.names[table], key, before, after))
    net.clear()
    return changes
