"""WITH before UPDATE and DELETE, which MySQL 8 has and MariaDB 10.11 lacks."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from tests.harness import faunadb


@pytest.fixture(scope="module", params=["1", "4"])
def cursor(request: pytest.FixtureRequest) -> Iterator[pymysql.cursors.Cursor]:
    with faunadb.start("--shards", request.param) as server, server.database("d"), server.connect(database="d") as connection:
        yield connection.cursor()


@pytest.fixture(autouse=True)
def _rows(cursor: pymysql.cursors.Cursor) -> None:
    cursor.execute("CREATE OR REPLACE TABLE a (id INT PRIMARY KEY, g INT, n INT)")
    cursor.execute("INSERT INTO a VALUES (1, 1, 1), (2, 1, 2), (3, 2, 3)")
    cursor.execute("CREATE OR REPLACE VIEW v AS SELECT id, n FROM a WHERE id > 1")


@pytest.mark.parametrize(
    ("sql", "left"),
    [
        ("WITH c AS (SELECT g, SUM(n) s FROM a GROUP BY g) UPDATE a JOIN c USING (g) SET n = c.s", [3, 3, 3]),
        ("WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 2) "
         "UPDATE a SET n = n + (SELECT MAX(i) FROM c) WHERE id IN (SELECT i FROM c)", [3, 4, 3]),
        ("WITH c AS (SELECT MAX(n) m FROM a) UPDATE a SET n = n + (SELECT m FROM c) ORDER BY id DESC LIMIT 2", [1, 5, 6]),
        ("WITH c AS (SELECT 7 m) UPDATE a SET n = (SELECT m FROM c) + FLOOR(RAND())", [7, 7, 7]),
        ("WITH c AS (SELECT 5 m) UPDATE v JOIN LATERAL (SELECT m + v.n x FROM c) l SET n = x", [1, 7, 8]),
        ("DELETE v FROM v JOIN JSON_TABLE(JSON_ARRAY(v.n), '$[*]' COLUMNS (x INT PATH '$')) j WHERE x < 3", [1, 3]),
        ("WITH c AS (SELECT 2 g) DELETE a FROM a JOIN c ON c.g = a.g", [1, 2]),
        ("WITH c AS (SELECT MIN(id) id FROM a GROUP BY g) DELETE FROM a WHERE id NOT IN (SELECT id FROM c)", [1, 3]),
    ],
)  # fmt: skip
def test_common_table_expressions_choose_the_rows(cursor: pymysql.cursors.Cursor, sql: str, left: list[int]) -> None:
    cursor.execute(sql)
    cursor.execute("SELECT n FROM a ORDER BY id")
    assert [n for (n,) in cursor] == left


def test_delete_returns_its_rows(cursor: pymysql.cursors.Cursor) -> None:
    cursor.execute(
        "WITH c AS (SELECT g FROM a GROUP BY g HAVING COUNT(*) > 1) DELETE FROM a WHERE EXISTS (SELECT * FROM c WHERE c.g = a.g) "
        "RETURNING id, n"
    )
    assert sorted(cursor) == [(1, 1), (2, 2)]


@pytest.mark.parametrize("sql", ["WITH c AS (SELECT 1 x) UPDATE c SET x = 2", "WITH a AS (SELECT 1 x) DELETE FROM a"])
def test_a_common_table_expression_is_not_written(cursor: pymysql.cursors.Cursor, sql: str) -> None:
    with pytest.raises(pymysql.MySQLError, match="1288"):
        cursor.execute(sql)
