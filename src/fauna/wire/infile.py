"""LOAD DATA LOCAL: the client's file, from the loop that receives it to the thread that loads it."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final

from fauna.errors import error
from fauna.result import LocalInfile, Result
from fauna.scheduler.loop_driver import raise_
from fauna.sqltypes import MustWait
from fauna.wire.command_reply import CommandReply
from fauna.wire.framing import frame

FEED_BYTES_MAX: Final = 4 * 1024 * 1024


class InfileFeed:
    """A bounded queue of pieces: `put`, `end` and `fail` on the loop, iterated once in a worker thread.

    `on_room` is called in the worker when a full feed has room again.
    """

    def __init__(self, on_room: Callable[[], None]) -> None:
        self._pieces: deque[bytes] = deque()
        self._bytes = 0
        self._full = False
        self._ended = False
        self._failed = False
        self._dropping = False
        self._changed = threading.Condition()
        self._on_room = on_room
        self.started = False

    def put(self, piece: bytes) -> bool:
        """Add a piece; return True if the feed is full and reading should pause."""
        with self._changed:
            if self._dropping:
                return False
            self._pieces.append(piece)
            self._bytes += len(piece)
            self._full = self._bytes > FEED_BYTES_MAX
            self._changed.notify()
            return self._full

    def end(self) -> None:
        """Mark the file as complete."""
        with self._changed:
            self._ended = True
            self._changed.notify()

    def fail(self) -> None:
        """Mark the client as disconnected, so that the loader gets an error."""
        with self._changed:
            self._failed = True
            self._changed.notify()

    def drop(self) -> None:
        """Discard current and future pieces, because the loader has stopped reading."""
        with self._changed:
            self._dropping = True
            self._pieces.clear()
            self._bytes = 0
        self._on_room()

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        self.started = True
        with self._changed:
            while not self._pieces and not self._ended and not self._failed:
                self._changed.wait()
            if self._failed:
                raise error("NET_READ_ERROR")
            if not self._pieces:
                raise StopIteration
            piece = self._pieces.popleft()
            self._bytes -= len(piece)
            room = self._full and self._bytes <= FEED_BYTES_MAX // 2
            if room:
                self._full = False
        if room:
            self._on_room()
        return piece


class InfileTransfer:
    """A file transfer, which requests a file from the client and feeds it to a loader in a separate thread."""

    def __init__(self, reply: CommandReply, send_result: Callable[[Result], None], allowed: bool) -> None:
        """Create the transfer. `send_result` receives the result of the load; `allowed` means that the client can send files."""
        self._reply = reply
        self._incoming = reply.incoming
        self._tell = send_result
        self._allowed = allowed
        self._feed: InfileFeed | None = None
        self._loaded: Callable[[], None] | None = None
        self._commands = reply.incoming.on_payload  # the payload handler before and after the transfer

    def start(self, infile: LocalInfile) -> None:
        if not self._allowed:
            raise error("LOCAL_INFILE_DISABLED")
        reply, incoming = self._reply, self._incoming
        reply.connection.write(frame(b"\xfb" + infile.filename.encode(), reply.sequence))
        incoming.reader.expect(reply.sequence + 1)
        feed = self._feed = InfileFeed(partial(reply.workers.post, partial(reply.resume, self._has_room)))
        incoming.idle = False
        reply.working = True
        self._loaded = None
        incoming.run_single_packet = False
        incoming.busy = False
        self._commands, incoming.on_payload = incoming.on_payload, self._payload
        reply.connection.server.submit_infile(self._load, infile, feed)
        reply.workers.loop.call_soon(reply.resume, incoming.pump)

    def break_off(self) -> None:
        """Abort the transfer after a disconnect."""
        if self._feed is not None:
            self._feed.fail()
            self._feed = None

    def _payload(self, payload: bytes) -> None:
        incoming = self._incoming
        feed = self._feed
        assert feed is not None
        if payload:
            incoming.busy = feed.put(payload)
            return
        feed.end()
        incoming.on_payload = self._commands
        self._reply.sequence = incoming.reader.sequence
        self._reply.begin_wait()
        self._feed = None
        if self._loaded is not None:
            self._loaded()

    def _has_room(self) -> None:
        if self._feed is not None and self._incoming.busy:
            self._incoming.busy = False
            self._incoming.pump()

    def _load(self, infile: LocalInfile, feed: InfileFeed) -> None:
        """Run the loader in a thread. Lock waits happen here, provided that the loader has not consumed any input yet."""
        post = self._reply.workers.post
        while True:
            try:
                result = infile.load(feed)
            except MustWait as wait:
                if feed.started:
                    post(
                        partial(self._done, raise_, RuntimeError("LOAD DATA cannot wait for a lock after it has started reading"))
                    )
                    break
                try:
                    wait.ticket.wait()
                except Exception as problem:  # noqa: BLE001 (logged, and sent as error 1105)
                    post(partial(self._done, raise_, problem))
                    break
            except BaseException as problem:  # noqa: BLE001 (logged, and sent as error 1105)
                post(partial(self._done, raise_, problem))
                break
            else:
                post(partial(self._done, self._tell, result))
                break
        feed.drop()

    def _done(self, then: Callable[[Any], None], value: Any) -> None:
        """Finish after the loader has returned. The reply is sent once the client has sent its whole file."""
        reply = self._reply
        reply.working = False
        if reply.lost():
            reply.abandoned()
        elif self._feed is None:
            reply.resume(then, value)
        else:
            self._loaded = partial(reply.resume, then, value)
