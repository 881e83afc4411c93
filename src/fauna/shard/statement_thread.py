"""The thread's link to the context of its running statement (see `plan.context`), and its replacement during a replay."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, Final

this_thread: Final = threading.local()
"""Thread-local storage whose `context` is that of the running statement; None during a replay outside of one."""
_UNSET: Final[Any] = object()


@contextmanager
def leniently() -> Iterator[None]:
    """Evaluate without errors or warnings for bad values, while rows that were accepted earlier are written again.

    The engine computes their generated columns again, and the statement that wrote them may have had IGNORE or a lax mode.
    """
    before = getattr(this_thread, "context", _UNSET)
    is_outside = before is _UNSET or before is None
    this_thread.context = None if is_outside else replace(before, strict=False, muted=True, warnings=[])
    try:
        yield
    finally:
        if before is _UNSET:
            del this_thread.context
        else:
            this_thread.context = before


def outside_statement[Found](work: Callable[..., Found], *arguments: Any) -> Found:
    """Evaluate what needs no session, so that the running statement gets neither errors nor warnings for bad values."""
    before = getattr(this_thread, "context", None)
    this_thread.context = None
    try:
        return work(*arguments)
    finally:
        this_thread.context = before
