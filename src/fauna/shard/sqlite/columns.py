"""A table's columns as SQLite has them, read from `PRAGMA table_xinfo` and `table_list`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import apsw

from fauna.nodes import immutable
from fauna.sqltypes import Stored

Execute = Callable[[str], apsw.Cursor]

_VIRTUAL: Final = 2
_STORED: Final = 3


@immutable
class Column:
    """A column in SQLite.

    declared  its declared type
    default   the SQL text of its value in rows that predate it; "" for NULL
    key       its position in the primary key, from 1; 0 if it is not in it
    virtual   it is not stored
    computed  it is generated, whether virtual or stored
    """

    name: str
    declared: str
    default: str
    key: int
    virtual: bool
    computed: bool


@immutable
class Columns:
    """The columns of a table; empty if the table does not exist."""

    columns: tuple[Column, ...]

    @property
    def stored(self) -> tuple[Column, ...]:
        """Return the stored columns in order: all but the VIRTUAL ones."""
        return tuple([column for column in self.columns if not column.virtual])

    @property
    def key(self) -> tuple[str, ...]:
        """Return the primary key's column names in key order."""
        return tuple([column.name for column in sorted(self.columns, key=lambda column: column.key) if column.key])

    @property
    def rowid(self) -> str:
        """Return the column that is the rowid, or "". Not valid for tables WITHOUT ROWID."""
        keyed = [column for column in self.columns if column.key]
        return keyed[0].name if len(keyed) == 1 and keyed[0].declared.upper() == "INTEGER" else ""


def read_columns(execute: Execute, table: str) -> Columns:
    rows: list[Any] = execute(f'PRAGMA table_xinfo("{table}")').fetchall()
    return Columns(tuple([
        Column(str(name), str(declared), str(default or ""), int(key), hidden == _VIRTUAL, hidden in (_VIRTUAL, _STORED))
        for _, name, declared, _, default, key, hidden in rows
    ]))  # fmt: skip


def value_before(execute: Execute, column: Column) -> Stored:
    """Return a column's value in rows that predate it. REAL columns have no negative zero."""
    if not column.default:
        return None
    value: Any = execute(f"SELECT {column.default}").fetchall()[0][0]
    return float(value) + 0.0 if column.declared == "REAL" and value is not None else value


def is_without_rowid(execute: Execute, table: str) -> bool:
    # Read to the end: no table can be dropped while a query is open.
    rows: list[Any] = execute(f'PRAGMA main.table_list("{table}")').fetchall()
    return any(row[4] for row in rows)
