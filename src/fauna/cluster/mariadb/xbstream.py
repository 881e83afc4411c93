"""A check of mariadb-backup's stream format for files that occur twice, which mbstream refuses to unpack.  Pure."""

from __future__ import annotations

import struct
from typing import Final

_HEAD: Final = struct.Struct("<8sBcI")  # magic, flags, chunk type, length of the path
_PAYLOAD_HEAD: Final = struct.Struct("<QQI")  # length, offset, checksum
_MAGIC: Final = b"XBSTCK01"
_PAYLOAD: Final = b"P"
_END_OF_FILE: Final = b"E"


class RepeatedFiles:
    """An incremental reader of the chunk headers.  It stops checking at a chunk of an unknown type."""

    def __init__(self) -> None:
        self._unread = b""
        self._skipped = 0  # the bytes of a payload that are still to come
        self._ended: set[bytes] = set()
        self._is_known = True

    def find(self, piece: bytes) -> str:
        """Read the next piece of the stream, and return the path of a file that begins again in it, or ""."""
        data, at = self._unread + piece, self._skipped
        while self._is_known and at + _HEAD.size <= len(data):
            magic, _, kind, length = _HEAD.unpack_from(data, at)
            self._is_known = magic == _MAGIC and kind in (_PAYLOAD, _END_OF_FILE)
            path_end = at + _HEAD.size + length
            end = path_end + _PAYLOAD_HEAD.size * (kind == _PAYLOAD)
            if not self._is_known or end > len(data):
                break
            path = data[path_end - length : path_end]
            if path in self._ended:
                return path.decode("utf-8", "replace")
            if kind == _PAYLOAD:
                end += _PAYLOAD_HEAD.unpack_from(data, path_end)[0]
            else:
                self._ended.add(path)
            at = end
        self._unread, self._skipped = data[at:] if self._is_known else b"", max(at - len(data), 0)
        return ""
