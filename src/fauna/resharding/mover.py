"""The resharding thread, which moves slots towards the goal in small batches.

    1  lock the catalog against DDL, and the slots on the source shard; if a transaction has written there, restart the batch
    2  find and lock the rows in these slots
    3  insert the rows on the target, delete them on the source and write the new slot map, in one transaction
    4  its commit makes the new map and the rows visible in one step
    5  sleep for as long as that took, so that clients get at least half of the time; size the next batch by BATCH_S

Only writers to these slots wait for a batch, for some tens of milliseconds.
"""

from __future__ import annotations

import json
import logging
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, NamedTuple, Protocol

from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Table
from fauna.catalog.slot_map import SLOTS, SlotMap
from fauna.catalog.sqlite.store import save_statements
from fauna.errors import FaunaError, SqlError, error
from fauna.execute.engine import COMPILER, Transaction
from fauna.execute.unique_keys import lock_key
from fauna.ir.row_statements import ReadRows
from fauna.plan.placement import CrossShardKey, RowsMove
from fauna.resharding import goal as goals
from fauna.resharding.candidates import Candidates
from fauna.resharding.goal import Goal
from fauna.resharding.new_shards import add_shards, may_have_shards
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import READ_COMMITTED, TransactionOptions
from fauna.sql.distribute.place import rows_move, spread_keys, spread_tables
from fauna.sqltypes import MustWait, Row
from fauna.txn.storage import Storage

_LOG = logging.getLogger(__name__)
NAME: Final = "resharding"
BATCH_S: Final = 0.05
"""The target duration of a batch, which is how long writers to its slots wait."""
_BATCH_ROWS: Final = 100  # the size of the first batch
_BATCH_ROWS_MIN: Final = 16  # a commit alone may take longer than BATCH_S, and smaller batches do not shorten that
_BATCH_ROWS_MAX: Final = 2_000
LOCK_WAIT_S: Final = 0.2
_RETRY_S: Final = 0.05
_REDEFINED_REST_S: Final = 0.005
_FAILED_RETRY_S: Final = 2.0
_LOCK_ERRORS: Final = frozenset({1205, 1213})
_REST_MAX_S: Final = 1.0


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a resharding.

    state    'none' so far, 'adding' shards, 'reading' the rows to move, 'moving', 'waiting' for other transactions, 'failed'
             (and to be retried), 'stopped' or 'done'
    what     a description of the goal
    slots_total, slots_moved, rows_moved   counts since the resharding began or the server started
    seconds  the time elapsed since then, or the total duration
    problem  the reason for waiting or failing
    """

    state: str = "none"
    what: str = ""
    slots_total: int = 0
    slots_moved: int = 0
    rows_moved: int = 0
    seconds: float = 0.0
    problem: str = ""


class Resharding(Protocol):
    """The operations of a mover, on embedded shards or on a cluster; see `Mover`."""

    def progress(self) -> Progress: ...
    def start(self, make: Callable[[SlotMap], Goal]) -> None: ...
    def stop(self) -> None: ...


class _Move(NamedTuple):
    """The slots that one batch moves, and their source and target shards."""

    source: int
    target: int
    slots: frozenset[int]


class _Busy(Exception):
    """A lock conflict that rolled the batch back."""


class _Redefined(Exception):
    """A DDL statement since the batch was chosen, which rolled the batch back."""


class Mover:
    """The resharding controller of an instance with any number of shards."""

    def __init__(self, storage: Storage) -> None:
        self._storage: Final = storage
        self._lock = threading.Lock()  # serializes starting and stopping
        self._stopping = threading.Event()
        self._runner: threading.Thread | None = None
        self._state = Progress()
        self._started = 0.0
        self._finished = threading.Event()

    # ── public interface ──

    def progress(self) -> Progress:
        """Return the current progress."""
        state = self._state
        if self._runner is None:
            return state
        return replace(state, seconds=time.monotonic() - self._started)

    def start(self, make: Callable[[SlotMap], Goal]) -> None:
        """Start resharding to the goal that `make` returns for the current map. Raise error 1105 if one is in progress."""
        with self._lock:
            saved = self._storage.coordinator().read(NAME)
            if self._runner is not None or saved is not None and Goal.load(saved.value) is not None:
                state = self._state
                how_far = f"{state.what}, {state.slots_moved} of {state.slots_total}"
                raise error("UNKNOWN_ERROR", f"Slots are already being moved ({how_far}): wait, or CALL fauna.shards_stop()")
            goal = make(self._storage.catalog.slots)
            may_have_shards(self._storage.catalog, goal.target.shards)
            if self._storage.coordinator().compare_and_set(NAME, saved, goal.dump()) is None:
                raise error("UNKNOWN_ERROR", "Slots are already being moved by another session")
            self._run_in_thread(goal)

    def resume(self) -> None:
        """Resume, at startup, a resharding that an earlier process did not finish."""
        with self._lock:
            saved = self._storage.coordinator().read(NAME)
            goal = Goal.load(saved.value) if saved is not None else None
            if goal is not None and self._runner is None:
                self._run_in_thread(goal)

    def stop(self) -> None:
        """Abandon the goal after the current batch. Slots stay where they are at that point."""
        with self._lock:
            self._end_thread()
            saved = self._storage.coordinator().read(NAME)
            if saved is None or Goal.load(saved.value) is None:
                raise error("UNKNOWN_ERROR", "No slots are being moved")
            self._storage.coordinator().compare_and_set(NAME, saved, b"")
            self._state = replace(self._state, state="stopped", problem="")

    def wait(self, timeout_s: float | None = None) -> bool:
        """Wait until resharding has finished or been stopped; return False on timeout."""
        return self._runner is None or self._finished.wait(timeout_s)

    def close(self) -> None:
        """Stop after the current batch. The next start resumes the goal."""
        with self._lock:
            self._end_thread()

    def _end_thread(self) -> None:
        runner = self._runner
        if runner is not None:
            self._stopping.set()
            runner.join()
            self._runner = None

    def _run_in_thread(self, goal: Goal) -> None:
        self._stopping.clear()
        self._finished.clear()
        self._started = time.monotonic()
        self._state = Progress("adding", goal.what, sum(map(len, goal.left(self._storage.catalog.slots).values())))
        self._runner = threading.Thread(target=self._run, args=(goal,), name="fauna-resharding", daemon=True)
        self._runner.start()

    # ── the thread ──

    def _run(self, goal: Goal) -> None:
        try:
            while not self._stopping.is_set():
                try:
                    if self._reach(goal):
                        self._done()
                        return
                except Exception as problem:  # noqa: BLE001 (it is tried again, and shown)
                    _LOG.exception("resharding failed and will be retried")
                    self._state = replace(self._state, state="failed", problem=str(problem)[:255])
                    self._stopping.wait(_FAILED_RETRY_S)
        finally:
            self._state = replace(self._state, seconds=time.monotonic() - self._started)
            self._finished.set()

    def _done(self) -> None:
        saved = self._storage.coordinator().read(NAME)
        self._storage.coordinator().compare_and_set(NAME, saved, b"")
        self._state = replace(self._state, state="done", seconds=time.monotonic() - self._started, problem="")
        self._runner = None

    def _reach(self, goal: Goal) -> bool:
        """Work towards the goal; return False if stopped before reaching it."""
        storage = self._storage
        if goal.target.shards > len(storage.shards):
            self._add_shards(goal.target.shards)
        for (source, target), slots in goal.left(storage.catalog.slots).items():
            leaving = [False] * SLOTS
            for slot in slots:
                leaving[slot] = True
            candidates = Candidates(storage.shards[source], leaving, self._stopping.wait)
            try:
                self._move_all(source, target, slots, candidates)
            finally:
                candidates.close()
            if self._stopping.is_set():
                return False
        return not goal.left(storage.catalog.slots)

    def _add_shards(self, shards: int) -> None:
        while True:
            try:
                add_shards(self._storage, shards, LOCK_WAIT_S)
                return
            except SqlError as problem:
                if problem.errno not in _LOCK_ERRORS or self._stopping.is_set():
                    raise
                self._state = replace(
                    self._state, state="waiting", problem="for open transactions that have written to BROADCAST tables"
                )
                self._stopping.wait(_RETRY_S)
            except NoSuchObject:
                if self._stopping.is_set():
                    raise
                self._stopping.wait(_REDEFINED_REST_S)

    def _move_all(self, source: int, target: int, slots: Sequence[int], candidates: Candidates) -> None:
        left = list(slots)
        busy, rows_max = 0, _BATCH_ROWS
        while left and not self._stopping.is_set():
            if not candidates.knows(self._storage.catalog):
                self._state = replace(self._state, state="reading")
                candidates.read(self._storage.catalog)
                continue
            candidates.catch_up()
            # After a conflict one slot is tried alone, so that it does not hold up the rest.
            chosen = left[:1] if busy else goals.batch(left, candidates.rows_on, rows_max)
            try:
                rows, took_s = self._batch(source, target, chosen, candidates)
            except _Redefined:
                self._stopping.wait(_REDEFINED_REST_S)
                continue
            except _Busy:
                busy += 1
                left = left[1:] + left[:1]
                if busy > len(left):
                    self._state = replace(
                        self._state, state="waiting", problem="for open transactions that have written to the rows being moved"
                    )
                self._stopping.wait(min(_RETRY_S * busy, _REST_MAX_S))
                continue
            busy = 0
            moved = set(chosen)
            left = [slot for slot in left if slot not in moved]
            candidates.forget(chosen)
            state = self._state
            self._state = replace(
                state, state="moving", slots_moved=state.slots_moved + len(chosen), rows_moved=state.rows_moved + rows, problem=""
            )
            if rows:
                rows_max = min(max(_BATCH_ROWS_MIN, int(rows * min(BATCH_S / took_s, 2.0))), _BATCH_ROWS_MAX)
            self._stopping.wait(min(took_s, _REST_MAX_S))

    # ── one batch ──

    def _batch(self, source: int, target: int, slots: Sequence[int], candidates: Candidates) -> tuple[int, float]:
        """Move these slots, and return their row count and the seconds for which writers were blocked.

        Raise _Busy or _Redefined if the batch was rolled back.
        """
        self._stopping.wait(max(self._storage.moves_rest_until_s - time.monotonic(), 0.0))
        transaction = self._storage.engine.begin(TransactionOptions(READ_COMMITTED, lock_wait_timeout_s=LOCK_WAIT_S))
        try:
            while True:
                begun = time.monotonic()
                try:
                    rows = self._move(transaction, _Move(source, target, frozenset(slots)), candidates)
                    return rows, time.monotonic() - begun
                except MustWait as waiting:
                    if transaction.wait is None or transaction.wait.blocked.table is not None or self._stopping.is_set():
                        raise
                    # DDL has the shards. The batch keeps its lock on the catalog, or a series of DDL would never let it finish.
                    transaction.undo(0)
                    transaction.pause(True)
                    waiting.ticket.wait()
        except MustWait as waiting:
            with suppress(FaunaError):  # a timeout or a deadlock
                waiting.ticket.wait()
            raise _Busy from None
        except SqlError as problem:
            if problem.errno in _LOCK_ERRORS:
                raise _Busy from None
            raise
        except NoSuchObject:  # a shard may show DDL that is not in the catalog yet
            raise _Redefined from None
        finally:
            transaction.rollback()

    def _move(self, transaction: Transaction, moving: _Move, candidates: Candidates) -> int:
        storage, first = self._storage, transaction.writer(SINGLE_SHARD)
        first.lock_tables(("catalog_meta",))
        catalog = storage.catalog
        for table in spread_tables(catalog):
            move = rows_move(COMPILER, table)
            is_moving = partial(_is_in, moving.slots, move)
            transaction.writer(moving.source).lock_where(move.table, ("_rowid_", *move.key_columns), is_moving)
        candidates.catch_up()
        if not candidates.read_small(catalog):
            raise _Redefined
        moved = 0
        for table, move, rowids in candidates.rows_of(catalog, moving.slots):
            moved += _move_rows(transaction, moving, spread_keys(COMPILER, catalog, table), table, move, rowids)
        after = catalog.with_slots(catalog.slots.moved(moving.slots, moving.target))
        for sql, params in save_statements(catalog, after):
            first.write(sql, params)

        def show() -> None:
            storage.change_catalog(lambda latest: latest.with_slots(after.slots))
            storage.engine.rows_have_moved(moving.source, moving.target, transaction)

        transaction.leave()
        storage.engine.commit(transaction, shown=show).wait()
        return moved


def _is_in(slots: frozenset[int], move: RowsMove, key: Row) -> bool:
    return move.slot_of(key) in slots


def _move_rows(
    transaction: Transaction,
    moving: _Move,
    keys: Sequence[CrossShardKey],
    table: Table,
    move: RowsMove,
    rowids: Sequence[int],
) -> int:
    here, there = transaction.writer(moving.source), transaction.writer(moving.target)
    asked = json.dumps(rowids)
    rows = [row for row in here.lookup(move.rows_of, (asked,)) if move.slot_of(row) in moving.slots]
    if not rows:
        return 0
    asked = json.dumps([row[0] for row in rows])
    here.claim(move.table, [row[0] for row in rows])
    for key in keys:
        # A lookup of the key on that shard then finds either the lock or the row.
        columns = tuple([table.by_name[name].physical for name in key.columns])
        selected = here.lookup(COMPILER.row_statement(ReadRows(table, columns)), (asked,))
        values = [each for each in selected if None not in each]
        there.claim(move.table, [lock_key(key, each) for each in values])
    there.write_many(move.insert, [row[move.width :] for row in rows])
    here.write(move.delete, (asked,))
    return len(rows)
