"""Which tables are sealed in blocks, and how their rows are encoded.

How a table is gets read when it is first needed, and kept until a definition changes it.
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


@dataclass(frozen=True, slots=True)
class RowLayout:
    """columns: the stored ones, quoted, in order."""

    without_rowid: bool
    columns: str


def read_layout(execute: Execute, table: str) -> RowLayout:
    """How rows of a table are encoded."""
    names = [f'"{column.name}"' for column in read_columns(execute, table).stored]
    return RowLayout(is_without_rowid(execute, table), ", ".join(names))


class SealedTables:
    """names       of tables that were asked for, encoded; empty: it is not sealed
    redefined   those that the open transaction has defined anew; `ANY`: any of them may be

    In the pre-update hook the writing connection may not be used: there a table is read from another one."""

    def __init__(self, execute: Execute, committed: Callable[[], Handle], settings: EngineSettings) -> None:
        """execute: on the writing connection; committed: a connection that reads what was committed last."""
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
        """For `names`, which has it from then on."""
        name = self.names[table] = text(table) if self.is_lasting(table) and table not in self._unsealed else b""
        return name

    def is_lasting(self, name: str) -> bool:
        """Whether it is neither the engine's own nor temporary."""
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
        """For these at least, what selects a row by its rowid as blocks have it; "": blocks have none of its rows.  None: the
        hook may show something else than a row before and after, or a trigger may add to it."""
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
        if self._execute(f"SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = '{table}'").fetchall():
            return None
        return f'SELECT {self.layout(table).columns} FROM "{table}" WHERE rowid = ?'

    def layout_in_hook(self, table: str) -> RowLayout:
        """As `layout`."""
        layout = self._layouts.get(table)
        if layout is None:
            committed = self._committed()
            layout = self._layouts[table] = read_layout(committed.connection.execute, table)
        return layout

    def is_plain_in_hook(self, table: str) -> bool:
        """Whether the pre-update hook shows its rows as they are stored, by their rowids."""
        found = self._plain.get(table)
        if found is None:
            run = self._committed().connection.execute
            columns = read_columns(run, table).columns
            odd = any(column.virtual or column.declared == "REAL" and column.default for column in columns)
            found = self._plain[table] = bool(columns) and not odd and not is_without_rowid(run, table)
        return found

    def true_old(self, table: str, old: Any) -> Any:
        """The values before, as the hook has them; SQLite shows the default of a REAL column, in a row that is older than the
        column, as it is written in the definition, be it an integer."""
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

    # -- definitions

    def redefine(self, table: str) -> None:
        """The open transaction has defined it, or a trigger of that name, anew."""
        self.redefined.add(table)
        self._readers.clear()
        self._layouts.pop(table, None)
        self._reals.pop(table, None)
        self._plain.pop(table, None)

    def forget_redefined(self) -> None:
        """The transaction is over: how the tables are that it has defined anew is read anew.  Of the others it stays known: to
        ask for it would have SQLite read every definition there is."""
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
