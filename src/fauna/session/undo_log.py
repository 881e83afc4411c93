"""A log of changes to a session that must be undone if their statement runs again."""

from __future__ import annotations

from collections.abc import Callable


class UndoPosition:
    """A position in the log, with the change that followed it. Links point forward, so unreachable changes are freed."""

    __slots__ = ("following", "undo")

    def __init__(self) -> None:
        self.undo: Callable[[], None] | None = None
        self.following: UndoPosition | None = None


class UndoLog:
    """The changes of stored functions and triggers to system variables, the names of temporary tables and row counts."""

    __slots__ = ("end",)

    def __init__(self) -> None:
        self.end = UndoPosition()

    def add(self, undo: Callable[[], None]) -> None:
        last, self.end = self.end, UndoPosition()
        last.undo, last.following = undo, self.end

    def discard_since(self, start: UndoPosition) -> None:
        start.undo = start.following = None
        self.end = start

    def undo_since(self, start: UndoPosition) -> None:
        """Undo the changes since `end` was `start`, the latest first. No change is undone twice."""
        pending = []
        while start.following is not None:
            if start.undo is not None:
                pending.append(start.undo)
                start.undo = None
            start = start.following
        for undo in reversed(pending):
            undo()
