"""Both Python modules with two query nodes: dead hosts, and which statements may be retried after a lost connection."""

from __future__ import annotations

import random
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

import fauna
from fauna import database
from fauna.link import hosts
from fauna.link.exceptions import Error, OperationalError
from tests.harness import Server
from tests.router.cluster import Cluster


@pytest.fixture(scope="module")
def other(_cluster: Cluster) -> Iterator[Server]:
    node = _cluster.start_node("query3")
    yield node
    node.stop()


def uri(*ports: int, options: str = "") -> str:
    password = "test-Pass_word1"
    return f"mysql://root:{password}@{','.join(f'127.0.0.1:{port}' for port in ports)}/relay?{options}"


@contextmanager
def commits_wait(server: Server) -> Iterator[None]:
    """Block commits on MariaDB for the duration of the block."""
    with server.connect() as locking, locking.cursor() as cursor:
        cursor.execute("FLUSH TABLES WITH READ LOCK")
        yield


def connected(port: int, *others: int) -> fauna.Connection:
    """Connect to the first query node, which learns within a second of a database that another one created."""
    deadline = time.monotonic() + 10
    while True:
        try:
            connection = fauna.connect(uri(port, *others))
        except OperationalError as problem:
            if problem.errno != 1049 or time.monotonic() > deadline:
                raise
            time.sleep(0.05)
            continue
        if connection.link._connection.port == port:  # type: ignore[attr-defined]
            return connection
        connection.close()


def lost_at_commit(group: Cluster, commit: Any, lose: Any) -> OperationalError:
    """Return the error of a client whose COMMIT is in flight when `lose` is called."""
    with commits_wait(group.server):
        soon = threading.Timer(0.7, lose)
        soon.start()
        with pytest.raises(OperationalError) as lost:
            commit()
        soon.join()
    return lost.value


def test_a_dead_host_is_left_alone_and_comes_back(group: Cluster, silent_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    dead = silent_port
    monkeypatch.setattr(hosts, "random", random.Random(1))  # it may be chance that the dead one is never tried
    for _ in range(6):
        with database.connect(uri=uri(dead, group.node.port)) as db:
            assert db.query("SELECT 1 AS one")[0].one == 1
    assert hosts._left_until.keys() & {("127.0.0.1", dead)}
    hosts.answers(next(hosts.candidates(database.address_of(uri(dead), {}))))
    assert not hosts._left_until.keys() & {("127.0.0.1", dead)}


def test_when_the_primary_is_lost(group: Cluster) -> None:
    def replaced() -> None:
        group.slam()
        time.sleep(0.3)
        group.open_again()

    with fauna.connect(uri(group.node.port)) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (a INT)")
        cursor.execute("INSERT INTO t VALUES (1)")
        replaced()
        with pytest.raises(OperationalError) as lost:
            cursor.execute("INSERT INTO t VALUES (2)")
        assert (lost.value.errno, lost.value.retryable) == (1213, True)
        cursor.execute("INSERT INTO t VALUES (1)")
        unknown = lost_at_commit(group, connection.commit, replaced)
        assert (unknown.errno, unknown.sqlstate, unknown.retryable) == (1180, "08007", False)


def test_when_the_query_node_is_lost(group: Cluster, other: Server) -> None:
    with database.connect(uri=uri(group.node.port)) as db:
        db.execute("CREATE TABLE t (a INT)")
    connection = connected(other.port, group.node.port)
    cursor = connection.cursor()
    cursor.execute("INSERT INTO t VALUES (1)")
    unknown = lost_at_commit(group, connection.commit, other.kill)
    assert not unknown.retryable
    assert "may or may not have been executed" in unknown.message
    cursor.execute("INSERT INTO t VALUES (2)")  # at the other node, and not committed by itself there
    connection.rollback()
    cursor.execute("SELECT COUNT(*) FROM t WHERE a = 2")
    assert cursor.fetchall() == [(0,)]
    connection.close()
    other.restart()
    time.sleep(0.1)
    with database.connect(uri=uri(other.port)) as db:
        assert db.query("SELECT 1 AS one")


def _lose(db: Any) -> None:
    """End the connection as the death of its query node would."""
    db._link._connection._sock.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("is_idle", [False, True])
def test_a_retry_on_another_host_has_the_sessions_settings(group: Cluster, is_idle: bool) -> None:
    attempts = []

    def work(tx: Any) -> Any:
        attempts.append(tx.query("SELECT 1"))
        if len(attempts) == 1 and not is_idle:
            _lose(db)
        return tuple(tx.query("SELECT DATABASE(), @@time_zone, @who")[0])

    with database.connect(uri=uri(group.node.port, group.node.port)) as db:
        for sql in ("CREATE DATABASE dropped", "USE dropped", "DROP DATABASE dropped", "USE information_schema"):
            db.execute(sql)
        db.execute("SET time_zone = '+05:00'")
        for who in range(100):
            db.execute("SET @who = %s", [who])
        if is_idle:
            _lose(db)
        assert db.run(work) == ("information_schema", "+05:00", 99)


@pytest.mark.parametrize(
    "state",
    [
        "CREATE TEMPORARY TABLE t (a INT)", "DO GET_LOCK('a', 0)", "SET @a = NOW()", "SELECT 1 INTO @a", "SELECT 1 INTO/**/@a",
        "CREATE /*!32302 TEMPORARY */ TABLE t (a INT)", "SET STATEMENT max_statement_time = 10 FOR SET @a = 1",
        "SET last_insert_id = 7",
    ],
)  # fmt: skip
def test_work_is_not_retried_without_state_that_it_may_need(group: Cluster, state: str) -> None:
    with database.connect(uri=uri(group.node.port, group.node.port)) as db:
        db.execute(state)
        _lose(db)
        with pytest.raises(OperationalError, match="are lost") as lost:
            db.run(lambda tx: tx.query("SELECT 1"))
        assert not lost.value.retryable
        assert db.query("SELECT 1 AS one")[0].one == 1


@pytest.mark.parametrize(
    "sets, reads",
    [
        ("INSERT INTO t () VALUES ()", "LAST_INSERT_ID()"),
        ("DO LAST_INSERT_ID(4)", "@@identity"),
        ("DO NEXTVAL(s)", "LASTVAL(s)"),
        ("SELECT 1", "FOUND_ROWS()"),
    ],
)
def test_a_value_of_the_previous_session_cannot_be_read(group: Cluster, sets: str, reads: str) -> None:
    with database.connect(uri=uri(group.node.port, group.node.port)) as db:
        for sql in ("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)", "CREATE SEQUENCE s", sets):
            db.execute(sql)
        _lose(db)
        with pytest.raises(Error, match="was lost"):
            db.run(lambda tx: tx.query(f"SELECT {reads}"))
        db.execute(sets)
        assert db.query(f"SELECT {reads}").scalar() > 0


def test_a_repeated_variable_keeps_its_collation(group: Cluster) -> None:
    binary, general = "SET collation_connection = utf8mb4_bin", "SET collation_connection = utf8mb4_general_ci"
    with database.connect(uri=uri(group.node.port, group.node.port)) as db:
        for sql in (binary, "SET @a = 'a'", *[general, binary] * 50):
            db.execute(sql)
        _lose(db)
        assert db.run(lambda tx: tx.query("SELECT COLLATION(@a)").scalar()) == "utf8mb4_bin"
