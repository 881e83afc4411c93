"""The lock table of LOCK TABLES and FLUSH TABLES WITH READ LOCK, with holders and waiters."""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping, Set
from dataclasses import replace
from typing import Final

from fauna.clock import Clock
from fauna.errors import error
from fauna.nodes import immutable
from fauna.shard.deadlines import Deadlines
from fauna.ticket import TimedWait

TableKey = tuple[str, str]
"""Schema and table.  An empty table name stands for the whole schema."""
Accesses = Mapping[TableKey, bool]
"""Tables, each with whether it is written or locked for writing."""
EVERYTHING: Final[TableKey] = ("", "")
NO_TABLE: Final[TableKey] = ("\0", "")
"""The pseudo-table of writes outside tables, such as GRANT: only the global read lock covers it."""
_OTHER_NODES: Final = -(1 << 62)  # the owner of other query nodes' reservations; no connection has this id


def _overlap(one: TableKey, other: TableKey) -> bool:
    return EVERYTHING in (one, other) or one[0] == other[0] and (one[1] == other[1] or not one[1] or not other[1])


@immutable
class Lock:
    """The tables that a session has locked.  While `pending`, the lock waits for open transactions, which may continue."""

    tables: Accesses
    pending: bool = True

    def excludes(self, wanted: Accesses) -> bool:
        for key, writes in wanted.items():
            for held in (key, EVERYTHING) if key[1] else [held for held in self.tables if _overlap(held, key)]:
                if held in self.tables and (writes or self.tables[held]):
                    return True
        return False


def _time_out(wait: TimedWait) -> None:
    wait.complete(error("LOCK_WAIT_TIMEOUT"))


class TableLocks:
    """The thread-safe lock table.  Sessions are identified by connection id.

    A DDL statement that has waited for a lock gets the *turn* when that lock is released: other statements on its tables
    wait until it has run.  Tools rely on that order to swap a table under LOCK TABLES without losing the writes that queued.

    A *reservation* keeps other sessions off a table that a statement has created and is still filling. Unlike a lock, it does
    not restrict its own session.

    active    a lock, a turn or a reservation exists, or a ledger restricts reads, so statements must be checked
    reserved  the reserved tables
    """

    def __init__(self, clock: Clock) -> None:
        self.active = self._restricts_reads = False
        self.reserved: frozenset[TableKey] = frozenset()
        self._mutex = threading.Lock()
        self._locks: dict[int, Lock] = {}
        self._waits: dict[int, TimedWait] = {}
        self._blockers: dict[int, list[int]] = {}  # of each session's latest wait
        self._queued_ddl: dict[int, Accesses] = {}
        self._turns: dict[int, Lock] = {}
        self._reservations: dict[int, Lock] = {}
        self._deadlines: Deadlines[TimedWait] = Deadlines(_time_out, clock)

    def held_by(self, session: int) -> Accesses | None:
        lock = self._locks.get(session)
        return lock.tables if lock is not None and not lock.pending else None

    def waiters(self) -> set[int]:
        """Return the sessions that wait for a lock or for a turn to end."""
        with self._mutex:
            return {session for session, wait in self._waits.items() if wait.is_waiting}

    def blockers(self) -> list[tuple[int, int]]:
        """Return each waiting session with each session that it waits for."""
        with self._mutex:
            return [
                (session, each) for session, wait in self._waits.items() if wait.is_waiting for each in self._blockers[session]
            ]

    def request(
        self, session: int, wanted: Accesses, timeout_s: float, *, in_transaction: bool = False, locking: bool = False,
        reserving: bool = False, is_ddl: bool = False, overtakes: bool = False,
    ) -> TimedWait | None:  # fmt: skip
        """Return None if no other session's lock excludes this access, else what to wait for before asking again.

        Raises the error that ended the session's previous wait.

        locking    the access becomes the session's pending lock
        reserving  the access becomes the session's pending reservation
        is_ddl     the statement gets a turn if it has to wait; the caller must `end_turn`
        overtakes  the statement ignores turns, because DDL would wait for its transaction"""
        with self._mutex:
            previous = self._waits.pop(session, None)
            if previous is not None:
                previous.check()
            others = [*self._locks.items(), *self._reservations.items()]
            others = [(owner, lock) for owner, lock in others if not (lock.pending and in_transaction)]
            if not overtakes:
                others += self._turns.items()
            blockers = [owner for owner, lock in others if owner != session and lock.excludes(wanted)]
            if not blockers:
                if locking or reserving:
                    (self._locks if locking else self._reservations)[session] = Lock(wanted)
                    self._summarize()
                return None
            if is_ddl:
                self._queued_ddl[session] = wanted
            self._blockers[session] = blockers
            wait = self._waits[session] = TimedWait(previous.deadline_s if previous else time.monotonic() + timeout_s)
        self._deadlines.add(wait)
        return wait

    def grant(self, session: int) -> None:
        """Make a pending lock final."""
        with self._mutex:
            self._locks[session] = replace(self._locks[session], pending=False)

    def release(self, session: int) -> None:
        """Drop the session's lock, and wake all waiting statements."""
        self._drop(self._locks, session)

    def reserved_by(self, session: int) -> Accesses:
        """Return the tables that the session is filling."""
        found = self._reservations.get(session)
        return {} if found is None or found.pending else found.tables

    def grant_reservation(self, session: int) -> None:
        """Make the session's pending reservation, if any, final."""
        with self._mutex:
            if session in self._reservations:
                self._reservations[session] = replace(self._reservations[session], pending=False)

    def end_reservation(self, session: int) -> None:
        """Drop the session's reservation, and wake all waiting statements."""
        self._drop(self._reservations, session)

    def reserve_for_others(self, tables: Set[TableKey]) -> None:
        """Replace the reservations of other query nodes, and wake all waiting statements if one has ended."""
        with self._mutex:
            before = self._reservations.pop(_OTHER_NODES, None)
            if tables:
                self._reservations[_OTHER_NODES] = Lock(dict.fromkeys(tables, True), pending=False)
            self._summarize()
            waits = self._after_release() if before is not None and not before.tables.keys() <= tables else []
        for wait in waits:
            wait.complete()

    def end_turn(self, session: int) -> None:
        """Take the session's DDL statement out of the queue, and wake the statements that wait for its turn."""
        with self._mutex:
            self._queued_ddl.pop(session, None)
        self._drop(self._turns, session)

    def _drop(self, held: dict[int, Lock], session: int) -> None:
        with self._mutex:
            waits = self._after_release() if held.pop(session, None) is not None else []
        for wait in waits:
            wait.complete()

    def _after_release(self) -> list[TimedWait]:
        """Give queued DDL statements their turns, and return the waits that the caller must complete outside the mutex."""
        for owner, wanted in list(self._queued_ddl.items()):
            every = [*self._locks.items(), *self._turns.items(), *self._reservations.items()]
            others = [lock for each, lock in every if each != owner]
            if not any(lock.excludes(wanted) for lock in others):
                self._turns[owner] = Lock(self._queued_ddl.pop(owner))
        waits = list(self._waits.values())
        self._summarize()
        if not self.active:
            self._waits.clear()
        return waits

    def restrict_reads(self, restricts: bool) -> None:
        with self._mutex:
            self._restricts_reads = restricts
            self._summarize()

    def _summarize(self) -> None:
        self.reserved = frozenset([key for each in self._reservations.values() for key in each.tables])
        self.active = bool(self._locks or self._turns or self._reservations or self._restricts_reads)

    def forget(self, session: int) -> None:
        """Drop the lock, the turn and the wait of a session that ends."""
        self.end_turn(session)
        self.release(session)
        with self._mutex:
            self._waits.pop(session, None)
            self._blockers.pop(session, None)

    def close(self) -> None:
        self._deadlines.close()
