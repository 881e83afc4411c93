"""The commit of a transaction that has written several shards, by the state machine of `txn.two_phase`.

    1. all branches at once: insert the decision row or a marker, and lock the clock. The check for orphans runs beside them
    2. all but the commit shard at once: a second connection commits the redo rows
    3. the same branches in shard order, which readers keep too: delete those rows, and lock the barrier
    4. the commit shard commits, which is the decision
    5. the others at once: commit. One that has lost its connection is repeated from its redo rows

The client is answered after the last step, so that its next statement sees the transaction on any shard.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final

from fauna.cluster.chain.stamp import CommitStamp
from fauna.errors import SqlError, error
from fauna.rowstore.server import Effect
from fauna.rowstore.shards import redo_rows
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.rowstore.shards.branch import Branch
from fauna.rowstore.shards.commit_time import Clock, common_stamps, reading_clock
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import Recovery, new_gtrid
from fauna.rowstore.shards.schema import DECISIONS
from fauna.rowstore.steps import MAY_BLOCK, Steps, all_of
from fauna.txn import two_phase

log = logging.getLogger("fauna")
# The server ends a branch whose query node has stalled in the middle of a commit, which recovery then settles.
_LIMIT_IDLING: Final = f"SET idle_transaction_timeout = {2 * redo_rows.BARRIER_WAIT_S}"
_ALLOW_IDLING: Final = "SET idle_transaction_timeout = DEFAULT"
_SHORT_LOG_CHARACTERS: Final = 1 << 16  # the event loop may compress this much
_DEADLOCK: Final = 1213
_OUTCOME_UNKNOWN: Final = 1180


class TwoPhaseCommit:
    """One commit. The branch with the most writes is the commit shard's, because it needs no redo rows."""

    def __init__(self, shards: Shards, recovery: Recovery, writers: Sequence[Branch]) -> None:
        self._shards = shards
        self._recovery = recovery
        self._branches = {branch.shard: branch for branch in sorted(writers, key=lambda branch: branch.shard)}
        self._home = max(writers, key=lambda branch: branch.redo.characters)
        self._gtrid = new_gtrid(self._home.shard)
        self._unfinished: set[int] = set()  # the shards that may have redo rows
        self._clocks: dict[int, Clock | None] = {}
        self._stamps: dict[int, CommitStamp] = {}
        self._answer: two_phase.Answer | None = None

    def running(self, checking: Steps[None]) -> Steps[None]:
        """End all branches, and raise the client's error if the transaction is not known to be committed.

        checking  raises unless the transaction may commit; it may roll the branches back after MAY_BLOCK"""
        state, _ = two_phase.begin(self._gtrid, self._branches)
        events: list[two_phase.Event | None] = [two_phase.Prepared(shard) for shard in self._branches]
        try:
            yield from self._preparing(checking)
        except SqlError as problem:
            events = [two_phase.Refused(self._home.shard, problem)]
        while events:
            actions: list[two_phase.Action] = []
            for event in events:
                if event is not None:
                    state, due = two_phase.step(state, event)
                    actions += due
            events = yield from all_of([self._perform(action) for action in actions])
        assert self._answer is not None
        if self._answer.error is not None:
            raise self._answer.error

    def completing_orphans(self) -> Steps[None]:
        """Settle the branches that `running` could not. The transaction must hold no locks any more."""
        is_known = self._answer is not None and self._answer.outcome is not two_phase.Outcome.UNKNOWN
        for shard in sorted(self._unfinished) if is_known else ():
            yield MAY_BLOCK
            try:
                self._recovery.complete(shard, self._gtrid)
            except SqlError as problem:
                log.warning("The transaction %s is left to recovery on shard %d: %s", self._gtrid, shard, problem)

    def _perform(self, action: two_phase.Action) -> Steps[two_phase.Event | None]:
        match action:
            case two_phase.Decide():
                return (yield from self._decide())
            case two_phase.Settle():
                yield MAY_BLOCK
                return self._settle()
            case two_phase.Commit(_, shard):
                return (yield from self._commit(self._branches[shard]))
            case two_phase.Rollback(_, shard):
                yield MAY_BLOCK
                self._branches[shard].rollback()
                return two_phase.RolledBack(shard)
            case two_phase.Answer():
                self._answer = action
        return None  # `Recovery.sweep` forgets decisions

    def _preparing(self, checking: Steps[None]) -> Steps[None]:
        # Each branch makes one request here and is resumed first, so none is under way if `checking` rolls back.
        yield from all_of([*map(self._marking, self._branches.values()), checking])
        for branch in [self._branches[shard] for shard, clock in self._clocks.items() if clock is None]:
            with _refusing(branch):
                yield from branch.controlling(*self._marks(branch), effect=Effect.WRITES)
        if self._clocks:
            controls = {shard: each.controlling for shard, each in self._branches.items()}
            own = {shard: each.server.stamp() for shard, each in self._branches.items()}
            self._stamps = yield from common_stamps(self._gtrid, own, self._clocks, controls)
        others = [branch for branch in self._branches.values() if branch is not self._home]
        if sum([branch.redo.characters for branch in others]) > _SHORT_LOG_CHARACTERS:
            yield MAY_BLOCK
        counts = yield from all_of([self._storing_redo(branch) for branch in others])
        for branch, count in zip(others, counts, strict=True):
            with _refusing(branch):
                # This request also proves that the branch has kept its locks until its redo rows were visible.
                deletes = redo_rows.deletes(self._gtrid, count)
                replies = yield from branch.controlling(*deletes, redo_rows.LOCK_BARRIER, effect=Effect.WRITES)
                if any(reply.affected != 1 for reply in replies[:-1]):
                    raise error("TRANSACTION_LOST")

    def _marking(self, branch: Branch) -> Steps[None]:
        statements = self._marks(branch)
        branch.restore_after_end(_ALLOW_IDLING)
        with _refusing(branch):
            if self._home.server.author is None:
                yield from branch.controlling(*statements, effect=Effect.WRITES)
            else:
                self._clocks[branch.shard] = yield from reading_clock(
                    partial(branch.controlling, effect=Effect.WRITES), *statements
                )

    def _marks(self, branch: Branch) -> tuple[str, str]:
        is_home = branch is self._home
        return _LIMIT_IDLING, f"INSERT INTO {DECISIONS} VALUES ('{self._gtrid}')" if is_home else redo_rows.marker(self._gtrid)

    def _storing_redo(self, branch: Branch) -> Steps[int]:
        """Commit the redo rows, and return their number."""
        parts = branch.redo.parts()
        self._unfinished.add(branch.shard)
        comment = self._stamps[branch.shard].comment() if self._stamps else ""
        with _refusing(branch):
            yield from redo_rows.storing(self._shards, branch.shard, self._gtrid, parts, comment)
        return len(parts)

    def _stamp_of(self, branch: Branch) -> list[str]:
        return [self._stamps[branch.shard].savepoint()] if self._stamps else []

    def _decide(self) -> Steps[two_phase.Event]:
        try:
            yield from self._home.committing(*self._stamp_of(self._home))
        except SqlError as problem:
            return two_phase.DecisionFailed(problem) if problem.errno == _DEADLOCK else two_phase.DecisionUnknown(problem)
        return two_phase.Decided()

    def _settle(self) -> two_phase.Event:
        """Read the decision after the reply to the commit shard's COMMIT was lost."""
        try:
            if self._recovery.is_committed(self._gtrid):
                return two_phase.Decided()
            # A decision is deleted once all branches are finished, so its absence counts only while one is still prepared.
            next(branch for branch in self._branches.values() if branch is not self._home).control("DO 0")
        except SqlError:
            return two_phase.DecisionUnknown(error("OUTCOME_UNKNOWN"))
        return two_phase.DecisionFailed(error("TRANSACTION_LOST"))

    def _commit(self, branch: Branch) -> Steps[two_phase.Event]:
        if branch is not self._home:
            try:
                yield from branch.committing(*self._stamp_of(branch))
            except SqlError as problem:
                return two_phase.ShardLost(branch.shard, problem)
            self._unfinished.discard(branch.shard)
        return two_phase.Committed(branch.shard)


@contextmanager
def _refusing(branch: Branch) -> Iterator[None]:
    """Turn the failure of a branch's preparation into the client's error."""
    try:
        yield
    except SqlError as problem:
        branch.server.abandon()  # the settings may not be restored otherwise
        if problem.errno == LOCK_WAIT_TIMEOUT:
            raise error("ROLLED_BACK_ON_SHARDS", f"a long query has held the barrier of shard {branch.shard}") from None
        if problem.errno == _OUTCOME_UNKNOWN:  # of the redo rows, which count for nothing without a decision
            raise error("TRANSACTION_LOST") from None
        raise
