"""The commit of a transaction that has written several shards, by the state machine of `txn.two_phase`.

    prepare  the commit shard inserts the decision row; each other branch has its redo rows committed by a second connection,
             deletes them in its own transaction, and locks the barrier
    decide   the commit shard commits
    commit   the other branches commit; one that has lost its connection is repeated from its redo rows

The client is answered after the last step, so that its next statement sees the transaction on any shard.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Sequence
from typing import Final

from fauna.cluster.chain.stamp import CommitStamp
from fauna.errors import SqlError, error
from fauna.rowstore.server import Effect
from fauna.rowstore.shards import redo_rows
from fauna.rowstore.shards.barrier import LOCK_WAIT_TIMEOUT
from fauna.rowstore.shards.branch import Branch
from fauna.rowstore.shards.commit_time import common_stamps
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.recovery import Recovery, new_gtrid
from fauna.rowstore.shards.schema import DECISIONS
from fauna.rowstore.steps import MAY_BLOCK, Steps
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
        self._branches = {branch.shard: branch for branch in writers}
        self._home = max(writers, key=lambda branch: branch.redo.characters)
        self._gtrid = new_gtrid(self._home.shard)
        self._unfinished: set[int] = set()  # the shards that may have redo rows
        self._stamps: dict[int, CommitStamp] = {}
        self._answer: two_phase.Answer | None = None

    def running(self) -> Steps[None]:
        """End all branches, and raise the client's error if the transaction is not known to be committed."""
        state, actions = two_phase.begin(self._gtrid, self._branches)
        home = two_phase.Prepare(self._gtrid, self._home.shard)
        waiting = deque(sorted(actions, key=lambda action: action != home))
        while waiting:
            action = waiting.popleft()
            if isinstance(action, two_phase.Prepare) and state.phase is not two_phase.Phase.PREPARING:
                continue
            event = yield from self._perform(action)
            if event is not None:
                state, actions = two_phase.step(state, event)
                waiting += actions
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
            case two_phase.Prepare(_, shard):
                return (yield from self._prepare(self._branches[shard]))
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

    def _prepare(self, branch: Branch) -> Steps[two_phase.Event]:
        gtrid = self._gtrid
        try:
            insert = f"INSERT INTO {DECISIONS} VALUES ('{gtrid}')" if branch is self._home else redo_rows.marker(gtrid)
            if branch is self._home and branch.server.author is not None:
                controls = {shard: each.controlling for shard, each in self._branches.items()}
                own = {shard: each.server.stamp() for shard, each in self._branches.items()}
                self._stamps = yield from common_stamps(gtrid, own, controls)
            stamp = [self._stamps[branch.shard].savepoint()] if self._stamps else []
            branch.restore_after_end(_ALLOW_IDLING)
            yield from branch.controlling(_LIMIT_IDLING, insert, *stamp, effect=Effect.WRITES)
            if branch is not self._home:
                yield from self._store_redo(branch)
        except SqlError as problem:
            branch.server.abandon()  # the settings may not be restored otherwise
            if problem.errno == LOCK_WAIT_TIMEOUT:
                problem = error("ROLLED_BACK_ON_SHARDS", f"a long query has held the barrier of shard {branch.shard}")
            elif problem.errno == _OUTCOME_UNKNOWN:  # of the redo rows, which count for nothing without a decision
                problem = error("TRANSACTION_LOST")
            return two_phase.Refused(branch.shard, problem)
        return two_phase.Prepared(branch.shard)

    def _store_redo(self, branch: Branch) -> Steps[None]:
        """Commit the redo rows. The branch's next request proves that it has kept its locks until they were visible."""
        if branch.redo.characters > _SHORT_LOG_CHARACTERS:
            yield MAY_BLOCK
        gtrid, parts = self._gtrid, branch.redo.parts()
        self._unfinished.add(branch.shard)
        comment = self._stamps[branch.shard].comment() if self._stamps else ""
        yield from redo_rows.storing(self._shards, branch.shard, gtrid, parts, comment)
        replies = yield from branch.controlling(
            *redo_rows.deletes(gtrid, len(parts)), redo_rows.LOCK_BARRIER, effect=Effect.WRITES
        )
        if any(reply.affected != 1 for reply in replies[:-1]):
            raise error("TRANSACTION_LOST")

    def _decide(self) -> Steps[two_phase.Event]:
        try:
            yield from self._home.committing()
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
                yield from branch.committing()
            except SqlError as problem:
                return two_phase.ShardLost(branch.shard, problem)
            self._unfinished.discard(branch.shard)
        return two_phase.Committed(branch.shard)
