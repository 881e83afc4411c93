"""Host selection for addresses with several hosts. A host that failed to respond is avoided for a while."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from fauna.link.address import Address

LEFT_S: Final = 10.0
_left_until: dict[tuple[str, int], float] = {}


def candidates(address: Address) -> Iterator[Address]:
    """Yield each host as its own address, in random order, with recently failed hosts last."""
    now = time.monotonic()
    hosts = [(address.host, address.port), *address.others]
    random.shuffle(hosts)
    for host, port in sorted(hosts, key=lambda each: _left_until.get(each, 0.0) > now):
        yield replace(address, host=host, port=port, others=())


def leave(address: Address) -> None:
    """Record that a host did not respond."""
    _left_until[address.host, address.port] = time.monotonic() + LEFT_S


def answers(address: Address) -> None:
    _left_until.pop((address.host, address.port), None)
