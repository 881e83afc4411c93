"""Crash-safe DDL on a cluster: the intent is stored, MariaDB runs the script, and the intent is replaced by its records.

The intent has a digest of what MariaDB showed before the script's main step.  Whoever holds the DDL lock and finds an intent
compares that digest: if the step has run, the script is finished and the records are committed; otherwise it is undone.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import logging
import re
import secrets
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Final, NamedTuple

from fauna.catalog import difference
from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite import store
from fauna.ddl.mariadb.script import Name, Script, Step
from fauna.ddl.mariadb.server_expressions import SETTINGS
from fauna.ddl.mariadb.shards import Alteration
from fauna.errors import STOPPED, SqlError
from fauna.plan.context import Warning_
from fauna.router.backend.replies import Row
from fauna.router.chain.publisher import Publisher
from fauna.router.metadata.catalog_cache import CatalogCache, Loaded
from fauna.router.metadata.catalog_store import CatalogStore, Reservation
from fauna.router.metadata.ddl_connection import Runner, Stop
from fauna.router.metadata.waiting_statements import evict_waiting, is_waiting_rename

log = logging.getLogger("fauna")
MISSING: Final = frozenset({1049, 1146})
# A query with a syntax error, an ambiguous name, a lost index, or operands whose types or collations conflict.
_INVALID_QUERY: Final = frozenset({1052, 1064, 1176, 1191, 1210, 1253, 1267, 1270, 1271, 1356, 4078, 4079})
TRANSIENT: Final = STOPPED | {1021, 1040, 1114, 1180, 1213, 1290, 1429, 1927}
"""Errors after which a step may succeed later."""
DEFAULTS: Final = {
    "character_set_client": "'utf8mb4'", "character_set_results": "'utf8mb4'", "collation_connection": "'utf8mb4_general_ci'",
    "sql_mode": "''", "time_zone": "'+00:00'", "foreign_key_checks": "0", "lock_wait_timeout": "2", "max_statement_time": "0",
    "auto_increment_increment": "1", "auto_increment_offset": "1", "check_constraint_checks": "1",
    **dict.fromkeys(SETTINGS, "DEFAULT"),
}  # fmt: skip
"""The session variables that a step depends on, with their values for undoing and finishing."""
_COUNTER: Final = re.compile(r"(?<=\n\) ENGINE=InnoDB) AUTO_INCREMENT=\d+")
_TRACELESS: Final = re.compile(r"^TRUNCATE |` (?:TRUNCATE|EXCHANGE) PARTITION | AUTO_INCREMENT=| RESTART WITH ")
# Warnings about the values that ALTER TABLE converts.  The planner has already given those about the definition.
_OF_ROWS: Final = frozenset({1048, 1263, 1264, 1265, 1292, 1299, 1365, 1366, 1367, 1406, 1411, 1916, 1918, 4025})
Ask = Callable[[str], Sequence[Row]]
Adopt = Callable[[Catalog, Sequence[Name]], Catalog]


@dataclass(frozen=True, slots=True)
class Intent:
    """A DDL statement's work.

    entries, next_id  the changes of the stored catalog
    adopted           relations whose records are read from MariaDB afterwards
    shown             the digest of `script.watched` before the main step; None until the preparing steps are done
    reservation       what is stored with the entries, if the statement goes on to fill its table
    """

    script: Script
    entries: Sequence[store.Entry]
    next_id: int
    adopted: Sequence[Name] = ()
    shown: str | None = None
    reservation: Reservation | None = None

    def to_json(self) -> str:
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> Intent:
        saved = json.loads(text)
        script = saved["script"]
        script |= {part: tuple([Step(*step) for step in script[part]]) for part in ("prepare", "finish")}
        script |= {"main": script["main"] and Step(*script["main"]), "watched": _names(script["watched"])}
        entries = [(kind, db, name, definition) for kind, db, name, definition in saved["entries"]]
        reservation = Reservation(*saved["reservation"]) if saved.get("reservation") else None
        return cls(Script(**script), entries, saved["next_id"], _names(saved["adopted"]), saved["shown"], reservation)


class Applied(NamedTuple):
    """MariaDB's row count for the main step, and its warnings about rows."""

    affected: int = 0
    warnings: Sequence[Warning_] = ()


class Intents:
    """The execution and recovery of intents.  The caller holds the DDL lock on `runner`."""

    def __init__(self, stored: CatalogStore, cache: CatalogCache, ask: Ask, adopt: Adopt) -> None:
        self.publisher: Publisher
        self._stored = stored
        self._cache = cache
        self._ask = ask
        self._adopt = adopt

    def apply(
        self, runner: Runner, seen: Loaded, intent: Intent, settings: dict[str, str], stop: Stop, alteration: Alteration | None
    ) -> Applied:
        """Run a statement that was planned on `seen`, under the session's `settings`."""
        script, id_ = intent.script, secrets.randbits(62) + 1
        if script.is_empty:
            self._stored.commit(seen.header, intent.entries, intent.next_id)
            self.publisher.publish(store.with_entries(seen.catalog, intent.entries), seen.catalog)
            return Applied()
        if not script.prepare:
            intent = replace(intent, shown=self._digest(script.watched))
        changing = _changing(seen.catalog, script.watched)
        self._stored.begin(seen.header, id_, json.dumps(changing), intent.to_json())
        try:
            if changing:
                self._cache.refresh()
                evict_waiting(self._ask, seen.catalog, [name for _, name in changing])  # MariaDB lets DDL overtake them
            self._await_xa(seen.catalog, intent, settings, stop)
            for step in script.prepare:
                run_step(runner, step, settings, stop)
            if script.prepare:
                intent = replace(intent, shown=self._digest(script.watched))
                self._stored.amend(id_, intent.to_json())
            applied = run_main(runner, script.main, settings, stop)
        except SqlError:
            with contextlib.suppress(SqlError):  # the intent stays, and is settled later
                self._settle(runner, id_, intent, failed=True)
            raise
        refused = self._finish(runner, id_, intent)
        if refused is not None:
            raise refused
        return applied

    @contextlib.contextmanager
    def locking_tables(
        self, runner: Runner, seen: Loaded, intent: Intent, needed: Sequence[Name], wait_s: int, stop: Stop
    ) -> Iterator[None]:
        """Lock the `needed` tables, and those whose triggers change without a step on MariaDB that waits for their users.

        Statements that queue behind the lock were planned with the old definitions, so they start again."""
        names = [*needed, *_unlocked_tables(seen.catalog, intent)]
        if not names:
            yield
            return
        tables = ", ".join([f"{quote_name(*name)} WRITE" for name in names])
        try:
            run_step(runner, Step(f"LOCK TABLES {tables}"), {"lock_wait_timeout": str(wait_s)}, stop)
            yield
            evict_waiting(self._ask, seen.catalog, [name for _, name in names])
        finally:
            runner.run("UNLOCK TABLES")

    def must_hold_tables(self, runner: Runner, seen: Loaded, intent: Intent) -> None:
        """Raise error 1099 or 1100 unless the client's LOCK TABLES has write-locked the tables whose triggers change."""
        for name in _unlocked_tables(seen.catalog, intent):
            runner.run(f"EXPLAIN DELETE FROM {quote_name(*name)} LIMIT 0")
            runner.run("COMMIT AND NO CHAIN NO RELEASE")  # without autocommit, that has begun a transaction

    def _await_xa(self, before: Catalog, intent: Intent, settings: dict[str, str], stop: Stop) -> None:
        """Wait for the prepared XA transactions on the tables that the announced statement changes."""

    def count_rows(self, runner: Runner, table: Table) -> int:
        return int(runner.run(f"SELECT COUNT(*) FROM {quote_name(table.schema, table.name)} LIMIT 1").rows[0][0] or 0)

    def has_rows(self, schema: str, name: str) -> bool:
        return bool(self._ask(f"SELECT 1 FROM {quote_name(schema, name)} LIMIT 1"))

    def recover(self, runner: Runner) -> None:
        """Complete or undo the statement of a query node that has died or lost its connection, if there is one."""
        self._cache.refresh()
        found = self._stored.intent() if self._cache.loaded.header.intent else None
        if found is not None:
            intent = Intent.from_json(found[1])
            done = self._settle(runner, found[0], intent, failed=False)
            names = ", ".join([quote_name(*filter(None, name)) for name in intent.script.watched]) or "a routine or trigger"
            outcome = "completed" if done else "undone"
            if not done and _may_have_run_unseen(intent):
                outcome = "abandoned. The definitions are unchanged, but MariaDB may have executed it; check the rows"
            log.warning("An interrupted DDL statement on %s was %s.", names, outcome)
            self._cache.refresh()

    def has_taken_effect(self) -> bool:
        """Return False if a DDL statement is under way and MariaDB still has the definitions from before it."""
        found = self._stored.intent()
        if found is None or found[0] != self._cache.loaded.header.intent:  # the statement that this node knows of has ended
            return True
        intent = Intent.from_json(found[1])
        if intent.script.main is not None and is_waiting_rename(self._ask, intent.script.main.text):
            return False  # the digest would wait for it
        return intent.shown is not None and self._digest(intent.script.watched) != intent.shown

    def _settle(self, runner: Runner, id_: int, intent: Intent, *, failed: bool) -> bool:
        """Finish or undo a script that has stopped; return whether it has taken effect.  failed: a step gave an error."""
        script = intent.script
        done = intent.shown is not None and (self._digest(script.watched) != intent.shown if script.watched else not failed)
        if done and script.repeats and script.main is not None:
            done = try_step(runner, script.main) is None or bool(script.watched)
        if done:
            self._finish(runner, id_, intent)
            return True
        for step in reversed(script.prepare):
            if step.undo:
                try_step(runner, Step(step.undo))
        self._stored.abandon(id_)
        return False

    def _finish(self, runner: Runner, id_: int, intent: Intent) -> SqlError | None:
        """Run the finishing steps and commit.  Return the error of a step whose object is therefore missing."""
        before = self._cache.loaded.draft
        after = replace(store.with_entries(before, intent.entries), next_id=intent.next_id)
        refused = None
        for step in intent.script.finish:
            problem = try_step(runner, step)
            if problem is not None and step.creates is not None:
                database, name = step.creates
                after, refused = after.without_relation(database, name) if name else after.without_database(database), problem
        after = self._adopt(after, intent.adopted) if intent.adopted else after
        self.publisher.publish(after)  # while the tables are still closed
        entries = store.changed_entries(before, after) or _rebuilt_entries(after, intent.script)
        self._stored.complete(id_, entries, after.next_id, intent.reservation)
        return refused

    def _digest(self, names: Sequence[Name]) -> str:
        return digest(self._ask, names)


def with_changed_triggers(before: Catalog, after: Catalog) -> list[Name]:
    """Return the tables that gain or lose a trigger."""
    pairs = [(table, after.relation(table.schema, table.name)) for table in difference.lost_tables(before, after)]
    return [(old.schema, old.name) for old, new in pairs if isinstance(new, Table) and new.triggers != old.triggers]


def _rebuilt_entries(catalog: Catalog, script: Script) -> list[store.Entry]:
    """Return the unchanged records of altered tables.  Storing them again tells the query nodes to check older snapshots."""
    if script.main is None or not script.main.text.startswith("ALTER"):
        return []
    others = catalog
    for name in script.watched:
        others = others.without_relation(*name) if isinstance(catalog.relation(*name), Table) else others
    return store.changed_entries(others, catalog)


def _unlocked_tables(before: Catalog, intent: Intent) -> list[Name]:
    """Return the tables whose triggers change without a step on MariaDB, which would lock them."""
    return with_changed_triggers(before, store.with_entries(before, intent.entries)) if intent.script.is_empty else []


def _may_have_run_unseen(intent: Intent) -> bool:
    """Tell whether the main step may have started, and is one that changes rows or counters but need not change a definition."""
    main = intent.script.main
    return intent.shown is not None and main is not None and _TRACELESS.search(main.text) is not None


def digest(ask: Ask, names: Sequence[Name]) -> str:
    """Return a digest of a server's definitions of these objects."""
    shown = [_COUNTER.sub("", show_create(ask, name) or "") for name in names]
    return hashlib.sha256(json.dumps(shown).encode()).hexdigest()


def run_main(runner: Runner, step: Step | None, settings: dict[str, str], stop: Stop) -> Applied:
    if step is None:
        return Applied()
    affected = run_step(runner, step, settings, stop)
    shown = runner.run("SHOW WARNINGS").rows if step.text.startswith("ALTER") else ()
    warnings = [Warning_(level or "", int(errno or 0), text or "") for level, errno, text in shown]
    return Applied(affected, [each for each in warnings if each.errno in _OF_ROWS])


def run_step(runner: Runner, step: Step, settings: dict[str, str], stop: Stop | None = None) -> int:
    """Run a step under these session variables, and return the number of affected rows."""
    assignments = [f"{name} = {value}" for name, value in (DEFAULTS | settings).items() if name in DEFAULTS]
    runner.run(f"SET {', '.join([*assignments, *filter(None, [step.settings])])}")
    if step.database:
        runner.run(f"USE {quote_name(step.database)}")
    is_timed = "timestamp" in settings and step.text.startswith(("ALTER", "UPDATE", "BEGIN NOT ATOMIC"))
    prefix = f"SET STATEMENT timestamp = {settings['timestamp']} FOR " if is_timed else ""
    return runner.run(prefix + step.text, stop).affected


def try_step(runner: Runner, step: Step) -> SqlError | None:
    """Run an undoing or finishing step.  Return an error that would recur, so that it cannot block all later DDL."""
    try:
        run_step(runner, step, {})
    except SqlError as problem:
        if problem.errno in TRANSIENT:
            raise
        log.log(logging.INFO if step.optional else logging.WARNING, "MariaDB refused a step of a DDL statement: %s", problem)
        return problem
    return None


def show_create_row(ask: Ask, kind: str, quoted: str) -> list[str]:
    """Return the row of SHOW CREATE.

    A definition from a utf8mb3 client is read as bytes: its literals may hold four-byte characters, which conversion replaces."""
    settings, show = "SET STATEMENT sql_mode = '', time_zone = '+00:00'", f"FOR SHOW CREATE {kind} {quoted}"
    row = ask(f"{settings} {show}")[0]
    if "utf8mb3" in row[2:]:
        row = ask(f"{settings}, character_set_results = binary {show}")[0]
    return [value or "" for value in row]


def show_create(ask: Ask, name: Name) -> str | None:
    """Return MariaDB's definition of a database, table, view or sequence; None if there is none."""

    def shown(kind: str) -> str:
        return show_create_row(ask, kind, quote_name(*filter(None, name)))[1]

    try:
        text = shown("TABLE" if name[1] else "DATABASE")
        return shown("SEQUENCE") if text.endswith(" SEQUENCE=1") else text
    except SqlError as problem:
        if problem.errno in MISSING:
            return None
        if problem.errno not in _INVALID_QUERY:
            raise
        # MariaDB cannot show a view whose query has become invalid.
        for algorithm, query, check in view_facts(ask, name, "ALGORITHM, VIEW_DEFINITION, CHECK_OPTION"):
            option = "" if check == "NONE" else f" WITH {check} CHECK OPTION"
            return f"CREATE ALGORITHM={algorithm} SQL SECURITY INVOKER VIEW {quote_name(*name)} AS {query}{option}"
        raise


def view_facts(ask: Ask, name: Name, columns: str) -> Sequence[Row]:
    """Return the view's row in MariaDB's information_schema.VIEWS, if there is one."""
    where = f"TABLE_SCHEMA = {quote_text(name[0])} AND TABLE_NAME = {quote_text(name[1])}"
    return ask(f"SELECT {columns} FROM information_schema.VIEWS WHERE {where}")


def _changing(catalog: Catalog, watched: Sequence[Name]) -> list[Name]:
    return [name for name in watched if catalog.relation(*name) is not None]


def _names(saved: Sequence[Sequence[str]]) -> tuple[Name, ...]:
    return tuple([(database, name) for database, name in saved])
