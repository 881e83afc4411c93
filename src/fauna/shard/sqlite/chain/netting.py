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
    decode_change,
    encode_change,
    encode_reset,
    encode_schema,
    split_payload,
)
from fauna.shard.spool import split_changes
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import SealedTables

ENGINE: Final = "sqlite"
CATALOG: Final = "catalog_entries"
"""The catalog table, with SQL names and types. It can change without any DDL statement in SQLite."""
UNSEEN: Final = 0
"""The image kind of a row that the hook could not show."""
INSERTED: Final = -1
"""The image kind of many inserted rows, whose encoded changes take the place of the new row."""
CHANGED: Final = -2
"""The image kind of many changed rows. The rowids are the first and the last; the old row is empty if they ascend."""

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
    apart = _changed_once(images) if any(image[0] < 0 for image in images) else frozenset()
    for kind, table, key, key_after, before, after in images:
        if kind < 0:
            if table in apart:
                changes += split_changes(after)[0]
            else:
                _net_many(net, table, after)
        elif kind == UNSEEN:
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


def _changed_once(images: Sequence[Image]) -> frozenset[str]:
    """Return the tables with bulk changes in which no row changed twice: all were inserts, or the rowids ascend."""
    last: dict[str, int] = {}
    inserted: set[str] = set()  # their rowids are unknown
    changed: set[str] = set()
    mixed: set[str] = set()
    for kind, table, key, key_after, before, _ in images:
        if kind == INSERTED:
            inserted.add(table)
            continue
        if kind != INSERT:
            changed.add(table)
        once = not before if kind == CHANGED else UNSEEN < kind < RESET and key == key_after
        if not once or table in last and key <= last[table]:
            mixed.add(table)
        last[table] = key_after
    return frozenset((last.keys() | inserted) - (changed & (mixed | inserted)))


def _net_many(net: dict[tuple[str, int], tuple[int, bytes, bytes]], table: str, payload: bytes) -> None:
    for encoded in split_payload(payload):
        change = decode_change(encoded)
        key = table, change.key
        known = net.get(key)
        net[key] = (change.kind, change.before, change.after) if known is None else (known[0], known[1], change.after)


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
