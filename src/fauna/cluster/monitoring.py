"""The health and the metrics of a data node, which `web.monitoring_port` serves."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from typing import Any, Final

from fauna.cluster.agent import Agent
from fauna.cluster.role_changes import KINDS
from fauna.metrics.endpoints import UNAVAILABLE, Health, Monitor
from fauna.metrics.exposition import Metric, counter, gauge

_FRESH_S: Final = 0.25  # requests within this time share one look at the server


class AgentMonitor(Monitor):
    """The health and the metrics of a data node. The calls query its server, so they block."""

    role = "data"

    def __init__(self, agent: Agent) -> None:
        self._agent = agent
        self._lock = threading.Lock()
        self._status: tuple[float, dict[str, Any]] = float("-inf"), {}

    def _current(self) -> dict[str, Any]:
        with self._lock:
            if time.monotonic() > self._status[0] + _FRESH_S:
                status = self._agent.handlers.status()
                self._status = time.monotonic(), status
            return self._status[1]

    def health(self) -> Health:
        status = self._current()
        if status["mariadb"] is None:
            return Health(UNAVAILABLE, "the MariaDB server is not running or does not answer")
        return Health() if status["open"] else Health(UNAVAILABLE, "the node is neither the primary nor replicating from it")

    def metrics(self) -> Iterator[Metric]:
        status, changes = self._current(), self._agent.role_changes.counts
        yield gauge("node_server_up", "Whether the node's MariaDB server answers.", status["mariadb"] is not None)
        yield gauge("node_primary", "Whether the node is the primary.", status["role"] == "primary" and status["open"])
        yield gauge("node_reader", "Whether the node is a reader, which does not vote.", self._agent.node.member.reader)
        yield gauge("node_shard", "The number of the node's shard.", status["shard"])
        yield gauge("node_epoch", "The epoch in which the node last served clients.", status["epoch"])
        yield gauge("node_disk_free_bytes", "Free space on the disk of the node's data.", status["free_bytes"])
        yield counter("node_role_changes", "Role changes of the node.", {kind: changes.get(kind, 0) for kind in KINDS}, "kind")
        if status["lag_ms"] is not None:
            yield gauge("node_replication_lag_seconds", "Replication lag; absent while not replicating.", status["lag_ms"] / 1000)
        if (ledger := status.get("ledger")) is not None:
            yield gauge("node_ledger_up", "Whether the node's ledger is following the binlog.", not ledger["problem"])
            if "height" in ledger:
                yield gauge("node_ledger_lag_seconds", "How far the ledger is behind its server.", ledger["lag_ms"] / 1000)
                yield gauge("node_ledger_height", "The number of blocks in the node's chain.", ledger["height"])
                yield gauge("node_ledger_copying_tables", "Tables that wait for a copy to the chain.", ledger["copying"])
