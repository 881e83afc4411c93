"""A transaction's row locks: on rows that it changed, matched or read for update, and on values of unique keys.

A transaction that lets others write between its statements locks each row (`shard.row_locks`). One that keeps the write lock
locks none: it bars the tables and checks that no other transaction holds a row there. On a lock conflict the statement is
undone and the transaction waits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence, Set
from typing import Final, NoReturn, Protocol

from fauna.shard.deadlocks import Owner
from fauna.shard.row_locks import Key, RowLocks
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.mvcc.matched_rows import MatchedRows
from fauna.shard.sqlite.mvcc.pending_writes import PendingWrites
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change, TableMetadata

OWNED_KEYS_MAX: Final = 10_000
"""The most keys that a transaction locks; beyond that it keeps the write lock instead."""
_ROWID_GAP: Final = 64


class UndoAndWait(Protocol):
    """A callback that undoes the running statement, lets others write and waits for a key. It raises MustWait or error 1213."""

    def __call__(self, key: Key, *, shared: bool = False) -> NoReturn: ...


def _is_over(key: Key, *, shared: bool = False) -> NoReturn:
    raise has_ended()


class TransactionRowLocks:
    """The row locks of one branch.

    owner        the owner of the locks
    keeps_lock   row locks do not cover its work, so it keeps the write lock until it ends, unless it can `escalate`
    """

    __slots__ = ("_alone", "_barred", "_undo_and_wait", "_pausable", "_sole", "_work", "keeps_lock", "locks", "owner")

    def __init__(
        self, locks: RowLocks, owner: Owner, work: PendingWrites, undo_and_wait: UndoAndWait, *, pausable: bool, alone: bool
    ) -> None:
        """Start without locks. `pausable`: others may write between statements. `alone`: it is a single statement."""
        self.locks = locks
        self.owner = owner
        self._work = work
        self._undo_and_wait = undo_and_wait
        self._pausable = pausable
        self._alone = alone
        self.keeps_lock = False
        self._barred: frozenset[str] = frozenset()  # tables in which others cannot lock rows
        self._sole: frozenset[str] = frozenset()  # barred tables in which others also hold no rows

    def lock(self, keys: Sequence[Key], *, shared: bool = False) -> None:
        """Lock the keys or, if the write lock is kept to the end, ensure that others neither hold nor get them."""
        locks = self.locks
        if self._pausable:
            blocked = locks.take(self.owner, keys, shared=shared)
        else:
            self.bar({str(key[0]) for key in keys})
            blocked = locks.blocked(self.owner, keys, shared=shared) if locks else None
        if blocked is not None:
            self._undo_and_wait(blocked, shared=shared)

    def bar(self, tables: Set[str]) -> None:
        """Keep others from locking rows of these tables while the write lock is held."""
        if not tables <= self._barred:
            self.locks.bar(self.owner, tables)
            self._barred |= tables

    @property
    def relies_on_write_lock(self) -> bool:
        return self.keeps_lock or bool(self._barred)

    def become_pausable(self) -> None:
        """Lock each row individually from now on."""
        self._pausable = True

    def unbar(self) -> None:
        """Remove the bars, once the changes to those tables are undone and others may write."""
        self.locks.unbar(self.owner)
        self._barred = self._sole = frozenset()

    def have_whole(self, tables: Iterable[str]) -> None:
        """Require that others hold no row of these tables, because any of their rows may have changed."""
        wanted = frozenset(tables)
        if wanted <= self._sole:
            return
        self.bar(wanted)
        key = self.locks.held_by_others(self.owner, wanted)
        if key is not None:
            self._undo_and_wait(key)
        self._sole |= wanted

    def try_whole(self, table: str) -> bool:
        """Do `keep_whole` if no other transaction holds a row of the table."""
        if table not in self._sole:
            if self.locks.held_by_others(self.owner, (table,)) is not None:
                return False
            self.have_whole((table,))
        self.keeps_lock = self.keeps_lock or self._pausable
        return True

    def have_none(self, tables: Set[str]) -> bool:
        """Bar these tables, and return whether others hold none of their rows."""
        self.bar(tables)
        return not self.locks or self.locks.held_by_others(self.owner, tables) is None

    def keep_whole(self, tables: Iterable[str]) -> None:
        """Lock these tables entirely until the end, because too many rows are affected to track them."""
        self.have_whole(tables)
        self.keeps_lock = True

    def lock_tables(self, tables: Set[str]) -> None:
        """Keep others from changing these tables until the end: by table locks if possible, or else by the write lock."""
        if self._work.views is None or not self._pausable or not tables:
            self.keep_whole(tables)
            return
        blocked = self.locks.take_tables(self.owner, sorted(tables))
        if blocked is not None:
            self._undo_and_wait(blocked)

    def escalate(self, written: Set[str]) -> bool:
        """Take table locks on the `written` tables and on those that only the write lock protects, if others hold no row there.

        Any other table that counts as wholly changed belongs to the running statement, which the caller must then undo."""
        if self.locks.take_tables(self.owner, sorted(self._sole | written)) is not None:
            return False
        whole = self._work.writer.change_capture.whole
        whole.difference_update([table for table in whole if not self.locks.has_table(self.owner, table)])
        return True

    def await_table(self, table: str) -> None:
        """Wait for another transaction's lock on a table before searching it, because its new rows may match."""
        if self.locks.is_table_locked(self.owner, table) and not self.keeps_lock:
            self._undo_and_wait((table,))

    def end(self) -> None:
        """Break the reference cycle, so that the finished transaction can be freed."""
        self._undo_and_wait = _is_over

    # -- what a statement has written

    def lock_written(self, mark: int, was_used: Callable[[str, int], bool] | None) -> None:
        """Lock the statement's changes from `mark` on and the rows that it relies on, or undo it and wait for their holder.

        `was_used` returns whether a rowid belonged to a row that others have deleted since the snapshot. With None,
        new rows keep their rowids.
        """
        writer = self._work.writer
        if writer.change_capture.whole:  # first, because these tables need no individual row locks
            self.have_whole(writer.change_capture.whole)
        tables = {change[0] for change in writer.change_capture.changes[mark:]}
        if self._must_lock(tables):
            self.lock(self._keys_written(mark, was_used))
        if writer.left_alone:
            self._lock_unchanged(writer.left_alone, shared=False)
        self.lock_relied_on()

    def lock_relied_on(self) -> None:
        """Lock what the statement relies on."""
        if self._work.writer.relied_on:
            self._lock_unchanged(self._work.writer.relied_on, shared=True)

    def lock_duplicates(self, keys: Sequence[Key]) -> None:
        """Share-lock the rows that caused a duplicate key, since the client now knows of them.

        If another transaction is changing or deleting one, the key may be free when that transaction ends.
        """
        if keys and self._must_lock({str(key[0]) for key in keys}):
            self.lock(keys, shared=True)

    def _lock_unchanged(self, met: MatchedRows, *, shared: bool) -> None:
        """Lock rows that have not changed."""
        if met.tables:
            self.keep_whole(met.tables)
        if (not self._alone or self.locks) and self._must_lock({table for table, _ in met.rows}):
            self.lock(list(met.rows), shared=shared)

    def _must_lock(self, tables: set[str]) -> bool:
        """Return whether others hold or may take rows of these tables. If not, the write lock is enough."""
        if tables <= self._sole:
            return False
        locks = self.locks
        if not self._pausable:
            self.bar(tables)
            return locks.held_by_others(self.owner, tables) is not None
        if locks.count(self.owner) <= OWNED_KEYS_MAX:
            return True
        self.keep_whole(tables)
        return False

    def _keys_written(self, mark: int, was_used: Callable[[str, int], bool] | None) -> list[Key]:
        """Return the keys of the rows changed from `mark` on, and their values in unique keys."""
        locks, writer = self.locks, self._work.writer
        changes = writer.change_capture.changes
        keys: list[Key] = []
        for index in range(mark, len(changes)):
            change = changes[index]
            if change[0] == STATEMENT:
                continue
            if change[1] == "INSERT" and was_used is not None:
                self._find_free_rowid(index, was_used)
                change = changes[index]
            keys.append((change[0], change[2]))
            if change[2] != change[3]:
                keys.append((change[0], change[3]))
            if change[1] != "DELETE":
                if self._pausable:
                    self._add_unique_keys(change, keys)
                elif locks:  # it takes no locks, but must not use key values that others have locked
                    keys += writer.shapes.key_values_now(change[0], change[3])
        return keys

    def _add_unique_keys(self, change: Change, keys: list[Key]) -> None:
        if change[5] is None:
            return
        values = self._work.writer.shapes.key_values(change)
        if values is None:
            self.keeps_lock = True
        else:
            keys += values

    def _find_free_rowid(self, index: int, was_used: Callable[[str, int], bool]) -> None:
        """Renumber a new row whose hidden rowid identifies another row: an uncommitted one, or one in the snapshot."""
        writer = self._work.writer
        table, _, given = writer.change_capture.changes[index][:3]
        shape = writer.shapes.of(table)
        rowid = self.free_rowid(table, shape, given, was_used) if shape.hidden else given
        if rowid != given:
            writer.give_new_rowid(table, index, rowid)

    def free_rowid(self, table: str, shape: TableMetadata, first: int, was_used: Callable[[str, int], bool]) -> int:
        """Return a hidden rowid from `first` on that others have neither locked nor used since the snapshot."""
        # A gap keeps the next rows of two transactions from colliding again. Without a key, rowids give the order of insertion.
        rowid, step = first, _ROWID_GAP if shape.keys else 1
        while self.locks.blocked(self.owner, [(table, rowid)]) == (table, rowid) or was_used(table, rowid):
            rowid += step
        return rowid
