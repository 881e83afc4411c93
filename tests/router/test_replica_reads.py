"""A session with read_from = 'replica' gets the same answers as one that reads from the primary."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fauna.cluster.topology import State
from tests.router.cluster import Cluster

SETUP = (
    "CREATE TABLE t (id INT PRIMARY KEY)",
    "INSERT INTO t VALUES (1), (2)",
    "CREATE TABLE l (id INT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE PROCEDURE zone() SET time_zone = '+03:00'",
    "SET read_from = 'replica'",
    "SELECT * FROM t",
)
CASES = {
    "user variable": ("SET @x = 1; SELECT id FROM t WHERE id = @x; SET @x = 2; SELECT id FROM t WHERE id = @x", 2),
    "temporary table": ("CREATE TEMPORARY TABLE t (id INT); SELECT COUNT(*) FROM t", 0),
    "insert id": ("INSERT INTO l VALUES (); SELECT id FROM l WHERE id = LAST_INSERT_ID()", 1),
    "named lock": ("SELECT GET_LOCK('k', 0); SELECT RELEASE_LOCK('k')", 1),
    "procedure": ("CALL zone(); SELECT @@time_zone FROM t LIMIT 1", "+03:00"),
    "row count": ("DELETE FROM t; SELECT ROW_COUNT()", 2),
    "found rows": ("SELECT id FROM t; SELECT FOUND_ROWS()", 2),
    "counted rows": ("SELECT SQL_CALC_FOUND_ROWS id FROM t LIMIT 1; DO 1; SELECT FOUND_ROWS()", 2),
    "warning of a read": ("SELECT 1 / 0 FROM t LIMIT 1; SHOW COUNT(*) WARNINGS", 1),
    "warning of a write": ("INSERT IGNORE INTO t VALUES (1), (2); SHOW COUNT(*) WARNINGS", 2),
}


@pytest.fixture
def cursor(group: Cluster) -> Iterator:
    group.publish(State.OPEN, with_replica=True)
    with group.node.connect(database="relay", autocommit=True) as connection, connection.cursor() as cursor:
        for statement in SETUP:
            cursor.execute(statement)
        yield cursor
    group.publish(State.OPEN)


@pytest.mark.parametrize("name", CASES)
def test_session_state_is_respected(cursor, name: str) -> None:
    statements, expected = CASES[name]
    for statement in statements.split("; "):
        cursor.execute(statement)
    assert cursor.fetchall() == ((expected,),)


def test_a_plain_query_runs_on_another_connection(group: Cluster, cursor) -> None:
    group.server.query("CREATE VIEW relay.backend AS SELECT CONNECTION_ID() AS id")
    seen = set()
    for statement in ("SET @pinned = 1", "SELECT id FROM backend", "SELECT id FROM backend WHERE @pinned"):
        cursor.execute(statement)
        seen.update(cursor.fetchall())
    assert len(seen) == 2
