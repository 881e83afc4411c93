"""Where rows meet triggers: a row that is about to be written, and one that has been.

Each row is written by itself, between its BEFORE and its AFTER triggers, and the whole is one statement: it holds the write
locks of all shards that it may need, so that what triggers do is undone with it, when it fails and when it has to wait.
"""

from __future__ import annotations

from collections.abc import Collection, MutableMapping
from typing import Protocol

from fauna.catalog.schema import Table
from fauna.catalog.values import implicit_default
from fauna.errors import error
from fauna.parser.ast.triggers import RowEvent, Time
from fauna.plan.context import StatementContext
from fauna.plan.parameters import Supply
from fauna.sql.bind.assignment import cut_to
from fauna.sqltypes import Kind, Stored

RowValues = MutableMapping[str, Stored]
"""Of a row, by lower-case column name."""


class Fire(Protocol):
    """Carries out the triggers of a table for one row.  Those of BEFORE may change `new`."""

    def __call__(self, table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> None: ...


def no_triggers(table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> None:
    """For who writes rows that have met theirs."""


def has_any(table: Table, *events: RowEvent) -> bool:
    return any(trigger.event in events for trigger in table.triggers)


def has_after(table: Table, event: RowEvent) -> bool:
    """Whether a row has to be read again when it is written."""
    return any(trigger.event == event and trigger.time == "AFTER" for trigger in table.triggers)


def settle_nulls(
    context: StatementContext, supply: Supply, table: Table, row: RowValues, names: Collection[str],
    undefaulted: Collection[str] = (),
) -> None:  # fmt: skip
    """NULL is refused once the triggers have had the row.  names: of the columns that are written; undefaulted: those that were
    not given and have no default."""
    for name in names:
        column = table.by_name[name]
        if row[name] is not None or column.nullable:
            continue
        if column.sql_type.kind is Kind.TIMESTAMP and name not in undefaulted:
            row[name] = cut_to(column, supply("utc_now"))
            continue
        condition = "NO_DEFAULT_FOR_FIELD" if name in undefaulted else "BAD_NULL"
        if context.strict if name in undefaulted else context.null_fails:
            raise error(condition, column.name)
        context.warn(condition, column.name)
        row[name] = implicit_default(column)
