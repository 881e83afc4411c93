"""Reading a change stream, and checking it against the tables."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from fauna.changes.reader import ChangeReader
from fauna.database import Database
from fauna.session.instance.instance import Instance
from tests.server.mirror import Mirror, selected

Event = dict[str, Any]


def node_of(db: Database) -> Instance:
    node: Instance = db._link._place.session.instance  # type: ignore[attr-defined]
    return node


def open_reader(db: Database, begin: str | None = "start", tables: Sequence[str] = ()) -> ChangeReader:
    source = node_of(db).chain.changes
    assert source is not None
    return source.open(begin, tables)


def read(db: Database, begin: str = "start", *tables: str, limit: int = 7) -> list[Event]:
    reader = open_reader(db, begin, tables)
    try:
        return drain(reader, limit)
    finally:
        reader.close()


def drain(reader: ChangeReader, limit: int = 7) -> list[Event]:
    events = []
    while reader.is_behind:
        for event in reader.fetch(limit):
            found = json.loads(event.json)
            assert found["source"]["sequence"] == event.position
            events.append(found)
    return events


def mirrored(events: list[Event]) -> Mirror:
    mirror = Mirror()
    for event in events:
        mirror.apply(event)
    return mirror


def check(db: Database, *tables: str, hidden: tuple[str, ...] = ()) -> list[Event]:
    """The stream gives these tables exactly; its events."""
    events = read(db)
    found = mirrored(events).tables
    assert sorted(found) == sorted(tables)
    assert found == selected(lambda sql: [tuple(row) for row in db.query(sql)], tables, hidden)
    return events
