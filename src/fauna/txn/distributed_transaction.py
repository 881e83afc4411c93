"""A distributed transaction: a branch on each shard that it touches, with one snapshot and one outcome.

    begin       does nothing; a branch begins when its shard is first read or written
    read        at REPEATABLE READ and above, the first read opens a snapshot of all shards at one moment
    COMMIT      with one shard written, its branch commits directly, at the cost of a single-shard transaction; with more, the
                `Committer` takes over and answers once all show it
    XA PREPARE  the branches that have written or locked go to the `Committer`, to be prepared and wait for the client

Read-only branches are released at commit. At SERIALIZABLE their reads are validated first, and their shards stay locked until
the end.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import Final

from fauna.catalog.slot_map import ONE_SHARD, SlotMap
from fauna.clock import HybridClock
from fauna.errors import FaunaError, error
from fauna.shard.deadlocks import Owner
from fauna.shard.shard import Branch, Isolation, MatchCheck, Shard, Snapshot, Statements, TransactionOptions
from fauna.shard.write_lock import COMMIT_WAIT_S
from fauna.sqltypes import MustWait, Ticket
from fauna.ticket import done_ticket
from fauna.txn.commit_gate import CommitGate
from fauna.txn.committer import Committer, Shown


@dataclass(frozen=True, slots=True)
class SharedParts:
    """The state shared by all distributed transactions of a database.

    shards  returns the current shards
    slots   returns the current slot map, which changes only under the gate
    clock   the shards' clock
    """

    shards: Callable[[], Sequence[Shard]]
    gate: CommitGate
    committer: Committer
    clock: HybridClock
    slots: Callable[[], SlotMap] = lambda: ONE_SHARD


class _RunningStatement:
    """The shards on which a statement has begun, and the savepoints that its triggers and functions have set there."""

    __slots__ = ("savepoints", "shards")

    def __init__(self) -> None:
        self.shards: list[int] = []
        self.savepoints: list[str] = []


class DistributedTransaction:
    """A transaction across shards, for one thread at a time. Implements `shard.Transaction`, and `shard.Siblings`."""

    spans_shards = True

    def __init__(self, parts: SharedParts, terms: TransactionOptions) -> None:
        self._parts: Final = parts
        self._shards: Final = parts.shards
        self._gate: Final = parts.gate
        self.slots: SlotMap | None = None  # as of the snapshot
        # Any branch may have to be prepared. None is `alone`: even a single statement may wait for a row on one shard while
        # others wait for its locks on another, and must then give way.
        self._terms: Final = terms._replace(two_phase=True, alone=False)
        self._is_alone: Final = terms.alone
        self._isolation: Final = terms.isolation
        self.reads_latest: Final = terms.isolation <= Isolation.READ_COMMITTED
        self._lock_wait_timeout_s = terms.lock_wait_timeout_s
        self._branches: dict[int, Branch] = {}
        self._savepoints: list[str] = []
        self._running: list[_RunningStatement] = []
        self._has_snapshot = False
        self.published: Callable[[], None] | None = None  # set if it has DDL for all shards; see `shard.atomic_ddl`
        self._shown: Shown | None = None
        self._restarts = False
        self._ended = False

    # ── branches ──

    def reader(self, shard: int) -> Statements:
        """Return a shard's statements for reading. At REPEATABLE READ and above, open the snapshot of all shards first."""
        if self._isolation >= Isolation.REPEATABLE_READ and not self._has_snapshot:
            self.open_snapshot()
        return self._branch(shard).statements

    def writer(self, shard: int) -> Statements:
        """Return a shard's statements for writing. The branch takes the write lock at its first write, or on `lock`."""
        branch = self._branch(shard)
        for statement in self._running:
            if shard not in statement.shards:
                branch.begin_statement()
                statement.shards.append(shard)
                for name in statement.savepoints:
                    branch.savepoint(name)
        return branch.statements

    def _branch(self, shard: int) -> Branch:
        branch = self._branches.get(shard)
        if branch is None:
            branch = self._branches[shard] = self._shards()[shard].begin(self._terms, self)
            branch.lock_wait_timeout_s = self._lock_wait_timeout_s
            for name in self._savepoints:
                branch.savepoint(name)
        return branch

    def open_snapshot(self) -> None:
        """Open the snapshots of all shards at one moment."""
        if self._has_snapshot:
            return
        branches = [self._branch(shard) for shard in range(len(self._shards()))]
        with self._gate.snapshot(inline=False):
            for branch in branches:
                branch.open_snapshot()
            self.slots = self._parts.slots()
        self._has_snapshot = True

    def keep_snapshot(self) -> None:
        for branch in self._branches.values():
            branch.keep_snapshot()

    def moved(self, tables: Collection[str] = ()) -> bool:
        branches = self._branches.values()
        # Hold the gate: otherwise the snapshot could advance to a half-visible commit without checking it for conflicts.
        with self._gate.snapshot(inline=False):
            if self._is_left_behind:
                return False  # the rows that it read may have moved to a shard where their changes go unchecked
            if not all(branch.snapshot.may_move(tables) for branch in branches):
                return False
            for branch in branches:
                branch.snapshot.move()
        return True

    @property
    def _is_left_behind(self) -> bool:
        """Return whether rows have moved to other shards since the snapshot."""
        return self.slots is not None and self.slots is not self._parts.slots()

    def release_if_alone(self) -> bool:
        if not self._is_alone or self.has_written or self.holds_lock:
            return False
        for branch in self._branches.values():
            branch.release_rows()
        return True

    def snapshots_find(self, match: MatchCheck) -> bool:
        return any(branch.snapshot.finds(match) for branch in self._branches.values())

    def give_places_up(self, branch: Branch) -> None:
        for other in self._branches.values():
            if other is not branch:
                other.waiting.give_place_up()

    def release_for_wait(self, branch: Branch) -> None:
        self.give_places_up(branch)
        for shard, other in self._branches.items():
            if other is branch:
                continue
            for statement in reversed(self._running):
                if shard in statement.shards:
                    if statement.savepoints:
                        other.release(statement.savepoints[0])
                    other.end_statement(keep=False)
                    statement.shards.remove(shard)
            other.snapshot.forget_conditions()
            other.pause()
        if self._restarts:  # before `branch` waits: a write lock held during the wait could close a false deadlock cycle
            self._undo_branches(branch)

    @property
    def is_open(self) -> bool:
        """Return whether the transaction is open. If one branch has ended by itself (a deadlock), roll back the others."""
        if self._ended:
            return False
        if all(branch.is_open for branch in self._branches.values()):
            return True
        self.rollback()
        return False

    @property
    def snapshots(self) -> Sequence[Snapshot]:
        return [branch.snapshot for branch in self._branches.values()]

    @property
    def holds_lock(self) -> bool:
        return any(branch.holds_lock for branch in self._branches.values())

    @property
    def has_written(self) -> bool:
        return any(branch.has_written for branch in self._branches.values())

    @property
    def lock_owner(self) -> Owner:
        return self

    @property
    def changes_count(self) -> int:
        return sum([branch.changes_count for branch in list(self._branches.values())])

    @property
    def written(self) -> Sequence[int]:
        return [shard for shard, branch in self._branches.items() if branch.has_written]

    @property
    def is_large(self) -> bool:
        return any(branch.is_large for branch in self._branches.values())

    @property
    def lock_wait_timeout_s(self) -> float:
        return self._lock_wait_timeout_s

    @lock_wait_timeout_s.setter
    def lock_wait_timeout_s(self, seconds: float) -> None:
        self._lock_wait_timeout_s = seconds
        for branch in self._branches.values():
            branch.lock_wait_timeout_s = seconds

    def lock(self) -> None:
        """Take every shard's write lock in shard order. After MustWait, the earlier locks are still held."""
        for shard in range(len(self._shards())):
            self._branch(shard).lock()

    def reclaim_write_lock(self) -> bool:
        return True  # a large branch keeps its lock

    def pause(self) -> None:
        if any(branch.waiting.for_lock for branch in self._branches.values()):
            return  # the statement is waiting for one more lock, and would never get all of them if it released the others
        if self._isolation is Isolation.REPEATABLE_READ and not self._has_snapshot and self._has_conditions:
            self.open_snapshot()
            for branch in self._branches.values():
                branch.snapshot.make_provisional()
        for branch in self._branches.values():
            branch.pause()

    def stop_waiting(self) -> None:
        for branch in self._branches.values():
            branch.stop_waiting()

    @property
    def _has_conditions(self) -> bool:
        return any(branch.snapshot.conditions for branch in self._branches.values())

    @contextmanager
    def restarting(self) -> Iterator[None]:
        self._restarts = True
        try:
            yield
        except MustWait:
            self._undo_branches(None)
            raise
        finally:
            self._restarts = False

    def _undo_branches(self, kept: Branch | None) -> None:
        """Roll back the branches that do not wait, except `kept`."""
        self.published = None
        for shard, branch in list(self._branches.items()):
            if branch is not kept and branch.waiting.ticket is None:
                del self._branches[shard]
                branch.rollback()

    def show(self, shown: Shown) -> None:
        """Register a callback to run just before the cross-shard commit becomes visible; the shards stay locked until then.

        The function that it returns is called if the commit cannot be made visible.
        """
        self._shown = shown

    # ── savepoints ──

    def _savepoint_scope(self) -> tuple[list[str], list[Branch]]:
        """Return the innermost scope's savepoints and the branches that have them.

        A savepoint of a trigger or a function must follow the start of its statement on every shard."""
        if not self._running:
            return self._savepoints, list(self._branches.values())
        statement = self._running[-1]
        return statement.savepoints, [self._branches[shard] for shard in statement.shards]

    def savepoint(self, name: str) -> None:
        names, branches = self._savepoint_scope()
        for branch in branches:
            branch.savepoint(name)
        if name in names:
            names.remove(name)
        names.append(name)

    def rollback_to(self, name: str) -> None:
        names, branches = self._savepoint_scope()
        for branch in branches:
            branch.rollback_to(name)
        del names[names.index(name) + 1 :]

    def release(self, name: str) -> None:
        names, branches = self._savepoint_scope()
        for branch in branches:
            branch.release(name)
        del names[names.index(name) :]

    def begin_statement(self) -> None:
        self._running.append(_RunningStatement())

    def end_statement(self, *, keep: bool) -> None:
        for shard in self._running.pop().shards if self._running else ():
            self._branches[shard].end_statement(keep=keep)

    @contextmanager
    def nested_statements(self) -> Iterator[None]:
        with ExitStack() as stack:
            for branch in self._branches.values():
                stack.enter_context(branch.nested_statements())
            yield

    # ── commit and rollback ──

    def commit(self) -> Ticket:
        """Commit on all shards or on none. The ticket completes when the commit is visible and durable, or fails with the
        reason for the rollback.
        """
        if not self.is_open:
            raise error("UNKNOWN_ERROR", "the transaction has ended")
        if self.published is not None:
            return self._commit_ddl(self.published)
        written = {shard: branch for shard, branch in sorted(self._branches.items()) if branch.has_written}
        serializable = self._isolation is Isolation.SERIALIZABLE
        # If one branch keeps its write lock until the end, all do, so that none waits for a lock while holding one that others
        # need.
        keep = len(written) > 1 and (
            serializable or self._shown is not None or any(branch.keeps_lock for branch in written.values())
        )
        for shard, branch in sorted(self._branches.items()):
            branch.lock_wait_timeout_s = COMMIT_WAIT_S
            if shard in written:
                if keep or len(written) == 1:
                    branch.lock()
                if keep:
                    branch.keep_lock()
            elif written and serializable:
                branch.lock()
        if serializable and written and self._is_left_behind:
            self.rollback()
            raise error("LOCK_DEADLOCK")
        self._ended = True
        branches, self._branches = self._branches, {}
        # Read-only branches may hold locks: a parent row must stay until its child row is committed.
        held = [branch for shard, branch in branches.items() if shard not in written]
        if not written:
            for branch in held:
                branch.rollback()
            return done_ticket()
        if len(written) > 1:
            if not keep:
                # Their rows stay locked. If they kept the write locks too, transactions that want those would deadlock with
                # this one (1213).
                for branch in held:
                    branch.pause()
            return self._parts.committer.commit(written, held, self._shown)
        branch = next(iter(written.values()))
        try:
            branch.write_ahead()
            with self._gate.commit():
                if self._shown is None:
                    return branch.commit()
                take_back = self._shown()
                try:
                    ticket = branch.commit()
                    ticket.wait()  # nothing may depend on it before it is durable
                except FaunaError:
                    take_back()
                    raise
                return done_ticket(ticket)
        finally:
            for branch in held:
                branch.rollback()

    def hold(self) -> dict[int, Branch]:
        """Hand over, for XA PREPARE, the branches that must outlive the client, by shard. May raise MustWait like `commit`.

        These are the branches that have written, and those that hold row locks, such as on a parent row.
        """
        if not self.is_open:
            raise error("UNKNOWN_ERROR", "the transaction has ended")
        serializable = self._isolation is Isolation.SERIALIZABLE
        held = {
            shard: branch
            for shard, branch in sorted(self._branches.items())
            if serializable or branch.has_written or branch.has_locked
        }
        if len(held) > 1 and (serializable or any(branch.keeps_lock for branch in held.values())):  # as in `commit`
            for branch in held.values():
                branch.lock_wait_timeout_s = COMMIT_WAIT_S
                branch.lock()
                branch.keep_lock()
        self._ended = True
        branches, self._branches = self._branches, {}
        for shard, branch in branches.items():
            if shard not in held:
                branch.rollback()
        return held

    def _commit_ddl(self, published: Callable[[], None]) -> Ticket:
        """Commit DDL on all shards atomically. The first shard's commit decides, so it is made durable before the others.

        After an error no shard stays locked. Error 1180 is also raised if the DDL is decided but a shard could not apply it.
        That shard refuses writes until the next start applies it.
        """
        self._ended = True
        branches, self._branches = self._branches, {}
        shards = self._shards()
        try:
            for shard in branches:
                shards[shard].check_writable()  # check now: its own commit comes after the decision
            branches[0].published = published  # runs before its lock is released; the other shards stay locked longer
            with self._gate.commit():
                at_us = self._parts.clock.next_us()
                ticket = branches[0].commit(at_us)
                ticket.wait()
                for shard, branch in branches.items():
                    if shard:
                        _follow(shards[shard], branch, at_us)
        finally:
            for branch in branches.values():
                branch.rollback()
        for shard in branches:
            with suppress(FaunaError):  # the other shards must still be synced
                shards[shard].sync_pending()
        for shard in branches:
            shards[shard].check_writable()
        return done_ticket(ticket)

    def rollback(self) -> None:
        self._ended = True
        self._running = []
        branches, self._branches = self._branches, {}
        for branch in branches.values():
            branch.rollback()


def _follow(shard: Shard, branch: Branch, at_us: int) -> None:
    """Commit DDL that the first shard has decided.

    If that fails, the shard refuses further writes: its tables do not match the catalog, and recovery can redo only one DDL
    statement.
    """
    try:
        branch.commit(at_us)
    except FaunaError as problem:
        shard.refuse_writes(f"a DDL statement could not be applied there: {problem}")
