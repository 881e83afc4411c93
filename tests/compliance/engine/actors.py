"""Sessions for multi-session engine scripts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from fauna.errors import SqlError
from fauna.shard.searches import Search
from fauna.shard.shard import Isolation, Lookup, MatchCheck, TransactionOptions, locked
from fauna.shard.sqlite.shard import SqliteShard
from fauna.sqltypes import MustWait


def define(shard: SqliteShard, *script: str) -> None:
    transaction = locked(shard)
    transaction.statements.execute_ddl([(sql, ()) for sql in script])
    transaction.commit().wait()


def make_tables(shard: SqliteShard) -> None:
    define(shard, *[f"CREATE TABLE {table} (c0 INTEGER PRIMARY KEY, c1 INTEGER NOT NULL) STRICT" for table in ("t1", "t2")])
    transaction = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
    transaction.writer(0).write("INSERT INTO t1 VALUES (1, 10), (2, 20)", ())
    transaction.commit().wait()


def by_key(sql: str, table: str = "t1") -> Lookup:
    """Return a statement that reads the row whose key is its first parameter."""
    return Lookup(sql, Search(table, frozenset({"c0", "c1"}), ("c0",), (0,), is_unique=True))


def scan(sql: str, table: str = "t1") -> Lookup:
    return Lookup(sql, Search(table, frozenset({"c0", "c1"})))


def integrity(shard: SqliteShard) -> object:
    with shard.reading() as connection:
        return connection.execute("PRAGMA integrity_check").get


def assert_idle(shard: SqliteShard) -> None:
    """No lock, wait, snapshot or remembered commit is left."""
    engine = shard.engine
    engine.finish_deferred()
    engine.sync_log()
    assert not (engine.open or engine.snapshots or engine.recent.commits or shard.exclusive)
    assert not any(table.users or table.recent for table in shard.tables.values())


class Actor:
    """A session of a script.  Statements name rows, and the actor adds the searches that the planner would."""

    def __init__(self, shard: SqliteShard, isolation: Isolation, **options: Any) -> None:
        self.shard = shard
        self.branch = shard.begin(TransactionOptions(isolation, checks_writes=lambda: True, **options))
        self.statements = self.branch.writer(0)

    def _run[T](self, statement: Callable[[], T]) -> T:
        self.branch.lock()
        result = statement()
        self.branch.pause(False)
        return result

    def _read(self, query: Lookup, *params: int) -> list[Any]:
        return self._run(lambda: list(self.statements.query(query, params, inline=False)))

    def get(self, row: int, table: str = "t1") -> Any:
        rows = self._read(by_key(f"SELECT c1 FROM {table} WHERE c0 = ?", table), row)
        return rows[0][0] if rows else None

    def all(self, where: str = "1", table: str = "t1") -> list[tuple[object, ...]]:
        return self._read(scan(f"SELECT c0, c1 FROM {table} WHERE {where} ORDER BY c0", table))

    def get_locked(self, row: int, table: str = "t1") -> Any:
        query = by_key(f"SELECT c1 FROM {table} WHERE c0 = ?", table)
        match = MatchCheck(f"SELECT c0 FROM {table} WHERE c0 = ?", (row,), table)
        rows = self._run(lambda: list(self.statements.lock_query(query, (row,), match=match, inline=False, refreshes=True)))
        return rows[0][0] if rows else None

    def _write(self, statement: Lookup, *params: int) -> int:
        return self._run(lambda: self.statements.write(statement.sql, params, reads=statement)).changes

    def put(self, row: int, value: int, table: str = "t1") -> int:
        return self._write(by_key(f"UPDATE {table} SET c1 = ?2 WHERE c0 = ?1", table), row, value)

    def change(self, assignment: str, where: str, table: str = "t1") -> int:
        return self._write(scan(f"UPDATE {table} SET {assignment} WHERE {where}", table))

    def insert(self, row: int, value: int, table: str = "t1") -> int:
        return self._write(Lookup(f"INSERT INTO {table} VALUES (?, ?)"), row, value)

    def remove(self, row: int, table: str = "t1") -> int:
        return self._write(by_key(f"DELETE FROM {table} WHERE c0 = ?", table), row)

    def delete(self, where: str, table: str = "t1") -> int:
        return self._write(scan(f"DELETE FROM {table} WHERE {where}", table))

    def pause(self) -> None:
        """The client thinks about its next statement."""
        self.branch.pause(False)

    def commit(self) -> None:
        self.branch.commit().wait()

    def rollback(self) -> None:
        self.branch.rollback()


def latest(shard: SqliteShard, table: str = "t1") -> dict[int, int]:
    return dict(shard.autocommit_query(f"SELECT c0, c1 FROM {table}", (), inline=False))  # type: ignore[arg-type]


def refused(call: Callable[[], object]) -> int:
    """The error number that `call` fails with."""
    with pytest.raises(SqlError) as raised:
        call()
    return raised.value.errno


def waits(call: Callable[[], object]) -> MustWait:
    with pytest.raises(MustWait) as raised:
        call()
    return raised.value
