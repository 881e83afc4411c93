"""The derivation of a statement's searches (`shard.searches`) from its typed form.  Pure.

Whatever is not understood widens a search: a conjunct is left out, and an unknown reference covers its whole table.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import field, replace
from functools import cache, partial
from typing import TYPE_CHECKING, Final

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import ROWID, column_class, storage_class
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.ir import expressions as e
from fauna.ir import operations as o
from fauna.ir import statements as s
from fauna.ir.dialect import Dialect, Emitted
from fauna.ir.expressions import DIRECT_MAX, BoundSelect, ColumnRef, OutputColumn, TableSource, Typed
from fauna.nodes import mutable
from fauna.shard.searches import PROBED_KEYS_MAX, Order, Probe, Search, SideQuery
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE

if TYPE_CHECKING:
    from fauna.plan.row_conditions import Term
    from fauna.plan.search_bounds import End
    from fauna.plan.side_queries import SideQueries
    from fauna.plan.table_references import Analysis, Reference

# How few rows a search is expected to match, from the fewest on.
_UNIQUE, _INDEXED_KEY, _INDEXED_RANGE, _FILTERED, _WHOLE = range(5)
_PROBES_DEPTH_MAX: Final = 8  # a probe's query contains those of the probes before it
_ORDERS_MAX: Final = 4


class LazySearches:
    """The searches of a statement, which are derived when they are first asked for.  Any thread may call it."""

    __slots__ = ("_found", "_given")

    def __init__(self, dialect: Dialect, statement: s.Statement, emitted: Emitted) -> None:
        self._given: tuple[Dialect, s.Statement, Emitted] | None = dialect, statement, emitted
        self._found: tuple[Search, ...] = ()

    def __call__(self) -> tuple[Search, ...]:
        given = self._given
        if given is not None:
            self._found = searches_of(*given)
            self._given = None
        return self._found


def searches_of(dialect: Dialect, statement: s.Statement, emitted: Emitted) -> tuple[Search, ...]:
    """Return a search for each reference to a table that the dialect has written, the most selective first."""
    from fauna.plan.side_queries import SideQueries
    from fauna.plan.table_references import Analysis, NotUnderstood
    from fauna.plan.visited_rows import visits_of

    found: list[Search] = []
    understood: set[int] = set()
    if emitted.references:
        try:
            query, side = _as_query(statement), SideQueries(dialect, emitted.sources)
            analysis = Analysis(query, is_pure=emitted.is_pure)
            found = _searches(analysis, side)
            if len(found) == 1 and isinstance(query, BoundSelect) and query.where and query.source is emitted.references[0]:
                unique = found[0].columns if found[0].is_unique else ()
                found = [replace(found[0], visits=cache(partial(visits_of, analysis.references[0], query.where, unique, side)))]
            understood = {id(each.source) for each in analysis.references}
        except NotUnderstood, RecursionError:
            pass
    return (*found, *dict.fromkeys([whole(each.table) for each in emitted.references if id(each) not in understood]))


def whole(table: Table) -> Search:
    """Return the search that every change to a table matches."""
    return Search(table.physical, _stored(table, [ROWID, *[column.physical for column in table.columns]]))


def key_search(dialect: Dialect, table: Table, terms: Sequence[Term], values: Sequence[e.Slot], uses: Iterable[str]) -> Search:
    """Return the search of a lookup whose parameters are `values`.  Its terms call the table `s0`."""
    from fauna.plan.side_queries import SideQueries
    from fauna.plan.table_references import Reference

    side = SideQueries(dialect, values)
    return _Filter(Reference(TableSource(table, "", table.name), "s0", terms), side).search(_stored(table, uses))


def _as_query(statement: s.Statement) -> e.BoundQuery:
    """Return a query that reads what the statement does."""

    from fauna.plan.row_conditions import compared
    from fauna.plan.table_references import NotUnderstood

    def select(values: Iterable[Typed], source: TableSource | None = None, where: Typed | None = None) -> BoundSelect:
        number = [] if source is None else [_named(source.alias, "_rowid_")]
        return BoundSelect(tuple([OutputColumn("", "", value) for value in (*number, *values)]), source, where)

    match statement:
        case e.BoundSelect() | e.BoundSetOperation() | e.BoundValues():
            return statement
        case s.Computed(value):
            return select([value])
        case s.Matching(source, where):
            return select([], source, where)
        case s.Named(source, rowid):
            return select([], source, compared(_named(source.alias, "_rowid_"), "=", rowid))
        case s.NewValues(source, values, where) | s.Delete(source, where, values):
            return select(values, source, where)
        case s.Update(source, sets, where) | s.ChangedRow(source, sets, where):  # a new value is compared with the old one
            return select([part for column, new in sets for part in (_named(source.alias, column.physical), new)], source, where)
        case s.Upsert(insert, sets) | s.UpsertValues(insert, sets):
            return select([*[value for _, value in sets], *insert.returning])
    raise NotUnderstood


def _named(alias: str, physical: str) -> ColumnRef:
    return ColumnRef(BIGINT_TYPE, True, alias, physical, physical)


def _stored(table: Table, names: Iterable[str]) -> frozenset[str]:
    """Return the stored columns that are read for these ones."""
    wanted, rowid = set(names), table.rowid_column
    found = {rowid.physical if rowid else ROWID} if not wanted.isdisjoint((ROWID, "_rowid_")) else set()
    pending = [column for column in table.columns if column.physical in wanted]
    while pending:
        column = pending.pop()
        if column.stored or not column.generated:
            found.add(column.physical)
        more = [each for each in _computed_from(table, column) if each.physical not in wanted]
        wanted.update([each.physical for each in more])
        pending += more
    return frozenset(found)


def _computed_from(table: Table, column: Column) -> Sequence[Column]:
    if column.generated and not column.stored:
        text = column.generated.lower()
        return [each for each in table.columns if each.name.lower().replace("`", "``") in text]
    return key_columns(table) if column.is_encrypted and not column.is_deterministic else ()


def _searches(analysis: Analysis, side: SideQueries) -> list[Search]:
    filters = _in_order(analysis, side)
    found = _of_filters(analysis, filters)
    if filters and not filters[0].unique and not analysis.skipping and any(each.parent is not None for each in filters):
        found[0] = replace(found[0], orders=cache(partial(_orders, analysis, side, filters[0], tuple(found))))
    tables = {each.source.table.id: each.source.table for each in analysis.references}
    for table in tables.values():  # a row's relevance depends on the words of all rows
        for index in table.indexes:
            if index.physical in analysis.ranked:
                texts = [table.by_name[part.column.lower()].physical for part in index.parts]
                found.append(Search(table.physical, _stored(table, texts)))
    return found


def _of_filters(analysis: Analysis, filters: Sequence[_Filter]) -> list[Search]:
    found = []
    for each in filters:
        source = each.reference.source
        search = each.search(_stored(source.table, analysis.named[source.alias] | analysis.named[""]))
        found.append(replace(search, skips=True) if source.alias in analysis.skipping else search)
    return found


def _in_order(analysis: Analysis, side: SideQueries, first: Reference | None = None) -> list[_Filter]:
    """Put `first` or the narrowest first, and let each of the others take its keys from the narrowest one before it."""
    from fauna.plan.search_bounds import end_of

    pending, placed = [], list[_Filter]()
    for reference in analysis.references:
        alias = reference.source.alias
        names = sorted(analysis.named[alias] | analysis.named[""])
        pending.append(_Filter(reference, side, None if alias in analysis.skipping else end_of(reference, names)))
    while pending:
        best = min(pending, key=lambda each: (each.reference is not first, each.rank))
        pending.remove(best)
        placed.append(best)
        for each in pending:
            each.offer(best, is_forced=first is not None)
    return placed


def _orders(analysis: Analysis, side: SideQueries, usual: _Filter, searches: tuple[Search, ...]) -> tuple[Order, ...]:
    """Return the usual order of the searches, and those in which its first takes keys from another."""
    orders = [Order(usual.size(), searches, usual.rank <= _INDEXED_RANGE)]
    for first in [each for each in analysis.references if each is not usual.reference][:_ORDERS_MAX]:
        filters = _in_order(analysis, side, first)
        if any(each.reference is usual.reference and each.parent is not None for each in filters):
            orders.append(Order(filters[0].size(), tuple(_of_filters(analysis, filters)), False))
    return tuple(orders)


@mutable
class _Equals:
    """Columns that are known to be equal to one another, and to `values`."""

    columns: dict[tuple[str, str], ColumnRef]
    values: list[Typed] = field(default_factory=list)


def _equal_columns(terms: Iterable[Term]) -> list[_Equals]:
    groups: dict[tuple[str, str], _Equals] = {}

    def group_of(column: ColumnRef) -> _Equals:
        name = column.source, column.physical
        return groups.setdefault(name, _Equals({name: column}))

    for column, other in [term.equal for term in terms if term.equal is not None]:
        group = group_of(column)
        if not isinstance(other, ColumnRef):
            group.values.append(other)
        elif (merged := group_of(other)) is not group:
            group.columns |= merged.columns
            group.values += merged.values
            groups.update(dict.fromkeys(merged.columns, group))
    return list({id(group): group for group in groups.values()}.values())


class _Filter:
    """The conditions on the rows of one reference.

    keys    by physical name, the columns that equal a parameter, each with the parameter
    others  the remaining conditions
    joined  the columns that have no known value, each with the columns of other references that it equals
    """

    def __init__(self, reference: Reference, side: SideQueries, end: End | None = None) -> None:
        from fauna.plan.row_conditions import as_equality

        self.reference, self._side, self._table = reference, side, reference.source.table
        alias, terms = reference.alias, reference.known
        terms = [as_equality(term) if term.aliases == {alias} else term for term in terms]
        self.keys: dict[str, tuple[ColumnRef, Typed]] = {}
        self.others: list[Typed] = []
        self.joined: list[tuple[ColumnRef, list[ColumnRef]]] = []
        for group in _equal_columns(terms):
            for column in group.columns.values():
                if column.source == alias:
                    self._add(column, group)
        is_value = [term.equal is not None and not isinstance(term.equal[1], ColumnRef) for term in terms]
        self.others += [term.node for term, added in zip(terms, is_value, strict=True) if term.aliases == {alias} and not added]
        self.unique = self._unique_key()
        self._end = None if self.unique else end
        self.rank = self._own_rank()
        self.parent: _Filter | None = None
        self._pairs: list[tuple[ColumnRef, ColumnRef]] = []
        self._depth = 0

    def _add(self, column: ColumnRef, group: _Equals) -> None:
        from fauna.plan.row_conditions import compared

        if not group.values:
            self.joined.append((column, [each for each in group.columns.values() if each.source != column.source]))
        for value in group.values:
            if column.physical not in self.keys and self._is_key(column, value):
                self.keys[column.physical] = column, value
            elif self.keys.get(column.physical, (None, None))[1] != value:
                self.others.append(compared(column, "=", value))

    def _is_key(self, column: ColumnRef, value: Typed) -> bool:
        """Tell whether the value is a parameter that the engine compares with the column as it is, without converting it."""
        if not isinstance(value, (e.Slot, e.SessionValue)) or self._side.places.get(value, DIRECT_MAX) >= DIRECT_MAX:
            return False
        stored, given = "INTEGER" if column.column is None else column_class(column.column), storage_class(value.type)
        return (stored == "TEXT") == (given == "TEXT") or stored == "BLOB"

    def _unique_key(self) -> list[str]:
        table = self._table
        if ROWID in self.keys:
            return [ROWID]
        for index in sorted([each for each in table.indexes if each.unique], key=lambda each: each.kind != "PRIMARY"):
            names = [table.by_name[part.column.lower()].physical for part in index.parts]
            if all(name in self.keys for name in names):
                return names
        return []

    def _own_rank(self) -> int:
        from fauna.plan.row_conditions import columns_in

        if self.unique:
            return _UNIQUE
        table = self._table
        leading = {ROWID, *[table.by_name[index.parts[0].column.lower()].physical for index in table.indexes]}
        if not leading.isdisjoint(self.keys) or self._end is not None and self._end.is_sorted:
            return _INDEXED_KEY
        if any(column.physical in leading for term in self.others for column in columns_in(term)):
            return _INDEXED_RANGE
        return _FILTERED if self.keys or self.others else _WHOLE

    def _is_indexed(self) -> bool:
        from fauna.plan.row_conditions import columns_in

        table, listed = self._table, [term for term in self.others if isinstance(term, e.Op) and term.name == "IN"]
        for index in table.indexes:
            names = [table.by_name[part.column.lower()].physical for part in index.parts]
            is_clustered = index is table.clustered_key
            tested = {
                *self.keys,
                *[column.physical for term in (listed if is_clustered else self.others) for column in columns_in(term)],
            }
            if tested.issuperset(names if is_clustered else names[:1]):
                return True
        return bool(self.unique)

    def offer(self, parent: _Filter, *, is_forced: bool) -> None:
        """Take the keys from an earlier reference, if that is the best source so far.  is_forced: the first has few rows."""
        alias, best = parent.reference.alias, self.parent
        pairs = [(own, equal[0]) for own, others in self.joined if (equal := [each for each in others if each.source == alias])]
        if not pairs or self.unique or parent._depth >= _PROBES_DEPTH_MAX:
            return
        if best is None or (parent.rank, -len(pairs)) < (best.rank, -len(self._pairs)):
            self.parent, self._pairs, self._depth = parent, pairs, parent._depth + 1
            self.rank = min(self.rank, _INDEXED_KEY if is_forced else max(parent.rank, _INDEXED_KEY))

    def _probed_keys(self) -> e.BoundQuery:
        """Return the query for the values that the parent's rows have in the joined columns."""
        assert self.parent is not None
        return self.parent._values([column for _, column in self._pairs])

    def _values(self, values: Sequence[Typed]) -> e.BoundQuery:
        """Return the query for these values of the matching rows, without NULLs."""
        from fauna.plan.row_conditions import compared, is_not

        terms = [*[compared(column, "=", value) for column, value in self.keys.values()], *self.others]
        terms += [is_not(value, "NULL") for value in values]
        if self.parent is not None:
            among = o.InSubquery(o.Among(("",) * len(self._pairs)))
            terms.append(e.QueryOp(BOOL_TYPE, True, "IN", tuple([own for own, _ in self._pairs]), among, self._probed_keys()))
        outputs = tuple([OutputColumn("", f"k{place}", value) for place, value in enumerate(values)])
        source = replace(self.reference.source, alias=self.reference.alias)
        if self._end is None or not self._end.is_sorted or self.parent is not None:
            return BoundSelect(outputs, source, e.all_of(terms))
        within, otherwise = self._end.parts()
        first = BoundSelect(outputs, source, e.all_of([*terms, within]))
        return e.BoundSetOperation("UNION ALL", first, BoundSelect(outputs, source, e.all_of(terms), limit=otherwise), outputs)

    def size(self) -> SideQuery:
        """Return the query that counts the matching rows, until they are too many for a probe."""
        rows = replace(self._values([e.Const(BIGINT_TYPE, False, 1)]), limit=e.Const(BIGINT_TYPE, False, PROBED_KEYS_MAX + 1))
        count = OutputColumn("", "n", e.AggregateOp(BIGINT_TYPE, False, "COUNT", (), o.Count()))
        return self._side.rows(BoundSelect((count,), e.DerivedSource(rows, "found"), aggregate=True))

    def search(self, uses: frozenset[str]) -> Search:
        from fauna.plan.row_conditions import compared
        from fauna.plan.search_bounds import bound_of

        names = self.unique or sorted(self.keys)
        rest = [*[compared(column, "=", value) for name, (column, value) in self.keys.items() if name not in names], *self.others]
        probe = None
        if self.parent is not None:
            probe = Probe(tuple([own.physical for own, _ in self._pairs]), self._side.distinct_rows(self._probed_keys()))
        places = tuple([self._side.places[self.keys[name][1]] for name in names])
        confirm = self._side.row_test(self.reference.alias, e.all_of(rest)) if rest else None
        table, is_unique = self._table, bool(self.unique)
        clustered = table.clustered_key.parts if is_unique and table.clustered_key is not None else ()
        is_secondary = is_unique and names not in ([ROWID], [table.by_name[part.column.lower()].physical for part in clustered])
        bound = None if self._end is None else bound_of(self.reference.alias, self._end, self._side)
        return Search(
            table.physical, uses, tuple(names), places, is_unique, confirm, probe, bound, is_secondary=is_secondary,
            is_indexed=self._is_indexed(),
        )  # fmt: skip
