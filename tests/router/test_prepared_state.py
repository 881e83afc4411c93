"""The parameter types and the long data of a prepared statement, across failures, cursors and bulk executions."""

from __future__ import annotations

import struct

import pymysql
import pytest

from fauna.wire import protocol
from tests.router.failovers import fail_over
from tests.router.shards.support import run
from tests.unit.wire.raw_client import RawClient

BIGINT, DOUBLE, STRING = b"\x08\0", b"\x05\0", b"\xfd\0"


class Statement:
    """A prepared statement with one parameter."""

    def __init__(self, connection, text):
        self._connection = connection
        connection._execute_command(protocol.COM_STMT_PREPARE, text)
        head = self._read()
        self._id, columns = head[1:5], int.from_bytes(head[5:7], "little")
        for _ in range(1 + bool(columns)):
            self._until_eof()

    def _read(self):
        return self._connection._read_packet().get_all_data()

    def _until_eof(self):
        packets = []
        while (packet := self._read())[0] != 0xFE:
            packets.append(packet)
        return packets

    def _send(self, command, body):
        self._connection._execute_command(command, self._id + body)

    def long_data(self, data):
        self._send(protocol.COM_STMT_SEND_LONG_DATA, b"\0\0" + data)

    def execute(self, value, types=b"", cursor=False):
        self._send(protocol.COM_STMT_EXECUTE, struct.pack("<BIBB", cursor, 1, 0, bool(types)) + types + value)
        if self._read()[0]:
            self._until_eof()
            return None if cursor else self._until_eof()
        return None

    def fetch(self):
        self._send(protocol.COM_STMT_FETCH, struct.pack("<I", 1))
        return self._until_eof()


def double(number):
    return struct.pack("<d", number)


@pytest.fixture(params=["passed through", "planned"])
def session(request, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v DOUBLE, s VARCHAR(9))")
    run(client, f"SET plan_all_statements = {request.param == 'planned'}")
    return client


def test_a_fetch_does_not_leave_long_data_for_the_next_execution(session):
    run(session, "INSERT INTO t (s) VALUES ('a'), ('b'), ('a')")
    query = Statement(session, "SELECT s FROM t WHERE s = ?")
    query.long_data(b"a")
    query.execute(b"", STRING, cursor=True)
    assert query.fetch() == [b"\0\0\1a"]
    assert query.execute(b"\1b") == [b"\0\0\1b"]


def test_the_types_of_an_execution_count_if_its_table_is_missing(session):
    insert = Statement(session, "INSERT INTO t (v) VALUES (?)")
    insert.execute(struct.pack("<q", 1), BIGINT)
    run(session, "RENAME TABLE t TO away")
    with pytest.raises(pymysql.MySQLError, match="1146"):
        insert.execute(double(2.5), DOUBLE)
    run(session, "RENAME TABLE away TO t")
    insert.execute(double(2.5))
    assert run(session, "SELECT v FROM t ORDER BY id") == [(1,), (2.5,)]


def test_an_execution_that_reports_a_failover_keeps_its_types_but_not_its_long_data(group, session):
    insert = Statement(session, "INSERT INTO t (s) VALUES (?)")
    run(session, "BEGIN")
    insert.execute(struct.pack("<q", 1), BIGINT)
    fail_over(group)
    insert.long_data(b"long")
    with pytest.raises(pymysql.MySQLError, match="1213"):
        insert.execute(b"", STRING)
    insert.long_data(b"long")
    insert.execute(b"")
    insert.execute(b"\5short")
    assert run(session, "SELECT s FROM t ORDER BY id") == [("long",), ("short",)]


def test_single_and_bulk_executions_share_their_types(group, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v DOUBLE)")
    run(client, "GRANT ALL ON relay.* TO batches IDENTIFIED VIA mysql_native_password USING PASSWORD('pw')")
    try:
        with RawClient(group.node.port, "batches", "pw", protocol.MARIADB_CLIENT_STMT_BULK_OPERATIONS) as raw:
            number = struct.pack("<I", raw.prepare("INSERT INTO relay.t (v) VALUES (?)"))
            single, typed = number + struct.pack("<BIB", 0, 1, 0), struct.pack("<H", protocol.STMT_BULK_FLAG_CLIENT_SEND_TYPES)
            raw.ask(protocol.COM_STMT_EXECUTE, single + b"\1" + BIGINT + struct.pack("<q", 1))
            raw.ask(protocol.COM_STMT_BULK_EXECUTE, number + typed + DOUBLE + b"\0" + double(2.5))
            raw.ask(protocol.COM_STMT_EXECUTE, single + b"\0" + double(3.5))
            fail_over(group)
            raw.query("SELECT COUNT(*) FROM relay.t")  # a read is retried if the node has not noticed the lost connection yet
            raw.ask(protocol.COM_STMT_BULK_EXECUTE, number + b"\0\0" + b"\0" + double(4.5))
        assert run(client, "SELECT v FROM t ORDER BY id") == [(1,), (2.5,), (3.5,), (4.5,)]
    finally:
        run(client, "DROP USER batches")


@pytest.mark.parametrize("between", [False, True])
def test_long_data_after_a_number_stays_text(client, between):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, s TEXT)")
    insert = Statement(client, "INSERT INTO t (s) VALUES (?)")
    run(client, "BEGIN")
    insert.execute(struct.pack("<q", 5), BIGINT)
    if between:
        run(client, "SET plan_all_statements = ON")
        insert.execute(b"\1x", STRING)
        run(client, "SET plan_all_statements = OFF")
    insert.long_data(b"long")
    insert.execute(b"", STRING)
    assert run(client, "COMMIT", "SELECT s FROM t ORDER BY id DESC LIMIT 1") == [("long",)]
