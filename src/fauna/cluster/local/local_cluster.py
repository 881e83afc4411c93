"""The description of a local cluster: the file `cluster.json` in its directory."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Final

from fauna.cluster.certificates import make_authority, make_certificate
from fauna.cluster.enrollment import must_be_count
from fauna.cluster.local.etcd_servers import etcd_members
from fauna.cluster.local.ports import free_ports, is_free, reserve
from fauna.cluster.local.programs import Program
from fauna.cluster.local.zookeeper_servers import zookeeper_members
from fauna.cluster.mariadb.run_as import must_find_all
from fauna.coordinator.addresses import CoordinatorAddress, coordinator_address
from fauna.directories import write_private
from fauna.errors import FaunaError, StartError

FILE_NAME: Final = "cluster.json"
CERTIFICATES: Final = "certificates"
AUTHORITY: Final = "authority"
# Three members tolerate the loss of one; two tolerate none.
COORDINATORS: Final = 3
NODES_MAX: Final = 9  # of one shard
SHARDS_MAX: Final = 16
_HOST: Final = "127.0.0.1"
_NAME: Final = "local"
_FORMAT: Final = 1
_SHARDED_FORMAT: Final = 2  # a release that knows only one shard refuses it

_OF_DATA_NODES: Final = ("mariadbd", "mariadb-install-db", "mariadb", "mariadb-binlog", "mariadb-backup", "mbstream", "setpriv")

SERVICES: Final[dict[str, Callable[[Path, int], list[Program]]]] = {
    "zookeeper": zookeeper_members,
    "etcd": lambda _, count: etcd_members(count),
}


@dataclass(frozen=True, slots=True)
class LocalCluster:
    """The programs of a cluster on this machine. Clients connect to `port`."""

    directory: Path
    coordinator: CoordinatorAddress
    port: int
    programs: tuple[Program, ...]

    @classmethod
    def make(cls, directory: Path, nodes: int, service: str, port: int, shards: int = 1) -> LocalCluster:
        """Describe a new cluster with `nodes` data nodes in each shard, and generate its certificates.

        An empty `service` selects the installed coordinator. If a program is missing, the StartError says what to install.
        """
        if not 1 <= nodes <= NODES_MAX:
            raise StartError(
                f"a cluster on one machine has 1 to {NODES_MAX} data nodes, not {nodes}", "--nodes is the number per shard"
            )
        must_be_count(shards, SHARDS_MAX)
        if port and not is_free(port):
            raise StartError(f"port {port} on {_HOST} is already in use", "choose another port with --port")
        directory.mkdir(0o700, parents=True, exist_ok=True)
        if any(directory.iterdir()):
            raise StartError(f"{directory} is not empty and does not contain a cluster", "give another directory with --data")
        try:
            return cls._made(directory, nodes, service, port, shards)
        except BaseException:
            for path in directory.iterdir():
                shutil.rmtree(path)
            raise

    @classmethod
    def _made(cls, directory: Path, nodes: int, service: str, port: int, shards: int) -> LocalCluster:
        must_find_all(_OF_DATA_NODES)
        reserve(port)
        service, coordinators = _coordinators(directory, service)
        address = CoordinatorAddress(service, tuple((_HOST, each.port) for each in coordinators), _NAME)
        make_authority(directory / CERTIFICATES / AUTHORITY)
        cluster = cls(directory, address, port or free_ports(1)[0], tuple(coordinators))
        for shard in range(shards):
            for _ in range(nodes):
                cluster = cluster._with_node(*(["--shard", str(shard), "--shards", str(shards)] if shards > 1 else []))
        cluster = cluster._with(cluster._query("query1", cluster.port))
        cluster.save()
        return cluster

    @classmethod
    def load(cls, directory: Path) -> LocalCluster:
        try:
            content = json.loads((directory / FILE_NAME).read_bytes())
            if content["format"] not in (_FORMAT, _SHARDED_FORMAT):
                raise StartError(f"{directory} was created by a newer version of FaunaDB", "use that version of FaunaDB")
            programs = tuple(Program(**{**each, "command": tuple(each["command"])}) for each in content["programs"])
            return cls(directory, coordinator_address(content["coordinator"]), content["port"], programs)
        except FileNotFoundError:
            raise StartError(
                f"there is no cluster in {directory}", "create one with faunadb cluster up, or give its directory with --data"
            ) from None
        except (ValueError, KeyError, TypeError) as problem:
            raise StartError(f"cannot read {directory / FILE_NAME}: {problem!r}") from None

    def save(self) -> None:
        """Write the description.  Another user's file is refused, because that user's supervisor could not read the new one."""
        path = self.directory / FILE_NAME
        if path.exists() and (owner := path.stat().st_uid) not in (0, os.geteuid()):
            raise StartError(f"{path} belongs to the user with id {owner}; run this command as that user")
        content = {
            "format": _FORMAT if self.shards == 1 else _SHARDED_FORMAT, "coordinator": str(self.coordinator), "port": self.port,
            "programs": [asdict(program) for program in self.programs],
        }  # fmt: skip
        write_private(path, json.dumps(content, indent=1).encode())

    def program(self, name: str) -> Program:
        found = next((program for program in self.programs if program.name == name), None)
        if found is None:
            raise FaunaError(
                f"the cluster has no node '{name}'; its nodes are {', '.join(program.name for program in self.programs)}"
            )
        return found

    def certificates(self, name: str) -> Path:
        return self.directory / CERTIFICATES / name

    @property
    def shards(self) -> int:
        """Return the number of shards that have data nodes."""
        return 1 + max((program.shard or 0 for program in self.programs), default=0)

    def with_node(self, *, reader: bool, shard: int = 0) -> LocalCluster:
        """Return the cluster with one more data node, under a name that has never been used."""
        return self._with_node(*(["--shard", str(shard)] if shard else []), *(["--reader"] if reader else []))

    def with_group(self, nodes: int) -> LocalCluster:
        """Return the cluster with the data nodes of one more shard, which the coordinator does not count yet."""
        must_be_count(self.shards + 1, SHARDS_MAX)
        cluster = self
        for _ in range(nodes):
            cluster = cluster._with_node("--shard", str(self.shards), "--spare")
        return cluster

    def without_group(self, shard: int) -> LocalCluster:
        """Return the cluster without the nodes of its last shard. The others no longer ask for that many shards."""

        def without_count(program: Program) -> Program:
            at = program.command.index("--shards") if "--shards" in program.command else len(program.command)
            return replace(program, command=program.command[:at] + program.command[at + 2 :])

        return replace(self, programs=tuple(without_count(program) for program in self.programs if program.shard != shard))

    def with_chain(self, value: str | None) -> LocalCluster:
        """Store the data nodes' option --chain, if one is given. It applies from their next start."""
        if value is None:
            return self

        def changed(program: Program) -> Program:
            others = [each for each in program.command if each not in program.chain_option]
            return replace(program, command=(*others, f"--chain={value}")) if program.kind == "data" else program

        cluster = replace(self, programs=tuple(map(changed, self.programs)))
        cluster.save()
        return cluster

    def _with_node(self, *options: str) -> LocalCluster:
        numbers = [int(path.name.removeprefix("node")) for path in (self.directory / CERTIFICATES).glob("node*")]
        name = f"node{max(numbers, default=0) + 1}"
        port = self._free_port(3)  # for the proxy, the server and HTTPS
        return self._with(Program(name, "data", (
            *_faunadb("node"), "--name", name, "--data", "data", "--cluster", str(self.coordinator),
            "--certificates", self._certify(name), "--port", str(port), "--http-port", str(port + 2),
            *options, *{each for program in self.programs for each in program.chain_option},
        ), port))  # fmt: skip

    def without(self, name: str) -> LocalCluster:
        return replace(self, programs=tuple(program for program in self.programs if program.name != name))

    def _with(self, program: Program) -> LocalCluster:
        return replace(self, programs=(*self.programs, program))

    def _query(self, name: str, port: int) -> Program:
        return Program(name, "query", (
            *_faunadb("serve"), "--cluster", str(self.coordinator), "--certificates", self._certify(name),
            "--data", "data", "--port", str(port), "--http-port", str(self._free_port(1)),
        ), port)  # fmt: skip

    def _free_port(self, width: int) -> int:
        """Return the first of `width` free ports that no program of the cluster will take when it starts."""
        taken = {self.port}
        for program in self.programs:
            taken |= {program.port, program.port + 1, program.http_port or 0}
            taken |= {int(port) for port in re.findall(rf"{re.escape(_HOST)}:(\d+)", " ".join(program.command))}
        while True:
            [port] = free_ports(1, width)
            if taken.isdisjoint(range(port, port + width)):
                return port

    def other_interpreters(self) -> list[str]:
        """Return the nodes' Python interpreters that belong to another environment than this process."""
        used = {program.command[0] for program in self.programs if program.kind != "coordinator"}
        return sorted([python for python in used if Path(python).parent.resolve() != Path(sys.executable).parent.resolve()])

    def _certify(self, name: str) -> str:
        """Generate a node's certificate and return its path relative to the node's directory."""
        make_certificate(self.certificates(AUTHORITY), self.certificates(name), name, [_HOST, "localhost"])
        return f"../{CERTIFICATES}/{name}"


def _faunadb(command: str) -> tuple[str, ...]:
    """Return a command line that runs this installation of FaunaDB from any directory."""
    return (sys.executable, "-P", "-m", "fauna", command)


def _coordinators(directory: Path, service: str) -> tuple[str, list[Program]]:
    """Return the requested coordinator service, or else the first one installed, and its programs."""
    problems = []
    for each in [service] if service else list(SERVICES):
        try:
            return each, SERVICES[each](directory, COORDINATORS)
        except StartError as problem:
            problems.append(str(problem))
    raise StartError("; ".join(problems) if service else f"neither ZooKeeper nor etcd can be used: {'; '.join(problems)}")
