"""Transactions of many small statements, which let other clients write between them."""

from __future__ import annotations

import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from random import Random

import pymysql
import pytest

from tests.compliance.engine.log_file import LogFile
from tests.harness import faunadb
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


CLIENTS = 6
ROWS = 40  # of a page each, which a transaction changes
ROUNDS_MAX = 600  # of 1 MB: 32 are enough for each time, unless the machine holds a transaction up
TIMES = 3


@pytest.mark.parametrize("shards", [1, pytest.param(2, marks=pytest.mark.long)])
def test_snapshots_that_wait_for_the_write_lock(tmp_path, shards):
    """The write-ahead log restarts even while transactions overlap continuously."""
    with faunadb.start("--shards", str(shards), data=tmp_path / "data") as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t (id INT PRIMARY KEY, n INT NOT NULL, wide VARCHAR(3000))")
        server.query(f"INSERT INTO d.t SELECT seq, 0, REPEAT('x', 3000) FROM d.seq_0_to_{CLIENTS * ROWS - 1}")
        logs = [LogFile(tmp_path / "data" / f"shard-{number}.db-wal") for number in range(shards)]

        def times_started_over():
            return min(log.times_started_over for log in logs)

        def work(client):
            own = f"id BETWEEN {client * ROWS} AND {client * ROWS + ROWS - 1}"
            with server.connect(database="d", autocommit=False) as connection, connection.cursor() as cursor:
                for turn in range(ROUNDS_MAX * shards):
                    cursor.execute(f"SELECT MIN(n), MAX(n) FROM t WHERE {own}")
                    assert cursor.fetchall() == ((turn, turn),)
                    cursor.execute(f"UPDATE t SET n = n + 1 WHERE {own}")
                    connection.commit()
                    if times_started_over() >= TIMES:
                        return True
            return False

        with ThreadPoolExecutor(CLIENTS) as threads:
            assert all(threads.map(work, range(CLIENTS))), f"started over {times_started_over()} times"


WRITERS, ACCOUNTS = 5, 2000
LEVELS = ["READ COMMITTED"] * 4 + ["REPEATABLE READ"] * 4 + ["SERIALIZABLE"]
RETRIED, DISCONNECTED = {1213, 1317}, {2003, 2006, 2013}
SCHEMA = (
    "CREATE DATABASE bank",
    "CREATE TABLE bank.account (branch INT, id INT, balance INT NOT NULL, PRIMARY KEY (id, branch))",
    "CREATE TABLE bank.entry (id INT AUTO_INCREMENT PRIMARY KEY, transfer VARCHAR(20), account INT, amount INT, padding BLOB)",
    f"INSERT INTO bank.account SELECT 1, seq, 0 FROM bank.seq_1_to_{ACCOUNTS}",
)


def transfer(cursor, rng, name):
    cursor.execute(f"SET TRANSACTION ISOLATION LEVEL {rng.choice(LEVELS)}")
    cursor.execute("BEGIN")
    count, padding = rng.choice([(3, 10), (10, 10), (80, 10), (80, 20_000)])
    for amount in (1, 5, -1):
        first = rng.randint(1, ACCOUNTS - count)
        last = first + count - 1
        cursor.execute("SAVEPOINT s")
        assert cursor.execute(f"UPDATE account SET balance = balance + {amount} WHERE id BETWEEN {first} AND {last}") == count
        cursor.execute(f"INSERT INTO entry SELECT NULL, '{name}', seq, {amount}, SPACE({padding}) FROM seq_{first}_to_{last}")
        if amount == 5:
            cursor.execute("ROLLBACK TO s")
    cursor.execute("SELECT SUM(balance) FROM account")
    assert cursor.fetchone() == (0,)
    cursor.execute("COMMIT")


def client(server, seed, acknowledged, progress):
    rng = random.Random(seed)
    try:
        with server.connect(database="bank") as connection, connection.cursor() as cursor:
            while True:
                name = f"{rng.getrandbits(64):x}"
                try:
                    transfer(cursor, rng, name)
                    acknowledged.add(name)
                    progress.release()
                except pymysql.OperationalError as problem:
                    if problem.args[0] not in RETRIED:
                        raise
                    cursor.execute("ROLLBACK")
    except pymysql.OperationalError as problem:
        if problem.args[0] not in DISCONNECTED:
            raise


@pytest.mark.parametrize(
    ("shards", "commits"), [(1, 15), pytest.param(1, 200, marks=pytest.mark.long), pytest.param(4, 100, marks=pytest.mark.long)]
)
def test_acknowledged_transfers_are_whole_after_a_crash(tmp_path, shards, commits):
    """Concurrent transactions of many rows on a real server, with encryption, log restarts, KILL QUERY and a crash."""
    key = tmp_path / "key"
    key.write_bytes(os.urandom(32))
    key.chmod(0o600)
    with faunadb.start("--shards", str(shards), "--encrypt-key-file", str(key)) as server:
        for sql in SCHEMA:
            server.query(sql)
        acknowledged, progress = set(), threading.Semaphore(0)
        with ThreadPoolExecutor(WRITERS) as pool, server.connect() as admin:
            running = [pool.submit(client, server, seed, acknowledged, progress) for seed in range(WRITERS)]
            try:
                for count in range(commits):
                    assert progress.acquire(timeout=120), [each.exception() for each in running if each.done()]
                    if count > WRITERS:
                        with suppress(pymysql.MySQLError):
                            admin.query(f"KILL QUERY {admin.thread_id() + 1 + count % WRITERS}")
            finally:
                server.kill()
        for each in running:
            each.result()
        assert not [line for line in server.output if "private view" in line or "Traceback" in line]
        server.restart()
        stored = dict(server.query("SELECT transfer, SUM(amount) FROM bank.entry GROUP BY transfer"))
        assert acknowledged <= stored.keys() and not any(stored.values())
        balances = dict(server.query("SELECT account, SUM(amount) AS total FROM bank.entry GROUP BY account HAVING total"))
        assert dict(server.query("SELECT id, balance FROM bank.account WHERE balance")) == balances
        assert {row[0] for row in server.query("CALL fauna.verify()")} == {"ok"}
