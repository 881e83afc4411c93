"""History retention across all shards: each table's limit, and the thread that prunes.

DROP, TRUNCATE and an ALTER that copies the table end a table id. Its history is kept for the retention period, counted from that
end, and is then removed at once. The period is that of the table which continues the lineage, or of the last one that did.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fauna.catalog.lineage import lineage, successors
from fauna.catalog.retention import limit_us
from fauna.catalog.schema import Catalog
from fauna.catalog.sqlite.store import load_tables
from fauna.chain.encoding import Change, decode_change, text
from fauna.clock import HybridClock
from fauna.nodes import immutable
from fauna.shard.interrupt import Watch
from fauna.txn.history import last_commit_us

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard

_LOG = logging.getLogger(__name__)
# The pause between background transactions, which gives clients priority.
_REST_S: Final = 0.02
# After a month without commits, the clock may be wrong. Pruning in the background then waits until it has run for a day.
_LEAP_US: Final = 30 * 86_400_000_000
_DOUBT_S: Final = 86_400.0
_ENTRIES: Final = text("catalog_entries")


@immutable
class Kept:
    """A table with limited retention. `physical` is its physical name; changes up to `limit_us` are pruned."""

    physical: str
    schema: str
    name: str
    limit_us: int


@immutable
class PrunedTable:
    """The result of pruning a table on a shard: the number of `changes` removed, and the time from which history remains."""

    shard: int
    schema: str
    name: str
    changes: int
    kept_from_us: int


class Retention:
    """The thread-safe pruning of history on all shards."""

    def __init__(self, shards: Callable[[], Sequence[ChainedShard]], catalog: Callable[[], Catalog], clock: HybridClock) -> None:
        self._shards = shards
        self._catalog = catalog
        self._clock = clock
        self._done: set[tuple[int, str]] = set()  # dropped tables whose history is fully pruned
        self._scanned_to = 0  # the latest block that `_scan_definitions` has examined
        self._may_have_ended = False  # whether a table id with a retention may have ended
        self._successors: dict[int, int] = {}  # see `lineage.successors`

    def tables(self, *, at_once: bool = True, stop: Callable[[], bool] = lambda: False) -> list[Kept]:
        """Return the tables that have limited retention now.

        If `at_once` is False, dropped tables are included only if the row versions already know them, so that a busy server
        need not index all blocks. Without row versions none are included, since building them costs as much as the writes
        did. `stop` is polled during indexing; if it returns True, only the tables known so far are returned.
        """
        now_us = self._clock.system_us()  # a commit under a wrong clock may be dated far ahead
        catalog = self._catalog()
        found = [
            Kept(table.physical, table.schema, table.name, limit)
            for table in catalog.tables()
            if (limit := limit_us(table.retention, now_us))
        ]
        first = self._shards()[0]
        self._scan_definitions(first)
        if at_once:
            first.past.versions.catch_up(first.height, stop=stop)
        elif not (first.past.is_asked or self._may_have_ended or found and self._successors):
            return found
        known = first.past.catalogs.last_retentions()
        # If the row versions lag behind a DROP, the last retention is not known yet.
        retentions = {origin or number: kept if ended_us <= now_us else "" for number, origin, kept, _, _, ended_us in known}
        retentions |= {lineage(table): table.retention for table in catalog.tables()}
        for number, origin, _, schema, name, ended_us in known:
            if catalog.table_by_id(number) is None and ended_us <= limit_us(self._latest(origin or number, retentions), now_us):
                found.append(Kept(f"t{number}", str(schema), str(name), int(ended_us)))
        return found

    def has_clock_leapt(self) -> bool:
        """Return whether the clock, a day ago by its own reading, was already far past the last commit of that time."""
        earlier_us = self._clock.system_us() - round(_DOUBT_S * 1e6)
        return 0 < last_commit_us(self._shards(), earlier_us) < earlier_us - _LEAP_US

    def _latest(self, number: int, retentions: Mapping[int, str | None]) -> str:
        """Return the retention of a lineage, or of the last one that continued it."""
        while number in self._successors:
            number = self._successors[number]
        return retentions.get(number) or ""

    def _scan_definitions(self, first: ChainedShard) -> None:
        """Examine the catalog changes since the last call, by walking the linked list of DDL blocks."""
        head = first.chain.header(first.height)
        latest = height = head.schema if head is not None else 0
        while height > self._scanned_to:
            with first.chain.reading() as reader:
                changes = [decode_change(each) for each in reader.changes_at(height) if each.startswith(_ENTRIES, 1)]
            if any(map(_concerns_retention, changes)):
                self._may_have_ended = True
            were, are = load_tables(each.row_before for each in changes), load_tables(each.row_after for each in changes)
            self._successors.update(successors(were, are))
            before = first.chain.header(height - 1)
            height = before.schema if before is not None else 0
        self._scanned_to = latest

    def prune(
        self,
        *,
        stop: Callable[[], bool] = lambda: False,
        rest: Callable[[], None] = lambda: None,
        at_once: bool = True,
        watch: Watch | None = None,
    ) -> list[PrunedTable]:
        """Prune expired history on all shards, and return the tables that had any.

        at_once     as for `tables`
        stop, rest  called between transactions, to cancel and to pause
        watch       interrupts the wait for a shard's file

        Raise error 1205 if a file stays busy.
        """
        pruned: list[PrunedTable] = []
        tables = self.tables(at_once=at_once, stop=stop)
        ended = {table.physical for table in tables} - {table.physical for table in self._catalog().tables()}
        for shard in self._shards():
            limits = {t.physical: t.limit_us for t in tables if (shard.number, t.physical) not in self._done}
            if not limits:
                continue
            changes = shard.pruning.prune(limits, stop=stop, rest=rest, watch=watch)
            pruned += [
                PrunedTable(shard.number, t.schema, t.name, changes[t.physical], shard.pruning.kept_from(t.physical))
                for t in tables
                if changes.get(t.physical)
            ]
            if stop():
                break
            self._done |= {(shard.number, name) for name in limits if name in ended}
        return pruned


def _concerns_retention(change: Change) -> bool:
    """Return whether a catalog change alters or drops a table that has a retention, or gives one to a table that was copied."""
    before, after = str(change.row_before), str(change.row_after)
    return '"retention"' in before or '"retention"' in after and '"origin"' in after


class Pruner:
    """A thread that prunes periodically, when allowed, in small transactions with pauses between them."""

    def __init__(self, retention: Retention, every_s: float, may: Callable[[], bool]) -> None:
        self._retention = retention
        self._may = may
        self._every_s = every_s
        self._stopping = threading.Event()
        self._runner = threading.Thread(target=self._run, name="fauna-pruner", daemon=True)
        self._runner.start()

    def close(self) -> None:
        """Stop after the current transaction, if any."""
        self._stopping.set()
        self._runner.join()

    def _rest(self) -> None:
        self._stopping.wait(_REST_S)

    def _run(self) -> None:
        steady_s, offset_s = time.monotonic(), time.time() - time.monotonic()
        while not self._stopping.wait(self._every_s):
            if abs(time.time() - time.monotonic() - offset_s) > _DOUBT_S:  # the clock has been set
                steady_s, offset_s = time.monotonic(), time.time() - time.monotonic()
            try:
                if not self._may() or time.monotonic() - steady_s < _DOUBT_S and self._retention.has_clock_leapt():
                    continue
                self._retention.prune(stop=self._stopping.is_set, rest=self._rest, at_once=False)
            except Exception:  # noqa: BLE001 (a busy shard, a full disk: it is tried again)
                _LOG.exception("expired history could not be pruned; will retry")
