"""Multi-row INSERTs with foreign keys, unique keys and RETURNING are written in batches, and answer as MariaDB does."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from random import Random
from string import ascii_letters
from threading import Barrier

import pytest

from tests.extent import extent
from tests.harness import faunadb
from tests.router.shards.support import answer, on_each, run, until, waits_for_lock

SCHEMA = (
    "CREATE TABLE parent (id INT PRIMARY KEY)",
    "INSERT INTO parent SELECT seq FROM seq_1_to_20",
    "CREATE TABLE child (id BIGINT UNSIGNED PRIMARY KEY, a INT, b INT, n TINYINT DEFAULT 7 CHECK (n <> 13), "
    "FOREIGN KEY (a) REFERENCES parent (id), FOREIGN KEY (b) REFERENCES parent (id))",
    "CREATE TABLE coded (id BIGINT UNSIGNED PRIMARY KEY, a INT, b VARCHAR(9) UNIQUE, n TINYINT CHECK (n <> 13))",
    "CREATE TABLE tree (id BIGINT UNSIGNED PRIMARY KEY, a BIGINT UNSIGNED, b INT, n INT, FOREIGN KEY (a) REFERENCES tree (id))",
)


def statements(dice):
    for _ in range(extent(40, 600)):
        table, first = dice.choice(["child", "coded", "tree"]), dice.choice([1, 2**63])
        rows = [
            [first + at, (first + at - 1 if at else "NULL") if table == "tree" else dice.randint(1, 20), "NULL",
             dice.choice(["DEFAULT", "NULL", "'3'", 2.5, "TRUE", "1e1", -128])]
            for at in range(dice.randint(1, 9))
        ]  # fmt: skip
        if table == "coded":
            yield "INSERT INTO coded (id, b) VALUES (100, 'a'), (101, 'b'), (102, NULL)"
            for row in rows:
                row[2] = repr(dice.choice(ascii_letters) + dice.choice(["", " ", "x"]))
        for position, value in dice.sample([(0, first), (1, 99), (2, 99), (3, 13), (3, 999)], dice.choice([0, 0, 1, 2])):
            dice.choice(rows)[position] = value
        values = ", ".join(f"({', '.join(map(str, row))})" for row in rows)
        yield f"INSERT INTO {table} VALUES {values} RETURNING {dice.choice(['id', '*', 'n, id, n', 'id, n + 1'])}"
        yield f"SELECT * FROM {table} ORDER BY id"
        yield f"DELETE FROM {table} ORDER BY id DESC"


@pytest.fixture(params=["cluster", "1", "4"])
def ours(request):
    if request.param == "cluster":
        yield request.getfixturevalue("client")
        return
    with faunadb.start("--shards", request.param) as server, server.database("d"), server.connect(database="d") as connection:
        yield connection


def test_rows_and_errors_equal_mariadbs(ours, mariadb_server):
    with mariadb_server.database("batched"), mariadb_server.connect(database="batched") as oracle:
        for sql in (*SCHEMA, *statements(Random(1))):
            assert answer(ours, sql) == answer(oracle, sql), sql


def test_generated_ids_return_in_order_after_few_requests(shards, client):
    def requests():
        return sum(int(count) for rows in on_each(shards, "SHOW GLOBAL STATUS LIKE 'Com_insert'") for _, count in rows)

    run(
        client,
        *SCHEMA[:2],
        "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE, a INT, FOREIGN KEY (a) REFERENCES parent (id))",
    )
    before = requests()
    returned = run(client, f"INSERT INTO t (n, a) VALUES {', '.join(f'({n}, {n % 3 + 1})' for n in range(600))} RETURNING id, n")
    assert requests() - before < 60
    assert len(returned) == 600 and returned == run(client, "SELECT id, n FROM t ORDER BY n")


def test_concurrent_batches_never_share_a_unique_value(shards, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, code INT UNIQUE)")
    rounds, together = extent(10, 300), Barrier(3, timeout=120)

    def insert(number):
        with shards.node.connect(database="relay") as connection:
            for turn in range(rounds):
                ids = [turn * 100 + number * 10 + at for at in range(1, 7)]
                rows = [(each, each) for each in ids[1:]] + [(ids[0], -turn)]
                together.wait()
                yield answer(connection, f"INSERT INTO t VALUES {', '.join(map(str, rows))}")

    with ThreadPoolExecutor(3) as pool:
        outcomes = [each for found in pool.map(list, map(insert, range(3))) for each in found]
    codes = [code for rows in on_each(shards, "SELECT code FROM relay.t") for (code,) in rows]
    assert all(each in ([], 1062, 1213) for each in outcomes)
    assert 0 < len(codes) == len(set(codes)) == 6 * outcomes.count([])


COLUMNS = "k INT PRIMARY KEY, s VARCHAR(9), e ENUM('a'), g VARCHAR(3) AS (s) STORED"
WRITES = (
    "INSERT IGNORE INTO t (k, s) VALUES (1, 'a'), (2, 'long'), (3, 'b'), (4, 'longer'), (5, 'c')",
    "INSERT INTO t (k, s) VALUES (6, 'a'), (7, 'long'), (8, 'b'), (9, 'longer')",
    "INSERT INTO t (k, s, e) VALUES (10, 'long', 'x')",
    "INSERT INTO t (k, s) SELECT seq, REPEAT('x', seq - 10) FROM seq_11_to_15",
    "REPLACE INTO t (k, s) VALUES (1, 'long')",
    "INSERT INTO t (k, s) VALUES (3, 'b') ON DUPLICATE KEY UPDATE s = 'long'",
    "UPDATE t SET s = 'long' WHERE k = 5",
    "UPDATE IGNORE t SET s = 'long' WHERE k = 6",
    "UPDATE t SET k = 99, s = 'long' WHERE k = 8",
    "DELETE FROM t",
)


def warnings_of(connection, placement):
    with connection.cursor() as cursor:
        cursor.execute(f"CREATE TABLE t ({COLUMNS}) {placement}")
        cursor.execute("SET sql_mode = ''")
        for sql in WRITES:
            cursor.execute(sql)
            yield sql, sorted(connection.show_warnings())


@pytest.mark.parametrize("placement", ["", "BROADCAST", "SINGLE"])
def test_warnings_equal_mariadbs(client, mariadb_server, placement):
    """A planned write reports each value that MariaDB truncates for a generated column, once."""
    with mariadb_server.database("truncated"), mariadb_server.connect(database="truncated") as oracle:
        expected = dict(warnings_of(oracle, ""))
    assert all(expected[sql] for sql in WRITES[:-1])
    assert {sql: found for sql, found in warnings_of(client, placement) if found != expected[sql]} == {}


def test_inserts_that_wait_for_the_counter_get_distinct_rising_ids(shards, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)", "INSERT INTO t (n) VALUES (0)")

    def insert(count):
        with shards.node.connect(database="relay") as own:
            run(own, "INSERT INTO t (n) VALUES " + ", ".join([f"({count})"] * count))

    with ThreadPoolExecutor(6) as threads, shards.server.connect() as holder:
        run(holder, "BEGIN", "SELECT * FROM fauna_cluster.counters FOR UPDATE")
        inserts = [threads.submit(insert, count) for count in range(1, 7)]
        waits_for_lock(shards)
        until(lambda: str(run(client, "SHOW FULL PROCESSLIST")).count("INSERT INTO t") == 6)
        run(holder, "COMMIT")
        for each in inserts:
            each.result(60)
    assert run(client, "SELECT MAX(id) - MIN(id) + 1 FROM t WHERE n > 0 GROUP BY n ORDER BY n") == [(n,) for n in range(1, 7)]
    assert run(client, "INSERT INTO t (n) VALUES (0)", "SELECT LAST_INSERT_ID()") == [(23,)]
