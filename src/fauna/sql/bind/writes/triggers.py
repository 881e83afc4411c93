"""The effect of triggers on binding a write: it runs row by row, and also sets the columns that they set."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.catalog.triggers import of
from fauna.ir.expressions import ColumnRef, Const, TableSource, Typed
from fauna.ir.row_statements import UpdateRow, is_on_update
from fauna.parser.ast.triggers import RowEvent
from fauna.sql.bind.context import BindContext
from fauna.sql.routines.triggers import assigned_columns, body_of


def meets_triggers(table: Table, *events: RowEvent) -> bool:
    return any(trigger.event in events for trigger in table.triggers)


def needs_rows_before(table: Table) -> bool:
    """Tell whether the UPDATE triggers of a table need a row as it is before the update."""
    after = [body_of(trigger) for trigger in of(table.triggers, "AFTER", "UPDATE")]
    return bool(of(table.triggers, "BEFORE", "UPDATE")) or any(row == "OLD" for body in after for row, _, _ in body.given)


def as_given(table: Table, column: Column, event: RowEvent) -> Column:
    """Return the column as BEFORE triggers see it: nullable, because NOT NULL is checked after them."""
    return replace(column, nullable=True) if of(table.triggers, "BEFORE", event) and not column.nullable else column


def update_if_assigned(context: BindContext, table: Table, sets: list[tuple[Column, Typed]]) -> str:
    """Return `TargetUpdate.sql_if_assigned`; "" if no BEFORE trigger may assign an ON UPDATE column."""
    names = assigned_columns(context.catalog, table)
    explicit = [
        (column, Const(value.type, False, None) if is_on_update(value) and column.name.lower() in names else value)
        for column, value in sets
    ]
    has_any = any(value is not other for (_, value), (_, other) in zip(sets, explicit, strict=True))
    return context.compiler.row_statement(UpdateRow(table, tuple(explicit))) if has_any else ""


def with_assigned(context: BindContext, source: TableSource, sets: list[tuple[Column, Typed]]) -> list[tuple[Column, Typed]]:
    """Add the columns that BEFORE triggers may set, with their current values, to an UPDATE's assignments."""
    table = source.table
    names = assigned_columns(context.catalog, table)
    given = {column.number for column, _ in sets}
    more = [c for c in table.columns if c.name.lower() in names and c.number not in given and not c.generated]
    return sets + [
        (c, ColumnRef(c.sql_type, c.nullable, source.alias, c.physical, c.name, source.name, table, c)) for c in more
    ]  # fmt: skip
