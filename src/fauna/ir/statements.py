"""What an engine is asked to do, beside queries: typed, for its compiler to write in its own words.

The parameters of these come from a run's arguments; see `row_statements` for those that are given with each row.
"""

from __future__ import annotations

from dataclasses import dataclass

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import BoundQuery, ParamSource, TableSource, Typed
from fauna.ir.row_statements import Insert

Sets = tuple[tuple[Column, Typed], ...]
"""What SET assigns, in its order.  Columns that ON UPDATE sets do not make a changed row."""


@dataclass(frozen=True, slots=True)
class Computed:
    """One value, of no table."""

    value: Typed


@dataclass(frozen=True, slots=True)
class Matching:
    """The numbers of the rows that a statement is for.  deletes: it deletes them, and is told of one that is long work."""

    source: TableSource
    where: Typed | None
    deletes: bool = False


@dataclass(frozen=True, slots=True)
class Named:
    """Whether a row of this number is there."""

    table: Table
    rowid: ParamSource


@dataclass(frozen=True, slots=True)
class NewValues:
    """Of the first `rows_max` rows that an UPDATE is for, the number and the values that it would have."""

    source: TableSource
    values: tuple[Typed, ...]
    where: Typed | None
    rows_max: int


@dataclass(frozen=True, slots=True)
class ChangedRow:
    """Of the one row that an UPDATE is for, whether it changes, and then the new values.  What is said of these is said twice."""

    source: TableSource
    sets: Sets
    where: Typed


@dataclass(frozen=True, slots=True)
class Update:
    """Rows that match are counted, and those that change; one that does not is locked as it is."""

    source: TableSource
    sets: Sets
    where: Typed | None


@dataclass(frozen=True, slots=True)
class Delete:
    """returning: what is given of each row."""

    source: TableSource
    where: Typed | None
    returning: tuple[Typed, ...] = ()


@dataclass(frozen=True, slots=True)
class Upsert:
    """An INSERT that changes the row that is in its way.  Its parameters come behind the values of the new row, which is
    `excluded` to the assignments; the other one is `a0`."""

    insert: Insert
    sets: Sets


@dataclass(frozen=True, slots=True)
class UpsertValues:
    """What such an INSERT would set, of the row that is there.  Its parameters come behind the values of the new row, and the
    number of the other."""

    insert: Insert
    sets: Sets


Statement = BoundQuery | Computed | Matching | Named | NewValues | ChangedRow | Update | Delete | Upsert | UpsertValues
