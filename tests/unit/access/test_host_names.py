"""A client's host name counts only if it resolves back to the client's address."""

from __future__ import annotations

import asyncio
import socket
from typing import Any

import pytest

from fauna.access.host_names import HostNames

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
