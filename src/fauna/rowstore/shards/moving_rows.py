"""The entries by which the mover finds the rows of a slot, for which MariaDB has no index.

The mover adds an entry for each row that has to leave. While it runs, every write of a new key adds an unfiled entry in its own
transaction. An entry is only a hint: the row may be gone, or may have another slot by the time it is read.
"""

from __future__ import annotations

import marshal
import secrets
from collections.abc import Iterator, Sequence
from hashlib import blake2b
from typing import Final

from fauna.catalog.schema import Column
from fauna.rowstore.layout import Key, Layout
from fauna.rowstore.shards.schema import MOVING_ROWS

UNFILED: Final = -1
"""The slot of an entry whose row the mover has not read yet."""
_AT_ONCE: Final = 1000
_MARSHAL_VERSION: Final = 2


def tag_of(layout: Layout) -> int:
    """Return a number that changes when DDL may have changed the keys or slots of the table's rows."""
    columns = [layout.codecs[at].column for at in (*layout.key, *layout.shard_key)]
    described = f"({layout.table.id}, {len(layout.key)}, [{', '.join(map(_described, columns))}])"
    return int.from_bytes(blake2b(described.encode(), digest_size=7).digest(), "big")


def _described(column: Column) -> str:
    """Return a column's part of a tag. Tags are stored during a move, so this text must not change."""
    it = column.sql_type
    return (
        f"({column.number}, SqlType(kind=<Kind.{it.kind.name}: {it.kind.value}>, length={it.length}, scale={it.scale}, "
        f"unsigned={it.unsigned}, zerofill={it.zerofill}, collation={it.collation!r}, members={it.members!r}, wide={it.wide}))"
    )


def inserts(entries: Sequence[tuple[int, Key]], layout: Layout) -> Iterator[str]:
    """Yield the statements that add entries, each a slot and a key."""
    tag, first = tag_of(layout), secrets.randbits(62)
    rows = [
        f"({slot}, {first + n}, {tag}, X'{marshal.dumps(key, _MARSHAL_VERSION).hex()}')" for n, (slot, key) in enumerate(entries)
    ]
    for start in range(0, len(rows), _AT_ONCE):
        yield f"INSERT INTO {MOVING_ROWS} VALUES {', '.join(rows[start : start + _AT_ONCE])}"


def key_in(stored: bytes) -> Key:
    return tuple(marshal.loads(stored))
