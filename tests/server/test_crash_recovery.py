"""kill -9 during a load from 8 clients, again and again."""

from __future__ import annotations

import contextlib
import operator
import random
import threading
import time
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

import pymysql
import pytest

import fauna
from fauna.cli import main
from fauna.settings import Settings
from tests.harness import Server, faunadb
from tests.harness.local_cluster import until
from tests.router.shards.support import run
from tests.server import bank
from tests.server.stored_files import integrity
from tests.server.worker import Worker

CLIENTS = 8


@pytest.mark.timeout(600)
@pytest.mark.parametrize("times", [4, pytest.param(50, marks=pytest.mark.long)])
def test_kill_under_load(times: int, tmp_path: Path) -> None:
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    dice = random.Random(seed)
    data = tmp_path / "data"
    server = faunadb.start(data=data)
    try:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        bank.open_bank(server)
        clients = [bank.Client(server, number, seed + number) for number in range(CLIENTS)]
        for _ in range(times):
            bank.run_for(clients, dice.uniform(0.3, 1.0))
            server.kill()
            for client in clients:
                client.join()
            integrity(data)
            server.restart()
            bank.audit(server, clients)
        assert sum(len(c.moved) for c in clients) > times * CLIENTS, "the load did next to nothing"
    finally:
        server.close()


def test_sigterm_rolls_back_what_runs_and_ends_well(own_server: Server) -> None:
    bank.open_bank(own_server)
    clients = [bank.Client(own_server, number, number) for number in range(4)]
    hanging = own_server.connect(database="test", autocommit=False)
    with hanging.cursor() as cursor:
        cursor.execute("SELECT COUNT(*) FROM account")
    bank.run_for(clients, 0.5)
    assert own_server.stop() == 0
    for client in clients:
        client.join()
    own_server.keep_directory = True
    own_server.restart()
    own_server.keep_directory = False
    bank.audit(own_server, clients)


def test_ddl_is_whole_or_absent_after_a_crash(tmp_path: Path) -> None:
    server = faunadb.start(data=tmp_path / "data")
    try:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        server.query("CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20))", database="test")
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.executemany("INSERT INTO t VALUES (%s, %s)", [(i, f"v{i}") for i in range(20_000)])
        for round_number in range(4):
            before = server.query("SHOW CREATE TABLE t", database="test")[0][1]

            def alter(n: int = round_number) -> None:
                try:
                    server.query(
                        f"ALTER TABLE t ADD COLUMN c{n} INT NOT NULL DEFAULT {n}, ADD KEY k{n} (v, c{n})", database="test"
                    )
                except Exception:
                    return

            thread = threading.Thread(target=alter, daemon=True)
            thread.start()
            thread.join(0.02 * (round_number + 1))
            server.kill()
            thread.join(10)
            server.restart()
            after = server.query("SHOW CREATE TABLE t", database="test")[0][1]
            if after != before:
                assert f"`c{round_number}`" in after
                assert f"KEY `k{round_number}`" in after
                assert server.query(f"SELECT COUNT(*), SUM(c{round_number}) FROM t", database="test") == (
                    (20_000, 20_000 * round_number),
                )
            assert server.query("SELECT COUNT(*) FROM t", database="test") == ((20_000,),)
    finally:
        server.close()


# A sequence skips only the values of its CACHE when it is altered or the database is closed.
CREATE = ("CREATE SEQUENCE s NOCACHE", "CREATE SEQUENCE c CACHE 10", "CREATE SEQUENCE w MAXVALUE 5 NOCACHE CYCLE")
NEXT = "SELECT NEXTVAL(s), NEXTVAL(c), NEXTVAL(w)"


def test_alter_continues_after_the_cache(server):
    with server.database("gaps"), server.connect(database="gaps") as client:
        assert run(client, *CREATE, NEXT, *[f"ALTER SEQUENCE {name} MAXVALUE 99" for name in "scw"], NEXT) == [(2, 11, 2)]


@pytest.mark.parametrize("shards", [1, 2])
def test_reopening_continues_after_the_cache(tmp_path, shards):
    with closing(fauna.connect(path=tmp_path, settings=Settings(shards=shards))) as client:
        run(client, "CREATE DATABASE d", "USE d", *CREATE, NEXT, "ALTER SEQUENCE s MAXVALUE 99", NEXT)
    with closing(fauna.connect(path=tmp_path, database="d")) as client:
        assert run(client, NEXT) == [(3, 11, 3)]
    assert main(["verify", "--data", str(tmp_path)]) == 0


TRANSFER_CLIENTS = 16
READERS = 2
SHARDS = 4
TOTAL = bank.ACCOUNTS * bank.START_AMOUNT


@dataclass
class Reader(Worker):
    """Adds everything up, in one statement and over several of one REPEATABLE READ transaction, until it is stopped."""

    server: Server
    sums: list[int] = field(default_factory=list)

    def _run(self) -> None:
        with (
            contextlib.suppress(pymysql.MySQLError, OSError),
            self.server.connect(database="test", autocommit=False) as connection,
            connection.cursor() as cursor,
        ):
            while not self.stopping:
                cursor.execute("SELECT SUM(amount) FROM account")
                self.sums.append(int(cursor.fetchone()[0]))
                by_row = 0
                for account in range(bank.ACCOUNTS):
                    cursor.execute("SELECT amount FROM account WHERE id = %s", (account,))
                    by_row += int(cursor.fetchone()[0])
                self.sums.append(by_row)
                connection.commit()


def progress(clients, readers):
    """Return the numbers of acknowledged transfers and of sums."""
    return sum(len(client.moved) for client in clients), sum(len(reader.sums) for reader in readers)


def wait_for_progress(clients, readers, moved, sums):
    until(
        lambda: all(map(operator.ge, progress(clients, readers), (moved, sums), strict=False)),
        "the clients make no progress",
        120,
    )


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("kills", "seconds"), [(2, 4.0), pytest.param(20, 60.0, marks=pytest.mark.long)], ids=["short", "long"])
def test_no_money_comes_or_goes(kills: int, seconds: float, tmp_path: Path) -> None:
    """16 clients move money between rows on 4 shards while the server is killed with kill -9, and readers add everything up."""
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    dice = random.Random(seed)
    data = tmp_path / "data"
    server = faunadb.start("--shards", str(SHARDS), data=data)
    try:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        bank.open_bank(server)
        clients = [bank.Client(server, number, seed + number) for number in range(TRANSFER_CLIENTS)]
        readers = [Reader(server) for _ in range(READERS)]
        for _ in range(kills):
            moved, sums = progress(clients, readers)
            for actor in (*clients, *readers):
                actor.start()
            time.sleep(seconds / kills * dice.uniform(0.5, 1.5))
            wait_for_progress(clients, readers, moved + 21, sums + 2)
            server.kill()
            for actor in (*clients, *readers):
                actor.join()
            integrity(data)
            server.restart()
            bank.audit(server, clients)
    finally:
        server.close()
    moved, sums = progress(clients, readers)
    print(f"{moved} transfers acknowledged, {sum(client.refused for client in clients)} refused, {sums} sums")
    assert moved > 20 * kills
    assert sums > kills
    assert {total for reader in readers for total in reader.sums} == {TOTAL}
