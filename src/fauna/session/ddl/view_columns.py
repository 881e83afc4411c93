"""The present columns of a view. The catalog has those of its creation, which ALTER TABLE may have outdated."""

from __future__ import annotations

from fauna.catalog.schema import Column, View
from fauna.ddl.views import described_columns
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.session.ddl.ddl_context import columns_of_plan
from fauna.session.ddl.table_expressions import fresh_context
from fauna.session.state import State
from fauna.sql.bind.security.contexts import in_view
from fauna.sql.bind.statement import bind_statement


def present_columns(session: State, view: View) -> tuple[Column, ...] | None:
    """Return the columns that the view's query has now, or None if it is no longer valid. No privilege is checked."""
    if view.mariadb_only:
        return view.result_columns
    context = in_view(fresh_context(session), view, None)
    try:
        selected = columns_of_plan(session, bind_statement(context, ast.QueryStatement(context.parse_view(view.text))))
    except SqlError:
        return None
    names = [column.name for column in view.result_columns]
    return described_columns(names, selected) if len(selected) == len(names) else None


def described_view(session: State, view: View) -> tuple[Column, ...]:
    """Return the present columns of a view, or those of its creation if it is no longer valid."""
    return present_columns(session, view) or view.result_columns
