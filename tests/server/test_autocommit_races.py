"""Concurrent autocommit writes that number their rows by MAX(n) + 1 store no number twice, wherever the rows are placed."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pymysql
import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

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
def server():
    with faunadb.start("--shards", "4") as started:
        yield started


@pytest.mark.parametrize("placement", ["", "PARTITION BY KEY (g)", "SINGLE", "BROADCAST"])
@pytest.mark.parametrize("kind", WRITES)
def test_no_number_is_stored_twice(server, kind, placement):
    setup, statements = WRITES[kind]
    with server.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE s (id INT PRIMARY KEY)")
        run(connection, f"CREATE TABLE t (id INT PRIMARY KEY, g INT, n INT) {placement}", setup)

    def write(client):
        with server.connect(database="d") as connection:
            for number in range(6):
                for statement in statements.format(id=client * 100 + number, round=number).split("; "):
                    run_despite_deadlocks(connection, statement)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(write, range(4)))
    count = 6 if kind == "not exists" else 24
    assert list(server.query("SELECT COUNT(*), COUNT(DISTINCT n) FROM d.t")) == [(count, count)]


@pytest.mark.parametrize("begin", ["DO 0", "BEGIN"])
def test_upserts_of_one_unique_value_queue_without_a_deadlock(server, begin):
    with server.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE d", "USE d", "CREATE TABLE t (id SERIAL PRIMARY KEY, u INT UNIQUE, n INT)")
    together = Barrier(4)

    def write(client):
        with server.connect(database="d") as connection:
            for value in range(30):
                together.wait(60)
                run(connection, begin, f"INSERT INTO t (u, n) VALUES ({value}, 1) ON DUPLICATE KEY UPDATE n = n + 1", "COMMIT")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(4)))
    assert server.query("SELECT COUNT(*), MIN(n), MAX(n) FROM d.t")[0] == (30, 4, 4)
