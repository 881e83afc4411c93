"""DDL on a cluster: a statement is planned on the stored catalog and, under the DDL lock, applied on MariaDB and committed."""

from __future__ import annotations

import contextlib
import datetime
import math
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from fauna.catalog import difference
from fauna.catalog.literals import quote_text
from fauna.catalog.mariadb import server_zone
from fauna.catalog.schema import Table
from fauna.catalog.sqlite import store
from fauna.ddl.mariadb import server_expressions
from fauna.ddl.mariadb.alter import converts_timestamps, unsupported_method
from fauna.ddl.mariadb.collations import must_pad_alike
from fauna.ddl.mariadb.fills import adds_varying_default, locked_for_fill
from fauna.ddl.mariadb.plan import Change, rename_refusal, server_plan
from fauna.ddl.mariadb.script import Name, Script
from fauna.ddl.mariadb.secrets import must_keep_secrets
from fauna.ddl.mariadb.shards import Alteration, alteration_of, must_close, on_each_shard
from fauna.ddl.mariadb.system_zone import checked_system_zone, replicated_check
from fauna.ddl.planned import STRICT_MODES, DdlPlan
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata import mariadb_only
from fauna.router.metadata.catalog_cache import CatalogCache, Loaded
from fauna.router.metadata.catalog_store import Conflict, Reservation
from fauna.router.metadata.ddl_connection import Runner, locked_by_client
from fauna.router.metadata.ddl_waits import Patience, Place
from fauna.router.metadata.intents import DEFAULTS, TRANSIENT, Applied, Ask, Intent, Intents
from fauna.router.metadata.mariadb_only import Planner
from fauna.router.metadata.waiting_statements import evict_waiting
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.intents import closed_tables
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.session.ddl import cross_shard_keys
from fauna.session.ddl.cluster_catalog import Claim
from fauna.session.ddl.table_expressions import unlisted_expressions
from fauna.session.evaluation import evaluate
from fauna.session.state import State
from fauna.session.variable_definitions import VARIABLES
from fauna.sql.convert import timestamp

# The modes that decide what happens to values.  The others change how text is parsed, and the text is not the client's.
_OF_VALUES: Final = STRICT_MODES | {
    "NO_ZERO_DATE", "NO_ZERO_IN_DATE", "ALLOW_INVALID_DATES", "ERROR_FOR_DIVISION_BY_ZERO", "NO_AUTO_VALUE_ON_ZERO",
    "TIME_ROUND_FRACTIONAL", "NO_UNSIGNED_SUBTRACTION",
}  # fmt: skip
_AS_IN_SESSION: Final = ("foreign_key_checks", "auto_increment_increment", "auto_increment_offset")
_SHOWN_CHARACTERS_MAX: Final = 100
_SYNTAX: Final = 1064
_METHOD_REFUSED: Final = (1845, 1846)
_AGAIN_S: Final = 0.2
_PAUSE_S_MAX: Final = 4.0


class _Turn(NamedTuple):
    """One hold of the DDL lock.  wait_s: what is left of the statement's lock_wait_timeout."""

    runner: Runner
    wait_s: int
    stop: Patience


class _Work(NamedTuple):
    """A planned statement.

    refusal         the error if MariaDB does not understand a statement that is sent as written
    method_refusal  the error if MariaDB refuses an ALGORITHM that the client has not written
    locked          the tables that no other session may use while the script runs, with one shard
    """

    seen: Loaded
    plan: DdlPlan
    intent: Intent
    refusal: SqlError | None = None
    alteration: Alteration | None = None
    method_refusal: SqlError | None = None
    locked: Sequence[Name] = ()


class ClusterDdl:
    """The DDL executor of a query node.  `prepare` is called under the DDL lock, and raises an error if DDL is not possible."""

    def __init__(
        self, cache: CatalogCache, intents: Intents, shards: ShardGroups, ask: Ask, prepare: Callable[[Runner], None]
    ) -> None:
        self._cache = cache
        self._intents = intents
        self._shards = shards
        self._connection = shards.groups[0].ddl
        self._ask = ask
        self._prepare = prepare

    def define(self, session: State, statement: ast.Statement, plan: Planner, claim: Claim | None) -> DdlPlan:
        """Run a statement, and return its plan with the final row count.  A plan for temporary tables is not run."""
        planned = self._define(session, statement, plan, claim)
        if claim is not None:
            claim.table_id = _table_to_fill(planned)
        return planned

    def _define(self, session: State, statement: ast.Statement, plan: Planner, claim: Claim | None) -> DdlPlan:
        self._cache.refresh()
        work, place, pause_s = None, Place(self._shards), 0.0
        deadline_s = time.monotonic() + _lock_wait_s(session)
        try:
            with place.taken(_renamed(session, statement), _lock_wait_s(session), session.watch.stop_reason):
                if place.held:
                    self._cache.refresh()
                work = self._planned(session, statement, plan)
                if not work.plan.commits or work.intent.script.is_empty and not (work.intent.entries or work.plan.count_rows):
                    return work.plan
                while True:
                    with self._locked(session, deadline_s, pause_s) as runner:
                        self._prepare(runner)
                        if self._cache.loaded.header.changed != work.seen.header.changed:
                            work = self._planned(session, statement, plan)
                        if claim is not None and (table_id := _table_to_fill(work.plan)):
                            work = work._replace(intent=replace(work.intent, reservation=Reservation(claim.owner, table_id)))
                        turn = _Turn(runner, _left_s(deadline_s), Patience(self._shards, session.watch.stop_reason, place))
                        if (done := self._attempt(session, statement, plan, turn, work)) is not None:
                            return done
                    if not _left_s(deadline_s):
                        raise error("LOCK_WAIT_TIMEOUT")
                    pause_s = min(pause_s + 1, _PAUSE_S_MAX)
        except BackendClosed, Conflict:
            if work is None or not self._has_taken_effect(session, work):
                raise error("OUTCOME_UNKNOWN") from None
            return work.plan

    def _attempt(self, session: State, statement: ast.Statement, plan: Planner, turn: _Turn, work: _Work) -> DdlPlan | None:
        """Run a statement; return None if it has given way to other DDL, and is undone."""
        try:
            return self._run(session, statement, turn, work)
        except SqlError as problem:
            if turn.stop.has_ended and problem.errno == LOCK_WAIT_TIMEOUT:
                self._prepare(turn.runner)
                if self._cache.loaded.header.changed != work.seen.header.changed:  # it ended just before the interruption
                    return work.plan
                return None
            if not _is_refused_copy(statement, work, problem):
                raise
        return self._run(session, statement, turn, self._planned(session, statement, plan, copies_view=False))

    @contextlib.contextmanager
    def _locked(self, session: State, deadline_s: float, pause_s: float) -> Iterator[Runner]:
        """Hold the DDL lock.  For `pause_s`, take it only if it is free, so that waiting statements rarely swap places."""
        remote, stop = session.remote, session.watch.stop_reason
        with contextlib.ExitStack() as held:
            runner, polite_until_s = None, min(time.monotonic() + pause_s, deadline_s)
            while runner is None and time.monotonic() < polite_until_s and stop() is None:
                time.sleep(_AGAIN_S)
                with contextlib.suppress(SqlError):
                    runner = held.enter_context(self._connection.locked(0))
            if remote is not None and remote.holds_table_locks:  # another connection would wait for them
                if session.storage.catalog.slots.shards > 1:
                    raise unsupported("DDL under LOCK TABLES on a cluster with several shards; run UNLOCK TABLES first")
                runner = held.enter_context(locked_by_client(remote.run, list(DEFAULTS), _left_s(deadline_s), stop))
            yield runner or held.enter_context(self._connection.locked(_left_s(deadline_s), stop))

    def _has_taken_effect(self, session: State, work: _Work) -> bool:
        """Settle a statement whose connection was lost, and tell whether the catalog now has its changes."""
        try:
            with self._connection.locked(
                float(session.variables.values["lock_wait_timeout"]), session.watch.stop_reason
            ) as runner:
                self._intents.recover(runner)
        except BackendClosed, Conflict, SqlError:
            return False
        now, entries = self._cache.loaded.catalog, work.intent.entries
        return bool(entries) and not store.changed_entries(now, store.with_entries(now, entries))

    # ── planning ──

    def _planned(self, session: State, statement: ast.Statement, plan: Planner, *, copies_view: bool = True) -> _Work:
        seen = self._cache.loaded
        named = server_zone(session.zone())
        draft, zone = seen.draft, self._usable_zone(session, named)
        change = Change(
            draft, draft, session.database, session.temporaries.by_name, zone, copies_view and draft.slots.shards == 1
        )
        if mariadb_only.alters_mariadb_only_table(statement, change):
            return self._as_written(session, statement, change)._replace(seen=seen)
        planned = plan(statement, draft)
        change.after = planned.catalog
        mariadb_only.must_be_readable(change)
        locked: Sequence[Name] = ()
        if planned.commits:
            _must_compute_alike(session, change)
        if planned.commits and not change.is_sharded:
            must_pad_alike(draft, change.after)
        if planned.commits and isinstance(statement, ast.AlterTable) and (tables := change.altered(statement)) is not None:
            change.fills = server_expressions.session_fills(*tables, _changed_settings(session), partial(evaluate, session))
            if not change.is_sharded:  # with several shards, the fill runs on a copy of the closed table
                locked = locked_for_fill(*tables, change.fills, self._intents.has_rows)
            if locked and statement.lock == "NONE":
                raise unsupported_method(statement, "for a default that reads columns or depends on the session, on a cluster")
            must_keep_secrets(*tables, self._intents.has_rows)
            self._must_fill_alike(session, *tables)
            if zone != named and not timestamp.is_utc(named) and converts_timestamps(*tables):
                raise unsupported(
                    f"converting stored times in the time zone {named} on a cluster; set time_zone to an offset, such as +01:00"
                )
        script = server_plan(statement, change) if planned.commits else Script()
        intent = Intent(script, store.changed_entries(draft, change.after), change.after.next_id)
        not_copied = rename_refusal(statement, change) if planned.commits else None
        if not change.is_sharded or not planned.commits:
            return _Work(seen, planned, intent, method_refusal=not_copied, locked=locked)
        cross_shard_keys.check(draft, change.after)
        if not isinstance(statement, ast.AlterTable) or (tables := change.altered(statement)) is None:
            return _Work(seen, planned, intent)
        alteration = alteration_of(statement, *tables, change.after, zone, change.fills)
        sent = on_each_shard(statement, alteration, closes=bool(closed_tables(draft, change.after, intent, alteration)))
        if sent.algorithm == statement.algorithm:
            return _Work(seen, planned, intent, None, alteration, not_copied)
        return _Work(seen, planned, replace(intent, script=server_plan(sent, change)), None, alteration, must_close(statement))

    def _must_fill_alike(self, session: State, old: Table, new: Table) -> None:
        """Refuse an added column whose existing rows MariaDB would give other values than new rows get."""
        if server_expressions.makes_geometries(old, new) and self._intents.has_rows(old.schema, old.name):
            raise unsupported(
                "changing a column with rows to a geometry type, on a cluster; add a column and fill it with UPDATE"
            )
        is_default = session.variables.values["block_encryption_mode"] == VARIABLES["block_encryption_mode"].default
        construct = server_expressions.differing_fill(old, new, has_default_cipher=is_default)
        if construct and self._intents.has_rows(old.schema, old.name):
            raise unsupported(
                f"adding a column whose default uses {construct} in this way to a table with rows, on a cluster; "
                "add the column, set its default, then fill it with UPDATE"
            )

    def _as_written(self, session: State, statement: ast.AlterTable, change: Change) -> _Work:
        """Plan the ALTER TABLE of a table that only MariaDB understands, which an account with all privileges may send."""
        refusal = unsupported("this ALTER TABLE of a table that only MariaDB understands (it uses a feature that FaunaDB lacks)")
        found = mariadb_only.as_written(statement, session.statement.text, str(session.variables.values["sql_mode"]), change)
        if found is None or change.is_sharded or session.security.granted_privileges is not None:
            raise refusal
        if adds_varying_default(statement) and self._intents.has_rows(*found.name):
            raise unsupported(
                "adding a column with a nondeterministic default in an ALTER TABLE that only MariaDB understands, on a "
                "cluster; add the column, set its default, then fill it with UPDATE"
            )
        planned = DdlPlan(change.before, temporaries=change.temporaries, database=change.database)
        return _Work(Loaded(), planned, Intent(found.script, (), change.before.next_id, (found.name,)), refusal)

    # ── running ──

    def _after_zone_check(self, script: Script) -> Script:
        """Run the script's check of the time zone on another connection, since LOCK TABLES forbids it; return the rest."""
        check = [step for step in script.prepare if step in replicated_check()]
        for step in check:
            self._ask(step.text)
        return replace(script, prepare=tuple([step for step in script.prepare if step not in check]))

    def _run(self, session: State, statement: ast.Statement, turn: _Turn, work: _Work) -> DdlPlan:
        (runner, wait_s, stop), intent = turn, work.intent
        if intent.script.is_empty and not intent.entries:
            return replace(work.plan, affected_rows=self._affected(runner, work, Applied()))
        settings = _settings(session, statement, intent.script.time_zone) | {"lock_wait_timeout": str(wait_s)}
        has_locks = session.remote is not None and session.remote.holds_table_locks
        exclusion: contextlib.AbstractContextManager[None] = contextlib.nullcontext()
        if has_locks or work.locked:
            intent = replace(intent, script=self._after_zone_check(intent.script))
        if has_locks:
            self._intents.must_hold_tables(runner, work.seen, intent)
        elif work.seen.catalog.slots.shards == 1:  # with several shards, `apply` closes the tables
            exclusion = self._intents.locking_tables(runner, work.seen, intent, work.locked, wait_s, stop)
        with exclusion, self._intents.publisher.defining(session):
            try:
                applied = self._intents.apply(runner, work.seen, intent, settings, stop, work.alteration)
            except SqlError as problem:
                if work.refusal is not None and problem.errno in (_SYNTAX, work.refusal.errno):
                    raise work.refusal from None
                if work.method_refusal is not None and problem.errno in _METHOD_REFUSED:
                    raise work.method_refusal from None
                raise
            finally:
                self._cache.refresh()
        if has_locks:
            before = work.seen.catalog
            evict_waiting(self._ask, before, [each.name for each in difference.lost(before, self._cache.loaded.catalog)])
        main = intent.script.main.text if intent.script.main is not None else ""
        if main.startswith("ALTER") and (intent.entries or "PARTITION" in main or "CONVERT TO" in main):
            self._intents.publisher.await_copies()
        for warning in applied.warnings:
            session.diagnostics.context.add(warning)
        is_copied = isinstance(statement, ast.AlterTable) and statement.algorithm == "COPY"
        return replace(work.plan, affected_rows=applied.affected if is_copied else self._affected(runner, work, applied))

    def _usable_zone(self, session: State, name: str) -> str:
        """Return the time zone, or its offset at the statement's time if MariaDB lacks its rules.  That serves no conversions."""
        if name[0] in "+-" or name == "SYSTEM" or self._ask(f"SELECT CONVERT_TZ(NOW(), '+00:00', {quote_text(name)})")[0][0]:
            return name
        offset = _statement_time(session).astimezone(timestamp.zone(name)).strftime("%z")
        return f"{offset[:3]}:{offset[3:5]}"

    def _affected(self, runner: Runner, work: _Work, applied: Applied) -> int:
        """Return the row count of the embedded engine, which reports copied rows where MariaDB would on a plain table."""
        if work.refusal is not None:
            return applied.affected
        if not work.plan.count_rows:
            return work.plan.affected_rows
        made = difference.made_tables(work.seen.catalog, work.plan.catalog)
        whole = next((each for each in made if work.plan.count_rows == f"SELECT count(*) FROM {each.physical}"), None)
        if applied.affected or whole is None:
            return applied.affected
        return self._intents.count_rows(runner, whole)


def _lock_wait_s(session: State) -> int:
    return int(session.variables.values["lock_wait_timeout"])


def _left_s(deadline_s: float) -> int:
    return max(math.ceil(deadline_s - time.monotonic()), 0)


def _renamed(session: State, statement: ast.Statement) -> list[Name]:
    """Return the stored tables that a statement renames and does not otherwise change, unless its own client has table locks."""
    names = [old for old, _ in statement.renames] if isinstance(statement, ast.RenameTable) else []
    if isinstance(statement, ast.AlterTable) and [*map(type, statement.actions)] == [ast.RenameTableTo]:
        names = [statement.table]
    if session.remote is not None and session.remote.holds_table_locks:
        return []
    keys = dict.fromkeys([(name.schema or session.database or "", name.name) for name in names])
    return [key for key in keys if key not in session.temporaries.by_name and session.storage.catalog.relation(*key) is not None]


def _table_to_fill(plan: DdlPlan) -> int:
    """Return the id of the table into which CREATE TABLE … SELECT inserts, or 0."""
    if plan.fill is None:
        return 0
    table = plan.catalog.relation(plan.fill.table.schema or plan.database or "", plan.fill.table.name)
    assert isinstance(table, Table)
    return table.id


def _must_compute_alike(session: State, change: Change) -> None:
    """Refuse a new generated column or CHECK that is not on the allow-list.  Those that a table already has may stay."""
    lost = difference.lost_tables(change.before, change.after)
    known = Counter([part for table in lost for _, part in unlisted_expressions(session, table)])
    found = [
        each for table in difference.made_tables(change.before, change.after) for each in unlisted_expressions(session, table)
    ]
    added = Counter([part for _, part in found]) - known
    for text, part in reversed(found):
        if part in added:
            raise unsupported(
                f"{part} in a generated column or CHECK on a cluster, whose data nodes may compute another value for "
                f"{text[:_SHOWN_CHARACTERS_MAX]}; use a trigger"
            )


def _changed_settings(session: State) -> dict[str, str]:
    values = session.variables.values
    changed = {name: values[name] for name in server_expressions.SETTINGS if values[name] != VARIABLES[name].default}
    return {name: quote_text(value) if isinstance(value, str) else str(value) for name, value in changed.items()}


def _statement_time(session: State) -> datetime.datetime:
    return datetime.datetime.fromisoformat(session.now(utc=True)).replace(tzinfo=datetime.UTC)


def _settings(session: State, statement: ast.Statement, zone: str) -> dict[str, str]:
    values = session.variables.values
    modes = session.current_scope().settings.sql_mode & _OF_VALUES
    if isinstance(statement, ast.AlterTable) and statement.ignore:  # the script of a referenced table lacks IGNORE
        modes -= STRICT_MODES
    settings = {name: str(int(values[name])) for name in _AS_IN_SESSION}
    settings["time_zone"] = checked_system_zone(thorough=True) if zone == "SYSTEM" else quote_text(zone)
    now = _statement_time(session)
    return settings | {"sql_mode": quote_text(",".join(sorted(modes))), "timestamp": f"{now.timestamp():.6f}"}


def _is_refused_copy(statement: ast.Statement, work: _Work, problem: SqlError) -> bool:
    """Tell whether MariaDB has refused a view that can exist without its copy there."""
    return isinstance(statement, ast.CreateView) and work.refusal is None and problem.errno not in TRANSIENT
