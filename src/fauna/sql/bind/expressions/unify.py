"""Type unification of several values, such as the results of CASE or the members of a column."""

from __future__ import annotations

from fauna.catalog.charsets import charset_of
from fauna.ir.expressions import Op, Typed, extra_scale, runtime_scale
from fauna.nodes import replace
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import (
    coercible_as_text,
    converted,
    rescaled,
    retyped,
    shown,
    to_bytes,
    to_text,
    without_hex,
)
from fauna.sql.bind.expressions.declared import as_declared, common_word, compared_word
from fauna.sql.bind.expressions.forms import form_of
from fauna.sql.bind.expressions.merge import aggregate_collation, merge_types, value_type
from fauna.sql.functions.results import width
from fauna.sql.runtime.declared import DECLARED
from fauna.sqltypes import (
    BYTES,
    BYTES_MAX,
    CHARS,
    DECIMAL_SCALE_MAX,
    FLOATS,
    INTEGERS,
    STRINGS,
    TEXTS,
    Kind,
    SqlType,
    decimal_type,
)

_LARGER_TEXT = {Kind.TINYTEXT: Kind.TEXT, Kind.TEXT: Kind.MEDIUMTEXT, Kind.MEDIUMTEXT: Kind.LONGTEXT}


def unified(context: BindContext, values: list[Typed], operation: str) -> tuple[list[Typed], SqlType]:
    """Convert `values` to their common type."""
    word = common_word(values, [form_of(v) for v in values], operation)
    if word:
        return [as_declared(v, word) for v in values], DECLARED[word.upper()]
    if not any(v.type.kind in FLOATS for v in values):
        values = [shown(v) for v in values]
    values = coercible_as_text(values)
    collation = aggregate_collation(values, operation, context.scope.collation)
    target = without_hex(merge_types([value_type(v) for v in values], collation)).with_(zerofill=False)
    if (
        target.kind in STRINGS
        and target.kind in (Kind.ENUM, Kind.SET)
        and any(v.type != target and v.type.kind is not Kind.NULL for v in values)
    ):
        target = SqlType(Kind.VARCHAR, target.length, collation=collation)
    if target.kind in (Kind.ENUM, Kind.SET) and operation != "UNION":
        target = SqlType(Kind.VARCHAR, width(target), collation=collation)
    return [unify(v, target) for v in values], target


def chosen_type(sql_type: SqlType) -> SqlType:
    """Return the type of an expression that chooses a value of `sql_type`: no CHAR or ZEROFILL, and a wide enough TEXT."""
    if sql_type.kind is Kind.CHAR:
        return sql_type.with_(kind=Kind.VARCHAR, scale=0)
    if sql_type.zerofill and sql_type.kind is not Kind.YEAR:
        return sql_type.with_(zerofill=False)
    larger = _LARGER_TEXT.get(sql_type.kind)
    if larger is None or sql_type.length != BYTES_MAX[sql_type.kind] or charset_of(sql_type.collation).maxlen == 1:
        return sql_type
    return sql_type.with_(kind=larger)


def unified_unrounded(context: BindContext, values: list[Typed], operation: str) -> tuple[list[Typed], SqlType, int]:
    """Convert like `unified`, but keep a quotient's hidden digits; the third result is their number in the common type."""
    rounded, target = unified(context, values, operation)
    if target.kind in CHARS and not compared_word(values):
        target = chosen_type(target)
        rounded = [v if v.type.kind is Kind.NULL else retyped(v, target) for v in rounded]
    if target.kind is not Kind.DECIMAL or not any(map(extra_scale, values)):
        return rounded, target, 0
    scale = min(max(map(runtime_scale, values)), DECIMAL_SCALE_MAX)
    wide = any(v.type.wide or v.type.is_big_unsigned for v in values) or context.again.wide
    carrier = decimal_type(target.length - target.scale + scale, scale, wide=wide)
    exact = [v if v.type.kind is Kind.NULL else rescaled(v, scale, carrier) for v in values]
    return exact, target.with_(wide=wide), scale - target.scale


def with_branch_scales(choice: Op, branches: list[Typed]) -> Op:
    """Record the scales of the values that a choice has unified.  They are its last arguments."""
    if choice.type.kind is not Kind.DECIMAL or choice.extra_scale:
        return choice
    scales = tuple([choice.type.scale if each.type.kind is Kind.NULL else runtime_scale(each) for each in branches])
    return replace(choice, branch_scales=scales) if min(scales) < choice.type.scale else choice


def as_chosen_text(node: Typed, collation: str) -> Typed:
    """Return a choice between exact numbers as a text column stores it: each branch has its own decimal places."""
    if not (isinstance(node, Op) and node.branch_scales and node.type.kind is Kind.DECIMAL):
        return node
    first, text_type = len(node.args) - len(node.branch_scales), to_text(node, collation).type
    texts = [
        each if each.type.kind is Kind.NULL else retyped(to_text(rescaled(each, scale, node.type), collation), text_type)
        for each, scale in zip(node.args[first:], node.branch_scales, strict=True)
    ]
    return replace(node, type=text_type, args=(*node.args[:first], *texts), branch_scales=())


def unify(value: Typed, target: SqlType) -> Typed:
    """Convert `value` to the stored form of `target`."""
    source = value.type
    if source.kind is Kind.NULL or source == target:
        return value
    if source.kind in INTEGERS and target.kind in INTEGERS and source.is_big_unsigned == target.is_big_unsigned:
        return retyped(value, target)
    if source.kind in CHARS and target.kind in CHARS:
        return retyped(value, target)
    if source.kind in BYTES and target.kind in BYTES:
        return retyped(value, target)
    if source.kind in FLOATS and target.kind in FLOATS:
        return retyped(value, target)
    if (
        source.kind in (Kind.DATETIME, Kind.TIMESTAMP)
        and target.kind in (Kind.DATETIME, Kind.TIMESTAMP)
        and source.scale == target.scale
    ):
        return retyped(value, target)
    if target.kind in (Kind.VARCHAR, Kind.CHAR) or target.kind in TEXTS or target.kind is Kind.JSON:
        return retyped(to_text(value, target.collation), target)
    if target.kind in BYTES:
        return retyped(to_bytes(value), target)
    return converted(value, target)
