"""A snapshot stays the same when a commit moves it from the event loop's connection to a connection of its own."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from threading import Event

import mysql.connector
import pytest

from tests.harness import faunadb


@pytest.fixture(scope="module")
def server():
    with faunadb.start() as started:
        started.query("CREATE DATABASE snapshots")
        yield started


@pytest.fixture(params=[False, True], ids=["text", "prepared"])
def reader(server, request):
    server.query("CREATE OR REPLACE TABLE snapshots.t (id INT PRIMARY KEY, n INT NOT NULL)")
    server.query("INSERT INTO snapshots.t SELECT seq, 0 FROM snapshots.seq_1_to_3000")
    login = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
    with mysql.connector.connect(**login, database="snapshots", use_pure=True) as connection:
        cursor = connection.cursor(prepared=request.param)

        def read(key):
            cursor.execute("SELECT n FROM t WHERE id = %s", (key,))
            return cursor.fetchall()[0][0]

        yield connection, read


def test_a_commit_between_two_reads(server, reader):
    connection, read = reader
    for turn in range(3):
        assert [read(1), read(2), read(3)] == [turn] * 3
        server.query("UPDATE snapshots.t SET n = n + 1")
        assert server.query("SELECT n FROM snapshots.t WHERE id = 1")[0][0] == turn + 1
        assert [read(1), read(2), read(3000)] == [turn] * 3
        connection.commit()


def test_commits_in_another_thread_of_the_server(server, reader):
    connection, read = reader
    enough = Event()

    def write():
        with server.connect(database="snapshots", autocommit=True) as writing:
            while not enough.is_set():
                writing.query("UPDATE t SET n = n + 1")  # too many rows for the event loop

    with ThreadPoolExecutor(1) as thread:
        writer = thread.submit(write)
        try:
            seen = set()
            while len(seen) < 20 and not writer.done():
                snapshot = {read(key) for key in range(1, 3000, 300)}
                connection.commit()
                assert len(snapshot) == 1
                seen |= snapshot
        finally:
            enough.set()
        writer.result()


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_a_writing_transaction_reads_its_own_rows_and_its_snapshot(server, reader, level):
    connection, read = reader
    connection.cmd_query(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
    assert read(1) == 0
    for turn in range(1, 4):
        connection.cmd_query("UPDATE t SET n = n + 1 WHERE id BETWEEN 10 AND 19")
        assert [read(10), read(19), read(20)] == [turn, turn, 0]
        server.query("UPDATE snapshots.t SET n = n + 1 WHERE id = 1")
        assert [read(1), read(10), read(2)] == [turn * (level == "READ COMMITTED"), turn, 0]
    connection.rollback()
