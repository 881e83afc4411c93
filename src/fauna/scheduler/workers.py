"""The worker thread pool of a server, and its callbacks into the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from typing import Any

from fauna.daemon_pool import DaemonPool
from fauna.errors import error
from fauna.scheduler.wakeups import Wakeups


class Workers:
    """The threads that run statements for the clients of all front ends."""

    def __init__(self, loop: asyncio.AbstractEventLoop, threads: int, name: str = "fauna-worker") -> None:
        self.loop = loop
        self._wakeups = Wakeups(loop)
        self.post = self._wakeups.post
        """The function that schedules a callback on the loop, from any thread."""
        self.when_done = self._wakeups.when_done
        self.note_commit = self._wakeups.note_commit
        """The function that counts a client's commit for group commit; call it from the loop."""
        """The function that schedules a callback for when a ticket is done; call it from the loop."""
        self._threads = DaemonPool(threads, name)

    def submit(self, work: Callable[..., None], *args: Any) -> None:
        """Run `work` in a thread; it posts its own outcome. Raise error 1053 if the server is shutting down."""
        submit(self._threads, work, *args)

    def close(self) -> None:
        """Block until the running work has finished."""
        self._threads.shutdown()


def submit(pool: Executor, work: Callable[..., None], *args: Any) -> None:
    try:
        pool.submit(work, *args)
    except RuntimeError:
        raise error("SERVER_SHUTDOWN") from None
