"""Interfaces of the source that a change stream reads from.

All calls block and run in worker threads. Calls on one reader are never concurrent, but may come from different threads. Any
of them may raise SqlError, which is reported to the client.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol


class ChangeEvent(Protocol):
    """A change event.

    position  its place in the stream; opening a reader there returns the events after it. Printable ASCII, at most
              POSITION_CHARACTERS_MAX characters
    json      the change as a JSON document
    """

    @property
    def position(self) -> str: ...
    @property
    def json(self) -> str: ...


class ChangeReader(Protocol):
    """A forward-only cursor on the change stream."""

    @property
    def position(self) -> str:
        """Return the current position, past any filtered-out changes. A reader opened there continues where this one is."""
        ...

    def fetch(self, limit: int) -> Sequence[ChangeEvent]:
        """Return the next durable changes in order: at most `limit`, and fewer if they are large.

        The work per call is bounded, so the result may be empty although more changes exist; `wait` then returns at once.
        """
        ...

    def wait(self, timeout_s: float) -> bool:
        """Return True once there may be something that `fetch` has not looked at; False after `timeout_s`."""
        ...

    def close(self) -> None:
        """Release all resources. No call may follow."""
        ...


class ChangeSource(Protocol):
    """The source of change streams: the chain."""

    def open(self, position: str | None, tables: Sequence[str], *, as_debezium: bool = False) -> ChangeReader:
        """Open a reader after `position` (None for now) on the given `tables` ('database.table'; empty for all).

        Raise SqlError for a position that is invalid or no longer retained, and for a table that does not exist.
        """
        ...
