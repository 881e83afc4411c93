"""A transaction's changes, netted: each row once, as it was before and as it is after."""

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
from fauna.shard.sqlite.chain.rows_to_read import RowsToRead
from fauna.shard.sqlite.chain.sealed_tables import SealedTables

ENGINE: Final = "sqlite"
CATALOG: Final = "catalog_entries"
"""Where the node keeps what tables mean: names, types.  It may change without any statement that SQLite is given."""
UNSEEN: Final = 0
"""What an image is of besides the kinds of changes: a row that the hook could not show."""
INSERTED: Final = -1
"""Many rows that were inserted: their changes, encoded, stand where the row after stands in others."""
CHANGED: Final = -2
"""Changes of many rows, likewise.  The rowids are those of the first and the last; the row before is empty when they ascend."""

Image = tuple[int, str, int, int, bytes, bytes]
"""(kind, table, rowid before, rowid after, encoded row before, encoded row after).  UNSEEN: the row before is empty unless a
definition has made it anew.  SCHEMA: the statement instead of the table."""


def encode_row_change(kind: int, name: bytes, key: int, key_after: int, before: bytes, after: bytes) -> list[bytes]:
    """Two, when the row has moved.  name: of the table, encoded."""
    if kind == UPDATE and key != key_after:
        return [encode_change(DELETE, name, key, before, b""), encode_change(INSERT, name, key_after, b"", after)]
    return [encode_change(kind, name, key_after if kind != DELETE else key, before, after)]


def encode_ddl(kind: int, subject: str) -> bytes:
    """SCHEMA, of a statement, or RESET, of a table."""
    return encode_schema(ENGINE, subject) if kind == SCHEMA else encode_reset(subject)


def netted(images: Sequence[Image], tables: SealedTables, to_read: RowsToRead) -> tuple[list[bytes], bool]:
    """The encoded changes, and whether DDL is among them."""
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
                changes += split_payload(after)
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
    """Tables with changes of many rows in which no row has changed twice: all were inserted, or the rowids ascend."""
    last: dict[str, int] = {}
    inserted: set[str] = set()  # without a word of their rowids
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
            continue  # as it was, or never there
        if before and after:
            kind = UPDATE
        elif before:
            kind = DELETE
        elif kind != REWRITE:
            kind = INSERT
        changes.append(encode_change(kind, tables.names[table], key, before, after))
    net.clear()
    return changes
