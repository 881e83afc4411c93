"""The health and the metrics of a standalone server and of a query node. They are read on the event loop."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from fauna.metrics.endpoints import UNAVAILABLE, Health, Monitor
from fauna.metrics.exposition import Metric, counter, gauge, histogram
from fauna.session.instance.instance import Instance
from fauna.session.status.session_counters import StatusCounters

if TYPE_CHECKING:
    from fauna.router.backend.discovery import Primary
    from fauna.router.backend.pool import Pool


def _client_metrics(instance: Instance) -> Iterator[Metric]:
    sessions = instance.sessions
    digests, counters = sessions.digests, sessions.counters
    received, sent = counters.traffic()
    yield histogram("statement_duration", "The time from receiving a statement to its last row.", digests.by_kind, "kind")
    yield counter("statement_errors", "Statements that failed.", digests.errors)
    yield counter("slow_statements", "Statements that took at least long_query_time.", digests.slow)
    yield gauge("connections", "Open sessions.", len(sessions))
    yield gauge("connections_limit", "The value of max_connections.", instance.variables.values["max_connections"])
    yield counter("connection_attempts", "Connections to the MySQL port, including refused ones.", counters.connections)
    yield counter("connections_refused", "Connections that did not result in a session.", counters.aborted_connects)
    yield counter("network_bytes", "Traffic on the MySQL port.", {"received": received, "sent": sent}, "direction")


class ServerMonitor(Monitor):
    def __init__(self, instance: Instance) -> None:
        self._instance = instance

    def metrics(self) -> Iterator[Metric]:
        instance, total = self._instance, StatusCounters()
        for each in instance.sessions.all_status_counters():
            total.add(each)
        yield from _client_metrics(instance)
        rows = {change: total[f"Innodb_rows_{change}"] for change in ("inserted", "updated", "deleted")}
        yield counter("rows_changed", "Rows that statements have changed.", rows, "change")
        yield counter("row_lock_waits", "Waits for a row lock.", total["Innodb_row_lock_waits"])
        yield counter("row_lock_wait_seconds", "Time spent waiting for row locks.", total["Innodb_row_lock_time"] / 1000)
        yield counter("deadlocks", "Transactions that ended with error 1213.", total["Innodb_deadlocks"])
        shards = {str(number): shard.paging() for number, shard in enumerate(instance.storage.shards)}
        yield counter("commits", "Commits that wrote to a shard's log.", {n: each.commits for n, each in shards.items()}, "shard")
        yield counter("log_syncs", "Syncs of a shard's log.", {n: each.syncs for n, each in shards.items()}, "shard")
        yield counter("page_cache_hits", "Pages found in the cache.", {n: each.hits for n, each in shards.items()}, "shard")
        yield counter("page_cache_misses", "Pages read from a file.", {n: each.misses for n, each in shards.items()}, "shard")


class QueryNodeMonitor(Monitor):
    role = "query"

    def __init__(self, instance: Instance, primary: Primary, pool: Pool) -> None:
        self._instance = instance
        self._primary = primary
        self._pool = pool

    def health(self) -> Health:
        """Judge by the poller too: if all agents die at once, the coordinator still names a primary."""
        from fauna.cluster.topology import State  # a standalone server does not load the cluster's modules

        group = self._primary.group
        if group is None or group.state is not State.OPEN:
            return Health(UNAVAILABLE, "the replica group has no primary")
        if not self._pool.current:
            return Health(UNAVAILABLE, "the primary does not answer")
        return Health("degraded", "no replica acknowledges commits, so writes are refused") if group.alone else Health()

    def metrics(self) -> Iterator[Metric]:
        yield from _client_metrics(self._instance)
        waiting = sum(not each.done() for each in self._pool.waiting)
        yield gauge("backend_waiting_statements", "Statements that wait for a connection to the primary.", waiting)
        group = self._primary.group
        if group is not None:
            yield gauge("group_epoch", "The epoch of the current or last primary.", group.epoch)
            yield gauge("group_writable", "Whether the replica group accepts writes.", self.health() == Health())
            yield gauge("group_failover_paused", "Whether too many failovers have paused automatic failover.", group.paused)
