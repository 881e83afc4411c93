"""Execution of functions and triggers inside a statement."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from operator import itemgetter
from typing import TYPE_CHECKING, Final
from typing import Literal as OneOf

from fauna.errors import error
from fauna.plan.context import StatementContext, current, this_thread
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.interpreter import Running
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.session.state import State

WITHIN_MAX: Final = 24  # bodies inside one another; each takes some of the thread's stack
_OPTIONS: Final = (
    "foreign_key_checks", "unique_checks", "check_constraint_checks", "sql_safe_updates", "sql_notes", "sql_warnings",
    "sql_big_selects", "sql_buffer_result", "sql_if_exists", "sql_quote_show_create", "explicit_defaults_for_timestamp",
)  # fmt: skip
"""The variables that MariaDB restores when a function or trigger ends, though not when a procedure does."""
_options_in: Final = itemgetter(*_OPTIONS)


def run_within(session: State, frame: Frame, kind: OneOf["function", "trigger"], label: str = "") -> tuple[Frame, Value | None]:
    """Run a body to its end; return its frame and a function's value, which errors call `label`.

    The body is part of the running statement: it shares its transaction, is undone with it, and leaves its diagnostics
    intact.  After MustWait or MustMove, the whole statement must be undone and run again.
    """
    if session.statement.inline:
        raise MustMove
    linked = frame.linked
    if linked in session.bodies.running:
        raise error("SP_NO_RECURSION")
    running = Running(session, frame, within=kind, label=label)
    session.bodies.running.append(linked)
    called_back = int(kind == "function")
    session.watch.functions += called_back
    try:
        with _part_of_statement(session, tells=kind == "function"):
            running.run()
    finally:
        session.watch.functions -= called_back
        session.bodies.running.pop()
    assert running.last is not None
    return running.last, running.returned


@contextmanager
def _part_of_statement(session: State, *, tells: bool) -> Iterator[None]:
    """Run a body as part of the current statement.  With `tells`, its warnings are passed to that statement."""
    diagnostics, transactions = session.diagnostics, session.transactions
    if transactions.within >= WITHIN_MAX:
        raise error("STACK_OVERRUN_NEED_MORE", WITHIN_MAX)
    told = diagnostics.context, diagnostics.row_count, diagnostics.last_insert_id, diagnostics.found_rows
    context, options = current(), _options_in(session.variables.values)
    diagnostics.reusable = None
    session.new_context(storing=False)
    if not transactions.within:
        session.security.of_statement = session.security.granted_privileges
    transactions.within += 1
    transaction = transactions.current
    try:
        with transaction.aside() if transaction is not None else nullcontext():
            yield
        if tells and diagnostics.context.warnings_count:
            _pass_on(diagnostics.context, context)
    finally:
        if _options_in(session.variables.values) != options:
            session.variables.values.update(zip(_OPTIONS, options, strict=True))
            session.scope_changed()
        transactions.leave_body()
        diagnostics.context, diagnostics.row_count, diagnostics.last_insert_id, diagnostics.found_rows = told
        diagnostics.reusable = None
        this_thread.context = context


def _pass_on(own: StatementContext, context: StatementContext) -> None:
    """Pass the last statement's warnings to the enclosing statement; notes only if they come from the return value."""
    told = own.warnings if own.is_of_value else [each for each in own.warnings if each.level != "Note"]
    context.warnings_count += own.warnings_count - len(own.warnings) + len(told)
    context.warnings += told[: max(context.warnings_max - len(context.warnings), 0)]
