"""The topology of a cluster, as a query node learns it from the coordinator and the agents."""

from __future__ import annotations

import asyncio
import ssl
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from typing import Final

from msgspec.structs import replace

from fauna.cluster.admin import groups_of
from fauna.cluster.peer_client import Peers
from fauna.cluster.role_changes import read_role_changes
from fauna.cluster.status import member_status, node_statuses
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.web.api.documents import ClusterEvent, Health, Node, Shard, Topology
from fauna.web.write_pauses import WritePauses

FRESH_S: Final = 0.75  # all clients share one answer for this long
_ANSWER_S_MAX: Final = 5.0
_GONE_MAX: Final = 32


class ClusterNodes:
    """The source of the topology. A query node that has left stays listed as down, up to `_GONE_MAX` of them."""

    def __init__(
        self,
        coordinator: Coordinator,
        members: Sequence[tuple[str, int]],
        name: str,
        tls: ssl.SSLContext | None,
        pauses: WritePauses,
    ) -> None:
        self._members = members
        self._coordinator = coordinator
        self._name = name
        self._tls = tls or ssl.create_default_context()
        self._pauses = pauses
        self._known = Topology("cluster", Health(), [])
        self._asking: asyncio.Future[Topology] | None = None
        self._asked_s = 0.0

    async def topology(self) -> Topology:
        if self._asking is None or (self._asking.done() and time.monotonic() > self._asked_s + FRESH_S):
            self._asked_s = time.monotonic()
            self._asking = asyncio.ensure_future(asyncio.to_thread(self._ask))
        await asyncio.wait([self._asking], timeout=max(0.0, self._asked_s + _ANSWER_S_MAX - time.monotonic()))
        known = self._asking.result() if self._asking.done() else self._last_known()
        health = Health(*self._pauses.monitor.health())
        pauses = [
            ClusterEvent(
                datetime.fromtimestamp(each.ended_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z"), self._name,
                "pause", 0, f"Writes paused for {each.duration_ms / 1000:.1f} s: {each.reason}.", each.duration_ms,
            )
            for each in self._pauses.pauses
        ]  # fmt: skip
        events = sorted([*known.events, *pauses], key=lambda each: each.time)
        return replace(known, health=known.health if health == Health() else health, events=events)

    def _last_known(self) -> Topology:
        return replace(self._known, health=Health("degraded", "the coordinator does not answer"), current=False)

    def _ask(self) -> Topology:
        peers = Peers(self._name, self._tls)
        try:
            with ThreadPoolExecutor() as threads:
                members = [threads.submit(member_status, *each) for each in self._members]
                groups, statuses = groups_of(self._coordinator), node_statuses(self._coordinator, peers)
                statuses += [each.result() for each in members]
            changes = read_role_changes(self._coordinator)
        except FaunaError:
            return self._last_known()
        finally:
            peers.close()
        nodes = [Node(n.name, n.kind, n.role, n.shard, n.state, n.lag_ms, n.host, n.port, n.problem) for n in statuses]
        failed = [node.name for node in nodes if node.state != "up"]
        names = {node.name for node in nodes}
        gone = [replace(node, state="down") for node in self._known.nodes if node.kind == "query" and node.name not in names]
        primaries = {node.name for node in nodes if node.role == "primary"}  # only a node that answers has a role
        shards = [
            Shard(
                shard,
                group.leader is not None and not group.alone and group.primary in primaries,
                primary=group.primary if group.leader else None,
                epoch=group.epoch,
            )
            for shard, group in groups.items()
        ]
        self._known = Topology(
            "cluster",
            Health("degraded", f"not running or not answering: {', '.join(failed)}") if failed else Health(),
            shards,
            sorted([*nodes, *gone[:_GONE_MAX]], key=lambda node: node.name),
            [ClusterEvent(each.time, each.node, each.kind, each.epoch, each.message) for each in changes],
        )
        return self._known
