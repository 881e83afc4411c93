"""Host name lookups with a time limit, for connections within a cluster.

The name of a stopped container or pod is gone, and the system's resolver may then try for half a minute. Such a lookup must
delay neither a failover nor the lookups of other names. Each name therefore has at most one lookup in progress, in its own
thread, and callers wait for it only as long as they can afford. While the resolver is slow or down, they get the name's last
known addresses, so they must check that they have reached the right node. Some resolvers answer nothing while they look for a
dead name, so each node also publishes its own addresses, which `suggest` makes known.
"""

from __future__ import annotations

import asyncio
import ipaddress
import socket
import threading
import time
from typing import Final

_FRESH_S: Final = 0.5  # a restarted container has another address
_SLOW_S: Final = 0.05
_NAMES_MAX: Final = 4096
_POLL_S: Final = 0.002


class Lookup:
    """One lookup of a host.

    found   the addresses, once the lookup has succeeded
    former  the addresses that were last found or suggested
    """

    def __init__(self, host: str, former: list[str]) -> None:
        self.former = former
        self.expires_s = float("inf")
        self._host = host
        self._slow_s = time.monotonic() + _SLOW_S
        self.found: list[str] = [host] if _is_numeric(host) else []
        self._problem = "the lookup timed out"
        self._done = threading.Event()
        if self.found:
            self._done.set()
        else:
            threading.Thread(target=self._run, name="host lookup", daemon=True).start()

    def _run(self) -> None:
        began_s = time.monotonic()
        try:
            found = socket.getaddrinfo(self._host, None, type=socket.SOCK_STREAM)
            self.found = self.former = list(dict.fromkeys(str(each[4][0]) for each in found))
        except (OSError, ValueError) as problem:
            self._problem = str(problem)
        now_s = time.monotonic()
        rest_s = 2 * (now_s - began_s) if self.former and not self.found else 0.0  # a failing lookup must not hog the resolver
        self.expires_s = now_s + _FRESH_S + rest_s
        self._done.set()

    @property
    def is_ready(self) -> bool:
        """Return whether `addresses` has an outcome without waiting."""
        return self._done.is_set() or bool(self.former) and time.monotonic() >= self._slow_s

    def addresses(self, timeout_s: float) -> list[str]:
        """Return the IP addresses; raise OSError if there are none or the time is up."""
        self._done.wait(min(timeout_s, self._slow_s - time.monotonic()) if self.former else timeout_s)
        if found := self.found or self.former:
            return found
        raise OSError(f"cannot resolve the name '{self._host}': {self._problem}")


_lookups: Final[dict[str, Lookup]] = {}
_suggested: Final[dict[str, tuple[str, ...]]] = {}
_lock: Final = threading.Lock()  # guards both


def suggest(host: str, addresses: tuple[str, ...]) -> None:
    """Note the IP addresses that a host has published for itself. They serve only while a lookup fails or is slow."""
    with _lock:
        if not addresses or _suggested.get(host) == addresses:
            return
        if len(_suggested) >= _NAMES_MAX:
            _suggested.clear()
        _suggested[host] = addresses
        if host in _lookups:
            _lookups[host].former = list(addresses)


def look_up(host: str) -> Lookup:
    """Return a current lookup of a host name or IP address, without blocking."""
    with _lock:
        last = _lookups.get(host)
        if last is None or last.expires_s < time.monotonic():
            if len(_lookups) >= _NAMES_MAX:
                _lookups.clear()
            last = _lookups[host] = Lookup(host, last.former if last is not None else list(_suggested.get(host, ())))
        return last


def _is_numeric(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def connect(address: tuple[str, int], timeout_s: float, _source: object = None) -> socket.socket:
    """Act like `socket.create_connection`, but limit the lookup to `timeout_s` too."""
    *others, last = look_up(address[0]).addresses(timeout_s)
    for host in others:
        try:
            return socket.create_connection((host, address[1]), timeout_s)
        except OSError:
            continue
    return socket.create_connection((last, address[1]), timeout_s)


async def open_connection(protocol: asyncio.Protocol, host: str, port: int) -> None:
    """Connect a protocol without the event loop's few lookup threads. The caller limits the time; raise OSError on failure."""
    found, loop = look_up(host), asyncio.get_running_loop()
    pause_s = _POLL_S
    while not found.is_ready:  # a callback would outlive a caller that has given up, and its loop
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, 0.05)
    *others, last = found.addresses(0)
    for each in others:
        try:
            await loop.create_connection(lambda: protocol, each, port)
            return
        except OSError:
            continue
    await loop.create_connection(lambda: protocol, last, port)
