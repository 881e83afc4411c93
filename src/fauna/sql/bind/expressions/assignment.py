"""Conversion of values that are assigned to a column, with its errors and warnings."""

from __future__ import annotations

from functools import partial
from typing import Any

from fauna.catalog.schema import Column, Table
from fauna.catalog.values import has_own_text, implicit_default
from fauna.errors import SqlError, error
from fauna.ir.expressions import Const, Op, QueryOp, SessionValue, Slot, Typed, Unchanged
from fauna.ir.operations import SAME, CallbackFunction, Converted, Native, NeverNull
from fauna.nodes import replace
from fauna.plan.context import current
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import (
    hex_to_store,
    holds_numbers,
    is_hex,
    is_utf8,
    mapped,
    retyped,
    to_bytes,
    to_text,
    unrounded,
)
from fauna.sql.bind.expressions.declared import in_bytes
from fauna.sql.bind.expressions.extracted import scalar_to_store
from fauna.sql.bind.expressions.forms import form_of, in_form, is_column
from fauna.sql.bind.expressions.instants import instant_or_datetime, instant_to_store
from fauna.sql.bind.expressions.long_decimals import with_all_decimals
from fauna.sql.bind.expressions.unify import as_chosen_text
from fauna.sql.bind.security.hashed import stored_hash
from fauna.sql.bind.table_columns import table_columns
from fauna.sql.convert import Mode, StoreLabel, spec, store_conversion
from fauna.sql.convert.timestamp import instant_of_shown, store_timestamp
from fauna.sql.runtime.declared import TEXTUAL, checked
from fauna.sqltypes import (
    BIGINT_TYPE,
    BLOBS,
    BYTES,
    BYTES_MAX,
    CHARS,
    FLOATS,
    INT64_MAX,
    INTEGERS,
    NUMERIC,
    TEMPORAL,
    TEXTS,
    Kind,
    SqlType,
    Stored,
    integer_range,
)


def stored(context: BindContext, node: Typed, table: Table, column: Column, *, insert: bool = False) -> Typed:
    """Convert `node` for assignment to `column`, with that assignment's errors and warnings."""
    if context.trace is not None:
        context.trace.stores.append((node, table, column))
    if column.is_hashed:
        return _hashed(context, node, table, column, insert=insert)
    if type(node) is not Slot or not node.literal or node.convert or node.conditional or node.implicit or node.nullable:
        return _converted(context, node, table, column, insert=insert)
    # The conversions of a literal depend on its type, not on its place.
    scope, known = context.scope, table_columns(table).stores
    key = id(column), node.type, insert, scope.time_zone, scope.sql_mode
    _, found = known.get(key) or (column, None)
    if found is None:
        value = _converted(context, node, table, column, insert=insert)
        return known.put(key, (column, value))[1] if type(value) is Slot else value
    return Slot(found.type, found.nullable, node.index, found.convert, unchanged=found.unchanged, implicit=found.implicit)


def _converted(context: BindContext, node: Typed, table: Table, column: Column, *, insert: bool) -> Typed:
    given = node = unrounded(with_all_decimals(node) if column.sql_type.kind in FLOATS else node)
    target = column.sql_type
    label = StoreLabel(table.schema, table.name, column.name)
    zone = context.scope.time_zone
    if target.kind is Kind.TIMESTAMP and (instant := instant_to_store(context, node)) is not None:
        given = node = instant
        zone = "UTC"
    node = _in_column_type(_as_read_for(context, node, target), column, label, "declared")
    if node.type.kind is Kind.TIMESTAMP:
        node = mapped(
            node,
            target,
            lambda v: None if v is None else store_timestamp(str(v), zone, label),
            "UTC",
            CallbackFunction("ts_utc", (zone, label.schema, label.table, label.column)),
        )
    if not column.nullable and target.kind is Kind.TIMESTAMP:
        node = _now_for_null(context, node, column)
    elif not (column.nullable or column.auto_increment and insert):
        node = _never_null(node, column, insert=insert)
    if isinstance(given, Slot) and isinstance(node, Slot) and not given.convert:
        return replace(node, unchanged=_unchanged(given.type, column, len(node.convert)))
    return node


def _as_read_for(context: BindContext, node: Typed, target: SqlType) -> Typed:
    """Return the form of the value that a column of this type takes: its number, its text or its bytes."""
    if is_hex(node) and holds_numbers(target):
        node = hex_to_store(node)
    if target.kind in NUMERIC or target.kind in TEMPORAL:
        node = scalar_to_store(node)
    elif target.kind in (Kind.CHAR, Kind.VARCHAR):
        node = as_chosen_text(node, context.scope.collation)
    if is_stored_as_shown(node.type, target) and (is_column(node) or isinstance(node, Slot) and node.declared):
        node = to_bytes(node) if node.type.kind is Kind.BIT else to_text(node, context.scope.collation)
    node = as_selected(node, node, target)
    if isinstance(node, Op) and isinstance(node.operation, CallbackFunction) and node.type.kind is Kind.INT:
        node = retyped(node, BIGINT_TYPE)  # a function such as ORD is reported as INT, as in MariaDB, but may exceed it
    if target.kind in BYTES:
        return in_bytes(node)
    return to_bytes(node) if target.kind is Kind.BIT and node.type.kind in CHARS and not is_utf8(node.type) else node


def _in_column_type(node: Typed, column: Column, label: StoreLabel, check_function: str) -> Typed:
    """Convert to the column's type.  A UUID, an address or a geometry is also validated and normalized."""
    target = column.sql_type
    if column.declared in TEXTUAL and node.type.kind in BYTES | CHARS:
        node = retyped(node, target)  # the check reads the binary form or the whole text, with any trailing spaces
    elif node.type.kind is not Kind.NULL:
        convert = store_conversion(node.type, target, label)
        if convert is not None:
            node = mapped(node, target, convert, "STORE", Converted(spec(node.type, target, Mode.STORE, label)))
        else:
            node = retyped(node, target)
    if not column.declared:
        return node
    check = CallbackFunction(check_function, (column.declared, label.schema, label.table, label.column))
    return mapped(node, target, checked(column.declared, label), "DECLARED", check)


def for_definition(context: BindContext, node: Typed, column: Column) -> Typed:
    """Apply the rules of an assignment that go beyond types to a generated column's or an added column's expression.

    The caller converts the result to the column's type.  For a TIMESTAMP column, the result is in UTC if its own type is
    TIMESTAMP, and a local time otherwise."""
    target = column.sql_type
    if target.kind is Kind.TIMESTAMP:
        return instant_or_datetime(context, node)
    node = _as_read_for(context, node, target)
    return _in_column_type(node, column, StoreLabel("", "", column.name), "declared_") if column.declared else node


def as_selected(value: Typed, origin: Typed, target: SqlType) -> Typed:
    """Return a value in the form that MariaDB stores if `origin`, the expression that computed it, is not a column.

    A computed number is stored in TEXT or BLOB as its plain value, not as displayed.  A subquery's ENUM or SET is stored as
    its text, and so is a computed UUID or address in a binary column with room for that text."""
    if is_stored_as_shown(value.type, target) and is_column(value) and not is_column(origin):
        return Op(value.type, value.nullable, "VALUE", (value,), SAME)
    if target.kind in BYTES and form_of(value) in TEXTUAL and not is_column(origin):
        room = BYTES_MAX[target.kind] if target.kind in BLOBS else target.length
        return in_form(value, "") if room >= value.type.length else value
    is_text = isinstance(origin, QueryOp) and value.type.kind in (Kind.ENUM, Kind.SET)
    return to_text(value, value.type.collation) if is_text else value


def is_stored_as_shown(source: SqlType, target: SqlType) -> bool:
    """Return whether a column's or variable's displayed text is stored: FLOAT 61.3 is 61.29999923706055 in VARCHAR, not TEXT."""
    return (has_own_text(source) or source.kind is Kind.BIT) and (target.kind in TEXTS or target.kind in BLOBS)


def _unchanged(given: SqlType, column: Column, steps: int) -> Unchanged | None:
    """Return the arguments of type `given` that the column's conversions leave unchanged."""
    target = column.sql_type
    if column.declared or not steps:
        return None
    if given.kind in INTEGERS and target.kind in INTEGERS and not given.is_big_unsigned:
        low, high = integer_range(target)
        return Unchanged(steps, low, min(high, INT64_MAX))
    if given.kind is Kind.VARCHAR and target.kind is Kind.VARCHAR:
        return Unchanged(steps, characters=target.length)
    if given.kind is Kind.VARCHAR and target.kind in TEXTS and target.kind is not Kind.JSON and is_utf8(target):
        return Unchanged(steps, characters=BYTES_MAX[target.kind])
    return None


def _hashed(context: BindContext, node: Typed, table: Table, column: Column, *, insert: bool) -> Typed:
    node = stored_hash(context, node, table, column, each_row=not insert)
    return node if column.nullable else _never_null(node, column, insert=insert)


def assigned(context: BindContext, node: Typed, table: Table, column: Column) -> Typed:
    """Convert like `stored`, for SET: a constant that does not fit is an error only if a row is written."""
    is_instant = column.sql_type.kind is Kind.TIMESTAMP and instant_to_store(context, node) is not None
    if column.is_hashed or is_instant or not isinstance(node, (Slot, Const, SessionValue)):
        return stored(context, node, table, column)
    if not context.again.constants_by_row:
        try:
            return stored(context, node, table, column)
        except SqlError:
            pass
    return stored(context, Op(node.type, node.nullable, "VALUE", (node,), SAME), table, column)


def cut_to(column: Column, time: Stored) -> str:
    """Return a time that has six decimals with as many as the column keeps."""
    scale = column.sql_type.scale
    return str(time)[: 20 + scale if scale else 19]


def _now_for_null(context: BindContext, node: Typed, column: Column) -> Typed:
    """Return `node` with the current time for NULL, which is what a TIMESTAMP NOT NULL makes of it."""
    now = SessionValue(column.sql_type, False, "utc_now", (partial(cut_to, column),))
    if node.type.kind is Kind.NULL or isinstance(node, Const) and node.value is None:
        return now
    if isinstance(node, (Slot, SessionValue)):
        zone = context.scope.time_zone

        def or_now(value: Stored) -> Stored:
            return instant_of_shown(zone, cut_to(column, current().session.now())) if value is None else value

        return replace(node, convert=(*node.convert, or_now))
    return Op(column.sql_type, False, "COALESCE", (node, now), Native("COALESCE")) if node.nullable else node


def _never_null(node: Typed, column: Column, *, insert: bool) -> Typed:
    """Make NULL raise error 1048, or outside strict mode give a warning and the type's zero."""
    if isinstance(node, Const):
        if node.value is not None:
            return node
        if insert:
            return SessionValue(node.type, False, "null", (_not_null(column),))
    elif isinstance(node, (Slot, SessionValue)):
        return replace(node, convert=(*node.convert, _not_null(column)))
    elif not node.nullable:
        return node
    args = () if isinstance(node, Const) else (node,)
    never_null = NeverNull(column.name, implicit_default(column))
    return Op(column.sql_type, False, "NOT NULL", args, never_null, deterministic=False)


def _not_null(column: Column) -> Any:
    name, fallback = column.name, implicit_default(column)

    def check(value: Stored) -> Stored:
        if value is not None:
            return value
        context = current()
        if context.null_fails:
            raise error("BAD_NULL", name)
        context.warn("BAD_NULL", name)
        return fallback

    return check


def with_on_update(context: BindContext, table: Table, sets: list[tuple[Column, Typed]]) -> list[tuple[Column, Typed]]:
    """Return `sets` plus the ON UPDATE CURRENT_TIMESTAMP columns that are not assigned."""
    assigned = {c.name for c, _ in sets}
    out = list(sets)
    for column in table.columns:
        if column.on_update_now and column.name not in assigned:
            name = "utc_now" if column.sql_type.kind is Kind.TIMESTAMP else "now"
            length = 19 + (column.sql_type.scale + 1 if column.sql_type.scale else 0)
            out.append((column, SessionValue(column.sql_type, False, "on_update_now", (_now_cut(name, length),))))
    return out


def _now_cut(name: str, length: int) -> Any:
    index = 0 if name == "now" else 1
    return lambda value: str(value).split("|")[index][:length]
