"""Private ZooKeeper and etcd servers, as `faunadb cluster` starts them."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from fauna.cluster.local.etcd_servers import etcd_members
from fauna.cluster.local.programs import Program
from fauna.cluster.local.zookeeper_servers import zookeeper_members
from fauna.coordinator.addresses import CoordinatorAddress
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError, StartError
from tests.harness.server import NotAvailable

MEMBERS: dict[str, Callable[[Path, int], list[Program]]] = {
    "etcd": lambda _, count: etcd_members(count),
    "zookeeper": zookeeper_members,
}


class CoordinatorServers:
    """Several members of one service.  A context manager: they and their files are gone after it."""

    def __init__(self, service: str, count: int) -> None:
        """NotAvailable when something is not installed."""
        self.service = service
        # The files stay on the disk, because ZooKeeper's outage tests may fail on tmpfs under load.
        self.directory = Path(tempfile.mkdtemp(prefix=f"fauna-{service}-", dir="/tmp"))
        try:
            if service == "zookeeper":
                import kazoo  # noqa: F401
            self.programs = MEMBERS[service](self.directory, count)
        except (StartError, ImportError) as reason:
            shutil.rmtree(self.directory)
            raise NotAvailable(str(reason)) from None
        self.processes: list[subprocess.Popen[bytes]] = [program.start(self.directory) for program in self.programs]
        self.wait_ready()

    def address(self, name: str) -> CoordinatorAddress:
        return CoordinatorAddress(self.service, tuple(("127.0.0.1", program.port) for program in self.programs), name)

    def open(self, name: str) -> Coordinator:
        return self.address(name).open()

    def wait_ready(self) -> None:
        ends = time.monotonic() + 60
        while True:
            coordinator = None
            try:
                coordinator = self.open("ready")
                coordinator.read("ready")
                return
            except FaunaError:
                if time.monotonic() > ends:
                    raise
            finally:
                if coordinator is not None:
                    coordinator.close()

    def kill(self, number: int) -> None:
        self.processes[number].kill()
        self.processes[number].wait()

    def start(self, number: int) -> None:
        self.processes[number] = self.programs[number].start(self.directory)

    def pause(self, number: int) -> None:
        self.processes[number].send_signal(signal.SIGSTOP)

    def resume(self, number: int) -> None:
        self.processes[number].send_signal(signal.SIGCONT)

    def close(self) -> None:
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGKILL)
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self) -> CoordinatorServers:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
