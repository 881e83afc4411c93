"""Races between concurrent statements."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Barrier

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

# Concurrent autocommit writes that number their rows by MAX(n) + 1 store no number twice, wherever the rows are placed.
NEXT = "SELECT COALESCE(MAX(n), 0) + 1 FROM t x"
WRITES = {
    "select": ("DO 0", "INSERT INTO t SELECT {id}, {id}, COALESCE(MAX(n), 0) + 1 FROM t"),
    "subquery": ("DO 0", f"INSERT INTO t VALUES ({{id}}, {{id}}, ({NEXT}))"),
    "not exists": (
        "DO 0",
        "INSERT INTO t SELECT {id}, {id}, {round} FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM t WHERE n = {round})",
    ),
    "function": (f"CREATE FUNCTION f() RETURNS INT RETURN ({NEXT})", "INSERT INTO t VALUES ({id}, {id}, f())"),
    "trigger": (f"CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = ({NEXT})", "INSERT INTO t VALUES ({id}, {id}, 0)"),
    "trigger of another table": (
        "CREATE TRIGGER g AFTER INSERT ON s FOR EACH ROW INSERT INTO t SELECT NEW.id, 1, COALESCE(MAX(n), 0) + 1 FROM t",
        "INSERT INTO s VALUES ({id})",
    ),
    "update trigger": (
        f"CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW SET NEW.n = ({NEXT})",
        "INSERT INTO t VALUES ({id}, {id}, NULL); UPDATE t SET n = 0 WHERE id = {id}",
    ),
    "upsert": (
        "DO 0",
        f"INSERT INTO t VALUES ({{id}}, {{id}}, NULL); INSERT INTO t VALUES ({{id}}, 0, 0) ON DUPLICATE KEY UPDATE n = ({NEXT})",
    ),
}


def run_despite_deadlocks(connection, statement):
    while True:
        try:
            return run(connection, statement)
        except pymysql.OperationalError as problem:
            if problem.args[0] != 1213:
                raise


@pytest.fixture(scope="module")
def four_shards():
    with faunadb.start("--shards", "4") as started:
        yield started


@pytest.mark.parametrize("placement", ["", "PARTITION BY KEY (g)", "SINGLE", "BROADCAST"])
@pytest.mark.parametrize("kind", WRITES)
def test_no_number_is_stored_twice(four_shards, kind, placement):
    setup, statements = WRITES[kind]
    with four_shards.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE s (id INT PRIMARY KEY)")
        run(connection, f"CREATE TABLE t (id INT PRIMARY KEY, g INT, n INT) {placement}", setup)

    def write(client):
        with four_shards.connect(database="d") as connection:
            for number in range(6):
                for statement in statements.format(id=client * 100 + number, round=number).split("; "):
                    run_despite_deadlocks(connection, statement)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(write, range(4)))
    count = 6 if kind == "not exists" else 24
    assert list(four_shards.query("SELECT COUNT(*), COUNT(DISTINCT n) FROM d.t")) == [(count, count)]


@pytest.mark.parametrize("begin", ["DO 0", "BEGIN"])
def test_upserts_of_one_unique_value_queue_without_a_deadlock(four_shards, begin):
    with four_shards.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE t (id SERIAL PRIMARY KEY, u INT UNIQUE, n INT)")
    together = Barrier(4)

    def write(client):
        with four_shards.connect(database="d") as connection:
            for value in range(30):
                together.wait(60)
                run(connection, begin, f"INSERT INTO t (u, n) VALUES ({value}, 1) ON DUPLICATE KEY UPDATE n = n + 1", "COMMIT")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(4)))
    assert four_shards.query("SELECT COUNT(*), MIN(n), MAX(n) FROM d.t")[0] == (30, 4, 4)


QUERIES = (
    "SELECT id FROM t ORDER BY RAND() LIMIT 3",
    "SELECT id FROM t ORDER BY UUID() DESC LIMIT 3",
    "SELECT id FROM t WHERE RAND() < 0.3 LIMIT 3",
    "SELECT t.id FROM t JOIN g USING (g) ORDER BY RAND() LIMIT 3",
    "SELECT t.id FROM t JOIN (SELECT id FROM t ORDER BY RAND() LIMIT 3) chosen USING (id)",
)


@pytest.fixture(scope="module", params=[1, 4], ids=["1-shard", "4-shards"])
def server(request):
    with faunadb.start("--shards", str(request.param)) as started, started.database("locks") as name:
        for sql in (
            "CREATE TABLE t (id INT PRIMARY KEY, g INT, n INT)", "INSERT INTO t SELECT seq, seq % 10, 0 FROM seq_1_to_200",
            "CREATE TABLE g (g INT PRIMARY KEY)", "INSERT INTO g SELECT seq FROM seq_0_to_9",
        ):  # fmt: skip
            started.query(sql, database=name)
        yield started


@pytest.mark.parametrize("clause", ["FOR UPDATE", "FOR UPDATE SKIP LOCKED"])
@pytest.mark.parametrize("query", QUERIES)
def test_the_returned_rows_are_locked(server, query, clause):
    """A locking read with a random condition or order locks every row that it returns."""
    with closing(server.connect(database="locks")) as connection, connection.cursor() as cursor:
        cursor.execute("BEGIN")
        assert cursor.execute(f"{query} {clause}") == 3
        for (row,) in cursor.fetchall():
            with pytest.raises(pymysql.MySQLError, match="1205"):
                server.query("SELECT n FROM t WHERE id = %s FOR UPDATE NOWAIT", (row,), database="locks")
        cursor.execute("ROLLBACK")
