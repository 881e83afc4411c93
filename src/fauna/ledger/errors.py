"""The reasons for which a ledger does not apply a change."""

from __future__ import annotations

from fauna.errors import FaunaError


class CannotFollow(FaunaError):
    """A problem that stops the ledger until an operator has solved it."""


class ChangesLost(CannotFollow):
    """A setting with which the source does not log all changes. Only a new copy can continue after it."""


class RowsRefused(CannotFollow):
    """Copied rows that break their table's definition. If another table had its name at that moment, a new copy succeeds."""


class Mismatch(FaunaError):
    """A difference between a table and the source's, which a new copy removes. The message holds no values of rows."""


class OtherGeneratedValue(Mismatch):
    """A STORED generated column of the table `name` has another value here than on the source."""

    def __init__(self, name: tuple[str, str]) -> None:
        super().__init__("FaunaDB computes another value than the source for a STORED generated column")
        self.name = name
