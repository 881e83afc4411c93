"""The two spellings of an INET6 value, which the engine holds and compares as text.

The embedded engine stores the spelling of RFC 5952. MariaDB also shortens a single zero group, and writes ::1.2.3.4. A cluster's
processes use MariaDB's spelling, because their values meet those of the data nodes. Hash slots and ciphertexts are stored, so
they are always computed from the embedded spelling.
"""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv6Address
from typing import Final

SECRET_SUFFIX: Final = " inet6"
"""The end of `Table.secret_name` for a column whose plaintexts must be respelled."""
_follows_mariadb = False


def follow_mariadb() -> None:
    """Use MariaDB's spelling in this process. Call this before it opens a database."""
    global _follows_mariadb
    _follows_mariadb = True


def is_respelled(declared: str) -> bool:
    """Tell whether this process's values of a declared type can differ from their embedded spelling."""
    return _follows_mariadb and declared == "inet6"


def text(value: str | bytes) -> str:
    """Return an address in this process's spelling, or raise ValueError."""
    return mariadb_text(value) if _follows_mariadb else _embedded_text(IPv6Address(value))


def mariadb_text(value: str | bytes) -> str:
    address = IPv6Address(value)
    if 1 << 16 <= int(address) < 1 << 32:
        return f"::{IPv4Address(int(address))}"
    spelled = _embedded_text(address)
    return spelled if "::" in spelled else re.sub("(^|:)0(:|$)", "::", spelled, count=1)


def as_embedded(value: str) -> str:
    """Return an address in the embedded spelling, and any other text unchanged."""
    try:
        return _embedded_text(IPv6Address(value))
    except ValueError:
        return value


def _embedded_text(address: IPv6Address) -> str:
    mapped = address.ipv4_mapped
    return f"::ffff:{mapped}" if mapped is not None else str(address)
