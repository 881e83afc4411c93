"""The change stream as an iterator, on a server and embedded."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any, Final

from fauna.client.lease import refuse_if_returned
from fauna.link.interface import Link

_AT_ONCE: Final = 500
WAIT_MS: Final = 2_000
"""The time that one request waits for events before it is repeated."""


class ChangeEvent(dict[str, Any]):
    """A change event, as a dict of its JSON.

    position  pass it to `changes(from_=...)` to resume after this event
    text      the event as it was sent, in JSON
    """

    position: str
    text: str


class ChangeStream:
    """The iterator that `db.changes(...)` returns: events in commit order.

    The connection is free for other statements between events. Delivery is at least once. For exactly-once processing, store
    `position` in the same transaction as the effects of the event.
    """

    def __init__(
        self, link: Link, from_: str | datetime | None, tables: Sequence[str], *, follow: bool, format: str | None = None
    ) -> None:
        self._more = () if format is None else (None, format)
        self._link = link
        self._tables = ",".join(tables) or None
        self._follow = follow
        self._batch: Iterator[ChangeEvent] = iter(())
        self._at_end = False
        self.position = str(from_) if from_ is not None else "now" if follow else "start"
        """The position after the last event taken, and after any filtered-out events that follow it."""
        self._fetched = self.position

    def __iter__(self) -> ChangeStream:
        return self

    def __next__(self) -> ChangeEvent:
        refuse_if_returned(self._link)
        while True:
            for event in self._batch:
                self.position = event.position
                return event
            if self._at_end and not self._follow:
                raise StopIteration
            self._batch = iter(self.fetch(WAIT_MS if self._follow and self._at_end else 0))

    def fetch(self, wait_ms: int = 0) -> list[ChangeEvent]:
        """Return the next batch of events, waiting up to `wait_ms` for one. The list is empty if there are none for now."""
        args = self._fetched, _AT_ONCE, wait_ms, self._tables, *self._more
        answer = self._link.run(f"CALL fauna.changes({', '.join(['%s'] * len(args))})", args)
        assert answer.shape is not None
        events = [_event(position, text) for position, text in answer.rows if text is not None]
        for position, text in answer.rows:
            self._fetched = position
            if text is None:
                self.position = position
        self._at_end = not events
        return events


def _event(position: str, text: str) -> ChangeEvent:
    event = ChangeEvent(json.loads(text))
    event.position, event.text = position, text
    return event
