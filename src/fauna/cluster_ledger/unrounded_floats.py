"""FLOAT(M,D) and DOUBLE(M,D) values that their type does not allow.

MariaDB can give a column such a type without touching its values. Any later statement that copies the table rounds them, and
logs no rows for it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.catalog.values import rounds_floats
from fauna.sql.convert.store_numbers import float_putter
from fauna.sqltypes import Row

_ROWS_AT_ONCE: Final = 1000


def has_unrounded_floats(table: Table, read: Callable[[str, float], Sequence[Row]]) -> bool:
    """Tell whether a copy of the table would change such a value. `read` runs a query with one parameter."""
    columns = [each for each in table.columns if rounds_floats(each.sql_type) and (each.stored or not each.generated)]
    putters = [float_putter(each.sql_type, lambda: None) for each in columns]
    names = ", ".join([each.physical for each in columns])
    page = f"SELECT {names}, _rowid_ FROM {table.physical} WHERE _rowid_ > ?1 ORDER BY _rowid_ LIMIT {_ROWS_AT_ONCE}"
    last = float("-inf")
    while columns and (rows := read(page, last)):
        pairs = (pair for row in rows for pair in zip(putters, row, strict=False))
        if any(isinstance(value, float) and put(value) != value for put, value in pairs):
            return True
        assert isinstance(rows[-1][-1], int)
        last = rows[-1][-1]
    return False
