"""Helpers that run statements on a bare session, without a server or the client library."""

from __future__ import annotations

from functools import partial
from typing import Any

from fauna.result import Result
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.session import Session
from fauna.session.statement import Params


def run_on(session: Session, text: str, params: Params = ()) -> Result:
    """Run one statement, with `?` markers for `params`, and wait for all that it waits for."""
    statement = session.prepared.anonymous(text)
    result = BlockingCalls().result(partial(session.run_prepared, statement, params, inline=False))
    assert isinstance(result, Result)
    return result


def ask(session: Session, text: str) -> list[tuple[Any, ...]]:
    return list(run_on(session, text).rows)
