"""The virtual tables through which SQLite reads and writes the rows on MariaDB.

The method names are apsw's: https://rogerbinns.github.io/apsw/vtable.html
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final, Protocol

import apsw

from fauna.rowstore.layout import Layout, OrderPart
from fauna.rowstore.scans import CANDIDATES, ROWID, Argument, Condition, Scan, is_usable, plan_scan
from fauna.sqltypes import Stored

FetchedRow = tuple[Stored, ...]
"""The values of `Scan.fetched`. In a table without a key, the rowid follows."""
_OPERATORS: Final = {
    apsw.SQLITE_INDEX_CONSTRAINT_EQ: "=",
    apsw.SQLITE_INDEX_CONSTRAINT_LT: "<",
    apsw.SQLITE_INDEX_CONSTRAINT_LE: "<=",
    apsw.SQLITE_INDEX_CONSTRAINT_GT: ">",
    apsw.SQLITE_INDEX_CONSTRAINT_GE: ">=",
    apsw.SQLITE_INDEX_CONSTRAINT_IS: "IS",
    apsw.SQLITE_INDEX_CONSTRAINT_ISNULL: "IS NULL",
    apsw.SQLITE_INDEX_CONSTRAINT_ISNOTNULL: "IS NOT NULL",
    **dict(enumerate(CANDIDATES, apsw.SQLITE_INDEX_CONSTRAINT_FUNCTION)),
}
_LAST_FLAGGED: Final = 63  # SQLite's flag for this column stands for all later ones too


class RowAccess(Protocol):
    """The rows of the running statement."""

    def scan(self, layout: Layout, scan: Scan, arguments: Sequence[Argument]) -> Iterator[FetchedRow]: ...
    def rowid(self, layout: Layout, identity: FetchedRow) -> int: ...
    def insert(self, layout: Layout, rowid: int | None, values: Sequence[Stored]) -> int: ...
    def update(self, layout: Layout, rowid: int, values: Mapping[int, Stored]) -> None: ...
    def delete(self, layout: Layout, rowid: int) -> None: ...


class RemoteTable:
    """The module of one table, and its only, eponymous, virtual table.

    takes_lists  tells whether the statement that is being prepared may pass all values of an IN at once
    """

    def __init__(self, layout: Layout, access: Callable[[], RowAccess], takes_lists: Callable[[], bool]) -> None:
        self.layout = layout
        self.access = access
        self._takes_lists = takes_lists

    def Connect(self, *arguments: object) -> tuple[str, RemoteTable]:
        return self.layout.declaration(), self

    def Disconnect(self) -> None:
        pass

    def FindFunction(self, name: str, arguments: int) -> tuple[int, Callable[..., int]] | None:
        """Have SQLite offer the functions that only narrow a scan as its conditions."""
        return (apsw.SQLITE_INDEX_CONSTRAINT_FUNCTION + CANDIDATES.index(name), lambda *_: 1) if name in CANDIDATES else None

    def BestIndexObject(self, info: apsw.IndexInfo) -> bool:
        layout, conditions = self.layout, []
        for number in range(info.nConstraint):
            condition = self._condition(info, number)
            if condition is not None:
                conditions.append(condition)
                info.set_aConstraintUsage_argvIndex(number, len(conditions))
                if condition.operator == "IN":
                    info.set_aConstraintUsage_in(number, True)
        wanted = [
            OrderPart(self._position(info.get_aOrderBy_iColumn(n)), info.get_aOrderBy_desc(n)) for n in range(info.nOrderBy)
        ]
        used = info.colUsed
        scan = plan_scan(layout, conditions, wanted, [at for at in range(layout.width) if min(at, _LAST_FLAGGED) in used])
        info.idxStr = json.dumps(scan)
        info.orderByConsumed = scan.is_sorted
        info.estimatedRows, info.estimatedCost = scan.rows, scan.cost
        return True

    def _position(self, column: int) -> int:
        return column if 0 <= column < self.layout.width else self.layout.rowid

    def _condition(self, info: apsw.IndexInfo, number: int) -> Condition | None:
        operator = _OPERATORS.get(info.get_aConstraint_op(number))
        if operator is None or not info.get_aConstraint_usable(number):
            return None
        position = self._position(info.get_aConstraint_iColumn(number))
        if operator == "=" and info.get_aConstraintUsage_in(number) and self._takes_lists():
            operator = "IN"
        if position == ROWID:
            return Condition(position, operator) if operator in ("=", "IN") else None
        is_pushed = is_usable(self.layout.codecs[position], operator, info.get_aConstraint_collation(number))
        return Condition(position, operator) if is_pushed else None

    def Open(self) -> _Cursor:
        return _Cursor(self.layout, self.access())

    def UpdateInsertRow(self, rowid: int | None, fields: Sequence[Any]) -> int:
        return self.access().insert(self.layout, fields[-1] if rowid is None else rowid, fields[:-1])

    def UpdateChangeRow(self, rowid: int, new_rowid: int, fields: Sequence[Any]) -> None:
        changed = {at: value for at, value in enumerate(fields[:-1]) if value is not apsw.no_change}
        self.access().update(self.layout, rowid, changed)

    def UpdateDeleteRow(self, rowid: int) -> None:
        self.access().delete(self.layout, rowid)


@lru_cache(maxsize=1024)
def _scan_of(text: str) -> tuple[Scan, dict[int, int]]:
    """Return the scan that `BestIndexObject` has encoded, and the place in a fetched row of each position."""
    conditions, fetched, order, *rest = json.loads(text)
    scan = Scan(
        tuple([Condition(*each) for each in conditions]), tuple(fetched), tuple([OrderPart(*each) for each in order]), *rest
    )
    return scan, {position: place for place, position in enumerate(fetched)}


class _Cursor:
    __slots__ = ("_access", "_layout", "_places", "_row", "_rows")

    def __init__(self, layout: Layout, access: RowAccess) -> None:
        self._layout = layout
        self._access = access
        self._places: Mapping[int, int] = {}
        self._rows: Iterator[FetchedRow] = iter(())
        self._row: Any = None

    def Filter(self, number: int, text: str, arguments: Sequence[Argument]) -> None:
        scan, self._places = _scan_of(text)
        self._rows = self._access.scan(self._layout, scan, arguments)
        self._row = next(self._rows, None)

    def Eof(self) -> bool:
        return self._row is None

    def Next(self) -> None:
        self._row = next(self._rows, None)

    def Column(self, position: int) -> Any:
        return self._row[self._places[position]] if 0 <= position < self._layout.width else self.Rowid()

    def ColumnNoChange(self, position: int) -> Any:
        return apsw.no_change

    def Rowid(self) -> Any:
        layout, row, places = self._layout, self._row, self._places
        if layout.rowid >= 0:
            return row[places[layout.rowid]]
        return self._access.rowid(layout, (*[row[places[at]] for at in layout.identity], *row[len(places) :]))

    def Close(self) -> None:
        self._rows = iter(())
