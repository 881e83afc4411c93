"""Typed statements other than queries, which an engine's compiler translates into its SQL.

Their parameters come from a run's arguments; see `row_statements` for those that take a row's values.
"""

from __future__ import annotations

from fauna.catalog.schema import Column
from fauna.ir.expressions import BoundQuery, ParamSource, TableSource, Typed
from fauna.ir.row_statements import Insert
from fauna.nodes import immutable

Sets = tuple[tuple[Column, Typed], ...]
"""The assignments of SET, in order.  Columns set by ON UPDATE do not make a row count as changed."""


@immutable
class Computed:
    """A SELECT of one value, without a table."""

    value: Typed


@immutable
class Matching:
    """A SELECT of the rowids that a statement matches.  deletes: the statement deletes them, and is told if one is slow to
    delete.
    """

    source: TableSource
    where: Typed | None
    deletes: bool = False


@immutable
class Named:
    """A test of whether a rowid exists."""

    source: TableSource
    rowid: ParamSource


@immutable
class NewValues:
    """A SELECT of the rowid and new values of the first `rows_max` rows that an UPDATE matches."""

    source: TableSource
    values: tuple[Typed, ...]
    where: Typed | None
    rows_max: int


@immutable
class ChangedRow:
    """A SELECT of whether an UPDATE changes its single row, followed by the new values.  Their warnings are issued twice.

    finds  the rowid follows as the last column
    keys   with `finds`, assigned columns whose new values are left out; the rowid is NULL if one of them changes
    """

    source: TableSource
    sets: Sets
    where: Typed
    finds: bool = False
    keys: tuple[Column, ...] = ()


@immutable
class Update:
    """An UPDATE that counts matched and changed rows; an unchanged row is still locked."""

    source: TableSource
    sets: Sets
    where: Typed | None


@immutable
class Delete:
    """A DELETE.  returning: the RETURNING expressions."""

    source: TableSource
    where: Typed | None
    returning: tuple[Typed, ...] = ()


@immutable
class Upsert:
    """An INSERT that updates a conflicting row.  Its parameters follow the values of the new row.  The assignments see the
    new row as `excluded` and the existing one as `a0`.
    """

    insert: Insert
    sets: Sets


@immutable
class UpsertValues:
    """A SELECT of the values that an upsert would assign.  Its parameters follow the new row's values and the existing rowid."""

    insert: Insert
    sets: Sets


Statement = BoundQuery | Computed | Matching | Named | NewValues | ChangedRow | Update | Delete | Upsert | UpsertValues
