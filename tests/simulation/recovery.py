"""The recovery that two-phase commit expects after a crash, as a pure function of the durable state."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import Enum
from typing import NamedTuple

from fauna.txn.two_phase import Action, Commit, Forget, Rollback


class Verdict(Enum):
    COMMIT = "commit"
    ABORT = "abort"


class Decision(NamedTuple):
    """The recorded outcome of a transaction, and the shards that must finish before the record may be forgotten."""

    verdict: Verdict
    participants: tuple[int, ...]


def recover(
    decisions: Mapping[str, Decision], prepared: Mapping[int, Collection[str]], held: Collection[str] = ()
) -> tuple[Action, ...]:
    """Return the remaining actions, given the durable records and the prepared branches of each responding shard.

    A missing COMMIT record means abort, so none may still be in the process of being written. Running transactions (if only a
    shard was down) must be in `held`, and are left alone. Call again with the new state until nothing is returned. A record
    is forgotten in a later round than its commits, and only once all its participants have responded.
    """
    finish = tuple(
        Commit(gtrid, shard) if is_committed(decisions, gtrid) else Rollback(gtrid, shard)
        for shard in sorted(prepared)
        for gtrid in sorted(prepared[shard])
        if gtrid not in held
    )
    forget = tuple(
        Forget(gtrid)
        for gtrid, decision in sorted(decisions.items())
        if gtrid not in held and all(s in prepared and gtrid not in prepared[s] for s in decision.participants)
    )
    return finish + forget


def is_committed(decisions: Mapping[str, Decision], gtrid: str) -> bool:
    return gtrid in decisions and decisions[gtrid].verdict is Verdict.COMMIT
