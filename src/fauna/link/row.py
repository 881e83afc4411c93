"""The SDK's rows: tuples whose values can also be read by column name.

    row[0]    row["id"]    row.total    id, total = row    dict(row)

Each set of column names has one class, made once, so that `row.total` is one call.  A column
called `count` or `index` is reached by its name too (it hides the tuple's method); one called `keys`, or with a leading
underscore, only as row["keys"].  Of two columns with one name, the first is found by name; both by position.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Any, ClassVar

from fauna.link.value_types import ValueType, float_rounding

SHAPES_MAX = 4096


class Row(tuple[Any, ...]):
    """A result row; see the module docstring."""

    __slots__ = ()
    # pandas and Polars take the column names from a row that has these members of a named tuple.
    _fields: ClassVar[tuple[str, ...]] = ()
    _field_defaults: ClassVar[dict[str, Any]] = {}
    _positions: ClassVar[dict[str, int]] = {}

    def __getitem__(self, key: Any) -> Any:
        if key.__class__ is str:
            try:
                return tuple.__getitem__(self, self._positions[key])
            except KeyError:
                raise KeyError(self._unknown(str(key))) from None
        return tuple.__getitem__(self, key)

    def __getattr__(self, name: str) -> Any:
        position = self._positions.get(name)
        if position is None:
            raise AttributeError(self._unknown(name))
        return tuple.__getitem__(self, position)

    def keys(self) -> tuple[str, ...]:
        """Return the column names, which makes `dict(row)` work."""
        return self._fields

    def _replace(self, /, **changes: Any) -> Row:
        """Return a copy with other values for these columns."""
        values = list(self)
        for name, value in changes.items():
            if name not in self._positions:
                raise TypeError(self._unknown(name))
            values[self._positions[name]] = value
        return type(self)(values)

    def _unknown(self, name: str) -> str:
        import difflib

        near = difflib.get_close_matches(name, self._fields, n=1)
        return f"no column {name!r}" + (f"; did you mean {near[0]!r}?" if near else f" in {', '.join(self._fields)}")

    def __repr__(self) -> str:
        return "Row(" + ", ".join(f"{n}={v!r}" for n, v in zip(self._fields, self, strict=True)) + ")"

    def __reduce__(self) -> tuple[Any, ...]:
        return _restored, (self._fields, tuple(self))


def _restored(names: tuple[str, ...], values: tuple[Any, ...]) -> Row:
    return row_class(names)(values)


@lru_cache(maxsize=SHAPES_MAX)
def row_class(names: tuple[str, ...], *, has_attributes: bool = False) -> type[Row]:
    """Return the row class for these column names."""
    positions: dict[str, int] = {}
    for position, name in enumerate(names):
        positions.setdefault(name, position)
    body: dict[str, Any] = {"_fields": names, "_positions": positions} | ({} if has_attributes else {"__slots__": ()})
    body["__annotations__"] = {}  # Polars would take those of Row for the columns
    for name, position in positions.items():
        if name.isidentifier() and not name.startswith("_") and name != "keys":
            body[name] = _column(position)
    return type("Row", (Row,), body)


def row_maker(names: tuple[str, ...], types: tuple[ValueType, ...]) -> Callable[[Iterable[Any]], Row]:
    """Return the function that makes a Row from a link's row. A Row with rounded FLOATs keeps the exact ones for `unrounded`."""
    rounded = float_rounding(types)
    if rounded is None:
        return row_class(names)
    kind = row_class(names, has_attributes=True)

    def make(values: Any) -> Row:
        row = kind(rounded(values))
        row.__dict__["_unrounded"] = values
        return row

    return make


def unrounded(rows: Sequence[Row], types: tuple[ValueType, ...]) -> Sequence[Sequence[Any]]:
    """Return the rows with all digits of their FLOATs."""
    return rows if float_rounding(types) is None else [getattr(row, "_unrounded", row) for row in rows]


def _column(position: int) -> property:
    get = tuple.__getitem__  # not row[…], which is overridden and slower
    return property(lambda row: get(row, position))


class Rows(list[Row]):
    """The result of `db.query`: a list of rows with the statement's status.

    rowcount   rows changed by INSERT, UPDATE and DELETE (MySQL's affected rows), otherwise the number of rows in the list
    lastrowid  the AUTO_INCREMENT value of the first inserted row, or 0
    warnings   the warning count; SHOW WARNINGS lists them
    columns    the column names, or () for a statement without a result set
    """

    __slots__ = ("_types", "columns", "lastrowid", "rowcount", "warnings")
    _types: tuple[ValueType, ...]
    columns: tuple[str, ...]
    lastrowid: int
    rowcount: int
    warnings: int

    def first(self) -> Row | None:
        """Return the first row, or None if there is none."""
        return self[0] if self else None

    def scalar(self) -> Any:
        """Return the first value of the first row, or None if there is no row."""
        return self[0][0] if self else None

    def dicts(self) -> list[dict[str, Any]]:
        """Return each row as a dict."""
        return [dict(zip(self.columns, row, strict=True)) for row in self]

    def df(self) -> Any:
        """Return the rows as a pandas DataFrame."""
        from fauna.link.frames import data_frame

        return data_frame(unique_names(self.columns), self._types, unrounded(self, self._types))

    def arrow(self) -> Any:
        """Return the rows as a pyarrow Table."""
        from fauna.link.frames import arrow_table

        return arrow_table(unique_names(self.columns), self._types, unrounded(self, self._types))

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        return self.arrow().__arrow_c_stream__(requested_schema)

    def _repr_html_(self) -> str | None:
        from fauna.link.display import html_table

        return html_table(self.columns, self, len(self)) if self.columns else None


def unique_names(given: Sequence[str]) -> list[str]:
    """Return the names with `_2`, `_3` and so on after repeated ones, because a JSON object keeps one value per name."""
    names = list(given)
    for place, name in enumerate(given):
        if name in names[:place]:
            names[place] = next(other for number in itertools.count(2) if (other := f"{name}_{number}") not in names)
    return names
