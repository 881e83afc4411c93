"""Operator commands on replica groups: switchover, removing a member, resuming automatic failover and adding or removing a shard.

Each change is one compare-and-set of a group. The agents see the change and act on it.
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
from fauna.cluster.topology import SHARDS, Group, State, count_to_json, group_key, node_lease, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

_ACKNOWLEDGED_S_MAX: Final = 15.0


def read_group(coordinator: Coordinator, shard: int) -> Group | None:
    """Return a shard's replica group, or None if it does not exist yet."""
    return Group.stored_in(coordinator.read(group_key(shard)))


def is_retired(coordinator: Coordinator, shard: int) -> bool:
    """Return whether the shard has been removed and not added again."""
    return coordinator.read(group_key(shard)) is not None and read_group(coordinator, shard) is None


def group_of(coordinator: Coordinator, shard: int = 0) -> Group:
    """Return a shard's replica group; raise FaunaError if it does not exist yet."""
    group = read_group(coordinator, shard)
    if group is None:
        raise _no_group(shard)
    return group


def groups_of(coordinator: Coordinator) -> dict[int, Group]:
    """Return the existing groups by shard, including that of a shard which is being added."""
    found = {shard: read_group(coordinator, shard) for shard in range(shard_count(coordinator) + 1)}
    return {shard: group for shard, group in found.items() if group is not None}


def shard_of(coordinator: Coordinator, name: str) -> int:
    """Return the shard of a data node; raise FaunaError if it is not a member of any group."""
    shards = {member: shard for shard, group in groups_of(coordinator).items() for member in group.members}
    if not shards:
        raise _no_group(0)
    if name not in shards:
        raise FaunaError(f"'{name}' is not a member; the members are: {', '.join(sorted(shards))}")
    return shards[name]


def _no_group(shard: int) -> FaunaError:
    return FaunaError(
        f"{f'shard {shard}' if shard else 'the cluster'} has no replica group yet: start its first data node. If its nodes "
        "have data, the coordinator has lost its own: stop them, and start the last primary with --found"
    )


def change_group(coordinator: Coordinator, change: Callable[[Group], Group], shard: int = 0) -> Group:
    """Replace a shard's group with `change(group)`, retrying after a concurrent update."""
    while True:
        stored = coordinator.read(group_key(shard))
        if (before := Group.stored_in(stored)) is None:
            raise _no_group(shard)
        group = change(before)
        if coordinator.compare_and_set(group_key(shard), stored, group.to_json()) is not None:
            return group


def set_shard_count(coordinator: Coordinator, count: int) -> None:
    """Change the number of shards, whose groups must all exist. Repeat the call if it fails."""
    for shard in range(count):
        group_of(coordinator, shard)
    for shard in range(count):  # first, so that a release that knows only one shard never sees a part of a larger cluster
        change_group(coordinator, lambda group: replace(group, shards=count), shard)
    while coordinator.compare_and_set(SHARDS, coordinator.read(SHARDS), count_to_json(count)) is None:
        pass


def retire_group(coordinator: Coordinator, shard: int) -> None:
    """Forget the group of a shard that is not counted, if it has one. Its agents exit."""
    if shard < shard_count(coordinator):
        raise FaunaError(f"shard {shard} is in use, so its replica group cannot be removed")
    if read_group(coordinator, shard) is not None:
        change_group(coordinator, lambda group: Group(group.cluster, group.epoch, origin=group.origin, retired=True), shard)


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
    """Make the named voter its shard's primary. After a refusal or a timeout, the primary stays. `cut_off` is as in `Group`."""
    shard = next((shard for shard, group in groups_of(coordinator).items() if name in group.members), 0)

    def want(group: Group) -> Group:
        if name not in group.voters:
            raise FaunaError(f"'{name}' cannot become primary; the voting nodes are: {', '.join(sorted(group.voters))}")
        if group.state is not State.OPEN:
            raise FaunaError("a switchover needs a primary, and there is none now; see faunadb cluster status")
        return replace(group, candidate=name, cut_off=cut_off)

    def is_primary() -> bool:
        group = group_of(coordinator, shard)
        return group.primary == name and group.state is State.OPEN

    if is_primary():
        return
    change_group(coordinator, want, shard)
    if not wait_for_change(coordinator, group_key(shard), is_primary, timeout_s):
        change_group(coordinator, lambda group: replace(group, candidate=None), shard)
        raise FaunaError(
            f"'{name}' did not become primary within {timeout_s:.0f} s; '{group_of(coordinator, shard).primary}' remains primary"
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
    shard = shard_of(coordinator, name)
    group = group_of(coordinator, shard)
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

    change_group(coordinator, without, shard)


def remove_stopped_member(coordinator: Coordinator, name: str, certificates: Path) -> None:
    """Remove a node on another machine, whose agent the operator has stopped or which is permanently dead."""
    must_be_removable(group_of(coordinator, shard_of(coordinator, name)), name)
    if coordinator.lease(node_lease(name)) is not None:
        raise FaunaError(f"'{name}' is still running: stop its agent first (systemctl stop, or SIGTERM), and wait a few seconds")
    take_out(coordinator, name, certificates)


def allow_failovers(coordinator: Coordinator, shard: int | None = None) -> bool:
    """Resume automatic failover on one shard or on all. Return False if it was not paused."""
    groups = groups_of(coordinator) if shard is None else {}
    groups = groups or {shard or 0: group_of(coordinator, shard or 0)}
    paused = [each for each, group in groups.items() if group.paused]
    for each in paused:
        change_group(coordinator, lambda group: replace(group, paused=False, failovers=()), each)
    return bool(paused)
