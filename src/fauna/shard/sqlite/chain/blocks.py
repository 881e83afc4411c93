"""Block reader for a shard's file, on any connection: a server's read connection or one to an offline file."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Collection, Generator, Iterator
from contextlib import contextmanager
from itertools import chain, zip_longest
from typing import Any, Final

import apsw

from fauna.chain.encoding import PRUNED, RESET, Header, Malformed, block_hash, decode_header, split_payload, text, zigzag
from fauna.chain.packing import IN_PARTS, PART_BYTES, RAW, Packer, unpacked
from fauna.nodes import immutable
from fauna.shard.sqlite.chain.labels import may_have
from fauna.shard.sqlite.chain.pack_format import PACK_BLOCKS_MAX, decode_headers, decode_part, decode_skeletons, payload_of
from fauna.shard.sqlite.chain.shared_values import Groups
from fauna.shard.sqlite.chain.tables import PARTS_MAX, place_of
from fauna.shard.sqlite.connection import LARGE_BYTES
from fauna.shard.sqlite.errors import translate

_HEADERS_AT_ONCE: Final = 512
_BLOCKS_AT_ONCE: Final = 32  # each has at most one part plus one change
_LABELS_AT_ONCE: Final = 16_384  # in blocks
_HEAD: Final = "SELECT header FROM fauna_blocks ORDER BY height DESC LIMIT 1"
_RANGE: Final = "SELECT height, header, payload, hash FROM fauna_blocks WHERE height BETWEEN ?1 AND ?2 ORDER BY height LIMIT ?3"
_HEADERS: Final = "SELECT header FROM fauna_blocks WHERE height BETWEEN ?1 AND ?2 ORDER BY height"
_HEIGHTS_OF: Final = "SELECT height FROM fauna_transactions WHERE gtrid = ?1 ORDER BY height"
LABELS: Final = "SELECT height, label FROM fauna_labels WHERE height BETWEEN ?1 AND ?2"
_FROM_PACK: Final = "FROM fauna_packs WHERE last >= ?1 ORDER BY last LIMIT 1"
_PACK: Final = f"SELECT first, last, last_us, label, headers, skeletons {_FROM_PACK}"
_PACK_HEADERS: Final = f"SELECT first, last, headers {_FROM_PACK}"
_PACK_END: Final = f"SELECT last, last_us {_FROM_PACK}"
_PACK_LABELS: Final = (
    f"SELECT first, last, label FROM fauna_packs WHERE last BETWEEN ?1 AND ?2 + {PACK_BLOCKS_MAX} AND first <= ?2"
)
_PART: Final = "SELECT label, is_packed, payload FROM fauna_parts WHERE place = ?1"
_PART_LABELS: Final = f"SELECT place - ?1, label, is_packed FROM fauna_parts WHERE place BETWEEN ?1 AND ?1 + {PARTS_MAX - 1}"
_OLD_PART: Final = "SELECT NULL, 0, payload FROM fauna_block_parts WHERE height = ?1 AND part = ?2"
_OLD_PARTS: Final = "SELECT part, NULL, 0 FROM fauna_block_parts WHERE height = ?1"

Marks = Collection[bytes] | None
"""If given, a packed payload that has none of these bytes outside its long values is read as empty, which is much faster."""
BlockRow = tuple[int, bytes, bytes, bytes | None]
"""A block's height, header and payload, and the hash that is stored with it unless it is packed."""


@immutable
class Block:
    """A block: the encoded header, and the payload with its codec byte."""

    height: int
    header: bytes
    payload: bytes

    def decoded(self) -> Header:
        return decode_header(self.header)

    @property
    def hash(self) -> bytes:
        return block_hash(self.header)


class Pack:
    """A decoded row of `fauna_packs`. Its `groups` can be read in any snapshot that has this same row."""

    def __init__(self, row: tuple[Any, ...], groups: Groups) -> None:
        self.row, self.groups = row, groups
        self.first: int = row[0]
        self.last: int = row[1]
        self.last_us: int = row[2]
        self.label: str = row[3]
        self.stored_headers: bytes = row[4]
        self.headers = decode_headers(self.first, self.last, row[4])
        self.skeletons = decode_skeletons(row[5], row[4], len(self.headers))


def rest_after(data: bytes) -> None:
    """Yield the interpreter lock after large `data` was copied, because it will be copied again."""
    if len(data) >= LARGE_BYTES:
        time.sleep(0)


def _joined(skeleton: bytes, groups: Groups, marks: Marks) -> bytes:
    return payload_of(skeleton, groups.__getitem__) if marks is None or any(map(skeleton.__contains__, marks)) else b""


def _marks_of_row(table: bytes, key: int) -> list[bytes]:
    """Return bytes of which every change that may concern this row has some."""
    return [table + zigzag(key), bytes([RESET]) + table, bytes([PRUNED]) + table]


def _missing(height: int) -> Malformed:
    return Malformed(f"block {height} is missing from the hash chain of commits; run faunadb verify")


class BlockReader:
    """A block reader. Each call reads the latest commits, or the snapshot of the connection's open transaction.

    Blocks read the same whether or not they are packed, also if that happens between two steps of a generator. No snapshot is
    held between the steps. Memory is bounded by a few dozen parts of a block (about 1 MiB each, or one change).
    """

    def __init__(self, connection: apsw.Connection) -> None:
        self._connection = connection
        self._has_packs: bool | None = None
        self._pack: Pack | None = None
        self._headers: tuple[int, tuple[bytes, ...]] = 0, ()  # a pack's first height and its headers, which never change

    # -- headers

    def head(self) -> Header | None:
        """Return the header of the latest block, or None if the chain is empty."""
        for (header,) in self.query(_HEAD):
            return decode_header(header)
        return None

    def header(self, height: int) -> bytes | None:
        first, headers = self._headers
        if not 0 <= height - first < len(headers):
            for (header,) in self.query(_HEADERS, height, height):
                return bytes(header)
            first, headers = self._packed_headers(height)
        return headers[height - first] if 0 <= height - first < len(headers) else None

    def must_get_header(self, height: int) -> Header:
        """Return a block's header. Raise Malformed if there is no such block."""
        header = self.header(height)
        if header is None:
            raise _missing(height)
        return decode_header(header)

    def headers(self, first: int, last: int) -> Iterator[bytes]:
        """Yield the encoded headers of the existing blocks from `first` to `last`, inclusive."""
        while first <= last:
            with self._snapshot():
                start, found = self._packed_headers(first)
                if found:
                    end, found = start + len(found), found[max(first - start, 0) : max(last + 1 - start, 0)]
                else:
                    end = first + _HEADERS_AT_ONCE
                    found = tuple([bytes(row[0]) for row in self.query(_HEADERS, first, min(last, end - 1))])
            yield from found
            first = end

    def headers_of(self, gtrid: str) -> list[bytes]:
        """Return the encoded headers of the blocks with this gtrid, oldest first."""
        return [header for (height,) in self.query(_HEIGHTS_OF, gtrid) if (header := self.header(height)) is not None]

    def _packed_headers(self, height: int) -> tuple[int, tuple[bytes, ...]]:
        """Return the first height and the headers of the first pack that reaches `height`, or no headers."""
        for first, last, stored in self._query_packs(_PACK_HEADERS, height):
            self._headers = first, decode_headers(first, last, stored)
            return self._headers
        return 0, ()

    def height_at(self, time_us: int) -> int:
        """Return the height of the latest block committed at or before `time_us`, or 0."""
        head = self.head()
        if head is None or head.time_us <= time_us:
            return head.height if head is not None else 0
        return next((height for _, height, _ in self._search([time_us], head.height)), 0)

    def headers_at(self, times_us: list[int]) -> dict[int, Header]:
        """Return the header of the block at `height_at` for each of these ascending times that has one."""
        head = self.head()
        found: dict[int, Header] = {}
        for times, height, header in self._search(times_us, head.height + 1 if head is not None else 1):
            found.update(dict.fromkeys(times, header or self.must_get_header(height)))
        return found

    def _search(self, times_us: list[int], end: int) -> Iterator[tuple[list[int], int, Header | None]]:
        """Yield times with the height of their block below `end`, and its header if that was read.

        All times are searched for together, so that no header is read twice. The search is split at the ends of packs where
        it can be, because their times are known without decoding them."""
        # Times whose block is the one at the first height, or a later one below the second.
        searches: list[tuple[list[int], int, Header | None, int]] = [(times_us, 0, None, end)]
        while searches:
            times, start, low, end = searches.pop()
            if times and end - start > 1:
                middle, header = (start + end) // 2, None
                packs = self._query_packs(_PACK_END, middle)
                if packs and packs[0][0] < end:
                    middle, time_us = packs[0]
                else:
                    header = self.must_get_header(middle)
                    time_us = header.time_us
                split = bisect_left(times, time_us)
                searches += [(times[:split], start, low, middle), (times[split:], middle, header, end)]
            elif times and start:
                yield times, start, low

    # -- blocks

    def must_get_block(self, height: int) -> Block:
        """Return a block. Raise Malformed if there is no such block."""
        for block in self.blocks(height, height):
            return block
        raise _missing(height)

    def blocks(self, first: int, last: int) -> Generator[Block]:
        """Yield the existing blocks from `first` to `last`, inclusive. The caller may stop early."""
        for height, header, payload, _ in self.block_rows(first, last):
            yield Block(int(height), bytes(header), bytes(payload))

    def block_rows(self, first: int, last: int, marks: Marks = None) -> Iterator[BlockRow]:
        """Yield the rows for `blocks`.

        They are fetched in small batches, with no statement left open in between: that would pin the connection's snapshot
        until an abandoned generator happens to be closed.
        """
        while first <= last:
            with self._snapshot():
                pack = self.pack_from(first)
                if pack is not None:
                    rows = self._rows_of(pack, max(first, pack.first), min(last, pack.last), marks)
                else:
                    rows = self._unpacked_rows(first, last)
            yield from rows
            if not rows or pack is None and len(rows) < _BLOCKS_AT_ONCE:
                return
            first = int(rows[-1][0]) + 1

    def pack_from(self, height: int) -> Pack | None:
        """Return the first pack that reaches `height`."""
        for row in self._query_packs(_PACK, height):
            if self._pack is None or self._pack.row != row:
                self._pack = Pack(row, Groups(self.query))
            return self._pack
        return None

    def _rows_of(self, pack: Pack, first: int, last: int, marks: Marks) -> list[BlockRow]:
        """Return the first few of these blocks of a pack."""
        rows: list[BlockRow] = []
        size = 0
        for height in range(first, min(last + 1, first + 4 * _BLOCKS_AT_ONCE)):
            skeleton = pack.skeletons[height - pack.first]
            payload = RAW + _joined(skeleton, pack.groups, marks) if skeleton else IN_PARTS
            rows.append((height, pack.headers[height - pack.first], payload, None))
            size += len(payload)
            if size > PART_BYTES:
                break
        return rows

    def _unpacked_rows(self, first: int, last: int) -> list[BlockRow]:
        return self.query(_RANGE, first, last, _BLOCKS_AT_ONCE)

    # -- changes

    def changes(self, block: Block) -> Iterator[bytes]:
        """Return the encoded changes of a block in order. Raise Malformed if they cannot be read."""
        return chain.from_iterable(map(split_payload, self.payloads(block.height, block.payload)))

    def changes_at(self, height: int) -> Iterator[bytes]:
        """Return the `changes` of the block at `height`. Raise Malformed if there is no such block."""
        return self.changes(self.must_get_block(height))

    def payloads(self, height: int, payload: bytes, first_part: int = 0) -> Iterator[bytes]:
        """Yield the decompressed parts of a block's payload, each of whole changes. Raise Malformed if they cannot be read."""
        if payload != IN_PARTS:
            yield unpacked(payload)
            return
        for part in range(first_part, len(self.part_labels(height))):
            yield self.part(height, part)

    def part_labels(self, height: int) -> list[tuple[str | None, bool]]:
        """Return, for each part of a block that has parts, its label if it has one, and whether it is packed."""
        with self._snapshot():
            rows = self._query_packs(_PART_LABELS, place_of(height, 0)) + self.query(_OLD_PARTS, height)
        found = {part: (label, bool(is_packed)) for part, label, is_packed in rows}
        try:
            return [found[part] for part in range(len(rows))]
        except KeyError as absent:
            raise Malformed(f"part {absent} of a commit's recorded changes is missing") from None

    def part(self, height: int, part: int, marks: Marks = None) -> bytes:
        """Return a decompressed part of a block that has parts."""
        is_packed, payload = self._part(height, part, marks)
        return payload if is_packed else unpacked(payload)

    def _part(self, height: int, part: int, marks: Marks = None) -> tuple[bool, bytes]:
        """Return whether a part is packed, and then its changes, or else its stored payload."""
        with self._snapshot():
            _, is_packed, payload = self.part_row(height, part)
            if is_packed:
                payload = _joined(decode_part(payload), Groups(self.query), marks)
        rest_after(payload)
        return is_packed, payload

    def part_row(self, height: int, part: int) -> tuple[str | None, bool, bytes]:
        """Return the label of a part, whether it is packed, and its stored bytes."""
        for label, is_packed, stored in self._query_packs(_PART, place_of(height, part)) or self.query(_OLD_PART, height, part):
            return label, bool(is_packed), stored
        raise Malformed(f"part {part} of a commit's recorded changes is missing")

    def payloads_of(
        self, tables: Collection[str], first: int, last: int, *, key: int | None = None
    ) -> Generator[tuple[Header, bytes]]:
        """Yield the header and the decompressed parts of the blocks `first` to `last` that may have changes of these tables.

        `tables` are physical names; "sqlite" selects SCHEMA changes. A PRUNED entry counts as a change of its table. A part
        consists of whole changes, and may have those of other tables too. With a `key`, changes of other rows may be left
        out. Raise Malformed if a block is missing or cannot be read.
        """
        names = [text(table) for table in tables]
        marks = names if key is None else [mark for name in names for mark in _marks_of_row(name, key)]
        for start in range(max(first, 1), last + 1, _LABELS_AT_ONCE):
            for heights in self.ranges_of(tables, start, min(last, start + _LABELS_AT_ONCE - 1)):
                for height, row in zip_longest(heights, self.block_rows(heights.start, heights[-1], marks)):
                    if row is None or row[0] != height:
                        raise _missing(height)
                    _, header, payload, _ = row
                    if payload == IN_PARTS:
                        yield from self._parts_of(decode_header(header), height, tables, marks)
                    elif any(map((changes := unpacked(payload)).__contains__, names)):
                        yield decode_header(header), changes

    def _parts_of(self, header: Header, height: int, tables: Collection[str], marks: Marks) -> Iterator[tuple[Header, bytes]]:
        for part, (label, _) in enumerate(self.part_labels(height)):
            found = [self.part(height, part, marks) if label is None or may_have(label, tables) else b""]
            if found[0]:
                yield header, found.pop()  # it may be large, so only the caller keeps it

    def ranges_of(self, tables: Collection[str], first: int, last: int) -> list[range]:
        """Return the heights from `first` to `last`, without those that labels show to have no changes of these tables."""
        with self._snapshot():
            labels = self._query_packs(_PACK_LABELS, first, last)
            labels += [(height, height, label) for height, label in self._query_packs(LABELS, first, last)]
        found: list[range] = []
        for start, end, label in sorted(labels):
            if not may_have(label, tables):
                found.append(range(first, start))
                first = end + 1
        return [heights for heights in (*found, range(first, last + 1)) if heights]

    def as_stored(self, first: int, last: int, first_part: int = 0) -> Iterator[tuple[int, int, int, bytes, bytes]]:
        """Yield (height, part number, number of parts, header if first part, payload) for the blocks `first` to `last`.

        Each payload has its codec byte, and is compressed as it was before it was packed.
        """
        packer = Packer()
        for height, header, payload, stored_hash in self.block_rows(first, last):
            if payload == IN_PARTS:
                parts = len(self.part_labels(height))
                for part in range(first_part, parts):
                    is_packed, found = self._part(height, part)
                    yield height, part, parts, b"" if part else header, packer.pack([found]) if is_packed else found
            elif not first_part:
                yield height, 0, 1, header, packer.packed(payload) if stored_hash is None else payload
            first_part = 0

    # -- the connection

    def query(self, sql: str, *params: Any) -> list[Any]:
        return self._connection.cursor().execute(sql, params).fetchall()

    def _query_packs(self, sql: str, *params: Any) -> list[Any]:
        """Run a query on tables that an offline file of format 2 or 3 does not have."""
        if self._has_packs is None:
            self._has_packs = self._connection.table_exists("main", "fauna_packs")
        return self.query(sql, *params) if self._has_packs else []

    @contextmanager
    def _snapshot(self) -> Iterator[None]:
        """Have the block's queries see one state. An unfinished query does that both in a transaction and outside one."""
        cursor = self._connection.cursor()
        try:
            cursor.execute("SELECT max(height) FROM fauna_blocks")
            yield
        finally:
            cursor.close(True)


class OwnBlockReader(BlockReader):
    """A block reader that owns its connection until it is closed, and translates SQLite's errors."""

    def query(self, sql: str, *params: Any) -> list[Any]:
        try:
            return super().query(sql, *params)
        except apsw.Error as raised:
            raise translate(raised) from None

    @contextmanager
    def _snapshot(self) -> Iterator[None]:
        try:
            with super()._snapshot():
                yield
        except apsw.Error as raised:
            raise translate(raised) from None

    def close(self) -> None:
        self._connection.close(True)
