"""Warnings of expressions in a body.  They replace those of the last statement only if there are any."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.plan.context import StatementContext

if TYPE_CHECKING:
    from fauna.session.state import State


class ExpressionWarnings:
    """A context manager around evaluating an expression.  With `storing`, errors are raised as for a column assignment."""

    __slots__ = ("_context", "_diagnostics")

    def __init__(self, session: State, *, storing: bool) -> None:
        diagnostics = self._diagnostics = session.diagnostics
        before = diagnostics.context
        self._context = session.new_context(storing=storing)
        self._context.row = 0
        diagnostics.context = before  # @@warning_count reads this context

    def __enter__(self) -> StatementContext:
        return self._context

    def __exit__(self, problem: object, *_: object) -> None:
        context = self._context
        if problem is not None or context.warnings_count:
            self._diagnostics.context = context
        self._diagnostics.keep_insert_id(context)
