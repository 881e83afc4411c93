"""The entry point for planning a statement."""

from __future__ import annotations

from fauna.catalog.schema import is_reserved
from fauna.errors import error, unsupported
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.ast.routines import LocalName
from fauna.parser.core import DEPTH_MAX
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.inner_locks import inner_locks
from fauna.sql.bind.queries.key_access import check_scans
from fauna.sql.bind.queries.query_plan import bind_query_plan
from fauna.sql.convert.specs import rounding_fractions


def bind_statement(context: BindContext, statement: ast.Statement) -> Plan:
    """Return the plan of a query or a row-changing statement."""
    context.statement = statement
    context.times.of_session = context.scope.as_of and isinstance(statement, ast.QueryStatement)
    context.locking.collects = True
    try:
        with rounding_fractions("TIME_ROUND_FRACTIONAL" in context.scope.sql_mode):
            plan = _bound(context, statement)
            if context.deferred_checks:
                from fauna.sql.bind.security.policy_checks import with_deferred_checks

                plan = with_deferred_checks(context, plan)
            check_scans(context, statement)
            if context.locking.is_asked and not isinstance(plan, QueryPlan):
                plan = replace(plan, locks=inner_locks(context))
    except RecursionError:
        raise error("STACK_OVERRUN_NEED_MORE", DEPTH_MAX) from None
    return replace(plan, sequences=tuple(context.needed.sequences), requirements=context.needed.found())


def _bound(context: BindContext, statement: ast.Statement) -> Plan:
    if isinstance(statement, ast.QueryStatement):
        query = statement.query
        if isinstance(query, ast.Select):
            for name in query.into_variables:
                if isinstance(name, LocalName):
                    raise error("SP_UNDECLARED_VAR", name)
        return bind_query_plan(context, query, query.into_variables if isinstance(query, ast.Select) else ())
    if isinstance(statement, ast.Insert):
        from fauna.sql.bind.writes.insert import InsertBinder

        return InsertBinder(context, statement).bind()
    if isinstance(statement, ast.Update):
        from fauna.sql.bind.writes.update import bind_update

        return _of_users(bind_update(context, statement))
    if isinstance(statement, ast.Delete):
        from fauna.sql.bind.writes.delete import bind_delete

        return _of_users(bind_delete(context, statement))
    raise unsupported(type(statement).__name__)


def _of_users(plan: Plan) -> Plan:
    """Return the plan of an UPDATE or DELETE; refuse it if it writes tables that are reserved for the server."""
    assert not isinstance(plan, (QueryPlan, InsertPlan))
    tables = [plan.table] if isinstance(plan, (UpdatePlan, DeletePlan)) else [target.table for target in plan.targets]
    for table in tables:
        if is_reserved(table.schema):
            raise error("DBACCESS_DENIED", "root", "localhost", table.schema)
    return plan
