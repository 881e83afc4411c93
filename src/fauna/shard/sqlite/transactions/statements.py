"""The statements of a transaction on one shard: its plain reads, besides its locking reads and its writes."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from typing import TYPE_CHECKING

import apsw

from fauna.result.packets import PacketForm, Packets
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.searches import Params
from fauna.shard.shard import SERIALIZABLE, MatchCheck, Planned
from fauna.shard.sqlite.reader_pool import AnyRows
from fauna.shard.sqlite.transactions.locking_reads import LockingReads
from fauna.shard.sqlite.transactions.reads import briefly
from fauna.shard.sqlite.transactions.searching import BATCH_ROWS, FAILURES
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.writes import Writes

if TYPE_CHECKING:
    from fauna.shard.sqlite.fastpath_stream import PacketStream


class Statements(LockingReads, Writes):
    """Implements `shard.Statements`."""

    __slots__ = ()

    def query(self, statement: Planned, params: Params, *, inline: bool, snapshot: Snapshot | None = None) -> AnyRows:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return self.lock_query(statement, params, inline=inline, shared=True)
        snapshot = transaction.note_read(statement, params, inline) or snapshot
        return self._reads.query(statement, params, transaction, snapshot, transaction.watch, inline)

    def packets(self, statement: Planned, params: Params, form: PacketForm) -> Packets | None:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return None
        snapshot = transaction.note_read(statement, params, True)
        return self._reads.packets(statement, params, form, transaction, snapshot, transaction.watch)

    def packet_source(self, statement: Planned, params: Params, form: PacketForm) -> PacketStream | None:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return None
        snapshot = transaction.note_read(statement, params, False)
        return self._reads.packet_source(statement, params, form, transaction, snapshot, transaction.watch)

    def lookup(self, sql: str, params: Params = (), *, inline: bool = False) -> AnyRows:
        if inline:
            found = self._locked(True, partial(self._reads.in_image, sql, params, self.branch.watch, True))
            assert found is not None
            return found
        limit = self._shard.settings.inline_rows
        rows = self._locked(False, partial(self._unlimited, sql, params, limit + 1))
        if len(rows) <= limit:
            return MemoryRows(rows)
        return self._reads.on_file(sql, params, None, self.branch, None, self.branch.watch, False)

    def has_few(self, match: MatchCheck, *, inline: bool) -> bool:
        def count() -> bool:
            guard = self._image.handle.guard
            outer, guard.held_stats = guard.held_stats, []
            try:
                attempt = partial(self._unlimited, match.sql, match.params, BATCH_ROWS + 1, inline=True)
                rows = briefly(self._image.handle, attempt)
            except apsw.TooBigError:
                return False
            except FAILURES:
                return True  # the write reports it
            finally:
                guard.held_stats = outer
            return rows is not None and len(rows) <= BATCH_ROWS

        return self._locked(inline, count)

    def has_written_to(self, tables: Collection[str]) -> bool:
        transaction = self.branch
        return any(table.name in tables and transaction.has_changed(table) for table in transaction.footprints)
