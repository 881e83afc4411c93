"""information_schema's tables as virtual tables of SQLite: info_tables(context), info_columns(context) and so on.

Rows are made as they are asked for, and only those of the databases and tables that the conditions leave (`wanted`), be they of
WHERE or of a join.  A query hands over its `InfoContext` as the argument.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final

import apsw

from fauna.catalog.literals import sqlite_name
from fauna.sql.information_schema import MYSQL_TABLES, TABLES, InfoTable
from fauna.sql.information_schema.definitions import COLLATION
from fauna.sql.information_schema.info_context import COUNTED, NUMBERED, InfoContext
from fauna.sql.information_schema.name_filters import Condition, How, name_kind_of
from fauna.sql.runtime.row_tables import RowCursor, RowTable

_EQUAL: Final = apsw.SQLITE_INDEX_CONSTRAINT_EQ
_FUNCTIONS: Final[Mapping[str, int]] = {"is_named": 150, "is_like": 151}
"""Functions that the binder adds to make a condition visible here (`bind.info_lookups`); SQLite numbers them from 150."""
_HOW: Final[Mapping[int, How]] = {_EQUAL: "equal", 150: "named", 151: "like"}
_WORKED_OUT: Final = COUNTED | {NUMBERED}
_ROWS: Final = 20_000
_NARROWED: Final = {"schema": 20, "table": 100, "constraint": 50, "foreign_key": 100, "parent": 50}


def register(connection: apsw.Connection) -> None:
    for name in _FUNCTIONS:
        connection.create_scalar_function(name, _true, 2, deterministic=True)
    for name, table in _tables().items():
        table.register(connection, name)


@cache
def _tables() -> dict[str, _Table]:
    return {f"info_{name.lower()}": _Table(table) for name, table in (TABLES | MYSQL_TABLES).items()}


def _true(*arguments: object) -> int:
    return 1


class _Table(RowTable):
    def __init__(self, table: InfoTable) -> None:
        self._info = table
        self._names = [column.name for column in table.columns]
        super().__init__([*map(sqlite_name, self._names), "context HIDDEN"])

    def FindFunction(self, name: str, arguments: int) -> tuple[int, Any] | None:  # noqa: N802
        return (_FUNCTIONS[name], _true) if name in _FUNCTIONS else None

    def BestIndexObject(self, index: apsw.IndexInfo) -> bool:  # noqa: N802
        """Choose the scan: the meaning of each argument of `Filter`, and the columns to compute."""
        plan: list[str] = []
        rows = _ROWS
        for place in range(index.nConstraint):
            column, op = index.get_aConstraint_iColumn(place), index.get_aConstraint_op(place)
            is_context = column == len(self._names) and op == _EQUAL
            if not index.get_aConstraint_usable(place):
                if is_context:
                    return False
                continue
            what = "context" if is_context else self._condition(column, op, index.get_aConstraint_collation(place))
            if what:
                plan.append(what)
                index.set_aConstraintUsage_argvIndex(place, len(plan))
                index.set_aConstraintUsage_omit(place, is_context or op != _EQUAL)
                rows //= _NARROWED.get(what.partition(" ")[0], 1)
        looked_at = [self._names[at] for at in sorted(index.colUsed) if at < len(self._names)]
        index.idxStr = " ".join([name for name in looked_at if name in _WORKED_OUT]) + ";" + ";".join(plan)
        index.estimatedRows = max(rows, 1)
        index.estimatedCost = float(max(rows, 1))
        return True

    def _condition(self, column: int, op: int, collation: str) -> str:
        if not 0 <= column < len(self._names) or op not in _HOW:
            return ""
        what = name_kind_of(self._info.name, self._names[column])
        # By another collation more names may be equal.
        known = op != _EQUAL or collation == COLLATION or collation.endswith("_bin")
        return f"{what} {_HOW[op]}" if what is not None and known else ""

    def Open(self) -> _Cursor:  # noqa: N802
        return _Cursor(self._info)


class _Cursor(RowCursor):
    def __init__(self, table: InfoTable) -> None:
        self._table = table

    def Filter(self, number: int, plan: str, values: Sequence[Any]) -> None:  # noqa: N802
        columns, *wanted = plan.split(";")
        context: InfoContext | None = None
        conditions: list[Condition] = []
        nothing = False
        for each, value in zip(wanted, values, strict=True):
            if each == "context":
                context = value
            elif value is None:
                nothing = True
            elif isinstance(value, str):
                what, how = each.split(" ")
                conditions.append(Condition(what, how, value))  # type: ignore[arg-type]
        if context is None or nothing:
            return self.start(())
        wanted_now = context.names.wanted(conditions) if conditions else context.wanted
        self.start(self._table.rows(context.narrowed(wanted_now, columns.split())))
