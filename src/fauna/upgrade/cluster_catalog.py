"""Migration of a cluster whose query nodes read their catalog from MariaDB and followed a schema log.

    import     The first query node records all definitions before it serves.
    finish     MariaDB loses its triggers, routines and events, and the old tables are dropped. This is repeated after a crash.

A new cluster takes the same path with nothing to import.  The caller holds the DDL lock.

Only a backup leads back.  Stored programs then run on the query nodes, with FaunaDB's differences, and the import does not
try them.  It logs the objects that only MariaDB understands, refused variables, missing collations, functions that keep
their precedence over a built-in, inexact defaults, and events that stay `SLAVESIDE_DISABLED`.  Without a log line:
triggers and events get `root` as their definer, a renamed view becomes `SQL SECURITY INVOKER`, a table without a key gets
no `fauna_row`, and `FOR SYSTEM_TIME` reads the chain instead of MariaDB's row versions.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, Final

from fauna.access.acl import ROOT
from fauna.catalog.events import Event
from fauna.catalog.expressions import find_nondeterministic, names_in
from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Catalog, Parameter, Procedure, Table, View
from fauna.catalog.slot_map import SlotMap
from fauna.catalog.sqlite.store import changed_entries
from fauna.catalog.triggers import Trigger
from fauna.ddl.mariadb import programs
from fauna.ddl.mariadb.collations import unsupported_collations
from fauna.ddl.mariadb.script import Name, Step
from fauna.errors import SqlError
from fauna.link.exact_definition import decoded
from fauna.parser import ast, parse, parse_expression, parse_flags_of
from fauna.parser.ast.triggers import CreateTrigger
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.catalog_store import CatalogStore
from fauna.router.metadata.ddl_connection import Runner
from fauna.router.metadata.importing import Importer, importer
from fauna.router.metadata.intents import Ask, run_step, show_create, show_create_row
from fauna.router.metadata.mariadb_only import (
    declares_server_collation,
    is_self_contained,
    needs_server,
    plan_program,
    refused_settings,
)
from fauna.session.instance.instance import Instance
from fauna.session.privileges.definers import definer_of
from fauna.sql.bind.expressions.functions import NOT_IN_MARIADB, is_built_in
from fauna.sqltypes import Kind, SqlType
from fauna.upgrade.policies import policy_advice

log = logging.getLogger("fauna")
OLD_LOG: Final = f"{SHARED}.definitions"
_OLD_TABLES: Final = ("definers", "table_options", "policy_changes")
_NOT_CLIENTS: Final = f"('information_schema', 'mysql', 'performance_schema', 'sys', '{SHARED}', 'lost+found')"
_IN_UTC: Final = "SET STATEMENT time_zone = '+00:00' FOR "
_ROOT: Final = (ROOT, "localhost")
# The previous release began a routine with this if its creator could not have run it.  Now that is checked at each call.
_DISABLED: Final = (
    "BEGIN SIGNAL SQLSTATE '42000' SET MYSQL_ERRNO = 1235, "
    "MESSAGE_TEXT = 'This routine is disabled: its creator was not allowed to run it. Create it again.'; "
)
# A syntax error, a duplicate or invalid ENUM member, or a damaged row of mysql.proc.  Other errors may be temporary.
_INVALID_DEFINITION: Final = frozenset({1064, 1291, 1367, 1457})


def migrate(instance: Instance, runner: Runner, ask: Ask, stored: CatalogStore, cache: CatalogCache, shards: int) -> None:
    """Import MariaDB's definitions and remove its programs, unless another query node has done so."""
    cache.refresh()
    began, (header, known) = time.monotonic(), cache.loaded
    if not header.format:
        with importer(instance, ask) as reader:
            catalog = _Import(reader, ask, header.next_id).run()
        if shards > 1:
            catalog = catalog.with_slots(SlotMap.even(shards))
        stored.commit_import(header, changed_entries(known, catalog), catalog.next_id, is_migrating=True)
        cache.refresh()
        if catalog.databases:
            log.info("Imported %d tables into the stored catalog in %.1f s.", catalog.tables_count, time.monotonic() - began)
    header, catalog = cache.loaded
    if header.is_migrating:
        for step in _leftovers(ask, catalog):
            run_step(runner, step, {})
        stored.commit_import(header, (), header.next_id, is_migrating=False)
        cache.refresh()


class _Import:
    """The import of all definitions."""

    def __init__(self, importer: Importer, ask: Ask, next_id: int) -> None:
        self._importer = importer
        self._ask = ask
        self._catalog = Catalog(next_id=next_id)

    def run(self) -> Catalog:
        databases = self._rows(f"SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN {_NOT_CLIENTS}")
        views: dict[Name, str] = {}
        for [database] in databases:
            self._catalog = self._importer.database(self._catalog, database)
            views |= dict(self._relations(database))
        self._routines()
        self._views(views)
        self._events()
        self._check_policies()
        for advice in policy_advice(self._catalog.tables()):
            log.warning("%s", advice)
        self._check_passwords()
        self._check_defaults()
        self._triggers()
        for name in _only_for_mariadb(self._catalog):
            log.warning("Only MariaDB can use %s, which limits it; see docs/reference/cluster-catalog.md.", name)
        return self._catalog

    def _rows(self, query: str) -> list[list[str]]:
        return [[value or "" for value in row] for row in self._ask(_IN_UTC + query)]

    def _old_rows(self, table: str) -> list[list[str]]:
        return self._rows(f"SELECT * FROM {SHARED}.{table}") if self._ask(f"SHOW TABLES IN {SHARED} LIKE '{table}'") else []

    @cached_property
    def _options(self) -> dict[Name, str]:
        return {(database, name): options for database, name, options in self._old_rows("table_options")}

    @cached_property
    def _definers(self) -> dict[tuple[str, str, str], str]:
        return {
            (database, name.lower() if kind else name, kind): text for database, name, kind, text in self._old_rows("definers")
        }

    def _header(self, database: str, name: str, kind: str) -> tuple[ast.CreateView, tuple[str, str]]:
        """Return the recorded clauses of a view or routine, and its definer.  Without a record, it grants no privileges."""
        clauses = self._definers.get((database, name, kind), "")
        header = parse(f"CREATE {clauses or 'SQL SECURITY INVOKER'} VIEW v AS SELECT 1")
        assert isinstance(header, ast.CreateView)
        user = definer_of(self._importer.session, header.definer) if header.definer is not None else _ROOT
        return replace(header, keeps_algorithm=not clauses.startswith("ALGORITHM=")), user

    # ── tables, sequences and views ──

    def _relations(self, database: str) -> Iterator[tuple[Name, str]]:
        """Record the tables and sequences, and yield the views with their definitions."""
        listed = f"SELECT TABLE_NAME, CREATE_TIME FROM information_schema.TABLES WHERE TABLE_SCHEMA = {quote_text(database)}"
        for name, created in sorted(self._rows(listed)):
            key = database, name
            try:
                text = show_create(self._ask, key)
            except SqlError:
                log.error("Cannot migrate %s; repair or drop it through a query node of the earlier release.", quote_name(*key))
                raise
            if text is None:
                continue
            if text.startswith("CREATE ALGORITHM="):
                yield key, decoded(text.encode("utf-8", "surrogateescape"))
            elif text.startswith("CREATE SEQUENCE"):
                self._catalog = self._importer.sequence(self._catalog, key, text)
            else:
                self._catalog = self._importer.table(self._catalog, key, text, None, self._options.get(key, ""))
                self._amend(key, created=created, triggers=())
                self._forget_authors(key)

    def _forget_authors(self, name: Name) -> None:
        """Mark the table's policies as old: the previous release recorded no author, and the import's is root."""
        table = self._catalog.relation(*name)
        assert isinstance(table, Table)
        policies = tuple([replace(each, author="") for each in table.row_security.policies])
        self._amend(name, row_security=replace(table.row_security, policies=policies))

    def _check_policies(self) -> None:
        """Warn of policies for unknown accounts, because the previous release did not store the effect of RENAME USER."""
        known = {(name.user, name.host) for name, _ in self._importer.session.instance.accounts.acl.documents()}
        for table in self._catalog.tables():
            for account in sorted({each for policy in table.row_security.policies for each in policy.to} - known):
                log.warning(
                    "A row policy of %s names the unknown account %s; if that was renamed, use ALTER POLICY.",
                    quote_name(table.schema, table.name), "@".join(account),
                )  # fmt: skip

    def _check_passwords(self) -> None:
        """Warn of HASHED columns with a default, which the previous release stored unhashed, so that it matched nothing."""
        for table in self._catalog.tables():
            for column in table.columns:
                if column.is_hashed and column.default is not None:
                    log.warning(
                        "New rows with the default of %s accept the empty password; use DEFAULT NULL to prevent that.",
                        quote_name(table.schema, table.name, column.name),
                    )  # fmt: skip

    def _check_defaults(self) -> None:
        """Warn of constant defaults with strings. MariaDB inserts the value from their creation, which no query can read."""
        for table in self._catalog.tables():
            for column in [each for each in table.columns if "'" in each.default_expr]:
                expr = parse_expression(column.default_expr)
                if not (isinstance(expr, ast.Literal) or any(names_in(expr)) or find_nondeterministic(expr)):
                    log.warning(
                        "Planned writes may compute another default for %s than MariaDB did; set it again as a literal.",
                        quote_name(table.schema, table.name, column.name),
                    )  # fmt: skip

    def _amend(self, name: Name, **changes: Any) -> None:
        relation = self._catalog.relation(*name)
        assert relation is not None
        self._catalog = self._catalog.with_relation(replace(relation, **changes))

    def _views(self, views: dict[Name, str]) -> None:
        """Record the views in rounds, because one may read another."""
        while views:
            failed: dict[Name, SqlError] = {}
            for name, text in views.items():
                try:
                    self._catalog = self._importer.view(self._catalog, name, text, *self._header(*name, ""))
                except SqlError as problem:
                    failed[name] = problem
            if len(failed) == len(views):
                name = min(failed, key=lambda each: failed[each].errno == 1146)
                header, user = self._header(*name, "")
                view = View(*name, "", security=header.security, definer="@".join(user))
                self._catalog = self._importer.unbound_view(self._catalog, view, views[name], failed.pop(name))
            views = {name: views[name] for name in failed}

    # ── routines, triggers and events ──

    def _planned(self, text: str, database: str, user: tuple[str, str], session: list[str], created: str) -> Catalog:
        """Plan a routine or trigger; it is MariaDB-only if its body cannot run here.

        session  the sql_mode, the character set, the connection's collation and the database's collation at its creation"""
        then = self._catalog.with_database(replace(self._catalog.databases[database], collation=session[3]))
        statement = parse(text, parse_flags_of(session[0]))
        assert isinstance(statement, (ast.CreateProcedure, CreateTrigger))
        plan = partial(
            self._importer.plan, database=database, user=user, sql_mode=frozenset(session[0].split(",")) - {""},
            character_set_client=session[1], collation_connection=session[2], now_utc=created,
        )  # fmt: skip
        is_trusted = self._importer.session.instance.accounts.acl.definer_privileges("@".join(user)) is None
        is_for_server = needs_server(statement, self._importer.server_functions)
        name = statement.trigger if isinstance(statement, CreateTrigger) else statement.procedure
        for setting in refused_settings(statement):
            log.warning("%s sets %s to a value that query nodes refuse.", quote_name(database, name.name), setting)
        if declares_server_collation(statement, session[3]):
            log.warning("%s declares text in a collation that query nodes cannot compare.", quote_name(database, name.name))
            is_for_server = is_for_server or is_self_contained(statement)
        if not (is_trusted and is_for_server):
            try:
                return plan(statement, then).catalog
            except SqlError as problem:
                log.info("Only MariaDB understands a routine or trigger in %s: %s", quote_name(database), problem)
        return plan_program(statement, then, plan).catalog

    def _routines(self) -> None:
        listed = (
            "SELECT db, name, type, created, param_list, returns, body, comment, "
            "sql_mode, character_set_client, collation_connection, db_collation "
            f"FROM mysql.proc WHERE db NOT IN {_NOT_CLIENTS} AND type IN ('PROCEDURE', 'FUNCTION') ORDER BY 1, 2"
        )
        for database, name, kind, created, parameters, returns, body, comment, *session in self._rows(listed):
            header, user = self._header(database, name.lower(), kind)
            routine = None
            if text := self._routine_text(kind, quote_name(database, name)):
                with suppress(SqlError):
                    planned = self._planned(text, database, user, session, created)
                    routine = planned.routine("PROCEDURE" if kind == "PROCEDURE" else "FUNCTION", database, name)
            if routine is None:
                result = Parameter("", SqlType(Kind.LONGBLOB), returns) if kind == "FUNCTION" else None
                routine = Procedure(database, name, (), body, session[0], definer="@".join(user), created=created)
                routine = replace(routine, parameter_list=parameters, returns=result, mariadb_only=True)
            routine = replace(routine, comment=comment)  # SHOW CREATE escapes it even under NO_BACKSLASH_ESCAPES
            if kind == "FUNCTION" and is_built_in(name.upper()):
                routine = replace(routine, hides_builtin=name.upper() in NOT_IN_MARIADB - self._importer.server_functions)
                log.warning("The function %s has a built-in's name; call it with its database.", quote_name(database, name))
            self._put(routine if header.definer is not None else replace(routine, security="INVOKER"))

    def _routine_text(self, kind: str, quoted: str) -> str | None:
        """Return a routine's CREATE statement; None if MariaDB cannot load the definition that it stored."""
        try:
            text = show_create_row(self._ask, kind, quoted)[2]
        except SqlError as problem:
            log.error("MariaDB cannot load the routine %s: %s", quoted, problem)
            if problem.errno not in _INVALID_DEFINITION:
                raise
            return None
        return text.replace(_DISABLED, "", 1).removesuffix("; END") if _DISABLED in text else text

    def _put(self, routine: Procedure) -> None:
        database = self._catalog.databases[routine.schema]
        routines = {**database.routines(routine.kind), routine.name.lower(): routine}
        changed = replace(database, procedures=routines) if routine.returns is None else replace(database, functions=routines)
        self._catalog = self._catalog.with_database(changed)

    def _triggers(self) -> None:
        rows = self._rows(
            "SELECT TRIGGER_SCHEMA, EVENT_OBJECT_TABLE, ACTION_TIMING, EVENT_MANIPULATION, TRIGGER_NAME, CREATED, "
            f"ACTION_STATEMENT FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA NOT IN {_NOT_CLIENTS} "
            "ORDER BY 1, 2, 3, 4, ACTION_ORDER"
        )
        for row in rows:
            if isinstance(table := self._catalog.relation(row[0], row[1]), Table):
                self._amend((row[0], row[1]), triggers=(*table.triggers, self._trigger(row)))

    def _trigger(self, row: list[str]) -> Trigger:
        database, table, time, event, name, created, body = row
        _, mode, text, *collations = show_create_row(self._ask, "TRIGGER", quote_name(database, name))
        lead, tail = f"TRIGGER {quote_name(name)} {time} {event} ON ", " FOR EACH ROW "
        try:
            found = self._planned(text, database, _ROOT, [mode, *collations[:3]], created).trigger(database, name)
        except SqlError:
            found = None
        if found is not None:
            return found[1]
        when: Any = time, event
        return Trigger(
            name, when[0], when[1], body, lead, quote_name(table), tail, created=created, sql_mode=mode, mariadb_only=True
        )

    def _events(self) -> None:
        """Record the events.  A former replica has both enabled and disabled ones as SLAVESIDE_DISABLED, so those stay off."""
        rows = self._rows(
            "SELECT e.db, e.name, e.body, e.execute_at, i.INTERVAL_VALUE, i.INTERVAL_FIELD, e.starts, e.ends, "
            "e.status, e.on_completion, e.comment, e.time_zone, e.created, e.modified, e.sql_mode, e.character_set_client, "
            "e.collation_connection, e.db_collation "
            "FROM mysql.event e JOIN information_schema.EVENTS i ON i.EVENT_SCHEMA = e.db COLLATE utf8mb3_bin "
            f"AND i.EVENT_NAME = e.name COLLATE utf8mb3_bin WHERE e.db NOT IN {_NOT_CLIENTS}"
        )
        for schema, name, body, *row in rows:
            fields: list[Any] = [*row[:6], row[6] == "PRESERVE", *row[7:]]
            event = Event(schema, name, body, "@".join(_ROOT), *fields)
            if event.status == "SLAVESIDE_DISABLED":
                log.warning("The migrated event %s is off; if it should run, use ALTER EVENT … ENABLE.", quote_name(schema, name))
            database = self._catalog.databases[schema]
            events = {**database.events, name.lower(): event}
            self._catalog = self._catalog.with_database(replace(database, events=events))


def _only_for_mariadb(catalog: Catalog) -> Iterator[str]:
    for table in catalog.tables():
        if table.mariadb_only or unsupported_collations(table):
            yield f"the table {quote_name(table.schema, table.name)}"
        yield from [f"the trigger {quote_name(table.schema, each.name)}" for each in table.triggers if each.mariadb_only]
    for database in catalog.databases.values():
        views = [each for each in database.relations.values() if isinstance(each, View) and each.mariadb_only]
        yield from [f"the view {quote_name(each.schema, each.name)}" for each in views]
    yield from [f"the routine {quote_name(each.schema, each.name)}" for each in programs.routines(catalog) if each.mariadb_only]


def _leftovers(ask: Ask, catalog: Catalog) -> Iterator[Step]:
    """Yield the steps that remove from MariaDB what the query nodes run or store themselves.  They can be repeated."""
    # A query node without the stored catalog cannot start with this table.  It would skip policies and triggers.
    yield Step(f"CREATE OR REPLACE TABLE {OLD_LOG} (upgrade_this_query_node INT PRIMARY KEY)")
    for table in catalog.tables():
        yield from [programs.drop_trigger(table.schema, trigger.name) for trigger in table.triggers if not trigger.mariadb_only]
    for database in catalog.databases.values():
        yield from [Step(f"DROP EVENT IF EXISTS {quote_name(database.name, each.name)}") for each in database.events.values()]
        views = [each for each in database.relations.values() if isinstance(each, View) and not each.on_server]
        yield from [Step(f"DROP VIEW IF EXISTS {quote_name(view.schema, view.name)}") for view in views]
    if not programs.has_mariadb_only_programs(catalog):
        yield from [programs.drop_routine(routine) for routine in programs.routines(catalog)]
    yield from [Step(f"DROP VIEW IF EXISTS {SHARED}.{name}") for [name] in ask(f"SHOW TABLES IN {SHARED} LIKE 'rows\\_%'")]
    yield Step(f"DROP FUNCTION IF EXISTS {SHARED}.forbidden")
    yield Step(f"DROP TABLE IF EXISTS {', '.join([f'{SHARED}.{name}' for name in _OLD_TABLES])}")
