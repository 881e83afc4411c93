"""A transaction's uncommitted writes on its shard, and its hold on the write lock.

While the transaction holds the write lock, its changes are in the writer's engine transaction. Between statements it offers
the lock. If another transaction takes it, the engine rolls the changes back and only the *write set* remains: statements that
replay them (`write_set.py`). They are replayed with the next statement or the commit.

A transaction that was displaced in this way continues in a private view (`private_views.py`), if it can have one. Its changes
stay there while others write, and are replayed on the writer only for the commit.

A transaction that is too large for either *spills*: see `spilled_writes.py`. It always continues on the writer.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Final, cast

from fauna.shard.row_locks import Key
from fauna.shard.shard import TableAccess
from fauna.shard.sqlite.mvcc.private_views import PrivateView, PrivateViews
from fauna.shard.sqlite.mvcc.savepoints import Savepoints
from fauna.shard.sqlite.mvcc.spilled_writes import SpilledWrites, is_spillable
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, Searched, size_of, size_of_values
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.writer import Writer
from fauna.shard.write_lock import WriteQueue

_BATCH_BYTES_TIMES: Final = 16  # queue jobs are copied with their payloads
# After replaying a batch, a transaction has priority for this multiple of the replay time. Otherwise busy queue workers would
# do nothing but replay.
_GRACE_TIMES: Final = 6
_GRACE_FROM_ROWS: Final = 16
_GRACE_MAX_S: Final = 0.1
# A spilling transaction yields when its client is idle, or else after this multiple of the time that a replay would take.
_TURN_TIMES: Final = 4
_REPLAY_S_PER_BYTE: Final = 1e-7
_IDLE_S: Final = 0.1  # at least; a client that commits promptly never has to replay
_IDLE_SHARE: Final = 0.1  # of the estimated replay time
_SEARCHED_ROWS_MAX: Final = 256  # a read is compared with a larger write set by tables, not by rows
_INLINE_ROWS_MAX: Final = 500  # of a write set that is committed on the event loop
_NO_TABLES: Final[frozenset[str]] = frozenset()


class PendingWrites:
    """The pending writes of a branch.

    locked      it holds the write lock
    offered     it has offered the write lock, and has not yet learned that the offer was taken
    changes     the frozen write set, while the changes are not in the engine
    base        the number of changes when the statement began
    rows_max    the most changes with which others can still write between its statements; small statements may exceed it
    savepoints  its rollback points
    writer      the connection for its statements: that of `view`, or else the shard's
    views       the shard's pool, if the transaction may use private views
    bodies      the number of running functions and triggers, whose calling statement may be reading from the view
    retired     views that were dropped inside such a body; they go back to the pool after the statement
    spills      it is too large to be replayed from memory, and has table locks instead of row locks
    spilled     the write set of such a transaction, while the changes are not in the engine
    unseen      temporary tables that it created after its snapshot opened; they are read as if it had written them

    `before_unlock` frees what the running statement holds on the writer's connection.
    """

    __slots__ = (
        "_every_row", "_grace_ends_s", "_pausable", "_queue", "_repeated_s", "_settings", "writer", "base", "before_unlock",
        "changes", "locked", "offered", "rows_max", "savepoints", "_bytes", "_counted", "view", "views", "_displaced",
        "_needs_writer", "_shard_writer", "bodies", "retired", "_tables", "_tables_to", "unseen", "spills", "spilled",
        "_sealed_base", "_uncaptured", "_turn_began_s", "_replay_s", "_written", "_covered",
    )  # fmt: skip

    def __init__(
        self, writer: Writer, queue: WriteQueue, settings: EngineSettings, views: PrivateViews | None, *, pausable: bool,
        two_phase: bool,
    ) -> None:  # fmt: skip
        """Create an empty write set. `pausable`: others may write between statements. `two_phase`: it may be prepared."""
        self.writer = self._shard_writer = writer
        self.views = views
        self.view: PrivateView | None = None
        self.bodies = 0
        self.unseen = _NO_TABLES
        self.retired: tuple[PrivateView, ...] = ()
        self._tables = _NO_TABLES  # of the first `_tables_to` changes, or more
        self._tables_to = 0
        self._displaced = False
        self._needs_writer = False
        self._queue = queue
        self._settings = settings
        self._pausable = pausable
        self._every_row = two_phase
        self.savepoints = Savepoints(writer)
        self.locked = False
        self.offered = False
        self.before_unlock: Callable[[], None] | None = None
        self.changes: list[Change] = []
        self.base = 0
        self.rows_max = settings.write_set_rows_max
        self._repeated_s = 0.0  # start time of a batch replay, until that statement ends
        self._grace_ends_s = 0.0
        self._counted = 0  # the changes of the client's earlier statements
        self._bytes = 0  # of the values that its statements have written
        self.spills = False
        self.spilled: SpilledWrites | None = None
        self._sealed_base = 0  # `base` in the block's changes, if it spills
        self._covered = 0  # the number of changes that are known to have row or table locks
        self._written = _NO_TABLES  # if it spills, all changed tables at the time when it last released the write lock
        self._uncaptured = 0  # the writer's count when the engine transaction began
        self._turn_began_s = self._replay_s = 0.0

    def begin(self) -> None:
        """Begin the engine transaction and replay the write set. Requires the write lock."""
        views, self._uncaptured = self.views, self._shard_writer.uncaptured
        if self.spilled is not None:
            self._replay_spilled(self.spilled)
            return
        if views is not None and self._displaced:
            if self.view is not None and self._resume(views, self.view):
                return
            self.drop_view()
            if len(self.changes) >= self._settings.view_rows_min and not self._needs_writer:
                self._use(views.take())
        grace_from = _GRACE_FROM_ROWS if self.has_room_for_many else max(self.rows_max, _GRACE_FROM_ROWS)
        if len(self.changes) > grace_from and self.view is None:
            self._repeated_s = time.monotonic()
        self.savepoints.begin(self.changes, images=self._pausable or self._every_row, every_row=self._every_row)
        self.changes = []
        self.base = len(self.writer.change_capture.changes)

    # -- the private view

    def _use(self, view: PrivateView | None) -> None:
        self.view = view
        self.writer = self.savepoints.writer = view.writer if view is not None else self._shard_writer

    def _resume(self, views: PrivateViews, view: PrivateView) -> bool:
        """Bring the view up to date with the commits of others and with deferred row writes, if that is possible."""
        if not views.catch_up(view):
            return False
        changes, captured = self.changes, view.writer.change_capture
        if len(changes) > view.applied:
            captured.changes = []
            view.writer.repeat(changes[view.applied :])
        captured.changes, self.changes = changes, []
        self.base = len(changes)
        self.savepoints.resume()
        return True

    def _suspend(self, view: PrivateView) -> None:
        """Take the write set from the view, which keeps the changes."""
        self.savepoints.suspend()
        self.changes = view.writer.change_capture.freeze(view.applied)
        view.applied = len(self.changes)
        self.savepoints.give_up(view.applied)

    def drop_view(self) -> None:
        """Give the view back, if there is one. No result may be reading from it."""
        if self.view is not None:
            self.retired += (self.view,)
            self._use(None)
            if not self.bodies:
                self.release_retired()

    def release_retired(self) -> None:
        retired, self.retired = self.retired, ()
        for view in retired:
            assert self.views is not None
            self.views.give(view)

    def leave_view(self) -> None:
        """Use the shard's writer from now on. Under the write lock, the changes and savepoints move there at once."""
        self._needs_writer = True
        if self.view is None or not self.locked:
            self.drop_view()
            return
        base, self.changes = self.base, self.writer.change_capture.freeze()
        self.drop_view()
        self.begin()
        self.base = base

    @property
    def has_outgrown_view(self) -> bool:
        return self.view is not None and not self.writer.change_capture.is_replayable

    # -- the spilled write set

    def tables_to_spill(self) -> frozenset[str] | None:
        """Return the tables with tracked changes before the running statement that no locks cover yet.

        Return None if the write set cannot spill. Requires the write lock."""
        writer = self.writer
        if self.bodies or self._shard_writer.uncaptured != self._uncaptured:
            return None
        earlier = writer.change_capture.changes[min(self._tables_to, self.base) : self.base]
        self._tables = self._tables.union([change[0] for change in earlier]) - {STATEMENT}
        self._tables_to = self.base
        tables = self._tables | writer.change_capture.whole
        if not all(is_spillable(self._shard_writer, table) for table in tables):
            return None
        return frozenset([change[0] for change in writer.change_capture.changes[self._covered : self.base]]) - {STATEMENT}

    def offer_spilling(self) -> None:
        """Do `offer` for a transaction that has escalated its locks."""
        sealer, now_s = self.writer.sealer, time.monotonic()
        assert sealer is not None and self.view is None
        if not self.spills:
            self.spills, self._turn_began_s = True, now_s
        self._written = self._tables | self.writer.change_capture.whole
        self.begin_statement()
        self._covered = self.base
        self.unlock()
        self.offered = True
        estimate_s = sealer.captured.size * _REPLAY_S_PER_BYTE
        turn_left_s = self._turn_began_s + max(_TURN_TIMES * max(estimate_s, self._replay_s), _IDLE_S) - now_s
        if turn_left_s > 0:
            self._queue.offer_later(self._give_up, min(turn_left_s, max(_IDLE_S, _IDLE_SHARE * estimate_s, self._replay_s)))
        else:
            self._queue.offer(self._give_up)

    def _spill(self) -> None:
        """Do `undo_statement` for a transaction that spills."""
        writer = self.writer
        assert writer.sealer is not None
        self._written = self._tables | writer.change_capture.whole
        writer.sealer.captured.cut_back(self._sealed_base)
        self.spilled = SpilledWrites(writer)
        writer.rollback()
        self.savepoints.give_up(self.base)

    def _replay_spilled(self, spilled: SpilledWrites) -> None:
        """Begin the engine transaction from the spilled write set. After an exception the transaction must be rolled back."""
        began_s = time.monotonic()
        self.savepoints.begin_spilled(spilled)
        self.drop_spilled()
        self.begin_statement()
        self._turn_began_s = time.monotonic()
        self._replay_s = self._turn_began_s - began_s

    def drop_spilled(self) -> None:
        spilled, self.spilled = self.spilled, None
        if spilled is not None:
            spilled.close()

    def _sealed_mark(self) -> int:
        assert self.writer.sealer is not None
        return self.writer.sealer.captured.mark

    # -- statements

    def unlock(self) -> None:
        """Stop using the writer's connection. The caller then releases or offers the write lock."""
        if self.before_unlock is not None:
            self.before_unlock()
        self.locked = False

    def until_unlock(self, restore: Callable[[], None]) -> Callable[[], None]:
        """Have `restore` run once: when the returned function is called, or before another thread gets the writer."""
        outer, pending = self.before_unlock, [restore]

        def end() -> None:
            if pending:
                self.before_unlock = outer
                pending.pop()()

        def unlocking() -> None:
            end()
            if outer is not None:
                outer()

        self.before_unlock = unlocking
        return end

    def begin_statement(self) -> None:
        """Mark the start of a statement, unless it is nested in another."""
        if not self.savepoints.statements:
            self.base = len(self.writer.change_capture.changes)
            if self.spills:
                self._sealed_base = self._sealed_mark()

    def rollback_to(self, name: str) -> None:
        """Roll back to a savepoint. One of a trigger or a function follows the start of its statement, which stays."""
        view = self.view
        replays = view is not None and self.locked and not self.savepoints.is_in_engine(name)
        if view is not None and replays:
            self._suspend(view)
        kept = self.savepoints.rollback_to(name)
        self.base = min(self.base, kept) if self.savepoints.statements else kept
        self._tables_to, self._covered = min(self._tables_to, kept), min(self._covered, kept)
        if self.spilled is not None:
            self.spilled.rollback_to(self.savepoints.physical_name(name), kept)
        elif self.spills:
            self._sealed_base = min(self._sealed_base, self._sealed_mark()) if self.savepoints.statements else self._sealed_mark()
        elif replays or not self.locked:
            del self.changes[kept:]
            if view is not None and kept < view.applied:
                self.drop_view()
        if replays:
            self.begin()

    # -- the write lock between two statements

    def make_room(self, locked_count: int, *, worker: bool) -> None:
        """Raise `rows_max` for the rows that were just locked. `worker`: the transaction has skipped locked rows."""
        settings = self._settings
        least = max(self.rows_max, settings.worker_rows_min) if worker else self.rows_max
        self.rows_max = min(least + locked_count * settings.write_set_rows_per_locked, settings.images_max)

    @property
    def has_room_for_many(self) -> bool:
        return self.rows_max > self._settings.write_set_rows_max

    @property
    def images_max(self) -> int:
        """Return the number of rows whose values a statement must capture."""
        return self._settings.images_max if self.views is not None and self._pausable else self.rows_max + 1

    def become_pausable(self) -> None:
        """Allow others to write between statements. Requires the write lock, and that nothing has been written."""
        self._pausable = True
        self.savepoints.note_images()

    def offer(self) -> None:
        """Offer the write lock to others at the end of a statement."""
        self.base = self._covered = len(self.writer.change_capture.changes)
        self.unlock()
        if self.view is not None:
            self._suspend(self.view)
            self._queue.release()
            return
        self.offered = True
        grace_s = self._grace_s() if self._repeated_s or self._grace_ends_s else 0.0
        if grace_s > 0:
            self._queue.offer_later(self._give_up, grace_s)
        else:
            self._queue.offer(self._give_up)

    def _grace_s(self) -> float:
        """Return the remaining priority period. The replay time runs to the statement's end, to include the other shards."""
        now_s = time.monotonic()
        if self._repeated_s:
            self._grace_ends_s = now_s + min(_GRACE_TIMES * (now_s - self._repeated_s), _GRACE_MAX_S)
            self._repeated_s = 0.0
        return self._grace_ends_s - now_s

    def take_back(self) -> bool:
        """Take back an offered write lock unless another transaction took it. Return whether the lock is held."""
        if self.offered and self._queue.take_back(self._give_up):
            self.offered = False
            self.locked = True
        return self.locked

    def _give_up(self) -> None:
        """Reduce the writes to the write set. This runs in the thread that takes the offered write lock.

        The owner's thread sees `offered` set until this is done, and so asks the queue, which makes it wait.
        """
        self.undo_statement()
        self._displaced = True
        self.offered = False

    def can_replay_earlier_writes(self) -> bool:
        """Tell whether the new values of all writes before the current one were kept.

        They may be missing if the current write is the audit record of a statement that changed many rows."""
        earlier = self.writer.change_capture.changes[: self.base]
        return all(sql is not None or new is not None or op == "DELETE" for _, op, _, _, sql, new in earlier)

    def undo_statement(self) -> None:
        """Roll back the engine transaction, keeping the changes of earlier statements as the write set."""
        if self.before_unlock is not None:
            self.before_unlock()
        writer = self.writer
        del writer.change_capture.changes[self.base :]
        if self.spills:
            self._spill()
            return
        self.changes = writer.change_capture.freeze() if self._pausable else []
        writer.rollback()
        self.drop_view()
        self.savepoints.give_up(len(self.changes))

    def frozen(self) -> list[Change]:
        """Return the write set while the write lock is not held. Changes in the engine under an offer stay there."""
        if self.offered:
            changes = self._queue.while_offered(self._give_up, lambda: self.writer.change_capture.freeze().copy())
            if changes is not None:
                return changes
        return self.changes

    def can_be_repeated(self) -> bool:
        """Return whether the write set is complete and small enough to replay. Call this once, at the end of a statement."""
        captured, settings = self.writer.change_capture, self._settings
        count, batch_bytes_max = len(captured.changes), settings.write_set_bytes_max * _BATCH_BYTES_TIMES
        if not captured.is_replayable:
            return False
        start, self._counted = min(self._counted, self.base), count
        if self.views is not None:
            self._bytes += size_of(captured.changes[start:])
            return self._bytes <= settings.images_bytes_max
        if count > self.rows_max:  # a series of small statements may grow as large as a worker's batch
            if count > settings.worker_rows_min or count - start > settings.write_set_rows_max or self._bytes > batch_bytes_max:
                return False
        added_bytes = size_of(captured.changes[start:])
        self._bytes += added_bytes
        return added_bytes <= (batch_bytes_max if self.has_room_for_many else settings.write_set_bytes_max)

    # -- deferred row writes

    def add(self, change: Change) -> None:
        """Append a frozen change, which the engine applies with the next statement or the commit."""
        self.changes.append(change)
        self._bytes += size_of_values(change[5])
        self.savepoints.kept = self._counted = self._covered = self.base = len(self.changes)

    def take_back_latest(self) -> None:
        """Remove the change that was added last."""
        self.changes.pop()
        self._tables_to = 0
        self.savepoints.kept = self._covered = self.base = len(self.changes)

    def done_to(self, key: Key) -> str:
        """Return the latest operation on a row, or "". Valid only while the write lock is not held."""
        table, rowid = key
        for change in reversed(cast(Searched, self.changes)):
            name: str = change[0]
            if name == table and (change[2] == rowid or change[3] == rowid):
                op: str = change[1]
                return op
        return ""

    # -- what has been written

    @property
    def is_empty(self) -> bool:
        writer = self.writer
        if self.spills:
            return False
        if self.offered:
            written = self._queue.while_offered(
                self._give_up, lambda: bool(writer.change_capture.changes or writer.change_capture.whole)
            )
            if written is not None:
                return not written
        return not (self.changes or self.locked and (writer.change_capture.changes or writer.change_capture.whole))

    @property
    def is_large(self) -> bool:
        """Return whether the commit takes long."""
        if self.spills or (self.locked or self.offered) and self.writer.is_large:
            return True
        return self.views is not None and (self.base > _INLINE_ROWS_MAX or self._bytes > self._settings.write_set_bytes_max)

    def has_written(self, reads: Sequence[TableAccess]) -> bool:
        """Return whether the transaction may have written what `reads` covers. Valid only while the write lock is not held."""
        if self.spills:
            return any(access.table in self._written for access in reads)
        if self.offered:
            found = self._queue.while_offered(self._give_up, lambda: self._overlaps(self.writer.change_capture.changes, reads))
            if found is not None:
                return found
        return bool(self.changes) and self._overlaps(self.changes, reads)

    def is_needed_by(self, reads: Sequence[TableAccess]) -> bool:
        """Return whether `reads` must run where the transaction's writes are. Valid only while the write lock is not held."""
        return self.has_written(reads) or bool(self.unseen) and any(access.table in self.unseen for access in reads)

    def _overlaps(self, changes: list[Change], reads: Sequence[TableAccess]) -> bool:
        if len(changes) > _SEARCHED_ROWS_MAX:
            self._tables = self._tables.union([change[0] for change in changes[self._tables_to :]])
            self._tables_to = len(changes)
            return any(access.table in self._tables for access in reads)
        for access in reads:
            table, low, high = access.table, access.low, access.high
            for change in cast(Searched, changes):
                name: str = change[0]
                if name != table:
                    continue
                least, greatest = min(change[2], change[3]), max(change[2], change[3])  # an UPDATE can lower the rowid
                if (low is None or low <= greatest) and (high is None or least <= high):
                    return True
        return False
