"""Events, as the catalog keeps them: statements that the server carries out at their time."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import Any

from fauna.parser.ast.events import Status


@dataclass(frozen=True, slots=True)
class Event:
    """body           its text, parsed again when it runs, under the sql_mode it was made with
    execute_at        of one that runs once; all times are 'YYYY-MM-DD HH:MM:SS' in UTC
    interval, unit    EVERY: the value as it was written, and its unit
    time_zone         of who made it: what a day is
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


def saved(event: Event) -> dict[str, Any]:
    return {name: value for name, value in asdict(event).items() if value and name != "schema"}


def loaded(schema: str, definition: dict[str, Any]) -> Event:
    return Event(schema, **{"body": "", **definition})
