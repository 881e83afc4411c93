"""CREATE, ALTER and DROP EVENT."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from fauna.catalog.events import Event
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Database
from fauna.ddl.ddl_work import DdlWork
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast.events import AlterEvent, CreateEvent, DropEvent, Times
from fauna.sql.routines.allowed import Place, must_be_definable
from fauna.sql.routines.compiling import compile_body
from fauna.sql.sql_modes import in_order


def create_event(work: DdlWork, statement: CreateEvent) -> None:
    database = work.catalog.databases[work.writable_schema(statement.event)]
    name = _checked(statement.event.name)
    existing = database.events.get(name.lower())
    if existing is not None and not statement.or_replace:
        if not statement.if_not_exists:
            raise error("EVENT_ALREADY_EXISTS", name)
        work.notes.add("EVENT_ALREADY_EXISTS", name)
        return
    assert statement.times is not None
    _must_be_runnable(statement.body, name)
    now = work.context.now_utc[:19]
    event = Event(
        database.name, name, statement.text, "@".join(work.context.user), created=now, status=statement.status or "ENABLED",
        preserve=bool(statement.preserve), comment=statement.comment or "", **_scheduled(statement.times),
        series=work.catalog.version + 1, **_made(work, database),
    )  # fmt: skip
    if _is_past(event, now):
        if not event.preserve:
            work.notes.add("EVENT_CANNOT_CREATE_IN_THE_PAST")
            return
        work.notes.add("EVENT_EXEC_TIME_IN_THE_PAST")
        event = replace(event, status="DISABLED")
    _put(work, database, event)


def alter_event(work: DdlWork, statement: AlterEvent) -> None:
    database, before = _must_find(work, statement.event)
    event = replace(before, definer="@".join(work.context.user), **_made(work, database))
    if statement.body is None:  # the body is parsed in the mode in which it was written
        event = replace(event, sql_mode=before.sql_mode)
    if statement.times is not None:
        event = replace(event, **_scheduled(statement.times))
        event = event if event.execute_at or statement.times.ends else replace(event, ends=before.ends)
        event = replace(event, series=work.catalog.version + 1) if event.execute_at else event
    if statement.preserve is not None:
        event = replace(event, preserve=statement.preserve)
    if statement.status is not None:
        event = replace(event, status=statement.status)
    if statement.comment is not None:
        event = replace(event, comment=statement.comment)
    if statement.body is not None:
        _must_be_runnable(statement.body, event.name)
        event = replace(event, body=statement.text)
    if statement.times is not None and _is_past(event, work.context.now_utc[:19]):
        if not event.preserve:
            raise error("EVENT_CANNOT_ALTER_IN_THE_PAST")
        work.notes.add("EVENT_EXEC_TIME_IN_THE_PAST")
        event = replace(event, status="DISABLED")
    if statement.new_name is not None:
        there = work.catalog.databases[work.writable_schema(statement.new_name)]
        name = _checked(statement.new_name.name)
        if (there.name, name.lower()) == (database.name, before.name.lower()):
            raise error("EVENT_SAME_NAME")
        if name.lower() in there.events:
            raise error("EVENT_ALREADY_EXISTS", name)
        _remove(work, before)
        database, event = work.catalog.databases[there.name], replace(event, schema=there.name, name=name)
    _put(work, database, event)


def drop_event(work: DdlWork, statement: DropEvent) -> None:
    schema, name = work.schema_of(statement.event), statement.event.name
    if statement.if_exists and work.catalog.event(schema, name) is None:
        work.notes.add("SP_DOES_NOT_EXIST", "Event", name)
        return
    _remove(work, _must_find(work, statement.event)[1])


def _must_be_runnable(body: ast.Statement, name: str) -> None:
    must_be_definable(body)
    compile_body(body, Place("EVENT", name), is_new=True)


def _checked(name: str) -> str:
    if not name or len(name) > NAME_MAX:
        raise error("TOO_LONG_IDENT" if name else "SP_WRONG_NAME", name)
    return name


def _must_find(work: DdlWork, name: ast.TableName) -> tuple[Database, Event]:
    schema = work.schema_of(name)
    found = work.catalog.event(schema, name.name)
    if found is None:
        raise error("EVENT_DOES_NOT_EXIST", name.name)
    return work.catalog.databases[schema], found


def _scheduled(times: Times) -> dict[str, Any]:
    return {name: getattr(times, name) for name in ("execute_at", "interval", "unit", "starts", "ends", "time_zone")}


def _made(work: DdlWork, database: Database) -> dict[str, Any]:
    """Return the fields that record when, and with which session settings, the event was last defined."""
    context = work.context
    return {
        "altered": context.now_utc[:19], "sql_mode": in_order(context.sql_mode),
        "character_set_client": context.character_set_client, "collation_connection": context.collation_connection,
        "database_collation": database.collation,
    }  # fmt: skip


def _is_past(event: Event, now: str) -> bool:
    last = event.execute_at or event.ends
    return bool(last) and last < now


def _put(work: DdlWork, database: Database, event: Event) -> None:
    work.catalog = work.catalog.with_database(replace(database, events={**database.events, event.name.lower(): event}))


def _remove(work: DdlWork, event: Event) -> None:
    database = work.catalog.databases[event.schema]
    left = {key: value for key, value in database.events.items() if key != event.name.lower()}
    work.catalog = work.catalog.with_database(replace(database, events=left))
