"""Rows that must be read at commit, because the captured changes lack values that the block needs.

The pre-update hook cannot show rows of a table with VIRTUAL columns. Their old values are read from another connection, which
sees the latest commit, and their new values from the write connection.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import apsw

from fauna.chain.encoding import DELETE, INSERT, REWRITE, UPDATE, encode_change, encode_reset, encode_row
from fauna.shard.sqlite.chain.sealed_tables import SealedTables
from fauna.shard.sqlite.connection import Handle


class RowsToRead:
    """The rows to read. `unseen` maps each (table, rowid) that the hook could not show to whether DDL has rebuilt it."""

    def __init__(self, handle: Handle, tables: SealedTables, committed: Callable[[], Handle]) -> None:
        """Start empty. `committed` returns a connection that reads the latest commit."""
        self._execute = handle.connection.cursor().execute  # a separate cursor: the consumer writes while the changes are read
        self._tables = tables
        self._committed = committed
        self.unseen: dict[tuple[str, int], bool] = {}

    def clear(self) -> None:
        self.unseen = {}

    def empty(self, table: str) -> None:
        """Forget the rows of a table that was emptied."""
        self.unseen = {row: made for row, made in self.unseen.items() if row[0] != table}

    def changes(self) -> Iterator[bytes]:
        """Yield the encoded changes of these rows."""
        unseen, self.unseen = self.unseen, {}
        again: set[str] = set()
        for (table, key), made in unseen.items():
            if table in again:
                continue
            sql = f'SELECT {self._tables.layout(table).columns} FROM "{table}" WHERE rowid = ?1'
            after: list[Any] = self._execute(sql, (key,)).fetchall()
            before = self._before(table, key, sql)
            if before is None:
                again.add(table)
                yield from self._all_rows(table)
                continue
            old = encode_row(before[0]) if before else b""
            new = encode_row(after[0]) if after else b""
            if old != new:
                kind = UPDATE if old and new else DELETE if old else REWRITE if made else INSERT
                yield encode_change(kind, self._tables.names[table], key, old, new)

    def _before(self, table: str, key: int, sql: str) -> list[Any] | None:
        """Return the row as last committed, if it existed, or None if its table has other columns now."""
        connection = self._committed().connection
        try:
            return connection.execute(sql, (key,)).fetchall()
        except apsw.SQLError:
            return None if connection.table_exists("main", table) else []  # the table is new

    def _all_rows(self, table: str) -> Iterator[bytes]:
        yield encode_reset(table)
        for row in self._execute(f'SELECT rowid, {self._tables.layout(table).columns} FROM "{table}"'):
            yield encode_change(REWRITE, self._tables.names[table], int(row[0]), b"", encode_row(row[1:]))
