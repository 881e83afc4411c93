"""The TPC-H and Chinook queries on two and three shards, compared with one MariaDB server.

FAUNA_CHINOOK names the Chinook dump, which is not part of the project; its test is skipped without one.
"""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from bench.applications import measuring, tpch
from tests.harness import NotAvailable
from tests.oracle import chinook
from tests.router.cluster import sharded_cluster

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture(scope="module", params=[2, 3])
def node(request):
    try:
        with sharded_cluster(request.param) as found:
            yield found.node
    except NotAvailable as reason:
        pytest.skip(str(reason))


def test_tpch(node, mariadb_server):
    with ExitStack() as stack:
        stack.callback(mariadb_server.query, "DROP DATABASE IF EXISTS tpch")
        measuring.load((mariadb_server, node), "tpch", tpch.tables())
        for name, query in measuring.statements("tpch_queries.sql").items():
            assert node.query(query, database="tpch") == mariadb_server.query(query, database="tpch") != (), name


@pytest.mark.skipif(not chinook.DUMP.exists(), reason="the Chinook dump is not there")
def test_chinook(node, mariadb_server):
    with ExitStack() as stack:
        stack.callback(mariadb_server.query, f"DROP DATABASE IF EXISTS {chinook.DATABASE}")
        for server in (mariadb_server, node):
            chinook.load(server)
        for query in [*[f"SELECT * FROM {table} ORDER BY 1, 2" for table in chinook.TABLES], *chinook.QUERIES.values()]:
            assert chinook.answer(node, query) == chinook.answer(mariadb_server, query), query
