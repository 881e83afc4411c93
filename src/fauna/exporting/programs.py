"""What a database runs: functions, procedures, triggers and events, each as a statement that makes it again."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.exporting.snapshot import HiddenDefinition, Snapshot


class Program(NamedTuple):
    """what: as messages call it.  sql_mode, time_zone: those that it was made with"""

    what: str
    name: str
    text: str
    sql_mode: str
    time_zone: str = ""


def programs(source: Snapshot, left_out: list[str]) -> Iterator[Program]:
    """Yield them in an order in which they can be created after the tables; add unreadable routines to `left_out`."""
    schema = quote_for_any_mode(source.database)
    for kind in ("FUNCTION", "PROCEDURE"):
        names = source.strings(
            f"SELECT routine_name FROM information_schema.routines WHERE routine_schema = {schema} AND routine_type = '{kind}'"
        )
        for name in names:
            try:
                yield Program(f"the {kind.lower()}", name, source.definition(kind, name, 2), source.shown(kind, name, 1))
            except HiddenDefinition as hidden:
                left_out.append(hidden.message)
    yield from _triggers(source, schema)
    for name in source.strings(f"SELECT event_name FROM information_schema.events WHERE event_schema = {schema}"):
        mode, zone = source.shown("EVENT", name, 1), source.shown("EVENT", name, 2)
        yield Program("the event", name, source.definition("EVENT", name, 3), mode, zone)


def _triggers(source: Snapshot, schema: str) -> Iterator[Program]:
    """Made of their parts, for their texts may name the database."""
    rows = source.link.run(
        "SELECT trigger_name, action_timing, event_manipulation, event_object_table, action_statement, sql_mode "
        f"FROM information_schema.triggers WHERE trigger_schema = {schema} ORDER BY event_object_table, action_order"
    ).rows
    for row in list(rows):
        name, time, event, table, body, mode = [part.decode() if isinstance(part, bytes) else str(part) for part in row]
        text = f"CREATE TRIGGER {quote_name(name)} {time} {event} ON {quote_name(table)} FOR EACH ROW {body}"
        yield Program("the trigger", name, text, mode)
