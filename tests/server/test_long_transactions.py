"""Transactions of many small statements, which let other clients write between them."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from random import Random

import pytest

from tests.harness.local_cluster import until
from tests.harness.statements import errno
from tests.router.shards.support import run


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


def _wait_for_waiters(server, count):
    waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for table%'"
    until(lambda: server.query(waiting) == ((count,),), "the statements do not wait")


@pytest.mark.parametrize("ddl", ["RENAME TABLE t TO retired, fresh TO t", "TRUNCATE t"])
def test_ddl_that_waits_for_a_table_lock_runs_before_the_waiting_writes(server, ddl):
    with server.database("series"), ExitStack() as stack, ThreadPoolExecutor(7) as pool:
        holder, definer, *writers = [stack.enter_context(server.connect(database="series")) for _ in range(8)]
        run(holder, "CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TABLE fresh LIKE t", "LOCK TABLES t WRITE")
        work = [
            pool.submit(run, writer, "BEGIN" if n % 2 else "DO 0", f"INSERT INTO t VALUES ({n})", "COMMIT")
            for n, writer in enumerate(writers)
        ]
        _wait_for_waiters(server, 6)
        work.append(pool.submit(run, definer, ddl))
        _wait_for_waiters(server, 7)
        run(holder, "INSERT INTO t VALUES (99)", "UNLOCK TABLES")
        for each in work:
            each.result()
        assert run(holder, "SELECT id FROM t ORDER BY id") == [(n,) for n in range(6)]


@pytest.mark.parametrize(
    ("ddl", "expected"), [("SET STATEMENT lock_wait_timeout = 1 FOR TRUNCATE t", 1205), ("RENAME TABLE t TO u", 1050)]
)
def test_failed_ddl_gives_up_its_turn(server, ddl, expected):
    with server.database("series"), server.connect(database="series") as one, server.connect(database="series") as other:
        run(one, "CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TABLE u LIKE t", "LOCK TABLES t WRITE")
        with ThreadPoolExecutor(1) as pool:
            failed = pool.submit(errno, other, ddl)
            if expected == 1205:
                failed.result()
            else:
                _wait_for_waiters(server, 1)
            run(one, "UNLOCK TABLES", "SET lock_wait_timeout = 20", "INSERT INTO t VALUES (1)")
            assert failed.result() == expected
