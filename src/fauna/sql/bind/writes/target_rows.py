"""The target rows of a write or FOR UPDATE: their selection, and their shards."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from fauna.catalog.placement import placement_of
from fauna.ir.expressions import ColumnRef, JoinSource, OrderKey, OutputColumn, Source, TableSource, Typed, conjuncts
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.distribution import Route
from fauna.plan.placement import RowPlace
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import to_boolean
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.expressions.instants import instant_keys
from fauna.sql.bind.expressions.volatile import any_volatile
from fauna.sql.bind.queries.index_conditions import with_index_conditions
from fauna.sql.bind.queries.query import QueryBinder, subqueries
from fauna.sql.bind.queries.select_names import SelectNames
from fauna.sql.bind.scope import Allowed, Scope
from fauna.sql.bind.security.barrier import allowed_or_none, among_allowed
from fauna.sql.bind.security.row_policies import allowed
from fauna.sql.distribute.place import found_place, spread_of
from fauna.sqltypes import BIGINT_TYPE


def differs_by_copy(context: BindContext, source: Source, where: Typed | None) -> bool:
    """Tell whether each copy of a BROADCAST table might choose other rows, so that they must be chosen once for all."""
    is_copied = isinstance(source, TableSource) and spread_of(context.catalog, source.table) == "BROADCAST"
    return is_copied and any_volatile([where])


def condition(queries: QueryBinder, scope: Scope, statement: ast.Update | ast.Delete) -> Typed | None:
    """Bind WHERE together with the row policy conditions."""
    scope.clause = "WHERE"
    if statement.where is None:
        return among_allowed(scope, None)
    where = ExpressionBinder(queries.context, scope, queries.subquery).scalar(statement.where)
    return with_index_conditions(queries.context, among_allowed(scope, to_boolean(where)) or where)


def reads_rows(statement: ast.Update | ast.Delete) -> bool:
    """Return whether the write depends on the rows' values, in which case the SELECT policies apply too."""
    joins = [node for node in walk(statement.source, without=(ast.Query,)) if isinstance(node, ast.Join)]
    if any(join.natural or join.using for join in joins):
        return True
    read = (statement.where, statement.order_by, *[join.on for join in joins])
    if isinstance(statement, ast.Update):
        return any(isinstance(node, ast.Name) for node in walk((*read, *[each.value for each in statement.assignments])))
    return any(isinstance(node, (ast.Name, ast.Star)) for node in walk((*read, statement.returning)))


def may_change(
    context: BindContext, source: Source, targets: Iterable[TableSource], command: Literal["UPDATE", "DELETE"]
) -> list[Allowed]:
    """Return the row policy conditions for the written tables of a join.  Absent rows of an outer join pass."""
    found = []
    for target in targets:
        table, alias = target.table, target.alias
        columns: list[tuple[str, Typed]] = [
            (c.name, ColumnRef(c.sql_type, c.nullable, alias, c.physical, c.name, target.name, table, c)) for c in table.columns
        ]
        asked = allowed(context, table, columns, command, subqueries)
        if asked is not None:
            own = Allowed(alias, asked)
            found.append(Allowed(alias, allowed_or_none(own)) if _is_outer(source) else own)
    return found


def _is_outer(source: Source) -> bool:
    if not isinstance(source, JoinSource):
        return False
    return source.kind in ("LEFT", "RIGHT") or _is_outer(source.left) or _is_outer(source.right)


def turns(queries: QueryBinder, scope: Scope, statement: ast.Update | ast.Delete) -> tuple[tuple[OrderKey, ...], Typed | None]:
    """Bind the ORDER BY and LIMIT of an UPDATE or DELETE."""
    scope.clause = "ORDER"
    binder, none = ExpressionBinder(queries.context, scope, queries.subquery), SelectNames()
    order = tuple([queries._order_key(item, binder, [], none) for item in statement.order_by])
    return instant_keys(queries.context, order), queries._limit(statement.limit, scope)[0]


def route_to(context: BindContext, source: TableSource, where: Typed | None) -> Route | None:
    """Return the route to the shards that may hold the matching rows of a hash-sharded table."""
    if spread_of(context.catalog, source.table) != "HASH":
        return None
    from fauna.sql.distribute.shard_pruning import route_of

    return route_of(context.catalog, source.table, source.alias, conjuncts(where) if where is not None else [])


def rowid_of(alias: str) -> ColumnRef:
    """Return a reference to the rowid of a row source."""
    return ColumnRef(BIGINT_TYPE, True, alias, "_rowid_", "_rowid_")


def place_of_rows(context: BindContext, source: TableSource, outputs: list[OutputColumn]) -> RowPlace | None:
    """Return how to locate the rows of `source` that a select finds, adding the necessary columns to `outputs`."""
    table, first = source.table, len(outputs)
    place = found_place(context.catalog, table, first)
    if place is not None and not place.everywhere:
        columns = placement_of(table).columns
        keys: list[Typed] = [ColumnRef(c.sql_type, True, source.alias, c.physical, c.name) for c in columns]
        keys = keys or [rowid_of(source.alias)]
        outputs += [OutputColumn("", f"k{first + i + 1}", key) for i, key in enumerate(keys)]
    return place
