"""COM_STMT_PREPARE and COM_STMT_EXECUTE: the database that a statement keeps, and parameters in every kind of statement."""

from __future__ import annotations

import struct
from collections.abc import Iterator

import mysql.connector
import pytest

from tests.harness import Server
from tests.unit.wire.raw_client import RawClient, ServerError, fields


@pytest.fixture
def client(database: Server) -> Iterator[RawClient]:
    database.query("DROP DATABASE IF EXISTS elsewhere")
    with RawClient(database.port, database.user, database.password) as client:
        for sql in (
            "CREATE DATABASE elsewhere",
            "CREATE TABLE elsewhere.t (v VARCHAR(9))",
            "USE drivers",
            "CREATE TABLE t (v VARCHAR(9))",
        ):
            client.query(sql)
        yield client
        client.query("DROP DATABASE IF EXISTS elsewhere")


def run(client: RawClient, statement: int, *params: tuple[int, bytes]) -> list[bytes]:
    """params: type and value, as the protocol has them."""
    types = b"".join(struct.pack("<H", kind) for kind, _ in params)
    bound = b"\0" * ((len(params) + 7) // 8) + b"\x01" + types + b"".join(value for _, value in params) if params else b""
    return client.rows(client.ask(0x17, struct.pack("<IBI", statement, 0, 1) + bound))


def text(value: str) -> tuple[int, bytes]:
    data = value.encode()
    return 0xFD, bytes((len(data),)) + data


def integer(value: int) -> tuple[int, bytes]:
    return 8, struct.pack("<q", value)


def rows(client: RawClient, table: str) -> list[list[bytes]]:
    return [fields(row, 1) for row in client.query(f"SELECT v FROM {table}")]


def test_it_reads_and_writes_there(client: RawClient) -> None:
    write = client.prepare("INSERT INTO t VALUES ('x')")
    read = client.prepare("SELECT v, DATABASE() FROM t")
    shown = client.prepare("SHOW TABLES")
    client.ask(2, b"elsewhere")
    run(client, write)
    assert (rows(client, "drivers.t"), rows(client, "elsewhere.t")) == ([[b"x"]], [])
    assert run(client, read) == [b"\0\0" + b"\x01x" + b"\x07drivers"]
    assert len(run(client, shown)) == 1
    assert client.query("SELECT DATABASE()") == [b"\x09elsewhere"]


def test_a_database_that_is_gone(client: RawClient) -> None:
    client.query("USE elsewhere")
    read = client.prepare("SELECT v FROM t")
    client.query("USE drivers")
    client.query("DROP DATABASE elsewhere")
    with pytest.raises(ServerError) as caught:
        run(client, read)
    assert caught.value.errno == 1146
    assert client.query("SELECT DATABASE()") == [b"\x07drivers"]


def test_parameters_of_what_is_no_query(client: RawClient) -> None:
    client.query("CREATE TABLE u (id INT PRIMARY KEY, v VARCHAR(9), KEY kv (v))")
    assert len(run(client, client.prepare("SHOW TABLES WHERE Tables_in_drivers = ?"), text("u"))) == 1
    assert len(run(client, client.prepare("SHOW FULL COLUMNS FROM u WHERE Field IN (?, ?)"), text("id"), text("v"))) == 2
    assert (
        len(run(client, client.prepare("SHOW INDEX FROM u WHERE Key_name = ? AND Seq_in_index = ?"), text("kv"), integer(1))) == 1
    )
    assert len(run(client, client.prepare("EXPLAIN SELECT v FROM u WHERE id = ?"), integer(5))) == 1
    assert run(client, client.prepare("SET @x = ?"), text("é")) == []
    assert client.query("SELECT @x") == [b"\x02" + "é".encode()]


def test_a_table_of_parameters(client: RawClient) -> None:
    date = 10, b"\x04" + struct.pack("<HBB", 2024, 2, 29)
    moment = 12, b"\x07" + struct.pack("<HBBBBB", 2024, 2, 29, 1, 2, 3)
    time = 11, b"\x08" + struct.pack("<BIBBB", 1, 0, 1, 2, 3)
    real = 5, struct.pack("<d", 1.5)
    number = 0xF6, b"\x05-1.50"
    raw = 0xFC, b"\x02\x41\xff"
    create = client.prepare("CREATE TABLE made AS SELECT ? a, ? b, ? c, ? d, ? e, HEX(?) f, ? g")
    run(client, create, date, moment, time, real, number, raw, integer(-5))
    (row,) = client.query("SELECT * FROM made")
    shown = [value.decode() for value in fields(row, 7)]
    assert [shown[0], shown[1][:19], shown[2][:9], *shown[3:]] == [
        "2024-02-29", "2024-02-29 01:02:03", "-01:02:03", "1.5", "-1.50", "41FF", "-5",
    ]  # fmt: skip


BOX = "ST_GeomFromText('POLYGON((0 0,0 5,5 5,5 0,0 0))')"


def test_prepared_writes(server: Server) -> None:
    """A SPATIAL key follows what prepared statements write, however they are run."""
    with server.database("places"):
        options = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
        connection = mysql.connector.connect(database="places", use_pure=True, **options)
        cursor = connection.cursor(prepared=True)
        cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, g GEOMETRY NOT NULL, n INT, SPATIAL KEY (g))")
        for autocommit in (True, False):
            connection.autocommit = autocommit
            for number in range(10):
                cursor.execute("INSERT INTO t VALUES (?, POINT(?, ?), 0)", (number, number, number))
            for number in range(4):
                cursor.execute("UPDATE t SET g = POINT(?, 50) WHERE id = ?", (number, number))
            for number in range(4):
                cursor.execute("UPDATE t SET n = ? WHERE id = ?", (7, 9 - number))
            cursor.execute("DELETE FROM t WHERE id = ?", (5,))
            for _ in range(3):
                cursor.execute(f"SELECT id FROM t WHERE MBRContains({BOX}, g) AND id >= ? ORDER BY id", (0,))
                assert cursor.fetchall() == [(4,)]
            cursor.execute("DELETE FROM t WHERE id >= ?", (0,))
        connection.rollback()
        connection.close()
        assert server.query(f"SELECT COUNT(*) FROM places.t WHERE MBRContains({BOX}, g)") == ((0,),)
