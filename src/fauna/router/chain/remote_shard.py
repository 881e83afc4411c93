"""A shard's ledgers behind the interfaces through which history, change streams and proofs read an embedded shard."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing
from functools import partial
from itertools import count
from typing import Any, Final, NamedTuple

from fauna.catalog.sqlite.row_versions import CURRENT, ROW_END, ROW_START
from fauna.chain.encoding import Change, Header, Malformed, block_hash, decode_change, decode_header
from fauna.cluster.peer_client import Unreachable
from fauna.errors import error
from fauna.router.chain.ledgers import ShardLedgers
from fauna.shard.row_versions import Turn
from fauna.sqltypes import Row, Stored
from fauna.txn.history_gaps import Gap

Condition = tuple[str, str, Stored]
"""A column, an operator and a value."""
_BLOCKS_AT_ONCE: Final = 256
_FIRST_PAGE_ROWS, _PAGE_ROWS_MAX = 256, 16_384


class RemoteBlocks:
    """A `shard.reading_blocks.OpenBlocks` for the blocks up to the closed time. A long scan reads further ahead."""

    def __init__(self, ledgers: ShardLedgers) -> None:
        self._ledgers = ledgers
        self._headers: dict[int, bytes] = {}
        self._changes: dict[int, list[bytes] | None] = {}
        self._missing = 0, 0  # a height, and the closed time at which it did not exist

    def close(self) -> None:
        self._headers, self._changes = {}, {}

    def _ahead(self, what: str, known: Mapping[int, object], height: int) -> dict[int, Any]:
        more = min(4 * len(known), _BLOCKS_AT_ONCE) if height - 1 in known else 0
        return dict(enumerate(self._ledgers.call(what, height, height + more), height))

    def head(self) -> Header | None:
        height = self.height_at(CURRENT)
        return self.must_get_header(height) if height else None

    def header(self, height: int) -> bytes | None:
        asked = height, self._ledgers.closed_us
        if height > 0 and height not in self._headers and asked != self._missing:
            self._headers = self._ahead("headers", self._headers, height)
            self._missing = (0, 0) if self._headers else asked
        return self._headers.get(height)

    def must_get_header(self, height: int) -> Header:
        header = self.header(height)
        if header is None:
            raise Malformed(f"block {height} is missing from the hash chain of commits; run faunadb verify")
        return decode_header(header)

    def headers(self, first: int, last: int) -> Iterator[bytes]:
        first = max(first, 1)
        while first <= last and (found := self._ledgers.call("headers", first, min(last, first + 4 * _BLOCKS_AT_ONCE))):
            yield from found
            first += len(found)

    def headers_of(self, gtrid: str) -> Sequence[bytes]:
        return list(self._ledgers.call("headers_of", gtrid))

    def height_at(self, time_us: int) -> int:
        return int(self._ledgers.call("height_at", time_us))

    def headers_at(self, times_us: list[int]) -> dict[int, Header]:
        return {time_us: decode_header(header) for time_us, header in self._ledgers.call("headers_at", times_us)}

    def changes_at(self, height: int) -> Iterator[bytes]:
        if height not in self._changes:
            self._changes = self._ahead("changes", self._changes, height)
        if height not in self._changes:
            raise Malformed(f"block {height} is missing from the hash chain of commits; run faunadb verify")
        changes = self._changes[height]
        return iter(changes) if changes is not None else self._in_parts(height)

    def as_stored(self, first: int, last: int) -> Iterator[Row]:
        member, rows = self._ledgers.at_any("stored", first, 0, last)
        while rows:
            yield from map(tuple, rows)
            try:  # another node may have pruned the block differently
                rows = self._ledgers.at(member, "stored", rows[-1][0], rows[-1][1] + 1, last)
            except Unreachable as problem:
                raise error("LEDGER_LOST", member, problem) from None

    def _in_parts(self, height: int) -> Iterator[bytes]:
        left = self.must_get_header(height).changes
        for part in count():
            changes = self._ledgers.call("part", height, part)
            if not changes:
                break
            left -= len(changes)
            yield from changes
        if left:
            raise Malformed(f"block {height} was pruned while it was read, or is damaged")


class RemoteProofs:
    """A `chain.source.ChainSource` that ends at a closed time, so that a checkpoint has all or nothing of each transaction."""

    def __init__(self, ledgers: ShardLedgers, until_us: int) -> None:
        self.shard, self._ledgers, self._until_us = ledgers.number, ledgers, until_us
        self._blocks = RemoteBlocks(ledgers)

    def height(self) -> int:
        return self._blocks.height_at(self._until_us)

    def header(self, height: int) -> bytes:
        return self._blocks.must_get_header(height).encode()

    def changes(self, height: int) -> Sequence[bytes]:
        return list(self._blocks.changes_at(height))

    def hashes(self, first: int, last: int) -> Sequence[bytes]:
        return [block_hash(header) for header in self._blocks.headers(first, last)]

    def subtree(self, level: int, index: int) -> bytes:
        return bytes(self._ledgers.call("subtree", level, index))


class RemoteChain:
    """The reading half of `shard.reading_blocks.Chain`."""

    def __init__(self, ledgers: ShardLedgers) -> None:
        self._ledgers = ledgers

    def open(self) -> RemoteBlocks:
        return RemoteBlocks(self._ledgers)

    def reading(self) -> AbstractContextManager[RemoteBlocks]:
        return closing(self.open())

    def header(self, height: int) -> Header | None:
        found = self.open().header(height)
        return decode_header(found) if found is not None else None

    def blocks_of(self, name: str) -> list[int]:
        number, _, height = name.partition(":")
        if number == str(self._ledgers.number) and height.isdecimal() and len(height) < 18 and self.header(int(height)):
            return [int(height)]
        return sorted([decode_header(header).height for header in self.open().headers_of(name)])[-1:]

    def changes_of(self, height: int) -> Iterator[tuple[Change, int]]:
        blocks = self.open()
        time_us = blocks.must_get_header(height).time_us
        return ((decode_change(change), time_us) for change in blocks.changes_at(height))


def table_id_of(version_table: str) -> int:
    return int(version_table[1:].partition("_")[0])


class RemoteLayout(NamedTuple):
    table: str
    columns: tuple[str, ...]
    row_start: int
    row_end: int


class RemoteVersions:
    """The reading half of a shard's row versions."""

    def __init__(self, ledgers: ShardLedgers) -> None:
        self._ledgers = ledgers

    def layouts(self, name: str) -> Sequence[RemoteLayout]:
        return [RemoteLayout(table, tuple(columns), *times) for table, columns, *times in self._ledgers.call("layouts", name)]

    def coverage(self, table_id: int, time_us: int) -> tuple[str, int]:
        """Return the shard's version table and the start of its retained history; raise error 1525 in a gap."""
        table, kept_us, gaps = self._ledgers.call("coverage", table_id, time_us)
        if gaps:
            raise Gap(*gaps[0]).refusal(time_us)
        return table, kept_us

    def warn_of_gap(self, table_id: int, from_us: int, until_us: int) -> None:
        """Add a warning to the running statement if the period overlaps a gap. Each gap is reported once."""
        for gap in self._ledgers.call("first_gap", table_id, from_us, until_us):
            Gap(*gap).warn()

    def scan(self, table: str, columns: Sequence[str], conditions: Sequence[Condition], until_us: int) -> Iterator[Row]:
        """Yield the versions that were known at `until_us`: the columns, row_start, row_end and a number."""
        query, limit = (table, [*columns, ROW_START, ROW_END], [*conditions, (ROW_START, "<=", until_us)]), _FIRST_PAGE_ROWS
        member, (rows, has_more) = self._ledgers.at_any("scan", *query, 0, limit)
        while True:
            yield from [(*row[:-2], row[-2] if row[-2] <= until_us else CURRENT, row[-1]) for row in rows]
            if not has_more:
                return
            limit = min(limit * 4, _PAGE_ROWS_MAX)
            try:  # another node may number its versions differently
                rows, has_more = self._ledgers.at(member, "scan", *query, rows[-1][-1], limit)
            except Unreachable as problem:
                raise error("LEDGER_LOST", member, problem) from None

    def _whole(self, layout: RemoteLayout, conditions: Sequence[Condition]) -> Iterator[Row]:
        return (row[:-1] for row in self.scan(layout.table, layout.columns, conditions, self._ledgers.closed_us))

    def of_row(self, layout: RemoteLayout, key: Mapping[str, Stored]) -> list[Row]:
        self.coverage(table_id_of(layout.table), self._ledgers.closed_us)
        times = (ROW_START, ">=", layout.row_start), (ROW_START, "<", layout.row_end)
        return list(self._whole(layout, [*[(name, "=", value) for name, value in key.items()], *times]))

    def turns(self, layout: RemoteLayout, keys: Sequence[Mapping[str, Stored]], after_us: int) -> Iterator[Turn]:
        versions: Iterator[Any] = (version for key in keys for version in self.of_row(layout, key))
        after_us = max(after_us, layout.row_start)
        for *row, start_us, end_us in versions:
            yield from [(us, tuple(row), sign) for us, sign in ((start_us, 1), (end_us, -1)) if after_us < us < layout.row_end]

    def begun(self, name: str, time_us: int) -> Iterator[tuple[RemoteLayout, Row]]:
        for layout in [each for each in self.layouts(name) if each.row_start == time_us]:
            yield from ((layout, row[:-2]) for row in self._whole(layout, [(ROW_START, "=", time_us)]))

    def current_at(self, name: str, time_us: int) -> Iterator[tuple[RemoteLayout, Row]]:
        for layout in [each for each in self.layouts(name) if each.row_start <= time_us < each.row_end]:
            conditions = [(ROW_START, "<=", time_us), (ROW_END, ">", time_us)]
            yield from ((layout, row[:-2]) for row in self._whole(layout, conditions))


class RemoteCatalogs:
    """A `shard.row_versions.CatalogVersions`, whose methods the ledger runs."""

    def __init__(self, ledgers: ShardLedgers) -> None:
        self._ledgers = ledgers

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return partial(self._ledgers.call, "catalogs", name)


class RemoteHistory:
    def __init__(self, ledgers: ShardLedgers) -> None:
        self.versions, self.catalogs = RemoteVersions(ledgers), RemoteCatalogs(ledgers)

    def know(self, time_us: int) -> None:
        """Do nothing: a ledger indexes its blocks before it answers."""


class RemoteShard:
    """The part of `shard.chained.ChainedShard` that reads the chain."""

    def __init__(self, ledgers: ShardLedgers) -> None:
        self.ledgers, self.number = ledgers, ledgers.number
        self.chain, self.past = RemoteChain(ledgers), RemoteHistory(ledgers)

    @property
    def time_us(self) -> int:
        return self.ledgers.latest_us

    @property
    def height(self) -> int:
        return self.ledgers.height

    def sync(self) -> None:
        """Do nothing: a sealed transaction is in the binlogs of two nodes."""
