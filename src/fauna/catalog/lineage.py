"""The identity of a table over time.  ALTER and TRUNCATE may give it a new id, RENAME a new name; it stays the same table."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Literal, NamedTuple

from fauna.catalog.schema import Catalog, Table

GrantLevel = Literal["", "DATABASE", "SERVER"]


class Fate(NamedTuple):
    """The present state of a table that existed in the past.

    table  its current definition, or its last one if it was dropped
    level  the lowest grant level that still covers it: "DATABASE" if it was dropped and its name has been reused, "SERVER" if
           its database was dropped too
    """

    table: Table
    level: GrantLevel = ""

    @property
    def granted(self) -> Table:
        """The definition without the names that now mean other objects, so that no grant on those applies to it."""
        if not self.level:
            return self.table
        return replace(self.table, name="", schema=self.table.schema if self.level == "DATABASE" else "")


def dropped(last: Table, level: GrantLevel) -> Fate:
    """Return the fate of a dropped table.  A grant below `level` neither opens its history nor exempts from its policies."""
    return Fate(replace(last, row_security=replace(last.row_security, level=level)), level)


def lineage(table: Table) -> int:
    """Return the id that the table was created with."""
    return table.origin or table.id


def continues(earlier: Table, later: Table) -> bool:
    """Tell whether `later`, which took the place of `earlier`, is the same table.

    Older releases record no origin for TRUNCATE, and the first release none for ALTER, but both statements keep the creation
    time. An old CREATE OR REPLACE in the same second looks the same. A table with policies or secret columns is therefore
    continued only by an identical definition, so that a replacement cannot expose its history.
    """
    if lineage(earlier) == lineage(later):
        return True
    if earlier.origin or later.origin or earlier.created != later.created:
        return False
    is_protected = earlier.row_security.enabled or any(column.secret for column in earlier.columns)
    return not is_protected or replace(earlier, id=later.id, indexes=later.indexes) == later


def successors(before: Sequence[Table], after: Sequence[Table]) -> dict[int, int]:
    """Map each lineage that one commit of an older release continued under another id to that id.

    `before` and `after` are the definitions that the commit changed.
    """
    kept = {table.id for table in before} & {table.id for table in after}
    ended = {(table.schema, table.name): table for table in before if table.id not in kept}
    pairs = [(ended.get((table.schema, table.name)), table) for table in after if table.id not in kept and not table.origin]
    return {earlier.id: later.id for earlier, later in pairs if earlier and earlier.id < later.id and continues(earlier, later)}


def present_table(catalog: Catalog, then: Table) -> Table | None:
    """Find a table of the past in a later catalog."""
    named = catalog.table_by_id(then.id) or catalog.relation(then.schema, then.name)
    if isinstance(named, Table) and lineage(named) == lineage(then):
        return named
    return next((each for each in catalog.tables() if lineage(each) == lineage(then)), None)
