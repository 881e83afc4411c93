"""Stored programs (functions, procedures, triggers and events) as CREATE statements."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from fauna.catalog.literals import quote_name
from fauna.exporting.snapshot import HiddenDefinition, Snapshot, in_database
from fauna.foreign import Tree


class Program(NamedTuple):
    """A stored program with the settings that it was created under.

    what       the kind of program, as messages name it
    collation  the connection collation
    """

    what: str
    name: str
    text: str
    sql_mode: str
    collation: str
    database_collation: str
    time_zone: str = ""

    @property
    def backslash_escapes(self) -> bool:
        return "NO_BACKSLASH_ESCAPES" not in self.sql_mode


def programs(source: Snapshot, left_out: list[str]) -> Iterator[Program]:
    """Yield the programs in an order in which they can be created after the tables; add unreadable ones to `left_out`."""
    routines = f"SELECT routine_name FROM information_schema.routines WHERE {in_database('routine_schema')}"
    for kind in ("FUNCTION", "PROCEDURE"):
        names = source.strings(f"{routines} AND routine_type = '{kind}'")
        for name in names:
            try:
                text, mode = source.definition(kind, name, 2), source.shown(kind, name, 1)
                yield Program(f"the {kind.lower()}", name, text, mode, source.shown(kind, name, 4), source.shown(kind, name, 5))
            except HiddenDefinition as hidden:
                left_out.append(hidden.message)
    packages = f"{routines} AND routine_type = 'PACKAGE'"
    left_out += [f"the package {name}: packages are not supported" for name in source.strings(packages)]
    if not source.is_mariadb and source.strings("SHOW TABLES FROM information_schema LIKE 'LIBRARIES'"):  # MySQL 9.2
        libraries = source.strings(f"SELECT library_name FROM information_schema.libraries WHERE {in_database('library_schema')}")
        left_out += [f"the library {name}: libraries are not supported" for name in libraries]
    yield from _triggers(source, left_out)
    for name in source.strings(f"SELECT event_name FROM information_schema.events WHERE {in_database('event_schema')}"):
        mode, zone = source.shown("EVENT", name, 1), source.shown("EVENT", name, 2)
        collation, of_database = source.shown("EVENT", name, 5), source.shown("EVENT", name, 6)
        yield Program("the event", name, source.definition("EVENT", name, 3), mode, collation, of_database, zone)


def _triggers(source: Snapshot, left_out: list[str]) -> Iterator[Program]:
    """Rebuild each head, which may name the database.  The body is SHOW CREATE's: information_schema drops its escapes."""
    rows = source.link.run(
        "SELECT trigger_name, action_timing, event_manipulation, event_object_table, sql_mode, definer "
        f"FROM information_schema.triggers WHERE {in_database('trigger_schema')} ORDER BY event_object_table, action_order"
    ).rows
    for row in list(rows):
        name, time, event, table, mode, definer = [part.decode() if isinstance(part, bytes) else str(part) for part in row]
        try:
            shown = source.shown("TRIGGER", name, 2)
        except HiddenDefinition as hidden:
            left_out.append(hidden.message)
            continue
        tree = Tree(shown)
        if not (head := tree.top.find("FOR", "EACH", "ROW").next.next):
            left_out.append(f"the trigger {name}: its definition has no FOR EACH ROW")
            continue
        if columns := tree.top[0].to(head).find("UPDATE", "OF"):  # MariaDB 11.8
            event = str(columns.to(tree.top.find("ON").prev))
        body = tree.text_after(head.next.next if head.next.key in ("FOLLOWS", "PRECEDES") else head).lstrip()
        create = f"CREATE {source.definer_clause(definer)}TRIGGER"
        text = f"{create} {quote_name(name)} {time} {event} ON {quote_name(table)} FOR EACH ROW {body}"
        yield Program("the trigger", name, text, mode, source.shown("TRIGGER", name, 4), source.shown("TRIGGER", name, 5))
