"""Binding a statement in order to choose its route, without running it."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from fauna.parser import ast
from fauna.plan.plan import Plan
from fauna.session import long_planning
from fauna.session.binding import bind_context, planned
from fauna.session.session import Session
from fauna.session.statement import Statement
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.statement import bind_statement
from fauna.sql.bind.trace import Trace
from fauna.sql.convert.timestamp import system_zone_repeats_hours
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sql.pass_through.verdict import BoundStatement
from fauna.sqltypes import NULL_TYPE


@contextmanager
def binding_only(session: Session, text: str, *, inline: bool) -> Iterator[None]:
    """Provide a statement context that leaves the session's warnings, and a KILL of the routed statement, unchanged.

    inline: this is the event loop, so binding raises MustMove if it takes long."""
    context, session.statement = session.diagnostics.context, Statement(text, (), inline, time.time())
    limit_routing(session)
    session.diagnostics.keep_context()
    session.current_scope()
    session.new_context(storing=False)
    try:
        yield
    finally:
        session.statement.runs = False
        session.diagnostics.context, session.diagnostics.reusable = context, None


def limit_routing(session: Session) -> None:
    """Start the time limit for slow routing.  Outside a statement, as in PREPARE, an earlier KILL is forgotten."""
    watch = session.watch
    is_killed = watch.interrupted and session.routed is not None
    watch.clear(max_statement_time_s=session.variables.values["max_statement_time"])
    if is_killed:
        watch.interrupt()


def bind(session: Session, statement: ast.Statement) -> Plan:
    """Bind a statement whose markers may have any value, and check the session's privileges."""
    return planned(session, bind_context(session, SlotTypes(()), None), _undecided(statement))


def traced(session: Session, statement: ast.Statement, slots: SlotTypes) -> BoundStatement:
    """Bind a statement for its verdict, which does not depend on privileges."""
    context, statement, zone = bind_context(session, slots, None), _undecided(statement), session.zone()
    context.trace = Trace()
    long_planning.bound(session, bind_statement, context, statement)
    # In SYSTEM, MariaDB's choice between the two instants of a repeated hour depends on the season in which it started.
    is_fixed = zone == "UTC" or zone[0] in "+-" or zone == "SYSTEM" and not system_zone_repeats_hours()
    tables = [table for table, _ in context.tables.values()]
    return BoundStatement(statement, context.trace, session.scope.settings, tables, is_fixed, slots.literals, session.database)


def _undecided(statement: ast.Statement) -> ast.Statement:
    """Replace the markers on whose values a plan depends by NULL."""
    markers = deciding(statement)
    return filled(statement, dict.fromkeys(markers, (NULL_TYPE, None))) if markers else statement
