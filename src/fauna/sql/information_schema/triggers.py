"""TRIGGERS and EVENTS, and `mysql.event`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.events import Event
from fauna.catalog.schema import Table
from fauna.catalog.triggers import in_turn
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sql.information_schema.mysql_tables import COLUMNS
from fauna.sql.information_schema.objects import CATALOG, databases, relations
from fauna.sql.sql_modes import bits_of
from fauna.sqltypes import Row

_MEMBERS: Final = {column.name: column.sql_type.members for column in COLUMNS["event"]}
_UNITS: Final = _MEMBERS["interval_field"]
_STATES: Final = _MEMBERS["status"]


def triggers(context: InfoContext) -> Iterator[Row]:
    """Yield the triggers of the tables on which the session has the TRIGGER privilege."""
    for table in relations(context):
        if not isinstance(table, Table) or not table.triggers or not may_know(context, "TRIGGER", table.schema, table.name):
            continue
        for number, trigger in in_turn(table.triggers):
            yield (
                CATALOG, table.schema, trigger.name, trigger.event, CATALOG, table.schema, table.name, number, None, trigger.body,
                "ROW", trigger.time, None, None, "OLD", "NEW", trigger.created, trigger.sql_mode, trigger.definer,
                trigger.character_set_client, trigger.collation_connection, trigger.database_collation,
            )  # fmt: skip


def events(context: InfoContext) -> Iterator[Row]:
    return (_event(context, event) for event in _known(context))


def _known(context: InfoContext, *, all_visible: bool = False) -> Iterator[Event]:
    """Yield the events of the visible databases, or only of those on which the session has the EVENT privilege."""
    for database in databases(context):
        if database.events and (all_visible or may_know(context, "EVENT", database.name)):
            yield from [database.events[key] for key in sorted(database.events)]


def _event(context: InfoContext, event: Event) -> Row:
    from fauna.sql.event_times import local

    return (
        CATALOG, event.schema, event.name, event.definer, event.time_zone, "SQL", event.body,
        "ONE TIME" if event.execute_at else "RECURRING", local(event, event.execute_at) or None, event.interval or None,
        event.unit or None, event.sql_mode, local(event, event.starts) or None, local(event, event.ends) or None, event.status,
        "PRESERVE" if event.preserve else "NOT PRESERVE", event.created, event.altered, context.last_executed(event),
        event.comment, 1, event.character_set_client, event.collation_connection, event.database_collation,
    )  # fmt: skip


def event_rows(context: InfoContext) -> Iterator[Row]:
    """List `mysql.event`, with times in UTC and ENUM values as positions."""
    from fauna.sql.event_times import interval_number

    for event in _known(context, all_visible=True):  # SELECT on this table stands for the EVENT privilege
        body = event.body.encode()
        every = (interval_number(event), _UNITS.index(event.unit) + 1) if event.unit else (None, None)
        yield (
            event.schema, event.name, body, event.definer, event.execute_at or None, *every, event.created, event.altered,
            context.last_executed(event), event.starts or None, event.ends or None,
            _STATES.index(event.status) + 1, 2 if event.preserve else 1, bits_of(event.sql_mode), event.comment, 1,
            event.time_zone, event.character_set_client, event.collation_connection, event.database_collation, body,
        )  # fmt: skip


def may_know(context: InfoContext, privilege: str, schema: str, table: str = "") -> bool:
    return context.granted_privileges is None or not context.granted_privileges.lacks(RequiredPrivilege(privilege, schema, table))
