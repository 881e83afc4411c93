"""Base classes of read-only virtual tables whose rows come from an iterator.

The method names are apsw's: https://rogerbinns.github.io/apsw/vtable.html
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import apsw


class RowTable:
    """A module and its only, eponymous, table. A subclass adds `BestIndexObject` and `Open`."""

    def __init__(self, columns: Iterable[str]) -> None:
        self._declaration = f"CREATE TABLE ignored ({', '.join(columns)})"

    def register(self, connection: apsw.Connection, name: str) -> None:
        module: Any = self
        connection.create_module(name, module, use_bestindex_object=True, eponymous_only=True, read_only=True)

    def Connect(self, *arguments: object) -> tuple[str, RowTable]:
        return self._declaration, self

    def Disconnect(self) -> None:
        pass


class RowCursor:
    """A cursor that numbers its rows. A subclass adds `Filter`, which calls `start`."""

    def start(self, rows: Iterable[Sequence[Any]]) -> None:
        self._rows, self._number = iter(rows), 0
        self.Next()

    def Next(self) -> None:
        self._row: Any = next(self._rows, None)
        self._number += 1

    def Eof(self) -> bool:
        return self._row is None

    def Rowid(self) -> Any:
        return self._number

    def Column(self, place: int) -> Any:
        return self._row[place] if place < len(self._row) else None  # the hidden columns of arguments come last

    def Close(self) -> None:
        self.start(())
