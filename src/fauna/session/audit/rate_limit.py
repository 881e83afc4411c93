"""Rate limiting of audit records, so that repeated failures or a polling follower cannot fill the disk.

Within a minute, the first failure of a user from a host gets its own record, and later ones are summed in one record at the
end of the minute.  Beyond OWN_MAX users, failures are summed per host; beyond OWN_MAX hosts, the rest are summed together.
"""

from __future__ import annotations

from typing import Final

from fauna.session.audit.record import Record

MINUTE_S: Final = 60.0
OWN_MAX: Final = 20  # users, and hosts, that are counted separately


class RateLimiter:
    """An aggregator of similar records.  It is pure and not thread-safe; the caller supplies the time."""

    def __init__(self) -> None:
        self._began_s = 0.0
        self._more: dict[tuple[str, str, str, str], Record] = {}
        self._hosts = 0

    def add(self, record: Record, now_s: float) -> list[Record]:
        """Count the record and return the records to write now."""
        due = self.due(now_s)
        if not self._more:
            self._began_s = now_s
        event = record.event
        key = (event, record.user, record.host, record.outcome)
        if key not in self._more:
            if len(self._more) - self._hosts < OWN_MAX:
                self._more[key] = record._replace(alike=0)
                return [*due, record]
            key, record = (event, "", record.host, ""), record._replace(user="", connection=0)
            if key not in self._more:
                if self._hosts >= OWN_MAX:
                    key, record = (event, "", "", ""), record._replace(host="")
                if key not in self._more:
                    self._hosts += 1
                    self._more[key] = record._replace(alike=0)
        counted = self._more[key]
        self._more[key] = record._replace(alike=counted.alike + record.alike)
        return due

    def due(self, now_s: float, *, at_once: bool = False) -> list[Record]:
        """Return the aggregated records once their minute is over."""
        if not self._more or not at_once and now_s - self._began_s < MINUTE_S:
            return []
        found = [each for each in self._more.values() if each.alike]
        self._more = {}
        self._hosts = 0
        return found

    @property
    def due_s(self) -> float | None:
        """Return the end of the current minute, or None if nothing is being counted."""
        return self._began_s + MINUTE_S if self._more else None
