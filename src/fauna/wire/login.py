"""The login sequence: greeting, TLS, authentication exchange and session. It also completes COM_CHANGE_USER.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase.html
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from fauna.access.acl import Name
from fauna.errors import SqlError, error
from fauna.scheduler.ports import is_local
from fauna.session.charset import DEFAULT_COLLATION_ID
from fauna.session.client_info import ClientInfo
from fauna.wire import auth, replies
from fauna.wire.backend import number
from fauna.wire.connection import Connection
from fauna.wire.framing import frame
from fauna.wire.handshake import HandshakeResponse, handshake_v10, parse_change_user, parse_handshake_response
from fauna.wire.protocol import (
    CLIENT_COMPRESS,
    CLIENT_FOUND_ROWS,
    CLIENT_INTERACTIVE,
    CLIENT_LOCAL_FILES,
    CLIENT_MULTI_STATEMENTS,
    CLIENT_PLUGIN_AUTH,
    CLIENT_SSL,
    SERVER_CAPABILITIES,
)

ANSWER_BYTES_MAX: Final = 1024  # no authentication answer is longer


class Login:
    """A login on one connection, from the greeting (or COM_CHANGE_USER) to a session or a refusal."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._server = connection.server
        self._nonce = connection.nonce
        self._held = b""  # a packet that needs no answer, and so is written together with the next
        self._exchange: auth.Exchange
        self._attempt: auth.Attempt
        self._response: HandshakeResponse
        self._looking_up: asyncio.Task[None]

    @property
    def _is_secure(self) -> bool:
        return self._connection.layers.secure or is_local(self._connection.transport)

    def greet(self) -> None:
        """Send handshake v10 and wait for the answer."""
        connection = self._connection
        greeting = handshake_v10(
            self._server.backend.server_version,
            connection.connection_id,
            self._nonce,
            SERVER_CAPABILITIES | CLIENT_SSL,
            DEFAULT_COLLATION_ID,
            self._server.backend.status,
            self._server.authenticator.default_plugin,
        )
        connection.incoming.reader.expect(1)
        connection.incoming.on_payload = self._handshake_response
        connection.send(greeting)

    def _handshake_response(self, payload: bytes) -> None:
        response = parse_handshake_response(payload, SERVER_CAPABILITIES | CLIENT_SSL)
        connection = self._connection
        if response.wants_tls:
            if connection.layers.secure:
                raise error("HANDSHAKE")
            connection.start_tls()
            return
        if self._server.require_secure_transport and not self._is_secure:
            self._refuse_after_delay(error("INSECURE_TRANSPORT"), 0.0)
            return
        self._begin(response)

    def change_user(self, payload: bytes, capabilities: int) -> None:
        """Handle COM_CHANGE_USER.

        Like MySQL and MariaDB, request the response again with the greeting's nonce: libmysqlclient sends none unprompted,
        and libmariadb knows no other nonce.
        """
        response = parse_change_user(payload, capabilities)
        if capabilities & CLIENT_PLUGIN_AUTH:
            response.plugin = ""
        self._begin(response)

    def _begin(self, response: HandshakeResponse) -> None:
        connection = self._connection
        self._response = response
        self._attempt = auth.Attempt(
            response.user,
            connection.peer_host,
            response.plugin,
            response.response,
            self._nonce,
            bool(response.capabilities & CLIENT_PLUGIN_AUTH),
            self._is_secure,
        )
        self._exchange = self._server.authenticator.exchange(self._attempt)
        looking_up = self._server.backend.look_up(response.user, connection.peer_host)
        if looking_up is None:
            self._advance(None)
            return
        connection.incoming.busy = True
        self._looking_up = self._server.loop.create_task(looking_up)
        self._looking_up.add_done_callback(lambda _: self._resume(None))

    def _advance(self, answer: bytes | bool | None) -> None:
        """Advance the exchange until it waits for the client or a thread, or ends."""
        try:
            self._take_steps(answer)
        finally:
            self._write(b"")

    def _write(self, packet: bytes) -> None:
        packets, self._held = self._held + packet, b""
        if packets:
            self._connection.write(packets)

    def _take_steps(self, answer: bytes | bool | None) -> None:
        incoming = self._connection.incoming
        try:
            while True:
                step = self._exchange.send(answer)
                if isinstance(step, auth.Send):
                    self._send(step.payload)
                    incoming.on_payload = self._answer
                    return
                if isinstance(step, auth.Wait):
                    incoming.busy = True
                    self._connection.since = self._server.loop.time() + step.seconds  # not counted against connect_timeout
                    self._server.loop.call_later(step.seconds, self._resume, None)
                    return
                if isinstance(step, auth.Verify):
                    incoming.busy = True
                    self._server.verify(step.check, self._resume)
                    return
                self._held += frame(step.payload, incoming.reader.sequence)
                incoming.reader.sequence = (incoming.reader.sequence + 1) & 0xFF
                incoming.reader.expect(incoming.reader.sequence)
                answer = None
        except StopIteration as end:
            accepted = bool(end.value)
        if accepted:
            self._open_session()
        else:
            self._write(b"")
            self._refuse()

    def _send(self, payload: bytes) -> None:
        reader = self._connection.incoming.reader
        self._write(frame(payload, reader.sequence))
        reader.expect(reader.sequence + 1)

    def _answer(self, payload: bytes) -> None:
        if len(payload) > ANSWER_BYTES_MAX:
            raise error("HANDSHAKE")
        self._advance(payload)

    def _resume(self, verdict: bool | Exception | None) -> None:
        """Resume on the loop after a delay, or with the result of a password check."""
        connection = self._connection
        if connection.lost:
            return
        connection.incoming.busy = False
        try:
            if isinstance(verdict, Exception):
                raise verdict
            self._advance(verdict)
        except SqlError as problem:
            connection.fail(problem)
        except Exception as problem:  # noqa: BLE001 (logged by broken())
            connection.broken(problem)
        else:
            if not connection.incoming.busy:
                connection.incoming.pump()

    def _refuse(self) -> None:
        attempt = self._attempt
        refusal = error("ACCESS_DENIED", attempt.user, attempt.host, "YES" if attempt.password_sent else "NO")
        self._server.backend.refused(attempt.user, attempt.host, refusal)
        self._refuse_after_delay(refusal, attempt.waited_s)

    def _refuse_after_delay(self, refusal: SqlError, waited_s: float) -> None:
        """Send a refusal: immediately while few logins fail, otherwise after a delay."""
        connection, loop = self._connection, self._server.loop
        late_s = self._server.authenticator.delays.refusal_delay_s(waited_s)
        if not late_s:
            connection.fail(refusal)
            return
        connection.incoming.busy = True
        connection.since = loop.time() + late_s
        loop.call_later(late_s, connection.fail, refusal)

    def _open_session(self) -> None:
        connection, response = self._connection, self._response
        capabilities = response.capabilities
        info = ClientInfo(
            connection.connection_id,
            response.user,
            connection.peer_host,
            response.database,
            found_rows=bool(capabilities & CLIENT_FOUND_ROWS),
            multi_statements=bool(capabilities & CLIENT_MULTI_STATEMENTS),
            local_infile=bool(capabilities & CLIENT_LOCAL_FILES),
            charset_collation_id=response.collation_id,
            attributes=response.attributes,
            interactive=bool(capabilities & CLIENT_INTERACTIVE),
            disconnect=partial(self._server.workers.post, connection.kill),
            tls_cipher=connection.layers.tls_cipher,
            tls_version=connection.layers.tls_version,
            tls_certificate=connection.layers.tls_certificate,
            account=Name(*self._attempt.account) if self._attempt.account is not None else None,
            traffic=connection.traffic,
            knows_autocommit=True,
        )
        session = self._server.backend.open_session(info)
        phase = self._server.commands_of(connection, session, capabilities)
        sequence = connection.incoming.reader.sequence
        self._write(replies.ok(sequence, 0, 0, session.status, 0, "", phase.reply.session_state()))
        connection.start_commands(phase, number(session, "max_allowed_packet", self._server.settings.max_allowed_packet))
        if capabilities & CLIENT_COMPRESS:
            connection.start_compression()
