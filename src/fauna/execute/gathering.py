"""The fetching of gathers into a scratch database, with lookups.  `plan.fetch_order` makes the choices."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor, Future, wait
from contextlib import closing, nullcontext
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.errors import SqlError, error
from fauna.nodes import immutable
from fauna.plan.context import StatementContext, using
from fauna.plan.distribution import FIRST_ROWS, KEYS, SIZE, Gather, Lookup
from fauna.plan.parameters import ShardStatement, Supply
from fauna.plan.steps import GatherFrom
from fauna.shard.interrupt import Watch
from fauna.shard.scratch import Scratch
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row, Stored

if TYPE_CHECKING:
    from fauna.plan.fetch_order import Fetch, TableEstimate

BATCH_ROWS: Final = 1024
BATCH_KEYS: Final = 2000
KEYS_MAX: Final = 200_000
"""The most keys of a lookup that are kept in memory; with more, the lookup is not used."""
_KEY_BYTES_MAX: Final = 16 << 20  # of a lookup's texts and byte strings
_SOURCE_ROWS_PER_ROW: Final = 8  # finding the keys of a larger source costs more than fetching the whole target
_OPTIMIZED_FROM_ROWS: Final = 1000  # any join order is quick for fewer rows
_LOCKED_TABLE_ROWS_MIN: Final = 1000  # a smaller table is cheap to fetch whole, but that would lock all of it
_IN_PARALLEL_FROM_US: Final = 5000.0
# A shard that needs less time per row than this is read while the others wait.  The remaining work is building rows in Python,
# where concurrent threads would only compete for the GIL.
_QUICK_ROW_S: Final = 4e-6
Read = Callable[[int, ShardStatement, Params], Rows]
"""A function from (shard, statement, parameters) to rows."""


@immutable
class Fetched:
    """The statistics of one fetch, for EXPLAIN ANALYZE.  lookups: the ones that were used, each with its number of keys."""

    shard: int
    gather: Gather
    rows: int
    seconds: float
    lookups: tuple[tuple[str, int], ...] = ()
    first_rows: int = 0


@immutable
class Run:
    """A single execution of a distributed query.  noted: collects fetch statistics.  read_past: like `read`, on other
    connections.
    """

    read: Read
    args: Sequence[Stored]
    supply: Supply
    context: StatementContext
    watch: Watch | None = None
    locking: bool = False  # read shards in turn: a transaction waits for one lock at a time
    fetch_stats: list[Fetched] | None = None
    read_past: Read | None = None
    expect: Callable[[int, str, Params], None] | None = None  # is told of reads that follow in turn, so that it can overlap them

    def reads(self, gather: Gather) -> Read:
        return self.read_past if gather.past and self.read_past is not None else self.read


def with_values(supply: Supply, values: Mapping[str, Any]) -> Supply:
    """Return a supply that also has these values."""
    return lambda name: values[name] if name in values else supply(name)


class _Request(NamedTuple):
    """The statements that one gather runs on one shard: `statement` with each of `batches`."""

    gather: Gather
    statement: ShardStatement
    batches: list[Params]
    lookups: tuple[tuple[str, int], ...] = ()
    first_rows: int = 0


class Gathering:
    """One pass over the gathers of a query.  Their scratch tables exist and are empty.

    first_rows  the number of rows to fetch of a gather with `first_rows`; 0 for all
    is_partial  that gather may have more rows
    """

    def __init__(self, workers: Executor, scratch: Scratch, run: Run, first_rows: int = 0) -> None:
        self._workers = workers
        self._scratch = scratch
        self._run = run
        self._first_rows = first_rows
        self._turn = Lock()
        self._counting = Lock()
        self._counts: dict[str, int] = {}  # by scratch table
        self._rows_max = 0
        self._keys: dict[str, list[Stored] | None] = {}  # by the query that selects them
        self._estimates: dict[int, TableEstimate] = {}
        self.is_partial = False

    def fetch(self, gathers: Sequence[GatherFrom]) -> None:
        run = self._run
        guarded = any(each.gather.guarded for each in gathers)
        self._rows_max = run.supply("global_gather_rows_max" if guarded else "gather_rows_max")
        # This also gives the warnings of the constants, once and whether or not a shard is asked.
        params = [each.gather.statement.params.build(run.args, run.supply) for each in gathers]
        pending = list(zip(gathers, params, strict=True))
        if any(each.gather.lookups or each.gather.first_rows is not None and self._first_rows for each in gathers):
            self._one_after_another(pending)
        else:
            requests = [
                (shard, _Request(each.gather, each.gather.statement, [values]))
                for each, values in pending
                for shard in each.shards
            ]
            self._send(requests, in_parallel=True)
            for each in gathers:
                self._finish(each.gather)
        self._optimize([each.gather for each in gathers])

    def _one_after_another(self, pending: list[tuple[GatherFrom, Params]]) -> None:
        from fauna.plan.fetch_order import next_to_fetch

        fetches = [self._cheapest(placed) for placed, _ in pending]
        while pending:
            place = next_to_fetch([(placed.gather, fetches[at]) for at, (placed, _) in enumerate(pending)], self._estimate)
            (placed, params), fetch = pending.pop(place), fetches.pop(place)
            gather = placed.gather
            self._send(self._requests(placed, params, fetch), in_parallel=gather.remote or fetch.cost_us > _IN_PARALLEL_FROM_US)
            self._finish(gather)
            for at, (other, _) in enumerate(pending):
                if any(lookup.source == gather.table for lookup in other.gather.lookups):
                    fetches[at] = self._cheapest(other, fetches[at].rows)

    def _estimate(self, table: Table) -> TableEstimate:
        from fauna.plan.fetch_order import TableEstimate

        found = self._estimates.get(table.id)
        if found is None:
            found = self._run.supply(f"{SIZE}{table.id}")
            if self._run.locking and found.rows < _LOCKED_TABLE_ROWS_MIN:
                found = TableEstimate(_LOCKED_TABLE_ROWS_MIN + found.rows, {})  # the smallest still comes first
            self._estimates[table.id] = found
        return found

    def _cheapest(self, placed: GatherFrom, rows: float = 0.0) -> Fetch:
        """Choose how to fetch a gather now.  rows: the estimate so far."""
        from fauna.plan.fetch_order import cheapest_fetch

        counts: dict[int, int] = {}
        for place, lookup in enumerate(placed.gather.lookups):
            source_rows = self._counts.get(lookup.source)
            if source_rows is not None and (
                lookup.keys.sql in self._keys or source_rows <= rows * _SOURCE_ROWS_PER_ROW + BATCH_ROWS
            ):
                keys = self._keys_of(lookup)
                if keys is not None:
                    counts[place] = len(keys)
        return cheapest_fetch(placed.gather, len(placed.shards), self._estimate, counts, self._first_rows)

    def _keys_of(self, lookup: Lookup) -> list[Stored] | None:
        """Return the distinct keys of a lookup, or None if they are too many."""
        sql = lookup.keys.sql
        if sql not in self._keys:
            keys: list[Stored] = []
            size = 0
            with closing(self._scratch.query(sql, (), self._run.watch, _nothing)) as rows:
                while len(keys) <= KEYS_MAX and size <= _KEY_BYTES_MAX and (batch := rows.fetch(BATCH_ROWS)):
                    keys += [row[0] for row in batch]
                    size += sum([len(row[0]) for row in batch if isinstance(row[0], (str, bytes))])
            self._keys[sql] = keys if len(keys) <= KEYS_MAX and size <= _KEY_BYTES_MAX else None
        return self._keys[sql]

    def _requests(self, placed: GatherFrom, params: Params, fetch: Fetch) -> list[tuple[int, _Request]]:
        """Return what to ask each shard."""
        gather = placed.gather
        first_rows = self._first_rows if gather.first_rows is not None else 0
        used = fetch.filters if fetch.searched < 0 else (fetch.searched, *fetch.filters)
        if gather.narrowed is None or not used and not first_rows:
            return [(shard, _Request(gather, gather.statement, [params])) for shard in placed.shards]
        keys = {place: self._keys_of(gather.lookups[place]) or [] for place in used}
        if not all(keys.values()):
            return []
        statement = gather.narrowed(fetch.searched, fetch.filters, first_rows > 0)
        values: dict[str, Any] = {f"{KEYS}{place}": _listed(keys[place]) for place in fetch.filters}
        values[FIRST_ROWS] = first_rows
        shown = tuple([(gather.lookups[place].shows, len(keys[place])) for place in used])
        shard_of = gather.lookups[fetch.searched].shard_of if fetch.searched >= 0 else None
        if shard_of is None:
            batches = self._batches(statement, values, fetch.searched, keys.get(fetch.searched, []))
            return [(shard, _Request(gather, statement, batches, shown, first_rows)) for shard in placed.shards]
        by_shard: dict[int, list[Stored]] = {shard: [] for shard in placed.shards}
        for key in keys[fetch.searched]:
            owner = shard_of(key)
            for shard in placed.shards if owner is None else (owner,) if owner in by_shard else ():
                by_shard[shard].append(key)
        return [
            (shard, _Request(gather, statement, self._batches(statement, values, fetch.searched, own), shown, first_rows))
            for shard, own in by_shard.items()
            if own
        ]

    def _batches(self, statement: ShardStatement, values: dict[str, Any], searched: int, keys: list[Stored]) -> list[Params]:
        """Return the statement's parameters for each batch of the searched keys."""
        if searched < 0:
            return [self._params_again(statement, values)]
        # Each statement reads the keys of the filters again, so there is only one if these are many.
        size = max(BATCH_KEYS, sum([len(each) for each in values.values() if isinstance(each, str)]))
        batches = [_listed(keys[first : first + size]) for first in range(0, len(keys), size)]
        return [self._params_again(statement, {**values, f"{KEYS}{searched}": batch}) for batch in batches]

    def _params_again(self, statement: ShardStatement, values: Mapping[str, Any]) -> Params:
        run = self._run
        muted, run.context.muted = run.context.muted, True
        try:
            return statement.params.build(run.args, with_values(run.supply, values))
        finally:
            run.context.muted = muted

    def _send(self, requests: Sequence[tuple[int, _Request]], *, in_parallel: bool) -> None:
        """Run the requests: those of one shard in sequence, and the shards concurrently if that is allowed."""
        by_shard: dict[int, list[_Request]] = {}
        for shard, request in requests:
            by_shard.setdefault(shard, []).append(request)
        run = self._run
        if run.expect is not None:
            for shard, request in requests:
                for params in request.batches:
                    run.expect(shard, request.statement.sql, params)
        if in_parallel and len(by_shard) > 1 and not run.locking and not run.context.in_one_thread:
            _run_all(self._workers, [partial(self._ask_in_any_thread, shard, by_shard[shard]) for shard in sorted(by_shard)])
        else:
            for shard in sorted(by_shard):
                self._ask(shard, by_shard[shard])

    def _ask_in_any_thread(self, shard: int, requests: Sequence[_Request]) -> None:
        with using(self._run.context):
            self._ask(shard, requests)

    def _ask(self, shard: int, requests: Sequence[_Request]) -> None:
        run = self._run
        for request in requests:
            started, count = time.perf_counter(), 0
            for params in request.batches:
                rows = run.reads(request.gather)(shard, request.statement, params)
                try:
                    count += self._add(request.gather, list(rows)) if rows.ready else self._copy(request.gather, rows)
                finally:
                    rows.close()
            if run.fetch_stats is not None:
                seconds = time.perf_counter() - started
                run.fetch_stats.append(Fetched(shard, request.gather, count, seconds, request.lookups, request.first_rows))

    def _copy(self, gather: Gather, rows: Rows) -> int:
        """Copy a long result into the gather's scratch table, and return the number of rows."""
        count, quick = 0, False
        while True:
            with self._turn if quick else nullcontext():
                started = time.thread_time()
                batch = rows.fetch(BATCH_ROWS)
                quick = time.thread_time() - started < len(batch) * _QUICK_ROW_S
                count += self._add(gather, batch)
            if not batch:
                return count

    def _add(self, gather: Gather, rows: Sequence[Row]) -> int:
        if rows:
            with self._counting:
                total = self._counts[gather.table] = self._counts.get(gather.table, 0) + len(rows)
            if total > self._rows_max:
                raise _too_many_rows(gather, self._rows_max)
            self._scratch.add(gather.table, rows)
        return len(rows)

    def _finish(self, gather: Gather) -> None:
        """Merge the shards' rows of a subquery, or keep the first rows of all shards."""
        run, count = self._run, self._counts.get(gather.table, 0)
        if gather.finish is not None:
            merging = gather.finish.statement
            count = self._scratch.fill(gather.finish.table, merging.sql, merging.params.build(run.args, run.supply), run.watch)
        elif gather.first_rows is not None and 0 < self._first_rows <= count:
            surplus = gather.first_rows.surplus
            params = self._params_again(surplus, {FIRST_ROWS: self._first_rows})
            count -= self._scratch.remove(gather.table, surplus.sql, params, run.watch)
            self.is_partial = True
        self._counts[gather.table] = count

    def _optimize(self, gathers: Sequence[Gather]) -> None:
        """Give a join of many rows indexes and statistics.  The largest table is scanned, or gets an automatic index."""
        indexes = [(gather.table, column) for gather in gathers for column in gather.searched]
        has_join_order = len(gathers) > 2  # two tables have no poor one
        if sum(self._counts.values()) < _OPTIMIZED_FROM_ROWS or not (indexes or has_join_order):
            return
        for gather in sorted(gathers, key=lambda each: self._counts[each.table])[:-1]:
            indexes += [(gather.finish.table if gather.finish is not None else gather.table, column) for column in gather.joined]
        self._scratch.optimize(indexes, self._run.watch)


def _nothing() -> None:
    pass


def _as_array(key: bytes) -> list[str]:
    return [key.hex()]


_listed: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=_as_array).encode
"""A function that writes keys as the JSON of a `ValueList`."""


def _too_many_rows(gather: Gather, rows_max: int) -> SqlError:
    problem = error(
        "TOO_MANY_GATHERED_ROWS", rows_max, ", ".join(dict.fromkeys(f"`{each.schema}`.`{each.name}`" for each in gather.tables))
    )
    problem.tables = tuple([(each.schema, each.name) for each in gather.tables])
    return problem


def _run_all(workers: Executor, tasks: Sequence[Callable[[], None]]) -> None:
    """Run all tasks, the last on this thread; raise the first error once all have finished."""
    *others, last = tasks
    running: list[Future[None]] = [workers.submit(task) for task in others]
    try:
        last()
    finally:
        wait(running)
    for each in running:
        each.result()
