"""Online ALTER TABLE on a server: concurrent clients, followers, backups, KILL and crashes."""

import random
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import apsw
import pymysql
import pytest

from fauna.catalog.schema import SHADOW_IDS
from tests.harness import faunadb
from tests.router.shards.support import run, until
from tests.server.followers import contents, must_be_equal

pytestmark = pytest.mark.configurations("server")

ROWS = 6000


@pytest.fixture(params=["1", "4"])
def server(request):
    with faunadb.start("--shards", request.param) as server, server.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE other (id INT PRIMARY KEY)")
        run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT, s VARCHAR(40), x INT, KEY (n))")
        run(client, f"INSERT INTO t SELECT seq, 0, MD5(seq), 1 FROM seq_1_to_{ROWS}")
        yield server


def shadows(directory):
    found = []
    for path in directory.glob("shard-?.db"):
        with closing(apsw.Connection(str(path), flags=apsw.SQLITE_OPEN_READONLY)) as file:
            file.set_busy_timeout(10_000)
            found += file.execute(f"SELECT name FROM sqlite_schema WHERE CAST(substr(name, 2) AS INTEGER) >= {SHADOW_IDS}")
    return found


def must_be_intact(server):
    assert {row[0] for row in server.query("CALL fauna.verify()")} == {"ok"}
    assert not shadows(server.directory)


def command(*arguments):
    done = subprocess.run([sys.executable, "-m", "fauna", *map(str, arguments)], env=faunadb.environment(), capture_output=True)
    assert done.returncode == 0, done


@contextmanager
def before_cutover(server, actions):
    """Yield an ALTER that has finished its copy, its connection id, and the client whose transaction it waits for."""
    with ThreadPoolExecutor(1) as thread, server.connect() as holder:
        run(holder, "BEGIN", "UPDATE d.t SET n = 7 WHERE id = 1")
        alter = thread.submit(server.query, f"ALTER TABLE d.t {actions}")
        waiting = "SELECT ID FROM information_schema.PROCESSLIST WHERE PROGRESS = 100"
        until(lambda: server.query(waiting) and server.query("SELECT * FROM information_schema.INNODB_LOCK_WAITS"))
        assert shadows(server.directory)
        yield alter, next(row[0] for row in server.query("SHOW PROCESSLIST") if row[-1] == 100), holder


def test_no_concurrent_write_is_lost_here_or_on_a_follower(server):
    stop = threading.Event()

    def write(first):
        dice, expected = random.Random(first), dict.fromkeys(range(first, ROWS + 1, 3), 0)
        with server.connect(database="d") as client:
            while not stop.is_set():
                chosen = dice.sample(range(first, ROWS + 1, 3), dice.choice((1, 2)))
                updates = [f"UPDATE t SET n = n + 1 WHERE id = {each}" for each in chosen]
                try:
                    run(client, *(updates if len(chosen) == 1 else ["BEGIN", *updates, "COMMIT"]))
                    expected |= {each: expected[each] + 1 for each in chosen}
                except pymysql.OperationalError as problem:
                    assert problem.args[0] in (1213, 1412)
                    client.rollback()
        return expected

    with faunadb.follow(server) as follower, ThreadPoolExecutor(3) as threads:
        writers = [threads.submit(write, first) for first in (1, 2, 3)]
        try:
            for actions in ("DROP x", "ADD UNIQUE (s), ADD KEY (n, s)", "MODIFY n INT NOT NULL"):
                server.query(f"ALTER TABLE d.t {actions}")
        finally:
            stop.set()
        expected = {key: value for writer in writers for key, value in writer.result().items()}
        assert dict(server.query("SELECT id, n FROM d.t")) == expected
        must_be_equal(server, follower)
        must_be_intact(server)


@pytest.mark.long
def test_overlapping_transactions_do_not_starve_the_cutover(server):
    stop = threading.Event()

    def write(number):
        with server.connect(database="d") as client:
            while not stop.is_set():
                run(client, "BEGIN", f"UPDATE t SET n = n + 1 WHERE id = {number}")
                stop.wait(0.03 + number / 500)
                run(client, "COMMIT")

    with ThreadPoolExecutor(12) as threads:
        for number in range(1, 13):
            threads.submit(write, number)
        try:
            server.query("ALTER TABLE d.t ADD KEY (s)")
        finally:
            stop.set()


def test_kill_and_a_crash_leave_the_old_table(server):
    definition = server.query("SHOW CREATE TABLE d.t")
    with before_cutover(server, "DROP x, ADD FULLTEXT (s), FORCE") as (alter, number, _):
        server.query("INSERT INTO d.other VALUES (1), (2), (3), (4), (5), (6)")
        server.query(f"KILL QUERY {number}")
        assert alter.exception(60).args[0] == 1317
        assert not shadows(server.directory)
    with before_cutover(server, "DROP x, ADD FULLTEXT (s), FORCE"):
        server.query("DELETE FROM d.t WHERE id = 2")
        server.kill()
    server.restart()
    assert server.query("SHOW CREATE TABLE d.t") == definition
    assert server.query("SELECT COUNT(*), SUM(n) FROM d.t") == ((ROWS - 1, 0),)
    must_be_intact(server)


def test_a_duplicate_that_is_committed_last_fails_the_statement(server):
    with before_cutover(server, "ADD UNIQUE (s)") as (alter, _, holder):
        run(holder, "UPDATE d.t SET s = 'twice' WHERE id IN (1, 2)", "COMMIT")
        assert alter.exception(60).args == (1062, "Duplicate entry 'twice' for key 's'")
    assert not shadows(server.directory)


def test_a_backup_taken_during_the_copy_is_restored_past_it(server, tmp_path):
    def back_up():
        server.query(f"CALL fauna.backup('{tmp_path}/backup')")
        until(lambda: "done" in server.query("CALL fauna.backup_status()")[0])

    with before_cutover(server, "DROP x, FORCE") as (alter, _, holder):
        back_up()
        run(holder, "DELETE FROM d.t WHERE id = 2", "COMMIT")
        alter.result(60)
    back_up()
    command("restore", tmp_path / "backup", "--data", tmp_path / "restored")
    assert not shadows(tmp_path / "restored")
    for path in server.directory.glob("shard-?.db"):
        assert contents(tmp_path / "restored" / path.name) == contents(path)
