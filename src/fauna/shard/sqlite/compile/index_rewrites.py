"""Equivalent forms of a SELECT for which SQLite's planner finds an index that it misses in the original."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.ir.expressions import (
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    QueryOp,
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
    ValueList,
    all_of,
    conjuncts,
    has_window,
    is_flag,
)
from fauna.ir.operations import Among, Between, Comparison, Extreme, Free, InSubquery, Native, OneValue
from fauna.nodes import replace
from fauna.sqltypes import BOOL_TYPE, CHARS

_CONSTANTS = (Const, Slot, SessionValue, ValueList)


def for_indexes(select: BoundSelect) -> BoundSelect:
    """Return `select` itself if no rewrite applies."""
    if isinstance(select.source, JoinSource) and select.where is not None:
        terms = conjuncts(select.where)
        source, where = _with_narrowed_groups(select.source, terms), _with_selectivities(select.where, terms)
        return select if source is select.source and where is select.where else replace(select, source=source, where=where)
    return _listed_by_key(_split_extremes(select)) if select.aggregate else select


def _searched_column(term: Typed) -> ColumnRef | None:
    """Return the column that a term compares with constants, in a way that an index can serve and NULL fails."""
    if not isinstance(term, Op) or not term.args:
        return None
    operation, (column, *values) = term.operation, term.args
    serves = isinstance(operation, Comparison) and operation.operator not in ("<>", "<=>")
    serves = serves or isinstance(operation, (Among, Between)) and not operation.negated
    return column if serves and isinstance(column, ColumnRef) and all(map(is_constant_value, values)) else None


def is_constant_value(node: Typed) -> bool:
    """Tell whether an expression is computed only from literals, parameters and the statement's time."""
    if not isinstance(node, Op):
        return isinstance(node, _CONSTANTS)
    is_now = any(isinstance(arg, SessionValue) and arg.name in ("now", "utc_now") for arg in node.args)
    return bool(node.args) and (node.deterministic or is_now) and all(map(is_constant_value, node.args))


def _follows_in_index(column: ColumnRef, fixed: set[str]) -> bool:
    """Tell whether an index has exactly the columns `fixed`, and then `column`."""
    if column.table is None or column.column is None or column.column.secret:
        return False
    for index in column.table.indexes:
        names = [part.column.lower() for part in index.parts[: len(fixed) + 1]]
        if index.kind not in ("FULLTEXT", "SPATIAL") and names[-1] == column.column.name.lower() and set(names[:-1]) == fixed:
            return True
    return False


# ── filters in a join ────────────────────────────────────────────────────────────────────────────────────────────


def _with_selectivities(where: Typed, terms: list[Typed]) -> Typed:
    """Tell SQLite which terms are selective.  It assumes that a range without an index keeps nearly all rows; with statistics it
    would then start a join at the smallest table, and fetch every row of the filtered one through an index."""
    columns = [_searched_column(term) for term in terms]
    hinted = list(terms)
    for place, (term, column) in enumerate(zip(terms, columns, strict=True)):
        if not isinstance(term, Op) or column is None or column.table is None or is_in_index(column):
            continue
        is_narrow = term.name in ("=", "IN", "BETWEEN") or columns.count(column) > 1
        hint = "RARE" if term.name == "=" and not is_flag(column.type) else "SELECTIVE" if is_narrow else "HALF OPEN"
        hinted[place] = Op(term.type, term.nullable, hint, (term,), Native(hint))
    return where if all(new is old for new, old in zip(hinted, terms, strict=True)) else all_of(hinted)


def is_in_index(column: ColumnRef) -> bool:
    indexes = column.table.indexes if column.table is not None else ()
    return any(part.column.lower() == column.name.lower() for index in indexes for part in index.parts)


# ── the first rows of a join ─────────────────────────────────────────────────────────────────────────────────────


def keeps_join_order(select: BoundSelect) -> bool:
    """Tell whether a query takes the first rows of its first table, and only looks up their parents in the other tables.

    SQLite does not count on stopping at the LIMIT. With statistics it would start at the smallest table, and sort all rows."""
    if select.limit is None or not select.order_by or select.aggregate or select.group_by or select.distinct:
        return False
    source, joins = select.source, list[JoinSource]()
    while isinstance(source, JoinSource):
        joins.append(source)
        source = source.left
    keys = [select.outputs[key.position - 1].expr if key.position else key.expr for key in select.order_by]
    if not isinstance(source, TableSource) or not all(isinstance(key, ColumnRef) and key.source == source.alias for key in keys):
        return False
    terms = conjuncts(select.where)
    filters = [term for term in terms if not (isinstance(term, Op) and isinstance(term.operation, Free))]
    is_queue = len(filters) < len(terms)
    for column in [column for term in filters for column in _columns(term) if column.source != source.alias]:
        if not is_queue or is_in_index(column):  # it may select few parents
            return False
    return all(join.kind == "LEFT" or _finds_parent(join, is_queue=is_queue) for join in joins)


def _columns(node: Typed) -> Iterator[ColumnRef]:
    if isinstance(node, ColumnRef):
        yield node
    for arg in node.args if isinstance(node, (Op, QueryOp)) else ():
        yield from _columns(arg)


def _finds_parent(join: JoinSource, *, is_queue: bool) -> bool:
    """Tell whether an inner join looks up a unique column, by a foreign key unless the rows are those of a job queue."""
    right, on = join.right, join.on
    if join.kind != "INNER" or not isinstance(right, TableSource) or not isinstance(on, Op) or on.name != "=":
        return False
    for own, other in on.args, on.args[::-1]:
        if isinstance(own, ColumnRef) and isinstance(other, ColumnRef) and own.source == right.alias != other.source:
            unique = [index.parts[0].column.lower() for index in right.table.indexes if index.unique and len(index.parts) == 1]
            keys = other.table.foreign_keys if other.table is not None else ()
            refers = any(key.ref_table == right.table.name and key.columns[0].lower() == other.name.lower() for key in keys)
            return own.name.lower() in unique and (is_queue or refers)
    return False


# ── several of MIN and MAX ───────────────────────────────────────────────────────────────────────────────────────


def _split_extremes(select: BoundSelect) -> BoundSelect:
    """Give each of several MIN and MAX a subquery: SQLite reads only the end of an index for a query with a single one."""
    source = select.source
    if not isinstance(source, TableSource) or source.past is not None:
        return select
    if select.group_by or select.having is not None or select.order_by:
        return select
    fixed: set[str] = set()
    for term in conjuncts(select.where):
        column = _searched_column(term)
        if column is None or not isinstance(term, Op) or term.name != "=" or column.source != source.alias:
            return select
        fixed.add(column.name.lower())
    leaves = [leaf for output in select.outputs for leaf in _leaves(output.expr) if not isinstance(leaf, _CONSTANTS)]
    if len(leaves) < 2 or not all(_is_end_of_index(leaf, source.alias, fixed) for leaf in leaves):
        return select

    def apart(node: Typed) -> Typed:
        if isinstance(node, AggregateOp):
            query = BoundSelect((OutputColumn("", "k1", node),), source, select.where, aggregate=True)
            return QueryOp(node.type, True, "SUBQUERY", (), OneValue(), query)
        return replace(node, args=tuple([apart(arg) for arg in node.args])) if isinstance(node, Op) else node

    outputs = tuple([replace(output, expr=apart(output.expr)) for output in select.outputs])
    return replace(select, outputs=outputs, source=None, where=None, aggregate=False)


def _leaves(node: Typed) -> Iterator[Typed]:
    if isinstance(node, Op) and node.args:
        for arg in node.args:
            yield from _leaves(arg)
    else:
        yield node


def _is_end_of_index(node: Typed, alias: str, fixed: set[str]) -> bool:
    if not isinstance(node, AggregateOp) or not isinstance(node.operation, Extreme):
        return False
    (column,) = node.args
    return isinstance(column, ColumnRef) and column.source == alias and _follows_in_index(column, fixed)


# ── aggregates in the order of the key ───────────────────────────────────────────────────────────────────────────


def _listed_by_key(select: BoundSelect) -> BoundSelect:
    """Let the primary key's index deliver the rows to aggregates that sort by it.  SQLite would sort them again for each."""
    source = select.source
    if not isinstance(source, TableSource) or select.group_by or source.past is not None:
        return select
    table, key = source.table, source.table.clustered_key
    leaves = [leaf for output in select.outputs for leaf in _leaves(output.expr)]
    orders = [leaf.order_by for leaf in leaves if isinstance(leaf, AggregateOp) and leaf.order_by and not leaf.distinct]
    if key is None or not orders or table.rowid_column is not None or any(column.secret for column in table.columns):
        return select
    order = orders[0]
    named = [(each.expr.name.lower(), each.descending) for each in order if isinstance(each.expr, ColumnRef)]
    if named != [(part.column.lower(), part.descending) for part in key.parts] or len(named) != len(order):
        return select
    if any(each.collation for each in order) or any(isinstance(leaf, QueryOp) for leaf in leaves):
        return select

    def unsorted(node: Typed) -> Typed:
        if isinstance(node, AggregateOp):
            return replace(node, order_by=()) if node.order_by == order and not node.distinct else node
        return replace(node, args=tuple([unsorted(arg) for arg in node.args])) if isinstance(node, Op) else node

    names = ["_rowid_", *[column.physical for column in table.columns]]
    columns = tuple([OutputColumn("", name, ColumnRef(BOOL_TYPE, True, source.alias, name, name)) for name in names])
    rows = DerivedSource(BoundSelect(columns, source, select.where, order_by=order), source.alias)
    outputs = tuple([replace(output, expr=unsorted(output.expr)) for output in select.outputs])
    return replace(select, outputs=outputs, source=rows, where=None)


# ── a join to grouped rows ───────────────────────────────────────────────────────────────────────────────────────


def _with_narrowed_groups(join: JoinSource, where: list[Typed]) -> JoinSource:
    """Let a grouped derived table make only the groups that the searched rows of another table can join."""
    left, right = join.left, join.right
    if isinstance(left, JoinSource):
        left = _with_narrowed_groups(left, where)
    terms = [*conjuncts(join.on), *(where if join.kind == "INNER" else ())]
    if isinstance(right, DerivedSource) and join.kind != "RIGHT":
        right = _narrowed(right, left, terms, where)
    if isinstance(left, DerivedSource) and join.kind != "LEFT":
        left = _narrowed(left, right, terms, where)
    return join if left is join.left and right is join.right else replace(join, left=left, right=right)


def _narrowed(derived: DerivedSource, others: Source, terms: list[Typed], where: list[Typed]) -> DerivedSource:
    query = derived.query
    if derived.materialized or not isinstance(query, BoundSelect) or not query.group_by:
        return derived
    if query.limit is not None or query.rollup or has_window(query):
        return derived
    for own, other in joined_columns(terms, derived.alias):
        key = next((output.expr for output in query.outputs if output.alias == own.physical), None)
        table = next((each for each in _tables(others) if each.alias == other.source), None)
        if table is None or not isinstance(key, ColumnRef) or not _follows_in_index(key, set()):
            continue
        searches = [(term, c) for term in where if (c := _searched_column(term)) is not None and c.source == table.alias]
        if all(group.expr != key for group in query.group_by) or not any(_follows_in_index(c, set()) for _, c in searches):
            continue
        keys = BoundSelect((OutputColumn("", "k1", other),), table, all_of([term for term, _ in searches]))
        test = QueryOp(BOOL_TYPE, True, "IN", (key,), InSubquery(Among()), keys)
        return replace(derived, query=replace(query, where=all_of([*conjuncts(query.where), test])))
    return derived


def joined_columns(terms: list[Typed], alias: str) -> Iterator[tuple[ColumnRef, ColumnRef]]:
    """Yield the pairs of equal columns of which the first belongs to `alias`.  Texts must have the same collation."""
    for term in terms:
        if isinstance(term, Op) and isinstance(term.operation, Comparison) and term.operation.operator == "=":
            for own, other in (term.args, term.args[::-1]):
                if isinstance(own, ColumnRef) and isinstance(other, ColumnRef) and own.source == alias:
                    is_secret = other.column is not None and bool(other.column.secret)
                    if not is_secret and (own.type.kind not in CHARS or own.type.collation == other.type.collation):
                        yield own, other


def _tables(source: Source) -> Iterator[TableSource]:
    if isinstance(source, JoinSource):
        yield from _tables(source.left)
        yield from _tables(source.right)
    elif isinstance(source, TableSource) and source.past is None:
        yield source
