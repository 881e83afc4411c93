"""Enforcement of connection timeouts."""

from __future__ import annotations

import logging
from typing import Final

from fauna.errors import error
from fauna.settings import Settings
from fauna.wire.backend import Session, number
from fauna.wire.connection import Connection

IN_TRANSACTION: Final = 1  # of the protocol's status flags

log = logging.getLogger("fauna")


class Timeouts:
    """The timeouts of one connection."""

    def __init__(self, connection: Connection, settings: Settings) -> None:
        self._connection = connection
        self._settings = settings
        self._progress = (-1, -1)
        self._unsent = 0

    def check(self, now: float, connect_timeout_s: float) -> None:
        """Close the connection if a timeout has expired. The server calls this once a second."""
        connection, settings = self._connection, self._settings
        incoming = connection.incoming
        if connection.write_paused or connection.closing:
            unsent = connection.transport.get_write_buffer_size()
            if unsent != self._unsent:
                self._unsent = unsent
                connection.since = now
            if now - connection.since > self._seconds("net_write_timeout", settings.net_write_timeout):
                log.info("connection %d: closed because the client stopped reading", connection.connection_id)
                connection.abort()
            return
        if connection.phase is None:
            if now - connection.since > connect_timeout_s:
                connection.abort()
            return
        progress = (incoming.commands, incoming.received)
        if incoming.busy or progress != self._progress:
            self._progress = progress
            connection.since = now
        elif not incoming.straight:
            if now - connection.since > self._seconds("net_read_timeout", settings.net_read_timeout):
                connection.fail(error("NET_READ_INTERRUPTED"))
        # An interactive client began with interactive_timeout for its wait_timeout.
        elif connection.phase.session.killed or now - connection.since > self._idle_seconds(connection.phase.session):
            connection.close()

    def _idle_seconds(self, session: Session) -> float:
        in_transaction = number(session, "idle_transaction_timeout", 0) if session.status & IN_TRANSACTION else 0
        return in_transaction or number(session, "wait_timeout", 28_800)

    def _seconds(self, name: str, default: int) -> float:
        phase = self._connection.phase
        return default if phase is None else number(phase.session, name, default)
