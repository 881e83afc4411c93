"""The proxy's own commands and notices, which travel between the MySQL packets of a backend connection.

A proxy command is a command packet whose first byte is COM_PROXY, followed by an operation and a number. A notice is
an error packet with sequence id 0, which no reply of a server begins with, so that a client's SIGNAL cannot imitate one.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Any, Final

from fauna.errors import error

NUMBER: Final = 1
"""The number of the protocol among a cluster's processes. Increase it with a change that the previous build cannot follow."""
GREETING: Final = {"protocol": NUMBER, "commands": True}
"""The fields with which both ends of a backend connection state their protocol."""

COM_PROXY: Final = 0xE0  # in the range that MariaDB and MySQL leave unused

USE_VERSION: Final = 1
"""The operation that ties the following commands to a catalog version. It has no reply."""
RAISE_VERSION: Final = 2
"""The operation that raises the proxy's catalog version to at least the number. Its reply is the notice CURRENT."""
FILE_FOLLOWS: Final = 3
"""The operation that announces the packets of a file, whose sequence ids may be 0 like a command's. It has no reply."""

CURRENT: Final = 3169
"""The notice that is a whole reply: the proxy has this catalog version, and has sent nothing to the server."""
OVERTAKEN: Final = 3170
"""The notice that precedes the server's reply: the catalog version has risen to this while the command ran."""

UNCHECKED: Final = 2**64 - 1
"""The version of exempt commands, which no catalog version exceeds. Every connection begins with it."""

_COMMAND: Final = struct.Struct("<IBBQ")
_NOTICE: Final = struct.Struct("<IBHQ")
COMMAND_BYTES: Final = _COMMAND.size
NOTICE_BYTES: Final = _NOTICE.size
_NOTICE_HEAD: Final = _NOTICE.pack(NOTICE_BYTES - 4, 0xFF, 0, 0)[:5]


def must_match(greeting: Mapping[str, Any], *, is_session: bool) -> None:
    """Raise error 1105 unless a peer speaks this protocol. The default number is 1, whose sessions have proxy commands."""
    number = greeting.get("protocol", int(not is_session or "commands" in greeting))
    if number != NUMBER:
        raise error(
            "UNKNOWN_ERROR",
            f"the cluster's processes speak the protocols {number} and {NUMBER}, which cannot work together: stop all nodes, "
            "install the same FaunaDB release on them, and start them again",
        )


def command(operation: int, number: int = 0) -> bytes:
    """Encode a proxy command as a packet."""
    return _COMMAND.pack(COMMAND_BYTES - 4, COM_PROXY, operation, number)


def read_command(packet: bytes) -> tuple[int, int]:
    """Return the operation and the number of a proxy command."""
    _, _, operation, number = _COMMAND.unpack(packet)
    return operation, number


def notice(kind: int, version: int) -> bytes:
    """Encode a notice as a packet."""
    return _NOTICE.pack(NOTICE_BYTES - 4, 0xFF, kind, version)


def may_be_notice(reply: bytes) -> bool:
    """Return whether the first bytes of a reply, however few, fit a notice."""
    return _NOTICE_HEAD.startswith(reply[:5])


def read_notice(reply: bytes) -> tuple[int, int]:
    """Return the kind and the catalog version of the notice that begins a reply."""
    _, _, kind, version = _NOTICE.unpack_from(reply)
    return kind, version
