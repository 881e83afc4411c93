"""The routing state of a client, and the hand-over between its two paths.

The local session owns all session state. Before a statement passes through, the backend connection gets the database, the
settings and the open transaction; before the local session runs one, it takes back the outcome and the transaction.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from time import time
from typing import Final, NamedTuple, cast

from fauna.catalog.schema import Table
from fauna.errors import SqlError, error, without_names
from fauna.parser import parse_full
from fauna.parser.encodings import WITH_ASCII_HALVES
from fauna.parser.raw_text import raw
from fauna.plan.context import Warning_
from fauna.router.backend.catalog_version import CHECKED_ATTEMPTS
from fauna.router.backend.connection import BackendClosed, BackendConnection
from fauna.router.backend.key_errors import OF_KEYS, sees_tables_in, without_hidden_names
from fauna.router.backend.outcome import FINDS, GENERATES, HIDES_IDS, INSERTS, MAY_GIVE_IDS, Outcome, read_outcome
from fauna.router.backend.primary_status import PrimaryStatus
from fauna.router.backend.replicas import Replicas
from fauna.router.backend.replies import replies_of
from fauna.router.backend.session import CALLING_QUERY, READ, BackendSession
from fauna.router.backend.session_state import BackendSessionState
from fauna.router.binding import limit_routing
from fauna.router.classify import LOCAL, Route, combined
from fauna.router.dialect import Dialect
from fauna.router.metadata.kills import Kills
from fauna.router.pass_through import Engines, PassThrough
from fauna.router.plain_text import may_have_comments, may_split_characters, must_have_plain_names, without_comments
from fauna.router.privileges import PrivilegeChecker
from fauna.router.route_cache import Routes
from fauna.router.row_link import RowLink
from fauna.router.shards.direct import DirectStatements
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.reads import Place, place_of_text
from fauna.router.verdicts import UNSUPPORTED, Arguments, SlowBinding, Verdicts, admits
from fauna.rowstore.direct_writes import DirectPlans
from fauna.rowstore.server import ShardServer
from fauna.rowstore.shards.connections import ShardConnections
from fauna.rowstore.shards.transaction import ShardedTransaction
from fauna.rowstore.statements import Transaction
from fauna.session import lifecycle
from fauna.session.charset import LONG_BYTES, UTF8MB4, charset_named
from fauna.session.diagnostics import LOST
from fauna.session.long_planning import LONG_CHARACTERS
from fauna.session.privileges.restrictions import check_restrictions
from fauna.session.session import Session
from fauna.session.status.session_counters import PASSED
from fauna.sql.pass_through.tie_breaks import with_tie_break
from fauna.sql.pass_through.verdict import Verdict

_UTF8: Final = ("utf8mb4", "utf8mb3")
_WIDE: Final = ("utf16", "utf16le", "utf32", "ucs2")
_ONLY_ON_SERVER: Final = Verdict("")
_ACCEPTED_MAX: Final = 4096
_TIME_LIMIT_S_MAX: Final = 31_536_000.0  # of MariaDB's max_statement_time


class Forward(NamedTuple):
    """A text to forward, and the backend session for it if that is not the client's on the primary."""

    route: Route
    text: str
    server: BackendSession | None = None


class Shared(NamedTuple):
    """The components that all clients of a query node share. accepted: assignments that the servers are known to accept."""

    routes: Routes
    pass_through: PassThrough
    verdicts: Verdicts
    kills: Kills
    replicas: Replicas
    status: PrimaryStatus
    accepted: set[str]
    shards: ShardGroups
    direct_plans: DirectPlans


def _first_shard() -> Place:
    return Place(0)


class RouterSession:
    """The routing state of one client. Only the event loop uses it, except that a long text is routed in a thread.

    session    the local session
    server     the client's session on the primary
    """

    def __init__(self, session: Session, capabilities: int, shared: Shared) -> None:
        assert session.remote is not None
        self.session = session
        self._store = cast(ShardConnections, session.remote)
        self._link = link = cast(RowLink, session.remote.server)
        self.server = server = link.backend
        self.kills = shared.kills
        self.status = shared.status
        self.direct = DirectStatements(session, shared.shards, shared.direct_plans)
        self._shared = shared
        self._loop = link.loop
        self._permission = PrivilegeChecker(session)
        self._reader: BackendSession | None = None  # at a replica
        self._read_tables: Sequence[Table] = ()  # of a query that passes through in a transaction on several shards
        self._answered = server  # where the last statement passed through
        self._reading: asyncio.Task[None] | None = None
        self._refused: dict[str, str] = {}  # settings that the server does not accept
        self._forwarded = False
        self._has_called = False  # a CALL has passed through, so its procedure may have ended the transaction
        self._synced: set[RowLink] = set()
        self._store.adapt = partial(self._adapt, capabilities)
        self._adapt(capabilities, link)

    def _adapt(self, capabilities: int, link: ShardServer) -> None:
        """Make a new link's connection fit for the client's own statements."""
        server = cast(RowLink, link).backend
        server.capabilities, server.redact_reply, server.leaving = capabilities, self._redacted_reply, self._leaving

    def _link_to(self, shard: int) -> RowLink:
        return cast(RowLink, self._store.server_of(shard)) if shard > 0 else self._link

    def _links(self) -> list[RowLink]:
        return cast(list[RowLink], [*self._store.all_servers()])

    # --- routing ---

    def routed(self, text: str, *, several: bool, to_any_shard: bool = False) -> tuple[Route, str]:
        """Return the route of a client's text and, if it passes through, the only text that may be sent for it.

        several: the client may send more than one statement in a text.  to_any_shard: the route is used once, so it may depend
        on the literals.  Raise SqlError if a cluster does not support the text, or SlowBinding."""
        if several and ";" in text and len(texts := self.session.split(text)) > 1:
            security = self.session.security
            if security.granted_privileges is not None or security.restricted:
                return LOCAL, text  # each statement is checked and counted when its turn comes
            found = [self._routed(each) for each in texts]
            if not all(route.passes for route, _ in found):
                return LOCAL, text
            if self._link.author is not None and not all(_is_query(route) for route, _ in found):
                return LOCAL, text  # each commit needs its own stamp
            return combined([route for route, _ in found]), ";".join([each for _, each in found])
        return self._routed(text, to_any_shard)

    def routed_prepared(
        self, text: str, arguments: Arguments, find_place: Callable[[], Place | None] | None = None
    ) -> tuple[Route, str]:
        """Route a statement that is being prepared, or one execution whose arguments decide the shard."""
        return self._routed(text, find_place is not None, find_place, arguments)

    def _routed(
        self, sent: str, to_any_shard: bool = False, find_place: Callable[[], Place | None] | None = None,
        arguments: Arguments | None = None,
    ) -> tuple[Route, str]:  # fmt: skip
        session = self.session
        flags = session.current_scope().flags
        try:
            text = without_comments(sent, flags) if may_have_comments(sent) else sent
        except SqlError:
            return LOCAL, sent
        if len(text) > LONG_CHARACTERS:
            limit_routing(session)
        route = self._shared.routes.find(text, flags, session.database, session.watch)
        if not route.passes:
            return route, sent
        if self._is_read_that_may_write(route):
            route = replace(route, command=CALLING_QUERY, is_repeatable=False)
        if to_any_shard and session.storage.catalog.slots.shards > 1:
            route = self._on_its_shard(route, text, find_place or partial(place_of_text, session, text))
        verdict = self._admitting(route, text, arguments)
        if verdict is None:
            return self._shared.routes.variant(route, passes=False), sent
        if verdict.tie_break:
            is_sendable = verdict.tie_break.isascii() or session.variables.values["character_set_client"] in _UTF8
            is_kept = arguments is not None and route.shard >= 0  # a shard would keep the text beyond a change of the keys
            if is_kept or not is_sendable or (ordered := with_tie_break(text, verdict.tie_break)) is None:
                return self._shared.routes.variant(route, passes=False), sent
            route, text = self._shared.routes.variant(route, shard=route.shard, tie_break=verdict.tie_break), ordered
        if len(text) > LONG_CHARACTERS and (stopped := session.watch.stop_reason()) is not None:
            raise stopped  # MariaDB has not seen the statement, so it cannot stop it
        if route.translated:
            text = Dialect(text, flags, parse_full(text, flags).statement).written()
        limit_s = self.time_limit_s(route)
        return route, f"SET STATEMENT max_statement_time={limit_s:f} FOR {text}" if limit_s else text

    def _is_read_that_may_write(self, route: Route) -> bool:
        """Tell whether a statement that is routed as a read may write through a stored function."""
        return route.command is READ and self._shared.pass_through.calls_functions(self.session, route)

    def time_limit_s(self, route: Route) -> float:
        """Return the limit that a query's text must carry, or 0: MariaDB lacks max_execution_time."""
        values = self.session.variables.values
        if not values["max_execution_time"] or not _is_query(route) or not route.outcome & FINDS:
            return 0.0
        limit_s: float = min(values["max_execution_time"] / 1000, _TIME_LIMIT_S_MAX)
        return min(limit_s, float(values["max_statement_time"]) or limit_s)

    def _on_its_shard(self, route: Route, text: str, find_place: Callable[[], Place | None]) -> Route:
        """Add the shard to the route of a query that one shard can answer."""
        is_free = route.is_repeatable and self.server.is_unconfirmed and not self._store.holds_table_locks
        place = find_place() if is_free and not route.locks and len(text) <= LONG_BYTES else None
        if place is None or not self._shared.shards.is_up(place.shard):
            return route
        self._read_tables = place.tables
        return self._shared.routes.variant(route, shard=place.shard)

    def may_pass(self, route: Route, text: str, arguments: Arguments) -> bool:
        """Tell whether an execution of a statement that was prepared for this route may pass through.  Raise SlowBinding."""
        verdict = self._admitting(route, text, arguments)
        return verdict is not None and verdict.tie_break == route.tie_break

    def _admitting(self, route: Route, text: str, arguments: Arguments | None) -> Verdict | None:
        """Return the verdict if a statement may pass through now."""
        session = self.session
        self._store.note_catalog()
        if not (self._is_transaction_shared(route) and self._are_settings_shared(route)):
            return None
        if route.controls:
            return _ONLY_ON_SERVER
        verdict = self.verdict(route, text, arguments)
        if verdict is None or verdict.guards and not admits(verdict, text, session.scope.flags, arguments):
            return None
        if session.security.granted_privileges is None:
            return verdict if not verdict.reads_views or self._permission.allows(text, session.scope.flags) else None
        return verdict if self._is_authorised(route, text) else None

    def verdict(self, route: Route, text: str, arguments: Arguments | None = None) -> Verdict | None:
        """Return the verdict under whose guards MariaDB may run a statement; None if the query node must.

        Types do not count if only MariaDB can run it, or while those of its parameters are unknown."""
        session = self.session
        engines = self._shared.pass_through.engines(session, route)
        if engines is Engines.QUERY_NODE or self._is_read_that_may_write(route):
            return None
        if engines is Engines.MARIADB and session.security.granted_privileges is None:
            return _ONLY_ON_SERVER
        verdict = self._shared.verdicts.find(session, route, text, arguments)
        if verdict is UNSUPPORTED and route.names_partitions and session.security.granted_privileges is None:
            return _ONLY_ON_SERVER  # the query node cannot compute the hash of every partitioning key
        if engines is Engines.MARIADB or arguments is not None and arguments.is_pending:
            return Verdict("", tie_break=verdict.tie_break) if verdict.is_harmless else None
        return None if verdict.unlisted else verdict

    def _is_transaction_shared(self, route: Route) -> bool:
        """Tell whether one backend connection can run the statement as a part of the session's transaction."""
        session = self.session
        transactions = session.transactions
        is_on_one_shard = session.storage.catalog.slots.shards == 1 or route.shard >= 0
        is_xa = transactions.is_xa or self._shared.shards.coordination.xa.mode.is_on and not self._is_autocommit_read(route)
        if is_xa or not is_on_one_shard:
            return False
        self._forget_aborted()
        if transactions.explicit:
            changes = route.command.writes and not _is_query(route) or route.locks
            return not (route.controls or transactions.read_only and changes)
        is_plain = transactions.next.isolation is None and transactions.next.read_only is None
        if route.controls:
            return is_plain and not self._store.holds_table_locks and session.variables.values["completion_type"] == "NO_CHAIN"
        return is_plain

    def _are_settings_shared(self, route: Route) -> bool:
        """Tell whether the backend connection can have all of the session's state that the statement depends on."""
        session = self.session
        values, opens_tables = session.variables.values, route.relations or route.functions or route.procedure
        return not (
            values["plan_all_statements"] or session.security.audited
            or values["insert_id"] or values["rand_seed1"] or values["rand_seed2"] or values["character_set_results"] in _WIDE
            or self._refused and self._refused == self._link.settings.for_pass_through()
            or opens_tables and values["system_versioning_asof"] != "DEFAULT"
            or not (opens_tables or route.controls) and self._may_have_warnings()  # such a statement keeps them
            or route.loads and values["character_set_database"] != session.database_charset()  # entering a database resets it
        )  # fmt: skip

    def _may_have_warnings(self) -> bool:
        """Tell whether SHOW WARNINGS could list something now, from the local session or from an unread outcome."""
        backend = self._answered.backend
        is_reported = self._answered.unread and backend is not None and (backend.end.warnings or backend.end.error)
        return bool(is_reported or self.session.diagnostics.context.conditions.count)

    def _is_autocommit_read(self, route: Route) -> bool:
        transactions = self.session.transactions
        is_free = transactions.autocommit and not (transactions.explicit or self.server.has_transaction)
        return is_free and route.is_repeatable and not route.locks

    def _is_authorised(self, route: Route, text: str) -> bool:
        """Check a statement of an account without all privileges, which MariaDB must read exactly as the binder does."""
        session = self.session
        charset, flags = session.variables.values["character_set_client"], session.scope.flags
        if charset == "swe7" and not text.isascii():
            return False
        if charset not in _UTF8 and not text.isascii():
            if self.codec in WITH_ASCII_HALVES and may_split_characters(text):
                return False
            try:
                must_have_plain_names(text, flags)
            except SqlError:
                return False
        return self._permission.allows(text, flags)

    def plain_route(self, text: str) -> Route | None:
        """Return the route if a relay thread may forward the text unchanged until the catalog or the privileges change."""
        try:
            route, sent = self._routed(text)
        except SqlError, SlowBinding:
            return None
        return route if route.passes and sent is text else None

    def plain_route_to_shards(self, text: str, arguments: Arguments | None = None) -> Route | None:
        """Do the same for a query whose shard the thread chooses."""
        self.server.begin_routing()
        try:
            route, sent = self._routed(text, True, _first_shard, arguments)
        except SqlError, SlowBinding:
            return None
        return route if route.passes and route.shard >= 0 and sent is text else None

    @property
    def codec(self) -> str:
        """Return the codec of the client's character set, in which the data node reads statements."""
        return (charset_named(str(self.session.variables.values["character_set_client"])) or UTF8MB4).codec

    def encoded(self, text: str) -> bytes:
        return raw(text, self.codec)

    # --- a statement ---

    def begin_statement(self, text: str) -> None:
        """Run the prologue for a statement. `end_statement` or `hand_to_session` must follow."""
        self.session.watch.interrupted = False
        lifecycle.begin(self.session, text, (), True, time(), True).is_unsent = True

    def end_statement(self) -> None:
        """Run the epilogue for the statement that was begun, if there is one."""
        session = self.session
        statement = session.routed
        if self._read_tables:
            self._end_query_in_transaction()
        if statement is not None:
            session.routed = None
            lifecycle.end(session, statement, 1)

    def _end_query_in_transaction(self) -> None:
        """Note the query's metadata locks, or end the other branches if its own is lost."""
        tables, self._read_tables = self._read_tables, ()
        self._forget_aborted()
        transaction: object = self.session.transactions.current
        if isinstance(transaction, ShardedTransaction):
            for table in tables:
                transaction.pinned.pin(table)

    def asked(self, counter: str, times: int = 1) -> None:
        """Count a client's commands.  `counter` is `ASKED` for texts, else the counter of executions."""
        self.session.status_counters.count(counter, times)
        self.session.instance.sessions.counters.questions += times

    def passing(self, route: Route, text: str, server: BackendSession | None = None) -> None:
        """Admit a statement that is about to pass through; raise error 1820, 1226 or 1927 for a restricted session.

        Raise error 1317 if the statement was killed while it waited to be sent."""
        session = self.session
        if session.security.restricted:
            check_restrictions(session, text, again=False)
        if session.routed is not None:
            session.routed.digest = route.digest
        self.route_kill_to(route.shard)
        if session.watch.interrupted and not route.controls:
            raise error("QUERY_INTERRUPTED")
        self.count(route, 1, server)

    def route_kill_to(self, shard: int = 0) -> None:
        """Direct KILL to the statements that are sent to a shard's primary from now on."""
        self.session.watch.stop_waiting = self._link_to(shard).stop if shard > 0 else self._stop

    def route_kill_to_all_shards(self) -> None:
        self.session.watch.stop_waiting = self._stop_everywhere

    def _stop_everywhere(self) -> None:
        self._stop()
        for link in self._links():
            if link is not self._link:
                link.stop()

    def _stop(self) -> None:
        """Stop the running statement on the primary or on a replica.  Any thread may call this."""
        self._link.stop()
        if self._reader is not None:
            asyncio.run_coroutine_threadsafe(self._stop_on_replica(), self._loop)

    async def _stop_on_replica(self) -> None:
        if self._reader is not None:
            await self._shared.replicas.stop(self._reader)

    def count(self, route: Route, times: int, server: BackendSession | None = None) -> None:
        """Record statements that have passed through."""
        for name in route.counted:
            self.session.status_counters.count(name, times)
        self.session.status_counters.count(PASSED, times)
        answered = self._answered = server or self.server
        flags = self._outcome_of_insert(route) if route.outcome & INSERTS else route.outcome
        answered.unread |= flags
        if not answered.running:  # a relay thread's finished statements are counted after the one that it has left running
            answered.latest = flags
        self._forwarded = True
        self._has_called |= route.procedure is not None

    def _outcome_of_insert(self, route: Route) -> int:
        """Return the route's outcome flags, completed from the definition of its target."""
        if len(route.written) != 1 or route.procedure is not None:
            return route.outcome | GENERATES | MAY_GIVE_IDS
        schema, name = route.written[0]
        table = self.session.storage.catalog.relation(schema or self.session.database or "", name)
        if not isinstance(table, Table):
            return route.outcome | GENERATES | MAY_GIVE_IDS
        auto = table.auto_column
        if auto is None:
            return route.outcome & ~HIDES_IDS
        may_give = route.insert_columns is None or auto.name.lower() in route.insert_columns or bool(table.triggers)
        return route.outcome | GENERATES | MAY_GIVE_IDS * may_give

    def _redacted_reply(self, reply: bytes, errno: int) -> bytes:
        """Remove the names that the client may not see from a reply that ends with this error."""
        granted_privileges = self.session.security.granted_privileges
        return reply if granted_privileges is None else without_hidden_names(reply, errno, granted_privileges)

    # --- from the local session to the server ---

    @property
    def is_synced(self) -> bool:
        return self.is_synced_on(0)

    def is_synced_on(self, shard: int) -> bool:
        """Tell whether a shard's backend session has all state that a passed-through statement needs."""
        link = self._link_to(shard)
        return link in self._synced and self._is_in_database(link)

    def _is_in_database(self, link: RowLink) -> bool:
        """Tell whether the backend session is in the client's database, which it cannot enter while that is dropped."""
        database = self.session.database
        return database is None or database == link.backend.remembered.database

    async def sync(self, shard: int = 0) -> bool:
        """Give a shard's backend session the local one's state. Return False if the server does not accept its settings."""
        link, session = self._link_to(shard), self.session
        server, changes = link.backend, link.unsent_settings()
        await self._enter_database(server)
        if server.backend is None and not server.running and self._shared.accepted.issuperset(changes.values()):
            server.remembered.settings |= changes  # the pool sets them on the next connection
        elif changes or link.has_written:
            reply = await _internal(server, b"\x03SET " + ", ".join([*changes.values(), "last_insert_id=0"]).encode())
            if reply[4] == 0xFF:
                self._refused = link.settings.for_pass_through()
                return False
            server.remembered.settings |= changes
            if server.backend is not None:
                server.backend.end.insert_id = 0  # the ids in the row store's replies are not the client's
            if len(self._shared.accepted) < _ACCEPTED_MAX:
                self._shared.accepted.update(changes.values())
        link.has_written, self._refused = False, {}
        transactions = session.transactions
        # An XA transaction has its own connections, and a branch on one of several shards has begun before.
        if transactions.explicit and not transactions.is_xa and not self._store.is_sharded:
            transaction = cast(Transaction, transactions.for_reading())
            if unsent := transaction.unsent():
                transaction.sent(replies_of(await _internal(server, b"\x03" + ";".join(unsent).encode()), server.deprecate_eof))
        self._synced.add(link)
        return True

    async def _enter_database(self, server: BackendSession) -> None:
        database = self.session.database
        if database is None or database == server.remembered.database or self.session.catalog.database(database) is None:
            return
        if server.backend is not None:
            reply = await _internal(server, b"\x02" + database.encode("utf-8", "surrogateescape"))
            if reply[4] == 0xFF or server.backend is None:
                raise error("BAD_DB", database)
            server.backend.database = database
        server.remembered.database = database

    def at_shard(self, shard: int) -> BackendSession:
        """Return the session for a query on one of several shards.  Its outcome replaces that of any earlier one."""
        link = self._link_to(shard)
        link.requests += 1
        reader = link.backend
        if reader is not self.server:
            reader.begin_routing()
            reader.put_catalog_version(self.server.take_catalog_version())
        if self._answered is not reader:
            self._answered.unread = 0
        return reader

    def move_outcome(self, reader: BackendSession) -> None:
        """Note that a relay thread has sent its last statement on this session."""
        flags, self._answered.unread = self._answered.unread, 0
        self._answered, reader.unread = reader, flags

    @property
    def answered(self) -> BackendSession:
        """Return the session on which the last statement has passed through."""
        return self._answered

    def for_offload(self) -> list[BackendSession | None]:
        """Return, for each shard, the session that a relay thread may use: it is idle, and has the client's state."""
        shards = self._shared.shards
        if shards.count == 1:
            return [self.server if self.is_synced and self.server.can_offload else None]
        return [self._for_offload(self._link_to(shard)) if shards.is_up(shard) else None for shard in range(shards.count)]

    def _for_offload(self, link: RowLink) -> BackendSession | None:
        return link.backend if link.backend.can_offload and self._is_in_database(link) and not link.unsent_settings() else None

    def on_all_shards(self) -> list[BackendSession]:
        return [link.backend for link in self._links()]

    def wants_replica(self, route: Route) -> bool:
        """Tell whether the client has asked for replica reads, and this is a read outside a transaction and without locks."""
        if not route.is_repeatable or route.locks or self.session.variables.values["read_from"] != "replica":
            return False
        is_free = not self.server.has_transaction and self.session.transactions.autocommit
        return is_free and not (self.session.transactions.explicit or self.server.remembered.lost or self.server.has_lost_locks)

    async def at_replica(self) -> BackendSession | None:
        """Return a replica session that has all writes of this node's clients, or None."""
        reader, mine = self._reader, self.server.remembered
        if reader is None or reader.ended or reader.remembered != BackendSessionState(mine.database, mine.settings):
            self.leave_replica()
            reader = self._reader = self._shared.replicas.session(self.server)
            reader.leaving = self._leaving
        reader.unread = 0  # the next read replaces all of a read's outcome
        is_ready = await self._shared.replicas.ready(reader)
        return reader if is_ready and reader.remembered.database == mine.database else None  # the replica may have lacked it

    def leave_replica(self) -> None:
        """End the session on a replica, whose state is outdated or no longer needed."""
        if self._reader is not None:
            self._reader.end()
            self._reader = None

    def is_switching(self, to_replica: bool) -> bool:
        """Tell whether the outcome of earlier statements is on another server than the one that runs the next."""
        return bool(self._answered.unread) and (self._answered is not self.server) != to_replica

    # --- from the server to the local session ---

    @property
    def has_unread_outcome(self) -> bool:
        return bool(self._answered.unread) or self._reading is not None and not self._reading.done()

    async def take_outcome(self) -> None:
        """Bring the local session's diagnostics up to date."""
        answered = self._answered
        answered.recall()
        if answered.unread:
            self._leaving(answered, answered.backend)
        if self._reading is not None:
            await asyncio.shield(self._reading)

    def _leaving(self, server: BackendSession, backend: BackendConnection | None) -> None:
        """Start reading a connection's outcome. Whoever uses or closes the connection next waits for `backend.reading`."""
        flags, server.unread = server.unread, 0
        self._reading = asyncio.get_running_loop().create_task(self._read(backend, flags, self._reading))
        if backend is not None:
            backend.reading = self._reading

    async def _read(self, backend: BackendConnection | None, flags: int, earlier: asyncio.Task[None] | None) -> None:
        outcome, last_id = None, backend.end.insert_id if backend is not None else 0
        try:
            outcome = await read_outcome(backend) if backend is not None else None
        except BackendClosed, SqlError:
            pass
        if earlier is not None:
            await earlier
        if outcome is not None:
            self._apply(outcome, flags)
        else:
            self._lose(flags, last_id)

    def _apply(self, outcome: Outcome, flags: int) -> None:
        session = self.session
        diagnostics, context = session.diagnostics, session.new_context(storing=False)
        diagnostics.row_count = outcome.row_count
        if flags & FINDS:
            diagnostics.found_rows = outcome.found_rows
        if flags & INSERTS and outcome.insert_id:
            diagnostics.last_insert_id = outcome.insert_id
        codec = (charset_named(str(session.variables.values["character_set_results"])) or UTF8MB4).codec
        context.warnings = [self._warning(row, number, codec) for row, number in outcome.warnings]
        context.warnings_count = outcome.warnings_count
        if outcome.failed and outcome.warnings_count and not context.conditions.errors:
            context.unlisted_error = ""  # MariaDB does not keep the message

    def _warning(self, row: Sequence[bytes | None], row_number: int, codec: str) -> Warning_:
        level, number, message = [(cell or b"").decode(codec, "replace") for cell in row]
        granted_privileges = self.session.security.granted_privileges
        if int(number) in OF_KEYS and granted_privileges is not None and not sees_tables_in(message, granted_privileges):
            message = without_names(SqlError(int(number), "", message)).message
        return Warning_(level, int(number), message, row=row_number)

    def _lose(self, flags: int, last_id: int) -> None:
        """Keep what the OK packets have told of an outcome whose connection is gone, and mark the rest as lost."""
        diagnostics = self.session.diagnostics
        self.session.new_context(storing=False)
        diagnostics.row_count = LOST
        if flags & FINDS:
            diagnostics.found_rows = LOST
        if flags & HIDES_IDS or last_id and flags & MAY_GIVE_IDS:
            diagnostics.last_insert_id = LOST
        elif last_id and flags & GENERATES:
            diagnostics.last_insert_id = last_id

    def hand_to_session(self) -> None:
        """Leave the statement to the local session, which begins and ends it itself. Call `take_outcome` first."""
        session = self.session
        session.routed = session.watch.stop_waiting = None
        self._synced.clear()
        self._read_tables = ()
        self.server.begin_routing(CHECKED_ATTEMPTS)
        if self._forwarded:
            self._forwarded = False
            self.adopt_transaction()
        elif session.storage.catalog.slots.shards == 1 and not session.transactions.is_xa:
            self._forget_aborted()  # the router's own commands, such as those of `sync`, also report a lost transaction

    def _forget_aborted(self) -> None:
        """End the local session's transaction if the client has been told that the server rolled it back."""
        transactions = self.session.transactions
        if transactions.current is not None and not transactions.current.is_open:
            transactions.rollback()

    def adopt_transaction(self) -> None:
        """Let the local session continue, or forget, the transaction that passed-through statements have left."""
        transactions, server = self.session.transactions, self.server
        self._forget_aborted()
        has_called, self._has_called = self._has_called, False
        current = cast(Transaction | None, transactions.current)
        if has_called and current is not None and current.begun and not server.has_transaction:
            current.begun = False  # MariaDB's procedure has ended it
            transactions.commit()
        if server.has_transaction and self.session.storage.catalog.slots.shards > 1 and transactions.current is None:
            server.abandon()
            transactions.rollback()
            raise error("ROLLED_BACK_ON_SHARDS", "shards were added")
        if server.has_transaction and self.session.storage.catalog.slots.shards == 1:
            if not transactions.explicit:
                transactions.begin(read_only=server.is_read_only)
            cast(Transaction, transactions.for_reading()).begun = True

    def forget(self) -> None:
        """Start over after COM_RESET_CONNECTION."""
        self.server.forget()
        self.leave_replica()
        self._answered, self._refused, self._synced, self._forwarded = self.server, {}, set(), False


async def _internal(server: BackendSession, payload: bytes) -> bytes:
    """Run a command of the router's own, which leaves the statement's catalog version for the command that follows."""
    version = server.take_catalog_version()
    try:
        return await server.whole(payload, READ)
    finally:
        server.put_catalog_version(version)


def _is_query(route: Route) -> bool:
    return route.command is READ or route.command is CALLING_QUERY
