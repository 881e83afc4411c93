"""FOR SYSTEM_TIME: binding of the time, and of the sources of a table's historical rows."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from fauna.catalog.lineage import continues
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Column, Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.row_versions import ROW_END, ROW_START, Layout
from fauna.catalog.values import implicit_default
from fauna.errors import SqlError, unsupported
from fauna.ir.expressions import ColumnRef, Const, Op, PastRows, PastVersions, SessionValue, Slot, Typed, has_query
from fauna.ir.operations import CallbackFunction, TimeOf
from fauna.ir.statements import Computed
from fauna.parser import ast
from fauna.plan.parameters import value_of
from fauna.plan.plan import Moment, MomentKind
from fauna.sql.bind.binder import BindQuery
from fauna.sql.bind.coerce import converted
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions import ExpressionBinder
from fauna.sql.bind.extracted import is_json_typed
from fauna.sql.bind.generated_columns import bind_row, generated_value
from fauna.sql.bind.later_types import in_later_type
from fauna.sql.bind.required_privileges import PSEUDO_NUMBER
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security_barrier import without_warnings
from fauna.sql.bind.times import PastReader, Period, PeriodKind
from fauna.sqltypes import BIGINT_TYPE, CHARS, TEMPORAL, Kind, SqlType, datetime_type

IDS_MAX: Final = 64
"""The maximum number of earlier ids of a table that are followed."""

_KNOWN_NUMBER: Final = 1 << 41  # beyond the pseudo-columns
_SHOWN: Final = "SHOWN"
_TEXT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation="utf8mb4_bin")


# ── the time ─────────────────────────────────────────────────────────────────────────────────────────────────────


def bind_period(context: BindContext, clause: ast.SystemTime, bind_query: BindQuery) -> Period:
    """Bind the period that a clause names."""
    past = context.times.past
    if past is None:
        raise unsupported("FOR SYSTEM_TIME")
    if clause.kind == "ALL":
        _, until, catalog = _taken(context, past, Moment("NOW", context.scope.time_zone))
        return _period(context, "ALL", (), until, catalog)
    assert clause.start is not None
    if clause.kind == "AS OF":
        return _as_of(context, past, _moment(context, clause.start, "POINT", bind_query))
    assert clause.end is not None
    first = _start(context, past, _moment(context, clause.start, "START", bind_query))
    last, until, catalog = _taken(context, past, _moment(context, clause.end, "END", bind_query))
    return _period(context, clause.kind, (first, last), until, catalog)


def session_period(context: BindContext) -> Period:
    """Bind the time that `system_versioning_asof` is set to."""
    past = context.times.past
    if past is None:
        raise unsupported("system_versioning_asof")
    value = SessionValue(datetime_type(6), False, "as_of")
    return _as_of(context, past, Moment("POINT", "UTC", value_of(value)))


def _as_of(context: BindContext, past: PastReader, moment: Moment) -> Period:
    time, until, catalog = _taken(context, past, moment)
    return _period(context, "AS OF", (time,), until, catalog)


def _period(context: BindContext, kind: PeriodKind, times: tuple[SessionValue, ...], until: int, catalog: Catalog) -> Period:
    """Return the period that ends at the latest moment."""
    return Period(kind, times, until, catalog, context.needed, context.policies.subject, len(context.times.moments) - 1)


def _start(context: BindContext, past: PastReader, moment: Moment) -> SessionValue:
    past.start(moment)
    return _parameter(context, moment)


def _taken(context: BindContext, past: PastReader, moment: Moment) -> tuple[SessionValue, int, Catalog]:
    """Return the parameter for the moment in microseconds, with its current value and catalog: see `PastReader.resolve`."""
    us, catalog = past.resolve(moment)
    return _parameter(context, replace(moment, version=catalog.version)), us, catalog


def _parameter(context: BindContext, moment: Moment) -> SessionValue:
    context.times.moments.append(moment)
    return SessionValue(BIGINT_TYPE, True, f"moment:{len(context.times.moments) - 1}")


def _moment(context: BindContext, expr: ast.Expr, kind: MomentKind, bind_query: BindQuery) -> Moment:
    node = ExpressionBinder(context, Scope(clause="FOR SYSTEM_TIME"), bind_query).scalar(expr)
    if has_query(node):
        raise unsupported("a subquery in FOR SYSTEM_TIME")
    # A conversion to DATETIME would drop a UTC offset, and make NULL of what is not a time.
    text = converted(node, datetime_type(6) if node.type.kind in TEMPORAL or is_json_typed(node) else _TEXT)
    zone = context.scope.time_zone
    if isinstance(text, (Slot, Const, SessionValue)):
        return Moment(kind, zone, value_of(text))
    return Moment(kind, zone, statement=context.compiler.statement(Computed(text)))


# ── the rows ─────────────────────────────────────────────────────────────────────────────────────────────────────


def past_table(context: BindContext, table: Table, period: Period, now: Table) -> tuple[Table, PastRows]:
    """Return a table of the period's catalog, with its pseudo-columns, and where its rows are.

    now: its latest definition, whose masks apply.  The result has that one's name, by which privileges are looked up."""
    past = context.times.past
    assert past is not None
    at_once = period.kind == "AS OF"
    pseudo = [
        Column(name, PSEUDO_NUMBER + i, SqlType(Kind.TIMESTAMP, scale=6), nullable=False, invisible=True)
        for i, name in enumerate((ROW_START, ROW_END))
        if table.column(name) is None
    ]
    if at_once:
        _note_read(context, past, table, period)
    encrypted = {each.number for known in _with_earlier_ids(past, table, period) for each in known.columns if each.is_encrypted}
    context.needed.secrets.update([(now.schema, now.name, column.name) for column in now.columns if column.number in encrypted])
    special = _masked_now(now) | encrypted
    if not at_once and now.row_security.enabled:
        special |= _younger_than_rows(past, table, period)
    asked = context.policies.subject is not None and not context.policies.subject.holds_everything
    known = [_known(column) for column in table.columns if asked and column.number in special]
    versions = tuple(_versions(context, table, now, period, pseudo, known))
    # A range may have several versions of a row, so no key is unique.  Row versions have indexes only for unique keys.
    indexes = tuple([index for index in table.indexes if index.unique]) if at_once else ()
    indexes += tuple([replace(index, physical="") for index in table.indexes if index.kind == "FULLTEXT"])
    # What was encrypted is decrypted where versions are read: see `_values`.
    plain = [replace(column, secret="") if column.is_encrypted else column for column in table.columns]
    plain = [replace(column, nullable=True) if column.type_changes and not at_once else column for column in plain]
    # A column that is HASHED now is also masked in its history, where its passwords were plaintext.
    hashed = _hashed(now) & _texts(table)
    plain = [replace(column, secret="HASHED") if column.number in hashed else column for column in plain]
    seen = replace(table, schema=now.schema, name=now.name, columns=(*plain, *pseudo, *known), indexes=indexes)
    seen = _without_keys_on(seen, _masked_now(now) | _hashed(now))
    return seen, PastRows(period.kind, period.times, versions, period.catalog.slots if at_once else None)


def _without_keys_on(table: Table, masked: set[int]) -> Table:
    """Drop the keys that would bypass the masks of these columns: as a row's id, as its place, or in a full-text search."""
    names = {column.name.lower() for column in table.columns if column.number in masked}
    indexes = [index for index in table.indexes if names.isdisjoint(part.column.lower() for part in index.parts)]
    return replace(table, indexes=tuple(indexes))


def _masked_now(now: Table) -> set[int]:
    return {column.number for column in now.columns if column.is_encrypted} | {*now.dropped_secrets}


def _hashed(table: Table) -> set[int]:
    return {column.number for column in table.columns if column.is_hashed}


def _texts(table: Table) -> set[int]:
    return {column.number for column in table.columns if column.sql_type.kind in CHARS}


def _younger_than_rows(past: PastReader, table: Table, period: Period) -> set[int]:
    """Return the numbers of the columns that some versions lack."""
    held = [_numbers_in(known, layout) for known in _with_earlier_ids(past, table, period) for layout in past.layouts(known.id)]
    ordinary = [column for column in table.columns if not column.generated or column.stored]
    return {column.number for column in ordinary if any(column.number not in numbers for numbers in held)}


def _numbers_in(table: Table, layout: Layout) -> set[int]:
    return {column.number for column in table.columns if column.physical in layout.columns}


def _known(column: Column) -> Column:
    """Return a hidden copy of a column for row policies: it has no mask, and no default in versions that predate it."""
    return replace(column, name="", number=column.number + _KNOWN_NUMBER, secret="", invisible=True, nullable=True)


def known_to_policies(node: Typed, columns: Sequence[tuple[str, Typed]]) -> Typed:
    """Return the copy of a historical column that row policies read.  columns: all columns of that table."""
    if isinstance(node, ColumnRef) and node.column is not None:
        for name, other in columns:
            if not name and isinstance(other, ColumnRef) and other.column is not None:
                if other.column.number == node.column.number + _KNOWN_NUMBER:
                    return other
    return node


def _note_read(context: BindContext, past: PastReader, table: Table, period: Period) -> None:
    """Check that the table's history at the period's time is retained, and record the check for later runs of the plan."""
    past.check_kept(table.id, period.until)
    moment = context.times.moments[period.last]
    if table.id not in moment.tables:
        context.times.moments[period.last] = replace(moment, tables=(*moment.tables, table.id))


def _note_range(context: BindContext, past: PastReader, lineage: Sequence[Table], period: Period) -> None:
    """Record the tables whose gaps each run of the plan must warn of."""
    moment = context.times.moments[period.last]
    context.times.moments[period.last] = replace(moment, ranged=(*moment.ranged, *[each.id for each in lineage]))
    past.note_ranges(context.times.moments)


def _versions(
    context: BindContext, table: Table, now: Table, period: Period, pseudo: list[Column], to_policies: list[Column]
) -> Iterator[PastVersions]:
    past = context.times.past
    assert past is not None
    times = [(column, _time_of(column)) for column in pseudo]
    lineage = list(_with_earlier_ids(past, table, period))
    added: dict[int, Column] = {}
    if period.kind != "AS OF":
        added = _columns_as_added(past, lineage, period)
        _note_range(context, past, lineage, period)
    for known in lineage:
        for layout in _layouts_in(past.layouts(known.id), period):
            values = _values(context, table, replace(known, schema=now.schema, name=now.name), now, layout, added)
            rowid = known.rowid_column.physical if known.rowid_column is not None else ROWID
            held = _numbers_in(known, layout)
            by_number = {
                column.number + _KNOWN_NUMBER: _unmasked(node)
                for column, node in values if period.kind == "AS OF" or column.generated or column.number in held
            }  # fmt: skip
            policy_values = [
                (column, by_number.get(column.number) or Const(column.sql_type, True, None)) for column in to_policies
            ]
            yield PastVersions(layout.table, (*values, *times, *policy_values), rowid)


def _columns_as_added(past: PastReader, lineage: Sequence[Table], period: Period) -> dict[int, Column]:
    """Return, by number, the first definition of each stored column that ALTER TABLE has added.  lineage: newest first."""
    wanted, added = {column.number for column in lineage[0].columns}, dict[int, Column]()
    layouts = [(known, each) for known in lineage[::-1] for each in past.layouts(known.id) if each.row_start <= period.until]
    for place, (known, layout) in enumerate(layouts):
        new = wanted & _numbers_in(known, layout)
        wanted -= new
        if place and new:
            with suppress(SqlError):  # the catalog of that time is no longer kept
                then = past.catalog_at(layout.row_start).table_by_id(known.id) or known
                added |= {column.number: column for column in then.columns if column.number in new}
    return added


def _layouts_in(layouts: Sequence[Layout], period: Period) -> list[Layout]:
    """Return a layout for each version table of the period.  An ALTER that adds no stored column keeps the version table."""
    begun = [each for each in layouts if each.row_start <= period.until]
    return list({each.table: each for each in begun if period.kind != "AS OF" or each.row_end > period.until}.values())


def _unmasked(node: Typed) -> Typed:
    """Return an expression with its columns unmasked, for a row policy."""
    if isinstance(node, Op):
        args = tuple([_unmasked(each) for each in node.args])
        return args[0] if node.name == _SHOWN else replace(node, args=args)
    return replace(node, unmasked=True) if isinstance(node, ColumnRef) else node


def _time_of(column: Column) -> Typed:
    """Return the pseudo-column for the start or end of a version's validity."""
    return Op(column.sql_type, False, "TIME", (ColumnRef(BIGINT_TYPE, False, "", column.name, column.name),), TimeOf())


def _with_earlier_ids(past: PastReader, table: Table, period: Period) -> Iterator[Table]:
    """Yield the table and, for a range, its predecessor before each ALTER that copied it, newest first."""
    yield table
    if period.kind == "AS OF":
        return
    known = table
    for _ in range(IDS_MAX):
        layouts = past.layouts(known.id)
        before = _table_before(past, known, layouts[0].row_start) if layouts else None
        if before is None or placement_of(before).kind != placement_of(table).kind:
            return
        yield before
        known = before


def _table_before(past: PastReader, table: Table, start: int) -> Table | None:
    """Return what the table was just before it got its id, at `start`."""
    try:
        first = past.catalog_at(start).table_by_id(table.id) or table
        relation = past.catalog_at(start - 1).relation(first.schema, first.name)
    except SqlError:  # before the first block
        return None
    return relation if isinstance(relation, Table) and relation.id != table.id and continues(relation, first) else None


def _values(
    context: BindContext, table: Table, known: Table, now: Table, layout: Layout, added: Mapping[int, Column]
) -> list[tuple[Column, Typed]]:
    """Return the expression that reads each column of `table` from a row-version table.

    known: the table's definition when it had the layout's id.  Columns are matched by number.
    added: see `_columns_as_added`
    """
    numbers = {column.number: column for column in known.columns}
    names = {column.number: column.name for column in now.columns}
    # `hashed.carried` knows a HASHED column only by the name that it had.
    secret = _masked_now(now) | {each.number for each in table.columns if each.is_hashed and names.get(each.number) != each.name}
    secret |= _hashed(now) - _texts(table)

    def value(secret: set[int], column: Column, scope: Scope) -> Typed:
        was, name = numbers.get(column.number), names.get(column.number, "")  # no grant names a dropped column
        if column.generated and not column.stored:
            return generated_value(context, table, column, scope)
        if was is None or was.physical not in layout.columns:
            first = added.get(column.number, column)
            if first.secret or column.secret or first == column:
                return _value_before_added(column)
            return in_later_type(_value_before_added(first), column, first)
        ref = ColumnRef(was.sql_type, True, "", was.physical, name, table.name, known, replace(was, name=name))
        node = in_later_type(ref, column)
        if isinstance(node, Op) and (now.row_security.enabled or column.number in secret):  # a warning would quote the value
            node = without_warnings(node)
        if column.number in secret and not was.is_encrypted:  # it was plain then
            place = (int(column.sql_type.kind in CHARS), now.schema, now.name, name)
            node = Op(column.sql_type, True, _SHOWN, (node,), CallbackFunction("shown_", place))
        return node

    read = computed = bind_row(table, partial(value, secret))
    if hashed_later := _hashed(now) - _hashed(known) - secret:  # a VIRTUAL column must not be computed from the old passwords
        computed = bind_row(table, partial(value, secret | hashed_later))
    return [(each, (computed if each.generated else read)[place][1]) for place, each in enumerate(table.columns)]


def _value_before_added(column: Column) -> Const:
    """Return the value of a column in rows written before ALTER TABLE added it."""
    known = column.has_default and not column.default_expr or column.nullable
    return Const(column.sql_type, column.nullable, column.default if known else implicit_default(column))
