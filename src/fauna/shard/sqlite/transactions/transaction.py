"""A transaction on all shards of an instance: a list of changes, its locks, and its snapshot.

READ COMMITTED    each query sees the latest commit. Searches are locked for one statement, and rows until the end
REPEATABLE READ   plain queries see the snapshot of the first. Writes and locking reads use the latest rows; see stale_reads.py
SERIALIZABLE      a plain query locks its searches, and sees the latest commit
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.slot_map import SlotMap
from fauna.errors import SqlError, error
from fauna.shard.shard import SERIALIZABLE, Planned
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.transactions.changes import BYTES_IN_MEMORY, ROWS_IN_MEMORY
from fauna.shard.sqlite.transactions.holder import INLINE_ROWS_MAX, UNPLANNED, LockHolder
from fauna.shard.sqlite.transactions.locks import Table
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.stale_reads import READS_MAX, StaleReads
from fauna.shard.sqlite.transactions.statements import Statements
from fauna.shard.sqlite.transactions.states import OPEN, State
from fauna.sqltypes import MustMove, MustWait, Row, Ticket
from fauna.ticket import done_ticket

if TYPE_CHECKING:
    from fauna.shard.lock_report import LockWait

_INLINE_BYTES_MAX: Final = 1 << 20
_BEFORE_ALL: Final = -1  # a savepoint before the first read or lock; as in InnoDB, a rollback to it frees all locks
_DEADLOCK: Final = 1213


class Transaction(LockHolder):
    """Implements `shard.Transaction` and `shard.ListingTransaction`."""

    __slots__ = ()

    holds_lock = False
    published = None

    # -- state

    @property
    def is_open(self) -> bool:
        return self.state is OPEN

    @property
    def is_in_statement(self) -> bool:
        return bool(self._marks)

    def has_changed(self, table: Table) -> bool:
        mine = self.footprints.get(table)
        return mine is not None and (bool(mine.changes) or mine.is_whole)

    @property
    def written(self) -> Sequence[int]:
        return sorted({table.shard.number for table in self.footprints if self.has_changed(table)}) if self.has_written else ()

    @property
    def is_large(self) -> bool:
        changes = self.changes
        return len(changes.tail) + changes.spilled > INLINE_ROWS_MAX or changes.size > _INLINE_BYTES_MAX

    @property
    def changes_count(self) -> int:
        return len(self.changes)

    @property
    def locks_count(self) -> int:
        return sum([len(each.rows) + len(each.shares) + each.is_whole for each in list(self.footprints.values())])

    @property
    def lock_wait(self) -> LockWait | None:
        wait = self.wait
        return wait.report() if wait is not None and wait.is_waiting else None

    @property
    def slots(self) -> SlotMap | None:
        return self.snapshot.slots if self.snapshot is not None else None

    def changed_rows(self) -> Iterator[tuple[int, str, tuple[str, ...], Row | None, Row | None]]:
        for chunk in self.changes.chunks():
            for table, _, old, new in chunk:
                yield table.shard.number, table.name, table.shape.columns, old, new

    def writer(self, shard: int) -> Statements:
        statements = self.statements.get(shard)
        if statements is None:
            statements = self.statements[shard] = Statements(self, self.engine.shards[shard])
        return statements

    reader = writer

    # -- plain reads

    def open_snapshot(self, inline: bool = False) -> None:
        if self.snapshot is None and not self.reads_latest and self.terms.isolation is not SERIALIZABLE:
            self.snapshot = self.engine.open_snapshot(inline, self)
            self.stale = StaleReads(self.snapshot.position)

    def note_read(self, statement: Planned, params: Any, inline: bool) -> Snapshot | None:
        """Record a plain read, and return the snapshot that it sees."""
        if self.wait is not None or self.state is not OPEN:
            self.resume()
        if self.reads_latest:
            return None
        if self.engine.wanted:
            self._let_ddl_go_first(statement.tables)
        if self.stale is None:
            self.open_snapshot(inline)
        stale = self.stale
        assert stale is not None
        stale.reads.append((statement, params))
        if len(stale.reads) > READS_MAX:
            stale.forget_parameters()
        return self.snapshot

    # -- the start and the end of a statement

    def lock(self) -> None:
        if self.wait is not None or self.state is not OPEN:
            self.resume()
        if self._planned == UNPLANNED:
            self._planned = self.engine.definitions

    def resume(self) -> None:
        """Raise the outcome of the last wait, unless it was granted."""
        if self.state is not OPEN:
            raise has_ended()
        wait = self.wait
        if wait is not None:
            if not wait.done():
                raise MustWait(wait)
            self.wait = None
            if self.watch is not None and self.watch.waited is not None and wait.blocked.table is not None:
                self.watch.waited(time.monotonic() - wait.since_s)
            try:
                wait.check()
            except SqlError as problem:
                raise self.failure(problem) from None

    def failure(self, problem: BaseException) -> BaseException:
        """Return a statement's error. Error 1213 ends the transaction."""
        if isinstance(problem, SqlError) and problem.errno == _DEADLOCK:
            self.rollback()
        return problem

    def pause(self, retried: bool) -> None:
        if not retried:
            if self.wait is not None:
                self.stop_waiting()
            self.granted = ()
        self._planned, self._found = UNPLANNED, ()
        if self._claims:
            with self.engine.mutex:
                self._drop_claims()
        if len(self._searches) > self._kept:
            if self.reads_latest:
                with self.engine.mutex:
                    self._drop_searches()
            self._kept = len(self._searches)

    def begin_statement(self) -> None:
        if not self._marks and len(self.engine.shards) > 1:
            self._held = {mine: len(mine.rows) for mine in self.footprints.values()}, self.granted
        self._marks.append(len(self.changes))

    def end_statement(self, *, keep: bool) -> None:
        mark = self._marks.pop() if self._marks else len(self.changes)
        if not keep and self.state is OPEN:
            self.undo(mark)
            if self._held is not None and not self._marks and isinstance(sys.exception(), (MustWait, MustMove)):
                with self.engine.mutex:
                    self._unlock(self._taken_by_shard())
        if not self._marks:
            self._held = None

    def nested_statements(self) -> AbstractContextManager[None]:
        return nullcontext()

    def savepoint(self, name: str) -> None:
        if self.state is not OPEN:
            raise has_ended()
        is_first = not self.footprints and self.snapshot is None and not self._marks
        keeps_reads = self.terms.isolation is SERIALIZABLE  # its later writes may rest on them
        self._savepoints[name] = _BEFORE_ALL if is_first and not keeps_reads else len(self.changes)

    def rollback_to(self, name: str) -> None:
        if self.state is not OPEN:
            raise has_ended()
        if name not in self._savepoints:
            raise error("SAVEPOINT_DOES_NOT_EXIST", name)
        self.undo(max(self._savepoints[name], 0))
        if self._savepoints[name] == _BEFORE_ALL:
            if self.stale is not None:
                self.stale.refreshed.clear()
            with self.engine.mutex:
                self._kept = 0
                self._drop_searches()
                self._unlock_rows()

    def release(self, name: str) -> None:
        self._savepoints.pop(name, None)

    # -- undoing and ending

    def undo(self, mark: int, *, forced: bool = False) -> None:
        """Undo the changes from `mark` on. If they are `forced`, SQLite may have undone them already."""
        changes, engine = self.changes, self.engine
        if len(changes) <= mark:
            return
        with engine.latch:
            is_long = len(changes) - mark > max(ROWS_IN_MEMORY, mark)  # then redoing the rest is cheaper
            listed = None
            if is_long:  # only the tables that are not locked whole need their changes read
                listed = frozenset([table for table, mine in self.footprints.items() if not mine.is_whole])
                for shard in engine.shards:
                    shard.image.drop()
            for chunk in changes.chunks(mark, backward=True, of=listed):
                for shard in () if is_long else {change[0].shard for change in chunk}:
                    shard.image.undo(chunk, forced=forced)
                with engine.mutex:
                    for change in chunk:
                        if (mine := self.footprints.get(change[0])) is not None:
                            mine.take_back(change)
            changes.cut_back(mark)
            self.undos += 1
            with engine.mutex:
                self._give_way()
                if self.waiters:
                    engine.waits.serve(self)

    def leave(self) -> None:
        """Stop reading and waiting, and hand the changes and locks to the engine."""
        self.state = State.ENDING
        if self._claims:
            with self.engine.mutex:
                self._drop_claims()
        if self.wait is not None:
            self.stop_waiting()
        if self.snapshot is not None:
            self.snapshot.close()
            self.stale = None
        if self.has_views:
            for shard in self.engine.shards:
                shard.views.take_from(self)
        self.statements = {}  # they refer to it

    def release_locks(self) -> None:
        """End the transaction, whose changes are visible or undone. Requires the mutex."""
        self.state = State.ENDED
        for table in self.footprints:
            del table.users[self]
        self.footprints = {}
        self.engine.open.pop(self, None)
        if self.waiters:
            self.engine.waits.serve(self, has_ended=True)

    def commit(self) -> Ticket:
        if self.state is not OPEN:
            raise has_ended()
        self.leave()
        if self.changes.spilled:
            self._lock_whole(BYTES_IN_MEMORY)  # the commit reads the rows back, and should not have them twice
        if self.changes.tail or self.changes.spilled or self.counters or self.has_passed:
            return self.engine.commit(self)
        if self.footprints or self.waiters:
            with self.engine.mutex:
                self.release_locks()
        self.state = State.ENDED
        return done_ticket()

    def rollback(self) -> None:
        if self.state is OPEN:
            self.leave()
            self.engine.roll_back(self)
