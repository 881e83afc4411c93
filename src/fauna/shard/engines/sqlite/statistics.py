"""Planner statistics in `sqlite_stat1`, estimated from samples on a read connection.

SQLite's ANALYZE is not used.  It reads whole indexes under the write lock, and its histograms (`sqlite_stat4`) make SQLite
prepare a statement again each time a parameter is bound.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.shard.engines.sqlite.errors import translate
from fauna.shard.engines.sqlite.noted_changes import Statement
from fauna.shard.shard import Isolation, Terms, lock_now
from fauna.shard.statistics import TableStatistics

if TYPE_CHECKING:
    from fauna.shard.engines.sqlite.shard_parts import ShardParts

_COMMITS_READ: Final = 64
_CHANGES_READ: Final = 16  # of each of those commits
_COUNTED_ROWS: Final = 200_000  # a larger table's rows are estimated
_COUNTED_EQUALS: Final = 2_000  # a more frequent value's rows are estimated
_DENSITY_ROWS: Final = 64
_PREFIX_COLUMNS_MAX: Final = 4  # longer prefixes count as no more selective
_ROWS_MIN: Final = 100
"""The planner is told at least this many rows, because a small table can grow a lot before it is measured again."""
_VALUES_MIN: Final = 4
"""An index counts as having this many values at least.  Applications index a flag to find its rare value, so a search must
still be preferred to a scan."""
_UNKNOWN_EQUALS: Final = 10  # SQLite's own guess
_EXISTS: Final = "SELECT 1 FROM pragma_table_info(?1) LIMIT 1"


class SqliteStatistics:
    """Implements `shard.statistics.Statistics`."""

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard

    def changed_rows(self, from_position: int) -> dict[str, int]:
        recent = self._shard.recent_commits
        commits = recent.remembered(max(from_position, recent.position - _COMMITS_READ))
        weight = max((recent.position - from_position) // max(len(commits), 1), 1)
        counts: Counter[str] = Counter()
        for commit in commits:
            tables = [change[0] for change in islice(commit.changes, _CHANGES_READ)]
            for table in tables:
                counts[table] += weight * len(commit.changes) // len(tables)
            for table in commit.whole:
                counts[table] += _COUNTED_ROWS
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
            found = {
                str(name): _rows_per_value(connection, table, str(name), places, rows, is_unique=bool(unique))
                for name, unique in indexes
            }
        told = max(rows, _ROWS_MIN)
        limit = told // _VALUES_MIN
        return {name: (told, *[min(each, limit) for each in counts]) for name, counts in found.items()} or {"": (told,)}

    def published(self) -> dict[str, TableStatistics]:
        tables: dict[str, dict[str, tuple[int, ...]]] = {}
        with self._reading() as connection:
            if _exists(connection, "sqlite_stat1"):
                for table, index, text in connection.execute("SELECT tbl, idx, stat FROM sqlite_stat1").fetchall():
                    figures = tuple([int(word) for word in str(text).split() if word.isdecimal()])
                    tables.setdefault(str(table), {})[str(index or "")] = figures
        return dict(tables)

    def publish(self, tables: Mapping[str, TableStatistics], lock_wait_s: float) -> None:
        writer = self._shard.writer
        branch = self._shard.begin(Terms(Isolation.READ_COMMITTED, lock_wait_timeout_s=lock_wait_s, alone=True))
        try:
            lock_now(branch)
            writer.keep_house(_replacing(writer.handle.connection, tables))
            branch.commit()
        except BaseException:
            branch.rollback()
            raise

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
        for index, figures in indexes.items() if _exists(connection, table) else ():
            yield "INSERT INTO sqlite_stat1 VALUES (?1, ?2, ?3)", (table, index or None, " ".join(map(str, figures)))
    # A connection reads statistics together with the schema, and reads that again when its version has changed.
    yield f"PRAGMA schema_version = {_value(connection, 'PRAGMA schema_version') + 1}", ()


def _exists(connection: apsw.Connection, table: str) -> bool:
    return bool(connection.execute(_EXISTS, (table,)).fetchall())


def _value(connection: apsw.Connection, sql: str, params: Sequence[Any] = ()) -> Any:
    return connection.execute(sql, tuple(params), can_cache=False).fetchall()[0][0]


def _rowids(connection: apsw.Connection, table: str) -> range:
    low, high = (_value(connection, f"SELECT {extreme}(rowid) FROM {table}") for extreme in ("min", "max"))
    return range(0) if low is None else range(low, high + 1)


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


def _rows_per_value(
    connection: apsw.Connection, table: str, index: str, places: list[int], rows: int, *, is_unique: bool
) -> list[int]:
    """Estimate, for each prefix of an index, how many rows share the value of a row that is picked at random."""
    names = [row[0] for row in connection.execute("SELECT name FROM pragma_index_info(?1) ORDER BY seqno", (index,))]
    measured = names[: min(len(names) - is_unique, _PREFIX_COLUMNS_MAX)]
    if None in measured:  # an expression, such as the prefix of a text
        measured = measured[: measured.index(None)]
    counts: list[int] = []
    if measured and places:
        columns = [f'"{name}"' for name in measured]  # type: ignore[str-bytes-safe]
        sample = f"SELECT {', '.join(columns)} FROM {table} WHERE rowid >= ?1 ORDER BY rowid LIMIT 1"
        values = [row for place in places for row in connection.execute(sample, (place,), can_cache=False)]
        for length in range(1, len(columns) + 1):
            equal = " AND ".join([f"{column} IS ?" for column in columns[:length]])
            sql = f'SELECT count(*) FROM (SELECT 1 FROM {table} INDEXED BY "{index}" WHERE {equal} LIMIT {_COUNTED_EQUALS})'
            mean = _mean_equals(connection, sql, Counter([row[:length] for row in values]), rows)
            counts.append(min([mean, *counts]))
    while len(counts) < len(names):
        counts.append(1 if is_unique and len(counts) == len(names) - 1 else min([_UNKNOWN_EQUALS, *counts]))
    return counts


def _mean_equals(connection: apsw.Connection, sql: str, values: Counter[tuple[Any, ...]], rows: int) -> int:
    """Return the geometric mean of the sampled values' frequencies, which a few very frequent values do not dominate."""
    total, mean = values.total(), 1.0
    for value, times in values.items():
        count: int = _value(connection, sql, value)
        if count == _COUNTED_EQUALS:
            count = max(count, rows * (times - 1) // max(total - 1, 1))
        mean *= max(count, 1) ** (times / total)
    return round(mean)
