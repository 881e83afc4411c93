"""The source of a replica: the primary's address as the group names it, and the IP address that MariaDB was given.

MariaDB never gets a host name. It would look the name up whenever it reconnects, and `STOP SLAVE IO_THREAD`, the first step of
a failover, waits for a lookup of the dead primary's name.
"""

from __future__ import annotations

from typing import Any, Final

from fauna.coordinator.host_lookup import Lookup, connect, look_up
from fauna.errors import FaunaError

Address = tuple[str, int]
_LOOKUP_S_MAX: Final = 2.0


def numeric_address(address: Address) -> Address:
    """Resolve a server's address. Of several IP addresses, return one that accepts connections."""
    host, port = address
    try:
        found = look_up(host).addresses(_LOOKUP_S_MAX)
        if len(found) == 1:
            return found[0], port
        with connect(address, _LOOKUP_S_MAX) as line:
            return line.getpeername()[0], port
    except OSError as problem:
        raise FaunaError(f"cannot replicate from {host}:{port}: {problem}") from None


class Source:
    """The address from which a server was last told to replicate."""

    def __init__(self) -> None:
        self._known: tuple[Address, Address] = ("", 0), ("", 0)  # as named, and numeric
        self._lookup: Lookup | None = None

    def set(self, named: Address, numeric: Address) -> None:
        self._known, self._lookup = (named, numeric), None

    def is_set_to(self, named: Address, numeric: Address) -> bool:
        return self._known == (named, numeric)

    def followed(self, status: dict[str, Any], names: dict[Address, str]) -> str | None:
        """Return the member that a server with this SHOW SLAVE STATUS replicates from, if any. This never blocks."""
        if not status or status.get("Slave_SQL_Running") != "Yes" or status.get("Slave_IO_Running") == "No":
            return None
        (named, numeric), actual = self._known, (str(status["Master_Host"]), int(status["Master_Port"]))
        if actual != numeric:
            return names.get(actual)
        return None if status["Slave_IO_Running"] != "Yes" and self._has_moved(named[0], numeric[0]) else names.get(named)

    def _has_moved(self, host: str, numeric: str) -> bool:
        """Return whether the latest lookup gave the host other addresses, as after a restart of its container."""
        lookup, self._lookup = self._lookup, look_up(host)
        return lookup is not None and bool(lookup.former) and numeric not in lookup.former
