"""Push-down planning for queries over several shards: what runs on the shards, and how the results are combined.  Pure.

A SELECT whose rows each shard can produce alone (`_Local`: one sharded table, or several joined on their shard keys, plus
broadcast tables) runs on the shards, with as much of its grouping, order and limit as possible, and is finished in the
scratch database.  Any other query runs in the scratch database, on only the rows and columns that it can need.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.columns import collate_clause, column_class, column_collation
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    BoundValues,
    ColumnRef,
    Const,
    CteSource,
    DerivedSource,
    GatheredSource,
    InfoSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    Source,
    TableSource,
    Typed,
    WindowOp,
    has_aggregate,
    has_window,
)
from fauna.ir.operations import AND, EQUAL, Average, Count, Extreme, FullTextRelevance, LimitPlusOffset, Near, Sum, SumOfCounts
from fauna.plan.compiler import Compiler
from fauna.plan.distribution import Distribution, Gather, Route
from fauna.plan.parameters import ShardStatement
from fauna.sql.bind.bound_trees import everything, with_parts
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.terms import conjuncts
from fauna.sql.distribute.place import is_spread
from fauna.sql.distribute.shard_pruning import equal_columns, everywhere, first, route_of_source, terms_of, together
from fauna.sqltypes import BIGINT_TYPE, CHARS, INTEGERS, Kind

_ROWID: Final = "_rowid_"
_MOVED: Final = -1  # matches no version of a slot map


def distribute(context: BindContext, query: BoundQuery) -> Distribution | None:
    """Plan a distributed query; return None if the first shard has everything that it reads."""
    catalog = context.catalog
    if catalog.slots.shards == 1 and not context.times.moments:
        return None
    mentions = list(mentions_of(query))
    apart = _apart(context, query) if any(source.past is not None for source, _ in mentions) else None
    if not any(is_spread(catalog, source.table) for source, _ in mentions):
        return Distribution(first, (), None, apart=apart) if apart is not None else None
    distributor = _Distributor(context.catalog, context.compiler, query)
    if isinstance(query, BoundSelect) and distributor.pushed:
        home = _route_of_rows(catalog, query)
    else:
        home = together([route_of_source(catalog, source, terms) for source, terms in mentions])
    gathers, final = distributor.distribute()
    return Distribution(home, gathers, final, distributor.by_row, apart)


def _apart(context: BindContext, query: BoundQuery) -> Distribution:
    distributor = _Distributor(context.catalog, context.compiler, query)
    distributor.pushed = False
    return Distribution(everywhere, *distributor.distribute())


def _route_of_rows(catalog: Catalog, select: BoundSelect) -> Route:
    """Return the route of a pushed-down SELECT; its subqueries read the same shards."""
    assert select.source is not None
    where = conjuncts(select.where) if select.where is not None else []
    return together([route_of_source(catalog, source, terms) for source, terms in terms_of(select.source, where)])


# ── what a query reads ───────────────────────────────────────────────────────────────────────────────────────────


def mentions_of(query: BoundQuery, outer: Sequence[Typed] = ()) -> Iterator[tuple[TableSource, list[Typed]]]:
    """Yield every table reference with the equalities that hold for it.  outer: those of the query around a correlated one."""
    for cte in query.ctes:
        yield from mentions_of(cte.query)
    if isinstance(query, BoundSetOperation):
        yield from mentions_of(query.left, outer)
        yield from mentions_of(query.right, outer)
        return
    if isinstance(query, BoundValues):
        for row in query.rows:
            for node in row:
                yield from _mentions_in(node, outer)
        return
    terms = [*outer, *(conjuncts(query.where) if query.where is not None else ())]
    if query.source is not None:
        yield from terms_of(query.source, terms)
        for source in _sources(query.source):
            if isinstance(source, DerivedSource):
                yield from mentions_of(source.query)
            elif isinstance(source, JoinSource) and source.on is not None:
                yield from _mentions_in(source.on, terms)
    for node in _expressions(query):
        yield from _mentions_in(node, terms)


def _mentions_in(node: Any, terms: Sequence[Typed]) -> Iterator[tuple[TableSource, list[Typed]]]:
    for inner in _nodes(node):
        if isinstance(inner, QueryOp):
            yield from mentions_of(inner.query, terms)


def _sources(source: Source) -> Iterator[Source]:
    yield source
    if isinstance(source, JoinSource):
        yield from _sources(source.left)
        yield from _sources(source.right)


def _expressions(select: BoundSelect) -> Iterator[Typed]:
    for output in select.outputs:
        yield output.expr
    for node in (select.where, select.having, select.limit, select.offset):
        if node is not None:
            yield node
    for key in (*select.group_by, *select.order_by):
        if key.expr is not None:
            yield key.expr


def _nodes(node: Any) -> Iterator[Typed]:
    """Yield `node` and all expressions in it, without descending into subqueries."""
    if isinstance(node, OrderKey):
        node = node.expr
    if not isinstance(node, Typed):
        return
    yield node
    if isinstance(node, (Op, QueryOp)):
        children: Sequence[Any] = node.args
    elif isinstance(node, AggregateOp):
        children = (*node.args, *node.order_by)
    elif isinstance(node, WindowOp):
        children = (node.function, *node.partition_by, *node.order_by)
    else:
        return
    for child in children:
        yield from _nodes(child)


# ── what can be done on each shard by itself ─────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class _Local:
    """A row source whose rows each shard can produce alone.

    keys   column lists, each equal to the shard key; empty if every shard produces the same rows
    slots  the version of the slot map that places the rows; sources with different versions are never co-located
    """

    keys: tuple[tuple[ColumnRef, ...], ...]
    slots: int = _MOVED

    def meets(self, other: _Local, terms: Sequence[Typed]) -> bool:
        """Return whether rows that are joined by `terms` are on the same shard."""
        return self.slots == other.slots != _MOVED and _meet(self.keys, other.keys, terms)


class _Distributor:
    def __init__(self, catalog: Catalog, compiler: Compiler, query: BoundQuery) -> None:
        self.catalog = catalog
        self.compiler = compiler
        self.query = query
        self.gathers: list[Gather] = []
        self.fetched: dict[str, GatheredSource] = {}
        self.correlated: set[tuple[str, str]] = set()
        self.by_row = False
        self.ordered = not _is_indifferent(query)
        self.pushed = isinstance(query, BoundSelect) and not query.ctes and self._is_pushed(query)

    def distribute(self) -> tuple[tuple[Gather, ...], ShardStatement | None]:
        query = self.query
        if isinstance(query, BoundSelect) and self.pushed:
            if self._is_concatenation(query):
                part = query
                if isinstance(query.source, TableSource) and not query.group_by:
                    # Rowid order, as a single shard would return them.
                    rowid = ColumnRef(BIGINT_TYPE, True, query.source.alias, _ROWID, _ROWID)
                    part = replace(query, outputs=(*query.outputs, OutputColumn("", "r", rowid)), order_by=(OrderKey(rowid),))
                    self.by_row = True
                self._gather(part, [f"c{i}" for i in range(len(part.outputs))])
                return tuple(self.gathers), None
            final: BoundQuery = self._merged(query)
        else:
            final = self._query(query)
        return tuple(self.gathers), self.compiler.statement(final)

    def _local(self, source: Source | None, where: Sequence[Typed]) -> _Local | None:
        if isinstance(source, TableSource):
            placement = placement_of(source.table)
            if source.table.temporary or placement.kind == "SINGLE":
                return None
            slots = self.catalog.slots if source.past is None else source.past.slots
            if placement.kind == "BROADCAST":
                return _Local(()) if self._is_on_all(source) else None
            if slots is None:  # a row may have been on one shard first and then on another
                return _Local(((ColumnRef(BIGINT_TYPE, True, source.alias, "", ""),),))
            columns = [ColumnRef(c.sql_type, True, source.alias, c.physical, c.name) for c in placement.columns]
            return _Local((tuple(columns or [ColumnRef(BIGINT_TYPE, True, source.alias, _ROWID, _ROWID)]),), slots.version)
        if not isinstance(source, JoinSource):
            return None
        on = conjuncts(source.on) if source.on is not None else []
        inner = source.kind == "INNER"
        # Below an outer join's other side, WHERE says nothing about which rows find a partner.
        left = self._local(source.left, [*where, *on] if inner else ())
        right = self._local(source.right, [*where, *on] if inner else ())
        if left is None or right is None:
            return None
        if not left.keys and not right.keys:
            return left
        if inner:
            if not left.keys or not right.keys:
                return left if left.keys else right
            return _Local(left.keys + right.keys, left.slots) if left.meets(right, [*where, *on]) else None
        kept, other = (left, right) if source.kind == "LEFT" else (right, left)
        if not kept.keys:
            return None  # each shard would emit the same unmatched rows
        return kept if not other.keys or kept.meets(other, on) else None

    def _is_on_all(self, source: TableSource) -> bool:
        """Return whether every shard has a copy of the BROADCAST table; a shard added later lacks its history."""
        return source.past is None or source.past.slots is not None and source.past.slots.shards == self.catalog.slots.shards

    def _is_pushed(self, select: BoundSelect) -> bool:
        """Return whether each shard can run the SELECT on its own rows, and doing so is a gain."""
        if select.source is None or select.rollup or has_window(select):
            return False
        if select.having is not None and not select.group_by:
            return False
        where = conjuncts(select.where) if select.where is not None else []
        local = self._local(select.source, where)
        if local is None or not local.keys:
            return False
        if not self._is_computed_there(select, self._semi_joins(where, local)):
            return False
        for source in _sources(select.source):
            if isinstance(source, JoinSource) and source.on is not None:
                for inner in _nodes(source.on):
                    if isinstance(inner, QueryOp) or isinstance(inner, Op) and not inner.deterministic:
                        return False
        if self._groups_are_local(select, local):
            return True
        if not select.aggregate and not select.group_by:
            return True
        return _can_be_merged(select) and (bool(select.group_by) or not _has_bare_columns(select))

    def _semi_joins(self, where: Sequence[Typed], local: _Local) -> set[int]:
        """Return the ids of the EXISTS and IN tests in WHERE that are joined to `local` on the shard keys, and so are
        co-located.
        """
        found = set()
        for term in where:
            for inner in _nodes(term):
                if isinstance(inner, QueryOp) and self._is_local_test(inner, local, is_term=inner is term):
                    found.add(id(inner))
        return found

    def _is_local_test(self, test: QueryOp, local: _Local, *, is_term: bool) -> bool:
        query = test.query
        if not isinstance(query, BoundSelect) or query.ctes or query.limit is not None or query.source is None:
            return False
        if query.group_by or query.aggregate or query.having is not None or has_window(query):
            return False
        terms = conjuncts(query.where) if query.where is not None else []
        if test.name == "IN" and is_term and len(test.args) == len(query.outputs) == 1:
            # False and NULL are equivalent here, unlike for NOT IN.
            terms = [*terms, Op(BIGINT_TYPE, True, "=", (test.args[0], query.outputs[0].expr), EQUAL)]
        elif test.name != "EXISTS":
            return False
        if not self._is_computed_there(query, set()):
            return False
        there = self._local(query.source, terms)
        return there is not None and bool(there.keys) and local.meets(there, terms)

    def _is_computed_there(self, select: BoundSelect, semi_joins: Container[int]) -> bool:
        """Return whether the expressions of `select` have the same values on a shard as anywhere else."""
        for expression in _expressions(select):
            for node in _nodes(expression):
                if isinstance(node, QueryOp) and id(node) not in semi_joins and not self._reads_copies_only(node.query):
                    return False
                if isinstance(node, Op) and not node.deterministic:
                    return False
        return True

    def _reads_copies_only(self, query: BoundQuery) -> bool:
        """Return whether a subquery reads only data that is complete on every shard."""
        for part in everything(query):
            if isinstance(part, (InfoSource, CteSource)) or isinstance(part, Op) and not part.deterministic:
                return False
            if isinstance(part, TableSource) and (part.table.temporary or placement_of(part.table).kind != "BROADCAST"):
                return False
            if isinstance(part, TableSource) and not self._is_on_all(part):
                return False
        return True

    def _groups_are_local(self, select: BoundSelect, local: _Local) -> bool:
        """Return whether each group is on one shard, because the group keys include the shard key."""
        grouped = [key.expr for key in select.group_by]
        return bool(grouped) and any(all(_is_among(column, grouped) for column in key) for key in local.keys)

    def _is_concatenation(self, select: BoundSelect) -> bool:
        """Return whether the result is the concatenation of the shards' rows."""
        if select.order_by or select.distinct or select.limit is not None:
            return False
        if not select.aggregate and not select.group_by and select.having is None:
            return True
        where = conjuncts(select.where) if select.where is not None else []
        local = self._local(select.source, where)
        return local is not None and self._groups_are_local(select, local)

    # ── finishing a pushed-down SELECT on the shards' results ──

    def _merged(self, select: BoundSelect) -> BoundSelect:
        where = conjuncts(select.where) if select.where is not None else []
        local = self._local(select.source, where)
        assert local is not None
        whole_groups = self._groups_are_local(select, local) or not (select.aggregate or select.group_by)
        return self._ordered(select) if whole_groups else self._regrouped(select)

    def _ordered(self, select: BoundSelect) -> BoundSelect:
        """Finish a SELECT whose groups, if any, are complete: apply DISTINCT, the order and the limit."""
        if _is_distinct_texts(select):
            # The first of equal texts is shown, as in a group.
            grouped = replace(select, distinct=False, group_by=tuple([OrderKey(o.expr) for o in select.outputs]))
            return replace(self._regrouped(grouped), distinct=True, group_by=())
        outputs = [OutputColumn("", f"c{i}", o.expr) for i, o in enumerate(select.outputs)]
        order: list[OrderKey] = []
        for key in select.order_by:
            expr = select.outputs[key.position - 1].expr if key.expr is None else key.expr
            position = next((i for i, o in enumerate(outputs) if o.expr == expr), len(outputs))
            if position == len(outputs):
                outputs.append(OutputColumn("", f"c{position}", expr))
            order.append(replace(key, expr=_column(position, expr), position=0))
        limited = select.limit is not None and not select.distinct
        first_row = -1
        # Without ORDER BY, the first rows are those that a single shard would return first; likewise among equal texts.
        by_appearance = (
            limited
            and not order
            or (select.distinct and len(outputs) > len(select.outputs) and any(o.expr.type.kind in CHARS for o in select.outputs))
        )
        if by_appearance and _has_row_numbers(select.source) and not select.group_by:
            assert isinstance(select.source, TableSource)
            first_row = len(outputs)
            outputs.append(OutputColumn("", f"c{first_row}", ColumnRef(BIGINT_TYPE, True, select.source.alias, _ROWID, _ROWID)))
        part = replace(
            select,
            outputs=tuple(outputs),
            # The first rows of the result are among the first rows of the shards.
            order_by=select.order_by if limited else (),
            limit=_first_rows(select) if limited else None,
            offset=None,
            distinct=select.distinct and len(outputs) == len(select.outputs),
        )
        source = self._gather(part, [o.alias for o in outputs], first_row)
        named = tuple(OutputColumn(o.name, o.alias, _column(i, o.expr)) for i, o in enumerate(select.outputs))
        return BoundSelect(
            named, source, order_by=tuple(order), limit=select.limit, offset=select.offset, distinct=select.distinct
        )

    def _regrouped(self, select: BoundSelect) -> BoundSelect:
        """Group on each shard, then merge the groups that have the same key."""
        source = select.source
        numbered = isinstance(source, TableSource) and self.ordered and _has_row_numbers(source)
        merge = _Merge(select, source.alias if numbered and isinstance(source, TableSource) else "")
        outputs = tuple(replace(o, expr=merge.expr(o.expr)) for o in select.outputs)
        having = merge.expr(select.having) if select.having is not None else None
        order = tuple(
            replace(key, expr=merge.expr(select.outputs[key.position - 1].expr if key.expr is None else key.expr), position=0)
            for key in select.order_by
        )
        if not merge.outputs:  # only constants: all that matters is whether a group exists
            merge.outputs.append(OutputColumn("", "c0", Const(BIGINT_TYPE, False, 1)))
        # Each shard also groups by the arguments of COUNT(DISTINCT), so that it returns their values.
        finer = (*select.group_by, *[OrderKey(arg) for arg in merge.distinct])
        part = replace(
            select, outputs=tuple(merge.outputs), group_by=finer, having=None, order_by=(), limit=None, offset=None,
            distinct=False,
        )  # fmt: skip
        gathered = self._gather(part, [o.alias for o in merge.outputs], merge.first_row)
        group_by = tuple(replace(key, expr=merge.expr(key.expr)) for key in select.group_by if key.expr is not None)
        tail = (order, select.limit, select.offset, select.distinct)
        return BoundSelect(outputs, gathered, None, group_by, having, *tail, aggregate=select.aggregate)

    def _gather(self, part: BoundSelect, columns: Sequence[str], key: int = -1) -> GatheredSource:
        """Run `part` on the shards, gathering its rows into a table with these columns, in the order of column `key`."""
        number = len(self.gathers)
        table = f"g{number}"
        part = replace(part, outputs=tuple(replace(o, alias=c) for o, c in zip(part.outputs, columns, strict=True)))
        route = _route_of_rows(self.catalog, part)
        definitions = tuple(
            f"{name} INTEGER PRIMARY KEY" if i == key else f"{name} ANY{collate_clause(o.expr.type)}"
            for i, (name, o) in enumerate(zip(columns, part.outputs, strict=True))
        )
        self.gathers.append(Gather(table, definitions, self.compiler.statement(part), route, _shown(part)))
        return GatheredSource(table, table)

    # ── queries that run in the scratch database, on fetched tables ──

    def _query(self, query: BoundQuery) -> BoundQuery:
        self.correlated = set(_correlated_columns(query))
        replaced: BoundQuery = self._with_tables(query, self._needed(query))
        return replaced

    def _needed(self, query: BoundQuery) -> dict[str, dict[str, ColumnRef]]:
        """Return the referenced columns, by the SQL alias of their source."""
        needed: dict[str, dict[str, ColumnRef]] = {}
        for part in everything(query):
            if isinstance(part, ColumnRef):
                needed.setdefault(part.source, {})[part.physical] = part
        return needed

    def _with_tables(self, query: BoundQuery, needed: dict[str, dict[str, ColumnRef]]) -> Any:
        filters = {source.alias: terms for source, terms in _filters_of(query)}
        # A filter that ran on the shards need not run, or warn, again.
        tested = {id(term) for terms in filters.values() for term in terms}
        routes = {source.alias: terms for source, terms in mentions_of(query)}

        def change(tree: Any) -> Any:
            if isinstance(tree, TableSource):
                return self._fetched(tree, needed.get(tree.alias, {}), filters.get(tree.alias, []), routes.get(tree.alias, []))
            if isinstance(tree, Op) and isinstance(tree.operation, FullTextRelevance):
                tree = replace(tree, operation=replace(tree.operation, index="", alone=True))
            elif isinstance(tree, Op) and isinstance(tree.operation, Near):
                return Const(tree.type, False, 1)  # already evaluated on the shards
            if isinstance(tree, BoundSelect) and tree.where is not None:
                tree = replace(tree, where=_untested(tree.where, tested))
            elif isinstance(tree, JoinSource) and tree.on is not None:
                tree = replace(tree, on=_untested(tree.on, tested))
            return with_parts(tree, change)

        return change(query)

    def _fetched(
        self, source: TableSource, columns: Collection[str], filters: Sequence[Typed], terms: Sequence[Typed]
    ) -> GatheredSource:
        table, alias = source.table, source.alias
        if alias in self.fetched:  # an expression that is written twice: in the select list and in ORDER BY
            return self.fetched[alias]
        columns = _with_bound_keys(table, columns)
        chosen = [column for column in table.columns if column.physical in columns and column is not table.rowid_column]
        definitions = [f"{c.physical} {column_class(c)}{column_collation(c)}" for c in chosen]
        outputs = [OutputColumn("", c.physical, ColumnRef(c.sql_type, True, alias, c.physical, c.name)) for c in chosen]
        rowid = table.rowid_column.physical if table.rowid_column is not None else _ROWID
        if not _has_row_numbers(source):
            if not chosen:
                definitions, outputs = ["r ANY"], [OutputColumn("", "r", ColumnRef(BIGINT_TYPE, True, alias, _ROWID, _ROWID))]
        elif self.ordered or not chosen or rowid in columns:
            # Rowid order reads the rows as a single shard would.
            definitions.insert(0, f"{rowid} INTEGER PRIMARY KEY")
            outputs.insert(0, OutputColumn("", rowid, ColumnRef(BIGINT_TYPE, True, alias, _ROWID, _ROWID)))
        where = None
        if filters:
            where = filters[0] if len(filters) == 1 else _all_of(filters)
        part = BoundSelect(tuple(outputs), source, where)
        name = f"g{len(self.gathers)}"
        route = route_of_source(self.catalog, source, terms)
        past = source.past is not None
        index = tuple([c.physical for c in chosen if (alias, c.physical) in self.correlated and not c.secret])
        self.gathers.append(Gather(name, tuple(definitions), self.compiler.statement(part), route, _shown(part), past, index))
        self.fetched[alias] = GatheredSource(name, alias)
        return self.fetched[alias]


def _correlated_columns(query: BoundQuery) -> Iterator[tuple[str, str]]:
    """Yield the columns, as (SQL alias, physical name), that a subquery's WHERE equates with a value of an outer query."""
    for part in everything(query):
        for term in conjuncts(part.where) if isinstance(part, BoundSelect) and part.where is not None else ():
            if isinstance(term, Op) and term.name == "=" and len(term.args) == 2:
                for column, value in (term.args, term.args[::-1]):
                    is_outer = [node.outer for node in _nodes(value) if isinstance(node, ColumnRef)]
                    if isinstance(column, ColumnRef) and not column.outer and is_outer and all(is_outer):
                        yield column.source, column.physical


def _with_bound_keys(table: Table, columns: Collection[str]) -> Collection[str]:
    """Add the primary key to the columns if one is encrypted, because decryption needs it."""
    key = table.primary_key
    if key is None or not any(column.is_encrypted and column.physical in columns for column in table.columns):
        return columns
    return {*columns, *[table.by_name[part.column.lower()].physical for part in key.parts]}


def _has_row_numbers(source: Source | None) -> bool:
    """Return whether the source is a table with one version of each row, which a time range is not."""
    return isinstance(source, TableSource) and (source.past is None or source.past.slots is not None)


def _meet(here: tuple[tuple[ColumnRef, ...], ...], there: tuple[tuple[ColumnRef, ...], ...], terms: Sequence[Typed]) -> bool:
    """Return whether `terms` equate the two shard keys, column by column."""
    equal = {_pair(*columns) for term in terms if (columns := equal_columns(term)) is not None}
    return any(
        len(one) == len(other) and all(_pair(a, b) in equal for a, b in zip(one, other, strict=True))
        for one in here
        for other in there
    )


def _pair(one: ColumnRef, other: ColumnRef) -> frozenset[tuple[str, str]]:
    return frozenset([(one.source, one.physical), (other.source, other.physical)])


def _is_among(column: ColumnRef, grouped: Sequence[Typed | None]) -> bool:
    return any(isinstance(g, ColumnRef) and (g.source, g.physical) == (column.source, column.physical) for g in grouped)


def _column(position: int, node: Typed) -> ColumnRef:
    return ColumnRef(node.type, node.nullable, "g0", f"c{position}", f"c{position}")


def _first_rows(select: BoundSelect) -> Typed | None:
    """Return how many rows of each shard LIMIT and OFFSET may need."""
    if select.limit is None or select.offset is None:
        return select.limit
    return Op(BIGINT_TYPE, False, "+", (select.limit, select.offset), LimitPlusOffset())


def _untested(condition: Typed, tested: set[int]) -> Typed | None:
    """Return the terms of a conjunction that remain to be tested."""
    terms = conjuncts(condition)
    left = [term for term in terms if id(term) not in tested]
    if len(left) == len(terms):
        return condition
    return _all_of(left) if len(left) > 1 else left[0] if left else None


def _all_of(terms: Sequence[Typed]) -> Op:
    return Op(BIGINT_TYPE, True, "AND", tuple(terms), AND)


def _shown(part: BoundSelect) -> str:
    """Describe the pushed-down work for EXPLAIN."""
    done = ["filter"] if part.where is not None else []
    if part.where is not None and any(isinstance(node, QueryOp) for node in _nodes(part.where)):
        done.append("semi-join")
    if isinstance(part.source, JoinSource):
        done.append("join")
    if part.aggregate or part.group_by:
        done.append("aggregate")
    if part.distinct:
        done.append("distinct")
    if part.limit is not None:
        done.append("limit")
    return ", ".join(done)


# ── filter push-down for fetched tables ──────────────────────────────────────────────────────────────────────────


def _filters_of(query: BoundQuery) -> Iterator[tuple[TableSource, list[Typed]]]:
    """Yield every table reference with the conditions on it alone, which can run on the shards."""
    for part in everything(query):
        if isinstance(part, BoundSelect) and part.source is not None:
            yield from _filters(part.source, conjuncts(part.where) if part.where is not None else [])


def _filters(source: Source, terms: Sequence[Typed]) -> Iterator[tuple[TableSource, list[Typed]]]:
    if isinstance(source, TableSource):
        yield source, [term for term in terms if _is_about(term, source.alias)]
    elif isinstance(source, JoinSource):
        on = conjuncts(source.on) if source.on is not None else []
        inner = source.kind == "INNER"
        left = [*terms, *on] if inner else terms if source.kind == "LEFT" else on
        right = [*terms, *on] if inner else terms if source.kind == "RIGHT" else on
        yield from _filters(source.left, left)
        yield from _filters(source.right, right)


def _is_about(term: Typed, alias: str) -> bool:
    """Return whether a condition reads only this table reference, and may be evaluated any number of times."""
    named = False
    for node in _nodes(term):
        if isinstance(node, (QueryOp, AggregateOp, WindowOp)) or isinstance(node, Op) and not node.deterministic:
            return False
        if isinstance(node, ColumnRef):
            if node.source != alias:
                return False
            named = True
    return named


# ── aggregates in two steps ──────────────────────────────────────────────────────────────────────────────────────


def _has_bare_columns(select: BoundSelect) -> bool:
    """Return whether a column is named outside aggregates; a shard without rows has no value for it."""

    def bare(node: Any) -> bool:
        if isinstance(node, ColumnRef):
            return True
        return isinstance(node, (Op, QueryOp)) and any(bare(arg) for arg in node.args)

    return any(bare(node) for node in _expressions(replace(select, where=None)))


def _can_be_merged(select: BoundSelect) -> bool:
    return all(
        _is_two_step(node) for expression in _expressions(select) for node in _nodes(expression) if isinstance(node, AggregateOp)
    )


def _is_two_step(node: AggregateOp) -> bool:
    if node.distinct:
        return node.name == "COUNT" and len(node.args) == 1 and isinstance(node.args[0], ColumnRef)
    if node.name in ("MIN", "MAX"):
        # Of texts that are equal, the one that came first is shown.
        return node.type.kind not in CHARS
    # A sum of DOUBLEs depends on the order in which they are added.
    exact = node.type.kind is Kind.DECIMAL
    return node.name == "COUNT" or exact and node.name in ("SUM", "AVG")


def _is_distinct_texts(select: BoundSelect) -> bool:
    """Return whether this is SELECT DISTINCT of plain columns of one table, some of them texts, ordered only by those."""
    columns = [o.expr for o in select.outputs]
    ordered = [key.expr for key in select.order_by if key.expr is not None]
    return (
        select.distinct
        and not select.group_by
        and not select.aggregate
        and isinstance(select.source, TableSource)
        and all(isinstance(expr, ColumnRef) for expr in columns)
        and all(expr in columns for expr in ordered)
        and any(expr.type.kind in CHARS for expr in columns)
    )


_ALIKE: Final = INTEGERS | {Kind.DECIMAL, Kind.YEAR, Kind.DATE}
"""Kinds of columns whose values are the same to the bit when they are equal."""


def _is_indifferent(query: BoundQuery) -> bool:
    """Return whether the result is independent of row order: exact aggregates, group keys whose equal values are identical,
    and no warnings about a row's value.
    """
    if not isinstance(query, BoundSelect) or query.ctes or query.source is None or query.rollup or has_window(query):
        return False
    if not (query.aggregate or query.group_by) or not _can_be_merged(query):
        return False
    sources = list(_sources(query.source))
    if not all(isinstance(source, (TableSource, JoinSource)) for source in sources):
        return False
    conditions = [source.on for source in sources if isinstance(source, JoinSource) and source.on is not None]
    for expression in (*_expressions(query), *conditions):
        for node in _nodes(expression):
            if isinstance(node, QueryOp) or isinstance(node, Op) and not node.deterministic:
                return False
            if isinstance(node, (ColumnRef, AggregateOp)) and node.type.kind not in _ALIKE:
                return False
    keys = [key.expr for key in query.group_by]

    def shows_a_row(node: Any) -> bool:
        if isinstance(node, ColumnRef):
            return node not in keys
        return isinstance(node, Op) and any(map(shows_a_row, node.args))

    # WHERE applies to rows; everything else applies to groups.
    of_groups = _expressions(replace(query, where=None))
    return all(isinstance(key, ColumnRef) for key in keys) and not any(map(shows_a_row, of_groups))


class _Merge:
    """A two-phase split of a grouping SELECT: each shard computes `outputs`, and `expr` builds the rest from them."""

    def __init__(self, select: BoundSelect, table: str) -> None:
        """Start the split.  table: the SQL alias of the only table that is read, or ""."""
        self.outputs: list[OutputColumn] = []
        self.distinct: list[Typed] = []  # what COUNT(DISTINCT …) counts
        self.first_row = -1  # the output with the rowid of a group's first row, whose spelling of the keys is shown
        self._keys = [key.expr for key in select.group_by]
        if table and self._keys:
            self.first_row = 0
            rowid = ColumnRef(BIGINT_TYPE, True, table, _ROWID, _ROWID)
            self._place(AggregateOp(BIGINT_TYPE, True, "MIN", (rowid,), Extreme(greatest=False)))
        for key in self._keys:
            assert key is not None
            self._place(key)

    def _place(self, node: Typed) -> ColumnRef:
        for position, output in enumerate(self.outputs):
            if output.expr == node:
                return _column(position, node)
        self.outputs.append(OutputColumn("", f"c{len(self.outputs)}", node))
        return _column(len(self.outputs) - 1, node)

    def expr(self, node: Typed | None) -> Any:
        if node is None:
            return None
        if node in self._keys or isinstance(node, ColumnRef):
            return self._place(node)
        if isinstance(node, AggregateOp):
            return self._aggregate(node)
        if isinstance(node, Op):
            if not has_aggregate(node) and any(isinstance(inner, ColumnRef) for inner in _nodes(node)):
                return self._place(node)
            return replace(node, args=tuple(self.expr(arg) for arg in node.args))
        if isinstance(node, QueryOp):
            return self._place(node)
        return node

    def _aggregate(self, node: AggregateOp) -> Typed:
        if node.distinct:
            (counted,) = node.args
            if counted not in self.distinct:
                self.distinct.append(counted)
            return replace(node, args=(self._place(counted),))
        if node.name == "COUNT":
            return replace(node, args=(self._place(node),), operation=SumOfCounts())
        average = node.operation
        if not isinstance(average, Average):
            return replace(node, args=(self._place(node),))
        total = self._place(replace(node, name="SUM", args=node.args[:1], operation=Sum(average.numbers)))
        counted = self._place(AggregateOp(BIGINT_TYPE, False, "COUNT", node.args[-1:], Count()))
        return replace(node, args=(total, counted), operation=replace(average, of_parts=True))
