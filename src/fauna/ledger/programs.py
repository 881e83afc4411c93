"""The copy of a database's views, routines, triggers and events. They hold no rows, so one that fails is only reported."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from fauna.access.acl import ROOT
from fauna.catalog.events import Event
from fauna.catalog.literals import quote_name, quote_plain
from fauna.catalog.schema import Catalog, Database, Procedure, Table, View
from fauna.catalog.triggers import Trigger
from fauna.exporting.definers import Definer, definer
from fauna.exporting.programs import Program, programs
from fauna.foreign import Tree
from fauna.foreign.creation import make, run_in_dependency_order
from fauna.importing import stand_ins
from fauna.importing.server.system_zone import zone_here
from fauna.ledger.definitions import qualified
from fauna.ledger.dialects import VIEW, adapted_program
from fauna.ledger.source import Source
from fauna.ledger.target import Target
from fauna.link.exceptions import Error

_RECURSIVE_VIEW: Final = 1462
_REPLACEABLE: Final = {"the function": "FUNCTION", "the procedure": "PROCEDURE", VIEW: "VIEW"}
_EVENT: Final = "the event"
_BEFORE_ALL_EVENTS: Final = 1.0


def read_programs(source: Source, database: str, collation: str, views: list[str], left_out: list[str]) -> list[Program]:
    shown = source.definitions(database)
    found = list(programs(shown, left_out))
    for name in views:
        try:
            found += [
                Program(VIEW, name, text, "", shown.shown("VIEW", name, 3), "") for text in shown.views([name], left_out).values()
            ]
        except Error as problem:
            if problem.errno != _RECURSIVE_VIEW:
                raise
            left_out.append(f"{VIEW} {database}.{name}: {problem.message}")
    zones = {name: zone_here(source.link, name) for name in {each.time_zone for each in found}}
    found = [each._replace(text=source.as_executed(each.text), time_zone=zones[each.time_zone]) for each in found]
    return [adapted_program(each, source.version, collation) for each in found]


def provide_definers(source: Source, target: Target, names: Iterable[tuple[str, str]]) -> None:
    """Give each definer that has no account here a stand-in, with its present privileges on the followed databases."""
    for user, host in names:
        account = target.instance.accounts.acl.definer(f"{user}@{host}")
        if user == ROOT or not host or account is not None and not account.is_stand_in:
            continue
        statements, present = list[str](), {row[0] for row in source.rows("SHOW DATABASES")}
        for database in target.catalog.databases:
            if database in present:
                statements += stand_ins.grants(definer(source.definitions(database), user, host), database)
        if account is None or target.granted.get((user, host)) != statements:
            target.use("")
            target.run(stand_ins.creation(Definer(user, host)))
            target.granted[user, host] = statements
            for statement in statements:
                try:
                    target.run(statement)
                except Error:  # its table or routine is left out, or comes later
                    target.granted.pop((user, host), None)


def definers_in(catalog: Catalog) -> set[tuple[str, str]]:
    return {each.definer.rpartition("@")[::2] for database in catalog.databases.values() for _, each in _programs_in(database)}


def has_enabled_events(catalog: Catalog) -> bool:
    return any(event.status == "ENABLED" for database in catalog.databases.values() for event in database.events.values())


def replace_programs(target: Target, wanted: dict[str, list[Program]]) -> list[str]:
    """Give each database exactly these programs; describe what is changed or cannot be created."""
    labelled = {f"{each.what} {database}.{each.name}": (database, each) for database, found in wanted.items() for each in found}
    changes: list[str] = []

    def create(label: str) -> str:
        try:
            changes.extend([f"{label}: {what}" for what in _create(target, *labelled[label])])
        except Error as problem:
            return problem.message
        return ""

    target.use("")
    for database, found in wanted.items():
        # Dropping a routine would revoke the privileges that were granted on it here, and readers would miss a view.
        replaced = {(_REPLACEABLE[each.what], each.name) for each in found if each.what in _REPLACEABLE}
        for kind, ours in _programs_in(target.catalog.databases[database]):
            if (kind, ours.name) not in replaced:
                target.run(f"DROP {kind} {qualified((database, ours.name))}")
    failed = run_in_dependency_order({each: each for each in labelled}, create)
    target.use("")
    for database, program in [labelled[label] for label in failed]:
        if program.what in _REPLACEABLE:
            target.run(f"DROP {_REPLACEABLE[program.what]} IF EXISTS {qualified((database, program.name))}")
    return [*changes, *[f"{label}: {why}" for label, why in failed.items()]]


def _create(target: Target, database: str, program: Program) -> list[str]:
    """Create or replace a program, and describe what is changed."""
    settings = {
        "sql_mode": program.sql_mode,
        "collation_connection": program.collation,
        "time_zone": program.time_zone or "+00:00",
    }
    texts = program.text, program.text.replace("CREATE ", "CREATE OR REPLACE ", 1)
    creating, replacing = [Tree(text, backslash_escapes=program.backslash_escapes) for text in texts]
    with _database_collation(target, database, program.database_collation):
        target.use(database, **settings)
        changes = make(target.run, replacing if program.what in _REPLACEABLE else creating)
        if program.what == _EVENT and not _is_enabled(target.catalog.databases[database], program.name):
            target.use(database, timestamp=_BEFORE_ALL_EVENTS, **settings)  # it may be overdue, and must then still run
            make(target.run, replacing)
    return changes


def _is_enabled(database: Database, event: str) -> bool:
    return any(each.name == event and each.status == "ENABLED" for each in database.events.values())


@contextmanager
def _database_collation(target: Target, database: str, collation: str) -> Iterator[None]:
    """Give a database the collation that it had when a program was created, which the program's variables keep."""
    current, alter = target.catalog.databases[database].collation, f"ALTER DATABASE {quote_name(database)} COLLATE"
    differs = collation not in ("", current)
    if differs:
        make(target.run, f"{alter} {quote_plain(collation)}")
    try:
        yield
    finally:
        if differs:
            target.run(f"{alter} {quote_plain(current)}")


def _programs_in(database: Database) -> list[tuple[str, View | Trigger | Procedure | Event]]:
    """Return the views and stored programs, each after the word that DROP uses for it."""
    relations = database.relations.values()
    return [
        *[("VIEW", each) for each in relations if isinstance(each, View)],
        *[("TRIGGER", trigger) for each in relations if isinstance(each, Table) for trigger in each.triggers],
        *[(each.kind, each) for each in (*database.procedures.values(), *database.functions.values())],
        *[("EVENT", each) for each in database.events.values()],
    ]
