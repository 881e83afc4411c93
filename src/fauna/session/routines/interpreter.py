"""The routine interpreter, which runs instructions until the body ends or produces a result for the client."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.parser.ast.routines import TypeOf
from fauna.plan.context import StatementContext, this_thread
from fauna.result import LocalInfile, Result
from fauna.session.evaluation import plain_value
from fauna.session.failures import failed
from fauna.session.function_calls import AtomicCalls, one_state
from fauna.session.routines import rows, signals
from fauna.session.routines.anchors import column_type
from fauna.session.routines.conditions import Caught, handler_for, of_error, of_warning
from fauna.session.routines.cursors import OpenCursor, read_to_end
from fauna.session.routines.execution_context import ExecutionContext, after_block, exchange, inside
from fauna.session.routines.expression_warnings import ExpressionWarnings
from fauna.session.routines.frame import Frame, Handling, Value
from fauna.session.routines.linked import result_type
from fauna.session.routines.replans import RestartCaller
from fauna.session.routines.taken_hashes import must_not_compare_hashes, note_hashes
from fauna.session.routines.values import FITS, SLOWLY, arguments, assign, begin_statement, evaluated, is_true, quickly
from fauna.session.statement import Params
from fauna.sql.bind.expressions.coerce import without_hex
from fauna.sql.convert.timestamp import as_local_time
from fauna.sql.routines import code
from fauna.sql.routines.allowed import must_fit_within
from fauna.sql.runtime.assigned_values import must_be_assignable
from fauna.sqltypes import MustMove, MustWait, SqlType, Ticket

if TYPE_CHECKING:
    from fauna.session.state import State

_STOP_CHECK_MASK: Final = 0x3F  # instructions between two checks for interruption
_LOCK_ERRORS: Final = frozenset({1020, 1205, 1213})
_DYNAMIC: Final = (ast.PrepareStatement, ast.ExecuteStatement, ast.ExecuteImmediate)
FRAMES_MAX: Final = 256
NESTED_MAX: Final = 32  # by functions, triggers and EXECUTE; each takes some of the thread's stack
CACHED: Final = (ast.QueryStatement, ast.Insert, ast.Update, ast.Delete)


class Running:
    """A running body, with the procedures that it calls.

    within    "function" or "trigger" if it runs inside a statement, which ends the transaction and replies to the client
    label     the name of a function's value in errors
    affected  the number of changed rows
    returned  a function's return value
    last      the outermost frame, once it has ended
    suppresses_warnings  warnings are not reported to the client, because the last instruction only reads them
    answered  the context whose conditions have been handled
    durable   if not None, a ticket that is done when the body's commits are durable
    """

    def __init__(self, session: State, first: Frame, *, within: str = "", label: str = "") -> None:
        self.session = session
        self.within = within
        self.label = label
        self.affected = 0
        self.returned: Value | None = None
        self.last: Frame | None = None
        self.suppresses_warnings = False
        self.durable: Ticket | None = None
        self._frames: list[Frame] = []
        self._outside: list[ExecutionContext] = []  # the caller's context for each frame
        self._paused: ExecutionContext | None = None  # the body's context while a result is sent or a wait lasts
        self.answered: StatementContext | None = None
        self._executed = 0
        self._first = first

    # ── frames ──

    def enter(self, frame: Frame) -> None:
        """Begin a body."""
        if len(self._frames) >= FRAMES_MAX:
            raise error("STACK_OVERRUN_NEED_MORE", FRAMES_MAX)
        self._outside.append(exchange(self.session, inside(self.session, frame.linked.surroundings, frame.invoker)))
        frame.caller = self.session.bodies.frame
        frame.around = self._frames[0].around if self._frames else self.session.statement
        self._frames.append(frame)

    def leave(self) -> Frame:
        """Pop the frame of a body that has ended or failed."""
        frame = self._frames.pop()
        frame.close()
        session, outside = self.session, self._outside.pop()
        exchange(session, outside if frame.linked.name else after_block(session, outside, frame.used))
        if frame.used is not None:
            session.adopt_database_collation()
            if frame.caller is not None and not frame.linked.name:  # the block is its caller's dynamic SQL
                frame.caller.used = frame.used
        return frame

    # ── running ──

    def run(self) -> Result | None:
        """Run up to the next result set; return None at the end.  After MustWait, call again to continue."""
        session, running, around = self.session, self.session.statement, self.session.bodies.frame
        if session.bodies.nested >= NESTED_MAX:
            raise error("STACK_OVERRUN_NEED_MORE", NESTED_MAX)
        if self._paused is not None:
            callers = exchange(session, self._paused)
            self._outside[0], self._paused = callers, None
        elif not self._frames:
            self.enter(self._first)
            if self.within:  # the enclosing statement keeps its own context
                session.new_context(storing=False)
        session.bodies.nested += 1
        this_thread.context = session.diagnostics.context  # it may go on in a thread that has served another session
        try:
            result = self._instructions()
        except MustWait, MustMove:
            self._pause()
            raise
        except BaseException:
            self.give_up()
            raise
        finally:
            session.bodies.nested -= 1
            running.note = session.statement.note
            session.statement, session.bodies.frame = running, around
        if result is not None:
            self._pause()
        return result

    def _pause(self) -> None:
        self._paused = exchange(self.session, self._outside[0])

    def give_up(self) -> None:
        """Abandon the body."""
        if self._paused is not None:
            self._outside[0], self._paused = exchange(self.session, self._paused), None
        while self._frames:
            self.leave()

    def _instructions(self) -> Result | None:
        frame, bodies = self._frames[-1], self.session.bodies
        while True:
            bodies.frame = frame
            instructions = frame.code.instructions
            self._executed += 1
            if not self._executed & _STOP_CHECK_MASK:
                stopped = self.session.watch.stop_reason()
                if stopped is not None:
                    raise stopped
            try:
                if frame.at >= len(instructions):
                    if self._over(frame):
                        return None
                    frame = self._frames[-1]
                    if not self.warned(frame):
                        frame.at += 1
                    continue
                instruction = instructions[frame.at]
                self.suppresses_warnings = False
                done = _ACTIONS[type(instruction)](self, frame, instruction)
            except MustWait, MustMove, RestartCaller:
                raise
            except BaseException as problem:  # noqa: BLE001 (raised again unless a handler is for it)
                frame = self._handled(problem)
                continue
            if done is None:
                frame.at += 1
            elif type(done) is int:
                frame.at = done
            else:
                frame = self._frames[-1]
                if done is not _CALLED:
                    assert isinstance(done, Result)
                    return done

    def _over(self, frame: Frame) -> bool:
        """Return to the caller; the result is True if there is none."""
        if frame.code.returns and self.returned is None:
            raise error("SP_NORETURNEND", frame.linked.name)
        self.last = self.leave()
        if frame.leaves is not None:
            frame.leaves(frame)
        return not self._frames

    # ── conditions ──

    @property
    def has_handlers(self) -> bool:
        """Return whether a handler is declared around the current instruction, in its routine or in a calling one."""
        return any(frame.code.instructions[frame.at].handlers is not None for frame in self._frames)

    def _handled(self, problem: BaseException) -> Frame:
        """Return the frame whose handler catches the problem; raise it if there is none."""
        session = self.session
        found = failed(session, problem, undoes=not self.within)
        stopped = session.watch.stop_reason()
        if not isinstance(found, SqlError) or stopped is not None:
            raise stopped or found from None
        if not found.catchable or session.transactions.within and self._ends_statement(found):
            raise found from None
        caught = of_error(found)
        while True:
            frame = self._frames[-1]
            if self._catch(frame, caught):
                return frame
            if len(self._frames) == 1:
                raise found from None
            self.leave()

    def _ends_statement(self, problem: SqlError) -> bool:
        """Tell whether an error has undone the statement around a function or trigger, so that no handler there may catch it."""
        frame, transaction = self._frames[-1], self.session.transactions.current
        if transaction is not None and not transaction.is_open:
            return True
        is_signal = frame.at < len(frame.code.instructions) and isinstance(frame.code.instructions[frame.at], code.Signal)
        return problem.errno in _LOCK_ERRORS and not is_signal

    def _catch(self, frame: Frame, caught: Caught) -> bool:
        """Jump to the handler for the condition at the frame's position, if there is one."""
        if frame.at >= len(frame.code.instructions):
            return False
        instruction = frame.code.instructions[frame.at]
        handler = handler_for(caught, instruction.handlers)
        if handler is None:
            return False
        handled = frame.handled
        while not handler.continues and handled and handler.entry < handled[-1].entry < handler.block_end:
            handled.pop()  # an EXIT handler abandons the running handlers of the block that it ends
        resume_at = (instruction.after_error or frame.at + 1) if handler.continues else handler.block_end
        handled.append(Handling(resume_at, caught, handler.entry, tuple(self.session.diagnostics.context.warnings)))
        frame.at = handler.entry
        self.answered = self.session.diagnostics.context
        self.session.diagnostics.reusable = None
        return True

    def warned(self, frame: Frame) -> bool:
        """Jump to the handler for a warning of a successful statement, if there is one."""
        context = self.session.diagnostics.context
        if frame.code.instructions[frame.at].handlers is None or context is self.answered:
            return False
        for warning in reversed(context.warnings):
            if self._catch(frame, of_warning(warning)):
                return True
        return False


_CALLED: Final = Result()
"""The marker result that means another frame continues."""


# ── variables ────────────────────────────────────────────────────────────────────────────────────────────────────


def _declare(run: Running, frame: Frame, it: code.Declare) -> int | None:
    sql_type = _type_of(run.session, frame, it)
    frame.values[it.slot] = sql_type, None
    return _assigned(run, frame, it.slot, it.name, it.default) if it.default is not None else None


def _type_of(session: State, frame: Frame, it: code.Declare) -> SqlType:
    if isinstance(it.type, int):
        return frame.values[it.type][0]
    if isinstance(it.type, TypeOf):
        return column_type(session, session.database or "", it.type.name)
    assert isinstance(it.type, ast.TypeName)
    return frame.linked.type(session, it.type, it.name)


def _declare_row(run: Running, frame: Frame, it: code.DeclareRow) -> None:
    rows.declare_row(run.session, frame, it)


def _pack(run: Running, frame: Frame, it: code.Pack) -> None:
    with AtomicCalls(run.session), ExpressionWarnings(run.session, storing=False):
        rows.pack(run.session, frame, it)


def _unpack(run: Running, frame: Frame, it: code.Unpack) -> None:
    with ExpressionWarnings(run.session, storing=True):
        rows.unpack(run.session, frame, it)


def _assign(run: Running, frame: Frame, it: code.Assign) -> int | None:
    return _assigned(run, frame, it.slot, it.name, it.value)


def _assigned(run: Running, frame: Frame, slot: code.Target, name: str, value: code.Expression) -> int | None:
    session = run.session
    if type(slot) is int:
        found, own = quickly(frame, value), frame.values[slot][0]
        if found is not SLOWLY and own.kind in FITS and not own.unsigned and (found is None or abs(found) < FITS[own.kind]):
            frame.values[slot] = own, found
            return None
    with AtomicCalls(session), ExpressionWarnings(session, storing=True) as context:
        try:
            assign(session, frame, slot, name, evaluated(session, frame, value))
        except SqlError:
            if type(slot) is int:  # a handler may go on, and must not find the earlier value
                frame.values[slot] = frame.values[slot][0], None
            raise
    return frame.at if context.warnings_count and run.warned(frame) else None


def _assign_user(run: Running, frame: Frame, it: code.AssignUser) -> int | None:
    session = run.session
    with ExpressionWarnings(session, storing=False) as context:
        assign(session, frame, it.name, it.name, evaluated(session, frame, it.value))
    session.diagnostics.row_count = 0
    return frame.at if context.warnings_count and run.warned(frame) else None


def _keep(run: Running, frame: Frame, it: code.Keep) -> None:
    with ExpressionWarnings(run.session, storing=False):
        sql_type, value = evaluated(run.session, frame, it.value)
    frame.values[it.slot] = without_hex(sql_type), value


def _jump(run: Running, frame: Frame, it: code.Jump) -> int:
    return it.to


def _jump_unless(run: Running, frame: Frame, it: code.JumpUnless) -> int | None:
    holds = quickly(frame, it.condition)
    if holds is SLOWLY:
        with ExpressionWarnings(run.session, storing=False) as context:
            holds = is_true(run.session, frame, it.condition)
        if context.warnings_count and run.warned(frame):
            return frame.at
    return None if holds else it.to


def _fail(run: Running, frame: Frame, it: code.Fail) -> None:
    raise error(it.condition, *it.words)


def _return(run: Running, frame: Frame, it: code.Return) -> int:
    """Run RETURN, converting to the function's type.  Only its warnings outlast the function."""
    session, linked = run.session, frame.linked
    context = session.new_context(storing=True)
    context.row = 0
    sql_type, value = evaluated(session, frame, it.value)
    assert linked.returns is not None
    run.returned = linked.returns, linked.stored(session, sql_type, linked.returns, run.label, value)
    context.is_of_value = context.warnings_count > 0
    return len(frame.code.instructions)


# ── statements ───────────────────────────────────────────────────────────────────────────────────────────────────


def _run(run: Running, frame: Frame, it: code.Run) -> int | Result | None:
    diagnostics = run.session.diagnostics
    before = diagnostics.context
    if run.within and not isinstance(it.statement, CACHED):
        must_fit_within(it.statement)
    if it.into is None:
        result = _next_result(run, frame, it)
    else:
        with AtomicCalls(run.session):
            result = _next_result(run, frame, it)
            if isinstance(it.into, int):
                frame.values[it.into] = rows.of_subquery(run.session, result)
            else:
                _into(run, frame, it.into, result)
    if it.into is None and result.columns is not None:
        if run.within:
            result.close()
            raise error("SP_NO_RETSET", run.within)
        if not result.ready and result.packets is None and result.source is None and run.has_handlers:
            result.rows = read_to_end(result)  # a failure in a late row must reach the handler
        frame.inner = result.then
    if not diagnostics.context.warnings_count:
        if it.keeps_warnings:
            diagnostics.context = before
    elif frame.inner is None and run.warned(frame):
        return result if it.into is None and result.columns is not None else frame.at
    if it.into is not None or result.columns is None:
        return None
    frame.at += frame.inner is None
    return result


def _next_result(run: Running, frame: Frame, it: code.Run) -> Result:
    """Resume a CALL started by EXECUTE, after a result or a wait."""
    calls, inner = run.session.calls, frame.inner
    if frame.waiting is not None:
        calls.procedure, frame.waiting = frame.waiting, None
    try:
        frame.inner = None
        if inner is not None:
            return _counted(run, inner(inline=False))
        return _result_of(run, frame, it.statement, it.slots)
    except MustWait:
        frame.inner, frame.waiting = inner, calls.procedure
        raise


def _result_of(run: Running, frame: Frame, statement: ast.Statement, slots: tuple[code.Target, ...]) -> Result:
    """Run a statement as if the client had sent it."""
    session = run.session
    given = arguments(session, frame, slots)
    begin_statement(session, frame, given)
    must_not_compare_hashes(session, statement, given)
    result: Result | LocalInfile
    if isinstance(statement, CACHED):
        result = session.run_cached(frame.linked.statement(statement, len(slots)), given)
    elif isinstance(statement, _DYNAMIC):
        result = _run_dynamic(session, frame, statement, given)
    else:
        result = session.run_statement(statement, given, False)
    if isinstance(result, LocalInfile):
        raise unsupported("LOAD DATA LOCAL in a procedure")
    return _counted(run, result)


def _run_dynamic(session: State, frame: Frame, statement: ast.Statement, given: Params) -> Result | LocalInfile:
    """Run dynamic SQL in the database that the body's last dynamic USE has chosen."""
    own = session.database
    if frame.used is not None:
        session.database = frame.used
        session.scope_changed()
    try:
        return session.run_statement(statement, given, False)
    finally:
        if frame.used is not None:
            session.database = own
            session.scope_changed()


def _counted(run: Running, result: Result) -> Result:
    """Account for a statement that has finished, except for reading its rows."""
    session = run.session
    if result.durable is not None:
        result.durable.wait()  # the next statement sees the commit only then
    run.durable = result.durable or run.durable
    if result.columns is None:
        run.affected += result.affected_rows
    if not run.within:
        session.transactions.pause()
    return result


def _into(run: Running, frame: Frame, into: tuple[code.Target, ...] | code.Row, result: Result) -> None:
    session = run.session
    assert result.columns is not None
    if not isinstance(into, code.Row) and len(result.columns) != len(into):
        result.close()
        raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
    row, another = next(result.rows, None), next(result.rows, None)
    result.close()
    if row is None:
        session.diagnostics.context.warn("SP_FETCH_NO_DATA")
        session.diagnostics.row_count = 0
        return
    must_be_assignable(session.diagnostics.context, row)
    session.diagnostics.context.row = 0
    note_hashes(session, result.columns, row)
    if isinstance(into, code.Row):
        rows.fill_row(run.session, frame, into, result.columns, row, "WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
    else:
        for target, column, value in zip(into, result.columns, row, strict=True):
            assign(session, frame, target, _name(frame, target), (result_type(column), value))
    if another is not None:
        raise error("TOO_MANY_ROWS")
    session.diagnostics.row_count = 1
    run.affected += 1


def _name(frame: Frame, target: code.Target) -> str:
    return frame.code.names[target] if isinstance(target, int) else target


def _call(run: Running, frame: Frame, it: code.CallRoutine) -> Result:
    from fauna.session.routines import procedures

    with AtomicCalls(run.session), one_state(run.session, sum([not isinstance(each, int) for each in it.arguments])):
        values = [frame.values[each] if isinstance(each, int) else evaluated(run.session, frame, each) for each in it.arguments]
        called = procedures.called(run.session, it.name, values, it.targets)

    def leaves(over: Frame) -> None:
        for target, name, value in called.given_back(over):
            assign(run.session, frame, target, name, value)

    entered = Frame(called.linked, called.given)
    entered.leaves = leaves
    run.enter(entered)
    return _CALLED


# ── cursors ──────────────────────────────────────────────────────────────────────────────────────────────────────


def _closed_cursor(run: Running, frame: Frame, it: code.ClosedCursor) -> None:
    open_ = frame.cursors[it.cursor]
    if open_ is not None:
        open_.close()
        frame.cursors[it.cursor] = None


def _open(run: Running, frame: Frame, it: code.Open) -> int | None:
    if frame.cursors[it.cursor] is not None:
        raise error("SP_CURSOR_ALREADY_OPEN")
    frame.cursors[it.cursor] = OpenCursor(_result_of(run, frame, it.query, it.slots))
    return frame.at if run.session.diagnostics.context.warnings_count and run.warned(frame) else None


def _fetch(run: Running, frame: Frame, it: code.Fetch) -> int | None:
    cursor = frame.cursors[it.cursor]
    if cursor is None:
        raise error("SP_CURSOR_NOT_OPEN")
    if it.into and len(it.into) != len(cursor.columns):
        raise error("SP_WRONG_NO_OF_FETCH_ARGS")
    row = cursor.next()
    if row is None:
        if it.to:
            return it.to
        raise error("SP_FETCH_NO_DATA")
    run.session.new_context(storing=True).row = 0
    note_hashes(run.session, cursor.columns, row)
    if it.row is not None:
        rows.fill_row(run.session, frame, it.row, cursor.columns, row)
        return None
    for slot, column, value in zip(it.into, cursor.columns, row, strict=True):
        assign(run.session, frame, slot, frame.code.names[slot], (result_type(column), value))
    return None


def _fetch_group(run: Running, frame: Frame, it: code.FetchGroup) -> None:
    assert frame.group is not None
    run.session.new_context(storing=True).row = 0
    parameters = next(frame.group, None)
    if parameters is None:
        raise error("SP_FETCH_NO_DATA")
    frame.values[: len(parameters)] = parameters


def _close(run: Running, frame: Frame, it: code.Close) -> None:
    cursor = frame.cursors[it.cursor]
    if cursor is None:
        raise error("SP_CURSOR_NOT_OPEN")
    frame.cursors[it.cursor] = None
    cursor.close()


# ── conditions ───────────────────────────────────────────────────────────────────────────────────────────────────


def _end_handler(run: Running, frame: Frame, it: code.EndHandler) -> int:
    ended = frame.handled.pop()
    signals.forget_handled(run.session, ended)
    return ended.resume_at


def _signal(run: Running, frame: Frame, it: code.Signal) -> int | None:
    values = {name: as_local_time(*evaluated(run.session, frame, value), run.session.zone()) for name, value in it.items}
    signals.signal(run.session, frame, it, values)
    run.answered = None
    return frame.at if run.warned(frame) else None


def _diagnose(run: Running, frame: Frame, it: code.Diagnose) -> None:
    session = run.session
    number = plain_value(*evaluated(session, frame, it.number)) if it.number is not None else None
    try:
        for target, value in signals.diagnosed(session, number, it):
            assign(session, frame, target, _name(frame, target), value)
    except SqlError as problem:  # not a failure: the next GET DIAGNOSTICS reports it
        if not problem.catchable:
            raise
        session.diagnostics.context.warn_error(problem, "Error")
        return
    run.suppresses_warnings = True


_ACTIONS: Final[dict[type[code.Instruction], Callable[[Running, Frame, Any], int | Result | None]]] = {
    code.Declare: _declare,
    code.DeclareRow: _declare_row,
    code.Pack: _pack,
    code.Unpack: _unpack,
    code.Assign: _assign,
    code.AssignUser: _assign_user,
    code.Keep: _keep,
    code.Jump: _jump,
    code.JumpUnless: _jump_unless,
    code.Run: _run,
    code.CallRoutine: _call,
    code.Return: _return,
    code.ClosedCursor: _closed_cursor,
    code.Open: _open,
    code.Fetch: _fetch,
    code.FetchGroup: _fetch_group,
    code.Close: _close,
    code.Fail: _fail,
    code.EndHandler: _end_handler,
    code.Signal: _signal,
    code.Diagnose: _diagnose,
}
