"""A relay thread between two test sockets: for any input, no byte is lost or delivered twice."""

from __future__ import annotations

import contextlib
import random
import select
import socket
import ssl
import time
from functools import partial

import pytest

from fauna import native
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.slot_map import SLOTS
from fauna.cluster.chain.stamp import stamps_in, templates
from fauna.cluster.tls import client_context, server_context
from fauna.result.offload import OffloadedSocket
from fauna.router.backend.response_parser import DONE, FIRST, ResponseParser
from fauna.router.relay_threads import NOT_UNDER_WAY, Left, Relayed, Stamps
from tests.unit.cluster.certificates import cluster as certificates_in
from tests.unit.router.responses import CASES, COLUMN, END, ok, packets

pytestmark = pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
STATEMENTS = (Relayed(0, 0, b"", b"SELECT \x01, \x07", True), Relayed(5, 9, b"\x08\0", b"", False))
QUERY = packets(b"\x03SELECT 1, 'a'", first=0)
EXECUTE = packets(b"\x17\5\0\0\0\0\1\0\0\0" + b"\0\1\x01\0" + b"\7", first=0)
WAIT_S = 60
NO_STAMPS = Stamps()


class Tls:
    """Both ends of a line, which have shaken hands; `records` are the query node's."""

    def __init__(self, certificates):
        self.to_node, self.from_node, self.to_backend, self.from_backend = (ssl.MemoryBIO() for _ in range(4))
        wrap = partial(client_context(certificates).wrap_bio, self.to_node, self.from_node)
        self.node, self.records = native.compiled().with_records(wrap)
        self.backend = server_context(certificates).wrap_bio(self.to_backend, self.from_backend, server_side=True)
        for _ in range(3):
            for end, out, there in (
                (self.node, self.from_node, self.to_backend),
                (self.backend, self.from_backend, self.to_node),
            ):
                with contextlib.suppress(ssl.SSLWantReadError):
                    end.do_handshake()
                there.write(out.read())

    def sealed(self, plain):
        self.backend.write(plain)
        return self.from_backend.read()


class Line:
    """Socket pairs for an offloaded connection. client, server: their far ends."""

    def __init__(self, tls=None, *, deprecate_eof=True, allowed_s=WAIT_S, statements=STATEMENTS, stamps=NO_STAMPS):
        library = native.compiled()
        self.client, self.offloaded_client = socket.socketpair()
        self.server, self.offloaded_server = socket.socketpair()
        self.notifier, self.generation_check, self.thread = library.Notifier(), library.Generation(), library.RelayThread()
        self.thread.allow_until(time.monotonic() + allowed_s)
        self.offload = self.thread.offload_socket(
            OffloadedSocket(self.offloaded_client.fileno(), None, self.notifier, 1 << 20), ((self.generation_check, 0),), self.offloaded_server.fileno(),
            tls and tls.records, deprecate_eof, 2, 0, statements, b"", (), stamps,
        )  # fmt: skip

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.thread.close()
        for each in (self.client, self.offloaded_client, self.server, self.offloaded_server):
            each.close()

    def next_of(self, end):
        """Return the next bytes on a socket, or b"" if the offload ends instead."""
        ready = select.select([end, self.notifier], [], [], WAIT_S)[0]
        assert ready
        return end.recv(1 << 20) if end in ready else b""

    def over(self):
        assert select.select([self.notifier], [], [], WAIT_S)[0] and self.offload.is_over()
        return Left(*self.offload.take_back())


def waiting_at(end):
    end.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        return end.recv(1 << 20)
    return b""


def damaged(rng, data):
    data = bytearray(data)
    for _ in range(rng.randrange(3)):
        at = rng.randrange(len(data))
        data[at : at + rng.randrange(3)] = rng.choice([b"", b"\0", b"\xfb", b"\xfc", b"\xfe", b"\xff", rng.randbytes(2)])
    return bytes(data) or b"\0"


def test_a_prepared_statement_gets_the_servers_number():
    with Line() as line:
        line.client.sendall(EXECUTE)
        assert line.next_of(line.server) == EXECUTE[:5] + b"\x09" + EXECUTE[6:]
        line.server.sendall(reply := packets(ok(3, insert_id=b"\xfc\1\1")))
        assert line.next_of(line.client) == reply and line.thread.written() == 1
        left = Left(*line.offload.take_back())
        assert (left.types, left.status, left.insert_id, left.under_way) == ((b"", b"\x01\0"), 3, 257, NOT_UNDER_WAY)


WRITE, COMMIT = packets(b"\x03DELETE FROM t", first=0), packets(b"\x03COMMIT", first=0)
IN_TRANSACTION, BETWEEN = packets(ok(3)), packets(ok(2))


def stamping_line():
    statements = (
        Relayed(0, 0, b"", b"DELETE FROM t", False, writes=True),
        Relayed(0, 0, b"", b"COMMIT", False, commits=True),
        Relayed(5, 9, b"\x08\0", b"", False, writes=True),
    )
    return Line(statements=statements, stamps=Stamps(*templates("a@h", "ff"), 9))


def exchange(line, command, *replies):
    """Send a command, answer each request that it causes, and return those requests. The client must get the last reply."""
    line.client.sendall(command)
    requests = []
    for reply in replies:
        requests.append(line.next_of(line.server))
        assert requests[-1] == packets(requests[-1][4:], first=0)
        line.server.sendall(reply)
    assert line.next_of(line.client) == replies[-1]
    return requests


def test_only_what_commits_changes_is_stamped():
    with stamping_line() as line:
        began_us = time.time_ns() // 1000
        [alone] = exchange(line, WRITE, BETWEEN)
        assert alone.endswith(b"*/DELETE FROM t")
        assert exchange(line, COMMIT, IN_TRANSACTION) == [COMMIT]
        assert exchange(line, WRITE, IN_TRANSACTION) == [WRITE]
        assert len(exchange(line, EXECUTE, IN_TRANSACTION)[0]) == len(EXECUTE)
        savepoint, commit = exchange(line, COMMIT, packets(ok(3, insert_id=b"\1")), IN_TRANSACTION)
        assert commit == COMMIT and exchange(line, COMMIT, BETWEEN) == [COMMIT]
        stamps = [stamp for each in (alone, savepoint) for stamp in stamps_in(each[5:])]
        assert [(each.user, each.tag) for each in stamps] == [("a@h", "ff00000000000a"), ("a@h", "ff00000000000b")]
        assert began_us <= stamps[0].time_us <= stamps[1].time_us <= time.time_ns() // 1000
        line.client.sendall(EXECUTE)  # its text would have to carry the stamp
        left = line.over()
        assert (left.unanswered, left.tags, left.needs_stamp, left.insert_id) == (EXECUTE, 11, False, 0)


def test_a_commit_whose_savepoint_fails_is_left_unsent():
    with stamping_line() as line:
        exchange(line, COMMIT, IN_TRANSACTION)
        exchange(line, WRITE, IN_TRANSACTION)
        line.client.sendall(COMMIT)
        assert line.next_of(line.server).startswith(b"SAVEPOINT", 5)
        line.server.sendall(refusal := packets(b"\xff\x25\x05#70100interrupted"))
        left = line.over()
        assert (left.is_stamping, left.payload, left.reply, waiting_at(line.server)) == (True, COMMIT[4:], refusal, b"")


@pytest.mark.parametrize("reason", ["the time is up", "a ground has changed"])
def test_nothing_is_handed_on_that_may_be_refused_by_now(reason):
    with Line(allowed_s=-1 if reason == "the time is up" else WAIT_S) as line:
        if reason == "a ground has changed":
            line.generation_check.rise()
        line.client.sendall(QUERY)
        assert line.over().unanswered == QUERY and waiting_at(line.server) == b""


def test_damaged_commands():
    rng = random.Random(1)
    handed_on = 0
    for _ in range(1_500):
        with Line() as line:
            line.client.sendall(command := damaged(rng, rng.choice([QUERY, EXECUTE])))
            there = line.next_of(line.server)
            if there:
                handed_on += 1
                assert len(there) == len(command) and Left(*line.offload.take_back()).payload == command[4:]
                assert there[4] == 0x17 or there[4:].startswith(b"\x03SELECT ") and there.count(b"'") == 2
            else:
                assert line.over().unanswered == command
    assert 400 < handed_on < 1_100


def test_damaged_replies():
    """Any reply that the thread forwards is also complete according to the Python parser."""
    rng = random.Random(2)
    cases = [case for case in CASES.values() if case[1] == FIRST]
    given = 0
    for _ in range(3_000):
        deprecate_eof, _, reply, _ = rng.choice(cases)
        reply = damaged(rng, reply)
        with Line(deprecate_eof=deprecate_eof) as line:
            line.client.sendall(QUERY)
            assert line.next_of(line.server) == QUERY
            line.server.sendall(reply)
            line.server.shutdown(socket.SHUT_WR)
            left, told = line.over(), waiting_at(line.client)
        assert (told, left.reply, left.under_way) in ((reply, b"", NOT_UNDER_WAY), (b"", reply, 0))
        if told:
            given += 1
            end = ResponseParser(deprecate_eof)
            assert end.feed(told) == DONE and not end.error
            assert (left.status, left.warnings, left.insert_id) == (end.status, end.warnings, end.insert_id)
    assert 500 < given < 2_000


class TestShards:
    """Four shards, of which the second has no connection and the last has not prepared the statement."""

    OWNERS = bytes(random.Random(4).choices(range(4), k=SLOTS))
    TYPES = b"\xfe\0\x08\0"
    STATEMENTS = (
        Relayed(0, 0, b"", b"SELECT \x07, \x01", True, 1), Relayed(0, 0, b"", b"DO \x01", True),
        Relayed(5, 10, TYPES, b"", True, 1, b"tq", b"".join([id_.to_bytes(4, "little") for id_ in (11, 12, 0)])),
    )  # fmt: skip

    @pytest.fixture
    def route(self):
        """Provide a function that returns the shard that gets a command and the bytes that it gets, or None."""
        library, (client, offloaded) = native.compiled(), socket.socketpair()
        pairs = {shard: socket.socketpair() for shard in (0, 2, 3)}
        lines = [(pairs[shard][1].fileno() if shard in pairs else -1, None) for shard in range(4)]
        thread = library.RelayThread()
        thread.allow_until(time.monotonic() + WAIT_S)

        def routed(command):
            notifier = library.Notifier()
            offload = thread.offload_socket(
                OffloadedSocket(offloaded.fileno(), None, notifier, 1 << 20), (), *lines[0], True, 2, 0, self.STATEMENTS, self.OWNERS,
                tuple(lines[1:]), NO_STAMPS,
            )  # fmt: skip
            client.sendall(command)
            [ready] = select.select([notifier, *[far for far, _ in pairs.values()]], [], [], WAIT_S)[0]
            if ready is notifier:
                assert Left(*offload.take_back()).unanswered == command
                return None
            there = ready.recv(1 << 20)
            ready.sendall(reply := packets(ok()))
            assert client.recv(1 << 20) == reply
            shard = Left(*offload.take_back()).shard
            assert ready is pairs[shard][0]
            return shard, there

        yield routed
        thread.close()
        for each in (client, offloaded, *[end for pair in pairs.values() for end in pair]):
            each.close()

    def execution(self, number, key, types=b"", nulls=b"\0"):
        head = b"\x17" + bytes([number]) + b"\0\0\0\0\1\0\0\0" + nulls + (b"\1" + types if types else b"\0")
        return packets(head + b"\2ab" + key.to_bytes(8, "little", signed=True), first=0)

    def test_a_key_goes_to_the_owner_of_its_slot(self, route):
        rng, slot = random.Random(5), slot_function((), str)
        for _ in range(400):
            key, types = rng.getrandbits(rng.choice([8, 31])), rng.choice([b"", self.TYPES])
            query, shard = packets(f"\x03SELECT '7', {key}".encode(), first=0), self.OWNERS[slot((key,))]
            assert route(query) == ((shard, query) if shard != 1 else None)
            key = rng.getrandbits(64) - 2**63
            shard = self.OWNERS[slot((key,))]
            assert route(self.execution(5, key, types)) == (
                (shard, self.execution(10 + shard, key, types)) if shard in (0, 2) else None
            )
        assert route(packets(b"\x03DO 77", first=0))[0] == 0

    def test_other_types_and_null_are_left_to_the_loop(self, route):
        key = next(key for key in range(99) if route(self.execution(5, key)))
        assert route(self.execution(5, key, b"\xfe\0\x05\0")) is None
        assert route(self.execution(5, key, nulls=b"\2")) is None
        rng = random.Random(6)
        for _ in range(500):
            route(damaged(rng, self.execution(5, key, self.TYPES)))


class TestTls:
    @pytest.fixture
    def tls(self, tmp_path):
        made = Tls(certificates_in(tmp_path))
        if made.records is None:
            pytest.skip("this Python keeps its OpenSSL to itself")
        return made

    def asked(self, line, tls):
        line.client.sendall(QUERY)
        tls.to_backend.write(line.next_of(line.server))
        assert tls.backend.read() == QUERY

    def test_records_come_in_any_pieces_and_python_goes_on(self, tls):
        rng = random.Random(3)
        with Line(tls) as line:
            for rows in (0, 1, 70, 300):
                self.asked(line, tls)
                reply = packets(b"\x01", COLUMN, *[b"\xfa" + b"x" * 250] * rows, END)
                records = tls.sealed(reply)
                while records:
                    records = records[line.server.send(records[: rng.choice([1, 5, 900, 20_000])]) :]
                told = b""
                while len(told) < len(reply):
                    told += line.next_of(line.client)
                assert told == reply
            self.asked(line, tls)
            records = tls.sealed(b"half") + tls.sealed(b" and half")
            line.server.sendall(records[:-3])
            line.server.shutdown(socket.SHUT_WR)
            assert line.over().reply == b"half"
        tls.to_node.write(records[-3:])
        assert tls.node.read() == b" and half"

    def test_a_record_that_was_changed_ends_the_line(self, tls):
        with Line(tls) as line:
            self.asked(line, tls)
            records = tls.sealed(packets(ok()))
            line.server.sendall(records[:-1] + bytes([records[-1] ^ 1]))
            left = line.over()
            assert (left.under_way, left.reply, waiting_at(line.client), line.offloaded_server.recv(1)) == (0, b"", b"", b"")
