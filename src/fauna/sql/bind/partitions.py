"""PARTITION (p0, p1) after the name of a table: a condition on its rows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NoReturn

from fauna.catalog.mariadb_partitions import mariadb_condition
from fauna.catalog.partitions import condition_of_places
from fauna.catalog.schema import Table
from fauna.errors import error
from fauna.ir.expressions import Typed
from fauna.parser import ast
from fauna.sql.bind.coerce import to_boolean
from fauna.sql.bind.context import BindContext, SlotTypes
from fauna.sql.bind.expressions import ExpressionBinder
from fauna.sql.bind.required_privileges import PrivilegeCollector
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sqltypes import DEFAULT_COLLATION


def in_partitions(
    context: BindContext, table: Table, name: str, columns: Sequence[tuple[str, Typed]], partitions: Sequence[str]
) -> Typed:
    """Return the condition that a row is in one of `partitions`.  name, columns: the table as the statement sees it."""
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
    settings = replace(context.scope, collation=DEFAULT_COLLATION, sql_mode=frozenset())
    inner = replace(context, scope=settings, slots=SlotTypes(), notes=[], needed=PrivilegeCollector())
    scope = Scope(clause="PARTITION")
    scope.add(ScopeSource(table.name, table.schema, "", list(columns)))
    return to_boolean(ExpressionBinder(inner, scope, _no_query).scalar(query.items[0].expr))


def _no_query(query: ast.Query, scope: Scope | None) -> NoReturn:
    raise error("SUBQUERIES_NOT_SUPPORTED", "PARTITION")
