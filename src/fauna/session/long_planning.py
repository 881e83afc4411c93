"""Parsing and binding under the limits of a statement.

A statement of megabytes takes long to parse, and a short one can take long to bind: each level of nested views, subqueries or
expressions may double the work.  In a server both run under the supervisor, which obeys KILL, max_statement_time and
max_statement_memory, and moves them off the event loop.  An embedded database starts no thread for this.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING, Any, Final

from fauna.plan.context import SessionCalls, StatementContext, current, size_limits, using
from fauna.session.statement import Statement
from fauna.shard.interrupt import Watch
from fauna.shard.supervisor import supervised_after

if TYPE_CHECKING:
    from fauna.session.state import State

LONG_CHARACTERS: Final = 16_384
"""The text length above which parsing is supervised."""
_GRACE_S: Final = 0.06
_IN_SERVER: Final = threading.Event()


def supervise_planning() -> None:
    """Apply the limits to parsing and binding, in this process from now on."""
    _IN_SERVER.set()


def bound[Result](session: State, bind: Callable[..., Result], *arguments: Any) -> Result:
    """Call the binder.  Whatever it calls back that takes a lock or changes the session must be `shielded`."""
    with own_context(session):
        if not (_IN_SERVER.is_set() and session.statement.runs):
            return bind(*arguments)
        result: Result = supervised_after(_GRACE_S, session.watch, bind, arguments, session.statement.inline)
        return result


def own_context(session: State) -> AbstractContextManager[None]:
    """Return a context manager under which binding and routing convert constants with this session's modes.

    Until a statement has its own, the thread's context is that of an earlier statement, possibly of another session."""
    scope, variables, statement = session.scope, session.variables, session.statement
    if statement.runs and statement.has_context and current().user_variables is variables.user_defined:
        return nullcontext()
    context = StatementContext(
        scope.strict, scope.division_by_zero, scope.dates, user_variables=variables.user_defined,
        limits=size_limits(variables.values["group_concat_max_len"], variables.values["max_allowed_packet"]),
        session=SessionCalls(session.now, session.watch.stop_reason, lambda: not statement.inline),
    )  # fmt: skip
    return using(context)


def scanned[Result](session: State, scan: Callable[..., Result], text: str, *others: Any) -> Result:
    """Call a pure function that parses or normalizes `text`."""
    if len(text) <= LONG_CHARACTERS or not session.statement.runs:
        return scan(text, *others)
    return scanned_under(session.watch, scan, text, *others)


def scanned_under[Result](watch: Watch, scan: Callable[..., Result], text: str, *others: Any) -> Result:
    """Parse or normalize `text` under the limits of `watch`.  A query node does so before any session runs the text."""
    if len(text) <= LONG_CHARACTERS or not _IN_SERVER.is_set():
        return scan(text, *others)
    result: Result = supervised_after(_GRACE_S, watch, scan, (text, *others), False)
    return result


@contextmanager
def preparing(session: State, text: str) -> Iterator[None]:
    """Treat the protocol's PREPARE as a statement with its own time limit.  On the event loop it may raise MustMove."""
    if not _IN_SERVER.is_set():
        yield
        return
    before = session.statement
    session.statement = Statement(text, (), is_on_loop(), time.time())
    session.watch.clear(max_statement_time_s=session.variables.values["max_statement_time"])
    try:
        yield
    finally:
        session.statement = before


def is_on_loop() -> bool:
    """Tell whether this thread runs the event loop."""
    import asyncio

    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
