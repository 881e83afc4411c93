"""GET /api/events: one stream of server-sent events for all panels of a browser tab.

The stream also tells the server that the tab is still open: sessions that name it end when it closes.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from http import HTTPStatus
from typing import Final

from fauna.errors import SqlError, error
from fauna.web.api.calls import Call, encoded, status_of
from fauna.web.api.deployment import Cells
from fauna.web.api.documents import Failure, Problem, Sample, Topology
from fauna.web.api.topology import topology
from fauna.web.change_stream import RETRY_MS, event_of
from fauna.web.messages import HttpError

TICK_S: Final = 0.5
HEALTH_S: Final = 2.0
LOGIN_STREAMS_MAX: Final = 16
_BLOCK: Final = "SELECT time, transaction, user FROM fauna.blocks WHERE shard = ? AND height = ? LIMIT 1"
_CHANGES: Final = "SELECT SUM(changes) FROM fauna.blocks WHERE time = ? AND transaction = ?"


async def stream(call: Call) -> None:
    """Stream server-sent events.

    `hello` comes first, with the stream's id. `health` comes every two seconds, so silence means that the server has stopped.
    `metrics` has a new sample, `commit` the latest commit and `topology` a changed cluster. `end` reports that the login is no
    longer valid. Events that the account may not see are left out.
    """
    services, login, stream_id = call.services, call.login, secrets.token_urlsafe(16)
    if sum(each.owner == login.owner for each in services.streams.values()) >= LOGIN_STREAMS_MAX:
        raise error("USER_LIMIT_REACHED", login.identity.user, "event streams of one login", LOGIN_STREAMS_MAX)
    watcher = _Watcher(call, await services.deployment.heights())
    services.streams[stream_id] = login
    # Each source has its own task, so that a silent node delays neither the other events nor the end of the stream.
    sources = [asyncio.create_task(watcher.repeat(each)) for each in (watcher.metrics, watcher.commits, watcher.cluster)]
    try:
        await call.request.begin("text/event-stream")
        await call.request.write(f"retry: {RETRY_MS}\n".encode() + _event("hello", {"stream": stream_id}))
        await _send(call, watcher)
    finally:
        del services.streams[stream_id]
        services.sessions.end_all(lambda session: session.stream == stream_id)
        for source in sources:
            source.cancel()


async def _send(call: Call, watcher: _Watcher) -> None:
    login, due_s = call.login, 0.0
    while not call.ending.is_set():
        try:
            call.services.deployment.check(login.identity)
            if login.ended:
                raise error("ACCESS_DENIED", login.identity.user, login.identity.host, "NO")
        except SqlError as problem:
            await call.request.write(_event("end", Failure(Problem.of(problem))))
            return
        unsent, watcher.unsent = watcher.unsent, {}
        if time.monotonic() > due_s:
            unsent["health"], due_s = call.services.deployment.health(), time.monotonic() + HEALTH_S
        if unsent:
            await call.request.write(b"".join(_event(*each) for each in unsent.items()))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(call.ending.wait(), TICK_S / 2)


def _event(name: str, document: object) -> bytes:
    return event_of(name, encoded(document).decode())


def latest_commit(
    rows: Callable[[str, Sequence[int | str | None]], Sequence[Cells]], heights: Mapping[int, int]
) -> dict[str, object] | None:
    """Return the `commit` event of the latest block among `heights`.

    The heights are read shard by shard and may cover only a part of a transaction, so its blocks are found by commit time.
    """
    blocks = [row for head in heights.items() for row in rows(_BLOCK, head)]
    if not blocks:
        return None
    at, transaction, user = max(blocks, key=lambda row: row[0] or "")
    [(changes,)] = rows(_CHANGES, (at, transaction))
    return {"transaction": transaction, "time": at, "user": user, "changes": int(changes or 0)}


class _Watcher:
    """The sources of one stream's events. `unsent` holds the latest unsent document of each event."""

    def __init__(self, call: Call, heights: Mapping[int, int]) -> None:
        self.unsent: dict[str, object] = {}
        self._call = call
        self._deployment = call.services.deployment
        self._samples = self._deployment.series.count
        self._heights = heights
        self._topology: Topology | None = None

    async def repeat(self, look: Callable[[], Awaitable[None]]) -> None:
        """Poll a source, unless the account may not see it: a denied statement would be audited each time."""
        while True:
            try:
                await look()
            except SqlError as problem:
                if status_of(problem.errno) == HTTPStatus.FORBIDDEN:
                    return
            except HttpError:
                pass  # there is no session to spare
            await asyncio.sleep(TICK_S)

    async def metrics(self) -> None:
        series = self._deployment.series
        if series.count != self._samples:
            self._samples = series.count
            await self._deployment.must_monitor(self._call.login.identity, self._call.request)
            self.unsent["metrics"] = Sample(*series.samples(1)[0])

    async def commits(self) -> None:
        before, self._heights = self._heights, await self._deployment.heights()
        if self._heights == before:
            return
        async with self._call.services.sessions.temporary(self._call.login, self._call.request) as session:
            commit = await session.call(lambda runner: latest_commit(runner.rows, self._heights), self._call.ending)
        if commit is not None:
            self.unsent["commit"] = commit

    async def cluster(self) -> None:
        if self._deployment.kind == "cluster":
            found = await topology(self._call)
            if found != self._topology:
                self.unsent["topology"] = self._topology = found
