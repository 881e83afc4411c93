"""A write lock cannot be let go in the middle of a stored function: the engine is still at work on the statement that has
called it, and whoever got the lock would find the connection busy."""

from __future__ import annotations

from collections.abc import Callable


class Postponed(Exception):
    """Who has begun that statement calls `let_go` when the engine is out of it.  That raises MustWait, or error 1213, or this
    again in a function further out."""

    def __init__(self, let_go: Callable[[], object]) -> None:
        super().__init__("the write lock is to be let go")
        self.let_go = let_go
