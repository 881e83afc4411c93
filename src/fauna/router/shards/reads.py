"""Queries that pass through to the one shard that has all their rows.

The first execution of a query is planned. Its cached plan then names the shard for the literals of later ones. Writes and
statements in transactions never pass through, because a commit must check the shards that it has used; see `direct`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from fauna.errors import SqlError
from fauna.parser.normalize import normalize
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.steps import OnOneShard, to_read
from fauna.router.backend.session import BackendSession
from fauna.router.backend.session_state import BackendSessionState
from fauna.router.relay_threads import NO_KEY
from fauna.router.row_link import Link
from fauna.router.shards.groups import ShardGroups
from fauna.session.long_planning import own_context
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.state import State
from fauna.sql.distribute.shard_pruning import first, integer_key, nowhere
from fauna.sqltypes import MustMove, SqlType, Stored


def only_shard(session: State, text: str) -> int | None:
    """Return the shard that has all rows of a query, if a cached plan says so."""
    scope = session.current_scope()
    normalized = normalize(text, scope.flags)
    plan = session.instance.plans.find(normalized.digest, scope.key, normalized) if normalized is not None else None
    return _shard_of(session, plan, normalized.literals) if normalized is not None else None


def only_shard_of_prepared(session: State, statement: PreparedStatement, params: Sequence[tuple[SqlType, Stored]]) -> int | None:
    """Do the same for an execution, by the statement's plan for arguments of these types."""
    return _shard_of(session, plan_for(session, statement, params), [value for _, value in params])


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


def _shard_of(session: State, plan: Plan | None, args: Sequence[Stored]) -> int | None:
    if not isinstance(plan, QueryPlan) or plan.count is not None:
        return None
    try:
        with own_context(session):
            step = to_read(plan.distribution, args, session.supply, session.scope.slots.shards)
    except SqlError, MustMove:
        return None
    return step.shard if isinstance(step, OnOneShard) else None


class ShardReaders:
    """A client's backend sessions for such queries on the shards other than the first."""

    def __init__(self, shards: ShardGroups, first: BackendSession) -> None:
        self._shards = shards
        self._first = first
        self._links: dict[int, Link] = {}

    def reader(self, shard: int) -> BackendSession:
        """Return a session that has the state of the one on shard 0, and the catalog version of its statement."""
        link, mine = self._links.get(shard), self._first.remembered
        if link is None or link.is_retired or link.backend.ended or not _has_state(link.backend.remembered, mine):
            if link is not None:
                link.backend.end()
            link = self._links[shard] = Link(self._shards.groups[shard].target, {})
            link.backend.capabilities = self._first.capabilities
            link.backend.remembered = BackendSessionState(mine.database, dict(mine.settings))
        link.backend.killed = False
        link.backend.begin_routing()
        link.backend.put_catalog_version(self._first.take_catalog_version())
        return link.backend

    def sessions(self) -> list[BackendSession]:
        return [link.backend for link in self._links.values()]

    def for_offload(self) -> list[BackendSession | None]:
        """Return, for each shard, the session that a relay thread may use: it is idle, and has the client's state."""
        links, mine = [self._links.get(shard) for shard in range(1, self._shards.count)], self._first.remembered
        sessions = [self._first, *[link.backend if link is not None and not link.is_retired else None for link in links]]
        return [
            each if each is not None and each.can_offload and _has_state(each.remembered, mine) else None for each in sessions
        ]

    def stop(self) -> None:
        """Stop the running statement on any of these shards.  Any thread may call this."""
        for link in [*self._links.values()]:
            link.stop()

    def stopper(self, shard: int) -> Callable[[], None]:
        return self._links[shard].stop

    def end(self) -> None:
        while self._links:
            self._links.popitem()[1].backend.end()


def _has_state(state: BackendSessionState, wanted: BackendSessionState) -> bool:
    return state.database == wanted.database and state.settings == wanted.settings
