"""The prologue and the epilogue of a client's statement, shared by every way of running one.

The general paths, the fast paths and the query node call `begin` and `end`. Worker threads in C run no Python, so the event loop
reports their statements with `end_batch`. Work that is due for every statement belongs in `OBSERVERS`.
"""

from __future__ import annotations

from collections.abc import Callable
from time import time
from typing import Final

from fauna.errors import SqlError
from fauna.session.audit import hooks
from fauna.session.state import State
from fauna.session.statement import Batch, Params, Statement

Observer = Callable[[State, Statement, int], None]
_INTERNAL_ERROR: Final = 1105

OBSERVERS: Final[list[Observer]] = []
"""The functions that are called once for each statement that has succeeded or failed, with the session, the statement and a
count. The count is 1, except for a batch, whose statement has no text. An observer runs in the statement's thread, which may be
the event loop, so it must neither block nor raise. Sessions that the server opens for its own work are included."""


def begin(session: State, text: str, params: Params, inline: bool, started_s: float, routed: bool = False) -> Statement:
    """Start an attempt to run a statement. The caller must pass the result to `end`, whatever the outcome.

    routed: a query node is about to route the statement, so the local session does not run it."""
    statement = Statement(text, params, inline, started_s)
    if routed:
        session.routed = statement
    else:
        session.statement = statement
        session.watch.clear()
    return statement


def end(session: State, statement: Statement, count: int) -> None:
    """End an attempt, and report the statement unless it is `retried`.

    count: the number of client statements that this one stands for; 0 for a part of another statement."""
    current = session.statement  # EXECUTE and routines replace the statement that `begin` returned
    if current.note is not None:
        hooks.ended(session)
    current.runs = False
    if OBSERVERS and count and not statement.retried:
        for observer in OBSERVERS:
            observer(session, statement, count)


def failing(statement: Statement, problem: BaseException) -> BaseException:
    """Note the error with which a statement fails, and return it."""
    statement.errno = problem.errno if isinstance(problem, SqlError) else _INTERNAL_ERROR
    return problem


def end_batch(session: State, batch: Batch) -> None:
    """Report the executions of one digest that a worker thread in C has completed since the last batch."""
    statement = Statement("", (), True, time())
    statement.batch = batch
    end(session, statement, batch.executions)
