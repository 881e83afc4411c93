"""IP addresses."""

from __future__ import annotations

import ipaddress
from typing import Final

from fauna.catalog import inet6
from fauna.plan.context import current
from fauna.sql.convert.modes import shown
from fauna.sql.functions.registry import Arg, Function, register
from fauna.sql.functions.results import bytes_of, fixed, text_of
from fauna.sqltypes import Kind, SqlType

_S: Final = (Arg.STRING,)
_FLAG: Final = fixed(SqlType(Kind.INT, 1))


def _inet_aton(text: str) -> int | None:
    """Compute INET_ATON. Missing middle parts are zero, so '127.1' is 127.0.0.1. As in MariaDB, over four parts are accepted."""
    parts = text.split(".")
    if len(parts) > 8 or not all(part.isascii() and part.isdigit() and len(part) <= 9 for part in parts):
        return None
    numbers = [int(part) for part in parts]
    if any(number > 255 for number in numbers):
        return None
    *high, low = numbers
    if high:
        high += [0] * (3 - len(high))
    result = 0
    for number in (*high, low):
        result = result << 8 | number
    return result


def _ipv4(text: str) -> bytes | None:
    """Parse four decimal numbers of up to three digits each; leading zeros are allowed."""
    parts = text.split(".")
    if len(parts) != 4 or not all(part.isascii() and part.isdigit() and len(part) <= 3 and int(part) < 256 for part in parts):
        return None
    return bytes(int(part) for part in parts)


def _ipv6(text: str) -> bytes | None:
    try:
        return ipaddress.IPv6Address(text).packed if "%" not in text else None
    except ValueError:
        return None


def _inet_ntoa(number: int) -> str | None:
    return ".".join(str(byte) for byte in number.to_bytes(4, "big")) if 0 <= number <= 0xFFFF_FFFF else None


def _inet6_aton(text: str) -> bytes | None:
    return _ipv4(text) or _ipv6(text)


def _inet6_ntoa(data: bytes | str) -> str | None:
    if isinstance(data, str):
        return None
    if len(data) == 4:
        return str(ipaddress.IPv4Address(data))
    if len(data) != 16:
        return None
    if data[:12] == bytes(12) and data[12:14] != bytes(2):
        return "::" + str(ipaddress.IPv4Address(data[12:]))
    return inet6.text(data)


def _is_ipv4(text: str | None) -> int:
    return int(text is not None and _ipv4(text) is not None)


def _is_ipv6(text: str | None) -> int:
    return int(text is not None and _ipv6(text) is not None)


def _packed(data: bytes | str | None) -> bytes:
    """Return the 16 bytes of an IPv6 address, or no bytes for anything else.  An invalid address gives a warning."""
    packed = _ipv6(data) if isinstance(data, str) else data
    if packed is not None and len(packed) == 16:
        return packed
    if data is not None:
        current().warn("WRONG_VALUE", "inet6", data if isinstance(data, str) else shown(data))
    return b""


def _is_compat(data: bytes | str | None) -> int:
    packed = _packed(data)
    return int(packed[:12] == bytes(12) and int.from_bytes(packed[12:], "big") > 1)


def _is_mapped(data: bytes | str | None) -> int:
    return int(_packed(data)[:12] == bytes(10) + b"\xff\xff")


register(Function("INET_ATON", _S, 1, 1, fixed(SqlType(Kind.BIGINT, 21, unsigned=True)), _inet_aton))
register(Function("INET_NTOA", (Arg.INTEGER,), 1, 1, text_of(31), _inet_ntoa))
register(Function("INET6_ATON", _S, 1, 1, bytes_of(16), _inet6_aton))
register(Function("INET6_NTOA", _S, 1, 1, text_of(39), _inet6_ntoa, bytes_too=True))
register(Function("IS_IPV4", _S, 1, 1, _FLAG, _is_ipv4, null_aware=True, nullable=False))
register(Function("IS_IPV6", _S, 1, 1, _FLAG, _is_ipv6, null_aware=True, nullable=False))
register(Function("IS_IPV4_COMPAT", _S, 1, 1, _FLAG, _is_compat, bytes_too=True, null_aware=True, nullable=False))
register(Function("IS_IPV4_MAPPED", _S, 1, 1, _FLAG, _is_mapped, bytes_too=True, null_aware=True, nullable=False))
