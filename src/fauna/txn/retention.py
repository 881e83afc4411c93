"""History retention across all shards: each table's limit, and the thread that prunes."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from fauna.catalog.retention import limit_us, table_retention
from fauna.catalog.retention_history import Change, RetentionHistory, changes_of
from fauna.catalog.schema import Catalog
from fauna.chain.encoding import Header, decode_change, split_payload, text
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
_ENTRIES: Final = "catalog_entries"
_ARCHIVE_WAIT_US: Final = 7 * 86_400_000_000  # after which failed archiving no longer delays pruning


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
        self.archived_us: Callable[[], int] | None = None  # with archiving: the time up to which commits are backed up
        self._done: set[tuple[int, str]] = set()  # dropped tables whose history is fully pruned
        self._history, self._scanned_to = RetentionHistory(), 0  # with the latest block that it has
        self._scanning = threading.Lock()

    @contextmanager
    def history(self) -> Iterator[RetentionHistory]:
        """Provide the retentions up to the latest commit."""
        with self._scanning:
            first = self._shards()[0]
            head = first.chain.header(first.height)
            if head is not None and head.schema > self._scanned_to:
                with first.chain.reading() as reader:
                    parts = reader.payloads_of([_ENTRIES], self._scanned_to + 1, head.schema)
                    changes = [each for header, block in groupby(parts, itemgetter(0)) for each in _changes_in(header, block)]
                self._history.add(changes)
                self._scanned_to = head.schema
            yield self._history

    def tables(self) -> list[Kept]:
        """Return the tables that have limited retention now, and the ended table ids whose history has expired."""
        now_us = self._clock.system_us()  # a commit under a wrong clock may be dated far ahead
        catalog = self._catalog()
        found = [
            Kept(table.physical, table.schema, table.name, limit)
            for table in catalog.tables()
            if (limit := limit_us(table_retention(catalog, table), now_us))
        ]
        with self.history() as history:
            for number, ended_us in history.ended().items():
                last = history.latest(number)
                if last and catalog.table_by_id(number) is None and ended_us <= limit_us(last.retention or "", now_us):
                    found.append(Kept(f"t{number}", last.schema, last.name, ended_us))
        return found

    def _once_archived(self, tables: list[Kept]) -> list[Kept]:
        """Postpone the pruning of commits that archiving has not saved, so that their tables can be restored exactly."""
        if self.archived_us is None:
            return tables
        until_us = max(self.archived_us(), self._clock.system_us() - _ARCHIVE_WAIT_US)
        current = {table.physical for table in self._catalog().tables()}
        return [
            Kept(each.physical, each.schema, each.name, min(each.limit_us, until_us))
            for each in tables
            if each.physical in current or each.limit_us <= until_us  # a dropped table is pruned only once
        ]

    def has_clock_leapt(self) -> bool:
        """Return whether the clock, a day ago by its own reading, was already far past the last commit of that time."""
        earlier_us = self._clock.system_us() - round(_DOUBT_S * 1e6)
        return 0 < last_commit_us(self._shards(), earlier_us) < earlier_us - _LEAP_US

    def prune(
        self,
        *,
        stop: Callable[[], bool] = lambda: False,
        rest: Callable[[], None] = lambda: None,
        watch: Watch | None = None,
    ) -> list[PrunedTable]:
        """Prune expired history on all shards, and return the tables that had any.

        stop, rest  called between transactions, to cancel and to pause
        watch       interrupts the wait for a shard's file

        Raise error 1205 if a file stays busy.
        """
        pruned: list[PrunedTable] = []
        tables = self._once_archived(self.tables())
        ended = {table.physical for table in tables} - {table.physical for table in self._catalog().tables()}
        for shard in self._shards():
            limits = {t.physical: t.limit_us for t in tables if (shard.number, t.physical) not in self._done}
            if not limits:
                continue
            with shard.freeing():
                changes = shard.pruning.prune(limits, stop=stop, rest=partial(_rest, shard, rest), watch=watch)
            pruned += [
                PrunedTable(shard.number, t.schema, t.name, changes[t.physical], shard.pruning.kept_from(t.physical))
                for t in tables
                if changes.get(t.physical)
            ]
            if stop():
                break
            self._done |= {(shard.number, name) for name in limits if name in ended}
        return pruned


def _rest(shard: ChainedShard, rest: Callable[[], None]) -> None:
    shard.make_room()
    rest()


def _changes_in(header: Header, parts: Iterable[tuple[Header, bytes]]) -> list[Change]:
    """Return what a block changes about retention."""
    if header.schema != header.height:
        return []
    name = text(_ENTRIES)
    rows = [decode_change(each) for _, part in parts for each in split_payload(part) if each.startswith(name, 1)]
    before, after = [row.row_before for row in rows], [row.row_after for row in rows]
    return changes_of(header.time_us, [row for row in before if row], [row for row in after if row])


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
                self._retention.prune(stop=self._stopping.is_set, rest=self._rest)
            except Exception:  # noqa: BLE001 (a busy shard, a full disk: it is tried again)
                _LOG.exception("expired history could not be pruned; will retry")
