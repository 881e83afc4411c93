"""CPU time of a server, read from its CPU clock, which is exact where /proc only samples."""

from __future__ import annotations

import time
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
