"""KILL on a cluster.  Each query node has its own range of connection ids, and asks another node through a shared row.

A statement that is waiting for a replica to acknowledge its commit is not killed, because it would be reported as done while
on one server only.  Any other killed statement is answered only after a later write of this node is acknowledged, since it
may have reached that point.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from fauna.access.acl import Name
from fauna.catalog.mariadb import SHARED
from fauna.errors import FaunaError, SqlError, error
from fauna.parser.deparse import quote_string
from fauna.router.backend.connection import BackendClosed, BackendConnection
from fauna.router.backend.session import BackendSession
from fauna.router.metadata.connection import ControlConnection
from fauna.session.instance.process_list import Sessions

log = logging.getLogger("fauna")
IDS_PER_NODE: Final = 1 << 20
_NODES_MAX: Final = 4095
_POLL_INTERVAL_S: Final = 0.2
_ANSWER_S_MAX: Final = 3.0
_CUT_SHORT_S: Final = 0.5
_NODES: Final = f"{SHARED}.query_nodes"
KILLS: Final = f"{SHARED}.kills"
_MADE: Final = (
    f"CREATE TABLE IF NOT EXISTS {_NODES} (number INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(255) NOT NULL UNIQUE)",
    f"CREATE TABLE IF NOT EXISTS {KILLS} (id BIGINT PRIMARY KEY, connection BIGINT NOT NULL, query_only INT NOT NULL, "
    "account VARCHAR(400) NOT NULL, answer VARCHAR(10) NOT NULL) CHARACTER SET utf8mb4",
)  # fmt: skip
_IDLE: Final = "SELECT 1 FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Sleep', 'Killed') AND INFO IS NULL"
_DONE: Final = "done"
_NONE: Final = "none"
_DENIED: Final = "denied"


class Kills:
    """The KILL handling of a query node.  `ids` is the range of its clients' connection ids."""

    def __init__(self, control: ControlConnection, sessions: Sessions) -> None:
        self.ids = range(1, IDS_PER_NODE)
        self._control = control
        self._sessions = sessions
        self._watching: set[asyncio.Task[None]] = set()

    async def create(self) -> None:
        for statement in _MADE:
            await self._control.ask(statement)

    async def start(self, node: str) -> None:
        ask, name = self._control.ask, quote_string(node)
        await self.create()
        await ask(f"INSERT IGNORE INTO {_NODES} (name) VALUES ({name})")
        number = int((await ask(f"SELECT number FROM {_NODES} WHERE name = {name}"))[0][0] or 0) % _NODES_MAX
        self.ids = range(number * IDS_PER_NODE + 1, (number + 1) * IDS_PER_NODE)

    # --- a client of this node's runs KILL ---------------------------------------------------------------------------------

    async def elsewhere(self, connection: int, account: Name | None, *, query_only: bool) -> None:
        """Ask another node to kill a connection; raise error 1094 or 1095.  `account` is the requester, or None if privileged."""
        ask = self._control.ask
        who = quote_string("" if account is None else "@".join(account))
        id_ = secrets.randbits(62)
        await ask(f"INSERT INTO {KILLS} VALUES ({id_}, {connection}, {int(query_only)}, {who}, '')")
        answer: str | None = ""
        for _ in range(int(_ANSWER_S_MAX / _POLL_INTERVAL_S)):
            await asyncio.sleep(_POLL_INTERVAL_S)
            answer = (await ask(f"SELECT answer FROM {KILLS} WHERE id = {id_}"))[0][0]
            if answer:
                break
        await ask(f"DELETE FROM {KILLS} WHERE id = {id_}")
        if answer == _DENIED:
            raise error("KILL_DENIED", connection)
        if answer != _DONE:
            raise error("NO_SUCH_THREAD", connection)

    async def carry_out(self) -> None:
        """Carry out the KILL requests of other nodes."""
        wanted = f"SELECT id, connection, query_only, account FROM {KILLS} WHERE {self.wanted}"
        for id_, connection, query_only, account in await self._control.ask(wanted):
            answer = self._kill(int(connection or 0), query_only == "1", account or "")
            await self._control.ask(f"UPDATE {KILLS} SET answer = '{answer}' WHERE id = {id_}")

    @property
    def wanted(self) -> str:
        """Return the SQL condition that selects the pending requests for this node."""
        return f"answer = '' AND connection BETWEEN {self.ids.start} AND {self.ids.stop}"

    def _kill(self, connection: int, query_only: bool, account: str) -> str:
        owner = self._sessions.owner(connection)
        if owner is None:
            return _NONE
        if account and "@".join(owner) != account:
            return _DENIED
        try:
            self._sessions.kill(connection, query_only=query_only)
        except SqlError:
            return _NONE
        return _DONE

    # --- on the data node ---

    async def stop(self, session: BackendSession) -> None:
        """Stop the session's statement on the data node."""
        await session.stop(partial(self._kill_query, session))

    async def _kill_query(self, session: BackendSession, backend: BackendConnection) -> None:
        try:
            state = await self._control.ask(
                f"SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = {backend.connection_id}"
            )
            if not _waits_for_replica(state) and backend.reader is session:
                session.killed = True
                await self._control.ask(f"KILL QUERY {backend.connection_id}")
                self._watch_reply(backend)
        except (BackendClosed, FaunaError) as problem:
            log.info("a statement could not be stopped: %s", problem)

    def _watch_reply(self, backend: BackendConnection) -> None:
        task = asyncio.get_running_loop().create_task(self._end_if_cut_short(backend, backend.commands))
        self._watching.add(task)
        task.add_done_callback(self._watching.discard)

    async def _end_if_cut_short(self, backend: BackendConnection, command: int) -> None:
        """Close the connection if the killed command's reply will never end.

        If KILL arrives between two statements of a text, MariaDB skips the rest and does not complete its reply."""
        was_idle, query = False, f"{_IDLE} AND ID = {backend.connection_id}"
        while True:
            await asyncio.sleep(_CUT_SHORT_S)
            if not (backend.open and backend.reader is not None and backend.commands == command):
                return
            if was_idle and backend.is_reading:
                backend.abandon()
                return
            with suppress(BackendClosed, FaunaError):
                was_idle = backend.is_reading and bool(await self._control.ask(query))

    async def acknowledged(self) -> None:
        """Wait until a replica has everything that was committed so far; raise error 1180 if the primary is lost first."""
        try:
            await self._control.ask(f"REPLACE INTO {KILLS} VALUES (0, 0, 0, '', '{secrets.token_hex(4)}')")
        except BackendClosed, SqlError:
            raise error("OUTCOME_UNKNOWN") from None


def _waits_for_replica(state: Sequence[tuple[str | None, ...]]) -> bool:
    return any("semi-sync" in (text or "") for [text] in state)
