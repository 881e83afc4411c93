"""Row statements: engine statements that run once per row, with the row's values as the parameters ?1, ?2 …

`columns` given as strings are physical names, including `_rowid_` and the hidden row id of tables without an integer key.
"""

from __future__ import annotations

from dataclasses import dataclass

from fauna.catalog.schema import Column, Index, Table
from fauna.ir.expressions import SessionValue, Typed

Referring = tuple[tuple[Table, Column], ...]


@dataclass(frozen=True, slots=True)
class Insert:
    """An INSERT of values for `columns`, followed by the hidden row id if `numbered`.  returning: the RETURNING expressions."""

    table: Table
    columns: tuple[Column, ...]
    numbered: bool = False
    returning: tuple[Typed, ...] = ()

    @property
    def width(self) -> int:
        """The number of values in a row."""
        return len(self.columns) + self.numbered


@dataclass(frozen=True, slots=True)
class DeleteDuplicates:
    """A DELETE of the rows that conflict on one of the unique `keys`.

    given     the columns whose values are the parameters
    compares  return for each deleted row whether it has all of these values
    """

    table: Table
    keys: tuple[Index, ...]
    given: tuple[Column, ...]
    compares: bool


@dataclass(frozen=True, slots=True)
class ReadIdentical:
    """A SELECT of what `delete` would return, for tables without RETURNING."""

    delete: DeleteDuplicates


@dataclass(frozen=True, slots=True)
class UpdateRow:
    """An UPDATE by rowid.  Parameters: the rowid, then the values computed by `sets`.  The row is counted if it changes."""

    table: Table
    sets: tuple[tuple[Column, Typed], ...]


@dataclass(frozen=True, slots=True)
class SetValues:
    """An UPDATE by rowid that is known to change the row.  Parameters: the values of `columns`, then the rowid."""

    table: Table
    columns: tuple[Column, ...]


@dataclass(frozen=True, slots=True)
class SetReferences:
    """An UPDATE of foreign key `columns`, skipped if they already have the values.  Parameters: the rowid, then the values.
    sources: the referenced columns and their table.
    """

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@dataclass(frozen=True, slots=True)
class DeleteRow:
    """A DELETE by rowid."""

    table: Table


@dataclass(frozen=True, slots=True)
class DeleteRows:
    """A DELETE of the rowids in a JSON array."""

    table: Table


@dataclass(frozen=True, slots=True)
class AddRow:
    """An INSERT of a row that `ReadRow` or a similar statement read on another shard."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadRow:
    """A SELECT by rowid."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadReturned:
    """A SELECT of the RETURNING expressions, by rowid."""

    table: Table
    returning: tuple[Typed, ...]


@dataclass(frozen=True, slots=True)
class ReadRows:
    """A SELECT of the rowids in a JSON array."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadTable:
    """A SELECT of all rows."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadKey:
    """A SELECT of the rowids that have the given value in an index."""

    table: Table
    key: Index


@dataclass(frozen=True, slots=True)
class ReadEqual:
    """A SELECT of the rowids whose foreign key `columns` have the given values.  sources: the columns that the values come
    from, and their table.
    """

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@dataclass(frozen=True, slots=True)
class ReadOther:
    """A test of whether a row other than the rowid in the first parameter has these values of `columns`."""

    table: Table
    columns: tuple[Column, ...]


RowStatement = (
    Insert | DeleteDuplicates | UpdateRow | SetValues | SetReferences | DeleteRow | DeleteRows
    | AddRow | ReadRow | ReadReturned | ReadRows | ReadTable | ReadKey | ReadEqual | ReadOther | ReadIdentical
)  # fmt: skip


def is_on_update(value: Typed) -> bool:
    """Return whether the value comes from ON UPDATE CURRENT_TIMESTAMP, which by itself changes no row."""
    return isinstance(value, SessionValue) and value.name == "on_update_now"
