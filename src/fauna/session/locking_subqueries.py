"""Locking reads in an expression outside of any query: SET n = (SELECT … FOR UPDATE), IF EXISTS (SELECT … FOR UPDATE)."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, cast

from fauna.answer import BOOL_TYPE
from fauna.errors import error
from fauna.plan.context import this_thread
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.statement import Params
from fauna.sql import ast
from fauna.sql.parse.trees import replaced

if TYPE_CHECKING:
    from fauna.session.state import State


def with_locked_values(session: State, expr: ast.Expr, params: Params) -> ast.Expr:
    """Each is run as a statement, which takes its locks and reads the latest rows, and its value is put in its place."""

    def change(node: object) -> object | None:
        if isinstance(node, (ast.Subquery, ast.Exists)) and getattr(node.query, "locking", None) is not None:
            return _value(session, node, params)
        return node if isinstance(node, ast.Query) else None

    return cast(ast.Expr, replaced(expr, change))


def _value(session: State, node: ast.Subquery | ast.Exists, params: Params) -> ast.Known:
    diagnostics = session.diagnostics
    told = diagnostics.context, diagnostics.row_count, diagnostics.found_rows
    diagnostics.reusable = None
    result = session.run_kept(PreparedStatement(0, "", ast.QueryStatement(node.query), len(params)), params)
    rows = list(islice(result.rows, 2))
    result.close()
    session.transactions.pause()
    diagnostics.context, diagnostics.row_count, diagnostics.found_rows = told
    this_thread.context = diagnostics.context
    if isinstance(node, ast.Exists):
        return ast.Known(BOOL_TYPE, int(bool(rows)))
    assert result.columns is not None
    if len(result.columns) != 1:
        raise error("OPERAND_COLUMNS", 1)
    if len(rows) > 1:
        raise error("SUBQUERY_NO_1_ROW")
    return ast.Known(result.columns[0].sql_type, rows[0][0] if rows else None)
