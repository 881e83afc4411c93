"""Queries that several shards answer at the same time."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import on_each, run, until

WAITING = (
    "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for table%' AND info LIKE '%`relay`.`t`%'"
)


@pytest.mark.parametrize("blocked", [(0, 1, 2), (1, 2)])
@pytest.mark.parametrize(
    "query", ["SELECT n, SUM(id) FROM t GROUP BY n", "SELECT * FROM t WHERE n = 1", "SELECT id FROM t ORDER BY n, id LIMIT 3"]
)
def test_all_shards_get_a_query_at_once_and_kill_reaches_each(shards, client, query, blocked):
    run(
        client,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT)",
        f"INSERT INTO t VALUES {', '.join([f'({n}, 1)' for n in range(30)])}",
    )
    expected = run(client, query)
    with ThreadPoolExecutor() as threads, ExitStack() as locks:
        for shard in blocked:
            run(locks.enter_context(shards.shards[shard].server.connect()), "LOCK TABLES relay.t WRITE")
        reading = threads.submit(errno, client, query)
        until(lambda: on_each(shards, WAITING) == [[(int(shard in blocked),)] for shard in range(3)])
        shards.node.query(f"KILL QUERY {client.thread_id()}")
        assert reading.result(60) == 1317 and on_each(shards, WAITING) == [[(0,)]] * 3
    assert run(client, query) == expected
