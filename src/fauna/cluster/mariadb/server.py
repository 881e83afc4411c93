"""A MariaDB server as its agent controls it: operations on its process and over SQL that either complete or fail."""

from __future__ import annotations

import logging
import os
import threading
import time
from typing import Any, Final

from fauna.cluster.failover import decide
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.mariadb.acknowledgement_gate import AcknowledgementGate
from fauna.cluster.mariadb.clone import POSITION_FILE
from fauna.cluster.mariadb.lag import ReplicationLag
from fauna.cluster.mariadb.limits import reserve_connections
from fauna.cluster.mariadb.process import START_S_MAX, Place, ServerProcess
from fauna.cluster.mariadb.progress import BINLOG, STALLED_S, CommitProgress, end_of_log
from fauna.cluster.mariadb.relay_logs import apply_relay_logs, restore_lost_names
from fauna.cluster.mariadb.relay_syncs import clear_mark
from fauna.cluster.mariadb.settings import FILE_NAME, RESET, differences, session_defaults, untested
from fauna.cluster.mariadb.sql import ANSWER_S_MAX, Acknowledgements, ServerFailed, ServerSql
from fauna.cluster.mariadb.versions import refuse_downgrade, upgrade_system_tables
from fauna.cluster.prerequisites import explained
from fauna.errors import FaunaError, StartError

log = logging.getLogger("fauna")
# With less free space a server does not request the lease: its binlog, and so every commit, would soon block.
ROOM_BYTES_MIN: Final = 64 << 20
SHUT_S_MAX: Final = 0.5
PULSE_S: Final = 1.0
_EXIT_S_MAX: Final = 0.25  # a dying process closes its connections before its exit can be seen
_UNREACHABLE_POSITION: Final = 1236  # the primary's binlog lacks this server's last transaction
_DISK_FULL: Final = f"its disk has less than {ROOM_BYTES_MIN >> 20} MiB free"
_CANNOT_COMMIT: Final = f"its server has not completed a test commit for {STALLED_S:g} s"


class Server:
    """A managed MariaDB server. The agent's loop and peer requests hold the lock `control_lock` to change how it runs."""

    def __init__(self, place: Place) -> None:
        self.process = ServerProcess(place)
        self.sql = ServerSql(lambda: self.process.socket)
        self.control_lock = threading.RLock()
        self.writable = False
        self.failed = False
        self.failure = "its history prevents it from replicating"  # why it has `failed`, as a clause for the log
        self.progress = CommitProgress()
        self._lag = ReplicationLag()
        self._gate: AcknowledgementGate | None = None
        self._was_full = False
        self._tried_s = 0.0
        self._pulse_end: str | None = None  # the end of the binlog after the last test commit, if that was acknowledged
        self._answered: decide.Server | None = None  # the previous observation, if the server answered it

    # ── life cycle ──

    def start(self, *, is_primary: bool) -> None:
        """Start the server. On return it responds, is read-only and has applied its relay logs."""
        with self.control_lock:
            self.writable = False
            self.close_gate()
            refuse_downgrade(self.process)
            restore_lost_names(self.process.place.data)
            self.process.start(is_primary=is_primary)
            try:
                self._wait_until_ready()
            except FaunaError as problem:
                self.failure = f"its server could not be started: {problem}"
                # If it kept running it would be told to replicate, which deletes the unapplied relay logs.
                self.process.kill()
                self.failed = True
                raise

    def _wait_until_ready(self) -> None:
        end_s = time.monotonic() + START_S_MAX
        while not self.sql.answers():
            if not self.process.running or time.monotonic() > end_s:
                failed = StartError(
                    f"the MariaDB server failed to start: {self.process.errors()}", f"see {self.process.place.log}"
                )
                raise explained(failed, self.process.run_as.place)
            time.sleep(0.02)
        self.process.started()
        self._review_own_settings()
        upgrade_system_tables(self.process, self.sql)
        wrong = differences({row["Variable_name"]: row["Value"] for row in self.sql.run("SHOW GLOBAL VARIABLES")})
        if wrong:
            raise StartError(f"the server runs with settings that endanger data: {', '.join(wrong)}")
        reserve_connections(self.sql)
        self.sql.defer_transaction_limit()
        apply_relay_logs(self.process.place.data, self.sql)
        self._take_position_of_copy()

    def _review_own_settings(self) -> None:
        file = self.process.place.directory / FILE_NAME
        for name, where in untested(file):
            log.warning("%s: FaunaDB is not tested with %s, and query nodes do not know of it; results may differ", where, name)
        for name, where in session_defaults(file):
            log.warning("%s: %s is ignored on a data node; set it with SET GLOBAL through a query node", where, name)
            if name in RESET:
                # A connection that has run DO is not reused, which discards its session's copy of the old value.
                self.sql.run(f"SET GLOBAL {name} = DEFAULT", "DO 0")

    def _take_position_of_copy(self) -> None:
        """Set the position of a new copy.

        mariadb-backup reads a replica's position from memory, where it advances only after a commit, so the copy may hold later
        transactions. The copy's own `gtid_slave_pos` is committed with them.
        """
        file = self.process.place.data / POSITION_FILE
        if file.exists():
            position = furthest(file.read_text(), self.sql.positions()[1])
            self.sql.run("STOP SLAVE", "RESET SLAVE ALL", f"SET GLOBAL gtid_slave_pos = '{position}'")
            file.unlink()

    def shut(self) -> None:
        """Stop all writes within half a second, without waiting for the lock `control_lock`."""
        if self.writable and self.process.running:
            too_late = threading.Timer(SHUT_S_MAX, self.process.kill)
            too_late.start()
            if not self.sql.refuse_writes(2 * SHUT_S_MAX):
                self.process.kill()
            too_late.cancel()
        self.writable = False

    def allow_writes(self) -> None:
        self.writable = True  # set first, so that a concurrent `shut` sees it
        self.progress.note_written(time.monotonic())
        try:
            self.sql.allow_writes()
        finally:
            self.writable = True  # set again: after a concurrent `shut` it must be shut once more

    # ── status ──

    def _stopped(self, *, room: bool) -> decide.Server:
        installed = self.process.is_installed
        return decide.Server(installed, running=False, able=not installed or room, failed=self.failed, problem=self.failure)

    def observe(self, names: dict[str, str]) -> decide.Server:
        """Return the server's state. `names` maps server addresses to member names."""
        if self.process.running and not self.process.is_installed:
            self.process.kill()  # its files were deleted, so it would fail on the next one that it opens
        room = self.has_room()
        if not self.process.running:
            return self._stopped(room=room)
        began_s, before, self._answered = time.monotonic(), self._answered, None
        try:
            status = {} if self.writable else self.sql.replication()
            applied = position_of(*self.sql.positions())
            position = max(applied, position_of(status.get("Gtid_IO_Pos")))
            self._lag.note(status, applied)
            counters = Acknowledgements(0, 0, 0) if status else self.sql.acknowledgements()
            listeners = self.progress.listeners(counters, time.monotonic())
            able = room and (not self.writable or self._can_commit(listeners, counters.waiting))
        except ServerFailed as problem:
            if before is not None and time.monotonic() < began_s + ANSWER_S_MAX and self.process.exits_within(_EXIT_S_MAX):
                return self._stopped(room=room)
            if room and self._was_full:
                self.process.kill()  # MariaDB waits a full minute before it checks for free space again
            self._was_full = not room
            if room and before is not None and before.writable and self.writable and time.monotonic() >= began_s + ANSWER_S_MAX:
                return before  # a busy primary may miss one deadline
            silent = f"its server does not answer ({problem})" if room else _DISK_FULL
            return decide.Server(able=False, writable=self.writable, failed=self.failed, problem=silent)
        self._was_full = not room
        stopped = status.get("Last_SQL_Errno") and status["Slave_SQL_Running"] != "Yes"  # parallel workers retry conflicts
        if status.get("Last_IO_Errno") == _UNREACHABLE_POSITION or stopped:
            self.failed = True
            self.failure = f"its server cannot replicate: {status.get('Last_SQL_Error') or status.get('Last_IO_Error')}"
        follows = names.get(self._source_in(status))
        self._answered = decide.Server(
            able=able, writable=self.writable, position=position, follows=follows, failed=self.failed,
            listeners=listeners, problem=self.failure if able else _CANNOT_COMMIT if room else _DISK_FULL,
        )  # fmt: skip
        return self._answered

    def _can_commit(self, listeners: int, waiting: int) -> bool:
        """Try a commit once a second, since a server with a hung disk still responds. Without a replica, commits rightly wait."""
        now_s = time.monotonic()
        if listeners and now_s > self._tried_s + PULSE_S and not waiting:
            self._tried_s, self._pulse_end = now_s, None
            try:
                self.sql.commit_pulse(PULSE_S)
                self._pulse_end = self.end_of_binlog()
                self.progress.note_written(time.monotonic())
            except ServerFailed:
                is_writing = self.progress.is_writing(end_of_log(self.process.place.data, BINLOG), time.monotonic())
                return is_writing or self.sql.acknowledgements().waiting > 0
        return True

    def is_idle_primary(self) -> bool:
        """Return whether the server runs, has logged nothing since an acknowledged test commit, and needs no new one yet.

        A commit is logged before it waits for a replica, so none is waiting. This uses no SQL.
        """
        return self.writable and time.monotonic() < self._tried_s + PULSE_S and self._pulse_end == self.end_of_binlog()

    def end_of_binlog(self) -> str:
        """Return the name and size of the newest binlog file, or "" if the server is not running."""
        return end_of_log(self.process.place.data, BINLOG) if self.process.running else ""

    def has_room(self) -> bool:
        return self.free_bytes() > ROOM_BYTES_MIN

    def free_bytes(self) -> int:
        """Return the free space on the server's disk, or 0 if its files are gone."""
        try:
            disk = os.statvfs(self.process.place.data)
        except OSError:
            return 0
        return disk.f_bavail * disk.f_frsize

    def lag_ms(self) -> int | None:
        """Return the replication lag, or None if the server is not replicating or the lag is unknown."""
        status = self.sql.replication()
        return self._lag.note(status, position_of(*self.sql.positions()))

    # ── replication ──

    def _source_in(self, status: dict[str, Any]) -> str:
        """Return the address that a server with this SHOW SLAVE STATUS replicates from, or "". That row names only the gate."""
        gate = self._gate
        return gate.source if gate is not None and gate.is_used(status) else ""

    def source(self) -> str:
        return self._source_in(self.sql.replication())

    def follow(self, address: str, user: str) -> bool:
        """Replicate from `address`. Return False if the server already does."""
        with self.control_lock:
            place = self.process.place
            certificates = self.process.run_as.seen(place.readable_certificates) if place.certificates is not None else ""
            status = self.sql.replication()
            if self._source_in(status) == address and not status["Last_IO_Errno"]:
                return False
            if status:
                self.stop_receiving()  # otherwise the received changes would be deleted
            self.failed = False
            self._release_relay_logs()
            try:
                gate = self._gate = AcknowledgementGate(address, place.data)
            except OSError as problem:
                raise ServerFailed(f"cannot listen on the loopback interface: {problem}") from None
            self.sql.follow(*gate.address, user, certificates)
            return True

    def stop_receiving(self) -> int:
        """Stop receiving and acknowledging, wait until all received changes are applied, and return the position."""
        self.close_gate()  # first, so that MariaDB does not wait for an unreachable source
        return self.sql.stop_receiving()

    def detach(self) -> None:
        """Stop being a replica. All received changes must be applied."""
        self._release_relay_logs()
        self.sql.detach()

    def close_gate(self) -> None:
        if self._gate is not None:
            self._gate.close()

    def _release_relay_logs(self) -> None:
        """Prepare for the deletion of the relay logs, whose names the next ones reuse."""
        self.close_gate()
        try:
            clear_mark(self.process.place.data)
        except OSError as problem:
            raise ServerFailed(f"cannot write to the data directory: {problem}") from None
