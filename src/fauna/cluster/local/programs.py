"""The command line and directory of a program in a local cluster."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fauna.cluster.mariadb.run_as import RunAs, must_find
from fauna.errors import StartError

LOG_NAME: Final = "log"
# Most of an idle etcd's CPU time goes to Go's scheduler, whose threads look for work and sleep for 20 µs at a time after each
# timer. One Go processor, and timers that may fire 20 ms late, avoid that. No request waits for a timer, and no lease ends early.
_FOR_ETCD: Final = ("/bin/sh", "-c", 'echo 20000000 > /proc/self/timerslack_ns; GOMAXPROCS=1 exec "$@"', "sh")


@dataclass(frozen=True, slots=True)
class Program:
    """A program of a local cluster.

    kind        `coordinator`, `data` or `query`
    command     runs in a directory named after the program; its paths are relative to that directory
    host, port  the address at which it listens on this machine
    demoted     it runs as an unprivileged user when root starts it
    """

    name: str
    kind: str
    command: tuple[str, ...]
    port: int
    demoted: bool = False
    host: str = "127.0.0.1"

    @property
    def http_port(self) -> int | None:
        """Return the port of its health checks and metrics, if it has one."""
        return int(self.command[self.command.index("--http-port") + 1]) if "--http-port" in self.command else None

    @property
    def chain_option(self) -> tuple[str, ...]:
        return tuple([each for each in self.command if each.startswith("--chain=")])

    @property
    def shard(self) -> int | None:
        """Return the shard of a data node."""
        if self.kind != "data":
            return None
        return int(self.command[self.command.index("--shard") + 1]) if "--shard" in self.command else 0

    def start(self, cluster: Path, environment: Mapping[str, str] | None = None) -> subprocess.Popen[bytes]:
        """Start the program in `cluster`/NAME with its output in `log`; raise StartError if it cannot be run.

        `environment` is added to that of this process.
        """
        directory = cluster / self.name
        tuned = _FOR_ETCD if Path(self.command[0]).name == "etcd" else ()
        try:
            directory.mkdir(0o700, parents=True, exist_ok=True)
            with open(directory / LOG_NAME, "ab") as log:
                return subprocess.Popen(
                    (*tuned, *self._become(directory), *self.command), env={**os.environ, **(environment or {})},
                    cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                )  # fmt: skip
        except OSError as problem:
            raise StartError(f"cannot start {self.name}: {problem}") from None

    def _become(self, directory: Path) -> tuple[str, ...]:
        if not self.demoted:
            return ()
        user = RunAs.of(directory.absolute())
        user.own(directory)
        return (*user.prefix, must_find("env"), f"--chdir={user.place}")
