"""Reads during a statement: the session chooses the read step, and the executor runs it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.execute.executor import FOR_VALUE, LOCKED, Locking
from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import to_read
from fauna.shard.postponed import Postponed
from fauna.shard.shard import LATEST, REPEATABLE_READ, SERIALIZABLE, MatchCheck, Rows, TableAccess, Transaction
from fauna.sqltypes import MustMove, MustWait, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

Args = Sequence[Stored]


def read(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args,
    reads: Sequence[TableAccess], inline: bool = False,
) -> Rows:  # fmt: skip
    """Return the rows of a query; without a transaction, of the latest committed state.  With `inline`, it may raise MustMove."""
    shards = session.scope.slots.shards
    step = to_read(distribution, args, session.supply, shards, in_transaction=transaction is not None)
    return session.executor.read(transaction, step, statement, args, reads, inline=inline)


def _is_provisional(session: State) -> bool:
    transactions = session.transactions
    is_in_select = session.statement.selects and not session.statement.writes  # a function is part of that plain read
    return transactions.explicit and transactions.opened.isolation is REPEATABLE_READ and not is_in_select


@contextmanager
def leaving_snapshot_provisional(session: State, transaction: Transaction | None) -> Iterator[None]:
    """Keep the reads of the block from fixing the snapshot.  InnoDB locks the latest rows for them, and opens no snapshot."""
    if transaction is None or not _is_provisional(session) or any(each.is_fixed for each in transaction.snapshots):
        yield
        return
    saved = {snapshot: snapshot.save_reads() for snapshot in transaction.snapshots}
    try:
        yield
    except MustWait, Postponed:  # the next attempt must see what the awaited transaction commits
        for snapshot in transaction.snapshots:
            snapshot.restore_reads(saved.get(snapshot))
        raise
    finally:
        for snapshot in transaction.snapshots:
            snapshot.make_provisional()


def read_past(session: State, statement: ShardStatement, distribution: Distribution | None, args: Args) -> Rows:
    """Read a query that has past states alone.  A transaction's connection may be unable to attach the row versions."""
    step = to_read(distribution, args, session.supply, session.scope.slots.shards)
    return session.executor.read_past(step, statement, args, inline=False)


def lock_and_read(
    session: State, transaction: Transaction, statement: ShardStatement, distribution: Distribution | None, args: Args,
    reads: Sequence[TableAccess], locking: Locking,
) -> Rows:  # fmt: skip
    """Lock and return the rows of a query, at the latest state."""
    step = to_read(distribution, args, session.supply, session.scope.slots.shards, in_transaction=True)
    return session.executor.lock_and_read(transaction, step, statement, args, reads, locking)


def read_for_value(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args,
    reads: Sequence[TableAccess], inline: bool = False,
) -> Rows:  # fmt: skip
    """Read the subqueries of SET or IF.  A cluster has no provisional snapshots, so it takes InnoDB's shared locks instead."""
    transactions, running = session.transactions, session.statement
    # Separate evaluations would release their locks one by one, so only their shared snapshot gives them one state.
    is_split = transactions.shares_snapshot and not (transactions.gathering or transactions.within or running.calls)
    if session.remote is None or not reads or not running.always_locks_sources or is_split:
        return read(session, transaction, statement, distribution, args, reads, inline)
    if inline:
        raise MustMove
    rows = lock_and_read(session, transactions.for_locking(), statement, distribution, args, reads, FOR_VALUE)
    durable = transactions.end_statement() if transaction is None else None  # the rows are buffered
    if durable is not None:
        durable.wait()
    return rows


def read_in_body(
    session: State, transaction: Transaction | None, statement: ShardStatement, distribution: Distribution | None, args: Args,
    reads: Sequence[TableAccess], *, of_target: bool,
) -> Rows:  # fmt: skip
    """Read the subqueries of a routine's SET, IF or RETURN.  In the middle of a write they see the latest rows, as in InnoDB.

    of_target  they read a table of that write, as `MAX(n) + 1` does: nobody else may add rows until the transaction ends"""
    in_write = session.statement.writes
    if transaction is None or not in_write or not session.transactions.guards_reads:
        return read_for_value(session, transaction, statement, distribution, args, reads)
    locks = of_target and not all(access.is_one_row for access in reads)
    return lock_and_read(session, transaction, statement, distribution, args, reads, LOCKED if locks else Locking(LATEST))


def read_for_write(
    session: State, transaction: Transaction, statement: ShardStatement, distribution: Distribution | None, args: Args,
    reads: Sequence[TableAccess], lock: bool | MatchCheck, inline: bool = False,
) -> Rows:  # fmt: skip
    """Read the rows that a write needs.  lock: True locks all that is read, a MatchCheck the matching rows."""
    transactions = session.transactions
    if not lock and transactions.opened.isolation is REPEATABLE_READ:
        # The values of a new row must not open the snapshot.  Without conflict checks, copied rows must be current and stay so.
        # A cluster has no conflict check for copied rows, and takes InnoDB's shared locks instead.
        lock = transactions.overwrites() if reads and session.remote is None else LATEST
    elif not lock and session.remote is not None and session.statement.always_locks_sources:
        lock = LATEST
    elif not lock and reads and not transactions.explicit and transactions.guards_reads:
        lock = not session.variables.values["innodb_snapshot_isolation"]
    elif not lock and not reads and transactions.opened.isolation is SERIALIZABLE and session.remote is None:
        lock = LATEST  # the subqueries of VALUES are in no read set, so only locks can protect them
    if not lock:
        return read(session, transaction, statement, distribution, args, reads, inline)
    locking = Locking(None if lock is True else lock, inline=inline)
    return lock_and_read(session, transaction, statement, distribution, args, reads, locking)
