"""Automatic planner statistics: choosing which tables to measure, and when."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import field
from typing import TYPE_CHECKING, Final

from fauna.catalog.schema import Catalog, Table
from fauna.errors import FaunaError
from fauna.nodes import mutable

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard
    from fauna.shard.statistics import IndexStatistics, TableStatistics

_LOG: Final = logging.getLogger("fauna.statistics")

LARGE_ROWS: Final = 1_000
"""A database gets statistics once one of its tables has this many rows on a shard.  Then all of its tables get them, because
the planner takes a table without statistics for a huge one."""
_INTERVAL_S: Final = 0.5
_SWEEP_S: Final = 0.02
"""The time between passes over all tables, per table. The passes find growth through DDL, and on a follower.
"""
_ROUND_S: Final = 0.1  # after this much work on one shard, no further table is started
_REST_FACTOR: Final = 10  # the pause, as a multiple of the last round's duration
_LOCK_WAIT_S: Final = 0.5
_CHANGED_SHARE: Final = 10  # a table is measured again when a tenth of it has changed
_STEADY_S: Final = 10.0
"""The minimum time between measurements of a table of constant size whose last measurement found no significant change."""
_SIGNIFICANT: Final = 2  # the factor by which a figure must have changed: publishing makes all connections read the schema
_SAMPLES: Final = 48
_ANALYZE_SAMPLES: Final = 400


def analyze(shards: Sequence[ChainedShard], catalog: Catalog, table: Table, lock_wait_s: float) -> None:
    """Carry out ANALYZE TABLE.  Tables of the same database that have no statistics get them too, see LARGE_ROWS."""
    for shard in shards:
        statistics = shard.statistics
        known = statistics.published()
        found = {table.physical: statistics.measure(table.physical, _ANALYZE_SAMPLES)}
        for other in _tables_of(catalog, table.schema) if not table.temporary else ():
            if other.physical not in known and other.physical not in found:
                found[other.physical] = statistics.measure(other.physical, _SAMPLES)
        statistics.publish(found, lock_wait_s)


@mutable
class _Measured:
    """A table's last measurement, the number of rows changed since, and the earliest time at which they cause another."""

    extent: int
    indexes: tuple[object, ...]
    statistics: TableStatistics
    changed: int = 0
    due_s: float = 0.0

    @property
    def is_outdated(self) -> bool:
        return self.changed * _CHANGED_SHARE > max(_rows(self.statistics), LARGE_ROWS)


@mutable
class _ShardState:
    """The gatherer's state for one shard.

    position                 the shard's position when its changes were last read
    swept_at, swept_s        its `uncounted_commits` and the time at the latest pass over all tables
    tables                   the tables of `catalog`, by physical name
    waiting                  the tables still to be examined
    postponed                the changed tables that wait for `_Measured.due_s`
    unsaved                  the statistics still to be published
    """

    position: int = 0
    swept_at: int = 0
    swept_s: float = 0.0
    catalog: Catalog | None = None
    tables: dict[str, Table] = field(default_factory=dict)
    waiting: deque[Table] = field(default_factory=deque)
    measured: dict[str, _Measured] = field(default_factory=dict)
    postponed: set[str] = field(default_factory=set)
    unsaved: dict[str, Table] = field(default_factory=dict)


class StatisticsGatherer:
    """A gatherer that keeps all shards' statistics current in bounded rounds.

    bulk_rows  how many rows the statements that write many at once have written since the last `catch_up`
    """

    def __init__(self, shards: Callable[[], Sequence[ChainedShard]], catalog: Callable[[], Catalog]) -> None:
        self._shards = shards
        self._catalog = catalog
        self.is_enabled: Callable[[], bool] = lambda: True  # the thread asks before each round
        self.bulk_rows = 0
        self._refreshing = threading.Lock()
        self._states: dict[int, _ShardState] = {}
        self._stopping = threading.Event()
        self._runner: threading.Thread | None = None

    def start(self) -> None:
        """Start the background thread.  Idempotent."""
        if self._runner is None:
            self._runner = threading.Thread(target=self._run, name="fauna-statistics", daemon=True)
            self._runner.start()

    def close(self) -> None:
        """Stop after the table that is being measured."""
        self._stopping.set()
        if self._runner is not None:
            self._runner.join()

    def _run(self) -> None:
        rest_s = _INTERVAL_S
        while not self._stopping.wait(rest_s):
            started_s = time.thread_time()
            try:
                if self.is_enabled():
                    self.refresh()
            except Exception:  # noqa: BLE001 (the thread must outlive any failure)
                _LOG.exception("Could not gather table statistics; trying again later.")
                self._stopping.wait(60)
            rest_s = max(_INTERVAL_S, (time.thread_time() - started_s) * _REST_FACTOR)

    def is_behind(self) -> bool:
        """Tell whether a bulk write has outrun the background thread, so that a search could get a very poor plan."""
        return self.bulk_rows >= LARGE_ROWS and self._runner is not None and not self._stopping.is_set() and self.is_enabled()

    def catch_up(self) -> None:
        """Do a round now, without waiting for any writer."""
        self.bulk_rows = 0
        self.refresh(lock_wait_s=0.0)

    def refresh(self, lock_wait_s: float = _LOCK_WAIT_S) -> None:
        """Do one round on each shard."""
        with self._refreshing:
            for shard in list(self._shards()):
                try:
                    self._refresh(shard, self._states.setdefault(shard.number, _ShardState()), self._catalog(), lock_wait_s)
                except FaunaError as problem:  # DDL, a full disk: the next round tries again
                    _LOG.debug("Statistics of shard %d were not updated: %s", shard.number, problem)

    def _refresh(self, shard: ChainedShard, state: _ShardState, catalog: Catalog, lock_wait_s: float) -> None:
        uncounted, now_s = shard.statistics.uncounted_commits, time.monotonic()
        before, state.position = state.position, shard.position
        changed = shard.statistics.changed_rows() if state.position != before else {}
        for name, count in list(changed.items()):
            if (measured := state.measured.get(name)) is not None:
                measured.changed += count
                if not measured.is_outdated:
                    del changed[name]
        if not state.waiting:
            if catalog is not state.catalog:
                state.catalog, state.tables = catalog, {table.physical: table for table in catalog.tables()}
                state.measured = {name: each for name, each in state.measured.items() if name in state.tables}
                changed |= {name: 0 for name, table in state.tables.items() if not _is_measured(state, table)}
            if uncounted != state.swept_at and now_s >= state.swept_s + _SWEEP_S * len(state.tables):
                state.swept_at, state.swept_s, changed = uncounted, now_s, dict.fromkeys(state.tables, 0)
            due = {name for name in state.postponed if name not in state.measured or state.measured[name].due_s <= now_s}
            state.postponed -= due
            state.waiting.extend([state.tables[name] for name in changed | dict.fromkeys(due) if name in state.tables])
        deadline_s = time.thread_time() + _ROUND_S
        while state.waiting and time.thread_time() < deadline_s and not self._stopping.is_set():
            self._examine(shard, state, state.waiting.popleft())
        if state.unsaved and not state.waiting:
            self._publish(shard, state, catalog, lock_wait_s)

    def _examine(self, shard: ChainedShard, state: _ShardState, table: Table) -> None:
        name, before = table.physical, state.measured.get(table.physical)
        extent, indexes = shard.statistics.extent(name), table.indexes
        if before is not None and before.indexes == indexes:
            grown = abs(extent - before.extent) * _CHANGED_SHARE > max(before.extent, LARGE_ROWS)
            if not grown and not before.is_outdated:
                return
            if not grown and time.monotonic() < before.due_s:
                state.postponed.add(name)
                return
        statistics = shard.statistics.measure(name, _SAMPLES)
        is_steady = before is not None and before.changed > 0 and not _differ(statistics, before.statistics)
        state.measured[name] = _Measured(extent, indexes, statistics, due_s=time.monotonic() + _STEADY_S if is_steady else 0.0)
        state.unsaved[name] = table

    def _publish(self, shard: ChainedShard, state: _ShardState, catalog: Catalog, lock_wait_s: float) -> None:
        known = shard.statistics.published()
        updated: dict[str, TableStatistics] = {}
        for schema in {table.schema for table in state.unsaved.values()}:
            names = [table.physical for table in _tables_of(catalog, schema)]
            found = {name: state.measured[name].statistics for name in names if name in state.measured}
            if any(name in known or _rows(each) >= LARGE_ROWS for name, each in found.items()):
                updated |= {
                    name: each
                    for name, each in found.items()
                    if each and (name not in known or name in state.unsaved and _differ(each, known[name]))
                }
        if updated:
            shard.statistics.publish(updated, lock_wait_s)
        state.unsaved.clear()


def _is_measured(state: _ShardState, table: Table) -> bool:
    return table.physical in state.measured and state.measured[table.physical].indexes == table.indexes


def _tables_of(catalog: Catalog, schema: str) -> Iterable[Table]:
    database = catalog.database(schema)
    return [each for each in database.relations.values() if isinstance(each, Table) and not each.temporary] if database else ()


def _rows(statistics: TableStatistics) -> int:
    return max((index.figures[0] for index in statistics.values() if index.figures), default=0)


def _differ(new: TableStatistics, old: TableStatistics) -> bool:
    return new.keys() != old.keys() or any(_index_differs(index, old[name]) for name, index in new.items())


def _index_differs(new: IndexStatistics, old: IndexStatistics) -> bool:
    if len(new.figures) != len(old.figures) or (new.dominant and new.dominant.key) != (old.dominant and old.dominant.key):
        return True
    return any(max(pair) > _SIGNIFICANT * min(pair) for pair in zip(new.figures, old.figures, strict=True))
