"""COM_STMT_BULK_EXECUTE as MariaDB's clients send it: indicators, errors and atomicity."""

from __future__ import annotations

import struct
import threading
import time
from collections.abc import Iterator

import pytest

from fauna.wire.protocol import COM_STMT_BULK_EXECUTE, LAST_PREPARED, MARIADB_CLIENT_STMT_BULK_OPERATIONS
from tests.harness import Server
from tests.unit.wire.raw_client import RawClient, ServerError, fields

INT, TEXT, DECIMAL = b"\x03\0", b"\xfd\0", b"\xf6\0"
NULL, DEFAULT, IGNORE = b"\x01", b"\x02", b"\x03"


def number(value: int) -> bytes:
    return b"\0" + struct.pack("<i", value)


def text(value: str) -> bytes:
    data = value.encode()
    return b"\0" + bytes((len(data),)) + data


@pytest.fixture
def client(database: Server) -> Iterator[RawClient]:
    with RawClient(database.port, database.user, database.password, MARIADB_CLIENT_STMT_BULK_OPERATIONS) as client:
        client.ask(2, b"drivers")
        client.query("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT NOT NULL DEFAULT 7, b VARCHAR(9), d DECIMAL(8,2))")
        yield client


def bulk(client: RawClient, sql: str, types: bytes, rows: list[bytes], flags: int = 128) -> tuple[int, int]:
    """Affected rows and the insert id."""
    number_ = client.prepare(sql)
    reply = client.ask(COM_STMT_BULK_EXECUTE, struct.pack("<IH", number_, flags) + types + b"".join(rows))
    assert reply[0] == 0
    return reply[1], reply[2]


def table(client: RawClient, columns: str = "a, b") -> list[list[bytes]]:
    names = columns.split(", ")
    shown = ", ".join(f"IFNULL({name}, '-')" for name in names)
    return [fields(row, len(names)) for row in client.query(f"SELECT {shown} FROM t ORDER BY id")]


def test_values_and_indicators(client: RawClient) -> None:
    rows = [number(1) + text("x"), DEFAULT + NULL, IGNORE + text("é"), number(4) + DEFAULT]
    assert bulk(client, "INSERT INTO t (a, b) VALUES (?, ?)", INT + TEXT, rows) == (4, 1)
    assert table(client) == [[b"1", b"x"], [b"7", b"-"], [b"7", "é".encode()], [b"4", b"-"]]
    rows = [number(10) + text("u") + number(1), IGNORE + text("v") + number(2), DEFAULT + IGNORE + number(3)]
    assert bulk(client, "UPDATE t SET a = ?, b = ? WHERE id = ?", INT + TEXT + INT, rows) == (2, 0)
    assert bulk(client, "UPDATE t SET a = ? WHERE id = ?", INT + INT, [IGNORE + number(1)]) == (0, 0)
    assert table(client) == [[b"10", b"u"], [b"7", b"v"], [b"7", "é".encode()], [b"4", b"-"]]
    assert bulk(client, "DELETE FROM t WHERE id = ?", INT, [number(1), number(2), number(99)]) == (2, 0)


def test_triggers_are_met(client: RawClient) -> None:
    client.query("CREATE TABLE log (what VARCHAR(9))")
    for event, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        client.query(
            f"CREATE TRIGGER t_{event} AFTER {event} ON t FOR EACH ROW INSERT INTO log VALUES (CONCAT('{event[0]}', {row}.id))"
        )
    bulk(client, "INSERT INTO t (id, a) VALUES (?, 1)", INT, [number(1), number(2), number(3)])
    bulk(client, "UPDATE t SET a = ? WHERE id = ?", INT * 2, [number(5) + number(1), number(6) + number(2)])
    upsert = "INSERT INTO t (id, a) VALUES (?, 7) ON DUPLICATE KEY UPDATE a = VALUES(a)"
    bulk(client, upsert, INT, [number(3), number(4)])
    bulk(client, "DELETE FROM t WHERE id = ?", INT, [number(1), number(4)])
    (found,) = client.query("SELECT GROUP_CONCAT(what ORDER BY what) FROM log")
    assert fields(found, 1) == [b"D1,D4,I1,I2,I3,I4,U1,U2,U3"]


def test_numbers_of_many_lengths(client: RawClient) -> None:
    values = ["1", "1.5", "-22.25", "333.1", "123456.78", "0.05"]
    assert bulk(client, "INSERT INTO t (d) VALUES (? + 1)", DECIMAL, [text(value) for value in values] + [NULL])[0] == 7
    assert table(client, "d") == [[b"2.00"], [b"2.50"], [b"-21.25"], [b"334.10"], [b"123457.78"], [b"1.05"], [b"-"]]


def test_duplicates(client: RawClient) -> None:
    upsert = "INSERT INTO t (id, a) VALUES (?, ?) ON DUPLICATE KEY UPDATE a = VALUES(a) + ?"
    rows = [number(5) + number(n) + number(n * 10) for n in (1, 2, 3)]
    assert bulk(client, upsert, INT * 3, rows)[0] == 5
    assert table(client, "id, a") == [[b"5", b"33"]]
    assert bulk(client, "INSERT IGNORE INTO t (id, a) VALUES (?, 1)", INT, [number(5), number(6)])[0] == 1
    assert bulk(client, "REPLACE INTO t (id, a) VALUES (?, ?)", INT * 2, [number(6) + number(8), number(7) + number(9)])[0] >= 2
    assert table(client, "id, a") == [[b"5", b"33"], [b"6", b"8"], [b"7", b"9"]]


@pytest.mark.parametrize("begin", ["DO 1", "BEGIN"])
def test_a_refused_row_undoes_them_all(client: RawClient, begin: str) -> None:
    client.query(begin)
    client.query("INSERT INTO t (id, a) VALUES (5, 1)")
    for sql, rows, errno in (
        ("INSERT INTO t (id, a) VALUES (?, ?)", [number(6) + number(1), number(5) + number(1)], 1062),
        ("INSERT INTO t (id, a) VALUES (?, ?)", [number(6) + number(1), number(7) + NULL], 1048),
        ("INSERT INTO t (id, a) VALUES (?, ? + 1)", [number(6) + number(1), number(7) + DEFAULT], 4032),
    ):
        with pytest.raises(ServerError) as caught:
            bulk(client, sql, INT * 2, rows)
        assert caught.value.errno == errno
        assert table(client, "id, a") == [[b"5", b"1"]]
    client.query("ROLLBACK")


def test_returning(client: RawClient) -> None:
    statement = client.prepare("INSERT INTO t (a) VALUES (?) RETURNING id")
    head = client.ask(COM_STMT_BULK_EXECUTE, struct.pack("<IH", statement, 128) + INT + number(1) + number(1))
    assert [row[2] for row in client.rows(head)] == [1, 2]


def test_what_is_refused(client: RawClient) -> None:
    for sql, types, rows, flags, errno in (
        ("SELECT ?", INT, [number(1)], 128, 1295),
        ("DO ?", INT, [number(1)], 128, 1295),
        ("INSERT INTO t (a) SELECT ?", INT, [number(1)], 128, 1295),
        ("DELETE FROM t", b"", [], 128, 1295),
        ("INSERT INTO t (a) VALUES (?)", INT, [number(1)], 1, 1295),
        ("INSERT INTO t (a) VALUES (?)", INT, [], 128, 1210),
        ("INSERT INTO t (a) VALUES (?)", b"", [number(1)], 0, 1210),
        ("INSERT INTO t (a) VALUES (?)", INT, [b"\x09"], 128, 1210),
        ("INSERT INTO t (a) VALUES (?)", INT, [b"\0\x01"], 128, 1210),
    ):
        with pytest.raises(ServerError) as caught:
            bulk(client, sql, types, rows, flags)
        assert caught.value.errno == errno, sql
    assert table(client) == []


def test_the_statement_prepared_last(client: RawClient) -> None:
    execute = struct.pack("<IBI", LAST_PREPARED, 0, 1)
    first = client.prepare("SELECT 1")
    client.prepare("SELECT 2")
    assert [row[-4:] for row in client.rows(client.ask(0x17, execute))] == [struct.pack("<i", 2)]
    client.ask(0x1A, struct.pack("<I", LAST_PREPARED))
    client.command(0x19, struct.pack("<I", LAST_PREPARED))
    with pytest.raises(ServerError) as caught:
        client.ask(0x17, execute)
    assert caught.value.errno == 1243
    client.prepare("SELECT 3")
    with pytest.raises(ServerError):
        client.prepare("SELEC")
    with pytest.raises(ServerError) as caught:  # of a statement that could not be prepared
        client.ask(0x17, execute)
    assert caught.value.errno == 1243
    assert client.rows(client.ask(0x17, struct.pack("<IBI", first, 0, 1)))


def test_in_the_database_it_was_prepared_in(client: RawClient) -> None:
    statement = client.prepare("INSERT INTO t (a) VALUES (?)")
    client.ask(2, b"information_schema")
    client.ask(COM_STMT_BULK_EXECUTE, struct.pack("<IH", statement, 128) + INT + number(1) + number(2))
    assert len(client.query("SELECT a FROM drivers.t")) == 2


def test_a_row_that_another_has_locked(client: RawClient, database: Server) -> None:
    """Rows processed before the lock wait are not processed twice."""
    bulk(client, "INSERT INTO t (id, a) VALUES (?, 0)", INT, [number(i) for i in (1, 2, 3)])
    found: list[tuple[int, int]] = []
    rows = [number(i) for i in (1, 2, 3)]
    with database.connect(database="drivers") as other, other.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute("UPDATE t SET a = 10 WHERE id = 2")
        waiting = threading.Thread(target=lambda: found.append(bulk(client, "UPDATE t SET a = a + 1 WHERE id = ?", INT, rows)))
        waiting.start()
        time.sleep(0.3)
        assert waiting.is_alive()
        cursor.execute("COMMIT")
        waiting.join(20)
    assert found == [(3, 0)]
    assert table(client, "a") == [[b"1"], [b"11"], [b"1"]]


@pytest.mark.parametrize(
    "write", ["UPDATE t SET a = ?", "DELETE FROM t WHERE id = ?", "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE a = ?"]
)
def test_table_locks_apply(client: RawClient, database: Server, write: str) -> None:
    client.query("INSERT INTO t (id) VALUES (1)")
    client.query("SET lock_wait_timeout = 0")
    with database.connect() as other:
        other.cursor().execute("LOCK TABLES drivers.t READ")
        with pytest.raises(ServerError, match="1205"):
            bulk(client, write, INT, [number(1), number(2)])
    client.query("SET lock_wait_timeout = 60")
    client.query("LOCK TABLES t READ")
    with pytest.raises(ServerError, match="1099"):
        bulk(client, write, INT, [number(1), number(2)])
    assert table(client, "id, a") == [[b"1", b"7"]]


def test_insert_ids_and_ignore(client: RawClient) -> None:
    client.query("SET insert_id = 50")
    upsert = "INSERT INTO t (id) VALUES (?) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id), a = ?"
    assert bulk(client, upsert, INT * 2, [NULL + number(1), NULL + number(2)]) == (2, 50)
    assert bulk(client, upsert, INT * 2, [number(51) + number(3)]) == (2, 51)
    assert client.query("SELECT CONCAT(LAST_INSERT_ID(), ' ', @@insert_id)") == [b"\x0451 0"]
    assert bulk(client, "UPDATE t SET a = LAST_INSERT_ID(a + ?) WHERE id = 51", INT, [number(11)]) == (1, 14)
    bulk(client, "UPDATE IGNORE t SET a = ?, b = REPEAT('x', 10) WHERE id = 50", INT, [NULL])
    assert table(client) == [[b"0", b"x" * 9], [b"14", b"-"]]


def test_decimals_keep_their_own_scale(client: RawClient) -> None:
    values = ["1.5", "2.250", "100", "77.5", "0.25"]
    bulk(client, "INSERT INTO t (b) VALUES (?)", DECIMAL, [text(each) for each in values])
    assert table(client, "b") == [[each.encode()] for each in values]
    assert bulk(client, "DELETE FROM t WHERE b = CONCAT(?)", DECIMAL, [text("100"), text("2.25")]) == (1, 0)


def test_an_upsert_reports_the_generated_id_or_the_last_row(client: RawClient) -> None:
    client.query("INSERT INTO t (id) VALUES (1), (2)")
    upsert = "INSERT INTO t (id) VALUES (?) ON DUPLICATE KEY UPDATE a = a + ?"
    assert bulk(client, upsert, INT * 2, [number(1) + number(5), NULL + number(5)]) == (3, 3)
    assert bulk(client, upsert, INT * 2, [number(1) + number(5), number(2) + number(5)]) == (4, 2)


def test_returning_takes_each_sets_arguments(client: RawClient) -> None:
    def returned(types: bytes, rows: list[bytes]) -> list[bytes]:
        statement = client.prepare("INSERT INTO t (a) VALUES (1) RETURNING ?")
        head = client.ask(COM_STMT_BULK_EXECUTE, struct.pack("<IH", statement, 128) + types + b"".join(rows))
        return [row[3:] for row in client.rows(head)]

    assert returned(TEXT, [text("a"), text("bb")]) == [b"a", b"bb"]
    with pytest.raises(ServerError, match="1235"):
        returned(DECIMAL, [text("1.5"), text("1.25")])


def test_set_statement_applies_to_all_sets(client: RawClient) -> None:
    """Connector/J sends a batch with a query timeout in this form."""
    lenient = "SET STATEMENT sql_mode = '', max_statement_time = 60 FOR "
    assert bulk(client, lenient + "INSERT INTO t (b) VALUES (?)", TEXT, [text("x" * 12), text("y" * 12)]) == (2, 1)
    rows = [text("z" * 12) + number(2), DEFAULT + number(9)]
    assert bulk(client, lenient + "UPDATE t SET b = ? WHERE id = ?", TEXT + INT, rows) == (1, 0)
    assert table(client, "b") == [[b"x" * 9], [b"z" * 9]]
    with pytest.raises(ServerError, match="1406"):
        bulk(client, "INSERT INTO t (b) VALUES (?)", TEXT, [text("x" * 12)])
