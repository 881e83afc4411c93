"""CREATE, ALTER and DROP EVENT."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from fauna.errors import unsupported
from fauna.parser.ast.events import AlterEvent, CreateEvent, DropEvent, Schedule
from fauna.parser.core import Stream
from fauna.parser.keywords import INTERVAL_UNITS
from fauna.parser.names import table_name
from fauna.parser.routine_bodies import body


def create_event(p: Stream, or_replace: bool) -> CreateEvent:
    """Parse EVENT [IF NOT EXISTS] name ON SCHEDULE … [ON COMPLETION …] [ENABLE …] [COMMENT …] DO body, after CREATE."""
    p.expect("EVENT")
    if_not_exists = p.if_not_exists()
    name = table_name(p)
    p.expect_words("ON", "SCHEDULE")
    schedule = _schedule(p)
    options = _completion(p) | _status_and_comment(p)
    p.expect("DO")
    start = p.token.start
    p.markers_allowed = False
    statement = body(p)
    return CreateEvent(name, schedule, statement, p.source(start), or_replace=or_replace, if_not_exists=if_not_exists, **options)


def alter_event(p: Stream) -> AlterEvent:
    """Parse EVENT name after ALTER, with any clauses of CREATE EVENT and RENAME TO."""
    p.expect("EVENT")
    found = AlterEvent(table_name(p))
    start = p.position
    if p.accept_words("ON", "SCHEDULE"):
        found = replace(found, schedule=_schedule(p))
    found = replace(found, **_completion(p))
    if p.accept("RENAME"):
        p.expect("TO")
        found = replace(found, new_name=table_name(p))
    found = replace(found, **_status_and_comment(p))
    if p.accept("DO"):
        at = p.token.start
        p.markers_allowed = False
        statement = body(p)
        found = replace(found, body=statement, text=p.source(at))
    if p.position == start:
        p.fail()
    return found


def drop_event(p: Stream) -> DropEvent:
    p.expect("EVENT")
    if_exists = p.if_exists()
    return DropEvent(table_name(p), if_exists)


def _schedule(p: Stream) -> Schedule:
    if p.accept("AT"):
        return Schedule(at=p.expression())
    p.expect("EVERY")
    interval = p.expression()
    unit = p.token.key
    if unit not in INTERVAL_UNITS:
        p.fail()
    if "MICROSECOND" in unit:
        raise unsupported("MICROSECOND")
    p.advance()
    starts = p.expression() if p.accept("STARTS") else None
    ends = p.expression() if p.accept("ENDS") else None
    return Schedule(None, interval, unit, starts, ends)


def _completion(p: Stream) -> dict[str, Any]:
    if not p.accept_words("ON", "COMPLETION"):
        return {}
    preserve = not p.accept("NOT")
    p.expect("PRESERVE")
    return {"preserve": preserve}


def _status_and_comment(p: Stream) -> dict[str, Any]:
    found: dict[str, Any] = {}
    if p.accept("ENABLE"):
        found["status"] = "ENABLED"
    elif p.accept("DISABLE"):
        on_replica = p.accept_words("ON", "SLAVE") or p.accept_words("ON", "REPLICA")
        found["status"] = "SLAVESIDE_DISABLED" if on_replica else "DISABLED"
    if p.accept("COMMENT"):
        found["comment"] = p.string()
    return found
