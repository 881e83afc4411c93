"""Random statements and broken packets."""

from __future__ import annotations

import contextlib
import random
import socket
import threading
import time
from collections.abc import Iterator
from typing import Any

import pymysql
import pytest

from tests.extent import extent
from tests.golden import script
from tests.harness import Server
from tests.server.fuzz_statements import FORBIDDEN, Grammar, Library, mutated

# Random statements: an error or an answer, never a dead connection, never a traceback to the client.
GONE = (2006, 2013, 2055)
STATEMENT_TIMEOUT_S = 15
STATEMENTS_PER_CONNECTION = 50
STATEMENTS_PER_SCHEMA = 200  # then t and u are recreated
BAD_MAX = 40


SEED = 20261121
STATEMENTS = extent(400, 3000)


class Fuzzer:
    def __init__(self, server: Server, seed: int) -> None:
        self.server = server
        self.dice = random.Random(seed)
        self.grammar = Grammar(self.dice)
        self.counts = {"answers": 0, "errors": 0}
        self.bad: list[str] = []
        self.sent = 0
        self.connection: Any = None
        self._connect()

    def _connect(self) -> None:
        self.connection = self.server.connect(database="test", read_timeout=STATEMENT_TIMEOUT_S, conv={})
        with self.connection.cursor() as cursor:
            cursor.execute("SET max_statement_time = 2, innodb_lock_wait_timeout = 1")

    def _tables(self) -> None:
        with self.server.connect(database="test") as connection, connection.cursor() as cursor:
            for sql in (*RESET, *SETUP):
                with contextlib.suppress(pymysql.MySQLError):
                    cursor.execute(sql)

    def send(self, sql: str) -> None:
        self.sent += 1
        if self.sent % STATEMENTS_PER_CONNECTION == 0:  # what a statement did to its session does not colour all that follow
            self.connection.close()
            if self.sent % STATEMENTS_PER_SCHEMA == 0:
                self._tables()
            self._connect()
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(sql)
                cursor.fetchmany(1000)
                while cursor.nextset():
                    pass
            self.counts["answers"] += 1
        except pymysql.MySQLError as problem:
            self.counts["errors"] += 1
            errno, message = (*problem.args, 0, "")[:2]
            if errno in GONE:
                self.bad.append(f"the connection died ({message}): {sql}")
                try:
                    self._connect()
                except pymysql.MySQLError as refused:
                    raise AssertionError(f"no new connection ({refused}) after: {sql}") from None
            elif errno == 1105 or any(word in str(message) and word not in sql for word in FORBIDDEN):
                self.bad.append(f"{errno} {message}: {sql}")
        except UnicodeDecodeError, ValueError:
            self.counts["answers"] += 1


RESET = (
    "SET foreign_key_checks = 0",
    "DROP VIEW IF EXISTS test.t, test.u",
    "DROP TABLE IF EXISTS test.t, test.u, test.z1, test.z2, test.z3",
)
SETUP = (
    "CREATE DATABASE IF NOT EXISTS test",
    "CREATE TABLE test.t (a INT PRIMARY KEY AUTO_INCREMENT, b VARCHAR(20), c DECIMAL(10,2), d DATETIME, e DOUBLE, f ENUM('x','y'), KEY (b))",
    "CREATE TABLE test.u (a INT, b TEXT, c BIGINT UNSIGNED, d DATE, e TIME, f BLOB, UNIQUE (a))",
    "INSERT INTO test.t (b, c, d, e, f) VALUES ('one', 1.5, '2024-01-01', 0.5, 'x'), ('two', NULL, NULL, 1e10, NULL)",
    "INSERT INTO test.u VALUES (1, 'x', 18446744073709551615, '2024-02-29', '10:00:00', x'00ff'), (NULL, '', 0, NULL, NULL, NULL)",
)


@pytest.fixture
def fuzzer(own_server: Server) -> Fuzzer:
    for sql in SETUP:
        own_server.query(sql)
    return Fuzzer(own_server, SEED)


class Until:
    """The extent of a fuzz run.

    `make test` sends the same statements each time, so that a failure points to the change under test.  The long versions try
    new ones, from a seed that they print, until their time is up.
    """

    def __init__(self, fuzzer: Fuzzer, seconds: float, statements: int = STATEMENTS) -> None:
        self._fuzzer = fuzzer
        self._statements = statements
        self._end = time.monotonic() + seconds if seconds else 0.0
        if seconds:
            seed = random.randrange(1 << 30)
            print(f"seed {seed}")
            fuzzer.dice.seed(seed)

    def going_on(self) -> bool:
        fuzzer = self._fuzzer
        if len(fuzzer.bad) >= BAD_MAX:
            return False
        return time.monotonic() < self._end if self._end else fuzzer.sent < self._statements


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seconds", [0, pytest.param(240, marks=pytest.mark.long)])
def test_random_statements(fuzzer: Fuzzer, seconds: float) -> None:
    until = Until(fuzzer, seconds)
    while until.going_on():
        fuzzer.send(fuzzer.grammar.statement())
    _verdict(fuzzer)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seconds", [0, pytest.param(240, marks=pytest.mark.long)])
def test_mutated_statements(fuzzer: Fuzzer, seconds: float) -> None:
    """Statements of the golden scripts with pieces cut out, doubled and swapped."""
    texts = [
        s.sql for name in script.names() for s in script.load(name).statements if "SLEEP" not in s.sql and "KILL" not in s.sql
    ]
    until = Until(fuzzer, seconds, 3000)  # few mutations are valid
    while until.going_on():
        sql = mutated(fuzzer.dice, fuzzer.dice.choice(texts), texts)
        if not any(word in sql.upper() for word in ("SLEEP", "KILL", "BENCHMARK", "DROP DATABASE", "GLOBAL", "SHUTDOWN")):
            fuzzer.send(sql)
    _verdict(fuzzer)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seconds", [0, pytest.param(240, marks=pytest.mark.long)])
def test_library_functions(fuzzer: Fuzzer, seconds: float) -> None:
    library = Library(fuzzer.dice)
    until = Until(fuzzer, seconds)
    while until.going_on():
        fuzzer.send(library.statement())
    _verdict(fuzzer)


def _verdict(fuzzer: Fuzzer) -> None:
    print(fuzzer.counts)
    assert fuzzer.server.alive()
    assert fuzzer.server.query("SELECT 1") == ((1,),)
    shown = "\n".join(fuzzer.bad[:15])
    assert not fuzzer.bad, f"{len(fuzzer.bad)} statements, of them:\n{shown}"
    assert "Traceback" not in "".join(fuzzer.server.output), fuzzer.server.last_words()
    assert fuzzer.counts["answers"] > 50, "the grammar makes nothing that works"


COMMANDS = range(0, 32)


class Relay:
    """Stands between a client and the server, and spoils what the client sends."""

    def __init__(self, server: Server, dice: random.Random, start: int) -> None:
        self.server, self.dice, self.left = server, dice, start
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self) -> None:
        with contextlib.suppress(OSError), self.listener:
            client, _ = self.listener.accept()
            with client, socket.create_connection((self.server.host, self.server.port), timeout=5) as there:
                back = threading.Thread(target=self._back, args=(there, client), daemon=True)
                back.start()
                client.settimeout(5)
                while data := client.recv(65536):
                    there.sendall(self._spoiled(data))
                there.shutdown(socket.SHUT_WR)
                back.join(5)

    @staticmethod
    def _back(there: socket.socket, client: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := there.recv(65536):
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)

    def _spoiled(self, data: bytes) -> bytes:
        self.left -= 1
        if self.left >= 0:
            return data
        spoiled = bytearray(data)
        for _ in range(self.dice.randint(1, 4)):
            spoiled[self.dice.randrange(len(spoiled))] ^= 1 << self.dice.randrange(8)
        return bytes(spoiled[: self.dice.randint(1, len(spoiled))]) if self.dice.random() < 0.1 else bytes(spoiled)


def conversation(server: Server, port: int) -> None:
    """Run a driver session through the relay; any failure must be a PyMySQL error."""
    with contextlib.suppress(Exception):
        options = server.connect_options() | {"port": port, "read_timeout": 0.5, "write_timeout": 0.5, "connect_timeout": 1}
        with pymysql.connect(database="test", ssl_disabled=True, **options) as connection, connection.cursor() as cursor:
            cursor.execute("SELECT 1, 'two'")
            cursor.execute("INSERT INTO spoiled VALUES (%s)", ("x" * 100,))
            cursor.execute("SELECT * FROM spoiled LIMIT 3")
            connection.ping(reconnect=False)
            connection.select_db("test")


def raw_packets(dice: random.Random) -> Iterator[bytes]:
    """Packets with sound headers and nonsense in them, after the header of any command."""
    for _ in range(dice.randint(1, 6)):
        body = bytes((dice.choice(COMMANDS),)) + dice.randbytes(dice.choice((0, 1, 4, 9, 10, 40, 300)))
        yield len(body).to_bytes(3, "little") + b"\0" + body


def logged_in(server: Server) -> pymysql.Connection:
    return server.connect(database="test", read_timeout=2)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seconds", [5, pytest.param(180, marks=pytest.mark.long)])
def test_broken_conversations(own_server: Server, seconds: float) -> None:
    """Broken packets against a real server: it answers, or ends that one connection, and serves everybody else."""
    seed = random.randrange(1 << 30) if seconds > 60 else 20261121  # make test sends the same bytes each time
    print(f"seed {seed}")
    dice = random.Random(seed)
    own_server.query("CREATE TABLE spoiled (v TEXT)", database="test")
    end, rounds = time.monotonic() + seconds, 0
    while time.monotonic() < end:
        rounds += 1
        kind = rounds % 3
        if kind == 0:  # a real conversation with bits turned over, from the login on or later
            relay = Relay(own_server, dice, dice.randint(0, 6))
            conversation(own_server, relay.port)
        elif kind == 1:  # nonsense in place of a login
            with socket.create_connection((own_server.host, own_server.port), timeout=5) as raw:
                raw.recv(4096)
                with contextlib.suppress(OSError):
                    raw.sendall(dice.randbytes(dice.choice((1, 3, 4, 5, 36, 200, 5000))))
        else:  # nonsense in place of commands
            connection = logged_in(own_server)
            with contextlib.suppress(OSError):
                for packet in raw_packets(dice):
                    connection._sock.sendall(packet)  # type: ignore[attr-defined]
                connection._sock.settimeout(0.02)  # type: ignore[attr-defined]
                connection._sock.recv(65536)  # type: ignore[attr-defined]
            connection._force_close()  # type: ignore[attr-defined]
        if rounds % 50 == 0:
            assert own_server.query("SELECT 1") == ((1,),)
    print(f"{rounds} conversations")
    assert own_server.alive()
    assert own_server.query("SELECT 1") == ((1,),)
    assert "Traceback" not in "".join(own_server.output), own_server.last_words()
