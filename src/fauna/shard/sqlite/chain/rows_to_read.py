"""Rows that are read when a transaction ends, because what it has changed does not tell all that a block says of them.

SQLite cannot tell in the pre-update hook what is in a table with VIRTUAL columns: its rows are read instead, before from another
connection, which sees what was committed last, and after from the writing one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import apsw

from fauna.chain.encoding import DELETE, INSERT, REWRITE, UPDATE, encode_change, encode_reset, encode_row
from fauna.shard.sqlite.chain.sealed_tables import SealedTables
from fauna.shard.sqlite.connection import Handle


class RowsToRead:
    """unseen    (table, rowid) of rows that the hook could not show, and whether a definition has made them anew"""

    def __init__(self, handle: Handle, tables: SealedTables, committed: Callable[[], Handle]) -> None:
        """committed: a connection that reads what was committed last."""
        self._execute = handle.connection.cursor().execute  # its own: whoever takes the changes writes them meanwhile
        self._tables = tables
        self._committed = committed
        self.unseen: dict[tuple[str, int], bool] = {}

    def clear(self) -> None:
        self.unseen = {}

    def empty(self, table: str) -> None:
        """The table has no rows now."""
        self.unseen = {row: made for row, made in self.unseen.items() if row[0] != table}

    def changes(self) -> Iterator[bytes]:
        """What has become of them, encoded."""
        unseen, self.unseen = self.unseen, {}
        again: set[str] = set()
        for (table, key), made in unseen.items():
            if table in again:
                continue
            sql = f'SELECT {self._tables.layout(table).columns} FROM "{table}" WHERE rowid = ?1'
            after = self._execute(sql, (key,)).fetchall()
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
        """The row as it was committed last, if there was one.  None: its table has other columns now.  Not in the generator: what
        mypyc makes of a `yield` within `except` is not known to tools/release_order.py."""
        connection = self._committed().connection
        try:
            return connection.execute(sql, (key,)).fetchall()
        except apsw.SQLError:
            return None if connection.table_exists("main", table) else []  # the table is new

    def _all_rows(self, table: str) -> Iterator[bytes]:
        yield encode_reset(table)
        for row in self._execute(f'SELECT rowid, {self._tables.layout(table).columns} FROM "{table}"'):
            yield encode_change(REWRITE, self._tables.names[table], int(row[0]), b"", encode_row(row[1:]))
