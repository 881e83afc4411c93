"""Rowids for the rows of tables without an integer primary key. They are valid until the statement ends. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from fauna.errors import error
from fauna.rowstore.layout import Key, Layout
from fauna.sqltypes import Stored

ROWS_MAX: Final = 5_000_000


class RowNumbers:
    """The numbers of the rows that a statement has met, in the order in which it met them."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[int, Key], int] = {}
        self._keys: list[Key] = []

    def number(self, layout: Layout, key: Key) -> int:
        """Return the rowid of the row with this identity."""
        if layout.rowid >= 0:
            assert isinstance(key[0], int)
            return key[0]
        number = self._numbers.get((layout.table.id, key))
        if number is None:
            if len(self._keys) >= ROWS_MAX:
                raise error("OUT_OF_RESOURCES", f"a planned statement uses more than {ROWS_MAX} rows without an integer key")
            self._keys.append(key)
            number = self._numbers[layout.table.id, key] = len(self._keys)
        return number

    def key(self, layout: Layout, rowid: Stored) -> Key | None:
        """Return the identity of a row, or None if no row has this rowid."""
        if layout.rowid >= 0:
            return (rowid,)
        return self._keys[rowid - 1] if isinstance(rowid, int) and 0 < rowid <= len(self._keys) else None

    def changed(self, layout: Layout, rowid: int, values: Mapping[int, Stored]) -> None:
        """Let a row keep its rowid after an update of its identity."""
        if layout.rowid < 0 and any(at in values for at in layout.identity):
            old = self._keys[rowid - 1]
            new = (
                *[values.get(at, value) for at, value in zip(layout.identity, old, strict=False)],
                *old[len(layout.identity) :],
            )
            self._numbers.pop((layout.table.id, old), None)
            self._keys[rowid - 1] = new
            self._numbers[layout.table.id, new] = rowid

    def clear(self) -> None:
        self._numbers.clear()
        self._keys.clear()
