"""DDL that holds on all shards or on none.

    1. The statement closes the tables that it changes, and waits for the transactions on them (`rowstore.shards.pinned_tables`).
    2. It does all that can fail because of rows, on copies (`rebuild`), and runs the preparing steps on each shard.
    3. It stores each shard's digest of the old definitions.  Shard 0 runs the main step, and so decides.
    4. The other shards run the main step, all run the finishing steps, and the catalog is committed.

Whoever finds an intent that has reached step 3 carries it on, and otherwise undoes it.
"""

from __future__ import annotations

import contextlib
import json
import logging
import secrets
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from time import monotonic
from typing import Final, NamedTuple

from fauna.catalog import difference
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import FROZEN
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.slot_map import SlotMap
from fauna.catalog.sqlite import store
from fauna.cluster.chain.schema import MOVING
from fauna.ddl.mariadb.script import Name, Script, Step
from fauna.ddl.mariadb.shards import Alteration, Method, definitions_for_new_shard, for_several_shards
from fauna.errors import SqlError, error
from fauna.resharding.goal import Goal
from fauna.router.metadata.catalog_cache import CatalogCache, Loaded
from fauna.router.metadata.catalog_store import VERSION, CatalogStore
from fauna.router.metadata.ddl_connection import Runner, Stop
from fauna.router.metadata.ddl_waits import held_for, while_waiting
from fauna.router.metadata.intents import (
    TRANSIENT,
    Adopt,
    Applied,
    Ask,
    Intent,
    Intents,
    digest,
    run_main,
    run_step,
    try_step,
    with_changed_triggers,
)
from fauna.router.row_link import naming_shard
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.rebuild import COPYING, Rebuild
from fauna.router.shards.rows import Rows
from fauna.router.shards.slot_rows import SlotRows
from fauna.rowstore.server import ask
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.rowstore.shards.pinned_tables import constraints_of
from fauna.rowstore.shards.schema import COUNTERS

log = logging.getLogger("fauna")
_LOCK_WAIT_S: Final = 3600.0  # for the last statement of a query node that has died
_DRAIN_S: Final = 0.25
_TRY_AGAIN: Final = frozenset({LOCK_WAIT_TIMEOUT, 1213, 1969})
_RESHARDING_WAIT_S: Final = 0.75
_PATIENT: Final = {"lock_wait_timeout": "31536000"}


class ShardedIntents(Intents):
    """The execution and recovery of intents on several shards.  The caller holds the DDL lock of shard 0 on `runner`."""

    def __init__(self, stored: CatalogStore, cache: CatalogCache, ask: Ask, adopt: Adopt, shards: ShardGroups) -> None:
        super().__init__(stored, cache, ask, adopt)
        self._shards = shards

    @contextlib.contextmanager
    def _runners(self, first: Runner, stop: Stop = lambda: None, count: int = 0) -> Iterator[list[Runner]]:
        """Take the DDL lock on the other shards, and on those that are being added to reach `count`."""
        count = max(count, self._shards.count)
        self._shards.bridge.wait_for(partial(self._shards.connect, count))
        with contextlib.ExitStack() as locks:
            runners = [first]
            for group in self._shards.groups[1:count]:
                try:
                    runners.append(locks.enter_context(group.ddl.locked(_LOCK_WAIT_S, stop)))
                except SqlError as problem:
                    raise naming_shard(problem, group.shard) from None
            yield runners

    def apply(
        self, runner: Runner, seen: Loaded, intent: Intent, settings: dict[str, str], stop: Stop, alteration: Alteration | None
    ) -> Applied:
        if self._shards.count == 1:
            return super().apply(runner, seen, intent, settings, stop, None)
        after, id_ = store.with_entries(seen.catalog, intent.entries), secrets.randbits(62) + 1
        closed = closed_tables(seen.catalog, after, intent, alteration)
        if intent.script.is_empty and not closed:
            return super().apply(runner, seen, intent, settings, stop, None)
        with self._runners(runner, stop) as runners:
            self._stored.begin(seen.header, id_, json.dumps(closed), intent.to_json())
            try:
                self._close(runners, id_, closed, float(settings["lock_wait_timeout"]), stop)
                if alteration is not None and not closed:  # once shard 0 has decided, the others' waits cannot give way
                    _await_users(runners[1:], alteration.old, settings, stop)
                intent, applied = self._prepare(runners, id_, intent, after, settings, stop, alteration)
                intent = replace(intent, shown=json.dumps([[_digest(each, intent) for each in runners], settings]))
                self._stored.amend(id_, intent.to_json())
                first = run_main(runner, intent.script.main, settings, stop)
            except SqlError:
                with contextlib.suppress(SqlError):  # the intent stays, and is settled later
                    self._settle_all(runners, id_, intent, failed=True)
                raise
            try:
                others, refused = self._carry_on(runners, id_, intent)
            except SqlError as problem:
                log.warning("A DDL statement is decided, but has to be completed later: %s", problem)
                raise error("OUTCOME_UNKNOWN") from None
        if refused is not None:
            raise refused
        is_copied = alteration is not None and placement_of(alteration.new).kind == "BROADCAST"
        return applied or Applied(first.affected + (0 if is_copied else others), first.warnings)

    @contextlib.contextmanager
    def underway(self, runner: Runner, seen: Loaded, wait_s: int, stop: Stop) -> Iterator[Underway]:
        """Run a statement whose script depends on what it finds.  Unless it reaches `decide`, it is undone."""
        with self._runners(runner, stop) as runners:
            statement = Underway(self, runners, seen, wait_s, stop)
            try:
                yield statement
            finally:
                statement.end()

    # ── closing the tables ──

    def _close(self, runners: Sequence[Runner], id_: int, names: Sequence[Name], wait_s: float, stop: Stop) -> None:
        if not names:
            self._publish(runners)  # a reader must know of an index build that precedes its snapshot
            return
        deadline_s = monotonic() + wait_s
        # The writes that queue behind a RENAME's place find their tables frozen, and start again.
        if in_use := [name for name in names if name not in held_for(stop)]:
            self._drain(runners, in_use, deadline_s, stop)
        self._stored.announce(id_, json.dumps([*names, FROZEN]))
        self._drain(runners, names, deadline_s, stop)
        for shard in range(self._shards.count) if self._shards.count > 1 else ():
            self._shards.coordination.recovery.complete_all(shard)  # redo rows are written for the old definitions
        self._await_xa_on(self._cache.loaded.catalog, names, deadline_s - monotonic(), stop)

    def _await_xa(self, before: Catalog, intent: Intent, settings: dict[str, str], stop: Stop) -> None:
        if self._shards.coordination.xa.mode.is_on:
            after = store.with_entries(before, intent.entries)
            names = closed_tables(before, after, intent, None)
            changed = [table for name in names if isinstance(table := after.relation(*name), Table)]
            names += [(key.ref_schema, key.ref_table) for table in changed for key in table.foreign_keys]
            self._await_xa_on(before, names, float(settings["lock_wait_timeout"]), stop)

    def _await_xa_on(self, catalog: Catalog, names: Sequence[Name], wait_s: float, stop: Stop) -> None:
        ids = [table.id for name in names if isinstance(table := catalog.relation(*name), Table)]
        self._shards.coordination.xa.await_tables(ids, wait_s, while_waiting(stop))

    def _drain(self, runners: Sequence[Runner], names: Sequence[Name], deadline_s: float, stop: Stop) -> None:
        """Have all shards demand the current catalog, and wait for the transactions that use the tables."""
        self._publish(runners)
        # A short wait lets the statements through that queue behind it, whose transactions may hold what others wait for.
        tables = ", ".join([f"{quote_name(*name)} WRITE" for name in names])
        lock = f"SET STATEMENT max_statement_time = {_DRAIN_S}, lock_wait_timeout = 1 FOR LOCK TABLES {tables}"
        for runner in runners[: self._shards.count]:
            while True:
                try:
                    runner.run(lock, stop)
                    break
                except SqlError as problem:
                    if problem.errno not in _TRY_AGAIN:
                        raise
                    if (reason := while_waiting(stop)()) is not None:
                        raise reason from None
                    if monotonic() >= deadline_s:
                        raise error("LOCK_WAIT_TIMEOUT") from None
            runner.run("UNLOCK TABLES")

    def _publish(self, runners: Sequence[Runner]) -> None:
        """Store the catalog's version on the other shards, for commits and new primaries, and give it to their proxies."""
        self._cache.refresh()
        version = self._cache.loaded.header.version
        for runner, group in list(zip(runners, self._shards.groups, strict=False))[1:]:
            runner.run(f"UPDATE {VERSION} SET version = GREATEST(version, {version})")
            group.target.bridge.wait_for(partial(group.pool.catalog.raise_to, version))

    # ── the steps ──

    def _prepare(
        self, runners: Sequence[Runner], id_: int, intent: Intent, after: Catalog, settings: dict[str, str], stop: Stop,
        alteration: Alteration | None,
    ) -> tuple[Intent, Applied | None]:  # fmt: skip
        """Do all that precedes the main step.  Return the intent from then on, and the result if that step only swaps a copy."""
        depends_on_rows = alteration is not None and (alteration.method is not Method.IN_PLACE or bool(alteration.references))
        if alteration is not None and depends_on_rows and self.has_rows(alteration.old.schema, alteration.old.name):
            rebuild = Rebuild(self._shards.coordination, runners, alteration, settings, stop)
            if alteration.method is not Method.IN_PLACE:
                self._stored.amend(id_, replace(intent, script=COPYING).to_json())
                try:
                    script, applied = rebuild.copy(after)
                except SqlError:
                    with contextlib.suppress(SqlError):
                        _undo(runners, COPYING.prepare)
                    raise
                return replace(intent, script=script), applied
            rebuild.check_references(alteration.old)
        for runner in runners:
            for step in intent.script.prepare:
                run_step(runner, step, settings, stop)
        return intent, None

    def _carry_on(self, runners: Sequence[Runner], id_: int, intent: Intent) -> tuple[int, SqlError | None]:
        """Finish a statement that shard 0 has run.  Return the other shards' row count, and the error of a finishing step."""
        digests, settings = json.loads(intent.shown or "")
        script, affected = intent.script, 0
        for runner, before in list(zip(runners, digests, strict=True))[1:]:
            if script.main is not None and (script.repeats or _digest(runner, intent) == before):
                affected += run_step(runner, script.main, settings | _PATIENT)
            for step in script.finish:
                try_step(runner, step)
        self._forget_counters(runners[0])
        refused = self._finish(runners[0], id_, intent)
        self._publish(runners)
        return affected, refused

    def _forget_counters(self, runner: Runner) -> None:
        """Delete the AUTO_INCREMENT counters of the closed tables, which then continue from the servers' own."""
        tables = [self._cache.loaded.catalog.relation(*name) for name in self._cache.changing]
        ids = sorted({table.id for table in tables if isinstance(table, Table) and table.auto_column is not None})
        if ids:
            runner.run(f"DELETE FROM {COUNTERS} WHERE id IN ({', '.join(map(str, ids))})")

    def _settle(self, runner: Runner, id_: int, intent: Intent, *, failed: bool) -> bool:
        slots = store.with_entries(self._cache.loaded.catalog, intent.entries).slots
        if slots.version != self._cache.loaded.catalog.slots.version:
            if intent.shown is None:
                self._stored.abandon(id_)
                return False
            with self._runners(runner, count=slots.shards) as runners:
                self._finish_slots(runners, id_, intent)
            return True
        if self._shards.count == 1:
            return super()._settle(runner, id_, intent, failed=failed)
        with self._runners(runner) as runners:
            return self._settle_all(runners, id_, intent, failed=failed)

    def _settle_all(self, runners: Sequence[Runner], id_: int, intent: Intent, *, failed: bool) -> bool:
        """Finish or undo a script that has stopped; return whether it has taken effect.  failed: a step gave an error."""
        script, is_decided = intent.script, False
        if intent.shown is not None:
            digests, settings = json.loads(intent.shown)
            is_decided = _digest(runners[0], intent) != digests[0]
            if script.repeats if is_decided else not failed:  # it may have run without a trace, as TRUNCATE does
                is_decided = _succeeds(runners[0], script.main, settings) or is_decided
        if is_decided:
            self._carry_on(runners, id_, intent)
        else:
            _undo(runners, script.prepare)
            self._stored.abandon(id_)
        return is_decided

    # ── the slot map ──

    def change_slots(self, runner: Runner, slots: SlotMap, goal: SlotMap) -> int:
        """Install the next slot map, with its new shards and moved rows, and return the number of those rows.

        All tables are closed meanwhile.  Raise error 1205 if transactions that use them do not end at once."""
        seen, id_ = self._cache.loaded, secrets.randbits(62) + 1
        before = seen.draft
        after, steps = for_several_shards(before) if before.slots.shards == 1 else (before, [])
        intent = Intent(Script(finish=tuple(steps)), store.changed_entries(before, after.with_slots(slots)), before.next_id)
        added, names = range(before.slots.shards, slots.shards), [(table.schema, table.name) for table in before.tables()]
        if added:
            self._shards.bridge.wait_for(partial(self._shards.create_tables, slots.shards))
        with self._runners(runner, count=slots.shards) as runners:
            for step in definitions_for_new_shard(after) if added else ():
                for shard in added:
                    run_step(runners[shard], step, {})
            self._stored.begin(seen.header, id_, json.dumps(names), intent.to_json())
            try:
                self._close(runners, id_, names, _RESHARDING_WAIT_S, lambda: None)
                rows = Rows(self._shards, lambda: None)
                for table in [table for table in before.tables() if added and table.placement == "BROADCAST"]:
                    rows.insert(table, rows.scan(0, table), lambda row: added)
                for (source, target), leaving in Goal("", slots).left(before.slots).items():
                    slot_rows = SlotRows(self._shards, before)
                    slot_rows.file(source, goal, is_frozen=True)
                    slot_rows.rehearse(source, target, leaving)
                self._stored.amend(id_, replace(intent, shown="").to_json())
            except SqlError:
                with contextlib.suppress(SqlError):
                    self._stored.abandon(id_)
                    self._publish(runners)
                raise
            return self._finish_slots(runners, id_, intent)

    def _finish_slots(self, runners: Sequence[Runner], id_: int, intent: Intent) -> int:
        before = self._cache.loaded.catalog
        moves = Goal("", store.with_entries(before, intent.entries).slots).left(before.slots)
        self.publisher.publish(phase=MOVING, count=len(runners))
        moved = sum([SlotRows(self._shards, before).move(*shards, slots) for shards, slots in moves.items()])
        self._finish(runners[0], id_, intent)
        self._publish(runners[: store.with_entries(before, intent.entries).slots.shards])
        return moved

    # ── rows ──

    def count_rows(self, runner: Runner, table: Table) -> int:
        if self._shards.count == 1:  # the runner may hold the table's lock
            return super().count_rows(runner, table)
        shards = self._shards.count if placement_of(table).kind == "HASH" else 1
        return sum(self._counts(f"SELECT COUNT(*) FROM {quote_name(table.schema, table.name)}", shards))

    def has_rows(self, schema: str, name: str) -> bool:
        return any(self._counts(f"SELECT EXISTS (SELECT 1 FROM {quote_name(schema, name)})", self._shards.count))

    def _counts(self, query: str, shards: int) -> Iterator[int]:
        for shard in range(shards):
            with self._shards.admin_connection(shard) as server:
                count = int(ask(server, query)[0].rows[0][0] or 0)
            yield count


class Underway:
    """A statement that closes tables and prepares in several steps.  `runners` hold the DDL lock of each shard."""

    def __init__(self, intents: ShardedIntents, runners: Sequence[Runner], seen: Loaded, wait_s: int, stop: Stop) -> None:
        self.runners = runners
        self._intents, self._seen, self._wait_s, self._stop = intents, seen, wait_s, stop
        self._settings = {"lock_wait_timeout": str(wait_s)}
        self._id = secrets.randbits(62) + 1
        self._intent: Intent | None = None  # while it is stored and undecided
        self._closed: list[Name] = []

    def _store(self, intent: Intent) -> None:
        if self._intent is None:
            self._intents._stored.begin(self._seen.header, self._id, json.dumps(self._closed), intent.to_json())
        else:
            self._intents._stored.amend(self._id, intent.to_json())
        self._intent = intent

    def close(self, names: Sequence[Name]) -> None:
        """Wait for the transactions on these tables, and keep others from using them until the end."""
        if not set(names) <= set(self._closed):
            self._closed = list(dict.fromkeys([*self._closed, *names]))
            self._store(self._intent or Intent(Script(), (), self._seen.catalog.next_id))
            self._intents._stored.announce(self._id, json.dumps(self._closed))
            self._intents._close(self.runners, self._id, self._closed, self._wait_s, self._stop)

    def prepare(self, intent: Intent) -> None:
        self._store(intent)
        for runner in self.runners:
            for step in intent.script.prepare:
                run_step(runner, step, self._settings, self._stop)

    def decide(self, intent: Intent) -> None:
        """Run the main step of an intent whose preparing steps are done, and finish it."""
        intents, digests = self._intents, [_digest(each, intent) for each in self.runners]
        is_single = len(self.runners) == 1
        self._store(intent := replace(intent, shown=digests[0] if is_single else json.dumps([digests, self._settings])))
        run_main(self.runners[0], intent.script.main, self._settings, self._stop)
        self._intent = None
        try:
            refused = (
                intents._finish(self.runners[0], self._id, intent)
                if is_single
                else intents._carry_on(self.runners, self._id, intent)[1]
            )
        except SqlError as problem:
            log.warning("A DDL statement is decided, but has to be completed later: %s", problem)
            raise error("OUTCOME_UNKNOWN") from None
        if refused is not None:
            raise refused

    def end(self) -> None:
        if self._intent is not None:
            with contextlib.suppress(SqlError):  # the intent stays, and is settled later
                if len(self.runners) == 1:
                    self._intents._settle(self.runners[0], self._id, self._intent, failed=True)
                else:
                    self._intents._settle_all(self.runners, self._id, self._intent, failed=True)
                self._intents._publish(self.runners)


class SlotChanges(NamedTuple):
    """The right to change the slot map, which the DDL lock on `runner` gives."""

    intents: ShardedIntents
    runner: Runner

    def install(self, slots: SlotMap, goal: SlotMap) -> int:
        return self.intents.change_slots(self.runner, slots, goal)


def closed_tables(before: Catalog, after: Catalog, intent: Intent, alteration: Alteration | None) -> list[Name]:
    """Return the tables that no transaction may use while the statement runs.  A new plain index, for one, closes none."""
    names = [(table.schema, table.name) for table in difference.lost_tables(before, after)]
    if alteration is not None and alteration.method is Method.IN_PLACE and alteration.old.partitioning is None:
        keeps_rules = constraints_of(alteration.old, before) == constraints_of(alteration.new, after)
        if keeps_rules and not (alteration.exclusive or _sets_counter(intent)):
            return []
    elif intent.script.is_empty and alteration is None:
        return with_changed_triggers(before, after)
    names += intent.script.watched
    names += [(key.ref_schema, key.ref_table) for key, _ in alteration.references] if alteration is not None else []
    return [name for name in dict.fromkeys(names) if isinstance(before.relation(*name), Table)]


def _await_users(runners: Sequence[Runner], table: Table, settings: dict[str, str], stop: Stop) -> None:
    for runner in runners:
        run_step(runner, Step(f"LOCK TABLES {quote_name(table.schema, table.name)} WRITE"), settings, stop)
        runner.run("UNLOCK TABLES")


def _sets_counter(intent: Intent) -> bool:
    return intent.script.main is not None and "AUTO_INCREMENT=" in intent.script.main.text


def _digest(runner: Runner, intent: Intent) -> str:
    return digest(lambda text: runner.run(text).rows, intent.script.watched)


def _succeeds(runner: Runner, step: Step | None, settings: dict[str, str]) -> bool:
    try:
        run_main(runner, step, settings | _PATIENT, lambda: None)
    except SqlError as problem:
        if problem.errno in TRANSIENT:
            raise
        return False
    return True


def _undo(runners: Sequence[Runner], steps: Sequence[Step]) -> None:
    for runner in runners:
        for step in reversed(steps):
            if step.undo:
                try_step(runner, Step(step.undo))
