"""Per-socket traffic counters, read from Linux so that statements pay nothing for them."""

from __future__ import annotations

import asyncio
import socket
import struct
from typing import Final

_TCP_INFO: Final = getattr(socket, "TCP_INFO", None)
_BYTES: Final = struct.Struct("=QQ")  # tcpi_bytes_acked, tcpi_bytes_received
_BYTES_AT: Final = 120


def bytes_of(transport: asyncio.BaseTransport) -> tuple[int, int]:
    """Return the bytes received and sent, or zeros if the system does not report them."""
    found = transport.get_extra_info("socket")
    if found is None or _TCP_INFO is None:
        return 0, 0
    try:
        info = found.getsockopt(socket.IPPROTO_TCP, _TCP_INFO, _BYTES_AT + _BYTES.size)
    except OSError:  # closed, or no TCP
        return 0, 0
    if len(info) < _BYTES_AT + _BYTES.size:
        return 0, 0
    sent, received = _BYTES.unpack_from(info, _BYTES_AT)
    return received, sent
