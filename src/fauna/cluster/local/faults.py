"""Fault injection: killing, freezing and restarting the nodes of a local cluster."""

from __future__ import annotations

import signal
import time
from typing import Final

from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.ports import is_free
from fauna.cluster.local.processes import Process, read_processes, server_of_agent
from fauna.errors import FaunaError

_BACK_S_MAX: Final = 120.0
_POLL_INTERVAL_S: Final = 0.1


def kill(cluster: LocalCluster, name: str, *, machine: bool) -> list[int]:
    """Send SIGKILL to the node's processes and return their ids. Their parents restart them."""
    return _send(processes_of(cluster, name, machine=machine), signal.SIGKILL, name)


def pause(cluster: LocalCluster, name: str, *, machine: bool) -> list[int]:
    """Freeze the node's processes, with their connections open, until `wake`."""
    return _send(processes_of(cluster, name, machine=machine), signal.SIGSTOP, name)


def wake(cluster: LocalCluster, name: str) -> list[int]:
    return _send(processes_of(cluster, name, machine=True), signal.SIGCONT, name)


def restart_query_nodes(cluster: LocalCluster) -> list[str]:
    """Restart the query nodes gracefully with the installed version, and return the names of those that came back."""
    processes, back = read_processes(cluster.directory), []
    for program in cluster.programs:
        if program.kind == "query" and program.name in processes:
            processes[program.name].send(signal.SIGTERM)
            ends_s = time.monotonic() + _BACK_S_MAX
            processes[program.name].wait_end(_BACK_S_MAX)
            while is_free(program.port) and time.monotonic() < ends_s:
                time.sleep(_POLL_INTERVAL_S)
            back += [] if is_free(program.port) else [program.name]
    return back


def processes_of(cluster: LocalCluster, name: str, *, machine: bool) -> list[Process]:
    """Return a data node's MariaDB server, or another program's process. With `machine`, the agent comes first."""
    program = cluster.program(name)
    process = read_processes(cluster.directory).get(name)
    if process is None:
        return []
    if program.kind != "data":
        return [process]
    server = server_of_agent(process)
    return [each for each in (process if machine else None, server) if each is not None]


def _send(processes: list[Process], number: signal.Signals, name: str) -> list[int]:
    reached = [process.pid for process in processes if process.send(number)]
    if not reached:
        raise FaunaError(f"'{name}' is not running")
    return reached
