"""Adding a data node to a local cluster, and removing one."""

from __future__ import annotations

import signal
from typing import Final

from fauna.cluster.admin import group_of, must_be_removable, take_out, wait_for_change
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.processes import read_processes
from fauna.cluster.local.programs import LOG_NAME
from fauna.cluster.local.starting import must_run
from fauna.cluster.topology import GROUP, node_lease
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError, StartError

_JOINED_S_MAX: Final = 300.0
_LEFT_S_MAX: Final = 30.0


def add_node(cluster: LocalCluster, coordinator: Coordinator, *, reader: bool) -> str:
    """Add a data node, wait until it has been cloned and is a member, and return its name."""
    supervisor = must_run(cluster)
    larger = cluster.with_node(reader=reader)
    larger.save()
    supervisor.send(signal.SIGHUP)
    name = larger.programs[-1].name
    if not wait_for_change(coordinator, GROUP, lambda: name in group_of(coordinator).members, _JOINED_S_MAX):
        log = cluster.directory / name / LOG_NAME
        raise StartError(f"'{name}' has not joined the group after {_JOINED_S_MAX:.0f} s and is still trying", f"see {log}")
    return name


def remove_node(cluster: LocalCluster, coordinator: Coordinator, name: str, *, dead: bool) -> None:
    """Stop and remove a data node. `dead` declares that the node is down for good."""
    supervisor = must_run(cluster)
    if cluster.program(name).kind != "data":
        raise FaunaError(f"'{name}' is not a data node")
    must_be_removable(group_of(coordinator), name)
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
