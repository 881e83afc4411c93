"""Floods of logins, and malformed ones."""

from __future__ import annotations

import contextlib
import random
import socket
import time
from collections.abc import Iterator

import pymysql
import pymysql.cursors
import pytest

from tests.drivers.hostile_strings import hostile
from tests.harness import Server
from tests.server.login_flood import flooding

# Fuzzing of the login: no input lets an unauthenticated client run a statement, or leaves state behind.
PROTOCOL_41, SECURE, PLUGIN_AUTH, WITH_DATABASE, ATTRIBUTES, LENENC = 1 << 9, 1 << 15, 1 << 19, 1 << 3, 1 << 20, 1 << 21
PLUGINS = [
    b"caching_sha2_password",
    b"mysql_native_password",
    b"mysql_clear_password",
    b"mysql_old_password",
    b"",
    b"\xff",
    b"x" * 300,
]
STATEMENTS = [
    b"\x03INSERT INTO fuzz.canary VALUES (1)", b"\x16INSERT INTO fuzz.canary VALUES (2)", b"\x17\x01\0\0\0\0\x01\0\0\0", b"\x02fuzz", b"\x1f", b"\x0e",
    b"\x03CREATE USER x IDENTIFIED BY 'x'",
]  # fmt: skip
MIB = 1 << 20


def packet(body: bytes, sequence: int) -> bytes:
    return len(body).to_bytes(3, "little") + bytes((sequence & 0xFF,)) + body


class Guesser:
    """Makes what a client could send, right in form or not quite."""

    def __init__(self, dice: random.Random) -> None:
        self.dice = dice
        self.strings = [data if data else text.encode() for text, data in hostile(dice.randrange(1 << 30), 500)]

    def name(self) -> bytes:
        return self.dice.choice([b"root", b"weak", b"", b"root\0", b"a" * 1000, self.dice.choice(self.strings)])

    def proof(self) -> bytes:
        return self.dice.randbytes(self.dice.choice((0, 1, 19, 20, 20, 21, 31, 32, 32, 33, 250)))

    def response(self) -> bytes:
        dice, proof = self.dice, self.proof()
        flags = (
            PROTOCOL_41 | SECURE | PLUGIN_AUTH | dice.choice((0, WITH_DATABASE, ATTRIBUTES, LENENC, WITH_DATABASE | ATTRIBUTES))
        )
        if dice.random() < 0.3:
            flags ^= 1 << dice.randrange(32)
        body = (
            flags.to_bytes(4, "little")
            + dice.choice((1 << 24, 0, 0xFFFFFFFF)).to_bytes(4, "little")
            + bytes((dice.randrange(256),))
            + bytes(23)
        )
        body += self.name() + b"\0" + bytes((dice.choice((len(proof), len(proof), dice.randrange(256))),)) + proof
        if flags & WITH_DATABASE:
            body += dice.choice((b"fuzz", self.name())) + b"\0"
        body += dice.choice(PLUGINS) + b"\0"
        if flags & ATTRIBUTES:
            body += dice.choice((b"\0", b"\x04\x01a\x01b", b"\xfe" + b"\xff" * 8, b"\xfc\xff\xff", dice.randbytes(30)))
        return body[: dice.randrange(len(body))] if dice.random() < 0.1 else body

    def change_user(self) -> bytes:
        proof = self.proof()
        return (
            b"\x11"
            + self.name()
            + b"\0"
            + bytes((len(proof),))
            + proof
            + b"fuzz\0"
            + b"\x2d\0"
            + self.dice.choice(PLUGINS)
            + b"\0"
        )

    def more(self) -> Iterator[bytes]:
        """Generate the packets that might follow a successful login."""
        for _ in range(self.dice.randint(0, 2)):
            yield self.dice.choice((b"\x02", b"", self.proof(), b"\x01\x03", b"wrong\0", self.dice.randbytes(256)))
        yield from self.dice.sample(STATEMENTS, 3)


def guess(server: Server, guesser: Guesser) -> None:
    with socket.create_connection((server.host, server.port), timeout=5) as client, contextlib.suppress(OSError):
        client.recv(4096)
        sequence = 1 if guesser.dice.random() < 0.9 else guesser.dice.randrange(256)
        client.sendall(packet(guesser.response(), sequence))
        client.settimeout(0.005)
        for body in guesser.more():
            with contextlib.suppress(TimeoutError):
                client.recv(4096)
            sequence = 0 if body in STATEMENTS else sequence + 2
            client.sendall(packet(body, sequence))


def change(server: Server, guesser: Guesser) -> None:
    """Attempt a change of user from a logged-in account without privileges."""
    with contextlib.suppress(pymysql.MySQLError, OSError):
        connection = server.connect(user="weak", password="aB3-weak", read_timeout=2)
        wire = connection._sock  # type: ignore[attr-defined]
        wire.sendall(packet(guesser.change_user(), 0))
        wire.settimeout(0.005)
        for body in guesser.more():
            with contextlib.suppress(TimeoutError):
                wire.recv(4096)
            wire.sendall(packet(body, 0 if body in STATEMENTS else 2))
        connection._force_close()  # type: ignore[attr-defined]


def memory(server: Server) -> int:
    with open(f"/proc/{server.pid}/statm") as file:
        return int(file.read().split()[1]) * 4096


@pytest.mark.timeout(900)
@pytest.mark.parametrize(("seconds", "grown_max"), [(5, 24 * MIB), pytest.param(600, 24 * MIB, marks=pytest.mark.long)])
def test_nobody_comes_in_by_guessing(own_server: Server, seconds: float, grown_max: int) -> None:
    seed = random.randrange(1 << 30) if seconds > 60 else 20261223  # make test sends the same bytes each time
    print(f"seed {seed}")
    guesser = Guesser(random.Random(seed))
    for text in ("CREATE DATABASE fuzz", "CREATE TABLE fuzz.canary (v INT)", "CREATE USER weak@'%' IDENTIFIED BY 'aB3-weak'"):
        own_server.query(text)
    begun, rounds, warm = time.monotonic(), 0, 0
    while time.monotonic() < begun + seconds:
        rounds += 1
        (change if rounds % 10 == 0 else guess)(own_server, guesser)
        if not warm and time.monotonic() > begun + seconds / 3:
            warm = memory(own_server)
    grown = memory(own_server) - warm
    print(f"{rounds} clients; {warm / MIB:.0f} MiB after a third of them, {grown / MIB:+.1f} since")
    assert own_server.alive() and own_server.query("SELECT COUNT(*) FROM fuzz.canary") == ((0,),)
    assert own_server.query("SELECT COUNT(*) FROM mysql.user WHERE user = 'x'") == ((0,),)
    assert "Traceback" not in "".join(own_server.output), own_server.last_words()
    assert grown < grown_max


CLIENTS = 100
SECONDS = 3.0


@pytest.mark.long
def test_a_hundred_that_fail(own_server: Server) -> None:
    """A flood of failed logins from a hundred clients affects neither logged-in clients nor valid logins."""
    own_server.query("SET GLOBAL server_audit_logging = 1")
    own_server.query("CREATE USER late IDENTIFIED BY 'right'")
    with own_server.connect() as inside, inside.cursor() as cursor, flooding(own_server.port, CLIENTS):
        deadline = time.monotonic() + 60
        while failed(cursor) < CLIENTS:
            assert time.monotonic() < deadline, "nobody tries"
            time.sleep(0.1)
        used = own_server.cpu_s()
        time.sleep(SECONDS)
        assert own_server.cpu_s() - used < 0.1 * SECONDS
        for user, password in ("root", own_server.password), ("late", "right"):
            begun = time.monotonic()
            pymysql.connect(host="127.0.0.1", port=own_server.port, user=user, password=password, ssl_disabled=True).close()
            assert time.monotonic() - begun < 10, "drivers give up after ten seconds"
    records = own_server.query("SELECT COUNT(*) FROM fauna.audit WHERE event = 'FAILED_CONNECT'")
    assert 2 <= records[0][0] <= 100


def failed(cursor: pymysql.cursors.Cursor) -> int:
    cursor.execute("SHOW STATUS LIKE 'Aborted_connects'")
    return int(cursor.fetchall()[0][1])
