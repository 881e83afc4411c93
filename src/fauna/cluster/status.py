"""The status of a cluster's nodes on any machines. The coordinator lists them, and data nodes are asked directly."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from fauna.cluster.admin import group_of, groups_of
from fauna.cluster.peer_client import Peers
from fauna.cluster.role_changes import RoleChange, read_role_changes
from fauna.cluster.tls import client_context
from fauna.cluster.topology import Member, host_and_port, node_lease, query_lease, shard_count
from fauna.coordinator.addresses import CoordinatorAddress
from fauna.coordinator.host_lookup import connect
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError

ANSWER_S_MAX: Final = 1.5
NEARLY_FULL: Final = 0.8  # the share of a connection limit from which `cluster check` warns
_CONNECT_S_MAX: Final = 1.0
_THREADS: Final = 16


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """The status of one node.

    kind        `data`, `query` or `coordinator`
    role        `primary` or `replica`, for a responding data node
    shard       a data node's shard
    pid         for a data node, that of its MariaDB server; None if not running or unknown
    state       `up`, `down`, or `silent` (running but not responding)
    clock_ms    how far a data node's clock is ahead of the local one; 0 if within the round-trip time
    versions    the FaunaDB and MariaDB versions of a responding data node
    free_bytes  the free disk space of a responding data node
    host        the node's host
    problem     the reason why it does not respond
    http_port   in a local cluster, the port of its health checks and metrics
    ledger      the last report of a data node's ledger; None with --chain off
    source      the address of the server that a replica follows
    """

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
    http_port: int | None = None
    ledger: dict[str, Any] | None = None
    source: str = ""


def asked(name: str, address: str, peers: Peers, shard: int = 0) -> NodeStatus:
    """Ask a data node's agent for its status, which is `silent` if there is no reply."""
    host, port = host_and_port(address)
    asked_us = time.time_ns() // 1000
    answer: dict[str, Any] = {}
    problem = ""
    try:
        answer = peers.ask(address, {"status": True, "shard": shard}, ANSWER_S_MAX)
        problem = answer.get("problem", "")
    except FaunaError as silent:
        problem = str(silent)
    state = "silent" if problem else "down" if answer["pid"] is None else "up"
    return NodeStatus(
        name, "data", answer.get("role") if state == "up" else None, shard, answer.get("pid"), int(answer.get("port", port + 1)),
        answer.get("lag_ms"), answer.get("epoch"), state, _ahead_ms(answer.get("utc_us"), asked_us),
        (answer["faunadb"], answer["mariadb"]) if answer.get("mariadb") else None, answer.get("free_bytes"), host, problem,
        ledger=answer.get("ledger"), source=answer.get("source", ""),
    )  # fmt: skip


def _ahead_ms(theirs_us: int | None, asked_us: int) -> int:
    now_us = time.time_ns() // 1000
    if theirs_us is None or asked_us <= theirs_us <= now_us:
        return 0
    return (theirs_us - (now_us if theirs_us > now_us else asked_us)) // 1000


def statuses(address: CoordinatorAddress, certificates: Path) -> list[NodeStatus]:
    """Return the status of all nodes ever registered: data nodes, then query nodes and the coordinator's members."""
    with contextlib.closing(address.open()) as coordinator, ThreadPoolExecutor(_THREADS) as threads:
        peers = Peers("status", client_context(certificates))
        try:
            members = threads.map(member_status, *zip(*address.members, strict=True))
            return [*node_statuses(coordinator, peers), *members]
        finally:
            peers.close()


def node_statuses(coordinator: Coordinator, peers: Peers) -> list[NodeStatus]:
    """Return the status of the data nodes, then that of the query nodes."""
    with ThreadPoolExecutor(_THREADS) as threads:
        data = [
            threads.submit(_data, name, member, shard, peers, coordinator)
            for shard, group in (groups_of(coordinator) or {0: group_of(coordinator)}).items()
            for name, member in sorted(group.members.items())
        ]
        return [*(each.result() for each in data), *_query_nodes(coordinator)]


def _data(name: str, member: Member, shard: int, peers: Peers, coordinator: Coordinator) -> NodeStatus:
    status = asked(name, member.address, peers, shard)
    if status.state == "silent" and coordinator.lease(node_lease(name)) is None:
        return _plain(name, "data", member.address, "down", shard)
    return status


def _query_nodes(coordinator: Coordinator) -> Iterator[NodeStatus]:
    prefix = query_lease("")
    for lease in coordinator.leases(prefix):
        stored = coordinator.read(lease.name)
        if stored is not None:
            yield _plain(lease.name.removeprefix(prefix), "query", json.loads(stored.value)["address"], "up")


def member_status(host: str, port: int) -> NodeStatus:
    """Return the status of one of the coordinator's servers."""
    try:
        connect((host, port), _CONNECT_S_MAX).close()
    except OSError:
        return _plain(f"{host}:{port}", "coordinator", f"{host}:{port}", "down")
    return _plain(f"{host}:{port}", "coordinator", f"{host}:{port}", "up")


def _plain(name: str, kind: str, address: str, state: str, shard: int | None = None) -> NodeStatus:
    host, port = host_and_port(address)
    return NodeStatus(name, kind, None, shard, None, port, None, None, state, host=host)


def shards_in(nodes: list[NodeStatus]) -> list[int]:
    """Return the shards that these nodes belong to, in order."""
    return sorted({node.shard for node in nodes if node.shard is not None})


@dataclass(frozen=True, slots=True)
class ClusterTarget:
    """A cluster as an operator's command reaches it.

    certificates  the certificate directory of one of its nodes
    statuses      returns the current status of its nodes
    """

    coordinator: CoordinatorAddress
    certificates: Path
    statuses: Callable[[], list[NodeStatus]]

    def role_changes(self, nodes: list[NodeStatus]) -> list[RoleChange] | None:
        """Return the stored role changes, or None if the coordinator is unavailable."""
        return self._read(read_role_changes, nodes)

    def missing_shards(self, nodes: list[NodeStatus]) -> list[int]:
        """Return the shards that no data node has joined; none if the coordinator is unavailable."""
        return sorted(set(range(self._read(shard_count, nodes) or 0)) - set(shards_in(nodes)))

    def _read[Value](self, read: Callable[[Coordinator], Value], nodes: list[NodeStatus]) -> Value | None:
        """Read from the coordinator; return None if it does not answer or `nodes` shows it without a quorum."""
        members = [node.state == "up" for node in nodes if node.kind == "coordinator"]
        if 2 * sum(members) <= len(members):
            return None
        try:
            with contextlib.closing(self.coordinator.open()) as coordinator:
                return read(coordinator)
        except FaunaError:
            return None
