"""The columns that a table has had, derived from its own DDL statements alone."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from typing import Final, NamedTuple

import apsw

from fauna.catalog.sqlite.dropped_columns import DROP_MARKER
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.nodes import immutable
from fauna.shard.sqlite.columns import is_without_rowid, read_columns, value_before
from fauna.shard.sqlite.connection import Configure
from fauna.sqltypes import Stored

TABLE_DEFINITION: Final = re.compile(r"\s*(CREATE|ALTER|DROP) TABLE (?:IF (?:NOT )?EXISTS )?\"?(\w+)")
_INDEX: Final = re.compile(r"\s*CREATE UNIQUE INDEX \"?(\w+)\"? ON \"?(\w+)")
_DROP_INDEX: Final = re.compile(r"\s*DROP INDEX (?:IF EXISTS )?\"?(i(\d+)_\w+)")
_OF_USER_TABLE: Final = re.compile(r"h(\d+)_\d+", re.ASCII)


class Statement(NamedTuple):
    """A DDL statement, with the height and the time of its block."""

    height: int
    time_us: int
    text: str


@immutable
class Layout:
    """A table's stored columns from `row_start` until `row_end` (`CURRENT` if that has not come).

    name                         the physical table name
    types, collations, defaults  by column. A default is the value in rows that predate the column
    rowid                        the column that is the rowid, or ""
    key                          the columns that identify a row
    """

    name: str
    columns: tuple[str, ...]
    row_start: int
    row_end: int
    types: tuple[str, ...]
    collations: tuple[str, ...]
    defaults: tuple[Stored, ...]
    rowid: str
    key: tuple[str, ...]

    @property
    def table(self) -> str:
        """Return the name of the version table."""
        is_of_user = self.name[0] == "t" and self.name[1:].isdigit()
        return f"h{self.name[1:]}_{len(self.columns)}" if is_of_user else f"h_{self.name}"

    @property
    def declarations(self) -> list[str]:
        """Return the definitions of the columns for a STRICT table, without constraints."""
        return [
            f'"{name}" {kind or "ANY"}' + (f" COLLATE {collation}" if collation != "BINARY" else "")
            for name, kind, collation in zip(self.columns, self.types, self.collations, strict=True)
        ]

    @property
    def creation(self) -> str:
        """Return the statement that creates the version table."""
        columns = ", ".join([*self.declarations, "row_start INTEGER NOT NULL", "row_end INTEGER NOT NULL"])
        return f"CREATE TABLE IF NOT EXISTS {self.table} ({columns}) STRICT"


class Stage(NamedTuple):
    """The effect of a statement that `redefines` a table. `layout` is None while the table does not exist."""

    height: int
    time_us: int
    verb: str
    layout: Layout | None


@immutable
class TableHistory:
    """A table's stages and layouts, oldest first, and for each version table the columns of its indexes."""

    stages: tuple[Stage, ...]
    layouts: tuple[Layout, ...]
    keys: dict[str, list[tuple[str, ...]]]

    def creations(self, layout: Layout) -> Iterator[str]:
        """Yield the statements that create a version table and its indexes, which are named after their columns."""
        yield layout.creation
        for key in self.keys[layout.table]:
            columns = ", ".join([*[f'"{name}"' for name in key], "row_end", "row_start"])
            yield f'CREATE INDEX IF NOT EXISTS "{"_".join([layout.table, *key])}" ON {layout.table} ({columns})'

    def layout_at(self, time_us: int) -> Layout | None:
        return next((each for each in self.layouts if each.row_start <= time_us < each.row_end), None)

    def dropped_after(self, height: int) -> int:
        """Return the time of the first DROP after a block, or 0."""
        return next((each.time_us for each in self.stages if each.height > height and each.verb == "DROP"), 0)


def table_of(version_table: str) -> str:
    """Return the table whose versions a table of the row versions file holds, or ""."""
    found = _OF_USER_TABLE.fullmatch(version_table)
    return f"t{found[1]}" if found is not None else version_table[2:] if version_table.startswith("h_") else ""


def redefines(statement: str) -> tuple[str, str]:
    """Return the verb and the table of a statement that begins or ends a layout; otherwise two empty strings."""
    if (found := TABLE_DEFINITION.match(statement)) is not None:
        return ("", "") if found[2].endswith("_guard") else (found[1], found[2])
    marker = DROP_MARKER.match(statement)
    return ("ALTER", marker[1]) if marker is not None else ("", "")


def subject_of(statement: str) -> str:
    """Return the table whose history needs a DDL statement, or ""."""
    if (index := _INDEX.match(statement)) is not None:
        return index[2]
    dropped = _DROP_INDEX.match(statement)
    return f"t{dropped[2]}" if dropped is not None else redefines(statement)[1]


def history_of(name: str, statements: Sequence[Statement], configure: Configure) -> TableHistory:
    """Replay a table's statements on an empty database. `configure` registers the functions and collations that they use."""
    stages: list[Stage] = []
    layouts: list[Layout] = []
    keys: dict[str, list[tuple[str, ...]]] = {}
    unique: dict[str, tuple[str, ...]] = {}
    live: Layout | None = None
    with closing(apsw.Connection(":memory:")) as empty:
        configure(empty)
        for height, time_us, text in statements:
            if verb := redefines(text)[0]:
                if verb != "DROP" or live is not None:
                    empty.execute(text)
                if live is not None and verb != "CREATE":
                    layouts[-1], live = replace(live, row_end=time_us), None
                if verb == "DROP":
                    unique.clear()
                elif live is None:
                    live = _read_layout(empty, name, time_us)
                    layouts = [*[each for each in layouts if each.row_start != time_us], live]
                stages.append(Stage(height, time_us, verb, live))
            elif (dropped := _DROP_INDEX.match(text)) is not None:
                unique.pop(dropped[1], None)
            elif live is not None and (index := _INDEX.match(text)) is not None:
                unique[index[1]] = _indexed_columns(empty, text, index[1])
            if live is not None:
                known = keys.setdefault(live.table, [live.key])
                known += {each for each in unique.values() if each and each not in known and set(each) <= set(live.columns)}
    return TableHistory(tuple(stages), tuple(layouts), keys)


def _read_layout(empty: apsw.Connection, name: str, time_us: int) -> Layout:
    found = read_columns(empty.execute, name)
    names = tuple([column.name for column in found.stored])
    return Layout(
        name,
        names,
        time_us,
        CURRENT,
        tuple([column.declared for column in found.stored]),
        tuple([empty.column_metadata("main", name, column)[1] for column in names]),
        tuple([value_before(empty.execute, column) for column in found.stored]),
        "" if is_without_rowid(empty.execute, name) else found.rowid,
        found.key or names,
    )


def _indexed_columns(empty: apsw.Connection, statement: str, index: str) -> tuple[str, ...]:
    """Return the columns of an index, or none if it has an expression. It is not kept, because its name may be used again."""
    empty.execute(statement)
    parts = [row[2] for row in empty.execute(f'PRAGMA index_xinfo("{index}")').fetchall() if row[5]]
    empty.execute(f'DROP INDEX "{index}"')
    return () if None in parts else tuple(map(str, parts))
