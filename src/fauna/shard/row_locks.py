"""Row locks, which a transaction holds until it ends, whereas the shard's write lock is held only briefly.

A key is a tuple that begins with a table name: (table, rowid) is a row, and (table, index, values…) a value of a unique key.
Locks are exclusive or shared (FOR SHARE, the parent row of a foreign key). Waiters are served in order, and own the key when
their ticket is done. A deadlock is error 1213.

The key (table,) is an exclusive *table lock*, which blocks all keys of its table. Its waiters do not get it: they try again.

A holder of the write lock that changes rows without locking each of them bars their tables (`bar`): other transactions cannot
lock rows there until it ends.

    T1 takes (t, 1)         T2 takes (t, 2)
    T1 wants (t, 2): waits  T2 wants (t, 1): it waits for T1, which waits for T2: error 1213 for T2
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Hashable, Iterable, Sequence
from enum import Enum
from typing import Final

from fauna.clock import Clock, SystemClock
from fauna.errors import FaunaError, error
from fauna.shard.deadlines import Deadlines
from fauna.shard.deadlocks import Owner, WaitGraph
from fauna.shard.lock_report import LockWait
from fauna.sqltypes import Stored
from fauna.ticket import OneShot

Key = tuple[Hashable, ...]


def key_prefix(value: Stored, length: int) -> Stored:
    """Return the part of a value that a key on a prefix of that length holds; all of it for length 0."""
    if not length:
        return value
    if isinstance(value, str):
        return value[:length].partition("\0")[0]  # as SQLite's substr
    return value[:length] if isinstance(value, bytes) else value


class _State(Enum):
    WAITING = 1
    GRANTED = 2
    GONE = 3  # timed out, interrupted, or given up


class RowTicket(OneShot):
    """A place in a key's queue. It is done when the key is granted (`check` passes) or the wait fails (1205, 1317)."""

    __slots__ = ("_locks", "_state", "deadline_s", "key", "owner", "shared", "since_s", "takes")

    def __init__(self, locks: RowLocks, owner: Owner, key: Key, *, shared: bool, deadline_s: float, takes: bool) -> None:
        super().__init__()
        self._locks = locks
        self._state = _State.WAITING
        self.owner = owner
        self.key = key
        self.shared = shared
        self.takes = takes
        self.since_s = time.monotonic()
        self.deadline_s = deadline_s

    @property
    def is_waiting(self) -> bool:
        return self._state is _State.WAITING

    def abandon(self) -> None:
        """Leave the queue. A key that has just been granted stays with its owner until `release_all`."""
        self._locks._end(self, error("LOCK_WAIT_TIMEOUT"))

    def interrupt(self) -> None:
        """Fail the wait with error 1317, for KILL QUERY. Do nothing once the key is granted."""
        self._locks._end(self, error("QUERY_INTERRUPTED"))

    def sacrifice(self) -> None:
        """Fail the wait with error 1213, because a transaction that must finish waits for this ticket's owner."""
        self._locks._end(self, error("LOCK_DEADLOCK"))


# The shared empty queue of uncontended keys: a deque takes more memory than the rest of a lock.
_NOBODY: Final[deque[RowTicket]] = deque()


class _Lock:
    """The lock of one key, or of several uncontended keys of one owner. `owners` has several members only if it is shared."""

    __slots__ = ("exclusive", "owners", "waiting")

    def __init__(self, owners: frozenset[Owner], *, exclusive: bool) -> None:
        self.owners = owners
        self.exclusive = exclusive
        self.waiting = _NOBODY

    def admits(self, owner: Owner, *, shared: bool) -> bool:
        """Return whether the current owners are compatible with this request."""
        if shared and not self.exclusive:
            return True
        return not self.owners or self.owners == {owner}

    def is_shared_with(self, owner: Owner) -> bool:
        """Return whether `owner` shares the lock, or can do so without overtaking a waiter."""
        return not self.exclusive and (not self.waiting or owner in self.owners)


class _Owned:
    """An owner's keys by table. `lock` is shared by all keys that were free when taken, until a waiter queues for one."""

    __slots__ = ("count", "lock", "tables")

    def __init__(self, owner: Owner) -> None:
        self.lock = _Lock(frozenset((owner,)), exclusive=True)
        self.tables: dict[Hashable, dict[Key, None]] = {}
        self.count = 0  # of the keys in `tables`


class RowLocks:
    """The row locks of one shard. Thread-safe."""

    def __init__(self, clock: Clock | None = None, *, timer: bool = True, waits: WaitGraph | None = None) -> None:
        """Create the lock table. `waits` is shared by all shards of an instance.

        With `timer` False, only `expire` checks timeouts: for tests with their own clock.
        """
        self._clock = clock or SystemClock()
        self._graph = waits or WaitGraph()
        self._mutex = self._graph.mutex
        self._locks: dict[Key, _Lock] = {}
        self._owned: dict[Owner, _Owned] = {}
        # The owners of keys by table, oldest first: the owner that a waiter queues behind must not depend on memory addresses.
        self._holders: dict[Hashable, dict[Owner, None]] = {}
        self._barred: dict[Hashable, Owner] = {}
        self._tables: dict[Hashable, Owner] = {}  # the owners of table locks
        self._deadlines: Deadlines[RowTicket] = Deadlines(self._refuse, self._clock, timer=timer)

    def __bool__(self) -> bool:
        """Return whether anything is locked."""
        return bool(self._locks)

    def take(self, owner: Owner, keys: Iterable[Key], *, shared: bool = False) -> Key | None:
        """Lock `keys` in order. Stop at the first that others hold or whose table they have barred, and return it.

        If others have locked its table, return the key of that lock."""
        with self._mutex:
            locks = self._locks
            owned = self._of(owner)
            barred, tables = self._barred, self._tables
            owners = owned.lock.owners
            for key in keys:
                if tables and tables.get(key[0], owner) != owner:
                    return key[:1]
                if barred and barred.get(key[0], owner) != owner:
                    return key
                lock = locks.get(key)
                if lock is None:
                    locks[key] = _Lock(owners, exclusive=False) if shared else owned.lock
                elif owner in lock.owners and (shared or lock.exclusive):
                    continue
                elif lock.admits(owner, shared=shared) and (not lock.waiting or owner in lock.owners):
                    lock.owners |= owners
                    lock.exclusive = lock.exclusive or not shared
                else:
                    return key
                self._add_key(owner, owned, key)
                if len(key) == 1:
                    tables[key[0]] = owner
        return None

    def take_tables(self, owner: Owner, tables: Sequence[str]) -> Key | None:
        """Lock all of these tables, or lock none and return a key that others hold there. Requires the write lock."""
        with self._mutex:
            wanted = [table for table in tables if self._tables.get(table) != owner]
            return self.held_by_others(owner, wanted) or self.take(owner, [(table,) for table in wanted])

    def is_table_locked(self, owner: Owner, table: str) -> bool:
        """Return whether another owner has the table's lock. While the caller holds the write lock, none can take it."""
        return self._tables.get(table, owner) != owner

    def has_table(self, owner: Owner, table: str) -> bool:
        """Return whether `owner` has the table's lock."""
        return self._tables.get(table) == owner

    def take_one(self, owner: Owner, key: Key) -> bool:
        """Lock a free key: the fast path of `take`. Return False, having done nothing, if the key may be held."""
        mutex, locks = self._mutex, self._locks
        mutex.acquire()  # `with` is slower under mypyc
        try:
            if self._barred or key in locks or key[0] in self._tables:
                return False
            owned = self._of(owner)
            locks[key] = owned.lock
            self._add_key(owner, owned, key)
        finally:
            mutex.release()
        return True

    def _of(self, owner: Owner) -> _Owned:
        owned = self._owned.get(owner)
        if owned is None:
            owned = self._owned[owner] = _Owned(owner)
        return owned

    def _add_key(self, owner: Owner, owned: _Owned, key: Key) -> None:
        """Record that the owner holds a key, which it may have held in shared mode before."""
        table = key[0]
        keys = owned.tables.get(table)
        if keys is None:
            self._holders.setdefault(table, {})[owner] = None
            keys = owned.tables[table] = {}
        before = len(keys)
        keys[key] = None
        owned.count += len(keys) - before

    def count(self, owner: Owner) -> int:
        """Return the number of keys that `owner` holds."""
        owned = self._owned.get(owner)
        return owned.count if owned is not None else 0

    def keys_of(self, owner: Owner) -> list[Key]:
        """Return the keys that `owner` holds."""
        with self._mutex:
            owned = self._owned.get(owner)
            return [key for keys in owned.tables.values() for key in keys] if owned is not None else []

    def wait_of(self, owner: Owner) -> LockWait | None:
        """Return the owner's wait in this lock table, if any."""
        for place, holders in self._graph.places(owner):
            if isinstance(place, RowTicket) and place._locks is self:
                return LockWait(place.key, place.shared, place.since_s, frozenset(holders))
        return None

    def blocked(self, owner: Owner, keys: Iterable[Key], *, shared: bool = False) -> Key | None:
        """Return the first of `keys` that `take` would not get, without taking any."""
        with self._mutex:
            tables = self._tables
            for key in keys:
                if tables and tables.get(key[0], owner) != owner:
                    return key[:1]
                lock = self._locks.get(key)
                if lock is not None and not lock.admits(owner, shared=shared):
                    return key
        return None

    def rows_of_others(self, owner: Owner, table: str, *, shared: bool = False) -> list[int]:
        """Return the rowids of a table that `take` would not get now, ignoring bars."""
        with self._mutex:
            keys = [key for other in self._holders.get(table, ()) if other != owner for key in self._owned[other].tables[table]]
            if shared:
                keys = [key for key in keys if not self._locks[key].is_shared_with(owner)]
        return [key[1] for key in keys if len(key) == 2 and isinstance(key[1], int)]

    def bar(self, owner: Owner, tables: Iterable[str]) -> None:
        """Keep others from locking rows of `tables` until `unbar` or `release_all`. The caller holds the write lock."""
        with self._mutex:
            for table in tables:
                self._barred[table] = owner

    def is_any_held(self, keys: Iterable[Key]) -> bool:
        """Return whether any owner holds one of these keys. The answer may be outdated at once."""
        return not self._locks.keys().isdisjoint(keys)

    def has_holders(self, table: str) -> bool:
        """Return whether any owner holds a key of the table. The answer may be outdated at once."""
        return table in self._holders

    def bar_if_free(self, owner: Owner, table: str) -> bool:
        """Bar a table unless another owner holds one of its keys."""
        mutex = self._mutex
        mutex.acquire()
        free = table not in self._holders
        if free:
            self._barred[table] = owner
        mutex.release()
        return free

    def unbar_table(self, table: str) -> None:
        """Remove the bar of an owner that has barred only this table."""
        mutex = self._mutex
        mutex.acquire()
        self._barred.pop(table, None)
        mutex.release()

    def unbar(self, owner: Owner) -> None:
        """Remove the owner's bars, after it has undone its changes to those tables."""
        mutex = self._mutex
        mutex.acquire()
        try:
            self._unbar(owner)
        finally:
            mutex.release()

    def _unbar(self, owner: Owner) -> None:
        if self._barred:
            for table in [table for table, by in self._barred.items() if by == owner]:
                del self._barred[table]

    def held_by_others(self, owner: Owner, tables: Iterable[str] | None = None) -> Key | None:
        """Return a key of `tables` (None: any table) that another owner holds."""
        with self._mutex:
            for table in self._holders if tables is None else tables:
                if self._tables.get(table, owner) != owner:
                    return (table,)
                for other in self._holders.get(table, ()):
                    if other != owner:
                        return next(iter(self._owned[other].tables[table]))
        return None

    def wait_for(self, owner: Owner, key: Key, timeout_s: float, *, shared: bool = False, takes: bool = True) -> RowTicket:
        """Queue for a key that others hold. The ticket may already be done on return. A deadlock is error 1213.

        Unless it `takes` the key, the ticket is done when the key is free."""
        takes = takes and len(key) > 1
        ticket = RowTicket(self, owner, key, shared=shared, deadline_s=self._clock.monotonic_s() + timeout_s, takes=takes)
        with self._mutex:
            lock = self._locks.get(key)
            if lock is None or lock.admits(owner, shared=shared):
                self._grant(ticket)
            elif timeout_s <= 0:
                ticket._state = _State.GONE
            else:
                self._queue_up(ticket, self._with_queue(key, lock))
        if ticket._state is _State.GRANTED:
            ticket.complete()
        elif ticket._state is _State.GONE:
            ticket.complete(error("LOCK_WAIT_TIMEOUT"))
        else:
            self._deadlines.add(ticket)
        return ticket

    def _with_queue(self, key: Key, lock: _Lock) -> _Lock:
        """Give the key its own lock with a wait queue, and return that lock."""
        if lock.waiting is _NOBODY:
            lock = self._locks[key] = _Lock(lock.owners, exclusive=lock.exclusive)
            lock.waiting = deque()
        return lock

    def _queue_up(self, ticket: RowTicket, lock: _Lock) -> None:
        owner = ticket.owner
        if not self._graph.wait(owner, lambda: set(lock.owners - {owner}), ticket):
            raise error("LOCK_DEADLOCK")
        if owner in lock.owners:
            lock.waiting.appendleft(ticket)  # a lock upgrade goes first: the other waiters wait for this owner too
        else:
            lock.waiting.append(ticket)

    def release_all(self, owner: Owner) -> None:
        """Release all locks of the owner, at the end of its transaction."""
        granted: list[RowTicket] = []
        mutex = self._mutex
        mutex.acquire()
        try:
            self._unbar(owner)
            owned = self._owned.pop(owner, None)
            if owned is not None:
                self._release(owner, owned, granted)
        finally:
            mutex.release()
        for ticket in granted:
            ticket.complete()

    def _release(self, owner: Owner, owned: _Owned, granted: list[RowTicket]) -> None:
        locks = self._locks
        for table, keys in owned.tables.items():
            holders = self._holders[table]
            del holders[owner]
            if self._tables and self._tables.get(table) == owner:
                del self._tables[table]
            if not holders:
                del self._holders[table]
            for key in keys:
                lock = locks[key]
                if lock is owned.lock or lock.waiting is _NOBODY and len(lock.owners) == 1:
                    del locks[key]
                    continue
                lock.owners -= {owner}
                self._serve(key, lock, granted)

    def expire(self) -> float | None:
        """Refuse every expired waiter and return the next deadline."""
        return self._deadlines.expire()

    def close(self) -> None:
        self._deadlines.close()

    def _serve(self, key: Key, lock: _Lock, granted: list[RowTicket]) -> None:
        while lock.waiting:
            ticket = lock.waiting[0]
            if ticket._state is _State.WAITING:
                if not lock.admits(ticket.owner, shared=ticket.shared):
                    return
                self._grant(ticket)
                granted.append(ticket)
            lock.waiting.popleft()
        if not lock.owners:
            del self._locks[key]

    def _grant(self, ticket: RowTicket) -> None:
        ticket._state = _State.GRANTED
        self._graph.stop(ticket.owner, ticket)
        if not ticket.takes:
            return
        lock = self._locks.get(ticket.key)
        if lock is None:
            self._locks[ticket.key] = _Lock(frozenset((ticket.owner,)), exclusive=not ticket.shared)
        else:
            lock.exclusive = not ticket.shared or lock.exclusive and bool(lock.owners)
            lock.owners |= {ticket.owner}
        self._add_key(ticket.owner, self._of(ticket.owner), ticket.key)

    def _refuse(self, ticket: RowTicket) -> None:
        self._end(ticket, error("LOCK_WAIT_TIMEOUT"))

    def _end(self, ticket: RowTicket, reason: FaunaError) -> None:
        granted: list[RowTicket] = []
        with self._mutex:
            if ticket._state is not _State.WAITING:
                return
            ticket._state = _State.GONE
            self._graph.stop(ticket.owner, ticket)
            lock = self._locks.get(ticket.key)
            if lock is not None:
                self._serve(ticket.key, lock, granted)
        ticket.complete(reason)
        for other in granted:
            other.complete()
