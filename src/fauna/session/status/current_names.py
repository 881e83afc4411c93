"""The name index of the current catalog, for information_schema lookups."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.schema import Catalog
from fauna.sql.information_schema.name_filters import Names


class CurrentNames:
    """A name index, cached until the catalog changes.  Queries about a single table use it."""

    def __init__(self, catalog: Callable[[], Catalog]) -> None:
        self._catalog = catalog
        self._names = Names(catalog())

    def of(self, catalog: Catalog) -> Names:
        names = self._names
        if names.catalog is not catalog:
            names = Names(catalog)
            if catalog is self._catalog():
                self._names = names
        return names
