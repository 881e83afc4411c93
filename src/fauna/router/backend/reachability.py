"""Switchover away from a primary that no query node can reach.

Such a primary keeps its lease, because the coordinator and the replicas still hear it, but it serves nobody. A query node that
is cut off reports, in the coordinator, the voters that it does reach. Once every query node has reported and they all reach one
replica, they request an ordinary switchover to it.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import ssl
import time
from collections.abc import Callable
from typing import Any, Final

from fauna.cluster.admin import group_of, switch_over
from fauna.cluster.failover.leader_election import LEASE_S
from fauna.cluster.peer_client import Peers
from fauna.cluster.topology import Group, group_key, query_lease
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.router.backend.discovery import Primary

log = logging.getLogger("fauna")
CUT_OFF_S: Final = LEASE_S + 1  # by then a dead primary has lost its lease, and a failover replaces it
_POLL_INTERVAL_S: Final = 1.0
_ANSWER_S_MAX: Final = 2.0
_SWITCHOVER_S_MAX: Final = 15.0


def _report_of(node: str, shard: int) -> str:
    return f"cut-off-{shard}/{node}" if shard else f"cut-off/{node}"


class Reachability:
    """A query node's watch on its route to the primary.

    is_connected  returns whether the node has any open connection to the primary
    """

    def __init__(
        self, coordinator: Coordinator, primary: Primary, node: str, tls: ssl.SSLContext | None, is_connected: Callable[[], bool]
    ) -> None:
        self._coordinator = coordinator
        self._primary = primary
        self._node = node
        self._tls = tls
        self._is_connected = is_connected
        self._reported = False

    async def run(self) -> None:
        """Watch until cancelled."""
        epoch, reached_s = 0, time.monotonic()
        while True:
            await asyncio.sleep(_POLL_INTERVAL_S)
            group = self._primary.group
            try:
                if group is None or group.leader is None or group.epoch != epoch or self._is_connected():
                    epoch, reached_s = group.epoch if group is not None else 0, time.monotonic()
                    if self._reported:
                        await asyncio.to_thread(self._report, 0, [])
                elif time.monotonic() >= reached_s + CUT_OFF_S - _ANSWER_S_MAX:
                    await asyncio.to_thread(self._escape, group, reached_s)
            except FaunaError as problem:
                log.warning("cannot move the primary role to a node that this query node reaches: %s", problem)

    def _escape(self, group: Group, reached_s: float) -> None:
        reached = self._reached(group)
        if group.primary in reached:
            reached = []
        if time.monotonic() < reached_s + CUT_OFF_S:
            return
        self._report(group.epoch, reached)
        common = self._reached_by_all(group.epoch)
        candidates = [name for name in reached if name in common]
        shard = self._primary.shard
        now, lease = group_of(self._coordinator, shard), self._coordinator.lease(group_key(shard))
        is_settled = lease is not None and lease.epoch == now.epoch == group.epoch and now.candidate is None and not now.paused
        if candidates and is_settled:
            log.warning("no query node can reach the primary '%s'; requesting a switchover to '%s'", group.primary, candidates[0])
            switch_over(self._coordinator, candidates[0], _SWITCHOVER_S_MAX, cut_off=True)

    def _reached(self, group: Group) -> list[str]:
        """Return the voters that answer and replicate, the least lagging first."""
        if self._tls is None:
            return []
        addresses = [(name, group.members[name].address) for name in group.voters]
        with contextlib.closing(Peers(self._node, self._tls, self._primary.shard)) as peers:
            replies = peers.ask_all(addresses, {"status": True}, _ANSWER_S_MAX)
        lags_ms = {name: reply["lag_ms"] for name, reply in replies.items() if isinstance(reply, dict)}
        return sorted([name for name, lag_ms in lags_ms.items() if lag_ms is not None], key=lambda name: (lags_ms[name], name))

    def _report(self, epoch: int, reached: list[str]) -> None:
        name, value = (
            _report_of(self._node, self._primary.shard),
            json.dumps({"epoch": epoch, "reached": sorted(reached)}).encode(),
        )
        before = self._coordinator.read(name)
        self._reported = True
        if before is not None and before.value == value or self._coordinator.compare_and_set(name, before, value) is not None:
            self._reported = bool(epoch)

    def _reached_by_all(self, epoch: int) -> set[str]:
        """Return the replicas that all live query nodes reach; none unless all are cut off from this epoch's primary."""
        prefix = query_lease("")
        nodes = {self._node, *(lease.name.removeprefix(prefix) for lease in self._coordinator.leases(prefix))}
        stored = [self._coordinator.read(_report_of(node, self._primary.shard)) for node in nodes]
        reports: list[dict[str, Any]] = [json.loads(each.value) if each is not None else {} for each in stored]
        return set.intersection(*[set(report.get("reached", ()) if report.get("epoch") == epoch else ()) for report in reports])
