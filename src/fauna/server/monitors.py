"""The health and the metrics of a standalone server and of a query node. They are read on the event loop."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from fauna.metrics.endpoints import UNAVAILABLE, Health, Monitor
from fauna.metrics.exposition import Metric, counter, gauge, histogram
from fauna.session.instance.instance import Instance
from fauna.session.status.session_counters import StatusCounters

if TYPE_CHECKING:
    from fauna.router.shards.groups import ShardGroup, ShardGroups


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


def _archive_failing(instance: Instance) -> Metric:
    return gauge("archive_failing", "Whether the last run of archiving failed.", instance.backups.is_archive_failing)


class ServerMonitor(Monitor):
    def __init__(self, instance: Instance) -> None:
        self._instance = instance

    def health(self) -> Health:
        return (
            Health(UNAVAILABLE, "the disk is full, so writes are refused") if self._instance.trouble.is_disk_full() else Health()
        )

    def metrics(self) -> Iterator[Metric]:
        instance, total = self._instance, StatusCounters()
        for each in instance.sessions.all_status_counters():
            total.add(each)
        yield from _client_metrics(instance)
        rows = {change: total.get(f"Innodb_rows_{change}") for change in ("inserted", "updated", "deleted")}
        yield counter("rows_changed", "Rows that statements have changed.", rows, "change")
        yield counter("row_lock_waits", "Waits for a row lock.", total.get("Innodb_row_lock_waits"))
        yield counter("row_lock_wait_seconds", "Time spent waiting for row locks.", total.get("Innodb_row_lock_time") / 1000)
        yield counter("deadlocks", "Transactions that ended with error 1213.", total.get("Innodb_deadlocks"))
        free = shutil.disk_usage(instance.storage.directory.path).free
        yield gauge("node_disk_free_bytes", "Free space on the disk of the node's data.", free)
        if instance.settings.archive_target:
            yield _archive_failing(instance)
        shards = {str(number): shard.paging() for number, shard in enumerate(instance.storage.shards)}
        yield counter("commits", "Commits that wrote to a shard's log.", {n: each.commits for n, each in shards.items()}, "shard")
        yield counter("log_syncs", "Syncs of a shard's log.", {n: each.syncs for n, each in shards.items()}, "shard")
        yield counter("page_cache_hits", "Pages found in the cache.", {n: each.hits for n, each in shards.items()}, "shard")
        yield counter("page_cache_misses", "Pages read from a file.", {n: each.misses for n, each in shards.items()}, "shard")


class QueryNodeMonitor(Monitor):
    role = "query"

    def __init__(self, instance: Instance, shards: ShardGroups) -> None:
        self._instance = instance
        self._shards = shards

    @property
    def _groups(self) -> Sequence[ShardGroup]:
        return self._shards.groups[: self._shards.count]

    def health(self) -> Health:
        """Report the first shard that has a problem. A node is available while it can reach any shard."""
        found = [_health_of(group) for group in self._groups]
        for shard, health in enumerate(found if len(found) > 1 else ()):
            if health != Health():
                is_unavailable = all(each.status == UNAVAILABLE for each in found)
                return Health(UNAVAILABLE if is_unavailable else "degraded", f"shard {shard}: {health.reason}")
        return found[0]

    async def trouble(self) -> None:
        await self._shards.troubled.wait()
        self._shards.troubled.clear()

    def metrics(self) -> Iterator[Metric]:
        yield from _client_metrics(self._instance)
        if self._instance.backups.archive_progress().target:
            yield _archive_failing(self._instance)
        waiting = sum(not each.done() for group in self._groups for each in group.pool.waiting)
        yield gauge("backend_waiting_statements", "Statements that wait for a connection to a primary.", waiting)
        reaches = int(self._groups[0].primary.reaches_coordinator)
        yield gauge("coordinator_up", "Whether the coordinator has answered in the last 15 seconds.", reaches)
        known = [(each, each.primary.group) for each in self._groups if each.primary.group is not None]

        def by_shard(name: str, text: str, values: list[int]) -> Iterator[Metric]:
            if len(self._groups) > 1:
                yield gauge(name, text, {str(each.shard): value for (each, _), value in zip(known, values, strict=True)}, "shard")
            elif values:
                yield gauge(name, text, values[0])

        epochs, paused = [group.epoch for _, group in known], [int(group.paused) for _, group in known]
        writable = [int(_health_of(each) == Health()) for each, _ in known]
        yield from by_shard("group_epoch", "The epoch of the current or last primary.", epochs)
        yield from by_shard("group_writable", "Whether the replica group accepts writes.", writable)
        yield from by_shard("group_failover_paused", "Whether too many failovers have paused automatic failover.", paused)


def _health_of(shard: ShardGroup) -> Health:
    """Judge by the connections too: if all agents die at once, the coordinator still names a primary."""
    from fauna.cluster.topology import State  # a standalone server does not load the cluster's modules

    group = shard.primary.group
    if group is None or group.state is not State.OPEN:
        return Health(UNAVAILABLE, "the replica group has no primary")
    if not shard.pool.current or shard.shard and not shard.pool.is_connected:
        return Health(UNAVAILABLE, "the primary does not answer")
    return Health("degraded", "no replica acknowledges commits, so writes are refused") if group.alone else Health()
