"""A client's session on a data node.  Its commands run in order, and survive the loss of a connection where possible."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence, Sized
from time import monotonic, time_ns
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from fauna import native
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster.failover.fence import NOT_DONE
from fauna.cluster.proxy.protocol import UNCHECKED
from fauna.errors import SqlError, error
from fauna.result.offload import OffloadedSocket
from fauna.router.backend.catalog_version import EVICTED, CatalogVersion, StaleCatalog
from fauna.router.backend.connection import NOT_FORWARDED, BackendConnection
from fauna.router.backend.key_errors import OF_KEYS, with_last
from fauna.router.backend.outcome import GENERATES, HIDES_IDS
from fauna.router.backend.response_parser import DONE, FILE_WANTED, FIRST, PREPARED
from fauna.router.backend.session_state import BackendSessionState, Prepared
from fauna.router.backend.throttle import Throttle, WritePace
from fauna.router.relay_threads import Left, Relayed, RelayThreads, Stamps
from fauna.wire.parameter_types import EXECUTIONS

if TYPE_CHECKING:
    from fauna.native.library import RelayOffload

IN_TRANSACTION: Final = 1
AUTOCOMMIT: Final = 2
_IN_READ_ONLY_TRANSACTION: Final = 0x2000
_INTERRUPTED: Final = 1317
_RECORD_HAS_CHANGED: Final = 1020
_ROLLED_BACK: Final = frozenset({_RECORD_HAS_CHANGED, 1206, 1213})
_ERROR_DURING_COMMIT: Final = 1180
_COUNTER_UNREADABLE: Final = 1467  # also for a deadlock on a table's AUTO_INCREMENT lock
_TRANS_CACHE_FULL: Final = 1197
_CONFIRM_S_MAX: Final = 1.0
_RESENDS_MAX: Final = 2  # of a command whose connection was lost, because the command itself may crash the server
_COM_STMT_RESET: Final = b"\x1a"
_COM_QUERY: Final = b"\x03"
_COM_STMT_CLOSE: Final = b"\x19"
_NAMING: Final = OF_KEYS
_OF_PREPARED: Final = frozenset({0x17, 0x1A, 0x1C, 0xFA})  # COM_STMT_EXECUTE, RESET, FETCH, BULK_EXECUTE


class Collector:
    """The base of a client that uses no part of a reply before all of it has arrived."""

    def discard(self) -> None:
        """Forget the packets received so far, because the connection was lost."""
        raise NotImplementedError


class Command(NamedTuple):
    """The properties of a forwarded command.

    kind     the type of its reply's first packet
    writes   it may change rows, so a lost reply leaves the outcome unknown
    commits  it may commit the open transaction
    undoes   it rolls back, so a transaction that is already lost need not be reported
    uncommitted  it writes inside a transaction that it may begin itself, so after a lost reply nothing was kept
    """

    kind: int = FIRST
    writes: bool = False
    commits: bool = False
    undoes: bool = False
    uncommitted: bool = False


READ: Final = Command()
NAMED_LOCK: Final = Command()
"""GET_LOCK, compared by identity.  MariaDB does not roll the transaction back when it reports a deadlock of named locks."""
WRITE: Final = Command(writes=True)
CALLING_QUERY: Final = Command(writes=True)
"""A query that calls a stored function on MariaDB, which may write; compared by identity."""
COMMIT: Final = Command(commits=True)
ROLLBACK: Final = Command(undoes=True)
DDL: Final = Command(writes=True, commits=True)


class Client(Protocol):
    """The receiver of a session's replies."""

    def answer(self, data: bytes, *, last: bool) -> None:
        """Receive packets of the reply; `last` means that they complete it."""
        ...

    def wants_file(self, data: bytes) -> None:
        """Receive the packet that requests a file; the reply continues after the file is sent."""
        ...

    def fail(self, problem: Exception) -> None:
        """Receive an error instead of a reply."""
        ...

    def break_off(self) -> None:
        """Abort after part of a reply was sent, when no error can be reported any more."""
        ...


class BackendSource(Protocol):
    """The source of backend connections (`pool`)."""

    written: int
    threads: RelayThreads
    throttle: Throttle
    catalog: CatalogVersion

    def have(self, session: BackendSession) -> None:
        """Obtain a connection with the session's state restored, then call its `proceed` or `refused`."""
        ...

    def give_back(self, backend: BackendConnection) -> None: ...

    @property
    def current(self) -> bool:
        """Return whether commands may be sent on an open connection immediately."""
        ...

    @property
    def is_connected(self) -> bool:
        """Return whether this node has any open connection to the primary."""
        ...

    @property
    def alone(self) -> bool:
        """Return whether the primary has no replica that could acknowledge a commit."""
        ...

    @property
    def waiting(self) -> Sized:
        """Return the sessions that are waiting for a connection."""
        ...

    def has_spare(self, attachments: BackendSession) -> bool:
        """Return whether another session could get a connection now without taking this one's."""
        ...

    def wake(self) -> None:
        """Wake a waiting command, because a connection may be free."""
        ...


class BackendSession:
    """A client's session on a data node.

    remembered  the state that it has set
    backend     its connection; if None or closed, the next command gets another
    recent      it has been used since the pool last looked for a connection to share
    running     a command is in progress
    killed      that command was killed on the server
    position    on a replica, the position that it has waited for
    pace        the time that its writes have taken, for the throttle
    redact_reply  rewrites an error that names tables for the client
    author      the account that its commits are stamped with, and `next_tag` the source of their tags
    aborts      the number of rolled-back transactions that have been reported
    unread      the flags of the `outcome` that is still on the connection
    latest      those of the last passed-through statement alone
    leaving     is called before the session gives up a connection with an unread outcome, or after it has lost one
    """

    def __init__(self, backends: BackendSource, capabilities: int) -> None:
        self.remembered = BackendSessionState()
        self.capabilities = capabilities
        self.backend: BackendConnection | None = None
        self.recent = False
        self.killed = False
        self.position = ""
        self.author = ""
        self.next_tag: Callable[[], str] = str
        self._needs_stamp = False  # the open transaction has written
        self._is_stamping = False  # the reply that is being read precedes the command's own
        self.pace = WritePace()
        self.redact_reply: Callable[[bytes, int], bytes] = _everything
        self.aborts = self.unread = self.latest = self._lost_status = 0
        self.leaving: Callable[[BackendSession, BackendConnection | None], None] = _unheard
        self.catalog = backends.catalog
        self._backends = backends
        self._catalog_version = UNCHECKED  # of the current statement, until the proxy has accepted it
        self._may_route_again = True  # the statement has changed nothing at this node
        self._repeatable = False  # the command has no effect, so its reply may be discarded
        self._stale: SqlError | None = None  # the failure that replaces the reply that is being read
        self._client: Client
        self._payload = b""
        self._command = READ
        self.running = False
        self._queued = False  # the command waits in the pool and has not been sent
        self._cancelled = False  # it has been killed, so it must not be sent or sent again
        self._losses = 0  # of connections, while they ran the command
        self._began_s = 0.0  # when it was sent, unless it is a read
        self._begun = False  # the client has a part of the reply
        self._wants_file = False  # that part ends with a request for a file, which an error may follow
        self._transaction_lost = False  # these two losses are not yet reported
        self._state_lost: dict[str, None] = {}
        self._ended = False
        self._recall: Callable[[], None] | None = None  # set while a relay thread has the connection

    @property
    def in_transaction(self) -> bool:
        return self.backend is not None and bool(self.backend.end.status & IN_TRANSACTION)

    @property
    def is_read_only(self) -> bool:
        """Return whether the transaction of `has_transaction` is READ ONLY."""
        return bool((self.status if self.in_transaction else self._lost_status) & _IN_READ_ONLY_TRANSACTION)

    @property
    def has_transaction(self) -> bool:
        """Return whether the client believes that a transaction is open: it is, or its loss is yet to be reported."""
        return self.in_transaction or self._transaction_lost

    @property
    def has_lost_locks(self) -> bool:
        """Return whether locks were lost with a connection, and the client has yet to learn of it."""
        return bool(self._state_lost)

    @property
    def writes(self) -> bool:
        """Return whether the current command may change rows."""
        return self._command.writes

    @property
    def can_share(self) -> bool:
        """Return whether the session could continue transparently on another connection."""
        return self._is_at_rest and not self.remembered.stays

    @property
    def can_leave(self) -> bool:
        """Return whether the session could continue on another connection, even if much state must be restored."""
        return self._is_at_rest and self.remembered.can_be_set_again

    @property
    def _is_at_rest(self) -> bool:
        return not (self.running or self.in_transaction or self._is_reserved) and self._recall is None

    @property
    def _is_reserved(self) -> bool:
        return self.backend is not None and (self.backend.is_being_read or self.backend.stopping is not None)

    def leave(self) -> None:
        """Give up the connection to another session."""
        assert self.backend is not None
        if self.unread:
            self.leaving(self, self.backend)
        self.backend.owner = None
        self.backend = None

    @property
    def status(self) -> int:
        """Return the status flags that the server sent last."""
        return self.backend.end.status if self.backend is not None else AUTOCOMMIT

    @property
    def deprecate_eof(self) -> bool:
        return self.backend is not None and self.backend.deprecate_eof

    async def whole(self, payload: bytes, command: Command) -> bytes:
        """Run an internal command and return its reply.  Cancelling it ends the session, as the reply would stay unread."""
        answer = _Whole()
        self.run(payload, command, answer)
        try:
            return await answer.reply
        except asyncio.CancelledError:
            self.end()
            raise

    @property
    def ended(self) -> bool:
        return self._ended

    def run(self, payload: bytes, command: Command, client: Client, repeatable: bool = False) -> None:
        """Send a command, now or when a connection is available; `client` receives the reply.

        repeatable: the command has no effect, so it fails with StaleCatalog also if the catalog changes while it runs."""
        self._begin(payload, command, client, repeatable)
        if command.writes and self._backends.alone:
            self.refused(error("NO_REPLICA"))
            return
        backend = self.backend
        is_throttled = command.writes and self._backends.throttle.pause_s(self.pace)
        must_queue = bool(self._state_lost) or bool(is_throttled) or not self._backends.current
        if backend is not None and backend.open and backend.stopping is None and not must_queue:
            self.recent = True
            self._send(backend)
        else:
            self._run_again()

    def _begin(self, payload: bytes, command: Command, client: Client, repeatable: bool) -> None:
        self._repeatable = repeatable
        self._payload = payload
        self._client = client
        self._command = command
        self.running = True
        self._begun = self._wants_file = self._cancelled = False
        self._losses = 0
        if command is not READ:
            self._began_s = monotonic()

    def _run_again(self) -> None:
        """Run the command on another connection, after reporting once what was lost with the previous one.

        ROLLBACK makes the loss of a transaction moot, but not that of temporary tables and locks.
        """
        transaction_lost, self._transaction_lost = self._transaction_lost, False
        self.aborts += transaction_lost
        if self._command.undoes or not (transaction_lost or self._state_lost):
            self._queued = True
            self._backends.have(self)
        elif transaction_lost:
            self.refused(error("TRANSACTION_LOST"))
        else:
            lost, self._state_lost = self._state_lost, {}
            self.refused(error("SESSION_LOST", ", ".join(lost)))

    def proceed(self, backend: BackendConnection) -> None:
        """Continue with the connection that the pool has provided."""
        if self._ended:
            self._backends.give_back(backend)
            return
        self.backend = backend
        self._queued, self._began_s = False, monotonic()
        if self._command.undoes:
            self._transaction_lost = False
        elif self._transaction_lost or self._state_lost:  # the previous connection was lost while the command waited
            self._run_again()
            return
        elif self._cancelled and not (self._command.commits or self.in_transaction):  # it may be undoing a statement
            self._backends.wake()
            self.refused(error("QUERY_INTERRUPTED"))
            return
        self._send(backend)

    async def stop(self, kill: Callable[[BackendConnection], Awaitable[None]]) -> None:
        """Stop the current command: with `kill` if it has been sent, and otherwise by not sending it.

        KILL names a connection and not a command, so the connection takes no other command until `kill` returns."""
        self.recall()
        backend = self.backend
        self._cancelled = True
        if backend is not None and self.running and not self._queued and backend.stopping is None:
            stopping: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            backend.stopping = stopping
            try:
                await kill(backend)
            finally:
                backend.stopping = None
                stopping.set_result(None)
                self._backends.wake()

    def _send(self, backend: BackendConnection) -> None:
        """Send the command, with a commit stamp (`cluster.chain.stamp`) if it may commit changes."""
        payload, command = self._payload, self._command
        self._is_stamping = False
        if not backend.keeps_chain:
            self._send_command(backend, payload)
            return
        savepoint = self.take_stamp() if command.commits else ""
        self._needs_stamp = command.writes or self._needs_stamp and self.in_transaction
        if savepoint:
            self._is_stamping = True
            backend.send(_COM_QUERY + savepoint.encode(), self, FIRST)
        elif not command.writes or command.uncommitted or self.in_transaction or not self.status & AUTOCOMMIT:
            self._send_command(backend, payload)
        elif payload[0] in _OF_PREPARED:  # only its text can carry the stamp, so it is prepared again
            self._is_stamping = True
            backend.send(self._stamped(self._prepared.command), self, PREPARED)
        else:
            self._send_command(backend, self._stamped(payload))

    def stamp(self) -> CommitStamp:
        return CommitStamp(time_ns() // 1000, self.author, tag=self.next_tag())

    def take_stamp(self) -> str:
        """Return the statement that the caller must run before COMMIT, or ''."""
        is_needed, self._needs_stamp = self._needs_stamp and self.in_transaction, False
        return self.stamp().savepoint() if is_needed else ""

    def _stamped(self, payload: bytes) -> bytes:
        return payload[:1] + self.stamp().comment().encode() + payload[1:]

    def _after_stamping(self, backend: BackendConnection) -> None:
        """Send the command itself. If stamping has failed, the command reports the cause or commits with an inexact time."""
        backend.reader, self._is_stamping = None, False
        if backend.end.error == NOT_DONE:
            self._run_elsewhere(backend)
            return
        if not (self._command.commits or backend.end.error):
            prepared = self._prepared
            backend.send_without_reply(_COM_STMT_CLOSE + prepared.backend_id.to_bytes(4, "little"))
            prepared.backend_id, prepared.has_sent_types = backend.end.statement_id, False
        if self.killed and not self._command.commits:
            self.killed = False
            self._backends.wake()
            self.refused(error("QUERY_INTERRUPTED"))
        else:
            self._send_command(backend, self._payload)

    def _send_command(self, backend: BackendConnection, payload: bytes) -> None:
        """Send the command, translating the client's id of a prepared statement."""
        command = self._command
        if payload[0] in _OF_PREPARED:
            *long_data, payload = self._prepared.for_server(payload)
            for part in long_data:
                backend.send_without_reply(part)
        backend.send(payload, self, command.kind, UNCHECKED if command.undoes else self._catalog_version)

    @property
    def _prepared(self) -> Prepared:
        return self.remembered.prepared[int.from_bytes(self._payload[1:5], "little")]

    def refused(self, problem: Exception) -> None:
        """Fail the command because no connection is available."""
        self.running = self._queued = False
        if not self._ended:
            self._client.fail(problem)

    # --- the catalog version check ---

    def begin_routing(self, attempt: int = 0) -> None:
        """Tie a statement to the loaded catalog version.  Call this before routing it, and again after each StaleCatalog."""
        self._catalog_version = self.catalog.for_attempt(attempt)
        self._may_route_again = True

    def take_catalog_version(self) -> int:
        """Leave the next commands unchecked, and return the statement's version for `put_catalog_version`."""
        version, self._catalog_version = self._catalog_version, UNCHECKED
        return version

    def put_catalog_version(self, version: int) -> None:
        self._catalog_version = version

    @property
    def is_unconfirmed(self) -> bool:
        """Return whether the current statement may have been routed with an outdated catalog."""
        return self._catalog_version != UNCHECKED

    async def confirm_catalog(self, *, repeatable: bool = False) -> None:
        """Check the statement's catalog version without a command; raise StaleCatalog.

        Unless the following work is `repeatable`, the statement is not routed again afterwards.
        Without a primary the statement stays unconfirmed, so that the node still answers what needs none."""
        if not self.is_unconfirmed:
            return
        self._may_route_again = repeatable
        try:
            async with asyncio.timeout(_CONFIRM_S_MAX if self._backends.is_connected else 0):
                current = await self.catalog.at_proxy()
        except TimeoutError, SqlError:
            return
        if self._catalog_version < current:
            raise StaleCatalog(current)
        self._catalog_version = UNCHECKED

    @property
    def was_evicted(self) -> bool:
        """Return whether another session has interrupted the command, as DDL under LOCK TABLES does to those that wait for it."""
        is_interrupted = self.backend is not None and self.backend.end.error == _INTERRUPTED
        return is_interrupted and not (self.killed or self._cancelled or self._command.commits or self._command.undoes)

    def _discards(self, backend: BackendConnection, verdict: int) -> bool:
        """Handle a part of a reply after the proxy has reported a newer catalog; return whether it is discarded."""
        if self._stale is None:
            if verdict != NOT_FORWARDED and (self._begun or self.killed or not self._repeatable):
                return False
            self._mark_stale(backend.proxy_version)
            if self._payload[0] in _OF_PREPARED:
                has_long_data = self._payload[0] in EXECUTIONS and self._prepared.long_data
                if verdict == NOT_FORWARDED and has_long_data:  # the server has it, and will get it again
                    backend.reader = None
                    backend.send(_COM_STMT_RESET + self._prepared.backend_id.to_bytes(4, "little"), self, FIRST)
                    return True
        if verdict in (DONE, NOT_FORWARDED):
            backend.reader = None
            if backend.end.error in _ROLLED_BACK and self.in_transaction:
                backend.end.status &= ~IN_TRANSACTION
                self.aborts += 1
                self._stale = error("LOCK_DEADLOCK")
            self._fail_as_stale()
        return True

    def _mark_stale(self, version: int) -> None:
        self._stale = StaleCatalog(version) if self._may_route_again else error("TABLE_DEF_CHANGED")
        if self._payload[0] in _OF_PREPARED:
            self._prepared.has_sent_types = False

    def _fail_as_stale(self) -> None:
        assert self._stale is not None
        problem = error("QUERY_INTERRUPTED") if self.killed else self._stale
        self._stale, self.killed = None, False
        self._backends.wake()
        self.refused(problem)

    # --- relay thread offload ---

    @property
    def can_offload(self) -> bool:
        backends, backend = self._backends, self.backend
        is_idle = backend is not None and backend.open and self._is_at_rest and not self.killed and not self._state_lost
        return is_idle and backends.current and not (backends.alone or backends.throttle.factor()) and backends.has_spare(self)

    def offload_socket(
        self,
        socket: OffloadedSocket,
        generations: Sequence[native.GenerationCheck],
        statements: Sequence[Relayed],
        recall: Callable[[], None],
        sessions: Sequence[BackendSession | None],
        owners: bytes,
        stamps: Stamps,
    ) -> RelayOffload | None:
        """Offload the client's socket, and the connections of its `sessions` by shard, to one of this pool's relay threads.

        `recall` ends the offload.  `owners` is as in `RelayThreads.offload_socket`."""
        taken = [(each, each.backend) for each in sessions if each is not None and each.backend is not None]
        for each, backend in taken:
            backend.tie_to(each.catalog.for_attempt(0))  # the last command may have been unchecked, as ROLLBACK is
        backends = [each.backend if each is not None else None for each in sessions]
        offload = self._backends.threads.offload_socket(socket, generations, backends, statements, owners, stamps)
        if offload is not None:
            for each, backend in taken:
                backend.transport.pause_reading()
                each._recall = recall
        return offload

    def recall(self) -> None:
        """End any offload, so that this state is accurate.  Call this before using the session or its connection from outside."""
        if self._recall is not None:
            self._recall()

    def adopt(self, payload: bytes, command: Command, client: Client, repeatable: bool) -> None:
        """Take over a command that the relay thread has sent; the client has received none of the reply."""
        assert self.backend is not None
        self._begin(payload, command, client, repeatable)
        self._catalog_version = self.backend._version
        self._may_route_again = True
        self.backend.expect(self, command.kind)

    def taken_back(self, left: Left | None) -> None:
        """Resume after an offload.  `left` is None unless this session has got the offload's last command."""
        backend = self.backend
        assert backend is not None
        self._recall = None
        self.recent = True
        if left is not None:
            backend.end.status, backend.end.warnings = left.status, left.warnings
            backend.end.insert_id = left.insert_id or backend.end.insert_id
            self._needs_stamp, self._is_stamping = left.needs_stamp, left.is_stamping
        if left is not None and self.running:  # deliver the reply from the loop as usual, not inside the caller of `recall`
            asyncio.get_running_loop().call_soon(backend.proceed, left.unsent_there, left.reply)
        else:
            backend.proceed(b"", b"")

    # --- the reply -----------------------------------------------------------------------------------------------------

    def reply(self, data: bytes, verdict: int) -> None:
        backend = self.backend
        assert backend is not None
        if self._is_stamping:
            if verdict == DONE:
                self._after_stamping(backend)
            elif verdict == NOT_FORWARDED:  # a relay thread's savepoint is tied to a catalog version
                backend.reader, self._needs_stamp = None, True
                self._send(backend)
            return
        if (backend.proxy_version or self._stale is not None) and self._discards(backend, verdict):
            return
        if verdict == DONE:
            backend.reader = None
            if backend.end.error == NOT_DONE:
                self._run_elsewhere(backend)
                return
            if self.was_evicted and self._may_route_again and not self._begun and data[4:5] == b"\xff":  # nothing has run
                self._mark_stale(EVICTED)
                self._fail_as_stale()
                return
            self.running = False
            self._catalog_version = UNCHECKED  # the statement's further commands must not be refused
            if backend.end.error:
                data = self._failed(backend, data)
            if self._command is not READ and self._command is not NAMED_LOCK:
                self._backends.written += 1
                if self._command.writes or self.pace.open_s:
                    self._backends.throttle.charge(self.pace, self._began_s, in_transaction=self.in_transaction)
            if self._backends.waiting:
                self._backends.wake()
            self._client.answer(data, last=True)
        elif verdict == FILE_WANTED:
            self._begun = self._wants_file = True
            self._client.wants_file(data)
        else:
            self._begun, self._wants_file = True, False
            self._client.answer(data, last=False)

    def _failed(self, backend: BackendConnection, reply: bytes) -> bytes:
        """Return the reply with its error rewritten for the client."""
        self._note_unreported_id()
        if self._payload[0] in EXECUTIONS:  # MariaDB may have refused it before reading the types
            self._prepared.has_sent_types = False
        if backend.end.error in _ROLLED_BACK and self._command is not NAMED_LOCK:
            backend.end.status &= ~IN_TRANSACTION
            self.aborts += 1
        # Only a passed-through statement sets `unread`.  For a planned one, the row store checks the transaction itself.
        may_be_deadlock = backend.end.error == _COUNTER_UNREADABLE and self.unread
        if (backend.end.error == _ERROR_DURING_COMMIT or may_be_deadlock) and self.in_transaction:
            backend.abandon()  # MariaDB may have rolled back the whole transaction, and the error does not tell
        if backend.end.error == _RECORD_HAS_CHANGED:
            return with_last(reply, reply.rindex(b"\xff\xfc\x03#"), error("SNAPSHOT_CONFLICT"))
        if backend.end.error == _TRANS_CACHE_FULL and b"max_binlog_cache_size" in reply:
            return with_last(reply, reply.rindex(b"\xff\xad\x04#"), error("TRANSACTION_TOO_LARGE"))
        return self.redact_reply(reply, backend.end.error) if backend.end.error in _NAMING else reply

    def _note_unreported_id(self) -> None:
        """Record that a passed-through insert has ended without an OK packet.  Even if it failed, it may have set the id."""
        if self.unread and self.latest & GENERATES and self._command.writes:
            self.unread |= HIDES_IDS

    def _run_elsewhere(self, backend: BackendConnection) -> None:
        """Retry on another connection: the proxy is closing and has not forwarded the command."""
        self.backend = None
        self._note_losses(backend)
        backend.close()
        self._run_again()

    def backend_closed(self) -> None:
        """Handle the loss of the connection, during a command or between two."""
        backend, self.backend = self.backend, None
        if self._ended or backend is None:
            return
        in_transaction = self._note_losses(backend)
        if not self.running or self._queued:
            return
        command = self._command
        kept_at_once = command.writes and not (in_transaction or command.uncommitted) and bool(backend.end.status & AUTOCOMMIT)
        client: object = self._client
        if self._begun and isinstance(client, Collector):
            client.discard()
            self._begun = False
        if self._stale is not None:  # a lost transaction is reported by the next attempt
            self._fail_as_stale()
        elif self._begun and not self._wants_file:
            self.running = False
            self._client.break_off()
        elif kept_at_once or command.commits and (in_transaction or command.writes):
            self._transaction_lost = False
            self.aborts += 1
            self._note_unreported_id()
            if self.unread:
                self.leaving(self, None)  # the next connection does not have this statement's outcome
            self.refused(error("OUTCOME_UNKNOWN"))
        elif self._wants_file:  # the client cannot send its file again
            self._transaction_lost = True
            self._run_again()
        elif self._losses >= _RESENDS_MAX and not in_transaction:
            self.refused(error("SERVER_LOST_REPEATEDLY", self._losses + 1))
        else:
            self._losses += 1
            self._run_again()

    def _note_losses(self, backend: BackendConnection) -> bool:
        """Record the state that was lost with the connection; return whether it included a transaction."""
        if self.unread:
            self.leaving(self, backend)
            self.unread = self.latest if self.running and self._command.kind != PREPARED else 0  # it may be sent again
        in_transaction = bool(backend.end.status & IN_TRANSACTION)
        self._transaction_lost |= in_transaction
        if in_transaction:
            self._lost_status = backend.end.status
        self._state_lost |= self.remembered.lost
        self.remembered.lost = {}
        return in_transaction

    def pause(self) -> Callable[[], None]:
        """Stop reading replies for a slow client, and return the function that resumes."""
        if self.backend is None:
            return _nothing
        transport = self.backend.transport
        transport.pause_reading()
        return lambda: None if transport.is_closing() else transport.resume_reading()

    def close_prepared(self, number: int) -> None:
        """Send COM_STMT_CLOSE, which has no reply."""
        prepared = self.remembered.prepared.pop(number)
        if self.backend is not None and self.backend.open:
            self.backend.send_without_reply(_COM_STMT_CLOSE + prepared.backend_id.to_bytes(4, "little"))

    def send_file(self, packet: bytes, on_writable: Callable[[], None]) -> bool:
        """Forward a packet of the requested file.  Return False if the next one must wait for the call of `on_writable`."""
        backend = self.backend
        if backend is None:
            return True
        backend.transport.write(packet)
        backend.on_writable = on_writable if backend.write_paused else None
        return not backend.write_paused

    # --- the end -------------------------------------------------------------------------------------------------------

    def abandon(self) -> None:
        """Close the connection, which rolls its transaction back. Only the loss of its locks is reported."""
        backend, self.backend = self.backend, None
        if backend is not None:
            self._note_losses(backend)
            backend.close()
        self._transaction_lost = False

    def forget(self) -> None:
        """Handle COM_RESET_CONNECTION: reset the session but keep its database."""
        self.remembered.clear()
        self.aborts, self.unread = self.aborts + 1, 0
        self._transaction_lost = False
        self._state_lost = {}
        backend, self.backend = self.backend, None
        if backend is not None:
            self._backends.give_back(backend)

    def end(self) -> None:
        """End the session after the client has disconnected."""
        self._ended = True
        self.aborts, self.unread = self.aborts + 1, 0
        backend, self.backend = self.backend, None
        if backend is None:
            return
        if self.running:
            backend.close()
        else:
            self._backends.give_back(backend)


def _unheard(session: BackendSession, backend: BackendConnection | None) -> None:
    pass


def _nothing() -> None:
    pass


def _everything(reply: bytes, errno: int) -> bytes:
    return reply


class _Whole:
    """A client that waits for all of the reply."""

    def __init__(self) -> None:
        self._pieces: list[bytes] = []
        self.reply: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def answer(self, data: bytes, *, last: bool) -> None:
        self._pieces.append(data)
        if last and not self.reply.done():
            self.reply.set_result(b"".join(self._pieces))

    def wants_file(self, data: bytes) -> None:
        raise AssertionError("internal statements never read a file")

    def fail(self, problem: Exception) -> None:
        if not self.reply.done():
            self.reply.set_exception(problem)

    def break_off(self) -> None:
        self.fail(error("OUTCOME_UNKNOWN"))
