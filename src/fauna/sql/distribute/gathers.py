"""Compilation of fragments into gathers: their scratch tables, their lookups and their first rows.  Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Column
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.sqlite.columns import collate_clause, storage_class
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    GatheredSource,
    Op,
    OrderKey,
    OutputColumn,
    SessionValue,
    Slot,
    TableSource,
    Typed,
    ValueList,
    condition_of,
    conjuncts,
    has_window,
)
from fauna.ir.operations import AMONG, Is
from fauna.plan.compiler import Compiler
from fauna.plan.distribution import FIRST_ROWS, KEYS, Finish, FirstRows, Gather, Lookup, Narrowed, Route
from fauna.plan.parameters import ShardStatement, value_of
from fauna.sql.bind.bound_trees import everything, rewritten
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.security.barrier import is_leakproof
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.conditions import aliases_in, is_silent, is_stable, repeated
from fauna.sql.distribute.equalities import Edge, correlated_columns, edges_of, searched_columns
from fauna.sql.distribute.fragments import Fragment, Layout, column_tests, is_indexed, shown, table_name, tables_in
from fauna.sql.distribute.from_clause import required_sources
from fauna.sql.distribute.partial_aggregates import GATHERED
from fauna.sql.distribute.query_parts import ROWID, column_of, has_row_numbers, ordered_by, unique_keys
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import BIGINT_TYPE, INTEGERS, NULL_TYPE, Kind, Stored

_VARIANTS_MAX: Final = 16
_LOOKUPS_MAX: Final = 32  # of one gather
_FIRST_ROWS: Final = SessionValue(BIGINT_TYPE, False, FIRST_ROWS)


def gather_of(context: BindContext, table: str, layout: Layout, route: Route) -> Gather:
    """Return the gather for a SELECT that always runs as it is."""
    members = tables_in(layout.select)
    return Gather(
        table, layout.columns, context.compiler.statement(layout.select), route, shown(layout.select),
        tables=tuple([each.table for each in members]), names=", ".join(dict.fromkeys(each.name for each in members)),
        guarded=context.guards > 0, remote=context.remote,
    )  # fmt: skip


def compiled(
    context: BindContext, query: BoundQuery, fragments: Sequence[Fragment], *, ordered: bool
) -> tuple[list[Gather], BoundQuery]:
    """Return the gathers for a query over fragments, and the query over their scratch tables."""
    assembly = _Assembly(context, query, fragments, ordered)

    def named(part: Any) -> Any:
        return replace(part, table=assembly.results[part.table]) if isinstance(part, GatheredSource) else None

    return [assembly.gather(each) for each in fragments], rewritten(query, named)


class _Assembly:
    """The facts about all fragments of a query that each gather depends on.

    tables   the scratch table that each fragment's rows are copied to
    results  the one that the query reads, which differs for a subquery
    """

    def __init__(self, context: BindContext, query: BoundQuery, fragments: Sequence[Fragment], ordered: bool) -> None:
        self._context = context
        self._fragments = {each.name: each for each in fragments}
        needed: dict[str, set[str]] = {}
        for part in everything(query):
            if isinstance(part, ColumnRef):
                needed.setdefault(part.source, set()).add(part.physical)
        correlated = set(correlated_columns(query))
        self._searched = set(searched_columns(query))
        self._edges = edges_of(query, self._fragments) if len(fragments) > 1 else {}
        self._first = _sorted_fragment(query, self._fragments) if not context.guards else None
        self._layouts: dict[str, Layout] = {}
        self._indexes: dict[str, tuple[str, ...]] = {}
        self.tables: dict[str, str] = {}
        self.results: dict[str, str] = {}
        for each in fragments:
            numbered = ordered or self._first is not None and self._first[0] is each
            layout = self._layouts[each.name] = each.layout(needed.get(each.alias, ()), ordered=numbered)
            columns = layout.columns if each.split is None else _result_columns(each.select)
            index = self._indexes[each.name] = _indexable(
                each, columns, {name for alias, name in correlated if alias == each.alias}
            )
            self.tables[each.name] = table_name(each.name, layout.columns, index)
            self.results[each.name] = (
                self.tables[each.name] if each.split is None else table_name(f"{each.name}r", columns, index)
            )

    def gather(self, fragment: Fragment) -> Gather:
        name, compiler = fragment.name, self._context.compiler
        layout, finish = self._layouts[name], None
        if fragment.split is not None:
            merging = replace(fragment.split.finish, source=GatheredSource(self.tables[name], GATHERED))
            finish = Finish(self.results[name], _result_columns(fragment.select), compiler.statement(merging))
        tests = column_tests(fragment.select, fragment.members)
        fixed = {(source.alias, test.column) for source, test in tests if test.values}
        found = [self._lookup(fragment, edge, fixed) for edge in self._usable_edges(fragment)]
        keys = {edge.key for edges in self._edges.values() for edge in edges if edge.source == name}
        joined = keys | {edge.column for edge in self._edges.get(name, ())}
        searched = {column for alias, column in self._searched if alias == fragment.alias and _has_index(fragment, column)}
        first_rows, order = self._first_rows(fragment)
        columns = [column for _, column in found]
        return replace(
            gather_of(self._context, self.tables[name], layout, fragment.route),
            past=all(each.past is not None for each in fragment.members),
            looked_up=self._indexes[name],
            joined=_indexable(fragment, finish.columns if finish else layout.columns, joined - set(self._indexes[name][:1])),
            searched=_indexable(fragment, layout.columns, searched),
            tests=tuple([test for _, test in tests]),
            reduces=finish is not None,
            lookups=tuple([lookup for lookup, _ in found]),
            narrowed=_narrowing(compiler, layout.select, columns, order, remote=self._context.remote) if found or order else None,
            finish=finish,
            first_rows=first_rows,
        )

    def _usable_edges(self, fragment: Fragment) -> list[Edge]:
        # Keys may come from rows that a policy hides, so no warning or error may tell which rows were looked up.
        if self._context.guards and (fragment.split is not None or not all(map(is_leakproof, conjuncts(fragment.select.where)))):
            return []
        edges = sorted(self._edges.get(fragment.name, ()))
        return [each for each in edges if fragment.stored_column(each.column) and fragment.can_narrow(each.column)][:_LOOKUPS_MAX]

    def _lookup(self, fragment: Fragment, edge: Edge, fixed: Collection[tuple[str, str]]) -> tuple[Lookup, ColumnRef]:
        """Return the lookup, and the column that it searches on the shards."""
        stored, other = fragment.stored_column(edge.column), self._fragments[edge.source]
        assert stored is not None
        (source, column), origin = stored, other.stored_column(edge.key)
        key = ColumnRef(column.sql_type, True, GATHERED, edge.key, edge.key)
        is_given = Op(BIGINT_TYPE, False, "IS NOT NULL", (key,), Is("NULL", negated=True))
        keys = BoundSelect(
            (OutputColumn("", "k1", key),), GatheredSource(self.results[other.name], GATHERED), is_given, distinct=True
        )
        same = [
            self._fragments[each.source].stored_column(each.key)
            for each in sorted(self._edges[fragment.name])
            if each.column == edge.column
        ]
        domains = [
            each[0].table for each in (stored, *same) if each is not None and {each[1].physical} in unique_keys(each[0].table)
        ]
        lookup = Lookup(
            self.tables[other.name],
            self._context.compiler.statement(keys),
            source.table,
            column.physical,
            is_indexed(source, column.physical, [name for alias, name in fixed if alias == source.alias]),
            next(iter(domains), None),
            self._shard_of(source, column),
            f"{source.name}.{column.name} = " + (f"{origin[0].name}.{origin[1].name}" if origin is not None else "<subquery>"),
        )
        return lookup, column_of(source, column)

    def _shard_of(self, source: TableSource, column: Column) -> Callable[[Stored], int | None] | None:
        placement, kind = placement_of(source.table), column.sql_type.kind
        if source.past is not None or source.table.temporary or placement.kind != "HASH" or placement.columns != (column,):
            return None
        stored_as = (
            int
            if kind in INTEGERS
            else str
            if kind in (Kind.CHAR, Kind.VARCHAR)
            else bytes
            if kind in (Kind.BINARY, Kind.VARBINARY)
            else None
        )
        if column.declared or stored_as is None:
            return None
        owners, slot = self._context.catalog.slots.owners, slot_function(placement.columns, casefold_key)
        return lambda key: owners[slot((key,))] if type(key) is stored_as else None

    def _first_rows(self, fragment: Fragment) -> tuple[FirstRows | None, tuple[OrderKey, ...]]:
        """Return the plan for fetching only the first rows, and their order on the shards."""
        if self._first is None or self._first[0] is not fragment:
            return None, ()
        select, root = self._first[1], fragment.members[0]
        order = tuple([replace(key, expr=repeated(ordered_by(select, key)), position=0) for key in select.order_by])
        number = rowid_of(fragment.alias)
        surplus = BoundSelect(
            (OutputColumn("", "k1", number),), GatheredSource(self.tables[fragment.name], fragment.alias),
            order_by=(*order, OrderKey(number)), limit=Const(BIGINT_TYPE, False, -1), offset=_FIRST_ROWS,
        )  # fmt: skip
        on_shard = (*fragment.on_shard(order), OrderKey(rowid_of(root.alias)))
        leading = on_shard[0].expr
        indexed = (
            isinstance(leading, ColumnRef)
            and leading.source == root.alias
            and (leading.physical == ROWID or is_indexed(root, leading.physical))
        )
        limit, offset = (value_of(repeated(each or Const(BIGINT_TYPE, False, 0))) for each in (select.limit, select.offset))
        return FirstRows(limit, offset, self._context.compiler.statement(surplus), indexed), on_shard


def _sorted_fragment(query: BoundQuery, fragments: dict[str, Fragment]) -> tuple[Fragment, BoundSelect] | None:
    """Return the fragment whose first rows give the first rows of a query with LIMIT, and that query."""
    if not isinstance(query, BoundSelect) or query.limit is None or query.aggregate or query.group_by or query.distinct:
        return None
    if query.having is not None or has_window(query):
        return None
    if not all(each is None or isinstance(each, (Const, Slot, SessionValue)) for each in (query.limit, query.offset)):
        return None
    keys = [ordered_by(query, key) for key in query.order_by]
    if not all(map(is_silent, keys)) or not is_stable(query):
        return None
    named = {alias for key in keys for alias in aliases_in(key)}
    for source in required_sources(query.source):
        if isinstance(source, GatheredSource) and named <= {source.alias}:
            fragment = fragments[source.table]
            return (fragment, query) if has_row_numbers(fragment.members[0]) else None
    return None


def _result_columns(select: BoundSelect) -> tuple[str, ...]:
    """Define the scratch table for the result of a subquery.  A column has a type where an index on it needs one."""
    return tuple(
        [f"c{place} {_class_of(each.expr)}{collate_clause(each.expr.type)}" for place, each in enumerate(select.outputs)]
    )


def _class_of(expr: Typed) -> str:
    if isinstance(expr, ColumnRef) and expr.table is not None and expr.column is not None and not expr.column.secret:
        return storage_class(expr.column.sql_type)
    return "INTEGER" if isinstance(expr, AggregateOp) and expr.name == "COUNT" else "ANY"


def _has_index(fragment: Fragment, name: str) -> bool:
    """Return whether a column of the scratch table has an index on the shards."""
    stored = fragment.stored_column(name)
    return stored is not None and is_indexed(stored[0], stored[1].physical)


def _indexable(fragment: Fragment, definitions: Sequence[str], names: Collection[str]) -> tuple[str, ...]:
    """Return those of the named columns that an index would help to search."""
    found = [each.split()[0] for each in definitions if not each.endswith("PRIMARY KEY")]
    stored = {name: fragment.stored_column(name) for name in found if name in names}
    return tuple([name for name, column in stored.items() if column is None or not column[1].secret])


def _narrowing(
    compiler: Compiler, select: BoundSelect, columns: Sequence[ColumnRef], order: tuple[OrderKey, ...], *, remote: bool
) -> Narrowed:
    """Return the function that compiles a gather's statement for the lookups that a run chooses."""

    def among_keys(place: int) -> Typed:
        column = columns[place]
        has_bytes = storage_class(column.type) in ("BLOB", "ANY")
        keys = ValueList(NULL_TYPE, True, (SessionValue(NULL_TYPE, False, f"{KEYS}{place}"),), 0, has_bytes)
        return Op(BIGINT_TYPE, True, "IN", (column, keys), AMONG)

    def as_filter(test: Typed) -> Typed:
        # SQLite cannot see how long a list is, and would search an index for it.  MariaDB can.
        return test if remote else Op(BIGINT_TYPE, False, "IS TRUE", (test,), Is("TRUE"))

    @lru_cache(maxsize=_VARIANTS_MAX)
    def narrowed(searched: int, filters: tuple[int, ...], first_rows: bool) -> ShardStatement:
        tests = [among_keys(searched)] if searched >= 0 else []
        tests += [as_filter(among_keys(place)) for place in filters]
        found = replace(select, where=condition_of([*conjuncts(select.where), *tests]))
        return compiler.statement(replace(found, order_by=order, limit=_FIRST_ROWS) if first_rows else found)

    return narrowed
