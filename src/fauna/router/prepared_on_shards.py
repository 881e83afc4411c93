"""Prepared queries on a cluster of several shards.

The local session prepares each statement, and plans its first execution. A later execution passes through if that plan names
one shard for its arguments. The query is prepared on a shard when an execution first belongs there.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fauna.errors import SqlError
from fauna.router.backend.response_parser import PREPARED
from fauna.router.backend.session import BackendSession, Command
from fauna.router.classify import Route
from fauna.router.relay_threads import Relayed
from fauna.router.session import RouterSession
from fauna.router.shards.direct import Outcome
from fauna.router.shards.reads import key_of, place_of, plan_for
from fauna.router.verdicts import Arguments
from fauna.rowstore.steps import Steps
from fauna.session.charset import LONG_BYTES
from fauna.session.statement import Params
from fauna.wire import commands, protocol
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.native_format import argument_codes
from fauna.wire.prepared_statements import PreparedStatements


class ShardPrepared:
    """The queries of one client that the local session has prepared, and that may pass through."""

    def __init__(self, here: PreparedStatements, statements: RouterSession, charsets: ClientCharsets) -> None:
        self._local_statements = here
        self._statements = statements
        self._charsets = charsets
        self._contexts: dict[int, tuple[Any, ...]] = {}
        self._passed: dict[int, tuple[bytes, Params]] = {}  # the types of the last execution that passed through

    def add(self, number: int, context: tuple[Any, ...]) -> None:
        """Register a statement with the session state in which its text was read."""
        self._contexts[number] = context

    def routed(self, number: int, payload: bytes, context: tuple[Any, ...]) -> tuple[Route, str] | None:
        """Return the route and the text for the shard if the execution can pass through."""
        session = self._statements.session
        if self._contexts.get(number) != context or session.storage.catalog.slots.shards == 1:
            return None
        params, statement = self._plain_arguments(number, payload), self._local_statements.find(number)
        if params is None or statement is None:
            return None
        prepared = session.prepared.must_get(number, "mysqld_stmt_execute")
        place = place_of(session, plan_for(session, prepared, params), [value for _, value in params])
        if place is None:
            return None
        route, text = self._statements.routed_prepared(prepared.text, Arguments(statement.types, lambda: params), lambda: place)
        if not route.passes:
            return None
        self._passed[number] = statement.types, [(sql_type, None) for sql_type, _ in params]
        return route, text

    def relayed(
        self, number: int, context: tuple[Any, ...], sessions: Sequence[BackendSession | None]
    ) -> tuple[Relayed, Route] | None:
        """Return the form in which a relay thread routes executions like the last one to these sessions."""
        statement, session = self._local_statements.find(number), self._statements.session
        if statement is None or number not in self._passed or self._contexts.get(number) != context:
            return None
        (types, params), prepared = self._passed[number], session.prepared.must_get(number, "mysqld_stmt_execute")
        if types != statement.types or statement.has_long_data or statement.cursor is not None:
            return None
        key, codes = key_of(session, plan_for(session, prepared, params)), argument_codes(types, self._charsets.client)
        route = self._statements.plain_route_to_shards(prepared.text, Arguments(types))
        if key is None or codes is None or route is None:
            return None
        copies = [each.remembered.prepared.get(number) if each is not None else None for each in sessions]
        backend_id, *others = [
            each.backend_id if each is not None and each.is_ready and each.types == types else 0 for each in copies
        ]
        return Relayed(
            number, backend_id, types, b"", True, key, codes, b"".join([each.to_bytes(4, "little") for each in others])
        ), route

    def direct(self, number: int, payload: bytes) -> Steps[Outcome] | None:
        """Return the steps of an execution that is a direct statement."""
        try:
            params = self._plain_arguments(number, payload)
        except SqlError:  # the local session reports it
            return None
        if params is None:
            return None
        statements = self._statements
        return statements.direct.of_prepared(statements.session.prepared.must_get(number, "mysqld_stmt_execute"), params)

    def _plain_arguments(self, number: int, payload: bytes) -> Params | None:
        """Return the arguments of a short execution without a cursor and without long data."""
        statement = self._local_statements.find(number)
        if statement is None or statement.has_long_data or statement.cursor is not None:
            return None
        if (
            payload[0] != protocol.COM_STMT_EXECUTE
            or not commands.EXECUTE_HEAD_BYTES <= len(payload) <= LONG_BYTES
            or commands.execute_head(payload)[1]
        ):
            return None
        return statement.params(payload, self._charsets.client, 0) if statement.param_count else []

    def is_ready_on(self, server: BackendSession, number: int) -> bool:
        """Tell whether the shard has the statement. If so, its next execution there carries the client's latest types."""
        prepared, statement = server.remembered.prepared.get(number), self._local_statements.find(number)
        if prepared is None or statement is None:
            return False
        if prepared.types != statement.types:
            prepared.types, prepared.has_sent_types = statement.types, False
        return True

    async def prepare_on(self, server: BackendSession, number: int, text: str) -> None:
        """Prepare the statement on a shard, and hand the catalog version back to the current execution, which is planned."""
        command, version = b"\x16" + self._statements.encoded(text), server.take_catalog_version()
        try:
            reply = await server.whole(command, Command(PREPARED))
        except SqlError:  # the planned execution reports an unreachable shard
            return
        finally:
            self._statements.server.put_catalog_version(version)
        if reply[4] == 0:
            server.remembered.add_prepared(number, command, reply)
        else:
            self.close(number)

    def close(self, number: int) -> None:
        """Close the statement on all shards. It no longer passes through."""
        self._passed.pop(number, None)
        if self._contexts.pop(number, None) is not None:
            for server in self._statements.on_all_shards():
                if number in server.remembered.prepared:
                    server.close_prepared(number)

    def forget(self) -> None:
        self._contexts.clear()
        self._passed.clear()
