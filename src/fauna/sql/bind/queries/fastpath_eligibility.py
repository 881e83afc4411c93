"""Eligibility for the C fast path, which runs a query from its arguments to its result packets.

A query is eligible if every part of it is on an allow list: it reads current rows, has no side effect, and involves no row
policy or secret column.  New nodes in `ir.expressions` stay in Python until they are added here.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    QueryOp,
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
)
from fauna.ir.operations import FullTextRelevance, Near
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.table_columns import table_columns

_LEAVES: Final = (ColumnRef, Slot, Const, SessionValue)


def may_run_in_c(context: BindContext, query: BoundQuery) -> bool:
    """Return whether a bound query may run in the C fast path."""
    if context.remote or context.guards or context.times.moments or context.users.assignments:
        return False
    return isinstance(query, BoundSelect) and query.source is not None and _is_known(query)


def _is_known(query: BoundQuery) -> bool:
    if query.ctes or not _are_known([*_of_keys(query.order_by), query.limit, query.offset]):
        return False
    if isinstance(query, BoundSetOperation):
        return _is_known(query.left) and _is_known(query.right)
    if not isinstance(query, BoundSelect) or query.source is not None and not _is_known_source(query.source):
        return False
    return _are_known([*[output.expr for output in query.outputs], query.where, query.having, *_of_keys(query.group_by)])


def _of_keys(keys: Iterable[OrderKey]) -> list[Typed | None]:
    return [key.expr for key in keys]


def _is_known_source(source: Source) -> bool:
    if isinstance(source, TableSource):
        return source.past is None and not table_columns(source.table).secrets
    if isinstance(source, JoinSource):
        return _is_known_source(source.left) and _is_known_source(source.right) and _are_known([source.on])
    return isinstance(source, DerivedSource) and not source.materialized and _is_known(source.query)


def _are_known(nodes: Iterable[Typed | None]) -> bool:
    return all(map(_is_known_node, [node for node in nodes if node is not None and not isinstance(node, _LEAVES)]))


def _is_known_node(node: Typed) -> bool:
    if isinstance(node, Op):
        return node.deterministic and not isinstance(node.operation, (Near, FullTextRelevance)) and _are_known(node.args)
    if isinstance(node, AggregateOp):
        return _are_known(node.args) and _are_known(_of_keys(node.order_by))
    return isinstance(node, QueryOp) and _are_known(node.args) and _is_known(node.query)
