"""Reads during a statement: the session chooses the read step, and the executor runs it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import to_read
from fauna.shard.shard import LATEST, Rows, Transaction
from fauna.sqltypes import MustMove, Stored

if TYPE_CHECKING:
    from fauna.execute.executor import Locking
    from fauna.session.state import State

Args = Sequence[Stored]


def read(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args,
    inline: bool = False,
) -> Rows:  # fmt: skip
    """Return the rows of a query; without a transaction, of the latest committed state.  With `inline`, it may raise MustMove."""
    shards = session.scope.slots.shards
    step = to_read(distribution, args, session.supply, shards, in_transaction=transaction is not None)
    return session.executor.read(transaction, step, statement, args, inline=inline)


def read_past(session: State, statement: ShardStatement, distribution: Distribution | None, args: Args) -> Rows:
    """Read a query that has past states alone.  A transaction's connection may be unable to attach the row versions."""
    step = to_read(distribution, args, session.supply, session.scope.slots.shards)
    return session.executor.read_past(step, statement, args, inline=False)


def lock_and_read(
    session: State, transaction: Transaction, statement: ShardStatement, distribution: Distribution | None, args: Args,
    locking: Locking,
) -> Rows:  # fmt: skip
    """Lock and return the rows of a query, at the latest state."""
    step = to_read(distribution, args, session.supply, session.scope.slots.shards, in_transaction=True)
    return session.executor.lock_and_read(transaction, step, statement, args, locking)


def read_for_value(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args,
    inline: bool = False,
) -> Rows:  # fmt: skip
    """Read the subqueries of SET or IF.  As in InnoDB, they take shared locks and open no snapshot."""
    from fauna.execute.executor import FOR_VALUE

    transactions, running = session.transactions, session.statement
    if session.remote is None:
        is_plain = transaction is None or running.selects and not running.writes  # a function is part of that plain read
    else:  # separate evaluations would release their locks one by one, so only their shared snapshot gives them one state
        is_plain = transactions.shares_snapshot and not (transactions.gathering or transactions.within or running.calls)
    if is_plain or not statement.tables or not running.always_locks_sources:
        return read(session, transaction, statement, distribution, args, inline)
    if inline:
        raise MustMove
    rows = lock_and_read(session, transactions.for_locking(), statement, distribution, args, FOR_VALUE)
    durable = transactions.end_statement() if transaction is None else None  # the rows are buffered
    if durable is not None:
        durable.wait()
    return rows


def read_in_body(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args
) -> Rows:
    """Read the subqueries of a routine's SET, IF or RETURN.  In the middle of a write they lock, as in InnoDB."""
    from fauna.execute.executor import Locking

    inline = session.statement.inline
    if transaction is None or not session.statement.writes or not session.transactions.guards_reads:
        return read_for_value(session, transaction, statement, distribution, args, inline)
    return lock_and_read(session, transaction, statement, distribution, args, Locking(LATEST, inline=inline))


def read_for_write(
    session: State, transaction: Transaction, statement: ShardStatement, distribution: Distribution | None, args: Args,
    latest: bool, inline: bool = False,
) -> Rows:  # fmt: skip
    """Read the rows that a write needs.  Unless it needs the `latest`, READ COMMITTED may read them without locks."""
    from fauna.execute.executor import Locking

    if latest or session.transactions.guards_reads or session.statement.always_locks_sources:
        return lock_and_read(session, transaction, statement, distribution, args, Locking(LATEST, inline=inline))
    return read(session, transaction, statement, distribution, args, inline)
