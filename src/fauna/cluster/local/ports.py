"""Allocation of free TCP ports on this machine."""

from __future__ import annotations

import random
import socket
from collections import deque
from typing import Final

from fauna.errors import StartError

# The range is below Linux's ephemeral ports, so that a restarted program finds its port free.
_FIRST: Final = 20_000
_LAST: Final = 32_000
_TRIES: Final = 2000
_promised: Final[deque[int]] = deque(maxlen=1000)  # their programs may not have started yet


def reserve(port: int) -> None:
    """Keep `free_ports` from returning a port that a program is going to use."""
    _promised.append(port)


def free_ports(count: int, width: int = 1) -> list[int]:
    """Return `count` distinct free ports, each followed by `width` - 1 more free ports, and reserve them."""
    found: list[int] = []
    for _ in range(_TRIES):
        if len(found) == count:
            return found
        port = random.randrange(_FIRST, _LAST, width)
        if all(each not in _promised and is_free(each) for each in range(port, port + width)):
            found.append(port)
            _promised.extend(range(port, port + width))
    raise StartError(
        f"cannot find {count} free ports from {_FIRST} to {_LAST} on 127.0.0.1", "stop programs that use these ports"
    )


def is_free(port: int) -> bool:
    with socket.socket() as tried:
        tried.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            tried.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True
