"""FOR SYSTEM_TIME: binding of the time, and of the sources of a table's historical rows."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from fauna.catalog.lineage import Fate, continues, present_table
from fauna.catalog.past_columns import Protection, decrypt_place, protected_since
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
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import converted
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.expressions.extracted import is_json_typed
from fauna.sql.bind.expressions.later_types import EXACT, exactly, in_later_type
from fauna.sql.bind.queries.times import PastReader, Period, PeriodKind
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security.required_privileges import PSEUDO_NUMBER
from fauna.sql.bind.writes.generated_columns import bind_row, generated_value
from fauna.sqltypes import BIGINT_TYPE, CHARS, TEMPORAL, Kind, SqlType, datetime_type

IDS_MAX: Final = 1000
"""The maximum number of earlier ids of a table that are followed."""

_KNOWN_NUMBER: Final = 1 << 41  # beyond the pseudo-columns
_SHOWN: Final = "SHOWN"
_OF_VERSION: Final = tuple([Column("", (1 << 42) + i, BIGINT_TYPE, nullable=False, invisible=True) for i in range(3)])
"""The hidden columns for row policies: a version's start and end in microseconds, and its row id."""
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


def latest_period(context: BindContext) -> Period:
    """Bind the time of the latest commit."""
    assert context.times.past is not None
    return _as_of(context, context.times.past, Moment("LATEST", "UTC"))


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


def past_table(
    context: BindContext, table: Table, period: Period, fate: Fate, *, for_policies: bool = False
) -> tuple[Table, PastRows]:
    """Return a table of the period's catalog, with its pseudo-columns, and where its rows are.

    The result has the name of its latest definition, by which privileges are looked up, and that one's masks.
    for_policies: only row policies read it, so it need not be exact."""
    past, now = context.times.past, fate.granted
    assert past is not None
    at_once = period.kind == "AS OF"
    pseudo = [
        Column(name, PSEUDO_NUMBER + i, SqlType(Kind.TIMESTAMP, scale=6), nullable=False, invisible=True)
        for i, name in enumerate((ROW_START, ROW_END))
        if table.column(name) is None
    ]
    lineage = with_earlier_ids(past, table, period)
    if at_once:
        _note_read(context, past, table, period)
    elif not for_policies:
        _note_range(context, past, lineage, period)
    protected = {number for known in lineage.tables for number in protected_since(known, now)}
    protected |= {each.number for known in lineage.tables for each in known.columns if each.secret}
    protected &= {column.number for column in table.columns}
    context.needed.secrets.update([decrypt_place(now, number) for number in protected])
    hidden: list[Column] = []
    if context.policies.subject is not None and not context.policies.subject.holds_everything:
        special = protected - _hashed(now)
        if not at_once:
            special |= _younger_than_rows(past, lineage.tables) | {each.number for each in table.columns if each.type_changes}
        hidden = [*[_known(column) for column in table.columns if column.number in special], *_OF_VERSION]
    versions = tuple(_versions(context, lineage.tables, now, period, pseudo, hidden))
    # A range may have several versions of a row, so no key is unique.  Row versions have indexes only for unique keys.
    indexes = tuple([index for index in table.indexes if index.unique]) if at_once else ()
    indexes += tuple([replace(index, physical="") for index in table.indexes if index.kind == "FULLTEXT"])
    # What was encrypted is decrypted where versions are read: see `_values`.
    plain = [replace(column, secret="") if column.is_encrypted else column for column in table.columns]
    plain = [replace(each, nullable=True) if (each.type_changes or each.default_expr) and not at_once else each for each in plain]
    # A column that is HASHED now is also masked in its history, where its passwords were plaintext.
    hashed = _hashed(now) & _texts(table)
    plain = [replace(column, secret="HASHED") if column.number in hashed else column for column in plain]
    seen = replace(table, schema=now.schema, name=now.name, columns=(*plain, *pseudo, *hidden), indexes=indexes)
    seen = _without_keys_on(seen, protected)
    return seen, PastRows(period.kind, period.times, versions, period.catalog.slots if at_once else None)


def version_columns(columns: Sequence[tuple[str, Typed]]) -> list[Typed]:
    """Return a version's start and end in microseconds, and its row id.  columns: all columns of a `past_table`."""
    return [node for _, node in columns if isinstance(node, ColumnRef) and node.column in _OF_VERSION]


def _without_keys_on(table: Table, masked: set[int]) -> Table:
    """Drop the keys that would bypass the masks of these columns: as a row's id, as its place, or in a full-text search."""
    names = {column.name.lower() for column in table.columns if column.number in masked}
    indexes = [index for index in table.indexes if names.isdisjoint(part.column.lower() for part in index.parts)]
    return replace(table, indexes=tuple(indexes))


def _hashed(table: Table) -> set[int]:
    return {column.number for column in table.columns if column.is_hashed}


def _texts(table: Table) -> set[int]:
    return {column.number for column in table.columns if column.sql_type.kind in CHARS}


def _younger_than_rows(past: PastReader, lineage: Sequence[Table]) -> set[int]:
    """Return the numbers of the columns that some versions lack."""
    held = [_numbers_in(known, layout) for known in lineage for layout in past.layouts(known.id)]
    ordinary = [column for column in lineage[0].columns if not column.generated or column.stored]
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


def _note_range(context: BindContext, past: PastReader, lineage: Lineage, period: Period) -> None:
    """Check that the range lacks no versions of the table, and record the check for later runs of the plan."""
    moment = context.times.moments[period.last]
    ranged = (*moment.ranged, *[each.id for each in lineage.tables])
    context.times.moments[period.last] = replace(moment, ranged=ranged, earliest=max(moment.earliest, lineage.earliest))
    past.note_ranges(context.times.moments)


def _versions(
    context: BindContext, lineage: Sequence[Table], now: Table, period: Period, pseudo: list[Column], to_policies: list[Column]
) -> Iterator[PastVersions]:
    past, table = context.times.past, lineage[0]
    assert past is not None
    times = [(column, _time_of(column)) for column in pseudo]
    added = {} if period.kind == "AS OF" else _columns_as_added(past, lineage, period)
    for known in lineage:
        known = _with_returned_columns(past, known, table)
        for layout in _layouts_in(past.layouts(known.id), period):
            values = _values(context, table, replace(known, schema=now.schema, name=now.name), now, layout, added)
            rowid = known.rowid_column.physical if known.rowid_column is not None else ROWID
            held = _numbers_in(known, layout)
            by_number = {
                column.number + _KNOWN_NUMBER: _unmasked(node)
                for column, node in values if period.kind == "AS OF" or column.generated or column.number in held
            }  # fmt: skip
            for column, name in zip(_OF_VERSION, (ROW_START, ROW_END, rowid), strict=True):
                by_number[column.number] = ColumnRef(BIGINT_TYPE, False, "", name, name)
            policy_values = [
                (column, by_number.get(column.number) or Const(column.sql_type, True, None)) for column in to_policies
            ]
            yield PastVersions(layout.table, (*values, *times, *policy_values), rowid)


def _with_returned_columns(past: PastReader, known: Table, table: Table) -> Table:
    """Add the columns that were dropped instantly under this id, and that FLASHBACK has brought back."""
    returned = {each.number for each in known.dropped_columns} & {column.number for column in table.columns}
    earlier = [past.catalog_at(layout.row_start).table_by_id(known.id) or known for layout in past.layouts(known.id) if returned]
    columns = {column.number: column for each in earlier for column in each.columns if column.number in returned}
    return replace(known, columns=(*known.columns, *columns.values())) if columns else known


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
    """Return an expression with its columns unmasked, and NULL for a value that does not convert, for a row policy."""
    if isinstance(node, Op):
        args = tuple([_unmasked(each) for each in node.args])
        return args[0] if node.name in (_SHOWN, EXACT) else replace(node, args=args)
    return replace(node, unmasked=True) if isinstance(node, ColumnRef) else node


def _time_of(column: Column) -> Typed:
    """Return the pseudo-column for the start or end of a version's validity."""
    return Op(column.sql_type, False, "TIME", (ColumnRef(BIGINT_TYPE, False, "", column.name, column.name),), TimeOf())


class Lineage(NamedTuple):
    """A table under each of its ids, newest first.  earliest: the time before which it has further versions, or 0."""

    tables: list[Table]
    earliest: int = 0


def with_earlier_ids(past: PastReader, table: Table, period: Period) -> Lineage:
    """Return the table and, for a range, its predecessor before each statement that gave it a new id."""
    tables = [table]
    while period.kind != "AS OF" and (layouts := past.layouts(tables[-1].id)):
        before = _table_before(past, tables[-1], layouts[0].row_start)
        if before is None:
            break
        is_elsewhere = period.catalog.slots.shards > 1 and placement_of(before).kind != placement_of(table).kind
        if is_elsewhere or len(tables) > IDS_MAX:
            return Lineage(tables, layouts[0].row_start)
        tables.append(before)
    return Lineage(tables)


def _table_before(past: PastReader, table: Table, start: int) -> Table | None:
    """Return what the table was just before it got its id, at `start`."""
    try:
        first, catalog = past.catalog_at(start).table_by_id(table.id) or table, past.catalog_at(start - 1)
    except SqlError:  # before the first block
        return None
    relation = (present_table(catalog, first) if first.origin else None) or catalog.relation(first.schema, first.name)
    return relation if isinstance(relation, Table) and relation.id != table.id and continues(relation, first) else None


def _values(
    context: BindContext, table: Table, known: Table, now: Table, layout: Layout, added: Mapping[int, Column]
) -> list[tuple[Column, Typed]]:
    """Return the expression that reads each column of `table` from a row-version table.

    known: the table's definition when it had the layout's id.  Columns are matched by number.
    added: see `_columns_as_added`
    """
    numbers = {column.number: column for column in known.columns}
    protected, today = protected_since(known, now), {column.number for column in now.columns}

    def value(is_input: bool, column: Column, scope: Scope) -> Typed:
        was, place = numbers.get(column.number), decrypt_place(now, column.number)
        protection = protected.get(column.number) or (None if column.number in today else "DROPPED")
        if column.generated and not column.stored:
            return _masked(generated_value(context, table, column, scope), protection, place)
        if was is None or was.physical not in layout.columns:
            first = added.get(column.number, column)
            if first.secret or column.secret or first == column:
                return _value_before_added(column)
            return in_later_type(_value_before_added(first), column, first)
        ref = ColumnRef(was.sql_type, True, "", was.physical, place[2], table.name, known, replace(was, name=place[2]))
        node = in_later_type(ref, column)
        if isinstance(node, Op):
            node = exactly(context, node, ref, column)
        if protection == "PASSWORD" and column.number in _hashed(now) & _texts(table) and not is_input:
            return node  # `bind.hashed` shows only hashes, and hashes the password if it is copied
        if was.is_hashed and column.name != place[2]:  # `hashed.carried` knows a HASHED column only by the name that it had
            protection = protection or "ENCRYPTED"
        return _masked(node, protection, place)

    read = computed = bind_row(table, partial(value, False))
    if "PASSWORD" in protected.values():  # a VIRTUAL column must not be computed from the old passwords
        computed = bind_row(table, partial(value, True))
    return [(each, (computed if each.generated else read)[place][1]) for place, each in enumerate(table.columns)]


def _masked(node: Typed, protection: Protection | None, place: tuple[str, str, str]) -> Typed:
    """Return a past value as a reader gets it.  place: see `decrypt_place`."""
    if protection is None:
        return node
    is_text = int(node.type.kind in CHARS)
    shown = (
        CallbackFunction("never_shown", (is_text,)) if protection == "PASSWORD" else CallbackFunction("shown_", (is_text, *place))
    )
    return Op(node.type, True, _SHOWN, (node,), shown)


def _value_before_added(column: Column) -> Const:
    """Return the value of a column in rows written before ALTER TABLE added it; NULL if an expression gave each row its own."""
    if column.default_expr:
        return Const(column.sql_type, True, None)
    is_declared = column.has_default or column.nullable
    return Const(column.sql_type, column.nullable, column.default if is_declared else implicit_default(column))
