"""Sequences under concurrent transactions and crashes: no value is issued twice, and no client hangs."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pymysql
import pytest

from tests.extent import extent
from tests.harness import faunadb

pytestmark = pytest.mark.configurations("server")

DEADLOCK = 1213
SCHEMA = (
    "CREATE DATABASE q",
    "CREATE SEQUENCE q.s",
    "CREATE TABLE q.t (id BIGINT PRIMARY KEY)",
    "CREATE TABLE q.n (i INT PRIMARY KEY)",
    "INSERT INTO q.n VALUES " + ", ".join(f"({i})" for i in range(400)),
    "CREATE TRIGGER q.numbering BEFORE INSERT ON q.t FOR EACH ROW SET NEW.id = NEXTVAL(q.s)",
)


@pytest.fixture(params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as started:
        for sql in SCHEMA:
            started.query(sql)
        yield started


def values(cursor, sql):
    cursor.execute(sql)
    return [value for (value,) in cursor.fetchall()]


def take_values(cursor, random, issued):
    kind = random.randrange(5)
    if kind < 2:
        issued += values(cursor, f"INSERT INTO t SELECT 0 FROM n LIMIT {random.choice([1, 30, 200])} RETURNING id")
    elif kind == 2:
        issued += values(cursor, f"SELECT NEXTVAL(s) FROM n LIMIT {random.choice([1, 400])}")
    elif kind == 3:
        skipped = max(issued, default=0) + random.choice([5, 500, 3000])
        cursor.execute(f"SELECT SETVAL(s, {skipped})")
        (following,) = values(cursor, "SELECT NEXTVAL(s)")
        assert following > skipped
        issued.append(following)
    else:
        cursor.execute("SAVEPOINT a")
        issued += values(cursor, "INSERT INTO t VALUES (0) RETURNING id")
        cursor.execute("ROLLBACK TO a")


def test_concurrent_transactions_take_distinct_values(server):
    issued = []

    def work(seed):
        random = Random(seed)
        with server.connect(database="q") as client, client.cursor() as cursor:
            for _ in range(extent(4, 12)):
                cursor.execute("BEGIN")
                try:
                    for _ in range(4):
                        take_values(cursor, random, issued)
                except pymysql.OperationalError as problem:
                    assert problem.args[0] == DEADLOCK
                cursor.execute(random.choice(["COMMIT", "ROLLBACK"]))

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, range(3)))
    assert len(issued) == len(set(issued)) > 1000


@pytest.mark.parametrize("commits_first", [False, True])
def test_a_reservation_that_a_savepoint_undid_is_recorded_again(server, commits_first):
    with server.connect(database="q") as client, client.cursor() as cursor:
        for sql in ("BEGIN", "INSERT INTO n VALUES (400)", "SAVEPOINT a", "INSERT INTO t VALUES (0)", "ROLLBACK TO a"):
            cursor.execute(sql)
        if commits_first:
            cursor.execute("COMMIT")
        (stored,) = values(cursor, "INSERT INTO t VALUES (0) RETURNING id")
        cursor.execute("COMMIT")
    server.kill()
    server.restart()
    assert server.query("SELECT NEXTVAL(q.s)")[0][0] > stored
