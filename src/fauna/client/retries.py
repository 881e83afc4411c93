"""Repetition of a transaction after a retryable error, for the SDK and for ORMs."""

from __future__ import annotations

import functools
import inspect
import random
import time
from collections.abc import Callable, Iterator
from typing import Any, Final, cast, overload

from fauna.link.exceptions import RETRYABLE, Error, InterfaceError

ATTEMPTS: Final = 20
PAUSE_S: Final = 0.01  # doubled at each attempt, with jitter so that competing clients do not collide again
PAUSE_MAX_S: Final = 1.0
_NO_SUCH_SAVEPOINT: Final = 1305


@overload
def retry[Work: Callable[..., Any]](work: Work, /, *, attempts: int = ATTEMPTS) -> Work: ...
@overload
def retry[Work: Callable[..., Any]](*, attempts: int = ATTEMPTS) -> Callable[[Work], Work]: ...
def retry(work: Any = None, /, *, attempts: int = ATTEMPTS) -> Any:
    """Make a function, plain or `async`, run again after a retryable error: `@fauna.retry` or `@fauna.retry(attempts=3)`.

    The function must begin and end its own transaction, and have no other effects that are unsafe to repeat.
    """
    if not isinstance(attempts, int) or attempts < 1:
        raise InterfaceError(0, "attempts must be at least 1")
    if work is None:
        return functools.partial(retry, attempts=attempts)
    if not callable(work) or inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
        raise InterfaceError(0, f"retry needs a function that runs a whole transaction and returns, not {work!r}")

    def repeated(*arguments: Any, **named: Any) -> Any:
        for attempt in range(1, attempts):
            try:
                return work(*arguments, **named)
            except Exception as problem:
                if not is_retryable(problem):
                    raise
            time.sleep(_pause_s(attempt))
        return work(*arguments, **named)

    async def awaited(*arguments: Any, **named: Any) -> Any:
        import asyncio

        for attempt in range(1, attempts):
            try:
                return await work(*arguments, **named)
            except Exception as problem:
                if not is_retryable(problem):
                    raise
            await asyncio.sleep(_pause_s(attempt))
        return await work(*arguments, **named)

    return functools.wraps(work)(cast(Any, awaited if inspect.iscoroutinefunction(work) else repeated))


def is_retryable(problem: BaseException) -> bool:
    """Return whether an exception is a retryable error of this package or another MySQL driver, or an ORM's wrapper of one."""
    if not any(kind.__name__ in ("DatabaseError", "SQLAlchemyError") for kind in type(problem).__mro__):
        return False
    errno = problem.args[0] if problem.args and isinstance(problem.args[0], int) else 0
    if errno == _NO_SUCH_SAVEPOINT:  # a conflict removes the savepoints, so an ORM fails again while it handles one
        return any(map(is_retryable, _being_handled(problem)))
    if isinstance(problem, Error):
        return problem.retryable
    return is_retryable(problem.__cause__) if problem.__cause__ is not None else errno in RETRYABLE


def _being_handled(problem: BaseException) -> Iterator[BaseException]:
    while problem.__context__ is not None:
        yield (problem := problem.__context__)


def _pause_s(attempt: int) -> float:
    return min(PAUSE_S * 2.0 ** min(attempt - 1, 30), PAUSE_MAX_S) * random.uniform(0.5, 1.5)
