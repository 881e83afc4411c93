"""A local cluster gets one data node more, or one less."""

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
    """Its name, when it has copied everything and is a member."""
    supervisor = must_run(cluster)
    larger = cluster.with_node(reader=reader)
    larger.save()
    supervisor.send(signal.SIGHUP)
    name = larger.programs[-1].name
    if not wait_for_change(coordinator, GROUP, lambda: name in group_of(coordinator).members, _JOINED_S_MAX):
        log = cluster.directory / name / LOG_NAME
        raise StartError(f"'{name}' is not a member after {_JOINED_S_MAX:.0f} s, and still tries", f"see {log}")
    return name


def remove_node(cluster: LocalCluster, coordinator: Coordinator, name: str, *, dead: bool) -> None:
    """dead: it does not live, and never will again."""
    supervisor = must_run(cluster)
    if cluster.program(name).kind != "data":
        raise FaunaError(f"'{name}' is no data node")
    must_be_removable(group_of(coordinator), name)
    lives = coordinator.lease(node_lease(name)) is not None
    if lives and dead:
        raise FaunaError(f"'{name}' lives: leave out --dead, and it ends in good order")
    if not lives and not dead:
        raise FaunaError(f"'{name}' does not answer the others; when it will never come back, say --dead")
    process = read_processes(cluster.directory).get(name)
    cluster.without(name).save()
    supervisor.send(signal.SIGHUP)
    try:
        if process is not None and not process.wait_end(_LEFT_S_MAX):
            raise FaunaError(f"'{name}' does not end")
        take_out(coordinator, name, cluster.certificates("query1"))
    except FaunaError:
        cluster.save()  # it goes on as a member
        supervisor.send(signal.SIGHUP)
        raise
