"""The agent's side of the consistency check. Each request is one step, and names the check that it belongs to."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any, Final

import pymysql  # type: ignore[import-untyped]

from fauna.cluster.consistency.definitions import checksum_query, definition_hashes, stored_tables
from fauna.cluster.failover.gtid import furthest, position_of
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.errors import FaunaError
from fauna.parser.deparse import quote_string

Reply = dict[str, Any]
DEFINITIONS_S_MAX: Final = 60.0
CATCH_UP_S_MAX: Final = 0.4
_PAUSE_S_MAX: Final = 1  # the server closes the pausing connection after this idle time, which resumes commits
_IDLE_S_MAX: Final = 150  # and a snapshot's connection after this time, plus that allowed for checksums
_CONNECTIONS_MAX: Final = 6
_POLL_INTERVAL_S: Final = 0.2
_BLOCKED: Final = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock' LIMIT 1"


class _Connection:
    """A connection whose session lasts between requests."""

    def __init__(self, sql: ServerSql, idle_s: int) -> None:
        self._connection = sql.connect()
        self.number = int(self._connection.thread_id())
        self.ask(f"SET wait_timeout = {idle_s}, lock_wait_timeout = 1, time_zone = '+00:00', sql_mode = ''")

    def ask(self, statement: str, answer_s_max: float = DEFINITIONS_S_MAX) -> list[dict[str, Any]]:
        self._connection.set_timeout(answer_s_max + 1)
        with self._connection.cursor() as cursor:
            cursor.execute(f"SET STATEMENT max_statement_time = {answer_s_max:.3f} FOR {statement}")
            return list(cursor.fetchall())

    def close(self) -> None:
        with contextlib.suppress(pymysql.Error):
            self._connection.close()


class Inspector:
    """The handler of `inspect` requests. Any thread may call it."""

    def __init__(self, sql: ServerSql) -> None:
        self._sql = sql
        self._lock = threading.Lock()
        self._open: dict[tuple[str, str], _Connection] = {}  # by check and purpose

    def __call__(self, question: Reply) -> Reply:
        steps: dict[str, Callable[[str, Reply], Reply]] = {
            "limits": self._limits,
            "tables": self._tables,
            "begin": self._begin,
            "pause": self._pause,
            "snapshot": self._snapshot,
            "resume": self._resume,
            "definitions": self._definitions,
            "checksum": self._checksum,
            "end": self._end,
        }
        try:
            return steps[question["step"]](str(question["check"]), question)
        except (pymysql.Error, OSError) as problem:
            raise ServerFailed(f"MariaDB error: {problem}") from None

    def _connect(self, check: str, purpose: str, idle_s: int) -> _Connection:
        connection = _Connection(self._sql, idle_s)
        self._close(check, purpose)
        with self._lock:
            self._open[check, purpose] = connection
            abandoned = list(self._open)[:-_CONNECTIONS_MAX]
        for each in abandoned:
            self._close(*each)
        return connection

    def _reading(self, check: str) -> _Connection:
        connection = self._open.get((check, "read"))
        if connection is None:
            raise FaunaError("the check's snapshot is gone: the agent has restarted, or other checks are running")
        return connection

    def _close(self, check: str, purpose: str) -> None:
        with self._lock:
            connection = self._open.pop((check, purpose), None)
        if connection is not None:
            connection.close()

    # ── steps ──

    def _limits(self, check: str, question: Reply) -> Reply:
        [row] = self._sql.run(
            "SELECT @@max_connections AS allowed, VARIABLE_VALUE AS used FROM information_schema.GLOBAL_STATUS "
            "WHERE VARIABLE_NAME = 'Threads_connected'"
        )
        return {"connections": int(row["used"]), "connections_max": int(row["allowed"])}

    def _tables(self, check: str, question: Reply) -> Reply:
        with contextlib.closing(_Connection(self._sql, _IDLE_S_MAX)) as connection:
            return {"tables": stored_tables(connection.ask)}

    def _begin(self, check: str, question: Reply) -> Reply:
        self._connect(check, "read", _IDLE_S_MAX + int(question["seconds"]))
        return self._definitions(check, question)

    def _definitions(self, check: str, question: Reply) -> Reply:
        return {"definitions": definition_hashes(self._reading(check).ask)}

    def _pause(self, check: str, question: Reply) -> Reply:
        """Block commits on the primary, take its snapshot, and return the GTID that the replicas must reach."""
        try:
            pausing = self._connect(check, "pause", _PAUSE_S_MAX)
            for stage in ("START", "BLOCK_COMMIT"):
                pausing.ask(f"BACKUP STAGE {stage}", CATCH_UP_S_MAX)
            gtid = self._take_snapshot(self._reading(check))
            pausing.ask("DO 1", CATCH_UP_S_MAX)  # it fails if the pause ended before the snapshot
        except BaseException:
            self._close(check, "pause")
            raise
        return {"gtid": gtid}

    def _snapshot(self, check: str, question: Reply) -> Reply:
        """Take a replica's snapshot at exactly this GTID, or raise an error."""
        connection, gtid = self._reading(check), str(question["gtid"])
        [row] = connection.ask(f"SELECT MASTER_GTID_WAIT({quote_string(gtid)}, {CATCH_UP_S_MAX}) AS late")
        if row["late"] or position_of(self._take_snapshot(connection)) != position_of(gtid):
            raise FaunaError("the replica did not catch up with the primary in time")
        return {}

    def _take_snapshot(self, connection: _Connection) -> str:
        """Start a snapshot, and return a GTID after which it contains nothing."""
        connection.ask("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        connection.ask("START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT")
        connection.ask("SAVEPOINT unlocked")
        return furthest(*self._sql.positions())

    def _resume(self, check: str, question: Reply) -> Reply:
        self._close(check, "pause")
        return {}

    def _checksum(self, check: str, question: Reply) -> Reply:
        connection = self._reading(check)
        try:
            query = checksum_query(connection.ask, str(question["database"]), str(question["table"]))
            with self._yielding_to_ddl(connection):
                [row] = connection.ask(query, max(float(question["seconds"]), 0.01))
        finally:
            connection.ask("ROLLBACK TO SAVEPOINT unlocked")  # this releases the table's metadata lock
        return {"rows": row["row_count"], "checksum": str(row["total"])}

    @contextlib.contextmanager
    def _yielding_to_ddl(self, connection: _Connection) -> Iterator[None]:
        """Stop the scan when a statement waits for a metadata lock: all clients of the table would queue behind that."""
        done = threading.Event()

        def watch() -> None:
            with contextlib.suppress(ServerFailed):
                while not done.wait(_POLL_INTERVAL_S):
                    if self._sql.run(_BLOCKED):
                        self._sql.run(f"KILL QUERY {connection.number}")

        watching = threading.Thread(target=watch, name="checksum watchdog", daemon=True)
        watching.start()
        try:
            yield
        finally:
            done.set()
            watching.join()

    def _end(self, check: str, question: Reply) -> Reply:
        self._close(check, "pause")
        self._close(check, "read")
        return {}
