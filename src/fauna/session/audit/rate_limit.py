"""What may happen without end is counted, so that nobody can fill the disk by failing, or a follower by asking for what is new.

Within a minute the first failure of a user from a host is a record of its own, and those that follow it are one more at the
minute's end, with their number.  Of so many users; then those of a host are one, and of so many hosts the rest are one.
"""

from __future__ import annotations

from typing import Final

from fauna.session.audit.record import Record

MINUTE_S: Final = 60.0
OWN_MAX: Final = 20  # users, and hosts, that are told apart


class RateLimiter:
    """Pure: who calls knows the time, and is one thread."""

    def __init__(self) -> None:
        self._began_s = 0.0
        self._more: dict[tuple[str, str, str, str], Record] = {}
        self._hosts = 0

    def add(self, record: Record, now_s: float) -> list[Record]:
        """What is to be written at once."""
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
        """What was counted, once its minute is over."""
        if not self._more or not at_once and now_s - self._began_s < MINUTE_S:
            return []
        found = [each for each in self._more.values() if each.alike]
        self._more = {}
        self._hosts = 0
        return found

    @property
    def due_s(self) -> float | None:
        """When that is; None: nothing is counted."""
        return self._began_s + MINUTE_S if self._more else None
