"""A test history: real tables of row versions in each shard's file of row versions, written when the test advances time."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any, cast

import apsw

from fauna.catalog.lineage import Fate, present_table
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.columns import ROWID, collate_clause, storage_class
from fauna.errors import error
from fauna.execute.engine import configure
from fauna.session.as_of import microseconds
from fauna.session.instance.instance import Instance
from fauna.shard.sqlite.history.layouts import Layout, TableHistory
from fauna.sql.convert.timestamp import timestamp_to_utc
from fauna.txn.history_gaps import Gaps

FOREVER = (1 << 63) - 1


def us(text: str) -> int:
    """A time of day of 1 July 2024, in UTC."""
    assert timestamp_to_utc(f"2024-07-01 {text}", "UTC")
    return microseconds(f"2024-07-01 {text}", "UTC")


def kept_columns(table: Table) -> list[tuple[str, str]]:
    """Names and definitions of what a table of row versions has of it."""
    columns = [] if table.rowid_column is not None else [(ROWID, f"{ROWID} INTEGER")]
    return columns + [
        (c.physical, f"{c.physical} {storage_class(c.sql_type)}{collate_clause(c.sql_type)}")
        for c in table.columns
        if not c.generated or c.stored
    ]


def names_of(table: Table) -> tuple[str, ...]:
    return tuple(name for name, _ in kept_columns(table))


class RecordedPast:
    """A stand-in for `txn.history.Past`.  behind: `is_ready` returns False until `catch_up` is called."""

    def __init__(self, node: Instance) -> None:
        self.instance = node
        self.behind = False
        self.gaps = Gaps()
        self.caught_up: list[int] = []
        self._catalogs: list[tuple[int, Catalog]] = []
        self._layouts: dict[int, list[Layout]] = {}
        self._files = []
        for shard in node.storage.shards:
            versions = shard.past.versions
            versions.defined.history = lambda name: TableHistory((), tuple(self.layouts(int(name[1:]))), {})
            self._files.append(apsw.Connection(str(versions.path)))
            configure(self._files[-1])
        node.chain.past = cast(Any, self)

    def close(self) -> None:
        for file in self._files:
            file.close()

    def record(self, time: str) -> None:
        """Record the commits since the previous call as made at the given time."""
        now = us(time)
        catalog = self.instance.storage.catalog
        if not self._catalogs or self._catalogs[-1][1].version != catalog.version:
            self._catalogs.append((now, catalog))
        live = {table.id: table for table in catalog.tables()}
        for table in live.values():
            self._add_layout(table, now)
        for table_id, layouts in self._layouts.items():
            table = live.get(table_id)
            for at, layout in enumerate(layouts):
                current = table is not None and layout.columns == names_of(table)
                if not current and layout.row_end == FOREVER:
                    layouts[at] = replace(layout, row_end=now)
                for number in range(len(self._files)):
                    self._compare(number, table_id, layout, now, current=current)

    def _add_layout(self, table: Table, now: int) -> None:
        columns = kept_columns(table)
        layouts = self._layouts.setdefault(table.id, [])
        if layouts and layouts[-1].columns == names_of(table):
            return
        key = table.rowid_column.physical if table.rowid_column is not None else ROWID
        words = [[*text.split(), "COLLATE", "BINARY"] for _, text in columns]
        types, collations = tuple(each[1] for each in words), tuple(each[3] for each in words)
        layouts.append(Layout(table.physical, names_of(table), now, FOREVER, types, collations, (), key, (key,)))
        for file in self._files:
            file.execute(layouts[-1].creation)
            file.execute("INSERT OR REPLACE INTO fauna_built VALUES (?, ?, 0)", (table.physical, FOREVER))

    def _compare(self, number: int, table_id: int, layout: Layout, now: int, *, current: bool) -> None:
        file, names = self._files[number], ", ".join(layout.columns)
        name = layout.table
        rows = []
        if current:
            rows = list(
                self.instance.storage.shards[number].autocommit_query(f"SELECT {names} FROM t{table_id}", (), inline=False)
            )
        kept = list(file.execute(f"SELECT {names}, rowid FROM {name} WHERE row_end = {FOREVER}"))
        for *values, rowid in kept:
            if tuple(values) not in rows:
                file.execute(f"UPDATE {name} SET row_end = ? WHERE rowid = ?", (now, rowid))
        known = {tuple(row[:-1]) for row in kept}
        for row in rows:
            if tuple(row) not in known:
                places = ", ".join("?" * (len(row) + 2))
                file.execute(f"INSERT INTO {name} VALUES ({places})", (*row, now, FOREVER))

    # ── what the node asks ──

    def now_us(self) -> int:
        return time.time_ns() // 1000

    def catalog_at(self, time_us: int) -> Catalog:
        if time_us > self.last:
            raise error("UNKNOWN_ERROR", "a time in the future")
        found = [catalog for start, catalog in self._catalogs if start <= time_us]
        if not found:
            raise error("UNKNOWN_ERROR", "a time before the first block")
        return found[-1]

    last = FOREVER

    def fate(self, then: Table) -> Fate:
        found = [present_table(catalog, then) for _, catalog in self._catalogs]
        return Fate([table for table in found if table is not None][-1])

    def was_database_dropped(self, schema: str, time_us: int) -> bool:
        return any(start > time_us and catalog.database(schema) is None for start, catalog in self._catalogs)

    def layouts(self, table_id: int) -> list[Layout]:
        return self._layouts.get(table_id, [])

    def kept_from(self, table_id: int) -> int:
        return 0

    def check_kept(self, table_id: int, time_us: int) -> None:
        """Everything is."""

    def index(self, table_id: int, watch: object) -> None:
        """The versions are written with the rows."""

    def is_ready(self, time_us: int) -> bool:
        return not self.behind

    def catch_up(self, time_us: int, stop_reason: object = None) -> None:
        self.behind = False
        self.caught_up.append(time_us)
