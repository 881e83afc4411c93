"""REPLACE meets no duplicate, although READ COMMITTED lets other clients take its keys while it runs."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pymysql

from tests.extent import extent
from tests.router.shards.support import run


def test_concurrent_replace_succeeds_or_deadlocks(shards, client):
    def errors(seed):
        chance, found = Random(seed), set()
        with shards.node.connect(database="relay") as writer:
            run(writer, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
            for _ in range(extent(15, 200)):
                try:
                    run(writer, f"REPLACE INTO t VALUES ({chance.randrange(20)}, {chance.randrange(3)})")
                except pymysql.Error as problem:
                    found.add(problem.args[0])
        return found

    run(client, "CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE)")
    with ThreadPoolExecutor(4) as pool:
        assert set().union(*pool.map(errors, range(4))) <= {1213}
    assert run(client, "SELECT COUNT(*) = COUNT(DISTINCT u) FROM t") == [(1,)]
