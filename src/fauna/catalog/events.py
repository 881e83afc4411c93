"""Catalog entries for events, the statements that the server runs on a schedule."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from fauna.nodes import immutable
from fauna.parser.ast.events import Status


@immutable
class Event:
    """A scheduled event.

    body            the statement text, parsed at each run under the sql_mode of its creation
    execute_at      the time of a one-time event; all times are 'YYYY-MM-DD HH:MM:SS' in UTC
    interval, unit  the value of EVERY as written, and its unit
    time_zone       the creating session's time zone, which defines day boundaries
    series          the catalog version in which it was created, or last given a single time; it tells apart events and
                    runs whose times are equal to the second
    """

    schema: str
    name: str
    body: str
    definer: str = "root@localhost"
    execute_at: str = ""
    interval: str = ""
    unit: str = ""
    starts: str = ""
    ends: str = ""
    status: Status = "ENABLED"
    preserve: bool = False
    comment: str = ""
    time_zone: str = "SYSTEM"
    created: str = ""
    altered: str = ""
    sql_mode: str = ""
    character_set_client: str = ""
    collation_connection: str = ""
    database_collation: str = ""
    series: int = 0


def saved(event: Event) -> dict[str, Any]:
    return {name: value for name, value in asdict(event).items() if value and name != "schema"}


def loaded(schema: str, definition: dict[str, Any]) -> Event:
    return Event(schema, **{"body": "", **definition})
