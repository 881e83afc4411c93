"""AUTO_INCREMENT counters, as InnoDB keeps them: in memory, never going back on rollback, written with the rows.

With several shards the instance has one counter; each shard stores what its rows have used, and the highest value counts.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from typing import Final

from fauna.catalog import difference
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import TEMPORARY_IDS, Catalog, Column, Table
from fauna.errors import SqlError, error
from fauna.shard.shard import Statements, Transaction
from fauna.sqltypes import INT64_MAX, INTEGERS, UINT64_MAX, from_unsigned, integer_range

DOUBLE_LIMIT: Final = 1 << 53
INTERVAL_DOUBLINGS_MAX: Final = 15
_TEMPORARY_COUNTERS_MAX: Final = 10_000
Mark = tuple[int, int, int, int, int, int]
"""A snapshot of a statement's AUTO_INCREMENT allocation state."""


class Counter:
    """The counter of one table.  next: the value for the next generated row.  limit: the maximum of the column's type."""

    __slots__ = ("after_generated", "limit", "lock", "next")

    def __init__(self, next_: int, limit: int) -> None:
        self.next = next_
        self.after_generated = 0  # the value of `next` after the latest generated row
        self.limit = limit
        self.lock = threading.Lock()

    def take(self, count: int = 1) -> int:
        """Take consecutive values and return the first, or 0 near the end of the type or of signed integers."""
        with self.lock:
            number = self.next
            end = number + count
            if end > self.limit or end >= INT64_MAX:
                return 0
            self.next = self.after_generated = end
            return number

    def give_back(self, number: int, count: int = 1) -> None:
        """Undo `take`, unless other statements have taken values since."""
        with self.lock:
            if self.next == number + count:
                self.next = number

    def seen(self, number: int) -> None:
        """Advance the counter past a value that a row was given explicitly."""
        with self.lock:
            if self.next <= number < UINT64_MAX:
                self.next = number + 1


class CounterExhausted(SqlError):
    """The column's type has no value left for a row."""


class Numbers:
    """The AUTO_INCREMENT values that one statement generates.

    They are reserved in intervals, as in InnoDB (innodb_autoinc_lock_mode=1): one for all remaining rows of VALUES, or 1, 2,
    4 … values for a SELECT, whose row count is unknown.  The unused rest of an interval becomes a gap.

    source  reserves an interval elsewhere and returns its first value, or 0 if the row is going to be refused
    """

    __slots__ = (
        "_before",
        "_column",
        "_counter",
        "_end",
        "_forced",
        "_increment",
        "_intervals",
        "_left",
        "_moved_by_others",
        "_offset",
        "_rows",
        "_rows_left",
        "source",
        "upcoming",
    )

    def __init__(self, counter: Counter, table: Table, rows: int, increment: int, offset: int, forced: int) -> None:
        """Start allocating.  rows: the number of VALUES rows, 0 if unknown.  forced: SET insert_id, or 0."""
        column = table.auto_column
        assert column is not None
        self._column = column.name
        self._counter = counter
        self._rows = rows
        self._rows_left = 0  # rows that the last interval was reserved for
        self._increment = increment
        self._offset = offset if offset <= increment else 1
        self._forced = forced
        self._intervals = 0
        self._before = 0  # the counter, before the latest interval was taken
        self._left = counter.next  # the counter as this statement last saw it
        self._moved_by_others = 0  # how often other statements had moved it
        self.upcoming = 0
        self._end = 0
        self.source: Callable[[int], int] | None = None

    def row_begins(self) -> None:
        if self._rows_left:
            self._rows_left -= 1

    def take(self, row: int = 1) -> int:
        """Return the next value; raise error 167, or 1467 for BIGINT UNSIGNED, if the column's type is exhausted."""
        if self._forced:  # one endless interval, wherever the counter stands
            number, self._intervals = self.upcoming if self._intervals else self._forced, 1
            self._check_range(number, row)
            self._counter.seen(number)
            self.upcoming = self._after(number)
            return number
        if self.upcoming >= self._end:
            self._reserve()
        number = self.upcoming
        self._check_range(number, row)
        self.upcoming = number + self._increment
        return number

    def next_reserved(self) -> int:
        """Do `row_begins` and `take` if the last interval has a value left that is a signed integer; otherwise return 0."""
        number = self.upcoming
        if number >= self._end or number > self._counter.limit or number > INT64_MAX or not self._rows_left:
            return 0
        self._rows_left -= 1
        self.upcoming = number + self._increment
        return number

    def reserved(self) -> range:
        """Return the values that `take` gives next without a new interval, as far as they are signed integers."""
        return range(self.upcoming, min(self._end, self._counter.limit + 1, INT64_MAX), self._increment)

    def _after(self, number: int) -> int:
        return number + 1 + (self._offset - number - 1) % self._increment

    def _check_range(self, number: int, row: int) -> None:
        if number > self._counter.limit:
            if self._counter.limit >= UINT64_MAX - 1:
                raise error("AUTOINC_READ_FAILED")
            raise CounterExhausted(167, "22003", f"Out of range value for column '{self._column}' at row {row}")

    def _reserve(self) -> None:
        counter, step = self._counter, self._increment
        if not self._rows_left:
            by_default = 1 << min(self._intervals, INTERVAL_DOUBLINGS_MAX)
            self._rows_left = self._rows if self._rows and not self._intervals else by_default
        count = self._rows_left
        if self.source is not None:
            self.upcoming = self.source(count)
            if self.upcoming:
                self._end, self._intervals = self.upcoming + count * step, self._intervals + 1
            else:
                self._end = self._rows_left = 0
            return
        with counter.lock:
            self._moved_by_others += counter.next != self._left
            first = counter.next + (self._offset - counter.next) % step
            self._before = counter.next
            counter.next = self._left = max(counter.next, min(first + (count - 1) * step, counter.limit) + 1)
            counter.after_generated = counter.next
        self.upcoming = first
        self._end = first + count * step
        self._intervals += 1

    def mark(self) -> Mark:
        """Return the current state, for `rewind_to`."""
        now = self._counter.next
        self._moved_by_others += now != self._left
        self._left = now
        return now, self.upcoming, self._end, self._intervals, self._rows_left, self._moved_by_others

    def rewind_to(self, mark: Mark) -> None:
        """Release the values taken since `mark` for reuse, unless other statements have taken values since."""
        counter = self._counter
        with counter.lock:
            if self._forced:
                _, self.upcoming, _, self._intervals, _, _ = mark
            elif counter.next == self._left and self._moved_by_others == mark[-1]:
                counter.next, self.upcoming, self._end, self._intervals, self._rows_left, _ = mark
                self._left = counter.next

    def refused(self) -> None:
        """Release the interval if the first row fails a check that MariaDB makes before InnoDB assigns a value."""
        counter = self._counter
        with counter.lock:
            if self._intervals == 1 and not self._forced and counter.next == self._left:
                counter.next = self._left = self._before
                self._end = self._intervals = self._rows_left = 0  # under IGNORE, the next row must reserve again

    def given(self, number: int) -> None:
        """Record that a row supplied its own value."""
        counter = self._counter
        if number >= self.upcoming:
            self.upcoming = self._after(number)
        with counter.lock:
            self._moved_by_others += counter.next != self._left
            used = counter.after_generated if number < 0 else number  # InnoDB skips one value, and only after a generated one
            if counter.next <= used < UINT64_MAX:
                counter.next = used + 1
            self._left = counter.next


def counted_as(value: int | float | str | bytes) -> int:
    """Return the integer that a stored value of the column stands for; a DOUBLE is rounded."""
    return from_unsigned(value) if isinstance(value, bytes) else round(value) if isinstance(value, float) else int(value)


def limit_of(column: Column) -> int:
    return integer_range(column.sql_type)[1] if column.sql_type.kind in INTEGERS else DOUBLE_LIMIT


def _is_spread(table: Table) -> bool:
    return not table.temporary and placement_of(table).kind == "HASH"


class AutoIncrement:
    """The counters of the instance's tables, by table id."""

    def __init__(self) -> None:
        self.counters: dict[int, Counter] = {}
        self._lock = threading.Lock()

    def state(self, table: Table, transaction: Transaction, shards: int) -> Counter:
        """Return the table's counter, reading it from the files on first use."""
        counter = self.counters.get(table.id)
        if counter is None:
            read = self._read(table, transaction, shards if _is_spread(table) else 1)
            with self._lock:
                counter = self.counters.setdefault(table.id, read)
        return counter

    def _read(self, table: Table, transaction: Transaction, shards: int) -> Counter:
        column = table.auto_column
        assert column is not None
        start = 1
        for shard in range(shards):
            writer = transaction.writer(shard)
            for (kept,) in writer.lookup("SELECT next FROM auto_increment WHERE table_id = ?1", (table.id,)):
                start = max(start, int(kept))  # type: ignore[arg-type]
            start = max(start, self._highest(table, writer) + 1)
        return Counter(start, limit_of(column))

    def _highest(self, table: Table, writer: Statements) -> int:
        column = table.auto_column
        assert column is not None
        rows = list(writer.lookup(f"SELECT max({column.physical}) FROM {table.physical}"))
        top = rows[0][0]
        return 0 if top is None else counted_as(top)

    def updated(self, table: Table, transaction: Transaction, shards: int) -> None:
        """Advance the counter after an UPDATE that may have set the column above it."""
        counter = self.state(table, transaction, shards)
        before = counter.next
        for shard in range(shards if _is_spread(table) else 1):
            counter.seen(self._highest(table, transaction.writer(shard)))
        if counter.next != before:
            self.save(table, counter, transaction.writer(SINGLE_SHARD))

    def save(self, table: Table, counter: Counter, writer: Statements) -> None:
        """Keep the counter in the same transaction as the rows, so that a restart does not use a value twice."""
        writer.raise_counter(table.id, min(counter.next, INT64_MAX))

    def peek(self, table: Table) -> int | None:
        """Return the next value if the counter is cached."""
        counter = self.counters.get(table.id)
        return counter.next if counter is not None else None

    def forget(self, before: Catalog, after: Catalog) -> None:
        """Drop the counters of tables that DDL has changed.  The others stay, because open transactions hold values that are
        in no file yet.
        """
        self.forget_tables(difference.lost_tables(before, after))

    def forget_tables(self, tables: Iterable[Table]) -> None:
        """Drop the counters of these tables, and those of all temporary tables if there are very many.

        A rollback or a routine can end a temporary table without notice, which leaves its counter here."""
        forgotten = [table.id for table in tables]
        with self._lock:
            temporary = [number for number in self.counters if number >= TEMPORARY_IDS]
            if len(temporary) > _TEMPORARY_COUNTERS_MAX:
                forgotten += temporary
            for number in forgotten:
                self.counters.pop(number, None)
