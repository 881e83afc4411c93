"""The SQL sessions of the API. They are managed on the event loop, and their calls run in worker threads."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import time
from collections.abc import AsyncIterator, Callable, Hashable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

from fauna.errors import SqlError, error
from fauna.web.api.deployment import Deployment
from fauna.web.api.logins import Login
from fauna.web.api.pages import Runner
from fauna.web.messages import HttpError, Request

IDLE_S_MAX: Final = 300.0
LOGIN_SESSIONS_MAX: Final = 32  # of each kind: those that a client has opened, and those of single statements
SWEEP_S: Final = 0.5
_INTERRUPT_AGAIN_S: Final = 0.05


def gone(what: str) -> HttpError:
    return HttpError(404, SqlError(2006, "HY000", f"the {what} has ended or does not exist"))


class SqlSession:
    """One session.

    kept    a client has opened it; otherwise it ends when its statement has no more rows
    stream  the id of the event stream with which it ends
    cursor  the id under which the rest of its result is fetched
    """

    def __init__(self, login: Login, runner: Runner, threads: ThreadPoolExecutor, *, kept: bool, stream: str | None) -> None:
        self.id = secrets.token_urlsafe(16)
        self.login = login
        self.runner = runner
        self.kept = kept
        self.stream = stream
        self.cursor: str | None = None
        self.used_s = time.monotonic()
        self.ended = False
        self._sequence = 0
        self._threads = threads
        self._using = asyncio.Lock()
        self._cancelled = asyncio.Event()

    @property
    def is_busy(self) -> bool:
        return self._using.locked()

    def must_be_new(self, sequence: int | None) -> None:
        """Refuse a request that has arrived before. A browser repeats one by itself if the connection breaks before the reply."""
        if sequence is None:
            return
        if sequence <= self._sequence:
            raise HttpError(
                409, SqlError(2013, "HY000", "the session has already received this request, and did not run it again")
            )
        self._sequence = sequence

    async def call[Found](self, work: Callable[[Runner], Found], ending: asyncio.Event, *, interrupts: bool = True) -> Found:
        """Run `work` in a thread. If `ending` is set or the session is cancelled meanwhile, stop it and wait for its end.

        interrupts  False if only `Runner.stopping` may be set, because `work` has to clean up with further statements
        """
        if self.is_busy and self._cancelled.is_set():
            async with self._using:  # the client has given up on the previous statement, which is about to end
                pass
        if self.ended:
            raise gone("session")
        if self.is_busy:
            raise HttpError(409, SqlError(2014, "HY000", "the session is running another statement; wait for it or cancel it"))
        async with self._using:
            self._cancelled.clear()
            self.runner.stopping = False
            done = asyncio.get_running_loop().run_in_executor(self._threads, work, self.runner)
            stops: list[asyncio.Future[Any]] = [asyncio.ensure_future(each.wait()) for each in (ending, self._cancelled)]
            try:
                await asyncio.wait((done, *stops), return_when=asyncio.FIRST_COMPLETED)
            finally:
                for stop in stops:
                    stop.cancel()
                await self._stop(done, interrupts)
                self.used_s = time.monotonic()
            return done.result()

    async def _stop[Found](self, done: asyncio.Future[Found], interrupts: bool) -> None:
        while not done.done():
            self._cancelled.set()
            self.runner.stopping = True
            if interrupts:  # repeatedly, because a statement that has not begun yet ignores it
                await asyncio.to_thread(self.runner.connection.interrupt)
            await asyncio.wait((done,), timeout=_INTERRUPT_AGAIN_S)

    def cancel(self) -> None:
        """Interrupt the running call, or else the statement of the open cursor."""
        self._cancelled.set()
        if not self.is_busy:
            self.runner.cancel_cursor()

    async def close(self) -> None:
        """Interrupt the running call, roll back and disconnect."""
        self.cancel()
        async with self._using:
            await asyncio.get_running_loop().run_in_executor(self._threads, self.runner.close)


class Sessions:
    """All sessions. Those that are idle for too long, or whose login is no longer valid, are ended."""

    def __init__(self, deployment: Deployment, threads_max: int) -> None:
        self._deployment = deployment
        self._threads = ThreadPoolExecutor(threads_max, "fauna-api")
        self._sessions: dict[str, SqlSession] = {}
        self._opening: list[tuple[Hashable, bool]] = []
        self._closing: set[asyncio.Task[None]] = set()
        self._timer: asyncio.TimerHandle | None = None

    async def open(self, login: Login, request: Request, *, kept: bool = False, stream: str | None = None) -> SqlSession:
        kind = (login.owner, kept)
        if [*self._opening, *((each.login.owner, each.kept) for each in self._sessions.values())].count(
            kind
        ) >= LOGIN_SESSIONS_MAX:
            what = "sessions of one login" if kept else "statements and cursors of one login"
            problem = error("USER_LIMIT_REACHED", login.identity.user, what, LOGIN_SESSIONS_MAX)
            raise HttpError(429, problem, ("Retry-After", "1"))
        loop = asyncio.get_running_loop()
        opened: list[SqlSession] = []

        def killed() -> None:
            loop.call_soon_threadsafe(lambda: [self.end(each) for each in opened])

        self._opening.append(kind)
        try:
            connection = await self._deployment.connect(login.identity, request, killed)
        finally:
            self._opening.remove(kind)
        runner = Runner(connection, read_only=login.identity.scope == "read", autocommits=not kept)
        session = SqlSession(login, runner, self._threads, kept=kept, stream=stream)
        opened.append(session)
        self._sessions[session.id] = session
        if self._timer is None:
            self._timer = loop.call_later(SWEEP_S, self._sweep)
        return session

    @contextlib.asynccontextmanager
    async def temporary(self, login: Login, request: Request) -> AsyncIterator[SqlSession]:
        session = await self.open(login, request)
        try:
            yield session
        finally:
            await self.end_and_wait(session)

    def find(self, login: Login, session_id: str) -> SqlSession:
        session = self._sessions.get(session_id)
        if session is None or session.login.owner != login.owner:
            raise gone("session")
        return session

    def find_cursor(self, login: Login, cursor: str) -> SqlSession:
        found = [each for each in self._sessions.values() if each.cursor == cursor and each.login.owner == login.owner]
        if not found:
            raise gone("cursor")
        return found[0]

    def end(self, session: SqlSession) -> asyncio.Task[None] | None:
        """Begin to close a session, unless that has been done."""
        if session.ended:
            return None
        session.ended = True
        del self._sessions[session.id]
        task = asyncio.get_running_loop().create_task(session.close())
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)
        return task

    async def end_and_wait(self, session: SqlSession) -> None:
        closing = self.end(session)
        if closing is not None:
            await asyncio.shield(closing)

    def end_all(self, which: Callable[[SqlSession], bool]) -> None:
        for session in [each for each in self._sessions.values() if which(each)]:
            self.end(session)

    def _sweep(self) -> None:
        self.end_all(partial(self._is_over, time.monotonic()))
        self._timer = asyncio.get_running_loop().call_later(SWEEP_S, self._sweep) if self._sessions else None

    def _is_over(self, now_s: float, session: SqlSession) -> bool:
        try:
            self._deployment.check(session.login.identity)
        except SqlError:
            return True
        is_idle = session.stream is None and not session.is_busy and now_s - session.used_s > IDLE_S_MAX
        return is_idle or session.login.ended

    async def close(self) -> None:
        """End all sessions and wait for their threads."""
        if self._timer is not None:
            self._timer.cancel()
        self.end_all(lambda _: True)
        await asyncio.gather(*self._closing, return_exceptions=True)
        await asyncio.to_thread(self._threads.shutdown)
