"""Online resharding of a cluster.

The goal and its progress are stored on shard 0, and whichever query node holds the mover's lock works towards it:

    1. It adds the new shards, and marks the slot map as moving, so that writes record their keys.
    2. It scans the shards that give up slots for the keys of their rows.
    3. It moves batches of slots.  Each closes all tables for a fraction of a second, and the mover then rests as long.
    4. It removes the mark, and the shards that the goal no longer has.
"""

from __future__ import annotations

import asyncio
import json
import logging
import secrets
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import asdict, replace
from typing import Any, Final, NamedTuple

from fauna.catalog.mariadb import SHARED
from fauna.catalog.slot_map import SlotMap
from fauna.ddl.mariadb.shards import for_several_shards
from fauna.errors import NO_SUCH_TABLE, FaunaError, SqlError, error
from fauna.resharding import goal as goals
from fauna.resharding.goal import Goal
from fauna.resharding.mover import Progress
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.catalog_store import Conflict
from fauna.router.metadata.ddl_connection import DdlConnection
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.intents import SlotChanges
from fauna.router.shards.slot_rows import SlotRows
from fauna.rowstore.server import Effect, Reply, ask
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.rowstore.shards.schema import MOVING_ROWS
from fauna.rowstore.values import text_literal
from fauna.session.ddl import cross_shard_keys

log = logging.getLogger("fauna")
_STATE: Final = f"{SHARED}.resharding"
_CREATE: Final = (
    f"CREATE TABLE IF NOT EXISTS {_STATE} (id INT PRIMARY KEY, token BIGINT, goal LONGTEXT, progress TEXT, began DOUBLE)"
)
_UNSUPPORTED: Final = 1235
_STATE_AFTER_ERROR: Final = {LOCK_WAIT_TIMEOUT: "waiting", _UNSUPPORTED: "stopped"}
_POLL_INTERVAL_S: Final = 1.0
_PAUSE_S: Final = 0.4  # the aim for one batch
_FIRST_BATCH_ROWS: Final = 500
_BATCH_ROWS_MAX: Final = 50_000


class _Stored(NamedTuple):
    """The stored state.  `token` identifies one resharding, and `goal` is None once it has ended."""

    token: int = 0
    goal: Goal | None = None
    progress: Progress = Progress()


class ClusterMover:
    """The `resharding.mover.Resharding` of a query node.  `locked` holds the DDL lock, waiting up to the given seconds."""

    def __init__(self, shards: ShardGroups, locked: Callable[[float], AbstractContextManager[SlotChanges]]) -> None:
        self._shards = shards
        self._locked = locked
        first = shards.groups[0]
        self._turn = DdlConnection(first.pool, first.control, f"'{_STATE}'")
        self._is_wanted = True
        self._closing = threading.Event()
        self._working: asyncio.Future[None] | None = None
        self._token = 0
        self._scanned: set[tuple[int, int]] = set()  # shards and table tags
        self._counts: dict[int, list[int]] = {}
        self._batch_rows = _FIRST_BATCH_ROWS

    # ── for sessions ──

    def progress(self) -> Progress:
        stored = self._read()
        self._is_wanted |= stored.goal is not None
        return stored.progress

    def start(self, make: Callable[[SlotMap], Goal]) -> None:
        with self._locked(30):
            stored, catalog = self._read(), self._shards.cache.loaded.catalog
            if stored.goal is not None:
                raise error(
                    "UNKNOWN_ERROR", f"Slots are already being moved ({stored.goal.what}): wait, or CALL fauna.shards_stop()"
                )
            goal = make(catalog.slots)
            if goal.target.shards > (groups := self._shards.available()):
                raise error(
                    "UNKNOWN_ERROR",
                    f"The cluster has only {groups} replica groups "
                    "(sets of data nodes), and each shard needs one: run faunadb cluster add-shard",
                )
            if catalog.slots.shards == 1 < goal.target.shards:
                cross_shard_keys.check(type(catalog)(), for_several_shards(catalog)[0].with_slots(goal.target))
            total = sum(map(len, goal.left(catalog.slots).values()))
            values = text_literal(goal.dump().decode()), _literal(Progress("adding", goal.what, total))
            self._ask(
                _CREATE, f"REPLACE INTO {_STATE} VALUES (1, {secrets.randbits(62)}, {', '.join(values)}, UNIX_TIMESTAMP(NOW(3)))"
            )
        self._is_wanted = True

    def stop(self) -> None:
        with self._locked(30):
            stored = self._read()
            if stored.goal is None:
                raise error("UNKNOWN_ERROR", "No slots are being moved")
            self._report(stored, ends=True, state="stopped", problem="")
        self._is_wanted = True

    def _ask(self, *statements: str, effect: Effect = Effect.AUTOCOMMITS) -> list[Reply]:
        with self._shards.admin_connection(0) as server:
            return ask(server, *statements, effect=effect)

    def _read(self) -> _Stored:
        query = f"SELECT token, goal, progress, UNIX_TIMESTAMP(NOW(3)) - began FROM {_STATE} LOCK IN SHARE MODE"
        try:
            rows = self._ask(query, effect=Effect.READS)[0].rows
        except SqlError as problem:
            if problem.errno != NO_SUCH_TABLE:
                raise
            rows = ()
        for token, goal, saved, seconds in rows:
            progress = Progress(**json.loads(saved or b""))
            progress = replace(progress, seconds=round(float(seconds or 0), 3)) if goal else progress
            return _Stored(int(token or 0), Goal.load(goal or b""), progress)
        return _Stored()

    def _report(self, stored: _Stored, *, ends: bool = False, **changes: Any) -> None:
        progress = _literal(Progress(**asdict(stored.progress) | changes))
        goal = "NULL" if ends else "goal"
        self._ask(f"UPDATE {_STATE} SET progress = {progress}, goal = {goal} WHERE token = {stored.token} AND goal IS NOT NULL")

    # ── background work ──

    async def run(self) -> None:
        """Carry on any resharding, also one that another query node has left, until cancelled."""
        while True:
            if self._is_wanted or self._shards.cache.loaded.catalog.slots.moving:
                self._is_wanted = False
                self._working = self._shards.in_thread(self._work)
                await asyncio.shield(self._working)
            await asyncio.sleep(_POLL_INTERVAL_S / 4)

    async def close(self) -> None:
        self._closing.set()
        if self._working is not None:
            await asyncio.wait([self._working], timeout=10)
        self._turn.close()

    def _work(self) -> None:
        has_turn = False
        try:
            if self._read().goal is not None or self._shards.cache.loaded.catalog.slots.moving:
                with self._turn.locked(0):
                    has_turn = True
                    while not self._closing.is_set() and self._step():
                        pass
        except (BackendClosed, Conflict, FaunaError) as problem:
            self._is_wanted = True
            if has_turn and not self._closing.is_set():
                self._report_problem(problem)
            self._closing.wait(_POLL_INTERVAL_S)

    def _report_problem(self, problem: Exception) -> None:
        """Record why a step has failed. An unsupported row ends the resharding, because each attempt blocks all tables."""
        errno = problem.errno if isinstance(problem, SqlError) else 0
        state = _STATE_AFTER_ERROR.get(errno, "failed")
        is_waiting, ends = state == "waiting", state == "stopped"
        text = "transactions or DDL statements are still running" if is_waiting else str(problem)[:400]
        outcome = "has stopped" if ends else "is tried again"
        log.log(logging.INFO if is_waiting else logging.WARNING, "Resharding %s: %s", outcome, text)
        with suppress(FaunaError):
            self._report(self._read(), ends=ends, state=state, problem=text)

    def _step(self) -> bool:
        """Do the next piece of work; return False if there is none."""
        with self._locked(_POLL_INTERVAL_S) as changes:
            stored, catalog = self._read(), self._shards.cache.loaded.catalog
            goal, now = stored.goal, catalog.slots
            if stored.token != self._token or not now.moving:
                self._token, self._scanned, self._counts = stored.token, set(), {}
            left = goal.left(now) if goal is not None else {}
            if goal is None or not left and now.shards >= goal.target.shards:
                self._end(changes, stored, now)
                return False
            if not now.moving or now.shards < goal.target.shards:
                changes.install(replace(now.grown(max(now.shards, goal.target.shards)), moving=True), goal.target)
                return True
            (source, target), slots = next(iter(left.items()))
            rows = SlotRows(self._shards, catalog, lambda: error("SERVER_SHUTDOWN") if self._closing.is_set() else None)
            unread = [tag for tag in rows.layouts if (source, tag) not in self._scanned]
            rest_s = 0.0 if unread else self._move(changes, stored, rows, source, target, slots)
        self._closing.wait(rest_s)
        for tag in unread:
            self._report(stored, state="reading", problem="")
            self._scan(rows, source, tag, goal)
        return True

    def _scan(self, rows: SlotRows, source: int, tag: int, goal: Goal) -> None:
        """Scan a table without the DDL lock.  If DDL changes it meanwhile, the next step scans it again."""
        cache, table = self._shards.cache, rows.layouts[tag].table
        rows.scan(source, rows.layouts[tag], goal.target)
        cache.refresh()
        if (table.schema, table.name) not in cache.changing and cache.loaded.catalog.table_by_id(table.id) is table:
            self._scanned.add((source, tag))
            self._counts.pop(source, None)

    def _move(
        self, changes: SlotChanges, stored: _Stored, rows: SlotRows, source: int, target: int, slots: Sequence[int]
    ) -> float:
        """Move one batch, and return for how long it has closed the tables."""
        assert stored.goal is not None
        rows.file(source, stored.goal.target, is_frozen=False)
        if source not in self._counts:
            self._counts[source] = rows.counts(source)
        batch, began_s = goals.batch(slots, self._counts[source], self._batch_rows), time.monotonic()
        after = self._shards.cache.loaded.catalog.slots.moved(batch, target)
        moved = changes.install(after, stored.goal.target)
        paused_s = time.monotonic() - began_s
        wanted = self._batch_rows * min(_PAUSE_S / paused_s, 2.0)
        self._batch_rows = int(min(max(wanted, _FIRST_BATCH_ROWS), _BATCH_ROWS_MAX))
        done = stored.progress.slots_total - sum(map(len, stored.goal.left(after).values()))
        self._report(stored, state="moving", problem="", slots_moved=done, rows_moved=stored.progress.rows_moved + moved)
        return paused_s

    def _end(self, changes: SlotChanges, stored: _Stored, now: SlotMap) -> None:
        shards = min(stored.goal.target.shards, now.shards) if stored.goal is not None else now.shards
        if now.moving or shards < now.shards:
            last = SlotMap(shards, now.owners, now.version + 1)
            changes.install(last, last)
            for shard in range(shards):
                with self._shards.admin_connection(shard) as server:
                    ask(server, f"DELETE FROM {MOVING_ROWS}", effect=Effect.WRITES)
        self._report(stored, ends=True, state="done", problem="", slots_moved=stored.progress.slots_total)


def _literal(progress: Progress) -> str:
    return text_literal(json.dumps(asdict(progress)))
