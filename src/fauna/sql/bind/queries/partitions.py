"""PARTITION (p0, p1) after the name of a table: a condition on its rows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NoReturn

from fauna.catalog.mariadb_partitions import mariadb_condition
from fauna.catalog.partitions import condition_of_places
from fauna.catalog.schema import Table
from fauna.errors import error, unsupported
from fauna.ir.expressions import Typed
from fauna.parser import ast
from fauna.parser.ast.triggers import RowEvent
from fauna.parser.trees import walk
from fauna.sql.bind.context import BindContext, SlotTypes
from fauna.sql.bind.expressions.coerce import to_boolean
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.security.required_privileges import PrivilegeCollector
from fauna.sql.routines.triggers import assigned_columns
from fauna.sqltypes import DEFAULT_COLLATION


def in_partitions(
    context: BindContext,
    table: Table,
    name: str,
    columns: Sequence[tuple[str, Typed]],
    partitions: Sequence[str],
    *,
    written_by: RowEvent | None = None,
) -> Typed:
    """Return the condition that a row is in one of `partitions`.  name, columns: the table as the statement sees it.

    written_by: the statement that is about to write the row, whose BEFORE triggers have not run."""
    by = table.partitioning
    if by is None:
        raise error("PARTITION_CLAUSE_ON_NONPARTITIONED")
    places = set()
    for each in partitions:
        place = by.place(each)
        if place is None:
            raise error("UNKNOWN_PARTITION", each, name)
        places.add(place)
    ordered = sorted(places, key=lambda place: (place.at, place.sub or 0))
    condition = mariadb_condition(table, ordered) if context.remote else condition_of_places(by, ordered)
    query = context.parse_view(f"SELECT {condition}")
    assert isinstance(query, ast.Select)
    if written_by is not None and _may_be_moved_by_trigger(context, table, written_by, query):
        raise unsupported("PARTITION (…) in a write to a table whose trigger sets a partitioning column; omit the clause")
    settings = replace(context.scope, collation=DEFAULT_COLLATION, sql_mode=frozenset())
    inner = replace(context, scope=settings, slots=SlotTypes(), notes=[], needed=PrivilegeCollector())
    scope = Scope(clause="PARTITION")
    scope.add(ScopeSource(table.name, table.schema, "", list(columns)))
    return to_boolean(ExpressionBinder(inner, scope, _no_query).scalar(query.items[0].expr))


def _no_query(query: ast.Query, scope: Scope | None) -> NoReturn:
    raise error("SUBQUERIES_NOT_SUPPORTED", "PARTITION")


def _may_be_moved_by_trigger(context: BindContext, table: Table, event: RowEvent, condition: ast.Select) -> bool:
    assigned = assigned_columns(context.catalog, table, event)
    read = [table.column(node.parts[-1]) for node in walk(condition) if isinstance(node, ast.Name)]
    return bool(assigned) and any(each is not None and (each.generated or each.name.lower() in assigned) for each in read)
