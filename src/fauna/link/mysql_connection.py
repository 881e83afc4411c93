"""PyMySQL's connection with its packet level made public.  No other module uses a private member of PyMySQL."""

from __future__ import annotations

import select
import socket
from typing import Any, Final

import pymysql.connections  # type: ignore[import-untyped]

_PART_BYTES: Final = 0xFFFFFF  # a packet of this size is continued


class MysqlConnection(pymysql.connections.Connection):  # type: ignore[misc]
    _next_seq_id: int
    send_command = pymysql.connections.Connection._execute_command
    read_packet = pymysql.connections.Connection._read_packet
    drop = pymysql.connections.Connection._force_close
    """Close the socket without sending anything to the server."""

    @property
    def result(self) -> Any:
        """The current result of the last text statement, or None."""
        return self._result

    @property
    def transport(self) -> socket.socket | None:
        found: socket.socket | None = self._sock
        return found

    @property
    def is_secure(self) -> bool:
        return bool(self._secure)

    def has_hung_up(self) -> bool:
        """Tell whether the server has closed an idle connection, or has said that it will."""
        pending = select.poll()
        pending.register(self._sock, select.POLLIN)
        return bool(pending.poll(0))

    def set_timeout(self, seconds: float) -> None:
        """Limit each later read and write."""
        self._read_timeout = self._write_timeout = seconds

    def buffered_payloads(self) -> list[bytes]:
        """Wait for input, and take the whole packets at its start that begin with a zero byte, without that byte.

        `read_packet` must read any other packet, and reports a failure of the connection."""
        found, at = [], 0
        try:
            data = self._rfile.peek(1)
        except OSError:
            return []
        while at + 4 < len(data) and not data[at + 4]:
            size = int.from_bytes(data[at : at + 3], "little")
            if not 0 < size <= min(len(data) - at - 4, _PART_BYTES - 1) or data[at + 3] != self._next_seq_id:
                break
            found.append(data[at + 5 : at + 4 + size])
            at, self._next_seq_id = at + 4 + size, (data[at + 3] + 1) % 256
        self._rfile.read(at)
        return found

    def result_of(self, packet: Any) -> Any:
        """Return the result of an OK packet, or of a LOAD DATA LOCAL after sending the file that the packet requests."""
        result = pymysql.connections.MySQLResult(self)
        if packet.is_load_local_packet():
            result._read_load_local_packet(packet)
        else:
            result._read_ok_packet(packet)
        self.server_status = result.server_status
        return result

    @staticmethod
    def next_row(result: Any) -> tuple[Any, ...] | None:
        """Read a row of an unbuffered result; return None at its end."""
        try:
            row: tuple[Any, ...] | None = result._read_rowdata_packet_unbuffered()
        except BaseException:
            result.unbuffered_active = False  # keep PyMySQL from draining the result when it is discarded
            raise
        return row
