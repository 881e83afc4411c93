"""Instant DROP COLUMN on a real server: beside writers, on a follower, in backups and dumps, and across kill -9."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pymysql
import pytest

from fauna import database
from tests.backup.commands import faunadb_command
from tests.harness import Server, faunadb
from tests.server.followers import must_be_equal

pytestmark = pytest.mark.configurations("server")

DROPPED = "x VARCHAR(9) NOT NULL DEFAULT 'hidden', j JSON NOT NULL DEFAULT '[1]', r DOUBLE DEFAULT 1.5"
EVERYTHING = "SELECT * FROM test.t ORDER BY id"


@pytest.fixture(params=["--shards 1", "--shards 3"])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with faunadb.start(*request.param.split()) as started:
        started.query("CREATE DATABASE test")
        started.query(f"CREATE TABLE test.t (id INT PRIMARY KEY, {DROPPED}, n INT, KEY (x))")
        started.query("INSERT INTO test.t (id, n) SELECT seq, seq FROM test.seq_1_to_10")
        yield started


def must_verify(server: Server) -> None:
    assert {row[0] for row in server.query("CALL fauna.verify()")} == {"ok"}


def test_every_write_survives_a_crash_and_reaches_the_copies(server: Server, tmp_path: Path) -> None:
    (tmp_path / "rows").write_text("".join(f"{number}\t{number}\n" for number in range(100, 3000)))
    with faunadb.follow(server) as follower:
        assert faunadb_command("backup", str(tmp_path / "backup"), server=server).returncode == 0
        with closing(server.connect(database="test", autocommit=True, local_infile=True)) as link, link.cursor() as cursor:
            for _ in range(20):  # the fast paths cache this statement
                cursor.execute("SELECT x FROM t WHERE id = 1")
            server.query("ALTER TABLE test.t DROP x, DROP j, DROP r")
            with pytest.raises(pymysql.MySQLError, match="Unknown column 'x'"):
                cursor.execute("SELECT x FROM t WHERE id = 1")
            for sql in (
                *[f"INSERT INTO t VALUES ({number}, {number})" for number in range(11, 20)],
                *[f"INSERT INTO t VALUES ({number}, {number}), ({number + 1}, {number + 1})" for number in range(20, 40, 2)],
                "BEGIN", *[f"INSERT INTO t VALUES ({number}, {number})" for number in range(40, 99)], "COMMIT",
                f"LOAD DATA LOCAL INFILE '{tmp_path / 'rows'}' INTO TABLE t", "REPLACE INTO t VALUES (1, -1)",
                "INSERT INTO t VALUES (2, 0) ON DUPLICATE KEY UPDATE n = -2", "DELETE FROM t WHERE id = 4",
                "XA START 'a'", "UPDATE t SET n = -3 WHERE id = 3", "INSERT INTO t VALUES (99, 99), (4, 4)", "XA END 'a'",
                "XA PREPARE 'a'",
            ):  # fmt: skip
                cursor.execute(sql)
            server.kill()
        server.restart()
        server.query("XA COMMIT 'a'", autocommit=True)
        server.query("ALTER TABLE test.t ADD x INT")
        expected = tuple((number, -number if number < 4 else number, None) for number in range(1, 3000))
        must_be_equal(server, follower)
        for each in (server, follower):
            assert each.query(EVERYTHING) == expected
            must_verify(each)
    for command in (("backup", str(tmp_path / "backup")), ("export", "-D", "test", "-o", str(tmp_path / "dump.sql"))):
        assert faunadb_command(*command, server=server).returncode == 0
    assert "hidden" not in (tmp_path / "dump.sql").read_text()
    assert faunadb_command("restore", str(tmp_path / "backup"), "--data", str(tmp_path / "restored")).returncode == 0
    with database.connect(path=tmp_path / "restored") as db:
        assert tuple(map(tuple, db.query(EVERYTHING))) == expected
        assert {row[0] for row in db.query("CALL fauna.verify()")} == {"ok"}


def test_writers_lose_nothing_while_columns_come_and_go_until_a_crash(server: Server) -> None:
    done: list[int] = []
    altered: list[int] = []

    def write(first: int) -> None:
        with closing(server.connect(database="test", autocommit=True)) as link, link.cursor() as cursor:
            for number in itertools.count(first, 3):
                insert = f"INSERT INTO t (id, n) VALUES ({number}, {number})"
                try:
                    for sql in ("BEGIN", insert, "UPDATE t SET n = 1 WHERE id = 1", "COMMIT") if number % 2 else (insert,):
                        cursor.execute(sql)
                    done.append(number)
                except pymysql.MySQLError as problem:
                    if problem.args[0] not in (1213, 1412):
                        raise
                    link.rollback()

    def alter() -> None:
        with closing(server.connect(database="test", autocommit=True)) as link, link.cursor() as cursor:
            for number in itertools.count():
                cursor.execute("ALTER TABLE t DROP x")
                cursor.execute(f"ALTER TABLE t ADD x INT NOT NULL DEFAULT {number}")
                altered.append(number)

    with ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(alter), *[pool.submit(write, first) for first in (100, 101, 102)]]
        while (len(done) < 200 or len(altered) < 40) and not any(worker.done() for worker in workers):
            time.sleep(0.01)
        server.kill()
    assert {worker.exception().args[0] for worker in workers} <= {2006, 2013}
    server.restart()
    server.query("INSERT INTO test.t (id, n) VALUES (11, 11)")
    found = dict(server.query("SELECT id, n FROM test.t"))
    assert found.keys() >= set(done) and all(key == value for key, value in found.items())
    must_verify(server)
