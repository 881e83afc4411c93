"""A transaction that copies rows and then deletes them loses none, whatever another session tries in between."""

import pymysql
import pytest

from tests.harness import faunadb

pytestmark = pytest.mark.configurations("server")

BATCH = "t WHERE st = 0 ORDER BY id LIMIT 2"
BELOW_LAST = "t WHERE id < (SELECT MAX(id) FROM t)"
OF_PARENTS = "t WHERE id IN (SELECT id FROM p WHERE st = 1)"


@pytest.fixture(scope="module", params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as started:
        yield started


@pytest.mark.parametrize(
    ("rows", "between", "conflicts"),
    [
        (BATCH, "UPDATE t SET st = 5 WHERE id = 1", True),
        (BATCH, "DELETE FROM t WHERE id = 1", True),
        (BELOW_LAST, "INSERT INTO t VALUES (4, 0)", True),
        (OF_PARENTS, "UPDATE p SET st = 1", True),
        (BATCH, "INSERT INTO t VALUES (4, 0)", False),
        (OF_PARENTS, "INSERT INTO p VALUES (9, 1)", False),
    ],
)
@pytest.mark.parametrize("first", ["DO 1", "SELECT * FROM archive"])
@pytest.mark.parametrize("returning", ["", " RETURNING id"])
@pytest.mark.parametrize("index", ["", ", KEY (st)"])
def test_only_copied_rows_are_deleted(server, rows, between, conflicts, first, returning, index):
    with server.database("copies") as name, server.connect(database=name) as one, server.connect(database=name) as two:
        mine, other = one.cursor(), two.cursor()
        for table in ("t", "p", "archive"):
            mine.execute(f"CREATE TABLE {table} (id INT PRIMARY KEY, st INT{index})")
        mine.execute("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)")
        mine.execute("INSERT INTO p VALUES (1, 1), (2, 1), (3, 0)")
        mine.execute("BEGIN")
        mine.execute(first)
        assert mine.execute(f"INSERT INTO archive SELECT * FROM {rows}") == 2
        other.execute("SET innodb_lock_wait_timeout = 0")
        try:
            other.execute(between)
            assert not conflicts
        except pymysql.MySQLError as problem:
            assert problem.args[0] == 1205  # the copy has locked what it has searched
        assert mine.execute(f"DELETE FROM {rows}{returning}") == 2
        mine.execute("COMMIT")
        assert other.execute("SELECT 1 FROM t WHERE id = 3") == 1
