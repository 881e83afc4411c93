"""The catalog's history, from its row versions: implements `fauna.shard.row_versions.CatalogVersions`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.shard.sqlite.history.versions import Versions

_STARTS: Final = "SELECT row_start FROM h_catalog_meta ORDER BY row_start"
_META: Final = "SELECT version, next_id FROM h_catalog_meta WHERE row_start <= ?1 AND row_end > ?1"
_ENTRIES: Final = "SELECT kind, schema, name, definition FROM h_catalog_entries WHERE row_start <= ?1 AND row_end > ?1"
_NAMED: Final = (
    "SELECT definition, row_start, row_end FROM h_catalog_entries "
    "WHERE kind = 'table' AND schema = ?1 AND name = ?2 ORDER BY row_start"
)
_NUMBERED: Final = (
    "SELECT schema, name, definition, row_start, row_end FROM h_catalog_entries "
    "WHERE kind = 'table' AND json_extract(definition, '$.id') = ?1 ORDER BY row_start"
)
_LAST: Final = (
    "SELECT schema, name, definition, row_end FROM h_catalog_entries WHERE kind = 'table' "
    "AND ?1 IN (json_extract(definition, '$.id'), json_extract(definition, '$.origin')) ORDER BY row_end DESC LIMIT 1"
)
_SINCE: Final = (
    "SELECT schema, name, definition FROM h_catalog_entries WHERE kind = 'table' AND row_start > ?2 "
    "AND ?1 IN (json_extract(definition, '$.id'), json_extract(definition, '$.origin')) ORDER BY row_start"
)
_DATABASES: Final = (
    "SELECT json_extract(definition, '$.generation'), row_start, row_end FROM h_catalog_entries "
    "WHERE kind = 'database' AND schema = ?1 AND row_end > ?2 ORDER BY row_start"
)
_BEFORE: Final = "SELECT definition FROM h_catalog_entries WHERE kind = 'table' AND schema = ?1 AND name = ?2 AND row_end = ?3"
_ONCE_SECURED: Final = (
    "SELECT schema, name, definition, max(row_end) FROM h_catalog_entries WHERE kind = 'table' "
    f"AND row_end < {CURRENT} AND json_extract(definition, '$.row_security') GROUP BY json_extract(definition, '$.id')"
)
_RETENTIONS: Final = (
    "SELECT json_extract(definition, '$.id'), json_extract(definition, '$.origin'), json_extract(definition, '$.retention'), "
    "schema, name, max(row_end) FROM h_catalog_entries WHERE kind = 'table' GROUP BY 1 ORDER BY 6"
)


class CatalogVersions:
    __slots__ = ("_versions",)

    def __init__(self, versions: Versions) -> None:
        self._versions = versions

    @property
    def count(self) -> int:
        return self._versions.defined.catalogs

    def starts(self) -> list[int]:
        return [int(row[0]) for row in self._versions.rows(_STARTS)]

    def rows_at(self, time_us: int) -> tuple[tuple[Any, ...], Sequence[tuple[Any, ...]]]:
        return self._versions.rows(_META, (time_us,))[0], self._versions.rows(_ENTRIES, (time_us,))

    def tables_named(self, schema: str, name: str) -> Sequence[tuple[str, int, int]]:
        return self._versions.rows(_NAMED, (schema, name))

    def definitions_of(self, table_id: int) -> Sequence[tuple[str, str, str, int, int]]:
        return self._versions.rows(_NUMBERED, (table_id,))

    def last_of_lineage(self, lineage: int) -> Sequence[tuple[str, str, str, int]]:
        return self._versions.rows(_LAST, (lineage,))

    def lineage_since(self, lineage: int, time_us: int) -> Sequence[tuple[str, str, str]]:
        return self._versions.rows(_SINCE, (lineage, time_us))

    def databases_named(self, schema: str, since_us: int) -> Sequence[tuple[int | None, int, int]]:
        return self._versions.rows(_DATABASES, (schema, since_us))

    def ended_at(self, schema: str, name: str, time_us: int) -> list[str]:
        return [str(row[0]) for row in self._versions.rows(_BEFORE, (schema, name, time_us))]

    def once_secured(self) -> Sequence[tuple[str, str, str, int]]:
        return self._versions.rows(_ONCE_SECURED) if self._versions.layouts("catalog_entries") else ()

    def last_retentions(self) -> Sequence[tuple[int, int | None, str | None, str, str, int]]:
        return self._versions.rows(_RETENTIONS) if self._versions.layouts("catalog_entries") else ()
