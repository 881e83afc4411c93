"""The sentences with which an agent reports its actions. `decide` supplies the reasons."""

from __future__ import annotations

from typing import Final

from fauna.cluster.failover.decide import Action, Do
from fauna.cluster.topology import Group

# `{}` stands for the other node that the action names.
_STEPS: Final = {
    Do.BOOTSTRAP: "is creating the replica group",
    Do.REGISTER: "is catching up with the primary in order to join the group",
    Do.MOVE: "is publishing its new address",
    Do.START: "is starting its server as a replica",
    Do.START_LEADING: "is starting its server as the last primary",
    Do.FOLLOW: "is connecting its server to {}",
    Do.ACQUIRE_LEASE: "is requesting the leader lease, which is free",
    Do.FENCE: "is fencing the voters and waiting until they have applied what they received",
    Do.CATCH_UP: "is catching up with {}, which has newer transactions",
    Do.ATTACH: "is telling the other nodes to replicate from it",
    Do.BEGIN: "is waiting for a replica to acknowledge the first commit of its epoch",
    Do.DECIDING: "is publishing itself as the primary",
    Do.ALLOW: "is enabling writes on its server",
    Do.OPEN: "is opening the group to clients",
    Do.TELL_ALONE: "is telling the query nodes whether it can commit",
    Do.SWITCHOVER: "is preparing a switchover to {}",
}
# The kind of each role change, and what the node does.
_ROLE_CHANGES: Final = {
    Do.CLONE: ("clone", "is cloning the data of {}"),
    Do.FOLLOW: ("reattach", "now replicates from {}"),
    Do.SHUT: ("fencing", "stopped accepting writes"),
    Do.DECIDING: ("promotion", "became the primary"),
}
# These take effect even if the action then fails, or they take long, so they are reported first.
REPORTED_BEFORE: Final = frozenset({Do.CLONE, Do.SHUT, Do.RESIGN})


def step(me: str, action: Action) -> str:
    """Return the log line for an action that is about to begin."""
    doing = _STEPS.get(action.do, f"is performing the step '{action.do.name.lower()}' {{}}").format(action.of).strip()
    return f"{me} {doing} because {action.why}." if action.why and action.do not in _ROLE_CHANGES else f"{me} {doing}."


def role_change(me: str, group: Group | None, action: Action) -> tuple[str, str] | None:
    """Return the kind of role change that the action is and what the node does, or None if its role stays the same."""
    if action.do is Do.RESIGN:
        return "resignation", "resigned as primary" if group is not None and group.primary == me else "abandoned its takeover"
    found = _ROLE_CHANGES.get(action.do)
    return (found[0], found[1].format(action.of)) if found is not None else None
