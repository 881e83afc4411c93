"""Steps: work on MariaDB that is written once, and runs on the event loop or in a worker thread.

Steps are a generator. It yields a request before it takes the request's reply, and `MAY_BLOCK` before anything else that can
wait or take long. The event loop resumes it when the reply has arrived, and leaves the rest to a worker thread at `MAY_BLOCK`.
A thread just resumes it, and so blocks. A handler that yields must not catch GeneratorExit.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from typing import Final, NoReturn, Protocol, cast


class Request(Protocol):
    """A request that has been started.

    on_done  is called on the event loop when the request ends
    on_wait  must be called in a worker thread, a few times per second, while it has not ended
    """

    on_done: Callable[[], None] | None
    on_wait: Callable[[], None] | None
    is_done: bool


type Steps[Result] = Generator[Request | None, None, Result]
MAY_BLOCK: Final = None


def finish[Result](steps: Steps[Result]) -> Result:
    """Run the remaining steps in this thread, and return their result."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        return cast(Result, end.value)


def raise_(problem: Exception) -> NoReturn:
    """Raise `problem`. With `partial`, this is the outcome of work that failed."""
    raise problem


def all_of[Result](work: Sequence[Steps[Result]]) -> Steps[list[Result]]:
    """Run steps on different connections at once, each to its end, even after an error. Then raise the first error."""
    if len(work) == 1:
        return [(yield from work[0])]
    results: dict[int, Result] = {}
    problems: list[Exception] = []
    running = dict(enumerate(work))
    while running:
        awaited = []
        for place, steps in [*running.items()]:
            try:
                awaited.append(next(steps))
                continue
            except StopIteration as end:
                results[place] = end.value
            except Exception as problem:  # noqa: BLE001 (raised below)
                problems.append(problem)
            del running[place]
        yield from awaited
    if problems:
        raise problems[0]
    return [results[place] for place in range(len(work))]
