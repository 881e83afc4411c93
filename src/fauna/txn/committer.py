"""The committer, which carries out the actions of `two_phase.step` for cross-shard commits and XA PREPARE.

Small transactions are recorded with their decision (`recorded_commits`) and come here only to be made visible; the others are
prepared on their shards. One thread serves all transactions, so that no transaction's end depends on its client. The thread
is called back when a lock is free. It waits for syncs itself when it has nothing else to do, with one sync per log for all
transactions in progress. Each transaction needs two syncs in sequence, and a callback for each would cost more than the
transaction.

The client is answered once all shards show the transaction, which happens atomically under the `CommitGate`.

Known limits: a shard that can no longer be written (after a failed sync) keeps decided transactions until the next start, and
its commits fail with 1180.
"""

from __future__ import annotations

import logging
import os
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue
from typing import Final, assert_never

from fauna.clock import HybridClock
from fauna.coordinator.protocol import Coordinator, Decision, DecisionTicket, OutcomeUnknown, Verdict
from fauna.errors import FaunaError, SqlError, error
from fauna.shard.shard import Branch, PreparedBranch, Shard
from fauna.sqltypes import MustWait, Ticket
from fauna.ticket import OneShot, done_ticket
from fauna.txn import two_phase
from fauna.txn.commit_gate import CommitGate
from fauna.txn.recorded_commits import RecordedCommit, RecordedCommits, written_by
from fauna.txn.xid import held_by_clients

_LOG = logging.getLogger(__name__)
_LAST_SYNC_S: Final = 1.0  # the idle time after which the last records are forgotten
_SHOWN_MAX: Final = 256  # records are forgotten in batches of this size
Shown = Callable[[], Callable[[], None]]


class _Committing:
    """A transaction that is being committed.

    shards    the shards that it has written
    branches  the branch to prepare on each of them
    held      read-only branches that keep their shard locked until the end
    shown     called just before it becomes visible; returns a function that is called if that fails
    at_us     its commit time if a shard already shows it, otherwise 0
    timed     called with its commit time just before it becomes visible
    """

    def __init__(
        self, step: two_phase.Step, branches: Mapping[int, Branch], prepared: Mapping[int, PreparedBranch] | None = None,
        *, held: Sequence[Branch] = (), shown: Shown | None = None, at_us: int = 0,
    ) -> None:  # fmt: skip
        self.branches: Final = branches
        self._prepared: Final = dict(prepared or {})
        self.shards: Final = tuple(branches or self._prepared)
        self.held: Final = held
        self.shown: Final = shown
        self.at_us: Final = at_us
        self.timed: Callable[[str, int], None] | None = None
        self.ticket = OneShot()  # for the client's latest request
        self.first = min(self.shards)  # the shard whose lock is taken first
        self.state, self.actions = step

    def prepare(self, gtrid: str, shard: int) -> Ticket:
        """Prepare the branch on a shard. May raise MustWait."""
        prepared = self._prepared[shard] = self.branches[shard].prepare(gtrid, self.shards)
        return prepared.ticket

    def undo(self, shard: int) -> Ticket:
        """Roll back the branch on a shard, prepared or not. May raise MustWait."""
        prepared = self._prepared.get(shard)
        if prepared is not None:
            return prepared.undo()
        self.branches[shard].rollback()
        return done_ticket()

    def prepared(self) -> dict[int, PreparedBranch]:
        """Return the prepared branches by shard, once all are prepared."""
        return {shard: self._prepared[shard] for shard in self.shards}


class HeldTransaction:
    """An XA transaction that is prepared or being prepared. Once `prepared` is done, call either `commit` or `rollback`."""

    def __init__(self, committer: Committer, committing: _Committing) -> None:
        self._committer: Final = committer
        self._committing: Final = committing
        self.prepared: Final[Ticket] = committing.ticket

    @property
    def is_held(self) -> bool:
        """Return whether the transaction is still prepared. After a `commit` ticket is done, True means that it failed."""
        return self._committing.state.phase is two_phase.Phase.HELD

    def commit(self) -> Ticket:
        """Commit on all shards, without a time limit. The ticket completes when the commit is visible and durable."""
        return self._committer.ask(self._committing, two_phase.CommitAsked())

    def rollback(self) -> Ticket:
        """Roll back durably on all shards."""
        return self._committer.ask(self._committing, two_phase.RollbackAsked())


class Committer:
    def __init__(self, coordinator: Coordinator | None, gate: CommitGate, clock: HybridClock, *, threads: bool = True) -> None:
        """Set up the committer.

        coordinator  None with a single shard, which needs no decisions
        clock        the shards' clock
        threads      if False, progress is made only by calling `work`
        """
        self._maybe_coordinator = coordinator
        self._gate = gate
        self._clock = clock
        # Bounded by the number of connections: each has one request at a time.
        self._work: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._unsynced: list[tuple[Ticket, Callable[[], None]]] = []  # tickets awaiting a sync, with their continuations
        self._shown: deque[tuple[str, Sequence[Ticket]]] = deque()  # visible commits that may not be durable yet
        self._locking = threading.Lock()  # held while a decided transaction takes its locks
        self._places: dict[int, list[tuple[PreparedBranch, Ticket]]] = {}  # the waiters for each shard's write lock
        self._by_record: RecordedCommits | None = None
        if coordinator is not None:
            self._by_record = RecordedCommits(coordinator, self._recorded_with, self._record_waiting)
        self.postponed: dict[str, Ticket] = {}  # the commits that recovery has left waiting, until they are visible
        self._start = os.urandom(8).hex()  # keeps gtrids unique across restarts
        self._count = 0
        self._count_lock = threading.Lock()
        self._runner: threading.Thread | None = None
        if threads:
            self._runner = threading.Thread(target=self._run, name="fauna-two-phase", daemon=True)
            self._runner.start()

    def commit(self, branches: Mapping[int, Branch], held: Sequence[Branch] = (), shown: Shown | None = None) -> Ticket:
        """Commit `branches` (by shard, two or more) atomically. The committer owns them from now on.

        `shown` is called under the gate just before they become visible, and the function that it returns is called if that
        fails.
        """
        gtrid = self._new_gtrid()
        if self._by_record is not None and shown is None and self._coordinator.keeps_writes():
            recorded = self._by_record.commit(gtrid, branches, held)
            if recorded is not None:
                recorded.commit = gtrid
                if self._runner is None:
                    self._record_waiting()
                return recorded
        committing = _Committing(two_phase.begin(gtrid, branches), branches, held=held, shown=shown)
        committing.ticket.commit = gtrid
        self._work.put(partial(self._carry_out, committing, committing.actions))
        return committing.ticket

    def _record_waiting(self) -> None:
        assert self._by_record is not None
        self._work.put(self._by_record.record_waiting)

    def _recorded_with(self, commit: RecordedCommit, outcome: two_phase.Event) -> None:
        """Continue a commit after the attempt to record its writes with the decision."""
        assert self._by_record is not None
        committed = isinstance(outcome, two_phase.Decided)
        if not committed:
            for branch in commit.branches.values():
                branch.pause()
        state = two_phase.recorded if committed else two_phase.record
        committing = _Committing((state(commit.gtrid, commit.branches), ()), {}, commit.branches, held=commit.held)
        committing.ticket, committing.timed = commit, self._by_record.shows
        going_on = partial(self._make_visible, committing) if committed else partial(self._handle_event, committing, outcome)
        if self._runner is None:
            self._work.put(going_on)
        else:
            self._do(going_on)

    def _new_gtrid(self) -> str:
        with self._count_lock:
            self._count += 1
            return f"fauna-{self._start}-{self._count}"

    # ── XA transactions ──

    def prepare(self, gtrid: str, branches: Mapping[int, Branch]) -> HeldTransaction:
        """Prepare `branches` (by shard, one or more), all or none. The committer owns them from now on."""
        committing = _Committing(two_phase.begin(gtrid, branches, held=True), branches)
        held = HeldTransaction(self, committing)
        self._work.put(partial(self._carry_out, committing, committing.actions))
        return held

    def held(self, shards: Sequence[Shard]) -> dict[str, HeldTransaction]:
        """Return, at startup, the transactions that clients had prepared, by gtrid."""
        found = {}
        for gtrid in held_by_clients(self._decisions(), _prepared(shards)):
            prepared = _prepared_as(gtrid, shards)
            found[gtrid] = HeldTransaction(self, _Committing((two_phase.adopt(gtrid, prepared), ()), {}, prepared))
        return found

    def ask(self, committing: _Committing, event: two_phase.CommitAsked | two_phase.RollbackAsked) -> Ticket:
        committing.ticket = ticket = OneShot()
        if isinstance(event, two_phase.CommitAsked):
            ticket.commit = committing.state.gtrid
        self._work.put(partial(self._handle_event, committing, event))
        return ticket

    # ── recovery ──

    def recover(self, shards: Sequence[Shard]) -> None:
        """Finish the transactions that a crash left prepared, except XA transactions, before the shards are used.

        A transaction that needs a shard locked by an XA transaction keeps its locks and finishes after that one.
        """
        self._do_again(shards)
        later: set[str] = set()
        while True:
            decisions, prepared = self._decisions(), _prepared(shards)
            held = held_by_clients(decisions, prepared)
            busy = [
                number
                for number, shard in enumerate(shards)
                if any(shard.prepared.branch(gtrid).keeps_lock for gtrid in held.intersection(prepared[number]))
            ]
            for gtrid in set().union(*[prepared[number] for number in busy]) - held - later:
                later.add(gtrid)
                self._finish_later(gtrid, shards, committed=two_phase.is_committed(decisions, gtrid))
            actions = two_phase.recover(decisions, prepared, held | later)
            if not actions:
                return
            commits: dict[str, list[Shard]] = {}
            for action in actions:
                match action:
                    case two_phase.Commit(gtrid, shard):
                        commits.setdefault(gtrid, []).append(shards[shard])
                    case two_phase.Rollback(gtrid, shard):
                        with suppress(MustWait):
                            shards[shard].prepared.rollback(gtrid)
                    case two_phase.Forget(gtrid):
                        self._coordinator.forget(gtrid)
            # A transaction that some shards already show has its time, which precedes all times still to be assigned.
            shown = {gtrid: self._shown_at(gtrid, shards) for gtrid in commits}
            for gtrid in sorted(commits, key=lambda gtrid: (not shown[gtrid], shown[gtrid], gtrid)):
                self._finish(gtrid, commits[gtrid], shown[gtrid])

    def _do_again(self, shards: Sequence[Shard]) -> None:
        """Redo recorded commits that some shards have lost.

        Those that have a time are redone in time order, since others may depend on them. The rest were never visible.
        """
        decisions = self._decisions()
        times: dict[str, int] = {}
        for decision in decisions.values():
            times.update(written_by(decision)[0])
        lost = {}
        for gtrid, decision in decisions.items():
            found = written_by(decision)[1]
            sealed = {shard: shards[shard].sealed_at(gtrid) for shard in found}
            if not all(sealed.values()):
                lost[gtrid] = {shard: text for shard, text in found.items() if not sealed[shard]}
                times[gtrid] = max(times.get(gtrid, 0), *sealed.values())
        for gtrid in sorted(lost, key=lambda gtrid: (not times[gtrid], times[gtrid], gtrid)):
            for shard, text in lost[gtrid].items():
                if gtrid not in shards[shard].prepared.gtrids():
                    shards[shard].prepared.restore(gtrid, text)
            self._finish(gtrid, [shards[shard] for shard in lost[gtrid]], times[gtrid])

    def _shown_at(self, gtrid: str, shards: Sequence[Shard]) -> int:
        """Return the time at which a committed transaction became visible, which is the same on all shards; 0 if it has not."""
        decision = self._decisions().get(gtrid)
        writers = [shards[n] for n in (decision.participants if decision is not None else ())]
        return max([shard.sealed_at(gtrid) for shard in writers if gtrid not in shard.prepared.gtrids()], default=0)

    def _finish(self, gtrid: str, shards: Sequence[Shard], shown_us: int) -> None:
        """Commit on all these shards with one time, or on none.

        A transaction that holds a shard's write lock until its end goes first, and the others are retried in the next round.
        """
        branches = [shard.prepared.branch(gtrid) for shard in shards]
        try:
            for branch in branches:
                branch.lock()
        except MustWait:
            for branch in branches:
                branch.give_place_up()
                branch.pause()
            return
        at_us = shown_us or self._clock.next_us()
        # A shard that had no space for the commit has moved on without it, so there it gets a later time.
        tickets = [shard.prepared.commit(gtrid, at_us if at_us > shard.time_us else self._clock.next_us()) for shard in shards]
        for ticket in tickets:
            ticket.wait()

    def _finish_later(self, gtrid: str, shards: Sequence[Shard], *, committed: bool) -> None:
        prepared = _prepared_as(gtrid, shards)
        at_us = self._shown_at(gtrid, shards) if committed else 0
        committing = _Committing(two_phase.resume(gtrid, prepared, committed=committed), {}, prepared, at_us=at_us)
        if committed:
            self.postponed[gtrid] = committing.ticket
        self._work.put(partial(self._carry_out, committing, committing.actions))

    @property
    def _coordinator(self) -> Coordinator:
        assert self._maybe_coordinator is not None, "a database with one shard has no coordinator"
        return self._maybe_coordinator

    def _decisions(self) -> Mapping[str, Decision]:
        return self._maybe_coordinator.decisions() if self._maybe_coordinator is not None else {}

    def close(self) -> None:
        """Finish the commits in progress that need not wait, and stop. Idempotent."""
        self._work.put(None)
        if self._runner is not None:
            self._runner.join()

    # ── the thread ──

    def _run(self) -> None:
        while True:
            if self._unsynced and self._work.empty():
                self._sync()
            try:
                work = self._work.get(timeout=_LAST_SYNC_S if self._shown else None)
            except Empty:
                self._forget_shown()
                continue
            if work is not None:
                self._do(work)
                work = None  # drop the reference: it may hold much memory, and the next wait may be long
            elif self._unsynced:
                self._sync()
                self._work.put(None)
            else:
                self._forget_shown()
                return

    def _sync(self) -> None:
        unsynced, self._unsynced = self._unsynced, []
        for ticket, _ in unsynced[1:]:
            ticket.on_done(_nothing)  # starts this shard's sync in parallel with the others
        for ticket, work in unsynced:
            with suppress(FaunaError):  # `work` checks the outcome
                ticket.wait()
            self._work.put(work)

    def _forget_shown(self) -> None:
        """Sync the visible commits and forget their decision records."""
        for _ in range(len(self._shown)):
            gtrid, tickets = self._shown.popleft()
            try:
                for ticket in tickets:
                    ticket.wait()  # a shard's first sync covers all its commits
            except FaunaError:
                continue  # keep the record for recovery at the next start
            self._coordinator.forget(gtrid)
            if self._by_record is not None:
                self._by_record.lasts(gtrid)

    def work(self) -> bool:
        """Run the next queued task; return False if there is none."""
        if self._work.empty():
            return False
        work = self._work.get()
        if work is not None:
            self._do(work)
        return True

    def _do(self, work: Callable[[], None]) -> None:
        try:
            work()
        except Exception:  # noqa: BLE001
            # The other transactions must continue.
            _LOG.exception("a cross-shard commit stopped half-way; the next start finishes it")

    def _handle_event(self, committing: _Committing, event: two_phase.Event) -> None:
        committing.state, actions = two_phase.step(committing.state, event)
        self._carry_out(committing, actions)

    def _carry_out(self, committing: _Committing, actions: Sequence[two_phase.Action]) -> None:
        commits = any(isinstance(action, two_phase.Commit) for action in actions)
        for action in actions:
            match action:
                case two_phase.Prepare(gtrid, shard):
                    self._prepare(committing, gtrid, shard)
                case two_phase.Decide(gtrid, shards):
                    self._record(committing, gtrid, Decision(Verdict.COMMIT, shards))
                case two_phase.Settle(gtrid, shards):
                    self._record(committing, gtrid, Decision(Verdict.ABORT, shards))
                case two_phase.Rollback(gtrid, shard):
                    self._roll_back(committing, shard)
                case two_phase.Forget(gtrid):
                    self._coordinator.forget(gtrid)
                case two_phase.Answer(_, _, reason):
                    if not commits:  # otherwise the answer is sent once it is visible
                        self._answer(committing, reason)
                case two_phase.Commit():
                    pass  # all together, below
                case two_phase.CommitOnePhase():
                    raise AssertionError("a single-shard transaction does not use two-phase commit")
                case _:
                    assert_never(action)
        if commits:
            self._make_visible(committing)

    def _prepare(self, committing: _Committing, gtrid: str, shard: int) -> None:
        if committing.state.phase is not two_phase.Phase.PREPARING:
            return  # another shard has refused while this one waited
        try:
            ticket = committing.prepare(gtrid, shard)
        except MustWait as waiting:
            self._when(waiting.ticket, partial(self._prepare, committing, gtrid, shard))
        except SqlError as problem:
            self._handle_event(committing, two_phase.Refused(shard, problem))
        else:
            self._when_durable(ticket, partial(self._voted, committing, shard, ticket))

    def _voted(self, committing: _Committing, shard: int, ticket: Ticket) -> None:
        try:
            ticket.check()
        except FaunaError as problem:
            self._handle_event(committing, two_phase.Refused(shard, _commit_error(problem)))
        else:
            self._handle_event(committing, two_phase.Prepared(shard))

    def _record(self, committing: _Committing, gtrid: str, decision: Decision) -> None:
        try:
            ticket = self._coordinator.decide(gtrid, decision)
        except FaunaError as problem:
            self._handle_event(committing, two_phase.DecisionUnknown(_commit_error(problem)))
        else:
            self._when_durable(ticket, partial(self._recorded, committing, ticket))

    def _recorded(self, committing: _Committing, ticket: DecisionTicket) -> None:
        event: two_phase.Event
        try:
            ticket.check()
            stands = ticket.standing.verdict is Verdict.COMMIT
            event = two_phase.Decided() if stands else two_phase.DecisionFailed(error("ERROR_DURING_COMMIT", "it was aborted"))
        except OutcomeUnknown as problem:
            event = two_phase.DecisionUnknown(problem)
        except FaunaError as problem:
            event = two_phase.DecisionFailed(_commit_error(problem))
        self._handle_event(committing, event)

    def _roll_back(self, committing: _Committing, shard: int) -> None:
        try:
            ticket = committing.undo(shard)
        except MustWait as waiting:
            self._when(waiting.ticket, partial(self._roll_back, committing, shard))
        except FaunaError as problem:
            _LOG.exception("a transaction could not be rolled back; the next start rolls it back")
            if not committing.state.answered:
                self._answer(committing, _commit_error(problem))
        else:
            if committing.state.answered:
                self._handle_event(committing, two_phase.RolledBack(shard))
            else:
                self._when_durable(ticket, partial(self._rolled_back, committing, shard, ticket))

    def _rolled_back(self, committing: _Committing, shard: int, ticket: Ticket) -> None:
        try:
            ticket.check()
        except FaunaError as problem:
            self._answer(committing, _commit_error(problem))
        else:
            self._handle_event(committing, two_phase.RolledBack(shard))

    def _make_visible(self, committing: _Committing) -> None:
        """Take all write locks, holding none while waiting for one, and then commit on all shards at once."""
        branches = committing.prepared()
        with self._locking:
            try:
                self._lock_all(committing)
                for branch in branches.values():
                    branch.write_ahead()
            except MustWait as waiting:
                place = branches[committing.first], waiting.ticket
                self._places.setdefault(committing.first, []).append(place)
                self._when(waiting.ticket, partial(self._make_visible, committing))
                return
            except FaunaError as problem:
                for branch in branches.values():
                    branch.pause()
                self._not_visible(committing, problem)
                return
        tickets: dict[int, Ticket] = {}
        failed: FaunaError | None = None
        with self._gate.commit():
            take_back = committing.shown() if committing.shown is not None else None
            at_us = committing.at_us or self._clock.next_us()
            if committing.timed is not None:
                committing.timed(committing.state.gtrid, at_us)
            for shard, branch in branches.items():
                try:
                    tickets[shard] = branch.commit(at_us)
                except FaunaError as problem:
                    failed = problem
                    if not tickets:
                        break  # nothing has become visible
            if not tickets and take_back is not None:
                take_back()
        if failed is not None and not tickets:
            for branch in branches.values():
                branch.pause()
        if failed is not None:
            self._not_visible(committing, failed)
        elif committing.state.answered:  # otherwise the answer is sent once it is durable
            self._answer(committing, None)
        if committing.state.answered and self._runner is not None:
            if failed is None:
                self._forget_later(committing.state.gtrid, tuple(tickets.values()))
            return
        for shard, ticket in tickets.items():
            self._when_durable(ticket, partial(self._committed, committing, shard, ticket))

    def _forget_later(self, gtrid: str, tickets: Sequence[Ticket]) -> None:
        """Queue a decision record to be forgotten in a batch, after its shards have been synced."""
        self._shown.append((gtrid, tickets))
        count = len(self._shown)
        if count == 1:
            self._work.put(_nothing)  # wake the thread so that it starts its timer
        elif count == _SHOWN_MAX:
            self._work.put(self._forget_shown)

    def _lock_all(self, committing: _Committing) -> None:
        """Take all write locks, or raise MustWait for one after releasing the others.

        If they were kept, the holder of that lock could appear to be deadlocked with this transaction, which must finish, and
        would get a spurious error 1213.
        """
        branches = committing.prepared()
        while True:
            first = committing.first
            self._leave_place(first, branches[first])
            branches[first].lock()
            busy = next((shard for shard, each in branches.items() if shard != first and not self._has(shard, each)), None)
            if busy is None:
                return
            for branch in branches.values():
                branch.pause()
            committing.first = busy

    def _has(self, shard: int, branch: PreparedBranch) -> bool:
        """Take a shard's write lock if that needs no wait.

        Another decided transaction that was granted the lock but has not resumed gives it up and queues again. Otherwise
        several could livelock, each releasing its locks for lack of another's.
        """
        while not branch.lock_if_free():
            places = self._places.get(shard, [])
            given = next((place for place in places if place[1].done()), None)
            if given is None:
                return False
            places.remove(given)
            given[0].give_place_up()
        return True

    def _leave_place(self, shard: int, branch: PreparedBranch) -> None:
        """Mark the branch as resumed, so that its lock can no longer be taken away."""
        places = self._places.get(shard)
        if places:
            places[:] = [place for place in places if place[0] is not branch]

    def _not_visible(self, committing: _Committing, problem: FaunaError) -> None:
        """Report that a shard cannot apply a decided commit. The branch stays prepared there, holding only its row locks."""
        _LOG.error("a committed transaction is not visible on all shards: the next start finishes it", exc_info=problem)
        self._answer(committing, error("ERROR_DURING_COMMIT", str(_commit_error(problem))))

    def _committed(self, committing: _Committing, shard: int, ticket: Ticket) -> None:
        try:
            ticket.check()
        except FaunaError as problem:
            if not committing.state.answered:
                self._answer(committing, _commit_error(problem))
            return  # it is durably prepared and decided, so recovery finishes it
        self._handle_event(committing, two_phase.Committed(shard))

    def _answer(self, committing: _Committing, reason: SqlError | None) -> None:
        for branch in committing.held:
            branch.rollback()
        committing.ticket.complete(reason)

    def _when(self, ticket: Ticket, work: Callable[[], None]) -> None:
        ticket.on_done(lambda: self._work.put(work))

    def _when_durable(self, ticket: Ticket, work: Callable[[], None]) -> None:
        """Schedule `work` like `_when`, for a ticket whose waiter performs the sync itself."""
        if self._runner is None:
            self._when(ticket, work)
        else:
            self._unsynced.append((ticket, work))


def _nothing() -> None: ...


def _prepared(shards: Sequence[Shard]) -> dict[int, list[str]]:
    return {number: shard.prepared.gtrids() for number, shard in enumerate(shards)}


def _prepared_as(gtrid: str, shards: Sequence[Shard]) -> dict[int, PreparedBranch]:
    """Return the branches prepared under this gtrid, by shard."""
    return {n: shard.prepared.branch(gtrid) for n, shard in enumerate(shards) if gtrid in shard.prepared.gtrids()}


def _commit_error(problem: FaunaError) -> SqlError:
    return problem if isinstance(problem, SqlError) else error("ERROR_DURING_COMMIT", str(problem))
