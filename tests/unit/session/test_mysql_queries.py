"""Query syntax that MySQL 8 has and MariaDB 10.11 lacks.  The expected rows are those of MySQL 8.4."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from fauna.errors import SqlError
from tests.harness import faunadb
from tests.unit.session.conftest import rows

Cursor = pymysql.cursors.Cursor


@pytest.fixture(scope="module", params=["1", "4"])
def cursor(request: pytest.FixtureRequest) -> Iterator[Cursor]:
    with faunadb.start("--shards", request.param) as server, server.database("d"), server.connect(database="d") as connection:
        cursor = connection.cursor()
        for statement in SETUP:
            cursor.execute(statement)
        yield cursor


def answer(cursor: Cursor, sql: str) -> str:
    cursor.execute(sql)
    return "; ".join(" ".join(map(str, row)) for row in cursor)


SETUP = [
    "CREATE TABLE shop (id INT PRIMARY KEY, name VARCHAR(10))",
    "CREATE TABLE sale (id INT PRIMARY KEY, shop INT, n INT, day DATE, at DATETIME(1), big BIGINT UNSIGNED, raw VARBINARY(2))",
    "INSERT INTO shop VALUES (1, 'a'), (2, 'B'), (3, 'c')",
    "INSERT INTO sale VALUES (1, 1, 10, '2024-01-31', '2024-01-31 10:00:00.5', 18446744073709551615, x'00ff'), (2, 1,"
    " 20, '2024-02-29', '2024-01-31 11:00:00.5', 1, ''), (3, 1, 5, '2024-03-31', '2024-01-31 11:00:00.6', 2, NULL), "
    "(4, 2, 7, '2024-03-01', '2024-02-01 10:00:00', 3, 'a'), (5, 2, 1, NULL, NULL, 4, 'b'), (6, NULL, 3, "
    "'2024-03-30', NULL, 5, 'c')",
    "CREATE VIEW best AS SELECT name, n FROM shop s LEFT JOIN LATERAL (SELECT n FROM sale WHERE shop = s.id ORDER BY "
    "n DESC LIMIT 1) l ON TRUE",
]
QUERIES = [
    (
        "SELECT IFNULL(DATE_FORMAT(day, '%Y'), 'all'), SUM(n) FROM sale WHERE id < 3 GROUP BY DATE_FORMAT(day, '%Y') WITH ROLLUP",
        "2024 30; all 30",
    ),
    (
        "SELECT name, l.* FROM shop s, LATERAL (SELECT id, big, raw FROM sale WHERE shop = s.id ORDER BY n DESC LIMIT 2) "
        "l ORDER BY l.id",
        "a 1 18446744073709551615 b'\\x00\\xff'; a 2 1 b''; B 4 3 b'a'; B 5 4 b'b'",
    ),
    ("SELECT * FROM best ORDER BY name", "a 20; B 7; c None"),
    (
        "SELECT name, c, t FROM shop s JOIN LATERAL (SELECT COUNT(*), AVG(n) FROM sale WHERE shop = s.id) l (c, t) ON c <"
        " 3 ORDER BY 1",
        "B 2 4.0000; c 0 None",
    ),
    ("SELECT name, m FROM shop s, LATERAL (SELECT MAX(s.id) m FROM sale) l ORDER BY 1", "a 1; B 2; c 3"),
    (
        "SELECT x, y FROM shop s, LATERAL (SELECT s.id * 2 x) a, LATERAL (SELECT x + 1 y UNION SELECT 0) b WHERE id < 3 "
        "ORDER BY 1, 2",
        "2 0; 2 3; 4 0; 4 5",
    ),
    (
        "SELECT s.id, o.id, x FROM shop s JOIN (shop o JOIN LATERAL (SELECT s.id + o.id x) l ON x > 4) ON s.id <> o.id "
        "ORDER BY 1, 2",
        "2 3 5; 3 2 5",
    ),
    ("SELECT * FROM LATERAL (SELECT s.id * 2 x) l RIGHT JOIN shop s ON x > 2 ORDER BY id", "None 1 a; 4 2 B; 6 3 c"),
    ("SELECT id FROM shop s, LATERAL (SELECT s.name x) l WHERE x = 'b'", "2"),
    (
        "SELECT (SELECT SUM(x) FROM sale a, LATERAL (SELECT a.n + s.id x) l WHERE a.shop = s.id) FROM shop s ORDER BY id",
        "38; 12; None",
    ),
    ("SELECT JSON_ARRAY(j) FROM JSON_TABLE('[{\"a\": 1}]', '$[*]' COLUMNS (j JSON PATH '$')) t", '[{"a": 1}]'),
    ("TABLE shop ORDER BY id DESC LIMIT 1", "3 c"),
    ("SELECT COUNT(*) FROM (TABLE shop UNION ALL TABLE shop) t WHERE (id, name) IN (TABLE shop)", "6"),
    ("SELECT column_1 FROM (VALUES ROW(1, 'a'), ROW(2, 'b')) t ORDER BY column_0 DESC", "b; a"),
    (
        "SELECT shop, n > 5 AS big_one, COUNT(*), GROUPING(shop, n > 5) FROM sale WHERE id > 3 GROUP BY shop, n > 5 WITH ROLLUP",
        "None 0 1 0; None None 1 1; 2 0 1 0; 2 1 1 0; 2 None 2 1; None None 3 3",
    ),
    (
        "SELECT IF(GROUPING(shop), 'all', shop), COUNT(*) FROM sale GROUP BY shop WITH ROLLUP HAVING GROUPING(shop) OR "
        "COUNT(*) > 2",
        "1 3; all 6",
    ),
    ("SELECT shop, SUM(n) t FROM sale GROUP BY shop WITH ROLLUP ORDER BY t DESC LIMIT 3", "None 46; 1 35; 2 8"),
    (
        "SELECT shop, AVG(n) FROM sale GROUP BY shop WITH ROLLUP ORDER BY GROUPING(shop) DESC, shop DESC",
        "None 7.6667; 2 4.0000; 1 11.6667; None 3.0000",
    ),
    ("SELECT shop, RANK() OVER (ORDER BY SUM(n)) r FROM sale GROUP BY shop WITH ROLLUP ORDER BY r", "None 1; 2 2; 1 3; None 4"),
    ("SELECT SUM(n) OVER (ORDER BY day RANGE INTERVAL 30 DAY PRECEDING) FROM sale ORDER BY id", "10; 30; 15; 37; 1; 30"),
    ("SELECT SUM(n) OVER (ORDER BY day RANGE INTERVAL 1 MONTH PRECEDING) FROM sale ORDER BY id", "10; 30; 35; 27; 1; 30"),
    (
        "SELECT SUM(n) OVER (ORDER BY day DESC RANGE BETWEEN INTERVAL 1 MONTH PRECEDING AND INTERVAL 1 QUARTER FOLLOWING)"
        " FROM sale ORDER BY id",
        "30; 37; 45; 45; 1; 45",
    ),
    ("SELECT SUM(n) OVER (ORDER BY at RANGE INTERVAL 1 HOUR PRECEDING) FROM sale ORDER BY id", "10; 30; 25; 7; 4; 4"),
    (
        "SELECT SUM(n) OVER (ORDER BY TIME(at) RANGE INTERVAL '1:00:00.1' HOUR_MICROSECOND PRECEDING) FROM sale ORDER BY id",
        "17; 30; 35; 7; 4; 4",
    ),
]


@pytest.mark.parametrize(("sql", "rows"), QUERIES)
def test_rows(cursor: Cursor, sql: str, rows: str) -> None:
    assert answer(cursor, sql) == rows


@pytest.mark.parametrize(
    ("sql", "errno"),
    [
        ("SELECT * FROM shop s RIGHT JOIN LATERAL (SELECT s.id x) l ON TRUE", 1054),
        ("SELECT * FROM shop s LEFT JOIN (shop o JOIN LATERAL (SELECT s.id x) l) ON TRUE", 1235),
        ("SELECT GROUP_CONCAT(id ORDER BY id DESC) OVER () FROM shop", 1235),
        ("SELECT COUNT(*) OVER (ORDER BY ~id RANGE 2 PRECEDING) FROM shop", 1235),
        ("SELECT GROUPING(id) FROM sale GROUP BY shop WITH ROLLUP", 3602),
        ("SELECT GROUPING(shop) FROM sale GROUP BY shop", 1111),
        ("SELECT * FROM (SELECT id INTO @id FROM shop) t", 1064),
        ("SELECT COUNT(*) OVER (ORDER BY id RANGE INTERVAL 1 DAY PRECEDING) FROM sale", 4021),
    ],
)
def test_errors(cursor: Cursor, sql: str, errno: int) -> None:
    with pytest.raises(pymysql.MySQLError) as caught:
        cursor.execute(sql)
    assert caught.value.args[0] == errno


def test_writes(cursor: Cursor) -> None:
    cursor.execute("CREATE TABLE copy AS TABLE shop")
    cursor.execute("UPDATE copy s, LATERAL (SELECT COUNT(*) c FROM sale WHERE shop = s.id) l SET name = CONCAT(name, c)")
    cursor.execute("DELETE s FROM copy s, LATERAL (SELECT COUNT(*) c FROM sale WHERE shop = s.id) l WHERE c = 0")
    cursor.execute("INSERT INTO copy TABLE shop ORDER BY id LIMIT 1")
    assert answer(cursor, "TABLE copy ORDER BY name") == "1 a; 1 a3; 2 B2"


def test_a_random_column_has_one_value_in_all_clauses(cursor: Cursor) -> None:
    """Both MariaDB and MySQL evaluate some of these again."""
    many = "seq_1_to_300"
    groups = f"SELECT FLOOR(RAND() * 2) k, COUNT(*) n FROM {many} GROUP BY k"
    assert answer(cursor, f"SELECT COUNT(*), COUNT(DISTINCT k), SUM(n) FROM ({groups}) d") == "2 2 300"
    assert answer(cursor, f"SELECT COUNT(*) FROM (SELECT RAND() r FROM {many} HAVING r < 0.5) d WHERE r >= 0.5") == "0"
    assert answer(cursor, f"SELECT COUNT(*) FROM (SELECT RAND() r FROM {many}) d WHERE r < 0.5 OR r >= 0.5") == "300"
    assert answer(cursor, f"SELECT COUNT(*) BETWEEN 1 AND 299 FROM {many} WHERE RAND() > ALL (SELECT 0.5)") == "1"


def test_a_string_after_a_json_arrow_is_an_alias(cursor: Cursor) -> None:
    assert answer(cursor, """SELECT j->>'$.a' 'name', j->'$.a' 'x' FROM (SELECT '{"a": 1}' AS j) AS q""") == "1 1"
    assert [column[0] for column in cursor.description] == ["name", "x"]


EARLY, LATE = 1729989900, 1729993500  # both 02:45 in Berlin
CASES = {
    "SELECT UNIX_TIMESTAMP(ts) FROM copied ORDER BY id": [(EARLY,), (LATE,)],
    "SELECT id FROM t ORDER BY ts FETCH FIRST 2 ROWS WITH TIES": [(1,), (3,)],
    "SELECT id, CAST(ts AS CHAR) FROM (SELECT id, ts FROM t ORDER BY 2 FETCH FIRST 1 ROWS WITH TIES) d": [
        (1, "2024-10-27 02:45:00")
    ],
    "SELECT id FROM t JOIN (SELECT ts FROM t ORDER BY ts DESC FETCH FIRST 1 ROWS WITH TIES) d USING (ts)": [(2,)],
    "SELECT UNIX_TIMESTAMP(ts) FROM (SELECT DISTINCT ts FROM t ORDER BY ts DESC FETCH FIRST 1 ROWS WITH TIES) d": [(LATE,)],
    "SELECT UNIX_TIMESTAMP(m) FROM (SELECT MAX(ts) m FROM t GROUP BY id ORDER BY m DESC FETCH FIRST 1 ROWS WITH TIES) d": [
        (LATE,)
    ],
    "SELECT (SELECT COUNT(*) FROM t n WHERE n.ts = MAX(t.ts)) FROM t GROUP BY id ORDER BY id": [(1,), (1,), (1,)],
    "SELECT (SELECT COUNT(*) FROM t n WHERE n.ts < MAX(t.ts)) FROM t GROUP BY id ORDER BY id": [(0,), (2,), (1,)],
    "SELECT (SELECT COUNT(DISTINCT t.ts)), CAST((SELECT MIN(t.ts)) AS CHAR) FROM t": [(3, "2024-10-27 02:45:00")],
    "SELECT id FROM (SELECT id, MAX(ts) m FROM t GROUP BY id HAVING EXISTS (SELECT ts FROM t WHERE id = 2 HAVING ts = m)) d": [
        (2,)
    ],
}


@pytest.fixture(scope="module", params=["1", "4"])
def zoned_cursor(request):
    with faunadb.start("--shards", request.param) as server, server.database("d"), server.connect(database="d") as connection:
        zoned_cursor = connection.cursor()
        for statement in (
            "SET time_zone = '+00:00'",
            "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP NULL)",
            "CREATE TABLE copied LIKE t",
            "INSERT INTO t VALUES (1, '2024-10-27 00:45:00'), (2, '2024-10-27 01:45:00'), (3, '2024-10-27 01:15:00')",
            "SET time_zone = 'Europe/Berlin'",
            "INSERT INTO copied SELECT id, ts FROM t ORDER BY id FETCH FIRST 2 ROWS WITH TIES",
        ):
            zoned_cursor.execute(statement)
        yield zoned_cursor


@pytest.mark.parametrize(("query", "rows"), CASES.items())
def test_query(zoned_cursor, query, rows):
    """WITH TIES, and an outer aggregate in a subquery, keep the two instants of a repeated hour apart."""
    zoned_cursor.execute(query)
    assert list(zoned_cursor) == rows


# Forms of WITH that MariaDB lacks: each takes effect or is refused.
def test_a_with_clause_in_parentheses_is_kept(session):
    assert rows(session, "WITH a AS (SELECT 1 x) (WITH b AS (SELECT x + 1 y FROM a) SELECT * FROM a, b)") == [(1, 2)]


@pytest.mark.parametrize(
    "body",
    [
        "SELECT 1 n UNION ALL SELECT n + 1 FROM r WHERE n < 5 ORDER BY n DESC LIMIT 2",
        "SELECT 1 n UNION ALL SELECT n + 1 FROM r WHERE n < 5 ORDER BY n FETCH FIRST 1 ROWS WITH TIES",
        "SELECT 1 n UNION ALL (WITH y AS (SELECT 2 s) SELECT n + s FROM r, y WHERE n < 4)",
        "WITH y AS (SELECT n FROM r) SELECT 1 n UNION ALL SELECT n + 1 FROM y WHERE n < 4",
    ],
)
def test_a_recursion_refuses_clauses_that_it_cannot_follow(session, body):
    with pytest.raises(SqlError) as refused:
        rows(session, f"WITH RECURSIVE r AS ({body}) SELECT * FROM r")
    assert refused.value.errno == 1235
