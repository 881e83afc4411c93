"""The virtual tables through which SQL reads a shard's past, one for each version table.

Each scan is forwarded to a connection of its own, so it sees only commits, whatever transaction its statement is part of. A scan
with the condition `as_of = t` reads the table's index of versions if that covers t, and otherwise rewinds the present rows. The
index is built only if the scan needs `row_start` or `row_end`, or if the rows cannot be rewound.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

import apsw

from fauna.catalog.sqlite.row_versions import AS_OF, CHANGED_SINCE, ROW_END, ROW_START, SCHEMA
from fauna.errors import error
from fauna.shard.interrupt import Watch
from fauna.shard.row_versions import not_kept
from fauna.shard.sqlite.history.layouts import Layout
from fauna.shard.sqlite.history.reading import INDEXING, UNDOING, Reader, Readers, translated, watched
from fauna.shard.sqlite.history.rewinding import UNDONE, CannotRewind, Rewound
from fauna.shard.sqlite.history.versions import LATEST, Versions

_MOMENTS: Final = (AS_OF, CHANGED_SINCE)
_OWN: Final = (*_MOMENTS, ROW_START, ROW_END)  # first, because SQLite has one flag for all columns from the 64th on
_LAST_FLAGGED: Final = 63
_OPERATORS: Final = {
    apsw.SQLITE_INDEX_CONSTRAINT_EQ: "=", apsw.SQLITE_INDEX_CONSTRAINT_IS: "IS", apsw.SQLITE_INDEX_CONSTRAINT_LT: "<",
    apsw.SQLITE_INDEX_CONSTRAINT_LE: "<=", apsw.SQLITE_INDEX_CONSTRAINT_GT: ">", apsw.SQLITE_INDEX_CONSTRAINT_GE: ">=",
}  # fmt: skip
_EQUALITIES: Final = ("=", "IS")
_ROWS: Final = 1_000_000  # what SQLite assumes of a table
_SCAN_COST: Final = 100.0  # of starting a scan, in rows
_SCANS_MAX: Final = 3  # then a search without an index gets a copy that has one
_CHECKED_STEPS: Final = 100_000

_Query = tuple[apsw.Connection, str]


class _Plan(NamedTuple):
    """A scan. Its arguments are the time, if it has a `moment`, and then the values of its conditions.

    moment      the hidden column that is compared with the time, or ""
    used        the columns that the statement reads
    conditions  columns with their operators
    order       "ASC" or "DESC" for the order of the rowid column, or ""
    """

    moment: str
    used: list[str]
    conditions: list[list[str]]
    order: str


class VersionTable:
    """A `native.ForwardingTable`. `watch` returns that of the connection's running statement."""

    def __init__(
        self,
        versions: Versions,
        layout: Layout,
        watch: Callable[[], Watch | None],
        hidden: Callable[[str], list[tuple[int, int]]],
    ) -> None:
        self.versions, self.layout, self.watch, self.hidden = versions, layout, watch, hidden
        self.names = (*_OWN, *layout.columns)
        own = [f"{name} INTEGER HIDDEN" for name in _OWN]
        self.declaration = f"CREATE TABLE x ({', '.join([*own, *layout.declarations]).replace('" ANY', '"')})"
        self._collations = (*["BINARY"] * len(_OWN), *[each.upper() for each in layout.collations])

    def plan(
        self, constraints: list[tuple[int, int, int, str | None]], order: list[tuple[int, int]], used: int
    ) -> tuple[str, list[int], bool, float, int] | None:
        names, rowid = self.names, self.layout.rowid
        read = [name for at, name in enumerate(names) if used >> min(at, _LAST_FLAGGED) & 1]
        moment = next((name for name in _MOMENTS if name in read), "")
        usable = [
            (number, names[at], _OPERATORS[operator]) for number, at, operator, collation in constraints
            if at >= 0 and operator in _OPERATORS and (collation or "BINARY").upper() == self._collations[at]
        ]  # fmt: skip
        times = [number for number, name, operator in usable if (name, operator) == (moment, "=")][:1]
        if moment and not times:
            return None
        compared = [each for each in usable if each[1] not in _MOMENTS]
        equal = [name for _, name, operator in compared if operator in _EQUALITIES]
        is_ordered = len(order) == 1 and order[0][0] >= 0 and names[order[0][0]] == rowid and bool(moment) and not equal
        rows = 1 if rowid in equal else 10 if equal else _ROWS >> 2 * min(len(compared), 4)
        direction = ("DESC" if order[0][1] else "ASC") if is_ordered else ""
        plan = _Plan(moment, read, [[name, operator] for _, name, operator in compared], direction)
        text = f"{SCHEMA} {'key' if rowid in equal else 'scan'} {json.dumps(plan)}"  # EXPLAIN reads the first two words
        return text, [*times, *[each[0] for each in compared]], is_ordered, _SCAN_COST + rows, rows

    def open(self) -> _Cursor:
        return _Cursor(self)


class _Scans:
    """A cursor's scans that differ only in the values that they look up. `settled` is their query once it cannot change."""

    __slots__ = ("count", "plan", "query", "settled", "source")

    def __init__(self, plan: _Plan, source: _Source | None) -> None:
        self.plan, self.source, self.count = plan, source, 0
        self.query: _Query | None = None
        self.settled = source is None


class _Source:
    """A snapshot with the rows: `rewound`, or else the table's index."""

    __slots__ = ("is_reusable", "pool", "reader", "rewound")

    def __init__(self, pool: Readers, reader: Reader) -> None:
        self.pool, self.reader, self.is_reusable = pool, reader, True
        self.rewound: Rewound | None = None


class _Cursor:
    """A `native.ForwardingCursor`."""

    def __init__(self, table: VersionTable) -> None:
        self._table, self._versions, self._layout = table, table.versions, table.layout
        self._scans: dict[tuple[str, int | None], _Scans] = {}
        self._sources: list[_Source] = []
        self._has_moment: dict[str, bool] = {}

    def close(self) -> None:
        while self._sources:
            source = self._sources.pop()
            source.pool.give(source.reader, is_reusable=source.is_reusable)

    def query(self, plan: str, integers: list[int | None]) -> _Query | None:
        has_moment = self._has_moment.get(plan)
        if has_moment is None:
            has_moment = self._has_moment[plan] = bool(_parsed(plan).moment)
        time_us = integers[0] if has_moment else None
        scans = self._scans.get((plan, time_us))
        if scans is not None and scans.settled:
            return scans.query
        with self._working():
            if scans is None:
                parsed = _parsed(plan)
                scans = self._scans[plan, time_us] = _Scans(parsed, self._source(parsed, time_us, may_rewind=True))
            try:
                self._prepare(scans, integers[has_moment:], time_us)
            except CannotRewind:
                scans = self._scans[plan, time_us] = _Scans(scans.plan, self._source(scans.plan, time_us, may_rewind=False))
                self._prepare(scans, integers[has_moment:], time_us)
            return scans.query

    @contextmanager
    def _working(self) -> Iterator[None]:
        try:
            with translated():
                yield
        except BaseException:
            for source in self._sources:
                source.is_reusable = False
            raise

    # -- sources

    def _source(self, plan: _Plan, time_us: int | None, *, may_rewind: bool) -> _Source | None:
        """Return the source of a scan, or None if the shard has no such rows."""
        versions, name = self._versions, self._layout.name
        if not plan.moment:
            return self._indexed(LATEST) if versions.layout_named(self._layout.table) else None
        layout = versions.defined.history(name).layout_at(time_us) if time_us is not None else None
        if time_us is None or layout is None or layout.table != self._layout.table:
            return None
        height = versions.height_at(time_us)
        if plan.moment != AS_OF:
            source = self._rewound(layout, height) if may_rewind else None
            if source is None:
                raise error("UNKNOWN_ERROR", "the table's history was pruned while it was read")
            return source
        needs_times = ROW_START in plan.used or ROW_END in plan.used
        if may_rewind and not needs_times and not versions.covers(name, height) and (source := self._rewound(layout, height)):
            return source
        self._must_be_kept(time_us)
        source = self._indexed(LATEST if needs_times else height)
        self._must_be_kept(time_us)  # after the snapshot is taken: pruning records its limit before it removes anything
        return source

    def _must_be_kept(self, time_us: int) -> None:
        if time_us < (kept_us := self._versions.kept_from(self._layout.name)):
            raise not_kept(time_us, kept_us)

    def _rewound(self, layout: Layout, height: int) -> _Source | None:
        pool = self._versions.chain
        source = self._using(pool, Rewound.reader_for(pool, layout, height))
        try:
            source.rewound = Rewound(source.reader, layout, height)
        except CannotRewind:
            pool.give(self._sources.pop().reader)
            return None
        return source

    def _indexed(self, height: int) -> _Source | None:
        with watched(self._table.watch(), INDEXING) as pace:
            source = self._using(self._versions.file.readers, self._versions.snapshot(self._layout.name, height, pace))
        return source if source.reader.connection.table_exists("main", self._layout.table) else None

    def _using(self, pool: Readers, reader: Reader) -> _Source:
        self._sources.append(_Source(pool, reader))
        if (watch := self._table.watch()) is not None:

            def check() -> bool:
                if (reason := watch.stop_reason()) is not None:
                    raise reason
                return False

            reader.connection.set_progress_handler(check, _CHECKED_STEPS)
        return self._sources[-1]

    # -- queries

    def _prepare(self, scans: _Scans, values: list[int | None], time_us: int | None) -> None:
        """Make the source ready for one more scan, and choose its query."""
        plan, source, rowid = scans.plan, scans.source, self._layout.rowid
        if source is None:
            return
        scans.count += 1
        rewound, connection = source.rewound, source.reader.connection
        equal = {name: value for (name, operator), value in zip(plan.conditions, values, strict=True) if operator in _EQUALITIES}
        if rewound is not None:
            with watched(self._table.watch(), UNDOING) as pace:
                if (key := equal.get(rowid)) is not None:
                    rewound.undo_row(key, pace)
                else:
                    rewound.undo_all(pace)
            if equal and rowid not in equal:
                rewound.expect_search(tuple(equal))
        if scans.query is None:
            scans.query = connection, self._select(plan, self._tables(plan, source, time_us))
        if equal and rowid not in equal:
            if scans.count < _SCANS_MAX:
                return
            if _reads_everything(connection, scans.query[1], len(values) + bool(plan.moment)):
                scans.query = connection, self._select(plan, [(self._copied(plan, source, time_us, list(equal)), "1")])
        scans.settled = rewound is None or rewound.is_complete

    def _tables(self, plan: _Plan, source: _Source, time_us: int | None) -> list[tuple[str, str]]:
        if source.rewound is not None:
            return source.rewound.sources() if plan.moment == AS_OF else [(UNDONE, "1")]
        if not plan.moment and (periods := ", ".join(map(str, self._table.hidden(self._layout.name)))):
            within = f"SELECT 1 FROM (VALUES {periods}) WHERE v.row_start >= column1 AND v.row_end <= column2"
            return [(f"main.{self._layout.table}", f"NOT EXISTS ({within})")]
        return [(f"main.{self._layout.table}", f"row_start <= {time_us} AND row_end > {time_us}" if plan.moment else "1")]

    def _select(self, plan: _Plan, tables: list[tuple[str, str]]) -> str:
        key, is_rewound = self._layout.rowid, tables[-1][0] == UNDONE
        terms = {name: f'"{name}"' for name in self._table.names} | ({key: "rowid"} if is_rewound else {})
        # A row has the same rowid in both sources, because the source may change between two scans.
        rowid = terms[key] if plan.moment and key else "rowid"
        values = ["?1" if name == plan.moment else f'"{name}"' if name in plan.used else "NULL" for name in self._table.names]
        numbered = enumerate(plan.conditions, 2 if plan.moment else 1)
        conditions = "".join([f"{terms[name]} {operator} ?{number} AND " for number, (name, operator) in numbered])
        selects = [f"SELECT {rowid}, {', '.join(values)} FROM {table} AS v WHERE {conditions}{own}" for table, own in tables]
        order = plan.order or ("ASC" if is_rewound and all(name == key for name, _ in plan.conditions) else "")
        return " UNION ALL ".join(selects) + (f" ORDER BY 1 {order}" if order else "")

    def _copied(self, plan: _Plan, source: _Source, time_us: int | None, searched: list[str]) -> str:
        """Copy the used columns of all rows into a temporary table with an index, and return its name."""
        connection, name, source.is_reusable = source.reader.connection, f"copy{id(plan)}", False
        declared = dict(zip(self._layout.columns, self._layout.declarations, strict=True))
        names = [each for each in self._table.names[len(_MOMENTS) :] if each in plan.used or each == self._layout.rowid]
        connection.execute(
            f"CREATE TEMP TABLE {name} ({', '.join([declared.get(each, f'{each} INTEGER') for each in names])}) STRICT"
        )
        columns = ", ".join(["rowid", *[f'"{each}"' for each in names]])
        for table, condition in self._tables(plan, source, time_us):
            connection.execute(f"INSERT INTO temp.{name} ({columns}) SELECT {columns} FROM {table} AS v WHERE {condition}")
        connection.execute(f"CREATE INDEX temp.{name}_index ON {name} ({', '.join([f'"{each}"' for each in searched])})")
        return f"temp.{name}"


def _parsed(plan: str) -> _Plan:
    return _Plan(*json.loads(plan.split(maxsplit=2)[2]))


def _reads_everything(connection: apsw.Connection, sql: str, parameters: int) -> bool:
    plan = connection.execute(f"EXPLAIN QUERY PLAN {sql}", [None] * parameters).fetchall()
    return any(str(step[3]).startswith("SCAN") or "SEARCH v" in str(step[3]) and "=?" not in str(step[3]) for step in plan)
