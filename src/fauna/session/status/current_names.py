"""The names of the present catalog, as questions to information_schema look them up."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.schema import Catalog
from fauna.sql.information_schema.name_filters import Names


class CurrentNames:
    """Kept as long as the catalog stays: every question about one table finds it by them."""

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
