"""Transaction state of a session: the transaction that a statement runs in, and its beginning and end."""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, cast

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import FaunaError, SqlError, error
from fauna.session.next_transaction import NextTransaction
from fauna.session.variables import SessionVariables
from fauna.shard.interrupt import Watch
from fauna.shard.shard import READ_COMMITTED, REPEATABLE_READ, ExclusiveTransaction, Isolation, Transaction, TransactionOptions
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import Stored, Ticket
from fauna.ticket import OneShot
from fauna.txn.statement_snapshot import StatementSnapshot
from fauna.txn.storage import Storage

if TYPE_CHECKING:
    from fauna.rowstore.store import RowStore

Placed = Callable[[tuple[Stored, ...], Collection[int]], tuple[int, tuple[Stored, ...]] | None]


class Opened:
    """The most recently begun transaction: its increasing number, start time and isolation level."""

    def __init__(self, number: int, at_s: float, isolation: Isolation) -> None:
        self.number = number
        self.at_s = at_s
        self.isolation = isolation


_OUTCOME_UNKNOWN: Final = 1180
_numbers: Final = itertools.count(1)


def savepoint_key(name: str) -> str:
    """Return a text that is equal for the names of one savepoint: MariaDB ignores their case and accents."""
    return name.upper() if name.isascii() else str(casefold_key("utf8mb3_general_nopad_ci")(name))


class CommitAttachments:
    """Extra statements that are written just before a transaction commits.

    lines   SQL and its parameters
    placed  maps a statement's parameters and the changed shards to its target shard and parameters, or to None
    """

    __slots__ = ("_written", "lines", "placed")

    def __init__(self) -> None:
        self.lines: list[tuple[str, tuple[Stored, ...]]] = []
        self.placed: Placed = lambda params, shards: (SINGLE_SHARD, params)
        self._written = 0

    def write(self, transaction: Transaction) -> None:
        """Write the pending statements; after MustWait, the repeated call writes the rest."""
        shards = transaction.written
        for sql, params in self.lines[self._written :]:
            found = self.placed(params, shards) if shards else None
            if found is None:
                return
            transaction.writer(found[0]).write(sql, found[1])
            self._written += 1

    def committed(self) -> None:
        """Drop the statements that were committed with the transaction."""
        del self.lines[: self._written]
        self._written = 0

    def commit(self, transaction: Transaction) -> Ticket:
        """Write the pending statements and commit the transaction."""
        if self.lines:
            self.write(transaction)
        try:
            ticket = transaction.commit()
        except SqlError as problem:
            if problem.errno == _OUTCOME_UNKNOWN:  # the statements share the transaction's fate
                self.committed()
            raise
        if self.lines:
            self.committed()
        return ticket

    def take(self) -> list[tuple[str, tuple[Stored, ...]]]:
        """Remove and return the statements that the ended transaction did not commit."""
        left, self.lines, self._written = self.lines, [], 0
        return left


class LastCommit:
    """The name of a session's latest commit that has sealed a block (@@last_commit). A commit may still fail when it is noted."""

    __slots__ = ("_before", "_latest")

    def __init__(self) -> None:
        self._before: OneShot | None = None
        self._latest: OneShot | None = None

    def note(self, ticket: Ticket | None) -> None:
        if isinstance(ticket, OneShot) and ticket.commit:
            if _has_succeeded(self._latest):
                self._before = self._latest
            self._latest = ticket

    @property
    def ticket(self) -> Ticket | None:
        return self._latest

    def name(self) -> str | None:
        ticket = self._latest if _has_succeeded(self._latest) else self._before
        return ticket.commit if ticket is not None else None


def _has_succeeded(ticket: OneShot | None) -> bool:
    if ticket is None:
        return False
    try:
        ticket.check()
    except FaunaError:
        return False
    return True


class Transactions:
    """The transaction state of a session.

    explicit          a transaction is open until COMMIT or ROLLBACK
    current           the open transaction, or that of an autocommit write which waits for its lock
    within            the number of running function and trigger bodies, whose statements are parts of one statement
    part              that enclosing statement has begun
    body_writes       the number of writes that such bodies have begun
    gathering         several evaluations form one statement; see `begin_gathering`
    attachments       extra statements that commit with the transaction
    snapshot          the snapshot that the reads of an autocommit statement share
    remote            on a query node, the row store that begins the transactions
    """

    __slots__ = (
        "_ended",
        "_end_is_due",
        "_gathered",
        "_storage",
        "_user",
        "_variables",
        "_watch",
        "attachments",
        "body_writes",
        "current",
        "explicit",
        "gathering",
        "last_commit",
        "next",
        "opened",
        "part",
        "read_only",
        "reads_latest",
        "remote",
        "savepoints",
        "snapshot",
        "within",
    )

    is_xa = False

    def __init__(
        self, storage: Storage, user: str, variables: SessionVariables, watch: Watch, ended: Callable[..., None]
    ) -> None:
        """Create the state.  `user` is recorded in the blocks of its commits."""
        self._storage = storage
        self._user = user
        self._variables = variables
        self._watch = watch
        self.current: Transaction | None = None
        self.opened = Opened(0, 0.0, REPEATABLE_READ)
        self.explicit = False
        self.read_only = False
        self.reads_latest = False  # queries bypass the transaction, as a row policy's do when it is applied to history
        self.savepoints: list[str] = []
        self.next = NextTransaction(variables)
        self.attachments: CommitAttachments = CommitAttachments()
        self.last_commit = LastCommit()
        self._ended = ended  # called after every commit or rollback
        self.remote: RowStore | None = None
        self.snapshot = StatementSnapshot()
        self.within = self.body_writes = 0
        self.part = False
        self.gathering = False
        self._gathered = 0  # parts that are complete but still open, so that they can be undone
        self._end_is_due = False

    @property
    def takes_long(self) -> bool:
        """Return whether ending the transaction is too slow for the event loop."""
        return self.current is not None and self.current.is_large

    def set_next(self, isolation: str | None, read_only: bool | None) -> None:
        """Apply SET TRANSACTION without a scope."""
        if self.explicit:
            raise error("CANT_CHANGE_TX_CHARACTERISTICS")
        self.next.set(isolation, read_only)

    def session_default_changed(self, name: str) -> None:
        """Let the session's new `transaction_isolation` or `transaction_read_only` replace that of SET TRANSACTION."""
        if not self.explicit and name == "transaction_isolation":
            self.next.isolation = None
        elif not self.explicit and name == "transaction_read_only":
            self.next.read_only = None

    def begin(self, *, read_only: bool | None = None, consistent_snapshot: bool = False) -> None:
        """Run START TRANSACTION; the caller has committed the open transaction."""
        self.explicit = True
        chosen = self.next.take_read_only()
        self.read_only = chosen if read_only is None else read_only
        isolation = self.next.take_isolation()
        if consistent_snapshot:
            self.current = self._open(isolation, consistent_snapshot=True)
        else:
            self.next.isolation = isolation  # the first statement opens it at this level, even if the session's changes

    def characteristics(self) -> tuple[Isolation | None, bool | None]:
        """Return the level and the access mode that AND CHAIN passes on; None: the session's."""
        if not self.explicit:
            return self.next.isolation, self.next.read_only
        return self.opened.isolation if self.current is not None else self.next.isolation, self.read_only

    def _open(self, isolation: Isolation, *, consistent_snapshot: bool = False, alone: bool = False) -> Transaction:
        self.opened = Opened(next(_numbers), time.time(), isolation)
        if self.remote is not None:
            level = self.next.level if alone else isolation  # it decides about a single statement's locks on gaps and sources
            transaction = cast(Transaction, self.remote.begin(level, self._lock_wait_timeout_s(), alone=alone))
        else:
            if isolation > REPEATABLE_READ and self._storage.is_copy:  # beside one writer, a snapshot is serializable
                isolation = REPEATABLE_READ
            transaction = self._storage.engine.begin(self._terms(isolation, alone))
        if consistent_snapshot and isolation >= REPEATABLE_READ:
            transaction.open_snapshot()
        return transaction

    def _terms(self, isolation: Isolation, alone: bool) -> TransactionOptions:
        return TransactionOptions(isolation, False, self._lock_wait_timeout_s(), self._watch, alone, self._user, self._checks)

    @property
    def level(self) -> Isolation:
        """The isolation level of the open transaction, or else of the next one."""
        return self.opened.isolation if self.explicit and self.current is not None else self.next.level

    @property
    def guards_reads(self) -> bool:
        """Whether a write locks the searches of all tables that it reads, as it does from REPEATABLE READ on."""
        if self.explicit or self.remote is not None:
            return self.opened.isolation >= REPEATABLE_READ
        return self.next.level >= REPEATABLE_READ

    def _checks(self) -> bool:
        return bool(self._variables.values["innodb_snapshot_isolation"])

    def overwrites(self) -> bool:
        """Tell whether writes and locking reads use the latest version of a row that has changed since the snapshot."""
        return not self._variables.values["innodb_snapshot_isolation"] and self.opened.isolation is REPEATABLE_READ

    @property
    def autocommit(self) -> bool:
        return bool(self._variables.values["autocommit"])

    def for_reading(self, *, tables: bool = True) -> Transaction | None:
        """Return a query's transaction, or None to read the latest state.  `tables` says whether it reads any table."""
        if self.reads_latest:
            return None
        if self.current is not None and not self.current.is_open:
            self._forget()
        if not self.explicit and (not tables or self._variables.values["autocommit"]):
            return self.current if self.within else None
        return self._begun()

    @property
    def shares_snapshot(self) -> bool:
        """Whether a read without a transaction must use `snapshot`."""
        return self.snapshot.depth > 0 and not self.explicit and self.autocommit

    def end_autocommit_read(self) -> None:
        """Clear the SET TRANSACTION settings, which a statement outside a transaction has consumed."""
        if not self.explicit:
            self.next.clear()

    def count_as_read(self) -> None:
        """Treat a statement such as EXPLAIN as a read: it begins a transaction, or uses up SET TRANSACTION in autocommit mode."""
        if self.for_reading() is None and not self.within:
            self.end_autocommit_read()

    @property
    def is_read_only(self) -> bool:
        """Whether the open transaction, or else the next one, is READ ONLY."""
        return self.read_only if self.explicit else self.next.is_read_only

    def for_locking(self) -> Transaction:
        """Return the transaction for a locking read: as for writing, but READ ONLY transactions are allowed."""
        if self.explicit or not self.autocommit:
            if self.current is not None and not self.current.is_open:
                self._forget()
            return self._begun()
        return self.for_writing(read_only_ok=True)  # `locking_reads.read` refuses an exclusive lock under READ ONLY

    def for_writing(self, *, read_only_ok: bool = False) -> Transaction:
        """Return the transaction for a write.  Writes of functions and triggers are undone with the enclosing statement.

        read_only_ok: a READ ONLY transaction may do this work, such as taking shared locks or writing temporary tables.
        """
        transaction = self._for_writing(read_only_ok)
        if not self.within:
            return transaction
        self.body_writes += 1
        if not self.part:
            transaction.lock()
            transaction.begin_statement()
            self.part = True
        return transaction

    def _end_part(self, *, keep: bool) -> None:
        self.part = False
        if self.current is not None and self.current.is_open:
            self.current.end_statement(keep=keep)

    def _undo_part(self) -> None:
        """Undo what the functions and triggers of a failed statement have written."""
        if self.part and not self.within and self.current is not None:
            try:
                self._end_part(keep=False)
            except BaseException:  # a statement that cannot be undone must not be committed later
                self.current.rollback()
                raise

    def begin_gathering(self) -> None:
        """Make the evaluations up to `end_gathering` one statement: what their functions write is kept or undone together.

        Each evaluation is a nested part, so that one of them can be retried alone."""
        self.gathering, self._end_is_due = True, False

    def _gather(self) -> None:
        self._gathered += int(self.part)
        self.part, self._end_is_due = False, True

    def end_gathering(self, *, keep: bool) -> bool:
        """Keep or undo the gathered writes.  Return whether an evaluation has put off `end_statement` or `pause`."""
        parts = self._gathered + int(self.part)
        self.gathering, self._gathered = False, 0
        for _ in range(parts):
            self._end_part(keep=keep)
        return self._end_is_due

    def _for_writing(self, read_only_ok: bool) -> Transaction:
        """Return the transaction for a write; in autocommit mode, a new one that the statement commits."""
        if self.current is not None and not self.current.is_open:
            self._forget()
        if self.explicit or not self._variables.values["autocommit"]:
            if not self.explicit and self.next.is_read_only:
                self._begun()  # the transaction of SET TRANSACTION begins despite the error
            if self.read_only and not read_only_ok:
                raise error("READ_ONLY_TRANSACTION")
            return self._begun()
        if self.next.is_read_only and not read_only_ok:  # no transaction has begun, so SET TRANSACTION stays in force
            raise error("READ_ONLY_TRANSACTION")
        return self.for_statement()

    def for_statement(self) -> Transaction:
        """Return a single-statement transaction, even with autocommit=0; a retry after a wait gets the same one.

        The caller has committed the open transaction.
        """
        if self.current is None:
            self.current = self._open(READ_COMMITTED, alone=True)
        return self.current

    def terms_alone(self) -> TransactionOptions | None:
        """Return what `begin_alone` takes for a write outside a transaction, until a variable or SET TRANSACTION changes it.

        None: such a write needs `for_writing`."""
        values = self._variables.values
        if not values["autocommit"] or values["transaction_read_only"] or self.next.read_only or self.remote is not None:
            return None
        return self._terms(READ_COMMITTED, True)

    def begin_alone(self, terms: TransactionOptions) -> Transaction:
        self.opened = Opened(next(_numbers), time.time(), READ_COMMITTED)
        self.current = transaction = self._storage.engine.begin(terms)
        return transaction

    def for_definition(self) -> ExclusiveTransaction:
        """Return the transaction of a DDL statement, as `for_statement` does."""
        if self.current is None and self.remote is None:
            self.opened = Opened(next(_numbers), time.time(), READ_COMMITTED)
            terms = TransactionOptions(READ_COMMITTED, False, self._lock_wait_timeout_s(), self._watch, True, self._user)
            self.current = self._storage.engine.begin_exclusive(terms)
        return cast(ExclusiveTransaction, self.for_statement())

    @contextmanager
    def keeping_next(self) -> Iterator[None]:
        """Run a statement in an internal transaction, which leaves the client's SET TRANSACTION in force."""
        isolation, read_only = self.next.isolation, self.next.read_only
        try:
            yield
        except SqlError as problem:
            self.statement_failed(problem)
            raise
        finally:
            self.next.isolation, self.next.read_only = isolation, read_only

    def _begun(self) -> Transaction:
        if self.current is None:
            if not self.explicit:
                self.explicit = True
                self.read_only = self.next.take_read_only()
            self.current = self._open(self.next.take_isolation())
        else:
            self.current.lock_wait_timeout_s = self._lock_wait_timeout_s()
        return self.current

    def _lock_wait_timeout_s(self) -> float:
        """Return the lock wait timeout, capped by the statement's remaining time."""
        timeout_s: float = self._variables.values["innodb_lock_wait_timeout"]
        return self._watch.capped(float(timeout_s))

    def pause(self, *, retried: bool = False) -> None:
        """End a statement in an open transaction.

        retried: the statement will run again, so its writes are undone and its lock request stays.
        """
        if self.within:
            return
        if self.part and retried:
            self._end_part(keep=False)
        if self.gathering:
            self._gather()
            return
        if self.part:
            self._end_part(keep=True)
        if self.current is not None:
            self.current.pause(retried)

    def end_statement(self) -> Ticket | None:
        """End a write, committing it in autocommit mode."""
        if self.within:
            return None
        if self.gathering:
            self._gather()
            return None
        if self.part:
            self._end_part(keep=True)
        if self.explicit or self.current is None:
            self.pause()
            return None
        if self.attachments.lines:
            self.attachments.write(self.current)
        transaction, self.current = self.current, None
        self.next.clear()  # it was for this statement's transaction
        ticket = transaction.commit()
        self.last_commit.note(ticket)
        if self.attachments.lines:
            self.attachments.committed()
        self._ended(committed=True)
        return ticket

    def statement_failed(self, problem: BaseException | None = None) -> None:
        """Clean up after `problem`: roll back an autocommit transaction.  The engine may have ended any transaction."""
        if self.current is None or self.within and self.current.is_open:
            return
        self._undo_part()
        if self._gathered and self.current.is_open:
            return
        if not self.explicit:
            transaction, self.current = self.current, None
            transaction.rollback()
            if problem is not None:
                self.next.clear()
            self._ended(committed=False)
        elif not self.current.is_open:
            self._forget()

    def commit(self) -> Ticket | None:
        transaction, ticket = self.current, None
        if transaction is not None and transaction.is_open:
            ticket = self.attachments.commit(transaction)
            self.last_commit.note(ticket)
        self._ended(committed=True)
        self._reset()
        return ticket

    def rollback(self) -> None:
        transaction = self.current
        self._forget()
        if transaction is not None:
            transaction.rollback()

    def must_be_ordinary(self) -> None:
        """Check a statement that ends the transaction; `XaTransactions` refuses it, as only XA statements may do that."""

    def must_be_outermost(self) -> None:
        """Raise error 1422 for an implicit commit in a trigger or a stored function, which would commit half a statement."""
        if self.within:
            raise error("COMMIT_NOT_ALLOWED_IN_SF_OR_TRG")

    def must_open_tables(self) -> None:
        """Check a statement that reads a table outside the transaction; the state of an XA transaction may forbid it."""

    def leave(self) -> Transactions:
        """Roll back on disconnect or reset, and return the `Transactions` that the session uses from now on."""
        self.rollback()
        return self

    def _forget(self) -> None:
        """Drop a transaction that has ended without a commit."""
        self._reset()
        self._ended(committed=False)

    def _reset(self) -> None:
        if self.explicit:
            self.next.isolation = None
        self.current = None
        self.explicit = False
        self.read_only = False
        self.part = False
        self._gathered = 0
        self.savepoints = []

    # ── savepoints ──

    def savepoint(self, name: str) -> None:
        if not self.explicit and self.autocommit and not self.within:
            return
        transaction, name = self.for_writing() if self.within else self._begun(), self._scoped(name)
        if name in self.savepoints:
            self.savepoints.remove(name)  # the new savepoint replaces the old one
        transaction.savepoint(name)
        self.savepoints.append(name)

    def rollback_to(self, name: str) -> None:
        position = self._position(name)
        assert self.current is not None
        self.current.rollback_to(self.savepoints[position])
        del self.savepoints[position + 1 :]

    def release(self, name: str) -> None:
        self._release_from(self._position(name))

    def leave_body(self) -> None:
        """End a function or trigger, and release its savepoints."""
        if self.savepoints:
            own = [place for place, name in enumerate(self.savepoints) if name.startswith(self._scoped(""))]
            if own:
                self._release_from(own[0])
        self.within -= 1

    def _release_from(self, position: int) -> None:
        if self.current is not None and self.current.is_open:
            self.current.release(self.savepoints[position])
        del self.savepoints[position:]

    def _scoped(self, name: str) -> str:
        """Return the savepoint's name in the namespace of the running function or trigger."""
        return f"{self.within} {savepoint_key(name)}"

    def _position(self, name: str) -> int:
        if self._scoped(name) not in self.savepoints or self.current is None:
            raise error("SAVEPOINT_DOES_NOT_EXIST", name)
        return self.savepoints.index(self._scoped(name))
