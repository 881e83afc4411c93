"""JSON validity and nesting checks that do not build the values, because a document may have megabytes."""

from __future__ import annotations

import threading
from functools import cached_property
from typing import Final

import apsw

PIECE_BYTES: Final = 256 * 1024
_ALIKE: Final = bytes.maketrans(b"{}", b"[]")
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b'[]{}"'))


def nests_below(text: str, depth_max: int) -> bool:
    """Return whether the valid JSON `text` nests arrays and objects less than `depth_max` deep."""
    if text.count("[") + text.count("{") < depth_max:
        return True
    brackets = _brackets(text.encode("utf-8", "surrogatepass"))
    for _ in range(depth_max - 1):
        if not brackets:
            return True
        brackets = brackets.replace(b"[]", b"")  # the innermost ones
    return not brackets


def _brackets(data: bytes) -> bytes:
    """Return the brackets outside strings, in order and converted to one kind."""
    if b"\\" in data:
        data = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    data = data.translate(_ALIKE, _NO_BRACKETS)
    found: list[bytes] = []
    inside = 0
    for start in range(0, len(data), PIECE_BYTES):
        parts = data[start : start + PIECE_BYTES].split(b'"')
        found += parts[inside::2]
        inside ^= len(parts) - 1 & 1
    return b"".join(found)


class _Checkers(threading.local):
    """A SQLite cursor for each thread. It opens on first use, because an open connection prevents configuring SQLite."""

    @cached_property
    def cursor(self) -> apsw.Cursor:
        return apsw.Connection(":memory:").cursor()


_CHECKERS: Final = _Checkers()


def is_plainly_json(text: str) -> bool:
    """Return whether `text` is JSON according to RFC 8259.  MySQL accepts slightly more."""
    if "\0" in text:  # where SQLite would stop reading
        return False
    try:
        return _CHECKERS.cursor.execute("SELECT json_valid(?)", (text,)).fetchall() == [(1,)]
    except apsw.Error, UnicodeEncodeError:
        return False
