"""The stored columns of a table, from its definition: implements `fauna.changes.table_definitions.StoredColumns`."""

from __future__ import annotations

import threading
from functools import lru_cache
from typing import Final

import apsw

from fauna.shard.sqlite.columns import read_columns
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.errors import translate

_KNOWN_MAX: Final = 4096


class StoredColumns:
    """A column reader that creates the table in memory and inspects it."""

    def __init__(self, configure: Configure) -> None:
        """Create the reader. `configure` registers the functions and collations that definitions use."""
        self._configure = configure
        self._lock = threading.Lock()
        self._connection: apsw.Connection | None = None
        self.of = lru_cache(maxsize=_KNOWN_MAX)(self._read)

    def _read(self, statement: str, table: str) -> tuple[str, ...]:
        with self._lock:
            try:
                return self._made(statement, table)
            except apsw.Error as raised:
                raise translate(raised) from None

    def _made(self, statement: str, table: str) -> tuple[str, ...]:
        if self._connection is None:
            self._connection = apsw.Connection(":memory:")
            self._configure(self._connection)
        run = self._connection.execute
        run(statement)
        try:
            return tuple([column.name for column in read_columns(run, table).stored])
        finally:
            run(f'DROP TABLE "{table}"')

    def close(self) -> None:
        with self._lock:
            if self._connection is not None:
                self._connection.close(True)
                self._connection = None
