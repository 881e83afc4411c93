"""Version tables: the tables that hold row versions, their layouts, and the statements that write to them."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from typing import Final

import apsw

from fauna.catalog.sqlite.dropped_columns import DROP_MARKER
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.nodes import immutable, mutable
from fauna.shard.sqlite.columns import read_columns, value_before
from fauna.shard.sqlite.connection import Configure

TABLE_DEFINITION: Final = re.compile(r"\s*(CREATE|ALTER|DROP) TABLE (?:IF (?:NOT )?EXISTS )?\"?(\w+)")
_INDEX: Final = re.compile(r"\s*CREATE UNIQUE INDEX \"?(\w+)\"? ON \"?(\w+)")
_DROP_INDEX: Final = re.compile(r"\s*DROP INDEX (?:IF EXISTS )?\"?(\w+)")


@immutable
class Layout:
    """A table's columns during the period from `row_start` to `row_end` (`CURRENT` if it has not ended).

    `name` is the physical table name, and `columns` are the columns of its versions, in order.
    """

    name: str
    columns: tuple[str, ...]
    row_start: int
    row_end: int

    @property
    def table(self) -> str:
        """Return the name of the version table."""
        return versions_table(self.name, len(self.columns))


def versions_table(name: str, columns: int) -> str:
    return f"h{name[1:]}_{columns}" if _is_user_table(name) else f"h_{name}"


def _is_user_table(name: str) -> bool:
    return name[0] == "t" and name[1:].isdigit()


@mutable
class Target:
    """The statements that write the versions of one layout. Their parameters are times and the row's key."""

    insert: str
    close: str
    forget: str  # deletes a version that began at the same time
    close_all: str
    forget_all: str
    key_positions: tuple[int, ...]  # positions of the key columns; empty: the change's own key


class VersionTables:
    """The version tables of one shard.

    layouts   each table's layouts, oldest first
    current   the cached `current_target` of each table
    """

    def __init__(self, connection: apsw.Connection, configure: Configure) -> None:
        """Use `connection` to the row versions file. `configure` registers the functions and collations that definitions use."""
        self._connection = connection
        self._configure = configure
        self.layouts: dict[str, list[Layout]] = {}
        self.current: dict[str, Target] = {}
        self._targets: dict[str, Target] = {}
        self._shadow = self._open_shadow()

    def _open_shadow(self) -> apsw.Connection:
        """Open an in-memory database with the tables' definitions and no rows."""
        shadow = apsw.Connection(":memory:")
        self._configure(shadow)
        for (statement,) in self._connection.execute("SELECT statement FROM fauna_schema ORDER BY id"):
            shadow.execute(str(statement))
        return shadow

    def forget(self) -> None:
        """Discard the cached state after the file has changed. Call `read_layouts` next, unless the file is empty."""
        self._targets.clear()
        self.current.clear()
        self.layouts.clear()
        self._shadow.close(True)
        self._shadow = self._open_shadow()

    def read_layouts(self) -> None:
        self.layouts.clear()
        for name, names, row_start, row_end in self._connection.execute(
            "SELECT name, names, row_start, row_end FROM fauna_layouts ORDER BY row_start"
        ):
            layout = Layout(str(name), tuple(json.loads(str(names))), int(row_start), int(row_end))
            self.layouts.setdefault(layout.name, []).append(layout)

    def close(self) -> None:
        self._shadow.close(True)

    # -- DDL

    def define(self, statement: str, time_us: int) -> None:
        """Apply a DDL statement that ran at this time."""
        table, index, goes = TABLE_DEFINITION.match(statement), _INDEX.match(statement), _DROP_INDEX.match(statement)
        self.current.clear()
        if table is not None and not table[2].endswith("_guard"):
            self._remember(statement)
            self._change_layout(table[1], table[2], time_us)
        elif (marker := DROP_MARKER.match(statement)) is not None:
            self._change_layout("ALTER", marker[1], time_us)
        elif index is not None:
            self._remember(statement)
            self._index(index[1], index[2])
        elif goes is not None and self._has_index(goes[1]):
            self._remember(statement)  # its name may be reused; the version table keeps its index for lookups

    def _change_layout(self, verb: str, name: str, time_us: int) -> None:
        known = self.layouts.setdefault(name, [])
        if known and known[-1].row_end == CURRENT and verb != "CREATE":
            self._end_layout(known, time_us)
        if verb != "DROP" and not (known and known[-1].row_end == CURRENT):
            self._begin_layout(name, known, time_us)
        if verb == "ALTER" and len(known) > 1:
            self._carry_over(known[-2], known[-1], time_us)

    def _has_index(self, name: str) -> bool:
        """Return whether the index is recorded. Only unique indexes are."""
        return bool(self._shadow.execute("SELECT 1 FROM sqlite_schema WHERE type = 'index' AND name = ?", (name,)).fetchall())

    def _remember(self, statement: str) -> None:
        self._shadow.execute(statement)
        self._connection.execute("INSERT INTO fauna_schema (statement) VALUES (?)", (statement,))

    def _end_layout(self, known: list[Layout], time_us: int) -> None:
        layout = known[-1]
        known[-1] = Layout(layout.name, layout.columns, layout.row_start, time_us)
        self._connection.execute(
            "UPDATE fauna_layouts SET row_end = ? WHERE name = ? AND row_start = ?", (time_us, layout.name, layout.row_start)
        )

    def _begin_layout(self, name: str, known: list[Layout], time_us: int) -> None:
        stored = read_columns(self._shadow.execute, name).stored
        layout = Layout(name, tuple(column.name for column in stored), time_us, CURRENT)
        known.append(layout)
        self._connection.execute(
            "INSERT OR REPLACE INTO fauna_layouts VALUES (?, ?, ?, ?, ?)",
            (name, len(layout.columns), json.dumps(layout.columns), time_us, CURRENT),
        )
        columns = []
        for column in stored:
            collation = self._shadow.column_metadata("main", name, column.name)[1]
            collate = f" COLLATE {collation}" if collation != "BINARY" else ""
            columns.append(f'"{column.name}" {column.declared or "ANY"}{collate}')
        text = ", ".join([*columns, "row_start INTEGER NOT NULL", "row_end INTEGER NOT NULL"])
        self._connection.execute(f"CREATE TABLE IF NOT EXISTS {layout.table} ({text}) STRICT")
        keys = self._keys(layout)
        self._make_index(layout.table, keys)
        for row in self._shadow.execute(f'PRAGMA index_list("{name}")').fetchall():
            if row[3] == "c" and row[2]:
                self._index(str(row[1]), name)

    def _carry_over(self, old: Layout, new: Layout, time_us: int) -> None:
        """End the versions of a table's rows and begin new ones with the added columns."""
        known = {column.name: column for column in read_columns(self._shadow.execute, new.name).stored}
        added = [value_before(self._shadow.execute, known[name]) for name in new.columns[len(old.columns) :]]
        columns = ", ".join([f'"{name}"' for name in old.columns])
        marks = "".join([", ?"] * len(added))
        # Versions written by the same transaction are carried over too, unless they are already in the right table.
        earlier = "row_end = ? AND row_start < ?" if old.table == new.table else "row_end = ? AND row_start <= ?"
        self._connection.execute(
            f"INSERT INTO {new.table} SELECT {columns}{marks}, ?, ? FROM {old.table} WHERE {earlier}",
            (*added, time_us, CURRENT, CURRENT, time_us),
        )
        if old.table != new.table:
            self._connection.execute(f"DELETE FROM {old.table} WHERE row_end = ? AND row_start = ?", (CURRENT, time_us))
        self._connection.execute(
            f"UPDATE {old.table} SET row_end = ? WHERE row_end = ? AND row_start < ?", (time_us, CURRENT, time_us)
        )

    def _index(self, index: str, table: str) -> None:
        layouts = self.layouts.get(table)
        if not layouts:
            return
        columns = self._shadow.execute(f'PRAGMA index_xinfo("{index}")').fetchall()
        parts = [f'"{row[2]}"' for row in columns if row[5] and row[1] is not None and int(row[1]) >= 0]
        if len(parts) == sum(1 for row in columns if row[5]) and all(part.strip('"') in layouts[-1].columns for part in parts):
            self._make_index(layouts[-1].table, parts)

    def _make_index(self, table: str, parts: Sequence[str]) -> None:
        """Create an index named after its columns, because a table's index name may be reused for other columns."""
        name = "_".join([table, *(part.strip('"') for part in parts)])
        columns = ", ".join([*parts, "row_end", "row_start"])
        self._connection.execute(f'CREATE INDEX IF NOT EXISTS "{name}" ON {table} ({columns})')

    def _keys(self, layout: Layout) -> list[str]:
        """Return the columns that identify a row: the rowid or primary key, or all columns if there is neither."""
        return [f'"{name}"' for name in read_columns(self._shadow.execute, layout.name).key or layout.columns]

    # -- writing

    def current_target(self, table: str) -> Target | None:
        """Compute and cache a table's entry in `current`. Return None for an unknown table."""
        layouts = self.layouts.get(table)
        if not layouts:
            return None
        target = self.current[table] = self.target(layouts[-1])
        return target

    def target(self, layout: Layout) -> Target:
        target = self._targets.get(layout.table)
        if target is None:
            keys = self._keys(layout) if layout.row_end == CURRENT else []
            table = layout.table
            condition = " AND ".join([f"{key} IS ?" for key in keys]) or "0"
            marks = ", ".join("?" * (len(layout.columns) + 2))
            rowid = read_columns(self._shadow.execute, layout.name).rowid
            positions = () if rowid else tuple(layout.columns.index(key.strip('"')) for key in keys)
            target = Target(
                f"INSERT INTO {table} VALUES ({marks})",
                f"UPDATE {table} SET row_end = ? WHERE row_end = ? AND {condition}",
                f"DELETE FROM {table} WHERE row_start = ? AND row_end = ? AND {condition}",
                f"UPDATE {table} SET row_end = ? WHERE row_end = ?",
                f"DELETE FROM {table} WHERE row_start = ? AND row_end = ?",
                positions,
            )
            if layout.row_end == CURRENT:
                self._targets[table] = target
        return target
