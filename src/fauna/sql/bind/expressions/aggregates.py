"""COUNT, SUM, AVG, MIN, MAX and the aggregates of the library."""

from __future__ import annotations

from fauna.catalog.charsets import charset_of
from fauna.errors import error, unsupported
from fauna.ir.expressions import AggregateOp, OrderKey, Typed, extra_scale, runtime_scale
from fauna.ir.operations import SAME, Average, Count, Extreme, GroupConcat, LibraryAggregate, Sum
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.arguments import argument, info_of, json_operand
from fauna.sql.bind.expressions.coerce import (
    Constant,
    converted,
    mapped,
    members_as_text,
    numeric_operand,
    shown,
    to_bytes,
    to_integer,
    to_real,
    to_text,
    wide_of,
)
from fauna.sql.bind.expressions.extracted import is_json_typed
from fauna.sql.bind.expressions.fixed_floats import real_type
from fauna.sql.bind.expressions.forms import declared_word
from fauna.sql.bind.expressions.instants import instant_of
from fauna.sql.bind.expressions.json_comparison import distinct_value
from fauna.sql.bind.expressions.merge import NOT_FIXED, aggregate_collation, precision_of
from fauna.sql.bind.expressions.operators import division
from fauna.sql.bind.expressions.ordering import sorted_by
from fauna.sql.bind.expressions.volatile import first_and_later
from fauna.sql.functions import load
from fauna.sql.functions.letters import letters_of
from fauna.sql.functions.registry import AGGREGATES
from fauna.sqltypes import BIGINT_TYPE, BYTES, CHARS, FLOATS, INT64_MAX, UBIGINT_TYPE, Kind, SqlType, Stored, decimal_type

load()
COUNT_TYPE = SqlType(Kind.BIGINT, 21)


def bind_aggregate(binder: Binder, node: ast.AggregateCall, args: list[Typed], order: tuple[OrderKey, ...]) -> Typed:
    """Return the typed form of an aggregate over bound arguments."""
    context, name = binder.context, node.name
    if name == "COUNT":
        return _count(context, node, args)
    if len(args) < 1:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", name)
    if name in ("SUM", "AVG"):
        return _sum(context, node, args[0]) if name == "SUM" else _average(context, node, args[0])
    if name in ("MIN", "MAX"):
        return _extreme(name, args[0])
    if name == "GROUP_CONCAT":
        return _group_concat(binder, node, args, order)
    return _library(context, node, args, order)


def _count(context: BindContext, node: ast.AggregateCall, args: list[Typed]) -> Typed:
    if node.star or not args:
        return AggregateOp(COUNT_TYPE, False, "COUNT", (), Count())
    if not node.distinct:
        if len(args) > 1:
            raise error("PARSE", ",", 1)
        return AggregateOp(COUNT_TYPE, False, "COUNT", (args[0],), Count())
    values = tuple(distinct_value(shown(arg)) for arg in args)
    return AggregateOp(COUNT_TYPE, False, "COUNT", values, Count(True, tuple(map(_collation, values))), True)


def _collation(node: Typed) -> str:
    return node.type.collation if node.type.kind in CHARS else ""


def _sum(context: BindContext, node: ast.AggregateCall, arg: Typed) -> Typed:
    arg = numeric_operand(arg)
    if arg.type.kind in FLOATS:
        real = SqlType(Kind.DOUBLE, 23, arg.type.scale)
        return AggregateOp(real, True, "SUM", (to_real(arg),), Sum("REAL", node.distinct), node.distinct)
    scale = arg.type.scale if arg.type.kind is Kind.DECIMAL else 0
    wide = arg.type.wide or arg.type.is_big_unsigned or context.again.wide
    extra = runtime_scale(arg) - scale
    result = decimal_type(precision_of(arg.type) + 22, scale, wide=wide)
    total = Sum("WIDE" if wide else "NARROW", node.distinct)
    return AggregateOp(result, True, "SUM", (_summand(arg) if wide else arg,), total, node.distinct, (), extra)


def _average(context: BindContext, node: ast.AggregateCall, arg: Typed) -> Typed:
    arg = numeric_operand(arg)
    if arg.type.kind in FLOATS:
        average = Average("REAL", None, node.distinct)
        real = real_type(arg, increment=context.scope.div_precision_increment)
        return AggregateOp(real, True, "AVG", (to_real(arg),), average, node.distinct)
    increment = context.scope.div_precision_increment
    scale = min((arg.type.scale if arg.type.kind is Kind.DECIMAL else 0) + increment, 38)
    total = _sum(context, node, arg)
    count = AggregateOp(COUNT_TYPE, False, "COUNT", (), Count())
    result, extra, quotient = division(context, total, count, scale, min(precision_of(arg.type) + increment, 65))
    wide = total.type.wide
    average = Average("WIDE" if wide else "NARROW", quotient, node.distinct)
    summand = _summand(arg) if wide else arg
    args = (summand,) if node.distinct else first_and_later(context, summand)
    return AggregateOp(result, True, "AVG", args, average, node.distinct, (), extra)


def _summand(arg: Typed) -> Typed:
    """Return the argument in the form that dec_sum takes."""
    return arg if arg.type.is_big_unsigned else wide_of(arg)


def _extreme(name: str, arg: Typed) -> Typed:
    if word := "json" if is_json_typed(arg) else declared_word(arg):
        return AggregateOp(arg.type, True, name, (arg,), LibraryAggregate("DECLARED_EXTREME", (word, int(name != "MIN"))))
    arg = members_as_text(arg)
    return AggregateOp(arg.type, True, name, (arg,), Extreme(name != "MIN", _collation(arg)), extra_scale=extra_scale(arg))


def _library(context: BindContext, node: ast.AggregateCall, args: list[Typed], order: tuple[OrderKey, ...]) -> Typed:
    name = node.name
    entry = AGGREGATES.get(name)
    if entry is None:
        raise error("SP_DOES_NOT_EXIST", "FUNCTION", name)
    if len(args) != len(entry.args):
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", name)
    if name.startswith("JSON_"):
        args = [*args[:-1], json_operand(args[-1])]
    if node.distinct and name != "JSON_ARRAYAGG" and (len(args) > 1 or entry.pass_scale or entry.pass_types):
        raise unsupported(f"{name}(DISTINCT …)")
    forms = [entry.args[min(i, len(entry.args) - 1)] for i in range(len(args))]
    collation = aggregate_collation(args, name, context.scope.collation)
    result = entry.result([info_of(a) for a in args])
    if result.kind is Kind.DOUBLE and result.scale < NOT_FIXED:  # a variance, typed with the default increment
        result = result.with_(scale=min(result.scale - 4 + context.scope.div_precision_increment, NOT_FIXED))
    if result.kind in CHARS and not result.collation:
        result = result.with_(collation=collation if collation != "binary" else context.scope.collation)
    bound = [argument(context, a, form, collation, False) for a, form in zip(args, forms, strict=True)]
    constants: list[str | int] = []
    if entry.pass_scale:
        constants.append(result.scale)
    if entry.pass_types:
        constants.append(letters_of(args))
    if name == "JSON_ARRAYAGG" and (node.distinct or node.limit is not None):
        count, offset = _limit(context, node) or (-1, 0)
        constants += [(_collation(bound[0]) or "binary") if node.distinct else "", offset, count]
        if node.distinct and (instant := instant_of(context, args[0])) is not None:
            bound, constants = [instant], [*constants, context.scope.time_zone, args[0].type.scale]
        if node.distinct and not order:
            order = (OrderKey(args[0], collation=_collation(args[0])),)
        return AggregateOp(result, True, name, tuple(bound), LibraryAggregate(name, tuple(constants)), node.distinct, order)
    operation = LibraryAggregate(entry.name, tuple(constants), node.distinct and len(bound) == 1)
    return AggregateOp(result, True, name, tuple(bound), operation, node.distinct, order)


def _limit(context: BindContext, node: ast.AggregateCall) -> tuple[int, int] | None:
    """Return the count and the offset of the LIMIT inside an aggregate, pinning them."""
    if node.limit is None:
        return None
    values = []
    for part in (node.limit.count, node.limit.offset):
        if part is not None and not (isinstance(part, (ast.Literal, ast.Known)) and isinstance(part.value, int)):
            raise unsupported(f"a LIMIT in {node.name} that is not a number")
        if isinstance(part, ast.Literal) and part.index is not None:
            context.slots.pinned.add(part.index)
        values.append(min(getattr(part, "value", 0), INT64_MAX))
    return values[0], values[1]


def _row_count(node: Typed) -> Typed:
    """Return a number of LIMIT as a BIGINT; error 1210 when it is negative or NULL."""

    def checked(value: Stored) -> Stored:
        if value is None or isinstance(value, int) and value < 0:
            raise error("WRONG_ARGUMENTS", "LIMIT")
        return value if isinstance(value, int) else INT64_MAX

    return mapped(to_integer(node), BIGINT_TYPE, checked, "LIMIT", SAME)


def _group_concat(binder: Binder, node: ast.AggregateCall, args: list[Typed], order: tuple[OrderKey, ...]) -> Typed:
    collation = aggregate_collation(args, "group_concat", binder.context.scope.collation)
    if node.distinct and not order:  # MariaDB finds equal values by sorting them
        order = tuple(sorted_by(OrderKey(a, collation=_collation(a))) for a in args if not isinstance(a, Constant))
    if order:  # and a BIT that is sorted becomes its digits
        args = [converted(a, UBIGINT_TYPE) if a.type.kind is Kind.BIT else a for a in args]
    texts = [to_bytes(a) if a.type.kind is Kind.BIT else to_text(shown(a), collation) for a in args]
    binary = any(t.type.kind in BYTES for t in texts)
    rows: list[Typed] = []
    if node.limit is not None:
        parts = (node.limit.count, node.limit.offset or ast.Literal(ast.LiteralKind.INTEGER, 0))
        rows = [_row_count(binder.scalar(part)) for part in parts]
    written = node.separator if node.separator is not None else ","
    separator: str | bytes = written
    if binary and not written.isascii() and (charset := charset_of(binder.context.scope.collation)).name != "binary":
        separator = written.encode(charset.codec, "replace")
    kind = Kind.BLOB if binary else Kind.TEXT
    # MariaDB reports group_concat_max_len multiplied twice by the bytes of the longest character.
    result = SqlType(kind, 1_048_576 if binary else 4_194_304, collation="binary" if binary else collation)
    instants = [instant for a in args if node.distinct and (instant := instant_of(binder.context, a)) is not None]
    joined = GroupConcat(separator, node.distinct, None if binary else collation, bool(rows), len(instants))
    return AggregateOp(result, True, "GROUP_CONCAT", (*texts, *instants, *rows), joined, node.distinct, order)
