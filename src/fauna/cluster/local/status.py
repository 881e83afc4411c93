"""The status of a local cluster's nodes. Each is asked directly, so the coordinator is not needed."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.processes import Process, read_processes, server_of_agent
from fauna.cluster.local.programs import Program
from fauna.cluster.peer_client import Peers
from fauna.cluster.status import NodeStatus, asked
from fauna.cluster.tls import client_context


def node_statuses(cluster: LocalCluster) -> list[NodeStatus]:
    """Return the status of the data nodes, then of the query nodes and the coordinator's members."""
    processes = read_processes(cluster.directory)
    peers = Peers("status", client_context(cluster.certificates("query1")))
    try:
        with ThreadPoolExecutor(len(cluster.programs)) as threads:
            order = ("data", "query", "coordinator")
            programs = sorted(cluster.programs, key=lambda program: (order.index(program.kind), program.shard or 0))
            found = threads.map(lambda program: _status(program, processes.get(program.name), peers), programs)
            return [replace(status, http_port=program.http_port) for status, program in zip(found, programs, strict=True)]
    finally:
        peers.close()


def _status(program: Program, process: Process | None, peers: Peers) -> NodeStatus:
    pid = process.pid if process is not None else None
    if program.kind != "data":
        state = "up" if process is not None else "down"
        return NodeStatus(program.name, program.kind, None, None, pid, program.port, None, None, state, host=program.host)
    shard = program.shard or 0
    server = server_of_agent(process) if process is not None else None
    if server is None:
        return NodeStatus(program.name, "data", None, shard, None, program.port + 1, None, None, "down", host=program.host)
    return replace(asked(program.name, f"{program.host}:{program.port}", peers, shard), pid=server.pid)
