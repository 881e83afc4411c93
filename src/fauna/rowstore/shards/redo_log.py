"""The writes of a branch, in the form in which recovery repeats them. Pure.

Each write names its rows by a unique key and computes with nothing but literals and their own columns, so it has the same
effect when it runs again on the same rows.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from typing import Final, NamedTuple

CHARACTERS_MAX: Final = 64 << 20
_PART_BYTES: Final = 2 << 20


class Batch(NamedTuple):
    """The statements of one request, their SET STATEMENT prefix, and the number of rows that they affected."""

    prefix: str
    statements: Sequence[str]
    affected: int


class RedoLog:
    """The batches of a branch, each with the number of its request.

    characters    the length of all statements that were added
    is_complete   False once they exceed the limit; such a branch can only be the commit shard's
    """

    def __init__(self) -> None:
        self.characters = 0
        self._batches: list[tuple[int, Batch]] = []

    @property
    def is_complete(self) -> bool:
        return self.characters <= CHARACTERS_MAX

    @property
    def is_empty(self) -> bool:
        return self.is_complete and not self._batches

    def add(self, request: int, batch: Batch) -> None:
        self.characters += _length(batch)
        if self.is_complete:
            self._batches.append((request, batch))
        else:
            self._batches.clear()

    def undo_after(self, request: int) -> None:
        while self._batches and self._batches[-1][0] > request:
            self.characters -= _length(self._batches.pop()[1])

    def parts(self) -> list[bytes]:
        """Return the stored form, in pieces that each fit a packet."""
        assert self.is_complete
        data = zlib.compress(json.dumps([batch for _, batch in self._batches]).encode(), 1)
        return [data[start : start + _PART_BYTES] for start in range(0, len(data), _PART_BYTES)]


def batches_of(parts: Sequence[bytes]) -> list[Batch]:
    return [Batch(*saved) for saved in json.loads(zlib.decompress(b"".join(parts)))]


def _length(batch: Batch) -> int:
    return len(batch.prefix) + sum(map(len, batch.statements))
