"""Host name lookups while names vanish, move or take long."""

from __future__ import annotations

import asyncio
import socket
import threading
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fauna.cluster.mariadb.acknowledgement_gate import AcknowledgementGate
from fauna.cluster.topology import Group, Member
from fauna.coordinator import host_lookup
from fauna.coordinator.host_lookup import connect, look_up, open_connection
from fauna.coordinator.protocol import Versioned
from tests.harness.local_cluster import until


class Resolver:
    """A resolver that knows `names`, and hangs for all others until the test ends."""

    def __init__(self) -> None:
        self.names: dict[str, list[str] | int] = {}
        self.asked: list[str] = []
        self.ended = threading.Event()
        self.real = socket.getaddrinfo

    def __call__(self, host: str, port: int | None, *arguments: int, **options: int) -> list[tuple[object, ...]]:
        if not host.endswith(".test"):
            return self.real(host, port, *arguments, **options)
        self.asked.append(host)
        found = self.names.get(host)
        if found is None:
            self.ended.wait()
        if not isinstance(found, list):
            raise socket.gaierror(found or socket.EAI_AGAIN, "no answer")
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (each, 0)) for each in found]


@pytest.fixture
def resolver(monkeypatch: pytest.MonkeyPatch) -> Iterator[Resolver]:
    made = Resolver()
    monkeypatch.setattr(socket, "getaddrinfo", made)
    monkeypatch.setattr(host_lookup, "_lookups", {})
    monkeypatch.setattr(host_lookup, "_suggested", {})
    monkeypatch.setattr(host_lookup, "_FRESH_S", -1)
    yield made
    made.ended.set()


def test_a_hanging_lookup_is_made_once_and_delays_no_other(resolver: Resolver) -> None:
    resolver.names["up.test"] = ["127.0.0.1"]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        for _ in range(3):
            with pytest.raises(OSError, match="cannot resolve the name 'gone.test'"):
                connect(("gone.test", port), 0.01)

        async def both() -> None:
            stuck = [asyncio.create_task(open_connection(asyncio.Protocol(), "gone.test", port)) for _ in range(50)]
            await open_connection(asyncio.Protocol(), "up.test", port)
            assert not any(task.done() for task in stuck)

        asyncio.run(both())
    assert resolver.asked.count("gone.test") == 1


def test_the_last_address_serves_until_the_resolver_says_otherwise(resolver: Resolver) -> None:
    resolver.names["a.test"] = ["127.0.0.1"]
    assert look_up("a.test").addresses(60) == ["127.0.0.1"]
    resolver.names["a.test"] = socket.EAI_AGAIN
    assert look_up("a.test").addresses(60) == ["127.0.0.1"]
    resolver.names["a.test"] = ["127.0.0.2"]
    until(lambda: look_up("a.test").addresses(60) == ["127.0.0.2"], "the new address is not used")
    del resolver.names["a.test"]
    assert look_up("a.test").addresses(60) == ["127.0.0.2"]


def test_a_published_address_serves_while_the_resolver_hangs(resolver: Resolver) -> None:
    for ip in ("127.0.0.2", "127.0.0.3"):
        group = Group("cluster", members={"a": Member("a.test:1", "a.test:2", ips=(ip,))})
        assert Group.stored_in(Versioned(group.to_json(), 1)) == group
        assert look_up("a.test").addresses(60) == [ip]


def test_a_replica_reaches_its_primary_at_the_address_that_listens(resolver: Resolver, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket() as reserved:
        port = listener.getsockname()[1]
        reserved.bind(("127.0.0.2", port))
        listener.settimeout(60)
        with closing(AcknowledgementGate(f"a.test:{port}", tmp_path)) as gate:
            resolver.names["a.test"] = ["127.0.0.2"]
            with socket.create_connection(gate.address, 60) as replica:
                assert replica.recv(1) == b""
            resolver.names["a.test"] = ["127.0.0.2", "127.0.0.1"]
            until(lambda: len(look_up("a.test").addresses(60)) == 2, "the old address is kept")
            with socket.create_connection(gate.address, 60) as replica, listener.accept()[0] as primary:
                primary.sendall(b"!")
                assert replica.recv(1) == b"!"
