"""Translation of physical names into SQL names for findings."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import apsw

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite import store
from fauna.shard.sqlite.columns import read_columns
from fauna.sqltypes import Stored
from fauna.verification.findings import Stopped

_SHOWN_MAX: Final = 60
_SECRET: Final = frozenset({"accounts"})  # tables whose values are never shown


class Names:
    def __init__(self, catalog: Catalog | None) -> None:
        self._tables: dict[str, Table] = {table.physical: table for table in catalog.tables()} if catalog is not None else {}
        self._physical = {self.table(name): name for name in self._tables}

    def table(self, name: str) -> str:
        """Return database.table, or the physical name if the table has no SQL name."""
        found = self._tables.get(name)
        return f"{found.schema}.{found.name}" if found is not None else name

    def physical(self, label: str) -> str | None:
        """Return the physical name for a name that `table` returns."""
        return self._physical.get(label)

    def column(self, table: str, name: str) -> str:
        found = self._tables.get(table)
        if found is not None:
            return next((column.name for column in found.columns if column.physical == name), name)
        return name

    def key(self, table: str, columns: Sequence[str], keys: Sequence[int], row: Sequence[Stored]) -> str:
        """Format a row's key. `columns` are physical names, and `keys` the positions of the key columns."""
        return ", ".join([f"{self.column(table, columns[i])}={shown(row[i])}" for i in keys if i < len(row)])

    def difference(
        self, table: str, columns: Sequence[str], sealed: Sequence[Stored], stored: Sequence[Stored], other: str
    ) -> str:
        """Describe the columns in which the two rows differ. `other` is the noun for the source of `sealed`."""
        if len(sealed) != len(stored) or len(columns) != len(sealed):
            return f"the row has {len(stored)} columns, but {other} records {len(sealed)}"
        parts = []
        for name, before, after in zip(columns, sealed, stored, strict=True):
            if (type(before), before) != (type(after), after) and not (before != before and after != after):
                label = self.column(table, name)
                if self._is_dropped(table, name):
                    parts.append(f"the dropped column {name} differs from {other}")
                elif table in _SECRET:
                    parts.append(label)
                else:
                    parts.append(f"{label} is {shown(after)}, but {other} records {shown(before)}")
        return "; ".join(parts) or "the difference cannot be displayed"

    def _is_dropped(self, table: str, name: str) -> bool:
        found = self._tables.get(table)
        return found is not None and any(column.physical == name for column in found.dropped_columns)


def shown(value: Stored) -> str:
    if value is None:
        return "NULL"
    text = f"x'{value.hex()}'" if isinstance(value, bytes) else repr(value)
    return text if len(text) <= _SHOWN_MAX else f"{text[: _SHOWN_MAX - 1]}…"


def read_catalog(connection: apsw.Connection) -> Catalog | None:
    """Return the catalog, or None if it cannot be read."""
    try:
        meta: Any = connection.execute(store.LOAD_META).fetchall()[0]
        entries: Any = connection.execute(store.LOAD_ENTRIES).fetchall()
        return store.load(meta, entries)
    except Stopped:
        raise
    except Exception:  # noqa: BLE001 (whatever is wrong with it is found in its rows)
        return None


def keys_of(connection: apsw.Connection, table: str) -> tuple[list[str], list[int]]:
    """Return the stored columns of a table and the positions of its key columns (all, if it has no key)."""
    columns = read_columns(connection.execute, table)
    names = [column.name for column in columns.stored]
    return names, [names.index(name) for name in columns.key] or list(range(len(names)))
