"""What there is to know of the runs of events; `event_scheduler` fills it in, and is told what has changed."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.events import Event


class EventRuns:
    """changed   called when there are other events, and when event_scheduler is set
    close     ends what runs
    last      when each ran last, in UTC, by database and lower-case name: since the server's start
    """

    def __init__(self) -> None:
        self.changed: Callable[[], None] = lambda: None
        self.close: Callable[[], None] = lambda: None
        self.last: dict[tuple[str, str], str] = {}

    def last_executed(self, event: Event) -> str | None:
        return self.last.get((event.schema, event.name.lower()))
