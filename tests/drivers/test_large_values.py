"""A 30 MB value, in every form in which drivers send it, fits in a server limited to 512 MB."""

from __future__ import annotations

import contextlib
import json
import random
from collections.abc import Iterator
from pathlib import Path

import mysql.connector
import pymysql
import pytest

from tests.harness import Server, faunadb

SIZE = 30_000_000
MEMORY_KIB_MAX = (100 + 426) * 1024  # an idle server, and the copies of the values
BLOB = random.Random(1).randbytes(SIZE)
_ESCAPES = {0: b"\\0", 10: b"\\n", 13: b"\\r", 26: b"\\Z", 34: b'\\"', 39: b"\\'", 92: b"\\\\"}


@pytest.fixture(scope="module")
def small_server() -> Iterator[Server]:
    with faunadb.start() as server, server.database("large"):
        server.query("CREATE TABLE large.b (id INT AUTO_INCREMENT PRIMARY KEY, v LONGBLOB)")
        server.query("CREATE TABLE large.t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT, j JSON)")
        yield server


def peak_kib(server: Server) -> int:
    """The most that was ever resident."""
    status = Path(f"/proc/{server.pid}/status").read_text()
    return next(int(line.split()[1]) for line in status.splitlines() if line.startswith("VmHWM"))


def escaped(data: bytes) -> bytes:
    for byte in (92, 0, 10, 13, 26, 34, 39):  # the backslash first
        data = data.replace(bytes((byte,)), _ESCAPES[byte])
    return data


@pytest.mark.parametrize("before, after", [(b"X'", b"'"), (b"0x", b""), (b"_binary'", b"'"), (b"'", b"'")])
@pytest.mark.configurations("before", "after")
def test_in_the_text(small_server: Server, before: bytes, after: bytes) -> None:
    written = escaped(BLOB) if before.endswith(b"'") and before != b"X'" else BLOB.hex().encode()
    with contextlib.closing(small_server.connect(database="large")) as connection, connection.cursor() as cursor:
        connection._execute_command(3, b"INSERT INTO b (v) VALUES (" + before + written + after + b")")  # type: ignore[attr-defined]
        connection._read_query_result()  # type: ignore[attr-defined]
        cursor.execute("SELECT v FROM b ORDER BY id DESC LIMIT 1")
        row = cursor.fetchone()
        assert row is not None and row[0] == BLOB
    assert peak_kib(small_server) < MEMORY_KIB_MAX


def test_as_a_parameter(small_server: Server) -> None:
    options = {"host": "127.0.0.1", "port": small_server.port, "user": "root", "password": small_server.password}
    with contextlib.closing(mysql.connector.connect(**options, database="large", use_pure=True, autocommit=True)) as connection:
        cursor = connection.cursor(prepared=True)
        cursor.execute("INSERT INTO b (v) VALUES (?)", (BLOB,))
    # By another client: this one cuts what it reads at 16 MB, from MariaDB, too.
    assert small_server.query("SELECT v FROM large.b ORDER BY id DESC LIMIT 1") == ((BLOB,),)
    assert peak_kib(small_server) < MEMORY_KIB_MAX


def test_text_and_json(small_server: Server) -> None:
    text = 'It\'s a \\ "long" text\n' * (SIZE // 23)
    document = json.dumps([{"n": i, "s": "x'y\"z"} for i in range(600_000)])
    for column, value in (("v", text), ("j", document)):
        with contextlib.closing(small_server.connect(database="large")) as connection, connection.cursor() as cursor:
            cursor.execute(f"INSERT INTO t ({column}) VALUES (%s)", (value,))
            cursor.execute(f"SELECT {column} FROM t WHERE {column} IS NOT NULL")
            assert cursor.fetchall() == ((value,),)
    assert peak_kib(small_server) < MEMORY_KIB_MAX


def test_text_of_two_bytes_a_character(small_server: Server) -> None:
    """Such text takes twice as much memory in Python as in the client's packet."""
    text = "Съешь же ещё этих мягких французских булок, да выпей чаю.\n" * (SIZE // 105)
    assert SIZE * 0.95 < len(text.encode()) < SIZE * 1.05
    with contextlib.closing(small_server.connect(database="large")) as connection, connection.cursor() as cursor:
        cursor.execute("INSERT INTO t (v) VALUES (%s)", (text,))
        cursor.execute("SELECT v FROM t WHERE id = LAST_INSERT_ID()")
        assert cursor.fetchall() == ((text,),)
    assert peak_kib(small_server) < MEMORY_KIB_MAX


def test_changed_and_deleted(small_server: Server) -> None:
    with contextlib.closing(small_server.connect(database="large")) as connection, connection.cursor() as cursor:
        cursor.execute("INSERT INTO b (v) VALUES (%s)", (BLOB,))
        id_ = cursor.lastrowid
        assert cursor.execute("UPDATE b SET v = %s WHERE id = %s", (BLOB[::-1], id_)) == 1
        cursor.execute("SELECT v FROM b WHERE id = %s", (id_,))
        assert cursor.fetchall() == ((BLOB[::-1],),)
        assert cursor.execute("DELETE FROM b WHERE id = %s", (id_,)) == 1
    assert peak_kib(small_server) < MEMORY_KIB_MAX


def test_more_than_a_packet_may_have(small_server: Server) -> None:
    with contextlib.closing(small_server.connect(database="large")) as connection, connection.cursor() as cursor:
        with pytest.raises(pymysql.MySQLError) as caught:
            cursor.execute("INSERT INTO b (v) VALUES (%s)", (BLOB + BLOB,))
        assert caught.value.args[0] == 1153
    assert peak_kib(small_server) < MEMORY_KIB_MAX
