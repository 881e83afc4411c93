"""The row locks of a transaction: on rows that it has changed, met or read to write them, and on values of unique keys.

One that lets others write between its statements locks each row (`shard.row_locks`).  One that keeps the write lock to its end
locks none: it bars the tables, and sees that nobody else has a row there.  What somebody else has is waited for, with the
statement undone.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence, Set
from typing import Final, NoReturn, Protocol

from fauna.shard.deadlocks import Owner
from fauna.shard.row_locks import Key, RowLocks
from fauna.shard.sqlite.errors import has_ended
from fauna.shard.sqlite.mvcc.matched_rows import RowsMet
from fauna.shard.sqlite.mvcc.write_set import STATEMENT, Change
from fauna.shard.sqlite.writer import Writer

OWNED_KEYS_MAX: Final = 10_000
"""Who has locked more keeps the write lock instead."""


class GiveWay(Protocol):
    """Undoes the statement that is running, lets others write, and waits for a key: raises MustWait, or 1213."""

    def __call__(self, key: Key, *, shared: bool = False) -> NoReturn: ...


def _is_over(key: Key, *, shared: bool = False) -> NoReturn:
    raise has_ended()


class TransactionRowLocks:
    """owner        in whose name it locks
    keeps_lock   row locks are not all that it relies on: it keeps the write lock to its end
    """

    __slots__ = ("_alone", "_barred", "_give_way", "_pausable", "_sole", "_writer", "keeps_lock", "locks", "owner")

    def __init__(self, locks: RowLocks, owner: Owner, writer: Writer, give_way: GiveWay, *, pausable: bool, alone: bool) -> None:
        """pausable: others may write between its statements.  alone: it is one statement."""
        self.locks = locks
        self.owner = owner
        self._writer = writer
        self._give_way = give_way
        self._pausable = pausable
        self._alone = alone
        self.keeps_lock = False
        self._barred: frozenset[str] = frozenset()  # tables of which nobody else gets rows
        self._sole: frozenset[str] = frozenset()  # those of them of which nobody else has any

    def lock(self, keys: Sequence[Key], *, shared: bool = False) -> None:
        """For ourselves; or, keeping the write lock to the end, see that nobody has them or gets them."""
        locks = self.locks
        if self._pausable:
            blocked = locks.take(self.owner, keys, shared=shared)
        else:
            self.bar({str(key[0]) for key in keys})
            blocked = locks.blocked(self.owner, keys, shared=shared) if locks else None
        if blocked is not None:
            self._give_way(blocked, shared=shared)

    def bar(self, tables: Set[str]) -> None:
        """Nobody else is to lock rows of these while we have the write lock."""
        if not tables <= self._barred:
            self.locks.bar(self.owner, tables)
            self._barred |= tables

    @property
    def relies_on_write_lock(self) -> bool:
        return self.keeps_lock or bool(self._barred)

    def become_pausable(self) -> None:
        """It locks each row from now on."""
        self._pausable = True

    def unbar(self) -> None:
        """What was done to these tables is undone, and others may write."""
        self.locks.unbar(self.owner)
        self._barred = self._sole = frozenset()

    def have_whole(self, tables: Iterable[str]) -> None:
        """Any row of these may have been changed: nobody else may have locked one."""
        wanted = frozenset(tables)
        if wanted <= self._sole:
            return
        self.bar(wanted)
        key = self.locks.held_by_others(self.owner, wanted)
        if key is not None:
            self._give_way(key)
        self._sole |= wanted

    def try_whole(self, table: str) -> bool:
        """As `keep_whole`, if nobody else has a row of the table now."""
        if table not in self._sole:
            if self.locks.held_by_others(self.owner, (table,)) is not None:
                return False
            self.have_whole((table,))
        self.keeps_lock = self.keeps_lock or self._pausable
        return True

    def have_none(self, tables: Set[str]) -> bool:
        """Bar these, and say whether nobody else has locked a row of them."""
        self.bar(tables)
        return not self.locks or self.locks.held_by_others(self.owner, tables) is None

    def keep_whole(self, tables: Iterable[str]) -> None:
        """So many rows of these that they are not told apart: nobody else has any until the end."""
        self.have_whole(tables)
        self.keeps_lock = True

    def end(self) -> None:
        """The transaction is over: it is freed when nobody asks for it any more, if what it is made of lets go of it."""
        self._give_way = _is_over

    # -- what a statement has written

    def lock_written(self, mark: int, was_used: Callable[[str, int], bool]) -> None:
        """Lock what the statement has changed from `mark` on, and what it relies on; or undo it and wait for who has that.

        was_used: whether a rowid belonged to a row that others have deleted since the snapshot."""
        writer = self._writer
        if writer.change_capture.whole:  # first: of these no row has to be locked by itself
            self.have_whole(writer.change_capture.whole)
        tables = {change[0] for change in writer.change_capture.changes[mark:]}
        if self._must_lock(tables):
            self.lock(self._keys_written(mark, was_used))
        if writer.left_alone:
            self._lock_met(writer.left_alone, shared=False)
        self.lock_relied_on()

    def lock_relied_on(self) -> None:
        """Lock what the statement relies on."""
        if self._writer.relied_on:
            self._lock_met(self._writer.relied_on, shared=True)

    def lock_who_has(self, keys: Sequence[Key]) -> None:
        """A unique key is taken: the rows that have it stay until we end, since the client knows of them.  If another transaction
        changes or removes one the key may be free when that one ends."""
        if keys and self._must_lock({str(key[0]) for key in keys}):
            self.lock(keys, shared=True)

    def _lock_met(self, met: RowsMet, *, shared: bool) -> None:
        """Lock rows that have not changed."""
        if met.tables:
            self.keep_whole(met.tables)
        if (not self._alone or self.locks) and self._must_lock({table for table, _ in met.rows}):
            self.lock(list(met.rows), shared=shared)

    def _must_lock(self, tables: set[str]) -> bool:
        """Whether others may come to rows of these, or have some: where nobody does the write lock is enough."""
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

    def _keys_written(self, mark: int, was_used: Callable[[str, int], bool]) -> list[Key]:
        """The rows that have changed from `mark` on, and what they have in unique keys."""
        locks, writer = self.locks, self._writer
        changes = writer.change_capture.changes
        keys: list[Key] = []
        for index in range(mark, len(changes)):
            change = changes[index]
            if change[0] == STATEMENT:
                continue
            if change[1] == "INSERT":
                self._find_free_rowid(index, was_used)
                change = changes[index]
            keys.append((change[0], change[2]))
            if change[2] != change[3]:
                keys.append((change[0], change[3]))
            if change[1] != "DELETE":
                if self._pausable:
                    self._add_unique_keys(change, keys)
                elif locks:  # it locks none, but may not have what others have put into their keys
                    keys += writer.shapes.key_values_now(change[0], change[3])
        return keys

    def _add_unique_keys(self, change: Change, keys: list[Key]) -> None:
        if change[5] is None:
            return
        values = self._writer.shapes.key_values(change)
        if values is None:
            self.keeps_lock = True
        else:
            keys += values

    def _find_free_rowid(self, index: int, was_used: Callable[[str, int], bool]) -> None:
        """Renumber a new row whose hidden rowid identifies another row: an uncommitted one, or one in the snapshot."""
        locks, writer = self.locks, self._writer
        table, _, given = writer.change_capture.changes[index][:3]
        if not writer.shapes.of(table).hidden:
            return
        rowid = given
        while locks.blocked(self.owner, [(table, rowid)]) is not None or was_used(table, rowid):
            rowid += 1
        if rowid != given:
            writer.give_new_rowid(table, index, rowid)
