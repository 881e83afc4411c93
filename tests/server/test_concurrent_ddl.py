"""DDL beside other clients."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count, cycle

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.server import PASSWORD
from tests.router.shards.support import run, until


# DDL on several shards waits for other clients' commits and for their DDL; it is never the victim of a deadlock.
def test_no_statement_fails():
    done = threading.Event()

    def run(port, statements):
        with pymysql.connect(host="127.0.0.1", port=port, user="root", password=PASSWORD, autocommit=True) as connection:
            try:
                return sum(connection.cursor().execute(sql) for sql in statements)
            finally:
                done.set()

    def writes():
        yield from ("CREATE DATABASE writes", "USE writes", "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        for key in count():
            if done.is_set():
                return
            yield f"REPLACE INTO t VALUES ({key}, 1), ({key + 1}, 2), ({key + 2}, 3)" if key % 20 else "TRUNCATE t"

    setup = ["CREATE DATABASE triggers", "USE triggers", "CREATE TABLE t (id INT PRIMARY KEY)"]
    cycle = ["CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.id = 1", "DROP TRIGGER g"]
    with faunadb.start("--shards", "4") as server, ThreadPoolExecutor(1) as threads:
        written = threads.submit(run, server.port, writes())
        run(server.port, setup + cycle * 150)
        assert written.result() > 0


DDL = [
    "CREATE TABLE t (id INT PRIMARY KEY, a INT) PARTITION BY HASH (id) PARTITIONS 2",
    "INSERT INTO t VALUES (1, 1)",
    "ALTER TABLE t MODIFY a TEXT",
    "TRUNCATE t",
    "DROP TABLE t",
]
READS = [
    "SET @x = (SELECT COUNT(*) FROM t)",
    "DO (SELECT MAX(id) FROM t)",
    "CALL p((SELECT MAX(id) FROM t))",
    "EXPLAIN SELECT * FROM t",
    "ANALYZE SELECT * FROM t",
    "CHECKSUM TABLE t",
    "CHECK TABLE t",
    "SELECT * FROM fauna.shards",
    "SELECT TABLE_ROWS FROM information_schema.PARTITIONS WHERE TABLE_SCHEMA = 'd'",
]


@pytest.mark.parametrize("shards", ["1", "4"])
def test_a_statement_starts_again_when_its_table_is_replaced(shards, monkeypatch):
    """Statements that read a table while another client rebuilds and drops it."""
    monkeypatch.setenv("FAUNADB_SHARDS", shards)
    with faunadb.start() as server, server.database("d"), ThreadPoolExecutor(1) as pool:
        with server.connect(database="d") as definer, server.connect(database="d") as reader:
            run(reader, "CREATE PROCEDURE p(n INT) DO n")
            defined, reads, answers = pool.submit(run, definer, *DDL * 25), cycle(READS), set()
            while not defined.done():
                try:
                    answers.add(str(run(reader, text := next(reads))))
                except pymysql.MySQLError as problem:
                    answers.add(f"{text}: {problem}")
            defined.result()
    assert answers
    assert [each for each in answers if "no such table" in each or "Internal" in each] == []


@pytest.mark.parametrize("shards", ["1", "2"])
def test_all_run_once_the_transaction_has_ended(shards):
    """Several DDL statements that wait for the same row lock."""
    with ThreadPoolExecutor(3) as threads, faunadb.start("--shards", shards) as server, server.connect() as client:
        run(client, "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO d.t VALUES (1), (2)")
        alters = [threads.submit(server.query, f"ALTER TABLE d.t ADD c{n} INT") for n in range(3)]
        until(lambda: server.query("SELECT COUNT(*) FROM information_schema.INNODB_LOCK_WAITS")[0][0] >= 3)
        run(client, "COMMIT")
        for alter in alters:
            alter.result(60)
        assert run(client, "SELECT * FROM d.t WHERE id = 1") == [(1, None, None, None)]
