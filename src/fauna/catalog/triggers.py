"""Catalog entries for triggers, which are stored with their table and move with it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import asdict, replace
from typing import Any

from fauna.catalog.stored_fields import as_fields, as_stored
from fauna.nodes import immutable
from fauna.parser.ast.triggers import RowEvent, Time


@immutable
class Trigger:
    """A trigger.

    lead, table, tail  the definition as written: from TRIGGER to the table's name, that name, and from there to the body
    body               the body text, parsed at each run under the sql_mode of its creation
    created            in UTC, with hundredths of a second
    mariadb_only       on a cluster, MariaDB fires it and sessions do not
    """

    name: str
    time: Time
    event: RowEvent
    body: str
    lead: str
    table: str
    tail: str
    definer: str = "root@localhost"
    created: str = ""
    sql_mode: str = ""
    character_set_client: str = ""
    collation_connection: str = ""
    database_collation: str = ""
    mariadb_only: bool = False

    @property
    def definition(self) -> str:
        """Return the text that follows CREATE DEFINER=… in SHOW CREATE TRIGGER."""
        return f"{self.lead}{self.table}{self.tail}{self.body}"


Triggers = tuple[Trigger, ...]
"""A table's triggers.  Those with the same time and event are in execution order."""


def of(triggers: Triggers, time: Time, event: RowEvent) -> Triggers:
    """Return the triggers that a session fires at this time and event."""
    return tuple([each for each in triggers if each.time == time and each.event == event and not each.mariadb_only])


def in_turn(triggers: Triggers) -> Iterator[tuple[int, Trigger]]:
    """Yield the triggers in listing order, each with its number among those of the same time and event."""
    for event in ("INSERT", "UPDATE", "DELETE"):
        for time in ("BEFORE", "AFTER"):
            yield from enumerate([each for each in triggers if each.time == time and each.event == event], 1)


def on_table(triggers: Iterable[Trigger], name: str) -> Triggers:
    """Return the triggers with `name`, as it is to be printed, as the table in their definitions."""
    return tuple([replace(each, table=name) for each in triggers])


def saved(triggers: Triggers) -> dict[str, Any]:
    """Return the triggers as a field of the stored table definition."""
    found = [as_stored({name: value for name, value in asdict(each).items() if value}) for each in triggers]
    return {"triggers": found} if found else {}


def loaded(table: dict[str, Any]) -> Triggers:
    """Remove the triggers field from a stored table definition, and decode it."""
    return tuple([Trigger(**{"tail": "", "body": "", **as_fields(each)}) for each in table.pop("triggers", ())])
