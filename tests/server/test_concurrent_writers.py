"""Concurrent transactions of many rows on a real server, with encryption, log restarts, KILL QUERY and a crash."""

from __future__ import annotations

import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pymysql
import pytest

from tests.harness import faunadb

CLIENTS, ACCOUNTS = 5, 2000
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
    key = tmp_path / "key"
    key.write_bytes(os.urandom(32))
    key.chmod(0o600)
    with faunadb.start("--shards", str(shards), "--encrypt-key-file", str(key)) as server:
        for sql in SCHEMA:
            server.query(sql)
        acknowledged, progress = set(), threading.Semaphore(0)
        with ThreadPoolExecutor(CLIENTS) as pool, server.connect() as admin:
            running = [pool.submit(client, server, seed, acknowledged, progress) for seed in range(CLIENTS)]
            try:
                for count in range(commits):
                    assert progress.acquire(timeout=120), [each.exception() for each in running if each.done()]
                    if count > CLIENTS:
                        with suppress(pymysql.MySQLError):
                            admin.query(f"KILL QUERY {admin.thread_id() + 1 + count % CLIENTS}")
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
