"""The run state of events, through which sessions notify the scheduler."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.events import Event


class EventRuns:
    """The scheduler's callbacks.

    changed        called when events change or event_scheduler is set
    claim          tells whether this instance runs an event that is due at a UTC time; on a cluster, only one query node does
    close          stops running events
    last_executed  returns the UTC time of an event's last run since the server started
    """

    def __init__(self) -> None:
        self.changed: Callable[[], None] = lambda: None
        self.claim: Callable[[Event, str], bool] = lambda event, due: True
        self.close: Callable[[], None] = lambda: None
        self.last_executed: Callable[[Event], str | None] = lambda event: None
