"""A transaction of a query node's session, on MariaDB and on the session's temporary tables.

The transaction and its savepoints begin lazily: their statements travel with the first request that needs them.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from typing import Final, Protocol

import apsw

from fauna.errors import SqlError, error
from fauna.rowstore.engines import Engine
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.server import COMMIT, ROLLBACK, TABLE_LOCKS, Effect, Pending, Reply, Server, asking
from fauna.rowstore.steps import MAY_BLOCK, Steps
from fauna.shard.shard import Isolation
from fauna.sqltypes import MustMove, Ticket
from fauna.ticket import done_ticket

_savepoints: Final = itertools.count(1)
_WRITING: Final = (Effect.WRITES, Effect.WRITES_AND_COMMITS)


class Owner(Protocol):
    """The row store of the transaction's session."""

    @property
    def server(self) -> Server: ...

    @property
    def local(self) -> Engine | None:
        """Return the connection with the temporary tables, if there are any."""
        ...

    def starting(self, isolation: Isolation) -> tuple[list[str], list[str]]:
        """Return the statements that begin a transaction, and those that follow its end."""
        ...


@dataclass(slots=True)
class _Savepoint:
    """A client's savepoint, or with `name` None the start of a statement. `applied` is the transaction's count then."""

    name: str | None
    label: str
    applied: int
    keys: int  # the mark of the row numbers
    on_server: bool = False
    on_local: bool = False


class RemoteTransaction:
    """The part of `shard.Transaction` that concerns transaction control. Locks are MariaDB's, so most hooks do nothing.

    alone    it lasts for one statement
    begun    MariaDB has begun it
    writes   the number of requests that have changed rows
    targets  the physical names of the tables that the running statement writes
    """

    holds_lock = False
    upserts = False
    lock_wait = None
    locks_count = 0
    slots = None
    releases_tables = True  # ROLLBACK TO may release the metadata locks of reads

    def __init__(self, owner: Owner, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> None:
        self.isolation = isolation
        self.alone = alone
        self.lock_wait_timeout_s = lock_wait_timeout_s
        self.published: Callable[[], None] | None = None
        self.begun = False
        self.writes = self.changes_count = 0
        self.targets: Collection[str] = ()
        self.numbers = RowNumbers()
        self._owner = owner
        self._server = owner.server
        self._aborts = self._server.aborts
        self._applied = 0  # requests that may have changed rows
        self._ended = False
        self._restoring: list[str] = []
        self._savepoints: list[_Savepoint] = []

    @property
    def is_open(self) -> bool:
        if not self._ended and self._server.aborts != self._aborts:
            self.begun = False
            self._end_local("ROLLBACK")
            if self._restoring:
                self._server.settings_changed()
        return not self._ended

    @property
    def is_large(self) -> bool:
        """Return True if ending the transaction needs a request, which the event loop cannot wait for."""
        return self.begun

    @property
    def has_written(self) -> bool:
        return self.writes > 0

    @property
    def written(self) -> Sequence[int]:
        """Return the shards on which its commit can take further rows.  Under LOCK TABLES, MariaDB allows no other table."""
        return (0,) if self.has_written and not self._server.holds(TABLE_LOCKS) else ()

    @property
    def reads_latest(self) -> bool:
        return self.isolation < Isolation.REPEATABLE_READ

    # ── requests ──

    def request(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None) -> list[Reply]:
        """Run statements inside the transaction, and return their replies up to the first error."""
        return self.start(statements, effect, check)()

    def start(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None) -> Pending:
        """Do what `request` does, without waiting for the replies."""
        unsent = self._before_request(effect)
        pending = self._server.start([*unsent, *statements], effect, check)
        return lambda: self._after_request(pending(), unsent, effect)

    def requesting(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None) -> Steps[list[Reply]]:
        """Do what `request` does, as steps."""
        unsent = self._before_request(effect)
        return self._after_request((yield from self._server.requesting([*unsent, *statements], effect, check)), unsent, effect)

    def _before_request(self, effect: Effect) -> list[str]:
        if not self.is_open:
            raise error("TRANSACTION_LOST")
        self.writes += effect in _WRITING
        self._applied += effect in _WRITING
        return self.unsent(with_savepoints=self._needs_savepoints(effect))

    def _needs_savepoints(self, effect: Effect) -> bool:
        """Tell whether a request leaves something that a rollback to an unsent savepoint must undo: rows or a metadata lock."""
        if effect in _WRITING:
            return True
        return self.releases_tables and any(each.name is not None and not each.on_server for each in self._savepoints)

    def _after_request(self, replies: list[Reply], unsent: Sequence[str], effect: Effect) -> list[Reply]:
        if effect in _WRITING and len(replies) == len(unsent) + 1 and replies[-1].error is not None:
            self._applied -= 1  # MariaDB has undone the failed statement, and has kept its locks
        self.sent(replies[: len(unsent)], with_savepoints=self._needs_savepoints(effect))
        return replies[len(unsent) :]

    def unsent(self, *, with_savepoints: bool = True) -> list[str]:
        """Return the statements that MariaDB has to run before the next one. Pass their replies to `sent`."""
        starting: list[str] = []
        if not self.begun:
            starting, self._restoring = self._owner.starting(self.isolation)
        return [*starting, *[f"SAVEPOINT {each.label}" for each in self._savepoints if with_savepoints and not each.on_server]]

    def sent(self, replies: Sequence[Reply], *, with_savepoints: bool = True) -> None:
        if replies and replies[-1].error is not None:
            if not self.begun:  # it may have begun, or may have changed autocommit
                self._server.abandon()
            raise replies[-1].error
        self.begun = True
        for each in self._savepoints if with_savepoints else ():
            each.on_server = True

    def take_over(self, other: RemoteTransaction) -> None:
        """Continue the server transaction of a query whose stored function has begun to write."""
        self.begun, self._restoring, self.numbers = other.begun, other._restoring, other.numbers

    def before_local_write(self, local: Engine) -> None:
        """Begin the transaction and its savepoints on the temporary tables."""
        if not local.in_transaction:
            self._on_local(local, "BEGIN")
        for each in self._savepoints:
            if not each.on_local:
                self._on_local(local, f"SAVEPOINT {each.label}")
                each.on_local = True

    def _on_local(self, local: Engine, sql: str) -> None:
        """Run transaction control on the temporary tables. After a failure, a statement could not be undone as a whole."""
        try:
            local.control(sql)
        except apsw.Error as problem:
            self.rollback()
            raise error("STOPPED_WITH_TRANSACTION", str(problem)) from None

    # ── savepoints ──

    def savepoint(self, name: str | None) -> None:
        # MariaDB replaces a savepoint of the same name, so reusing a statement's label bounds their number.
        label = f"fauna_statement_{len(self._savepoints)}" if name is None else f"fauna_savepoint_{next(_savepoints)}"
        self._savepoints.append(_Savepoint(name, label, self._applied, self.numbers.mark()))

    def _position(self, name: str | None) -> int:
        return max([place for place, each in enumerate(self._savepoints) if each.name == name])

    def rollback_to(self, name: str | None) -> None:
        position = self._position(name)
        savepoint, local = self._savepoints[position], self._owner.local
        if savepoint.on_server and (name is not None or savepoint.applied != self._applied):
            self.writes += 1
            problem = self._server.run([f"ROLLBACK TO {savepoint.label}"], Effect.READS)[0].error
            if problem is not None:
                self.rollback()
                raise error("STOPPED_WITH_TRANSACTION", problem.message)
        if savepoint.on_local and local is not None and local.in_transaction:
            self._on_local(local, f"ROLLBACK TO {savepoint.label}")
        self.numbers.undo(savepoint.keys)
        del self._savepoints[position + 1 :]

    def release(self, name: str | None) -> None:
        position = self._position(name)
        savepoint, local = self._savepoints[position], self._owner.local
        if savepoint.on_local and local is not None and local.in_transaction:
            self._on_local(local, f"RELEASE {savepoint.label}")
        del self._savepoints[position:]

    def begin_statement(self) -> None:
        self.savepoint(None)

    def end_statement(self, *, keep: bool) -> None:
        if self.is_open and not keep:
            self.rollback_to(None)
        if self.is_open:
            self.release(None)

    # ── the end ──

    def commit(self) -> Ticket:
        if self.begun and self.is_open:
            self._server.complete(self._committing())
        self._end_local("COMMIT")
        return done_ticket()

    def _committing(self, *first: str) -> Steps[None]:
        try:
            yield from asking(self._server, *first, COMMIT, *self._restoring, effect=Effect.COMMITS)
        except SqlError:
            yield MAY_BLOCK
            self.rollback()
            raise
        self.begun = False

    def rollback(self) -> None:
        if self.is_open and self.begun:
            try:
                self._server.complete(self.rolling_back())
            except MustMove, SqlError:
                self.begun = False
                self._server.abandon()
        self._end_local("ROLLBACK")

    def rolling_back(self) -> Steps[None]:
        """Roll back on MariaDB. `rollback` must follow, and then does not block."""
        if self.is_open and self.begun:
            self.begun = False
            try:
                yield from asking(self._server, ROLLBACK, *self._restoring, effect=Effect.ROLLS_BACK)
            except SqlError:
                self._server.abandon()

    def _end_local(self, statement: str) -> None:
        local = None if self._ended else self._owner.local
        self._ended = True
        self._savepoints.clear()
        if local is not None and local.in_transaction:
            local.control(statement)

    # ── hooks of the session ──

    def open_snapshot(self, inline: bool = False) -> None:
        if not self.begun:
            starting, self._restoring = self._owner.starting(self.isolation)
            if not self._restoring:
                starting[-1] += ", WITH CONSISTENT SNAPSHOT"
            self.sent(self._server.run(starting, Effect.READS), with_savepoints=False)

    def pause(self, retried: bool = False) -> None:
        self.numbers.clear()

    def nested_statements(self) -> AbstractContextManager[None]:
        return nullcontext()

    def lock(self) -> None:
        pass
