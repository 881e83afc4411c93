"""The supervisor of a local cluster: a background process that starts its programs and restarts those that die.

In production, the system's service manager does this.
"""

from __future__ import annotations

import contextlib
import fcntl
import logging
import os
import select
import signal
import socket
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final

from fauna import background
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.processes import Process, read_processes, write_processes
from fauna.cluster.local.programs import LOG_NAME, Program
from fauna.errors import StartError
from fauna.printable import start_logging

log = logging.getLogger("fauna")
_MODULE: Final = "fauna.cluster.local.supervisor"
_LOCK: Final = "LOCK"
_PASSWORD: Final = "FAUNADB_ROOT_PASSWORD"
_KEY_FILE: Final = "FAUNADB_MASTER_KEY_FILE"
_FOR_QUERY_NODES: Final = (_PASSWORD, _KEY_FILE, "FAUNADB_MASTER_KEY", "FAUNADB_MASTER_KEY_COMMAND")
_PATHS: Final = {
    _KEY_FILE, "FAUNADB_INIT_SQL", "FAUNADB_ARCHIVE_TARGET", "FAUNADB_BACKUP_KEY_FILE", "FAUNADB_BACKUP_PASSPHRASE_FILE",
    "AWS_SHARED_CREDENTIALS_FILE",
}  # fmt: skip
# A program that dies within this time of starting has a problem that will not go away at once.
_STEADY_S: Final = 5.0
_DELAY_S_MIN: Final = 0.1
_DELAY_S_MAX: Final = 2.0
_END_S_MAX: Final = 20.0
# The shutdown order is the reverse of the startup order, because an agent tells the coordinator when it leaves.
_KINDS: Final = ("query", "data", "coordinator")


@dataclass(slots=True)
class _Supervised:
    program: Program
    process: subprocess.Popen[bytes]
    started_s: float
    delay_s: float = _DELAY_S_MIN


class Supervisor:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._secrets = {name: value for name in _FOR_QUERY_NODES if (value := os.environ.pop(name, ""))}
        self._kept: dict[str, _Supervised] = {}
        self._late: dict[str, tuple[float, float]] = {}  # the time of the next restart, and the current delay

    def run(self) -> None:
        """Run until SIGTERM or SIGINT, or until the cluster's directory is gone. SIGHUP reloads the list of programs."""
        woken = _signals()
        stop_leftovers(self._directory)
        try:
            self._supervise_until_stopped(woken)
        finally:
            self._stop(list(self._kept))
        write_processes(self._directory, {})

    def _supervise_until_stopped(self, woken: socket.socket) -> None:
        while True:
            self._keep()
            due = [at_s for at_s, _ in self._late.values()]
            select.select([woken], [], [], max(0.0, min(due) - time.monotonic()) if due else None)
            with contextlib.suppress(BlockingIOError):
                if set(woken.recv(4096)) & {signal.SIGTERM, signal.SIGINT}:
                    return

    def _keep(self) -> None:
        wanted = {program.name: program for program in LocalCluster.load(self._directory).programs}
        now_s = time.monotonic()
        for name, kept in list(self._kept.items()):
            if kept.process.poll() is not None:
                del self._kept[name]
                delay_s = _DELAY_S_MIN if now_s - kept.started_s > _STEADY_S else min(2 * kept.delay_s, _DELAY_S_MAX)
                self._late[name] = now_s + delay_s, delay_s
                status = kept.process.returncode
                how = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
                log.warning("%s %s and is restarted in %.1f s; see %s", name, how, delay_s, self._directory / name / LOG_NAME)
        self._stop([name for name in self._kept if name not in wanted])
        for name, program in wanted.items():
            at_s, delay_s = self._late.get(name, (0.0, _DELAY_S_MIN))
            if name not in self._kept and at_s <= now_s:
                self._late.pop(name, None)
                environment = self._secrets if program.kind == "query" else {}
                self._kept[name] = _Supervised(program, program.start(self._directory, environment), now_s, delay_s)
        self._late = {name: late for name, late in self._late.items() if name in wanted}
        write_processes(self._directory, {name: Process.of(kept.process.pid) for name, kept in self._kept.items()})

    def _stop(self, names: list[str]) -> None:
        for kind in _KINDS:
            ending = [self._kept.pop(name) for name in names if name in self._kept and self._kept[name].program.kind == kind]
            for kept in ending:
                kept.process.send_signal(signal.SIGCONT)
                if kind != "coordinator":  # these end in turn, or etcd's leader waits 7 s for a successor that is ending too
                    kept.process.terminate()
            ends_s = time.monotonic() + _END_S_MAX
            for kept in ending:
                if kind == "coordinator":
                    kept.process.terminate()
                try:
                    kept.process.wait(max(0.0, ends_s - time.monotonic()))
                except subprocess.TimeoutExpired:
                    kept.process.kill()
                    kept.process.wait()


def start_supervisor(directory: Path, password: str) -> None:
    """Start the supervisor in the background unless it is running. `password` is root's, for a new cluster."""
    if supervisor_of(directory) is not None:
        return
    environment = {name: value for name, value in os.environ.items() if name != f"{_PASSWORD}_FILE"}
    for name in _PATHS & environment.keys():  # a program runs in its own directory
        if environment[name] and "://" not in environment[name]:
            environment[name] = os.path.abspath(environment[name])
    with open(directory / LOG_NAME, "ab") as output:
        subprocess.Popen(
            [sys.executable, "-P", "-m", _MODULE, str(directory.absolute())], stdin=subprocess.DEVNULL,
            stdout=output, stderr=output, start_new_session=True, env={**environment, _PASSWORD: password},
        )  # fmt: skip


def supervisor_of(directory: Path) -> Process | None:
    """Return the running supervisor, if any. The holder of the lock file has written its process id there."""
    with contextlib.suppress(FileNotFoundError, ValueError), open(directory / _LOCK) as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return Process.of(int(lock.read()))
    return None


def stop_leftovers(directory: Path) -> None:
    """Kill the processes that a killed supervisor left behind."""
    for process in read_processes(directory).values():
        process.send(signal.SIGKILL)


def _signals() -> socket.socket:
    """Return a socket from which the numbers of received signals can be read."""
    woken, waker = socket.socketpair()
    woken.setblocking(False)
    waker.setblocking(False)
    signal.set_wakeup_fd(waker.detach())
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, lambda *_: None)
    return woken


def _lock(directory: Path) -> IO[str]:
    lock = open(directory / _LOCK, "a+")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise StartError(f"the cluster in {directory} is already running") from None
    lock.truncate(0)
    lock.write(str(os.getpid()))
    lock.flush()
    return lock


def main(directory: Path) -> None:
    start_logging(logging.INFO, "%(asctime)s %(levelname)s %(message)s", os.environ.get("FAUNADB_LOG_FORMAT", "text"))
    background.supervise()
    with _lock(directory):
        Supervisor(directory).run()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
