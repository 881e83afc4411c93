"""Startup and shutdown of a whole local cluster."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from typing import Final

from fauna.cluster.admin import read_group, wait_for_change
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.processes import Process
from fauna.cluster.local.programs import LOG_NAME
from fauna.cluster.local.supervisor import start_supervisor, supervisor_of
from fauna.cluster.topology import GROUP, State, group_key, query_lease
from fauna.coordinator.protocol import Coordinator, CoordinatorUnreachable
from fauna.errors import StartError

_UP_S_MAX: Final = 120.0
_SHARD_S_MAX: Final = 60.0  # for each further shard
_DOWN_S_MAX: Final = 90.0

StepCallback = Callable[[str], None]


def start(cluster: LocalCluster, password: str, tell: StepCallback) -> None:
    """Start the programs that are not running, and return once a client can write.

    `password` is root's password for a cluster without accounts. `tell` is called with a message for each step.
    """
    start_supervisor(cluster.directory, password)
    ends_s = time.monotonic() + _UP_S_MAX + _SHARD_S_MAX * (cluster.shards - 1)
    coordinator = opened(cluster, ends_s)
    try:
        tell(f"{cluster.coordinator.service} answers")
        for shard in range(cluster.shards):
            wait_until_open(cluster, coordinator, shard, ends_s)
            tell(f"a primary has been elected{f' for shard {shard}' if cluster.shards > 1 else ''}")
        for program in cluster.programs:
            if program.kind == "query":
                lease = query_lease(program.name)
                _must_become(coordinator, lease, lambda name=lease: coordinator.lease(name) is not None, ends_s,  # type: ignore[misc]
                         f"the query node did not start: {_logs(cluster, 'query')}")  # fmt: skip
    finally:
        coordinator.close()


def stop(cluster: LocalCluster) -> bool:
    """Stop the cluster; return False if it was not running."""
    supervisor = supervisor_of(cluster.directory)
    if supervisor is None:
        return False
    supervisor.send(signal.SIGTERM)
    if not supervisor.wait_end(_DOWN_S_MAX):
        raise StartError(
            f"the cluster has not stopped yet; its supervisor, process {supervisor.pid}, is still trying",
            f"see {cluster.directory / LOG_NAME}",
        )
    return True


def must_run(cluster: LocalCluster) -> Process:
    """Return the cluster's supervisor; raise StartError if the cluster is not running."""
    supervisor = supervisor_of(cluster.directory)
    if supervisor is None:
        raise StartError("the cluster is not running", f"start it with faunadb cluster up --data {cluster.directory}")
    return supervisor


def _must_become(coordinator: Coordinator, name: str, is_so: Callable[[], bool], ends_s: float, problem: str) -> None:
    if not wait_for_change(coordinator, name, is_so, ends_s - time.monotonic()):
        raise StartError(problem)


def opened(cluster: LocalCluster, ends_s: float) -> Coordinator:
    """Connect to the coordinator, waiting until its members have formed a quorum."""
    while True:
        try:
            coordinator = cluster.coordinator.open()
            coordinator.read(GROUP)
            return coordinator
        except CoordinatorUnreachable as problem:
            if supervisor_of(cluster.directory) is None:
                raise StartError("the cluster's supervisor process has exited", f"see {cluster.directory / LOG_NAME}") from None
            if time.monotonic() > ends_s:
                raise StartError(f"{problem}: {_logs(cluster, 'coordinator')}") from None


def wait_until_open(cluster: LocalCluster, coordinator: Coordinator, shard: int, ends_s: float) -> None:
    """Wait until a shard has a primary; raise StartError at `ends_s`."""

    def is_open() -> bool:
        group = read_group(coordinator, shard)
        return group is not None and group.state is State.OPEN

    problem = f"no data node became primary: {_logs(cluster, 'data', shard)}"
    _must_become(coordinator, group_key(shard), is_open, ends_s, problem)


def _logs(cluster: LocalCluster, kind: str, shard: int | None = None) -> str:
    programs = [each for each in cluster.programs if (each.kind, each.shard) == (kind, shard)]
    return "see " + ", ".join(str(cluster.directory / each.name / LOG_NAME) for each in programs)
