"""Row statements: engine statements that run once per row, with the row's values as the parameters ?1, ?2 …

`columns` given as strings are physical names, including `_rowid_` and the hidden row id of tables without an integer key.
"""

from __future__ import annotations

from fauna.catalog.schema import Column, Index, Table
from fauna.ir.expressions import SessionValue, Typed
from fauna.nodes import immutable

Referring = tuple[tuple[Table, Column], ...]


@immutable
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


@immutable
class DeleteDuplicates:
    """A DELETE of the rows that conflict on one of the unique `keys`.

    given     the columns whose values are the parameters
    compares  return for each deleted row whether it has all of these values
    """

    table: Table
    keys: tuple[Index, ...]
    given: tuple[Column, ...]
    compares: bool


@immutable
class ReadIdentical:
    """A SELECT of what `delete` would return, for tables without RETURNING."""

    delete: DeleteDuplicates


@immutable
class UpdateRow:
    """An UPDATE by rowid.  Parameters: the rowid, then the values computed by `sets`.  The row is counted if it changes."""

    table: Table
    sets: tuple[tuple[Column, Typed], ...]


@immutable
class SetValues:
    """An UPDATE by rowid that is known to change the row.  Parameters: the values of `columns`, then the rowid."""

    table: Table
    columns: tuple[Column, ...]


@immutable
class SetReferences:
    """An UPDATE of foreign key `columns`, skipped if they already have the values.  Parameters: the rowid, then the values.
    sources: the referenced columns and their table.
    """

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@immutable
class DeleteRow:
    """A DELETE by rowid."""

    table: Table


@immutable
class DeleteRows:
    """A DELETE of the rowids in a JSON array."""

    table: Table


@immutable
class AddRow:
    """An INSERT of a row that `ReadRow` or a similar statement read on another shard."""

    table: Table
    columns: tuple[str, ...]


@immutable
class ReadRow:
    """A SELECT by rowid."""

    table: Table
    columns: tuple[str, ...]


@immutable
class ReadReturned:
    """A SELECT of the RETURNING expressions, by rowid."""

    table: Table
    returning: tuple[Typed, ...]


@immutable
class ReadRows:
    """A SELECT of the rowids in a JSON array."""

    table: Table
    columns: tuple[str, ...]


@immutable
class ReadTable:
    """A SELECT of all rows."""

    table: Table
    columns: tuple[str, ...]


@immutable
class ReadKey:
    """A SELECT of the rowids that have the given value in an index.  on_cluster: MariaDB's collations apply."""

    table: Table
    key: Index
    on_cluster: bool = False


@immutable
class ReadEqual:
    """A SELECT of the rowids whose foreign key `columns` have the given values.  sources: the columns that the values come
    from, and their table.
    """

    table: Table
    columns: tuple[Column, ...]
    sources: Referring


@immutable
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
