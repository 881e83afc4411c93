"""The past of a cluster. A read waits until all shards have sealed its time, and is refused where one has no exact history."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import Any, Final, cast

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.row_versions import CURRENT, Layout
from fauna.chain.encoding import Header, decode_change, decode_header
from fauna.clock import HybridClock, shown
from fauna.cluster.chain.schema import DDL_GAP, INCOMPLETE_BLOCKS, MOVING_GAP
from fauna.errors import SqlError, error, unsupported
from fauna.router.chain.ledgers import WAIT_S, Stop, never
from fauna.router.chain.remote_shard import RemoteLayout, RemoteShard
from fauna.shard.interrupt import Watch
from fauna.shard.row_versions import not_kept
from fauna.txn.history import Past, ReshardingStep

_TIMES_CACHED: Final = 256
_POLL_S: Final = 0.05
_COPY_WAIT_S: Final = 5.0
_NO_HISTORY: Final = (
    "a table's history, on a cluster, for a period in which only MariaDB understood the table or it had no key or an "
    "unsupported collation"
)


class ClusterPast(Past):
    def __init__(self, shards: Callable[[], Sequence[RemoteShard]], clock: HybridClock) -> None:
        super().__init__(cast(Any, shards), clock, lambda: None)
        self.shards = shards
        self._of_thread = threading.local()
        self.forget()

    def forget(self) -> None:
        """Discard what is cached of a chain that has ended."""
        self._starts_at: BoundedCache[int, int] = BoundedCache(_TIMES_CACHED)

    @property
    def until_us(self) -> int:
        """The closed time as of which this thread's statement reads the versions of all shards."""
        return int(getattr(self._of_thread, "until_us", 0)) or min([shard.ledgers.closed_us for shard in self.shards()])

    @property
    def begins_us(self) -> int:
        return max([shard.ledgers.begins_us for shard in self.shards()])

    def is_ready(self, time_us: int) -> bool:
        """Return False: every read asks other nodes, which the event loop cannot wait for."""
        return False

    def check(self, time_us: int) -> None:
        self.catch_up(time_us)

    def catch_up(self, time_us: int, stop_reason: Stop = never) -> None:
        if not self._clock.has_come(time_us):
            now = shown(self._clock.now_us())
            raise error("WRONG_SYSTEM_TIME", shown(time_us), f"the time is in the future: the current time is {now} UTC")
        self.settle(time_us, stop_reason)
        if time_us < self.begins_us:
            raise error("WRONG_SYSTEM_TIME", shown(time_us), f"the history begins at {shown(self.begins_us)} UTC")

    def settle(self, time_us: int, stop: Stop = never) -> None:
        everywhere = [shard.ledgers for shard in self.shards()]
        for ledgers in everywhere:
            if ledgers.closed_us <= max(time_us - 1, 0) and ledgers.refresh(stop=stop)["closed_us"] < time_us:
                ledgers.close_time(time_us)
        for ledgers in everywhere:
            if ledgers.closed_us < time_us:
                ledgers.refresh(time_us, stop)
        self._of_thread.until_us = min([ledgers.closed_us for ledgers in everywhere])

    def catalog_at(self, time_us: int) -> Catalog:
        self.catch_up(time_us)
        first = self.shards()[0]
        start = self._starts_at.get(time_us) or self._starts_at.put(time_us, first.ledgers.call("catalog_start", time_us))
        catalog = self._catalogs.get(start) or self._catalogs.put(start, store.load(*first.past.catalogs.rows_at(start)))
        if catalog.slots.shards > len(self.shards()):  # the ledgers may not have sealed the removal of a shard yet
            self.settle(self.now_us())
            self.catch_up(time_us)
        return catalog

    def layouts(self, table_id: int) -> Sequence[Layout]:
        first, name = self.shards()[0], f"t{table_id}"
        layouts = first.past.versions.layouts(name)
        if not layouts:  # PREPARE binds the present catalog, which may not be sealed yet
            self.settle(self.now_us())
            layouts = first.past.versions.layouts(name)
        if not layouts:
            raise unsupported(_NO_HISTORY)
        merged: dict[str, RemoteLayout] = {}  # a table that was published twice has two periods in one version table
        for layout in layouts:
            merged[layout.table] = merged.get(layout.table, layout)._replace(row_end=layout.row_end)
        return list(merged.values())

    def time_of_definitions(self, header: Header) -> int:
        """Shard 0 gets each catalog first."""
        return int(self.shards()[0].ledgers.call("catalog_start", header.time_us))

    def _gaps_at(self, table_id: int, time_us: int) -> list[tuple[int, int, str]]:
        found = [gap for shard in self.shards() for gap in shard.ledgers.call("gaps", time_us, time_us)]
        return [(start, end, reason) for table, start, end, reason in found if table == table_id and end > time_us]

    def time_before(self, table_id: int, ddl_us: int) -> int:
        self.catch_up(self.now_us())
        return min([ddl_us, *[start for start, _, reason in self._gaps_at(table_id, ddl_us - 1) if reason == DDL_GAP]]) - 1

    def time_after(self, table_id: int, ddl_us: int, stop_reason: Stop) -> int | None:
        """That is when all shards have the definition and the ledgers have copied the table, unless clients wrote it before."""
        name, deadline_s, shards = f"t{table_id}", time.monotonic() + _COPY_WAIT_S, self.shards()
        self.catch_up(self.now_us(), stop_reason)
        begun = {each.table for each in shards[0].past.versions.layouts(name) if each.row_start == ddl_us}
        starts = [[each.row_start for each in shard.past.versions.layouts(name) if each.table in begun] for shard in shards]
        time_us = max([min([us for us in each if us >= ddl_us], default=ddl_us) for each in starts])
        while ends := [end for _, end, _ in self._gaps_at(table_id, time_us)]:
            if max(ends) != CURRENT:
                time_us = max(ends)
            elif time.monotonic() > deadline_s:
                return None
            else:
                time.sleep(_POLL_S)
                self.catch_up(self.now_us(), stop_reason)
        return None if any(_has_client_changes(shard, name, ddl_us, time_us) for shard in shards) else time_us

    def await_copies(self, table_ids: Collection[int], wait_s: float, stop_reason: Stop) -> bool:
        """Wait until the ledgers have the rows of these tables, and return whether they do."""
        deadline_s = time.monotonic() + wait_s
        with suppress(SqlError):
            while time.monotonic() < deadline_s and stop_reason() is None:
                self.catch_up(now_us := self.now_us(), stop_reason)
                gaps = [gap for shard in self.shards() for gap in shard.ledgers.call("gaps", now_us, CURRENT)]
                if not any(table in table_ids and end > now_us for table, _, end, _ in gaps):
                    return True
                time.sleep(_POLL_S)
        return False

    def index(self, table_id: int, watch: Watch | None) -> None:
        """Do nothing: a ledger indexes a table before it answers."""

    def must_have_history(self, table_id: int) -> None:
        ledgers = self.shards()[0].ledgers
        if ledgers.call("holds", table_id):
            return
        now_us = self.now_us()
        if self.catalog_at(now_us).table_by_id(table_id) is None:  # it has been dropped, or is being created
            self.layouts(table_id)
        elif not ledgers.call("holds", table_id):
            raise unsupported(_NO_HISTORY)

    def must_be_complete(self, shard: int, time_us: int) -> None:
        self.catch_up(time_us)  # refuses a time at which a removed shard existed
        self.shards()[shard].past.versions.coverage(INCOMPLETE_BLOCKS, time_us)

    def warn_of_gaps(self, table_ids: Sequence[int]) -> None:
        for shard in self.shards():
            for table_id in table_ids:
                shard.past.versions.warn_of_gap(table_id, 0, self.until_us)

    def warn_of_incomplete_blocks(self, from_us: int, until_us: int) -> None:
        for shard in self.shards():
            shard.past.versions.warn_of_gap(INCOMPLETE_BLOCKS, from_us, until_us)

    def step_ending_at(self, time_us: int) -> ReshardingStep | None:
        if time_us <= self.begins_us:  # the step may have removed a shard, and with it a part of its blocks
            return None
        self._await_shards(time_us)
        start_us = time_us
        while True:  # each shard has its own period, and the step is their union
            gaps = [gap for shard in self.shards() for gap in shard.ledgers.call("gaps", start_us, time_us)]
            periods = [(start, end) for _, start, end, reason in gaps if reason == MOVING_GAP]
            if max([end for _, end in periods], default=0) != time_us:
                return None
            if min(periods)[0] >= start_us:
                incomplete = frozenset([table_id for table_id, *_ in gaps if table_id])
                return ReshardingStep(start_us, time_us, incomplete) if incomplete else None
            start_us = min(periods)[0]

    def _await_shards(self, time_us: int) -> None:
        """Wait until this query node knows a shard that was added at that time: the ledgers get a catalog first."""
        count, deadline_s = self.catalog_at(time_us).slots.shards, time.monotonic() + WAIT_S
        while len(self.shards()) < count:
            if time.monotonic() > deadline_s:
                raise error("NO_LEDGER", count - 1, shown(time_us), "this query node does not know the shard yet")
            time.sleep(_POLL_S)
        self.settle(time_us)

    def kept_from_on_shards(self, table_id: int) -> list[int]:
        return [int(shard.ledgers.call("coverage", table_id, 0)[1]) for shard in self.shards()]

    def check_kept(self, table_id: int, time_us: int) -> None:
        """Raise error 1525 unless every shard has the table's exact rows at that time, under the same definition."""
        catalog = self.catalog_at(time_us)
        if catalog.table_by_id(table_id) is None:  # a cached plan for another time
            return
        found = [shard.past.versions.coverage(table_id, time_us) for shard in self.shards()[: catalog.slots.shards]]
        if not found[0][0]:
            raise unsupported(_NO_HISTORY)
        if time_us < (kept_us := max([kept_us for _, kept_us in found])):
            raise not_kept(time_us, kept_us)
        if len({table for table, _ in found}) > 1:
            raise error("WRONG_SYSTEM_TIME", shown(time_us), "a DDL statement was changing the table; use another time")


def _has_client_changes(shard: RemoteShard, table: str, after_us: int, until_us: int) -> bool:
    with shard.chain.reading() as blocks:
        for header in map(decode_header, blocks.headers(blocks.height_at(after_us) + 1, blocks.height_at(until_us))):
            is_of_client = "@" in header.user and header.schema != header.height
            if is_of_client and any(decode_change(change).table == table for change in blocks.changes_at(header.height)):
                return True
    return False
