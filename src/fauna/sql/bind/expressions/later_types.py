"""Conversion of a column's historical values to its later type.

The steps are those of ALTER TABLE (`ddl.sqlite.rebuild`), except that an old value may exceed the later length or range.
One that the later type cannot represent becomes NULL: any substitute could pass a row policy in place of the real value.
A query gets the converted value only if it still equals the old one.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from fauna.catalog.charsets import charset_of
from fauna.catalog.schema import Column
from fauna.catalog.type_changes import changes_between
from fauna.catalog.values import keeps_values
from fauna.ir.expressions import ColumnRef, Const, Op, Typed
from fauna.ir.operations import CallbackFunction, Generated
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import converted, to_bytes, to_text
from fauna.sql.bind.expressions.declared import as_declared, in_bytes
from fauna.sql.bind.expressions.forms import declared_word, form_of
from fauna.sql.bind.expressions.instants import in_zone
from fauna.sql.bind.expressions.operators import any_of, compare, is_test
from fauna.sql.bind.security.barrier import without_warnings
from fauna.sql.convert import Mode, spec
from fauna.sql.runtime.declared import TEXTUAL
from fauna.sqltypes import (
    BIGINT_TYPE,
    BLOBS,
    BYTES,
    CHARS,
    FLOATS,
    INTEGERS,
    NARROW_DIGITS,
    TEMPORAL,
    TEXTS,
    UBIGINT_TYPE,
    Kind,
    SqlType,
)

EXACT: Final = "EXACT"
_NUMBERS: Final = INTEGERS | FLOATS | {Kind.DECIMAL}
_OF_POSITIONS: Final = frozenset({Kind.ENUM, Kind.SET, Kind.BIT})
_FLOAT_DIGITS_MAX: Final = 255
_DECIMAL_DIGITS_MAX: Final = 65


def in_later_type(node: Typed, column: Column, was: Column | None = None) -> Typed:
    """Convert a value of an earlier column to the column's later type, through the types in between.

    was  the earlier column, if `node` does not refer to it"""
    was = node.column if isinstance(node, ColumnRef) else was
    word, changes = (was.declared, changes_between(was, column)) if was is not None else (form_of(node), ())
    for change in changes:
        declared = column.declared if change is changes[-1] and change.sql_type == column.sql_type else change.declared
        node, word = _in_declared_type(in_zone(change.time_zone, node), word, change.sql_type, declared), declared
        if change.sql_type.kind is Kind.TIMESTAMP and change.time_zone != "UTC":
            node = Op(change.sql_type, True, "UTC", (node,), CallbackFunction("past_instant_", first=(change.time_zone,)))
    return _in_declared_type(node, word, column.sql_type, column.declared)


def exactly(context: BindContext, shown: Typed, old: ColumnRef, column: Column) -> Typed:
    """Return a converted value that raises error 1525 if the conversion has lost or changed the old one.

    shown: the conversion of `old`, which may be a mask."""
    old = replace(old, unmasked=True)
    node = in_later_type(old, column)
    kinds = {node.type.kind, old.type.kind}
    is_same = is_test(node, "NULL", True)
    if kinds <= CHARS | {Kind.ENUM} or kinds <= CHARS | BYTES:
        if not declared_word(old) and not declared_word(node) and Kind.BINARY not in kinds:
            as_compared = partial(to_text, collation="utf8mb4_bin") if kinds.isdisjoint(BYTES) else to_bytes
            is_same = compare(context, "<=>", as_compared(node), as_compared(old))
    elif kinds <= _NUMBERS | CHARS or kinds <= TEMPORAL - {Kind.TIMESTAMP} or kinds == {Kind.TIMESTAMP}:
        is_same = compare(context, "<=>", node, old)
    is_kept = without_warnings(any_of([is_test(old, "NULL", False), is_same]))
    return Op(node.type, True, EXACT, (without_warnings(shown), is_kept), CallbackFunction("exact_", (column.name,)))


def _in_declared_type(node: Typed, word: str, target: SqlType, declared: str) -> Typed:
    """Convert a value whose declared type is `word`. A UUID or an address converts only to and from strings."""
    if word == declared or TEXTUAL.isdisjoint((word, declared)):
        return _in_type(node, target)
    if not {node.type.kind, target.kind} <= CHARS | BYTES:
        return Const(target, True, None)
    if declared in TEXTUAL:
        return as_declared(node, declared, quiet=True)
    return _in_type(in_bytes(node, word) if target.kind in BYTES else node, target)


def _in_type(node: Typed, target: SqlType) -> Typed:
    if keeps_values(node.type, target):
        return replace(node, type=target) if isinstance(node, ColumnRef) else converted(node, target)
    node = _as_read_for(node, target)
    if target.kind in _OF_POSITIONS or target.kind is Kind.YEAR:
        return _stored(node, target, target)
    if target.kind in INTEGERS:
        if target.unsigned and not target.is_big_unsigned:  # only BIGINT UNSIGNED has a stored form for 2^63 and above
            node = _stored(node, BIGINT_TYPE, BIGINT_TYPE)
        return _stored(node, target, UBIGINT_TYPE if target.unsigned else BIGINT_TYPE)
    if target.kind in FLOATS:
        return _stored(node, target, target.with_(length=_FLOAT_DIGITS_MAX, unsigned=False))
    if target.kind is Kind.DECIMAL:
        widest = target.with_(length=_DECIMAL_DIGITS_MAX if target.wide else NARROW_DIGITS, unsigned=False)
        return _stored(node, widest, widest)
    if target.kind in TEMPORAL and node.type.kind not in TEMPORAL:
        return _stored(node, target, target.with_(kind=Kind.DATETIME) if target.kind is Kind.TIMESTAMP else target)
    if target.kind in CHARS and node.type.kind in BYTES:
        decode = CallbackFunction("decode_", (charset_of(target.collation).name,))
        node = Op(target.with_(kind=Kind.VARCHAR), True, "CONVERT", (node,), decode)
    node = converted(to_bytes(node) if target.kind in BYTES and node.type.kind in CHARS else node, target)
    if target.kind is Kind.CHAR:
        return Op(target, True, "RTRIM", (node,), CallbackFunction("f_rtrim"))
    if target.kind is Kind.BINARY:
        return Op(target, True, "PADDED", (node,), CallbackFunction("zero_padded_", (target.length,)))
    return node


def _as_read_for(node: Typed, target: SqlType) -> Typed:
    """Return a value as the integer that ALTER TABLE reads from it for this type, if it does."""
    kind = node.type.kind
    if kind is Kind.BIT and target.kind in (CHARS | BYTES) - TEXTS - BLOBS or kind in CHARS | BYTES and target.kind is Kind.BIT:
        return converted(node, UBIGINT_TYPE)
    return converted(node, BIGINT_TYPE) if kind in FLOATS | {Kind.DECIMAL} and target.kind in _OF_POSITIONS else node


def _stored(node: Typed, result: SqlType, stored_as: SqlType) -> Typed:
    rule = spec(node.type, stored_as, Mode.STORE)
    value = Op(result, True, "PAST VALUE", (node,), CallbackFunction("past_value_", (rule,)))
    return Op(result, True, "GENERATED", (value,), Generated())  # so a YEAR is compared with constants as its column is
