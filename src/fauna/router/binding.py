"""Binding a statement in order to choose its route, without running it."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from fauna.errors import SqlError
from fauna.parser import ast, parse_full
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.session.binding import bind_context, planned
from fauna.session.charset import LONG_BYTES
from fauna.session.session import Session
from fauna.session.statement import Statement
from fauna.sql.bind.context import SlotTypes
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sqltypes import NULL_TYPE, Kind, MustMove


@contextmanager
def binding_only(session: Session, text: str) -> Iterator[None]:
    """Provide a statement context that leaves the session's warnings unchanged.

    A short text is routed on the event loop, so binding raises MustMove if it takes long."""
    context, session.statement = session.diagnostics.context, Statement(text, (), len(text) <= LONG_BYTES, time.time())
    session.watch.clear()
    session.diagnostics.keep_context()
    session.current_scope()
    session.new_context(storing=False)
    try:
        yield
    finally:
        session.statement.runs = False
        session.diagnostics.context, session.diagnostics.reusable = context, None


def bind(session: Session, statement: ast.Statement) -> Plan:
    """Bind a statement whose markers may have any value."""
    statement = filled(statement, dict.fromkeys(deciding(statement), (NULL_TYPE, None)))
    return planned(session, bind_context(session, SlotTypes(()), None), statement)


def may_return_bits(session: Session, text: str) -> bool:
    """Tell whether the result may have a BIT column. A statement that only MariaDB understands counts as having none."""
    try:
        with binding_only(session, text):
            statement = parse_full(text, session.scope.flags).statement
            if not isinstance(statement, ast.QueryStatement):
                return bool(getattr(statement, "returning", None))
            plan = bind(session, statement)
    except SqlError:
        return False
    except MustMove:
        return True
    return isinstance(plan, QueryPlan) and any(column.sql_type.kind is Kind.BIT for column in plan.columns)
