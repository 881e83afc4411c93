"""Function arguments: conversion to the required form, and the information that type rules use."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from typing import Any

from fauna.errors import error
from fauna.ir.expressions import Const, Op, SessionValue, Typed, runtime_scale
from fauna.ir.operations import CallbackFunction
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import (
    DATE_SUMS,
    exact_number,
    mapped,
    retyped,
    shown,
    to_bits,
    to_bytes,
    to_date,
    to_datetime,
    to_integer,
    to_real,
    to_text,
    to_time,
)
from fauna.sql.bind.expressions.extracted import json_typed
from fauna.sql.bind.expressions.merge import NOT_FIXED, value_type
from fauna.sql.functions.registry import Arg, ArgInfo
from fauna.sql.functions.results import DateText
from fauna.sql.functions.temporal_format import GET_FORMATS
from fauna.sqltypes import BYTES, CHARS, FLOATS, INTEGERS, Kind, from_unsigned, scaled_of, varchar


def info_of(node: Typed, syntax: ast.Expr | None = None, binder: Binder | None = None, *, keeps_type: bool = False) -> ArgInfo:
    """Describe an argument for a type rule.  keeps_type: the function returns the argument unchanged."""

    def constant() -> Any:
        if isinstance(node, Const):
            return plain_value(node)
        if syntax is not None and binder is not None and isinstance(syntax, (ast.Literal, ast.Unary)):
            value = binder.constant(syntax)
            return Decimal(str(value)) if isinstance(syntax, ast.Literal) and syntax.kind is ast.LiteralKind.DECIMAL else value
        if binder is not None and isinstance(syntax, ast.UserVariable) and isinstance(node, SessionValue):
            evaluate = binder.context.evaluate  # a plan that reads a user variable is not reused
            return evaluate(syntax) if evaluate is not None and node.type.kind in CHARS else None
        if binder is not None and isinstance(syntax, ast.Call) and syntax.name == "GET_FORMAT":
            kind, region = syntax.args
            return GET_FORMATS.get((kind.name, str(binder.constant(region)).upper())) if isinstance(kind, ast.UnitArg) else None
        return None

    if (fraction := _fraction(node, syntax, binder)) is not None:
        return DateText(node.type, node.nullable, constant, fraction)
    return ArgInfo(node.type if keeps_type else value_type(node), node.nullable, constant)


def is_date_sum(node: Typed) -> bool:
    """Tell whether `node` adds an INTERVAL to a text.  The result is a text too, but date functions take it as a date."""
    return isinstance(node, Op) and node.name in DATE_SUMS and node.type.kind is Kind.CHAR


def _fraction(node: Typed, syntax: ast.Expr | None, binder: Binder | None) -> int | None:
    """Return the most digits of a second in a text that a date function makes; None if that is not known."""
    if is_date_sum(node):
        return node.type.scale
    if isinstance(node, Op) and node.name == "DATE_FORMAT" and isinstance(syntax, ast.Call) and binder is not None:
        pattern = binder.constant(syntax.args[1]) if syntax.name == node.name else None
        return 0 if isinstance(pattern, str) and "%f" not in pattern and "." not in pattern else None
    return None


def must_not_be_rows(binder: Binder, operation: str, operands: Sequence[ast.Expr]) -> None:
    """Raise error 4078 if an operand of an operation over values of one type is a row."""
    if any(isinstance(node, ast.RowExpr) for node in operands):
        names = ["row" if isinstance(node, ast.RowExpr) else binder.scalar(node).type.kind.name.lower() for node in operands]
        other = max(names.index("row"), 1)
        raise error("ILLEGAL_PARAMETER_DATA_TYPES", names[0], names[other], operation)


def plain_value(node: Const) -> Any:
    """Return a constant as the Python value that a function sees."""
    value, kind = node.value, node.type.kind
    if value is None:
        return None
    if kind is Kind.DECIMAL:
        return Decimal(scaled_of(value)).scaleb(-node.type.scale)  # type: ignore[arg-type]
    if node.type.is_big_unsigned:
        return from_unsigned(value)  # type: ignore[arg-type]
    return value


def argument(context: BindContext, node: Typed, form: Arg, collation: str, bytes_too: bool) -> Typed:
    """Convert `node` to the form that a library function requires."""
    kind = node.type.kind
    if kind is Kind.NULL or form is Arg.KEYWORD:
        return node
    if form is Arg.STRING:
        text = to_text(node, collation if collation != "binary" else context.scope.collation)
        if text.type.kind in BYTES and not bytes_too:
            return mapped(text, varchar(text.type.length), _latin1, "TEXT", CallbackFunction("b2t"))
        return text
    if form is Arg.BYTES:
        return to_bytes(node)
    if form is Arg.INTEGER:
        return to_integer(node)
    if form is Arg.BITS:
        return to_bits(node)
    if form is Arg.REAL:
        return to_real(node)
    if form is Arg.DECIMAL:
        return _decimal_argument(exact_number(node))
    if form is Arg.DATETIME:
        return to_datetime(node)
    if form is Arg.DATE:
        return to_date(node)
    if form is Arg.TIME:
        return to_time(node)
    if form is Arg.JSON:
        return to_text(node, "utf8mb4_bin")
    return _any_argument(context, node, collation, form)


def json_operand(node: Typed) -> Typed:
    """Return a value that goes into a JSON document, with the digits that it is displayed with."""
    sql_type = node.type
    if sql_type.kind is Kind.FLOAT or sql_type.kind is Kind.DOUBLE and sql_type.scale < NOT_FIXED:
        return json_typed(to_text(retyped(node, sql_type.with_(zerofill=False)), "utf8mb4_bin"))
    return to_text(node, "utf8mb4_bin") if sql_type.kind is Kind.TIME else shown(node)


def _latin1(value: Any) -> Any:
    return value.decode("latin-1") if isinstance(value, bytes) else value


def _any_argument(context: BindContext, node: Typed, collation: str, form: Arg) -> Typed:
    kind = node.type.kind
    if kind in (Kind.ENUM, Kind.SET):
        return to_text(node, collation)
    if kind is Kind.DECIMAL:
        return _decimal_argument(node)
    return node


def _decimal_argument(node: Typed) -> Typed:
    """Pass a DECIMAL as a marked text that the wrapper turns into decimal.Decimal."""
    if node.type.kind in FLOATS:
        return node
    if node.type.kind in INTEGERS or node.type.kind in (Kind.BIT, Kind.YEAR):
        return node
    scale = runtime_scale(node)
    return Op(node.type, node.nullable, "DECIMAL", (node,), CallbackFunction("d_arg", (scale,)))
