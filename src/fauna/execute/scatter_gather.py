"""Scatter-gather execution: rows are fetched from several shards concurrently and then combined.

The caller ensures that all shards are read at one snapshot.
"""

from __future__ import annotations

import heapq
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from operator import itemgetter
from threading import Lock
from typing import Final, Protocol

from fauna.access.secrets.hashes import Hashing
from fauna.plan.context import StatementContext, this_thread, using
from fauna.plan.distribution import Gather
from fauna.plan.parameters import ShardStatement, Supply
from fauna.plan.steps import GatherAndFinish, GatherFrom
from fauna.shard.interrupt import Watch
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.scratch import Scratch, ScratchPool
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row, Stored

BATCH_ROWS: Final = 1024
# A shard that needs less time per row than this is read while the others wait.  The remaining work is building rows in Python,
# where concurrent threads would only compete for the GIL.
_QUICK_ROW_S: Final = 4e-6
PREFETCH_ROWS: Final = 256
Read = Callable[[int, str, Params], Rows]
"""A function from (shard, statement, parameters) to rows."""


class WithoutTables(Protocol):
    """A runner for queries that read no table."""

    def query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None) -> Rows: ...
    def close(self) -> None: ...


@dataclass(frozen=True, slots=True)
class QueryResources:
    """The resources that queries need besides shards.

    workers         threads that read shards, for all queries of the instance
    without_tables  runs queries that read no table
    hashing         hashes values that are compared with HASHED columns, or stored in them
    """

    scratches: ScratchPool
    workers: ThreadPoolExecutor
    without_tables: WithoutTables
    hashing: Hashing


@dataclass(frozen=True, slots=True)
class Fetched:
    """The statistics of one fetch, for EXPLAIN ANALYZE."""

    shard: int
    shows: str
    rows: int
    seconds: float


@dataclass(frozen=True, slots=True)
class Run:
    """A single execution of a distributed query.  noted: collects fetch statistics.  read_past: like `read`, on other
    connections.
    """

    read: Read
    args: Sequence[Stored]
    supply: Supply
    context: StatementContext
    watch: Watch | None = None
    locking: bool = False  # read shards in turn: waiting for a lock releases the locks on other shards
    noted: list[Fetched] | None = None
    read_past: Read | None = None

    def reads(self, gather: Gather) -> Read:
        return self.read_past if gather.past and self.read_past is not None else self.read


def rows_of(means: QueryResources, step: GatherAndFinish, run: Run, done: Callable[[], None] = lambda: None) -> Rows:
    """Return the result.  `done` is called once, when it has been read or closed, or has failed."""
    try:
        if step.final is None:
            (only,) = step.gathers
            parts = _parts(only, run)
            rows = Merged(list(parts), done) if step.by_row else Chained(parts, done)
            first = rows.fetch_all(PREFETCH_ROWS)
            return rows if first is None else MemoryRows(first)
        return _put_together(means, step.gathers, step.final, run, done)
    except BaseException:
        done()
        raise


def _parts(placed: GatherFrom, run: Run) -> Iterator[Rows]:
    gather = placed.gather
    params = gather.statement.params.build(run.args, run.supply)
    for shard in placed.shards:
        rows = run.reads(gather)(shard, gather.statement.sql, params)
        yield rows if run.noted is None else _MeasuredRows(rows, shard, gather.shows, run.noted)


class _MeasuredRows:
    """A shard's rows, with their count and fetch time recorded.  Implements `shard.Rows`."""

    ready = False

    def __init__(self, rows: Rows, shard: int, shows: str, noted: list[Fetched]) -> None:
        self._rows = rows
        self._noted = noted
        self._fetched = Fetched(shard, shows, 0, 0.0)

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        found = self.fetch(1)
        if not found:
            raise StopIteration
        return found[0]

    def fetch(self, rows_max: int) -> list[Row]:
        started = time.perf_counter()
        rows = self._rows.fetch(rows_max)
        before, seconds = self._fetched, time.perf_counter() - started
        self._fetched = replace(before, rows=before.rows + len(rows), seconds=before.seconds + seconds)
        if not rows:
            self._noted.append(self._fetched)
        return rows

    def close(self) -> None:
        self._rows.close()


class _Joined:
    """The base class of combined results; a subclass decides which rows come next.  Implements `shard.Rows`."""

    ready = False

    def __init__(self, done: Callable[[], None]) -> None:
        self._done: Callable[[], None] | None = done
        self._first: list[Row] = []

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        found = self.fetch(1)
        if not found:
            raise StopIteration
        return found[0]

    def fetch_all(self, rows_max: int) -> list[Row] | None:
        """Return all rows if there are at most `rows_max`; otherwise return None and leave them to be fetched."""
        rows: list[Row] = []
        while batch := self.fetch(rows_max + 1 - len(rows)):
            rows += batch
            if len(rows) > rows_max:
                self._first = rows
                return None
        return rows

    def fetch(self, rows_max: int) -> list[Row]:
        if self._first:
            rows, self._first = self._first[:rows_max], self._first[rows_max:]
            return rows
        try:
            rows = self._next(rows_max)
        except BaseException:
            self.close()
            raise
        if not rows:
            self.close()
        return rows

    def _next(self, rows_max: int) -> list[Row]:
        raise NotImplementedError

    def _close_parts(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        self._first = []
        done, self._done = self._done, None
        if done is not None:
            self._close_parts()
            done()

    def __del__(self) -> None:
        self.close()


class Chained(_Joined):
    """The concatenation of several results."""

    def __init__(self, parts: Iterator[Rows], done: Callable[[], None]) -> None:
        super().__init__(done)
        self._parts = parts
        self._part: Rows | None = None

    def _next(self, rows_max: int) -> list[Row]:
        while True:
            if self._part is None:
                self._part = next(self._parts, None)
                if self._part is None:
                    return []
            found = self._part.fetch(rows_max)
            if found:
                return found
            self._part = None

    def _close_parts(self) -> None:
        part, self._part, self._parts = self._part, None, iter(())
        if part is not None:
            part.close()


class Merged(_Joined):
    """A merge of results that are sorted by their last column, which is dropped."""

    def __init__(self, parts: list[Rows], done: Callable[[], None]) -> None:
        super().__init__(done)
        self._parts = parts
        self._rows = heapq.merge(*map(_batched, parts), key=itemgetter(-1))

    def _next(self, rows_max: int) -> list[Row]:
        return [row[:-1] for row in islice(self._rows, rows_max)]

    def _close_parts(self) -> None:
        for part in self._parts:
            part.close()


def _batched(rows: Rows) -> Iterator[Row]:
    while batch := rows.fetch(PREFETCH_ROWS):
        yield from batch


def _put_together(
    means: QueryResources, gathers: Sequence[GatherFrom], final: ShardStatement, run: Run, done: Callable[[], None]
) -> Rows:
    scratch = means.scratches.take()

    def finish() -> None:
        means.scratches.give(scratch)
        done()

    try:
        for placed in gathers:
            scratch.make(placed.gather.table, placed.gather.columns, placed.gather.looked_up)
        fetches = _fetches(gathers, run, scratch)
        if run.locking or run.context.in_one_thread:
            for fetch in fetches:
                fetch()
        else:
            _fetch_all(means.workers, fetches)
        params = final.params.build(run.args, run.supply)
    except BaseException:
        means.scratches.give(scratch)
        raise
    this_thread.context = run.context
    return scratch.query(final.sql, params, run.watch, finish)


def _fetches(gathers: Sequence[GatherFrom], run: Run, scratch: Scratch) -> list[Callable[[], None]]:
    """Return one task per shard.  A task runs its fetches in sequence, and the tasks run concurrently."""
    wanted: dict[int, list[tuple[Gather, Params]]] = {}
    for placed in gathers:
        gather = placed.gather
        params = gather.statement.params.build(run.args, run.supply)
        for shard in placed.shards:
            wanted.setdefault(shard, []).append((gather, params))

    turn = Lock()

    def fetch(shard: int) -> None:
        with using(run.context):
            for gather, params in wanted[shard]:
                started, count = time.perf_counter(), 0
                rows = run.reads(gather)(shard, gather.statement.sql, params)
                try:
                    quick = False
                    while True:
                        with turn if quick else nullcontext():
                            added, quick = _copy(rows, scratch, gather.table)
                        if not added:
                            break
                        count += added
                finally:
                    rows.close()
                if run.noted is not None:
                    run.noted.append(Fetched(shard, gather.shows, count, time.perf_counter() - started))

    return [partial(fetch, shard) for shard in sorted(wanted)]


def _copy(rows: Rows, scratch: Scratch, table: str) -> tuple[int, bool]:
    """Copy rows into the scratch table; return their count and whether they came quickly."""
    started = time.thread_time()
    batch = rows.fetch(BATCH_ROWS)
    quick = time.thread_time() - started < len(batch) * _QUICK_ROW_S
    scratch.add(table, batch)
    return len(batch), quick


def _fetch_all(workers: ThreadPoolExecutor, fetches: Sequence[Callable[[], None]]) -> None:
    """Run all fetches, the last on this thread; raise the first error once all have finished."""
    *others, last = fetches
    running: list[Future[None]] = [workers.submit(fetch) for fetch in others]
    try:
        last()
    finally:
        wait(running)
    for each in running:
        each.result()
