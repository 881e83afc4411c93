"""Queries that pass through to the one shard that has all their rows.

The first execution of a query is planned. Its cached plan then names the shard for the literals of later ones. Writes and
locking reads never pass through, because a commit must check the shards that it has used; see `direct`. In a transaction, a
query passes through on its branch's connection, unless it is a direct read, which needs none of the session's settings there.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from fauna.catalog.schema import Table
from fauna.errors import SqlError
from fauna.parser.normalize import normalize
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.steps import OnOneShard, to_read
from fauna.router.relay_threads import NO_KEY
from fauna.router.shards import direct_reads
from fauna.rowstore.shards.transaction import READING_CONSISTENTLY, ShardedTransaction
from fauna.session.long_planning import own_context
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.state import State
from fauna.sql.distribute.shard_pruning import first, integer_key, nowhere
from fauna.sqltypes import MustMove, SqlType, Stored


class Place(NamedTuple):
    """The shard that has all rows of a query and, in a transaction, the tables whose metadata locks it takes there."""

    shard: int
    tables: Sequence[Table] = ()


def place_of_text(session: State, text: str) -> Place | None:
    """Return the place to which a query may be sent now, if a cached plan says so."""
    scope = session.current_scope()
    normalized = normalize(text, scope.flags)
    if normalized is None:
        return None
    return place_of(session, session.instance.plans.find(normalized.digest, scope.key, normalized), normalized.literals)


def place_of(session: State, plan: Plan | None, args: Sequence[Stored]) -> Place | None:
    """Do the same for an execution of a plan."""
    transactions = session.transactions
    if transactions.autocommit and not transactions.explicit:
        step = _step(session, plan, args)
        return Place(step.shard) if step is not None else None
    transaction: object = transactions.current
    if not isinstance(transaction, ShardedTransaction):
        return None
    place = place_in(session, transaction, plan, args)
    return place if place is not None and transaction.is_ready_for(*place) else None


def place_in(session: State, transaction: ShardedTransaction, plan: Plan | None, args: Sequence[Stored]) -> Place | None:
    """Return the place of a query in a transaction, whose branch there may have yet to begin."""
    if not isinstance(plan, QueryPlan) or plan.locking or direct_reads.is_pushed(plan) or not direct_reads.is_plain(plan):
        return None
    step = _step(session, plan, args) if transaction.isolation in READING_CONSISTENTLY else None
    tables = [table for name in plan.tables if (table := session.scope.catalog.table_by_id(int(name[1:]))) is not None]
    if step is None or len(tables) < len(plan.tables) or any(map(transaction.store.is_changing, tables)):
        return None
    return Place(transaction.placed_on(step).shard, tables)


def plan_for(session: State, statement: PreparedStatement, params: Sequence[tuple[SqlType, Stored]]) -> Plan | None:
    """Return the statement's cached plan for arguments of these types."""
    return statement.plans.get((session.current_scope().key, tuple([sql_type for sql_type, _ in params])))


def key_of(session: State, plan: Plan | None) -> int | None:
    """Return the argument whose slot alone decides a query's shard, or NO_KEY if that is always the first; otherwise None."""
    if not isinstance(plan, QueryPlan) or plan.count is not None or plan.past:
        return None
    if plan.distribution is None or plan.distribution.home in (first, nowhere):
        return NO_KEY
    key = integer_key(plan.distribution.home)
    return key.argument if key is not None and key.owners is session.scope.slots.owners else None


def _step(session: State, plan: Plan | None, args: Sequence[Stored]) -> OnOneShard | None:
    if not isinstance(plan, QueryPlan) or plan.count is not None:
        return None
    try:
        with own_context(session):
            step = to_read(plan.distribution, args, session.supply, session.scope.slots.shards)
    except SqlError, MustMove:
        return None
    return step if isinstance(step, OnOneShard) else None
