"""A large transaction's changes are read back from its spool file, however large a single change is."""

from __future__ import annotations

import random
import tracemalloc
from bisect import bisect_right
from itertools import accumulate
from typing import Any

from fauna.chain.encoding import DELETE, INSERT, REWRITE, encode_change, encode_row, text, varint
from fauna.chain.packing import RAW, Packer
from fauna.native.library import split_changes
from fauna.shard.spool import Spool
from fauna.shard.sqlite.chain.block_prefix import encode_changes


class Counting:
    """A file that counts how often it is read."""

    def __init__(self, file: Any) -> None:
        self.file = file
        self.reads = 0

    def read(self, size: int) -> Any:
        self.reads += 1
        return self.file.read(size)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.file, name)


def test_changes_of_any_size_in_their_order() -> None:
    spool = Spool()
    changes = [bytes((i % 251,)) * size for i, size in enumerate((0, 1, 127, 128, 300_000, 5, 262_141, 262_144, 2_000_000, 7))]
    for change in changes:
        spool.add(change)
    assert list(spool) == changes
    spool.close()


def test_a_large_change_is_read_at_once() -> None:
    """Piece by piece, each with all that came before it, 30 MB would be copied a hundred times."""
    spool = Spool()
    spool.add(b"x" * 20_000_000)
    spool._file = counting = Counting(spool._file)
    assert [len(change) for change in spool] == [20_000_000]
    assert counting.reads <= 4
    spool.close()


def test_large_changes_are_not_copied() -> None:
    """Copying 20 MB holds the GIL and blocks all other threads."""
    change = random.Random(1).randbytes(20_000_000)
    spool = Spool()
    tracemalloc.start()
    try:
        spool.add(change)
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
        found = next(iter(spool))
        assert tracemalloc.get_traced_memory()[1] < len(change) + 1_000_000
    finally:
        tracemalloc.stop()
        spool.close()
    assert found == change


def test_what_does_not_get_smaller_is_packed_without_another_copy() -> None:
    change = random.Random(1).randbytes(20_000_000)
    tracemalloc.start()
    try:
        packed = Packer().pack([b"length", change])
        # The payload, and its compressed form.
        assert tracemalloc.get_traced_memory()[1] < 2 * len(change) + 1_000_000
    finally:
        tracemalloc.stop()
    assert packed[:1] == RAW
    assert packed[1:] == b"length" + change


def test_only_complete_changes_are_split_off() -> None:
    changes = [bytes(size) for size in (0, 1, 127, 128, 0, 300)]
    framed = [varint(len(change)) + change for change in changes]
    data, ends = b"".join(framed), [0, *accumulate(map(len, framed))]
    for end in range(len(data) + 1):
        count = bisect_right(ends, end) - 1
        assert split_changes(data[:end]) == (changes[:count], ends[count])
    assert split_changes(b"\x01a" + b"\xff" * 12 + b"\x01") == ([b"a"], 2)


def test_c_encodes_changes_as_python_does() -> None:
    rows = [(1, None), (-(1 << 63), "é", b"\0", -0.0, 1 << 62), ((1 << 63) - 1, "", b"", "x" * 70_000)]
    for kind in (INSERT, DELETE, REWRITE):
        expected = [encode_change(kind, text("t7"), row[0], encode_row(row[1:]), b"") for row in rows]
        assert encode_changes(kind, "t7", rows) == expected
