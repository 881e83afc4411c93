"""A scratch database: an anonymous file that SQLite keeps in memory as far as its cache allows."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from itertools import chain
from typing import Final

import apsw

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import Configure, Guard, Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.mvcc.skip_locked import FreeRows
from fauna.shard.sqlite.reader_pool import AnyRows, StreamRows, run_streamed
from fauna.shard.sqlite.statement_stats import report_all_stats
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sqltypes import Row

_CACHE_KIB: Final = 64 * 1024
_STEPS: Final = 20_000
_PREFETCH_ROWS: Final = 256
# The most rows and values in one INSERT. Single-row inserts cost twice as much.
_INSERT_ROWS: Final = 64
_INSERT_VALUES: Final = 1024


class SqliteScratch:
    """The SQLite implementation of `fauna.shard.scratch.Scratch`."""

    def __init__(self, configure: Configure) -> None:
        connection = connect_to_scratch()
        connection.execute(f"PRAGMA temp.cache_size = -{_CACHE_KIB}")
        connection.execute("PRAGMA temp.journal_mode = OFF")
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DDL, 0)
        guard = Guard(connection)
        FreeRows(connection)
        configure(connection)
        guard.install(connection, _STEPS)
        report_all_stats(connection, lambda stats: guard.worked(stats._replace(rows_scanned=0)))  # those are the shards' rows
        self._handle = Handle(connection, guard)
        self._lock = threading.Lock()
        self._tables: list[str] = []

    def make(self, table: str, columns: Sequence[str], index: Sequence[str] = ()) -> None:
        self._run(f"CREATE TEMP TABLE {table} ({', '.join(columns)}) STRICT")
        self._tables.append(table)
        if index:
            self._run(f"CREATE INDEX {table}_index ON {table} ({', '.join(index)})")

    def add(self, table: str, rows: Sequence[Row]) -> None:
        if not rows:
            return
        width = len(rows[0])
        places = f"({', '.join('?' * width)})"
        at_once = min(_INSERT_ROWS, _INSERT_VALUES // width)
        together = len(rows) - len(rows) % at_once if at_once > 1 else 0
        with self._lock:
            self._handle.guard.start(None, inline=False)
            execute = self._handle.connection.execute
            try:
                execute("BEGIN")
                if together:
                    insert = f"INSERT INTO {table} VALUES {', '.join([places] * at_once)}"
                    for first in range(0, together, at_once):
                        execute(insert, tuple(chain.from_iterable(rows[first : first + at_once])))
                if together < len(rows):
                    self._handle.connection.executemany(f"INSERT INTO {table} VALUES {places}", rows[together:])
                execute("COMMIT")
            except apsw.Error as raised:
                raise translate(raised) from None

    def query(self, sql: str, params: Params, watch: Watch | None, finish: Callable[[], None]) -> AnyRows:
        handle = self._handle
        handle.guard.start(watch, inline=False)
        rows = run_streamed(handle, sql, params, _PREFETCH_ROWS, lambda stream: finish())
        if not isinstance(rows, StreamRows):
            finish()
        return rows

    def clear(self) -> bool:
        try:
            while self._tables:
                self._run(f"DROP TABLE {self._tables.pop()}")
        except apsw.Error:  # a statement is still open on it
            return False
        return True

    def close(self) -> None:
        self._handle.close()

    def _run(self, sql: str) -> None:
        self._handle.guard.start(None, inline=False)
        self._handle.connection.execute(sql)
