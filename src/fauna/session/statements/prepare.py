"""PREPARE, EXECUTE, EXECUTE IMMEDIATE, DEALLOCATE PREPARE."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress

from fauna.catalog.collation_revisions import current_revision
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.parser.ast.routines import NoArgument
from fauna.result import LocalInfile, Result
from fauna.session.arguments import Absent
from fauna.session.evaluation import evaluate, evaluated_text
from fauna.session.function_calls import AtomicCalls, has_side_effects, one_snapshot
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.state import State
from fauna.session.statement import Params
from fauna.session.statements import bulk
from fauna.sql.bind.expressions.coerce import without_hex
from fauna.sql.user_variables import assignment_type, kept
from fauna.sqltypes import CHARS, NULL_TYPE, Kind, MustMove, MustWait, SqlType, Stored


@contextmanager
def _beside_warnings(session: State) -> Iterator[None]:
    """Keep the last statement's warnings for SHOW WARNINGS, unless new ones arise."""
    before = session.diagnostics.context
    session.new_context(storing=False)
    yield
    if not session.diagnostics.context.warnings_count:
        session.diagnostics.context = before


def prepare(session: State, statement: ast.PrepareStatement) -> Result:
    with _beside_warnings(session):
        session.named.name(statement.name, evaluated_text(session, statement.source))
        return session.done(info="Statement prepared")


def execute(session: State, statement: ast.ExecuteStatement | ast.ExecuteImmediate) -> Result | LocalInfile:
    has_effects = has_side_effects(statement)
    if has_effects and session.statement.inline:
        raise MustMove
    with _beside_warnings(session), AtomicCalls(session) if has_effects else nullcontext(), one_snapshot(session, has_effects):
        if isinstance(statement, ast.ExecuteImmediate):
            prepared = session.named.once(evaluated_text(session, statement.source))
        else:
            prepared = session.named.must_named(statement.name, "EXECUTE")
        arguments = _arguments(session, prepared, statement.using)
        absent = {
            place: Absent.IGNORE if each.ignore else Absent.DEFAULT
            for place, each in enumerate(statement.using) if isinstance(each, NoArgument)
        }  # fmt: skip
        if absent:
            prepared = bulk.without_absent(prepared, absent)
    session.calls.using = statement.using
    try:
        while True:
            try:
                return session.run_named(prepared, arguments)
            except MustWait as waiting:
                if not has_effects:
                    raise
                ticket = waiting.ticket  # the caller would repeat EXECUTE, and with it the effects of its arguments
            session.transactions.pause(retried=True)
            with suppress(SqlError):  # the next attempt reports it
                ticket.wait()
    finally:
        session.calls.using = None


def _arguments(session: State, prepared: PreparedStatement, using: Sequence[ast.Expr]) -> Params:
    """Evaluate the USING arguments; strings get the collation of the statement's literals, unless theirs is binary."""
    if len(using) != prepared.param_count:
        raise error("WRONG_ARGUMENTS", "EXECUTE")
    collation = current_revision((prepared.home or session.scope.home).literal_collation)
    values = [(NULL_TYPE, None) if isinstance(each, NoArgument) else _as_parameter(*evaluate(session, each)) for each in using]
    binary = f"{collation.partition('_')[0]}_bin"
    return [
        (t.with_(collation=collation) if t.kind in CHARS and t.collation != binary else without_hex(t), value)
        for t, value in values
    ]


def _as_parameter(sql_type: SqlType, value: Stored) -> tuple[SqlType, Stored]:
    """Drop the attributes that only a column or variable has: members, ZEROFILL and the fixed digits of a DOUBLE."""
    if sql_type.kind in (Kind.ENUM, Kind.SET):
        return assignment_type(sql_type), kept(sql_type, value)[1]
    if sql_type.kind is Kind.DOUBLE:
        return kept(sql_type, value)
    return sql_type.with_(zerofill=False) if sql_type.zerofill else sql_type, value


def deallocate(session: State, statement: ast.DeallocateStatement) -> Result:
    with _beside_warnings(session):
        session.named.drop(statement.name)
        return session.done()
