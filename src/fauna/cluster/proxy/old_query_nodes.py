"""Fencing of query nodes from the release before the stored catalog.

The catalog migration ends when no such node is registered, and then removes the triggers from MariaDB. A node that had only
stalled would go on writing without them.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from collections.abc import Callable
from typing import Final

from fauna.catalog.mariadb import MIGRATED_MARK, SHARED
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.cluster.proxy.sessions import ProxySession
from fauna.errors import FaunaError

_POLL_S: Final = 0.1
_MARK: Final = (
    "SELECT 1 FROM information_schema.COLUMNS "
    f"WHERE TABLE_SCHEMA = '{SHARED}' AND TABLE_NAME = 'definitions' AND COLUMN_NAME = '{MIGRATED_MARK}'"
)


def is_catalog_migrated(sql: ServerSql) -> bool:
    """Tell whether the migration has begun to remove what old query nodes need."""
    return bool(sql.run(_MARK))


class OldQueryNodes:
    """The sessions of old query nodes. `is_migrated` blocks, and is polled only while there are such sessions."""

    def __init__(self, is_migrated: Callable[[], bool]) -> None:
        self._is_migrated = is_migrated
        self._sessions: weakref.WeakSet[ProxySession] = weakref.WeakSet()
        self._watching: asyncio.Task[None] | None = None

    async def must_be_allowed(self) -> None:
        if await asyncio.to_thread(self._is_migrated):
            raise FaunaError("the cluster's catalog has been migrated; upgrade this query node")

    def add(self, session: ProxySession) -> None:
        """End this session when the migration ends."""
        self._sessions.add(session)
        if self._watching is None or self._watching.done():
            self._watching = asyncio.get_running_loop().create_task(self._watch())

    async def _watch(self) -> None:
        while self._sessions:
            with contextlib.suppress(ServerFailed):
                is_migrated = await asyncio.to_thread(self._is_migrated)
                while is_migrated and self._sessions:
                    self._sessions.pop().end()
            await asyncio.sleep(_POLL_S)

    def close(self) -> None:
        if self._watching is not None:
            self._watching.cancel()
