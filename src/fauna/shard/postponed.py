"""Deferred release of the write lock inside a stored function.

The engine is still running the calling statement, so the next holder of the lock would find the connection busy.
"""

from __future__ import annotations

from collections.abc import Callable


class Postponed(Exception):
    """A request to release the write lock once the engine has left the calling statement.

    The code that started the statement then calls `release_for_wait`, which raises MustWait, error 1213, or Postponed again
    in an outer function.
    """

    def __init__(self, release_for_wait: Callable[[], object]) -> None:
        super().__init__("the write lock must be released")
        self.release_for_wait = release_for_wait
