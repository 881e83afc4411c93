"""XA statements, for transactions that an external transaction manager ends.

`xa_states` has the state machine; `xa_registry` holds prepared transactions.  From XA START to the end of the
transaction, `XaTransactions` replaces the session's `Transactions`, which therefore needs no knowledge of XA.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.parser.ast import Xid
from fauna.result import Result
from fauna.session.statements import xa_states
from fauna.session.statements.xa_registry import Claim, registry_of
from fauna.session.statements.xa_states import Ending, Own, XaState
from fauna.session.transactions import Transactions
from fauna.shard.shard import Transaction
from fauna.sqltypes import Kind, ResultColumn, Row, SqlType, Ticket, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_PLAIN: Final = re.compile(rb"[A-Za-z0-9 _-]*")  # characters that MariaDB shows unescaped
_NUMBER: Final = SqlType(Kind.BIGINT, 11)


class XaTransactions(Transactions):
    """The transaction state of a session in an XA transaction.  `own` is the XA state; `current` is set until it is prepared."""

    __slots__ = ("_claim", "_ordinary", "own")
    is_xa = True

    def __init__(self, ordinary: Transactions, claim: Claim, own: Own) -> None:
        super().__init__(ordinary._storage, ordinary._user, ordinary._variables, ordinary._watch, ordinary._ended)
        self._ordinary = ordinary
        self.last_commit = ordinary.last_commit
        self.remote = ordinary.remote
        self._claim = claim
        self.own = own
        self.next.isolation, ordinary.next.isolation = ordinary.next.isolation, None
        self.read_only = ordinary.next.take_read_only()
        self.explicit = True

    # ── what the state allows ──

    def _must_be_active(self) -> None:
        if self.own.state is not XaState.ACTIVE:
            raise xa_states.refusal(self.own)

    def must_be_ordinary(self) -> None:
        raise xa_states.refusal(self.own)

    def must_open_tables(self) -> None:
        self._must_be_active()

    def begin(self, *, read_only: bool | None = None, consistent_snapshot: bool = False) -> None:
        self.must_be_ordinary()

    def commit(self) -> Ticket | None:
        raise xa_states.refusal(self.own)

    def rollback(self) -> None:
        self.must_be_ordinary()

    def for_reading(self, *, tables: bool = True) -> Transaction | None:
        if self.own.state is XaState.ACTIVE:
            return super().for_reading()
        if tables:
            raise xa_states.refusal(self.own)
        return None

    def for_locking(self) -> Transaction:
        self._must_be_active()
        return super().for_locking()

    def for_writing(self, *, read_only_ok: bool = False) -> Transaction:
        self._must_be_active()
        return super().for_writing(read_only_ok=read_only_ok)

    def savepoint(self, name: str) -> None:
        if self.own.state is XaState.ROLLBACK_ONLY:
            return  # nothing is left to roll back to; MariaDB reports that only at the rollback
        self._must_be_active()
        super().savepoint(name)

    def rollback_to(self, name: str) -> None:
        self._position(name)
        self._must_be_active()
        super().rollback_to(name)

    def release(self, name: str) -> None:
        if self.own.state is XaState.PREPARED:
            raise error("SAVEPOINT_DOES_NOT_EXIST", name)
        super().release(name)

    def set_next(self, isolation: str | None, read_only: bool | None) -> None:
        if self.explicit:
            raise error("CANT_CHANGE_TX_CHARACTERISTICS")
        self._ordinary.set_next(isolation, read_only)

    # ── rollback by the engine ──

    def statement_failed(self, problem: BaseException | None = None) -> None:
        self._undo_part()
        if self.current is not None and not self.current.is_open:
            self._lost(problem.errno if isinstance(problem, SqlError) else 0)

    def _forget(self) -> None:
        """Fail the statement that finds the transaction closed."""
        self._lost(0)
        raise xa_states.refusal(self.own)

    def _lost(self, errno: int) -> None:
        self.own = xa_states.failed(self.own, errno)
        self._reset()
        self._ended(committed=False)

    # ── prepare, commit and rollback ──

    def prepare(self) -> None:
        """Prepare the transaction, raising MustWait until that is durable, or error 1402 if it was rolled back instead."""
        try:
            self._claim.prepare(self.current)
        finally:
            if self._claim.is_stored:
                self.current = None
        if self._claim.is_stored:
            self.savepoints = []
            self._ended(committed=True)

    def has_written_to(self, tables: Sequence[str]) -> bool:
        """Return whether the unprepared transaction has written to these temporary tables."""
        return self.current is not None and self._claim.has_written_temporary(self.current, tables)

    def give_up(self) -> None:
        """Roll back what is not prepared, and free the name."""
        if self.current is not None:
            self.current.rollback()
            self.current = None
            self._ended(committed=False)
        self._claim.forget()

    def commit_one_phase(self) -> Ticket | None:
        """Commit like an ordinary COMMIT; also used for a prepared transaction that has only read."""
        transaction, ticket = self.current, None
        if transaction is not None and transaction.is_open:
            ticket = self.attachments.commit(transaction)
        self.current = None
        self._ended(committed=True)
        self._claim.forget()
        return ticket

    def end_prepared(self, *, commit: bool) -> Ticket | None:
        if self._claim.is_stored:
            return self._claim.end(commit=commit)
        if commit:
            return self.commit_one_phase()
        self.give_up()
        return None

    def leave(self) -> Transactions:
        """Detach from the session.  A prepared transaction stays; one that has only read is rolled back but still listed."""
        if self.own.state is XaState.PREPARED or self._claim.is_stored:
            if self.current is not None:
                self.current.rollback()
                self.current = None
            self._claim.leave()
        else:
            self.give_up()
        return self._ordinary

    @property
    def ordinary(self) -> Transactions:
        """Return the session's `Transactions` for after the XA transaction."""
        return self._ordinary


# ── the statements ───────────────────────────────────────────────────────────────────────────────────────────────


def _own(session: State) -> Own | None:
    transactions = session.transactions
    return transactions.own if isinstance(transactions, XaTransactions) else None


def _of(session: State) -> XaTransactions:
    assert isinstance(session.transactions, XaTransactions)
    return session.transactions


def start(session: State, statement: ast.XaStart) -> Result:
    own = xa_states.start(_own(session), statement.xid, statement.option, outside=session.transactions.explicit)
    if isinstance(session.transactions, XaTransactions):
        session.transactions.own = own
    else:
        session.transactions = XaTransactions(session.transactions, registry_of(session).start(own.xid), own)
    return session.done()


def end(session: State, statement: ast.XaEnd) -> Result:
    own = xa_states.end(_own(session), statement.xid, suspend=statement.suspend)
    _of(session).own = own
    return session.done()


def prepare(session: State, statement: ast.XaPrepare) -> Result:
    if session.instance.is_read_only:
        raise error("OPTION_PREVENTS_STATEMENT", "--read-only")  # the rows that it has read would stay locked
    own = xa_states.prepare(_own(session), statement.xid)
    transactions = _of(session)
    tables = [table.physical for table in session.temporaries.by_name.values()]
    if tables and transactions.has_written_to(tables):
        raise unsupported("XA PREPARE after a temporary table was written")
    try:
        transactions.prepare()
    except SqlError as problem:
        # It was rolled back on every shard, as MariaDB does it.
        session.diagnostics.context.warn_error(problem, "Error")
        transactions.give_up()
        session.transactions = transactions.ordinary
        raise error("XA_RBROLLBACK") from None
    transactions.own = own
    return session.done()


def commit(session: State, statement: ast.XaCommit) -> Result:
    own = _own(session)
    ending = xa_states.commit(own, statement.xid, one_phase=statement.one_phase, outside=_outside(session))
    return _ended(session, ending, statement.xid, own, commit=True)


def rollback(session: State, statement: ast.XaRollback) -> Result:
    own = _own(session)
    return _ended(session, xa_states.rollback(own, statement.xid, outside=_outside(session)), statement.xid, own, commit=False)


def _outside(session: State) -> bool:
    return session.transactions.explicit or not session.transactions.autocommit


def _ended(session: State, ending: Ending, xid: Xid, own: Own | None, *, commit: bool) -> Result:
    if ending is Ending.BY_NAME:
        durable: Ticket | None = registry_of(session).end(xid, commit=commit)
    else:
        transactions = _of(session)
        try:
            durable = _end_own(transactions, ending, commit=commit)
        except SqlError:
            if session.remote is not None:  # the outcome may be unknown; XA RECOVER lists what is still prepared
                session.transactions = transactions.leave()
            raise
        session.transactions = transactions.ordinary
        if ending is Ending.FAILED:
            assert own is not None
            raise error(own.reason)
    session.transactions.last_commit.note(durable)
    result = session.done()
    result.durable = durable
    return result


def _end_own(transactions: XaTransactions, ending: Ending, *, commit: bool) -> Ticket | None:
    """End the session's own XA transaction.  MustWait leaves it unchanged."""
    if ending is Ending.ONE_PHASE:
        return transactions.commit_one_phase()
    if ending is Ending.PREPARED:
        return transactions.end_prepared(commit=commit)
    transactions.give_up()
    return None


# ── XA RECOVER ──


def recover(session: State, statement: ast.XaRecover) -> Result:
    form = statement.format.upper()
    if form not in ("RAW", "SQL", "HEX"):
        raise error("UNKNOWN_EXPLAIN_FORMAT", "XA RECOVER", statement.format)
    data = ResultColumn("data", SqlType(Kind.VARBINARY, 128, scale=39) if form == "RAW" else varchar(285), False)
    columns = (*[ResultColumn(name, _NUMBER, False) for name in ("formatID", "gtrid_length", "bqual_length")], data)
    rows: list[Row] = [
        (xid.format_id, len(xid.gtrid), len(xid.bqual), _shown(xid, form)) for xid in registry_of(session).prepared()
    ]
    return Result(columns, iter(rows), status=session.status, ready=True)


def _shown(xid: Xid, form: str) -> bytes | str:
    data = xid.gtrid + xid.bqual
    if form == "RAW":
        return data
    if form == "HEX":
        return f"0x{data.hex().upper()}"
    if _PLAIN.fullmatch(data):
        parts = [f"'{part.decode()}'" for part in (xid.gtrid, xid.bqual)]
    else:
        parts = [f"X'{part.hex()}'" for part in (xid.gtrid, xid.bqual)]
    if xid.format_id != 1:
        parts.append(str(xid.format_id))
    elif not xid.bqual:
        del parts[1]
    return ",".join(parts)
