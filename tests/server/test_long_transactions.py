"""Transactions of many small statements, which let other clients write between them."""

from __future__ import annotations

from random import Random

import pytest

from tests.router.shards.support import errno, run


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_only_row_locks_make_others_wait(server, level):
    random, rows = Random(level), [{}, {}]
    with server.database("series"), server.connect(database="series") as one, server.connect(database="series") as other:
        run(one, "CREATE TABLE t (id CHAR(9) PRIMARY KEY, n INT)")
        for client in (one, other):
            run(client, "SET innodb_lock_wait_timeout = 30", f"SET TRANSACTION ISOLATION LEVEL {level}", "BEGIN")
        for turn in range(16):
            client, own = (one, other)[turn % 2], rows[turn % 2]
            before = dict(own)
            run(client, "SAVEPOINT s")
            for n in range(30):
                own[f"{turn}.{n}"] = n
                own[changed := random.choice(list(own))] += 1
                run(client, f"INSERT INTO t VALUES ('{turn}.{n}', {n})", f"UPDATE t SET n = n + 1 WHERE id = '{changed}'")
            if turn == 15:
                run(client, "ROLLBACK TO s")
                rows[1] = own = before
            assert dict(run(client, "SELECT * FROM t")) == own
        assert errno(other, "SELECT * FROM t WHERE id = '14.29' FOR UPDATE NOWAIT") == 1205
        run(other, "COMMIT")
        assert dict(run(one, "COMMIT", "SELECT * FROM t")) == rows[0] | rows[1]


@pytest.mark.parametrize("lock", ["LOCK TABLES t WRITE", "LOCK TABLES t READ"])
@pytest.mark.parametrize(("limit", "expected"), [("lock_wait_timeout = 1", 1205), ("max_statement_time = 0.1", 1969)])
def test_a_table_lock_waits_for_a_transaction_within_its_limits(server, lock, limit, expected):
    with server.database("series"), server.connect(database="series") as one, server.connect(database="series") as other:
        run(one, "CREATE TABLE t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO t VALUES (1)")
        run(other, f"SET {limit}")
        assert errno(other, lock) == expected
        assert run(one, "COMMIT", "INSERT INTO t VALUES (2)", "SELECT COUNT(*) FROM t") == [(2,)]
