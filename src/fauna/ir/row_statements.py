"""What an engine is asked to do with one row after another, whose values are the parameters ?1, ?2 …

`columns` that are texts are physical names, among them `_rowid_`, a row's number, and the hidden row id of tables without an
integer as their key.
"""

from __future__ import annotations

from dataclasses import dataclass

from fauna.catalog.schema import Column, Index, Table
from fauna.ir.expressions import SessionValue, Typed

Referring = tuple[tuple[Table, Column], ...]


@dataclass(frozen=True, slots=True)
class Insert:
    """Values for `columns`; numbered: then the hidden row id.  returning: what is given of the row."""

    table: Table
    columns: tuple[Column, ...]
    numbered: bool = False
    returning: tuple[Typed, ...] = ()

    @property
    def width(self) -> int:
        """How many values a row has."""
        return len(self.columns) + self.numbered


@dataclass(frozen=True, slots=True)
class DeleteDuplicates:
    """The rows that have a value of one of the unique `keys`.

    given     the columns whose values are the parameters
    compares  tells of each whether it has all of these values
    """

    table: Table
    keys: tuple[Index, ...]
    given: tuple[Column, ...]
    compares: bool


@dataclass(frozen=True, slots=True)
class UpdateRow:
    """A row by its number, which comes first, then what `sets` computed.  It is counted if it changes."""

    table: Table
    sets: tuple[tuple[Column, Typed], ...]


@dataclass(frozen=True, slots=True)
class SetValues:
    """The same, known to change: the values of `columns`, then the row's number."""

    table: Table
    columns: tuple[Column, ...]


@dataclass(frozen=True, slots=True)
class SetReferences:
    """The row's number, then values of `columns`, which refer to another row; nothing is written when it has them.
    sources: the columns that they are from, and that row's table"""

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@dataclass(frozen=True, slots=True)
class DeleteRow:
    """A row by its number."""

    table: Table


@dataclass(frozen=True, slots=True)
class DeleteRows:
    """The rows whose numbers are in an array, as JSON."""

    table: Table


@dataclass(frozen=True, slots=True)
class AddRow:
    """A row as `ReadRow` and its like gave it on another shard."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadRow:
    """A row by its number."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadReturned:
    """What RETURNING gives of a row, by its number."""

    table: Table
    returning: tuple[Typed, ...]


@dataclass(frozen=True, slots=True)
class ReadRows:
    """The rows whose numbers are in an array, as JSON."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadTable:
    """All rows."""

    table: Table
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReadKey:
    """The numbers of the rows that have the given value of an index."""

    table: Table
    key: Index


@dataclass(frozen=True, slots=True)
class ReadEqual:
    """The numbers of the rows whose `columns` have the given values, by which rows refer to one another.
    sources: the columns that the values are from, with their table."""

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@dataclass(frozen=True, slots=True)
class ReadOther:
    """Whether another row than the one of the first parameter's number has these values of `columns`."""

    table: Table
    columns: tuple[Column, ...]


RowStatement = (
    Insert | DeleteDuplicates | UpdateRow | SetValues | SetReferences | DeleteRow | DeleteRows
    | AddRow | ReadRow | ReadReturned | ReadRows | ReadTable | ReadKey | ReadEqual | ReadOther
)  # fmt: skip


def is_on_update(value: Typed) -> bool:
    """Whether it is what ON UPDATE CURRENT_TIMESTAMP sets, which by itself changes no row."""
    return isinstance(value, SessionValue) and value.name == "on_update_now"
