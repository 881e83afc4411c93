"""A pool's connection, and one caller's access to it.

Everything that a caller makes (transactions, streams, views of the past) reaches the connection through its lease, so none of
it can act in the next caller's session.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from fauna.client.session_setup import SessionSetup
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Answer, Link, rows_of
from fauna.link.row import Rows


class Lease:
    """A link that passes its calls on to a pool's link, until `end`."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._calls = 0  # those in progress, in any thread
        self._changed = threading.Condition()
        self.has_ended = False

    def end(self) -> None:
        """Refuse further calls, and wait for those that other threads have begun."""
        with self._changed:
            self.has_ended = True
            self._changed.wait_for(lambda: not self._calls)

    @contextmanager
    def _held(self) -> Iterator[Link]:
        with self._changed:
            refuse_if_returned(self)
            self._calls += 1
        try:
            yield self._link
        finally:
            with self._changed:
                self._calls -= 1
                self._changed.notify()

    def run(self, sql: str, params: Any = None, *, stream: bool = False, as_text: bool = False) -> Answer:
        with self._held() as link:
            answer = link.run(sql, params, stream=stream, as_text=as_text)
        return self._limited(answer) if stream else answer

    def run_bytes(self, sql: bytes, *, stream: bool = False, as_text: bool = False) -> Answer:
        with self._held() as link:
            answer = link.run_bytes(sql, stream=stream, as_text=as_text)
        return self._limited(answer) if stream else answer

    def _limited(self, answer: Answer) -> Answer:
        # Not a generator, which would raise the error once and then look like a complete result.
        answer.rows = iter(partial(self._next_row, iter(answer.rows)), ())
        return answer

    def _next_row(self, rows: Iterator[tuple[Any, ...]]) -> tuple[Any, ...]:
        refuse_if_returned(self)
        return next(rows, ())

    def text_rules(self) -> tuple[str, bool]:
        with self._held() as link:
            return link.text_rules()

    @property
    def create_function(self) -> Any:
        """The method of an embedded link, or None."""
        with self._held() as link:
            return getattr(link, "create_function", None)

    @property
    def in_transaction(self) -> bool:
        return not self.has_ended and self._link.in_transaction

    @property
    def open(self) -> bool:
        return not self.has_ended and self._link.open

    def interrupt(self) -> None:
        with self._held() as link:
            link.interrupt()

    def reset(self) -> None:
        with self._held() as link:
            link.reset()

    def connection_options(self) -> dict[str, Any]:
        with self._held() as link:
            return link.connection_options()

    def ping(self) -> None:
        with self._held() as link:
            link.ping()

    def close(self) -> None:
        with suppress(InterfaceError), self._held() as link:
            link.close()


def refuse_if_returned(link: Link) -> None:
    """Raise InterfaceError if the link is a lease that has ended."""
    if isinstance(link, Lease) and link.has_ended:
        raise InterfaceError(0, "the connection was returned to its pool: use it only inside its `pool.connection()` block")


class PooledLink:
    """A link that is checked out by one caller after another, each time with the session that it was opened with."""

    def __init__(self, link: Link, setup: SessionSetup) -> None:
        """Take a link that has run `setup`."""
        self.link = link
        self._setup = setup
        try:
            self._first_context = self._context()
        except BaseException:
            link.close()
            raise

    def _context(self) -> Rows:
        """Return the parts of the session that a reset may keep."""
        return rows_of(self.link.run("SELECT DATABASE(), CURRENT_ROLE() LIMIT 1"))

    def take_back(self, lease: Lease) -> None:
        """End the lease, and restore the first session or else close the link."""
        is_fresh = False
        try:
            lease.end()
            with suppress(Error):
                self.link.reset()
                self._setup.apply(self.link)
                is_fresh = self._context() == self._first_context
        finally:
            if not is_fresh:
                self.link.close()


def take_idle(free: list[PooledLink]) -> PooledLink | None:
    """Remove a link from a pool's idle ones, closing those that the server has ended meanwhile, as in a restart."""
    from fauna.link.server_link import ServerLink  # only a program with a pool or a server needs PyMySQL

    with suppress(IndexError):
        while isinstance(link := (pooled := free.pop()).link, ServerLink) and link.has_hung_up():
            link.close()
        return pooled
    return None
