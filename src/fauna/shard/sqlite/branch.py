"""The life cycle of a transaction on the embedded engine: locking, waiting, yielding and ending.

    READ COMMITTED    each statement reads the latest state, overlaid with the transaction's own writes
    REPEATABLE READ   a read connection holds the snapshot of the first read, and writes go to the latest state. Writing a row
    that others have changed moves the snapshot if nothing that was read has changed, and is otherwise error 1213: first
    committer wins, unless `TransactionOptions.overwrites` is set
    SERIALIZABLE      like REPEATABLE READ, but the first write keeps the write lock to the end, and `shard.conflict` checks
                      that nothing that was read has changed (otherwise error 1213)

The write lock is held only briefly, except at SERIALIZABLE and by large transactions. Between statements (`pause`) a
transaction offers it, and row locks protect its rows. With private views, a SERIALIZABLE transaction offers it too if it
can have table locks on all tables that it has used.

A *worker* is a transaction that has used SKIP LOCKED, and other workers must not wait for it. It may change more rows and
still offer the write lock, and it takes rows in their current versions, whatever its snapshot. At SERIALIZABLE, a transaction
that begins as a worker offers the lock until it reads something that row locks do not protect.

    statements.py            runs reads, locking reads, writes and DDL
    mvcc/snapshot.py         the snapshot and conflict detection
    mvcc/pending_writes.py   the writes, which are in the engine only while the write lock is held
    mvcc/private_views.py    connections that keep the writes while others commit
    mvcc/savepoints.py       savepoints and statement rollback
    mvcc/row_locks.py        the row locks
    mvcc/lock_waits.py       the current lock wait
    open_results.py          results that are still being read
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Final, NoReturn

from fauna.catalog.slot_map import SlotMap
from fauna.errors import SqlError, error
from fauna.shard.deadlocks import Owner
from fauna.shard.postponed import Postponed
from fauna.shard.row_locks import Key, RowTicket
from fauna.shard.shard import READ_COMMITTED, SERIALIZABLE, Siblings, Statements, TableAccess, TransactionOptions
from fauna.shard.sqlite.chain.block_sealer import BY_ITSELF, Stamp
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.mvcc.lock_waits import Waiting
from fauna.shard.sqlite.mvcc.pending_writes import PendingWrites
from fauna.shard.sqlite.mvcc.row_locks import TransactionRowLocks
from fauna.shard.sqlite.mvcc.row_ownership import rows_belong_here
from fauna.shard.sqlite.mvcc.snapshot import Snapshot
from fauna.shard.sqlite.mvcc.write_set import as_row_changes
from fauna.shard.sqlite.open_results import OpenResults
from fauna.shard.sqlite.two_phase.prepared_branches import PreparedBranch, RecordedBranch
from fauna.shard.write_lock import COMMIT_WAIT_S, LockTicket
from fauna.sqltypes import MustWait, Ticket
from fauna.ticket import done_ticket

if TYPE_CHECKING:
    from fauna.shard.sqlite.shard_parts import ShardParts

_DEADLOCK: Final = 1213
_TABLE: Final = re.compile(r"\b[ti](\d+)", re.ASCII)  # a physical table, or one of its indexes


class SqliteBranch:
    """A transaction on one embedded shard.

    pausable            others may write between its statements
    reads_lock          it is pausable at SERIALIZABLE: it reads under the write lock, which it then keeps
    used_tables         if not None, it keeps table locks instead: on these tables, which its statements name, and on its reads
    placed              the row ownership version that routed its rows, or an older one
    may_wait_for_rows   the rows found under the write lock are in its read set
    takes_awaited       it gets the lock of a row that it has waited for. Two DDL statements would pass that lock back and forth
    """

    __slots__ = (
        "_is_prepared", "_shard", "_statements", "is_open", "lock_wait_timeout_s", "may_wait_for_rows", "pausable",
        "_made", "placed", "published", "reads_latest", "reads_lock", "results", "rows", "siblings", "snapshot", "terms",
        "waiting", "work", "takes_awaited", "used_tables",
    )  # fmt: skip

    spans_shards = False
    slots: SlotMap | None = None

    def __init__(
        self, shard: ShardParts, terms: TransactionOptions, siblings: Siblings | None,
        statements: Callable[[ShardParts, SqliteBranch], Statements],
    ) -> None:  # fmt: skip
        """Begin the transaction. `statements` is the factory of its statement executor."""
        self._shard = shard
        self._statements = statements
        self.terms = terms
        self.siblings = siblings
        self.lock_wait_timeout_s = terms.lock_wait_timeout_s
        self.reads_latest = terms.isolation <= READ_COMMITTED
        self.pausable = pausable = not terms.alone and terms.isolation < SERIALIZABLE
        self.reads_lock = False
        self.used_tables: set[str] | None = None
        self.is_open = True
        self._is_prepared = False
        self._made: Statements | None = None
        self.may_wait_for_rows = True
        self.takes_awaited = True
        self.placed = shard.homes.version if shard.homes is not None else 0
        self.published: Callable[[], None] | None = None
        self.results = OpenResults(shard.settings, terms.watch)
        self.waiting = Waiting(terms.watch)
        views, starts = shard.views if terms.gated else None, shard.starts if terms.gated else None
        self.work = PendingWrites(shard.writer, shard.queue, shard.settings, views, pausable=pausable, two_phase=terms.two_phase)
        self.snapshot = Snapshot(shard, self.results, siblings, self.abort, starts, terms, self.work)
        owner = siblings if siblings is not None else self.waiting
        self.rows = TransactionRowLocks(
            shard.row_locks, owner, self.work, self.undo_and_wait, pausable=pausable, alone=terms.alone
        )

    @property
    def snapshots(self) -> Sequence[Snapshot]:
        return (self.snapshot,)

    @property
    def holds_lock(self) -> bool:
        return self.work.locked

    @property
    def has_written(self) -> bool:
        return not self.work.is_empty

    @property
    def written(self) -> Sequence[int]:
        return () if self.work.is_empty else (0,)

    @property
    def lock_owner(self) -> Owner:
        return self.rows.owner

    @property
    def changes_count(self) -> int:
        work = self.work
        if work.spilled is not None:
            return work.base
        return len(work.writer.change_capture.changes if work.locked or work.offered else work.changes)

    @property
    def is_large(self) -> bool:
        return self.work.is_large

    @property
    def keeps_lock(self) -> bool:
        return self.rows.keeps_lock or not self.pausable and self.work.locked

    def keep_lock(self) -> None:
        self.rows.keeps_lock = True

    @property
    def has_locked(self) -> bool:
        return self.keeps_lock or self.rows.locks.count(self.rows.owner) > 0

    @property
    def statements(self) -> Statements:
        """Return the statement executor. It is cached only while the transaction is open, to avoid a reference cycle."""
        made = self._made
        if made is None:
            made = self._statements(self._shard, self)
            if self.is_open:
                self._made = made
        return made

    def reader(self, shard: int) -> Statements:
        return self.statements

    def writer(self, shard: int) -> Statements:
        return self.statements

    def open_snapshot(self) -> None:
        if not self.reads_latest:
            self.snapshot.open()

    def keep_snapshot(self) -> None:
        self.snapshot.remember_everything()

    def proceed(self, ticket: LockTicket | RowTicket) -> None:
        """Return if the ticket is granted; otherwise raise MustWait or the ticket's error. A deadlock aborts the transaction."""
        try:
            self.waiting.proceed(ticket)
        except SqlError as failed:
            if failed.errno == _DEADLOCK:
                self._not_in_a_function(self.deadlock)
                self.rollback()
            raise

    def _not_in_a_function(self, release_for_wait: Callable[[], object]) -> None:
        watch = self.terms.watch
        if watch is not None and watch.functions:
            raise Postponed(release_for_wait)

    # -- the write lock

    def lock(self) -> None:
        work = self.work
        if work.locked or work.offered and work.take_back():
            return
        if not self.is_open:
            raise has_ended()
        waiting = self.waiting
        try:
            self._shard.check_writable()
        except SqlError:
            waiting.give_place_up()  # the caller will not retry
            raise
        ticket, queue = waiting.ticket, self._shard.queue
        if isinstance(ticket, RowTicket):
            self.proceed(ticket)
            ticket = None
        if ticket is None and not queue.try_acquire(self.rows.owner):
            ticket = self._queue_up()
        if ticket is not None:
            self.proceed(ticket)
        try:
            self._shard.check_writable()  # again: the sync may have failed while we waited
            work.begin()
        except BaseException as failed:
            work.drop_view()
            self._shard.writer.rollback()
            self._shard.queue.release()
            if isinstance(failed, SqlError) and work.changes or work.spills:
                self.rollback()
            raise
        work.locked = True
        if self.snapshot.reader is not None and (self.reads_lock or not self.pausable):
            self.snapshot.settle(self.terms.isolation)
        if not self.pausable and work.views is not None:
            self._become_pausable()
            self.used_tables = set()

    def _queue_up(self) -> LockTicket:
        """Queue for the write lock. A cycle through the siblings' write locks is no deadlock: they yield, and the statement
        restarts.
        """
        queue, siblings = self._shard.queue, self.siblings
        timeout_s = max(self.lock_wait_timeout_s, queue.moment_s)
        if siblings is None:
            return queue.enqueue(timeout_s, self.rows.owner)
        siblings.give_places_up(self)
        ticket = queue.enqueue(timeout_s, self.rows.owner)
        if not _closes_circle(ticket):
            return ticket
        siblings.release_for_wait(self)
        ticket = self.waiting.ticket = queue.enqueue(timeout_s, self.rows.owner)
        if _closes_circle(ticket):
            return ticket
        self.proceed(ticket)
        self.waiting.ticket = ticket  # granted already, but the siblings have undone their part of the statement
        raise MustWait(ticket)

    def lock_to_write(self) -> None:
        """Take the write lock for a write. Unlike `lock`, which locking reads use, this fails in a READ ONLY transaction."""
        if self.terms.read_only:
            raise error("READ_ONLY_TRANSACTION")
        self.lock()

    def pause(self) -> None:
        """Let others write until the client's next statement."""
        work, rows, results = self.work, self.rows, self.results
        self.snapshot.keep_conditions()
        if self.snapshot.retired and not self.work.bodies:
            self.snapshot.release_retired()
        if work.retired and not work.bodies:
            self.release_retired_views()
        if not work.locked or not self.pausable:
            return
        if results.streams and (work.has_room_for_many or work.views is not None) and (work.spills or not rows.keeps_lock):
            results.read_ahead(work.writer.handle, work.images_max)
        is_read = bool(results.streams) and results.reads_from(work.writer.handle)
        if rows.keeps_lock or is_read or not work.can_be_repeated() or not self._lock_used_tables():
            rows.keeps_lock = True
            if not is_read:
                self._pause_spilling()
            return
        if self.reads_lock:
            self.snapshot.open()  # the next lock settles it together with those of its siblings
        elif self.snapshot.found_rows:
            self.pin_snapshot()
        if rows.relies_on_write_lock:
            rows.unbar()  # a bulk insert has locked its rows by now
        work.offer()

    def _pause_spilling(self) -> None:
        """Do `pause` for a transaction whose row locks do not cover its work, if table locks can."""
        work = self.work
        if work.savepoints.statements or work.before_unlock is not None:
            return
        work.begin_statement()
        if not self._escalate(work.writer.change_capture.whole):
            return
        self.leave_view()
        if self.snapshot.found_rows:
            self.pin_snapshot()
        self.rows.unbar()
        work.offer_spilling()

    def _escalate(self, more: Set[str]) -> bool:
        """Take table locks for the work before the running statement, and on `more`, if the write set can spill."""
        if self.work.views is None or self.reads_lock or self.siblings is not None or self._shard.homes is not None:
            return False
        written = self.work.tables_to_spill()
        return written is not None and self.rows.escalate(written | more)

    def reclaim_write_lock(self) -> bool:
        work = self.work
        return not work.spills or work.locked or work.take_back()

    def pin_snapshot(self) -> None:
        """Keep the snapshot from moving past rows that a statement has looked for at the latest state."""
        if not self.reads_latest and not self.snapshot.queues:
            self.snapshot.pin()

    def stop_waiting(self) -> None:
        self.waiting.give_up()

    # -- SERIALIZABLE

    def _become_pausable(self) -> None:
        self.pausable = self.reads_lock = True
        self.work.become_pausable()
        self.rows.become_pausable()

    def use_tables_of(self, sql: str) -> None:
        """Take the write lock, and add the statement's tables to `used_tables` once others have no table lock on them.

        The tables come from the text because callers do not declare what the subqueries of a write read.
        """
        self.lock()
        used = self.used_tables
        assert used is not None
        tables = {f"t{number}" for number in _TABLE.findall(sql)} - used
        for table in sorted(tables):
            self.work.begin_statement()
            self.rows.await_table(table)
        used.update(tables)

    def _lock_used_tables(self) -> bool:
        """Protect everything that was read by table locks. Return False if only the write lock can protect it."""
        if self.used_tables is None:
            return True
        reads = self.snapshot.reads
        read = reads.tables() if reads is not None else []
        return read is not None and self.rows.locks.take_tables(self.rows.owner, sorted(self.used_tables.union(read))) is None

    # -- the private view

    def leave_view(self) -> None:
        """Continue on the shard's writer. An error rolls the transaction back."""
        work = self.work
        if work.view is not None and work.locked:
            self._not_in_a_function(self.restart_on_writer)
            self.results.detach_from(work.writer.handle)
        try:
            work.leave_view()
        except BaseException:
            self.rollback()
            raise

    def release_retired_views(self) -> None:
        for view in self.work.retired:
            self.results.detach_from(view.writer.handle)
        self.work.release_retired()

    def restart_on_writer(self) -> NoReturn:
        """Undo a statement that a private view cannot run, and raise MustWait so that it runs again on the shard's writer."""
        self._not_in_a_function(self.restart_on_writer)
        work = self.work
        if self.siblings is not None:
            self.siblings.release_for_wait(self)
        self.results.detach_from(work.writer.handle)
        try:
            work.undo_statement()
            work.leave_view()
            work.begin()
        except BaseException:
            self.rollback()
            raise
        raise MustWait(done_ticket())

    # -- workers

    @property
    def is_worker(self) -> bool:
        return bool(self.snapshot.queues)

    def become_worker(self, tables: Set[str]) -> None:
        """Prepare to skip locked rows of these tables. Requires the write lock."""
        work, rows, snapshot = self.work, self.rows, self.snapshot
        snapshot.queues = snapshot.queues.union(tables)
        if self.pausable and self.used_tables is None or self.used_tables or self.terms.alone or work.savepoints.statements:
            return
        if work.is_empty and self.may_wait_for_rows and not snapshot.reads and not rows.relies_on_write_lock:
            self._become_pausable()
            self.used_tables = None

    def rely_on(self, reads: Sequence[TableAccess]) -> None:
        """Record the reads of a write or lock, under the write lock. At SERIALIZABLE their matches must not change, except
        in queues.
        """
        if self.reads_lock:
            self.read_locked([access for access in reads if access.table not in self.snapshot.queues])
        elif not self.pausable:
            self.snapshot.remember(reads)

    def read_locked(self, reads: Sequence[TableAccess]) -> None:
        """Keep the tables of `reads` unchanged until the transaction ends, if `reads_lock` is set."""
        if reads:
            self.lock()
            self.snapshot.remember(reads)
            if self.used_tables is None:
                self.keep_lock()

    # -- lock conflicts

    def undo_and_wait(self, key: Key, *, shared: bool = False) -> NoReturn:
        """Undo the statement, release the write lock, and wait for a key that another transaction holds."""
        self._not_in_a_function(partial(self.undo_and_wait, key, shared=shared))
        if not self.is_open:  # the write lock may already belong to another transaction
            raise has_ended()
        work, rows, snapshot = self.work, self.rows, self.snapshot
        undone = self.terms.alone or self.pausable and not rows.keeps_lock or work.spills and self._escalate(frozenset())
        if not undone and not (work.base == 0 and self.may_wait_for_rows):
            self.deadlock()
        if self.siblings is not None:
            self.siblings.release_for_wait(self)
        # A transaction of one statement reads everything again, so its reads need not stay valid.
        if (self.reads_lock or not self.pausable and not self.terms.alone) and snapshot.reads and snapshot.reader is None:
            snapshot.open_all(())  # no other commit is possible now, so the reads are still valid
        self.results.detach_from(work.writer.handle)
        work.undo_statement()
        snapshot.forget_conditions()
        work.unlock()
        snapshot.mixed = None
        rows.unbar()
        # Release the lock first, so that others do not queue behind a transaction that is itself waiting.
        self._shard.queue.release()
        try:
            ticket = self.queue_for(key, shared=shared)
        except SqlError:
            self.rollback()
            raise
        self.proceed(ticket)
        raise MustWait(ticket)

    def queue_for(self, key: Key, *, shared: bool = False) -> RowTicket:
        """Queue for a key after the statement has been undone. Raise error 1213 for a deadlock.

        A transaction of one statement starts again anyway, so it ends a deadlock by giving up the keys that it has waited for.
        """
        rows, siblings = self.rows, self.siblings
        wait = partial(rows.locks.wait_for, rows.owner, key, self.lock_wait_timeout_s, shared=shared, takes=self.takes_awaited)
        try:
            return wait()
        except SqlError as failed:
            if failed.errno != _DEADLOCK or not (siblings or self).release_if_alone():
                raise
        return wait()

    def release_if_alone(self) -> bool:
        if not self.terms.alone or self.has_written or self.holds_lock:
            return False
        self.release_rows()
        return True

    def release_rows(self) -> None:
        self.rows.locks.release_all(self.rows.owner)

    def deadlock(self) -> NoReturn:
        self.abort("LOCK_DEADLOCK")

    def abort(self, condition: str) -> NoReturn:
        """Roll back, and raise that error."""
        self._not_in_a_function(partial(self.abort, condition))
        self.rollback()
        raise error(condition)

    # -- savepoints

    def savepoint(self, name: str) -> None:
        if not self.is_open:
            raise has_ended()
        self.work.take_back()
        self.work.savepoints.set(name)

    def rollback_to(self, name: str) -> None:
        if not self.is_open:
            raise has_ended()
        self.work.take_back()
        self.results.detach()
        self.work.savepoints.must_exist(name)
        try:
            self.work.rollback_to(name)
        except BaseException:
            self.rollback()  # a replay has failed
            raise

    def release(self, name: str) -> None:
        if not self.is_open:
            raise has_ended()
        self.work.take_back()
        self.work.savepoints.release(name)

    def begin_statement(self) -> None:
        self.lock_to_write()
        if self.results.streams:
            self.results.detach()
        self.work.begin_statement()
        self.work.savepoints.begin_statement()

    @contextmanager
    def nested_statements(self) -> Iterator[None]:
        results, reader = self.results, self.snapshot.reader
        if self.work.locked:
            self.work.writer.handle.renew_cursor()
        if reader is not None:
            reader.renew_cursor()
        streams, results.streams = results.streams, []  # they cannot be detached in the middle of a read
        self.work.bodies += 1
        try:
            yield
        finally:
            self.work.bodies -= 1
            results.streams = [*streams, *results.streams]

    def end_statement(self, *, keep: bool) -> None:
        """Keep or undo the statement, unless its failure has ended the transaction."""
        if self.is_open:
            self.work.savepoints.end_statement(keep=keep)

    def write_failed(self) -> None:
        """Recover from a refused write, with which the engine may have rolled back the whole transaction."""
        work = self.work
        if work.writer.in_transaction:
            return
        if (self.pausable and not self.rows.keeps_lock or work.view is not None) and work.can_replay_earlier_writes():
            work.undo_statement()  # earlier statements are replayed
        elif work.savepoints.wrote:
            _release_resources(self)
            return
        # Only this statement is lost: begin again under the lock that is still held.
        try:
            work.begin()
        except BaseException:
            _release_resources(self)
            raise

    # -- commit and rollback

    def hold(self) -> dict[int, SqliteBranch]:
        return {0: self}  # the only shard's number

    def restarting(self) -> AbstractContextManager[None]:
        return nullcontext()  # the branch undoes its work when it begins to wait

    def record(self, gtrid: str, shards: Sequence[int]) -> RecordedBranch | None:
        shard, work, rows = self._shard, self.work, self.rows
        if not self.is_open or not self.pausable or work.locked or rows.keeps_lock or self.waiting.ticket is not None:
            return None
        if shard.writer.sealer is None:
            return None  # recovery needs the block to tell whether it committed here
        recorded = shard.prepared.record(gtrid, rows.owner, work, user=self.terms.user, shards=tuple(shards))
        homes = shard.homes  # checked after registering, because resharding sets its flag before it looks at prepared branches
        if recorded is not None and homes is not None and (homes.are_moving or homes.version != self.placed):
            recorded.leave()
            return None
        return recorded

    def recorded(self) -> None:
        if self.results.streams:
            self.results.detach()
        self.work.drop_view()
        self._is_prepared = True
        self.is_open = False
        self._made = None
        self.snapshot.end()
        self.rows.end()

    def prepare(self, gtrid: str, shards: Sequence[int] = ()) -> PreparedBranch:
        if self._is_prepared or not self.terms.two_phase:
            raise error("XAER_RMFAIL", "PREPARED" if self._is_prepared else "ACTIVE")
        if not self.is_open:
            raise has_ended()
        self.lock_wait_timeout_s = COMMIT_WAIT_S
        self.leave_view()
        self.lock()
        shard, snapshot = self._shard, self.snapshot
        writer = shard.writer
        if not writer.change_capture.knows_every_row():
            self.rollback()
            raise error("TRANS_CACHE_FULL")
        if snapshot.mixed is not None and not snapshot.mixed.are_mine(
            writer.change_capture.changes, 0, writer.change_capture.whole
        ):
            self.deadlock()
        if shard.homes is not None and not rows_belong_here(shard, shard.homes, self.placed, self.results):
            self.deadlock()
        self.results.detach()
        keeps_lock = self.keeps_lock or bool(writer.change_capture.many)
        try:
            prepared = shard.prepared.prepare(
                gtrid, self.rows.owner, user=self.terms.user, shards=tuple(shards), keeps_lock=keeps_lock
            )
        except BaseException:
            writer.rollback()
            _release_resources(self)
            raise
        # The prepared branch owns the locks from now on.
        self._is_prepared = True
        self.is_open = self.work.locked = False
        self._made = None
        snapshot.end()
        self.rows.end()
        if not keeps_lock:
            shard.queue.release()
        return prepared

    def write_ahead(self) -> None:
        if not self.work.locked:
            return
        self.leave_view()
        try:
            self._shard.writer.write_ahead()
        except BaseException:
            self.rollback()
            raise

    def commit(self, at_us: int = 0) -> Ticket:
        if not self.is_open:
            raise has_ended()
        self.lock_wait_timeout_s = COMMIT_WAIT_S
        work = self.work
        if work.views is not None:
            self.leave_view()
        if work.changes and self.pausable and not work.locked and not work.offered:
            ticket = self._commit_rows(at_us)
            if ticket is not None:
                return ticket
        if not work.locked and not work.take_back() and (work.changes or work.spills):
            self.lock()
        homes = self._shard.homes
        if work.locked and homes is not None and not rows_belong_here(self._shard, homes, self.placed, self.results):
            self.deadlock()
        if self.results.streams:
            self.results.detach()
        if not work.locked:
            _release_resources(self)
            return done_ticket()
        try:
            user = self.terms.user
            ticket = self._shard.writer.commit(Stamp(at_us, user) if at_us or user else BY_ITSELF)
            if self.published is not None:
                self.published()
        finally:
            _release_resources(self)
        return ticket

    def _commit_rows(self, at_us: int) -> Ticket | None:
        """Commit a write set that is not in the engine, if no wait is needed. Otherwise return None, having done nothing."""
        shard, work = self._shard, self.work
        homes = shard.homes
        if work.savepoints.are_set or self.results.streams or self.waiting.ticket is not None or self.published is not None:
            return None
        shard.check_writable()
        changes = as_row_changes(work.changes)
        if changes is None or not shard.queue.try_acquire(self.rows.owner):
            return None
        ticket: Ticket | None = None
        try:
            if homes is None or homes.version == self.placed:
                ticket = shard.writer.commit_rows(changes, Stamp(at_us, self.terms.user))
        finally:
            if ticket is None:
                shard.queue.release()
        if ticket is not None:
            work.locked = True
            _release_resources(self)
        return ticket

    def rollback(self) -> None:
        """Roll back, unless the branch is prepared: `PreparedBranch.undo` ends that."""
        if not self.is_open:
            return
        if self.results.streams:
            self.results.detach(keep=False)
        try:
            if self.work.locked or self.work.take_back():
                self._shard.writer.rollback()
        finally:
            _release_resources(self)


def _closes_circle(ticket: LockTicket) -> bool:
    try:
        if ticket.done():
            ticket.check()
    except SqlError as failed:
        return failed.errno == _DEADLOCK
    return False


def _release_resources(branch: SqliteBranch) -> None:
    """Release all resources of a branch whose engine transaction has ended."""
    branch.is_open = False
    branch._made = None
    work, rows = branch.work, branch.rows
    work.drop_view()
    if work.retired:
        branch.release_retired_views()
    work.changes = []
    if work.spills:
        work.drop_spilled()
    work.savepoints.give_up(0)
    if branch.waiting.ticket is not None:
        branch.waiting.give_up()
    if work.locked:
        work.unlock()
        rows.locks.release_all(rows.owner)
        branch._shard.queue.release()
    else:
        rows.locks.release_all(rows.owner)
    rows.end()
    branch.snapshot.end()
