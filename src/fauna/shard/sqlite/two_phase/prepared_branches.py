"""The second phase of two-phase commit: a shard's prepared transactions that are neither committed nor rolled back.

Only the coordinator or, after XA PREPARE, the client can end a prepared transaction. KILL and timeouts do not affect it, and
it is never a deadlock victim. Its rows stay locked. It holds the shard's write lock only if row locks are not enough, and
otherwise takes it when it ends.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain
from pathlib import Path
from typing import Final

from fauna.errors import SqlError, StartError, error
from fauna.shard.deadlocks import Owner
from fauna.shard.row_locks import RowLocks
from fauna.shard.sqlite.chain.block_sealer import Stamp
from fauna.shard.sqlite.mvcc.pending_writes import PendingWrites
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, size_of
from fauna.shard.sqlite.two_phase.prepared_records import SELECT, WITHOUT_PARTS, PreparedRecord, RowEffect, name_of_part
from fauna.shard.sqlite.two_phase.prepared_writes import PreparedWrites, effects, many_effects
from fauna.shard.sqlite.two_phase.recorded_texts import read_recorded, recorded_text
from fauna.shard.sqlite.writer import Writer
from fauna.shard.write_lock import COMMIT_WAIT_S, LockTicket, WriteQueue
from fauna.sqltypes import MustWait, Row, Stored, Ticket
from fauna.ticket import done_ticket

_RECORDED_BYTES_MAX: Final = 1 << 16


class PreparedBranch:
    """A prepared branch. `ticket` is done when it is durable; `keeps_lock` means that it holds the write lock to its end."""

    __slots__ = ("_all", "_is_open", "_locked", "_record", "_waiting", "gtrid", "keeps_lock", "owner", "ticket")

    def __init__(self, among: PreparedBranches, gtrid: str, record: PreparedRecord | None, owner: Owner) -> None:
        """Create the branch. If `record` is None, a subclass builds it on demand. If `owner` is None, the branch owns its
        locks.
        """
        self._all = among
        self.gtrid = gtrid
        self._record = record
        self.owner: Owner = owner if owner is not None else self
        self.keeps_lock = record is not None and record.keeps_lock
        self.ticket: Ticket = done_ticket()
        self._is_open = True
        self._locked = False  # its changes are in the writer's transaction
        self._waiting: LockTicket | None = None

    def record(self) -> PreparedRecord:
        assert self._record is not None
        return self._record

    def stamp(self, at_us: int) -> Stamp:
        record = self.record()
        return Stamp(at_us, record.user, self.gtrid, record.shards)

    def lock(self) -> None:
        """Take the write lock and apply the changes, without committing. May raise MustWait."""
        if self._locked:
            return
        self._must_be_open()
        try:
            self._all.check_writable()
        except SqlError:
            self.give_place_up()  # the caller will not retry
            raise
        if not self.keeps_lock:
            self._take_lock()
        self._redo()

    def lock_if_free(self) -> bool:
        """Do `lock` if the write lock is free; otherwise return False without waiting."""
        if self._locked:
            return True
        self._must_be_open()
        self._all.check_writable()
        if not self.keeps_lock and not self._all.queue.try_acquire(self.owner):
            return False
        self._redo()
        return True

    def _take_lock(self) -> None:
        ticket, queue = self._waiting, self._all.queue
        if ticket is None and not queue.try_acquire(self.owner):
            ticket = queue.enqueue(COMMIT_WAIT_S, self.owner, must_have=True)
        if ticket is None:
            return
        self._waiting = ticket
        if not ticket.done():
            raise MustWait(ticket)
        self._waiting = None
        ticket.check()

    def _redo(self) -> None:
        try:
            self._all.check_writable()  # again: the sync may have failed while we waited
            self._do_again()
        except BaseException:
            self._all.writer.rollback()
            if not self.keeps_lock:
                self._all.queue.release()
            raise
        self._locked = True

    def _do_again(self) -> None:
        self._all.writes.redo(self.gtrid, self.record())

    def pause(self) -> None:
        """Undo the work of `lock` and let others write, while the commit waits for another shard."""
        if self._locked:
            self._all.writer.rollback()
            self._locked = False
            if not self.keeps_lock:
                self._all.queue.release()

    def give_place_up(self) -> None:
        """Stop waiting for the write lock, or pass it on if it was granted and is unused."""
        if self._waiting is not None:
            self._waiting.abandon()
            self._waiting = None

    def write_ahead(self) -> None:
        """Do as much of the commit as possible before others must wait. Requires the write lock; only `commit` may follow."""
        if self._locked:
            self._all.writer.write_ahead()

    def commit(self, at_us: int = 0) -> Ticket:
        """Commit. The changes are visible on return and durable once the ticket is done.

        After an error the branch is still prepared. May raise MustWait. `at_us` is the commit time that several shards share,
        or 0 for now.
        """
        self._must_be_open()
        self.lock()
        try:
            ticket = self._show(self.stamp(at_us))
        except BaseException:
            self.pause()  # the decision stands, so the rows stay locked until it is applied
            raise
        self._end()
        return ticket

    def _show(self, stamp: Stamp) -> Ticket:
        return self._all.writer.commit(stamp)

    def undo(self) -> Ticket:
        """Roll back, durably once the ticket is done.  Does nothing when it has ended.  May raise MustWait."""
        if not self._is_open:
            return done_ticket()
        if self._locked:
            self._all.writer.rollback()
        elif not self.keeps_lock:
            self._take_lock()
        self._locked = True
        try:
            return self._all.writes.drop(self.gtrid, self.record().parts)
        finally:
            self._end()

    def _must_be_open(self) -> None:
        if not self._is_open:
            raise error("UNKNOWN_ERROR", "the transaction has ended")

    def _end(self) -> None:
        """Release all locks. The engine transaction has already ended."""
        self._is_open = False
        self._all.forget(self)
        self.give_place_up()
        self._all.row_locks.release_all(self.owner)
        if self._locked:
            self._locked = False
            self._all.queue.release()


class RecordedBranch(PreparedBranch):
    """A prepared branch that is stored only in the record of the commit decision, not on this shard.

    Its changes are either still in the engine, or are applied with the commit in one call.
    """

    __slots__ = ("_changes", "_is_undone", "_shards", "_user", "_work", "text")

    def __init__(
        self, among: PreparedBranches, gtrid: str, owner: Owner, work: PendingWrites, changes: list[Change], user: str,
        shards: tuple[int, ...],
    ) -> None:  # fmt: skip
        """Create the branch. `work` may still have the changes in the engine, under an offer; `changes` is their frozen copy."""
        super().__init__(among, gtrid, None, owner)
        self.text = recorded_text(changes, among.row_locks.keys_of(owner), user, shards)
        self._work = work
        self._changes = changes
        self._is_undone = False
        self._user = user
        self._shards = shards

    def record(self) -> PreparedRecord:
        return read_recorded(self.text)

    def stamp(self, at_us: int) -> Stamp:
        return Stamp(at_us, self._user, self.gtrid, self._shards)

    def leave(self) -> None:
        self._all.forget(self)

    def sync_before(self) -> None:
        self._all.check_writable()
        self._all.sync_unrecorded()

    def lock(self) -> None:
        self._take_back()
        super().lock()

    def lock_if_free(self) -> bool:
        self._take_back()
        return super().lock_if_free()

    def pause(self) -> None:
        self._locked = self._locked or self._work.offered and self._work.take_back()
        super().pause()

    def _take_back(self) -> None:
        """Reuse the changes that are still in the engine, if no other transaction has written since."""
        if not self._locked and self._work.offered and self._work.take_back():
            self._locked = True
            self._all.check_writable()

    def _do_again(self) -> None:
        self._is_undone = True

    def write_ahead(self) -> None:
        """Do nothing: a recorded branch is small."""

    def _show(self, stamp: Stamp) -> Ticket:
        writer = self._all.writer
        if self._is_undone:
            self._is_undone = False
            ticket = writer.commit_rows(self._changes, stamp)
            if ticket is not None:
                return ticket
            writer.begin(images=True)
            writer.repeat(self._changes)
        return writer.commit(stamp)

    def commit(self, at_us: int = 0) -> Ticket:
        self.lock()
        before = self._all.writer.recent_commits.position
        ticket = super().commit(at_us)
        if self._all.recorded_to == before:
            self._all.recorded_to = before + 1
        return ticket

    def undo(self) -> Ticket:
        if self._is_open:
            self._locked = self._locked or self._work.offered and self._work.take_back()
            if self._locked:
                self._all.writer.rollback()
            self._end()
        return done_ticket()


class PreparedBranches:
    """The prepared branches of one shard, by gtrid. Thread-safe.

    recorded_to   the position up to which all commits are durable here or in decision records
    """

    def __init__(
        self, writer: Writer, queue: WriteQueue, row_locks: RowLocks, check_writable: Callable[[], None],
        query: Callable[[str, tuple[Stored, ...]], Iterable[Row]], sync: Callable[[], None],
    ) -> None:  # fmt: skip
        """Start empty. `query` reads the latest state, and `sync` makes all commits durable."""
        self.writer = writer
        self.writes = PreparedWrites(writer)
        self.queue = queue
        self.row_locks = row_locks
        self.check_writable = check_writable
        self._query = query
        self._sync = sync
        self.recorded_to = writer.recent_commits.position
        self._lock = threading.Lock()
        self._branches: dict[str, PreparedBranch] = {}

    def prepare(self, gtrid: str, owner: Owner, *, user: str, shards: tuple[int, ...], keeps_lock: bool) -> PreparedBranch:
        """Roll back the engine transaction and store its effects as a prepared branch. On an error nothing is prepared."""
        change_capture, shapes = self.writer.change_capture, self.writer.shapes
        tables, parts = tuple(change_capture.many), many_effects(change_capture, shapes) if change_capture.many else None
        rows = () if tables else tuple(effects(change_capture, shapes))
        statements, counters = change_capture.statements()
        changes = tuple(
            (change[0], change[1], change[2], change[3]) for change in change_capture.changes if change[0] != STATEMENT
        )
        keys = tuple(self.row_locks.keys_of(owner))
        record = PreparedRecord(
            rows, tuple(statements), changes, keys, keeps_lock, user, shards, parts.changes if parts is not None else 0, tables
        )
        prepared = PreparedBranch(self, gtrid, record, owner)
        self._add(prepared)
        try:
            prepared.ticket = self.writes.put(gtrid, record, counters, parts or ())
        except BaseException:
            self.forget(prepared)
            raise
        return prepared

    def record(
        self, gtrid: str, owner: Owner, work: PendingWrites, *, user: str, shards: tuple[int, ...]
    ) -> RecordedBranch | None:
        """Return a branch whose write set goes into a decision record, or None if it is too large or not just row changes."""
        changes = work.frozen()
        if size_of(changes) > _RECORDED_BYTES_MAX or any(change[0] == STATEMENT for change in changes):
            return None
        branch = RecordedBranch(self, gtrid, owner, work, changes, user, shards)
        self._add(branch)
        return branch

    def sync_unrecorded(self) -> None:
        """Ensure that every commit so far is durable here or in a decision record."""
        position = self.writer.recent_commits.position
        if self.recorded_to != position:
            self._sync()
            self.recorded_to = position

    def restore(self, gtrid: str, text: str) -> None:
        """Recreate, during recovery, a branch that a decision records and this shard has lost."""
        record = read_recorded(text)
        branch = PreparedBranch(self, gtrid, record, None)
        self._add(branch)
        self.row_locks.take(branch.owner, record.keys)
        self.writes.put(gtrid, record, ()).wait()

    def _add(self, branch: PreparedBranch) -> None:
        """Register a branch. Raise error 1440 if its gtrid is in use."""
        with self._lock:
            if branch.gtrid in self._branches:
                raise error("XAER_DUPID")
            self._branches[branch.gtrid] = branch

    def forget(self, branch: PreparedBranch) -> None:
        with self._lock:
            self._branches.pop(branch.gtrid, None)

    def gtrids(self) -> list[str]:
        """Return the gtrids of the undecided branches, whose rows are locked."""
        with self._lock:
            return sorted(self._branches)

    def branch(self, gtrid: str) -> PreparedBranch:
        """Return the branch with this gtrid. Raise error 1397 if there is none."""
        with self._lock:
            branch = self._branches.get(gtrid)
        if branch is None:
            raise error("XAER_NOTA")
        return branch

    def commit(self, gtrid: str, at_us: int = 0) -> Ticket:
        return self.branch(gtrid).commit(at_us)

    def rollback(self, gtrid: str) -> None:
        self.branch(gtrid).undo()

    def rows(self) -> Iterator[tuple[str, Mapping[str, Stored]]]:
        """Yield the table and the non-generated columns, or just the rowid, of each row that the branches will leave here.

        Requires the write lock.
        """
        with self._lock:
            branches = list(self._branches.items())
        shapes = self.writer.shapes
        for gtrid, branch in branches:
            each = branch.record()
            if not (each.rows or each.parts):  # what it does is in its statements
                yield from [(table, {"_rowid_": rowid}) for table, op, _, rowid in each.changes if op != "DELETE"]
            for table, rowid, values in chain(each.rows, *(self._part(gtrid, n) for n in range(1, each.parts + 1))):
                if values is not None:
                    shape = shapes.of(table)
                    names = [name for i, name in enumerate(shape.columns) if i not in shape.computed]
                    yield table, {"_rowid_": rowid, **dict(zip(names, values, strict=True))}

    def _part(self, gtrid: str, part: int) -> Iterator[RowEffect]:
        """Yield the rows of one part; none once the transaction has ended."""
        for _, record in self._query(f"{SELECT} WHERE gtrid = ?1", (name_of_part(gtrid, part),)):
            yield from PreparedRecord.load(str(record)).rows

    def find(self, path: Path) -> None:
        """Reload the undecided prepared branches and retake their locks at startup. `path` is the shard's file."""
        for name, text in list(self._query(f"{SELECT} WHERE {WITHOUT_PARTS}", ())):
            gtrid = str(name)
            try:
                record = PreparedRecord.load(str(text))
                branch = PreparedBranch(self, gtrid, record, None)
                self._add(branch)
                self.row_locks.take(branch.owner, record.keys)
            except ValueError, KeyError, TypeError:
                problem = f"prepared transaction '{gtrid}' in '{path}' is damaged"
                raise StartError(problem, "restore it from a backup") from None
            if record.keeps_lock:
                self.row_locks.bar(branch.owner, {*record.tables, *(row[0] for row in record.rows)})
                if not self.queue.try_acquire(branch.owner):
                    raise StartError(f"two prepared transactions hold the write lock of '{path}'", "restore it from a backup")
