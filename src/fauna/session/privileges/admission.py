"""Checks after authentication, and per-account resource limits.

https://mariadb.com/kb/en/create-user/#resource-limit-options
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from fauna.access.acl import Name, Option, StoredAccount
from fauna.errors import SqlError, error
from fauna.nodes import mutable
from fauna.session.privileges.account_rules import refusal

if TYPE_CHECKING:
    from fauna.session.client_info import ClientInfo

HOUR_S: Final = 3600.0


@mutable
class Usage:
    """The resource usage of an account in the current hour."""

    since_s: float
    connections: int = 0
    queries: int = 0
    updates: int = 0


class Admission:
    """The admission checks.  Only the event loop uses them, except `count`, which any session may call."""

    def __init__(self) -> None:
        self._usages: dict[Name, Usage] = {}

    def admit(self, account: StoredAccount, client: ClientInfo, count: Callable[[Name], int]) -> None:
        """Raise error 1045, 4151 or 1226 if the client may not connect.  count: gives an account's connections."""
        refused = refusal(account, client)
        if refused is not None:
            raise refused
        options = account.document.options
        most = int(options.get("max_user_connections", 0))
        if most and (connections := count(account.name)) >= most:
            raise _used_up(account.name, "max_user_connections", connections if most > 0 else most)
        if options.get("max_connections", 0):
            usage = self.usage(account.name)
            _must_be_below(account.name, "max_connections_per_hour", usage.connections, options["max_connections"])
            usage.connections += 1

    def usage(self, name: Name) -> Usage:
        now_s = time.monotonic()
        found = self._usages.get(name)
        if found is None or now_s - found.since_s > HOUR_S:
            found = self._usages[name] = Usage(now_s)
        return found

    def count(self, name: Name, options: Mapping[str, Option], *, updates: bool) -> None:
        """Count a statement; raise error 1226 if the hourly limit is reached."""
        usage = self.usage(name)
        _must_be_below(name, "max_queries_per_hour", usage.queries, options.get("max_questions", 0))
        usage.queries += 1
        if updates:
            _must_be_below(name, "max_updates_per_hour", usage.updates, options["max_updates"])
            usage.updates += 1

    def forget(self) -> None:
        """Reset all usage, for FLUSH USER_RESOURCES."""
        self._usages.clear()


def _must_be_below(name: Name, resource: str, used: int, most: Option) -> None:
    if most and used >= int(most):
        raise _used_up(name, resource, used)


def _used_up(name: Name, resource: str, used: int) -> SqlError:
    return error("USER_LIMIT_REACHED", name.user, resource, used)
