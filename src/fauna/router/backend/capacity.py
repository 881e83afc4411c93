"""Admission control: how many more connections a data node's server can take from this query node.

The query nodes do not coordinate. Each reads the server's connection count whenever it opens a connection for a client, and
leaves the last few free for the query nodes' control connections.
"""

from __future__ import annotations

import time
from typing import Final

from fauna.router.backend.connection import BackendConnection
from fauna.wire import open_files

TOO_MANY_CONNECTIONS: Final = frozenset({1040, 1203, 1226})  # for the server, for any account, for this account
_HEADROOM: Final = 32
_AGAIN_S: Final = 0.2
_USAGE: Final = (
    "SELECT IF(@@max_user_connections, @@max_user_connections, @@max_connections), VARIABLE_VALUE "
    "FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'THREADS_CONNECTED'"
)


class Capacity:
    """What this node knows about the connections of one server.

    crowded  more than half are taken, so a session keeps one only while it has a transaction or other state that cannot move
    full     the last attempt to open one failed for lack of room
    """

    def __init__(self) -> None:
        self.crowded = False
        self.full = False
        self._tried_s = 0.0
        self._files_max = open_files.limit_and_use()[0] // 2  # each backend connection has a client, which uses a file too

    def has_files(self, connections: int) -> bool:
        """Return whether this process can open another connection beside those that it has."""
        return connections < self._files_max

    def may_try_again(self) -> bool:
        return time.monotonic() >= self._tried_s + _AGAIN_S

    def note_full(self) -> None:
        self.crowded = self.full = True
        self._tried_s = time.monotonic()

    async def admits(self, backend: BackendConnection) -> bool:
        """Return whether the server has room for this new connection, which must be reset before a session uses it."""
        [row] = await backend.ask(_USAGE)
        backend.used = True
        limit, connected = [int(value or 0) for value in row]
        self.crowded, self.full = connected > limit // 2, False
        if connected > limit - min(_HEADROOM, limit // 4):
            self.note_full()
        return not self.full
