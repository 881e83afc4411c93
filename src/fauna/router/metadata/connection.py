"""A query node's control connection to the primary, for the shared database `fauna_cluster`."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Sequence
from typing import Final

from fauna.errors import error
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF, BackendClosed, BackendConnection, BackendRefused, NotExecuted
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import Row
from fauna.sqltypes import MustMove

TOKEN_SIZES: Final = ("innodb_ft_min_token_size", "innodb_ft_max_token_size")
_AGAIN_S: Final = 0.1
_CREATE_WAIT_S: Final = 300


class ControlConnection:
    """The control connection.  It runs one statement at a time on the event loop; other threads use `ask_from_thread`.

    packet_bytes_max  the primary's max_allowed_packet
    token_sizes       its values of TOKEN_SIZES
    """

    def __init__(self, pool: Pool) -> None:
        self.packet_bytes_max = 0
        self.token_sizes: dict[str, int] = {}
        self._pool = pool
        self.loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()
        self._one = asyncio.Lock()
        self._backend: BackendConnection | None = None

    async def ask(self, statement: str) -> Sequence[Row]:
        """Run a statement, waiting for a primary.  Raise BackendClosed if the reply is lost; it may have been executed."""
        if statement.startswith("CREATE TABLE"):  # an internal table, which may meet the backup lock of a new replica's clone
            statement = f"SET STATEMENT lock_wait_timeout = {_CREATE_WAIT_S} FOR {statement}"
        async with self._one:
            deadline = self.loop.time() + self._pool.wait_s
            while True:
                backend = self._backend
                if backend is None or not backend.open:
                    backend = self._backend = await self._connected(deadline)
                try:
                    return await backend.ask(statement)
                except NotExecuted as problem:
                    if self.loop.time() > deadline:
                        raise error("NO_PRIMARY", problem) from None

    async def _connected(self, deadline: float) -> BackendConnection:
        while True:
            try:
                backend = await self._pool.connect(CLIENT_DEPRECATE_EOF)
                await backend.ask("SET lock_wait_timeout = 1")  # a client may have locked the table being queried
                (row,) = await backend.ask(f"SELECT @@max_allowed_packet, @@{', @@'.join(TOKEN_SIZES)}")
                self.packet_bytes_max, *sizes = [int(value or 0) for value in row]
                self.token_sizes = dict(zip(TOKEN_SIZES, sizes, strict=True))
                return backend
            except (BackendClosed, BackendRefused) as problem:
                if self.loop.time() > deadline:
                    raise error("NO_PRIMARY", problem) from None
            await asyncio.sleep(_AGAIN_S)

    def ask_from_thread(self, statement: str) -> Sequence[Row]:
        """Call `ask` from another thread, and wait for the result.  Raise MustMove on the event loop, which would never reply."""
        if threading.get_ident() == self._loop_thread:
            raise MustMove
        return asyncio.run_coroutine_threadsafe(self.ask(statement), self.loop).result()

    def ask_idempotent(self, statement: str) -> Sequence[Row]:
        """Call `ask_from_thread`, and after a lost reply repeat the statement on the new primary.

        Raise error 1429 instead of BackendClosed."""
        with contextlib.suppress(BackendClosed):
            return self.ask_from_thread(statement)
        try:
            return self.ask_from_thread(statement)
        except BackendClosed as problem:
            raise error("NO_PRIMARY", problem) from None

    def close(self) -> None:
        if self._backend is not None:
            self._backend.close()
