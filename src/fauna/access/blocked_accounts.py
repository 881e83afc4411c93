"""Account blocking after consecutive failed logins: MariaDB's global `max_password_errors`, and MySQL's per-account
FAILED_LOGIN_ATTEMPTS with PASSWORD_LOCK_TIME.

A blocked account gets the same error for any password, so that guessing cannot continue.  As in both servers, the counts are
in memory; a correct password, ALTER USER, FLUSH PRIVILEGES and a restart reset them.
"""

from __future__ import annotations

from time import monotonic
from typing import Final

from fauna.access.acl import AclSnapshot, Name, StoredAccount
from fauna.access.hosts import LOCALHOST
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import SqlError, error

DAY_S: Final = 86_400
UNBOUNDED: Final = -1
_NEVER_BLOCKED: Final = RequiredPrivilege("CONNECTION ADMIN")


class BlockedAccounts:
    """Failed-login counts by account.  Only `forget` may be called from outside the event loop's thread."""

    def __init__(self) -> None:
        self._failures: dict[Name, tuple[int, float]] = {}  # failure count, and time of the last failure

    def ended(self, account: StoredAccount | None, *, accepted: bool) -> None:
        """Record the outcome of a login attempt."""
        if account is None:
            return
        if accepted:
            self._failures.pop(account.name, None)
        else:
            self._failures[account.name] = self._failures.get(account.name, (0, 0.0))[0] + 1, monotonic()

    def refusal(self, acl: AclSnapshot, account: StoredAccount, host: str, errors_max: int) -> SqlError | None:
        """Return the error if the account is blocked.  host: the client's.  `errors_max` never blocks a connection
        administrator on the server's own machine.
        """
        if account.name not in self._failures:
            return None
        count, last_s = self._failures[account.name]
        options = account.document.options
        most, days = int(options.get("failed_login_attempts", 0)), int(options.get("password_lock_time_days", 0))
        if most and days and count >= most:
            left_s = last_s + days * DAY_S - monotonic()
            if days == UNBOUNDED:
                return error("ACCOUNT_BLOCKED", account.user, host, "unlimited", "unlimited", most)
            if left_s > 0:
                return error("ACCOUNT_BLOCKED", account.user, host, days, int(left_s // DAY_S) + 1, most)
            del self._failures[account.name]
            return None
        if count < errors_max:
            return None
        granted_privileges = acl.granted_privileges(account.name)
        return (
            None
            if host == LOCALHOST and (granted_privileges is None or not granted_privileges.lacks(_NEVER_BLOCKED))
            else error("USER_IS_BLOCKED")
        )

    def forget(self, name: Name | None = None) -> None:
        """Reset the count of one account, or of all if `name` is None."""
        if name is None:
            self._failures.clear()
        else:
            self._failures.pop(name, None)
