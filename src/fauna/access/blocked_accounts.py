"""Accounts that are blocked after wrong passwords in a row: MariaDB's `max_password_errors`, for all of them, and MySQL's
FAILED_LOGIN_ATTEMPTS with PASSWORD_LOCK_TIME, for one.

Who is blocked is told so whatever the password: else he could go on guessing.  It is kept in memory, as in both; a right
password, ALTER USER, FLUSH PRIVILEGES and a restart begin anew.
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
    """For one thread, the event loop's, but for `forget`."""

    def __init__(self) -> None:
        self._failures: dict[Name, tuple[int, float]] = {}  # how many, and when the last was

    def ended(self, account: StoredAccount | None, *, accepted: bool) -> None:
        """Somebody has tried to log in to it."""
        if account is None:
            return
        if accepted:
            self._failures.pop(account.name, None)
        else:
            self._failures[account.name] = self._failures.get(account.name, (0, 0.0))[0] + 1, monotonic()

    def refusal(self, acl: AclSnapshot, account: StoredAccount, host: str, errors_max: int) -> SqlError | None:
        """host: of the client.  On the server's machine who administers connections is never blocked by `errors_max`."""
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
        """None: all."""
        if name is None:
            self._failures.clear()
        else:
            self._failures.pop(name, None)
