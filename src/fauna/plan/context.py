"""The statement context: the state that SQLite's callbacks read and report to.

User-defined functions run deep inside SQLite and get only values.  Whatever else they need, such as strictness and the
warning list, is in `current()`, which the executor sets for the thread before each batch of work (`using`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import field, replace
from functools import lru_cache
from typing import Any, Final, Protocol

from fauna.access.secrets.hashes import Hashes
from fauna.errors import CONDITIONS, SqlError
from fauna.nodes import immutable, mutable
from fauna.plan.hidden_values import HIDING, without_value
from fauna.shard import statement_thread


@immutable
class Warning_:
    """A row of SHOW WARNINGS.  level: 'Note', 'Warning' or 'Error'.  sqlstate: "" for the error number's default.

    row: the number of the row that was being stored, or 0.  items: the items that SIGNAL has set.
    """

    level: str
    errno: int
    message: str
    sqlstate: str = ""
    row: int = field(default=0, compare=False)
    items: tuple[tuple[str, str], ...] = ()


class SequenceValues(Protocol):
    """NEXTVAL, LASTVAL and SETVAL of the sequence with this id, as one session sees it.

    read: what SELECT shows of it: the first value that is not cached, and how often it has begun again"""

    def next(self, number: int) -> int: ...
    def last(self, number: int) -> int | None: ...
    def set(self, number: int, value: int, used: bool) -> int | None: ...
    def read(self, number: int) -> tuple[int, int]: ...


@immutable
class DateModes:
    """The modes of sql_mode that say which dates a column takes, and whether it rounds fractions of a second."""

    no_zero_date: bool = False
    no_zero_in_date: bool = False
    allow_invalid_dates: bool = False
    round_fractions: bool = False


@immutable
class SizeLimits:
    """The size limits for function results, in bytes."""

    group_concat_max_len: int = 1048576
    max_allowed_packet: int = 16777216


size_limits: Final = lru_cache(maxsize=64)(SizeLimits)


class NamedLocks(Protocol):
    """The locks of GET_LOCK; see `sql.functions.user_locks.LockRegistry`."""

    def acquire(
        self, name: str, connection_id: int, timeout_s: float, stopped: Callable[[], object] | None = None
    ) -> bool | None: ...
    def release(self, name: str, connection_id: int) -> int | None: ...
    def release_all(self, connection_id: int) -> int: ...
    def owner(self, name: str) -> int | None: ...


@immutable
class SessionCalls:
    """The session callbacks that SQL functions may use.

    now          the statement's start in the session's time zone, with six digits; '' outside a statement
    interrupted  polled while a function waits: the reason to stop the statement
    may_wait     called before a function waits: whether the statement may block its thread
    sequences    None where no statement can use sequences
    hashes       for HASHED columns; None where no statement can use them
    function     runs a stored function, given its database and name, the call's text and signature, and its arguments
    variable     the value of the variable in this slot of the running body
    may_decrypt  whether the values of a HASHED or ENCRYPTED column are shown, given its database, table and name
    may_mask     whether a column that is not shown gives the mask; otherwise it is an error
    named_locks  the session's locks of GET_LOCK; None outside a session
    in_policy_call  whether the statement belongs to a stored function that a row policy has called
    """

    now: Callable[[], str] = lambda: ""
    interrupted: Callable[[], SqlError | None] | None = None
    may_wait: Callable[[], bool] = lambda: False
    sequences: SequenceValues | None = None
    hashes: Hashes | None = None
    may_decrypt: Callable[[str, str, str], bool] = lambda database, table, column: True
    function: Callable[[str, str, str, str, tuple[Any, ...]], Any] | None = None
    variable: Callable[[int], Any] = lambda slot: None
    may_mask: Callable[[], bool] = lambda: True
    named_locks: NamedLocks | None = None
    in_policy_call: Callable[[], bool] = lambda: False


ROW_VALUE: Final = "#row:"
"""The prefix, before an index, of the name of a `SessionValue` that is taken from `StatementContext.row_values`."""

IGNORING: Final = "ignoring"
"""The key in `StatementContext.scratch` of a write with IGNORE, for which a subquery of several rows is NULL."""

READ: Final = "rows_read"
LEFT: Final = "rows_left"
"""The key, with a table's SQL alias, of ANALYZE's row counts in `StatementContext.scratch`: see `sql.bind.queries.analyze`."""


@immutable
class Conditions:
    """The conditions that SHOW WARNINGS lists, with their counts, which include those beyond max_error_count."""

    listed: Sequence[Warning_] = ()
    count: int = 0
    errors: int = 0


NO_CONDITIONS: Final = Conditions()


@mutable
class StatementContext:
    """The modes, counters and warnings of a running statement.

    strict            a bad value for a column is an error rather than a warning (sql_mode, no IGNORE)
    division_by_zero  ERROR_FOR_DIVISION_BY_ZERO: warn, and fail while storing under strict
    storing           the statement writes rows (MySQL raises some conditions only then)
    row               1-based number of the row being stored, for messages
    warnings_count    counts past `warnings_max` (max_error_count) too
    unlisted_error    the message of an error that came after the list of warnings was full
    notes             whether notes are recorded (sql_notes)
    earlier           the warnings of earlier statements, which a statement without tables keeps unless it has its own
    """

    strict: bool = True
    division_by_zero: bool = True
    dates: DateModes = field(default_factory=DateModes)
    storing: bool = False
    row: int = 1
    user_variables: dict[str, Any] = field(default_factory=dict)
    warnings: list[Warning_] = field(default_factory=list)
    warnings_count: int = 0
    foreign_key_checks: bool = True
    limits: SizeLimits = field(default_factory=SizeLimits)
    matched: int = 0  # rows an UPDATE matched, and of these changed
    changed: int = 0
    insert_id: int | None = None  # set by LAST_INSERT_ID(n)
    null_fails: bool = True  # NULL for a NOT NULL column is an error, not a warning
    row_muting: bool = False
    row_values: Sequence[Any] = ()  # of the row being written: see `ROW_VALUE`
    left_out: int = 0  # rows that broke a CHECK and were ignored
    muted: bool = False  # suppresses warnings while a row's expressions are evaluated again
    session: SessionCalls = field(default_factory=SessionCalls)
    scratch: dict[object, object] = field(default_factory=dict)  # what a function keeps between its calls in one statement
    is_of_value: bool = False  # the statement computes a function's RETURN value
    in_one_thread: bool = False  # it calls stored functions, or runs inside another statement
    warnings_max: int = 64
    notes: bool = True
    unlisted_error: str | None = None
    earlier: Conditions = NO_CONDITIONS

    @property
    def conditions(self) -> Conditions:
        """The conditions that the session reports after this statement."""
        if not self.warnings_count:
            return self.earlier
        errors = sum([each.level == "Error" for each in self.warnings]) + (self.unlisted_error is not None)
        return Conditions(self.warnings, self.warnings_count, errors)

    def warn(self, condition: str, *args: object, level: str = "Warning") -> None:
        """Add a warning: `condition` is a key of errors.CONDITIONS."""
        if self.muted:
            return
        if len(self.warnings) >= self.warnings_max and level != "Note":  # its text is not needed
            self.warnings_count += 1
            return
        errno, _, template = CONDITIONS[condition]
        self.add(Warning_(level, errno, template.format(*args), row=self.row if self.storing else 0))

    def warn_error(self, err: SqlError, level: str = "Warning") -> None:
        sqlstate = err.sqlstate if level == "Error" else ""
        row = err.in_row or max(self.row, 1) * self.storing
        self.add(Warning_(level, err.errno, err.message, sqlstate, row, getattr(err, "items", ())))

    def discard_warnings(self, count: int) -> None:
        """Discard the warnings after the first `count`, for an attempt whose successor issues them again."""
        del self.warnings[count:]
        self.warnings_count = count

    def add(self, warning: Warning_) -> None:
        if warning.level != "Note" or self.notes:
            self.warnings_count += 1
            if HIDING in self.scratch:
                warning = replace(warning, message=without_value(warning.errno, warning.message))
            if len(self.warnings) < self.warnings_max:
                self.warnings.append(warning)
            elif warning.level == "Error":
                self.unlisted_error = warning.message


this_thread: Final = statement_thread.this_thread
_idle: Final = StatementContext()
_replaying: Final = StatementContext(strict=False, muted=True, warnings_max=0)


def current() -> StatementContext:
    """Return the context of the statement that this thread is running."""
    return getattr(this_thread, "context", _idle) or _replaying


@contextmanager
def using(context: StatementContext) -> Iterator[None]:
    before = current()
    this_thread.context = context
    try:
        yield
    finally:
        this_thread.context = before
