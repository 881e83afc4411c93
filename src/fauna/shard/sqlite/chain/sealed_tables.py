"""The tables that are sealed in blocks, and their row encodings.

A table's metadata is read on first use and cached until DDL changes it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fauna.chain.encoding import text
from fauna.nodes import immutable
from fauna.shard.sqlite.columns import Execute, is_without_rowid, read_columns
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.settings import EngineSettings

ANY: Final = ""


@immutable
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
        self.settings = settings
        self.names: dict[str, bytes] = {}
        self._layouts: dict[str, RowLayout] = {}
        self._reals: dict[str, tuple[int, ...]] = {}  # positions of REAL columns that have a default
        self.redefined: set[str] = set()

    def name(self, table: str) -> bytes:
        """Compute and cache a table's entry in `names`."""
        name = self.names[table] = text(table) if self.settings.is_sealed(table) else b""
        return name

    def layout(self, table: str) -> RowLayout:
        layout = self._layouts.get(table)
        if layout is None:
            layout = self._layouts[table] = read_layout(self._execute, table)
        return layout

    def layout_in_hook(self, table: str) -> RowLayout:
        """Return the `layout` from within the pre-update hook."""
        layout = self._layouts.get(table)
        if layout is None:
            committed = self._committed()
            layout = self._layouts[table] = read_layout(committed.connection.execute, table)
        return layout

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
        self._layouts.pop(table, None)
        self._reals.pop(table, None)

    def forget_redefined(self) -> None:
        """Drop the cached metadata of redefined tables, at the end of the transaction.

        The rest stays cached, because reading it again would make SQLite parse the whole schema.
        """
        if ANY in self.redefined:
            self._layouts.clear()
            self._reals.clear()
        for name in self.redefined:
            self._layouts.pop(name, None)
            self._reals.pop(name, None)
        self.redefined.clear()
