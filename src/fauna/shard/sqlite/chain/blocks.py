"""Block reader for a shard's file, on any connection: a server's read connection or one to an offline file."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Collection, Generator, Iterator
from itertools import chain
from typing import Any, Final

import apsw

from fauna.chain.encoding import Header, Malformed, block_hash, decode_header, split_payload
from fauna.chain.packing import IN_PARTS, unpacked
from fauna.nodes import immutable
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.errors import translate

_HEADERS_AT_ONCE: Final = 512
_HEAD: Final = "SELECT header FROM fauna_blocks ORDER BY height DESC LIMIT 1"
_BLOCKS_AT_ONCE: Final = 32  # each has at most one part plus one change
_RANGE: Final = "SELECT height, header, payload FROM fauna_blocks WHERE height BETWEEN ?1 AND ?2 ORDER BY height LIMIT ?3"
_HEADERS: Final = "SELECT header FROM fauna_blocks WHERE height BETWEEN ?1 AND ?2 ORDER BY height"
HEADERS_OF: Final = "SELECT header FROM fauna_transactions JOIN fauna_blocks USING (height) WHERE gtrid = ?1"
"""The query for the headers of the blocks with a given gtrid."""
_COUNT_PARTS: Final = "SELECT count(*) FROM fauna_block_parts WHERE height = ?1"
_PARTS: Final = "SELECT payload FROM fauna_block_parts WHERE height = ?1 AND part >= ?2 ORDER BY part"
_PART: Final = "SELECT part, payload FROM fauna_block_parts WHERE height = ?1 AND part >= ?2 ORDER BY part LIMIT 1"


@immutable
class Block:
    """A stored block: the encoded header, and the payload with its codec byte."""

    height: int
    header: bytes
    payload: bytes

    def decoded(self) -> Header:
        return decode_header(self.header)

    @property
    def hash(self) -> bytes:
        return block_hash(self.header)


def rest_after(data: bytes) -> None:
    """Yield the interpreter lock after large `data` was copied, because it will be copied again."""
    if len(data) >= LARGE_BYTES:
        time.sleep(0)


class BlockReader:
    """A block reader. Each call reads the latest commits, or the snapshot of the connection's open transaction.

    It opens a transaction only while `blocks` is read, so slow callers should fetch one block at a time. Memory is bounded by
    the largest part of a block (about 1 MiB, or one change).
    """

    def __init__(self, connection: apsw.Connection) -> None:
        self._connection = connection

    def head(self) -> Header | None:
        """Return the header of the latest block, or None if the chain is empty."""
        for (header,) in self._rows(_HEAD):
            return decode_header(header)
        return None

    def header(self, height: int) -> bytes | None:
        for (header,) in self._rows(_HEADERS, height, height):
            return bytes(header)
        return None

    def must_get_header(self, height: int) -> Header:
        """Return a block's header. Raise Malformed if there is no such block."""
        header = self.header(height)
        if header is None:
            raise Malformed(f"block {height} is missing from the hash chain of commits; run faunadb verify")
        return decode_header(header)

    def must_get_block(self, height: int) -> Block:
        """Return a block. Raise Malformed if there is no such block."""
        for _, header, payload in self._rows(_RANGE, height, height, 1):
            return Block(height, bytes(header), bytes(payload))
        raise Malformed(f"block {height} is missing from the hash chain of commits; run faunadb verify")

    def headers(self, first: int, last: int) -> Iterator[bytes]:
        """Yield the encoded headers of the existing blocks from `first` to `last`, inclusive."""
        while first <= last:
            found = [bytes(row[0]) for row in self._rows(_HEADERS, first, min(last, first + _HEADERS_AT_ONCE - 1))]
            yield from found
            first += _HEADERS_AT_ONCE

    def headers_of(self, gtrid: str) -> list[bytes]:
        """Return the encoded headers of the blocks with this gtrid."""
        return [bytes(row[0]) for row in self._rows(HEADERS_OF, gtrid)]

    def blocks(self, first: int, last: int) -> Generator[Block]:
        """Yield the existing blocks from `first` to `last`, inclusive. The caller may stop early.

        Blocks are fetched in small batches, with no statement left open in between: that would pin the connection's snapshot
        until an abandoned generator happens to be closed.
        """
        while first <= last:
            rows = self._rows(_RANGE, first, last, _BLOCKS_AT_ONCE)
            for height, header, payload in rows:
                yield Block(int(height), bytes(header), bytes(payload))
            if len(rows) < _BLOCKS_AT_ONCE:
                return
            first = int(rows[-1][0]) + 1

    def changes(self, block: Block) -> Iterator[bytes]:
        """Return the encoded changes of a block in order. Raise Malformed if they cannot be read."""
        return chain.from_iterable(map(split_payload, self.payloads(block.height, block.payload)))

    def changes_at(self, height: int) -> Iterator[bytes]:
        """Return the `changes` of the block at `height`. Raise Malformed if there is no such block."""
        return self.changes(self.must_get_block(height))

    def payloads(self, height: int, payload: bytes, first_part: int = 0) -> Iterator[bytes]:
        """Yield the decompressed parts of a block's payload, each of whole changes. Raise Malformed if they cannot be read."""
        if payload != IN_PARTS:
            yield self._unpacked(payload)
            return
        expected = first_part
        while rows := self._rows(_PART, height, expected):
            part = rows[0][0]
            if part != expected:
                raise Malformed(f"part {expected} of a commit's recorded changes is missing")
            expected += 1
            rest_after(rows[0][1])
            yield self._unpacked(rows.pop()[1])

    def payloads_of(
        self, tables: Collection[str], first: int, last: int, *, newest_first: bool = False
    ) -> Generator[tuple[Header, bytes]]:
        """Yield the header and the decompressed parts of the blocks `first` to `last` that may have changes of these tables.

        `tables` are physical names; "sqlite" selects SCHEMA changes. A PRUNED entry counts as a change of its table. A part
        consists of whole changes, and may have those of other tables too. `newest_first` reverses blocks and parts, but not
        the changes within a part. Raise Malformed if a block is missing or cannot be read.
        """
        heights = range(max(first, 1), last + 1)
        for height in reversed(heights) if newest_first else heights:
            block = self.must_get_block(height)
            header, parts = block.decoded(), range(self.parts(block))
            for part in reversed(parts) if newest_first else parts:
                yield header, next(self.payloads(height, block.payload, part))

    def height_at(self, time_us: int) -> int:
        """Return the height of the latest block committed at or before `time_us`, or 0."""
        head = self.head()
        if head is None or head.time_us <= time_us:
            return head.height if head is not None else 0
        low, high = 0, head.height
        while low < high:
            middle = (low + high + 1) // 2
            if self.must_get_header(middle).time_us <= time_us:
                low = middle
            else:
                high = middle - 1
        return low

    def headers_at(self, times_us: list[int]) -> dict[int, Header]:
        """Return the header of the block at `height_at` for each of these ascending times, except those before the first block.

        All times are searched for together, so that no header is read twice."""
        head = self.head()
        found: dict[int, Header] = {}
        # Times whose block is the one with this header, or a later one below that height.
        searches: list[tuple[list[int], Header | None, int]] = [(times_us, None, head.height + 1 if head is not None else 1)]
        while searches:
            times, low, end = searches.pop()
            start = low.height if low is not None else 0
            if times and end - start > 1:
                middle = self.must_get_header((start + end) // 2)
                split = bisect_left(times, middle.time_us)
                searches += [(times[:split], low, middle.height), (times[split:], middle, end)]
            elif low is not None:
                found.update(dict.fromkeys(times, low))
        return found

    def stored(self, block: Block, first_part: int = 0) -> Iterator[bytes]:
        """Yield the payload as stored, each part with its codec byte."""
        if block.payload != IN_PARTS:
            yield from [block.payload][first_part:]
            return
        for (payload,) in self._connection.cursor().execute(_PARTS, (block.height, first_part)):
            yield bytes(payload)

    def parts(self, block: Block) -> int:
        """Return the number of parts that `stored` yields."""
        return 1 if block.payload != IN_PARTS else int(self._rows(_COUNT_PARTS, block.height)[0][0])

    def as_stored(self, first: int, last: int, first_part: int = 0) -> Iterator[tuple[int, int, int, bytes, bytes]]:
        """Yield (height, part number, number of parts, header if first part, stored payload) for the blocks `first` to `last`."""
        for block in self.blocks(first, last):
            parts = self.parts(block)
            for part, payload in enumerate(self.stored(block, first_part), first_part):
                yield block.height, part, parts, b"" if part else block.header, payload
            first_part = 0

    def _unpacked(self, payload: bytes) -> bytes:
        return unpacked(payload)

    def _rows(self, sql: str, *params: Any) -> list[tuple[Any, ...]]:
        return self._connection.cursor().execute(sql, params).fetchall()


class OwnBlockReader(BlockReader):
    """A block reader that owns its connection until it is closed, and translates SQLite's errors."""

    def _rows(self, sql: str, *params: Any) -> list[tuple[Any, ...]]:
        try:
            return self._connection.cursor().execute(sql, params).fetchall()
        except apsw.Error as raised:
            raise translate(raised) from None

    def close(self) -> None:
        self._connection.close(True)
