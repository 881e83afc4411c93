"""What a transaction has written on its shard, and the write lock under which that is in the engine.

While the transaction has the write lock its changes are in the writer's open transaction.  Between two statements it offers the
lock: whoever takes it has the engine undo them, and the *write set* stays, the changes as statements that do them again
(`write_set`).  They are done again with the next statement, or with the commit.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Final

from fauna.shard.row_locks import Key
from fauna.shard.shard import TableAccess
from fauna.shard.sqlite.mvcc.savepoints import Savepoints
from fauna.shard.sqlite.mvcc.write_set import Change, size_of
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.writer import Writer
from fauna.shard.write_lock import WriteQueue

_BATCH_BYTES_TIMES: Final = 16  # jobs are copied with what they carry
# Who has done a batch again goes on before others for a multiple of the time that took: or busy workers would do nothing else.
_GRACE_TIMES: Final = 6
_GRACE_FROM_ROWS: Final = 16
_GRACE_MAX_S: Final = 0.1


class Work:
    """locked      it has the write lock
    offered     it has offered the write lock, and not heard yet that somebody took it
    changes     the write set, frozen, while the writer has it not
    base        how many changes there were when the statement began
    rows_max    how many there may be, for others to write between its statements
    savepoints  what it can go back to
    """

    __slots__ = (
        "_every_row", "_grace_ends_s", "_pausable", "_queue", "_repeated_s", "_settings", "writer", "base", "changes", "locked",
        "offered", "rows_max", "savepoints",
    )  # fmt: skip

    def __init__(self, writer: Writer, queue: WriteQueue, settings: EngineSettings, *, pausable: bool, two_phase: bool) -> None:
        """pausable: others may write between its statements.  two_phase: it may be prepared."""
        self.writer = writer
        self._queue = queue
        self._settings = settings
        self._pausable = pausable
        self._every_row = two_phase
        self.savepoints = Savepoints(writer)
        self.locked = False
        self.offered = False
        self.changes: list[Change] = []
        self.base = 0
        self.rows_max = settings.write_set_rows_max
        self._repeated_s = 0.0  # when it began to do a batch again, until that statement is over
        self._grace_ends_s = 0.0

    def begin(self) -> None:
        """With the write lock: begin the writer's transaction, and do again what is in the write set."""
        if self.rows_max > self._settings.write_set_rows_max and len(self.changes) > _GRACE_FROM_ROWS:
            self._repeated_s = time.monotonic()
        self.savepoints.begin(self.changes, images=self._pausable or self._every_row, every_row=self._every_row)
        self.changes = []
        self.base = len(self.writer.change_capture.changes)

    def begin_statement(self) -> None:
        """One begins here, unless it is part of another."""
        if not self.savepoints.statements:
            self.base = len(self.writer.change_capture.changes)

    def rollback_to(self, name: str) -> None:
        """Go back to a savepoint."""
        kept = self.savepoints.rollback_to(name)
        if not self.locked:
            del self.changes[kept:]
        self.base = kept

    # -- the write lock between two statements

    def make_room(self, locked_count: int, *, worker: bool) -> None:
        """For what is going to be done with so many rows that it has just locked.  worker: it has passed over those of others."""
        settings = self._settings
        least = max(self.rows_max, settings.worker_rows_min) if worker else self.rows_max
        self.rows_max = min(least + locked_count * settings.write_set_rows_per_locked, settings.images_max)

    @property
    def has_room_for_many(self) -> bool:
        return self.rows_max > self._settings.write_set_rows_max

    def become_pausable(self) -> None:
        """With the write lock, before it has written anything."""
        self._pausable = True
        self.savepoints.note_images()

    def offer(self) -> None:
        """A statement is over: others may write."""
        self.base = len(self.writer.change_capture.changes)
        self.locked = False
        self.offered = True
        grace_s = self._grace_s() if self._repeated_s or self._grace_ends_s else 0.0
        if grace_s > 0:
            self._queue.offer_later(self._give_up, grace_s)
        else:
            self._queue.offer(self._give_up)

    def _grace_s(self) -> float:
        """How long it still goes on before others.  Its statement counts to its end: it has done the same on other shards."""
        now_s = time.monotonic()
        if self._repeated_s:
            self._grace_ends_s = now_s + min(_GRACE_TIMES * (now_s - self._repeated_s), _GRACE_MAX_S)
            self._repeated_s = 0.0
        return self._grace_ends_s - now_s

    def take_back(self) -> bool:
        """Whether the write lock is ours: still, or again, because nobody else wanted it."""
        if self.offered and self._queue.take_back(self._give_up):
            self.offered = False
            self.locked = True
        return self.locked

    def _give_up(self) -> None:
        """Called by whoever takes the write lock from us, in that one's thread: the write set is all that stays of what was
        written.  Our own thread finds `offered` set until that is done, and asks the queue, which makes it wait."""
        self.undo_statement()
        self.offered = False

    def undo_statement(self) -> None:
        """Undo all in the engine; the changes of earlier statements stay as the write set."""
        writer = self.writer
        del writer.change_capture.changes[self.base :]
        self.changes = writer.change_capture.freeze() if self._pausable else []
        writer.rollback()
        self.savepoints.give_up(len(self.changes))

    def frozen(self) -> list[Change]:
        """The write set of a transaction that has not the write lock.  What is in the engine, on offer, stays there."""
        if self.offered:
            changes = self._queue.while_offered(self._give_up, lambda: self.writer.change_capture.freeze().copy())
            if changes is not None:
                return changes
        return self.changes

    def can_be_repeated(self) -> bool:
        """Whether the write set is enough to do everything again, and not too much."""
        writer, settings = self.writer, self._settings
        if (
            writer.change_capture.whole
            or not writer.change_capture.complete
            or len(writer.change_capture.changes) > self.rows_max
        ):
            return False
        bytes_max = settings.write_set_bytes_max * (_BATCH_BYTES_TIMES if self.has_room_for_many else 1)
        return size_of(writer.change_capture.changes[self.base :]) <= bytes_max

    # -- rows written at the end alone

    def add(self, change: Change) -> None:
        """A frozen change, which the engine has not seen: it is done with the next statement or the commit."""
        self.changes.append(change)
        self.savepoints.kept = self.base = len(self.changes)

    def take_back_latest(self) -> None:
        """What was added last."""
        self.changes.pop()
        self.savepoints.kept = self.base = len(self.changes)

    def done_to(self, key: Key) -> str:
        """What was done to a row last, while the write lock is not ours; "" for nothing."""
        for change in reversed(self.changes):
            if change[0] == key[0] and (change[2] == key[1] or change[3] == key[1]):
                return change[1]
        return ""

    # -- what has been written

    @property
    def is_empty(self) -> bool:
        writer = self.writer
        if self.offered:
            written = self._queue.while_offered(
                self._give_up, lambda: bool(writer.change_capture.changes or writer.change_capture.whole)
            )
            if written is not None:
                return not written
        return not (self.changes or self.locked and (writer.change_capture.changes or writer.change_capture.whole))

    @property
    def is_large(self) -> bool:
        """Whether its commit takes long."""
        return (self.locked or self.offered) and self.writer.is_large

    def has_written(self, reads: Sequence[TableAccess]) -> bool:
        """Whether it may have written what is read; not asked while it has the write lock."""
        changes: Sequence[Change] | None = None
        if self.offered:
            changes = self._queue.while_offered(self._give_up, self.writer.change_capture.changes.copy)
        if changes is None:
            changes = self.changes
        if not changes:
            return False
        for table, low, high in ((access.table, access.low, access.high) for access in reads):
            for change in changes:
                if change[0] == table and (low is None or low <= change[3]) and (high is None or change[2] <= high):
                    return True
        return False
