"""The agent's thread that runs the ledger process, tells it the node's role, and purges the binlogs that it has read.

The agent's control loop never waits for this thread, so a ledger that fails or hangs does not affect the node's role.
"""

from __future__ import annotations

import logging
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from fauna.cluster.chain.requests import SOCKET, LedgerConnection
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.mariadb.run_as import must_find
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.settings import FILE_NAME, binlog_expiry_s
from fauna.cluster.topology import Group
from fauna.errors import FaunaError

log = logging.getLogger("fauna")
_POLL_INTERVAL_S: Final = 0.5
_RESTART_S: Final = 5.0
_HUNG_S: Final = 120.0
_PURGE_S: Final = 60.0
_CLOCK_ERROR_S: Final = 60
_SCARCE_BYTES: Final = 1 << 30  # with less free space, binlogs expire whether or not the ledger has read them


class LedgerSupervisor:
    """The supervisor. `status` is the ledger's last report, and `socket` a path to it that fits the length limit."""

    def __init__(self, name: str, server: Server, fence_state: FenceState, group: Callable[[], Group | None]) -> None:
        self._name, self._server, self._fence_state, self._group = name, server, fence_state, group
        self._place = server.process.place
        self._directory = os.open(self._place.directory, os.O_RDONLY | os.O_DIRECTORY)
        self.socket = f"/proc/self/fd/{self._directory}/{SOCKET}"
        self.status: dict[str, Any] = {"problem": "the ledger has not started yet"}
        self._expiry_s = binlog_expiry_s(self._place.directory / FILE_NAME)
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: LedgerConnection | None = None
        self._started_s = self._answered_s = self._purged_s = float("-inf")
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="ledger supervisor", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def close(self) -> None:
        self._stopping.set()
        self._kill()
        self._thread.join()
        os.close(self._directory)

    def _kill(self) -> None:
        if (process := self._process) is not None:
            process.kill()  # it reads again whatever it has not committed
            process.wait()

    def _run(self) -> None:
        while not self._stopping.wait(_POLL_INTERVAL_S):
            group = self._group()
            if group is None or self._name not in group.members:
                continue
            try:
                self._keep_running(group)
                self._ask(group)
            except (FaunaError, OSError) as problem:
                self._disconnect()
                self.status = {"problem": str(problem), "durable_us": self.status.get("durable_us", 0)}
            with suppress(FaunaError):
                self._purge()
        self._disconnect()
        self._kill()

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _keep_running(self, group: Group) -> None:
        now_s = time.monotonic()
        if self._process is not None:
            if now_s < self._started_s + _RESTART_S or self._process.poll() is None and now_s < self._answered_s + _HUNG_S:
                return
            self._kill()
            log.warning("%s: the ledger process ended with status %s and is restarted.", self._name, self._process.returncode)
        self._started_s = self._answered_s = now_s
        place = self._place
        assert place.certificates is not None
        self._process = subprocess.Popen(
            [must_find("setpriv"), "--pdeathsig", "KILL", sys.executable, "-P", "-m", "fauna.cluster_ledger.process",
             str(place.directory), self._name, group.chain_id, str(place.domain), str(place.certificates.absolute())],
            stdin=subprocess.DEVNULL, start_new_session=True,
        )  # fmt: skip

    def _ask(self, group: Group) -> None:
        fence_state = self._fence_state
        may_write = fence_state.is_primary and fence_state.open and not (fence_state.draining or group.alone)
        peers = [member.address for name, member in group.members.items() if name != self._name]
        self._connection = self._connection or LedgerConnection.local(self.socket)
        self.status = self._connection.call("supervise", may_write, peers)
        self._answered_s = time.monotonic()

    def _purge(self) -> None:
        if not self._expiry_s or time.monotonic() < self._purged_s + min(_PURGE_S, self._expiry_s):
            return
        self._purged_s = time.monotonic()
        before_s = purge_limit_s(time.time() - self._expiry_s, self.status.get("durable_us", 0), self._server.free_bytes())
        if before_s > 0:
            self._server.sql.run("SET time_zone = '+00:00'", f"PURGE BINARY LOGS BEFORE FROM_UNIXTIME({before_s})")


def purge_limit_s(expired_s: float, durable_us: int, free_bytes: int) -> int:
    """Return the time before which a binlog file must have ended to be purged."""
    return int(expired_s if free_bytes < _SCARCE_BYTES else min(expired_s, durable_us / 1e6 - _CLOCK_ERROR_S))
