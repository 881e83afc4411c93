"""Several DDL statements that wait for the same row lock."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness import faunadb
from tests.router.shards.support import run, until


@pytest.mark.parametrize("shards", ["1", "2"])
def test_all_run_once_the_transaction_has_ended(shards):
    with ThreadPoolExecutor(3) as threads, faunadb.start("--shards", shards) as server, server.connect() as client:
        run(client, "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO d.t VALUES (1), (2)")
        alters = [threads.submit(server.query, f"ALTER TABLE d.t ADD c{n} INT") for n in range(3)]
        until(lambda: server.query("SELECT COUNT(*) FROM information_schema.INNODB_LOCK_WAITS")[0][0] >= 3)
        run(client, "COMMIT")
        for alter in alters:
            alter.result(60)
        assert run(client, "SELECT * FROM d.t WHERE id = 1") == [(1, None, None, None)]
