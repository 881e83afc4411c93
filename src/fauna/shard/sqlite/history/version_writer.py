"""Application of a table's changes to its version tables."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import apsw

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain.encoding import DELETE, RESET, SCHEMA, UPDATE, Header
from fauna.shard.sqlite.history.layouts import Layout, Stage, TableHistory, redefines
from fauna.shard.sqlite.history.reading import DecodedChange


class VersionWriter:
    """A writer that continues after a block. Its caller provides the transactions."""

    def __init__(self, name: str, history: TableHistory, height: int) -> None:
        self._name, self._history = name, history
        self._coming = iter([each for each in history.stages if each.height > height])
        self._layout = next((each.layout for each in history.stages[::-1] if each.height <= height and each.layout), None)
        self._prepared: Layout | None = None

    def skip(self, changes: Iterable[DecodedChange]) -> None:
        """Pass over changes that have been applied before."""
        for kind, _, _, _, statement in changes:
            if kind == SCHEMA and (stage := self._stage(statement)) is not None:
                self._layout = stage.layout or self._layout

    def apply(self, connection: apsw.Connection, header: Header, changes: Iterable[DecodedChange], *, is_large: bool) -> None:
        """Apply changes of a block. `is_large`: their values should not stay in the statement cache."""
        execute, time_us = connection.cursor().execute, header.time_us
        for kind, _, key, before, after in changes:
            if kind == SCHEMA:
                if (stage := self._stage(after)) is not None:
                    self._enter(connection, stage)
                continue
            if (layout := self._layout) is None:
                continue  # the table is older than the chain
            if layout is not self._prepared:
                self._prepare(connection, layout)
            if kind == RESET:
                execute(f"DELETE FROM {layout.table} WHERE row_start = ? AND row_end = {CURRENT}", (time_us,))
                execute(f"UPDATE {layout.table} SET row_end = ? WHERE row_end = {CURRENT}", (time_us,))
            elif kind == UPDATE or kind == DELETE:
                keys = (time_us, key) if layout.rowid else (time_us, *[before[at] for at in self._key_places])
                if header.changes > 1:  # a version that the same commit has begun was never visible
                    execute(self._forget, keys)
                execute(self._end, keys)
            if after is not None:
                execute(self._begin, (*after, time_us), can_cache=not is_large)

    def begin(self, connection: apsw.Connection, rows: Iterable[tuple[Any, ...]], time_us: int) -> None:
        """Begin versions that no change has written."""
        assert self._layout is not None
        self._prepare(connection, self._layout)
        connection.executemany(self._begin, [(*row, time_us) for row in rows], can_cache=False)

    def _stage(self, statement: str) -> Stage | None:
        return next(self._coming) if redefines(statement)[1] == self._name else None

    def _prepare(self, connection: apsw.Connection, layout: Layout) -> None:
        for statement in self._history.creations(layout):
            connection.execute(statement)
        current = " AND ".join([f"row_end = {CURRENT}", *[f'"{name}" IS ?' for name in layout.key]])
        self._begin = f"INSERT INTO {layout.table} VALUES ({'?, ' * len(layout.columns)}?, {CURRENT})"
        self._end = f"UPDATE {layout.table} SET row_end = ? WHERE {current}"
        self._forget = f"DELETE FROM {layout.table} WHERE row_start = ? AND {current}"
        self._key_places = [layout.columns.index(name) for name in layout.key]
        self._prepared = layout

    def _enter(self, connection: apsw.Connection, stage: Stage) -> None:
        old, new = self._layout, stage.layout
        if new is None:
            return  # the RESET that follows a DROP ends the versions
        self._layout = new
        if old is not None and stage.verb == "ALTER":
            self._prepare(connection, old)
            self._prepare(connection, new)
            _carry_over(connection, old, new, stage.time_us)


def _carry_over(connection: apsw.Connection, old: Layout, new: Layout, time_us: int) -> None:
    """End the versions of a table's rows and begin new ones with the added columns."""
    added = new.defaults[len(old.columns) :]
    values = ", ".join([*[f'"{name}"' for name in old.columns], *"?" * len(added)])
    # Versions written by the same transaction are carried over too, unless they are already in the right table.
    earlier = f"row_end = {CURRENT} AND row_start {'<' if old.table == new.table else '<='} {time_us}"
    connection.execute(f"INSERT INTO {new.table} SELECT {values}, {time_us}, {CURRENT} FROM {old.table} WHERE {earlier}", added)
    if old.table != new.table:
        connection.execute(f"DELETE FROM {old.table} WHERE row_end = {CURRENT} AND row_start = {time_us}")
    connection.execute(f"UPDATE {old.table} SET row_end = {time_us} WHERE row_end = {CURRENT} AND row_start < {time_us}")
