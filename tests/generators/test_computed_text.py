"""A computed text column has no collation in the engine, so every comparison and every rewrite must state it."""

from __future__ import annotations

from contextlib import ExitStack, closing

import pytest

from tests.generators.writes import Client
from tests.harness import faunadb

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
    for sql in dict.fromkeys(use.format(outer, inner) for use in USES for inner in SOURCES):
        expected, *answers = [client.outcome(sql) for client in clients]
        assert not expected.startswith("error") and answers == [expected, expected], sql
