"""CALL: the statements of a procedure, one after another, each as if the client had sent it.

Each statement that has rows gives a result of its own; `Result.then` runs the statements after it once those rows are
sent.  The last result is the OK of the CALL itself.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from fauna.parser import ast
from fauna.parser.ast.routines import Compound, GetDiagnostics
from fauna.result import OUT_PARAMETERS, Result
from fauna.session.audit import hooks
from fauna.session.call import session_state
from fauna.session.evaluation import argument_value
from fauna.session.failures import failed
from fauna.session.function_calls import atomically, one_state
from fauna.session.routines.frame import Frame
from fauna.session.routines.interpreter import Running
from fauna.session.routines.linked import Linked, RoutineEnvironment
from fauna.session.routines.procedures import Called, called
from fauna.session.routines.rows import packed
from fauna.session.routines.values import give_back
from fauna.session.statement import Params
from fauna.sql.convert.timestamp import as_local_time
from fauna.sql.routines.allowed import Place
from fauna.sql.routines.code import Diagnose, Target
from fauna.sql.routines.compiling import compile_body
from fauna.sqltypes import MustMove, MustWait, ResultColumn, SqlType, Stored, Ticket

if TYPE_CHECKING:
    from fauna.session.state import State

_IN_A_ROW: Final = "?"


def call(session: State, statement: ast.CallProcedure) -> Result:
    """Return the first result of CALL, or resume a call whose wait has ended."""
    params = session.statement.params
    if session.statement.inline:
        raise MustMove
    from fauna.session.call import system_procedures  # on first use, which keeps it out of an idle server's memory

    if len(statement.name) > 1 and session.catalog.system_schema(statement.name[0]) == system_procedures.SCHEMA:
        if not session_state.is_call(statement):
            session.new_context(storing=False)
        return system_procedures.call(session, statement.name[-1], [argument_value(session, arg) for arg in statement.args])
    pending = _pending(session, params)
    if pending is None:
        session.new_context(storing=True, keeps_warnings=True).row = 0
        rows_before = session.bodies.function_rows
        found = atomically(session, lambda: _with_arguments(session, statement))
        pending = ProcedureCall(session, Running(session, Frame(found.linked, found.given)), params, rows_before, found)
    return pending.step(inline=False)


def run_compound(session: State, statement: Compound) -> Result:
    """Run an anonymous compound statement such as BEGIN NOT ATOMIC … END."""
    params = session.statement.params
    if session.statement.inline:
        raise MustMove
    pending = _pending(session, params)
    if pending is None:
        code = compile_body(statement.body, Place("PROCEDURE"), is_new=True)
        if not any(isinstance(each, Diagnose) for each in code.instructions):
            session.new_context(storing=False, keeps_warnings=True)
        collation = str(session.variables.values["collation_database"])
        linked = Linked(code, RoutineEnvironment(session.database, collation=collation), "")
        pending = ProcedureCall(session, Running(session, Frame(linked, [])), params, session.bodies.function_rows)
    row_count = session.diagnostics.row_count
    result = pending.step(inline=False)
    if isinstance(statement.body, GetDiagnostics):  # it leaves the diagnostics as they are
        session.diagnostics.row_count = row_count
    return result


def _pending(session: State, params: Params) -> ProcedureCall | None:
    pending, session.calls.procedure = session.calls.procedure, None
    if isinstance(pending, ProcedureCall) and pending.resumes(session.statement.text, params):
        return pending
    return None


def _with_arguments(session: State, statement: ast.CallProcedure) -> Called:
    with one_state(session, len(statement.args)):
        values = [_argument(session, arg) for arg in statement.args]
    using = session.calls.using
    return called(session, statement.name, values, [_target(arg, using) for arg in statement.args])


def _argument(session: State, arg: ast.Expr) -> tuple[SqlType, Stored]:
    if isinstance(arg, ast.RowExpr):
        with session.transactions.snapshot:
            return packed([argument_value(session, each, in_utc=True) for each in arg.items])
    return argument_value(session, arg, in_utc=True)


def _target(arg: ast.Expr, using: Sequence[ast.Expr] | None) -> Target | None:
    """Return the destination of an OUT argument.  A protocol parameter is returned in a row."""
    if isinstance(arg, ast.Marker):
        if using is None:
            return _IN_A_ROW
        arg = using[arg.index]
    if isinstance(arg, ast.Variable):
        return arg.target
    return "@" + arg.name if isinstance(arg, ast.UserVariable) else None


class ProcedureCall:
    """A CALL in progress."""

    def __init__(self, session: State, running: Running, given: Params, rows_before: int, found: Called | None = None) -> None:
        """Create the call.  `given` holds the parameters with which CALL was executed.

        rows_before  the session's `function_rows` before the arguments were computed"""
        self._rows_before = rows_before
        self._session = session
        self._running = running
        self._given = given
        self._called = found
        self._caller = session.bodies.frame
        self._text = session.statement.text
        self._waiting: Ticket | None = None
        self._audit_note: object | None = None  # during a wait, when the outcome is not known yet

    def resumes(self, text: str, params: Params) -> bool:
        """Return whether the client is repeating this call after a successful wait."""
        if text != self._text or params != self._given or self._waiting is None or not self._waiting.done():
            self._running.give_up()
            return False
        return True

    def step(self, *, inline: bool) -> Result:
        """Run up to the next result set, or to the end.  After MustWait, call again to continue."""
        if inline:
            raise MustMove
        session, running = self._session, self._running
        if self._audit_note is not None:
            session.statement.note, self._audit_note = self._audit_note, None
        try:
            result = running.run()
        except MustWait as waiting:
            self._waiting, session.calls.procedure = waiting.ticket, self
            self._audit_note, session.statement.note = session.statement.note, None
            raise
        if result is not None:
            result.then = self.proceed
            return result
        row = self._give_back()
        if not row:
            return self._done(inline=inline)
        columns, values = zip(*row, strict=True)
        found = Result(columns, iter([values]), status=OUT_PARAMETERS, ready=True)
        found.then = self._done
        return found

    def _give_back(self) -> list[tuple[ResultColumn, Stored]]:
        """Copy output parameters to the caller's variables, and return those that go into a row."""
        session, row = self._session, []
        if self._called is not None and self._running.last is not None:
            for target, name, (sql_type, value) in self._called.given_back(self._running.last):
                if target == _IN_A_ROW:
                    row.append((ResultColumn(name, sql_type), as_local_time(sql_type, value, session.zone())[1]))
                else:
                    give_back(session, self._caller, [(target, name, (sql_type, value))])
            session.scope_changed()
        return row

    def _done(self, *, inline: bool) -> Result:
        """Return the final OK result of the CALL."""
        running, bodies = self._running, self._session.bodies
        done = self._session.done(affected=running.affected + bodies.function_rows - self._rows_before)
        bodies.function_rows = self._rows_before  # an enclosing CALL adds this result
        done.durable = running.durable
        if running.suppresses_warnings:
            done.warnings = 0
        return done

    def proceed(self, *, inline: bool) -> Result:
        """Run `step` after the previous rows are sent; a failure ends the statement as in `execute`."""
        try:
            return self.step(inline=inline)
        except MustWait, MustMove:
            self._session.calls.procedure = None  # the caller repeats this method, not CALL
            raise
        except Exception as problem:  # noqa: BLE001 (sent to the client)
            raise failed(self._session, problem) from None
        finally:
            hooks.paused(self._session)
