"""SQLite virtual tables over the chains: fauna.blocks, fauna.changes and fauna.transactions.

Rows are produced on demand, in commit order (`changes`, `transactions`) or by shard and height (`blocks`). WHERE conditions
on shard, height and time bound the scan, LIMIT ends it early, and a transaction can be looked up by gtrid. SQLite does
everything else (other orders, counts, conditions on values) by reading all rows within the bounds.
"""

from __future__ import annotations

import heapq
import json
import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna import deferred
from fauna.catalog.literals import sqlite_name
from fauna.catalog.schema import Table
from fauna.chain.encoding import Header, block_hash, decode_header
from fauna.clock import parsed_us, shown
from fauna.nodes import immutable
from fauna.sql.fauna_schema import COLUMNS, GTRID_COLLATION, STREAMED
from fauna.sql.runtime.row_tables import RowCursor, RowTable

if TYPE_CHECKING:
    from fauna.changes.reader import ChangeSource
    from fauna.changes.transaction_events import PendingEvent
    from fauna.shard.reading_blocks import Blocks

type Source = Callable[[], ChangeSource | None]
Masked = Callable[[Table], frozenset[str]]
"""A function that returns the columns to mask for the running statement, given an earlier definition of a table."""
Row = tuple[Any, ...]
_LARGEST: Final = (1 << 62) - 1
_EQUAL: Final = apsw.SQLITE_INDEX_CONSTRAINT_EQ
_OPS: Final = {
    _EQUAL: "=",
    apsw.SQLITE_INDEX_CONSTRAINT_GE: ">=",
    apsw.SQLITE_INDEX_CONSTRAINT_GT: ">",
    apsw.SQLITE_INDEX_CONSTRAINT_LE: "<=",
    apsw.SQLITE_INDEX_CONSTRAINT_LT: "<",
}
_PLACE: Final = deferred.pattern(r"(\d{1,9}):(\d{1,18})", re.ASCII)  # an unnamed transaction is identified as shard:height
_BOUNDED: Final = ("shard", "height", "block", "time")
_COST: Final = 1e9
_AT_ONCE: Final = 256


@immutable
class Bounds:
    """The inclusive bounds of a scan. A `gtrid` of None matches any transaction."""

    shard: tuple[int, int] = (0, _LARGEST)
    height: tuple[int, int] = (1, _LARGEST)
    time_us: tuple[int, int] = (0, _LARGEST)
    gtrid: str | None = None


def register(connection: apsw.Connection, source: Source, masked: Masked) -> None:
    """Register the tables on a connection, as chain_blocks(until) and so on. `until` must be a settled time."""
    tables: dict[str, Callable[[_Chains, Bounds, int], Iterator[Row]]] = {
        "blocks": _blocks, "changes": partial(_changes, masked), "transactions": _transactions,
    }  # fmt: skip
    assert set(tables) == STREAMED
    for name, rows in tables.items():
        _Table([column.name for column in COLUMNS[name]], rows, source).register(connection, module_name(name))


def module_name(table: str) -> str:
    """Return the SQLite name of `fauna.<table>`."""
    return f"chain_{table}"


# ── rows ────────────────────────────────────────────────────────────────────────────────────────────────────────────────


class _Chains:
    """The chains of all shards, open for one query."""

    def __init__(self, source: ChangeSource) -> None:
        self.source = source
        self.readers = [shard.chain.open() for shard in source.shards()]

    def headers(self, bounds: Bounds, first_us: int, last_us: int) -> Iterator[Iterator[tuple[Header, bytes]]]:
        """Yield for each shard its headers within the bounds, in order and with their encoding."""
        for number, reader in enumerate(self.readers):
            if bounds.shard[0] <= number <= bounds.shard[1]:
                first = max(bounds.height[0], reader.height_at(first_us - 1) + 1)
                last = min(bounds.height[1], reader.height_at(last_us))
                yield _decoded(reader, first, last)

    def close(self) -> None:
        for reader in self.readers:
            reader.close()


def _decoded(reader: Blocks, first: int, last: int) -> Iterator[tuple[Header, bytes]]:
    for encoded in reader.headers(first, last):
        yield decode_header(encoded), encoded


def _blocks(chains: _Chains, bounds: Bounds, until_us: int) -> Iterator[Row]:
    for headers in chains.headers(bounds, bounds.time_us[0], min(bounds.time_us[1], until_us)):
        for header, encoded in headers:
            yield (
                header.shard, header.height, shown(header.time_us), block_hash(encoded).hex(), header.previous.hex(),
                header.root.hex(), header.changes, header.transaction, header.user, header.epoch, header.schema,
            )  # fmt: skip


def _grouped(chains: _Chains, bounds: Bounds, until_us: int) -> Iterator[list[Header]]:
    """Yield the headers of each transaction that has a block within the bounds."""
    from fauna.changes.transaction_events import by_transaction

    streams = chains.headers(bounds, bounds.time_us[0], min(bounds.time_us[1], until_us))
    group: list[Header] = []
    for header, _ in heapq.merge(*streams, key=lambda each: (each[0].time_us, each[0].shard)):
        if group and group[0].time_us != header.time_us:
            yield from by_transaction(group, chains.source.has_one_clock)
            group = []
        group.append(header)
    if group:
        yield from by_transaction(group, chains.source.has_one_clock)


def _transactions(chains: _Chains, bounds: Bounds, until_us: int) -> Iterator[Row]:
    for span in (bounds.time_us,) if bounds.gtrid is None else _times_of(chains, bounds.gtrid, bounds.time_us):
        chains.source.past.warn_of_incomplete_blocks(span[0], min(span[1], until_us))
        for found in _grouped(chains, Bounds(time_us=span), until_us):
            shards = [header.shard for header in found]
            first = found[0]
            yield (
                first.transaction, ",".join(map(str, shards)), ",".join([f"{each.shard}:{each.height}" for each in found]),
                shown(first.time_us), first.user, sum([header.changes for header in found]),
                partial(_statements, chains, found),
            )  # fmt: skip


def _statements(chains: _Chains, headers: list[Header]) -> str:
    from fauna.changes.statement_kinds import contents_of, kinds_of

    return kinds_of(headers, [contents_of(chains.readers[header.shard], header) for header in headers]).text()


def _times_of(chains: _Chains, gtrid: str, within_us: tuple[int, int]) -> list[tuple[int, int]]:
    """Return the commit times of the transactions with this name. As in MySQL, trailing spaces are ignored."""
    gtrid = gtrid.rstrip(" ")
    found = {decode_header(header).time_us for reader in chains.readers for header in reader.headers_of(gtrid)}
    place = _PLACE.fullmatch(gtrid)
    if place is not None and int(place[1]) < len(chains.readers):
        found |= {decode_header(header).time_us for header in chains.readers[int(place[1])].headers(*[int(place[2])] * 2)}
    return [(time_us, time_us) for time_us in sorted(found) if within_us[0] <= time_us <= within_us[1]]


def _changes(masked: Masked, chains: _Chains, bounds: Bounds, until_us: int) -> Iterator[Row]:
    """Yield the change stream's events from the first transaction within the bounds to the last."""
    from fauna.changes.later_secrets import with_masks
    from fauna.changes.position import Position

    if bounds.height == Bounds().height:
        chains.source.past.warn_of_incomplete_blocks(bounds.time_us[0], min(bounds.time_us[1], until_us))
    first_us, last_us = _LARGEST, 0
    for number, reader in enumerate(chains.readers):
        if bounds.shard[0] <= number <= bounds.shard[1]:
            first, last = reader.header(bounds.height[0]), reader.header(bounds.height[1]) or reader.header(_height(reader))
            if first is not None and last is not None:
                first_us = min(first_us, decode_header(first).time_us)
                last_us = max(last_us, decode_header(last).time_us)
    first_us = max(first_us, bounds.time_us[0])
    last_us = min(last_us, bounds.time_us[1], until_us)
    if first_us > last_us:
        return
    known: dict[int, tuple[Table, frozenset[str]]] = {}  # by the id of a table, which the entry keeps alive

    def visible(event: PendingEvent) -> PendingEvent:
        if id(event.table) not in known:
            known[id(event.table)] = event.table, masked(event.table)
        return with_masks(event, known[id(event.table)][1])

    stream = chains.source.open(str(Position(first_us)), whole=False, visible=visible)
    try:
        while stream.is_behind:
            for each in stream.fetch(_AT_ONCE):
                event = json.loads(each.json)
                source = event["source"]
                if source["ts_us"] > last_us:
                    return
                yield _change(each.position, event, source)
    finally:
        stream.close()


def _height(reader: Blocks) -> int:
    head = reader.head()
    return head.height if head is not None else 0


def _change(position: str, event: dict[str, Any], source: dict[str, Any]) -> Row:
    from fauna.changes.event import DDL

    after = event["after"]
    if event["op"] == DDL:
        after = {"ddl": event["ddl"], "tableChanges": event["tableChanges"]}
    return (
        source["shard"], source["block"], position, source["db"], source["table"], event["op"], _dumped(event.get("key")),
        _dumped(event["before"]), _dumped(after), shown(source["ts_us"]), source["user"], source["txId"],
    )  # fmt: skip


def _dumped(value: Any) -> str | None:
    return None if value is None else json.dumps(value, ensure_ascii=False, separators=(",", ":"))


# ── virtual tables (https://rogerbinns.github.io/apsw/vtable.html) ────────────────────────────────────────────────────


class _Table(RowTable):
    def __init__(self, names: Sequence[str], rows: Callable[[_Chains, Bounds, int], Iterator[Row]], source: Source) -> None:
        super().__init__([*map(sqlite_name, names), "until HIDDEN"])
        self._names = names
        self._rows = rows
        self._source = source

    def BestIndexObject(self, index: apsw.IndexInfo) -> bool:  # noqa: N802
        """Choose the conditions that bound the scan. SQLite checks them again."""
        plan: list[str] = []
        for place in range(index.nConstraint):
            condition = self._condition(index, place) if index.get_aConstraint_usable(place) else ""
            if condition:
                plan.append(condition)
                index.set_aConstraintUsage_argvIndex(place, len(plan))
                index.set_aConstraintUsage_omit(place, condition == "until=")
        index.idxStr = " ".join(plan)
        index.estimatedCost = 1.0 if "gtrid=" in plan else _COST / (1 + 10 * len(plan))
        return True

    def _condition(self, index: apsw.IndexInfo, place: int) -> str:
        """Return the column name and operator of a condition that bounds the scan, or "" for any other."""
        column, op = index.get_aConstraint_iColumn(place), index.get_aConstraint_op(place)
        name = "until" if column == len(self._names) else self._names[column] if column >= 0 else ""
        if name == "until" and op == _EQUAL:
            return "until="
        if name == "gtrid" and op == _EQUAL:  # another collation may match names that the index does not find
            return "gtrid=" if index.get_aConstraint_collation(place) == GTRID_COLLATION else ""
        return f"{name}{_OPS[op]}" if name in _BOUNDED and op in _OPS else ""

    def Open(self) -> _Cursor:  # noqa: N802
        return _Cursor(self._rows, self._source)


class _Cursor(RowCursor):
    def __init__(self, rows: Callable[[_Chains, Bounds, int], Iterator[Row]], source: Source) -> None:
        self._make = rows
        self._source = source
        self._chains: _Chains | None = None

    def Filter(self, number: int, plan: str, values: Sequence[Any]) -> None:  # noqa: N802
        source = self._source()
        until_us = 0
        limits = {"shard": (0, _LARGEST), "height": (1, _LARGEST), "time": (0, _LARGEST)}
        gtrid: str | None = None
        for condition, value in zip(plan.split(), values, strict=True):
            name = condition.rstrip("<>=")
            op = condition[len(name) :]
            if name == "until":
                until_us = int(value)
                continue
            if name == "gtrid":
                gtrid = str(value)
                continue
            name = "height" if name == "block" else name
            bound = _time_us(value) if name == "time" else value
            if isinstance(bound, (int, float)) and not isinstance(bound, bool):
                limits[name] = _narrowed(limits[name], op, bound)
        if source is None or not until_us:
            return self.start(())
        self._chains = self._chains or _Chains(source)
        self.start(self._make(self._chains, Bounds(limits["shard"], limits["height"], limits["time"], gtrid), until_us))

    def Column(self, place: int) -> Any:  # noqa: N802
        """Return a value. One that needs the block's changes is a function in the row, so only queries that use it pay."""
        value = super().Column(place)
        return value() if callable(value) else value

    def Close(self) -> None:  # noqa: N802
        super().Close()
        if self._chains is not None:
            self._chains.close()
            self._chains = None


def _narrowed(limits: tuple[int, int], op: str, bound: float) -> tuple[int, int]:
    low, high = limits
    whole = int(bound)  # rounds towards zero; SQLite checks the condition again
    if op in ("=", ">=", ">"):
        low = max(low, whole)
    if op in ("=", "<=", "<"):
        high = min(high, whole + (whole != bound))
    return low, high


def _time_us(value: Any) -> int | None:
    """Convert a DATETIME(6) to the chain's time. Return None, meaning no bound, for an invalid value."""
    try:
        return parsed_us(str(value))
    except ValueError:
        return None
