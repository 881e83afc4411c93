"""Application of a table's changes to its version tables."""

from __future__ import annotations

import json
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
        run: dict[object, DecodedChange] = {}  # changes of different rows, which are written together
        for change in changes:
            kind, _, key, _, statement = change
            if run and (kind >= RESET or key in run):
                self._write(connection, header, run, is_large=is_large)
            if kind < RESET:
                run[key] = change
            elif kind == SCHEMA:
                if (stage := self._stage(statement)) is not None:
                    self._enter(connection, stage)
            elif (layout := self._layout) is not None:
                self._prepare(connection, layout)
                connection.execute(f"DELETE FROM {layout.table} WHERE row_start = ? AND row_end = {CURRENT}", (header.time_us,))
                connection.execute(f"UPDATE {layout.table} SET row_end = ? WHERE row_end = {CURRENT}", (header.time_us,))
        self._write(connection, header, run, is_large=is_large)

    def _write(self, connection: apsw.Connection, header: Header, run: dict[object, DecodedChange], *, is_large: bool) -> None:
        """Apply changes of different rows, and empty `run`."""
        layout, time_us = self._layout, header.time_us
        if layout is not None and run:  # without a layout, the table is older than the chain
            self._prepare(connection, layout)
            ended = [change for change in run.values() if change[0] in (UPDATE, DELETE)]
            keys: list[tuple[Any, ...]] = [(time_us, json.dumps([change[2] for change in ended]))]
            if not (ended and layout.rowid):
                keys = [(time_us, *[change[3][at] for at in self._key_places]) for change in ended]
            # A version that the same commit has begun was never visible.
            for sql in (self._forget, self._end)[header.changes == 1 :] if keys else ():
                connection.executemany(sql, keys)
            begun = [(*change[4], time_us) for change in run.values() if change[4] is not None]
            connection.executemany(self._begin, begun, can_cache=not is_large)
        run.clear()

    def begin(self, connection: apsw.Connection, rows: Iterable[tuple[Any, ...]], time_us: int) -> None:
        """Begin versions that no change has written."""
        assert self._layout is not None
        self._prepare(connection, self._layout)
        connection.executemany(self._begin, [(*row, time_us) for row in rows], can_cache=False)

    def _stage(self, statement: str) -> Stage | None:
        return next(self._coming) if redefines(statement)[1] == self._name else None

    def _prepare(self, connection: apsw.Connection, layout: Layout) -> None:
        if layout is self._prepared:
            return
        for statement in self._history.creations(layout):
            connection.execute(statement)
        keys = (
            [f'"{layout.rowid}" IN (SELECT value FROM json_each(?))']
            if layout.rowid
            else [f'"{name}" IS ?' for name in layout.key]
        )
        current = " AND ".join([f"row_end = {CURRENT}", *keys])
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
