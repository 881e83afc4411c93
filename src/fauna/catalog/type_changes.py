"""The type changes that a column has gone through, by which its old row versions are converted as its rows were."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.catalog.schema import Column, Table, TypeChange
from fauna.catalog.values import keeps_values
from fauna.sqltypes import Kind

CHANGES_MAX: Final = 64
"""The most changes that a column records.  After those, values are converted directly to its latest type."""


def with_type_changes(old: Table, new: Table, time_zone: str) -> Table:
    """Return an altered table whose columns record their conversions.  time_zone: that of the altering session."""
    earlier = {column.number: column for column in old.columns}
    return replace(new, columns=tuple([_recorded(earlier.get(each.number, each), each, time_zone) for each in new.columns]))


def _recorded(old: Column, new: Column, time_zone: str) -> Column:
    changes, kinds = old.type_changes, {old.sql_type.kind, new.sql_type.kind}
    is_kept = keeps_values(old.sql_type, new.sql_type) and old.declared == new.declared
    converts = not (is_kept or new.generated and not new.stored)
    if converts and len(changes) < CHANGES_MAX:
        changes += (TypeChange(new.sql_type, time_zone if Kind.TIMESTAMP in kinds and len(kinds) > 1 else "UTC", new.declared),)
    return new if changes == new.type_changes else replace(new, type_changes=changes)


def changes_between(earlier: Column, later: Column) -> tuple[TypeChange, ...]:
    """Return the recorded changes from one definition of a column to a later one."""
    return later.type_changes[len(earlier.type_changes) :]
