"""FLASHBACK on a real server."""

import random
import time
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness import faunadb


# FLASHBACK is a commit of its own, which keys across shards constrain like any other.
@pytest.fixture
def cursor():
    with faunadb.start("--shards", "3") as server, server.connect() as connection, connection.cursor() as opened:
        opened.execute("CREATE DATABASE d")
        opened.execute("CREATE TABLE d.t (id INT PRIMARY KEY, name VARCHAR(9), UNIQUE KEY k (name(2)))")
        opened.execute("INSERT INTO d.t VALUES (0, 'ann')")
        opened.execute("DELETE FROM d.t")
        opened.execute("SELECT @@last_commit")
        yield opened


def test_it_commits_without_autocommit(cursor):
    [deletion] = cursor.fetchone()
    for sql in ("SET autocommit = 0", f"FLASHBACK TRANSACTION '{deletion}'", "ROLLBACK", "SELECT name FROM d.t"):
        cursor.execute(sql)
    assert cursor.fetchall() == (("ann",),)


def test_a_prefix_key_compares_by_its_collation(cursor):
    deletion = cursor.fetchone()
    for other in range(1, 8):
        cursor.execute("REPLACE INTO d.t VALUES (%s, 'ANY')", (other,))
        with pytest.raises(pymysql.IntegrityError, match="1062"):
            cursor.execute("FLASHBACK TRANSACTION %s", deletion)
    cursor.execute("ALTER TABLE d.t DROP KEY k")
    cursor.execute("INSERT INTO d.t VALUES (0, 'ann')")
    for _ in range(7):
        cursor.execute("UPDATE d.t SET id = id + 1 WHERE id > 0")
        with pytest.raises(pymysql.IntegrityError, match="1062"):
            cursor.execute("ALTER TABLE d.t ADD UNIQUE (name(2))")


CLIENTS = 6


@pytest.mark.parametrize("shards", ["1", "3"])
def test_flashbacks_of_different_rows_do_not_deadlock(shards):
    """Clients that undo their own transactions, on different rows of one table, do not fail one another."""

    def play(row):
        with server.connect() as connection, connection.cursor() as cursor:
            for _ in range(15):
                for sql in ("BEGIN", f"UPDATE d.t SET n = n + 1 WHERE id = {row}", "COMMIT", "SELECT @@last_commit"):
                    cursor.execute(sql)
                cursor.execute("FLASHBACK TRANSACTION %s", cursor.fetchone())

    with faunadb.start("--shards", shards) as server, ThreadPoolExecutor(CLIENTS) as pool:
        server.query("CREATE DATABASE d")
        server.query(f"CREATE TABLE d.t (id INT PRIMARY KEY, n INT) SELECT seq id, 0 n FROM d.seq_1_to_{CLIENTS}")
        list(pool.map(play, range(1, CLIENTS + 1)))
        assert list(server.query("SELECT MIN(n), MAX(n) FROM d.t")) == [(0, 0)]


@pytest.mark.parametrize(("shards", "kills"), [("3", 2), *[pytest.param(each, 25, marks=pytest.mark.long) for each in "13"]])
def test_a_kill_leaves_a_fork_whole_or_absent(shards, kills):
    rows, dice = 20_000, random.Random(kills)
    with faunadb.start("--shards", shards) as server, ThreadPoolExecutor(1) as pool:
        server.query("CREATE DATABASE d")
        for name in "ab":
            server.query(
                f"CREATE TABLE d.{name} (id INT PRIMARY KEY, v CHAR(32)) SELECT seq id, MD5(seq) v FROM d.seq_1_to_{rows}"
            )
        began_s = time.monotonic()
        server.query("FORK DATABASE d TO f")
        took_s = time.monotonic() - began_s
        for _ in range(kills):
            server.query("DROP DATABASE IF EXISTS f")
            forking = pool.submit(server.query, "FORK DATABASE d TO f")
            time.sleep(dice.uniform(0.3, 1.1) * took_s)
            server.kill()
            is_acknowledged = forking.exception() is None
            server.restart()
            if is_acknowledged or server.query("SHOW DATABASES LIKE 'f'"):
                assert server.query("SELECT COUNT(*) FROM f.a JOIN f.b USING (id, v)") == ((rows,),)
        assert {row[0] for row in server.query("CALL fauna.verify()")} == {"ok"}
