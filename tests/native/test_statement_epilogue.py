"""Every way of running a statement, embedded or on a standalone server, reports it to the epilogue exactly once."""

from __future__ import annotations

import sys

import pytest

from fauna import database, native
from fauna.link.exceptions import Error
from fauna.link.stored_values import bind
from fauna.session import lifecycle
from fauna.settings import Settings
from fauna.wire import protocol
from tests.harness import faunadb, statement_log
from tests.harness.statement_log import Seen, StatementLog
from tests.native.batches import SELECT, TABLE, check_batches, execute, prepare, send
from tests.native.conversation import Client

pytestmark = pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
INSERT = "INSERT INTO t VALUES (?, 0)"
DELETE = "DELETE FROM t WHERE id = ?"


@pytest.fixture
def embedded(tmp_path):
    log = StatementLog(tmp_path / "log")
    with database.connect(path=tmp_path / "data", database="d", settings=Settings(shards=1)) as db:
        db.execute(TABLE)
        lifecycle.OBSERVERS.append(log.observe)
        yield db, log
        lifecycle.OBSERVERS.remove(log.observe)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    log, command = StatementLog(tmp_path_factory.mktemp("epilogue") / "log"), faunadb.command
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(statement_log.VARIABLE, str(log.path))
        patch.setenv("PYTHONPATH", str(faunadb.ROOT), prepend=":")
        patch.setattr(faunadb, "command", lambda *args: [sys.executable, "-m", statement_log.__name__, *command(*args)[3:]])
        started = faunadb.start("--shards", "1")
    with started:
        yield started, log


@pytest.fixture
def wire(server):
    started, log = server
    with Client(started, protocol.CLIENT_DEPRECATE_EOF | protocol.CLIENT_MULTI_RESULTS) as client:
        for text in ("CREATE OR REPLACE DATABASE d", "USE d", TABLE, "INSERT INTO t VALUES (1, 0)"):
            send(client, text)
        log.take()
        yield client, log


@pytest.mark.parametrize("text", [SELECT, INSERT])
def test_embedded_general_path_then_fast_path(embedded, text):
    db, log = embedded
    for key in (1, 2):
        db.execute(text.replace("?", "%s"), (key,))
    assert log.take() == [Seen(text, 1), Seen(text, 0)]  # the flat path keeps no parameters


def test_a_fast_path_that_falls_back_reports_once(embedded):
    db, log = embedded
    db.execute(INSERT.replace("?", "%s"), (1,))
    with pytest.raises(Error):
        db.execute(INSERT.replace("?", "%s"), (1,))
    assert log.take() == [Seen(INSERT, 1)] * 2


def test_texts(wire):
    client, log = wire
    texts = [
        "SELECT n FROM t WHERE id = 1",
        "INSERT INTO t VALUES (2, 0)",  # the autocommit INSERT
        "BEGIN",  # transaction control
        "INSERT INTO t VALUES " + ",".join(f"({key}, 0)" for key in range(10, 3000)),  # the bulk INSERT, in a worker thread
        "COMMIT",
        "SELECT id, REPEAT('x', 200) FROM t",  # the row stream
        "SELECT nothing FROM t",
        "no statement",
        "PREPARE s FROM 'SELECT 1'",
        "EXECUTE s",
        "CREATE PROCEDURE p() BEGIN UPDATE t SET n = 1 WHERE id = 1; EXECUTE IMMEDIATE 'DO 1'; END",
        "CALL p()",
    ]
    for text in texts:
        send(client, text)
    assert [(each.text, each.statements) for each in log.take()] == [(text, 1) for text in texts]


@pytest.mark.parametrize("text", [SELECT, DELETE])
def test_prepared_general_path_then_fast_path(wire, text):
    client, log = wire
    number = prepare(client, text)
    send(client, "BEGIN")
    for _ in range(3):
        execute(client, number, 1)
    send(client, "COMMIT")
    assert log.take()[1:-1] == [Seen(text, 1), Seen(text, 0), Seen(text, 0)]


def test_bulk_execution(embedded):
    db, log = embedded
    session = db._link._place.session
    session.execute_bulk(session.prepare(INSERT).statement_id, [[bind(1)], [bind(2)]], inline=False)
    assert log.take() == [Seen(INSERT)]


def test_reader_threads(wire):
    client, log = wire
    number = prepare(client, SELECT)
    check_batches(client, log, lambda: execute(client, number, 1))
    check_batches(client, log, lambda: send(client, "SELECT n FROM t WHERE id = 1"))
