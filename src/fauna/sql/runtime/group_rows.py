"""Packing of a group's rows into one value, in which the engine passes them to a stored aggregate function."""

from __future__ import annotations

import io
import marshal
from collections.abc import Iterator
from typing import Any, Final

from fauna.errors import unsupported
from fauna.sqltypes import Row

GROUP_BYTES_MAX: Final = 256 << 20


class GroupRows:
    """The aggregate that packs the rows."""

    def __init__(self) -> None:
        self._rows = bytearray()

    def step(self, *values: Any) -> None:
        self._rows += marshal.dumps(values)
        if len(self._rows) > GROUP_BYTES_MAX:
            raise unsupported(f"a group of more than {GROUP_BYTES_MAX >> 20} MiB for a stored aggregate function")

    def final(self) -> bytes:
        return bytes(self._rows)


def rows_in(group: bytes) -> Iterator[Row]:
    """Yield the rows of a value produced by `GroupRows`."""
    source = io.BytesIO(group)
    while source.tell() < len(group):
        yield marshal.load(source)
