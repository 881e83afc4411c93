"""Statement execution in pages of bounded size. Every call blocks, and runs in a worker thread."""

from __future__ import annotations

import contextlib
import re
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from decimal import Decimal
from itertools import chain
from typing import Any, Final

from fauna.errors import SqlError, error
from fauna.session.privileges import read_scope
from fauna.web.api.deployment import Cells, Connection, TextResult, Value
from fauna.web.api.documents import Page, Problem, Result, Statement
from fauna.web.messages import bad_request

PAGE_CHARACTERS: Final = 4 << 20  # a page ends with the row that exceeds this
PAGE_RESULTS_MAX: Final = 1000
NUMERIC_TYPES: Final = frozenset({"tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double"})
_DIGITS_MAX: Final = 65
_MATCHED: Final = re.compile(r"Rows matched: (\d+)")
_COMMIT: Final = re.compile(r"\s*(COMMIT|XA\s+PREPARE)\b", re.IGNORECASE)


class Runner:
    """The statement runner and the cursor of one connection.

    read_only  only the statements of `read_scope` are allowed
    stopping   set by another thread to end a batch before its next statement
    committed  the last statement was COMMIT or XA PREPARE, so ending the session rolls nothing back
    """

    def __init__(self, connection: Connection, *, read_only: bool, autocommits: bool = False) -> None:
        self.connection = connection
        self.read_only = read_only
        self.stopping = self.committed = False
        self._is_restricted = False
        self._must_set_autocommit = autocommits  # whatever the server's default is
        self._result: TextResult | None = None
        self._rows: Iterator[Cells] = iter(())
        self._ahead: list[Cells] = []  # the row that was read to learn whether the result has ended
        self._continued = self._is_cancelled = False
        self._room = 0

    @property
    def has_more(self) -> bool:
        return self._result is not None

    def query(self, statement: Statement, database: str | None, rows: int) -> Page:
        """Run a statement and return its first page."""
        params = values_of(statement.params)

        def run(page: Page) -> None:
            self._enter(database)
            self._execute(statement.sql, params)
            self._fill(page, rows)

        return self._page(run)

    def fetch(self, rows: int) -> Page:
        def run(page: Page) -> None:
            if self._is_cancelled:
                raise error("QUERY_INTERRUPTED")
            self._fill(page, rows)

        return self._page(run)

    def cancel_cursor(self) -> None:
        """Make the open cursor's next page fail, and keep its procedure from continuing. No other call may be running."""
        self._is_cancelled = self.has_more

    def batch(self, statements: Sequence[Statement], database: str | None, rows: int) -> Page:
        """Run statements until one fails, and return the first `rows` rows of each result."""
        params = [values_of(statement.params) for statement in statements]

        def run(page: Page) -> None:
            self._enter(database)
            for number, statement in enumerate(statements):
                page.failed_statement = number
                if self.stopping:
                    raise error("QUERY_INTERRUPTED")
                self._execute(statement.sql, params[number])
                while self._result is not None:
                    result = self._read(page, rows)
                    result.statement, result.truncated = number, bool(self._ahead)
                    if result.truncated:
                        deque(self._rows, maxlen=0)  # the remaining rows may fail or have side effects
                        self._add_outcome(result)
                    self._advance()
                    if len(page.results) > len(statements) + PAGE_RESULTS_MAX:
                        raise error("UNKNOWN_ERROR", "the batch has too many results; send the statement by itself")
            page.failed_statement = None

        return self._page(run)

    def rows(self, sql: str, params: Sequence[Value] = ()) -> list[Cells]:
        """Run a statement with a small result and return its rows; raise SqlError if it fails."""
        try:
            self._execute(sql, params)
            found = list(self._rows)
            while self._result is not None:
                self._advance()
        except SqlError as problem:
            self.discard(problem.errno)
            raise
        return found

    def discard(self, errno: int = 0) -> SqlError | None:
        """End the current statement without reading its remaining rows.  Return the error with which a procedure then ends."""
        result, self._result = self._result, None
        self._rows, self._ahead = iter(()), []
        if self._is_cancelled:
            self._is_cancelled, errno = False, error("QUERY_INTERRUPTED").errno
        failure = None
        try:
            while result is not None:  # a procedure runs to its end, as for a client that closes its cursor
                result.close()
                result = None if errno or self.stopping else result.following()
        except SqlError as problem:
            failure = problem
        self.connection.finished(errno or (failure.errno if failure is not None else 0))
        return failure

    def close_cursor(self) -> Page:
        return self._page(lambda page: self._enter(None))

    def close(self) -> None:
        try:
            self.discard(error("QUERY_INTERRUPTED").errno if self.has_more else 0)
        finally:
            self.connection.close()

    def _page(self, run: Callable[[Page], None]) -> Page:
        page, began_s = Page([]), time.perf_counter()
        self._room = PAGE_CHARACTERS
        try:
            run(page)
            if not self.has_more and page.results and page.results[-1].warnings:
                page.conditions = self.connection.conditions()
        except SqlError as problem:
            page.error = Problem.of(problem)
            self.discard(problem.errno)
        page.elapsed_ms = round((time.perf_counter() - began_s) * 1000, 3)
        page.in_transaction, page.database, page.last_commit, page.autocommit, page.backslash_escapes = self.connection.state()
        return page

    def _enter(self, database: str | None) -> None:
        if self.has_more and (failure := self.discard()) is not None:
            raise SqlError(
                failure.errno,
                failure.sqlstate,
                f"The previous statement, whose unread rows were discarded, failed: {failure.message}",
            )
        if database is not None and database != self.connection.state().database:
            self.connection.use(database)

    def _execute(self, sql: str, params: Sequence[Value]) -> None:
        if self.read_only:
            try:
                read_scope.must_allow(sql)
            except SqlError as problem:
                self.connection.refused(sql, problem)
                raise
            if not self._is_restricted:
                self.connection.execute(read_scope.RESTRICTION)
                self._is_restricted = True
        if self._must_set_autocommit and not self.connection.state().autocommit:
            self.connection.execute("SET autocommit = 1")
        self._must_set_autocommit = False
        self.committed = _COMMIT.match(sql) is not None
        self._begin(self.connection.execute(sql, params))

    def _begin(self, result: TextResult | None) -> None:
        self._result, self._ahead, self._continued = result, [], False
        self._rows = iter(()) if result is None else result.rows
        if result is None:
            self.connection.finished(0)

    def _advance(self) -> None:
        assert self._result is not None
        self._result.close()
        self._begin(self._result.following())

    def _fill(self, page: Page, rows: int) -> None:
        while self._result is not None and len(page.results) < PAGE_RESULTS_MAX:
            rows -= len(self._read(page, rows).rows)
            if self._ahead:
                self._continued = True
                return
            self._advance()

    def _read(self, page: Page, rows: int) -> Result:
        """Append the current result to the page, with as many rows as fit. An error leaves the rows before it there."""
        assert self._result is not None
        result = Result(self._result.columns, [], continued=self._continued)
        page.results.append(result)
        ahead, self._ahead = self._ahead, []
        for row in chain(ahead, self._rows):
            if len(result.rows) >= rows or self._room <= 0:
                self._ahead = [row]
                return result
            result.rows.append(row)
            self._room -= sum([len(cell) for cell in row if cell]) + 4 * len(row)
        self._add_outcome(result)
        return result

    def _add_outcome(self, result: Result) -> None:
        assert self._result is not None
        result.affected_rows, insert_id, result.warnings, result.info = self._result.outcome()
        matched = _MATCHED.match(result.info)
        result.matched_rows, result.insert_id = int(matched[1]) if matched else result.affected_rows, str(insert_id)


def values_of(params: Sequence[Any]) -> list[Value]:
    """Convert JSON parameters; raise HttpError 400 for one that is invalid."""
    return [_value(number, given) for number, given in enumerate(params, 1)]


def _value(number: int, given: Any) -> Value:
    if isinstance(given, dict) and given.keys() == {"hex"}:
        with contextlib.suppress(TypeError, ValueError):
            return bytes.fromhex(given["hex"])
    if isinstance(given, (dict, list)):
        raise bad_request(f'parameter {number} must be null, true, false, a number, a string or {{"hex": "00ff"}}')
    if isinstance(given, Decimal) and abs(given.adjusted()) >= _DIGITS_MAX and Decimal(repr(float(given))) == given:
        return float(given)
    if isinstance(given, (int, Decimal)) and abs(Decimal(given).adjusted()) >= _DIGITS_MAX:
        raise bad_request(f"parameter {number} has more than {_DIGITS_MAX} digits; send it as a string")
    found: Value = given
    return found
