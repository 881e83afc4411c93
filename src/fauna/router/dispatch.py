"""Route dispatch on a query node: decides who answers a routed text, for MySQL and HTTP clients alike."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

from fauna.router.classify import STATUS, Route, RouteKind
from fauna.router.session import Forward, RouterSession
from fauna.router.shared_statements import SharedStatements

Pending = Coroutine[Any, Any, bytes | Forward | None]
"""A coroutine that waits for a data node.  It returns the complete reply, or a result of `dispatch` that needs no waiting."""


def dispatch(statements: RouterSession, shared: SharedStatements, route: Route, text: str) -> Forward | Pending | None:
    """Return the text to send to a data node, work to await first, or None if the local session answers.

    This is not a coroutine, so that a statement that is forwarded unchanged costs no task."""
    way = route.way
    if way is RouteKind.HERE:
        if route.command.commits and statements.server.in_transaction:
            return shared.commit()
        if route is STATUS:
            return statements.status.refresh()
        return statements.server.confirm_catalog() if statements.server.is_unconfirmed else None
    if way is not RouteKind.BACKEND and way is not RouteKind.LISTS:
        return confirmed(statements, partial(shared.run, text))
    statements.count(route)
    if statements.reads_replicas and statements.wants_replica(route):
        return _at_replica(statements, route, text)
    if route.secured:
        return _secured(statements, route, text)
    if route.written:
        return Forward(route, statements.written(text), None, text)
    return Forward(route, text, None, "")


async def confirmed(statements: RouterSession, work: Callable[[], Pending]) -> bytes | Forward | None:
    """Check the catalog version before work that changes the local session, which a refused command could not undo."""
    await statements.server.confirm_catalog()
    return await work()


async def _at_replica(statements: RouterSession, route: Route, text: str) -> Forward:
    """Route a replica read.  Only the primary's proxy knows the catalog version."""
    await statements.server.confirm_catalog()
    return Forward(route, text) if statements.server.is_unconfirmed else await statements.at_replica(route, text)


async def _secured(statements: RouterSession, route: Route, text: str) -> Forward:
    return Forward(route, await statements.secured(text), None, text)
