"""Enforcement of connection timeouts."""

from __future__ import annotations

import logging

from fauna.errors import error
from fauna.settings import Settings
from fauna.wire.backend import number
from fauna.wire.connection import Connection
from fauna.wire.incoming import Phase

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
            if connection.phase is not None and connection.phase.session.killed:  # its locks must not wait for the client
                connection.abort()
            elif now - connection.since > self._seconds("net_write_timeout", settings.net_write_timeout):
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
        elif not incoming.run_single_packet:
            if now - connection.since > self._seconds("net_read_timeout", settings.net_read_timeout):
                connection.fail(error("NET_READ_INTERRUPTED"))
        # An interactive client began with interactive_timeout for its wait_timeout.
        elif connection.phase.session.killed or now - connection.since > _idle_seconds(connection.phase):
            connection.close()

    def _seconds(self, name: str, default: int) -> float:
        phase = self._connection.phase
        return default if phase is None else number(phase.session, name, default)


def _idle_seconds(phase: Phase) -> float:
    in_transaction = number(phase.session, "idle_transaction_timeout", 0) if phase.in_transaction else 0
    return in_transaction or number(phase.session, "wait_timeout", 28_800)
