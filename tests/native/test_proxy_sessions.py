"""The rules of a data node's proxy, which hold alike in its relay threads and on its event loop, with and without TLS."""

from __future__ import annotations

import contextlib
import random
import socket
import struct
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import native
from fauna.cluster.certificates import make_authority, make_certificate
from fauna.cluster.failover.fence import NOT_DONE
from fauna.cluster.proxy.protocol import (
    CURRENT,
    FILE_FOLLOWS,
    OVERTAKEN,
    RAISE_VERSION,
    UNCHECKED,
    USE_VERSION,
    command,
    notice,
)
from fauna.operating_system import boottime_s, raise_open_files_limit
from tests.native.proxy_sessions import OK, WAIT_S, Ends, RunningProxy, is_silent, packet, read, read_packet, until

SELECT = packet(b"\x03SELECT 1")
CLOSE = packet(b"\x19\1\0\0\0")
LONG = 0xFFFFFF


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("certificates")
    make_authority(directory, "test")
    make_certificate(directory, directory / "node", "node", ["127.0.0.1"])
    return directory / "node"


@pytest.fixture(params=["c-tls", "c-plain", "python-tls", "python-plain"])
def proxy(request: pytest.FixtureRequest, certificates: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[RunningProxy]:
    if request.param.startswith("python"):
        monkeypatch.setattr(native, "HAS_SOCKET_THREADS", False)
    elif not native.HAS_SOCKET_THREADS:
        pytest.skip("the threads exist only on Linux")
    running = RunningProxy(certificates if request.param.endswith("tls") else None)
    yield running
    running.close()
    assert running.failures == []


only_in_c = pytest.mark.parametrize("proxy", ["c-tls", "c-plain"], indirect=True)


def forward(ends: Ends, sent: bytes = SELECT) -> None:
    ends.node.sendall(sent)
    assert read(ends.server, len(sent)) == sent


def exchange(ends: Ends, sent: bytes = SELECT) -> None:
    forward(ends, sent)
    ends.server.sendall(OK)
    assert read_packet(ends.node) == OK


def errno_in(reply: bytes) -> int:
    assert reply[4] == 0xFF
    return int.from_bytes(reply[5:7], "little")


def is_closed(*connections: socket.socket) -> bool:
    """Return whether the connections end without another byte."""
    return all(read(each, 1) == b"" for each in connections)


@contextlib.contextmanager
def sending(connection: socket.socket, data: bytes) -> Iterator[threading.Thread]:
    def send() -> None:
        with contextlib.suppress(OSError):
            connection.sendall(data)

    thread = threading.Thread(target=send)
    thread.start()
    yield thread
    thread.join(WAIT_S)


def raise_version(proxy: RunningProxy, version: int) -> None:
    control = proxy.connect()
    control.node.sendall(command(RAISE_VERSION, version))
    assert read_packet(control.node) == notice(CURRENT, version)


# --- relaying ---


@only_in_c
def test_a_thread_relays_while_the_event_loop_is_blocked(proxy: RunningProxy) -> None:
    ends = proxy.connect()
    continues = proxy.stall()
    exchange(ends, CLOSE + packet(b"\x03\n  SELECT 1"))
    ends.node.sendall(command(USE_VERSION, 3))
    exchange(ends)
    reply = bytes(5_000_000)
    with sending(ends.server, reply):
        assert read(ends.node, len(reply)) == reply
    continues.set()


def test_a_stream_may_be_cut_anywhere(proxy: RunningProxy) -> None:
    ends, rng = proxy.connect(), random.Random(1)
    commands = [SELECT, CLOSE, packet(b"\x03 \n keep"), packet(b"\x03  "), packet(b"\x0e"), packet(b""), packet(b"\xe0 long")]
    for _ in range(3):
        rng.shuffle(commands)
        stream = b"".join(command(USE_VERSION, 7) + each for each in commands)
        while stream:
            size = rng.randint(1, 9)
            ends.node.sendall(stream[:size])
            stream = stream[size:]
            time.sleep(0.0003)
        assert read(ends.server, sum(map(len, commands))) == b"".join(commands)
    proxy.settle(ends)


@pytest.mark.parametrize("size", [LONG, LONG + 10])
def test_a_command_of_several_packets_is_one_command(proxy: RunningProxy, size: int) -> None:
    ends = proxy.connect()
    sent = packet((b"\x03" + bytes(LONG - 1) + command(RAISE_VERSION, 9)[4:])[:size])
    with sending(ends.node, sent + SELECT):
        assert read(ends.server, len(sent + SELECT)) == sent + SELECT
    assert proxy.sessions.catalog_version == 0


@pytest.mark.parametrize("towards_node", [True, False])
def test_a_slow_reader_stops_the_writer(proxy: RunningProxy, towards_node: bool) -> None:
    ends, other = proxy.connect(), proxy.connect()
    writer, reader = (ends.server, ends.node) if towards_node else (ends.node, ends.server)
    data = packet(b"\x03" + random.Random(2).randbytes(1 << 20) * 24)
    with sending(writer, data) as thread:
        thread.join(0.2)
        assert thread.is_alive()
        exchange(other)
        assert read(reader, len(data)) == data


@pytest.mark.parametrize(("first", "announced"), [(2, False), (2, True), (0, True)])
def test_no_packet_of_a_file_is_taken_for_a_command(proxy: RunningProxy, first: int, announced: bool) -> None:
    ends = proxy.connect()
    ends.node.sendall(command(USE_VERSION, 0))
    exchange(ends)
    raise_version(proxy, 1)
    contents = [command(RAISE_VERSION, 9)[4:]] * 300 + [b"\x03KILL 1"] * 256 + [command(USE_VERSION, 9)[4:]] * 256 + [b""]
    ends.node.sendall(command(FILE_FOLLOWS) if announced else b"")
    exchange(ends, b"".join(packet(content, first + n) for n, content in enumerate(contents)))
    ends.node.sendall(SELECT)
    assert read_packet(ends.node) == notice(CURRENT, 1) and proxy.killed == []


# --- disconnects ---


def test_the_last_bytes_of_a_closing_server_are_delivered(proxy: RunningProxy) -> None:
    ends = proxy.connect()
    ends.server.sendall(OK)
    ends.server.close()
    assert read_packet(ends.node) == OK and is_closed(ends.node)
    until(lambda: not proxy.sessions.by_connection)


def test_abrupt_disconnects_free_the_session(proxy: RunningProxy) -> None:
    rng = random.Random(3)
    for _ in range(8):
        ends = proxy.connect()
        for each in (ends.node, ends.server):
            each.settimeout(0.005)
            with contextlib.suppress(TimeoutError):
                each.sendall(packet(bytes(LONG))[: rng.choice([0, 2, 5, 70_000, 6_000_000])])
            each.settimeout(WAIT_S)
        gone, other = rng.sample([ends.node, ends.server], 2)
        gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        gone.close()
        with contextlib.suppress(ConnectionError):
            while other.recv(1 << 20):
                pass
        until(lambda: not proxy.sessions.by_connection)


@pytest.mark.parametrize("proxy", ["c-tls", "python-tls"], indirect=True)
def test_an_invalid_tls_record_ends_the_session(proxy: RunningProxy) -> None:
    ends = proxy.connect()
    socket.socket.sendall(ends.node, b"\x17\3\3\0\x20" + bytes(32))
    assert is_closed(ends.server)


@pytest.mark.parametrize("proxy", ["c-plain"], indirect=True)
def test_threads_take_a_thousand_sessions(proxy: RunningProxy) -> None:
    raise_open_files_limit()
    sessions = [proxy.connect() for _ in range(1100)]
    continues = proxy.stall()
    for ends in sessions:
        exchange(ends)
    continues.set()


# --- fencing ---


@pytest.mark.parametrize("how", ["shut", "expired"])
def test_a_fenced_proxy_passes_no_reply_and_no_command(proxy: RunningProxy, how: str) -> None:
    committing, idle, streaming, loading = (proxy.connect() for _ in range(4))
    forward(committing)
    exchange(streaming)
    forward(loading, SELECT[:-1])
    continues = proxy.stall()
    if how == "shut":
        proxy.fence.shut()
    else:
        proxy.fence.extend(boottime_s() + 0.01)
        time.sleep(0.02)
    committing.server.sendall(OK)
    streaming.server.sendall(OK)
    idle.node.sendall(SELECT)
    loading.node.sendall(SELECT[-1:])
    assert is_silent(committing.node)
    continues.set()
    assert is_closed(committing.node, committing.server, streaming.node, loading.server)
    assert errno_in(read_packet(idle.node)) == NOT_DONE and is_silent(idle.server)
    idle.node.sendall(command(RAISE_VERSION, 0))
    assert errno_in(read_packet(idle.node)) == NOT_DONE


def test_no_command_runs_after_long_data_was_lost(proxy: RunningProxy) -> None:
    ends = proxy.connect()
    proxy.fence.shut()
    ends.node.sendall(packet(b"\x18\1\0\0\0\0\0data"))
    assert is_closed(ends.server)
    proxy.fence.open_for(1, 0, is_primary=True, until_s=float("inf"))
    ends.node.sendall(SELECT)
    assert errno_in(read_packet(ends.node)) == NOT_DONE and is_closed(ends.node)


def test_draining_lets_running_commands_finish(proxy: RunningProxy) -> None:
    running, idle, hanging = proxy.connect(), proxy.connect(), proxy.connect()
    forward(idle, CLOSE)
    assert proxy.sessions.quiet
    forward(running, SELECT[:-1])
    proxy.fence.draining = True
    assert not proxy.sessions.quiet
    idle.node.sendall(SELECT)
    assert errno_in(read_packet(idle.node)) == NOT_DONE
    exchange(running, SELECT[-1:])
    assert proxy.sessions.quiet
    proxy.fence.draining = False
    forward(hanging)
    proxy.call(proxy.sessions.dismiss)
    assert is_closed(idle.server, running.server) and is_silent(hanging.server)
    running.node.sendall(SELECT)
    assert errno_in(read_packet(running.node)) == NOT_DONE and is_closed(running.node)
    proxy.call(proxy.sessions.end)
    assert is_closed(hanging.node, hanging.server)


# --- KILL ---


@pytest.mark.parametrize("text", [b"KILL QUERY 1", b" \n\tkill soft query 1 ;"])
def test_a_result_is_withheld_until_every_kill_has_ended(proxy: RunningProxy, text: bytes) -> None:
    victim, killers = proxy.connect(), [proxy.connect(), proxy.connect()]
    forward(victim)
    for number, killer in enumerate(killers, 1):
        killer.node.sendall(packet(b"\x03" + text)[:6])
        killer.node.sendall(packet(b"\x03" + text)[6:])
        until(lambda: proxy.killed == [1] * number)  # noqa: B023 (called at once)
    victim.server.sendall(OK)
    for _ in killers:
        assert is_silent(victim.node)
        proxy.kill_ends.release()
    assert [read_packet(each.node) for each in (victim, *killers)] == [OK] * 3
    assert is_silent(killers[0].server)
    proxy.settle(victim)
    proxy.settle(killers[0])


@pytest.mark.parametrize(("text", "fails"), [(b"KILL 1", False), (b"KILL QUERY 1", True)])
def test_a_kill_that_closes_or_fails_loses_the_result(proxy: RunningProxy, text: bytes, fails: bool) -> None:
    victim, killer = proxy.connect(), proxy.connect()
    proxy.kill_fails = fails
    forward(victim)
    killer.node.sendall(packet(b"\x03" + text))
    until(lambda: proxy.killed)
    victim.server.sendall(OK)
    proxy.kill_ends.release()
    assert is_closed(victim.node) and (read_packet(killer.node) == OK) != fails
    killer.node.sendall(packet(b"\x03KILL 1"))
    assert errno_in(read_packet(killer.node)) == 1094


# --- the catalog version ---


def test_a_command_of_an_older_catalog_version_is_not_forwarded(proxy: RunningProxy) -> None:
    ends, exempt = proxy.connect(), proxy.connect()
    ends.node.sendall(command(USE_VERSION, 4))
    exchange(ends)
    raise_version(proxy, 5)
    exchange(exempt)
    for sent in (SELECT, packet(b"\x03" + bytes(300_000)), packet(b"\x03KILL 2")):
        proxy.settle(ends)
        ends.node.sendall(sent)
        assert read_packet(ends.node) == notice(CURRENT, 5)
    forward(ends, CLOSE)
    for version in (5, 6, UNCHECKED):
        ends.node.sendall(command(USE_VERSION, version))
        exchange(ends)


def test_the_catalog_version_only_grows(proxy: RunningProxy) -> None:
    raise_version(proxy, 5)
    ends = proxy.connect()
    ends.node.sendall(command(RAISE_VERSION, 2))
    assert read_packet(ends.node) == notice(CURRENT, 5)
    ends.node.sendall(command(200))
    assert errno_in(read_packet(ends.node)) == 1047


def test_a_reply_is_marked_once_if_the_version_rose_before_it(proxy: RunningProxy) -> None:
    ends = proxy.connect()
    ends.node.sendall(command(USE_VERSION, 0))
    forward(ends)
    raise_version(proxy, 1)
    ends.server.sendall(OK)
    assert read_packet(ends.node) == notice(OVERTAKEN, 1) and read_packet(ends.node) == OK
    raise_version(proxy, 2)
    ends.server.sendall(OK)
    assert read_packet(ends.node) == OK
