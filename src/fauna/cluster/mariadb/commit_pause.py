"""A brief pause of a primary's commits, during which a backup reads the positions of all shards."""

from __future__ import annotations

import contextlib
import threading
from typing import Final

import pymysql  # type: ignore[import-untyped]

from fauna.cluster.mariadb.sql import ServerFailed, ServerSql

# MariaDB closes the idle connection after a second, so commits resume even if the backup command or the agent stalls.
_PAUSE: Final = ("SET wait_timeout = 1, lock_wait_timeout = 1", "BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT")


class CommitPause:
    """The pause of one server. It has lasted if `begin` and `end` return the same GTID."""

    def __init__(self, sql: ServerSql) -> None:
        self._sql = sql
        self._lock = threading.Lock()
        self._connection = contextlib.ExitStack()

    def begin(self) -> str:
        """Wait for running commits and their acknowledgements, block later ones, and return the server's GTID."""
        with self._lock:
            self._connection.close()
            try:
                cursor = self._connection.enter_context(self._sql.connect()).cursor()
                for statement in _PAUSE:
                    cursor.execute(statement)
            except (pymysql.Error, OSError) as problem:
                self._connection.close()
                raise ServerFailed(f"commits could not be paused: {problem}") from None
            return self._sql.positions()[0]

    def end(self) -> str:
        """Return the server's GTID, and let commits resume."""
        with self._lock, self._connection:
            return self._sql.positions()[0]
