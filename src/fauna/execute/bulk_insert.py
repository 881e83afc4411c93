"""The bulk INSERT fast path: `fauna.native` parses plain rows of `VALUES (…), (…), …` while they are written."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from types import ModuleType
from typing import Any, Final

from fauna.plan.parameters import BuildOne, Supply
from fauna.sqltypes import Stored

PIECE_ROWS: Final = 256


class BulkRows:
    """The rows of a bulk INSERT, parsed directly into stored values without a plan.

    stores      `library.Stores`: how each value of a row is stored
    constants   values for the columns that are not named, computed with `supply`
    text        the statement; its rows begin at `start`
    """

    __slots__ = ("_constants", "_count", "_flags", "_library", "_start", "_stores", "_supply", "_text")

    def __init__(
        self, library: ModuleType, stores: Any, constants: Sequence[BuildOne], supply: Supply, text: str | bytes, start: int,
        flags: int,
    ) -> None:  # fmt: skip
        self._library = library
        self._supply = supply
        self._stores = stores
        self._constants = constants
        self._text = text
        self._start = start
        self._flags = flags
        self._count = 0

    def are_plain(self) -> bool:
        """Return whether all rows up to the end of the text are plain; otherwise none can be read."""
        at = self._start
        while at >= 0:
            found = self._library.read_values(self._stores, None, self._text, at, self._flags, 16 * PIECE_ROWS)
            if found is None:
                return False
            _, count, at = found
            self._count += count
        return True

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Sequence[Stored]]:
        constants = tuple([make((), self._supply) for make in self._constants])
        at = self._start
        while at >= 0:
            rows, _, at = self._library.read_values(self._stores, constants, self._text, at, self._flags, PIECE_ROWS)
            yield from rows
