"""Rowids for the rows of tables without an integer primary key. They are valid until the statement ends. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from typing import Final, NamedTuple

from fauna.errors import error
from fauna.rowstore.layout import Key, Layout, row_key_of, rowid_of
from fauna.sqltypes import Stored

ROWS_MAX: Final = 5_000_000


class _Change(NamedTuple):
    """A rowid's new key, with the key that it had before and the rowid that this key had before."""

    table: int
    rowid: int
    key: Key
    old_key: Key | None
    old_rowid: int | None


class RowNumbers:
    """The numbers of the rows that a statement has met on one shard, in the order in which it met them.

    In a table without a key, a row's identity is its values followed by its number, which tells equal rows apart.

    unused  the numbers to assign, which all shards of a transaction share
    copies  the numbers on all shards; a row of a BROADCAST table has the same number on each
    """

    def __init__(self, unused: Iterator[int] | None = None, copies: Sequence[RowNumbers] | None = None) -> None:
        self._unused = unused or count(1)
        self._copies = copies if copies is not None else (self,)
        self._numbers: dict[tuple[int, Key], int] = {}
        self._keys: dict[Stored, Key] = {}
        self._holders: dict[tuple[int, Key], dict[int, None]] = {}  # the rows without a key that have had these values
        self._changes: list[_Change] = []

    def number(self, layout: Layout, key: Key) -> int:
        """Return the rowid of the row with this identity."""
        if layout.rowid >= 0:
            assert isinstance(key[0], int)
            return key[0]
        if layout.stores_rowid:
            return rowid_of(key[0])
        if not layout.key:
            assert isinstance(key[-1], int)
            return key[-1]
        number = self._numbers.get((layout.table.id, key))
        if number is None:
            number = next(self._unused)
            for each in self._sharing(layout):
                each._keep(layout.table.id, key, number)
        return number

    def of_equal_rows(self, layout: Layout, values: Key) -> Iterator[int]:
        """Yield rowids for the rows with these values in a table without a key: first the known ones, then new ones."""
        table = layout.table.id
        yield from [known for known in self._holders.get((table, values), ()) if self._keys.get(known) == (*values, known)]
        for number in self._unused:
            for each in self._sharing(layout):
                each._keep(table, (*values, number), number)
                each._holders.setdefault((table, values), {})[number] = None
            yield number

    def _sharing(self, layout: Layout) -> Sequence[RowNumbers]:
        return self._copies if layout.table.placement == "BROADCAST" else (self,)

    def unused(self) -> int:
        """Return a number that no row has or will get."""
        return next(self._unused)

    def _keep(self, table: int, key: Key, number: int) -> None:
        if len(self._keys) >= ROWS_MAX:
            raise error(
                "OUT_OF_RESOURCES",
                f"the statement uses more than {ROWS_MAX} rows of tables without an integer key; "
                "split it into smaller statements",
            )
        self._keys[number] = key
        self._numbers[table, key] = number

    def assign(self, layout: Layout, key: Key, rowid: int) -> None:
        """Give a rowid to the key that a write gives its row."""
        if layout.rowid < 0 and not layout.stores_rowid:
            table, old_key = layout.table.id, self._keys.get(rowid)
            self._changes.append(_Change(table, rowid, key, old_key, self._numbers.get((table, key))))
            if old_key is not None:
                self._numbers.pop((table, old_key), None)
            self._keep(table, key, rowid)
            if not layout.key:
                self._holders.setdefault((table, key[:-1]), {})[rowid] = None

    def deleted(self, layout: Layout, rowid: int) -> None:
        """Retire the rowid of a deleted row without a key, which would otherwise find an equal row."""
        if not layout.key:
            self.assign(layout, (), rowid)

    def mark(self) -> int:
        """Return the state for `undo`."""
        return len(self._changes)

    def undo(self, mark: int) -> None:
        """Take back the keys of writes that were refused or rolled back."""
        while len(self._changes) > mark:
            table, rowid, key, old_key, old_rowid = self._changes.pop()
            self._numbers.pop((table, key), None)
            self._keys.pop(rowid, None)
            if old_rowid is not None:
                self._numbers[table, key] = old_rowid
            if old_key is not None:
                self._keep(table, old_key, rowid)

    def key(self, layout: Layout, rowid: Stored) -> Key | None:
        """Return the identity of a row, or None if no row has this rowid."""
        if layout.rowid >= 0:
            return (rowid,)
        if layout.stores_rowid:
            return (row_key_of(rowid),) if isinstance(rowid, int) and rowid > 0 else None
        return self._keys.get(rowid) or None

    def changed(self, layout: Layout, rowid: int, values: Mapping[int, Stored]) -> None:
        """Let a row keep its rowid after an update of its identity."""
        if layout.rowid < 0 and any(at in values for at in layout.identity):
            old = self._keys[rowid]
            new = (
                *[values.get(at, value) for at, value in zip(layout.identity, old, strict=False)],
                *old[len(layout.identity) :],
            )
            self.assign(layout, new, rowid)

    def clear(self) -> None:
        self._numbers.clear()
        self._keys.clear()
        self._holders.clear()
        self._changes.clear()
