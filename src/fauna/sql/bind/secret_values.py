"""From which secret columns the values come that a statement writes.

What an expression makes of such a value tells of it, and belongs into a column that is ENCRYPTED, too; what says yes or no, or
how many there are, does not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    QueryOp,
    Source,
    TableSource,
    Typed,
    WindowOp,
)
from fauna.ir.operations import Among, Between, Comparison, Count, Is, Like, Logic, NotZero, OneValue, OnlyValue
from fauna.parser.privilege_words import DECRYPT
from fauna.sql.bind.context import BindContext
from fauna.sqltypes import BOOL_TYPE

Found = Mapping[tuple[str, str, str], Table]
"""Database, table and name of columns, with the table."""

_NOTHING: Final[Found] = {}
_TESTS: Final = (Among, Between, Comparison, Count, Is, Like, Logic, NotZero)


class _Rows:
    """What is known of the rows around an expression: of their columns by alias, of common table expressions by name."""

    def __init__(self, around: _Rows | None, is_secret: Callable[[Column], bool]) -> None:
        self.is_secret = is_secret
        self.assigned: list[Found] = [] if around is None else around.assigned  # what `:=` is given
        self.columns: dict[str, Mapping[str, Found]] = {} if around is None else dict(around.columns)
        self.ctes: dict[str, Mapping[str, Found]] = {} if around is None else dict(around.ctes)


def check_written(context: BindContext, values: BoundQuery, table: Table, targets: Sequence[Column]) -> None:
    """Require DECRYPT on the ENCRYPTED values that are written, since a mask would be written otherwise, and warn where they
    become plain.  Record the hashes that are copied."""
    for found, target in zip(secrets_of(values), targets, strict=False):
        for (_, name, column), source in found.items():
            context.needed.column(DECRYPT, source, column)
            if not target.secret:
                context.notes.append(("SECRET_IN_PLAIN", target.name, f"{name}.{column}"))
    if any(target.is_hashed for target in targets):
        for found, target in zip(_origins(values, _Rows(None, lambda each: each.is_hashed)), targets, strict=False):
            for schema, name, column in found if target.is_hashed else ():
                copy = (
                    RequiredPrivilege(DECRYPT, table.schema, table.name, (target.name,)),
                    RequiredPrivilege(DECRYPT, schema, name, (column,)),
                )
                context.needed.hashes.copies[copy] = None


def check_result(context: BindContext, query: BoundQuery, *, into: bool) -> None:
    """Record the ENCRYPTED columns from which a query's result comes, and require DECRYPT on those that go to user variables."""
    context.needed.assigns |= into
    if not context.needed.has_secrets():
        return
    rows = _Rows(None, lambda each: each.is_encrypted)
    found = _all(_origins(query, rows))
    context.needed.outputs = tuple(
        [RequiredPrivilege(DECRYPT, *name[:2], name[2:]) for name, table in found.items() if not table.temporary]
    )
    _require(context, found if into else _all(rows.assigned))


def check_assigned(context: BindContext, value: Typed) -> None:
    """Require DECRYPT on the ENCRYPTED values that `:=` puts into a user variable."""
    context.needed.assigns = True
    if context.needed.has_secrets():
        _require(context, _of(value, _Rows(None, lambda each: each.is_encrypted)))


def _require(context: BindContext, found: Found) -> None:
    for (_, _, column), source in found.items():
        context.needed.column(DECRYPT, source, column)


def secrets_of(query: BoundQuery) -> list[Found]:
    """Return the ENCRYPTED columns from which each column of the query comes."""
    return _origins(query, _Rows(None, lambda each: each.is_encrypted))


def _origins(query: BoundQuery, around: _Rows) -> list[Found]:
    rows = _Rows(around, around.is_secret)
    for cte in query.ctes:
        rows.ctes[cte.name] = {}
        before = None
        while before != rows.ctes[cte.name]:  # one that reads itself may pass a value on from column to column
            before = rows.ctes[cte.name]
            rows.ctes[cte.name] = dict(zip(cte.columns, _origins(cte.query, rows), strict=False))
    if isinstance(query, BoundSetOperation):
        sides = _origins(query.left, rows), _origins(query.right, rows)
        return [_all(each) for each in zip(*sides, strict=True)]
    if not isinstance(query, BoundSelect):
        return [_all([_of(node, rows) for node in column]) for column in zip(*query.rows, strict=True)]
    if query.source is not None:
        _add(query.source, rows)
    return [_of(output.expr, rows) for output in query.outputs]


def _add(source: Source, rows: _Rows) -> None:
    if isinstance(source, JoinSource):
        _add(source.left, rows)
        _add(source.right, rows)
    elif isinstance(source, DerivedSource) and source.unpacked:
        (packed,) = _origins(source.query, rows)
        rows.columns[source.alias] = {f"k{number}": packed for number in range(1, source.unpacked + 1)}
    elif isinstance(source, DerivedSource):
        found = _origins(source.query, rows)
        rows.columns[source.alias] = dict(zip([each.alias for each in source.query.outputs], found, strict=False))
    elif isinstance(source, CteSource):
        rows.columns[source.alias] = rows.ctes.get(source.cte, {})
    elif isinstance(source, TableSource) and source.past is not None:
        then = [(column.physical, _of(node, rows)) for each in source.past.versions for column, node in each.columns]
        rows.columns[source.alias] = {name: _all([found for other, found in then if other == name]) for name, _ in then}


def _of(node: Typed, rows: _Rows) -> Found:
    if isinstance(node, ColumnRef):
        if node.table is not None and node.column is not None and rows.is_secret(node.column):
            is_given = node.unmasked and node.column.is_encrypted
            return {} if is_given else {(node.table.schema, node.table.name, node.column.name): node.table}
        return rows.columns.get(node.source, {}).get(node.physical, _NOTHING)
    if isinstance(node, WindowOp):
        return _of(node.function, rows)
    if isinstance(node, QueryOp):
        return _origins(node.query, rows)[0] if isinstance(node.operation, (OneValue, OnlyValue)) else _NOTHING
    if not isinstance(node, (Op, AggregateOp)) or isinstance(node.operation, _TESTS) or node.type is BOOL_TYPE:
        return _NOTHING
    found = _all([_of(each, rows) for each in node.args])
    if node.name == ":=":
        rows.assigned.append(found)
    return found


def _all(found: Iterable[Found]) -> Found:
    return {name: table for each in found for name, table in each.items()}
