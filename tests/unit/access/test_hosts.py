"""Matching a client's address to an account."""

from __future__ import annotations

import asyncio
import socket
from typing import Any

import pytest

from fauna.access.acl import AclSnapshot, Name, StoredAccount
from fauna.access.host_names import HostNames
from fauna.access.hosts import fits, needs_host_name


@pytest.mark.parametrize(
    ("host", "client", "name", "expected"),
    [
        ("%", "10.0.0.1", "", True),
        ("localhost", "localhost", "", True),
        ("127.0.0.1", "localhost", "", True),
        ("::1", "localhost", "", True),
        ("localhost", "10.0.0.1", "", False),
        ("192.168.%", "192.168.3.4", "", True),
        ("192.168.%", "192.169.3.4", "", False),
        ("192.168._.4", "192.168.3.4", "", True),
        ("10.1.0.0/255.255.0.0", "10.1.200.7", "", True),
        ("10.1.0.0/255.255.0.0", "10.2.200.7", "", False),
        ("10.1.0.9/255.255.0.0", "10.1.0.9", "", False),
        ("10.1.0.0/16", "10.1.200.7", "", True),
        ("fd00::/8", "fd12::7", "", True),
        ("fd00::/8", "10.1.2.3", "", False),
        ("db.example.com", "10.0.0.1", "DB.example.com", True),
        ("%.example.com", "10.0.0.1", "db.example.com", True),
        ("%.example.com", "10.0.0.1", "db.example.org", False),
        ("db.example.com", "10.0.0.1", "", False),
        ("nonsense/9", "10.0.0.1", "", False),
    ],
)
def test_which_clients_an_accounts_host_lets_in(host: str, client: str, name: str, expected: bool) -> None:
    assert fits(host, client, name) is expected


def test_the_account_whose_host_says_most_is_taken() -> None:
    hosts = ["%", "192.%", "192.168.%", "192.168.1.0/24", "192.168.1.7", "localhost"]
    acl = AclSnapshot({Name("ann", host): StoredAccount("ann", host, "", "x") for host in hosts} | {
        Name("bea", "%"): StoredAccount("bea", "%", "", "x")
    }, {})  # fmt: skip
    clients = ["192.168.1.7", "192.168.1.8", "192.168.2.1", "192.1.1.1", "10.0.0.1", "localhost"]
    found = [acl.find("ann", client) for client in clients]
    assert [each.host if each else None for each in found] == [
        "192.168.1.7", "192.168.1.0/24", "192.168.%", "192.%", "%", "localhost",
    ]  # fmt: skip
    assert acl.find("nobody", "localhost") is None and acl.find("", "localhost") is None


def test_names_are_asked_for_only_where_an_account_has_one() -> None:
    assert [host for host in ("%", "localhost", "10.%", "::1", "fd00::/8", "10.0.0.0/8", "db.example.com", "%.ch") if needs_host_name(host)] == [
        "db.example.com", "%.ch",
    ]  # fmt: skip


# A client's host name counts only if it resolves back to the client's address.
NAMES = {"10.0.0.1": "App.example.com.", "10.0.0.2": "app.example.com"}


class Resolver:
    """A fake of the event loop's name resolver."""

    def __init__(self, *, silent: bool = False) -> None:
        self.silent = silent
        self.asked = 0

    async def getnameinfo(self, address: tuple[str, int], flags: int = 0) -> tuple[str, str]:
        self.asked += 1
        if self.silent:
            await asyncio.sleep(60)
        if address[0] not in NAMES:
            raise socket.gaierror("nobody knows")
        return NAMES[address[0]], "0"

    async def getaddrinfo(self, host: str, port: None, **_: Any) -> list[Any]:
        assert host.lower().startswith("app.example.com")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("10.0.0.1", 0))]


def learned(monkeypatch: pytest.MonkeyPatch, resolver: Resolver, address: str) -> HostNames:
    names = HostNames()

    async def learn() -> None:
        loop = asyncio.get_running_loop()
        monkeypatch.setattr(loop, "getnameinfo", resolver.getnameinfo)
        monkeypatch.setattr(loop, "getaddrinfo", resolver.getaddrinfo)
        await names.learn(address)

    asyncio.run(learn())
    return names


@pytest.mark.parametrize(("address", "name"), [("10.0.0.1", "app.example.com"), ("10.0.0.2", ""), ("10.0.0.3", "")])
def test_names(monkeypatch: pytest.MonkeyPatch, address: str, name: str) -> None:
    names = learned(monkeypatch, Resolver(), address)
    assert names.of(address) == name and names.is_known(address) and not names.is_known("10.0.0.9")


def test_a_silent_resolver_holds_a_login_up_for_a_moment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fauna.access.host_names.LOOK_UP_S", 0.05)
    assert learned(monkeypatch, Resolver(silent=True), "10.0.0.1").of("10.0.0.1") == ""
