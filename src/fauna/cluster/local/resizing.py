"""Adding a data node or a replica group to a local cluster, and removing one."""

from __future__ import annotations

import signal
import time
from typing import Final

from fauna.cluster.admin import group_of, must_be_removable, retire_group, set_shard_count, take_out, wait_for_change
from fauna.cluster.local.local_cluster import NODES_MAX, LocalCluster
from fauna.cluster.local.processes import read_processes
from fauna.cluster.local.programs import LOG_NAME
from fauna.cluster.local.starting import must_run, wait_until_open
from fauna.cluster.topology import group_key, node_lease, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError, StartError

_JOINED_S_MAX: Final = 300.0
_LEFT_S_MAX: Final = 30.0


def add_node(cluster: LocalCluster, coordinator: Coordinator, *, reader: bool, shard: int = 0) -> str:
    """Add a data node, wait until it has been cloned and is a member, and return its name."""
    supervisor = must_run(cluster)
    larger = cluster.with_node(reader=reader, shard=shard)
    larger.save()
    supervisor.send(signal.SIGHUP)
    name = larger.programs[-1].name
    if not wait_for_change(coordinator, group_key(shard), lambda: name in group_of(coordinator, shard).members, _JOINED_S_MAX):
        log = cluster.directory / name / LOG_NAME
        raise StartError(f"'{name}' has not joined the group after {_JOINED_S_MAX:.0f} s and is still trying", f"see {log}")
    return name


def add_group(cluster: LocalCluster, coordinator: Coordinator, nodes: int | None = None) -> int:
    """Add an empty replica group, raise the number of shards once it is open, and return the new shard.

    By default the group has as many voters as shard 0. After an interruption, the next call completes the same shard.
    """
    supervisor, shard = must_run(cluster), shard_count(coordinator)
    nodes = len(group_of(coordinator).voters) if nodes is None else nodes
    if not 2 <= nodes <= NODES_MAX:
        raise StartError(f"a shard on this machine has 2 to {NODES_MAX} data nodes, not {nodes}")
    if cluster.shards <= shard:
        retire_group(coordinator, shard)  # left by an interrupted removal
        cluster = cluster.with_group(nodes)
        cluster.save()
    supervisor.send(signal.SIGHUP)
    wait_until_open(cluster, coordinator, shard, time.monotonic() + _JOINED_S_MAX)
    set_shard_count(coordinator, shard + 1)
    return shard


def stop_group(cluster: LocalCluster, shard: int) -> None:
    """Stop the data nodes of a shard that is not counted, for good. Their files stay."""
    supervisor, processes = must_run(cluster), read_processes(cluster.directory)
    cluster.without_group(shard).save()
    supervisor.send(signal.SIGHUP)
    for program in cluster.programs:
        if program.shard == shard and program.name in processes and not processes[program.name].wait_end(_LEFT_S_MAX):
            raise FaunaError(f"'{program.name}' did not stop in time")


def remove_node(cluster: LocalCluster, coordinator: Coordinator, name: str, *, dead: bool) -> None:
    """Stop and remove a data node. `dead` declares that the node is down for good."""
    supervisor = must_run(cluster)
    if cluster.program(name).kind != "data":
        raise FaunaError(f"'{name}' is not a data node")
    must_be_removable(group_of(coordinator, cluster.program(name).shard or 0), name)
    lives = coordinator.lease(node_lease(name)) is not None
    if lives and dead:
        raise FaunaError(f"'{name}' is still running: omit --dead to shut it down cleanly")
    if not lives and not dead:
        raise FaunaError(f"'{name}' is not responding; if it is down for good, use --dead")
    process = read_processes(cluster.directory).get(name)
    cluster.without(name).save()
    supervisor.send(signal.SIGHUP)
    try:
        if process is not None and not process.wait_end(_LEFT_S_MAX):
            raise FaunaError(f"'{name}' did not stop in time")
        take_out(coordinator, name, cluster.certificates("query1"))
    except FaunaError:
        cluster.save()  # the node stays a member
        supervisor.send(signal.SIGHUP)
        raise
