"""Queries that read no table, such as those on information_schema, run on connections with an empty schema.

After DDL, SQLite reparses the whole schema on each connection to the file. These connections have nothing to parse.
"""

from __future__ import annotations

import threading

import apsw

from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import Configure, Guard, Handle
from fauna.shard.sqlite.reader_pool import AnyRows, ReaderPool, StreamRows, run_inline, run_streamed
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite_files import WRITING, spill_to_files


class WithoutTables:
    """Schemaless connections, opened on first use."""

    def __init__(self, configure: Configure, settings: EngineSettings) -> None:
        self._configure = configure
        self._settings = settings
        self._inline: Handle | None = None  # the event loop's
        self._opening = threading.Lock()
        self._pool = ReaderPool(self._open, settings)

    def _open(self) -> Handle:
        connection = apsw.Connection(
            ":memory:", flags=WRITING | apsw.SQLITE_OPEN_URI, statementcachesize=self._settings.statement_cache
        )
        spill_to_files(connection)  # memory stays bounded
        connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
        guard = Guard(connection)
        connection.create_scalar_function("fauna_tick", guard.tick, 0)
        self._configure(connection)
        guard.install(connection, self._settings.inline_steps)
        return Handle(connection, guard)

    def query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None) -> AnyRows:
        """Run a query like `Shard.autocommit_query`."""
        if inline:
            handle = self._inline or self._open_inline()
            handle.guard.start(watch, inline=True)
            return run_inline(handle, sql, params, self._settings.inline_rows)
        handle = self._pool.take()
        handle.guard.start(watch, inline=False)
        try:
            rows = run_streamed(handle, sql, params, self._settings.prefetch_rows, lambda stream: self._pool.give(handle))
        except BaseException:
            self._pool.give(handle)
            raise
        if not isinstance(rows, StreamRows):
            self._pool.give(handle)
        return rows

    def _open_inline(self) -> Handle:
        with self._opening:
            if self._inline is None:
                self._inline = self._open()
            return self._inline

    def close(self) -> None:
        self._pool.close()
        if self._inline is not None:
            self._inline.close()
