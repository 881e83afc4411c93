"""Commands that may commit run to their end after their client has disconnected, on a query node and on a standalone server."""

from __future__ import annotations

import socket
import struct

import pymysql
import pytest
from pymysql.constants import CLIENT

from tests.router.shards.support import run, until

TRANSFER = "UPDATE acc SET b = b - 10 WHERE id = 1; UPDATE acc SET b = b + 10 WHERE id = 2"
QUIT = b"\x01\x00\x00\x00\x01"


@pytest.fixture(params=["standalone", "query node"])
def connect(request):
    if request.param == "standalone":
        server = request.getfixturevalue("standalone")
        server.query("CREATE OR REPLACE DATABASE relay")
    else:
        server = request.getfixturevalue("group").node
    return lambda: server.connect(database="relay", client_flag=CLIENT.MULTI_STATEMENTS)


@pytest.fixture
def other(connect):
    """Provide a connection that holds the lock of row 2."""
    with connect() as connection:
        run(connection, "CREATE TABLE acc (id INT PRIMARY KEY, b INT)", "INSERT INTO acc VALUES (1, 100), (2, 100)")
        run(connection, f"CREATE PROCEDURE transfer() BEGIN {TRANSFER}; END")
        run(connection, "CREATE PROCEDURE silent() LOOP DO SLEEP(0.01); END LOOP")
        run(connection, "CREATE PROCEDURE talkative() LOOP SELECT REPEAT('x', 10000); END LOOP")
        run(connection, "BEGIN", "SELECT * FROM acc WHERE id = 2 FOR UPDATE")
        yield connection


def query(text):
    return struct.pack("<I", len(text) + 1) + b"\x03" + text.encode()


def send_and_leave(connect, other, packets, ending="close", running="%"):
    """Send packets from a new client, disconnect once a statement runs, and return the connection's id."""
    client = connect()
    number = client.thread_id()
    client._sock.sendall(packets)
    until(lambda: run(other, f"SELECT 1 FROM information_schema.processlist WHERE id = {number} AND info LIKE '{running}'"))
    if ending == "reset":
        client._sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    elif ending == "quit":
        client._sock.sendall(QUIT)
    client._force_close()
    for _ in range(20):  # round trips, during which the server notices the disconnect
        run(other, "DO 0")
    return number


def wait_for_end(other, number):
    until(lambda: not run(other, f"SELECT 1 FROM information_schema.processlist WHERE id = {number}"))


@pytest.mark.parametrize("ending", ["close", "reset", "quit"])
@pytest.mark.parametrize(
    "texts",
    [
        ["CALL transfer()"],
        [TRANSFER],
        ["/* note */ UPDATE acc SET b = b + IF(id = 1, -10, 10) + IFNULL(@nothing, 0)"],
        ["BEGIN", *TRANSFER.split(";"), "COMMIT"],
    ],
)
def test_a_transfer_is_completed(connect, other, texts, ending):
    number = send_and_leave(connect, other, b"".join(map(query, texts)), ending)
    run(other, "COMMIT")
    wait_for_end(other, number)
    assert run(other, "SELECT b FROM acc ORDER BY id") == [(90,), (110,)]


@pytest.mark.parametrize("texts", [["BEGIN", *TRANSFER.split(";")], ["SELECT * FROM acc FOR UPDATE"], ["CALL talkative()"]])
def test_work_that_cannot_commit_or_is_not_read_is_stopped(connect, other, texts):
    running = "%id = 2" if len(texts) > 1 else "%"  # no further command must be waiting behind it
    wait_for_end(other, send_and_leave(connect, other, b"".join(map(query, texts)), running=running))
    assert run(other, "COMMIT", "SELECT b FROM acc ORDER BY id FOR UPDATE") == [(100,), (100,)]


def test_a_procedure_without_a_client_can_be_killed(connect, other):
    number = send_and_leave(connect, other, query("CALL silent()"))
    run(other, f"KILL {number}")
    wait_for_end(other, number)


@pytest.mark.parametrize(
    "text",
    [
        "BEGIN; UPDATE acc SET b = 1; COMMIT RELEASE; UPDATE acc SET b = 2",
        "UPDATE acc SET b = 1; SET completion_type = 2; BEGIN; DELETE FROM acc; ROLLBACK; UPDATE acc SET b = 2",
        "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 0; UPDATE acc SET b = 1; COMMIT RELEASE; DELETE FROM acc; END",
    ],
)
def test_nothing_runs_after_release(connect, text):
    with connect() as other, connect() as client:
        run(other, "CREATE TABLE acc (b INT)", "INSERT INTO acc VALUES (0)")
        [(number,)] = run(client, "SELECT CONNECTION_ID()")
        with pytest.raises(pymysql.MySQLError, match="1927|1317|2013|2006"):
            run(client, text, "DO 0")
        until(lambda: not run(other, f"SELECT 1 FROM information_schema.processlist WHERE id = {number}"))
        assert run(other, "SELECT b FROM acc") == [(1,)]
