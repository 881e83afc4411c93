"""History across all shards: the state at a past time, and the time up to which it is known.

Times come from the hybrid logical clock. Once `catch_up` has returned for a time, no commit at or before it can still appear,
so all shards show the same instant, repeatably.
"""

from __future__ import annotations

import logging
import threading
import time
from bisect import bisect_right
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.lineage import Fate, continues, dropped, lineage, present_table
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.row_versions import CURRENT, Layout
from fauna.chain.encoding import Header
from fauna.clock import HybridClock, shown
from fauna.errors import SqlError, error
from fauna.shard.commit_gate import CommitGate
from fauna.shard.full_disk import means_full
from fauna.shard.interrupt import Watch
from fauna.shard.row_versions import not_kept
from fauna.txn.history_gaps import Gaps

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard

_LOG = logging.getLogger(__name__)
_UNDONE_MAX: Final = 1000
_CATALOGS_MAX: Final = 64
_REST_S: Final = 1.0
_POLL_S: Final = 0.02
_FULL_REST_S: Final = 10.0


class ReshardingStep(NamedTuple):
    """A period in which a cluster moved rows, with the ids of the tables that were in a gap of their own on some shard."""

    start_us: int
    end_us: int
    incomplete: frozenset[int]


class Past:
    """Thread-safe access to the history of all shards."""

    def __init__(
        self, shards: Callable[[], Sequence[ChainedShard]], clock: HybridClock, gate: Callable[[], CommitGate | None]
    ) -> None:
        self._shards = shards
        self._clock = clock
        self._gate = gate
        self._lock = threading.Lock()
        self.known_us: Callable[[], int] | None = None
        """The callback of a follower or a ledger that returns the time up to which it has all of its source's commits."""
        self.patience_s = 0.0
        """How long a read waits for `known_us` to reach a time that has passed."""
        self.gaps = Gaps()
        self.undone: BoundedCache[int, bool] = BoundedCache(_UNDONE_MAX)
        """The times of the commits that FLASHBACK TRANSACTION has undone since this process started."""
        self._first_us = 0
        self._starts: list[int] = []  # the start times of the known catalogs
        self._known_us = 0
        self._seen = 0
        self._catalogs: BoundedCache[int, Catalog] = BoundedCache(_CATALOGS_MAX)  # by start time

    @property
    def begins_us(self) -> int:
        """The time before which commits may be missing from the chains; 0 if they have all."""
        return 0

    def check(self, time_us: int) -> None:
        """Raise error 1525 for a time before the first block or in the future."""
        if not self._first_us:
            header = self._shards()[0].chain.header(1)
            self._first_us = header.time_us if header is not None else 0
        if not self._first_us:
            raise error("WRONG_SYSTEM_TIME", shown(time_us), "the database has no chain")
        if time_us < self._first_us:
            raise error("WRONG_SYSTEM_TIME", shown(time_us), f"the history begins at {shown(self._first_us)} UTC")
        if not self._clock.has_come(time_us):
            now = shown(self._clock.now_us())
            raise error("WRONG_SYSTEM_TIME", shown(time_us), f"the time is in the future: the current time is {now} UTC")
        if self.known_us is not None and time_us > self.known_us():
            known = shown(self.known_us())
            raise error("WRONG_SYSTEM_TIME", shown(time_us), f"this follower has applied commits only up to {known} UTC")

    def _wait_for_source(self, time_us: int) -> None:
        """Give a ledger the time to learn that it has all commits up to a recent moment."""
        deadline_s = time.monotonic() + self.patience_s
        while self.now_us() < time_us and self._clock.has_come(time_us) and time.monotonic() < deadline_s:
            time.sleep(_POLL_S)

    def must_be_complete(self, shard: int, time_us: int) -> None:
        """Raise error 1525 if the block of that time lacks changes of its transaction, which only a cluster's can."""

    def warn_of_gaps(self, table_ids: Sequence[int]) -> None:
        """Add warning 1525 to the running statement if the history of one of these tables has a gap."""
        for table_id in table_ids:
            if (gap := self.gaps.first(table_id, 0, CURRENT)) is not None:
                gap.warn()

    def warn_of_incomplete_blocks(self, from_us: int, until_us: int) -> None:
        """Add warning 1525 to the running statement if the blocks of a period may lack changes."""

    def step_ending_at(self, time_us: int) -> ReshardingStep | None:
        """Return the step of resharding whose last block has this time, if it has incomplete tables."""
        return None

    def must_have_history(self, table_id: int) -> None:
        """Raise error 1235 for a table that the chains lack. Only a cluster has such tables."""

    def kept_from(self, table_id: int) -> int:
        """Return the time before which retention has removed the table's history, or 0."""
        return max(self.kept_from_on_shards(table_id))

    def kept_from_on_shards(self, table_id: int) -> list[int]:
        """Return the time of each shard's last pruned commit of the table, or 0."""
        return [shard.pruning.kept_from(f"t{table_id}") for shard in self._shards()]

    def check_kept(self, table_id: int, time_us: int) -> None:
        """Raise error 1525 if retention has removed the table's history at that time, or that time is in a gap."""
        kept_us = self.kept_from(table_id)
        if time_us < kept_us:
            raise not_kept(time_us, kept_us)
        if (gap := self.gaps.at(table_id, time_us)) is not None:
            raise gap.refusal(time_us)

    def now_us(self) -> int:
        """Return a time that is not before any commit so far."""
        return self.known_us() if self.known_us is not None else self._clock.now_us()

    def is_ready(self, time_us: int) -> bool:
        """Return whether `catch_up` would return at once. Never waits."""
        if not self._clock.has_come(time_us):
            return True  # `check` then raises the error
        if self.patience_s and time_us > self.now_us():
            return False
        self._clock.observe(time_us)
        gate = self._gate()
        if gate is not None and gate.is_taken:
            return False
        return all(shard.past.is_known(time_us) for shard in self._shards())

    def catch_up(self, time_us: int, stop_reason: Callable[[], SqlError | None] = lambda: None) -> None:
        """Make the history up to `time_us` readable; raise error 1525 like `check`.

        This may take long, so `stop_reason` is polled between blocks and its error is raised. The next call continues from
        there.
        """
        reason: SqlError | None = None

        def stops() -> bool:
            nonlocal reason
            reason = reason or stop_reason()
            return reason is not None

        self._wait_for_source(time_us)
        self.check(time_us)
        self.settle(time_us)
        for shard in self._shards():
            shard.past.know(time_us, stops)
            if reason is not None:
                raise reason

    def settle(self, time_us: int) -> None:
        """Wait until all commits up to `time_us` are visible on all shards and no more can appear.

        Only commits that are becoming visible right now are waited for.
        """
        self._clock.observe(time_us)
        gate = self._gate()
        if gate is not None:
            gate.pass_through(inline=False)
        for shard in self._shards():
            shard.past.settle()

    def instant(self) -> tuple[int, Sequence[ChainedShard]]:
        """Return a current time and the shards at that time. All commits up to it are then visible and durable on every shard."""
        time_us = self._clock.next_us() if self.known_us is None else self.known_us()
        self.settle(time_us)
        shards = tuple(self._shards())
        for shard in shards:
            shard.sync()
        return time_us, shards

    def catalog_at(self, time_us: int) -> Catalog:
        """Return the catalog at a time; raise error 1525 like `check`.

        The result is the same object for all times between two DDL statements. The call may take long unless `is_ready`.
        """
        self.check(time_us)
        with self._lock:
            catalogs = self._shards()[0].past.catalogs
            if time_us > self._known_us:
                self.catch_up(time_us)
                if self._seen != catalogs.count or not self._starts:
                    self._seen = catalogs.count
                    self._starts = catalogs.starts()
                self._known_us = time_us
            place = bisect_right(self._starts, time_us)
            if not place:
                raise error("WRONG_SYSTEM_TIME", shown(time_us), "no tables were defined at that time")
            start = self._starts[place - 1]
            catalog = self._catalogs.get(start)
            if catalog is None:
                catalog = store.load(*catalogs.rows_at(start))
            return self._catalogs.put(start, catalog)

    def fate(self, then: Table) -> Fate:
        """Find what has become of a table, from the history of the catalog.  It may take long."""
        self.catch_up(self.now_us())
        catalogs = self._shards()[0].past.catalogs
        last, ended_us = then, CURRENT
        while True:
            for schema, name, definition, row_end in catalogs.last_of_lineage(lineage(last)):
                last, ended_us = store.load_table(schema, name, definition), row_end
            later = [each for each in catalogs.tables_named(last.schema, last.name) if each[1] >= ended_us]
            following = store.load_table(last.schema, last.name, later[0][0]) if later and later[0][1] == ended_us else None
            if following is None or not continues(last, following):
                break
            last = following
        if ended_us != CURRENT and self.was_database_dropped(last.schema, ended_us - 1):
            return dropped(last, "SERVER")
        return dropped(last, "DATABASE" if later else "")

    def secured_since(self, lineage: Sequence[Table]) -> int:
        """Return the time at which the table that had these ids first had its row policies enabled."""
        catalogs = self._shards()[0].past.catalogs
        defined = [each for table in lineage for each in catalogs.definitions_of(table.id)]
        return min([each[3] for each in defined if store.load_table(*each[:3]).row_security.enabled], default=0)

    def dropped_once_secured(self, present: Catalog) -> list[Table]:
        """Return a definition of each dropped table that has ever had row policies enabled. This may take long."""
        self.catch_up(self.now_us())
        former = [store.load_table(*each[:3]) for each in self._shards()[0].past.catalogs.once_secured()]
        return [table for table in former if present_table(present, table) is None]

    def was_database_dropped(self, schema: str, time_us: int) -> bool:
        """Return whether the database that had this name at that time has been dropped. This may take long."""
        self.catch_up(self.now_us())
        found = self._shards()[0].past.catalogs.databases_named(schema, time_us)
        unbroken = all(one[0] == other[0] and one[2] == other[1] for one, other in pairwise(found))
        return not (found and unbroken and found[-1][2] == CURRENT)

    def last_drop_of_database(self, schema: str) -> int:
        """Return the time at which a database of this name was last dropped or replaced, or 0."""
        found = self._shards()[0].past.catalogs.databases_named(schema, 0)
        ends = [one[2] for one, other in pairwise([*found, None]) if one and (not other or (one[0], one[2]) != other[:2])]
        return max([end_us for end_us in ends if end_us != CURRENT], default=0)

    def time_of_definitions(self, header: Header) -> int:
        """Return the time at which the catalog took the changes of a DDL statement's block."""
        return header.time_us

    def time_before(self, table_id: int, ddl_us: int) -> int:
        """Return a time at which a table had the rows that a DDL statement found."""
        return ddl_us - 1

    def time_after(self, table_id: int, ddl_us: int, stop_reason: Callable[[], SqlError | None]) -> int | None:
        """Return a time at which a table had the rows that a DDL statement left, or None if there is none."""
        return ddl_us

    def layouts(self, table_id: int) -> Sequence[Layout]:
        """Return the layouts that a table has had, oldest first."""
        return self._shards()[0].past.versions.layouts(f"t{table_id}")

    def index(self, table_id: int, watch: Watch | None) -> None:
        """Bring a table's index of versions up to date on all shards. This may take long."""
        for shard in self._shards():
            shard.past.index(f"t{table_id}", watch)


def last_commit_us(shards: Sequence[ChainedShard], time_us: int) -> int:
    """Return the time of the last commit at or before a time on any shard, or 0."""
    found = 0
    for shard in shards:
        with shard.chain.reading() as reader:
            if height := reader.height_at(time_us):
                found = max(found, reader.must_get_header(height).time_us)
    return found


class Indexer:
    """A thread that extends the indexes of row versions that queries have used.

    It works only while a shard has no writes, because doing both at once with large values doubles the memory needed.
    """

    def __init__(self, shards: Callable[[], Sequence[ChainedShard]]) -> None:
        self._shards = shards
        self._stopping = threading.Event()
        self._runner = threading.Thread(target=self._run, name="fauna-row-versions", daemon=True)
        self._runner.start()

    def close(self) -> None:
        self._stopping.set()
        self._runner.join()

    def _run(self) -> None:
        seen: dict[int, int] = {}
        while not self._stopping.wait(_REST_S):
            for shard in self._shards():
                height = shard.height
                if seen.get(shard.number) == height and shard.past.is_asked:
                    try:
                        shard.past.know_at_rest(height, self._stopping.is_set)
                    except Exception as problem:  # noqa: BLE001 (it is asked again when somebody wants to read)
                        if not means_full(problem):
                            _LOG.exception(
                                "shard %d: cannot update its row versions; run `faunadb verify` for details", shard.number
                            )
                            return
                        _LOG.warning("the disk is full: the indexes of row versions are not updated until there is space")
                        self._stopping.wait(_FULL_REST_S)
                        break
                seen[shard.number] = height
