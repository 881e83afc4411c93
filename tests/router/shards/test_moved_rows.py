"""Rows that a cascade or a trigger moves or renumbers after the statement has found them."""

import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

PARENTS = ("CREATE TABLE p (id INT PRIMARY KEY)", "INSERT INTO p SELECT seq FROM seq_1_to_8")
CHILDREN = (
    *PARENTS,
    """CREATE TABLE t (id INT PRIMARY KEY, p INT, n INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE SET NULL ON UPDATE CASCADE)
    PARTITION BY KEY (p)""",
    "INSERT INTO t SELECT seq, seq, 0 FROM seq_1_to_8",
)
CASES = {
    "DELETE of a chain": (
        "CREATE TABLE t (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id) ON DELETE SET NULL) PARTITION BY KEY (p)",
        "INSERT INTO t SELECT seq, NULLIF(seq - 1, 0) FROM seq_1_to_12",
        "DELETE FROM t WHERE id < 11 ORDER BY id",
        [(11, None), (12, 11)],
    ),
    "cascade over a chain": (
        *PARENTS,
        """CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, FOREIGN KEY (a) REFERENCES t (id) ON DELETE SET NULL,
        FOREIGN KEY (b) REFERENCES p (id) ON DELETE CASCADE) PARTITION BY KEY (a)""",
        "INSERT INTO t SELECT seq, NULLIF(seq - 1, 0), IF(seq < 12, 1, NULL) FROM seq_1_to_12",
        "DELETE FROM p WHERE id = 1",
        [(12, None, None)],
    ),
    "DELETE of parents and children": (*CHILDREN, "DELETE p, t FROM p JOIN t ON t.p = p.id WHERE t.id > 1", [(1, 1, 0)]),
    "UPDATE of parents and children": (
        *CHILDREN,
        "UPDATE p JOIN t ON t.p = p.id SET p.id = p.id + 20, t.n = 7",
        [(key, key + 20, 7) for key in range(1, 9)],
    ),
    "a trigger that sets the shard key": (
        "CREATE TABLE t (id INT PRIMARY KEY, k INT, a INT, b INT) PARTITION BY KEY (k)",
        "INSERT INTO t SELECT seq, seq, 0, 0 FROM seq_1_to_8",
        "CREATE TRIGGER moves BEFORE UPDATE ON t FOR EACH ROW SET NEW.k = NEW.id + NEW.a",
        "UPDATE t x JOIN t y ON x.id = y.id SET x.a = 20, y.b = 2",
        [(key, key + 20, 20, 2) for key in range(1, 9)],
    ),
    "a cascade to the primary key": (
        *PARENTS,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT, FOREIGN KEY (id) REFERENCES p (id) ON UPDATE CASCADE)",
        "INSERT INTO t SELECT seq, seq * 10 FROM seq_1_to_8",
        "UPDATE p JOIN t ON t.id = p.id SET p.id = p.id + 20, t.n = t.n + 1",
        [(key + 20, key * 10 + 1) for key in range(1, 9)],
    ),
}


@pytest.fixture(scope="module", params=["1", "4", "cluster"])
def server(request):
    if request.param == "cluster":
        yield request.getfixturevalue("_three_shards").node
    else:
        with faunadb.start("--shards", request.param) as started:
            yield started


@pytest.mark.parametrize("name", CASES)
def test_the_statement_still_writes_them(server, name):
    *statements, expected = CASES[name]
    with server.connect() as client:
        run(client, "CREATE OR REPLACE DATABASE relay", "USE relay", *statements)
        assert list(run(client, "SELECT * FROM t ORDER BY id")) == expected
