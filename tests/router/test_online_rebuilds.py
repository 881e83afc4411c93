"""A query that overlaps the rebuild of one of its tables misses no row. InnoDB's rebuilt table lacks old row versions."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.router.cluster import sharded_cluster
from tests.router.shards.support import on_each, run, until

ROWS = 60_000
IN_STATE = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE IN ({})"


@pytest.fixture(scope="module", params=[1, 2], ids=["one shard", "two shards"])
def cluster(request):
    with sharded_cluster(request.param) as found, found.node.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE one (id INT PRIMARY KEY) SELECT 1 AS id")
        run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT) SINGLE")
        found.server.query(f"INSERT INTO d.t SELECT seq, 0 FROM d.seq_1_to_{ROWS}")
        yield found


@pytest.mark.parametrize("rebuild", ["OPTIMIZE TABLE t", "ALTER TABLE t FORCE", "ALTER TABLE t ENGINE = InnoDB"])
def test_a_row_that_is_written_during_a_rebuild_stays_visible(cluster, rebuild):
    """The writer joins the rebuild if that lets it, and commits while the query is waiting for the rebuild's last step."""

    def await_state(states, unless):
        until(lambda: unless.done() or any(on_each(cluster, IN_STATE.format(states))), every_s=0.002)

    client, writer, reader = [cluster.node.connect(database="d") for _ in range(3)]
    with ThreadPoolExecutor(2) as threads, client, writer, reader:
        query = "SELECT (SELECT MAX(id) FROM one), (SELECT COUNT(*) FROM t WHERE id < 3)"
        run(reader, "SET plan_all_statements = ON", query)
        rebuilding = threads.submit(run, client, rebuild)
        await_state("'altering table'", rebuilding)
        try:
            run(writer, "BEGIN", "UPDATE t SET v = v + 1 WHERE id = 1")
        except pymysql.OperationalError as problem:  # it arrived with the rebuild's last step, and lost a metadata lock deadlock
            if problem.args[0] != 1213:
                raise
        await_state("'Waiting for table metadata lock'", rebuilding)
        reading = threads.submit(run, reader, query)
        until(lambda: reading.done() or len(cluster.server.query(IN_STATE.format("'Waiting for table metadata lock'"))) > 1)
        run(writer, "COMMIT")
        assert reading.result(60) == [(1, 2)]
        rebuilding.result(60)
