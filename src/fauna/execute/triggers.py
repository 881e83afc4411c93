"""Trigger support for rows that are about to be written, or have been.

Each row is written separately, between its BEFORE and AFTER triggers, all within one statement.  The triggers' effects are
undone with it if it fails or has to wait.
"""

from __future__ import annotations

from collections.abc import Collection, MutableMapping
from typing import Protocol

from fauna.catalog.schema import Table
from fauna.catalog.values import has_implicit_member, implicit_default
from fauna.errors import error
from fauna.parser.ast.triggers import RowEvent, Time
from fauna.plan.context import StatementContext
from fauna.plan.parameters import Supply
from fauna.sqltypes import Kind, Stored

RowValues = MutableMapping[str, Stored]
"""The values of a row, by lower-case column name."""


class Fire(Protocol):
    """A function that runs a table's triggers for one row.  BEFORE triggers may change `new`; it returns what they assign."""

    def __call__(self, table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> set[str]: ...


def no_triggers(table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> set[str]:
    """Do nothing, for callers whose rows have already been through their triggers."""
    return set()


def has_any(table: Table, *events: RowEvent) -> bool:
    return any(trigger.event in events for trigger in table.triggers)


def has_before(table: Table, event: RowEvent) -> bool:
    return any(trigger.event == event and trigger.time == "BEFORE" for trigger in table.triggers)


def has_after(table: Table, event: RowEvent) -> bool:
    """Return whether the table has an AFTER trigger for the event, so a written row must be read back."""
    return any(trigger.event == event and trigger.time == "AFTER" for trigger in table.triggers)


def settle_nulls(
    context: StatementContext, supply: Supply, table: Table, row: RowValues, names: Collection[str],
    undefaulted: Collection[str] = (),
) -> None:  # fmt: skip
    """Enforce NOT NULL after the triggers have run.  names: the written columns; undefaulted: those that were not given and
    have no default.
    """
    for name in names:
        column = table.by_name[name]
        if row[name] is not None or column.nullable:
            continue
        if column.sql_type.kind is Kind.TIMESTAMP and name not in undefaulted:
            from fauna.sql.bind.expressions.assignment import cut_to

            row[name] = cut_to(column, supply("utc_now"))
            continue
        condition = "NO_DEFAULT_FOR_FIELD" if name in undefaulted else "BAD_NULL"
        if name not in undefaulted or not has_implicit_member(column):
            if context.strict if name in undefaulted else context.null_fails:
                raise error(condition, column.name)
            context.warn(condition, column.name)
        row[name] = implicit_default(column)
