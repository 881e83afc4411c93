"""A server with capped memory, and a neighbour whose latency is measured while another client stresses it."""

from __future__ import annotations

import re
import resource
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.harness import Server, faunadb

CAP_BYTES = 1 << 30
_STACKS_BYTES = 12 * (64 << 20)  # the cap counts the whole stack of each thread, of which a few pages are used
_NEIGHBOURS_TABLE = (
    "CREATE DATABASE IF NOT EXISTS neighbour",
    "CREATE TABLE IF NOT EXISTS neighbour.t (id INT PRIMARY KEY, v VARCHAR(20))",
    "REPLACE INTO neighbour.t VALUES (1, 'a row')",
)


@contextmanager
def capped_server(*options: str) -> Iterator[Server]:
    """Start a server whose allocations fail beyond the cap; `peak_bytes` tells whether it stayed below CAP_BYTES."""
    with faunadb.start(*options) as server:
        resource.prlimit(server.pid, resource.RLIMIT_DATA, (CAP_BYTES + _STACKS_BYTES,) * 2)
        yield server


def peak_bytes(server: Server) -> int:
    """Return the most resident memory since the last call."""
    found = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{server.pid}/status").read_text())
    assert found is not None
    Path(f"/proc/{server.pid}/clear_refs").write_text("5")
    return int(found[1]) << 10


def cpu_clock(server: Server) -> float:
    """Return the CPU seconds of all of the server's threads, more precisely than /proc has them."""
    return time.clock_gettime(~server.pid << 3 | 2)  # Linux's clock of a process, as clock_getcpuclockid gives it


class Wait(NamedTuple):
    """The neighbour's longest latency.

    busy_s: the longest that it waited while the server was computing; the rest of wall_s is due to other programs."""

    wall_s: float = 0.0
    busy_s: float = 0.0


class Neighbour:
    """Reads a row of a table every few milliseconds while the block runs.

    Its SELECT calls a function in Python; a plainer one would be answered in C, without the interpreter lock."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._connection = server.connect(autocommit=True)
        for text in _NEIGHBOURS_TABLE:
            self._connection.cursor().execute(text)
        self._worst = Wait()
        self._ends = threading.Event()
        self._one = threading.Lock()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def _run(self) -> None:
        while not self._ends.wait(0.01):
            with self._one:
                began, cpu_s = time.monotonic(), cpu_clock(self._server)
                self._connection.cursor().execute("SELECT UPPER(v) FROM neighbour.t WHERE id = 1")
                wall_s = time.monotonic() - began
                busy_s = min(wall_s, cpu_clock(self._server) - cpu_s)
                self._worst = Wait(max(self._worst.wall_s, wall_s), max(self._worst.busy_s, busy_s))

    def worst(self) -> Wait:
        """Return the longest latency since the last call."""
        assert self._thread.is_alive(), "the neighbour's SELECT has failed"
        with self._one:
            worst, self._worst = self._worst, Wait()
        return worst

    def __enter__(self) -> Neighbour:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ends.set()
        self._thread.join(10)
        self._connection.close()
