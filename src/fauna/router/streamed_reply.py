"""The reply to a pass-through statement, received on the event loop and read by a thread, with back-pressure."""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

from fauna.errors import error
from fauna.router.backend.session import BackendSession

BUFFER_BYTES: Final = 1 << 20


class StreamedReply:
    """A `backend.session.Client` that stops reading from the data node while BUFFER_BYTES are unread.

    is_long  the buffer has filled up, so a thread may have begun to read; `became_long` is called then
    ended    completes when the reply has been received, or with the failure that replaces its rest
    """

    def __init__(self, server: BackendSession, became_long: Callable[[StreamedReply], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self.ended: asyncio.Future[None] = self._loop.create_future()
        self.is_long = False
        self._server = server
        self._became_long = became_long
        self._changed = threading.Condition()
        self._pieces: deque[bytes] = deque()
        self._size = 0
        self._is_complete = False
        self._resume: Callable[[], None] | None = None

    def answer(self, data: bytes, *, last: bool) -> None:
        with self._changed:
            self._pieces.append(data)
            self._size += len(data)
            is_full = self._size > BUFFER_BYTES and not last
            if is_full and self._resume is None:
                self._resume = self._server.pause()
            self._changed.notify()
        if is_full and not self.is_long:
            self.is_long = True
            self._became_long(self)
        if last and not self.ended.done():
            self._proceed()
            self.ended.set_result(None)

    def wants_file(self, data: bytes) -> None:
        raise AssertionError("the backend session does not offer LOAD DATA LOCAL")

    def fail(self, problem: Exception) -> None:
        if not self.ended.done():
            self.ended.set_exception(problem)

    def break_off(self) -> None:
        self.fail(error("OUTCOME_UNKNOWN"))

    def _proceed(self) -> None:
        with self._changed:
            resume, self._resume = self._resume, None
        if resume is not None:
            resume()

    def whole(self) -> bytes:
        """Return a reply that has ended without becoming long."""
        return b"".join(self._pieces)

    def complete(self) -> None:
        """Tell the reading thread that no more pieces will come."""
        with self._changed:
            self._is_complete = True
            self._changed.notify()

    def packets(self, at_end: Callable[[], object]) -> Iterator[bytes]:
        """Yield the payloads, blocking for each. `at_end` is called when the pieces run out, and raises the failure if any."""
        data, position, payload = b"", 0, b""
        while True:
            size = int.from_bytes(data[position : position + 3], "little")
            if position + 4 + size <= len(data):
                payload += data[position + 4 : position + 4 + size]
                position += 4 + size
                if size < 0xFFFFFF:
                    yield payload
                    payload = b""
                continue
            more = self._take()
            if not more:
                at_end()
                return
            data, position = data[position:] + more, 0

    def _take(self) -> bytes:
        with self._changed:
            self._changed.wait_for(lambda: self._size or self._is_complete)
            data = b"".join(self._pieces)
            self._pieces.clear()
            self._size = 0
            if self._resume is not None:
                self._loop.call_soon_threadsafe(self._proceed)
        return data
