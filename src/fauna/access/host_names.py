"""Reverse DNS lookup of client addresses, for accounts whose host is a name.

A lookup happens only for a user with such an account and never blocks the event loop.  The name counts only if it resolves
back to the address, because the owner of an address can give it any name.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from time import monotonic
from typing import Final

log = logging.getLogger("fauna")
KEPT_S: Final = 300.0
KEPT_MAX: Final = 10_000
LOOK_UP_S: Final = 3.0


class HostNames:
    def __init__(self) -> None:
        self._names: OrderedDict[str, tuple[str, float]] = OrderedDict()

    def of(self, address: str) -> str:
        """Return the cached name of the address, or "" if it is unknown."""
        return self._names.get(address, ("", 0.0))[0]

    def is_known(self, address: str) -> bool:
        """Return whether the address was looked up recently, successfully or not."""
        return address in self._names and monotonic() - self._names[address][1] < KEPT_S

    async def learn(self, address: str) -> None:
        """Look up the address; its name stays unknown if the lookup fails or times out."""
        import asyncio

        name = ""
        try:
            async with asyncio.timeout(LOOK_UP_S):
                name = await _confirmed(address)
        except (OSError, TimeoutError, UnicodeError) as problem:
            log.info("cannot resolve the host name of %s: %s", address, problem or "the lookup timed out")
        self._names[address] = name, monotonic()
        self._names.move_to_end(address)
        if len(self._names) > KEPT_MAX:
            self._names.popitem(last=False)


async def _confirmed(address: str) -> str:
    import asyncio
    import socket

    loop = asyncio.get_running_loop()
    name, _ = await loop.getnameinfo((address, 0), socket.NI_NAMEREQD)
    found = await loop.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    return name.rstrip(".").lower() if address in {str(each[4][0]) for each in found} else ""
