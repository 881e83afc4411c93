"""Push-down planning for queries over several shards: what runs on the shards, and how the results are combined.  Pure.

A SELECT whose rows each shard can produce alone (`colocation`) runs on the shards, with as much of its grouping, order and limit
as possible (`partial_aggregates`).  Any other query runs in the scratch database.  There each table, each group of co-located
tables and each subquery that the shards can run becomes a fragment, with only the rows and columns that the query can need.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import reduce
from itertools import count
from typing import Any

from fauna.catalog.schema import Catalog
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    GatheredSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    SessionValue,
    Source,
    TableSource,
    Typed,
    WindowOp,
    condition_of,
    conjuncts,
    has_window,
)
from fauna.ir.operations import SAME, SUM_OF_WORD_COUNTS, WORD_COUNTS, FullTextRelevance, Near, OneValue
from fauna.plan.distribution import COMPUTED, Distribution, Gather, Input, Route
from fauna.plan.merge import Merge
from fauna.plan.parameters import ShardStatement
from fauna.sql.bind.bound_trees import everything, nodes_of, rewritten, with_parts
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.distribute.colocation import Local, can_evaluate, local_of, pushed_down, reads_copies_only
from fauna.sql.distribute.conditions import implied_by, is_silent, is_stable
from fauna.sql.distribute.derived_tables import with_ctes_inlined, with_filters_inside, without_unused_outputs
from fauna.sql.distribute.early_aggregation import aggregated_early
from fauna.sql.distribute.fragments import Fragment, Layout, layout_of, table_name, tables_in
from fauna.sql.distribute.from_clause import Colocated, colocated_in, filters_of, required_sources, required_terms, with_sources
from fauna.sql.distribute.gathers import compiled, gather_of
from fauna.sql.distribute.merges import merge_of, merge_of_stream, without_groups
from fauna.sql.distribute.page_order import with_total_order
from fauna.sql.distribute.partial_aggregates import GATHERED, is_distinct_texts, is_indifferent, split
from fauna.sql.distribute.place import is_spread
from fauna.sql.distribute.query_parts import free_sources, is_closed, mentions_of, sources_in
from fauna.sql.distribute.shard_pruning import everywhere, first, route_of_source, terms_of, together
from fauna.sqltypes import BIGINT_TYPE


def distribution_of(context: BindContext, query: BoundQuery) -> Distribution | None:
    """Plan a query on several shards or past states; return None if the first shard has everything that it reads."""
    catalog = context.catalog
    if query.ctes or any(isinstance(part, DerivedSource) for part in everything(query)):
        query = with_filters_inside(with_ctes_inlined(query), guarded=context.guards > 0)
    mentions = list(mentions_of(query))
    has_past = any(source.past is not None for source, _ in mentions)
    apart = _Planner(context, table_by_table=True).in_scratch_only(query) if has_past else None
    if not any(is_spread(catalog, source.table) for source, _ in mentions):
        return Distribution(first, (), None, apart=apart) if apart is not None else None
    planner = _Planner(context, table_by_table=has_past)
    local = pushed_down(catalog, query) if isinstance(query, BoundSelect) else None
    if isinstance(query, BoundSelect) and local is not None:
        home = _route_of_rows(catalog, query)
    else:
        home = together([route_of_source(catalog, source, terms) for source, terms in mentions])
    final, by_row = planner.plan(query, local, may_stream=True)
    is_plain = len(planner.gathers) == 1 and planner.gathers[0].statement.is_pure and not (has_past or context.guards)
    merge = planner.merge if is_plain and not planner.inputs else None
    return Distribution(home, tuple(planner.gathers), final, by_row, apart, tuple(planner.inputs), merge)


def _route_of_rows(catalog: Catalog, select: BoundSelect) -> Route:
    """Return the route of a pushed-down SELECT; its subqueries read the same shards."""
    assert select.source is not None
    tables = terms_of(select.source, conjuncts(select.where))
    derived = [each.query for each in sources_in(select.source) if isinstance(each, DerivedSource)]
    inner = [_route_of_rows(catalog, query) for query in derived if isinstance(query, BoundSelect)]
    return together([*[route_of_source(catalog, source, terms) for source, terms in tables], *inner])


class _Planner:
    """The planner of a query and its inputs.  table_by_table: no statement reads two tables, unless it is the whole query.

    merge  that of the last SELECT that was pushed down whole
    """

    def __init__(self, context: BindContext, *, table_by_table: bool) -> None:
        self._context = context
        self._table_by_table = table_by_table
        self._numbers = count()
        self._values: list[tuple[QueryOp, Typed]] = []
        self.gathers: list[Gather] = []
        self.inputs: list[Input] = []
        self.merge: Merge | None = None

    def in_scratch_only(self, query: BoundQuery) -> Distribution:
        final = self._in_scratch(query)
        return Distribution(everywhere, tuple(self.gathers), final)

    def plan(self, query: BoundQuery, local: Local | None, *, may_stream: bool) -> tuple[ShardStatement | None, bool]:
        """Add the query's gathers, and return `Distribution.final` and `by_row`.  local: its placement, if it is pushed down."""
        catalog = self._context.catalog
        if local is None and not self._table_by_table:
            query = self._with_inputs(query)
            local = pushed_down(catalog, query) if isinstance(query, BoundSelect) else None
        if local is None or not isinstance(query, BoundSelect):
            return self._in_scratch(query), False
        name, route, whole_groups = f"g{next(self._numbers)}", _route_of_rows(catalog, query), local.has_whole_groups(query)
        if may_stream and whole_groups and not query.order_by and not query.distinct and query.limit is None:
            by_row = isinstance(query.source, TableSource) and not query.group_by
            layout = _streamed(query, by_row)
            self.gathers.append(gather_of(self._context, name, layout, route))
            self.merge = merge_of_stream(self.gathers[-1].statement, layout.select, by_row)
            return None, by_row
        in_order = with_total_order(query, remote=self._context.remote)
        part, finish, first_row = phases = split(in_order, whole_groups=whole_groups, ordered=not is_indifferent(query))
        layout = layout_of(part, first_row)
        table = table_name(name, layout.columns)
        self.gathers.append(gather_of(self._context, table, layout, route))
        short = self.gathers[-1].statement
        if is_distinct_texts(query) and first_row == 0 and not self._context.remote:
            short = self._context.compiler.statement(without_groups(phases))
        self.merge = merge_of(short, phases)
        if self.merge is not None and finish.order_by:  # SQLite's sort is not stable, unlike the merge's
            finish = replace(finish, order_by=(*finish.order_by, OrderKey(rowid_of(GATHERED))))
        return self._context.compiler.statement(replace(finish, source=GatheredSource(table, GATHERED))), False

    def _in_scratch(self, query: BoundQuery) -> ShardStatement:
        query = without_unused_outputs(query)
        rewriter = _Rewriter(self._context, query, self._numbers, table_by_table=self._table_by_table)
        over_fragments = rewriter.tree(query)
        gathers, final = compiled(self._context, over_fragments, rewriter.fragments, ordered=rewriter.ordered)
        self.gathers += gathers
        return self._context.compiler.statement(final)

    def _with_inputs(self, query: BoundQuery) -> BoundQuery:
        """Replace the uncorrelated scalar subqueries of each WHERE, and word counts, by values that are computed first."""

        def in_condition(part: Any) -> Any:
            if isinstance(part, QueryOp) and self._is_input(part):
                return self._input(part)
            return in_query(part)

        def in_query(part: Any) -> Any:
            if isinstance(part, QueryOp) and _counts_words(part) and self._is_input(part):
                return self._input(part)
            if not isinstance(part, BoundSelect):
                return None
            where = rewritten(part.where, in_condition)
            rest = with_parts(part, lambda each: each if each is part.where else rewritten(each, in_query))
            return rest if where is part.where else replace(rest, where=where)

        found: BoundQuery = rewritten(query, in_query)
        return found

    def _is_input(self, node: QueryOp) -> bool:
        if not isinstance(node.operation, OneValue) or reads_copies_only(self._context.catalog, node.query):
            return False
        is_secret = any(isinstance(part, ColumnRef) and not is_silent(part) for part in everything(node))
        return not is_secret and is_closed(node.query) and is_stable(node)

    def _input(self, node: QueryOp) -> Typed:
        known = next((value for each, value in self._values if each == node), None)
        if known is not None:
            return known
        query = node.query
        local = pushed_down(self._context.catalog, query) if isinstance(query, BoundSelect) else None
        final, _ = self.plan(query, local, may_stream=False)
        assert final is not None
        name = f"{COMPUTED}{len(self.inputs)}"
        self.inputs.append(Input(name, len(self.gathers) - sum(each.gathers for each in self.inputs), final))
        # Inside an operation, the value is hidden from shard pruning, which runs before it is known.
        value = Op(node.type, True, "SUBQUERY VALUE", (SessionValue(node.type, True, name),), SAME)
        self._values.append((node, value))
        return value


def _counts_words(node: QueryOp) -> bool:
    return any(each.name == WORD_COUNTS for each in node.query.outputs)


def _streamed(select: BoundSelect, by_row: bool) -> Layout:
    """Return the SELECT whose rows go straight to the client; by_row: with rowids, to merge them as one shard returns them."""
    if by_row and isinstance(select.source, TableSource):
        rowid = rowid_of(select.source.alias)
        select = replace(select, outputs=(*select.outputs, OutputColumn("", "r", rowid)), order_by=(OrderKey(rowid),))
    return layout_of(replace(select, outputs=tuple([replace(o, alias=f"c{i}") for i, o in enumerate(select.outputs)])), -1)


class _Rewriter:
    """The rewrite of a query for the scratch database, which replaces its tables by fragments.

    ordered  the result may depend on the order in which rows are read
    """

    def __init__(self, context: BindContext, query: BoundQuery, numbers: Iterator[int], *, table_by_table: bool) -> None:
        self._context = context
        self._catalog = context.catalog
        self._numbers = numbers
        self._table_by_table = table_by_table
        self._equalities: dict[str, list[Typed]] = {}
        for source, terms in mentions_of(query):  # those that hold wherever a table is read
            self._equalities[source.alias] = [
                each for each in self._equalities.get(source.alias, terms) if any(each is term for term in terms)
            ]
        self._done: list[tuple[BoundSelect, bool, BoundSelect]] = []
        self.ordered = not is_indifferent(query)
        self.fragments: list[Fragment] = []

    def tree(self, tree: Any) -> Any:
        if isinstance(tree, BoundSelect):
            return self._select(tree, as_set=False)
        if isinstance(tree, QueryOp) and tree.name in ("EXISTS", "IN", "NOT IN", "ANY") and isinstance(tree.query, BoundSelect):
            return replace(tree, args=self.tree(tree.args), query=self._select(self._tested(tree, tree.query), as_set=True))
        if isinstance(tree, Op) and isinstance(tree.operation, FullTextRelevance):
            tree = replace(tree, operation=replace(tree.operation, index=""))
        elif isinstance(tree, AggregateOp) and tree.name == WORD_COUNTS:
            tree = replace(tree, operation=SUM_OF_WORD_COUNTS)
        elif isinstance(tree, Op) and isinstance(tree.operation, Near):
            return Const(tree.type, False, 1)  # it only narrows the rows for the exact test beside it
        return with_parts(tree, self.tree)

    def _tested(self, test: QueryOp, select: BoundSelect) -> BoundSelect:
        """Limit an uncorrelated EXISTS to the one row that decides it."""
        if test.name == "EXISTS" and select.limit is None and not self._table_by_table and is_closed(select):
            return replace(select, limit=Const(BIGINT_TYPE, False, 1))
        return select

    def _select(self, select: BoundSelect, *, as_set: bool) -> BoundSelect:
        """Rewrite a SELECT.  as_set: its duplicate rows do not count."""
        # An expression may be written twice: in the select list and in ORDER BY.
        found = next((done for given, was_set, done in self._done if was_set == as_set and given == select), None)
        if found is None:
            found = self._pushed_whole(select) or self._over_fragments(select, as_set)
            self._done.append((select, as_set, found))
        return found

    def _pushed_whole(self, select: BoundSelect) -> BoundSelect | None:
        """Push down an uncorrelated subquery that returns fewer rows than it reads, if the shards can run it."""
        if self._table_by_table or not (select.aggregate or select.group_by or select.distinct or select.limit is not None):
            return None
        local = pushed_down(self._catalog, select)
        if local is None or not is_closed(select):
            return None
        # One shard returns groups in the order of their keys.
        in_order = replace(select, order_by=select.order_by or select.group_by) if not select.distinct else select
        in_order = with_total_order(in_order, remote=self._context.remote)
        phases = split(in_order, whole_groups=local.has_whole_groups(select), ordered=not is_indifferent(select))
        name = f"g{next(self._numbers)}"
        self.fragments.append(Fragment(name, name, select, tables_in(select), _route_of_rows(self._catalog, select), phases))
        outputs = [
            replace(output, expr=ColumnRef(output.expr.type, output.expr.nullable, name, f"c{place}", output.name))
            for place, output in enumerate(select.outputs)
        ]
        return BoundSelect(tuple(outputs), GatheredSource(name, name))

    def _over_fragments(self, select: BoundSelect, as_set: bool) -> BoundSelect:
        if select.source is None:
            return with_parts(select, self.tree)  # type: ignore[no-any-return]
        if isinstance(select.source, JoinSource) and (implied := implied_by(required_terms(select))):
            select = replace(select, where=condition_of([*conjuncts(select.where), *implied]))
        own = [self._joined(select, group) for group in ([] if self._table_by_table else colocated_in(self._catalog, select))]
        if own:
            select = with_sources(select, _places_of(select, own))
        assert select.source is not None
        named: dict[int, set[str]] = {}
        own += [
            self._fragment([table], Local(()), terms, named)
            for table, terms in filters_of(select.source, conjuncts(select.where))
            if isinstance(table, TableSource)
        ]
        select = with_parts(_without_pushed(select, own), self.tree)
        select = _with_joined_columns(select, own)
        is_row_by_row = not (select.aggregate or select.group_by or select.having is not None or has_window(select))
        if as_set and is_row_by_row and select.limit is None and is_stable(select):
            for fragment in own:
                fragment.distinct = True
        # Under row policies, the shards would aggregate hidden rows, and could fail for one.
        return select if self._context.guards else aggregated_early(select, own)

    def _joined(self, select: BoundSelect, group: Colocated) -> Fragment:
        return self._fragment(group.members, group.local, required_terms(select), {})

    def _fragment(self, members: list[TableSource], local: Local, terms: Sequence[Typed], named: dict[int, set[str]]) -> Fragment:
        """Add the fragment for tables, with those of the terms that its shards can evaluate.  named: a cache of free sources."""
        aliases = {each.alias for each in members}
        if len(members) == 1:
            local = local_of(self._catalog, members[0], ()) or local
        for term in terms:
            if id(term) not in named:
                named[id(term)] = free_sources(term)
        pushed = [term for term in terms if named[id(term)] and named[id(term)] <= aliases and self._can_filter(local, term)]
        tables: list[Source] = list(members)
        source = reduce(lambda left, right: JoinSource(left, right, "INNER", None), tables)
        route = together([route_of_source(self._catalog, each, self._equalities.get(each.alias, [])) for each in members])
        name = f"g{next(self._numbers)}"
        alias = members[0].alias if len(members) == 1 else name
        self.fragments.append(Fragment(name, alias, BoundSelect((), source, condition_of(pushed)), members, route))
        return self.fragments[-1]

    def _can_filter(self, local: Local, term: Typed) -> bool:
        refused = (AggregateOp, WindowOp, QueryOp) if self._table_by_table else (AggregateOp, WindowOp)
        if any(isinstance(node, refused) for node in nodes_of(term)):
            return False
        return can_evaluate(self._catalog, local, term, is_term=True)


def _places_of(select: BoundSelect, fragments: Sequence[Fragment]) -> dict[str, Source | None]:
    """Put each fragment of co-located tables in the place of the leftmost one, by the tables' SQL aliases."""
    order = [each.alias for each in required_sources(select.source) if isinstance(each, TableSource)]
    places: dict[str, Source | None] = {}
    for fragment in fragments:
        aliases = sorted([each.alias for each in fragment.members], key=order.index)
        places |= {**dict.fromkeys(aliases), aliases[0]: fragment.source}
    return places


def _without_pushed(select: BoundSelect, fragments: Sequence[Fragment]) -> BoundSelect:
    """Replace the tables by their fragments, and remove the terms that ran on the shards, which need not warn again."""
    pushed = {id(term) for fragment in fragments for term in conjuncts(fragment.select.where)}
    gathered = {fragment.alias: fragment.source for fragment in fragments}

    def rest(condition: Typed | None) -> Typed | None:
        terms = conjuncts(condition)
        left = [term for term in terms if id(term) not in pushed]
        return condition if len(left) == len(terms) else condition_of(left)

    def change(source: Source) -> Source:
        if isinstance(source, JoinSource):
            return JoinSource(change(source.left), change(source.right), source.kind, rest(source.on))
        return gathered[source.alias] if isinstance(source, TableSource) else source

    assert select.source is not None
    return replace(select, source=change(select.source), where=rest(select.where))


def _with_joined_columns(select: BoundSelect, fragments: Sequence[Fragment]) -> BoundSelect:
    """Make the SELECT name the columns of co-located tables as their fragment has them."""
    owners = {member.alias: fragment for fragment in fragments if len(fragment.members) > 1 for member in fragment.members}

    def change(part: Any) -> Any:
        if not isinstance(part, ColumnRef) or part.source not in owners:
            return None
        fragment, name = owners[part.source], f"{part.source}_{part.physical}"
        fragment.origins[name] = part.source, part.physical
        return replace(part, source=fragment.alias, physical=name)

    renamed: BoundSelect = rewritten(select, change) if owners else select
    return renamed
