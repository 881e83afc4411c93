"""Scatter-gather execution: rows are fetched from several shards concurrently and then combined.

The caller ensures that all shards are read at one snapshot.
"""

from __future__ import annotations

import heapq
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import closing
from dataclasses import field, replace
from itertools import islice
from operator import itemgetter
from typing import Final, Protocol

from fauna.access.secrets.hashes import Hashing
from fauna.execute.gathering import BATCH_ROWS as BATCH_ROWS
from fauna.execute.gathering import Fetched as Fetched
from fauna.execute.gathering import Gathering, with_values
from fauna.execute.gathering import Read as Read
from fauna.execute.gathering import Run as Run
from fauna.execute.table_sizes import EstimateCache
from fauna.nodes import immutable
from fauna.plan.context import this_thread
from fauna.plan.distribution import FirstRows, Gather
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import GatherAndFinish, GatherFrom
from fauna.shard.interrupt import Watch
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.scratch import Scratch, ScratchPool
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import Row

PREFETCH_ROWS: Final = 256
# A query with ORDER BY … LIMIT is tried on so many times the rows that it needs, and then on all.
_FIRST_ROWS_TIMES: Final = (2, 32)
_FIRST_ROWS_MAX: Final = 20_000
_FIRST_RESULT_ROWS_MAX: Final = 1000  # they are held in memory until the attempt is known to be complete


class WithoutTables(Protocol):
    """A runner for queries that read no table."""

    def query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None) -> Rows: ...
    def close(self) -> None: ...


@immutable
class QueryResources:
    """The resources that queries need besides shards.

    workers         threads that read shards, for all queries of the instance
    without_tables  runs queries that read no table
    hashing         hashes values that are compared with HASHED columns, or stored in them
    estimates       the sizes of tables, by which lookups are chosen
    """

    scratches: ScratchPool
    workers: Executor
    without_tables: WithoutTables
    hashing: Hashing
    estimates: EstimateCache = field(default_factory=EstimateCache)


def rows_of(means: QueryResources, step: GatherAndFinish, run: Run, done: Callable[[], None] = lambda: None) -> Rows:
    """Return the result.  `done` is called once, when it has been read or closed, or has failed."""
    try:
        gathers = step.gathers
        for each in step.inputs:
            with closing(_put_together(means, gathers[: each.gathers], each.final, run, _nothing)) as found:
                only_row = found.fetch(1)
            value = only_row[0][0] if only_row else None
            gathers, run = gathers[each.gathers :], replace(run, supply=with_values(run.supply, {each.name: value}))
        if step.final is None:
            (only,) = gathers
            parts = _parts(only, run)
            rows = Merged(list(parts), done) if step.by_row else Chained(parts, done)
            first = rows.fetch_all(PREFETCH_ROWS)
            return rows if first is None else MemoryRows(first)
        return _put_together(means, gathers, step.final, run, done)
    except BaseException:
        done()
        raise


def _nothing() -> None:
    pass


def _parts(placed: GatherFrom, run: Run) -> Iterator[Rows]:
    gather = placed.gather
    params = gather.statement.params.build(run.args, run.supply)
    if run.expect is not None:
        for shard in placed.shards:
            run.expect(shard, gather.statement.sql, params)
    for shard in placed.shards:
        rows = run.reads(gather)(shard, gather.statement, params)
        yield rows if run.fetch_stats is None else _MeasuredRows(rows, shard, gather, run.fetch_stats)


class _MeasuredRows:
    """A shard's rows, with their count and fetch time recorded.  Implements `shard.Rows`."""

    ready = False

    def __init__(self, rows: Rows, shard: int, gather: Gather, fetch_stats: list[Fetched]) -> None:
        self._rows = rows
        self._noted = fetch_stats
        self._fetched = Fetched(shard, gather, 0, 0.0)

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

    this_thread.context = run.context
    try:
        for placed in gathers:
            gather, result = placed.gather, placed.gather.finish
            scratch.make(gather.table, gather.columns, gather.looked_up if result is None else ())
            if result is not None:
                scratch.make(result.table, result.columns, gather.looked_up)
        found = _gathered(means.workers, scratch, gathers, final, run)
        params = final.params.build(run.args, run.supply) if found is None else ()
    except BaseException:
        means.scratches.give(scratch)
        raise
    if found is not None:
        finish()
        return MemoryRows(found)
    return scratch.query(final.sql, params, run.watch, finish)


def _gathered(
    workers: Executor, scratch: Scratch, gathers: Sequence[GatherFrom], final: ShardStatement, run: Run
) -> list[Row] | None:
    """Fill the scratch tables.  Return the result if the first rows of a gather were enough for it."""
    first = next((each.gather.first_rows for each in gathers if each.gather.first_rows is not None), None)
    limit, attempts = _attempts(first, run) if first is not None else (0, [])
    context = run.context
    warnings, warnings_count = len(context.warnings), context.warnings_count
    for first_rows in attempts:
        gathering = Gathering(workers, scratch, run, first_rows)
        gathering.fetch(gathers)
        if not gathering.is_partial:
            return None
        with closing(scratch.query(final.sql, final.params.build(run.args, run.supply), run.watch, _nothing)) as rows:
            found = list(rows)
        if len(found) == limit:
            return found
        del context.warnings[warnings:]  # the next pass repeats them
        context.warnings_count = warnings_count
        for placed in gathers:
            scratch.empty(placed.gather.table)
            if placed.gather.finish is not None:
                scratch.empty(placed.gather.finish.table)
    Gathering(workers, scratch, run).fetch(gathers)
    return None


def _attempts(first: FirstRows, run: Run) -> tuple[int, list[int]]:
    """Return the query's LIMIT, and the numbers of first rows to try."""
    limit, offset = first.limit(run.args, run.supply), first.offset(run.args, run.supply)
    if not isinstance(limit, int) or not isinstance(offset, int) or not 0 < limit <= _FIRST_RESULT_ROWS_MAX or offset < 0:
        return 0, []
    counts = [offset + (limit + offset // 8 + 2) * times for times in _FIRST_ROWS_TIMES]
    return limit, [count for count in counts if count <= _FIRST_ROWS_MAX]
