"""Triggers of a table, as the catalog keeps them: with the table, which takes them along wherever it goes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, replace
from typing import Any

from fauna.parser.ast.triggers import RowEvent, Time


@dataclass(frozen=True, slots=True)
class Trigger:
    """lead, table, tail   the definition as it was written: from TRIGGER to the table's name, that name, from there to the body
    body                   its text, parsed again when it runs, under the sql_mode it was made with
    created                in UTC, with hundredths of a second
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

    @property
    def definition(self) -> str:
        """As SHOW CREATE TRIGGER has it, behind CREATE DEFINER=…"""
        return f"{self.lead}{self.table}{self.tail}{self.body}"


Triggers = tuple[Trigger, ...]
"""Of a table, in the order in which those of one time and event are carried out."""


def of(triggers: Triggers, time: Time, event: RowEvent) -> Triggers:
    return tuple([each for each in triggers if each.time == time and each.event == event])


def in_turn(triggers: Triggers) -> Iterator[tuple[int, Trigger]]:
    """As they are listed, each with its number among those of its time and event."""
    for event in ("INSERT", "UPDATE", "DELETE"):
        for time in ("BEFORE", "AFTER"):
            yield from enumerate(of(triggers, time, event), 1)


def on_table(triggers: Iterable[Trigger], name: str) -> Triggers:
    """Their definitions say on which table they are.  name: as it is to be written there"""
    return tuple([replace(each, table=name) for each in triggers])


def saved(triggers: Triggers) -> dict[str, Any]:
    """As a field of the table."""
    found = [{name: value for name, value in asdict(each).items() if value} for each in triggers]
    return {"triggers": found} if found else {}


def loaded(table: dict[str, Any]) -> Triggers:
    """Takes the field out of the table's."""
    return tuple([Trigger(**{"tail": "", "body": "", **each}) for each in table.pop("triggers", ())])
