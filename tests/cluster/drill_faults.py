"""The faults that a drill injects, by name.  Each returns the affected nodes; `heal` resumes paused processes."""

from __future__ import annotations

import random
import shutil
import signal
import time
from collections.abc import Callable, Iterable
from operator import itemgetter
from typing import Any, Final

import pymysql

from fauna.cluster.local.processes import Process, read_processes, server_of_agent
from tests.cluster.drill_machines import Machines
from tests.cluster.replica_group import lose_unsynced_relay_log
from tests.harness.local_cluster import LocalCluster, until


class Struck:
    """The cluster's processes as they are now; signals go to them and nobody else."""

    def __init__(self, cluster: LocalCluster, seed: int, machines: Machines | None, shard: int = 0) -> None:
        self.machines = machines
        self.cluster = cluster
        self.dice = random.Random(seed)
        self.nodes = cluster.nodes()
        self.programs = read_processes(cluster.directory)
        self.primaries = [name for name, node in self.nodes.items() if node["role"] == "primary"]
        self.primary = next(name for name in self.primaries if self.nodes[name]["shard"] == shard)
        self.replicas = [name for name, node in self.nodes.items() if (node["role"], node["shard"]) == ("replica", shard)]
        self.members = [name for name, node in self.nodes.items() if node["kind"] == "coordinator"]
        self.paused: list[Process] = []

    def replica(self) -> str:
        return self.dice.choice(self.replicas)

    def member(self) -> str:
        return self.dice.choice(self.members)

    def server(self, name: str) -> Process:
        found = server_of_agent(self.programs[name])
        assert found is not None, f"{name} has no server"
        return found

    def machine(self, name: str) -> list[Process]:
        """Return all processes on a node's machine."""
        return [self.programs[name], self.server(name)] if self.nodes[name]["kind"] == "data" else [self.programs[name]]

    def kill(self, processes: Iterable[Process]) -> None:
        for process in processes:
            process.send(signal.SIGKILL)

    def pause(self, processes: Iterable[Process]) -> None:
        for process in processes:
            if process.send(signal.SIGSTOP):
                self.paused.append(process)

    def cut(self, name: str, others: Iterable[str]) -> list[str]:
        assert self.machines is not None
        self.machines.cut(name, others)
        return [name]

    def fill(self, name: str) -> list[str]:
        assert self.machines is not None
        self.machines.fill(self.cluster, name)
        return [name]

    @property
    def lasts(self) -> bool:
        """Return whether a fault persists until `heal`."""
        return bool(self.paused) or self.machines is not None and self.machines.troubled

    def heal(self) -> None:
        if self.machines is not None:
            self.machines.heal()
        for process in self.paused:
            process.send(signal.SIGCONT)


def is_whole(nodes: Iterable[dict[str, Any]]) -> bool:
    """Return whether all nodes are up and the data nodes of each shard agree on one primary."""
    nodes = list(nodes)
    data = [node for node in nodes if node["kind"] == "data"]
    groups = [[node for node in data if node["shard"] == shard] for shard in {node["shard"] for node in data}]
    return (
        all(node["state"] == "up" for node in nodes)
        and all(sorted(node["role"] for node in group) == ["primary", "replica", "replica"] for group in groups)
        and all(len({node["epoch"] for node in group}) == 1 for group in groups)
        and all(node["lag_ms"] is not None and node["lag_ms"] < 1000 for node in data)
    )


def _server_of_primary(struck: Struck) -> list[str]:
    struck.kill([struck.server(struck.primary)])
    return [struck.primary]


def _server_of_replica(struck: Struck) -> list[str]:
    name = struck.replica()
    struck.kill([struck.server(name)])
    return [name]


def _agent_of_primary(struck: Struck) -> list[str]:
    struck.kill([struck.programs[struck.primary]])
    return [struck.primary]


def _machines(find: Callable[[Struck], list[str]]) -> Callable[[Struck], list[str]]:
    """Several die at once, with all that runs there."""

    def strike(struck: Struck) -> list[str]:
        names = find(struck)
        struck.kill([process for name in names for process in struck.machine(name)])
        return names

    return strike


def _primary_stands_still(struck: Struck) -> list[str]:
    """Server and agent, for longer than a lease lasts."""
    struck.pause(reversed(struck.machine(struck.primary)))
    return [struck.primary]


def _server_stands_still(struck: Struck) -> list[str]:
    struck.pause([struck.server(struck.primary)])
    return [struck.primary]


def _pause_program(find: Callable[[Struck], str]) -> Callable[[Struck], list[str]]:
    """Return a fault that pauses one FaunaDB process: an agent without its server, or a query node."""

    def strike(struck: Struck) -> list[str]:
        name = find(struck)
        struck.pause([struck.programs[name]])
        return [name]

    return strike


def _coordinator_stands_still(struck: Struck) -> list[str]:
    struck.pause([struck.programs[name] for name in struck.members])
    return struck.members


def _directory_is_lost(struck: Struck) -> list[str]:
    name = struck.replica()
    struck.kill(struck.machine(name))
    shutil.rmtree(struck.cluster.directory / name / "data", ignore_errors=True)
    return [name]


def _replaced_then_primary(struck: Struck) -> list[str]:
    """A new node takes the place of a lost one, and then has to hold what the primary had."""
    names = _directory_is_lost(struck)
    until(lambda: is_whole(struck.cluster.nodes().values()), "the new node does not join", RECOVERY_S)
    struck.kill(Struck(struck.cluster, 0, None).machine(struck.primary))
    return [*names, struck.primary]


def _power_loss_with_primary(struck: Struck) -> list[str]:
    """The only other copy of some commits is in a replica's relay log. It loses power, and the primary stays away."""
    holder, other = struck.dice.sample(struck.replicas, 2)
    data = struck.cluster.directory / holder / "data" / "mariadb"
    servers = {name: struck.server(name) for name in struck.replicas}
    struck.pause([struck.programs[other]])  # it would restart its server
    struck.kill([servers[other]])
    with pymysql.connect(unix_socket=str(data / "socket"), user="root") as connection:
        connection.query("FLUSH TABLES WITH READ LOCK")  # the replica goes on receiving, but applies nothing
        time.sleep(struck.dice.uniform(0.3, 1))
        struck.pause([struck.programs[holder], *reversed(struck.machine(struck.primary))])
        struck.kill([servers[holder]])
        servers[holder].wait_end(RECOVERY_S)
    lose_unsynced_relay_log(data, struck.dice)
    struck.kill([struck.programs[name] for name in struck.replicas])
    nodes = struck.cluster.nodes
    until(lambda: "primary" in map(itemgetter("role"), itemgetter(holder, other)(nodes())), "no replica takes over", RECOVERY_S)
    return [struck.primary, holder, other]


FAULTS: Final[dict[str, Callable[[Struck], list[str]]]] = {
    "kill the primary's server": _server_of_primary,
    "kill a replica's server": _server_of_replica,
    "kill the primary's agent": _agent_of_primary,
    "kill the primary's machine": _machines(lambda struck: [struck.primary]),
    "kill a replica's machine": _machines(lambda struck: [struck.replica()]),
    "kill the query node": _machines(lambda struck: ["query1"]),
    "kill a coordinator node": _machines(lambda struck: [struck.member()]),
    "kill the primary's machine and a coordinator node": _machines(lambda struck: [struck.primary, struck.member()]),
    "kill the primary's machine and the query node": _machines(lambda struck: [struck.primary, "query1"]),
    "kill the whole group": _machines(lambda struck: [struck.primary, *struck.replicas]),
    "kill the machines of all primaries": _machines(lambda struck: struck.primaries),
    "stop the primary's agent": _pause_program(lambda struck: struck.primary),
    "stop the query node": _pause_program(lambda struck: "query1"),
    "stop the primary's machine": _primary_stands_still,
    "stop the primary's server": _server_stands_still,
    "stop the coordinator": _coordinator_stands_still,
    "lose a replica's unsynced relay log and the primary": _power_loss_with_primary,
    "lose a replica's directory": _directory_is_lost,
    "replace a lost node, then kill the primary's machine": _replaced_then_primary,
}
# These need networks that can be cut, and small disks.
OF_MACHINES: Final[dict[str, Callable[[Struck], list[str]]]] = {
    "cut the primary from the replicas": lambda struck: struck.cut(struck.primary, struck.replicas),
    "cut the primary from the coordinator": lambda struck: struck.cut(struck.primary, ["coordinator"]),
    "cut the primary from the query node": lambda struck: struck.cut(struck.primary, ["query1"]),
    "cut the primary from all": lambda struck: struck.cut(struck.primary, [*struck.replicas, "coordinator", "query1"]),
    "cut the query node from all": lambda struck: struck.cut("query1", [*struck.primaries, "coordinator"]),
    "cut a replica from the primary": lambda struck: struck.cut(struck.replica(), [struck.primary]),
    "fill the primary's disk": lambda struck: struck.fill(struck.primary),
    "fill a replica's disk": lambda struck: struck.fill(struck.replica()),
}
# How long something stays wrong: longer than any lease.
STILL_S: Final = 12.0
WITHOUT_COORDINATOR_S: Final = 60.0
# These are to keep nobody from writing for longer than a moment.
UNFELT: Final = frozenset({
    "kill a replica's server", "kill a replica's machine", "kill a coordinator node", "stop the coordinator", "lose a replica's directory",
    "cut the primary from the coordinator", "cut a replica from the primary", "fill a replica's disk",
})  # fmt: skip
A_MOMENT_S: Final = 5.0
RECOVERY_S: Final = 120
