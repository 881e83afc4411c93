"""Statements that read a table while another client rebuilds and drops it."""

from concurrent.futures import ThreadPoolExecutor
from itertools import cycle

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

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
