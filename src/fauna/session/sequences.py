"""Sequences. Values come from memory and are reserved on disk a thousand at a time, so a crash leaves gaps but no repeats.

Reserving is a commit, which no function inside a running query can wait for: the session reserves before a
statement starts, and again (`NoValuesLeft`) when it turns out to take more than there are.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Catalog, Sequence
from fauna.errors import FaunaError, SqlError, error
from fauna.nodes import mutable
from fauna.shard.shard import Isolation, Shard, Statements, Transaction, TransactionOptions, waited
from fauna.sqltypes import INT64_MAX, MustWait

if TYPE_CHECKING:
    from fauna.rowstore.sequences import RemoteSequences

RESERVED_MIN: Final = 1000  # values reserved at a time, unless the sequence's CACHE is larger
READY_MIN: Final = 100  # fewer than this in memory: reserve before a statement starts

_READ: Final = "SELECT next, cycles FROM {}"
_WRITE: Final = "UPDATE {} SET next = ?1, cycles = ?2"
_ROWID: Final = 1  # of the only row in a sequence's table
_CLOSE_WAIT_S: Final = 1.0
_RUN_OUT: Final = 4084


class NoValuesLeft(Exception):
    """A signal that the statement needs more values of sequence `number` than are in memory.  Reserve, then run it again."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number


@mutable
class _Pool:
    """The reserved values of a sequence.

    next      the next value
    left      the number of values left before the file must be updated
    uncached  the first value after those that CACHE holds, as a SELECT from the sequence shows it
    cycles    the number of times that the sequence has wrapped around
    sets      counts its SETVALs
    returned  the number of values that a transaction has given back; `ready` moves them to `left` if the file reserves them
    """

    next: int
    left: int
    uncached: int
    cycles: int = 0
    returned: int = 0
    sets: int = 0


class _Index:
    """The sequences of one catalog version, by id."""

    def __init__(self, catalog: Catalog | None, by_id: dict[int, Sequence]) -> None:
        self.catalog: Final = catalog
        self.by_id: Final = by_id


class Sequences:
    """The instance's pools.  Values that DDL reserves in its own transaction stay private until it commits."""

    def __init__(self, shard: Shard, catalog: Callable[[], Catalog]) -> None:
        self._shard = shard
        self._catalog = catalog
        self._index = _Index(None, {})
        self._lock, self._reserving = threading.Lock(), threading.Lock()
        self._pools: dict[int, _Pool] = {}

    def ready(self, number: int) -> bool:
        """Tell whether a statement can start without reserving."""
        with self._lock:
            pool = self._pools.get(number)
            if pool is not None and pool.returned:
                ((recorded, _),) = self._shard.autocommit_query(_READ.format(self.must_get(number).physical), (), inline=False)
                if recorded == self._after(number, pool.next, pool.returned):
                    pool.left, pool.returned = pool.returned, 0
            return pool is not None and pool.left >= READY_MIN

    def reserve(self, number: int, wanted: int = 0) -> None:
        """Reserve values in a separate transaction, which blocks."""
        with self._reserving:
            self._reserve(number, wanted)

    def _reserve(self, number: int, wanted: int) -> None:
        transaction = self._shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
        writer = transaction.writer(SINGLE_SHARD)
        try:
            waited(lambda: writer.claim(self.must_get(number).physical, (_ROWID,)))
            pool, sets = waited(lambda: self._advance(number, writer, wanted))
            transaction.commit().wait()
        finally:
            transaction.rollback()
        with self._lock:
            if pool.sets == sets:  # otherwise the session of that SETVAL reserves again
                pool.left += max(wanted, self._chunk(number))

    def reserve_privately(self, number: int, writer: Statements, wanted: int, previous: _Pool | None) -> _Pool:
        """Return a private pool that the transaction of `writer` has recorded.  previous: its pool so far.

        A failed statement or ROLLBACK TO may have undone the record of `previous`."""
        writer.claim(self.must_get(number).physical, (_ROWID,))
        if previous is not None:
            ((recorded, _),) = writer.lookup(_READ.format(self.must_get(number).physical))
            if previous.left >= max(READY_MIN, wanted) and recorded == self._after(number, previous.next, previous.left):
                return previous
            self.give_back(number, previous)  # its values come first, so that the sequence has no gap
            previous.left = 0
        pool, _ = self._advance(number, writer, wanted)
        with self._lock:
            count = pool.left + max(wanted, self._chunk(number))
            private = _Pool(pool.next, count, pool.uncached, pool.cycles)
            pool.next, pool.left = self._after(number, pool.next, count), 0
            pool.uncached = pool.next
            return private

    def give_back(self, number: int, private: _Pool) -> None:
        """Take back a transaction's unused values.  The file may not record them, even after a commit."""
        with self._lock:
            pool = self._pools.get(number)
            if pool is not None and not pool.left and pool.next == self._after(number, private.next, private.left):
                pool.next, pool.returned = private.next, private.left
                pool.uncached, pool.cycles = private.uncached, private.cycles

    def take(self, number: int, private: _Pool | None = None) -> int:
        """Return the next value; raise error 4084 at the end of a sequence that does not cycle."""
        with self._lock:
            sequence = self.must_get(number)
            pool = private or self._pools.get(number)
            if pool is None or pool.left < 1:
                raise NoValuesLeft(number)
            value = pool.next
            if not sequence.minimum <= value <= sequence.maximum:
                if not sequence.cycle:
                    raise error("SEQUENCE_RUN_OUT", sequence.schema, sequence.name)
                value = pool.uncached = sequence.minimum if sequence.increment > 0 else sequence.maximum
                pool.cycles += 1
            step = sequence.increment or 1
            if (value - pool.uncached) * step >= 0:
                cached = value + max(sequence.cache, 1) * step
                end = (sequence.maximum if step > 0 else sequence.minimum) + step
                pool.uncached = min(cached, end) if step > 0 else max(cached, end)
            pool.next = value + step
            pool.left -= 1
            return value

    def read(self, number: int, private: _Pool | None = None) -> tuple[int, int]:
        """Return the first uncached value and the cycle count, without consuming a value."""
        with self._lock:
            pool = private or self._pools.get(number)
            if pool is not None:
                return pool.uncached, pool.cycles
            ((following, cycles),) = self._shard.autocommit_query(_READ.format(self.must_get(number).physical), (), inline=False)
            return int(following), int(cycles)  # type: ignore[arg-type]

    def set(self, number: int, value: int, used: bool, private: _Pool | None = None) -> int | None:
        """Run SETVAL, which only moves forward.  A value beyond the reserved ones is persisted when the caller reserves again."""
        with self._lock:
            pool = private or self._pools[number]
            step = self.must_get(number).increment or 1
            following = self._after(number, value, int(used))  # beyond the last value, it ends or restarts the sequence
            if (following - pool.next) * step < 0:
                return None
            shared, end = self._pools[number], self._after(number, pool.next, pool.left)
            pool.left = max(pool.left + (pool.next - following) // step, 0)
            pool.next = pool.uncached = following
            pool.sets += 1
            # The shared pool continues after the private one, unless another SETVAL has moved it further.
            if pool is not shared and (shared.next == end and not shared.left or (following - shared.next) * step > 0):
                shared.next = shared.uncached = self._after(number, following, pool.left)
                shared.left = 0
            return value

    def release(self, number: int) -> list[tuple[str, tuple[int, int]]]:
        """Stop using the reserved values, and return the script that returns those beyond CACHE to the file.

        The caller keeps other writers out, so nothing is reserved again before the script has run."""
        with self._lock:
            pool = self._pools.get(number)
            if pool is None:
                return []
            pool.left = pool.returned = 0
            return [(_WRITE.format(self.must_get(number).physical), (self._after(number, pool.uncached, 0), pool.cycles))]

    def close(self) -> None:
        """Release all reservations.  If the shard cannot be written within `_CLOSE_WAIT_S`, they remain as gaps."""
        numbers = [each.id for each in self._all() if each.id in self._pools]
        if not numbers:
            return
        branch = self._shard.begin_exclusive(TransactionOptions(Isolation.READ_COMMITTED, lock_wait_timeout_s=_CLOSE_WAIT_S))
        try:
            waited(branch.lock)
            for sql, params in [line for number in numbers for line in self.release(number)]:
                branch.statements.write(sql, params)
            branch.commit().wait()
        except FaunaError, MustWait:
            branch.rollback()

    def forget(self, number: int) -> None:
        """Discard the pool after DDL has changed or restarted the sequence."""
        with self._lock:
            self._pools.pop(number, None)

    def must_get(self, number: int) -> Sequence:
        catalog, index = self._catalog(), self._index
        if index.catalog is not catalog:
            index = self._index = _Index(catalog, {sequence.id: sequence for sequence in self._all()})
        if number not in index.by_id:
            raise error("UNKNOWN_SEQUENCES", number)
        return index.by_id[number]

    def _all(self) -> Iterator[Sequence]:
        for database in self._catalog().databases.values():
            for relation in database.relations.values():
                if isinstance(relation, Sequence):
                    yield relation

    def _chunk(self, number: int) -> int:
        return max(self.must_get(number).cache, RESERVED_MIN)

    def _after(self, number: int, start: int, count: int) -> int:
        return max(min(start + count * (self.must_get(number).increment or 1), INT64_MAX), -INT64_MAX)

    def _advance(self, number: int, writer: Statements, wanted: int) -> tuple[_Pool, int]:
        """Record a further reservation, and return the pool with its `sets`.  A pool takes precedence over the file.

        A writing statement takes values, so `_lock` must not be held while `writer` waits for one."""
        physical = self.must_get(number).physical
        ((following, cycles),) = writer.lookup(_READ.format(physical))
        with self._lock:
            pool = self._pools.setdefault(number, _Pool(int(following), 0, int(following), int(cycles)))  # type: ignore[arg-type]
            pool.returned = 0
            end, sets = self._after(number, pool.next, pool.left + max(wanted, self._chunk(number))), pool.sets
        writer.write(_WRITE.format(physical), (end, pool.cycles))
        return pool, sets


class SessionSequences:
    """The state of NEXTVAL, LASTVAL and SETVAL in one session. On a cluster, `remote` replaces the pools."""

    def __init__(self, shared: Sequences, last: dict[tuple[int, str, str], int]) -> None:
        self._shared = shared
        self._private: dict[int, _Pool] = {}
        self._last = last
        self.moved: list[int] = []  # sequences whose SETVAL must be persisted
        self.remote: RemoteSequences | None = None

    def next(self, number: int) -> int:
        try:
            if self.remote is not None:
                value = self.remote.take(self._shared.must_get(number))
            else:
                value = self._shared.take(number, self._private.get(number))
        except SqlError as problem:
            if problem.errno == _RUN_OUT:
                self._last.pop(self._key(number), None)
            raise
        self._last[self._key(number)] = value
        return value

    def last(self, number: int) -> int | None:
        return self._last.get(self._key(number))

    def _key(self, number: int) -> tuple[int, str, str]:
        """Return the key of a last value.  As in MariaDB, it belongs to one sequence under one name."""
        sequence = self._shared.must_get(number)
        return number, sequence.schema, sequence.name

    def read(self, number: int) -> tuple[int, int]:
        if self.remote is not None:
            return self.remote.read(self._shared.must_get(number))
        return self._shared.read(number, self._private.get(number))

    def set(self, number: int, value: int, used: bool) -> int | None:
        if self.remote is not None:
            return self.remote.set(self._shared.must_get(number), value, used)
        moved = self._shared.set(number, value, used, self._private.get(number))
        if moved is not None and not self.ready(number):
            self.moved.append(number)
        return moved

    def ready(self, number: int) -> bool:
        """Tell whether a statement can skip `reserve`.  A private pool cannot, because a rollback may have undone its record."""
        return self.remote is not None or number not in self._private and self._shared.ready(number)

    def reserve(self, number: int, transaction: Transaction | None, wanted: int = 0) -> None:
        """Reserve values, inside the session's `transaction` if a separate one would have to wait for it."""
        if transaction is not None and transaction.holds_lock:
            writer = transaction.writer(SINGLE_SHARD)
            self._private[number] = self._shared.reserve_privately(number, writer, wanted, self._private.get(number))
        else:
            self._shared.reserve(number, wanted)

    def transaction_ended(self) -> None:
        if self._private:
            for number, private in self._private.items():
                self._shared.give_back(number, private)
            self._private.clear()
