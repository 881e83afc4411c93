"""Offloading on a query node: a relay thread serves a client's repeated statements, invisibly to the client."""

from __future__ import annotations

import random
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from fauna import native
from fauna.router.shards.groups import SHARED_MAX
from fauna.wire import protocol
from tests.extent import extent
from tests.harness import NotAvailable, faunadb, mariadb
from tests.harness.local_cluster import until
from tests.native.conversation import CLOSED
from tests.router.cluster import cluster
from tests.router.relaying import ADDS, BY_KEY, LONGLONG, STRING, TINY, Asker, fill, refusal, runs_there
from tests.unit.cluster.certificates import cluster as certificates_in

pytestmark = pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
WAITS = "SELECT SLEEP({}) FROM t WHERE id = 1"
LOCKS = BY_KEY + " FOR UPDATE"


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    """Start a query node with TLS to its proxy, as in a real cluster."""
    try:
        behind = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with behind, cluster(behind, certificates_in(tmp_path_factory.mktemp("certificates"))) as found:
        yield found


@pytest.fixture
def group(running):
    fill(running.node)
    return running


def conversation(node, seed, capabilities):
    """Every reply, and how many a thread has given.  Most statements are ones that it takes, so that it has the others too."""
    fill(node)
    rng = random.Random(seed)
    with Asker(node, capabilities) as client:
        numbers = [client.prepare(sql.format("?")) for sql in (BY_KEY, ADDS, "INSERT INTO t (n) VALUES ({})")]
        told = dict.fromkeys(numbers, b"")

        def execute():
            number, key = rng.choice(numbers), rng.randrange(100)
            values = {TINY: bytes([key]), LONGLONG: struct.pack("<q", key), STRING: b"\2%02d" % key}
            same = told[number] if told[number] in (TINY, LONGLONG) else TINY
            types = STRING if rng.random() < 0.01 else rng.choice([TINY, LONGLONG, same, same])
            again, told[number] = types == told[number], types
            return client.execute(number, values[types], b"" if again else types)

        def text(sql):
            client.send(sql)
            return client.reply(protocol.COM_QUERY)

        usual = (
            BY_KEY, ADDS, "SELECT id, wide FROM t WHERE id < {}", "INSERT INTO t (n, wide) VALUES ({}, 'ü;')", "BEGIN", "COMMIT",
            "SELECT n / 0 FROM t WHERE id = {}", "ROLLBACK", "COMMIT",
        )  # fmt: skip
        rare = (
            "SELECT id, wide FROM t WHERE id < 9{}", "INSERT INTO t (n, wide) VALUES ({}, '" + "y" * 1001 + "')", "SHOW WARNINGS",
            "SELECT @@in_transaction, @@autocommit", "SET autocommit = {} > 20", "SELECT USER() = ''", BY_KEY + ".5",
            "INSERT INTO t (n, wide) VALUES ({}, 'it''s')", "SELECT nothing FROM t", "SELECT LAST_INSERT_ID() FROM t WHERE id = 1",
        )  # fmt: skip
        replies = []
        for _ in range(extent(1500, 4_000)):
            chance = rng.random()
            kinds = rare if chance < 0.008 else usual
            replies.append(execute() if chance > 0.6 else text(rng.choice(kinds).format(rng.randrange(100))))
        return replies, client.relayed()


@pytest.mark.parametrize(
    "capabilities", [0, protocol.CLIENT_DEPRECATE_EOF | protocol.CLIENT_MULTI_STATEMENTS | protocol.CLIENT_SSL]
)
@pytest.mark.configurations("capabilities")
def test_the_bytes_are_those_of_a_node_without_threads(group, capabilities):
    with group.start_node(f"python{capabilities}", **faunadb.GENERAL_PATHS) as in_python:
        wanted, none = conversation(in_python, capabilities, capabilities)
    found, relayed = conversation(group.node, capabilities, capabilities)
    assert none == 0 and relayed > 100
    assert [number for number, (one, other) in enumerate(zip(found, wanted, strict=True)) if one != other] == []


@contextmanager
def held_up(group, client, statement=ADDS):
    """Block the client's statement, sent by a relay thread, on the lock of row 5."""
    client.offloaded(statement.format(1))
    with group.server.connect() as other, other.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute("SELECT * FROM relay.t WHERE id = 5 FOR UPDATE")
        client.send(statement.format(5))
        runs_there(group, statement.format(5))
        yield


def test_kill_stops_what_a_thread_has_sent(group):
    with Asker(group.node) as client:
        for kill in ("KILL QUERY", "KILL"):
            with held_up(group, client):
                group.node.query(f"{kill} {client.connection_id}")
                assert refusal(client.told) == 1317
        assert client.reply(protocol.COM_QUERY) == CLOSED
    assert group.node.query("SELECT n FROM relay.t WHERE id = 5") == ((0,),)


def test_a_statement_outlasts_its_offload(group):
    with Asker(group.node).offloaded(WAITS.format(0)) as client:
        assert client.value(WAITS.format(3)) == "0"


def test_commands_that_do_not_wait_are_answered_in_order(group):
    group.node.query("UPDATE relay.t SET n = id")
    with Asker(group.node) as client:
        with held_up(group, client, LOCKS):
            for key in (7, 8):
                client.send(LOCKS.format(key))
        payloads = [client.read() for _ in range(12)]
        assert payloads[2::4] == [b"\x015", b"\x017", b"\x018"]


def test_the_transaction_of_a_client_that_has_gone_is_rolled_back(group):
    with Asker(group.node).offloaded("BEGIN", ADDS.format(1), "ROLLBACK") as client:
        client.text("BEGIN")
        client.text(ADDS.format(5))
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    assert group.node.query("SELECT n FROM relay.t WHERE id = 5 FOR UPDATE") == ((0,),)


class TestThePrimaryIsLost:
    def replace(self, group):
        group.slam()
        until(lambda: not group.backend.open, "the proxy is still open")
        group.open_again()

    def test_in_a_transaction(self, group):
        with Asker(group.node).offloaded("BEGIN", ADDS.format(1), "ROLLBACK") as client:
            client.text("BEGIN")
            client.text(ADDS.format(5))
            self.replace(group)
            assert refusal(lambda: client.text(ADDS.format(6))) == 1213
            assert client.value("SELECT SUM(n) FROM t") == "0"

    def test_under_a_write(self, group):
        with Asker(group.node) as client, held_up(group, client):
            self.replace(group)
            assert refusal(client.told) == 1180

    def test_under_a_read(self, group):
        with Asker(group.node) as client:
            with held_up(group, client, LOCKS):
                self.replace(group)
            assert b"\x010" in client.told()

    def test_the_next_one_learns_what_a_thread_has_been_told(self, group):
        """The types of parameters, and the last id.  Its numbers for statements are other ones."""
        with Asker(group.node) as client:
            number = client.prepare("INSERT INTO t (n) VALUES (?)")
            client.offloaded(lambda: client.execute(number, b"\1", TINY))
            client.execute(number, struct.pack("<q", 1 << 40), LONGLONG)
            self.replace(group)
            assert client.value("SELECT LAST_INSERT_ID() = MAX(id) FROM t") == "1"
            client.offloaded(lambda: client.check(client.execute(number, struct.pack("<q", 1 << 41))[4:]))
            assert client.value("SELECT GROUP_CONCAT(DISTINCT n ORDER BY n) FROM t") == f"0,1,{1 << 40},{1 << 41}"


class TestWhatAClientMayDo:
    @pytest.fixture
    def ann(self, group):
        group.node.query(f"CREATE OR REPLACE USER ann IDENTIFIED BY '{group.node.password}'")
        group.node.query("CREATE TABLE relay.secret (n INT)")
        group.node.query("GRANT SELECT ON relay.t TO ann")
        as_ann = type("Login", (), {"port": group.node.port, "user": "ann", "password": group.node.password})
        with Asker(as_ann) as client:
            number = client.prepare(BY_KEY.format("?"))
            client.prepared = lambda: client.execute(number, b"\1", TINY)
            yield client.offloaded(BY_KEY.format(1), client.prepared)
        group.node.query("DROP USER ann")

    def test_kill_after_its_privileges_were_checked_again(self, group, ann):
        group.node.query("GRANT UPDATE ON relay.t TO ann")
        with held_up(group, ann):
            group.node.query(f"KILL QUERY {ann.connection_id}")
            assert refusal(ann.told) == 1317

    @pytest.mark.parametrize("asks", ["text", "prepared"])
    def test_a_right_that_is_taken(self, group, ann, asks):
        group.node.query("REVOKE SELECT ON relay.t FROM ann")
        assert refusal(lambda: ann.text(BY_KEY.format(1)) if asks == "text" else ann.check(ann.prepared()[4:])) == 1142

    @pytest.mark.parametrize("asks", ["text", "prepared"])
    def test_a_policy_that_is_made(self, group, ann, asks):
        ask = ann.prepared if asks == "prepared" else lambda: ann.text(BY_KEY.format(1))
        with_row = ask()
        group.node.query("CREATE POLICY p ON relay.t USING (id > 1)")
        group.node.query("ALTER TABLE relay.t ENABLE ROW LEVEL SECURITY")
        without = ask()
        assert without[4] == 1 and without.count(b"def") == 1 and without[-8] == with_row[-8] - 1  # the id of the last packet
        before = ann.relayed()
        assert {ask() for _ in range(300)} == {without} and ann.relayed() == before

    def test_a_limit_that_is_set(self, group, ann):
        group.node.query("ALTER USER ann WITH MAX_QUERIES_PER_HOUR 100")
        assert refusal(lambda: [ann.text(BY_KEY.format(1)) for _ in range(101)]) == 1226

    def test_a_text_that_only_begins_as_one_that_is_allowed(self, ann):
        assert refusal(lambda: ann.text(BY_KEY.format("1 UNION SELECT n FROM secret"))) == 1142


def test_no_thread_keeps_a_backend_that_another_client_needs(group):
    """Every client maintains its own sum, in transactions."""

    def add(key):
        with Asker(group.node) as client:
            for _ in range(40):
                for sql in ("BEGIN", ADDS.format(key), "COMMIT"):
                    client.text(sql)
            return client.value(BY_KEY.format(key))

    with ThreadPoolExecutor(SHARED_MAX + 16) as threads:
        sums = list(threads.map(add, range(1, SHARED_MAX + 17)))
    assert set(sums) == {"40"}
    with Asker(group.node).offloaded(BY_KEY.format(1)) as client:  # there is room again
        assert client.value(BY_KEY.format(1)) == "40"


def test_a_node_that_ends_lets_a_statement_finish(group):
    with group.start_node("ending") as node, Asker(node) as client, Asker(node) as idle:
        with held_up(group, client):
            node.process.terminate()
            assert idle.reply(protocol.COM_QUERY) == CLOSED
        assert b"Changed: 1" in client.told()
        assert node.process.wait(60) == 0
