"""Rolling upgrade: data nodes restart one at a time with the installed programs while clients keep working."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import Final

from fauna.cluster.admin import group_of, groups_of, shard_of, switch_over
from fauna.cluster.mariadb.lag import CAUGHT_UP_MS
from fauna.cluster.peer_client import Peers
from fauna.cluster.status import ClusterTarget, NodeStatus
from fauna.cluster.tls import client_context
from fauna.cluster.topology import Group
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

_BACK_S_MAX: Final = 900.0  # MariaDB may have to recover and to upgrade its system tables
_STEADY_S: Final = 1.0
_POLL_INTERVAL_S: Final = 0.25
_SWITCHOVER_S_MAX: Final = 60.0
_ASKED_S_MAX: Final = 10.0

StepCallback = Callable[[str], None]


def upgrade(cluster: ClusterTarget, names: Sequence[str], tell: StepCallback) -> None:
    """Restart the named nodes, or all if `names` is empty, shard by shard. Each primary goes last, after a switchover.

    The upgrade stops at the first node that does not come back, and leaves the others as they are.
    """
    with closing(cluster.coordinator.open()) as coordinator:
        for name in names:
            shard_of(coordinator, name)
        for shard, group in (groups_of(coordinator) or {0: group_of(coordinator)}).items():
            chosen = [name for name in group.members if not names or name in names]
            for name in sorted(chosen, key=lambda name: (name == group.primary, name in group.voters, name)):
                _hand_over(coordinator, name, group, _wait_until_healthy(cluster, shard), tell)
                tell(f"{name} runs {_restart(cluster, coordinator, name, shard)}")


def _hand_over(coordinator: Coordinator, name: str, group: Group, nodes: dict[str, NodeStatus], tell: StepCallback) -> None:
    """Switch to the voter with the least lag if the named node is the primary."""
    if nodes[name].role != "primary":
        return
    others = [each for each in nodes.values() if each.name != name and each.name in group.voters]
    if not others:
        raise FaunaError(f"'{name}' is the primary, and no other node can take over: add a node first (faunadb cluster add-node)")
    target = min(others, key=lambda each: (each.lag_ms, each.name)).name
    switch_over(coordinator, target, _SWITCHOVER_S_MAX)
    tell(f"{target} is the primary")


def _restart(cluster: ClusterTarget, coordinator: Coordinator, name: str, shard: int) -> str:
    """Restart a node, wait until it replicates again, and return its versions."""
    former = _wait_until_healthy(cluster, shard)[name].pid
    peers = Peers("upgrade", client_context(cluster.certificates))
    try:
        peers.ask(group_of(coordinator, shard).members[name].address, {"ask": "restart"}, _ASKED_S_MAX)
    finally:
        peers.close()
    ends_s, steady_s = time.monotonic() + _BACK_S_MAX, 0.0
    while time.monotonic() < ends_s:
        found = {each.name: each for each in cluster.statuses()}.get(name)
        if found is None or found.pid in (None, former) or _problem(found):
            steady_s = 0.0
        elif not steady_s:
            steady_s = time.monotonic()
        elif time.monotonic() > steady_s + _STEADY_S:
            return " on MariaDB ".join(("FaunaDB " + found.versions[0], found.versions[1])) if found.versions else ""
        time.sleep(_POLL_INTERVAL_S)
    raise FaunaError(
        f"'{name}' did not restart within {_BACK_S_MAX:.0f} s; no other node was touched. Check its log, and that "
        "its service manager restarts it (Restart=always)"
    )


def _wait_until_healthy(cluster: ClusterTarget, shard: int) -> dict[str, NodeStatus]:
    """Wait until a shard's nodes are healthy, so that a replica remains during a restart. A failover may be in progress."""
    ends_s = time.monotonic() + _SWITCHOVER_S_MAX
    while True:
        nodes = {node.name: node for node in cluster.statuses() if node.shard == shard}
        problems = [f"{name} {problem}" for name, node in nodes.items() if (problem := _problem(node))]
        if not problems and any(node.role == "primary" for node in nodes.values()):
            return nodes
        if time.monotonic() > ends_s:
            raise FaunaError(f"{', '.join(problems) or 'there is no primary'}: fix that first (see faunadb cluster check)")
        time.sleep(_POLL_INTERVAL_S)


def _problem(node: NodeStatus) -> str:
    if node.state != "up":
        return f"is {node.state}"
    if node.role == "replica" and (node.lag_ms is None or node.lag_ms >= CAUGHT_UP_MS):
        return "is not replicating" if node.lag_ms is None else f"is {node.lag_ms} ms behind"
    return ""
