"""GET /changes: the change stream as server-sent events, paced by the client.

https://html.spec.whatwg.org/multipage/server-sent-events.html
"""

from __future__ import annotations

import asyncio
import json
import re
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

from fauna.catalog.table_arguments import name_parts
from fauna.changes import debezium
from fauna.errors import SqlError, error, unsupported
from fauna.web.changes import ChangeEvent, ChangeReader, ChangeSource
from fauna.web.messages import HttpError, Request, bad_request, error_object

HEARTBEAT_S: Final = 15.0
EVENTS_MAX: Final = 100  # in one batch
TABLES_MAX: Final = 64
POSITION_CHARACTERS_MAX: Final = 256
RETRY_MS: Final = 2000  # how long a browser waits before it connects again
# A reader is used by one thread at a time, so ending a stream cannot interrupt its wait. The reader polls at this interval.
END_NOTICED_S: Final = 0.25

_LINE_END: Final = re.compile(r"\r\n|\r|\n")


class ChangeStreams:
    """The change streams of one server: at most `streams_max`, with as many threads."""

    def __init__(
        self, source: Callable[[str, str], ChangeSource | None], streams_max: int, *, heartbeat_s: float = HEARTBEAT_S
    ) -> None:
        self._source = source
        self._streams_max = streams_max
        self._heartbeat_s = heartbeat_s
        self._threads = ThreadPoolExecutor(streams_max, "fauna-changes")
        self.open = 0

    async def serve(self, request: Request, user: str, must_read: Callable[[Sequence[str]], None]) -> None:
        """Stream changes until the client disconnects or the server stops. Raise HttpError or SqlError if the stream cannot
        start.

        must_read  raises SqlError if the user may not, or may no longer, read these tables
        """
        position, tables = read_position(request), read_tables(request)
        as_debezium = debezium.is_requested(request.parameters.get("format", [None])[-1])
        must_read(tables)
        source = self._source(user, request.peer_host)
        if source is None:
            raise unsupported("change streams")
        if self.open >= self._streams_max:
            raise HttpError(503, error("CON_COUNT"), ("Retry-After", "5"))
        feed = _Feed(
            partial(source.open, position, tables, as_debezium=as_debezium), partial(must_read, tables), self._heartbeat_s
        )
        self.open += 1
        try:
            await self._run(feed, request)
        finally:
            feed.end()  # first, to free its thread for the close
            # Not awaited, because this task may be cancelled. The stream's slot is released once the reader is closed.
            closed = asyncio.get_running_loop().run_in_executor(self._threads, feed.close)
            closed.add_done_callback(self._closed)

    async def _run(self, feed: _Feed, request: Request) -> None:
        loop = asyncio.get_running_loop()
        piece = await loop.run_in_executor(self._threads, feed.open)
        await request.begin("text/event-stream")
        await request.write(piece)
        ended: asyncio.Future[Any] = asyncio.ensure_future(request.ending.wait())
        try:
            while not ended.done():
                coming = loop.run_in_executor(self._threads, feed.next)
                coming.add_done_callback(_seen)
                await asyncio.wait((coming, ended), return_when=asyncio.FIRST_COMPLETED)
                if coming.done():
                    await request.write(coming.result())
        except SqlError as problem:
            await request.write(event_of("end", json.dumps(error_object(problem), ensure_ascii=False)))
        finally:
            ended.cancel()

    def _closed(self, closed: asyncio.Future[None]) -> None:
        self.open -= 1
        closed.result()  # an exception from close is a bug: let the loop report it

    def close(self) -> None:
        """Block until every reader is closed. The streams must have ended."""
        self._threads.shutdown()


class _Feed:
    """A change reader that is opened and used in worker threads and produces the bytes for the client."""

    def __init__(self, open_reader: Callable[[], ChangeReader], must_read: Callable[[], None], heartbeat_s: float) -> None:
        self._open_reader = open_reader
        self._must_read = must_read
        self._heartbeat_s = heartbeat_s
        self._reader: ChangeReader | None = None
        self._using = threading.Lock()
        self._ended = threading.Event()
        self._sent_position = ""  # the last position sent to the client

    def open(self) -> bytes:
        """Open the reader and return the first output: the position from which the client can resume before any change
        arrives.
        """
        with self._using:
            self._reader = reader = self._open_reader()
            return f"retry: {RETRY_MS}\n".encode() + self._heartbeat(reader)

    def next(self) -> bytes:
        """Return the next batch of changes, or a heartbeat if none arrives within the heartbeat interval."""
        with self._using:
            reader = self._reader
            assert reader is not None
            deadline = time.monotonic() + self._heartbeat_s
            while not self._ended.is_set():
                events = reader.fetch(EVENTS_MAX)
                self._must_read()  # checked after the fetch: the privilege may have been revoked before these events
                if events:
                    self._sent_position = events[-1].position
                    return b"".join(map(change_event, events))
                left = deadline - time.monotonic()
                if left <= 0:
                    break
                reader.wait(min(left, END_NOTICED_S))
            return self._heartbeat(reader)

    def _heartbeat(self, reader: ChangeReader) -> bytes:
        """Return a comment line, plus the position if it has advanced; a browser records that without firing an event."""
        position = reader.position
        if position == self._sent_position:
            return b":\n\n"
        self._sent_position = position
        return f":\nid: {_checked(position)}\n\n".encode()

    def end(self) -> None:
        """Make `next` return soon. This may be called from any thread."""
        self._ended.set()

    def close(self) -> None:
        """Close the reader, once nothing uses it."""
        with self._using:
            reader, self._reader = self._reader, None
        if reader is not None:
            reader.close()


def _seen(coming: asyncio.Future[bytes]) -> None:
    """Retrieve and ignore an exception raised while a stream ends, which the loop would otherwise report."""
    if not coming.cancelled():
        coming.exception()


def change_event(event: ChangeEvent) -> bytes:
    return b"id: " + _checked(event.position).encode() + b"\n" + event_of("change", event.json)


def event_of(name: str, data: str) -> bytes:
    """Encode a server-sent event. Each line of the data becomes its own data line, as the format requires."""
    lines = "".join(f"data: {line}\n" for line in _LINE_END.split(data))
    return f"event: {name}\n{lines}\n".encode()


def _checked(position: str) -> str:
    """Assert that a position is a single word; otherwise a source could inject fields into the stream."""
    assert _is_position(position), position
    return position


def _is_position(text: str) -> bool:
    return 0 < len(text) <= POSITION_CHARACTERS_MAX and text.isascii() and text.isprintable()


def read_position(request: Request) -> str | None:
    """Return the start position. Last-Event-ID overrides ?from=, because a reconnecting browser sends both."""
    given = request.parameters.get("from", [])
    if len(given) > 1:
        raise bad_request("the parameter 'from' is given more than once")
    position = request.headers.get("last-event-id") or (given[0] if given else None)
    if position is not None and not _is_position(position):
        raise bad_request("the start position is invalid")
    return position


def read_tables(request: Request) -> Sequence[str]:
    """Return the tables requested with ?table=database.table; an empty list means all."""
    unknown = sorted(request.parameters.keys() - {"from", "table", "format"})
    if unknown:
        raise bad_request(f"unknown parameter '{unknown[0]}'; valid parameters are 'from', 'table' and 'format'")
    tables = list(dict.fromkeys(request.parameters.get("table", [])))
    if len(tables) > TABLES_MAX:
        raise bad_request(f"too many tables: the limit is {TABLES_MAX}")
    for table in tables:
        if not all(name_parts(table)):
            raise bad_request(f"invalid table '{table}': expected database.table")
    return tables
