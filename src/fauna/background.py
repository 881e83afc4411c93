"""Fail-fast supervision of background threads and asyncio tasks.

A server without its lease renewer, poller or committer still accepts connections, but no longer keeps its promises. The process
therefore exits at once, and its service manager restarts it. An exit without cleanup is as safe as SIGKILL, whereas a clean
shutdown may wait forever for the task that has died.

Only FaunaDB's own processes call `supervise`. In an application that embeds FaunaDB, a failure is only logged.
"""

from __future__ import annotations

import asyncio
import logging
import os
import signal
import threading
from collections.abc import Callable, Coroutine
from typing import Any, Final

log = logging.getLogger("fauna")
EXIT_STATUS: Final = 70  # EX_SOFTWARE
_supervised = threading.Event()
STOP_HOOKS: Final[list[Callable[[], None]]] = []
"""The callbacks of startup work that must be undone. While there is one, SIGTERM calls it, and the work ends the process."""


def exit_on_sigterm() -> None:
    """Exit with status 0 on SIGTERM until the process installs its own handler. It has no clients yet, so nothing is lost.

    The first process of a container gets only the signals that it handles.
    """

    def stop(*_: object) -> None:
        if not STOP_HOOKS:
            os._exit(0)
        for hook in list(STOP_HOOKS):
            hook()

    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, stop)


def supervise() -> None:
    """From now on, end the process when any thread or a task from `start_task` fails."""
    _supervised.set()
    threading.excepthook = _thread_failed


def begin_shutdown() -> None:
    """Only log failures from now on, so that they cannot interrupt a clean shutdown."""
    _supervised.clear()


def exit_after(seconds: float, reason: str) -> None:
    """Bound a shutdown: exit with status 0 if the process still runs after that time."""

    def give_up() -> None:
        log.warning("shutdown has not finished after %g s, and the process exits: %s", seconds, reason)
        os._exit(0)

    timer = threading.Timer(seconds, give_up)
    timer.daemon = True
    timer.start()


def start_task(work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
    """Start a task that must run until it is cancelled. Returning counts as a failure."""
    task = asyncio.create_task(work, name=name)
    task.add_done_callback(_task_ended)
    return task


def _task_ended(task: asyncio.Task[None]) -> None:
    if not task.cancelled():
        _died(f"task '{task.get_name()}'", task.exception())


def _thread_failed(failure: threading.ExceptHookArgs) -> None:
    _died(f"thread '{failure.thread.name if failure.thread is not None else 'unknown'}'", failure.exc_value)


def _died(what: str, problem: BaseException | None) -> None:
    how = f"failed with {type(problem).__name__}: {problem}" if problem is not None else "ended unexpectedly"
    if not _supervised.is_set():
        log.error("the background %s %s", what, how, exc_info=problem)
        return
    try:
        log.critical("the background %s %s; this process exits with status %d", what, how, EXIT_STATUS, exc_info=problem)
    finally:
        os._exit(EXIT_STATUS)
