"""The rewrite of a correlated EXISTS into IN, where no index serves the correlation.

SQLite runs the subquery of IN once.  For EXISTS it scans the table, or computes the derived table, for each outer row.
"""

from __future__ import annotations

from collections.abc import Container

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    GatheredSource,
    JoinSource,
    Op,
    OutputColumn,
    QueryOp,
    Source,
    TableSource,
    Typed,
    all_of,
    conjuncts,
    has_window,
)
from fauna.ir.operations import Among, Between, Comparison, Exists, InSubquery, Is, Logic
from fauna.shard.sqlite.compile.index_rewrites import is_constant_value, is_in_index, joined_columns
from fauna.sqltypes import BOOL_TYPE, CHARS


def exists_as_in(node: QueryOp, unindexed_ctes: Container[str]) -> Typed | None:
    """Return `(outer IN (SELECT inner …)) IS TRUE` for an EXISTS whose only correlation is `inner = outer`; otherwise None."""
    query = node.query
    if not isinstance(node.operation, Exists) or not isinstance(query, BoundSelect) or hides_indexes(query):
        return None
    source, terms = query.source, conjuncts(query.where)
    if source is None or isinstance(source, JoinSource) or query.having is not None:
        return None
    filters = [term for term in terms if _is_plain_test(term, source.alias)]
    others = [term for term in terms if not _is_plain_test(term, source.alias)]
    pair = next(joined_columns(others, source.alias), None) if len(others) == 1 else None
    if pair is None or not _lacks_index(source, pair[0], unindexed_ctes):
        return None
    inner, outer = pair
    keys = BoundSelect((OutputColumn("", "k1", inner),), source, all_of(filters) if filters else None, ctes=query.ctes)
    # IN takes its collation from the left operand, and SQLite knows none for a computed column.
    collation = inner.type.collation if inner.type.kind in CHARS else ""
    test = QueryOp(BOOL_TYPE, True, "IN", (outer,), InSubquery(Among((collation,))), keys)
    return Op(BOOL_TYPE, False, "IS TRUE", (test,), Is("TRUE"))


def hides_indexes(query: BoundQuery) -> bool:
    """Tell whether SQLite computes all rows of a derived table before it applies a correlated condition."""
    if isinstance(query, BoundSelect):
        return query.aggregate or query.distinct or query.limit is not None or has_window(query)
    return isinstance(query, BoundSetOperation) and query.op != "UNION ALL"


def _lacks_index(source: Source, column: ColumnRef, unindexed_ctes: Container[str]) -> bool:
    if isinstance(source, DerivedSource):
        is_gathered = isinstance(source.query, BoundSelect) and isinstance(source.query.source, GatheredSource)
        return not source.unpacked and (is_gathered or hides_indexes(source.query))
    if isinstance(source, CteSource):
        return source.cte in unindexed_ctes
    if column.column is None or column.column.secret:
        return False
    return isinstance(source, GatheredSource) or isinstance(source, TableSource) and not is_in_index(column)


def _is_plain_test(node: Typed, alias: str) -> bool:
    """Tell whether a condition only compares the source's columns and constants, so that it cannot fail for any row."""
    if isinstance(node, ColumnRef):
        return node.source == alias and not (node.column is not None and (node.column.secret or node.column.generated))
    if isinstance(node, Op) and isinstance(node.operation, (Comparison, Among, Between, Is, Logic)):
        return all(_is_plain_test(arg, alias) for arg in node.args)
    return is_constant_value(node)
