"""The tables that are sealed in blocks, and their row encodings.

A table's metadata is read on first use and cached until DDL changes it.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Final

from fauna.chain.encoding import text
from fauna.shard.sqlite.columns import Execute, is_without_rowid, read_columns
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.settings import EngineSettings

ANY: Final = ""
_NUMBERED: Final = re.compile(r"[a-z]+(\d+)", re.ASCII)
# The triggers of foreign keys do nothing during a replay.
_ACTIVE_TRIGGERS: Final = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND name NOT GLOB 'fk*'"


@dataclass(frozen=True, slots=True)
class RowLayout:
    """The row layout of a table. `columns` lists the stored columns, quoted and in order."""

    without_rowid: bool
    columns: str


def read_layout(execute: Execute, table: str) -> RowLayout:
    """Read the row layout of a table."""
    names = [f'"{column.name}"' for column in read_columns(execute, table).stored]
    return RowLayout(is_without_rowid(execute, table), ", ".join(names))


class SealedTables:
    """A cache of the metadata of sealed tables.

    names       the encoded name of each table seen so far; empty if it is not sealed
    redefined   the tables that the open transaction has redefined; `ANY` if any may be

    The pre-update hook must not use the write connection, so there the metadata is read from another one.
    """

    def __init__(self, execute: Execute, committed: Callable[[], Handle], settings: EngineSettings) -> None:
        """Start empty. `execute` runs on the write connection; `committed` returns a connection that reads the latest commit."""
        self._execute = execute
        self._committed = committed
        self._temporary_from = settings.temporary_from
        self._unsealed = settings.unsealed
        self.names: dict[str, bytes] = {}
        self._layouts: dict[str, RowLayout] = {}
        self._reals: dict[str, tuple[int, ...]] = {}  # positions of REAL columns that have a default
        self._plain: dict[str, bool] = {}
        self.redefined: set[str] = set()
        self._readers: dict[str, str | None] = {}

    def name(self, table: str) -> bytes:
        """Compute and cache a table's entry in `names`."""
        name = self.names[table] = text(table) if self.is_permanent(table) and table not in self._unsealed else b""
        return name

    def is_permanent(self, name: str) -> bool:
        """Return whether the table is neither the engine's own nor temporary."""
        if name.startswith(("fauna_", "sqlite_")):
            return False
        found = _NUMBERED.match(name)
        return found is None or int(found[1]) < self._temporary_from

    def layout(self, table: str) -> RowLayout:
        layout = self._layouts.get(table)
        if layout is None:
            layout = self._layouts[table] = read_layout(self._execute, table)
        return layout

    def readers(self, tables: Iterable[str]) -> dict[str, str | None]:
        """Return, for at least these tables, the query that selects a row by rowid in the form that blocks store.

        It is "" for an unsealed table, and None if the hook may show something other than the old and new row, or a trigger
        may add changes.
        """
        readers = self._readers
        for table in tables:
            if table not in readers:
                readers[table] = self._reader(table)
        return readers

    def _reader(self, table: str) -> str | None:
        if not (self.names.get(table) or self.name(table)):
            return ""
        columns = read_columns(self._execute, table).columns
        if self.redefined or not columns or any(column.computed for column in columns) or self.layout(table).without_rowid:
            return None
        if self._execute(f"{_ACTIVE_TRIGGERS} AND tbl_name = '{table}'").fetchall():
            return None
        return f'SELECT {self.layout(table).columns} FROM "{table}" WHERE rowid = ?'

    def layout_in_hook(self, table: str) -> RowLayout:
        """Return the `layout` from within the pre-update hook."""
        layout = self._layouts.get(table)
        if layout is None:
            committed = self._committed()
            layout = self._layouts[table] = read_layout(committed.connection.execute, table)
        return layout

    def is_plain_in_hook(self, table: str) -> bool:
        """Return whether the pre-update hook shows the table's rows as stored, by their rowids."""
        found = self._plain.get(table)
        if found is None:
            run = self._committed().connection.execute
            columns = read_columns(run, table).columns
            odd = any(column.virtual or column.declared == "REAL" and column.default for column in columns)
            found = self._plain[table] = bool(columns) and not odd and not is_without_rowid(run, table)
        return found

    def true_old(self, table: str, old: Any) -> Any:
        """Correct the hook's old values: for a row older than a REAL column, SQLite shows the default as written, even as an
        integer.
        """
        reals = self._reals.get(table)
        if reals is None:
            committed = self._committed()
            stored = read_columns(committed.connection.execute, table).stored
            reals = tuple([i for i, column in enumerate(stored) if column.declared == "REAL" and column.default])
            self._reals[table] = reals
        if not reals:
            return old
        values = list(old)
        for i in reals:
            if i < len(values) and isinstance(values[i], int):
                values[i] = float(values[i])
        return values

    # -- DDL

    def redefine(self, table: str) -> None:
        """Record that the open transaction has redefined the table, or a trigger of that name."""
        self.redefined.add(table)
        self._readers.clear()
        self._layouts.pop(table, None)
        self._reals.pop(table, None)
        self._plain.pop(table, None)

    def forget_redefined(self) -> None:
        """Drop the cached metadata of redefined tables, at the end of the transaction.

        The rest stays cached, because reading it again would make SQLite parse the whole schema.
        """
        if ANY in self.redefined:
            self._layouts.clear()
            self._reals.clear()
            self._plain.clear()
        for name in self.redefined:
            self._layouts.pop(name, None)
            self._reals.pop(name, None)
            self._plain.pop(name, None)
        self.redefined.clear()
        self._readers.clear()
