"""The C thread that writes for a busy event loop: each socket gets exactly its own bytes, in order."""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
import uvloop

from fauna import native
from fauna.scheduler.writer import SocketWriters
from tests.harness import faunadb

pytestmark = pytest.mark.skipif(
    not native.HAS_SOCKET_THREADS or len(os.sched_getaffinity(0)) < 2, reason="the sender needs Linux and two processors"
)
LOOPS = {"uvloop": uvloop.new_event_loop, "asyncio": asyncio.new_event_loop}


class Counted:
    """A transport that counts how often it is written to."""

    def __init__(self, transport):
        self.transport, self.writes = transport, 0

    def write(self, data):
        self.writes += 1
        self.transport.write(data)

    def __getattr__(self, name):
        return getattr(self.transport, name)


class Line(asyncio.Protocol):
    """The local end of a socket pair; `peer` is the other end."""

    def __init__(self, socket_writers, peer):
        self.socket_writers, self.peer, self.written = socket_writers, peer, bytearray()

    def connection_made(self, transport):
        self.transport = Counted(transport)
        self.socket_writer = self.socket_writers.of(self.transport)

    def connection_lost(self, exc):
        self.socket_writer.release()

    def write(self, data):
        self.written += data
        self.socket_writer.write(data)

    def close(self):
        self.socket_writer.release()
        self.transport.close()

    async def all_read(self):
        read = bytearray()
        with self.peer:
            while piece := await asyncio.get_running_loop().sock_recv(self.peer, 1 << 16):
                read += piece
        return read


async def line(socket_writers, room_bytes=1 << 18):
    ours, peer = socket.socketpair()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, room_bytes)
    peer.setblocking(False)
    _, made = await asyncio.get_running_loop().connect_accepted_socket(lambda: Line(socket_writers, peer), ours)
    return made


def run(story, loop="uvloop"):
    async def with_socket_writers():
        socket_writers = SocketWriters(asyncio.get_running_loop())
        try:
            await asyncio.wait_for(story(socket_writers), 60)
        finally:
            socket_writers.close()

    with asyncio.Runner(loop_factory=LOOPS[loop]) as runner:
        runner.run(with_socket_writers())


def at_random(seed, loop):
    """Short and long bytes, sockets that are full, and new ones that get the descriptors of those that were closed."""
    dice = random.Random(seed)

    async def story(socket_writers):
        lines = [await line(socket_writers, dice.choice([1, 1 << 18])) for _ in range(dice.choice([3, 8, 50]))]
        ended = []
        for _ in range(3000):
            at = dice.randrange(len(lines))
            lines[at].write(dice.randbytes(dice.choices([0, 11, 900, 9000, 40_000], [1, 60, 30, 5, 1])[0]))
            if dice.random() < 0.01:
                lines[at].close()
                ended.append((lines[at], asyncio.create_task(lines[at].all_read())))
                lines[at] = await line(socket_writers, dice.choice([1, 1 << 18]))
            elif dice.random() < 0.1:
                await asyncio.sleep(0)
        for each in lines:
            each.close()
            ended.append((each, asyncio.create_task(each.all_read())))
        for each, reading in ended:
            assert await reading == each.written

    run(story, loop)


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("seed", range(6))
def test_all_bytes_come_in_their_order(seed, loop):
    at_random(seed, loop)


@pytest.mark.long
def test_the_same_with_many_seeds():
    for seed in range(6, 600):
        at_random(seed, "uvloop")


@pytest.mark.parametrize("loop", LOOPS)
def test_what_a_full_socket_has_not_taken_follows_without_another_write(loop):
    async def story(socket_writers):
        lines = [await line(socket_writers, 1) for _ in range(8)]
        for each, data in [(each, os.urandom(30_000)) for each in lines]:
            each.write(data)
        for each in lines:
            read = bytearray()
            while len(read) < len(each.written):
                read += await asyncio.get_running_loop().sock_recv(each.peer, 1 << 16)
            assert read == each.written
            each.close()
            assert await each.all_read() == b""

    run(story, loop)


@pytest.mark.parametrize("loop", LOOPS)
def test_nothing_is_sent_on_the_descriptor_of_a_transport_that_has_failed(loop):
    async def story(socket_writers):
        failed = await line(socket_writers)
        failed.transport.abort()  # `connection_lost` follows in the loop's next iteration
        pair = socket.socketpair()  # under uvloop, one of them gets the descriptor
        with contextlib.suppress(RuntimeError):
            failed.write(b"late")
        for each in pair:
            with pytest.raises(BlockingIOError):
                each.recv(4, socket.MSG_DONTWAIT)
        for each in pair:
            each.close()
        assert await failed.all_read() == b""

    run(story, loop)


@pytest.mark.parametrize(("count", "is_sent_for_it"), [(1, False), (3, False), (8, True)])
def test_the_loop_sends_for_few_clients_itself(count, is_sent_for_it):
    async def story(socket_writers):
        lines = [await line(socket_writers) for _ in range(count)]
        threads = set(os.listdir("/proc/self/task"))
        for each in lines * 50:
            each.write(b"reply")
        assert bool(set(os.listdir("/proc/self/task")) - threads) is is_sent_for_it
        assert is_sent_for_it or not any(each.transport.writes for each in lines)
        socket_writers.close()  # with bytes on their way
        for each in lines:
            each.write(b"last")
            each.close()
            assert await each.all_read() == each.written

    run(story)


def test_a_peer_that_is_gone_harms_no_other():
    async def story(socket_writers):
        lines = [await line(socket_writers) for _ in range(8)]
        gone = lines[5]
        gone.peer.close()
        for _ in range(20):
            for each in lines:
                if not each.transport.is_closing():
                    each.write(b"reply")
            await asyncio.sleep(0)
        for each in lines:
            each.close()
            assert each is gone or await each.all_read() == each.written

    run(story)


def test_clients_of_a_server_get_their_own_answers():
    def ask(number):
        with server.connect() as connection, connection.cursor() as cursor:
            for turn in range(150):
                length = (5, 3000, 50_000)[turn % 7 // 3]
                cursor.execute("SELECT %s, %s, REPEAT('x', %s)", (number, turn, length))
                assert cursor.fetchall() == ((number, turn, "x" * length),)

    with faunadb.start() as server, ThreadPoolExecutor(8) as clients:
        list(clients.map(ask, range(8)))
