"""Row policy checks for rows whose values are already known, as in a change stream or a history listing."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.errors import unsupported
from fauna.ir.expressions import BoundSelect, ColumnRef, DerivedSource, OutputColumn, Slot, TableSource, Typed
from fauna.plan.query import QueryPlan, accesses
from fauna.sql.bind.access import access_rules
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.generated_columns import bind_row, generated_value
from fauna.sql.bind.metadata import result_columns
from fauna.sql.bind.operators import is_test
from fauna.sql.bind.query import subqueries
from fauna.sql.bind.row_policies import allowed, as_now
from fauna.sql.bind.scope import Scope
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BOOL_TYPE


def visibility_plan(context: BindContext, table: Table, now: Table) -> QueryPlan | None:
    """Plan a query for 1 or 0, whose arguments are the stored values of the table's columns; None if all rows are visible.

    table: its definition at the time of the row; now: its latest definition
    """
    alias = context.new_alias()
    outputs = [
        OutputColumn(column.name, column.physical, Slot(column.sql_type, True, place, literal=False))
        for place, column in enumerate(table.columns)
    ]
    columns = _columns(context, replace(table, schema=now.schema, name=now.name), alias)  # privileges follow the name
    computed = {column.number: node for column, (_, node) in zip(table.columns, columns, strict=True) if column.generated}
    home, known = as_now(context, now, columns, computed)
    asked = allowed(context, home, known, "SELECT", subqueries)
    if asked is None:
        return None
    if any(isinstance(part, TableSource) and part.past is not None for part in everything(asked)):
        raise unsupported("the history or the changes of a table whose row policy uses FOR SYSTEM_TIME")
    answer = OutputColumn("seen", "k1", is_test(asked, "TRUE", False))
    query = BoundSelect((answer,), DerivedSource(BoundSelect(tuple(outputs)), alias, materialized=True))
    assert answer.expr.type is BOOL_TYPE
    rules = access_rules(query)
    tables = tuple(sorted({rule.table for rule in rules}))
    return QueryPlan(
        context.compiler.statement(query), result_columns(query.outputs), accesses(rules), tables,
        distribution=distribute(context, query), requirements=context.needed.found(),
    )  # fmt: skip


def _columns(context: BindContext, table: Table, alias: str) -> list[tuple[str, Typed]]:
    """Return the columns of a row that is given as arguments: these have no collation, and no values of VIRTUAL columns."""

    def value(c: Column, scope: Scope) -> Typed:
        if c.generated and not c.stored:
            return generated_value(context, table, c, scope)
        return ColumnRef(c.sql_type, True, alias, c.physical, c.name, table.name, table, c, unmasked=True, unwritten=True)

    return bind_row(table, value)
