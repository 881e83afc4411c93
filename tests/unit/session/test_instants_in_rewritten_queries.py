"""WITH TIES, and an outer aggregate in a subquery, keep the two instants of a repeated hour apart."""

import pytest

from tests.harness import faunadb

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
def cursor(request):
    with faunadb.start("--shards", request.param) as server, server.database("d"), server.connect(database="d") as connection:
        cursor = connection.cursor()
        for statement in (
            "SET time_zone = '+00:00'",
            "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP NULL)",
            "CREATE TABLE copied LIKE t",
            "INSERT INTO t VALUES (1, '2024-10-27 00:45:00'), (2, '2024-10-27 01:45:00'), (3, '2024-10-27 01:15:00')",
            "SET time_zone = 'Europe/Berlin'",
            "INSERT INTO copied SELECT id, ts FROM t ORDER BY id FETCH FIRST 2 ROWS WITH TIES",
        ):
            cursor.execute(statement)
        yield cursor


@pytest.mark.parametrize(("query", "rows"), CASES.items())
def test_query(cursor, query, rows):
    cursor.execute(query)
    assert list(cursor) == rows
