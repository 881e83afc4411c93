"""One MariaDB server in its agent's hands: its process and what is said to it, as steps that are done or fail."""

from __future__ import annotations

import os
import threading
import time
from typing import Any, Final

from fauna.cluster.failover import decide
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.clone import POSITION_FILE
from fauna.cluster.mariadb.process import START_S_MAX, Place, ServerProcess
from fauna.cluster.mariadb.relay_logs import apply_relay_logs
from fauna.cluster.mariadb.settings import differences
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.cluster.mariadb.versions import bring_up_to_date, must_not_go_back
from fauna.cluster.prerequisites import explained
from fauna.cluster.topology import host_and_port
from fauna.errors import FaunaError, StartError

# Below it a server does not stand: its binlog would soon wait for room, and all commits with it.
ROOM_BYTES_MIN: Final = 64 << 20
SHUT_S_MAX: Final = 0.5
PULSE_S: Final = 1.0
COMMIT_S_MAX: Final = 3.0
UNHEARD_S: Final = 1.0
_UNREACHABLE_POSITION: Final = 1236  # the primary's log does not have what this server has last


class Server:
    """hands  whoever changes how it runs has them: the agent's loop, and what other agents ask for"""

    def __init__(self, place: Place) -> None:
        self.process = ServerProcess(place)
        self.sql = ServerSql(lambda: self.process.socket)
        self.hands = threading.RLock()
        self.writable = False
        self.failed = False
        self._was_full = False
        self._tried_s = self._committed_s = 0.0
        self._heard = 0, 0.0  # how many commits were acknowledged, and when that was last so or none waited

    # ── its life ──

    def start(self, *, is_primary: bool) -> None:
        """It answers on return, read-only, and has applied whatever it had received before."""
        with self.hands:
            self.writable = False
            must_not_go_back(self.process)
            self.process.start(is_primary=is_primary)
            try:
                self._wait_until_it_is_whole()
            except FaunaError:
                # Running, it would be told to follow somebody, which deletes what it has received and not applied.
                self.process.kill()
                self.failed = True
                raise

    def _wait_until_it_is_whole(self) -> None:
        end_s = time.monotonic() + START_S_MAX
        while not self.sql.answers():
            if not self.process.running or time.monotonic() > end_s:
                failed = StartError(f"the server does not start: {self.process.errors()}", f"its log is {self.process.place.log}")
                raise explained(failed, self.process.run_as.place)
            time.sleep(0.02)
        self.process.started()
        bring_up_to_date(self.process, self.sql)
        wrong = differences({row["Variable_name"]: row["Value"] for row in self.sql.run("SHOW GLOBAL VARIABLES")})
        if wrong:
            raise StartError(f"the server runs with settings that endanger data: {', '.join(wrong)}")
        apply_relay_logs(self.process, self.sql)
        self._take_position_of_copy()

    def _take_position_of_copy(self) -> None:
        file = self.process.place.data / POSITION_FILE
        if file.exists():
            self.sql.run("STOP SLAVE", "RESET SLAVE ALL", f"SET GLOBAL gtid_slave_pos = '{file.read_text()}'")
            file.unlink()

    def shut(self) -> None:
        """Nobody writes here any more, half a second from now.  It waits for nobody's hands."""
        if self.writable and self.process.running:
            too_late = threading.Timer(SHUT_S_MAX, self.process.kill)
            too_late.start()
            if not self.sql.refuse_writes(2 * SHUT_S_MAX):
                self.process.kill()
            too_late.cancel()
        self.writable = False

    def allow_writes(self) -> None:
        self.writable = True  # before it is so: whoever shuts it meanwhile is to know
        self._committed_s = time.monotonic()
        try:
            self.sql.allow_writes()
        finally:
            self.writable = True  # and after: shut in between, it has to be shut again

    # ── how it is ──

    def look(self, names: dict[tuple[str, int], str]) -> decide.Server:
        """names: of the members, by their server's address."""
        if self.process.running and not self.process.is_installed:
            self.process.kill()  # somebody has deleted its files: it could go on only until it opens one
        room = self.has_room()
        if not self.process.running:
            installed = self.process.is_installed
            return decide.Server(installed, running=False, able=not installed or room, failed=self.failed)
        try:
            status = self.sql.replication()
            position = position_of(*self.sql.positions(), status.get("Gtid_IO_Pos"))
            listeners = self._listeners()
            able = room and (not self.writable or self._can_commit(listeners))
        except ServerFailed:
            if room and self._was_full:
                self.process.kill()  # MariaDB waits a whole minute before it looks for room again
            self._was_full = not room
            return decide.Server(able=False, writable=self.writable, failed=self.failed)
        self._was_full = not room
        if status.get("Last_IO_Errno") == _UNREACHABLE_POSITION or status.get("Last_SQL_Errno"):
            self.failed = True
        return decide.Server(
            able=able, writable=self.writable, position=position, follows=_followed(status, names), failed=self.failed,
            listeners=listeners,
        )  # fmt: skip

    def _can_commit(self, listeners: int) -> bool:
        """Tried once a second: a server whose disk hangs still answers.  Without a replica a commit waits, and should."""
        now_s = time.monotonic()
        if listeners and now_s > self._tried_s + PULSE_S and not self.sql.acknowledgements().waiting:
            self._tried_s = now_s
            try:
                self.sql.commit_pulse(PULSE_S)
                self._committed_s = now_s
            except ServerFailed:
                return self.sql.acknowledgements().waiting > 0 or now_s < self._committed_s + COMMIT_S_MAX
        return True

    def _listeners(self) -> int:
        """Replicas that acknowledge: one that stands still has a connection all the same, and commits wait for it."""
        now = self.sql.acknowledgements()
        if not now.waiting or now.heard != self._heard[0]:
            self._heard = now.heard, time.monotonic()
        return now.listeners if time.monotonic() < self._heard[1] + UNHEARD_S else 0

    def has_room(self) -> bool:
        return self.free_bytes() > ROOM_BYTES_MIN

    def free_bytes(self) -> int:
        """On its disk; 0 when its files are gone."""
        try:
            disk = os.statvfs(self.process.place.data)
        except OSError:
            return 0
        return disk.f_bavail * disk.f_frsize

    def lag_ms(self) -> int | None:
        """Behind its primary; None when it follows nobody, or nobody knows."""
        behind = self.sql.replication().get("Seconds_Behind_Master")
        return None if behind is None else int(behind) * 1000

    # ── whom it follows ──

    def follow(self, address: str, user: str) -> None:
        """Does nothing when it does so already."""
        there = host_and_port(address)
        with self.hands:
            place = self.process.place
            certificates = self.process.run_as.seen(place.readable_certificates) if place.certificates is not None else ""
            status = self.sql.replication()
            if _followed(status, {there: address}) is not None and not status["Last_IO_Errno"]:
                return
            if status:
                self.sql.stop_receiving()  # what it has received would be deleted
            self.failed = False
            self.sql.follow(*there, user, certificates)


def _followed(status: dict[str, Any], names: dict[tuple[str, int], str]) -> str | None:
    if not status or status.get("Slave_SQL_Running") != "Yes" or status.get("Slave_IO_Running") == "No":
        return None
    return names.get((str(status["Master_Host"]), int(status["Master_Port"])))
