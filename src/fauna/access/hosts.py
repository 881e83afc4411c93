"""Host matching for accounts.  A host is an address, a name, a pattern (`192.168.%`) or a network (`10.1.0.0/255.255.0.0`,
`10.1.0.0/16`).

https://mariadb.com/kb/en/create-user/#host-name-component
"""

from __future__ import annotations

import ipaddress
import re
from functools import lru_cache
from typing import Final

from fauna import deferred
from fauna.access.privileges import matches, specificity

LOCALHOST: Final = "localhost"
_LOOPBACK: Final = ("127.0.0.1", "::1")
_HOST_NAME_LETTER: Final = deferred.pattern(r"[g-z]", re.I)


def fits(host: str, client: str, client_name: str = "") -> bool:
    """Return whether an account's host matches a client: 'localhost' for loopback, or an address whose name may be known."""
    if host in ("%", "", client):
        return True
    network = _network(host)
    addresses = _LOOPBACK if client == LOCALHOST else (client,)
    if network is not None:
        return any(ipaddress.ip_address(address) in network for address in addresses)
    return any(matches(host, each) for each in (*addresses, client, client_name.lower()) if each)


def rank(host: str) -> tuple[int, tuple[int | str, ...]]:
    """Return a sort key for how specific a host is.  A client gets the matching account with the highest rank."""
    network = _network(host)
    if network is not None:
        return 1, (network.prefixlen,)
    if "%" not in host and "_" not in host:
        return 2, ()
    return 0, specificity(host)


def needs_host_name(host: str) -> bool:
    """Return whether matching this host requires the client's host name."""
    return host != LOCALHOST and ":" not in host and _HOST_NAME_LETTER.search(host) is not None


@lru_cache(maxsize=4096)
def _network(host: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    """Parse a network; return None if `host` is not one, or if the address has bits outside its mask."""
    if "/" not in host:
        return None
    try:
        return ipaddress.ip_network(host)
    except ValueError:
        return None
