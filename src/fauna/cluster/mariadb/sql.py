"""The agent's SQL commands to its server. They run as root over the Unix socket, on connections that stay open.

Replication is MariaDB's own, with GTIDs in one domain. Two rules prevent data loss. Received changes are applied before any
replication thread starts, because starting one deletes them. A primary whose commits may be waiting is stopped only with
SIGKILL.
"""

from __future__ import annotations

import contextlib
import time
from collections import deque
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import pymysql  # type: ignore[import-untyped]
import pymysql.cursors  # type: ignore[import-untyped]

from fauna.cluster.failover.gtid import first_of, furthest, position_of
from fauna.cluster.proxy.server_login import USER
from fauna.cluster.tls import CA, CERTIFICATE, KEY
from fauna.errors import FaunaError
from fauna.link.mysql_connection import MysqlConnection

ANSWER_S_MAX: Final = 2.0
THREADS_S_MAX: Final = 30.0  # replication threads finish their current work before they stop
APPLY_S_MAX: Final = 600.0
_STEP_S: Final = 0.02
_IDLE_MAX: Final = 4
_UNLIMITED: Final = 1 << 62
_STATELESS: Final = ("SELECT ", "SHOW ", "REPLACE ", "SET GLOBAL ", "KILL ")  # these leave no session state
_FILES: Final = {"CA": CA, "CERT": CERTIFICATE, "KEY": KEY}


class ServerFailed(FaunaError):
    """The failure of a command that the agent sent to its server."""


class InDoubt(ServerFailed):
    """A commit with an unknown outcome. Only SIGKILL stops the server without letting it decide the outcome."""


class Acknowledgements(NamedTuple):
    """The counters of semi-synchronous replication.

    listeners  connected replicas that would acknowledge a commit
    waiting    commits that are waiting for an acknowledgement
    heard      commits that have been acknowledged
    """

    listeners: int
    waiting: int
    heard: int


class ServerSql:
    """The agent's SQL client. Any thread may use it.

    transaction_bytes_max  the size limit of a transaction while the server is primary
    """

    def __init__(self, socket: Callable[[], str]) -> None:
        self.transaction_bytes_max = _UNLIMITED
        self._socket = socket
        self._idle: deque[Any] = deque()

    def run(self, *statements: str, answer_s_max: float = ANSWER_S_MAX) -> list[dict[str, Any]]:
        """Run the statements on one connection and return the rows of the last. Any failure is raised as `ServerFailed`."""
        try:
            with contextlib.ExitStack() as closing:
                connection = self._idle_connection() or self.connect()
                closing.callback(connection.close)
                connection.set_timeout(answer_s_max)
                with connection.cursor() as cursor:
                    for statement in statements:
                        cursor.execute(statement)
                    rows = list(cursor.fetchall())
                if len(self._idle) < _IDLE_MAX and all(each.startswith(_STATELESS) for each in statements):
                    closing.pop_all()
                    self._idle.append(connection)
                return rows
        except (pymysql.Error, OSError) as problem:
            raise ServerFailed(f"MariaDB error: {problem}") from None

    def connect(self) -> Any:
        """Open a connection that the caller owns."""
        return MysqlConnection(
            unix_socket=self._socket(), user="root", autocommit=True, connect_timeout=ANSWER_S_MAX, ssl_disabled=True,
            read_timeout=ANSWER_S_MAX, write_timeout=ANSWER_S_MAX, cursorclass=pymysql.cursors.DictCursor,
        )  # fmt: skip

    def _idle_connection(self) -> Any:
        """Return an idle connection, or None. One with input pending was closed by a server that has ended since."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            if not connection.has_hung_up():
                return connection
            connection.close()

    def answers(self) -> bool:
        try:
            self.run("SELECT 1")
        except ServerFailed:
            return False
        return True

    # ── status ──

    def replication(self, answer_s_max: float = ANSWER_S_MAX) -> dict[str, Any]:
        """Return the row of SHOW SLAVE STATUS, which is empty for a server that is not a replica."""
        rows = self.run("SHOW SLAVE STATUS", answer_s_max=answer_s_max)
        return rows[0] if rows else {}

    def positions(self, answer_s_max: float = ANSWER_S_MAX) -> tuple[str, str]:
        """Return the GTID positions of the server's binlog and of the changes that it has applied as a replica."""
        row = self.run("SELECT @@gtid_binlog_pos AS logged, @@gtid_slave_pos AS applied", answer_s_max=answer_s_max)[0]
        return row["logged"], row["applied"]

    # ── as a replica ──

    def stop_receiving(self) -> int:
        """Stop receiving and acknowledging, wait until all received changes are applied, and return the position."""
        self.run(
            "STOP SLAVE IO_THREAD", answer_s_max=THREADS_S_MAX
        )  # never STOP SLAVE: the next start would delete what is not applied
        status = self.replication()
        received = position_of(status.get("Gtid_IO_Pos"))
        end_s = time.monotonic() + APPLY_S_MAX
        while (applied := position_of(*self.positions())) < received:
            if self.replication()["Slave_SQL_Running"] != "Yes":
                raise ServerFailed(
                    "the server cannot apply the changes that it received: " + str(self.replication()["Last_SQL_Error"])[:300]
                )
            if time.monotonic() > end_s:
                raise ServerFailed(f"this replica did not apply its relay log within {APPLY_S_MAX:.0f} s")
            time.sleep(_STEP_S)
        return applied

    def end_reads(self) -> None:
        """Close the clients' connections if the server is a replica, since a long read blocks the replay of DDL."""
        if self.replication():
            self.run(f"KILL CONNECTION USER {USER}")

    def follow(self, host: str, port: int, user: str, certificates: str) -> None:
        """Replicate from another server, starting at the current position. All changes received earlier must be applied."""
        logged, applied = self.positions()
        source = {"HOST": f"'{host}'", "PORT": port, "USER": f"'{user}'", "PASSWORD": "''", "CONNECT_RETRY": 1,
                  "HEARTBEAT_PERIOD": 1, "USE_GTID": "slave_pos"}  # fmt: skip
        if certificates:
            # A node's certificate has its name, not its address; newer servers would compare the two by default.
            source |= {"SSL_VERIFY_SERVER_CERT": 0}
            source |= {"SSL": 1, **{f"SSL_{option}": f"'{certificates}/{name}'" for option, name in _FILES.items()}}
        self.run(
            "STOP SLAVE",
            "RESET SLAVE ALL",
            "SET GLOBAL rpl_semi_sync_master_enabled = OFF",
            f"SET GLOBAL max_binlog_cache_size = {_UNLIMITED}",
            f"SET GLOBAL gtid_slave_pos = '{furthest(logged, applied)}'",
            f"CHANGE MASTER TO {', '.join(f'MASTER_{name} = {value}' for name, value in source.items())}",
            "START SLAVE",
            answer_s_max=THREADS_S_MAX,
        )

    def wait_for(self, position: int, wait_s: float) -> bool:
        """Wait until the server reaches `position`; return whether it did so in time."""
        end_s = time.monotonic() + wait_s
        while position_of(*self.positions()) < position:
            status = self.replication()
            if time.monotonic() > end_s or status.get("Last_SQL_Errno") or status.get("Last_IO_Errno") == 1236:
                return False
            time.sleep(_STEP_S)
        return True

    # ── as a primary ──

    def detach(self) -> None:
        """Stop being a replica. All received changes must be applied."""
        self.run("STOP SLAVE", "RESET SLAVE ALL", answer_s_max=THREADS_S_MAX)

    def begin_epoch(self, epoch: int, node: str, wait_s: float) -> None:
        """Commit the epoch's first row. The replica that acknowledges it has all earlier commits too.

        Raise InDoubt if no replica acknowledges it in time.
        """
        self.run("SET GLOBAL rpl_semi_sync_master_enabled = ON")
        row = f"INSERT INTO fauna_cluster.epochs VALUES ({epoch}, '{node}')"
        try:
            self.run(f"SET gtid_seq_no = {first_of(epoch)}", row, answer_s_max=wait_s)
        except ServerFailed as problem:
            raise InDoubt(str(problem)) from None

    def commit_pulse(self, wait_s: float) -> None:
        """Commit a heartbeat row and wait until a replica has acknowledged it."""
        self.run(f"REPLACE INTO fauna_cluster.pulse VALUES (1, {time.time_ns()})", answer_s_max=wait_s)

    def acknowledgements(self) -> Acknowledgements:
        found = {row["Variable_name"]: row["Value"] for row in self.run("SHOW STATUS LIKE 'Rpl_semi_sync_master_%'")}
        names = ("clients", "wait_sessions", "yes_tx")
        return Acknowledgements(*[int(found[f"Rpl_semi_sync_master_{name}"]) for name in names])

    def allow_writes(self) -> None:
        self.run(f"SET GLOBAL max_binlog_cache_size = {self.transaction_bytes_max}", "SET GLOBAL read_only = OFF")

    def defer_transaction_limit(self) -> None:
        """Lift the configured limit on transactions until `allow_writes`: a replica must apply whatever a primary committed."""
        self.transaction_bytes_max = int(self.run("SELECT @@max_binlog_cache_size AS size")[0]["size"])
        self.run(f"SET GLOBAL max_binlog_cache_size = {_UNLIMITED}")

    def refuse_writes(self, wait_s: float) -> bool:
        """Set read_only and return whether that finished in time. It waits for commits, which wait for a replica."""
        try:
            self.run("SET GLOBAL read_only = ON", answer_s_max=wait_s)
        except ServerFailed:
            return False
        return True
