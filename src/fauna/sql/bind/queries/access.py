"""The read set of a bound query: its tables, and rowid ranges where its conditions fix them.

Conflict detection and shard routing use it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    ParamSource,
    QueryOp,
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
    conjuncts,
)
from fauna.plan.query import AccessRule
from fauna.sql.bind.bound_trees import expressions_of, nodes_of
from fauna.sqltypes import INTEGERS

_LEAVES: Final = (ColumnRef, Slot, Const, SessionValue)
_Bounds = tuple[Slot | Const | SessionValue | None, Slot | Const | SessionValue | None]


def access_rules(query: BoundQuery) -> list[AccessRule]:
    """Return one rule for each reference to a table's current rows; history is immutable and needs none."""
    return list(_rules(query))


def _rules(query: BoundQuery) -> Iterator[AccessRule]:
    for cte in query.ctes:
        yield from _rules(cte.query)
    if isinstance(query, BoundSetOperation):
        yield from _rules(query.left)
        yield from _rules(query.right)
    elif isinstance(query, BoundSelect) and query.source is not None:
        yield from _source_rules(query.source, conjuncts(query.where))
    for node in expressions_of(query):
        if not isinstance(node, _LEAVES):
            yield from _subqueries(node)


def _source_rules(source: Source, terms: list[Typed]) -> Iterator[AccessRule]:
    if isinstance(source, TableSource):
        if source.past is not None:
            return
        low, high = _bounds(source, terms)
        yield AccessRule(source.table.physical, low, high, _key_values(source, terms))
    elif isinstance(source, DerivedSource):
        yield from _rules(source.query)
    elif isinstance(source, JoinSource):
        if source.kind == "INNER" and source.on is not None:
            terms = terms + conjuncts(source.on)
        yield from _source_rules(source.left, terms if source.kind != "RIGHT" else [])
        yield from _source_rules(source.right, terms if source.kind != "LEFT" else [])
        if source.on is not None:
            yield from _subqueries(source.on)


def _bounds(source: TableSource, terms: list[Typed]) -> _Bounds:
    """Derive rowid bounds from `key = ?`, `key BETWEEN ? AND ?`, `key >= ?` …"""
    key = source.table.rowid_column
    low: Slot | Const | SessionValue | None = None
    high: Slot | Const | SessionValue | None = None
    if key is None:
        return None, None
    for term in terms:
        if not isinstance(term, Op) or not term.args:
            continue
        column, *others = term.args
        op = term.name
        if not _is(column, source, key.name) and len(others) == 1 and _is(others[0], source, key.name):
            column, others = others[0], [column]
            op = {"<": ">", ">": "<", "<=": ">=", ">=": "<="}.get(op, op)
        if not _is(column, source, key.name) or not all(isinstance(o, (Slot, Const, SessionValue)) for o in others):
            continue
        if op == "=":
            return others[0], others[0]  # type: ignore[return-value]
        if op == "BETWEEN":
            return others[0], others[1]  # type: ignore[return-value]
        if op in (">", ">="):
            low = others[0]  # type: ignore[assignment]
        elif op in ("<", "<="):
            high = others[0]  # type: ignore[assignment]
    return low, high


def _key_values(source: TableSource, terms: list[Typed]) -> tuple[tuple[str, ParamSource], ...]:
    """Return the leading columns of a primary key other than the rowid that are equated with integer arguments."""
    table, key = source.table, source.table.primary_key
    if key is None or table.rowid_column is not None:
        return ()
    columns = [table.by_name[part.column.lower()] for part in key.parts]
    pairs = [pair for term in terms if isinstance(term, Op) and term.name == "=" for pair in (term.args, term.args[::-1])]
    plain = [(named, n) for named, n in pairs if isinstance(n, Slot) and n.type.kind in INTEGERS and not n.convert]
    found: list[tuple[str, ParamSource]] = []
    for column in columns:
        value = next((value for named, value in plain if _is(named, source, column.name)), None)
        if value is None or column.sql_type.kind not in INTEGERS or column.secret:
            break
        found.append((column.physical, value))
    return tuple(found)


def _is(node: Typed, source: TableSource, name: str) -> bool:
    return isinstance(node, ColumnRef) and node.source == source.alias and node.name == name


def _subqueries(node: Typed) -> Iterator[AccessRule]:
    for part in nodes_of(node):
        if isinstance(part, QueryOp):
            yield from _rules(part.query)
