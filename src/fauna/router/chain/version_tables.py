"""The virtual tables through which a plan's SQLite text reads row versions from the ledgers. The method names are apsw's."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final
from weakref import WeakKeyDictionary

import apsw

from fauna.catalog.sqlite.row_versions import AS_OF, ROW_END, ROW_START, SCHEMA
from fauna.execute.engine import configure
from fauna.router.chain.past import ClusterPast
from fauna.router.chain.remote_shard import Condition, table_id_of
from fauna.rowstore.engines import Engine
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sql.runtime.row_tables import RowCursor, RowTable
from fauna.sqltypes import Row

_NAME: Final = re.compile(rf"\b{SCHEMA}\.(h\d+_\d+)\b")
_COLUMN: Final = re.compile(r'"(\w+)" (\w+)(?: COLLATE (\w+))?')
_OPERATORS: Final = {
    apsw.SQLITE_INDEX_CONSTRAINT_EQ: "=", apsw.SQLITE_INDEX_CONSTRAINT_LT: "<", apsw.SQLITE_INDEX_CONSTRAINT_LE: "<=",
    apsw.SQLITE_INDEX_CONSTRAINT_GT: ">", apsw.SQLITE_INDEX_CONSTRAINT_GE: ">=",
}  # fmt: skip
_TIMES: Final = (ROW_START, ROW_END)
_LAST_FLAGGED: Final = 63  # SQLite's flag for this column stands for all later ones too
_LOOKUPS_MAX: Final = 64  # then a join fetches the versions once, and looks them up in a temporary copy


class VersionTables:
    def __init__(self, past: ClusterPast) -> None:
        self._past = past

    def declare(self, engine: Engine, sql: str) -> None:
        """Create the virtual tables that a statement names."""
        for name in set(_NAME.findall(sql)) - engine.other_tables:
            for definition in self._past.shards()[0].ledgers.call("definition", name):
                table = _Table(self._past, name, _COLUMN.findall(definition), lambda: engine.running[-1])
                table.register(engine.connection, name)
                engine.other_tables.add(name)


@dataclass(slots=True)
class _Scans:
    """A statement's scans that differ only in the values that they look up."""

    until_us: int
    count: int = 0
    copy: apsw.Connection | None = None


class _Table(RowTable):
    """The versions of one table. `running` returns the running statement, which has its shard's number."""

    def __init__(self, past: ClusterPast, name: str, columns: Sequence[tuple[str, str, str]], running: Callable[[], Any]) -> None:
        self._past, self._name, self._running = past, name, running
        columns = [(AS_OF, "INTEGER", ""), *columns, *[(each, "INTEGER", "") for each in _TIMES]]
        self.names = [each[0] for each in columns]
        self._collations = [each[2] or "BINARY" for each in columns]
        self._declared = {name: f"{name} {kind.replace('ANY', '')} COLLATE {how or 'BINARY'}" for name, kind, how in columns}
        self._scans: WeakKeyDictionary[Any, dict[str, _Scans]] = WeakKeyDictionary()
        super().__init__(self._declared.values())

    def BestIndexObject(self, info: apsw.IndexInfo) -> bool:
        """Push down the comparisons in the column's own collation. SQLite tests them again."""
        conditions = []
        for number in range(info.nConstraint):
            at, operator = info.get_aConstraint_iColumn(number), _OPERATORS.get(info.get_aConstraint_op(number))
            if operator and at >= 0 and info.get_aConstraint_usable(number):
                if info.get_aConstraint_collation(number).lower() == self._collations[at].lower():
                    conditions.append((self.names[at], operator))
                    info.set_aConstraintUsage_argvIndex(number, len(conditions))
        used = info.colUsed
        info.idxStr = json.dumps(
            [[name for at, name in enumerate(self.names[1:-2], 1) if min(at, _LAST_FLAGGED) in used], conditions]
        )
        if 0 in used and (AS_OF, "=") not in conditions:
            return False
        is_lookup = any(operator == "=" and name != AS_OF for name, operator in conditions)
        info.estimatedRows = 10 if is_lookup else 100_000 // (1 + len(conditions))
        info.estimatedCost = info.estimatedRows + 100.0
        return True

    def Open(self) -> _Cursor:
        return _Cursor(self)

    def rows(self, plan: str, columns: list[str], conditions: list[Condition]) -> Iterator[Row]:
        statement = self._running()
        shard, known = self._past.shards()[int(statement.shard)], self._scans.setdefault(statement, {})
        from_us = max([0, *_bounds(conditions, ROW_END)])
        conditions = [*conditions, (ROW_END, ">=", self._past.begins_us + 1)]  # some shard lacks the earlier versions
        times = [each for each in conditions if each[0] in _TIMES]
        scans = known.get(key := f"{plan} {times}")
        if scans is None:
            scans = known[key] = _Scans(self._past.until_us)
            until_us = min([scans.until_us, *_bounds(times, ROW_START)])
            shard.past.versions.coverage(table_id_of(self._name), until_us)
            if from_us < until_us:
                shard.past.versions.warn_of_gap(table_id_of(self._name), from_us, until_us)
        scans.count += 1
        lookup = [each for each in conditions if each[0] not in _TIMES]
        if scans.count <= (_LOOKUPS_MAX if any(each[1] == "=" for each in lookup) else 1):
            return shard.past.versions.scan(self._name, columns, conditions, scans.until_us)
        if scans.copy is None:
            scans.copy = self._copied(columns, lookup, shard.past.versions.scan(self._name, columns, times, scans.until_us))
        where = " AND ".join([f"{name} {operator} ?" for name, operator, _ in lookup]) or "1"
        return iter(scans.copy.execute(f"SELECT * FROM versions WHERE {where}", [value for *_, value in lookup]))

    def _copied(self, columns: list[str], lookup: list[Condition], rows: Iterator[Row]) -> apsw.Connection:
        copy = connect_to_scratch()
        configure(copy)
        copy.execute(f"BEGIN; CREATE TABLE versions ({', '.join([self._declared[each] for each in (*columns, *_TIMES)])}, id)")
        copy.executemany(f"INSERT INTO versions VALUES ({'?, ' * (len(columns) + 2)}?)", rows)
        if lookup:
            names = [name for name, _, _ in sorted(lookup, key=lambda each: each[1] != "=")]
            copy.execute(f"CREATE INDEX lookup ON versions ({', '.join(names)})")
        return copy


def _bounds(conditions: Sequence[Condition], column: str) -> list[int]:
    return [value for name, _, value in conditions if name == column and isinstance(value, int)]


class _Cursor(RowCursor):
    def __init__(self, table: _Table) -> None:
        self._table = table
        self._places: dict[str, int] = {}
        self._time_us: Any = None

    def Filter(self, number: int, plan: str, arguments: Sequence[Any]) -> None:
        columns, compared = json.loads(plan)
        self._places = {name: place for place, name in enumerate((*columns, *_TIMES))}
        conditions = [(name, operator, value) for (name, operator), value in zip(compared, arguments, strict=True)]
        for _, _, self._time_us in [each for each in conditions if each[0] == AS_OF]:
            conditions += [(ROW_START, "<=", self._time_us), (ROW_END, ">", self._time_us)]
        self.start(self._table.rows(plan, columns, [each for each in conditions if each[0] != AS_OF]))

    def Column(self, position: int) -> Any:
        if position == 0:
            return self._time_us
        return self._row[self._places[self._table.names[position]] if position >= 0 else -1]

    def Rowid(self) -> Any:
        return self._row[-1]
