"""The digit count of ROUND, TRUNCATE and NOW.  A constant one is the scale of the result, so it is computed while binding."""

from __future__ import annotations

from fauna.errors import SqlError
from fauna.ir.expressions import BoundSelect, Const, Op, QueryOp, SessionValue, Slot, Typed, is_stored_call
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sqltypes import DECIMAL_SCALE_MAX


def constant_digits(binder: Binder, syntax: ast.Expr, bound: Typed) -> int | None:
    """Return the digit count and pin its literals; None if it is NULL or known only per row."""
    written = binder.constant(syntax)
    if isinstance(written, int):
        return written
    evaluate, parts = binder.context.evaluate, list(walk(syntax))
    if evaluate is None or not _is_constant(bound) or any(isinstance(part, (ast.Name, ast.Marker)) for part in parts):
        return round(written) if isinstance(written, float) else None
    for part in parts:
        if isinstance(part, ast.Literal):
            binder.pin(part)
    try:
        digits = evaluate(ast.Cast(syntax, ast.TypeName("BIGINT")))
    except SqlError:  # the statement raises it if a row needs the value
        return None
    if not isinstance(digits, int):
        return None
    return DECIMAL_SCALE_MAX if digits < 0 and bound.type.unsigned else digits


def _is_constant(node: Typed) -> bool:
    """Tell whether the value depends only on literals and on variables that the statement does not change."""
    if isinstance(node, Op):
        is_routine = is_stored_call(node)
        return node.deterministic and not is_routine and all(map(_is_constant, node.args))
    if isinstance(node, QueryOp):
        query = node.query
        if node.name != "SUBQUERY" or not isinstance(query, BoundSelect):
            return False
        return query == BoundSelect(query.outputs) and _is_constant(query.outputs[0].expr)
    if isinstance(node, SessionValue):
        return node.name.startswith("@") or node.name == "null"
    return isinstance(node, (Const, Slot))
