"""The `partitions` column of EXPLAIN PARTITIONS.

The partitions are derived from WHERE terms on the partitioning column: equality, IN and, for RANGE, comparisons.  The engine
finds their rows with an index (`ddl.sqlite.partitions`).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from fauna.catalog.expressions import names_in
from fauna.catalog.partitioning import Partition, Partitioning
from fauna.catalog.partitions import number
from fauna.catalog.schema import Table
from fauna.parser import ast
from fauna.parser.trees import rebuilt
from fauna.session.ddl.table_expressions import parse_expression
from fauna.session.evaluation import evaluate
from fauna.sqltypes import Kind, ResultColumn, Row, SqlType

if TYPE_CHECKING:
    from fauna.session.state import State

COLUMN: Final = ResultColumn("partitions", SqlType(Kind.MEDIUMTEXT, 16777215))
_PLACE: Final = 3  # after the `table` column
_CASTS: Final = {Kind.DATE: "date", Kind.DATETIME: "datetime(6)", Kind.TIME: "time(6)"}
_TURNED: Final = {"<": ">", ">": "<", "<=": ">=", ">=": "<=", "=": "="}


def with_partitions(
    session: State, statement: ast.Statement, rows: Sequence[Row], tables: Iterable[tuple[Table, str]]
) -> list[Row]:
    """Add the `partitions` column to the rows of EXPLAIN.  `tables` are the statement's tables with their names in it."""
    known = {name: table for table, name in tables}
    read = {name: partitions_read(session, statement, table, name) for name, table in known.items()}
    return [(*row[:_PLACE], read.get(str(row[2])), *row[_PLACE:]) for row in rows]


def partitions_read(session: State, statement: ast.Statement, table: Table, name: str) -> str | None:
    by = table.partitioning
    if by is None:
        return None
    found = set(range(len(by.partitions)))
    query = statement.query if isinstance(statement, ast.QueryStatement) else statement
    source, where = getattr(query, "source", None), getattr(query, "where", None)
    chosen = next((ref.partitions for ref in _named(source) if (ref.alias or ref.table.name) == name), ())
    if chosen:
        found &= {place.at for place in map(by.place, chosen) if place is not None}
    for term in _terms(where):
        found &= _allowed(session, by, table.by_name[by.columns[0].lower()].sql_type.kind, term, name)
    return ",".join([name for at in sorted(found) for name in _names(by, by.partitions[at])]) or None


def _names(by: Partitioning, partition: Partition) -> list[str]:
    return [f"{partition.name}_{sub.name}" for sub in by.subs_of(partition)] or [partition.name]


def _named(source: object) -> Iterator[ast.NamedTable]:
    if isinstance(source, ast.NamedTable):
        yield source
    elif isinstance(source, ast.Join):
        yield from _named(source.left)
        yield from _named(source.right)


def _terms(where: object) -> Iterator[ast.Expr]:
    if isinstance(where, ast.Binary) and where.op == "AND":
        yield from _terms(where.left)
        yield from _terms(where.right)
    elif isinstance(where, ast.Expr):
        yield where


def _allowed(session: State, by: Partitioning, kind: Kind, term: ast.Expr, name: str) -> set[int]:
    """Return the partitions that may have rows that satisfy the term."""
    every = set(range(len(by.partitions)))
    if len(by.columns) != 1:
        return every

    def is_ours(node: ast.Expr) -> bool:
        named = isinstance(node, ast.Name) and node.parts[-1].lower() == by.columns[0].lower()
        return named and (len(node.parts) == 1 or node.parts[-2] == name)  # type: ignore[attr-defined]

    if isinstance(term, ast.InList) and not term.negated and is_ours(term.operand):
        return set().union(*[_compared(session, by, kind, "=", item) for item in term.items])
    if isinstance(term, ast.Between) and not term.negated and is_ours(term.operand):
        return _compared(session, by, kind, ">=", term.low) & _compared(session, by, kind, "<=", term.high)
    if isinstance(term, ast.Binary) and term.op in _TURNED:
        if is_ours(term.left):
            return _compared(session, by, kind, term.op, term.right)
        if is_ours(term.right):
            return _compared(session, by, kind, _TURNED[term.op], term.left)
    return every


def _compared(session: State, by: Partitioning, kind: Kind, operator: str, value: ast.Expr) -> set[int]:
    every = set(range(len(by.partitions)))
    if names_in(value) or operator != "=" and by.method != "RANGE":
        return every
    at = _position(session, by, kind, value)
    if operator == "=":
        return {at} if at is not None else set()
    if operator in (">", ">="):
        return set(range(at, len(by.partitions))) if at is not None else set()
    return set(range(at + 1)) if at is not None else every


def _with_value(expr: ast.Expr, value: ast.Expr) -> ast.Expr:
    """Return the expression with `value` in place of the column."""
    changed = rebuilt(expr, lambda node: value if isinstance(node, ast.Name) else node)
    assert isinstance(changed, ast.Expr)
    return changed


def _position(session: State, by: Partitioning, kind: Kind, value: ast.Expr) -> int | None:
    """Return the position of the partition that holds this column value."""
    given = _CASTS.get(kind)
    value = _with_value(parse_expression(f"cast(x as {given})"), value) if given else value
    _, found = evaluate(session, _with_value(parse_expression(number(by)), value))
    return int(found) if isinstance(found, int) else None
