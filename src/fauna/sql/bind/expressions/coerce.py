"""Type coercion: conversion of an operand to the form that an operator needs.

Constants (slots, literals, session values) are converted in Python before the engine sees them, so that an index on the other
operand stays usable.  Everything else is converted by the engine where that is exact, and otherwise by the rules of
`sql.convert`.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from fauna.catalog.charsets import charset_of, string_codec
from fauna.errors import SqlError, error
from fauna.ir.expressions import (
    AggregateOp,
    ColumnRef,
    Const,
    Convert,
    Op,
    QueryOp,
    RawText,
    SessionValue,
    Slot,
    Typed,
    WindowOp,
    extra_scale,
    runtime_scale,
)
from fauna.ir.operations import (
    SAME,
    Arithmetic,
    Average,
    CallbackFunction,
    Cast,
    Converted,
    Count,
    Followed,
    FullTextRelevance,
    NotZero,
    Operation,
    Real,
    Rescaled,
    RescaledUnsigned,
    Sum,
)
from fauna.nodes import replace
from fauna.parser.raw_text import raw
from fauna.plan.context import DateModes, SessionCalls, StatementContext, current, using
from fauna.sql.bind.expressions.extracted import has_json_number, is_json_typed, read_as_number, unquoted
from fauna.sql.bind.expressions.forms import declared_word
from fauna.sql.bind.expressions.long_decimals import with_all_decimals
from fauna.sql.bind.expressions.merge import LITERAL, coercibility, display_length, precision_of, value_type
from fauna.sql.bind.expressions.varying_fraction import has_varying_fraction, without_zero_fraction
from fauna.sql.convert import Mode, conversion, spec
from fauna.sql.convert.operand import read_text, text_bound
from fauna.sql.runtime.narrow import NarrowOverflow, narrow
from fauna.sqltypes import (
    BIGINT_TYPE,
    BOOL_TYPE,
    BYTES,
    CHARS,
    DATE_TYPE,
    DATETIMES,
    DECIMAL_DIGITS_MAX,
    DECIMAL_SCALE_MAX,
    DEFAULT_COLLATION,
    DOUBLE_TYPE,
    FLOATS,
    INTEGERS,
    NARROW_DIGITS,
    NUMERIC,
    STRINGS,
    TEMPORAL,
    UBIGINT_TYPE,
    Kind,
    SqlType,
    Stored,
    datetime_type,
    decimal_type,
    from_unsigned,
    scaled_of,
    time_type,
    to_unsigned,
    to_wide,
)

Constant = (Slot, Const, SessionValue)
_DOUBLE_DIGITS: Final = 15  # a double holds every integer of this many digits


def retyped(node: Typed, sql_type: SqlType) -> Typed:
    """Return the same value under another type with the same stored form."""
    return node if node.type == sql_type else replace(node, type=sql_type)


def mapped(node: Typed, sql_type: SqlType, convert: Convert, name: str, operation: Operation, *, extra: int = 0) -> Typed:
    """Apply a conversion to `node`: in Python if its value is known at the start, otherwise in the engine."""
    if isinstance(node, Slot):
        # A conversion that exists only in Python runs once, whether or not a row needs the value.
        conditional = node.conditional and operation is not SAME
        return replace(node, type=sql_type, convert=(*node.convert, convert), conditional=conditional)
    if isinstance(node, SessionValue):
        return replace(node, type=sql_type, convert=(*node.convert, convert))
    if isinstance(node, Const):
        # An overflow of 64 bits recurs at run time, and the statement is then bound again with wide decimals.
        with contextlib.suppress(NarrowOverflow):
            if operation is SAME:  # the conversion exists only in Python
                if not current().muted:
                    with contextlib.suppress(SqlError, _TimeMatters):
                        return Const(sql_type, node.nullable, _converted_now(node.value, convert))
                    return SessionValue(sql_type, node.nullable, "null", (partial(_given, node.value), convert))
                with using(replace(current(), strict=False)):
                    return Const(sql_type, node.nullable, None if node.value is None else convert(node.value))
            with contextlib.suppress(SqlError, _TimeMatters):
                return Const(sql_type, node.nullable, _converted_now(node.value, convert))
    return Op(sql_type, node.nullable, name, (node,), operation, extra)


def _given(value: Stored, nothing: Stored) -> Stored:
    """Return a constant as if it were a session value, so that its conversion warns on each run."""
    return value


class _TimeMatters(Exception):
    """The signal that a conversion's result or warnings depend on the statement's run."""


def _time_matters() -> str:
    raise _TimeMatters


def _converted_now(value: Stored, convert: Convert) -> Stored:
    """Convert a constant now if it gives no warning under any sql_mode at any time; otherwise leave it to run time."""
    if value is None:
        return None
    strictest = StatementContext(storing=True, dates=DateModes(True, True), session=SessionCalls(_time_matters))
    with using(strictest):
        value = convert(value)
    if strictest.warnings_count:
        raise _TimeMatters
    return value


def converted(node: Typed, target: SqlType, mode: Mode = Mode.IMPLICIT) -> Typed:
    """Convert `node` to `target` by MySQL's rules; return the node itself if nothing changes."""
    if mode is not Mode.STORE and (target.kind in NUMERIC or target.kind in TEMPORAL) and (word := declared_word(node)):
        raise error("ILLEGAL_PARAMETER_DATA_TYPE", word, f"conversion to {target.kind.name.lower()}")
    if target.kind in STRINGS and has_varying_fraction(node):
        node = without_zero_fraction(node, SqlType(Kind.VARCHAR, display_length(node.type), collation="utf8mb4_bin"))
    if is_hex(node) and target.kind in NUMERIC:
        node = hex_number(node)
    elif target.kind in NUMERIC and has_json_number(node):
        node = read_as_number(node, target, mode)
    elif target.kind in TEMPORAL and is_json_typed(node):
        node = unquoted(node)
    elif target.kind in DATETIMES and node.type.kind is Kind.YEAR and mode is not Mode.STORE:
        node = mapped(node, BIGINT_TYPE, _year_as_date_number, "YEAR", Rescaled(0, 4, "FITTING"))
    elif is_temporal_text(node) and target.kind in NUMERIC:
        node = Op(node.type, node.nullable, "DIGITS", (node,), CallbackFunction("temporal_digits"))
    elif target.kind in FLOATS and mode is not Mode.STORE and (mean := _real_average(node)) is not None:
        node = mean
    elif target.kind in FLOATS:
        node = with_all_decimals(node)
    source = node.type
    if source.kind is Kind.NULL:
        return Const(target, True, None) if isinstance(node, Const) else retyped(node, target)
    if source.kind is Kind.DECIMAL and extra_scale(node):
        node = shown(node) if target.kind in STRINGS else unrounded(node)
        source = node.type
    if source == target:
        return node
    if source.kind is Kind.DECIMAL and target.kind is Kind.DECIMAL and mode is Mode.IMPLICIT:
        return rescaled(node, target.scale, target)
    native = _native(source, target, mode)
    function = conversion(source, target, mode)
    if function is None:
        if source.kind in TEMPORAL and target.kind in STRINGS and isinstance(node, (ColumnRef, AggregateOp, WindowOp)):
            return Op(target, node.nullable, "TEXT", (node,), SAME)  # it has neither the index order nor the collation of text
        return retyped(node, target)
    operation = native or Converted(spec(source, target, mode))
    return mapped(node, target, _null_safe(function), "CONVERT", operation)


def _year_as_date_number(year: Stored) -> Stored:
    """Return the number that means YYYY-00-00."""
    return year * 10_000 if isinstance(year, int) else None


DATE_SUMS: Final = frozenset({"DATE_ADD", "DATE_SUB", "ADDDATE", "SUBDATE", "TIMESTAMPADD"})
_TIME_ARITHMETIC: Final = frozenset({"ADDTIME", "SUBTIME"})


def is_temporal_text(node: Typed) -> bool:
    """Return whether `node` is date arithmetic on a text: it has a text type, but converts to a number as a date or time does."""
    return node.type.kind is Kind.CHAR and isinstance(node, Op) and node.name in DATE_SUMS | _TIME_ARITHMETIC


def _null_safe(function: Callable[[Stored], Stored]) -> Convert:
    return lambda value: None if value is None else function(value)


def _native(source: SqlType, target: SqlType, mode: Mode) -> Operation | None:
    """Return the engine's own conversion if it matches MySQL's exactly, otherwise None."""
    ints = INTEGERS | {Kind.YEAR}
    if source.kind in ints and not source.is_big_unsigned:
        if target.kind is Kind.DOUBLE and mode is Mode.IMPLICIT:
            return Cast("REAL")
        if target.kind is Kind.VARCHAR and mode is Mode.IMPLICIT and source.kind is not Kind.YEAR and not source.zerofill:
            return Cast("TEXT")
        digits = precision_of(source.with_(length=0) if mode is Mode.CAST else source) + target.scale
        if target.kind is Kind.DECIMAL and not target.wide and digits <= (target.length if mode is Mode.CAST else NARROW_DIGITS):
            return Rescaled(0, target.scale, "FITTING") if target.scale else SAME
    if source.kind is Kind.DECIMAL and not source.wide and target.kind is Kind.DOUBLE and mode is Mode.IMPLICIT:
        return Real(source.scale, is_long=source.length > _DOUBLE_DIGITS)
    if mode is Mode.IMPLICIT and target.kind is Kind.DATETIME:
        if source.kind is Kind.DATE:
            return Followed(" 00:00:00" + ("." + "0" * target.scale if target.scale else ""))
        if source.kind in (Kind.DATETIME, Kind.TIMESTAMP) and target.scale >= source.scale:
            if target.scale == source.scale:
                return SAME
            dot = "" if source.scale else "."
            return Followed(dot + "0" * (target.scale - source.scale))
    if mode is Mode.IMPLICIT and target.kind is Kind.VARCHAR and source.kind in DATETIMES:
        return SAME
    return None


SHOWN: Final = "SHOWN"


def shown(node: Typed) -> Typed:
    """Round a DECIMAL to its declared scale, as a client or a text conversion sees it."""
    extra = extra_scale(node)
    if not extra:
        return node
    result = rescaled(node, node.type.scale, node.type)
    return replace(result, name=SHOWN) if isinstance(result, Op) else result


def unrounded(node: Typed) -> Typed:
    """Return a DECIMAL with all the digits that a division has computed, as a variable or a column receives it."""
    if not extra_scale(node):
        return node
    scale = min(runtime_scale(node), DECIMAL_SCALE_MAX)
    length = min(node.type.length - node.type.scale + scale, 65)
    return rescaled(node, scale, decimal_type(length, scale, wide=node.type.wide))


def rescaled(node: Typed, scale: int, target: SqlType) -> Typed:
    """Convert an integer or DECIMAL to a DECIMAL with `scale` digits, rounded half away from zero."""
    source = node.type
    at = runtime_scale(node)
    wide = target.wide or source.wide
    result = target.with_(scale=scale, wide=wide)
    big = source.is_big_unsigned
    if at == scale and source.wide == wide and not big:
        return Op(result, node.nullable, "SCALE", (node,), SAME) if extra_scale(node) else retyped(node, result)
    if wide or big:
        result = result.with_(wide=True)
        operation: Operation = Rescaled(at, scale, "WIDE")
        if big:  # its 8-byte form is not a DECIMAL's
            operation = RescaledUnsigned(at, scale, spec(source, decimal_type(20, 0, wide=True), Mode.IMPLICIT))
        return mapped(node, result, _wide_rescale(at, scale, big), "SCALE", operation)
    if at < scale:
        fits = precision_of(source) + scale - at <= NARROW_DIGITS
        operation = Rescaled(at, scale, "FITTING" if fits else "NARROW")
        return mapped(node, result, _narrow_up(10 ** (scale - at)), "SCALE", operation)
    return mapped(node, result, _narrow_down(at - scale), "SCALE", Rescaled(at, scale, "NARROW"))


def _narrow_up(factor: int) -> Convert:
    return lambda value: None if value is None else narrow(int(value) * factor)


def round_scaled(value: int, digits: int) -> int:
    """Drop the last `digits` decimal digits of `value`, rounding half away from zero."""
    factor = int(10**digits)
    quotient, rest = divmod(abs(value), factor)
    if 2 * rest >= factor:
        quotient += 1
    return quotient if value >= 0 else -quotient


def _narrow_down(digits: int) -> Convert:
    return lambda value: None if value is None else round_scaled(value, digits)  # type: ignore[arg-type]


def _wide_rescale(at: int, scale: int, unsigned: bool) -> Convert:
    def convert(value: Stored) -> Stored:
        if value is None:
            return None
        number = from_unsigned(value) if unsigned else scaled_of(value)  # type: ignore[arg-type]
        return to_wide(number * 10 ** (scale - at) if scale >= at else round_scaled(number, at - scale))

    return convert


# ── classes of operand ───────────────────────────────────────────────────────────────────────────────────────────


def to_real(node: Typed) -> Typed:
    if node.type.kind in FLOATS:
        return node
    if (mean := _real_average(node)) is not None:
        return mean
    if node.type.kind is Kind.DECIMAL and extra_scale(node) and not node.type.wide:
        return Op(DOUBLE_TYPE, node.nullable, "REAL", (node,), Real(runtime_scale(node), is_long=True))
    if is_temporal_text(node) and isinstance(node, Op) and node.name in DATE_SUMS:
        return converted(node, DOUBLE_TYPE.with_(scale=node.type.scale))
    return converted(node, DOUBLE_TYPE)


def _real_average(node: Typed) -> Typed | None:
    """Return an AVG of exact numbers as the quotient of two DOUBLEs, which has all digits.  None: another node."""
    call = node.function if isinstance(node, WindowOp) else node
    if not isinstance(call, AggregateOp) or not isinstance(average := call.operation, Average) or average.quotient is None:
        return None
    summed = decimal_type(DECIMAL_DIGITS_MAX, average.quotient.dividend, wide=average.numbers == "WIDE")
    total = AggregateOp(summed, True, "SUM", call.args[:1], Sum(average.numbers, average.distinct), average.distinct)
    counted = call.args[:1] if isinstance(node, WindowOp) else call.args[-1:]
    count = AggregateOp(BIGINT_TYPE, False, "COUNT", counted, Count(average.distinct, ("",) * average.distinct), average.distinct)
    parts = [
        replace(node, type=each.type, function=each, extra_scale=0) if isinstance(node, WindowOp) else each
        for each in (total, count)
    ]
    return Op(DOUBLE_TYPE, True, "/", tuple(map(to_real, parts)), Arithmetic("/", "REAL"))


def to_integer(node: Typed) -> Typed:
    """Convert to an int64, or to the 8-byte form for large unsigned values."""
    kind = node.type.kind
    if is_hex(node):
        return hex_number(node)
    if kind in INTEGERS or kind in (Kind.YEAR, Kind.BIT):
        return node
    if kind is Kind.DECIMAL and not node.type.wide:
        return retyped(rescaled(node, 0, decimal_type(18, 0)), BIGINT_TYPE)
    return converted(node, UBIGINT_TYPE if node.type.unsigned else BIGINT_TYPE)


def to_bits(node: Typed) -> Typed:
    """Convert like `to_integer`, for bit operations: numbers up to 2^64 keep their value."""
    kind = node.type.kind
    if is_hex(node) or kind in INTEGERS or kind in (Kind.YEAR, Kind.BIT, Kind.NULL):
        return to_integer(node)
    if kind is Kind.DECIMAL and not node.type.wide:
        return to_integer(node)
    return converted(node, UBIGINT_TYPE, Mode.BITS)


def _is_full_set(sql_type: SqlType) -> bool:
    """Tell whether a SET has a 64th member, with which a value has the stored form of a large unsigned integer."""
    return sql_type.kind is Kind.SET and len(sql_type.members) == 64


def exact_number(node: Typed) -> Typed:
    """Convert to an integer or DECIMAL: strings and floats by MySQL's rules, temporal values to their digits."""
    kind = node.type.kind
    if kind in INTEGERS or kind in (Kind.DECIMAL, Kind.YEAR, Kind.BIT):
        return node
    if kind in (Kind.DATE, Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP):
        digits = {Kind.DATE: 8, Kind.TIME: 7}.get(kind, 14)
        if node.type.scale == 0:
            return converted(node, BIGINT_TYPE.with_(length=digits))
        return converted(node, decimal_type(digits + node.type.scale, node.type.scale))
    if _is_full_set(node.type):
        return converted(retyped(node, UBIGINT_TYPE), BIGINT_TYPE, Mode.CAST)  # MariaDB reads the last member as the sign
    if kind in (Kind.ENUM, Kind.SET):
        return retyped(node, BIGINT_TYPE.with_(length=max(display_length(node.type), 1)))
    if is_hex(node):
        return hex_number(node)
    return to_real(node)


def is_hex(node: Typed) -> bool:
    """Return whether `node` is 0x31 or b'110001', a byte string that counts as a number among numbers."""
    return is_hex_type(node.type) and isinstance(node, Constant)


def is_hex_type(sql_type: SqlType) -> bool:
    """Return whether this is the type of a literal such as 0x31."""
    return sql_type.kind is Kind.VARBINARY and sql_type.unsigned


def holds_numbers(sql_type: SqlType) -> bool:
    """Return whether a column or variable of this type stores 0x31 as a number; BIT takes the bytes unchanged."""
    return sql_type.kind in NUMERIC and sql_type.kind is not Kind.BIT


def without_hex(sql_type: SqlType) -> SqlType:
    """Return the type of a value that is passed on: a literal such as 0x31 becomes a plain byte string."""
    return sql_type.with_(unsigned=False) if is_hex_type(sql_type) else sql_type


def is_never_negative(node: Typed) -> bool:
    """Return whether an integer is unsigned, or a literal without a minus sign."""
    if isinstance(node, Const):
        return isinstance(node.value, int) and node.value >= 0 or node.type.unsigned
    return node.type.unsigned or node.type.kind is Kind.YEAR or isinstance(node, Slot) and node.literal and not node.convert


def hex_number(node: Typed) -> Typed:
    digits = len(str(256 ** min(node.type.length, 8) - 1))
    return mapped(node, UBIGINT_TYPE.with_(length=digits), _bytes_number, "HEX", SAME)


HEX_NUMBER: Final = decimal_type(65, 0, wide=True)


def hex_to_store(node: Typed) -> Typed:
    """Convert 0x31 or b'110001' for a numeric column, keeping all digits so that an overflow is detected."""
    return mapped(node, HEX_NUMBER, all_bytes_number, "HEX", SAME)


def all_bytes_number(value: Stored) -> Stored:
    """Return the number that a hexadecimal literal spells, as a value of `HEX_NUMBER`."""
    return None if value is None else to_wide(min(int.from_bytes(bytes(value), "big"), 10**65 - 1))  # type: ignore[arg-type]


def _bytes_number(value: Stored) -> Stored:
    return None if value is None else to_unsigned(int.from_bytes(bytes(value)[-8:], "big"))  # type: ignore[arg-type]


def numeric_operand(node: Typed) -> Typed:
    """Convert an operand of arithmetic: exact types stay exact, and others, including strings, become doubles."""
    if node.type.kind is Kind.NULL:
        return Const(SqlType(Kind.DOUBLE, 17, 0), True, None)  # the other operand decides the decimals
    sql_type = value_type(node)
    if sql_type.zerofill and sql_type.kind in INTEGERS | {Kind.DECIMAL}:
        sql_type = sql_type.with_(zerofill=False)
    return exact_number(node) if sql_type is node.type else Op(sql_type, node.nullable, "WIDTH", (node,), SAME)


def to_text(node: Typed, collation: str) -> Typed:
    """Convert to a character string; byte strings stay byte strings."""
    kind = node.type.kind
    if kind in CHARS or kind in BYTES:
        return node
    return converted(node, SqlType(Kind.VARCHAR, display_length(value_type(node)), collation=collation))


def members_as_text(node: Typed) -> Typed:
    """Convert an ENUM or SET to text, as functions and subqueries return it.  Other values stay as they are."""
    return to_text(node, node.type.collation or DEFAULT_COLLATION) if node.type.kind in (Kind.ENUM, Kind.SET) else node


def to_bytes(node: Typed) -> Typed:
    """Convert to a byte string; a character string gives the bytes of its own character set."""
    if node.type.kind in BYTES:
        return node
    if node.type.kind is Kind.BIT:
        return converted(node, SqlType(Kind.VARBINARY, node.type.length, collation="binary"))
    text = to_text(node, node.type.collation if node.type.kind in STRINGS else "utf8mb4_bin")
    codec = string_codec(text.type.collation)
    target = SqlType(Kind.VARBINARY, text.type.length * charset_of(text.type.collation).maxlen, collation="binary")
    operation = Cast("BLOB") if codec == "utf-8" else CallbackFunction("encode_", (codec,))
    return mapped(text, target, lambda value: raw(value, codec) if isinstance(value, str) else value, "BYTES", operation)


def coercible_as_text(nodes: Sequence[Typed]) -> list[Typed]:
    """Read constant byte strings as text in the character set of the non-constant character strings beside them."""
    given = list(nodes)
    if not any(node.type.kind in BYTES for node in given):
        return given
    strengths = [coercibility(node) for node in given]
    strong = [(s, node) for s, node in zip(strengths, given, strict=True) if s < LITERAL and node.type.kind in STRINGS]
    if not strong:
        return given
    least, strongest = min(strong, key=lambda each: each[0])
    if any(strength == least and node.type.kind in BYTES for strength, node in strong):
        return given
    collation = strongest.type.collation
    return [read_as(node, collation) if node.type.kind in BYTES else node for node in given]


def read_as(node: Typed, collation: str) -> Typed:
    """Decode a byte string in the collation's character set."""
    charset = charset_of(collation)
    target = SqlType(Kind.VARCHAR, node.type.length, collation=collation)
    if isinstance(node, RawText) or isinstance(node, Slot) and not node.literal:
        # Invalid bytes equal no text; they are refused only if they were written as bytes.
        return mapped(node, target, partial(_text_or_bytes, codec=charset.codec), "CONVERT", SAME)
    if isinstance(node, Constant):
        return mapped(node, target, partial(read_text, charset=charset), "CONVERT", SAME)
    # A function result is not refused either: REPLACE(name, CHAR(160), ' ') looks for that byte.
    return Op(target, node.nullable, MAYBE_TEXT, (node,), CallbackFunction("read_", (charset.codec,)))


MAYBE_TEXT = "MAYBE TEXT"  # an Op whose value is text, or bytes that are not valid text


def may_be_bytes(node: Typed) -> bool:
    """Return whether the value may be invalid bytes although it has a text type."""
    return isinstance(node, Op) and node.name == MAYBE_TEXT or _has_unread_bytes(node)


def ordered_as_text(node: Typed) -> Typed:
    """Prepare an operand of <, > or BETWEEN that may be invalid bytes, which the engine would sort after all text."""
    if node.type.kind in CHARS and _has_invalid_part(node):
        codec = string_codec(node.type.collation)
        return mapped(node, node.type, partial(text_bound, codec=codec), "BOUND", CallbackFunction("text_bound_", (codec,)))
    return node


def _has_invalid_part(node: Typed) -> bool:
    return may_be_bytes(node) or isinstance(node, Op) and node.type.kind in STRINGS and any(map(_has_invalid_part, node.args))


def _has_unread_bytes(node: Typed) -> bool:
    """Return whether the text comes from a parameter that may hold invalid bytes."""
    if isinstance(node, Const):
        return node.type.kind in CHARS and isinstance(node.value, bytes)
    if isinstance(node, Slot):
        return any(isinstance(each, partial) and each.func is _text_or_bytes for each in node.convert)
    return isinstance(node, Op) and node.type.kind in STRINGS and any(_has_unread_bytes(arg) for arg in node.args)


def _text_or_bytes(value: Stored, codec: str) -> Stored:
    try:
        return value.decode(codec) if isinstance(value, bytes) else value
    except UnicodeDecodeError:
        return value


def is_utf8(sql_type: SqlType) -> bool:
    """Return whether a character string is encoded as SQLite stores it, in UTF-8."""
    return string_codec(sql_type.collation) == "utf-8"


def to_datetime(node: Typed, scale: int | None = None) -> Typed:
    kind = node.type.kind
    if kind in (Kind.DATETIME, Kind.TIMESTAMP) and (scale is None or scale == node.type.scale):
        return retyped(node, datetime_type(node.type.scale))
    if scale is None:
        scale = 6 if kind in STRINGS or kind in FLOATS else node.type.scale if kind in TEMPORAL or kind is Kind.DECIMAL else 0
        scale = min(scale, 6)
    return converted(node, datetime_type(scale))


def to_date(node: Typed) -> Typed:
    return node if node.type.kind is Kind.DATE else converted(node, DATE_TYPE)


def to_time(node: Typed, scale: int | None = None) -> Typed:
    if node.type.kind is Kind.TIME:
        return node
    if scale is None:
        scale = 6 if node.type.kind in STRINGS or node.type.kind in FLOATS else min(node.type.scale, 6)
    return converted(node, time_type(scale))


def to_boolean(node: Typed) -> Typed:
    """Convert to a truth value that SQLite's WHERE, AND, OR and NOT treat as MySQL would."""
    if isinstance(node, Op) and isinstance(node.operation, FullTextRelevance) and not node.operation.tests:
        against, rowid, counts, *texts = node.args
        operands = (against, rowid, Const(BOOL_TYPE, True, None), *texts)
        return replace(node, type=BOOL_TYPE, args=operands, operation=replace(node.operation, tests=True, unused_counts=counts))
    if node.type is BOOL_TYPE:
        return node
    if is_hex(node):
        node = hex_number(node)
    if _is_full_set(node.type):
        node = exact_number(node)
    kind = node.type.kind
    if (
        kind in (Kind.TINYINT, Kind.SMALLINT, Kind.MEDIUMINT, Kind.INT, Kind.YEAR, Kind.TIME, Kind.ENUM, Kind.SET, Kind.NULL)
        or kind in FLOATS
    ):
        return node
    if kind is Kind.BIGINT and not node.type.unsigned:
        return node
    if node.type.is_big_unsigned:
        return Op(BIGINT_TYPE, node.nullable, "TRUTH", (node,), NotZero())
    if kind is Kind.BIT:
        return node
    if kind is Kind.DECIMAL:
        if not node.type.wide:
            return node
        return Op(BIGINT_TYPE, node.nullable, "TRUTH", (node,), NotZero(wide=True))
    if kind in DATETIMES:
        return to_boolean(exact_number(node))
    if kind in STRINGS and _is_assignment(node):  # MariaDB reads the variable's number without a warning
        return Op(BIGINT_TYPE, node.nullable, "TRUTH", (node,), CallbackFunction("uv_true"))
    return to_real(node)


def _is_assignment(node: Typed) -> bool:
    """Tell whether the expression is `@name := value`, or a subquery that selects one."""
    if isinstance(node, QueryOp) and node.name == "SUBQUERY":
        return _is_assignment(node.query.outputs[0].expr)
    return isinstance(node, Op) and node.name == ":="


def wide_of(node: Typed) -> Typed:
    """Convert a DECIMAL to its 28-byte form, with the same scale."""
    if node.type.kind is Kind.DECIMAL and node.type.wide:
        return node
    scale = runtime_scale(node)
    target = decimal_type(65, min(scale, 38), wide=True)
    return rescaled(node, scale, target)
