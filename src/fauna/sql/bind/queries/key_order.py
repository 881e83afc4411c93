"""The order in which InnoDB scans a table, which applications assume of rows without ORDER BY.

The engine scans by rowid, which is the order of insertion if the rowid is hidden.  A scan of such a table is therefore given an
ORDER BY, which the index of its key delivers without a sort.  A search of another index keeps the order of that index.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, Final

from fauna.catalog.schema import Index, Table
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    QueryOp,
    Source,
    TableSource,
    Typed,
    WindowOp,
    conjuncts,
    has_window,
    is_flag,
)
from fauna.ir.operations import Among, Between, Comparison, FullTextRelevance, InSubquery, Is, Native
from fauna.nodes import replace
from fauna.sql.bind.bound_trees import computed_outputs, everything, nodes_of, rewritten, sources_read
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.ordering import sorted_by, unsorted
from fauna.sql.bind.queries.sorted_first import has_effect
from fauna.sqltypes import CHARS, STRINGS

_LISTING: Final = frozenset({"GROUP_CONCAT", "JSON_ARRAYAGG", "JSON_OBJECTAGG"})
"""The aggregates whose result depends on the order of their rows."""


def key_order(source: Source | None) -> tuple[OrderKey, ...]:
    """Return the order of a table's clustered key; () if the source is no table, or has no key that an index sorts by."""
    if not isinstance(source, TableSource) or source.past is not None or (key := source.table.clustered_key) is None:
        return ()
    table = source.table
    parts = [(table.by_name[part.column.lower()], part) for part in key.parts]
    if any(column.secret or part.length is not None for column, part in parts):
        return ()
    return tuple([
        sorted_by(OrderKey(
            ColumnRef(c.sql_type, c.nullable, source.alias, c.physical, c.name, source.name, table, c), 0, part.descending
        ))
        for c, part in parts
    ])  # fmt: skip


def scan_order(source: Source | None, where: Typed | None = None, searched: Collection[str] = ()) -> tuple[OrderKey, ...]:
    """Return `key_order` if the rows come from a scan whose order in the engine may differ from it.

    searched: the lower-case names of further columns that an enclosing query searches."""
    scanned = _only_table(source)
    if scanned is None or scanned.table.rowid_column is not None or (key := scanned.table.clustered_key) is None:
        return ()
    table, terms = scanned.table, conjuncts(where)
    equated = {name for term in terms if isinstance(term, Op) and term.name == "=" for name in _searched(term, scanned.alias)}
    if equated.issuperset(_names(key)) or _is_served(table, key, terms, scanned.alias, set(searched)):
        return ()
    if _has_special_index(where, table) or not (order := key_order(scanned)):
        return ()
    first = table.by_name[_names(key)[0]]
    is_scanned = not any(first.name.lower() in _searched(term, scanned.alias) for term in terms)
    is_narrow = any(column.name.lower() in equated and not is_flag(column.sql_type) for column in table.columns)
    return (_without_index(order[0]), *order[1:]) if is_scanned and is_narrow and first.sql_type.kind in STRINGS else order


def _without_index(key: OrderKey) -> OrderKey:
    """Make the engine sort the rows that pass an equality.  Keys such as UUIDs are scattered over the table, so that following
    their index to each row costs twenty times as much as a scan."""
    node = key.expr
    assert node is not None
    collation = node.type.collation if node.type.kind in CHARS else ""
    return replace(key, expr=Op(node.type, node.nullable, "UNTYPED", (node,), Native("UNTYPED")), collation=collation)


def with_ordered_values(context: BindContext, select: BoundSelect, aggregates: Collection[Typed]) -> BoundSelect:
    """Give a SELECT the order of its scan where that decides its values: which rows LIMIT keeps, and how rows are listed or
    numbered."""
    if select.aggregate:
        lists = any(isinstance(node, AggregateOp) and node.name in _LISTING for node in aggregates)
        return _with_ordered_calls(select) if lists else select
    if select.distinct or _only_table(select.source) is None:
        return select
    computed = computed_outputs(select)
    if computed and has_window(select):
        return _with_ordered_calls(select)
    if select.order_by or select.limit is None and not any(has_effect(context, node) for node in computed):
        return select
    order = _order_of(select, ())
    return replace(select, order_by=order) if order and sources_read(select.outputs) else select


def with_ordered_rows(query: BoundQuery, searched: Collection[str] = ()) -> BoundQuery:
    """Give a statement's query the order of its scan, also through views, derived tables and UNION ALL.

    searched: the SQL aliases of the outputs that an enclosing query searches."""
    if query.order_by:
        return query
    if isinstance(query, BoundSetOperation) and query.op == "UNION ALL":
        left, right = with_ordered_rows(query.left, searched), with_ordered_rows(query.right, searched)
        return query if left is query.left and right is query.right else replace(query, left=left, right=right)
    if not isinstance(query, BoundSelect) or query.aggregate or query.distinct:
        return query
    source = query.source
    passed = [output.expr for output in query.outputs if output.alias in searched] if searched else []
    columns = [node for node in passed if isinstance(node, ColumnRef)]
    if isinstance(source, DerivedSource) and not source.unpacked:
        columns += [node for node in nodes_of(query.where) if isinstance(node, ColumnRef)]
        inner = with_ordered_rows(source.query, {column.physical for column in columns})
        return query if inner is source.query else replace(query, source=replace(source, query=inner))
    order = _order_of(query, [column.name.lower() for column in columns]) if isinstance(source, TableSource) else ()
    return replace(query, order_by=order) if order and sources_read(query.outputs) and not has_window(query) else query


def _order_of(select: BoundSelect, searched: Collection[str]) -> tuple[OrderKey, ...]:
    """Return `scan_order`, unless another index has all columns that are read: InnoDB then scans that one too."""
    order = scan_order(select.source, select.where, searched)
    if not order or (source := _only_table(select.source)) is None or len(source.table.indexes) == 1:
        return order
    table = source.table
    read = {part.name.lower() for part in everything(select) if isinstance(part, ColumnRef) and part.source == source.alias}
    if read.issubset(_names(table.clustered_key)):
        return order
    return () if any(index.kind in ("UNIQUE", "INDEX") and read.issubset(_names(index)) for index in table.indexes) else order


def _with_ordered_calls(select: BoundSelect) -> BoundSelect:
    order = _order_of(select, ())

    def ordered(node: Any) -> Any:
        if isinstance(node, AggregateOp):
            return replace(node, order_by=order) if node.name in _LISTING and not node.order_by and not node.distinct else node
        if isinstance(node, WindowOp):
            numbers = isinstance(node.function, Op) and node.function.name == "ROW_NUMBER" and not select.aggregate
            return replace(node, order_by=order) if numbers and not node.order_by else node
        return node if isinstance(node, QueryOp) else None

    if not order:
        return select
    outputs, having, keys = rewritten((select.outputs, select.having, select.order_by), ordered)
    return replace(select, outputs=outputs, having=having, order_by=keys)


def _only_table(source: Source | None) -> TableSource | None:
    """Return the table of a FROM clause that has nothing else but initializers such as `(SELECT @n := 0)`."""
    if isinstance(source, JoinSource) and source.kind == "INNER" and source.on is None:
        for one, other in ((source.left, source.right), (source.right, source.left)):
            if isinstance(other, DerivedSource) and other.initializes:
                return _only_table(one)
    return source if isinstance(source, TableSource) else None


def _names(index: Index | None) -> list[str]:
    return [] if index is None else [part.column.lower() for part in index.parts]


def _is_served(table: Table, key: Index, terms: list[Typed], alias: str, searched: set[str]) -> bool:
    """Tell whether an index narrows the search by a column beyond those with which the clustered key begins."""
    searched = searched.union(*[_searched(term, alias) for term in terms])
    clustered = [*_names(key), ""]
    for index in table.indexes:
        for place, name in enumerate(_names(index) if index is not key else ()):
            if name not in searched:
                break
            if name != clustered[place]:
                return True
    for branches in [term.args for term in terms if isinstance(term, Op) and term.name == "OR"]:
        served = [_is_served(table, key, conjuncts(branch), alias, searched) for branch in branches]
        by_key = [any(clustered[0] in _searched(term, alias) for term in conjuncts(branch)) for branch in branches]
        if any(served) and all(one or other for one, other in zip(served, by_key, strict=True)):
            return True
    return False


def _searched(term: Typed, alias: str) -> list[str]:
    """Return the lower-case names of the table's columns that a term tests in a way that an index can serve."""
    if not isinstance(term, (Op, QueryOp)):
        return []
    match term.operation:
        case Comparison(operator="<>"):
            return []
        case Comparison() | Between(negated=False) | Among(negated=False) | InSubquery(among=Among(negated=False)):
            pass
        case Is(what="NULL", negated=False):
            pass
        case _:
            return []
    return [node.name.lower() for node in map(unsorted, term.args) if isinstance(node, ColumnRef) and node.source == alias]


def _has_special_index(where: Typed | None, table: Table) -> bool:
    """Tell whether a FULLTEXT or SPATIAL index may serve the condition."""
    if not any(index.kind in ("FULLTEXT", "SPATIAL") for index in table.indexes):
        return False
    spatial = [name for index in table.indexes if index.kind == "SPATIAL" for name in _names(index)]
    return any(
        isinstance(node, Op) and isinstance(node.operation, FullTextRelevance)
        or isinstance(node, ColumnRef) and node.name.lower() in spatial
        for node in nodes_of(where)
    )  # fmt: skip
