"""A server's directory, open to the programs and commands that join it."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Iterator
from typing import Final

from fauna.client.sharing.owner import IDLE_S, Owner
from fauna.session.instance.instance import Instance

_FIRST_ID: Final = 3 << 30  # far from the ids of the server's clients and events


@contextlib.contextmanager
def joinable(instance: Instance, grace_s: float = IDLE_S) -> Iterator[None]:
    """Let other processes join during the block, and give their open transactions at most `grace_s` after it."""
    owner = Owner(instance, ids=itertools.count(_FIRST_ID))
    owner.listen()
    try:
        yield
        deadline_s = time.monotonic() + grace_s
        if not owner.shut_if_unused():
            owner.drain(lambda: time.monotonic() < deadline_s, IDLE_S)
    finally:
        owner.dismiss()
