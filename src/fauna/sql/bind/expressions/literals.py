"""Literals and markers: constants of the statement, or slots for arguments of its plan."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable

from fauna.catalog.charsets import charset_of, must_charset, string_codec
from fauna.errors import error
from fauna.ir.expressions import Const, Convert, Op, RawText, Slot, Typed
from fauna.ir.operations import SAME
from fauna.parser import ast
from fauna.parser.raw_text import as_text, is_text, kept, raw
from fauna.plan.context import StatementContext, current, using
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import ListOutOfPlace, SessionScope
from fauna.sql.bind.expressions.forms import column_value
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.expressions.literal_widths import usual_type, widest_type
from fauna.sql.bind.expressions.long_decimals import LongDecimal
from fauna.sql.convert import Mode, conversion
from fauna.sql.convert.operand import read_text
from fauna.sql.runtime.declared import TEXTUAL, word_of_variable
from fauna.sqltypes import (
    BOOL_TYPE,
    DECIMAL_DIGITS_MAX,
    DECIMAL_LARGEST,
    DECIMAL_SCALE_MAX,
    DOUBLE_TYPE,
    INT64_MAX,
    NULL_TYPE,
    STRINGS,
    UBIGINT_TYPE,
    UINT64_MAX,
    Kind,
    SqlType,
    Stored,
    datetime_type,
    decimal_type,
    time_type,
    to_unsigned,
    to_wide,
    varbinary,
)

_BYTE_LITERALS = frozenset({ast.LiteralKind.HEX, ast.LiteralKind.BIT, ast.LiteralKind.BYTES})
_EXACT_LITERALS = frozenset({ast.LiteralKind.INTEGER, ast.LiteralKind.DECIMAL})
_EXTRA_DIGITS = re.compile(r"(?<=\.\d{6})\d+(?=\s*$)")
_WIDE_CODECS = frozenset({"utf-16-be", "utf-16-le", "utf-32-be"})


def literal(binder: Binder, node: ast.Literal) -> Typed:
    kind = node.kind
    k = ast.LiteralKind
    if kind is k.NULL:
        return Const(NULL_TYPE, True, None)
    if kind in (k.TRUE, k.FALSE):
        return Const(BOOL_TYPE, False, 1 if kind is k.TRUE else 0, boolean=True)
    if kind in (k.DATE, k.TIME, k.TIMESTAMP):
        return _temporal_literal(binder, node)
    scope, slots = binder.context.scope, binder.context.slots
    if slots.literals and node.index is not None and node.index not in slots.exposed and node.index not in slots.lists:
        if not binder.context.conditionals and (usual := usual_type(node, scope.collation)) is not None:
            slots.used.add(node.index)
            return Slot(usual, False, node.index)
    sql_type, value = literal_value(node, scope)
    if has_too_many_digits(node):
        if node.index in slots.lists:
            raise ListOutOfPlace
        binder.pin(node)
        return LongDecimal(sql_type, False, value, real=_nearest_double(node))
    if slots.literals and node.index is not None:
        if node.index in slots.lists:
            raise ListOutOfPlace
        conditional = binder.context.conditionals > 0
        if not (conditional and binder.context.again.constants_by_row):
            slots.used.add(node.index)
            if node.index not in slots.exposed:
                sql_type = widest_type(node, sql_type)
            elif node.charset:  # its length in characters does not follow from its width
                binder.pin(node)
            return Slot(sql_type, False, node.index, literal_convert(node, sql_type, scope), conditional=conditional)
        binder.pin(node)
    if isinstance(value, str) and not is_text(value):
        value = as_text(value, string_codec(sql_type.collation))
        return Const(sql_type, False, value) if is_text(value) else _raw_literal(value, sql_type)
    return Const(sql_type, False, value)


def has_too_many_digits(node: ast.Literal) -> bool:
    """Return whether a number is written with more digits than DECIMAL has.  Its plan cannot serve other literals."""
    if node.kind not in _EXACT_LITERALS:
        return False
    whole, _, fraction = str(node.value).partition(".")
    return len(whole) > DECIMAL_DIGITS_MAX or bool(fraction) and len(fraction) > decimal_literal_type(str(node.value)).scale


def _nearest_double(node: ast.Literal) -> float:
    return min(float(str(node.value)), sys.float_info.max)


def _temporal_literal(binder: Binder, node: ast.Literal) -> Typed:
    from fauna.parser.temporal_literals import has_parts_of

    text = str(node.value)
    digits = min(len(text.partition(".")[2]), 6) if "." in text else 0
    source = SqlType(Kind.VARCHAR, len(text), collation=binder.context.scope.collation)
    target = {ast.LiteralKind.DATE: SqlType(Kind.DATE), ast.LiteralKind.TIME: time_type(digits)}.get(
        node.kind, datetime_type(digits)
    )
    convert = conversion(source, target, Mode.IMPLICIT)
    binder.pin(node)
    conditions = StatementContext(dates=current().dates)
    with using(conditions):
        value = convert(_EXTRA_DIGITS.sub("", text)) if convert else text
    if value is not None and "TIME_ROUND_FRACTIONAL" in binder.context.scope.sql_mode and convert is not None:
        with using(StatementContext(dates=current().dates)):
            value = convert(text)
    if value is None or conditions.warnings_count or not has_parts_of(node.kind, text):
        raise error("WRONG_TEMPORAL_LITERAL", {Kind.DATE: "DATE", Kind.TIME: "TIME"}.get(target.kind, "DATETIME"), text)
    modes = binder.context.scope.sql_mode
    if isinstance(value, str) and "-00" in value:
        if ("NO_ZERO_DATE" if value.startswith("0000-00-00") else "NO_ZERO_IN_DATE") in modes:
            raise error("WRONG_TEMPORAL_LITERAL", "DATE" if target.kind is Kind.DATE else "DATETIME", text)
        return Const(target, True, value)
    return Const(target, False, value)


def marker(binder: Binder, node: ast.Marker) -> Typed:
    markers = binder.context.slots.markers
    sql_type = markers[node.index] if node.index < len(markers) else NULL_TYPE
    if sql_type.kind is Kind.NULL:
        return (
            Const(NULL_TYPE, True, None)
            if markers
            else Slot(SqlType(Kind.VARCHAR, 0, collation=binder.context.scope.collation), True, node.index, (), False)
        )
    variable = node if isinstance(node, ast.Variable) else None
    is_local = variable is not None and isinstance(variable.target, int)
    slot = Slot(
        sql_type, True, node.index, (), False, binder.context.conditionals > 0,
        declared=is_local and variable is not None and variable.name != "",
        implicit=variable is not None and not is_local and sql_type.kind in STRINGS,
    )  # fmt: skip
    if is_local and (word := word_of_variable(sql_type)) in TEXTUAL:
        return column_value(slot, sql_type, word)
    value = in_session_zone(binder.context, slot) if is_local else slot
    return Op(sql_type, True, "VALUE", (value,), SAME) if slot.conditional and binder.context.again.constants_by_row else value


def known(binder: Binder, node: ast.Known) -> Typed:
    return in_session_zone(binder.context, Const(node.sql_type, True, node.value))


def literal_value(node: ast.Literal, scope: SessionScope) -> tuple[SqlType, Stored]:
    """Return the type and stored value of a number, string, hex or bit literal."""
    value = node.value
    if node.kind in _EXACT_LITERALS and len(str(value).partition(".")[0].lstrip("0")) > DECIMAL_DIGITS_MAX:
        return DOUBLE_TYPE, _nearest_double(node)
    if node.kind is ast.LiteralKind.INTEGER:
        assert isinstance(value, int)
        length = len(str(value))
        if length < 10:
            return SqlType(Kind.INT, length), value
        if value <= INT64_MAX:
            return SqlType(Kind.BIGINT, length), value
        if value <= UINT64_MAX:
            return UBIGINT_TYPE, to_unsigned(value)
        return decimal_type(length, 0, wide=True), _wide_literal(value)
    if node.kind is ast.LiteralKind.DECIMAL:
        sql_type = decimal_literal_type(str(value))
        return sql_type, decimal_text_value(str(value), sql_type)
    if node.kind is ast.LiteralKind.FLOAT:
        number = float(value)  # type: ignore[arg-type]
        if number in (float("inf"), float("-inf")):
            raise error("ILLEGAL_VALUE_FOR_TYPE", "double", value)
        return DOUBLE_TYPE, number
    if node.kind in _BYTE_LITERALS:
        assert isinstance(value, bytes)
        if node.charset and node.charset != "binary":
            text = _introduced(value, node.charset)
            return SqlType(Kind.VARCHAR, len(text), collation=_charset_collation(node.charset, scope.collation)), text
        return SqlType(Kind.VARBINARY, len(value), unsigned=_counts_as_number(node), collation="binary"), value
    sql_type = _string_type(node, str(value), scope)
    return sql_type, _string_value(node, sql_type, scope)(str(value))


def _counts_as_number(node: ast.Literal) -> bool:
    """Return whether the bytes count as a number (0x31 is 49) rather than as its text (x'31' is 1)."""
    return node.kind is not ast.LiteralKind.BYTES and not node.charset


def _string_type(node: ast.Literal, text: str, scope: SessionScope) -> SqlType:
    collation = _charset_collation(node.charset, scope.collation) if node.charset else scope.collation
    if collation == "binary":
        return SqlType(Kind.VARBINARY, len(text), collation="binary")
    return SqlType(Kind.VARCHAR, len(text), collation=collation)


def _string_value(node: ast.Literal, sql_type: SqlType, scope: SessionScope) -> Callable[[str], Stored]:
    """Return the conversion from the literal's text to its value.  Byte strings, and strings with an introducer for another
    character set, keep the bytes that the client sent.
    """
    sent = must_charset(scope.client).codec if scope.client != "binary" and (node.as_sent or not node.charset) else "utf-8"
    if sql_type.kind is Kind.VARBINARY:
        return lambda text: raw(text, sent)
    if not node.as_sent or string_codec(sql_type.collation) == sent:
        return _same
    charset = charset_of(sql_type.collation)
    return lambda text: (
        text
        if text.isascii() and charset.codec not in _WIDE_CODECS
        else kept(_padded(raw(text, sent), charset.codec), charset.codec)
    )


def _same(text: str) -> str:
    return text


def _introduced(data: bytes, name: str) -> str:
    """Return the text of a hex or bit literal after an introducer; error 1300 if it is not valid there."""
    charset = must_charset(name)
    if charset.maxlen == 1:
        return data.decode(charset.codec, "replace")
    return str(read_text(_padded(data, charset.codec), charset))


def _padded(data: bytes, codec: str) -> bytes:
    """Add the leading zeros that a literal of a wide character set may leave out, as in `_utf32 0x1F600`."""
    return bytes(-len(data) % len("a".encode(codec))) + data


def _charset_collation(charset: str, collation: str) -> str:
    if collation.startswith(charset + "_"):
        return collation
    return must_charset(charset).default_collation


def decimal_literal_type(text: str) -> SqlType:
    whole, _, fraction = text.partition(".")
    # MariaDB counts leading zeros toward the precision if the whole part has at most nine digits.
    digits = len(whole) if len(whole) <= 9 else max(len(whole.lstrip("0")), 1)
    scale = min(len(fraction), DECIMAL_SCALE_MAX, max(DECIMAL_DIGITS_MAX - digits, 0))
    return decimal_type(digits + scale, scale)


def decimal_text_value(text: str, sql_type: SqlType) -> int | bytes:
    whole, _, fraction = text.partition(".")
    scaled = int(whole + fraction[: sql_type.scale] or "0") + (fraction[sql_type.scale :] >= "5")
    return _wide_literal(scaled) if sql_type.wide else scaled


def _wide_literal(scaled: int) -> bytes:
    """Encode a wide DECIMAL literal, clamped to the largest DECIMAL as in MySQL."""
    return to_wide(max(-DECIMAL_LARGEST, min(scaled, DECIMAL_LARGEST)))


def _raw_literal(text: str, sql_type: SqlType) -> RawText:
    """Represent a string that is invalid in its character set as a byte string, because SQLite cannot hold it as text."""
    data = raw(text, string_codec(sql_type.collation))
    return RawText(varbinary(len(data)), False, data)


def literal_convert(node: ast.Literal, sql_type: SqlType, scope: SessionScope) -> tuple[Convert, ...]:
    """Return the conversions from a normalized literal of this class to its stored form."""
    if node.kind is ast.LiteralKind.DECIMAL:
        if sql_type.wide:
            return (lambda value: decimal_text_value(str(value), sql_type),)
        return (lambda value: int(str(value).replace(".", "")),)
    if node.kind is ast.LiteralKind.INTEGER and sql_type.kind is Kind.DECIMAL:
        return (lambda value: _wide_literal(int(str(value))),)
    if node.kind is ast.LiteralKind.INTEGER and sql_type.is_big_unsigned:
        return (lambda value: to_unsigned(int(str(value))),)
    if node.kind is ast.LiteralKind.STRING:
        convert = _string_value(node, sql_type, scope)
        return () if convert is _same else (lambda value: convert(str(value)),)
    if sql_type.kind is Kind.VARCHAR and node.kind in _BYTE_LITERALS:
        charset = node.charset or "utf8mb4"
        return (lambda value: _introduced(value, charset) if isinstance(value, bytes) else value,)
    return ()
