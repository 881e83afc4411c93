"""Taint tracking: the secret columns from which the values that a statement writes are derived.

A value computed from a secret reveals it, and so belongs in an ENCRYPTED column too.  Truth values and counts do not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Column, Table
from fauna.ir.ciphertext import compares_two_columns, searched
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
from fauna.ir.operations import Among, Between, CallbackFunction, Comparison, Count, Is, Like, Logic, NotZero, OneValue, OnlyValue
from fauna.parser.privilege_words import DECRYPT
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.secrets.orders import deciding_orders
from fauna.sqltypes import BOOL_TYPE, CHARS

Found = Mapping[tuple[str, str, str], Table]
"""Columns by database, table and name, each with its table."""

_NOTHING: Final[Found] = {}
_TESTS: Final = (Among, Between, Comparison, Count, Is, Like, Logic, NotZero)


class _Rows:
    """The secret origins in scope for an expression: of columns by alias, and of common table expressions by name."""

    def __init__(self, around: _Rows | None, is_secret: Callable[[Column], bool]) -> None:
        self.is_secret = is_secret
        self.tested: list[Found] | None = None if around is None else around.tested  # see `check_conditions`
        self.deciding: set[int] = set() if around is None else around.deciding  # see `deciding_orders`
        self.assigned: list[Found] = [] if around is None else around.assigned  # origins of the values assigned by `:=`
        self.columns: dict[str, Mapping[str, Found]] = {} if around is None else dict(around.columns)
        self.ctes: dict[str, Mapping[str, Found]] = {} if around is None else dict(around.ctes)


def check_written(context: BindContext, values: BoundQuery, table: Table, targets: Sequence[Column]) -> None:
    """Require DECRYPT on the ENCRYPTED values that are written, since a mask would be written otherwise, and warn where they
    become plain.  Record the hashes that are copied."""
    check_conditions(context, values, table)
    for found, target in zip(secrets_of(values), targets, strict=False):
        _require(context, found)
        if not target.secret:
            context.notes += [("SECRET_IN_PLAIN", target.name, f"{name}.{column}") for _, name, column in found]
    if any(target.is_hashed for target in targets):
        for found, target in zip(_origins(values, _Rows(None, lambda each: each.is_hashed)), targets, strict=False):
            for schema, name, column in found if target.is_hashed else ():
                copy = (
                    RequiredPrivilege(DECRYPT, table.schema, table.name, (target.name,)),
                    RequiredPrivilege(DECRYPT, schema, name, (column,)),
                )
                context.needed.hashes.copies[copy] = None


def check_conditions(context: BindContext, rows: BoundQuery, target: Table | None = None) -> None:
    """Require DECRYPT on the ENCRYPTED values that decide which rows a write affects, or which values it stores.

    A mask would otherwise decide: `DELETE … WHERE n IS NULL` would delete every row. `target` is a table whose columns `rows`
    may name although it is no row source."""
    if context.needed.has_secrets() or target is not None and any(column.is_encrypted for column in target.columns):
        _require(context, _tested_in(rows))


def _tested_in(query: BoundQuery) -> Found:
    """Return the ENCRYPTED columns whose masks would decide the query's rows, or the result of a test in it."""
    rows = _Rows(None, lambda each: each.is_encrypted)
    rows.tested, rows.deciding = [], deciding_orders(query)
    _origins(query, rows)
    return _all(rows.tested)


def check_result(context: BindContext, query: BoundQuery, *, into: bool) -> None:
    """Record the ENCRYPTED columns from which a query's result comes, and require DECRYPT on those that go to user variables."""
    context.needed.assigns |= into
    if not context.needed.has_secrets():
        return
    rows = _Rows(None, lambda each: each.is_encrypted)
    found = _all([*_origins(query, rows), _tested_in(query)])
    context.needed.outputs = tuple([RequiredPrivilege(DECRYPT, *name[:2], name[2:]) for name in found])
    _require(context, found if into else _all(rows.assigned))


def check_assigned(context: BindContext, value: Typed) -> None:
    """Require DECRYPT on the ENCRYPTED values that `:=` puts into a user variable."""
    context.needed.assigns = True
    check_kept(context, value)


def check_kept(context: BindContext, value: Typed) -> None:
    """Require DECRYPT on the ENCRYPTED values that the session keeps after the statement, lest it keep their masks."""
    if context.needed.has_secrets():
        _require(context, _of(value, _Rows(None, lambda each: each.is_encrypted)))


def _require(context: BindContext, found: Found) -> None:
    for (_, _, column), source in found.items():  # also of a temporary table, whose values are masked like any others
        context.needed.columns[RequiredPrivilege(DECRYPT, source.schema, source.name, (column,))] = None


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
    is_ordered = bool(query.order_by) and id(query) in rows.deciding
    if isinstance(query, BoundSelect):
        if query.source is not None:
            _add(query.source, rows)
        _test([query.where, query.having, *_deciding_keys(query, is_ordered=is_ordered)], rows)
        return [_of(output.expr, rows) for output in query.outputs]
    if isinstance(query, BoundSetOperation):
        found = [_all(each) for each in zip(_origins(query.left, rows), _origins(query.right, rows), strict=True)]
        is_compared = is_ordered or not query.op.endswith("UNION ALL")
    else:
        found, is_compared = [_all([_of(node, rows) for node in column]) for column in zip(*query.rows, strict=True)], is_ordered
    if rows.tested is not None and is_compared:
        rows.tested += found
    return found


def _deciding_keys(query: BoundSelect, *, is_ordered: bool) -> list[Typed | None]:
    """Return the expressions by which a query merges rows, and its sort keys if their order decides anything."""
    keys = (*query.group_by, *query.order_by) if is_ordered else query.group_by
    found = [key.expr or query.outputs[key.position - 1].expr for key in keys]
    return [*found, *[output.expr for output in query.outputs if query.distinct]]


def _test(nodes: Iterable[Typed | None], rows: _Rows) -> None:
    """Record the masked values that these expressions read, if `check_conditions` is collecting them."""
    if rows.tested is not None:
        rows.tested.append(_all([_of(node, rows) for node in nodes if node is not None]))


def _masked_operands(node: Op | AggregateOp) -> Sequence[Typed]:
    """Return the operands of a test for which a mask can give another result than the value."""
    if node.name in ("IS NULL", "COUNT") and not getattr(node, "distinct", False):
        return [each for each in node.args if not isinstance(each, ColumnRef) or each.type.kind not in CHARS]
    if compares_two_columns(node.operation, node.args):
        return ()
    by_ciphertext = searched(node.operation, node.args)
    return [each for each in node.args if each is not by_ciphertext]


def _add(source: Source, rows: _Rows) -> None:
    if isinstance(source, JoinSource):
        _add(source.left, rows)
        _add(source.right, rows)
        _test([source.on], rows)
    elif isinstance(source, DerivedSource) and source.unpacked:
        (packed,) = _origins(source.query, rows)
        if rows.tested is not None:  # the number of rows depends on the value, as with JSON_TABLE
            rows.tested.append(packed)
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
            is_given = (node.unmasked or bool(node.authority) and rows.tested is not None) and node.column.is_encrypted
            return {} if is_given else {(node.table.schema, node.table.name, node.column.name): node.table}
        return rows.columns.get(node.source, {}).get(node.physical, _NOTHING)
    if isinstance(node, WindowOp):
        _test([*node.partition_by, *[key.expr for key in node.order_by]], rows)
        return _of(node.function, rows)
    if isinstance(node, QueryOp):
        return _of_subquery(node, rows)
    if not isinstance(node, (Op, AggregateOp)):
        return _NOTHING
    if isinstance(node, AggregateOp):
        _test([key.expr or node.args[key.position - 1] for key in node.order_by], rows)
    if isinstance(node.operation, _TESTS) or node.type is BOOL_TYPE:
        if rows.tested is not None:
            _test(_masked_operands(node), rows)
        return _NOTHING
    if isinstance(node.operation, CallbackFunction) and node.operation.name == "shown_":
        return _encrypted_later(node, rows)
    found = _all([_of(each, rows) for each in node.args])
    if node.name == ":=":
        rows.assigned.append(found)
    return found


def _of_subquery(node: QueryOp, rows: _Rows) -> Found:
    if isinstance(node.operation, (OneValue, OnlyValue)):
        return _origins(node.query, rows)[0]
    if rows.tested is not None:
        outputs = _origins(node.query, rows)
        rows.tested += outputs if node.args else []  # EXISTS has no operands, and ignores the outputs
        _test(node.args, rows)
    return _NOTHING


def _encrypted_later(node: Op | AggregateOp, rows: _Rows) -> Found:
    """Return the column of a past value that was stored in plaintext, and is masked because the column is ENCRYPTED now."""
    for part in everything(node.args):
        if isinstance(part, ColumnRef) and part.table is not None and part.column is not None:
            if rows.is_secret(replace(part.column, secret="ENCRYPTED")):
                return {(part.table.schema, part.table.name, part.column.name): part.table}
    return _NOTHING


def _all(found: Iterable[Found]) -> Found:
    return {name: table for each in found for name, table in each.items()}
