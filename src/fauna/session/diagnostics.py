"""The diagnostics area: the last statement's warnings, and LAST_INSERT_ID(), ROW_COUNT() and FOUND_ROWS()."""

from __future__ import annotations

from typing import Final

from fauna.errors import error
from fauna.plan.context import StatementContext

LOST: Final = -(1 << 64)
"""The marker for a value that a query node has lost with a backend connection.  It is saved, restored and overwritten like any
value, but a statement that reads it must go through `known`."""


def known(value: int, function: str) -> int:
    """Return the value of LAST_INSERT_ID, ROW_COUNT or FOUND_ROWS; raise error 1927 if it is lost."""
    if value == LOST:
        raise error("VALUE_LOST", function)
    return value


class Diagnostics:
    """The diagnostics of a session.

    context   the context of the running or last statement
    reusable  that context, as long as the next statement may reuse it
    """

    __slots__ = ("context", "found_rows", "last_insert_id", "reusable", "row_count")

    def __init__(self) -> None:
        self.context = StatementContext()
        self.reusable: StatementContext | None = None
        self.last_insert_id = 0
        self.row_count = -1
        self.found_rows = 0

    def keep_insert_id(self, context: StatementContext) -> None:
        """Take over the value of the statement's LAST_INSERT_ID(n).  Until then, another attempt starts from the earlier one."""
        if context.insert_id is not None:
            self.last_insert_id = context.insert_id

    def keep_context(self) -> None:
        """Prevent the next statement from reusing the current context, which is still in use."""
        self.reusable = None
