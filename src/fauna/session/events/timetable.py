"""The next run of each event.  Pure; all times are 'YYYY-MM-DD HH:MM:SS' in UTC."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta

from fauna.catalog.events import Event
from fauna.nodes import mutable

Key = tuple[str, str]


@mutable
class Entry:
    """An event across ALTER and RENAME.

    due       the time of its next run, or "" if it has none
    last      the time for which it last started, or ""
    executed  the time at which it last started
    """

    event: Event
    due: str = ""
    last: str = ""
    executed: str | None = None


class Timetable:
    """The due times of an instance's events.  Only a new single time makes a past run due again; no other ALTER or pause does."""

    def __init__(self) -> None:
        self._entries: dict[Key, Entry] = {}
        self._on_since = ""

    def update(self, events: Iterable[Event], *, is_on: bool, now: str) -> None:
        """Take over the catalog's events and the state of event_scheduler."""
        on_since = (self._on_since or now) if is_on else ""
        is_switched, self._on_since = on_since != self._on_since, on_since
        current = {key_of(event): event for event in events}
        renamed = [entry for key, entry in self._entries.items() if key not in current]
        entries: dict[Key, Entry] = {}
        for key, event in current.items():
            entry = self._entries.get(key)
            if entry is None or _identity(entry.event) != _identity(event):
                is_rescheduled = entry is not None and event.execute_at and entry.event.created == event.created
                entry = _take_renamed(renamed, event) or Entry(
                    event, executed=entry.executed if entry and is_rescheduled else None
                )
            elif entry.event == event and not is_switched:
                entries[key] = entry
                continue
            entry.event, entries[key] = event, entry
            self._schedule(entry)
        self._entries = entries

    def first(self) -> Entry | None:
        """Return the entry that is due next."""
        return min([each for each in self._entries.values() if each.due], key=lambda each: each.due, default=None)

    def last_executed(self, event: Event) -> str | None:
        """Return when an event last started.  Any thread may call this, because `update` replaces the whole dictionary."""
        entry = self._entries.get(key_of(event))
        return entry.executed if entry is not None and _identity(entry.event) == _identity(event) else None

    def start(self, entry: Entry, now: str) -> None:
        """Record that the due run starts.  Runs that were missed up to `now` are skipped."""
        from fauna.sql.event_times import next_time

        entry.last, entry.executed = entry.due, now
        entry.due = "" if entry.event.execute_at else next_time(entry.event, max(now, entry.last))

    def cancel(self, entry: Entry, due: str) -> None:
        """Make a run due again that did not start because its event was altered meanwhile."""
        from fauna.sql.event_times import next_time

        if entry.last == due and entry.event.status == "ENABLED" and self._on_since:
            entry.last, entry.due = "", due if next_time(entry.event, _second_before(due)) == due else entry.due

    def _schedule(self, entry: Entry) -> None:
        from fauna.sql.event_times import next_time

        event = entry.event
        if event.execute_at and event.status != "ENABLED":
            entry.last = ""  # enabling a completed event runs it again
        if event.status != "ENABLED" or not self._on_since or event.execute_at and event.execute_at == entry.last:
            entry.due = ""
        else:
            entry.due = next_time(event, max(_second_before(max(event.altered, self._on_since)), entry.last))


def key_of(event: Event) -> Key:
    return event.schema, event.name.lower()


def _identity(event: Event) -> tuple[str, int]:
    return event.created, event.series


def _take_renamed(entries: list[Entry], event: Event) -> Entry | None:
    """Remove and return the entry that an event had under its previous name."""
    place = next((at for at, each in enumerate(entries) if _identity(each.event) == _identity(event)), None)
    return None if place is None else entries.pop(place)


def _second_before(moment: str) -> str:
    return str(datetime.fromisoformat(moment) - timedelta(seconds=1))
