"""What binding derives from a table's definition alone.  It is kept for the tables in use, because every statement needs it."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import ColumnRef, Slot, Typed
from fauna.sqltypes import ResultColumn

_TABLES_MAX: Final = 256
_ALIASES_MAX: Final = 8  # of one table


class TableColumns:
    """The columns of one table.

    places     the index of each named column in `references`, by its lower-case name
    invisible  the lower-case names of those that `*` leaves out
    secrets    the HASHED and ENCRYPTED ones, as database, table and name
    results    the result columns that show one, by its number, its name and its table's there, and whether it may be NULL
    stores     the converted literals for a column, with that column, which keeps the id in the key valid
    key_flags  PRI_KEY, UNIQUE_KEY and MULTIPLE_KEY, by the lower-case name of a column that has one
    row_sql    selects all of them by rowid, once the executor has needed that
    """

    __slots__ = ("_references", "invisible", "key_flags", "places", "results", "row_sql", "secrets", "stores", "table")

    def __init__(self, table: Table) -> None:
        self.table = table
        self.places = {name: place for place, name in enumerate([c.name.lower() for c in table.columns if c.name])}
        self.invisible = frozenset([c.name.lower() for c in table.columns if c.invisible])
        self.secrets = [(table.schema, table.name, c.name) for c in table.columns if c.secret]
        self.key_flags = _key_flags(table)
        self.row_sql = ""
        self.results: BoundedCache[tuple[int, str, str, bool], ResultColumn] = BoundedCache(4 * len(table.columns))
        self.stores: BoundedCache[Hashable, tuple[Column, Slot]] = BoundedCache(4 * len(table.columns))
        self._references: BoundedCache[tuple[str, str], tuple[tuple[str, Typed], ...]] = BoundedCache(_ALIASES_MAX)

    def references(self, alias: str, name: str) -> tuple[tuple[str, Typed], ...]:
        """Return the columns with their names.  alias, name: the table's in the engine's statement and in the client's."""
        found = self._references.get((alias, name))
        if found is None:
            table = self.table
            made = [(c.name, ColumnRef(c.sql_type, c.nullable, alias, c.physical, c.name, name, table, c)) for c in table.columns]
            found = self._references.put((alias, name), tuple(made))
        return found


_KEPT: Final[BoundedCache[int, TableColumns]] = BoundedCache(_TABLES_MAX)  # an entry keeps its table, and so its id, alive


def table_columns(table: Table) -> TableColumns:
    return _KEPT.get(id(table)) or _KEPT.put(id(table), TableColumns(table))


def _key_flags(table: Table) -> dict[str, tuple[bool, bool, bool]]:
    primary, unique, multiple = set[str](), set[str](), set[str]()
    for index in table.indexes:
        names = [part.column.lower() for part in index.parts]
        if index.kind == "PRIMARY":
            primary.update(names)
        else:
            (unique if index.kind == "UNIQUE" and len(names) == 1 else multiple).update(names[:1])
    return {name: (name in primary, name in unique, name in multiple) for name in primary | unique | multiple}
