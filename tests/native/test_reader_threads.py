"""Offloading: a worker thread in C serves a client's repeated short SELECTs, invisibly to the client."""

from __future__ import annotations

import contextlib
import os
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import apsw
import pytest

from fauna import native
from fauna.execute.engine import configure
from fauna.session.status.session_counters import OFFLOADED
from fauna.wire import protocol
from fauna.wire.offload import BREAK_EVEN, STREAK_MAX, STREAK_MIN, next_streak
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.native.conversation import CLOSED, Client
from tests.unit.wire.raw_client import ServerError

pytestmark = [
    pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux"),
    pytest.mark.configurations("server"),
]
BY_KEY = "SELECT n FROM offload.t WHERE id = ?"
ROWS = 3000


@pytest.fixture(scope="module")
def running():
    with faunadb.start() as started:
        yield started


def fill(server):
    server.query("CREATE OR REPLACE DATABASE offload")
    server.query("CREATE TABLE offload.t (id INT PRIMARY KEY, n BIGINT NOT NULL, wide VARCHAR(1000))")
    server.query(f"INSERT INTO offload.t SELECT seq, 0, REPEAT('x', 1000) FROM offload.seq_1_to_{ROWS}")
    return server


@pytest.fixture(params=[0, protocol.CLIENT_SSL], ids=["plain", "tls"])
def server(running, request, monkeypatch):
    monkeypatch.setattr(Asker, "layers", request.param)
    return fill(running)


def status(server, name):
    return int(server.query(f"SHOW GLOBAL STATUS LIKE '{name}'")[0][1])


class Asker(Client):
    """A client that repeats one statement with an integer parameter."""

    layers = 0

    def __init__(self, server, text=BY_KEY):
        super().__init__(server, protocol.CLIENT_DEPRECATE_EOF | self.layers)
        self.server = server
        self.connection_id = struct.unpack_from("<I", self.greeting, self.greeting.index(0, 1) + 1)[0]
        self.prepare(text)

    def prepare(self, text):
        self.command(protocol.COM_STMT_PREPARE, text.encode())
        self.number = self.reply(protocol.COM_STMT_PREPARE)[5:9]

    def packet(self, argument):
        payload = b"\x17" + self.number + b"\0\1\0\0\0" + b"\0\1\x08\0" + struct.pack("<q", argument)
        return struct.pack("<I", len(payload)) + payload

    def answer(self):
        """The payloads of its rows."""
        for _ in range(self.check(self.read())[0]):
            self.read()
        return list(iter(lambda: row[2:] if (row := self.check(self.read()))[0] == 0 else None, None))

    def run(self, argument):
        self.socket.sendall(self.packet(argument))
        return self.answer()

    def n(self, key=1):
        return int.from_bytes(self.run(key)[0], "little")

    def text(self, sql):
        self.command(protocol.COM_QUERY, sql.encode())
        return self.reply(protocol.COM_QUERY)

    def offloaded(self, argument=1):
        """Repeat the statement until a worker thread serves it.  No other client may be active."""
        before = status(self.server, OFFLOADED)
        for _ in range(STREAK_MAX):
            for _ in range(BREAK_EVEN + STREAK_MIN + 2):
                self.run(argument)
            if status(self.server, OFFLOADED) > before:
                return self
        raise AssertionError("the socket was never offloaded")


def test_short_offloads_make_the_next_one_rarer():
    streaks = [STREAK_MIN]
    for _ in range(9):
        streaks.append(next_streak(streaks[-1], BREAK_EVEN - 1))
    assert streaks == sorted(streaks) and streaks[1] > STREAK_MIN and streaks[-1] == STREAK_MAX
    assert next_streak(STREAK_MAX, BREAK_EVEN) == STREAK_MIN


def test_no_function_of_ours_has_the_name_of_one_of_sqlites():
    """A thread's connection would run SQLite's in its place."""
    connection = apsw.Connection("")
    own = set(connection.execute("PRAGMA function_list"))
    configure(connection)
    ours = {row[0] for row in set(connection.execute("PRAGMA function_list")) - own}
    assert ours and not ours & {row[0] for row in own}


def test_every_statement_is_counted(server):
    names = ("Com_select", "Com_stmt_execute", "Questions")
    with Asker(server) as asker, server.connect() as other, other.cursor() as cursor:

        def counted():
            cursor.execute("SHOW GLOBAL STATUS")
            found = dict(cursor.fetchall())
            return [int(found[name]) for name in (*names, OFFLOADED)]

        before = counted()
        for _ in range(100):
            asker.n()
        *statements, offloaded_count = [after - each for after, each in zip(counted(), before, strict=True)]
        assert statements == [100, 100, 101]
        assert 50 < offloaded_count < 100
        assert b"\x0aCom_select\x03100" in asker.text("SHOW SESSION STATUS LIKE 'Com_select'")


@pytest.mark.parametrize("end", ["", ";"])
def test_texts_of_an_ordinary_driver(server, end):
    server.query("UPDATE offload.t SET n = id")
    server.query(
        "CREATE TABLE offload.names (name VARCHAR(9) PRIMARY KEY, n INT) SELECT CONCAT('é', id) AS name, n FROM offload.t"
    )
    before = [status(server, name) for name in (OFFLOADED, "Com_stmt_execute")]
    with server.connect(database="offload", autocommit=True) as connection, connection.cursor() as cursor:
        for key in range(1, 101):
            cursor.execute(f"SELECT n FROM t WHERE id = %s LIMIT 21{end}", (key,))
            assert cursor.fetchall() == ((key,),)
            cursor.execute(f"SELECT n FROM names WHERE name = %s{end}", (f"É{key}",))
            assert cursor.fetchall() == ((key,),)
        assert status(server, OFFLOADED) > before[0] + 100
        assert status(server, "Com_stmt_execute") == before[1]
        server.query("ALTER TABLE offload.t MODIFY n VARCHAR(9)")
        cursor.execute(f"SELECT n FROM t WHERE id = 5 LIMIT 21{end}")
        assert cursor.fetchall() == (("5",),)


ODD_KEYS = ["007", "", " 5", "5 ", "5x", "-5", "5.0", "5.5", "1e1", "2147483648", "99999999999", "5''", "٥"]
ODD_COMMENTS = ["", "/", "! AND 0", "M! AND 0", "+ x", "*", "é", "\n", " */ AND 0 /* ", ";'"]


@pytest.mark.parametrize(
    ("template", "odd"),
    [
        ("SELECT id FROM t WHERE id = '{}'", ODD_KEYS),
        ("SELECT COUNT(*) FROM t WHERE id BETWEEN '3' AND '{}' AND id < 20", ODD_KEYS),
        ("SELECT 1, 'é' AS b, id FROM t WHERE id = {} LIMIT 1", ["0", "NULL", "1 + 1"]),
        ("SELECT id FROM t WHERE id = 5 /*{}*/", ODD_COMMENTS),
        ("/*{}*/ SELECT id FROM t WHERE id = 5", ["", "/", "*", "é"]),
    ],
)
def test_quoted_ids_constants_and_comments_are_offloaded(server, template, odd):
    with Asker(server) as asker, Asker(server) as fresh:
        for client in (asker, fresh):
            client.text("USE offload")
        before = status(server, OFFLOADED)
        for value in [value for each in odd for value in (*range(1, 60), each)]:
            fresh.text("DO 0")  # ends its streak
            assert asker.text(template.format(value)) == fresh.text(template.format(value)), value
        assert status(server, OFFLOADED) > before + 30


@pytest.mark.parametrize("template", ["SELECT {}, id FROM t WHERE id = 5", "SELECT id /*{}*/ + 1 FROM t WHERE id = 5"])
def test_a_column_is_named_after_its_own_text(server, template):
    with server.connect(database="offload", autocommit=True) as connection, connection.cursor() as cursor:
        for value in [1] * 100 + [2, 12]:
            cursor.execute(template.format(value))
            assert str(value) in cursor.description[0][0].replace("+ 1", "")


def test_found_rows_are_those_of_the_last_statement(server):
    with Asker(server, "SELECT id FROM offload.t WHERE id <= ?").offloaded() as asker:
        assert len(asker.run(123)) == 123
        assert b"\x03123\x02-1" in asker.text("SELECT FOUND_ROWS(), ROW_COUNT()")


def test_a_commit_is_seen_at_once(server):
    with Asker(server).offloaded() as asker, server.connect(autocommit=True) as writer:
        before = status(server, OFFLOADED)
        for turn in range(1, 51):
            writer.query("UPDATE offload.t SET n = n + 1" + ("" if turn % 10 == 0 else " WHERE id = 1"))
            assert asker.n() == turn
        assert status(server, OFFLOADED) > before


def test_what_one_has_seen_all_see(server):
    """Two threads and the loop, in turns, while a worker thread commits."""
    enough = Event()

    def write():
        with server.connect(autocommit=True) as writer:
            while not enough.is_set():
                writer.query("UPDATE offload.t SET n = n + 1")

    with Asker(server).offloaded() as one, Asker(server).offloaded() as other, server.connect(autocommit=True) as plain:
        with ThreadPoolExecutor(1) as thread, plain.cursor() as cursor:
            writing, seen = thread.submit(write), [0]
            try:
                while seen[-1] < 20 and not writing.done():
                    seen += [one.n(), other.n(ROWS)]
                    cursor.execute("SELECT n FROM offload.t WHERE id = 7")
                    seen.append(cursor.fetchone()[0])
            finally:
                enough.set()
            writing.result()
    assert seen == sorted(seen)


def test_a_transaction_keeps_its_snapshot(server):
    for begin in ("BEGIN", "SET autocommit = 0"):
        with Asker(server).offloaded() as asker:
            asker.text(begin)
            first = asker.n()
            server.query("UPDATE offload.t SET n = n + 1 WHERE id = 1")
            assert {asker.n() for _ in range(100)} == {first}
            asker.text("COMMIT")
            assert asker.n() == first + 1


@pytest.mark.parametrize(
    ("change", "errno"),
    [("DROP TABLE offload.t", 1146), ("RENAME TABLE offload.t TO offload.u", 1146), ("ALTER TABLE offload.t DROP n", 1054)],
)
def test_a_definition_is_seen_at_once(server, change, errno):
    with Asker(server).offloaded() as asker:
        server.query(change)
        with pytest.raises(ServerError) as raised:
            asker.n()
        assert raised.value.errno == errno


def test_another_table_under_the_name(server):
    with Asker(server).offloaded() as asker:
        server.query("CREATE TABLE offload.u (id INT PRIMARY KEY, n BIGINT NOT NULL) SELECT 1 AS id, 77 AS n")
        server.query("RENAME TABLE offload.t TO offload.old, offload.u TO offload.t")
        assert asker.n() == 77
        assert asker.offloaded().n() == 77


@contextlib.contextmanager
def as_reader(server):
    server.query("CREATE OR REPLACE USER reader IDENTIFIED BY 'of these tests'")
    server.query("GRANT SELECT ON offload.t TO reader")
    user, password = server.user, server.password
    server.user, server.password = "reader", "of these tests"
    try:
        asker = Asker(server)
    finally:
        server.user, server.password = user, password
    with asker:
        yield asker.offloaded()


def test_a_right_that_is_revoked(server):
    with as_reader(server) as asker:
        server.query("REVOKE SELECT ON offload.t FROM reader")
        with pytest.raises(ServerError) as raised:
            asker.n()
        assert raised.value.errno == 1142


def test_a_row_policy_that_is_new(server):
    with as_reader(server) as asker:
        server.query("CREATE POLICY some ON offload.t USING (id > 1)")
        asker.offloaded()
        server.query("ALTER TABLE offload.t ENABLE ROW LEVEL SECURITY")
        assert {len(asker.run(1)) for _ in range(100)} == {0}


@pytest.mark.parametrize("text", [b"\xc3", b"\xe0\x80\x80", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"\xf0\x8f\xbf\xbf", b"\x80"])
def test_bytes_that_are_no_text_are_left_to_the_loop(server, text):
    class Texts(Asker):
        def packet(self, argument):
            payload = b"\x17" + self.number + b"\0\1\0\0\0" + b"\0\1\xfd\0" + bytes([len(argument)]) + argument
            return struct.pack("<I", len(payload)) + payload

    server.query("CREATE TABLE offload.names (name VARCHAR(9) PRIMARY KEY) SELECT 'Zoë😀' AS name")
    with Texts(server, "SELECT name FROM offload.names WHERE name = ?").offloaded("ZOE😀".encode()) as asker:
        assert asker.run("zoé😀".encode()) == [b"\x08" + "Zoë😀".encode()]
        before = status(server, OFFLOADED)
        assert asker.run(text) == []
        assert status(server, OFFLOADED) == before


def test_kill(server):
    with Asker(server).offloaded() as asker:
        server.query(f"KILL QUERY {asker.connection_id}")
        assert asker.n() == 0
        server.query(f"KILL {asker.connection_id}")
        with pytest.raises((ConnectionError, ServerError)):
            asker.n()


def test_what_is_too_much_for_a_thread(server):
    with Asker(server, "SELECT wide FROM offload.t WHERE id <= ?") as asker:
        for rows in (400, 501, ROWS):  # too many bytes, and rows
            assert len(asker.offloaded().run(rows)) == rows
    with Asker(server, "SELECT COUNT(*) FROM offload.t a JOIN offload.t b ON b.id <= a.id WHERE a.id <= ?").offloaded() as asker:
        assert asker.n(2000) == 2000 * 2001 // 2


def test_commands_that_come_together_or_in_pieces(server):
    with Asker(server, "SELECT id FROM offload.t WHERE id = ?").offloaded() as asker:
        asker.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        asker.socket.sendall(b"".join(asker.packet(key) for key in range(1, 2001)))
        assert [asker.answer() for _ in range(2000)] == [[struct.pack("<I", key)] for key in range(1, 2001)]
        for byte in asker.offloaded().packet(5):
            asker.socket.sendall(bytes([byte]))
        assert asker.answer() == [struct.pack("<I", 5)]


def test_a_client_that_does_not_read(server):
    """Commands are sent one by one until the client's socket is full; no other client is blocked."""
    with Asker(server, "SELECT wide FROM offload.t WHERE id <= ?").offloaded() as asker, server.connect() as other:
        asker.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for rows in range(150, 250):
            asker.socket.sendall(asker.packet(rows))
            other.query("SELECT COUNT(*) FROM offload.t WHERE n = 0")
        assert [len(asker.answer()) for _ in range(100)] == list(range(150, 250))


def test_clients_that_vanish(server):
    files = f"/proc/{server.pid}/fd"
    with Asker(server).offloaded(), Asker(server).offloaded():  # so that the threads have their files
        pass
    connected, before = status(server, "Threads_connected"), len(os.listdir(files))
    askers = [Asker(server) for _ in range(40)]
    for asker in askers:
        for _ in range(2 * STREAK_MIN):
            asker.n()
    for number, asker in enumerate(askers):
        asker.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", number % 2, 0))
        asker.socket.sendall(asker.packet(1)[: number % 3 * 20])
        asker.socket.close()
    deadline = time.monotonic() + 60
    while status(server, "Threads_connected") > connected:
        assert time.monotonic() < deadline
    assert len(os.listdir(files)) < before + 5 * len(os.sched_getaffinity(0)) + 10


def test_tls_that_is_ended_or_broken(running, monkeypatch):
    monkeypatch.setattr(Asker, "layers", protocol.CLIENT_SSL)
    server = fill(running)
    for last_words in (b"", b"\x17\3\3\0\x20" + bytes(32), b"no record at all"):
        with Asker(server).offloaded() as asker:
            if last_words:
                os.write(asker.socket.fileno(), last_words)
            with contextlib.suppress(OSError):
                asker.socket.unwrap() if not last_words else asker.socket.recv(1)
            asked = f"SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = {asker.connection_id}"
            until(lambda asked=asked: not server.query(asked), "it is still connected")


def test_wait_timeout(server):
    with Asker(server) as asker:
        asker.text("SET wait_timeout = 1")
        assert asker.offloaded().reply(protocol.COM_PING) == CLOSED


def test_the_log_is_started_over_and_the_server_ends(tmp_path):
    """A thread that has read last keeps its transaction; it is in the way of neither."""
    with faunadb.start(data=tmp_path / "data") as server, Asker(fill(server)).offloaded() as asker:
        with server.connect(autocommit=True) as writer:
            for turn in range(60):  # 200 MB in all
                writer.query(f"UPDATE offload.t SET wide = REPEAT('{turn % 10}', 1000), n = n + 1")
                assert turn > 5 or asker.n() == turn + 1
        assert max(log.stat().st_size for log in (tmp_path / "data").glob("*-wal")) < 150 << 20
        asker.offloaded()
        assert server.stop() == 0
        assert asker.reply(protocol.COM_PING) == CLOSED


def test_a_further_shard(tmp_path):
    with faunadb.start(data=tmp_path / "data") as server:
        fill(server).query("UPDATE offload.t SET n = id")
        with Asker(server).offloaded() as asker:
            server.query("CALL fauna.shards_add(1)")
            assert [asker.n(key) for key in range(1, 200)] == list(range(1, 200))
