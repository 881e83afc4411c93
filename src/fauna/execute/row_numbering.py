"""The AUTO_INCREMENT values of the rows of one INSERT."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Any, Final

from fauna.execute.auto_increment import Counter, Mark, Numbers, counted_as, limit_of
from fauna.execute.run import Counts, Run
from fauna.plan.writing import InsertPlan
from fauna.shard.engine_errors import CheckViolation, EngineError, NotNullViolation, TypeViolation
from fauna.shard.shard import Statements
from fauna.sqltypes import UINT64_MAX, Stored, to_unsigned

BEFORE_NUMBERING: Final = (CheckViolation, NotNullViolation, TypeViolation)
"""The failures that MariaDB finds before a row has taken a value."""


class RowNumbering:
    """The AUTO_INCREMENT state of one INSERT.  It does nothing for a table without such a column.

    last       the current row, with its number
    generated  the number generated for it, or 0 if it supplied its own
    own_id     its number, whether generated or supplied
    """

    __slots__ = (
        "_at", "_begun", "_brought", "_by_row", "_columns", "_counts", "_next_before", "_numbers", "_run", "_state", "_table",
        "_unsigned", "generated", "last", "own_id",
    )  # fmt: skip

    def __init__(self, run: Run, plan: InsertPlan, counts: Counts, rows: int) -> None:
        """Start numbering.  rows: the number of VALUES rows, 0 if unknown."""
        self._run = run
        self._counts = counts
        self._table = plan.table
        self._at = plan.auto
        self._by_row = plan.ignore or plan.upsert is not None  # a row may turn out not to be inserted while others are
        self._brought: int | None = None  # supplied by the current row; counts once it is inserted
        self.last: Sequence[Stored] = ()
        self.generated = 0
        self.own_id = 0
        self._numbers: Numbers | None = None
        self._begun: Mark | None = None
        self._unsigned = False
        self._next_before = 0
        self._columns = plan.columns
        self._state = (
            run.autos.state(plan.table, run.transaction, run.shards) if plan.auto >= 0 and run.counts_ids(plan.table) else None
        )
        if plan.auto >= 0:
            counter = self._state if self._state is not None else Counter(1, limit_of(plan.columns[plan.auto]))
            self._next_before = counter.next
            self._unsigned = plan.columns[plan.auto].sql_type.is_big_unsigned
            self._numbers = Numbers(
                counter, plan.table, rows, run.auto_increment_increment, run.auto_increment_offset, run.forced_id
            )
            if self._state is None:
                self._numbers.source = self._reserved
            self._begun = self._numbers.mark()

    def _reserved(self, count: int) -> int:
        assert self._run.reserve_ids is not None and self._numbers is not None
        return self._run.reserve_ids(self._table, self._columns, self.last, count, self._numbers.upcoming)

    def numbered(self, row: Sequence[Stored]) -> Sequence[Stored]:
        """Return the row with its AUTO_INCREMENT value."""
        self.last = row
        self._brought = None
        numbers = self._numbers
        if numbers is None:
            return row
        numbers.row_begins()
        value = row[self._at]
        number = 0 if value is None else counted_as(value)
        if not number and (value is None or not self._run.zero_is_value):
            place = self._counts.records + 1 if self._by_row else self._run.context.row  # IGNORE reads rows in batches
            number = self.generated = self.own_id = numbers.take(place)
            if not self._by_row and not self._counts.generated_id:
                self._counts.generated_id = number
            changed = list(row)
            changed[self._at] = None if not number else to_unsigned(number) if self._unsigned else number
            self.last = changed
            return changed
        self.generated = 0
        self.own_id = number & UINT64_MAX
        if self._by_row:
            self._brought = number
        else:
            numbers.given(number)
        return row

    def each(self, rows: Iterator[Sequence[Stored]]) -> Iterator[Sequence[Stored]]:
        """Do `numbered` for the rows of a plain INSERT, faster for those whose numbers are reserved already."""
        numbers, at = self._numbers, self._at
        for row in rows:
            if numbers is None or row[at] is not None or not (number := numbers.next_reserved()):
                yield self.numbered(row)
                continue
            self.generated = self.own_id = number
            self.last = changed = list(row)
            changed[at] = number
            yield changed

    def ahead(self, rows: list[Any]) -> list[Any]:
        """Return the first rows as `numbered` will give them if all are inserted, as far as that is known. It takes no number."""
        numbers, at = self._numbers, self._at
        if numbers is None:
            return rows
        if rows[0][at] is not None:
            return list(takewhile(lambda row: type(row[at]) is int and row[at] > 0, rows))
        unnumbered = takewhile(lambda row: row[at] is None, rows)
        return [(*row[:at], number, *row[at + 1 :]) for row, number in zip(unnumbered, numbers.reserved(), strict=False)]

    def all_inserted(self, rows: list[Any]) -> None:
        """Take the numbers of rows that were inserted as `ahead` gave them."""
        for row in rows if self._numbers is not None else ():
            self.numbered(row)
            self.inserted()

    def settle(self) -> None:
        """Advance the counter past the value that the row supplied."""
        if self._brought is not None and self._numbers is not None:
            self._numbers.given(self._brought)
            self._brought = None

    def inserted(self) -> None:
        self.settle()
        self._counts.insert_id = self.own_id
        if self.generated and not self._counts.generated_id:
            self._counts.generated_id = self.generated

    def left(self) -> None:
        """Pass the number of a row that was not inserted on to the statement's next row."""
        if self._numbers is not None and self.generated:
            self._numbers.upcoming = self.generated

    def refused(self, problem: EngineError) -> None:
        """Release the reserved numbers if the first row failed a CHECK, NOT NULL or type check."""
        if self._numbers is not None and isinstance(problem, BEFORE_NUMBERING):
            self._numbers.refused()

    def seen(self) -> None:
        """Advance the counter past the current row's number."""
        if self._state is not None and self.own_id <= self._state.limit:  # a negative one is beyond it
            self._state.seen(self.own_id)

    def mark(self) -> Mark | None:
        """Return the current state, for `rewind_to`."""
        return self._numbers.mark() if self._numbers is not None else None

    def rewind_to(self, mark: Mark | None) -> None:
        """Release the numbers taken since `mark`."""
        if self._numbers is not None and mark is not None:
            self._numbers.rewind_to(mark)

    def take_back(self) -> None:
        """Release all numbers, because the statement will start again."""
        self.rewind_to(self._begun)

    @property
    def moved(self) -> bool:
        """Return whether the counter has to be saved."""
        return self._state is not None and self._state.next != self._next_before

    def save(self, writer: Statements) -> None:
        assert self._state is not None
        self._run.autos.save(self._table, self._state, writer)
