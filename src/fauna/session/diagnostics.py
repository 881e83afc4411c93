"""The diagnostics area: the last statement's warnings, and LAST_INSERT_ID(), ROW_COUNT() and FOUND_ROWS()."""

from __future__ import annotations

from fauna.plan.context import StatementContext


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
