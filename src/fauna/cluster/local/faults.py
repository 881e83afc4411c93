"""Doing harm to a node on purpose: to see that the cluster bears it."""

from __future__ import annotations

import signal
import time
from typing import Final

from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.ports import is_free
from fauna.cluster.local.processes import Process, read_processes, server_below
from fauna.errors import FaunaError

_BACK_S_MAX: Final = 120.0
_LOOK_S: Final = 0.1


def kill(cluster: LocalCluster, name: str, *, machine: bool) -> list[int]:
    """SIGKILL for what `processes_of` finds; returns the numbers.  What has died is started again by whoever is its parent."""
    return _send(processes_of(cluster, name, machine=machine), signal.SIGKILL, name)


def pause(cluster: LocalCluster, name: str, *, machine: bool) -> list[int]:
    """They stand still, and hold their connections, until `wake`."""
    return _send(processes_of(cluster, name, machine=machine), signal.SIGSTOP, name)


def wake(cluster: LocalCluster, name: str) -> list[int]:
    return _send(processes_of(cluster, name, machine=True), signal.SIGCONT, name)


def restart_query_nodes(cluster: LocalCluster) -> list[str]:
    """They end in good order, and are started again as they are installed now.  Returns those that are back."""
    processes, back = read_processes(cluster.directory), []
    for program in cluster.programs:
        if program.kind == "query" and program.name in processes:
            processes[program.name].send(signal.SIGTERM)
            ends_s = time.monotonic() + _BACK_S_MAX
            processes[program.name].wait_end(_BACK_S_MAX)
            while is_free(program.port) and time.monotonic() < ends_s:
                time.sleep(_LOOK_S)
            back += [] if is_free(program.port) else [program.name]
    return back


def processes_of(cluster: LocalCluster, name: str, *, machine: bool) -> list[Process]:
    """A data node's MariaDB server, or the process of any other; machine: with its agent, the agent first."""
    program = cluster.program(name)
    process = read_processes(cluster.directory).get(name)
    if process is None:
        return []
    if program.kind != "data":
        return [process]
    server = server_below(process)
    return [each for each in (process if machine else None, server) if each is not None]


def _send(processes: list[Process], number: signal.Signals, name: str) -> list[int]:
    reached = [process.pid for process in processes if process.send(number)]
    if not reached:
        raise FaunaError(f"'{name}' does not run")
    return reached
