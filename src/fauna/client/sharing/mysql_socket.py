"""The MySQL protocol on a socket in the data directory. The owner starts it for the first client.

Whoever can open the socket can also open the directory, so `root` has an embedded session there. Other accounts log in as
on a server.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import threading
import weakref
from dataclasses import replace
from typing import Final

import uvloop

from fauna import nodes
from fauna.access.acl import StoredAccount
from fauna.access.password_cache import PasswordCache
from fauna.access.passwords import stored_password
from fauna.client.sharing.gate import Work
from fauna.client.sharing.moves import Moved
from fauna.client.sharing.seat import Host
from fauna.errors import StartError
from fauna.scheduler.ports import SocketFile
from fauna.session.client_info import ClientInfo
from fauna.session.session import Session
from fauna.wire.instance_backend import InstanceBackend
from fauna.wire.server import WireServer

_ROOT: Final = "root"
_GRACE_S: Final = 2.0


class _Backend(InstanceBackend):
    def __init__(self, owner: Host) -> None:
        super().__init__(owner.instance)
        self.owner = owner
        self._roots: dict[str, StoredAccount] = {}  # by password, which changes with the master key
        self.known_passwords = PasswordCache()
        self.sessions: weakref.WeakSet[Session] = weakref.WeakSet()

    def account(self, user: str, host: str) -> StoredAccount | None:
        if user != _ROOT:
            return super().account(user, host)
        password, plugin = self.owner.mysql_password(), self._instance.settings.default_authentication_plugin
        if password not in self._roots:
            self._roots = {password: StoredAccount(user, host, plugin, password and stored_password(plugin, password))}
        return self._roots[password]

    def open_session(self, client: ClientInfo) -> Session:
        is_root = client.user == _ROOT
        session = Session(self._instance, nodes.replace(client, account=None)) if is_root else super().open_session(client)
        self.sessions.add(session)
        return session


class _Server(WireServer):
    backend: _Backend

    def new_connection_id(self) -> int:
        return self.backend.owner.new_connection_id()


class MysqlSocket:
    """A server in a thread of its own. Its clients' transactions are work that a hand-over waits for."""

    def __init__(self, owner: Host, listener: socket.socket) -> None:
        self._backend = _Backend(owner)
        counters = self._backend.counters
        traffic = counters.traffic  # a server that owns the directory keeps reporting that of its ports
        self._server = _Server(self._backend, replace(owner.instance.settings, data=owner.path))
        counters.traffic = traffic
        self._loop = uvloop.new_event_loop()
        self._stopping = asyncio.Event()
        self._thread = threading.Thread(target=self._run, args=(listener.dup(),), name="fauna-mysql", daemon=True)
        self._thread.start()
        try:
            owner.gate.add(self)
        except Moved:
            pass  # `Owner.dismiss` is about to close it

    def _run(self, listener: socket.socket) -> None:
        try:
            self._loop.run_until_complete(self._serve(SocketFile(listener)))
        except StartError as problem:
            logging.getLogger("fauna").error("cannot serve the MySQL protocol: %s", problem)
        finally:
            listener.close()

    async def _serve(self, listener: SocketFile) -> None:
        await self._server.start(listener)
        await self._stopping.wait()
        await self._server.shutdown(_GRACE_S)

    @property
    def has_clients(self) -> bool:
        return self._server.connection_count > 0

    def work(self) -> Work:
        sessions = [each for each in self._backend.owner.instance.sessions.listed() if each in self._backend.sessions]
        if any(each.statement.runs for each in sessions):
            return Work.CALL
        return Work.TRANSACTION if any(each.transactions.explicit for each in sessions) else Work.NONE

    open_work = work

    def close(self) -> None:
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._stopping.set)
            self._thread.join()
            self._loop.close()
