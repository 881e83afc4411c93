"""Replica reads, enabled by SET read_from = 'replica'.

A replica serves a read once it has applied everything that the primary had committed when this node last acknowledged a
write, so clients of this node read their own writes.  If no replica responds in time, or the connection to it is lost, the
primary serves the read.
"""

from __future__ import annotations

import asyncio
import logging
import random
import ssl
from collections.abc import Callable
from typing import Final

from fauna.cluster.topology import Group, State
from fauna.errors import FaunaError, error
from fauna.router.backend.connection import BackendClosed, BackendConnection
from fauna.router.backend.discovery import Primary
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import rows_of
from fauna.router.backend.session import READ, BackendSession
from fauna.router.backend.session_state import BackendSessionState
from fauna.router.metadata.connection import ControlConnection

log = logging.getLogger("fauna")
WAIT_S: Final = 1.0


class AnyReplica:
    """The source of the target address for the pool of replica connections."""

    def __init__(self, primary: Primary) -> None:
        self.shard = primary.shard
        self._primary = primary
        self.refresh = primary.refresh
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


class ReplicaSession(BackendSession):
    """A client's session on a replica.  A read runs only on the connection that has waited for `position`.

    Another connection may lead to a replica that is further behind, so a read that has lost its own goes to the primary.
    """

    def __init__(self, replicas: Pool, on_primary: BackendSession) -> None:
        super().__init__(replicas, on_primary.capabilities)
        self._on_primary = on_primary
        self._is_waiting = False

    async def wait_for(self, position: str) -> bool:
        """Return whether the replica reaches the position in time."""
        # The query must not depend on the client's character set or sql_select_limit.
        asked = f"SELECT MASTER_GTID_WAIT(_ascii X'{position.encode().hex()}', {WAIT_S}) LIMIT 1"
        self._is_waiting = True
        try:
            reply = await self.whole(b"\x03" + asked.encode(), READ)
        finally:
            self._is_waiting = False
        if rows_of(reply, self.deprecate_eof)[0][0] != "0":
            return False
        self.position = position
        return True

    def proceed(self, backend: BackendConnection) -> None:
        self.position = ""
        super().proceed(backend)

    def _run_again(self) -> None:
        if self._is_waiting:
            super()._run_again()
        elif self._cancelled:
            self.refused(error("QUERY_INTERRUPTED"))
        else:
            self.running = False
            self._on_primary.run(self._payload, self._command, self._client)

    def pause(self) -> Callable[[], None]:
        return super().pause() if self.running else self._on_primary.pause()


class Replicas:
    """The replica reads of a query node.  `position` is the primary's position that a replica must have applied."""

    def __init__(self, primary: Primary, pool: Pool, control: ControlConnection, node: str, tls: ssl.SSLContext | None) -> None:
        self._pool = pool
        self._control = control
        self._replica_pool = Pool(AnyReplica(primary), node, tls, pool.shared_max, WAIT_S)
        self._position = ""
        self._written = -1
        self._reclaiming = asyncio.create_task(self._replica_pool.reclaim_idle())

    def session(self, of: BackendSession) -> BackendSession:
        """Return a replica session with the current state of `of`."""
        found = ReplicaSession(self._replica_pool, of)
        mine = of.remembered
        found.remembered = BackendSessionState(mine.database, dict(mine.settings))
        return found

    async def ready(self, session: BackendSession) -> bool:
        """Return whether the replica responds and has all writes that this node's clients know of."""
        try:
            async with asyncio.timeout(2 * WAIT_S):
                position = await self._wanted()
                if session.position == position and session.backend is not None:
                    return True
                assert isinstance(session, ReplicaSession)
                return await session.wait_for(position)
        except FaunaError, BackendClosed, TimeoutError:
            return False

    async def stop(self, session: BackendSession) -> None:
        """Stop the session's read on its replica."""
        await session.stop(self._kill_query)

    async def _kill_query(self, backend: BackendConnection) -> None:
        try:
            async with asyncio.timeout(2 * WAIT_S):
                other = await self._replica_pool.connect(0, backend.address)
                try:
                    if backend.open:  # a server that has restarted uses the same ids again
                        await other.ask(kill_read(backend.connection_id))
                finally:
                    other.close()
        except (FaunaError, BackendClosed, TimeoutError) as problem:
            log.info("a read on a replica could not be stopped: %s", problem)
            backend.abandon()  # the KILL may still arrive

    async def _wanted(self) -> str:
        written = self._pool.written + self._pool.threads.written + (self._pool.catalog.loaded or 0)  # DDL counts too
        if written != self._written:
            self._position = (await self._control.ask("SELECT @@gtid_binlog_pos"))[0][0] or ""
            self._written = written
        return self._position

    async def close(self) -> None:
        self._reclaiming.cancel()
        await self._replica_pool.close()


def kill_read(connection: int) -> str:
    """Return a KILL statement that the proxy forwards. It follows a plain KILL with a commit, which a replica must not make."""
    return f"SET STATEMENT max_statement_time=0 FOR KILL QUERY {connection}"
