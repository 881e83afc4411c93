"""Replica reads, enabled by SET read_from = 'replica'.

A replica serves a read once it has applied everything that the primary had committed when this node last acknowledged a
write, so clients of this node read their own writes.  If no replica responds in time, the primary serves the read.
"""

from __future__ import annotations

import asyncio
import random
import ssl
from typing import Final

from fauna.cluster.topology import Group, State
from fauna.errors import FaunaError
from fauna.parser.deparse import quote_string
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.discovery import Primary
from fauna.router.backend.pool import Pool
from fauna.router.backend.session import READ, BackendSession
from fauna.router.backend.session_state import BackendSessionState
from fauna.router.backend.text_rows import rows_of
from fauna.router.metadata.connection import ControlConnection

WAIT_S: Final = 1.0


class AnyReplica:
    """The source of the target address for the pool of replica connections."""

    def __init__(self, primary: Primary) -> None:
        self._primary = primary
        self.look = primary.look
        self.changed = primary.changed

    @property
    def group(self) -> Group | None:
        return self._primary.group

    @property
    def address(self) -> str | None:
        group = self._primary.group
        if group is None or group.state is not State.OPEN:
            return None
        backends = [member.address for name, member in group.members.items() if name != group.primary]
        return random.choice(backends) if backends else None


class Replicas:
    """The replica reads of a query node.  `position` is the primary's position that a replica must have applied."""

    def __init__(self, primary: Primary, pool: Pool, control: ControlConnection, node: str, tls: ssl.SSLContext | None) -> None:
        self._pool = pool
        self._control = control
        self._there = Pool(AnyReplica(primary), node, tls, pool.shared_max, WAIT_S)
        self._position = ""
        self._written = -1

    def session(self, of: BackendSession) -> BackendSession:
        """Return a replica session with the current state of `of`."""
        found = BackendSession(self._there, of.capabilities)
        mine = of.remembered
        found.remembered = BackendSessionState(mine.database, dict(mine.settings), dict(mine.variables))
        return found

    async def ready(self, session: BackendSession) -> bool:
        """Return whether the replica responds and has all writes that this node's clients know of."""
        try:
            async with asyncio.timeout(2 * WAIT_S):
                position = await self._wanted()
                if session.position == position and session.backend is not None:
                    return True
                asked = f"SELECT MASTER_GTID_WAIT({quote_string(position)}, {WAIT_S})"
                reply = await session.whole(b"\x03" + asked.encode(), READ)
                if rows_of(reply, session.deprecate_eof)[0][0] != "0":
                    return False
                session.position = position
                return True
        except (FaunaError, BackendClosed, TimeoutError):
            return False

    async def _wanted(self) -> str:
        written = self._pool.written + self._pool.threads.written
        if written != self._written:
            self._position = (await self._control.ask("SELECT @@gtid_binlog_pos"))[0][0] or ""
            self._written = written
        return self._position

    async def close(self) -> None:
        await self._there.close()
