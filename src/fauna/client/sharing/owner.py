"""The owner of a data directory: an open instance that other processes can join."""

from __future__ import annotations

import contextlib
import itertools
import logging
import os
import select
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.client.sharing import key_proofs, sockets
from fauna.client.sharing.gate import Gate, Work
from fauna.client.sharing.messages import Options
from fauna.client.sharing.moves import Moved, Remains
from fauna.client.sharing.seat import Seat
from fauna.directories import MYSQL_SOCKET, OWNER_SOCKET
from fauna.errors import StartError
from fauna.link.exceptions import OperationalError
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.settings import Settings

if TYPE_CHECKING:
    from fauna.client.sharing.mysql_socket import MysqlSocket
    from fauna.client.sharing.serving import Served

_LOG: Final = logging.getLogger("fauna")
IDLE_S: Final = 10.0
"""How long an owner that must leave waits for a transaction that does nothing."""
_SWITCH_S: Final = 0.0005  # by default, a busy thread of the program would delay each step of a statement by 5 ms
_WATCH_MS: Final = 500
_CONNECTION_IDS: Final = itertools.count(1)


class _Backup:
    """A requested backup, as work that a hand-over waits for."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance

    def work(self) -> Work:
        return Work.CALL if self._instance.backups.is_running else Work.NONE

    open_work = work


class Owner:
    """The sessions and sockets of an open instance. The caller closes the instance after `dismiss`.

    step_down  begins to hand the directory to a server, which waits that many seconds; None if the owner is one itself
    """

    def __init__(
        self, instance: Instance, step_down: Callable[[float], None] | None = None, ids: Iterator[int] = _CONNECTION_IDS
    ) -> None:
        self.instance = instance
        self.path: Path = instance.storage.directory.path.absolute()
        self.name = os.urandom(16)
        self.step_down = step_down
        self.new_connection_id: Callable[[], int] = ids.__next__
        self.gate = Gate()
        self.gate.add(_Backup(instance))
        self._lock = threading.RLock()  # guards the following fields
        self._seats: set[Seat] = set()
        self._served: dict[Served, threading.Thread] = {}
        self._mysql: MysqlSocket | None = None
        self._listening = contextlib.ExitStack()
        self._acceptor: threading.Thread | None = None
        self._leaving = threading.Lock()
        self._watch_due_s = 0.0

    # ── sessions ──

    def seat(
        self, options: Options, remains: Remains | None, read_file: Callable[[str], Iterator[bytes]],
        disconnect: Callable[[], None] = lambda: None,
    ) -> Seat:  # fmt: skip
        """Open a session, or continue one of an earlier owner. Raise Moved if this owner has left."""
        with self._lock:
            if self.gate.is_shut:
                raise Moved(may_have_run=False)
            seat = Seat(self, options, read_file, disconnect)
            self._seats.add(seat)
        try:
            self.gate.add(seat)
            seat.call("start", remains)
        except BaseException:
            seat.close()
            raise
        return seat

    def unseat(self, seat: Seat) -> None:
        self.gate.remove(seat)
        with self._lock:
            self._seats.discard(seat)

    @property
    def is_unused(self) -> bool:
        return not self._seats and not (self._mysql is not None and self._mysql.has_clients)

    # ── sockets ──

    def listen(self) -> None:
        """Let other processes join. Without sockets, as on some file systems, this process can still use the directory."""
        try:
            self._listen()
        except OSError as problem:
            _LOG.warning("other processes cannot open '%s' while this one has it open: %s", self.path, problem)

    def _listen(self) -> None:
        with self._lock, contextlib.ExitStack() as undo:
            if self._acceptor is not None:
                return
            listeners = []
            for name in (MYSQL_SOCKET, OWNER_SOCKET):
                undo.callback(self._remove, name)
                listeners.append(undo.enter_context(sockets.listen(self.path / name)))
            stop, stopped = map(undo.enter_context, map(sockets.not_inherited, socket.socketpair()))
            acceptor = threading.Thread(target=self._accept, args=(*listeners, stopped), name="fauna-owner", daemon=True)
            acceptor.start()
            undo.callback(acceptor.join)
            undo.callback(stop.shutdown, socket.SHUT_RDWR)
            self._acceptor, self._listening = acceptor, undo.pop_all()

    def _remove(self, name: str) -> None:
        with contextlib.suppress(OSError):
            if not self.instance.storage.directory.is_displaced:
                (self.path / name).unlink()

    def _accept(self, mysql: socket.socket, joining: socket.socket, stopped: socket.socket) -> None:
        waiting = select.poll()
        for each in (mysql, joining, stopped):
            waiting.register(each, select.POLLIN)
        while stopped.fileno() not in (ready := dict(waiting.poll(_WATCH_MS if self._served else None))):
            self._stop_abandoned()
            if not ready:
                continue
            sys.setswitchinterval(min(sys.getswitchinterval(), _SWITCH_S))
            try:
                if mysql.fileno() in ready:
                    from fauna.client.sharing.mysql_socket import MysqlSocket

                    self._mysql = MysqlSocket(self, mysql)
                    waiting.unregister(mysql)
                else:
                    self._serve(sockets.not_inherited(joining.accept()[0]))
            except (OSError, RuntimeError) as problem:  # out of files or threads; the clients keep trying
                _LOG.warning("cannot accept a connection to '%s': %s", self.path, problem)
                time.sleep(0.1)

    def _stop_abandoned(self) -> None:
        """Interrupt the statements of processes that have ended."""
        if time.monotonic() > self._watch_due_s:
            self._watch_due_s = time.monotonic() + _WATCH_MS / 2000
            for served in list(self._served):
                served.stop_if_abandoned()

    def _serve(self, sock: socket.socket) -> None:
        from fauna.client.sharing.serving import Served

        served = Served(self, sock)

        def serve() -> None:
            try:
                served.serve()
            finally:
                with self._lock:
                    del self._served[served]

        with self._lock:
            thread = threading.Thread(target=serve, name="fauna-joined", daemon=True)
            thread.start()
            self._served[served] = thread

    def mysql_password(self) -> str:
        """Return root's password on the MySQL socket, which shows that a client has the directory's keys, if any."""
        return key_proofs.proof(key_proofs.keys_of_owner(self.instance), b"password")[:32]

    def mysql_login(self) -> tuple[str, str]:
        """Return the directory that holds the MySQL socket, and root's password there."""
        try:
            self._listen()
        except OSError as problem:
            raise OperationalError(2002, f"cannot create a socket in '{self.path}': {problem}") from None
        return str(self.path), self.mysql_password()

    # ── leaving ──

    def shut_if_unused(self) -> bool:
        """Refuse new sessions if there are none now, and return whether that is so. After True, call `dismiss`."""
        with self._lock:
            if self.is_unused:
                self.gate.shut()
            return self.is_unused

    def drain(self, is_wanted: Callable[[], bool], idle_s: float = float("inf")) -> bool:
        """Wait until all sessions can move, as `Gate.drain` does. After True, call `dismiss`."""
        with self._leaving:
            return self.gate.drain(is_wanted, idle_s)

    def dismiss(self) -> None:
        """Close the sockets and all sessions, stopping any statement that still runs. Idempotent."""
        self.gate.shut()
        self._listening.close()
        with self._lock:
            seats, served = list(self._seats), dict(self._served)
        for seat in seats:
            if seat.work() is Work.CALL:
                seat.interrupt()
        for each in served:
            each.dismiss()
        if self._mysql is not None:
            self._mysql.close()
        for each, thread in served.items():
            thread.join(IDLE_S)
            each.abort()  # its process does not read, and so holds up a reply
            thread.join()
        for seat in seats:
            seat.close()


def open_owner(path: Path, settings: Settings, step_down: Callable[[float], None] | None) -> Owner:
    """Open a directory for a program; raise StartError on failure."""
    if settings.restore_if_empty:
        raise StartError("restore_if_empty applies only to faunadb serve", "run faunadb restore before the program starts")
    instance = Instance.open(path, settings)
    EventScheduler(instance)
    return Owner(instance, step_down)
