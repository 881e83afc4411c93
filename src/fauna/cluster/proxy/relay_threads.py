"""The proxy's relay threads in C, which copy a session's bytes without the GIL. See `native/proxy_thread.c`."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from fauna import native
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.proxy.tls_connection import idle_socket
from fauna.result.offload import least_busy, threads_max

if TYPE_CHECKING:
    from fauna.native.library import ProxyOffload, ProxyThread


class Position(NamedTuple):
    """The state of a session that a thread continues; see `CommandStream` and `ProxySession`."""

    left: int
    continues: bool
    in_file: bool
    answered: bool
    version: int
    running_version: int


class Leftover(NamedTuple):
    """The bytes at the end of an offload: those that a socket has not accepted, and plaintext that was not relayed."""

    unsent_to_client: bytes
    unsent_to_server: bytes
    from_client: bytes
    from_server: bytes


class ProxyThreads:
    """The relay threads of a proxy: up to one for two processors, and more if those are full. Only the event loop uses it.

    are_available  False without `native.HAS_SOCKET_THREADS`, and after `close`
    """

    def __init__(self, fence_state: FenceState) -> None:
        self._library: Any = native.compiled()
        self.are_available = native.HAS_SOCKET_THREADS
        self._threads: list[ProxyThread] = []
        self._threads_max = (threads_max() + 1) // 2  # the server needs the other processors, and fewer threads sleep less often
        self._recalls: dict[ProxyOffload, Callable[[], None]] = {}
        self._loop: asyncio.AbstractEventLoop | None = None  # set once it watches the notifier
        if self.are_available:
            self._notifier = self._library.Notifier()
            self._fence = self._library.ProxyFence()
            fence_state.mirror_to(self._fence.set)

    def set_catalog_version(self, version: int) -> None:
        if self.are_available:
            self._fence.set_catalog_version(version)

    def offload(
        self, client: asyncio.Transport, server: asyncio.Transport, position: Position,
        recall: Callable[[], None],
    ) -> ProxyOffload | None:  # fmt: skip
        """Hand both sockets to a thread, or return None if that is not possible now.

        The caller must stop reading them. `recall` is called when the thread has left them, and must call `take_back`."""
        client_socket, server_socket = idle_socket(client), idle_socket(server)
        thread = self._thread() if self.are_available and client_socket and server_socket else None
        if thread is None or client_socket is None or server_socket is None:
            return None
        socket = (*client_socket, self._notifier, 0)
        offload = thread.offload_socket(socket, (), server_socket[0], self._fence, position)
        if offload is not None:
            self._recalls[offload] = recall
        return offload

    def take_back(self, offload: ProxyOffload) -> tuple[Position, Leftover]:
        del self._recalls[offload]
        position, left = offload.take_back()
        return Position(*position), Leftover(*left)

    def _thread(self) -> ProxyThread | None:
        needed = len(self._recalls) // self._library.OFFLOADS_MAX + 1
        return least_busy(self._threads, max(self._threads_max, needed), self._start)

    def _start(self) -> None:
        """Start a thread. If file descriptors have run out, the existing threads and the loop carry on."""
        if self._loop is None:
            self._loop = asyncio.get_running_loop()
            self._loop.add_reader(self._notifier.fileno(), self._recall_ended)
        with contextlib.suppress(OSError):
            self._threads.append(self._library.ProxyThread())

    def _recall_ended(self) -> None:
        self._notifier.acknowledge()
        for recall in [recall for offload, recall in self._recalls.items() if offload.is_over()]:
            recall()

    def close(self) -> None:
        """Stop the threads. All offloads must have been taken back."""
        self.are_available = False
        if self._loop is not None:
            self._loop.remove_reader(self._notifier.fileno())
        for thread in self._threads:
            thread.close()
