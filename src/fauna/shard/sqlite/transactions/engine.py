"""The state that all shards of an instance share, and the life of a commit.

    logged    under `committing`, the commit gets its time and its blocks, and is appended to the log
    visible   the first thread that sees the log synced gives it the next position and releases its locks; then its client is
              answered
    applied   the files get it within `_APPLY_S`, or when a reader needs it

A background thread applies commits, restarts the log, and finishes what a client's thread could not wait for.
"""

from __future__ import annotations

import logging
import os
import threading
from collections import deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, count
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.slot_map import ONE_SHARD, SlotMap
from fauna.chain.packing import Packer
from fauna.clock import HybridClock
from fauna.directories.displacement import displaced
from fauna.errors import FaunaError, error
from fauna.shard.commit_gate import CommitGate
from fauna.shard.interrupt import Watch
from fauna.shard.shard import TransactionOptions
from fauna.shard.sqlite.disk_space import DiskSpace
from fauna.shard.sqlite.transactions.changes import Changes
from fauna.shard.sqlite.transactions.commit_log import CommitLog
from fauna.shard.sqlite.transactions.commits import Commit
from fauna.shard.sqlite.transactions.exclusive import Exclusive
from fauna.shard.sqlite.transactions.locks import Reference
from fauna.shard.sqlite.transactions.snapshots import RecentCommits, Snapshot
from fauna.shard.sqlite.transactions.states import State
from fauna.shard.sqlite.transactions.transaction import Transaction
from fauna.shard.sqlite.transactions.waits import Waits
from fauna.shard.sqlite.wal.group_commit import CommitDependency, GroupCommit
from fauna.shard.sqlite.writer import ALLOCATED_MAX, MOMENT_S, take, take_soon
from fauna.shard.stamp import Stamp
from fauna.sqltypes import Ticket
from fauna.ticket import OneShot

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_LOG: Final = logging.getLogger(__name__)
_APPLY_S: Final = 0.2  # each batch writes the pages that all commits touch, such as the ends of tables, once
_LOG_BYTES_MAX: Final = 16 << 20
# What applying a commit may add to a file and its WAL: a few pages for each of the first rows, and a multiple of the bytes.
_ROOM_PER_ROW: Final = 16 << 10
_SCATTERED_ROWS_MAX: Final = 256
_ROOM_PER_BYTE: Final = 4
_ROOM_SPARE: Final = 256 << 10

References = Callable[[str], tuple[Sequence[Reference], Sequence[Reference]]]
_PRESENCE_S: Final = 0.002  # between checks that the log is still in its place


class Engine:
    """The engine of one data directory.

    latch        guards the images. It is held for one statement of SQLite, or one batch of rows
    mutex        guards the locks, the waits and the lists of commits
    committing   orders the commits
    gate         is held while a file's own commit becomes visible
    open         the transactions that hold locks
    claims       the unique values that running statements are looking up on all shards, by table name and value
    wanted       the exclusive transactions that wait for the users of tables, with those tables
    position     that of the latest visible commit
    definitions  counts the commits that may outdate a plan; `moved_at` is its value after rows last moved between shards
    slots        returns the current slot map; references: a table's parents and children
    grown        called when a chain has grown
    """

    def __init__(
        self, directory: Path, clock: HybridClock, grown: Callable[[], None] = lambda: None,
        foundation: CommitDependency | None = None, *, threads: bool = True,
    ) -> None:  # fmt: skip
        """Open the log. `foundation` is synced before it. Without `threads`, only `maintain` does the background work."""
        self.directory = directory
        self.clock = clock
        self.hidden_periods: Callable[[str], list[tuple[int, int]]] = lambda table: []  # no query sees versions within them
        self.grown = grown
        self.threads = threads
        self.shards: list[Any] = []
        self.latch, self.mutex, self.committing = threading.RLock(), threading.RLock(), threading.Lock()
        self.gate = CommitGate()
        self.waits = Waits(self.mutex, timer=threads)
        self.open: dict[Transaction, None] = {}
        self.claims: dict[Hashable, Transaction] = {}
        self.wanted: dict[Exclusive, frozenset[str]] = {}
        self.snapshots: dict[Snapshot, Transaction | None] = {}
        self.recent = RecentCommits(self)
        self.position = self.definitions = self.moved_at = 0
        self.slots: Callable[[], SlotMap] = lambda: ONE_SHARD
        self.references: References = lambda table: ((), ())
        self.log = CommitLog(directory)
        self.space = DiskSpace(directory, self.log.descriptor, lambda: sum([shard.data_bytes for shard in self.shards]))
        self.group = GroupCommit(self.log.descriptor, self._settle, foundation, threads=threads)
        self._pending: deque[Commit] = deque()  # logged, but not visible
        self._deferred: deque[Callable[[], bool]] = deque()  # each returns False if it cannot be done yet
        self._packer = Packer()
        self._presence_due_s = 0.0
        self._names = map(f"fauna-{os.urandom(8).hex()}-{{}}".format, count(1))
        self._room = self._reserved = 0  # the disk's free bytes at the last look, and those promised to commits since
        self._has_work, self._is_urgent = threading.Event(), threading.Event()
        self._is_closed = False
        if self.log.size:
            self.group.must_sync()  # a killed process may have left commits that later ones will depend on
        self._runner = threading.Thread(target=self._run, name="fauna-applier", daemon=True) if threads else None
        if self._runner is not None:
            self._runner.start()

    # -- transactions

    def begin(self, terms: TransactionOptions) -> Transaction:
        return Transaction(self, terms)

    def begin_exclusive(self, terms: TransactionOptions) -> Exclusive:
        return Exclusive(self, terms, self.shards, needs_room=True)

    def open_snapshot(self, inline: bool = False, reader: Transaction | None = None) -> Snapshot:
        self.gate.take(inline)
        try:
            with self.mutex:
                snapshot = Snapshot(self, self.position, self.slots())
                self.snapshots[snapshot] = reader
        finally:
            self.gate.lock.release()
        return snapshot

    def take_latch(self, watch: Watch | None, inline: bool) -> None:
        if inline or not take_soon(self.latch):
            take(self.latch, watch, inline)

    def unapplied(self, shard: ShardParts) -> list[Changes]:
        """Return the changes that a shard's image has beyond its file, in an order in which they apply."""
        with self.mutex:
            lists = [commit.changes for commit in (*shard.file.backlog, *self._pending) if shard in commit.entries]
            return lists + [each.changes for each in self.open if each.has_written and not each.is_committing]

    @property
    def has_large_changes(self) -> bool:
        """Return whether a rebase would take long, or would wait for a file that applies a large commit."""
        return any(each.changes.is_large for each in list(self.open)) or any(shard.file.is_far_behind for shard in self.shards)

    def check_writable(self) -> None:
        self.group.check()
        if self._is_closed:
            raise error("UNKNOWN_ERROR", "the database is closed")

    # -- ending

    def roll_back(self, transaction: Transaction) -> None:
        """Undo and end a transaction: at once, or in the background if the latch is busy or this thread is in a statement."""
        if transaction.has_passed:
            self.sync_log()  # its error may tell of a commit that was not durable
        if not self._roll_back(transaction):
            self._defer(partial(self._roll_back, transaction))

    def _roll_back(self, transaction: Transaction) -> bool:
        if transaction.has_written and not self._is_closed:
            if not self.latch.acquire(timeout=MOMENT_S):
                return False
            try:
                if any(shard.image.depth for shard in self.shards):
                    return False
                transaction.undo(0)
            finally:
                self.latch.release()
        with self.mutex:
            transaction.release_locks()
        return True

    def commit(
        self, transaction: Transaction, gtrid: str = "", shards: tuple[int, ...] = (), *, shown: Callable[[], None] | None = None,
        failed: Callable[[], None] | None = None,
    ) -> Ticket:  # fmt: skip
        """Commit a transaction that has left its client. It is visible and durable when the ticket is done.

        `gtrid` and `shards` name it. An error before it is logged calls `failed`, which by default rolls it back."""
        try:
            commit = Commit(transaction, Stamp(0, transaction.terms.user, gtrid, shards), shown)
            for number in shards:
                commit.entry(self.shards[number])
            ticket = self._log(commit)
        except BaseException:
            failed() if failed is not None else self.roll_back(transaction)
            raise
        if ticket is None:
            failed = failed or partial(self.roll_back, transaction)
            ticket = OneShot()
            ticket.commit = "waiting"
            self._defer(partial(self._log_later, commit, ticket, failed))
        elif transaction.changes.is_large:  # so that a client cannot outrun the files
            ticket.wait()
            for shard in commit.entries:
                shard.is_image_old = True
                with suppress(FaunaError):
                    shard.file.catch_up(commit.position)
            self._has_work.set()
        return ticket

    def _log_later(self, commit: Commit, answer: OneShot, failed: Callable[[], None]) -> bool:
        try:
            ticket = self._log(commit)
            if ticket is None:
                return False
            answer.commit = ticket.commit
            ticket.wait()
        except FaunaError as problem:
            if not commit.synced:
                failed()
            answer.complete(problem)
        answer.complete()
        return True

    def _log(self, commit: Commit) -> OneShot | None:
        """Append a commit to the log, or return None if it must wait for an exclusive transaction or a long append."""
        if not self.committing.acquire(timeout=MOMENT_S):
            return None
        try:
            transaction, entries = commit.transaction, commit.entries
            for shard in entries:
                if shard.exclusive is not None:
                    return None
                shard.before_commit()
            if self.group.syncs.problem or self._is_closed:
                self.check_writable()
            if (now_s := monotonic()) > self._presence_due_s:
                self._must_be_present(now_s)
            self._reserve(commit)
            for (shard, table_id), next_value in transaction.counters.items():
                entries[shard].count(table_id, next_value)
            name = self._seal(commit)
            frames: Iterable[tuple[int, int, bytes]] = ()
            for entry in entries.values():
                frames = chain(frames, entry.frames(self._packer)) if frames else entry.frames(self._packer)
            if is_logged := self.log.append(frames, len(self._pending)):
                for entry in entries.values():
                    entry.logged(commit.stamp.time_us)
            commit.number = self.log.number
            with self.mutex:
                ticket = self.group.ticket(is_new=is_logged)
                commit.synced, ticket.commit, transaction.state = ticket.number, name, State.COMMITTING
                self._pending.append(commit)
        finally:
            self.committing.release()
        if not is_logged:
            self._settle()
        if not self._has_work.is_set():
            self._has_work.set()
        return ticket

    def _seal(self, commit: Commit) -> str:
        """Complete the stamp, make the blocks, and return the commit's name, which is "" if there is no block.

        A named commit has a block on each of its shards, even without changes: any of them gives its time."""
        stamp = commit.stamp
        sealed = [
            entry for shard, entry in commit.entries.items()
            if entry.sealed.few or entry.sealed.prefix is not None or shard.number in stamp.shards and shard.settings.chain
        ]  # fmt: skip
        if not sealed:
            return ""
        if len(sealed) > 1 or stamp.gtrid:
            shards = tuple(sorted([entry.shard.number for entry in sealed]))
            stamp = commit.stamp = Stamp(0, stamp.user, stamp.gtrid or next(self._names), shards)
        stamp.time_us = self.clock.commit_us()
        for entry in sealed:
            entry.seal(stamp, self._packer)
        return stamp.gtrid or f"{entry.shard.number}:{entry.rows[-1][1]}"

    def _must_be_present(self, now_s: float) -> None:
        """Refuse commits once the directory is gone: its open files would take them, but nobody would find them."""
        if self.log.is_displaced:
            raise displaced(self.directory)
        self._presence_due_s = now_s + _PRESENCE_S

    def _reserve(self, commit: Commit) -> None:
        """Take the room to apply a commit, or raise error 1021, so that it is the commit that fails on a full disk."""
        changes = commit.changes
        needed = min(changes.spilled + len(changes.tail) + 2, _SCATTERED_ROWS_MAX) * _ROOM_PER_ROW + changes.size * _ROOM_PER_BYTE
        if not self._takes_room(commit, needed):
            self.sync_log()
            for shard in self.shards:
                shard.file.catch_up()
            self._room = 0
            if not self._takes_room(commit, needed):
                raise _no_room(needed)

    def _takes_room(self, commit: Commit, needed: int) -> bool:
        if self._reserved + needed + _ROOM_SPARE > self._room:
            if not self._pending and not any(shard.file.backlog for shard in self.shards):
                self._reserved = 0
            self._room = self.space.room()
            if self._reserved + needed + _ROOM_SPARE > self._room:
                return False
        self._reserved += needed
        for shard, entry in commit.entries.items():
            file = shard.file
            due = min(file.promised + needed - file.kept, ALLOCATED_MAX)
            if due > file.room.spare and not file.reserve(due):
                return False
            entry.promised = file.promised = file.promised + needed
        return True

    def must_have_room(self) -> None:
        """Raise error 1021 if the disk is full, even though a WAL may have room left."""
        if self.space.room(is_ddl=True) < _ROOM_SPARE:
            raise _no_room(0)

    def _settle(self) -> None:
        """Make the durable commits visible. It is called before any ticket of a commit is reported as done."""
        pending, syncs = self._pending, self.group.syncs
        if pending:
            with self.mutex:
                while pending and pending[0].synced <= syncs.synced:
                    self._show(pending[0])
                    pending.popleft()
                while pending and syncs.problem:  # their fate is known after the next start
                    lost = pending.popleft()
                    for shard in lost.entries:
                        shard.image.is_open = False
                    lost.transaction.release_locks()
            self.grown()
        for shard in self.shards:
            if shard.has_offloaded and shard.file.backlog:
                shard.show_to_offloaded()

    def _show(self, commit: Commit) -> None:
        commit.position = position = self.position + 1
        for shard in commit.entries:
            shard.file.backlog.append(commit)
            if commit.changes.is_large:
                shard.file.last_large = position
        transaction, is_remembered = commit.transaction, bool(self.snapshots)
        for table in commit.tables:
            table.last_commit = position
            mine = transaction.footprints[table]
            table.changed += len(mine.changes) or len(commit.changes)
            if is_remembered:
                table.recent.append((position, frozenset((table.name,)) if mine.is_whole else mine))
        if is_remembered:
            self.recent.add(commit.changes, commit.tables, position)
        self.position = position
        if commit.shown is not None:
            commit.shown()
        transaction.release_locks()

    def rows_have_moved(self, source: int, target: int, mover: Transaction) -> None:
        """Outdate the running statements' plans, and let the locked searches follow the rows. Requires the mutex."""
        self.moved_at = self.definitions = self.definitions + 1
        for table in list(self.shards[source].tables.values()):
            there = self.shards[target].tables.get(table.name)
            if there is None or not hasattr(there, "shape"):
                continue
            for user, mine in table.users.items():
                if user is not mover and not user.is_committing:
                    for locked in {each for by_key in mine.searches.values() for ranges in by_key.values() for each in ranges}:
                        user.footprint(there).keep(locked, [])

    def sync_log(self) -> None:
        """Wait until the logged commits are visible, or their sync has failed."""
        if self._pending:
            self.group.sync()

    def await_commits(self) -> None:
        """Wait until every commit that already has its time is visible."""
        with self.committing:
            pass
        self.sync_log()

    @property
    def is_settled(self) -> bool:
        return not self.committing.locked() and not self._pending

    # -- the background

    def _defer(self, work: Callable[[], bool]) -> None:
        self._deferred.append(work)
        self.wake()

    def wake(self) -> None:
        if self._deferred:
            self._has_work.set()
            self._is_urgent.set()

    def finish_deferred(self) -> None:
        for _ in range(len(self._deferred)):
            with suppress(IndexError):  # another thread has taken it
                if not (work := self._deferred.popleft())():
                    self._deferred.append(work)

    def _run(self) -> None:
        while not self._is_closed:
            self._has_work.wait()
            self._is_urgent.wait(_APPLY_S)
            self._is_urgent.clear()
            self._has_work.clear()
            try:
                self.maintain()
            except Exception:  # noqa: BLE001 (the next round tries again)
                _LOG.exception("cannot apply commits to the shards' files")
            if self._deferred or self._pending or any(shard.file.backlog or shard.is_image_old for shard in self.shards):
                self._has_work.set()

    def maintain(self) -> None:
        """Do one round of the background work."""
        self.finish_deferred()
        self.sync_log()
        for shard in list(self.shards):
            shard.maintain()
        self.space.check()
        self._room = 0  # the next commit looks again
        with suppress(FaunaError):  # on a full disk they stay in memory
            self.recent.archive()
        if self.log.size > _LOG_BYTES_MAX:
            self.restart_log()

    def _knows_log(self) -> bool:
        """Return whether all shards that the log had at the start are open."""
        return not self.log.is_refused and self.log.shards <= {shard.number for shard in self.shards}

    def restart_log(self, *, keeps_space: bool = True) -> None:
        """Empty the log, if the files can take all its commits now."""
        if not self._knows_log():
            return
        for shard in self.shards:
            shard.file.sync()  # most of it, while commits go on
        with self.committing:
            self.sync_log()
            with suppress(FaunaError):  # the shard has logged it
                if all(shard.file.catch_up_if_free() for shard in self.shards):
                    for shard in self.shards:
                        shard.file.sync()
                    self.group.check()
                    self.log.start_again(keeps_space=keeps_space)

    def close(self) -> None:
        """Close the shards. Open transactions are lost; the log is removed once the files have all its commits."""
        if self._is_closed:
            return
        for shard in self.shards:
            shard.rewriting.close()
        self.finish_deferred()
        with self.committing:
            self._is_closed = True
        self._has_work.set()
        self._is_urgent.set()
        if self._runner is not None:
            self._runner.join()
        self.finish_deferred()
        self.waits.close()
        self.group.close()
        is_complete: Any = self._knows_log()
        for shard in list(self.shards):
            is_complete &= shard.close_file()
        self.log.close(is_needed=not is_complete or self.group.failed)


def _no_room(needed: int) -> FaunaError:
    return error("DISK_FULL", f"the commit needs about {(needed + _ROOM_SPARE) >> 10:,} KiB of free space")
