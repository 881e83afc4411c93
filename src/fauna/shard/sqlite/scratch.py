"""A scratch database: an anonymous file that SQLite keeps in memory as far as its cache allows."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from typing import Any, Final

import apsw

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import Configure, Guard, Handle
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.reader_pool import AnyRows, StreamRows, run_streamed
from fauna.shard.sqlite.skip_locked import register_free_rows
from fauna.shard.sqlite.statement_stats import report_all_stats
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sqltypes import Row

_CACHE_KIB: Final = 64 * 1024
_KEPT_TABLES_MAX: Final = 64
_ANALYZED_ROWS: Final = 400  # of each index
_STEPS: Final = 20_000
_PREFETCH_ROWS: Final = 256
# The most rows and values in one INSERT. Single-row inserts cost twice as much.
_INSERT_ROWS: Final = 64
_INSERT_VALUES: Final = 1024


class SqliteScratch:
    """The SQLite implementation of `fauna.shard.scratch.Scratch`."""

    _JOURNAL = "OFF"

    def __init__(self, configure: Configure) -> None:
        connection = connect_to_scratch()
        connection.execute(f"PRAGMA temp.cache_size = -{_CACHE_KIB}")
        connection.execute(f"PRAGMA temp.journal_mode = {self._JOURNAL}").fetchall()
        connection.execute(f"PRAGMA analysis_limit = {_ANALYZED_ROWS}").fetchall()
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DDL, 0)
        guard = Guard(connection)
        register_free_rows(connection)
        configure(connection)
        guard.install(connection, _STEPS)
        report_all_stats(connection, lambda stats: guard.worked(stats._replace(rows_scanned=0)))  # those are the shards' rows
        self._handle = Handle(connection, guard)
        self._lock = threading.Lock()
        self._tables: list[str] = []  # in use
        self._kept: dict[str, tuple[Sequence[str], Sequence[str]]] = {}  # all tables with their definitions, by last use
        self._optimized = False
        self._failed = False  # without a journal, a failed write leaves the file in any state
        self._run("BEGIN")  # never committed: a commit costs as much as a small query

    def make(self, table: str, columns: Sequence[str], index: Sequence[str] = ()) -> None:
        definition = tuple(columns), tuple(index)
        kept = self._kept.pop(table, None)
        if kept != definition:
            if kept is not None:
                self._run(f"DROP TABLE {table}")
            self._run(f"CREATE TEMP TABLE {table} ({', '.join(columns)}) STRICT")
            if index:
                self._run(f"CREATE INDEX {table}_index ON {table} ({', '.join(index)})")
        self._kept[table] = definition
        self._tables.append(table)

    def fill(self, table: str, sql: str, params: Params, watch: Watch | None) -> int:
        return self._change(f"INSERT INTO {table} {sql}", params, watch)

    def remove(self, table: str, sql: str, params: Params, watch: Watch | None) -> int:
        return self._change(f"DELETE FROM {table} WHERE _rowid_ IN ({sql})", params, watch)

    def empty(self, table: str) -> None:
        self._change(f"DELETE FROM {table}", (), None)

    def optimize(self, indexes: Sequence[tuple[str, str]], watch: Watch | None) -> None:
        self._optimized = True
        for table, column in indexes:
            self._change(f"CREATE INDEX IF NOT EXISTS {table}_{column} ON {table} ({column})", (), watch)
        self._change("ANALYZE temp", (), watch)

    def _change(self, sql: str, params: Params, watch: Watch | None) -> int:
        self._handle.guard.start(watch, inline=False)
        try:
            list(self._handle.execute(sql, params))
        except BaseException as raised:
            self._failed = True
            if isinstance(raised, apsw.Error):
                raise translate(raised) from None
            raise
        return self._handle.connection.changes()

    def add(self, table: str, rows: Sequence[Row], *, is_new: bool = True) -> None:
        if not rows:
            return
        width, verb = len(rows[0]), "INSERT" if is_new else "INSERT OR IGNORE"
        places = f"({', '.join('?' * width)})"
        at_once = min(_INSERT_ROWS, _INSERT_VALUES // width)
        together = len(rows) - len(rows) % at_once if at_once > 1 else 0
        with self._lock:
            self._handle.guard.start(None, inline=False)
            execute = self._handle.connection.execute
            try:
                if together:
                    insert = f"{verb} INTO {table} VALUES {', '.join([places] * at_once)}"
                    for first in range(0, together, at_once):
                        execute(insert, tuple(chain.from_iterable(rows[first : first + at_once])))
                if together < len(rows):
                    self._handle.connection.executemany(f"{verb} INTO {table} VALUES {places}", rows[together:])
            except apsw.Error as raised:
                self._failed = True
                raise translate(raised) from None

    def query(self, sql: str, params: Params, watch: Watch | None, finish: Callable[[], None]) -> AnyRows:
        handle = self._handle
        handle.guard.start(watch, inline=False)
        rows = run_streamed(handle, sql, params, _PREFETCH_ROWS, lambda stream: finish())
        if not isinstance(rows, StreamRows):
            finish()
        return rows

    def clear(self) -> bool:
        if self._failed or not self._handle.connection.in_transaction:
            return False
        # Empty tables are kept, because creating or dropping one costs more than a small query and discards prepared statements.
        dropped = self._tables if self._optimized else list(self._kept)[:-_KEPT_TABLES_MAX]
        try:
            for table in self._tables:
                if table not in dropped:
                    self._run(f"DELETE FROM {table}")
            for table in dropped:
                self._run(f"DROP TABLE {table}")
                del self._kept[table]
        except apsw.Error:  # a statement is still open on it
            return False
        self._tables, self._optimized = [], False
        return True

    def close(self) -> None:
        self._handle.close()

    def _run(self, sql: str) -> None:
        self._handle.guard.start(None, inline=False)
        self._handle.connection.execute(sql)


class SqliteWorkspace(SqliteScratch):
    """The SQLite implementation of `fauna.shard.scratch.Workspace`."""

    _JOURNAL = "DELETE"

    def __init__(self, configure: Configure, watch: Watch | None) -> None:
        super().__init__(configure)
        self._watch = watch

    def run(self, sql: str, params: Params = ()) -> int:
        return self._change(sql, params, self._watch)

    def rows(self, sql: str, params: Params = ()) -> Iterator[tuple[Any, ...]]:
        self._handle.guard.start(self._watch, inline=False)
        try:
            yield from self._handle.connection.execute(sql, params)
        except apsw.Error as raised:
            raise translate(raised) from None

    def define(self, name: str, function: Callable[..., Any]) -> None:
        self._handle.connection.create_scalar_function(name, function)
