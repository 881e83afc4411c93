"""Engine-neutral errors, with physical table and column names and without MySQL error numbers.

They are raised when the caller must substitute the catalog's names. Errors that need no names (disk full, interruption,
timeouts) are raised directly as `SqlError`. `sql_error()` gives the fallback error for the client.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fauna.errors import FaunaError, SqlError, error


class EngineError(FaunaError):
    """The base class of engine errors. `row` is the 1-based failed row of a `write_many`, or 0, and `values` are its own."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text
        self.row = 0
        self.values: Sequence[Any] = ()

    def sql_error(self) -> SqlError:
        return error("UNKNOWN_ERROR", self.text)


class UniqueViolation(EngineError):
    """A duplicate key in `table`. The key is `columns`, or `index` if it has expressions; `primary` means the rowid."""

    def __init__(self, text: str, table: str, columns: tuple[str, ...], index: str = "", *, primary: bool = False) -> None:
        super().__init__(text)
        self.table = table
        self.columns = columns
        self.index = index
        self.primary = primary
        self.quoted_key = ""
        """The name of the key, if `sql_error` quotes its values."""

    def sql_error(self) -> SqlError:
        key = self.index or ("PRIMARY" if self.primary else "_".join(self.columns))
        return error("DUP_UNKNOWN_IN_INDEX", key)


class NotNullViolation(EngineError):
    def __init__(self, text: str, table: str, column: str) -> None:
        super().__init__(text)
        self.table = table
        self.column = column

    def sql_error(self) -> SqlError:
        return error("BAD_NULL", self.column)


class CheckViolation(EngineError):
    """A failed CHECK constraint. `name` is its name, or its expression if it has none."""

    def __init__(self, text: str, name: str) -> None:
        super().__init__(text)
        self.name = name


class TypeViolation(EngineError):
    """A value of the wrong storage class for a STRICT column: a fault in the layers above."""

    def __init__(self, text: str, table: str = "", column: str = "") -> None:
        super().__init__(text)
        self.table = table
        self.column = column

    def sql_error(self) -> SqlError:
        return error("DATA_OUT_OF_RANGE", "BIGINT", "the expression")


class RaisedByTrigger(EngineError):
    """An error from RAISE(ABORT, text) in a trigger, which is how foreign keys are enforced."""


class Overflow(EngineError):
    """Integer overflow in sum() or abs()."""

    def sql_error(self) -> SqlError:
        return error("DATA_OUT_OF_RANGE", "BIGINT", "the expression")


class TooBig(EngineError):
    """A value or a row above the engine's limit."""

    def sql_error(self) -> SqlError:
        return error("TOO_LONG_STRING")


class Busy(EngineError):
    """A file lock held by an unexpected connection."""


class Corrupt(EngineError):
    """A damaged file. It must be reported and left unchanged."""

    def sql_error(self) -> SqlError:
        return error("CRASHED_ON_USAGE", self.text)


class NoSuchObject(EngineError):
    """No such table, column, index …: the plan was made for another schema."""


class InterruptedByDdl(NoSuchObject):
    """DDL interrupted the wait for a table. The statement starts again, even if its plan is still current."""


class PlanOutdated(NoSuchObject):
    """The signal that a table was redefined, or rows have moved to other shards, so the statement must be planned again."""

    def __init__(self) -> None:
        super().__init__("the statement's plan is out of date")
