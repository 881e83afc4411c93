"""Use of functional indexes: an expression in WHERE, ON or ORDER BY becomes the hidden column that holds its value."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from fauna import deferred
from fauna.catalog.expressions import names_in, rename_columns, with_bare_columns
from fauna.ir.expressions import ColumnRef, Op, Typed, extra_scale
from fauna.ir.operations import CallbackFunction, Collated
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.context import SessionScope
from fauna.sql.bind.expressions.coerce import is_temporal_text
from fauna.sql.bind.expressions.forms import form_of
from fauna.sql.bind.expressions.merge import EXPLICIT, LITERAL, NOT_FIXED, coercibility
from fauna.sql.bind.expressions.varying_fraction import has_varying_fraction
from fauna.sql.bind.scope import ScopeSource
from fauna.sql.functions.letters import letters_of
from fauna.sql.functions.registry import FUNCTIONS, Arg
from fauna.sqltypes import CHARS, INTEGERS, STRINGS, TEMPORAL, Kind

SEARCHING_CLAUSES: Final = frozenset({"WHERE", "ON", "ORDER"})
_LEAVES: Final = (ast.Name, ast.Literal, ast.Marker)
_NOT_INDEXED: Final = (ast.Marker, ast.Known, ast.Query)
_UNINDEXED_MODES: Final = frozenset({"TIME_ROUND_FRACTIONAL", "ALLOW_INVALID_DATES"})  # an index is computed without them
_INCREMENT: Final = SessionScope().div_precision_increment  # with which an index is computed
_MAY_BE_TIMES: Final = frozenset({Arg.TEMPORAL, Arg.ANY})
_OF_SETTINGS: Final = frozenset({"with_setting", "allowed_date"})
_LITERAL: Final = deferred.pattern(r"'(?:[^'\\]|\\.)*'|\d[\d.]*", re.DOTALL)


def indexed_expression(binder: Binder, node: ast.Expr, bound: Typed) -> Typed:
    """Return the hidden column that equals `bound`, the bound form of `node`; or else `bound`."""
    if isinstance(node, _LEAVES):
        return bound
    select = binder.scope.select
    if binder.scope.clause == "ORDER" and select is not None and select.rollup:
        return bound  # in the row of a total the expression is NULL, but the column is not
    for source in binder.scope.sources:
        for _, column in reversed(source.columns):  # hidden columns come last
            if not isinstance(column, ColumnRef) or column.column is None or not column.column.is_functional:
                break
            if _is_expression_of(binder, node, source, column) and _has_same_value(binder, bound, source, column):
                sql_type = bound.type if bound.type.kind in INTEGERS and bound.type.unsigned else column.type
                return _as_coercible_as(bound, replace(column, type=sql_type, boolean=letters_of([bound]) == "b"))
    return bound


def _as_coercible_as(bound: Typed, column: ColumnRef) -> Typed:
    """Return the column with the coercibility of the expression, which decides the collation of a comparison."""
    if coercibility(bound) == EXPLICIT:
        return Op(column.type, True, "COLLATE", (column,), Collated(column.type.collation))
    if column.type.kind not in STRINGS or coercibility(bound, lenient=True) < LITERAL:
        return column
    return replace(column, coercible=True, implicit=coercibility(bound) < LITERAL)


def _is_expression_of(binder: Binder, node: ast.Expr, source: ScopeSource, column: ColumnRef) -> bool:
    assert column.column is not None
    query = binder.context.parse_view(f"SELECT {column.column.generated}")
    assert isinstance(query, ast.Select)
    indexed = query.items[0].expr
    if _names(indexed) != _names(node) or any(isinstance(part, _NOT_INDEXED) for part in walk(node)):
        return False
    if _uses_json_type(node) or binder.context.scope.div_precision_increment != _INCREMENT and _divides(node):
        return False
    if "NO_BACKSLASH_ESCAPES" in binder.context.scope.sql_mode and any(isinstance(part, ast.Like) for part in walk(node)):
        return False  # the index was computed with the backslash as LIKE's escape
    text, indexed_text = _text(node), _text(indexed)
    if _LITERAL.sub("?", text) != _LITERAL.sub("?", indexed_text):
        return False
    for part in walk(node):
        if isinstance(part, ast.Literal):
            binder.pin(part)  # also if it differs: the plan for the indexed literal must be another one
    for name in (part for part in walk(node) if isinstance(part, ast.Name)):
        found = binder.scope.lookup_local(name.parts)
        # A TIMESTAMP was indexed as the time zone of its definition shows it.
        if not isinstance(found, ColumnRef) or found.source != source.alias or found.type.kind is Kind.TIMESTAMP:
            return False
    return text == indexed_text


def _uses_json_type(expr: ast.Expr) -> bool:
    """Tell whether the expression may depend on the JSON type of `->`.  An index stores it as JSON_EXTRACT, which is text."""
    parts = list(walk(expr))
    converted = [part.operand for part in parts if isinstance(part, ast.Cast)]
    converted += [arg for part in parts if isinstance(part, ast.Call) and part.name.startswith("JSON_") for arg in part.args]
    arrows = [part for part in parts if isinstance(part, ast.Call) and part.written == "->"]
    return not set(map(id, arrows)) <= set(map(id, converted))


def _divides(expr: ast.Expr) -> bool:
    return any(isinstance(part, ast.Binary) and part.op == "/" for part in walk(expr))


def _names(expr: ast.Expr) -> list[str]:
    return [name.lower() for name in names_in(expr)]


def _text(expr: ast.Expr) -> str:
    from fauna.parser.deparse import deparse

    return deparse(rename_columns(with_bare_columns(expr), {name.lower(): name.lower() for name in names_in(expr)}))


def _has_same_value(binder: Binder, bound: Typed, source: ScopeSource, column: ColumnRef) -> bool:
    """Tell whether the column can stand for the expression in this session and at this place of the join."""
    given, held = bound.type, column.type
    if extra_scale(bound) or given.scale != held.scale and (given.kind is not Kind.DOUBLE or given.scale < NOT_FIXED):
        return False
    if _has_own_conversions(bound) or (given.is_big_unsigned, given.zerofill) != (held.is_big_unsigned, held.zerofill):
        return False
    if given.kind in CHARS and given.collation != held.collation:
        return False
    if binder.context.scope.collation == "binary":  # then literals and casts are byte strings, unlike those of the index
        return False
    if contains(bound, _depends_on_setting) or contains(bound, _uses_connection_collation):
        return False
    if not _UNINDEXED_MODES.isdisjoint(binder.context.scope.sql_mode) and contains(bound, _is_temporal):
        return False
    if len(binder.scope.sources) == 1:
        return True
    # In the NULLs of an outer join the column is NULL, but an expression such as COALESCE(a, 0) is not.
    columns = [each for _, each in source.columns if isinstance(each, ColumnRef)]
    return any(not each.nullable for each in columns)


def _has_own_conversions(node: Typed) -> bool:
    """Tell whether the value means more than the hidden column, which is a plain text, number or time."""
    return bool(form_of(node)) or node.type.kind is Kind.YEAR or is_temporal_text(node) or has_varying_fraction(node)


def _is_temporal(node: Typed) -> bool:
    """Tell whether a node is a time, or a function that reads one from a text."""
    function = FUNCTIONS.get(node.name) if isinstance(node, Op) else None
    return node.type.kind in TEMPORAL or function is not None and not _MAY_BE_TIMES.isdisjoint(function.args)


def uses_current_date(node: Typed) -> bool:
    """Tell whether a node converts a TIME to a date, which takes the current day."""
    is_conversion = isinstance(node, Op) and node.name in ("CONVERT", "CAST") and node.args[0].type.kind is Kind.TIME
    return is_conversion and node.type.kind in TEMPORAL and node.type.kind is not Kind.TIME


def _depends_on_setting(node: Typed) -> bool:
    """Tell whether a function is called with a non-default session setting.  An index is computed with the defaults."""
    return isinstance(node, Op) and isinstance(node.operation, CallbackFunction) and node.operation.name in _OF_SETTINGS


def _uses_connection_collation(node: Typed) -> bool:
    """Tell whether an operation examines texts that come from no text column, as `CONCAT('v', id) = 'V1'` does."""
    if not isinstance(node, Op) or node.type.kind in CHARS or node.name == "CONVERT":
        return False
    texts = [arg for arg in node.args if arg.type.kind in CHARS]
    return bool(texts) and not any(map(_has_column_collation, texts))


def _has_column_collation(node: Typed) -> bool:
    """Tell whether a text column's collation reaches the result.  CAST replaces it with the connection's."""
    if isinstance(node, Op):
        return node.name != "CAST" and any(map(_has_column_collation, node.args))
    return isinstance(node, ColumnRef) and bool(node.type.collation)
