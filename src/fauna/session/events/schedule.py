"""Evaluation of the schedules in CREATE EVENT and ALTER EVENT."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from fauna.catalog.values import text_of
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast.events import AlterEvent, CreateEvent, Schedule, Times
from fauna.plan.context import using
from fauna.result import Result
from fauna.session.ddl import run_ddl
from fauna.session.evaluation import evaluate
from fauna.sql.convert.timestamp import timestamp_to_utc
from fauna.sql.event_times import interval_text
from fauna.sqltypes import FLOATS, Kind, Stored

if TYPE_CHECKING:
    from fauna.session.state import State


def define_event(session: State, statement: CreateEvent | AlterEvent) -> Result:
    if statement.schedule is not None:
        statement = replace(statement, times=_times(session, statement.schedule))
    result = session.guarded(lambda: run_ddl.run(session, statement))
    context = session.diagnostics.context
    left_out = any(warning.errno == 1588 for warning in context.warnings)
    if isinstance(statement, CreateEvent) and session.variables.get("event_scheduler") != "ON" and not left_out:
        context.warn("EVENT_SCHEDULER_OFF")
        result.warnings = context.warnings_count
    return result


def _times(session: State, schedule: Schedule) -> Times:
    zone = str(session.variables.values["time_zone"])
    if schedule.at is not None:
        return Times(execute_at=_moment(session, schedule.at, "AT"), time_zone=zone)
    assert schedule.interval is not None
    starts = _moment(session, schedule.starts, "STARTS") if schedule.starts is not None else session.now(utc=True)[:19]
    ends = _moment(session, schedule.ends, "ENDS") if schedule.ends is not None else ""
    if ends and ends < starts:
        raise error("EVENT_ENDS_BEFORE_STARTS")
    return Times("", _interval(session, schedule), schedule.unit, starts, ends, zone)


def _interval(session: State, schedule: Schedule) -> str:
    assert schedule.interval is not None
    sql_type, value = evaluate(session, schedule.interval)
    if value is None:
        raise error("WRONG_TEMPORAL_LITERAL", "INTERVAL", "NULL")
    is_fraction = sql_type.kind is Kind.DECIMAL or sql_type.kind in FLOATS
    text = interval_text(text_of(sql_type)(value), "d" if is_fraction else "s", schedule.unit)
    if not text:
        raise error("EVENT_INTERVAL_NOT_POSITIVE_OR_TOO_BIG")
    return text


def _moment(session: State, expr: ast.Expr, what: str) -> str:
    """Evaluate a time expression and return it in UTC."""
    shown: Any = evaluate(session, expr)[1]
    with using(replace(session.diagnostics.context, strict=False, storing=False, muted=True)):
        value: Stored = evaluate(session, ast.Call("TIMESTAMP", (expr,)))[1]
    found = timestamp_to_utc(str(value)[:19], str(session.variables.values["time_zone"])) if value is not None else None
    if found is None:
        if what == "ENDS":
            raise error("EVENT_ENDS_BEFORE_STARTS")
        raise error("WRONG_TEMPORAL_LITERAL", what, "NULL" if shown is None else shown)
    return found
