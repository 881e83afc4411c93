"""Generated writes leave the same tables on MariaDB, one shard and four shards."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, closing
from random import Random
from typing import Any

import pymysql
import pytest

from tests.generators import writes
from tests.generators.shrinking import shrink
from tests.generators.writes import Client
from tests.harness import Server, faunadb, mariadb
from tests.router.cluster import cluster, sharded_cluster


@pytest.fixture(scope="module")
def four_shards() -> Iterator[Server]:
    with faunadb.start("--shards", "4") as server:
        yield server


@pytest.mark.parametrize(
    ("seed", "count"),
    [(1, 250), pytest.param(1, 1000, marks=pytest.mark.long), pytest.param(1001, 50_000, marks=pytest.mark.long)],
)
def test_writes_agree(mariadb_server: Server, faunadb_server: Server, four_shards: Server, seed: int, count: int) -> None:
    report = writes.run([mariadb_server.port, faunadb_server.port, four_shards.port], seed, count, differences_max=1)
    assert not report.differences, str(report.differences[0])
    assert report.changing > count // 3
    assert report.refused > count // 20


@pytest.mark.long
@pytest.mark.parametrize("user", ["root", "ordinary"])
@pytest.mark.parametrize("plans_all", [False, True])
def test_writes_agree_through_a_query_node(mariadb_server: Server, faunadb_server: Server, plans_all: bool, user: str) -> None:
    with mariadb.start() as behind, cluster(behind) as group:
        group.node.query(f"SET GLOBAL plan_all_statements = {plans_all}")
        group.node.query(f"GRANT ALL ON {writes.DATABASE}.* TO ordinary IDENTIFIED BY '{group.node.password}'")
        ports = [mariadb_server.port, faunadb_server.port, group.node.port]
        report = writes.run(ports, 1, 3000, differences_max=1, last_user=user)
    assert not report.differences, str(report.differences[0])


@pytest.mark.long
@pytest.mark.parametrize("shards", [2, 3])
def test_writes_agree_on_a_cluster_with_several_shards(mariadb_server: Server, faunadb_server: Server, shards: int) -> None:
    with sharded_cluster(shards) as group:
        report = writes.run([mariadb_server.port, faunadb_server.port, group.node.port], shards * 100, 3000, differences_max=1)
    assert not report.differences, str(report.differences[0])


_REPEATED_SCHEMA = (
    "CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, k INT UNIQUE, v VARCHAR(2) NOT NULL DEFAULT 'd', j JSON)",
    "CREATE TABLE p (k INT PRIMARY KEY, n INT NOT NULL)",
    "CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, what VARCHAR(20), n BIGINT)",
    "SET @n = 0",
)
_REPEATED_TRIGGERS = (
    "CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW SET NEW.v = UPPER(NEW.v)",
    "CREATE TRIGGER b AFTER INSERT ON t FOR EACH ROW UPDATE p SET n = n + 1 WHERE k = NEW.k",
    "CREATE TRIGGER c AFTER UPDATE ON t FOR EACH ROW INSERT INTO log (what, n) VALUES (CONCAT(OLD.v, NEW.v), NEW.id)",
    "CREATE TRIGGER d BEFORE DELETE ON t FOR EACH ROW IF OLD.k % 7 = 0 THEN SIGNAL SQLSTATE '45000'; END IF",
    # Its last statement leaves the event loop, after the others have had their effects.
    "CREATE TRIGGER e AFTER UPDATE ON p FOR EACH ROW BEGIN SET @n = @n + 1; INSERT INTO log (what, n) VALUES ('p', @n);"
    " IF NEW.n % 3 = 0 THEN INSERT INTO log (what, n) SELECT 'selected', NEW.k; END IF; END",
)
_REPEATED = (
    "INSERT INTO t (k, v) VALUES (#, $)",
    "INSERT INTO t (id, k, v) VALUES (DEFAULT, # + 1, CONCAT($, '')) RETURNING id, v",
    "INSERT INTO t (k, v, j) VALUES (#, $, '[#]'), (#, $, NULL), (#, DEFAULT, '1') RETURNING id",
    "INSERT IGNORE INTO t (k, v) VALUES (#, $), (#, $)",
    "INSERT INTO t (k, v) VALUES (#, $) ON DUPLICATE KEY UPDATE v = VALUES(v)",
    "INSERT INTO t (k, v) VALUES (#, $), (#, $), (#, $) ON DUPLICATE KEY UPDATE v = VALUES(v)",
    "INSERT INTO p VALUES (#, 0), (#, 0), (#, 0)",
    "INSERT INTO p VALUES (#, 1), (#, 1) ON DUPLICATE KEY UPDATE n = n + 1",
    "INSERT INTO log (what) VALUES ($), ($), ($), ($)",
    "INSERT INTO log (id, n) VALUES (#0, 1), (#0, 2) ON DUPLICATE KEY UPDATE n = VALUES(n)",
    "UPDATE t SET v = $ WHERE k = #",
    "UPDATE t SET v = $ WHERE k IN (#, #, #)",
    "UPDATE t SET v = $ WHERE k > # ORDER BY k LIMIT 2",
    "UPDATE p SET n = n + 1 WHERE k = # LIMIT 1",
    "UPDATE t JOIN log ON log.id = t.k SET t.j = '2' WHERE t.k = #",
    "DELETE FROM t WHERE k BETWEEN # AND # ORDER BY k LIMIT 3",
    "DELETE FROM t WHERE k IN (#, #, #, #)",
    "DELETE a FROM p a WHERE a.k = #",
)


def _replies(server: Server, script: list[str]) -> list[Any]:
    server.query("DROP DATABASE IF EXISTS repeated")
    server.query("CREATE DATABASE repeated")
    replies: list[Any] = []
    with server.connect(database="repeated") as connection, connection.cursor() as cursor:
        for sql in script:
            try:
                affected, rows = cursor.execute(sql), cursor.fetchall()
                # After an upsert of several rows, MariaDB reports the id of the last even if that has not changed.
                number = None if "), (" in sql and "DUPLICATE" in sql else cursor.lastrowid
                reply = rows or (affected, number, cursor.warning_count, cursor._result.message)
            except pymysql.MySQLError as problem:
                reply = problem.args[0]
                cursor.execute("DO LAST_INSERT_ID(0)")  # it is undefined after a failure
            cursor.execute("SELECT LAST_INSERT_ID()")
            replies.append((sql, reply, cursor.fetchall()))
    server.query("DROP DATABASE repeated")
    return replies


@pytest.mark.parametrize("triggers", [(), _REPEATED_TRIGGERS], ids=["plain", "triggers"])
def test_repeated_writes_agree(mariadb_server: Server, faunadb_server: Server, triggers: tuple[str, ...]) -> None:
    """Cached plans take the fast paths, whose ids, counts and messages are compared too."""
    dice = Random(1)
    values = {"#": lambda: str(dice.randrange(1, 90)), "$": lambda: repr(dice.choice(["a", "b", "cd"] * 9 + ["long"]))}
    script = ["".join([values[each]() if each in values else each for each in dice.choice(_REPEATED)]) for _ in range(400)]
    script = [*_REPEATED_SCHEMA, *triggers, *script, *[f"SELECT * FROM {name} ORDER BY 1" for name in ("t", "p", "log")]]
    for theirs, ours in zip(_replies(mariadb_server, script), _replies(faunadb_server, script), strict=True):
        assert ours == theirs


def test_shrinking_keeps_only_what_the_failure_needs() -> None:
    def fails(steps: list[int]) -> bool:
        return 17 in steps and any(step >= 80 for step in steps[steps.index(17) :])

    assert shrink(range(100), fails, lambda step: [step - 1] if step else []) == [17, 80]


SCHEMA = (
    "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), k VARCHAR(9), KEY (k))",
    "INSERT INTO t VALUES (1, 'bob', 'Bob'), (2, 'BOB ', 'éve'), (3, 'Eve', 'zoe'), (4, NULL, NULL), (5, 'al', 'x')",
)
SOURCES = [
    "SELECT id, s FROM t",
    "SELECT id, k s FROM t",
    "SELECT id, CONCAT(s, '') s FROM t",
    "SELECT id, UPPER(k) s FROM t LIMIT 9",
    "SELECT id, MAX(s) s FROM t GROUP BY id",
    "SELECT id, LAG(k) OVER (ORDER BY id) s FROM t",
    "SELECT id, (SELECT s FROM t u WHERE u.id = t.id) s FROM t",
    "SELECT 1 id, 'BoB' s UNION ALL SELECT 2, 'EVE'",
]
USES = (
    "SELECT id FROM ({0}) x WHERE EXISTS (SELECT 1 FROM ({1}) y WHERE y.s = x.s)",
    "SELECT id FROM ({0}) x WHERE NOT EXISTS (SELECT 1 FROM t WHERE x.s = t.s)",
    "SELECT id FROM ({0}) x WHERE EXISTS (SELECT 1 FROM t WHERE t.k = x.s)",
    "SELECT id FROM ({0}) x WHERE s IN (SELECT s FROM ({1}) y)",
    "SELECT x.id, y.id FROM ({0}) x RIGHT JOIN ({1}) y USING (s)",
    "SELECT x.id, n FROM ({0}) x JOIN (SELECT s, COUNT(*) n FROM ({1}) y GROUP BY s) g ON g.s = x.s WHERE x.id < 3",
    "SELECT COUNT(*) FROM ((SELECT s FROM ({0}) x) INTERSECT (SELECT s FROM ({1}) y)) d",
)


@pytest.fixture(scope="module")
def clients(mariadb_server):
    with faunadb.start() as single, faunadb.start("--shards", "4") as sharded, ExitStack() as stack:
        servers = (mariadb_server, single, sharded)
        found = [stack.enter_context(closing(Client(each.port, is_mariadb=each is mariadb_server))) for each in servers]
        for client in found:
            client.reset()
            assert all(client.outcome(sql).endswith("affected") for sql in SCHEMA)
        yield found


@pytest.mark.parametrize("outer", SOURCES)
def test_computed_text_compares_under_its_collation(clients, outer):
    """A computed text column has no collation in the engine, so every comparison and every rewrite must state it."""
    for sql in dict.fromkeys(use.format(outer, inner) for use in USES for inner in SOURCES):
        expected, *answers = [client.outcome(sql) for client in clients]
        assert not expected.startswith("error") and answers == [expected, expected], sql
