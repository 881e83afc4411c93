"""Who fails to log in waits longer and longer before his next password is looked at; nobody else does.

Counted are the failures of a user from a host, of a host with whatever users, and of a user from whatever hosts.  The last two
begin late, and are not for who has come in from there before: an attack from elsewhere, or by a neighbour, does not slow him.
What is in no account is treated as what is.

Nobody is refused unheard: from a host where others guess his password who knows it comes in, after the longest wait.  So many
clients at once can ask a little more often than one.

And failures of whoever it is that come one after the other are told late: else each would ask again at once, and be all that
the server does.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic
from typing import Final, TypeVar

from fauna.access.hosts import LOCALHOST

FREE: Final = 3  # failures of a user from a host that cost nothing
FREE_IN_ALL: Final = 30  # of a host, or of a user from many hosts
FIRST_S: Final = 0.25
LONGEST_S: Final = 4.0
FORGOTTEN_AFTER_S: Final = 900.0
KEPT_MAX: Final = 10_000
TOLD_AT_ONCE: Final = 30  # failures
TOLD_EACH_S: Final = 0.05  # so long each of those that follow takes, and the longer the more wait already
TOLD_LATEST_S: Final = 8.0  # with the wait before: drivers that give up after 10 s still hear it
_LONG_AGO_S: Final = float("-inf")
T = TypeVar("T")
Who = tuple[str, str]
"""User and host; "" for all."""


@dataclass(slots=True)
class _Failures:
    count: int = 0
    last_s: float = 0.0


class LoginDelays:
    """For one thread, the event loop's.  ended: called with each user, his host, and whether he came in."""

    def __init__(self, now_s: Callable[[], float] = monotonic, *, ended: Callable[[str, str, bool], None] | None = None) -> None:
        self._now_s = now_s
        self._ended = ended
        self._failures: OrderedDict[Who, _Failures] = OrderedDict()
        self._welcome: OrderedDict[Who, None] = OrderedDict()
        self._told_s = _LONG_AGO_S

    def before(self, user: str, host: str) -> float:
        """How long to wait before the password is looked at."""
        wait_s = _delay_s(self._of((user, host)).count, FREE)
        if (user, host) in self._welcome:
            return wait_s
        of_host = 0 if host == LOCALHOST else self._of(("", host)).count
        return max(wait_s, _delay_s(max(of_host, self._of((user, "")).count), FREE_IN_ALL))

    def ended(self, user: str, host: str, *, accepted: bool | None) -> None:
        """accepted: None when the client left before it was known."""
        if accepted is not None and self._ended is not None:
            self._ended(user, host, accepted)
        if accepted:
            self._of((user, host)).count = 0
            _keep(self._welcome, (user, host), None)
        elif accepted is not None:
            now_s = self._now_s()
            for who in (user, host), ("", host), (user, ""):
                failures = self._of(who)
                failures.count, failures.last_s = failures.count + 1, now_s

    def told_after(self, waited_s: float = 0.0) -> float:
        """How long to wait before somebody is told that he could not log in, for whatever reason.  waited_s: he has already."""
        now_s = self._now_s()
        free_s = TOLD_AT_ONCE * TOLD_EACH_S
        each_s = TOLD_EACH_S * (1 + max(self._told_s - now_s, 0.0))
        self._told_s = min(max(self._told_s, now_s - free_s) + each_s, now_s + TOLD_LATEST_S)
        return max(min(self._told_s - now_s, TOLD_LATEST_S - waited_s), 0.0)

    def forget(self) -> None:
        """FLUSH HOSTS."""
        self._told_s = _LONG_AGO_S
        for each in self._failures.values():
            each.count = 0

    def _of(self, who: Who) -> _Failures:
        found = self._failures.get(who) or _Failures()
        if found.count and self._now_s() - found.last_s > FORGOTTEN_AFTER_S:
            found.count = 0
        _keep(self._failures, who, found)
        return found


def _keep(kept: OrderedDict[Who, T], who: Who, value: T) -> None:
    kept[who] = value
    kept.move_to_end(who)
    if len(kept) > KEPT_MAX:
        kept.popitem(last=False)


def _delay_s(count: int, free: int) -> float:
    return min(FIRST_S * 2 ** min(count - free, 10), LONGEST_S) if count >= free else 0.0
