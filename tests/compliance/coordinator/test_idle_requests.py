"""The requests that an idle node sends to the coordinator."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any

import pytest

from tests.harness.coordinators import CoordinatorServers
from tests.harness.server import NotAvailable


def _running(service: str) -> Iterator[CoordinatorServers]:
    try:
        started = CoordinatorServers(service, 1)
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with started:
        yield started


@pytest.fixture(scope="module")
def etcd_servers() -> Iterator[CoordinatorServers]:
    yield from _running("etcd")


@pytest.fixture
def etcd(etcd_servers: CoordinatorServers, request: pytest.FixtureRequest) -> Iterator[Any]:
    coordinator = etcd_servers.open(request.function.__name__)
    yield coordinator
    coordinator.close()


@pytest.fixture
def zookeeper() -> Iterator[Any]:
    for servers in _running("zookeeper"):
        coordinator = servers.open("idle")
        yield coordinator
        coordinator.close()


def test_a_heartbeat_is_one_request_to_etcd_until_a_key_changes(etcd: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    lease = etcd.acquire_lease("node/a", "a", 60)
    assert etcd.keep_alive(lease, 60)
    paths, ask = [], etcd._gateway.ask
    monkeypatch.setattr(etcd._gateway, "ask", lambda path, body: paths.append(path) or ask(path, body))
    assert etcd.keep_alive(lease, 60)
    assert paths == ["/v3/lease/keepalive"]
    assert etcd.renew_lease(lease, 60)
    assert paths[1:] == ["/v3/kv/range", "/v3/lease/keepalive"], "a lease that its holder relies on needs a quorum"
    ask("/v3/kv/deleterange", {"key": etcd._key("leases/node/a")})
    assert not etcd.keep_alive(lease, 60)


def test_a_heartbeat_writes_nothing_to_zookeeper(zookeeper: Any) -> None:
    lease = zookeeper.acquire_lease("node/a", "a", 60)
    client, holder = zookeeper._leases._main.client, zookeeper._path("leases", "node/a") + "/holder"
    assert zookeeper.keep_alive(lease, 60)
    assert client.exists(holder).version == 0
    assert zookeeper.renew_lease(lease, 60)
    assert client.exists(holder).version == 1, "a lease that its holder relies on needs a quorum"
    client.delete(holder)
    assert not zookeeper.keep_alive(lease, 60)


@pytest.mark.parametrize("first", [None, {"canceled": True, "header": {"revision": "99999"}}, {"header": {"revision": "0"}}])
def test_watchers_poll_while_etcd_streams_no_changes(etcd: Any, monkeypatch: pytest.MonkeyPatch, first: Any) -> None:
    """The stream cannot be opened, is refused, or comes from an etcd that has lost data."""
    monkeypatch.setattr(etcd._gateway, "stream", lambda *_: [{"result": {"created": True, **first}}] if first else [])
    told = threading.Event()
    etcd.watch("topology", told.set)
    assert told.wait(30)


def test_watchers_do_not_poll_while_the_stream_works(etcd: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    opened, told, stream = threading.Semaphore(0), threading.Event(), etcd._gateway.stream
    monkeypatch.setattr(etcd._gateway, "stream", lambda path, body, _: opened.release() or islice(stream(path, body, 30), 1))
    monkeypatch.setattr("fauna.coordinator.etcd_gateway._STREAM_OPEN_S", 30)
    etcd.watch("topology", told.set)
    assert all(opened.acquire(timeout=30) for _ in range(3))
    assert not told.is_set()


def test_a_local_etcd_has_one_go_processor_and_coarse_timers(etcd_servers: CoordinatorServers) -> None:
    process = Path(f"/proc/{etcd_servers.processes[0].pid}")
    assert (process / "comm").read_text() == "etcd\n", "the supervisor must be able to signal etcd itself"
    try:
        slack_ns, environment = int((process / "timerslack_ns").read_text()), (process / "environ").read_bytes()
    except PermissionError:
        pytest.skip("reading another process's timer slack needs CAP_SYS_NICE")
    assert slack_ns == 20_000_000 and b"GOMAXPROCS=1" in environment.split(b"\0")
