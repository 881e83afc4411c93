"""Recorded commits: a small cross-shard transaction stores its writes in the decision record, and so needs only one sync.

    record    all waiting transactions are written to the coordinator's file with one sync, which commits them
    show      all shards commit under the commit gate, and the client is answered
    forget    the records are deleted in batches, once the shards' logs have been synced

A thread that waits for its ticket records the whole batch unless another is doing so; otherwise the committer's thread does.

The commits that a transaction depends on must be as durable as it is. Its shards' logs are therefore synced before the record
is written, if they have commits that are in no record. A machine crash can lose commits on several shards, which are then
redone in their original order and with their original times. Each record therefore holds the times of the commits made
visible since the previous record.
"""

from __future__ import annotations

import json
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fauna.coordinator.protocol import Coordinator, Decision, DecisionTicket, OutcomeUnknown, Verdict
from fauna.errors import FaunaError, SqlError, error
from fauna.shard.shard import Branch, RecordedBranch
from fauna.ticket import SharedWork
from fauna.txn import two_phase

_TIMES: Final = "times"


class RecordedCommit(SharedWork):
    """A recorded commit in progress, which is also its ticket. `held` has the read-only branches, locked until the end."""

    __slots__ = ("branches", "gtrid", "held")

    def __init__(
        self, commits: RecordedCommits, gtrid: str, branches: Mapping[int, RecordedBranch], held: Sequence[Branch]
    ) -> None:  # fmt: skip
        super().__init__(commits.record_waiting, commits.wake)
        self.gtrid: Final = gtrid
        self.branches: Final = branches
        self.held: Final = held


class RecordedCommits:
    """The group commit of recorded transactions. `wake` makes another thread call `record_waiting`."""

    def __init__(
        self, coordinator: Coordinator, recorded: Callable[[RecordedCommit, two_phase.Event], None], wake: Callable[[], None]
    ) -> None:
        """Set up the queue. `recorded` receives the outcome of each record and continues its transaction."""
        self.wake: Final = wake
        self._coordinator: Final = coordinator
        self._recorded: Final = recorded
        self._turn = threading.Lock()  # one batch at a time
        self._lists = threading.Lock()
        # Bounded by the number of connections: each waits for one commit.
        self._waiting: list[RecordedCommit] = []
        self._times: dict[str, int] = {}  # the times of visible commits that are in no record yet

    def commit(self, gtrid: str, branches: Mapping[int, Branch], held: Sequence[Branch]) -> RecordedCommit | None:
        """Start an atomic commit of these branches. Return None, having done nothing, if they cannot be recorded."""
        shards = tuple(branches)
        recorded: dict[int, RecordedBranch] = {}
        for shard, branch in branches.items():
            found = branch.record(gtrid, shards)
            if found is None:
                for other in recorded.values():
                    other.leave()
                return None
            recorded[shard] = found
        for branch in branches.values():
            branch.recorded()
        commit = RecordedCommit(self, gtrid, recorded, held)
        with self._lists:
            self._waiting.append(commit)
        return commit

    def shows(self, gtrid: str, time_us: int) -> None:
        """Note the time at which a transaction becomes visible. Called before its row locks are released."""
        with self._lists:
            self._times[gtrid] = time_us

    def lasts(self, gtrid: str) -> None:
        """Note that a transaction is durable on all of its shards."""
        with self._lists:
            self._times.pop(gtrid, None)

    def record_waiting(self) -> None:
        """Decide all waiting transactions, and make visible those that need not wait for a shard."""
        with self._turn:
            with self._lists:
                batch, self._waiting = self._waiting, []
                if not batch:
                    return
                times, self._times = self._times, {}
            written: list[tuple[RecordedCommit, DecisionTicket]] = []
            for commit in batch:
                try:
                    for branch in commit.branches.values():
                        branch.sync_before()
                    decision = _decision(commit, {} if written else times)
                    written.append((commit, self._coordinator.decide(commit.gtrid, decision)))
                except FaunaError as problem:
                    self._recorded(commit, two_phase.DecisionFailed(_commit_error(problem)))
            outcomes = [_outcome(ticket) for _, ticket in written]
            if not any(isinstance(outcome, two_phase.Decided) for outcome in outcomes):
                with self._lists:
                    self._times.update(times)
            for (commit, _), outcome in zip(written, outcomes, strict=True):
                self._recorded(commit, outcome)


def _decision(commit: RecordedCommit, times: Mapping[str, int]) -> Decision:
    shown = [f'"{gtrid}": {time_us}' for gtrid, time_us in times.items()]  # generated gtrids need no escaping
    parts = [f'"{shard}": {branch.text}' for shard, branch in commit.branches.items()]
    return Decision(Verdict.COMMIT, tuple(commit.branches), f'{{"{_TIMES}": {{{", ".join(shown)}}}, {", ".join(parts)}}}')


def _outcome(ticket: DecisionTicket) -> two_phase.Event:
    try:
        ticket.wait()  # the first wait writes the whole batch
    except OutcomeUnknown as problem:
        return two_phase.DecisionUnknown(problem)
    except FaunaError as problem:
        return two_phase.DecisionFailed(_commit_error(problem))
    return two_phase.Decided()


def _commit_error(problem: FaunaError) -> SqlError:
    return problem if isinstance(problem, SqlError) else error("ERROR_DURING_COMMIT", str(problem))


def written_by(decision: Decision) -> tuple[dict[str, int], dict[int, str]]:
    """Return a record's times of earlier visible commits, and its writes by shard for `PreparedBranches.restore`."""
    if not decision.writes:
        return {}, {}
    found = json.loads(decision.writes)
    return found.pop(_TIMES), {int(shard): json.dumps(part) for shard, part in found.items()}
