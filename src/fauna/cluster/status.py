"""How each node of a cluster is, wherever it runs: the coordinator knows who there is, and data nodes are asked themselves."""

from __future__ import annotations

import contextlib
import json
import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from fauna.cluster.admin import group_of
from fauna.cluster.peer_client import Peers
from fauna.cluster.tls import client_context
from fauna.cluster.topology import Member, host_and_port, node_lease, query_lease
from fauna.coordinator.addresses import CoordinatorAddress
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

ANSWER_S_MAX: Final = 1.5
_CONNECT_S_MAX: Final = 1.0
_THREADS: Final = 16


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """kind   `data`, `query` or `coordinator`
    role   `primary` or `replica` of a data node that answers
    pid    of a data node: its MariaDB server's; None when it does not run, or nobody here knows
    state  `up`, `down`, or `silent`: it runs and does not answer
    clock_ms  how far a data node's clock is before ours; 0 when it differs by no more than the answer took
    versions  of a data node that answers: FaunaDB's and MariaDB's
    free_bytes  on the disk of a data node that answers
    host   where it is
    problem  why it does not answer"""

    name: str
    kind: str
    role: str | None
    shard: int | None
    pid: int | None
    port: int
    lag_ms: int | None
    epoch: int | None
    state: str
    clock_ms: int = 0
    versions: tuple[str, str] | None = None
    free_bytes: int | None = None
    host: str = "127.0.0.1"
    problem: str = ""


def asked(name: str, address: str, peers: Peers) -> NodeStatus:
    """What a data node's agent says; `silent` when it says nothing."""
    host, port = host_and_port(address)
    asked_us = time.time_ns() // 1000
    answer: dict[str, Any] = {}
    problem = ""
    try:
        answer = peers.ask(address, {"status": True}, ANSWER_S_MAX)
        problem = answer.get("problem", "")
    except FaunaError as silent:
        problem = str(silent)
    state = "silent" if problem else "down" if answer["pid"] is None else "up"
    return NodeStatus(
        name, "data", answer.get("role") if state == "up" else None, 0, answer.get("pid"), int(answer.get("port", port + 1)),
        answer.get("lag_ms"), answer.get("epoch"), state, _ahead_ms(answer.get("utc_us"), asked_us),
        (answer["faunadb"], answer["mariadb"]) if answer.get("mariadb") else None, answer.get("free_bytes"), host, problem,
    )  # fmt: skip


def _ahead_ms(theirs_us: int | None, asked_us: int) -> int:
    now_us = time.time_ns() // 1000
    if theirs_us is None or asked_us <= theirs_us <= now_us:
        return 0
    return (theirs_us - (now_us if theirs_us > now_us else asked_us)) // 1000


def statuses(address: CoordinatorAddress, certificates: Path) -> list[NodeStatus]:
    """Of all who have ever belonged to it, data nodes first, then query nodes and the coordinator's."""
    with contextlib.closing(address.open()) as coordinator, ThreadPoolExecutor(_THREADS) as threads:
        peers = Peers("status", client_context(certificates))
        try:
            data = [
                threads.submit(_data, name, member, peers, coordinator)
                for name, member in sorted(group_of(coordinator).members.items())
            ]
            members = list(threads.map(_member, *zip(*address.members, strict=True)))
            return [*(each.result() for each in data), *_query_nodes(coordinator), *members]
        finally:
            peers.close()


def _data(name: str, member: Member, peers: Peers, coordinator: Coordinator) -> NodeStatus:
    status = asked(name, member.address, peers)
    if status.state == "silent" and coordinator.lease(node_lease(name)) is None:
        return _plain(name, "data", member.address, "down")
    return status


def _query_nodes(coordinator: Coordinator) -> Iterator[NodeStatus]:
    prefix = query_lease("")
    for lease in coordinator.leases(prefix):
        stored = coordinator.read(lease.name)
        if stored is not None:
            yield _plain(lease.name.removeprefix(prefix), "query", json.loads(stored.value)["address"], "up")


def _member(host: str, port: int) -> NodeStatus:
    try:
        socket.create_connection((host, port), _CONNECT_S_MAX).close()
    except OSError:
        return _plain(f"{host}:{port}", "coordinator", f"{host}:{port}", "down")
    return _plain(f"{host}:{port}", "coordinator", f"{host}:{port}", "up")


def _plain(name: str, kind: str, address: str, state: str) -> NodeStatus:
    host, port = host_and_port(address)
    return NodeStatus(name, kind, None, 0 if kind == "data" else None, None, port, None, None, state, host=host)


@dataclass(frozen=True, slots=True)
class ClusterTarget:
    """A cluster as somebody reaches it who keeps it.

    certificates  of one who belongs to it
    statuses      how its nodes are now
    """

    coordinator: CoordinatorAddress
    certificates: Path
    statuses: Callable[[], list[NodeStatus]]
