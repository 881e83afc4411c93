"""Two-phase commit of ONE cross-shard transaction of a cluster, from the coordinator's side, as a pure state machine.

    begin(gtrid, participants, held)   -> (state, actions)
    step(state, event)                 -> (state, actions)

The module has no I/O, clock or thread. The caller carries out the actions and reports their outcomes as events.

    one participant      CommitOnePhase ............................ Committed -> Answer           1 sync
    several              Prepare on each, in parallel .............. all Prepared                  1st sync
                         Decide: one durable COMMIT record ......... Decided -> Answer             2nd sync
                         Commit on each, in parallel ............... all Committed -> Forget       not awaited
    held by its client   Prepare on each ... all Prepared -> Answer, then wait for the client:
                         CommitAsked -> Decide, then as above (one participant: Commit ... Committed -> Answer)
                         RollbackAsked -> Rollback on each ... all RolledBack -> Answer
    any refusal          Rollback on each .......................... nothing was recorded: presumed abort

**The decision is the commit point.** Until the record is durable, the transaction may be rolled back, and after a crash it
will be. From then on it is committed. Each branch is durable and can be redone, so a failed shard, a crash or a full disk
only delays the second phase. The client is therefore answered at `Decided`, not after the commits.

**The client's answer.** COMMITTED once the record is durable. ROLLED_BACK, with the reason, once no record can be written;
this does not wait for the branches. UNKNOWN (1180) if it is uncertain whether the record exists; the branches then stay
prepared until the coordinator can be asked again (`Settle`) or a restart recovers them. Each transaction gets one answer,
which stays true.

**Visibility.** Between the first and the last Commit, only some shards show the transaction. The caller provides atomic
visibility with a *commit gate*:

    - It closes the gate before carrying out the actions for Decided, and so before the client is answered.
    - It opens the gate when every participant has Committed or is lost. Many commits may hold it closed at once.
    - A cross-shard snapshot, and any statement that must see answered commits, starts with the gate open and keeps it open
      until the snapshot is taken.
    - A lost shard serves no requests, not even reads, until all its prepared branches are committed or rolled back.

**The caller's other duties.**

    - Durability: Prepared, Decided and Committed are reported only once durable. A Forget that overtook a commit's sync would
      leave a prepared branch without its decision.
    - Order: the actions of one gtrid on one shard run one at a time in the given order, so a Rollback follows the Prepare
      that it undoes. The same holds for Decide, Settle and Forget. Different shards run in parallel.
    - Idempotence: Commit or Rollback of a gtrid that the shard does not know (1397) is reported as done. Rollback of an
      unprepared branch rolls it back if it is open. Prepare or CommitOnePhase of a lost branch is Refused.
    - Losses: a lost message needs no event. TimedOut, sent whenever the caller has waited long enough, retries or gives up.
    - Recovery: after a crash, it commits the prepared branches that have a COMMIT record and rolls back the others, before
      any shard accepts statements.
    - A gtrid is never reused.

**XA transactions.** After XA PREPARE only the client decides, even days later or after a crash; nothing here rolls the
transaction back. If its decision cannot be written, it stays prepared. Its gtrid is `held` from recovery while there is no
decision.

Known limits: a read-only branch that is listed as a participant is treated like any other.
"""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum
from typing import NamedTuple

from fauna.errors import SqlError, error
from fauna.nodes import immutable

# ── state ──


class Phase(Enum):
    ONE_PHASE = "one phase"  # the only participant commits by itself
    PREPARING = "preparing"  # some have not voted
    HELD = "held"  # all are prepared, and the client has been told: it decides
    DECIDING = "deciding"  # all are prepared; the COMMIT record is being written
    SETTLING = "settling"  # the write's outcome is unknown; the coordinator must settle it
    COMMITTING = "committing"  # committed; some branches have not applied it yet
    ROLLING_BACK = "rolling back"
    DONE = "done"


class State(NamedTuple):
    """The state of a two-phase commit.

    waiting   the shards that have yet to vote or acknowledge
    answered  the client has received its final answer
    settled   the coordinator was asked to settle, so there may be an ABORT record to forget
    held      the client decides once all branches are prepared
    """

    gtrid: str
    participants: tuple[int, ...]
    phase: Phase
    waiting: frozenset[int]
    answered: bool = False
    settled: bool = False
    held: bool = False


# ── actions for the caller ──


@immutable
class CommitOnePhase:
    gtrid: str
    shard: int


@immutable
class Prepare:
    gtrid: str
    shard: int


@immutable
class Decide:
    """An action: write the COMMIT record, unless this gtrid already has a record."""

    gtrid: str
    participants: tuple[int, ...]


@immutable
class Settle:
    """An action: write an ABORT record, unless there already is a record. The event reports which one is in effect."""

    gtrid: str
    participants: tuple[int, ...]


@immutable
class Commit:
    gtrid: str
    shard: int


@immutable
class Rollback:
    gtrid: str
    shard: int


@immutable
class Forget:
    """An action: delete the record, which no shard needs any more."""

    gtrid: str


class Outcome(Enum):
    COMMITTED = "committed"
    ROLLED_BACK = "rolled back"
    UNKNOWN = "unknown"
    PREPARED = "prepared"  # the client decides; with an error, it is still prepared and undecided


@immutable
class Answer:
    gtrid: str
    outcome: Outcome
    error: SqlError | None = None


Action = CommitOnePhase | Prepare | Decide | Settle | Commit | Rollback | Forget | Answer

# ── events: the outcomes of actions ──


@immutable
class Prepared:
    shard: int


@immutable
class Refused:
    """A definite failure on a shard. The branch was not prepared, or its commit or rollback is pending and may be retried."""

    shard: int
    error: SqlError


@immutable
class Decided:
    """Confirmation that a COMMIT record is durable."""


@immutable
class DecisionFailed:
    """Confirmation that no COMMIT record exists or will be written."""

    error: SqlError


@immutable
class DecisionUnknown:
    """A failure after which a COMMIT record may or may not exist."""

    error: SqlError


@immutable
class Committed:
    shard: int


@immutable
class RolledBack:
    shard: int


@immutable
class ShardLost:
    """The loss of a shard. The outcome of its last request is unknown, and its unprepared branches are gone."""

    shard: int
    error: SqlError


@immutable
class ShardBack:
    """The return of a lost shard, with its prepared branches."""

    shard: int


@immutable
class TimedOut:
    """A timeout of whatever is outstanding."""


@immutable
class Cancelled:
    """A client disconnect or a killed statement, which has an effect only before the decision."""

    error: SqlError


@immutable
class CommitAsked:
    """The client's request to commit a prepared transaction."""


@immutable
class RollbackAsked:
    """The client's request to roll back a prepared transaction."""


Event = (
    Prepared | Refused | Decided | DecisionFailed | DecisionUnknown | Committed | RolledBack | ShardLost | ShardBack | TimedOut
    | Cancelled | CommitAsked | RollbackAsked
)  # fmt: skip
Step = tuple[State, tuple[Action, ...]]

# ── the protocol ──


def begin(gtrid: str, participants: Collection[int], *, held: bool = False) -> Step:
    """Start a COMMIT, or with `held` an XA PREPARE. `participants` are the shards that have a branch."""
    shards = tuple(sorted(set(participants)))
    state = State(gtrid, shards, Phase.PREPARING, frozenset(shards), held=held)
    if not shards:
        return _answer(state._replace(phase=Phase.DONE), Outcome.COMMITTED)
    if len(shards) == 1 and not held:
        return state._replace(phase=Phase.ONE_PHASE), (CommitOnePhase(gtrid, shards[0]),)
    return state, tuple(Prepare(gtrid, shard) for shard in shards)


def record(gtrid: str, participants: Collection[int]) -> State:
    """Return the state of a commit whose writes are being recorded with its decision, so that no participant votes."""
    return State(gtrid, tuple(sorted(participants)), Phase.DECIDING, frozenset())


def recorded(gtrid: str, participants: Collection[int]) -> State:
    """Return the state of a commit whose record is durable. The client is answered once all participants show it."""
    shards = tuple(sorted(participants))
    return State(gtrid, shards, Phase.COMMITTING, frozenset(shards), answered=True)


def adopt(gtrid: str, participants: Collection[int]) -> State:
    """Return the state of an undecided transaction that a client had prepared on all `participants` before a crash."""
    return State(gtrid, tuple(sorted(participants)), Phase.HELD, frozenset(), held=True)


def resume(gtrid: str, prepared: Collection[int], *, committed: bool) -> Step:
    """Resume a transaction that a crash left on the shards `prepared` and that has to wait for another one."""
    state = State(gtrid, tuple(sorted(prepared)), Phase.PREPARING, frozenset(), answered=True)
    return _commit(state) if committed else _roll_back(state, None)


def step(state: State, event: Event) -> Step:
    """Return the next state and actions after `event`.

    A late or repeated event changes nothing. An event that contradicts an earlier one is a bug in the caller.
    """
    match state.phase:
        case Phase.ONE_PHASE:
            return _one_phase(state, event)
        case Phase.PREPARING:
            return _preparing(state, event)
        case Phase.HELD:
            return _held(state, event)
        case Phase.DECIDING:
            return _deciding(state, event)
        case Phase.SETTLING:
            return _settling(state, event)
        case Phase.COMMITTING:
            return _committing(state, event)
        case Phase.ROLLING_BACK:
            return _rolling_back(state, event)
        case Phase.DONE:
            return state, ()


def _one_phase(state: State, event: Event) -> Step:
    match event:
        case Committed():
            return _answer(state._replace(phase=Phase.DONE, waiting=frozenset()), Outcome.COMMITTED)
        case Refused(_, reason):
            return _roll_back(state, reason)
        case ShardLost(_, reason):
            return _answer(state._replace(phase=Phase.DONE), Outcome.UNKNOWN, reason)
        case TimedOut():
            # A second commit could not tell "already committed" from "never committed". A rollback is harmless in the first
            # case.
            state, actions = _answer(state, Outcome.UNKNOWN, _unknown())
            return state._replace(phase=Phase.ROLLING_BACK), (*actions, Rollback(state.gtrid, state.participants[0]))
        case ShardBack() | Cancelled():
            return state, ()
    raise _impossible(state, event)


def _preparing(state: State, event: Event) -> Step:
    match event:
        case Prepared(shard):
            return _all_prepared(state._replace(waiting=state.waiting - {shard}))
        case Refused(_, reason) | Cancelled(reason):
            return _roll_back(state, reason)
        case ShardLost(shard, reason) if shard in state.waiting:
            return _roll_back(state, reason)
        case TimedOut():
            return _roll_back(state, error("LOCK_WAIT_TIMEOUT"))
        case ShardLost() | ShardBack():  # its vote is durable
            return state, ()
    raise _impossible(state, event)


def _all_prepared(state: State) -> Step:
    if state.waiting:
        return state, ()
    if state.held:
        return state._replace(phase=Phase.HELD), (Answer(state.gtrid, Outcome.PREPARED),)
    return state._replace(phase=Phase.DECIDING), (Decide(state.gtrid, state.participants),)


def _held(state: State, event: Event) -> Step:
    match event:
        case CommitAsked() if len(state.participants) == 1:  # its commit is durable by itself, and decides
            state = state._replace(phase=Phase.COMMITTING, waiting=frozenset(state.participants))
            return state, (Commit(state.gtrid, state.participants[0]),)
        case CommitAsked():
            return state._replace(phase=Phase.DECIDING), (Decide(state.gtrid, state.participants),)
        case RollbackAsked():
            state = state._replace(phase=Phase.ROLLING_BACK, waiting=frozenset(state.participants))
            return state, tuple(Rollback(state.gtrid, shard) for shard in state.participants)
        case Prepared() | ShardLost() | ShardBack() | TimedOut() | Cancelled():
            return state, ()
    raise _impossible(state, event)


def _deciding(state: State, event: Event) -> Step:
    match event:
        case Decided():
            return _commit(state)
        case DecisionFailed(reason) if state.held:
            return state._replace(phase=Phase.HELD), (Answer(state.gtrid, Outcome.PREPARED, reason),)
        case DecisionUnknown(reason) if state.held:
            return _answer(state, Outcome.UNKNOWN, reason)
        case TimedOut() if state.held:
            return state, (Decide(state.gtrid, state.participants),)
        case DecisionFailed(reason):
            return _roll_back(state, reason)
        case DecisionUnknown() | TimedOut():
            # The record may still reach the disk, and a rollback now could contradict it.
            return state._replace(phase=Phase.SETTLING, settled=True), (Settle(state.gtrid, state.participants),)
        case Prepared() | ShardLost() | ShardBack() | Cancelled():
            return state, ()
    raise _impossible(state, event)


def _settling(state: State, event: Event) -> Step:
    match event:
        case Decided():
            return _commit(state)
        case DecisionFailed(reason):
            return _roll_back(state, reason)
        case DecisionUnknown(reason):
            return _answer(state, Outcome.UNKNOWN, reason)
        case TimedOut():
            state, actions = _answer(state, Outcome.UNKNOWN, _unknown())
            return state, (*actions, Settle(state.gtrid, state.participants))
        case Prepared() | ShardLost() | ShardBack() | Cancelled():
            return state, ()
    raise _impossible(state, event)


def _committing(state: State, event: Event) -> Step:
    match event:
        case Committed(shard):
            decided = not state.held or len(state.participants) > 1
            return _finished(state._replace(waiting=state.waiting - {shard}), Outcome.COMMITTED, forget=decided)
        case TimedOut():
            return state, tuple(Commit(state.gtrid, shard) for shard in sorted(state.waiting))
        case ShardBack(shard) if shard in state.waiting:
            return state, (Commit(state.gtrid, shard),)
        case DecisionFailed() | RolledBack():
            raise _impossible(state, event)
    return state, ()


def _rolling_back(state: State, event: Event) -> Step:
    match event:
        case RolledBack(shard):
            return _finished(state._replace(waiting=state.waiting - {shard}), Outcome.ROLLED_BACK, forget=state.settled)
        case TimedOut():
            return state, tuple(Rollback(state.gtrid, shard) for shard in sorted(state.waiting))
        case ShardBack(shard) if shard in state.waiting:
            return state, (Rollback(state.gtrid, shard),)
        case Decided():
            raise _impossible(state, event)
        case Committed() if len(state.participants) > 1:
            raise _impossible(state, event)
    return state, ()


def _commit(state: State) -> Step:
    state = state._replace(phase=Phase.COMMITTING, waiting=frozenset(state.participants))
    state, actions = _answer(state, Outcome.COMMITTED)
    return state, actions + tuple(Commit(state.gtrid, shard) for shard in state.participants)


def _roll_back(state: State, reason: SqlError | None) -> Step:
    """Roll back every branch, including those that refused or have not voted."""
    state = state._replace(phase=Phase.ROLLING_BACK, waiting=frozenset(state.participants))
    state, actions = _answer(state, Outcome.ROLLED_BACK, reason)
    return state, actions + tuple(Rollback(state.gtrid, shard) for shard in state.participants)


def _finished(state: State, outcome: Outcome, *, forget: bool) -> Step:
    """Finish once no shard is outstanding. An XA client is answered now; other clients already have their answer."""
    if state.waiting:
        return state, ()
    state, actions = _answer(state._replace(phase=Phase.DONE), outcome)
    return state, actions + ((Forget(state.gtrid),) if forget else ())


def _answer(state: State, outcome: Outcome, reason: SqlError | None = None) -> Step:
    if state.answered:
        return state, ()
    return state._replace(answered=True), (Answer(state.gtrid, outcome, reason),)


def _unknown() -> SqlError:
    return error("ERROR_DURING_COMMIT", '"no answer yet: the transaction may or may not be committed"')


def _impossible(state: State, event: Event) -> AssertionError:
    return AssertionError(f"{type(event).__name__} while {state.phase.value}: {event}, {state}")
