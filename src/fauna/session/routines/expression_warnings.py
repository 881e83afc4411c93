"""The warnings of an expression in a body: they replace those of the last statement, which stay where there are none."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.plan.context import StatementContext

if TYPE_CHECKING:
    from fauna.session.state import State


class ExpressionWarnings:
    """Around its being computed.  storing: what would be an error in a column is one."""

    __slots__ = ("_context", "_diagnostics")

    def __init__(self, session: State, *, storing: bool) -> None:
        diagnostics = self._diagnostics = session.diagnostics
        before = diagnostics.context
        self._context = session.new_context(storing=storing)
        self._context.row = 0
        diagnostics.context = before  # of which @@warning_count is asked

    def __enter__(self) -> StatementContext:
        return self._context

    def __exit__(self, problem: object, *_: object) -> None:
        context = self._context
        if problem is not None or context.warnings_count:
            self._diagnostics.context = context
        if context.insert_id is not None:
            self._diagnostics.last_insert_id = context.insert_id
