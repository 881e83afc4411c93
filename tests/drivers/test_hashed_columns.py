"""Passwords in HASHED columns, by the clients that applications use."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymysql
import pytest

import fauna
from tests.harness import Server, faunadb
from tests.router.shards.support import until

LOGIN = "SELECT * FROM users WHERE username = %s AND password = %s"
TABLE = """CREATE TABLE IF NOT EXISTS users (
    id INT(11) NOT NULL AUTO_INCREMENT PRIMARY KEY,
    username VARCHAR(50) NOT NULL,
    password VARCHAR(50) NOT NULL HASHED
)"""


@pytest.fixture(scope="module")
def hashing() -> Iterator[Server]:
    """A server that hashes quickly."""
    with faunadb.start("--argon2-memory", "8192", "--argon2-passes", "1") as server:
        yield server


@pytest.fixture
def users(hashing: Server) -> Iterator[Server]:
    with hashing.database("drivers"):
        with hashing.connect(database="drivers", autocommit=True) as connection, connection.cursor() as cursor:
            cursor.execute(TABLE)
            cursor.executemany("INSERT INTO users (username, password) VALUES (%s, %s)", [("ann", "pässword"), ("bob", "x")])
        yield hashing


def names(rows: object) -> list[str]:
    return [row[1] for row in rows]  # type: ignore[attr-defined]


def test_pymysql(users: Server) -> None:
    with users.connect(database="drivers") as connection, connection.cursor() as cursor:
        cursor.execute(LOGIN, ("ann", "pässword"))
        assert names(cursor.fetchall()) == ["ann"]
        assert [column[0] for column in cursor.description] == ["id", "username", "password"]
        cursor.execute(LOGIN, ("bob", "pässword"))
        assert cursor.fetchall() == ()
        cursor.execute("UPDATE users SET password = %s WHERE username = %s", ("new", "bob"))
        assert cursor.rowcount == 1
        cursor.execute(LOGIN, ("bob", "new"))
        assert names(cursor.fetchall()) == ["bob"]


def test_a_latin1_client(users: Server) -> None:
    with users.connect(database="drivers", charset="latin1") as connection, connection.cursor() as cursor:
        cursor.execute(LOGIN, ("ann", "pässword"))
        assert names(cursor.fetchall()) == ["ann"]


@pytest.mark.parametrize("prepared", [False, True])
def test_mysql_connector(users: Server, prepared: bool) -> None:
    connector = pytest.importorskip("mysql.connector")
    options = {"host": users.host, "port": users.port, "user": users.user, "password": users.password, "database": "drivers"}
    with connector.connect(**options, use_pure=True) as connection, connection.cursor(prepared=prepared) as cursor:
        cursor.execute("INSERT INTO users (username, password) VALUES (%s, %s)", ("joe", "y"))
        for given, found in ((("ann", "pässword"), ["ann"]), (("ann", "y"), []), (("joe", "y"), ["joe"])):
            cursor.execute(LOGIN, given)
            assert names(cursor.fetchall()) == found


def test_embedded(tmp_path: Path) -> None:
    with fauna.connect(path=str(tmp_path / "data")) as connection:
        cursor = connection.cursor()
        for text in ("CREATE DATABASE drivers", "USE drivers", TABLE):
            cursor.execute(text)
        cursor.execute("INSERT INTO users (username, password) VALUES (%s, %s)", ("ann", "x"))
        cursor.execute(LOGIN, ("ann", "x"))
        assert names(cursor.fetchall()) == ["ann"]
        cursor.execute(LOGIN, ("ann", "y"))
        assert cursor.fetchall() == []


def test_load_data(users: Server, tmp_path: Path) -> None:
    file = tmp_path / "users.txt"
    file.write_text(f"carl\tp1\ndora\t{'x' * 200}\n", encoding="utf-8")
    with users.connect(database="drivers", local_infile=True) as connection, connection.cursor() as cursor:
        cursor.execute(f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE users (username, password)")
        cursor.execute(f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE users (username, @p) SET password = CONCAT(@p, '!')")
        cursor.execute("SELECT 0, username FROM users WHERE password IN (%s, %s)", ("p1!", "x" * 200))
        assert sorted(names(cursor.fetchall())) == ["carl", "dora"]


@pytest.mark.skipif(shutil.which("mariadb-dump") is None, reason="the client of MariaDB is not installed")
@pytest.mark.parametrize("target", ["faunadb", "mariadb"])
def test_dump(users: Server, target: str, request: pytest.FixtureRequest) -> None:
    """The hashes go along.  Here they are what they were, to MariaDB they are plain texts."""
    other = users if target == "faunadb" else request.getfixturevalue("mariadb_server")
    logged_in = ["-h", users.host, "-P", str(users.port), "-u", users.user, f"-p{users.password}"]
    dumped = subprocess.run(["mariadb-dump", *logged_in, "drivers"], capture_output=True, check=True).stdout
    assert b"HASHED" in dumped and "pässword".encode() not in dumped
    with other.database("loaded"), users.connect() as connection, connection.cursor() as cursor:
        there = ["-h", other.host, "-P", str(other.port), "-u", other.user, f"-p{other.password}"]
        subprocess.run(["mariadb", *there, "loaded"], input=dumped, check=True)
        cursor.execute("SELECT * FROM drivers.users")
        with other.connect(database="loaded") as loaded, loaded.cursor() as copy:
            copy.execute("SELECT * FROM users")
            assert copy.fetchall() == cursor.fetchall()
            copy.execute(LOGIN, ("ann", "pässword"))
            assert names(copy.fetchall()) == (["ann"] if target == "faunadb" else [])


def test_a_hundred_at_most(users: Server) -> None:
    with users.connect(database="drivers", autocommit=True) as connection, connection.cursor() as cursor:
        cursor.execute("INSERT INTO users (username, password) SELECT CONCAT('u', seq), '' FROM seq_1_to_100")
        with pytest.raises(pymysql.OperationalError) as caught:
            cursor.execute("SELECT * FROM users WHERE password = 'x'")
        assert caught.value.args[0] == 1104
        cursor.execute(LOGIN, ("bob", "x"))
        assert names(cursor.fetchall()) == ["bob"]


def test_prepared_updates_that_wait_for_one_row_all_finish(users: Server) -> None:
    login = {"host": users.host, "port": users.port, "user": "root", "password": users.password}

    def change(number: int) -> int:
        with fauna.connect(**login, database="drivers", autocommit=True) as connection:
            change = "UPDATE users SET password = %s WHERE id = %s AND password = %s"
            connection.cursor().execute(change, ("", 0, ""))  # the second execution uses the last plan
            return connection.cursor().execute(change, (f"new{number}", 2, "x")).rowcount

    with ThreadPoolExecutor(5) as pool, users.connect(database="drivers", autocommit=False) as holder:
        holder.cursor().execute("SELECT id FROM users WHERE id = 2 FOR UPDATE")
        changes = [pool.submit(change, number) for number in range(5)]
        until(lambda: sum(str(row[6]).startswith("Waiting for lock") for row in users.query("SHOW PROCESSLIST")) == 5)
        holder.commit()
        assert sorted(each.result(60) for each in changes) == [0, 0, 0, 0, 1]
