"""Foreign keys that name their parents by lineage and column numbers, so that definitions of different times can be combined."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Catalog, ForeignKey, Table

_LINKED: Final = "\0"  # no database has this name


class Links:
    """The translation of foreign keys to that form and back."""

    def __init__(self) -> None:
        self._parents: dict[str, list[Table]] = {}  # the definitions that keys have named, by lineage

    def linked(self, table: Table, catalog: Catalog) -> Table:
        """Return a table of `catalog` with linked keys.  A key without a parent stays as it is."""
        return replace(table, foreign_keys=tuple([self._linked(key, catalog) for key in table.foreign_keys]))

    def _linked(self, key: ForeignKey, catalog: Catalog) -> ForeignKey:
        parent = catalog.referenced_by(key)
        if not isinstance(parent, Table):
            return key
        columns = [column for name in key.ref_columns if (column := parent.column(name)) is not None]
        if len(columns) != len(key.ref_columns):
            return key
        self._parents.setdefault(str(lineage(parent)), []).append(parent)
        numbers = tuple([str(column.number) for column in columns])
        return replace(key, ref_schema=_LINKED, ref_table=str(lineage(parent)), ref_columns=numbers)

    def named(self, key: ForeignKey, find: Callable[[int], Table | None]) -> ForeignKey:
        """Return a key with the names of the table that `find` gives for its lineage, or else with those that it had."""
        if not is_linked(key):
            return key
        found = find(int(key.ref_table))
        parents = [*([found] if found is not None else []), *self._parents[key.ref_table]]
        names = {str(column.number): column.name for parent in reversed(parents) for column in parent.columns}
        columns = tuple([names[number] for number in key.ref_columns])
        return replace(key, ref_schema=parents[0].schema, ref_table=parents[0].name, ref_columns=columns)


def is_linked(key: ForeignKey) -> bool:
    return key.ref_schema == _LINKED
