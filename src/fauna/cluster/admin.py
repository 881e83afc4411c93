"""What a person changes in a replica group: who leads, who belongs to it, and whether it helps itself.

Each is one compare-and-set of the group; the agents see it and do what follows.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from fauna.cluster.peer_client import Peers
from fauna.cluster.tls import client_context
from fauna.cluster.topology import GROUP, Group, State, node_lease
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

_NONE_YET: Final = "the cluster has no group yet: its first data node makes one"
_ACKNOWLEDGED_S_MAX: Final = 15.0


def group_of(coordinator: Coordinator) -> Group:
    """FaunaError when there is none yet."""
    stored = coordinator.read(GROUP)
    if stored is None:
        raise FaunaError(_NONE_YET)
    return Group.from_json(stored.value)


def change_group(coordinator: Coordinator, change: Callable[[Group], Group]) -> Group:
    """Replace the group by what `change` makes of it, again when somebody else was quicker."""
    while True:
        stored = coordinator.read(GROUP)
        if stored is None:
            raise FaunaError(_NONE_YET)
        group = change(Group.from_json(stored.value))
        if coordinator.compare_and_set(GROUP, stored, group.to_json()) is not None:
            return group


def wait_for_change(coordinator: Coordinator, name: str, is_so: Callable[[], bool], timeout_s: float) -> bool:
    """Look again each time that the coordinator tells of a change of `name`.  False when it takes too long."""
    ends_s = time.monotonic() + timeout_s
    changed = threading.Event()
    end_watch = coordinator.watch(name, changed.set)
    try:
        while not is_so():
            if not changed.wait(max(0.0, ends_s - time.monotonic())):
                return is_so()
            changed.clear()
        return True
    finally:
        end_watch()


def switch_over(coordinator: Coordinator, name: str, timeout_s: float) -> None:
    """Have the voter of that name lead.  What was refused or not done in time leaves the one that leads now."""

    def want(group: Group) -> Group:
        if name not in group.voters:
            raise FaunaError(f"'{name}' cannot lead; these can: {', '.join(sorted(group.voters))}")
        if group.state is not State.OPEN:
            raise FaunaError("nobody leads now, so nobody can hand over; see faunadb cluster status")
        return replace(group, candidate=name)

    def is_primary() -> bool:
        group = group_of(coordinator)
        return group.primary == name and group.state is State.OPEN

    if is_primary():
        return
    change_group(coordinator, want)
    if not wait_for_change(coordinator, GROUP, is_primary, timeout_s):
        change_group(coordinator, lambda group: replace(group, candidate=None))
        raise FaunaError(f"'{name}' has not taken over in {timeout_s:.0f} s; '{group_of(coordinator).primary}' goes on")


def must_be_removable(group: Group, name: str) -> None:
    """FaunaError for who leads, and for the last but one who may."""
    if name not in group.members:
        raise FaunaError(f"'{name}' is no member; these are: {', '.join(sorted(group.members))}")
    if name == group.primary:
        raise FaunaError(f"'{name}' leads: let another node do that first (faunadb cluster switchover)")
    if name in group.voters and len(group.voters) <= 2:
        raise FaunaError(f"without '{name}' nobody could acknowledge a commit: add a node first (faunadb cluster add-node)")


def take_out(coordinator: Coordinator, name: str, certificates: Path) -> None:
    """Make a node that has ended no member any more.

    What only it had acknowledged would be lost with the primary.  So it stays a member until one that remains has acknowledged a
    commit of now, and so has everything before it, too.
    """
    group = group_of(coordinator)
    must_be_removable(group, name)
    remaining = sorted(group.voters - {name, group.primary})
    if group.leader is None:
        raise FaunaError("nobody leads now; a node can be taken out when somebody does")
    if remaining:
        peers = Peers(name, client_context(certificates))
        try:
            peers.ask(group.leader.address, {"ask": "remove", "member": name}, _ACKNOWLEDGED_S_MAX)
        finally:
            peers.close()

    def without(now: Group) -> Group:
        must_be_removable(now, name)
        if (now.primary, now.epoch) != (group.primary, group.epoch):
            raise FaunaError("another node has begun to lead meanwhile: try again")
        return now.without_member(name)

    change_group(coordinator, without)


def take_out_ended(coordinator: Coordinator, name: str, certificates: Path) -> None:
    """The same for a node on another machine: whoever keeps that has ended its agent, or it will never live again."""
    must_be_removable(group_of(coordinator), name)
    if coordinator.lease(node_lease(name)) is not None:
        raise FaunaError(f"'{name}' lives: end its agent first (systemctl stop, or SIGTERM), and wait a few seconds")
    take_out(coordinator, name, certificates)


def allow_failovers(coordinator: Coordinator) -> bool:
    """Let nodes take over by themselves again.  False when they do."""
    if not group_of(coordinator).paused:
        return False
    change_group(coordinator, lambda group: replace(group, paused=False, failovers=()))
    return True
