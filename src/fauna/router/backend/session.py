"""A client's session at the server: its commands go to a door, one after the other, and survive the door's end where they can."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence, Sized
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from fauna import native
from fauna.cluster.failover.fence import NOT_DONE
from fauna.errors import error
from fauna.result.offload import OffloadedSocket
from fauna.router.backend.connection import BackendConnection
from fauna.router.backend.response_parser import DONE, FILE_WANTED, FIRST
from fauna.router.backend.session_state import Prepared, Remembered
from fauna.router.relay_threads import Left, Relayed, RelayThreads
from fauna.router.rewrite.key_errors import OF_KEYS, with_last
from fauna.wire.protocol import MARIADB_CLIENT_EXTENDED_METADATA

if TYPE_CHECKING:
    from fauna.native.library import RelayOffload

IN_TRANSACTION: Final = 1
AUTOCOMMIT: Final = 2
_RECORD_HAS_CHANGED: Final = 1020
_NAMING: Final = OF_KEYS | {1369}
_OF_PREPARED: Final = frozenset({0x17, 0x1A, 0x1C, 0xFA})  # COM_STMT_EXECUTE, RESET, FETCH, BULK_EXECUTE


class Command(NamedTuple):
    """kind    what the first packet of its reply is
    writes     it may change rows: after a lost answer nobody knows whether it has
    commits    it may end the open transaction by a commit
    undoes     it ends it by a rollback: what is lost already need not be told
    """

    kind: int = FIRST
    writes: bool = False
    commits: bool = False
    undoes: bool = False


READ: Final = Command()
WRITE: Final = Command(writes=True)
COMMIT: Final = Command(commits=True)
ROLLBACK: Final = Command(undoes=True)
DDL: Final = Command(writes=True, commits=True)


class Client(Protocol):
    """Who the answers go to."""

    def answer(self, data: bytes, *, last: bool) -> None:
        """Packets of the reply; last: with these it is complete."""
        ...

    def wants_file(self, data: bytes) -> None:
        """The packet that asks the client for a file; the rest of the reply comes after that."""
        ...

    def fail(self, problem: Exception) -> None:
        """In place of a reply."""
        ...

    def break_off(self) -> None:
        """In the middle of a reply, of which the client has a part: there is no way to tell him."""
        ...


class BackendSource(Protocol):
    """Where connections come from (`pool`)."""

    written: int
    threads: RelayThreads

    def have(self, session: ServerSession) -> None:
        """Get the session a door that is as it has left its last one, then call `go_on` or `refused`."""
        ...

    def give_back(self, backend: BackendConnection) -> None: ...

    @property
    def current(self) -> bool:
        """Whether commands may go to an open door at once."""
        ...

    @property
    def alone(self) -> bool:
        """The primary has no replica that would acknowledge a commit."""
        ...

    @property
    def waiting(self) -> Sized:
        """Sessions for which there is none."""
        ...

    def has_spare(self, besides: ServerSession) -> bool:
        """Whether another session could get one now, without this one's."""
        ...

    def wake(self) -> None:
        """A connection may be free."""
        ...


class ServerSession:
    """remembered   what it has set
    backend            its connection; None, or one that is closed: it gets another with the next command
    recent          it has been used since the pool has looked for one that can be shared
    running         a command of its is under way
    killed          that was to be stopped, there
    position        that its server has been waited for to apply, when it is a replica
    telling         of an error that names tables: what its client is told of it
    """

    def __init__(self, backends: BackendSource, capabilities: int) -> None:
        self.remembered = Remembered()
        self.capabilities = capabilities
        self.backend: BackendConnection | None = None
        self.recent = False
        self.killed = False
        self.position = ""
        self.telling: Callable[[bytes, int], bytes] = _everything
        self._backends = backends
        self._client: Client
        self._payload = b""
        self._command = READ
        self.running = False
        self._begun = False  # the client has a part of the reply
        self._transaction_lost = False  # these two are still to be told
        self._state_lost: dict[str, None] = {}
        self._ended = False
        self._recall: Callable[[], None] | None = None  # while a relay thread has the door

    @property
    def in_transaction(self) -> bool:
        return self.backend is not None and bool(self.backend.end.status & IN_TRANSACTION)

    @property
    def can_share(self) -> bool:
        """Whether it could go on at another connection as if nothing had happened."""
        return self._is_at_rest and not self.remembered.stays

    @property
    def can_leave(self) -> bool:
        """The same, though much may have to be set there again."""
        return self._is_at_rest and self.remembered.can_be_set_again

    @property
    def _is_at_rest(self) -> bool:
        return not (self.running or self.in_transaction) and self._recall is None

    def leave(self) -> None:
        """Another session gets the door."""
        assert self.backend is not None
        self.remembered.insert_id = self.backend.end.insert_id
        self.backend.owner = None
        self.backend = None

    @property
    def status(self) -> int:
        """The flags that the server sent last."""
        return self.backend.end.status if self.backend is not None else AUTOCOMMIT

    @property
    def deprecate_eof(self) -> bool:
        return self.backend is not None and self.backend.deprecate_eof

    @property
    def extended(self) -> bool:
        """Definitions of columns have MariaDB's extended metadata."""
        return self.backend is not None and bool(self.backend.capabilities & MARIADB_CLIENT_EXTENDED_METADATA)

    async def whole(self, payload: bytes, command: Command) -> bytes:
        """The reply to a command of our own for this session.  Cancelling it ends the session: the reply would be left unread."""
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

    def run(self, payload: bytes, command: Command, client: Client) -> None:
        """Send it, now or when there is a door; the client gets the answer."""
        self._begin(payload, command, client)
        if command.writes and self._backends.alone:
            self.refused(error("NO_REPLICA"))
            return
        backend = self.backend
        if backend is not None and backend.open and self._backends.current and not self._state_lost:
            self.recent = True
            if payload[0] in _OF_PREPARED:
                self._send_prepared(backend)
            else:
                backend.send(payload, self, command.kind)
        else:
            self._run_again()

    def _begin(self, payload: bytes, command: Command, client: Client) -> None:
        self._payload = payload
        self._client = client
        self._command = command
        self.running = True
        self._begun = False

    def _run_again(self) -> None:
        """On another connection.  What was lost with the last one is told first, and once.

        ROLLBACK makes the loss of a transaction moot, but not that of temporary tables and locks."""
        transaction_lost, self._transaction_lost = self._transaction_lost, False
        if self._command.undoes or not (transaction_lost or self._state_lost):
            self._backends.have(self)
        elif transaction_lost:
            self.refused(error("TRANSACTION_LOST"))
        else:
            lost, self._state_lost = self._state_lost, {}
            self.refused(error("SESSION_LOST", ", ".join(lost)))

    def go_on(self, backend: BackendConnection) -> None:
        """The door is there."""
        if self._ended:
            self._backends.give_back(backend)
            return
        self.backend = backend
        if self._payload[0] in _OF_PREPARED:
            self._send_prepared(backend)
        else:
            backend.send(self._payload, self, self._command.kind)

    def _send_prepared(self, backend: BackendConnection) -> None:
        """What is about a prepared statement: the numbers in it are the client's."""
        payload = self._payload
        prepared = self.remembered.prepared[int.from_bytes(payload[1:5], "little")]
        for part in prepared.long_data:
            backend.tell(prepared.for_server(part))
        backend.send(prepared.for_server(payload), self, self._command.kind)

    def refused(self, problem: Exception) -> None:
        """There will be none."""
        self.running = False
        if not self._ended:
            self._client.fail(problem)

    # --- in the hands of a relay thread ----------------------------------------------------------------------------------

    @property
    def can_offload(self) -> bool:
        backends, backend = self._backends, self.backend
        is_idle = backend is not None and backend.open and self._is_at_rest and not self.killed and not self._state_lost
        return is_idle and backends.current and not backends.alone and backends.has_spare(self)

    def offload_socket(
        self,
        socket: OffloadedSocket,
        generations: Sequence[native.GenerationCheck],
        statements: Sequence[Relayed],
        recall: Callable[[], None],
    ) -> RelayOffload | None:
        """Its door, with the client's socket.  recall: has the loan taken back."""
        assert self.backend is not None
        offload = self._backends.threads.offload_socket(socket, generations, self.backend, statements)
        if offload is not None:
            self.backend.transport.pause_reading()
            self._recall = recall
        return offload

    def recall(self) -> None:
        """Before anything is asked of it or done to its door from outside: what stands here is true again."""
        if self._recall is not None:
            self._recall()

    def adopt(self, payload: bytes, command: Command, client: Client) -> None:
        """The thread has sent this, and the client has nothing of the reply."""
        assert self.backend is not None
        self._begin(payload, command, client)
        self.backend.expect(self, command.kind)

    def taken_back(self, left: Left) -> None:
        backend = self.backend
        assert backend is not None
        self._recall = None
        self.recent = True
        backend.end.status, backend.end.warnings = left.status, left.warnings
        backend.end.insert_id = left.insert_id or backend.end.insert_id
        if self.running:  # the reply comes from the loop, as any does, and not to who has recalled
            asyncio.get_running_loop().call_soon(backend.go_on, left.unsent_there, left.reply)
        else:
            backend.go_on(b"", b"")

    # --- the reply -----------------------------------------------------------------------------------------------------

    def reply(self, data: bytes, verdict: int) -> None:
        if verdict == DONE:
            backend = self.backend
            assert backend is not None
            backend.reader = None
            if backend.end.error == NOT_DONE:
                self._run_elsewhere(backend)
                return
            self.running = False
            if backend.end.error:
                data = self._failed(backend, data)
            if self._command is not READ:
                self._backends.written += 1
            if self._backends.waiting:
                self._backends.wake()
            self._client.answer(data, last=True)
        elif verdict == FILE_WANTED:
            self._begun = True
            self._client.wants_file(data)
        else:
            self._begun = True
            self._client.answer(data, last=False)

    def _failed(self, backend: BackendConnection, reply: bytes) -> bytes:
        """The reply with the error that the client is to have."""
        if backend.end.error == _RECORD_HAS_CHANGED:
            backend.end.status &= ~IN_TRANSACTION
            return with_last(reply, reply.rindex(b"\xff\xfc\x03#"), error("SNAPSHOT_CONFLICT"))
        return self.telling(reply, backend.end.error) if backend.end.error in _NAMING else reply

    def _run_elsewhere(self, backend: BackendConnection) -> None:
        """The door is about to close, and has not handed the command on."""
        self.backend = None
        self._note_losses(backend)
        backend.close()
        self._run_again()

    def backend_closed(self) -> None:
        """While a command was under way, or between two."""
        backend, self.backend = self.backend, None
        if self._ended or backend is None:
            return
        in_transaction = self._note_losses(backend)
        if not self.running:
            return
        command = self._command
        kept_at_once = command.writes and not in_transaction and bool(backend.end.status & AUTOCOMMIT)
        if self._begun:
            self.running = False
            self._client.break_off()
        elif kept_at_once or command.commits and (in_transaction or command.writes):
            self._transaction_lost = False
            self.refused(error("OUTCOME_UNKNOWN"))
        else:
            self._run_again()

    def _note_losses(self, backend: BackendConnection) -> bool:
        """What has ended with it.  Whether a transaction has."""
        self.remembered.insert_id = backend.end.insert_id
        in_transaction = bool(backend.end.status & IN_TRANSACTION)
        self._transaction_lost |= in_transaction
        self._state_lost |= self.remembered.lost
        self.remembered.lost.clear()
        return in_transaction

    def pause(self) -> Callable[[], None]:
        """The client does not read: let nothing more come, until what this gives is called."""
        if self.backend is None:
            return _nothing
        transport = self.backend.transport
        transport.pause_reading()
        return lambda: None if transport.is_closing() else transport.resume_reading()

    def close_prepared(self, number: int) -> None:
        """COM_STMT_CLOSE, which has no reply."""
        prepared = self.remembered.prepared.pop(number)
        if self.backend is not None and self.backend.open:
            self.backend.tell(b"\x19" + prepared.there.to_bytes(4, "little"))

    def prepared_again(self, prepared: Prepared, command: bytes, there: int) -> None:
        """The client's statement is another one at the server now."""
        if self.backend is not None and self.backend.open:
            self.backend.tell(b"\x19" + prepared.there.to_bytes(4, "little"))
        prepared.command, prepared.there, prepared.told = command, there, False

    def send_file(self, packet: bytes) -> None:
        """A piece of the file that was asked for."""
        if self.backend is not None:
            self.backend.transport.write(packet)

    # --- the end -------------------------------------------------------------------------------------------------------

    def forget(self) -> None:
        """COM_RESET_CONNECTION: it is as just connected, in the same database."""
        self.remembered.clear()
        self._transaction_lost = False
        self._state_lost = {}
        backend, self.backend = self.backend, None
        if backend is not None:
            self._backends.give_back(backend)

    def end(self) -> None:
        """The client has gone."""
        self._ended = True
        backend, self.backend = self.backend, None
        if backend is None:
            return
        if self.running:
            backend.close()
        else:
            self._backends.give_back(backend)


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
        raise AssertionError("none of our own statements reads a file")

    def fail(self, problem: Exception) -> None:
        if not self.reply.done():
            self.reply.set_exception(problem)

    def break_off(self) -> None:
        self.fail(error("OUTCOME_UNKNOWN"))
