"""Substitution of parameter values for markers, in statements that run from their syntax tree, such as DDL."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, cast

from fauna.catalog.values import text_of
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.trees import replaced, walk
from fauna.sql.convert.timestamp import as_local_time
from fauna.sqltypes import BYTES, FLOATS, INTEGERS, Kind, SqlType, Stored

CLOCK_FUNCTIONS: Final = ("NOW", "SYSDATE", "CURTIME", "UTC_TIME", "UTC_TIMESTAMP")
_ROUNDING: Final = ("ROUND", "TRUNCATE")
_KEEPING_FRACTIONS: Final = ("TIME", "TIMESTAMP", "TIMEDIFF", "TIME_TO_SEC", "UNIX_TIMESTAMP", "CONVERT_TZ")
_LEAVES: Final = (str, int, type(None), ast.Name, ast.TableName, ast.Literal, ast.Marker)
_DECIDING: Final = (ast.OrderItem, ast.AggregateCall, ast.Call, ast.Insert, ast.Delete, ast.SelectItem)
_TEMPORAL: Final = {
    Kind.DATE: ast.LiteralKind.DATE,
    Kind.TIME: ast.LiteralKind.TIME,
    Kind.DATETIME: ast.LiteralKind.TIMESTAMP,
    Kind.TIMESTAMP: ast.LiteralKind.TIMESTAMP,
}


def filled[Tree](tree: Tree, params: Mapping[int, tuple[SqlType, Stored]], zone: str = "UTC") -> Tree:
    """Return `tree` with literals for the markers that `params` has.  In a query a routine's variable keeps its type.

    zone: in which a routine's TIMESTAMP variable is written elsewhere.
    """

    def in_query(node: object) -> Any:
        if isinstance(node, ast.Variable) and node.index in params:
            return ast.Known(*params[node.index])
        return None if isinstance(node, ast.Query) else fill(node)

    def fill(node: object) -> Any:
        if isinstance(node, ast.Query):
            return replaced(node, in_query)
        if isinstance(node, ast.SelectItem) and type(node.expr) is ast.Marker and node.alias is None:
            return replace(node, expr=fill(node.expr) or node.expr, alias="?")  # the column's name
        if isinstance(node, ast.Variable) and node.index in params:
            return literal(*as_local_time(*params[node.index], zone))
        return literal(*params[node.index]) if isinstance(node, ast.Marker) and node.index in params else None

    return cast(Tree, replaced(tree, fill))


def literal(sql_type: SqlType, value: Stored) -> ast.Expr:
    """Return the literal that means `value`."""
    kind = sql_type.kind
    if value is None:
        return ast.Literal(ast.LiteralKind.NULL)
    if kind in FLOATS:
        return ast.Literal(ast.LiteralKind.FLOAT, value)
    if kind in BYTES and isinstance(value, bytes):
        return ast.Literal(ast.LiteralKind.BYTES, value)
    text = text_of(sql_type)(value)
    text = text if isinstance(text, str) else text.decode("utf-8", "replace")
    if kind in INTEGERS:
        return ast.Literal(ast.LiteralKind.INTEGER, int(text))
    if kind is Kind.DECIMAL:
        number = ast.Literal(ast.LiteralKind.DECIMAL, text.removeprefix("-"))
        return ast.Unary("-", number) if text.startswith("-") else number
    return ast.Literal(_TEMPORAL.get(kind, ast.LiteralKind.STRING), text)


def deciding(tree: object) -> frozenset[int]:
    """Return the markers whose values a plan depends on.

    An integer alone in ORDER BY or GROUP BY is the position of a column, unless a variable holds it.  The digits of ROUND and
    NOW, the format of STR_TO_DATE and the fraction of a selected time decide a type.  RETURNING and an aggregate's LIMIT take
    no parameters."""
    found: set[int] = set()
    for node in walk(tree, without=_LEAVES):
        if not isinstance(node, _DECIDING):
            continue
        if isinstance(node, ast.OrderItem) and not isinstance(node.expr, ast.Variable):
            found.update(_alone(node.expr))
        elif isinstance(node, ast.AggregateCall):
            found.update(_below(node.limit))
        elif isinstance(node, ast.Call) and (node.name == "STR_TO_DATE" or node.name.upper() in _ROUNDING):
            found.update(index for arg in node.args[1:] for index in _of_constant(arg))
        elif isinstance(node, ast.Call) and node.name in CLOCK_FUNCTIONS:
            found.update(_of_constant(node))
        elif isinstance(node, (ast.Insert, ast.Delete)) and node.returning:
            found.update(_below(node.returning))
        elif isinstance(node, ast.SelectItem) and not isinstance(node.expr, ast.Name):
            found.update(_times_in(node.expr))
    return frozenset(found)


def _alone(node: ast.Expr) -> list[int]:
    return [node.index] if isinstance(node, ast.Marker) else []


def _times_in(item: ast.Expr) -> list[int]:
    """Return a client's markers whose fractional seconds a select item shows, as that of `UNIX_TIMESTAMP(?)`."""
    calls = [node for node in walk(item, without=(ast.Query,)) if isinstance(node, ast.Call) and node.name in _KEEPING_FRACTIONS]
    times = [arg for call in calls for arg in call.args[: 1 if call.name == "CONVERT_TZ" else 2]]
    return [arg.index for arg in times if type(arg) is ast.Marker]


def _of_constant(node: ast.Expr) -> list[int]:
    """Return the markers of an expression that names no column."""
    return [] if any(isinstance(part, ast.Name) for part in walk(node)) else _below(node)


def _below(tree: object) -> list[int]:
    return [node.index for node in walk(tree) if isinstance(node, ast.Marker)]
