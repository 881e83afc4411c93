"""Prepared writes: every column with values of its own and other types, in the protocol types that clients send.

Replies and rows must be the same with and without the fast paths in C.
"""

from __future__ import annotations

import random

import pytest

from fauna.wire import protocol
from tests.extent import extent
from tests.harness import Server
from tests.native.conversation import Both
from tests.native.random_statements import COLUMNS, KEY, Column, any_value, execution

ROUNDS = extent(3, 6)


class Writing:
    """A client of both servers that runs consecutive transactions."""

    def __init__(self, both: Both, dice: random.Random) -> None:
        self._both, self._dice = both, dice

    def prepare(self, text: str) -> int:
        reply = self._both.ask(protocol.COM_STMT_PREPARE, text.encode())
        assert reply[4] == 0, reply
        return int.from_bytes(reply[5:9], "little")

    def execute(self, number: int, *holes: Column) -> None:
        values = [any_value(hole, self._dice) for hole in holes]
        self._both.ask(protocol.COM_STMT_EXECUTE, execution(number, values, "utf-8", False, self._dice))


@pytest.mark.parametrize("mode", ["DEFAULT", "''"])
def test_every_column(servers: tuple[Server, Server], mode: str) -> None:
    both, dice = Both(servers, protocol.CLIENT_FOUND_ROWS if mode == "''" else 0), random.Random(7)
    writing = Writing(both, dice)
    for statement in ("CREATE OR REPLACE DATABASE packets", "USE packets", f"SET sql_mode = {mode}"):
        both.query(statement)
    for column in COLUMNS:
        both.query(f"CREATE TABLE {column.name} (id INT AUTO_INCREMENT PRIMARY KEY, a {column.type} NOT NULL, b {column.type})")
        insert = writing.prepare(f"INSERT INTO {column.name} (id, a, b) VALUES (?, ?, ?)")
        update = writing.prepare(f"UPDATE {column.name} SET b = ?, a = ? WHERE id = ?")
        delete = writing.prepare(f"DELETE FROM {column.name} WHERE id = ?")
        both.query(f"INSERT INTO {column.name} (id, a, b) VALUES (50, {column.values[0]!r}, NULL)".replace("b'", "'"))
        both.query("BEGIN")
        for _ in range(ROUNDS):
            for _ in range(3):
                writing.execute(insert, KEY, column, column)
                writing.execute(update, column, column, KEY)
            writing.execute(delete, KEY)
            both.query("SHOW WARNINGS")
        both.query(f"SELECT * FROM {column.name} ORDER BY id")
        both.query(dice.choice(("COMMIT", "COMMIT", "ROLLBACK")))
        both.query(f"SELECT *, ROW_COUNT(), LAST_INSERT_ID() FROM {column.name} ORDER BY id")
    both.close()


def test_what_changes_between_two_runs(servers: tuple[Server, Server]) -> None:
    """The packet is enough only as long as all else is as it was."""
    both, dice = Both(servers, 0), random.Random(8)
    writing = Writing(both, dice)
    small = Column("", "", (1, 2, 3))
    for statement in (
        "CREATE OR REPLACE DATABASE packets", "USE packets", "CREATE TABLE t (id INT PRIMARY KEY, n TINYINT, s VARCHAR(5))",
        "INSERT INTO t VALUES (1, 126, 'a'), (2, 5, NULL), (3, NULL, 'c')", "CREATE DATABASE IF NOT EXISTS other",
    ):  # fmt: skip
        both.query(statement)
    insert = writing.prepare("INSERT INTO t (id, n, s) VALUES (?, ?, ?)")
    more = writing.prepare("UPDATE t SET n = n + 1, s = ? WHERE id = ?")
    delete = writing.prepare("DELETE FROM t WHERE id = ?")
    for between in (
        "SELECT 1", "SET sql_mode = ''", "SAVEPOINT a", "ROLLBACK TO a", "SET NAMES latin1", "SET NAMES utf8mb4", "USE other",
        "USE packets", "COMMIT", "START TRANSACTION READ ONLY", "ROLLBACK", "SET autocommit = 0", "ROLLBACK", "SET autocommit = 1",
        "BEGIN", "ALTER TABLE t ADD COLUMN IF NOT EXISTS x INT DEFAULT 7", "BEGIN", "UPDATE t SET n = 100", "SELECT * FROM t FOR UPDATE",
        "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "COMMIT", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN",
        "COMMIT", "BEGIN", "ALTER TABLE t ADD UNIQUE (s)", "BEGIN", "CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, n INT, s TEXT)",
        "BEGIN", "DROP TABLE t", "BEGIN",
    ):  # fmt: skip
        both.query(between)
        for _ in range(3):
            writing.execute(delete, small)
            writing.execute(insert, small, small, Column("", "", ("a", "b", "too long", None)))
            writing.execute(more, Column("", "", ("c", "d", "é")), small)
            both.query("SHOW WARNINGS")
        both.query("SELECT * FROM packets.t ORDER BY id")
    both.close()


def test_what_a_function_leaves(servers: tuple[Server, Server]) -> None:
    """LAST_INSERT_ID(n) is for the session, as in a table that numbers are taken from."""
    both, dice = Both(servers, 0), random.Random(3)
    writing = Writing(both, dice)
    for statement in ("CREATE OR REPLACE DATABASE packets", "USE packets", "CREATE TABLE s (id INT PRIMARY KEY, n INT)"):
        both.query(statement)
    both.query("INSERT INTO s VALUES (1, 10)")
    take = writing.prepare("UPDATE s SET n = LAST_INSERT_ID(n + ?) WHERE id = ?")
    both.query("BEGIN")
    for more in range(1, 6):
        both.ask(protocol.COM_STMT_EXECUTE, execution(take, [more, 1], "utf-8", False, dice))
        both.query("SELECT LAST_INSERT_ID(), ROW_COUNT()")
    both.query("COMMIT")
    both.query("SELECT * FROM s")
    both.close()
