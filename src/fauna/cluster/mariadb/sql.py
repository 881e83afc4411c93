"""What the agent says to its server: over the Unix socket, as root, each time on a connection of its own.

Replication here is MariaDB's own, with GTIDs of one domain.  Two rules come from failures: received changes are applied before
any replication thread starts, since that start deletes them, and nothing but SIGKILL ends a primary whose commits may be
waiting.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

import pymysql  # type: ignore[import-untyped]
import pymysql.cursors  # type: ignore[import-untyped]

from fauna.cluster.failover.gtid import first_of, furthest, position_of
from fauna.cluster.tls import CA, CERTIFICATE, KEY
from fauna.errors import FaunaError

ANSWER_S_MAX: Final = 2.0
THREADS_S_MAX: Final = 30.0  # replication threads end when what they are doing is done
APPLY_S_MAX: Final = 600.0
_STEP_S: Final = 0.02
_FILES: Final = {"CA": CA, "CERT": CERTIFICATE, "KEY": KEY}


class ServerFailed(FaunaError):
    """The server did not do what its agent told it."""


class InDoubt(ServerFailed):
    """A commit may or may not stay: nothing but SIGKILL ends this server without a decision of its own."""


class Acknowledgements(NamedTuple):
    """listeners  replicas that are connected and would acknowledge a commit
    waiting    commits that wait for it
    heard      how many have been
    """

    listeners: int
    waiting: int
    heard: int


class ServerSql:
    def __init__(self, socket: Callable[[], str]) -> None:
        self._socket = socket

    @contextlib.contextmanager
    def connected(self, answer_s_max: float = ANSWER_S_MAX) -> Iterator[Any]:
        """A cursor whose rows are dictionaries; whatever goes wrong is `ServerFailed`."""
        try:
            connection = pymysql.connect(
                unix_socket=self._socket(), user="root", autocommit=True, connect_timeout=ANSWER_S_MAX, ssl_disabled=True,
                read_timeout=answer_s_max, write_timeout=answer_s_max, cursorclass=pymysql.cursors.DictCursor,
            )  # fmt: skip
            with contextlib.closing(connection), connection.cursor() as cursor:
                yield cursor
        except (pymysql.Error, OSError) as problem:
            raise ServerFailed(f"the server says: {problem}") from None

    def run(self, *statements: str, answer_s_max: float = ANSWER_S_MAX) -> list[dict[str, Any]]:
        """All of them on one connection; the rows of the last."""
        with self.connected(answer_s_max) as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def answers(self) -> bool:
        try:
            self.run("SELECT 1")
        except ServerFailed:
            return False
        return True

    # ── how it is ──

    def replication(self) -> dict[str, Any]:
        """SHOW SLAVE STATUS; empty for a server that follows nobody."""
        rows = self.run("SHOW SLAVE STATUS")
        return rows[0] if rows else {}

    def positions(self) -> tuple[str, str]:
        """What it has logged itself, and what it has applied of others."""
        row = self.run("SELECT @@gtid_binlog_pos AS logged, @@gtid_slave_pos AS applied")[0]
        return row["logged"], row["applied"]

    # ── as a replica ──

    def stop_receiving(self) -> int:
        """From here on it acknowledges nothing; everything received is applied on return.  Its position then."""
        self.run(
            "STOP SLAVE IO_THREAD", answer_s_max=THREADS_S_MAX
        )  # never STOP SLAVE: the next start would delete what is not applied
        status = self.replication()
        received = position_of(status.get("Gtid_IO_Pos"))
        end_s = time.monotonic() + APPLY_S_MAX
        while (applied := position_of(*self.positions())) < received:
            if self.replication()["Slave_SQL_Running"] != "Yes":
                raise ServerFailed(
                    "it has received changes that it cannot apply: " + str(self.replication()["Last_SQL_Error"])[:300]
                )
            if time.monotonic() > end_s:
                raise ServerFailed(f"it has not applied what it has received in {APPLY_S_MAX:.0f} s")
            time.sleep(_STEP_S)
        return applied

    def follow(self, host: str, port: int, user: str, certificates: str) -> None:
        """Receive what another server commits, from where this one is.  All that it has received before is applied."""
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
            f"SET GLOBAL gtid_slave_pos = '{furthest(logged, applied)}'",
            f"CHANGE MASTER TO {', '.join(f'MASTER_{name} = {value}' for name, value in source.items())}",
            "START SLAVE",
            answer_s_max=THREADS_S_MAX,
        )

    def wait_for(self, position: int, wait_s: float) -> bool:
        """Whether it has everything up to there in time."""
        end_s = time.monotonic() + wait_s
        while position_of(*self.positions()) < position:
            status = self.replication()
            if time.monotonic() > end_s or status.get("Last_SQL_Errno") or status.get("Last_IO_Errno") == 1236:
                return False
            time.sleep(_STEP_S)
        return True

    # ── as a primary ──

    def detach(self) -> None:
        """It follows nobody any more.  All that it has received is applied."""
        self.run("STOP SLAVE", "RESET SLAVE ALL", answer_s_max=THREADS_S_MAX)

    def begin_epoch(self, epoch: int, node: str, wait_s: float) -> None:
        """Commit a row of its own that a replica acknowledges: that one has everything before it, too.

        InDoubt when nobody has acknowledged it in time.
        """
        self.run("SET GLOBAL rpl_semi_sync_master_enabled = ON")
        row = f"INSERT INTO fauna_cluster.epochs VALUES ({epoch}, '{node}')"
        try:
            self.run(f"SET gtid_seq_no = {first_of(epoch)}", row, answer_s_max=wait_s)
        except ServerFailed as problem:
            raise InDoubt(str(problem)) from None

    def commit_pulse(self, wait_s: float) -> None:
        """A commit of its own, which a replica has acknowledged on return."""
        self.run(f"REPLACE INTO fauna_cluster.pulse VALUES (1, {time.time_ns()})", answer_s_max=wait_s)

    def acknowledgements(self) -> Acknowledgements:
        found = {row["Variable_name"]: row["Value"] for row in self.run("SHOW STATUS LIKE 'Rpl_semi_sync_master_%'")}
        names = ("clients", "wait_sessions", "yes_tx")
        return Acknowledgements(*[int(found[f"Rpl_semi_sync_master_{name}"]) for name in names])

    def allow_writes(self) -> None:
        self.run("SET GLOBAL read_only = OFF")

    def refuse_writes(self, wait_s: float) -> bool:
        """Whether it has returned in time: it waits for commits, which wait for a replica."""
        try:
            self.run("SET GLOBAL read_only = ON", answer_s_max=wait_s)
        except ServerFailed:
            return False
        return True
