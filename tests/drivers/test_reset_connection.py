"""COM_RESET_CONNECTION, which pools send before reusing a connection: the state that is reset and the state that stays."""

from __future__ import annotations

import struct
from collections.abc import Iterator

import pytest

from fauna.wire.protocol import COM_RESET_CONNECTION
from tests.harness import Server, faunadb
from tests.unit.wire.raw_client import RawClient, ServerError, fields

SETUP = """CREATE TABLE a (i INT AUTO_INCREMENT PRIMARY KEY)
CREATE SEQUENCE s
SET @u = 5, SESSION sort_buffer_size = 2097152, time_zone = '+03:00', sql_mode = '', autocommit = 0, timestamp = 1000000000
SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE
CREATE TEMPORARY TABLE t (i INT)
INSERT INTO t VALUES (1)
INSERT INTO a VALUES ()
COMMIT
SELECT NEXT VALUE FOR s
DO GET_LOCK('drivers', 0)
PREPARE p FROM 'SELECT 1'
INSERT INTO a VALUES ()
SELECT 1 UNION SELECT 2
SELECT 'a' + 1"""


@pytest.fixture
def client(database: Server) -> Iterator[RawClient]:
    with RawClient(database.port, database.user, database.password) as client:
        client.ask(2, b"drivers")
        yield client


def row(client: RawClient, query: str) -> list[bytes]:
    [found] = client.query(query)
    return list(fields(found, query.count(",") + 1))


def test_what_a_reset_clears(client: RawClient) -> None:
    for statement in SETUP.splitlines():
        client.query(statement)
    number = client.prepare("SELECT 5")
    client.ask(COM_RESET_CONNECTION)
    assert client.query("SHOW WARNINGS") == []
    client.ask(COM_RESET_CONNECTION)
    assert row(client, "SELECT ROW_COUNT(), LAST_INSERT_ID()") == [b"0", b"0"]
    assert row(client, "SELECT @u IS NULL, LASTVAL(s) IS NULL, DATABASE(), IS_FREE_LOCK('drivers')") == [
        b"1",
        b"1",
        b"drivers",
        b"1",
    ]
    assert row(client, "SELECT @@sort_buffer_size = @@GLOBAL.sort_buffer_size, @@autocommit, @@tx_isolation, NOW() > '2020-01-01'") == [
        b"1", b"1", b"REPEATABLE-READ", b"1"
    ]  # fmt: skip
    assert row(client, "SELECT COUNT(*) FROM a") == [b"1"]  # what was open is rolled back
    for gone, errno in (("EXECUTE p", 1243), ("SELECT * FROM t", 1146)):
        with pytest.raises(ServerError) as caught:
            client.query(gone)
        assert caught.value.errno == errno
    with pytest.raises(ServerError):
        client.ask(0x17, struct.pack("<IBI", number, 0, 1))


def test_temporary_tables_do_not_pile_up() -> None:
    """The engine's tables are dropped too.  The test has its own server: other tests' writes reach the file at any time."""
    with (
        faunadb.start() as server,
        server.database("drivers"),
        RawClient(server.port, server.user, server.password) as client,
    ):
        client.ask(2, b"drivers")
        client.query("CREATE TABLE a (i INT PRIMARY KEY, b LONGTEXT)")
        for _ in range(12):
            client.query("CREATE TEMPORARY TABLE t (b LONGTEXT)")
            client.query(f"INSERT INTO t VALUES ('{'x' * 2_000_000}')")
            client.ask(COM_RESET_CONNECTION)
            client.ask(2, b"drivers")
        assert (server.directory / "shard-0.db").stat().st_size < 12_000_000


def test_read_only_without_autocommit(client: RawClient) -> None:
    client.query("CREATE TABLE a (i INT)")
    client.query("SET autocommit = 0")
    client.query("SET TRANSACTION READ ONLY")
    for _ in range(2):
        with pytest.raises(ServerError) as caught:
            client.query("INSERT INTO a VALUES (1)")
        assert caught.value.errno == 1792
    client.query("COMMIT")
    client.query("INSERT INTO a VALUES (1)")
