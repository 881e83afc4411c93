"""Operator commands on a replica group: switchover, removing a member and resuming automatic failover.

Each command is one compare-and-set of the group. The agents see the change and act on it.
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

_NONE_YET: Final = "the cluster has no replica group yet: start its first data node"
_ACKNOWLEDGED_S_MAX: Final = 15.0


def group_of(coordinator: Coordinator) -> Group:
    """Return the replica group; raise FaunaError if it does not exist yet."""
    stored = coordinator.read(GROUP)
    if stored is None:
        raise FaunaError(_NONE_YET)
    return Group.from_json(stored.value)


def change_group(coordinator: Coordinator, change: Callable[[Group], Group]) -> Group:
    """Replace the group with `change(group)`, retrying after a concurrent update."""
    while True:
        stored = coordinator.read(GROUP)
        if stored is None:
            raise FaunaError(_NONE_YET)
        group = change(Group.from_json(stored.value))
        if coordinator.compare_and_set(GROUP, stored, group.to_json()) is not None:
            return group


def wait_for_change(coordinator: Coordinator, name: str, is_so: Callable[[], bool], timeout_s: float) -> bool:
    """Wait until `is_so()` is true, checking it at each change of `name`. Return False on timeout."""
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


def switch_over(coordinator: Coordinator, name: str, timeout_s: float, *, cut_off: bool = False) -> None:
    """Make the named voter the primary. After a refusal or a timeout, the current primary stays. `cut_off` is as in `Group`."""

    def want(group: Group) -> Group:
        if name not in group.voters:
            raise FaunaError(f"'{name}' cannot become primary; the voting nodes are: {', '.join(sorted(group.voters))}")
        if group.state is not State.OPEN:
            raise FaunaError("a switchover needs a primary, and there is none now; see faunadb cluster status")
        return replace(group, candidate=name, cut_off=cut_off)

    def is_primary() -> bool:
        group = group_of(coordinator)
        return group.primary == name and group.state is State.OPEN

    if is_primary():
        return
    change_group(coordinator, want)
    if not wait_for_change(coordinator, GROUP, is_primary, timeout_s):
        change_group(coordinator, lambda group: replace(group, candidate=None))
        raise FaunaError(
            f"'{name}' did not become primary within {timeout_s:.0f} s; '{group_of(coordinator).primary}' remains primary"
        )


def must_be_removable(group: Group, name: str) -> None:
    """Raise FaunaError unless the node is a member other than the primary, and two voters would remain."""
    if name not in group.members:
        raise FaunaError(f"'{name}' is not a member; the members are: {', '.join(sorted(group.members))}")
    if name == group.primary:
        raise FaunaError(f"'{name}' is the primary: switch to another node first (faunadb cluster switchover)")
    if name in group.voters and len(group.voters) <= 2:
        raise FaunaError(f"without '{name}' no replica could acknowledge a commit: add a node first (faunadb cluster add-node)")


def take_out(coordinator: Coordinator, name: str, certificates: Path) -> None:
    """Remove a stopped node from the group.

    Commits that only this node acknowledged would be lost if the primary failed. The node therefore stays a member until a
    remaining voter has acknowledged a new commit, and so has all earlier ones.
    """
    group = group_of(coordinator)
    must_be_removable(group, name)
    remaining = sorted(group.voters - {name, group.primary})
    if group.leader is None:
        raise FaunaError("a node cannot be removed while there is no primary; see faunadb cluster status")
    if remaining:
        peers = Peers(name, client_context(certificates))
        try:
            peers.ask(group.leader.address, {"ask": "remove", "member": name}, _ACKNOWLEDGED_S_MAX)
        finally:
            peers.close()

    def without(now: Group) -> Group:
        must_be_removable(now, name)
        if (now.primary, now.epoch) != (group.primary, group.epoch):
            raise FaunaError("the primary changed during the removal: try again")
        return now.without_member(name)

    change_group(coordinator, without)


def remove_stopped_member(coordinator: Coordinator, name: str, certificates: Path) -> None:
    """Remove a node on another machine, whose agent the operator has stopped or which is permanently dead."""
    must_be_removable(group_of(coordinator), name)
    if coordinator.lease(node_lease(name)) is not None:
        raise FaunaError(f"'{name}' is still running: stop its agent first (systemctl stop, or SIGTERM), and wait a few seconds")
    take_out(coordinator, name, certificates)


def allow_failovers(coordinator: Coordinator) -> bool:
    """Resume automatic failover. Return False if it was not paused."""
    if not group_of(coordinator).paused:
        return False
    change_group(coordinator, lambda group: replace(group, paused=False, failovers=()))
    return True
