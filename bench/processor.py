"""The CPU time of a command, and that of a server, read from its CPU clock, which is exact where /proc only samples."""

from __future__ import annotations

import resource
import shlex
import subprocess
import time
from collections.abc import Mapping
from typing import Final

from tests.harness import Server

REST_S: Final = 0.3
_REST_MAX_S: Final = 30.0
_CPUCLOCK_SCHED: Final = 2  # from linux/posix-timers.h


def cpu_ns(server: Server) -> int:
    return of_process_ns(server.pid)


def of_process_ns(pid: int) -> int:
    """Return the CPU time of all threads of a process."""
    return time.clock_gettime_ns((~pid << 3) | _CPUCLOCK_SCHED)


def cpu_at_rest_ns(server: Server, quiet_s: float = REST_S) -> int:
    """Return the server's CPU time once it has been idle for `quiet_s`, so that background work is included."""
    before, quiet, end = cpu_ns(server), 0.0, time.monotonic() + _REST_MAX_S
    while True:
        time.sleep(REST_S)
        now = cpu_ns(server)
        quiet = quiet + REST_S if now - before < REST_S * 1e9 * 0.03 else 0.0
        if quiet >= quiet_s or time.monotonic() > end:
            return now
        before = now


def command_cpu_s(command: list[str], environment: Mapping[str, str] | None = None) -> float:
    """Run a command and return the CPU time of its processes. Raise RuntimeError, with its output, if it fails."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise RuntimeError(f"{shlex.join(command)} failed:\n{done.stdout}{done.stderr}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
