"""The policy for offloading a client's socket to a C worker thread, and for taking it back.

A client is offloaded after a streak of commands that a worker thread can serve (see `offload_reads`; a query node also
offloads relayed commands). It is then served on another processor, without Python. Any other command, or a second of
inactivity, ends the offload. Offloading and taking back cost as much as a few statements, so the required streak grows for a
client whose offloads are short.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from fauna.result.offload import Offload, OffloadedSocket
from fauna.scheduler.offload import Offloads
from fauna.scheduler.writer import SocketWriter
from fauna.wire.incoming import Incoming
from fauna.wire.layers import Layers

STREAK_MIN: Final = 8
STREAK_MAX: Final = 2048
BREAK_EVEN: Final = 32
"""The number of statements that make an offload worth its cost."""


def next_streak(streak: int, answered: int) -> int:
    """Return the streak required for the next offload, given the last requirement and the commands that offload served."""
    return STREAK_MIN if answered >= BREAK_EVEN else min(streak * 4, STREAK_MAX)


def _none() -> int:
    return 0


class SocketOffloader:
    """The offload state of one connection."""

    def __init__(
        self, transport: asyncio.Transport, socket_writer: SocketWriter, layers: Layers, incoming: Incoming, offloads: Offloads,
        received: Callable[[bytes], None],
    ) -> None:  # fmt: skip
        """Create the state. `received` takes the packet bytes that a worker thread hands back."""
        self._transport = transport
        self._socket_writer = socket_writer
        self._layers = layers
        self._incoming = incoming
        self._offloads = offloads
        self._received = received
        self._offload: Offload | None = None
        self._take_count: Callable[[], int] = _none
        self._answered = 0  # commands served in this offload
        self._streak_wanted = STREAK_MIN
        self._streak = 0
        self._streak_end = 0  # the number of the streak's last command

    def streak_reached(self) -> bool:
        """Count a command that a worker thread could have served; return whether the streak is long enough to offload."""
        command = self._incoming.commands
        self._streak = self._streak + 1 if command == self._streak_end + 1 else 1
        self._streak_end = command
        return self._streak >= self._streak_wanted and self._layers.can_offload

    def offload_socket[Offloaded: Offload](
        self, accept_socket: Callable[[OffloadedSocket], Offloaded | None], take_count: Callable[[Offloaded], int]
    ) -> None:
        """Offload the socket, provided that no data is in flight in either direction.

        take_count  reports to the session the commands served since the last call, and returns their number
        """
        incoming, transport, notifier = self._incoming, self._transport, self._offloads.notifier
        self._streak = self._answered = 0
        offload = None
        if notifier is not None and incoming.run_single_packet:
            self._socket_writer.flush()
            if not transport.is_closing() and not transport.get_write_buffer_size():
                descriptor = transport.get_extra_info("socket").fileno()
                offload = accept_socket(
                    OffloadedSocket(descriptor, self._layers.tls_records, notifier, incoming.straight_bytes_max)
                )
        if offload is None:
            self._streak_wanted = next_streak(self._streak_wanted, 0)
            return
        transport.pause_reading()
        self._offload, self._take_count = offload, partial(take_count, offload)
        self._offloads.add(offload, self.recall)

    def sweep(self) -> None:
        """Take the socket back if the client was inactive. This is called once a second."""
        if self._offload is not None and not self._count():
            self.recall()

    def end(self) -> None:
        """End any offload before the socket is written to or closed. A command received meanwhile is dropped."""
        if self._offload is not None:
            self._take_back(self._offload)

    def recall(self) -> None:
        """Take an offloaded client back and continue serving it on the event loop."""
        assert self._offload is not None
        unanswered = self._take_back(self._offload)
        self._streak_wanted = next_streak(self._streak_wanted, self._answered)
        if not self._transport.is_closing():
            self._transport.resume_reading()
            self._layers.flush()
            self._received(unanswered)

    def _take_back(self, offload: Offload) -> bytes:
        unsent, unanswered = offload.take_back()
        self._offload = None
        self._offloads.remove(offload)
        self._count()
        self._take_count = _none
        if unsent and not self._transport.is_closing():
            self._socket_writer.write(unsent)
        return unanswered

    def _count(self) -> int:
        statements = self._take_count()
        self._answered += statements
        self._incoming.commands += statements
        return statements
