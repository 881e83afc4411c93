"""Planner statistics in `sqlite_stat1` and `sqlite_stat4`, estimated from samples on a read connection.

SQLite's ANALYZE is not used.  It reads whole indexes under the file's lock, and it makes a histogram for every index, with which
SQLite prepares a statement again each time a parameter is bound.  Here only a skewed index pays that price: one in which a single
value has most of the rows, so that no plan suits both that value and the others.
"""

from __future__ import annotations

import contextlib
import struct
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import apsw

from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.parts import ShardParts
from fauna.shard.sqlite.writer import Statement
from fauna.shard.statistics import DominantValue, IndexStatistics, TableStatistics

_COUNTED_ROWS: Final = 200_000  # a larger table's rows are estimated
_COUNTED_EQUALS: Final = 2_000  # a more frequent value's rows are estimated
_DENSITY_ROWS: Final = 64
_PREFIX_COLUMNS_MAX: Final = 4  # longer prefixes count as no more selective
_ROWS_MIN: Final = 100
"""The lowest row count given to the planner, because a small table can grow a lot before it is measured again."""
_VALUES_MIN: Final = 4
"""The fewest distinct values assumed for an index. A flag is indexed to find its rare value, so a search must beat a scan."""
_SKEW_ROWS_MIN: Final = 5_000  # a poor plan for fewer rows is cheap enough
_DOMINANT_SHARE: Final = 0.7
_UNKNOWN_EQUALS: Final = 10  # SQLite's own guess
_EXISTS: Final = "SELECT 1 FROM pragma_table_info(?1) LIMIT 1"


class SqliteStatistics:
    """The SQLite implementation of `shard.statistics.Statistics`."""

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard

    @property
    def uncounted_commits(self) -> int:
        commits: int = self._shard.file.commits
        return commits

    def changed_rows(self) -> dict[str, int]:
        counts = {}
        for table in list(self._shard.tables.values()):
            if table.changed:
                counts[table.name], table.changed = table.changed, 0
        return counts

    def extent(self, table: str) -> int:
        with self._reading() as connection:
            return _span(_rowids(connection, table)) if _exists(connection, table) else 0

    def measure(self, table: str, samples: int) -> TableStatistics:
        with self._reading() as connection, connection:  # one snapshot
            if not _exists(connection, table):
                return {}
            rowids = _rowids(connection, table)
            places = _places(rowids, samples)
            rows = _row_count(connection, table, rowids, places)
            indexes = connection.execute('SELECT name, "unique" FROM pragma_index_list(?1)', (table,)).fetchall()
            sample = _Sample(connection, table, places, rows)
            found = {str(name): _index_statistics(sample, str(name), is_unique=bool(unique)) for name, unique in indexes}
        return found or {"": IndexStatistics((max(rows, _ROWS_MIN),))}

    def published(self) -> dict[str, TableStatistics]:
        tables: dict[str, dict[str, IndexStatistics]] = {}
        with self._reading() as connection:
            dominant: dict[Any, DominantValue] = {}
            if _exists(connection, "sqlite_stat4"):
                samples: list[Any] = connection.execute("SELECT idx, sample, neq, nlt FROM sqlite_stat4").fetchall()
                dominant = {index: DominantValue(key, _figures(eq)[0], _figures(lt)[0]) for index, key, eq, lt in samples}
            if _exists(connection, "sqlite_stat1"):
                for table, index, text in connection.execute("SELECT tbl, idx, stat FROM sqlite_stat1").fetchall():
                    tables.setdefault(str(table), {})[str(index or "")] = IndexStatistics(_figures(text), dominant.get(index))
        return dict(tables)

    def publish(self, tables: Mapping[str, TableStatistics], lock_wait_s: float) -> None:
        file = self._shard.file
        with file.upkeep(Watch.ending_in(lock_wait_s)):
            file.run_own(_replacing(file.handle.connection, tables))
        self._shard.renew_image()

    @contextlib.contextmanager
    def _reading(self) -> Iterator[apsw.Connection]:
        try:
            with self._shard.reading() as connection:
                yield connection
        except apsw.Error as raised:
            raise translate(raised) from None


def _replacing(connection: apsw.Connection, tables: Mapping[str, TableStatistics]) -> Iterator[Statement]:
    """Yield the statements that store statistics, each after the one before it has run."""
    yield "ANALYZE sqlite_schema", ()  # creates the tables of statistics, and measures nothing
    has_histograms = _exists(connection, "sqlite_stat4")
    for table, indexes in tables.items():
        yield "DELETE FROM sqlite_stat1 WHERE tbl = ?1", (table,)
        if has_histograms:
            yield "DELETE FROM sqlite_stat4 WHERE tbl = ?1", (table,)
        for index, (figures, dominant) in indexes.items() if _exists(connection, table) else ():
            yield "INSERT INTO sqlite_stat1 VALUES (?1, ?2, ?3)", (table, index or None, " ".join(map(str, figures)))
            if dominant is not None and has_histograms:
                counts = f"{dominant.equal} 1", f"{dominant.less} {dominant.less}", f"{min(dominant.less, 1)} {dominant.less}"
                yield "INSERT INTO sqlite_stat4 VALUES (?1, ?2, ?3, ?4, ?5, ?6)", (table, index, *counts, dominant.key)
    # A connection reads statistics together with the schema, and reads that again when its version has changed.
    yield f"PRAGMA schema_version = {_value(connection, 'PRAGMA schema_version') + 1}", ()


def _figures(text: object) -> tuple[int, ...]:
    return tuple([int(word) for word in str(text).split() if word.isdecimal()]) or (0,)


def _exists(connection: apsw.Connection, table: str) -> bool:
    return bool(connection.execute(_EXISTS, (table,)).fetchall())


def _value(connection: apsw.Connection, sql: str, params: Sequence[Any] = ()) -> Any:
    return connection.execute(sql, tuple(params), can_cache=False).fetchall()[0][0]


def _rowids(connection: apsw.Connection, table: str) -> range:
    low, high = (_value(connection, f"SELECT {extreme}(rowid) FROM {table}") for extreme in ("min", "max"))
    return range(0) if low is None or high is None else range(low, high + 1)


def _span(rowids: range) -> int:
    """Return the length of a range, which may exceed what `len` can return."""
    return rowids.stop - rowids.start


def _places(rowids: range, count: int) -> list[int]:
    """Spread row numbers over the table.  The golden ratio keeps them from falling in step with periodic data."""
    span = _span(rowids)
    return sorted({rowids.start + min(int(span * (i * 0.6180339887 % 1)), span - 1) for i in range(count)}) if span else []


def _row_count(connection: apsw.Connection, table: str, rowids: range, places: list[int]) -> int:
    counted: int = _value(connection, f"SELECT count(*) FROM (SELECT 1 FROM {table} LIMIT {_COUNTED_ROWS})")
    if counted < _COUNTED_ROWS:
        return counted
    sql = f"SELECT count(*), max(rowid) FROM (SELECT rowid FROM {table} WHERE rowid >= ?1 ORDER BY rowid LIMIT {_DENSITY_ROWS})"
    density = 0.0
    for place in places:
        found: Any = connection.execute(sql, (place,), can_cache=False).fetchall()[0]
        density += found[0] / (found[1] - place + 1)
    return max(int(_span(rowids) * density / len(places)), counted)


class _Sample(NamedTuple):
    """The row numbers at which a table of so many rows is sampled."""

    connection: apsw.Connection
    table: str
    places: list[int]
    rows: int

    def values(self, columns: list[str]) -> list[tuple[Any, ...]]:
        sql = f"SELECT {', '.join(columns)} FROM {self.table} WHERE rowid >= ?1 ORDER BY rowid LIMIT 1"
        return [row for place in self.places for row in self.connection.execute(sql, (place,), can_cache=False)]

    def count_rows(self, index: str, condition: str, params: Sequence[Any]) -> int:
        """Count the rows that meet a condition on an index, up to _COUNTED_EQUALS."""
        rows = f'SELECT 1 FROM {self.table} INDEXED BY "{index}" WHERE {condition} LIMIT {_COUNTED_EQUALS}'
        return int(_value(self.connection, f"SELECT count(*) FROM ({rows})", params))


def _index_statistics(sample: _Sample, index: str, *, is_unique: bool) -> IndexStatistics:
    names = [row[0] for row in sample.connection.execute("SELECT name FROM pragma_index_info(?1) ORDER BY seqno", (index,))]
    measured = names[: min(len(names) - is_unique, _PREFIX_COLUMNS_MAX)]
    if None in measured:  # an expression, such as the prefix of a text
        measured = measured[: measured.index(None)]
    columns = [f'"{name!s}"' for name in measured]
    values = sample.values(columns) if columns else []
    if values and len(names) == 1 and sample.rows >= _SKEW_ROWS_MIN:
        skewed = _skewed(sample, index, columns[0], [value for (value,) in values])
        if skewed is not None:
            return skewed
    rows = max(sample.rows, _ROWS_MIN)
    counts = [rows // _VALUES_MIN]
    for length in range(1, len(columns) + 1 if values else 0):
        counts.append(min(_mean_equals(sample, index, columns[:length], Counter([row[:length] for row in values])), counts[-1]))
    while len(counts) <= len(names):
        counts.append(1 if is_unique and len(counts) == len(names) else min(_UNKNOWN_EQUALS, counts[-1]))
    return IndexStatistics((rows, *counts[1:]))


def _mean_equals(sample: _Sample, index: str, columns: list[str], values: Counter[tuple[Any, ...]]) -> int:
    """Return the geometric mean of the sampled values' frequencies, which a few very frequent values do not dominate."""
    equal = " AND ".join([f"{column} IS ?" for column in columns])
    total, mean = values.total(), 1.0
    for value, times in values.items():
        count = sample.count_rows(index, equal, value)
        if count == _COUNTED_EQUALS:
            count = max(count, sample.rows * (times - 1) // max(total - 1, 1))
        mean *= max(count, 1) ** (times / total)
    return round(mean)


def _skewed(sample: _Sample, index: str, column: str, values: list[Any]) -> IndexStatistics | None:
    """Describe a one-column index by its dominant value and by the rows of the others; None if it has no such value."""
    ((value, times),) = Counter(values).most_common(1)
    key = _record(value)
    is_descending = _value(sample.connection, 'SELECT "desc" FROM pragma_index_xinfo(?1) WHERE seqno = 0', (index,))
    if times < _DOMINANT_SHARE * len(values) or key is None or is_descending:
        return None
    if value is None:
        less, greater = 0, sample.count_rows(index, f"{column} IS NOT NULL", ())
    else:
        less = sample.count_rows(index, f"{column} IS NULL", ()) + sample.count_rows(index, f"{column} < ?", (value,))
        greater = sample.count_rows(index, f"{column} > ?", (value,))
    others = less + greater
    if others >= _COUNTED_EQUALS:
        estimate = max(sample.rows * (len(values) - times) // len(values), others)
        less, others = less * estimate // others, estimate
    rest = Counter([(each,) for each in values if each != value]) or _ends(sample, column, value)
    distinct = 1 + max(others // _mean_equals(sample, index, [column], rest) if rest else 0, 1)
    return IndexStatistics((sample.rows, max(sample.rows // distinct, 1)), DominantValue(key, sample.rows - others, less))


def _ends(sample: _Sample, column: str, value: Any) -> Counter[tuple[Any, ...]]:
    """Return the least and the greatest value of an index, without `value`: the sample has met no other."""
    ends = [_value(sample.connection, f"SELECT {extreme}({column}) FROM {sample.table}") for extreme in ("min", "max")]
    return Counter([(end,) for end in ends if end != value])


def _record(value: object) -> bytes | None:
    """Encode an index entry of that value and row number 0 in SQLite's record format; None for a long value."""
    if isinstance(value, (str, bytes)):
        body = value.encode() if isinstance(value, str) else value
        kind = 2 * len(body) + (13 if isinstance(value, str) else 12)
    elif isinstance(value, int):
        kind, body = 6, struct.pack(">q", value)
    elif isinstance(value, float):
        kind, body = 7, struct.pack(">d", value)
    else:
        kind, body = 0, b""
    return bytes([3, kind, 8]) + body if kind < 0x80 else None
