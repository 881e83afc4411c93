"""Simulated machines for the nodes of a local cluster, with networks that can be partitioned and disks that can be filled.

They exist only inside the drill's namespaces, and disappear with them.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Final

from fauna.cluster.local import local_cluster as description
from fauna.cluster.local.programs import Program
from fauna.coordinator.addresses import CoordinatorAddress
from tests.harness.local_cluster import LocalCluster

INSIDE: Final = "FAUNA_DRILL_MACHINES"
ENTER: Final = ("unshare", "--net", "--mount", "--propagation", "private")
_PACKAGES: Final = {"unshare": "util-linux", "nsenter": "util-linux", "ip": "iproute2"}
_LOOPBACK: Final = "127.0.0.1"
# The coordinator's members and the clients share one address.
ADDRESSES: Final = {
    "coordinator": "10.9.0.100",
    "query1": "10.9.0.101",
    **{f"node{number}": f"10.9.0.{number}" for number in range(1, 7)},
}
_DISK: Final = "size=800M,mode=755"
_BALLAST: Final = "ballast"


def missing() -> str:
    """Return the prerequisites that this machine lacks, or ""."""
    absent = [program for program in _PACKAGES if shutil.which(program) is None]
    if absent:
        packages = " ".join(dict.fromkeys(_PACKAGES[program] for program in absent))
        return f"{', '.join(absent)} not installed (apt install {packages})"
    tried = subprocess.run(
        [*ENTER, "ip", "link", "add", "bridge0", "type", "bridge"], capture_output=True, text=True, check=False
    )
    return f"network namespaces need root's rights: {tried.stderr.strip()}" if tried.returncode else ""


class Machines:
    """The simulated machines, which must be created inside new namespaces (`ENTER`)."""

    def __init__(self) -> None:
        _run("ip link set lo up")
        _run("ip link add bridge0 type bridge")
        _run(f"ip addr add {ADDRESSES['coordinator']}/24 dev bridge0")
        _run("ip link set bridge0 up")
        self._holders = {name: self._join(name, address) for name, address in ADDRESSES.items() if name != "coordinator"}
        self._cut: list[tuple[str, str]] = []
        self._full: list[Path] = []

    def _join(self, name: str, address: str) -> subprocess.Popen[bytes]:
        """A process that does nothing but keep the node's network."""
        command = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "sh", "-c", "echo; exec sleep infinity"]
        holder = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert holder.stdout is not None
        holder.stdout.readline()
        _run(f"ip link add {name} type veth peer name eth0 netns {holder.pid}")
        _run(f"ip link set {name} master bridge0 up")
        for command in ("ip link set lo up", f"ip addr add {address}/24 dev eth0", "ip link set eth0 up"):
            _run(f"nsenter --target {holder.pid} --net {command}")
        return holder

    def describe(self, cluster: LocalCluster, service: str) -> None:
        """Have its nodes begin there."""
        made = description.LocalCluster.make(cluster.directory, 3, service, 0, cluster.shards)
        members = tuple((ADDRESSES["coordinator"], port) for _, port in made.coordinator.members)
        address = CoordinatorAddress(service, members, made.coordinator.name)
        programs = tuple(self._placed(program, str(made.coordinator), str(address)) for program in made.programs)
        replace(made, coordinator=address, programs=programs).save()
        for settings in cluster.directory.glob("coordinator*/zoo.cfg"):
            settings.write_text(settings.read_text().replace(_LOOPBACK, ADDRESSES["coordinator"]))
        for program in programs:
            if program.kind == "data":
                disk = self._disk(cluster, program.name)
                disk.mkdir(parents=True)
                _run(f"mount -t tmpfs -o {_DISK} tmpfs {disk}")
        cluster.host = ADDRESSES["query1"]

    def _placed(self, program: Program, before: str, now: str) -> Program:
        if program.kind == "coordinator":
            host = ADDRESSES["coordinator"]
            return replace(program, host=host, command=tuple(each.replace(_LOOPBACK, host) for each in program.command))
        host = ADDRESSES[program.name]
        enter = ("nsenter", f"--net=/proc/{self._holders[program.name].pid}/ns/net")
        command = tuple(now if each == before else each for each in program.command)
        return replace(program, host=host, command=(*enter, *command, "--host", host))

    @staticmethod
    def _disk(cluster: LocalCluster, name: str) -> Path:
        return cluster.directory / name / "data"

    @property
    def troubled(self) -> bool:
        """Return whether a fault persists until `heal`."""
        return bool(self._cut or self._full)

    def cut(self, name: str, others: Iterable[str]) -> None:
        """Drop all packets from one node to `others`."""
        for other in others:
            self._cut.append((name, ADDRESSES[other]))
            _run(f"nsenter --target {self._holders[name].pid} --net ip route add blackhole {ADDRESSES[other]}/32")

    def fill(self, cluster: LocalCluster, name: str) -> None:
        """Fill a node's disk completely."""
        ballast = self._disk(cluster, name) / _BALLAST
        self._full.append(ballast)
        subprocess.run(["dd", "if=/dev/zero", f"of={ballast}", "bs=64k"], stderr=subprocess.DEVNULL, check=False)

    def heal(self) -> None:
        while self._cut:
            name, address = self._cut.pop()
            _run(f"nsenter --target {self._holders[name].pid} --net ip route del blackhole {address}/32")
        while self._full:
            self._full.pop().unlink()

    def take_disks(self, cluster: LocalCluster, *, keep: bool) -> None:
        """keep: what is on them stays in the cluster's directory."""
        for disk in sorted(cluster.directory.glob("node*/data")):
            if keep:
                shutil.copytree(disk, disk.with_name("kept"), symlinks=True, ignore=shutil.ignore_patterns("*socket"))
            _run(f"umount --lazy {disk}")

    def close(self) -> None:
        for holder in self._holders.values():
            holder.kill()
            holder.wait()


def _run(command: str) -> None:
    subprocess.run(command.split(), check=True)
