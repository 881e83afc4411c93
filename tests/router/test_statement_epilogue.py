"""Every way in which a query node runs a statement reports it to the epilogue exactly once."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from fauna import native
from fauna.wire import protocol
from tests.harness import faunadb, statement_log
from tests.harness.local_cluster import until
from tests.harness.monitoring import health, scrape
from tests.harness.statement_log import Seen, StatementLog
from tests.native.batches import SELECT, TABLE, check_batches, execute, prepare, send
from tests.native.conversation import Client
from tests.router.https import request

TEXTS = [
    "SELECT n FROM t WHERE id = 1",
    "UPDATE t SET n = 2 /* a comment */",
    "SELECT nothing FROM t",  # fails on the primary
    "FLUSH TABLES WITH READ LOCK",  # refused by the router
    "SELECT CURRENT_USER()",  # answered by the local session
    "SHOW STATUS",  # answered locally, after a question to the primary
    "SET @a = 1",  # run by both sessions
    "SET sql_mode = 'no such mode'",
    "CREATE OR REPLACE TABLE u (a INT)",
]


@pytest.fixture(scope="module")
def observed(_cluster, tmp_path_factory):
    log = StatementLog(tmp_path_factory.mktemp("epilogue") / "log")
    with _cluster.start_node("observed", **{statement_log.VARIABLE: str(log.path)}) as node:
        for text in ("CREATE OR REPLACE DATABASE epilogue", TABLE.replace(" t ", " epilogue.t ")):
            node.query(text)
        yield node, log
        node.query("DROP DATABASE epilogue")
    _cluster.forget_other_nodes()


@pytest.fixture
def wire(observed):
    node, log = observed
    with Client(node, protocol.CLIENT_DEPRECATE_EOF) as client:
        send(client, "USE epilogue")
        settled(client, log)
        yield client, log
        settled(client, log)  # or the test's last statement may be reported during the next test


def settled(client, log):
    """The epilogue may run after the reply is sent, but runs before the next command."""
    client.ask(protocol.COM_PING)
    return log.take()


def test_texts(wire):
    client, log = wire
    texts = [*TEXTS, "SET read_from = 'replica'", TEXTS[0]]
    for text in texts:
        send(client, text)
    assert settled(client, log) == [Seen(text) for text in texts]


def test_prepared_statements(wire):
    client, log = wire
    execute(client, prepare(client, SELECT), 1)
    assert settled(client, log) == [Seen(SELECT)]


@pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
def test_relay_threads(wire, observed):
    client, log = wire
    number = prepare(client, SELECT)
    check_batches(client, log, lambda: execute(client, number, 1))
    check_batches(client, log, lambda: send(client, TEXTS[0]))
    for _ in range(50):
        send(client, "SELECT EXP(1)")
    assert b"out of range" in send(client, "SELECT EXP(1000)")  # a thread leaves an error to the event loop
    seen = settled(client, log)
    assert sum(each.statements for each in seen) == 51 and Seen("SELECT EXP(1000)") in seen
    assert observed[0].query("SELECT count, errors FROM fauna.statements WHERE statement = 'SELECT EXP(?)'") == ((51, 1),)


@pytest.mark.parametrize("what", ["SLAVE STATUS", "MASTER STATUS", "BINARY LOGS"])
def test_the_state_of_a_data_node_is_not_imitated(wire, what):
    assert b"on a cluster; use " in send(wire[0], f"SHOW {what}")


def test_http(observed):
    node, log = observed
    log.take()
    for text in TEXTS:
        request(SimpleNamespace(node=node), "POST", "/query", json.dumps({"sql": text, "database": "epilogue"}).encode())
    assert log.take() == [Seen(text) for text in TEXTS]


def test_a_query_node_is_not_ready_while_the_primary_does_not_answer(observed, _cluster):
    port = faunadb.http_port(observed[0])
    until(lambda: health(port) == (200, {"status": "ok"}), "it is not ready")
    assert scrape(port)["faunadb_group_writable"] == 1
    _cluster.slam()  # the coordinator still names this primary
    try:
        until(lambda: health(port, "/health")[0] == 503, "it is still ready")
        assert health(port, "/healthz")[0] == 200
        assert scrape(port)["faunadb_ready"] == 0
    finally:
        _cluster.open_again()
    until(lambda: health(port)[0] == 200, "it is not ready again")
