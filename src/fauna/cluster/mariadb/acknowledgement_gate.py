"""The acknowledgement gate: a forwarder on the loopback interface, through which a replica reaches its source.

MariaDB writes an event to its relay log before it acknowledges it, but can sync that log only after every event or too rarely.
The gate syncs it before it passes on any bytes from the replica. It parses nothing, so TLS runs from server to server.

The gate also resolves the source's name. MariaDB would do that without a time limit, which `STOP SLAVE` would wait for.
"""

from __future__ import annotations

import logging
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from fauna.cluster.mariadb.relay_syncs import RelaySyncs
from fauna.cluster.topology import host_and_port
from fauna.coordinator.host_lookup import connect

log = logging.getLogger("fauna")
_CONNECT_S_MAX: Final = 2.0
_CONNECTIONS_MAX: Final = 16
_PIECE_BYTES: Final = 256 << 10
_ACCEPT_AGAIN_S: Final = 0.1


class AcknowledgementGate:
    """The gate to one source. The server must have applied its relay logs, and may then start new ones.

    source   the address of the server that the replica follows, as the group names it
    address  the address that MariaDB is given instead
    """

    def __init__(self, source: str, data: Path) -> None:
        self.source = source
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address: tuple[str, int] = self._listener.getsockname()
        self._syncs = RelaySyncs(data)
        self._closed = threading.Event()
        self._lock = threading.Lock()  # guards `_replicas`, and the closing of sockets
        self._replicas: set[socket.socket] = set()
        self._problem = ""  # why the source was last unreachable
        threading.Thread(target=self._accept, name="gate", daemon=True).start()

    def is_used(self, status: dict[str, Any]) -> bool:
        """Return whether a server with this SHOW SLAVE STATUS replicates through the gate, or keeps trying to."""
        if self._closed.is_set() or status.get("Slave_SQL_Running") != "Yes" or status.get("Slave_IO_Running") == "No":
            return False
        return (status["Master_Host"], int(status["Master_Port"])) == self.address

    def close(self) -> None:
        """Cut the replica off from its source. This waits for neither of them, nor for a sync."""
        with self._lock:
            self._closed.set()
            for each in (self._listener, *self._replicas):
                _shut(each)
        self._syncs.close()

    def _accept(self) -> None:
        while not self._closed.is_set():
            try:
                replica, _ = self._listener.accept()
            except OSError:
                self._closed.wait(_ACCEPT_AGAIN_S)
                continue
            with self._lock:
                if self._closed.is_set() or len(self._replicas) >= _CONNECTIONS_MAX:
                    replica.close()
                    continue
                self._replicas.add(replica)
            threading.Thread(target=self._serve, args=(replica,), name="gate acknowledgements", daemon=True).start()
        with self._lock:
            self._listener.close()

    def _serve(self, replica: socket.socket) -> None:
        try:
            with connect(host_and_port(self.source), _CONNECT_S_MAX) as source:
                self._problem = ""
                self._join(replica, source)
        except OSError as problem:
            if str(problem) != self._problem and not self._closed.is_set():
                log.info("The server at %s cannot be reached for replication: %s", self.source, problem)
            self._problem = str(problem)
        finally:
            with self._lock:
                self._replicas.remove(replica)
                replica.close()

    def _join(self, replica: socket.socket, source: socket.socket) -> None:
        for each in (replica, source):
            each.settimeout(None)
            each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._syncs.look_again()
        events = threading.Thread(target=_forward, args=(source, replica, lambda: None), name="gate events", daemon=True)
        events.start()
        _forward(replica, source, self._sync)
        events.join()

    def _sync(self) -> None:
        try:
            self._syncs.sync()
        except OSError as problem:
            if not self._closed.is_set():
                log.error("the relay log cannot be synced, so this node stops acknowledging commits: %s", problem)
            self.close()  # a second sync could succeed although the kernel has dropped the data
            raise


def _forward(sender: socket.socket, receiver: socket.socket, before_each: Callable[[], None]) -> None:
    """Copy bytes until either side ends, and then end both directions."""
    buffer = memoryview(bytearray(_PIECE_BYTES))
    with suppress(OSError):
        while size := sender.recv_into(buffer):
            before_each()
            receiver.sendall(buffer[:size])
    _shut(sender)
    _shut(receiver)


def _shut(connection: socket.socket) -> None:
    """Wake the threads that wait on a socket."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
