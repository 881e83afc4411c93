"""The data directory of a server."""

from __future__ import annotations

import os
import re
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import pymysql
import pytest

from fauna import database
from tests.harness import Server, faunadb, free_port
from tests.harness.faunadb import command, environment
from tests.harness.local_cluster import until
from tests.harness.monitoring import health
from tests.harness.statements import errno
from tests.router.shards.support import run


# A data directory that is in use, newer, read-only or full gives a clear error and loses nothing.
def refused(data: Path, user: str | None = None) -> str:
    """Start a server that must not start; returns what it said."""
    done = subprocess.run(
        faunadb.command(data, free_port()), capture_output=True, text=True, timeout=60, check=False,
        env=faunadb.environment(), stdin=subprocess.DEVNULL, user=user, cwd="/",
    )  # fmt: skip
    said = done.stdout + done.stderr
    assert done.returncode == 1, said
    assert "Traceback" not in said
    assert said.count("\n") == 1, said
    return said


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """A data directory with a row in it, not in use."""
    directory = tmp_path / "data"
    with faunadb.start(data=directory) as server:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        server.query("CREATE TABLE t (a INT)", database="test")
        server.query("INSERT INTO t VALUES (42)", database="test")
    return directory


def databases(data: Path) -> list[Path]:
    found = [p for p in data.rglob("*") if p.is_file() and p.read_bytes()[:15] == b"SQLite format 3"]
    assert found
    return found


def test_survives_a_restart(data: Path) -> None:
    with faunadb.start(data=data) as server:
        assert server.query("SELECT a FROM t", database="test") == ((42,),)


def test_in_use(data: Path) -> None:
    with faunadb.start(data=data) as server:
        said = refused(data)
        assert "in use" in said.lower()
        assert server.query("SELECT a FROM t", database="test") == ((42,),)


def test_port_in_use(data: Path, tmp_path: Path) -> None:
    with faunadb.start(data=data) as server:
        done = subprocess.run(
            faunadb.command(tmp_path / "other", server.port), capture_output=True, text=True, timeout=60, check=False,
            env=faunadb.environment(), stdin=subprocess.DEVNULL,
        )  # fmt: skip
        assert done.returncode not in (0, -9)
        assert str(server.port) in done.stdout + done.stderr
        assert "Traceback" not in done.stdout + done.stderr


def test_written_by_a_newer_version(data: Path) -> None:
    import apsw

    for file in databases(data):
        connection = apsw.Connection(str(file))
        connection.execute("UPDATE fauna_meta SET value = 9999 WHERE key = 'format'")
        connection.close()
    said = refused(data)
    assert "newer" in said.lower()


def test_read_only(data: Path) -> None:
    """Root can write every file, so under root the server runs as `nobody`."""
    with tempfile.TemporaryDirectory(prefix="fauna-read-only-") as name:
        Path(name).chmod(0o755)
        copy = Path(name) / "data"
        shutil.copytree(data, copy)
        for path in [copy, *copy.rglob("*")]:
            path.chmod(0o555 if path.is_dir() else 0o444)
        try:
            said = refused(copy, user="nobody" if os.geteuid() == 0 else None).lower()
        except PermissionError:
            pytest.skip("nobody may not run this installation")
        finally:
            copy.chmod(0o755)
        if "no module named" in said or "can't open file" in said:
            pytest.skip("nobody may not read this installation")
        assert "writ" in said or "permission" in said or "read-only" in said, said


def test_not_a_directory(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("hello")
    assert str(file) in refused(file)


def test_damaged(data: Path) -> None:
    for file in databases(data):
        file.write_bytes(b"this is not a database" * 100)
    said = refused(data)
    assert "internal error" not in said


@pytest.mark.timeout(180)
def test_disk_full(small_disk: Path) -> None:
    with faunadb.start(data=small_disk / "data") as server:
        _fill(server)
        # Reads go on, the server lives, and what was committed is there.
        committed = server.query("SELECT COUNT(*), SUM(LENGTH(v)) FROM t", database="test")[0]
        assert committed[0] > 0
        assert committed[1] == committed[0] * 100_000
        (small_disk / "ballast").unlink()
        server.query("DROP TABLE ballast", database="test")
        server.query("INSERT INTO t (v) VALUES ('after')", database="test")
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((committed[0] + 1,),)


@pytest.mark.parametrize("filled_by", ["its history", "another program"])
def test_an_operator_frees_a_full_disk(small_disk: Path, filled_by: str) -> None:
    reserve = small_disk / "data/reserve"
    with faunadb.start(data=small_disk / "data") as server:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        with server.connect(database="test", autocommit=True) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE kept (id INT PRIMARY KEY, v BLOB)")
            cursor.execute("CREATE TABLE logs (id INT AUTO_INCREMENT PRIMARY KEY, v BLOB)")
            cursor.execute("INSERT INTO kept VALUES (1, 'x')")
            with pytest.raises(pymysql.MySQLError, match="1021"):
                for number in range(100_000):
                    cursor.execute("INSERT INTO logs (v) VALUES (%s)", (os.urandom(20_000),))
                    if number == 300 and filled_by == "another program":
                        until(lambda: reserve.exists() and reserve.stat().st_size == 3 << 20, "no space is reserved")
                        fill(small_disk)
            assert filled_by == "another program" or any("has only" in line for line in server.output)
        server.kill()
        server.restart()
        with server.connect(database="test", autocommit=True) as connection, connection.cursor() as cursor:
            cursor.execute("DROP TABLE logs")
            cursor.execute("ALTER DATABASE test SYSTEM_VERSIONING_RETENTION = '1 second'")
            time.sleep(1.1)
            cursor.execute("CALL fauna.compact()")
            assert cursor.fetchall()[0][2] < 2_000_000
            cursor.execute("INSERT INTO kept VALUES (2, %s)", (os.urandom(60_000),))
        assert {row[0] for row in server.query("CALL fauna.verify()")} == {"ok", "note"}


def _fill(server: Server) -> None:
    server.query("CREATE DATABASE IF NOT EXISTS test")
    server.query("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)", database="test")
    server.query("CREATE TABLE ballast (v INT)", database="test")
    (server.directory.parent / "ballast").write_bytes(b"x" * 8_000_000)
    with server.connect(database="test") as connection, connection.cursor() as cursor:
        with pytest.raises(pymysql.MySQLError) as caught:
            for _ in range(1000):
                cursor.execute("INSERT INTO t (v) VALUES (%s)", ("x" * 100_000,))
        assert caught.value.args[0] in (1021, 1114, 1030, 28), caught.value
        cursor.execute("SELECT COUNT(*) FROM t")
        assert cursor.fetchone()[0] > 0


@pytest.mark.timeout(120)
def test_no_more_room_by_a_limit(tmp_path: Path) -> None:
    """A variant of `test_disk_full` for users who cannot mount: a file size limit is set and later removed."""
    with faunadb.start(data=tmp_path / "data") as server:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        server.query("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)", database="test")
        _, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (3_000_000, hard))
        acknowledged = 0
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            with pytest.raises(pymysql.MySQLError) as caught:
                for _ in range(200):
                    cursor.execute("INSERT INTO t (v) VALUES (%s)", ("x" * 50_000,))
                    acknowledged += 1
            assert caught.value.args[0] == 1021, caught.value
            cursor.execute("SELECT COUNT(*), SUM(LENGTH(v)) FROM t")
            assert cursor.fetchone() == (acknowledged, acknowledged * 50_000)
            resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (hard, hard))
            cursor.execute("INSERT INTO t (v) VALUES ('after')")
        server.restart()
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((acknowledged + 1,),)


@pytest.mark.alone("it measures how long a start takes")
@pytest.mark.real_start
@pytest.mark.long
def test_start_on_existing_data_is_quick(data: Path) -> None:
    start = time.monotonic()
    with faunadb.start(data=data):
        took = time.monotonic() - start
    assert took < 5, f"{took:.1f} s; 0.7 s on an idle machine"


def test_large_transactions_spill_into_the_data_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def spilled() -> list[str]:
        links = [os.path.realpath(each) for each in Path("/proc/self/fd").iterdir()]
        return [link for link in links if link.endswith("(deleted)") and link.startswith(f"{tmp_path.resolve()}/data/")]

    monkeypatch.setattr("fauna.directories.spill.is_in_memory", lambda path: False)
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, v TEXT)")
        with db.transaction() as transaction:
            transaction.execute("INSERT INTO t SELECT seq, REPEAT('x', 300) FROM seq_1_to_60000")
            assert spilled()


def test_files_are_their_owners_alone(tmp_path: Path) -> None:
    """Also in a directory that was there before, and lets everybody in."""
    data = tmp_path / "data"
    data.mkdir()
    data.chmod(0o755)
    with faunadb.start("--shards", "2", data=data) as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t (id INT PRIMARY KEY)")
        server.query("INSERT INTO d.t VALUES (1)")
        server.query("SELECT * FROM d.t FOR SYSTEM_TIME ALL")
        modes = {path.name: path.stat().st_mode & 0o777 for path in data.iterdir()}
    assert len(modes) > 10 and modes == dict.fromkeys(modes, 0o600)


# The first start: the files that it creates, and that a failed start creates none.
def without_password() -> dict[str, str]:
    return {name: value for name, value in environment().items() if name != "FAUNADB_ROOT_PASSWORD"}


@pytest.mark.parametrize("flag", ["--port", "--http-port"])
def test_a_taken_port_costs_nothing(tmp_path: Path, flag: str) -> None:
    """No directory is made, and no password that is shown once and lost."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        line = [*command(tmp_path / "data", free_port()), flag, str(taken.getsockname()[1])]
        ended = subprocess.run(line, capture_output=True, text=True, check=False, cwd=tmp_path, env=without_password())
    assert (ended.returncode, ended.stdout) == (1, "")
    assert re.fullmatch(r"faunadb: cannot listen on .*: Address already in use \(choose another port with .*\)\n", ended.stderr)
    assert os.listdir(tmp_path) == []


def test_a_forgotten_password_is_reset_as_the_guide_says(tmp_path: Path) -> None:
    guide = (faunadb.ROOT / "docs/guide/server.md").read_text(encoding="utf-8")
    (written,) = re.findall(r"^    faunadb (sql --path .* -e \"ALTER USER .*)$", guide, re.MULTILINE)
    with faunadb.start(data=tmp_path / "data") as server:
        server.query("CREATE DATABASE shop")
    subprocess.run(f"{sys.executable} -m fauna {written}", shell=True, check=True, env=without_password(), cwd=tmp_path)
    with faunadb.start(data=tmp_path / "data") as server:
        assert ("shop",) in server.query("SHOW DATABASES", password="secret")
        with pytest.raises(pymysql.OperationalError) as caught:
            server.query("SELECT 1", password="another")
        assert caught.value.args[0] == 1045


# A table's expressions keep their time zone when the system's changes.
def test_a_generated_column_keeps_the_system_zone_of_its_creation(tmp_path, monkeypatch):
    monkeypatch.setenv("TZ", "Europe/Berlin")
    with faunadb.start(data=tmp_path) as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.g (ts TIMESTAMP NULL, day DATE AS (DATE(ts)), back TIMESTAMP AS (day), UNIQUE (day))")
        server.query("INSERT INTO d.g (ts) VALUES ('2026-07-01 01:00:00')")
    monkeypatch.setenv("TZ", "UTC")
    with faunadb.start(data=tmp_path) as server:
        found = server.query("SELECT CONCAT_WS(' | ', ts, day, back) FROM d.g IGNORE INDEX (day) WHERE day + 0 = 20260701")
        assert found == (("2026-06-30 23:00:00 | 2026-07-01 | 2026-06-30 22:00:00",),)
        assert server.query("CHECK TABLE d.g")[-1][-1] == "OK"


def test_a_definition_carries_the_zone_of_its_expressions(tmp_path):
    with faunadb.start(data=tmp_path) as server, server.database("zoned"), server.connect(database="zoned") as client:
        run(client, "SET time_zone = 'Asia/Tokyo'", "CREATE TABLE g (ts TIMESTAMP, day DATE AS (DATE(ts)) STORED, KEY (day))")
        ((_, definition),) = run(client, "SHOW CREATE TABLE g")
        run(client, "SET time_zone = '+00:00'", "DROP TABLE g", definition, "INSERT INTO g (ts) VALUES ('2026-01-01 20:00:00')")
        assert run(client, "SELECT day + 0 FROM g WHERE day = '2026-01-02'") == [(20260102,)]
        assert errno(client, "ALTER TABLE g TIME_ZONE = 'Nowhere'") == 1298
        run(client, "ALTER TABLE g TIME_ZONE = '+0:00'")
        assert run(client, "SELECT day + 0 FROM g WHERE day = '2026-01-01'") == [(20260101,)]
        assert "TIME_ZONE" not in run(client, "SHOW CREATE TABLE g")[0][1]


# A full disk: each statement answers or fails with 1021, the server goes on, and a start on it reads.
ROWS = 30
READS = (
    "SELECT COUNT(*) FROM t", "SELECT v FROM t ORDER BY v, id DESC LIMIT 2", "SELECT * FROM t WHERE id = 1 FOR UPDATE", "SHOW TABLES", "EXPLAIN SELECT * FROM t",
    "SELECT COUNT(*) FROM information_schema.COLUMNS", "CALL fauna.verify()", "CALL fauna.changes('start', 5, 0, NULL)", "SELECT COUNT(*) FROM fauna.transactions",
)  # fmt: skip
OF_THE_PAST = (
    "SELECT COUNT(*) FROM t FOR SYSTEM_TIME AS OF '{then}'", "SET STATEMENT system_versioning_asof = '{then}' FOR SELECT COUNT(*) FROM t", "CALL fauna.history('t', 1)",
    "SELECT COUNT(*) FROM t FOR SYSTEM_TIME AS OF NOW(6)", "FLASHBACK TABLE t TO TIMESTAMP '{then}'", "CALL fauna.prune()",
)  # fmt: skip
WRITES = (
    "INSERT INTO t VALUES (NULL, REPEAT('x', 60000))", "INSERT INTO t SELECT NULL, v FROM t", "UPDATE t SET v = CONCAT(v, REPEAT('y', 9000))",
    "REPLACE INTO t VALUES (1, REPEAT('z', 60000))", "INSERT INTO t VALUES (1, 'x') ON DUPLICATE KEY UPDATE v = REPEAT('q', 60000)",
    "CREATE TABLE n AS SELECT * FROM t", "ALTER TABLE t ADD c INT DEFAULT 5", "CREATE INDEX i ON t (v(200))", "CREATE VIEW w AS SELECT * FROM t", "CREATE PROCEDURE p() SELECT 1",
    "CREATE DATABASE other", "CREATE SEQUENCE s", "RENAME TABLE u TO u2", "SET PASSWORD = PASSWORD('another')", "CALL fauna.checkpoint()", "CALL fauna.shards_add(1)",
    "CREATE TEMPORARY TABLE tt AS SELECT * FROM t",
)  # fmt: skip


def fill(disk: Path) -> None:
    """Leave not a byte."""
    with (disk / "ballast").open("ab", buffering=0) as file:
        for size in (1 << 20, 4096, 1):
            with suppress(OSError):
                while True:
                    file.write(b"x" * size)


def answers(server: Server, statements: Iterable[str], disk: Path) -> dict[str, int]:
    """The error number of each, 0 when it has been answered."""
    found = {}
    with server.connect(database="test") as connection, connection.cursor() as cursor:
        for sql in statements:
            fill(disk)
            try:
                cursor.execute(sql)
                cursor.fetchall()
                found[sql] = 0
            except pymysql.MySQLError as problem:
                found[sql] = problem.args[0]
    return found


@pytest.mark.timeout(180)
@pytest.mark.parametrize("shards", [pytest.param(1, marks=pytest.mark.long), 4])
def test_statements_and_starts(small_disk: Path, shards: int) -> None:
    data = small_disk / "data"
    with faunadb.start("--shards", str(shards), data=data) as server:
        server.query("CREATE DATABASE test")
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
            cursor.execute("CREATE TABLE u (id INT PRIMARY KEY)")
            cursor.executemany("INSERT INTO t VALUES (NULL, REPEAT('a', %s))", [(3000 + n,) for n in range(ROWS)])
            cursor.execute("SELECT NOW(6)")
            [(then,)] = cursor.fetchall()
            cursor.execute("UPDATE t SET v = 'b' WHERE id < 9")
        past = [sql.format(then=then) for sql in OF_THE_PAST]
        assert answers(server, READS, small_disk) == dict.fromkeys(READS, 0)
        assert set(answers(server, past, small_disk).values()) <= {0, 1021}
        assert answers(server, WRITES, small_disk) == dict.fromkeys(WRITES, 1021)
        assert set(answers(server, ["TRUNCATE TABLE u"], small_disk).values()) <= {0, 1021}  # if there is a reserve yet
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS,),)
        fill(small_disk)
        assert health(faunadb.http_port(server)) == (
            503,
            {"status": "unavailable", "reason": "the disk is full, so writes are refused"},
        )
        assert health(faunadb.http_port(server), "/healthz")[0] == 200
        assert 1 <= sum("is full: writes fail" in line for line in server.output) <= 3
        for end in (server.kill, server.stop):
            fill(small_disk)
            end()
            fill(small_disk)
            server.restart()
            assert server.query("SELECT COUNT(*), SUM(v = 'b') FROM t", database="test") == ((ROWS, 8),)
            assert set(answers(server, past[:3], small_disk).values()) <= {0, 1021}
        (small_disk / "ballast").unlink()
        assert health(faunadb.http_port(server)) == (200, {"status": "ok"})
        server.query("INSERT INTO t VALUES (NULL, 'after')", database="test")
        assert server.query(past[0], database="test") == ((ROWS,),)
        server.stop()
        fill(small_disk)
        try:  # the logs have gone with the stop: there may be no room to make them
            server.restart()
            assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS + 1,),)
        except RuntimeError:
            assert len(server.output) == 1 and "is full" in server.output[0] and "free a few megabytes" in server.output[0]
        (small_disk / "ballast").unlink()
        server.restart()
        assert server.query("SELECT COUNT(*) FROM t", database="test") == ((ROWS + 1,),)


def test_a_transaction_that_is_lost_says_so(small_disk: Path) -> None:
    """A client that continues after the error knows what is stored."""
    with faunadb.start(data=small_disk / "data") as server:
        server.query("CREATE DATABASE test")
        with server.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)")
            cursor.executemany("INSERT INTO t VALUES (NULL, %s)", [("a" * 1000,)] * 60)
            cursor.execute("BEGIN")
            cursor.execute("UPDATE t SET v = CONCAT('b', v) WHERE id > 3")
            fill(small_disk)
            cursor.execute("UPDATE t SET v = CONCAT(v, REPEAT('z', 900000))")  # it spills to the temporary directory
            with pytest.raises(pymysql.MySQLError, match="1021.*rolled back"):
                cursor.execute("COMMIT")
            (small_disk / "ballast").unlink()
            cursor.execute("SELECT @@in_transaction, SUM(v LIKE 'b%') FROM t")
            assert cursor.fetchone() == (0, 0)
