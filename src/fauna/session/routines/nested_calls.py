"""Execution of functions and triggers inside a statement."""

from __future__ import annotations

from collections.abc import Set
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from typing import Literal as OneOf

from fauna.errors import SqlError, error, unsupported
from fauna.plan.context import StatementContext, current, this_thread
from fauna.session.function_calls import pinned_catalog
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.interpreter import Running
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.catalog.schema import Catalog, Table
    from fauna.session.state import State

WITHIN_MAX: Final = 24  # bodies inside one another; each takes some of the thread's stack
_OPTIONS: Final = frozenset({
    "foreign_key_checks", "unique_checks", "check_constraint_checks", "sql_safe_updates", "sql_notes", "sql_warnings",
    "sql_big_selects", "sql_buffer_result", "sql_if_exists", "sql_quote_show_create", "explicit_defaults_for_timestamp",
    "insert_id",
})  # fmt: skip
"""The variables that MariaDB restores when a function or trigger ends, though not when a procedure does."""


def run_within(session: State, frame: Frame, kind: OneOf["function", "trigger"], label: str = "") -> tuple[Frame, Value | None]:
    """Run a body to its end; return its frame and a function's value, which errors call `label`.

    The body is part of the running statement: it shares its transaction, is undone with it, and leaves its diagnostics
    intact.  After MustWait or MustMove, the whole statement must be undone and run again.
    """
    if session.statement.inline and kind == "function":
        raise MustMove
    linked = frame.linked
    if linked in session.bodies.running:
        raise error("SP_NO_RECURSION")
    diagnostics, transactions, bodies = session.diagnostics, session.transactions, session.bodies
    undo_log, temporaries = session.variables.undo_log, session.temporaries.by_name
    if transactions.within >= WITHIN_MAX:
        raise error("STACK_OVERRUN_NEED_MORE", WITHIN_MAX)
    if not transactions.within:
        session.security.of_statement = session.security.granted_privileges
        _pin(session, pinned_catalog(session))
    running, caller, transaction = Running(session, frame, within=kind, label=label), current(), transactions.current
    context, row_count, found_rows = diagnostics.context, diagnostics.row_count, diagnostics.found_rows
    insert_id, rows_before, writes_before = diagnostics.last_insert_id, bodies.function_rows, transactions.body_writes
    outer, bodies.overwritten, diagnostics.reusable = bodies.overwritten, {}, None
    start, hashes, rows, is_abandoned = undo_log.end, session.hashes.enter_body(), rows_before, False
    bodies.running.append(linked)
    transactions.within += 1
    try:
        if kind == "function":
            diagnostics.keep_insert_id(caller)
        with (
            transaction.nested_statements() if transaction is not None else nullcontext(),
            transactions.snapshot.nested_statements(),
        ):
            running.run()
        if "insert_id" in bodies.overwritten and session.variables.values["insert_id"]:
            raise unsupported("SET insert_id in a trigger or function that then generates no AUTO_INCREMENT value")
        if kind == "trigger":
            insert_id = diagnostics.last_insert_id  # `Firing` restores it after the event's last trigger
        else:
            rows = bodies.function_rows + running.affected
            if diagnostics.context.warnings_count:
                _pass_on(diagnostics.context, caller)
    except BaseException as problem:
        is_abandoned = not isinstance(problem, SqlError)  # the statement will run again
        raise
    finally:
        session.hashes.leave_body(hashes)
        own, bodies.overwritten = bodies.overwritten, outer
        undo_log.discard_since(start)  # this body's entries cover those of its inner bodies
        if own:
            _end_assignments(session, own)
        if session.temporaries.by_name != temporaries:
            names = temporaries.keys() | session.temporaries.by_name.keys()
            undo_log.add(partial(_restore_temporaries, session, names, temporaries))
        if is_abandoned:
            undo_log.undo_since(start)
        if transactions.within == 1:
            _pin(session, None)
        transactions.leave_body()
        diagnostics.context, diagnostics.row_count, diagnostics.found_rows = context, row_count, found_rows
        diagnostics.last_insert_id, diagnostics.reusable, this_thread.context = insert_id, None, caller
        session.statement.bodies_wrote |= transactions.body_writes != writes_before
        bodies.function_rows = rows
        if rows != rows_before:
            undo_log.add(partial(setattr, bodies, "function_rows", rows_before))
        bodies.running.pop()
    assert running.last is not None
    return running.last, running.returned


def _pin(session: State, catalog: Catalog | None) -> None:
    """Start or stop using a statement's routines and views.  After DDL, plans inside and outside its bodies differ."""
    pinned, session.bodies.pinned = catalog or session.bodies.pinned, catalog
    if pinned is not session.storage.catalog:
        session.scope_changed()


def _restore_temporaries(session: State, names: Set[tuple[str, str]], tables: dict[tuple[str, str], Table]) -> None:
    """Replace the temporary tables with these names by `tables`, whose rows the undoing of the statement restores."""
    sessions, ids = session.instance.sessions, {table.id for table in tables.values()}
    sessions.temporaries_left[:] = [table for table in sessions.temporaries_left if table.id not in ids]
    if session.remote is None:  # no undoing removes a table that the body has created
        sessions.temporaries_left += [
            each for name, each in session.temporaries.by_name.items() if name in names and each.id not in ids
        ]
    session.temporaries.by_name = {name: each for name, each in session.temporaries.by_name.items() if name not in names} | tables
    session.scope_changed()


def _end_assignments(session: State, overwritten: dict[str, Any]) -> None:
    """Restore the options that a body has set, and log the earlier values of its other variables."""
    _assign(session, {name: value for name, value in overwritten.items() if name in _OPTIONS})
    changed = {name: value for name, value in overwritten.items() if session.variables.values[name] != value}
    if changed:
        session.variables.undo_log.add(partial(_assign, session, changed))
    if session.transactions.within > 1:
        session.bodies.overwritten = changed | session.bodies.overwritten


def _assign(session: State, values: dict[str, Any]) -> None:
    session.variables.values.update(values)
    session.scope_changed()


def _pass_on(own: StatementContext, context: StatementContext) -> None:
    """Pass the last statement's warnings to the enclosing statement; notes only if they come from the return value."""
    passed = own.warnings if own.is_of_value else [each for each in own.warnings if each.level != "Note"]
    context.warnings_count += own.warnings_count - len(own.warnings) + len(passed)
    context.warnings += passed[: max(context.warnings_max - len(context.warnings), 0)]
