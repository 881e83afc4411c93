"""Row ownership after slots have moved, checked when a transaction that used an older slot map commits."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.sql.distribute.place import shard_of, spread_tables
from fauna.sqltypes import Row

KeyQuery = tuple[str, Callable[[Row], int]]


class CatalogRowOwnership:
    """The implementation of `shard.RowOwnership` for the current catalog."""

    def __init__(self, catalog: Callable[[], Catalog]) -> None:
        self._catalog: Final = catalog
        self._known: tuple[Catalog, dict[str, KeyQuery]] | None = None
        self._version = 0
        self.are_moving = False

    @property
    def version(self) -> int:
        return self._version

    def moved(self) -> None:
        """Note that the catalog has a new slot map."""
        self._version += 1

    def key_query(self, table: str) -> KeyQuery | None:
        catalog, known = self._catalog(), self._known
        if known is None or known[0] is not catalog:
            known = self._known = (catalog, {each.physical: _key_query(catalog, each) for each in spread_tables(catalog)})
        return known[1].get(table)


def _key_query(catalog: Catalog, table: Table) -> KeyQuery:
    placement = placement_of(table)
    names = ", ".join([column.physical for column in placement.columns]) or "_rowid_"
    return f"SELECT {names} FROM {table.physical} WHERE _rowid_ = ?1", shard_of(catalog, placement)
