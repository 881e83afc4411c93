"""Route dispatch on a query node: decides who answers a routed text, for MySQL and HTTP clients alike."""

from __future__ import annotations

from collections.abc import Coroutine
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
        return statements.status.refresh() if route is STATUS else None
    if way is not RouteKind.BACKEND and way is not RouteKind.LISTS:
        return shared.run(text)
    statements.count(route)
    if statements.reads_replicas and statements.wants_replica(route):
        return statements.at_replica(route, text)
    if route.secured:
        return _secured(statements, route, text)
    if route.written:
        return Forward(route, statements.written(text), None, text)
    return Forward(route, text, None, "")


async def _secured(statements: RouterSession, route: Route, text: str) -> Forward:
    return Forward(route, await statements.secured(text), None, text)
