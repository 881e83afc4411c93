"""The block of a small transaction, which C seals: it has the bytes that Python's encoding gives."""

from __future__ import annotations

import pytest

from fauna.chain.encoding import Header, block_hash, varint
from fauna.chain.merkle import leaf_hash, root_of
from fauna.native.library import seal_block
from fauna.shard.stamp import Stamp

STAMPS = (
    Stamp(1, ""),
    Stamp(1 << 60, "é@%"),
    Stamp(1_700_000_000_000_000, "root@localhost", "fauna-0123456789abcdef-7", (0, 1)),
    Stamp(5, "", "x" * 300, (3, 200, 70_000)),
    Stamp(5, "", "xa:5f2c:1:1:b3JkZXItNw:", ()),
)


@pytest.mark.parametrize("sizes", [[1], [127, 128], [5, 9_000, 300], [20] * 77])
@pytest.mark.parametrize("stamp", STAMPS)
def test_blocks_are_as_python_encodes_them(stamp: Stamp, sizes: list[int]) -> None:
    changes, previous = [bytes([number]) * size for number, size in enumerate(sizes)], bytes(range(32))
    root = root_of([leaf_hash(change) for change in changes])
    header = Header(3, 300, previous, root, len(changes), stamp.time_us, stamp.gtrid, stamp.shards, stamp.user, 0, 7).encode()
    payload = b"\0" + b"".join([varint(len(change)) + change for change in changes])
    sealed = seal_block(changes, 3, 300, previous, stamp.time_us, stamp.name(), stamp.user, 7)
    assert sealed[1:] == (header, payload, block_hash(header))
