"""Route dispatch on a query node: the work that precedes a routed statement, for MySQL and HTTP clients alike."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any

from fauna.router.classify import STATUS, Route
from fauna.router.session import Forward, RouterSession

Pending = Coroutine[Any, Any, Forward | None]
"""A coroutine that waits for a data node, and returns a result of `dispatch` that needs no waiting."""


def dispatch(statements: RouterSession, route: Route, text: str, *, primary_only: bool = False) -> Forward | Pending | None:
    """Return the text to send to a data node, work to await first, or None if the local session answers.

    This is not a coroutine, so that a statement that is forwarded at once costs no task."""
    if not route.passes:
        needs_server = statements.has_unread_outcome or route is STATUS or route.confirms and statements.server.is_unconfirmed
        return _before_local(statements, route) if needs_server else None
    if route.shard >= 0:
        if statements.is_synced_on(route.shard):
            return Forward(route, text, statements.at_shard(route.shard))
        return _to_shard(statements, route, text)
    wants_replica = not primary_only and statements.wants_replica(route)
    if statements.is_synced and not wants_replica and not statements.is_switching(False):
        return Forward(route, text)
    return _before_forward(statements, route, text, wants_replica)


async def _before_local(statements: RouterSession, route: Route) -> None:
    await statements.take_outcome()
    if route is STATUS:
        await statements.status.refresh()
    elif route.confirms:
        await statements.server.confirm_catalog()


async def _to_shard(statements: RouterSession, route: Route, text: str) -> Forward | None:
    if await statements.sync(route.shard):
        return Forward(route, text, statements.at_shard(route.shard))
    await _before_local(statements, route)
    return None


async def _before_forward(statements: RouterSession, route: Route, text: str, wants_replica: bool) -> Forward | None:
    if statements.is_switching(wants_replica):
        await statements.take_outcome()
    if not statements.is_synced and not await statements.sync():
        await _before_local(statements, route)
        return None
    if wants_replica:
        await statements.server.confirm_catalog(repeatable=True)  # only the primary's proxy knows the catalog version
        if not statements.server.is_unconfirmed:
            return Forward(route, text, await statements.at_replica())
    return Forward(route, text)
