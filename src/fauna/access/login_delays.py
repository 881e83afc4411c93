"""Login throttling: failed logins increasingly delay the next password check for the same client, and for no other.

Failures are counted per user and host, per host, and per user.  The last two counts have a higher threshold and do not apply
to a user who has logged in from that host before, so an attack from elsewhere or from a neighbour does not slow that user.
Unknown users are treated like existing ones.

Delays never lock an account: the correct password is accepted after the longest delay, even from a host where others are
guessing.  Many concurrent clients can therefore guess slightly faster than one.

When failures from any clients come in quick succession, the error replies are delayed too.  Otherwise immediate retries would
keep the server fully busy.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from time import monotonic
from typing import Final

from fauna.access.hosts import LOCALHOST
from fauna.nodes import mutable

FREE: Final = 3  # failures per user and host before delays begin
FREE_IN_ALL: Final = 30  # the same threshold per host, and per user across hosts
FIRST_S: Final = 0.25
LONGEST_S: Final = 4.0
FORGOTTEN_AFTER_S: Final = 900.0
KEPT_MAX: Final = 10_000
UNDELAYED_FAILURES: Final = 30  # failures reported without delay
DELAY_PER_FAILURE_S: Final = 0.05  # delay per further failure; it grows with the number already waiting
REPLY_DELAY_MAX_S: Final = 8.0  # includes the earlier delay, so drivers with a 10 s timeout still get the error
_LONG_AGO_S: Final = float("-inf")
Who = tuple[str, str]
"""A user and a host; "" stands for any."""


@mutable
class _Failures:
    count: int = 0
    last_s: float = 0.0


class LoginDelays:
    """Failed-login counts and delays, for the event loop's thread only.  ended: called with user, host and success."""

    def __init__(self, now_s: Callable[[], float] = monotonic, *, ended: Callable[[str, str, bool], None] | None = None) -> None:
        self._now_s = now_s
        self._ended = ended
        self._failures: OrderedDict[Who, _Failures] = OrderedDict()
        self._welcome: OrderedDict[Who, None] = OrderedDict()
        self._reply_at_s = _LONG_AGO_S

    def before(self, user: str, host: str) -> float:
        """Return the delay, in seconds, before the password is checked."""
        wait_s = _delay_s(self._of((user, host)).count, FREE)
        if (user, host) in self._welcome:
            return wait_s
        of_host = 0 if host == LOCALHOST else self._of(("", host)).count
        return max(wait_s, _delay_s(max(of_host, self._of((user, "")).count), FREE_IN_ALL))

    def ended(self, user: str, host: str, *, accepted: bool | None) -> None:
        """Record the outcome of a login.  accepted: None if the client disconnected before it was known."""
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

    def refusal_delay_s(self, waited_s: float = 0.0) -> float:
        """Return the delay before a failed login is reported, whatever its cause.  waited_s: the time already waited."""
        now_s = self._now_s()
        free_s = UNDELAYED_FAILURES * DELAY_PER_FAILURE_S
        each_s = DELAY_PER_FAILURE_S * (1 + max(self._reply_at_s - now_s, 0.0))
        self._reply_at_s = min(max(self._reply_at_s, now_s - free_s) + each_s, now_s + REPLY_DELAY_MAX_S)
        return max(min(self._reply_at_s - now_s, REPLY_DELAY_MAX_S - waited_s), 0.0)

    def forget(self) -> None:
        """Reset all counts, for FLUSH HOSTS."""
        self._reply_at_s = _LONG_AGO_S
        for each in self._failures.values():
            each.count = 0

    def _of(self, who: Who) -> _Failures:
        found = self._failures.get(who) or _Failures()
        if found.count and self._now_s() - found.last_s > FORGOTTEN_AFTER_S:
            found.count = 0
        _keep(self._failures, who, found)
        return found


def _keep[T](kept: OrderedDict[Who, T], who: Who, value: T) -> None:
    kept[who] = value
    kept.move_to_end(who)
    if len(kept) > KEPT_MAX:
        kept.popitem(last=False)


def _delay_s(count: int, free: int) -> float:
    return min(FIRST_S * 2 ** min(count - free, 10), LONGEST_S) if count >= free else 0.0
