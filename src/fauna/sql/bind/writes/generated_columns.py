"""Generated columns of rows that the engine does not compute: new rows, rows of the history and rows given as arguments."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final, NoReturn

from fauna.catalog.collation_revisions import current_revision
from fauna.catalog.schema import Column, Table
from fauna.errors import error
from fauna.ir.expressions import Op, Typed
from fauna.ir.operations import CallbackFunction, Generated
from fauna.parser import ast
from fauna.sql.bind.context import BindContext, SessionScope
from fauna.sql.bind.expressions.assignment import for_definition
from fauna.sql.bind.expressions.coerce import unrounded
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.scope import STORED_CLAUSE, Scope, ScopeSource
from fauna.sql.bind.security.required_privileges import PrivilegeCollector
from fauna.sql.convert import Mode, StoreLabel, spec, store_conversion
from fauna.sql.convert.specs import rounding_fractions
from fauna.sql.convert.timestamp import lasting_name
from fauna.sqltypes import Kind

_DEFAULTS: Final = SessionScope()
_KEPT_MODES: Final = frozenset({"NO_UNSIGNED_SUBTRACTION"})  # without it the result is an error, never another value


def bind_row(table: Table, value: Callable[[Column, Scope], Typed]) -> list[tuple[str, Typed]]:
    """Return each column's name and `value`, whose scope has the columns that a generated one may name."""
    nodes: list[tuple[str, Typed]] = []
    scope = Scope(clause=STORED_CLAUSE)
    scope.add(ScopeSource(table.name, table.schema, "", nodes))
    for column in sorted(table.columns, key=lambda each: bool(each.generated)):  # these may name a later ordinary column
        nodes.append((column.name, value(column, scope)))
    by_name = dict(nodes)
    return [(column.name, by_name[column.name]) for column in table.columns]


def scope_of_table(scope: SessionScope, table: Table, *, of_index: bool = False) -> SessionScope:
    """Return the settings for a generated column or a CHECK, which must have one value whichever session binds it.

    As in MariaDB, literals have the table's collation.  Those of a functional index have the connection's, as in a query."""
    return replace(
        scope, time_zone=table.time_zone or lasting_name(scope.time_zone), sql_mode=scope.sql_mode & _KEPT_MODES,
        collation=scope.collation if of_index else current_revision(table.collation), client=_DEFAULTS.client,
        functions=_DEFAULTS.functions, div_precision_increment=_DEFAULTS.div_precision_increment,
    )  # fmt: skip


def generated_value(context: BindContext, table: Table, column: Column, scope: Scope) -> Typed:
    """Bind the expression of a generated column, converted to the column's type."""
    query = context.parse_view(f"SELECT {column.generated}")
    assert isinstance(query, ast.Select)
    settings = scope_of_table(context.scope, table, of_index=column.is_functional)
    own = replace(context, scope=settings, slots=type(context.slots)(), needed=PrivilegeCollector(), trace=None)
    with rounding_fractions(False):
        node = unrounded(ExpressionBinder(own, scope, _no_query).scalar(query.items[0].expr))
    is_timestamp = column.sql_type.kind is Kind.TIMESTAMP
    node = for_definition(own, node, column)
    label = StoreLabel("", "", column.name)
    fits = store_conversion(node.type, column.sql_type, label) is None
    rule = "" if fits else spec(node.type, column.sql_type, Mode.STORE, label)
    value = Op(column.sql_type, True, "GENERATED", (node,), Generated(rule))
    if is_timestamp and node.type.kind is not Kind.TIMESTAMP:
        return Op(column.sql_type, True, "UTC", (value,), CallbackFunction("instant_", (settings.time_zone, "", "", column.name)))
    return value


def _no_query(query: ast.Query, scope: Scope | None) -> NoReturn:
    raise error("UNKNOWN_ERROR", "a generated column cannot have a subquery")
