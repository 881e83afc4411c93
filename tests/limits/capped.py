"""A server with capped memory, and a neighbour whose latency is measured while another client stresses it."""

from __future__ import annotations

import re
import resource
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.servers import Server, faunadb

CAP_BYTES = 1 << 30
_STACKS_BYTES = 12 * (64 << 20)  # the cap counts the whole stack of each thread, of which a few pages are used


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


class Neighbour:
    """Sends a SELECT every few milliseconds while the block runs."""

    def __init__(self, server: Server) -> None:
        self._connection = server.connect(autocommit=True)
        self._worst_s = 0.0
        self._ends = threading.Event()
        self._one = threading.Lock()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def _run(self) -> None:
        while not self._ends.wait(0.01):
            with self._one:
                began = time.monotonic()
                self._connection.cursor().execute("SELECT 1")
                self._worst_s = max(self._worst_s, time.monotonic() - began)

    def worst_s(self) -> float:
        """Return the longest latency since the last call."""
        assert self._thread.is_alive(), "the neighbour's SELECT has failed"
        with self._one:
            worst, self._worst_s = self._worst_s, 0.0
        return worst

    def __enter__(self) -> Neighbour:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ends.set()
        self._thread.join(10)
        self._connection.close()
