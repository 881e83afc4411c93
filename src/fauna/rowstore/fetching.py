"""The scans of one statement: pages of rows from MariaDB, and a cache for the inner tables of joins."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from itertools import islice
from typing import Final

from fauna.catalog.mariadb import compared_on_server
from fauna.rowstore.layout import Layout
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.scans import CANDIDATES, ROWID, Argument, Scan, condition_text, misordered_probe, page_text
from fauna.rowstore.server import RawRow
from fauna.rowstore.tables import FetchedRow
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import CHARS, UINT64_MAX, Stored

Ask = Callable[[Layout, str], Sequence[RawRow]]
"""A function that runs a query on a table."""
FIRST_PAGE_ROWS: Final = 256
PAGE_ROWS_MAX: Final = 16_384
UNPAGED: Final = UINT64_MAX
"""The LIMIT of a lookup by a unique key, and of any scan of a table without a key."""
_FIRST_LONG_ROWS: Final = 16
_PAGE_BYTES: Final = 8 << 20
_LOCKED_SINGLY_MAX: Final = 64
_CACHED_ROWS_MAX: Final = 200_000
_CACHED_LONG_ROWS_MAX: Final = 2_000
# A table is cached once looking rows up has cost as much as fetching this many rows per lookup.
_ROWS_PER_LOOKUP: Final = 128
_LOOKUPS_BEFORE_CACHING: Final = (8, 64, 512, 2048)


class Fetcher:
    """The scans of one statement. first_rows: the size of a scan's first page."""

    def __init__(self, ask: Ask, numbers: RowNumbers, first_rows: int) -> None:
        self._ask = ask
        self._numbers = numbers
        self._first_rows = first_rows
        self._starts: Counter[tuple[object, ...]] = Counter()
        self._cached: dict[tuple[object, ...], _CachedTable] = {}

    def forget(self) -> None:
        """Drop the cache, because the transaction has changed rows."""
        self._cached.clear()

    def rows(self, layout: Layout, scan: Scan, arguments: Sequence[Argument], lock: str) -> Iterator[FetchedRow]:
        """Start a scan. `lock` is the locking clause of its queries."""
        cached = None if lock else self._cached_table(layout, scan, arguments)
        found = cached.matching(arguments) if cached is not None else None
        if found is not None:
            return iter(found)
        conditions = [
            self._by_rowid(layout, argument) if position == ROWID else condition_text(layout.codecs[position], operator, argument)
            for (position, operator), argument in zip(scan.conditions, arguments, strict=True)
        ]
        if None in conditions:
            if not lock and self._starts.total() == 1:  # a read that can match no row still fixes the transaction's snapshot
                self._ask(layout, f"SELECT 1 FROM {layout.name} LIMIT 1")
            return iter(())
        if not scan.order and "" in conditions:  # it may find many rows after all
            scan = scan._replace(order=layout.key_order)
        rows = self._pages(layout, scan, [each for each in conditions if each], lock)
        return rows if layout.key else self._of_keyless(layout, scan, arguments, rows)

    def _by_rowid(self, layout: Layout, argument: Argument) -> str | None:
        keys = [self._numbers.key(layout, rowid) for rowid in (argument if isinstance(argument, set) else (argument,))]
        conditions = [layout.row_condition(key) for key in keys if key is not None]
        return f"({' OR '.join(conditions)})" if conditions else None

    def _of_keyless(
        self, layout: Layout, scan: Scan, arguments: Sequence[Argument], rows: Iterator[FetchedRow]
    ) -> Iterator[FetchedRow]:
        """Add each row's rowid, before any write changes which rows are equal. Equal rows can stand for each other."""
        for (position, _), argument in zip(scan.conditions, arguments, strict=True):
            if position == ROWID and not isinstance(argument, set):
                return iter([(*row, argument) for row in islice(rows, 1)])
        places = [scan.fetched.index(at) for at in layout.identity]
        rowids = cache(partial(self._numbers.of_equal_rows, layout))  # equal rows draw from one iterator
        return iter([(*row, next(rowids(_at(row, places)))) for row in rows])

    def _pages(self, layout: Layout, scan: Scan, conditions: Sequence[str], lock: str) -> Iterator[FetchedRow]:
        decoders = [layout.codecs[at].decode for at in scan.fetched]
        wanted = self._first_rows if layout.long.isdisjoint(scan.fetched) else min(self._first_rows, _FIRST_LONG_ROWS)
        last: dict[int, Stored] | None = None
        fetched, places = 0, [scan.fetched.index(at) for at in layout.key] if layout.misordered else []
        returned: set[FetchedRow] = set()  # the keys of the first page, if the scan has restarted in another order
        while True:
            page = self._ask(layout, page_text(layout, scan, conditions, last, wanted if scan.order else UNPAGED) + lock)
            rows = [
                tuple([raw if raw is None else decode(raw) for decode, raw in zip(decoders, row, strict=False)]) for row in page
            ]
            yield from [row for row in rows if _at(row, places) not in returned] if returned else rows
            if not scan.order or len(rows) < wanted:
                return
            if last is None and self._is_misordered(layout, scan, conditions, lock):
                scan, returned = scan._replace(by_bytes=True), {_at(row, places) for row in rows}
                continue
            last, fetched = dict(zip(scan.fetched, rows[-1], strict=True)), fetched + len(rows)
            if wanted > 1 or fetched >= _LOCKED_SINGLY_MAX and not lock.endswith("SKIP LOCKED"):  # others want the next rows
                row_bytes = sum([len(raw or b"") for row in page[:: len(page) // 16 + 1] for raw in row]) // min(len(page), 16)
                wanted = max(min(wanted * 4, PAGE_ROWS_MAX, _PAGE_BYTES // (row_bytes + 1)), 2)

    def _is_misordered(self, layout: Layout, scan: Scan, conditions: Sequence[str], lock: str) -> bool:
        """Tell whether further pages in index order could lose rows. A job queue's scan must not look ahead and lock all jobs."""
        is_queue = self._first_rows == 1 and lock.endswith("SKIP LOCKED")
        probe = "" if scan.by_bytes or is_queue else misordered_probe(layout, scan, conditions)
        return bool(probe and self._ask(layout, probe + lock))

    def _cached_table(self, layout: Layout, scan: Scan, arguments: Sequence[Argument]) -> _CachedTable | None:
        """Return the whole table, or all candidates of a search, if the scan is repeated often and they are few enough."""
        searches = [
            condition_text(layout.codecs[position], operator, argument) or "TRUE"
            for (position, operator), argument in zip(scan.conditions, arguments, strict=True) if operator in CANDIDATES
        ]  # fmt: skip
        name = layout.table.id, scan, *searches
        self._starts[name] += 1
        starts = self._starts[name]
        if starts in (_LOOKUPS_BEFORE_CACHING if scan.indexed else (2,)) and name not in self._cached and layout.key:
            most = _CACHED_ROWS_MAX if layout.long.isdisjoint(scan.fetched) else _CACHED_LONG_ROWS_MAX
            most = min(most, starts * _ROWS_PER_LOOKUP) if scan.indexed else most
            rows = list(islice(self._pages(layout, scan._replace(order=scan.order or layout.key_order), searches, ""), most + 1))
            if len(rows) <= most:
                self._cached[name] = _CachedTable(layout, scan, rows)
        return self._cached.get(name)


def _at(row: FetchedRow, places: Sequence[int]) -> FetchedRow:
    return tuple([row[place] for place in places])


class _CachedTable:
    """All rows of a table in a scan's order, with a hash index on the column of each equality."""

    def __init__(self, layout: Layout, scan: Scan, rows: list[FetchedRow]) -> None:
        self._layout = layout
        self._scan = scan
        self._rows = rows
        self._indexes: dict[int, dict[object, list[FetchedRow]]] = {}

    def matching(self, arguments: Sequence[Argument]) -> Sequence[FetchedRow] | None:
        """Return at least the rows that meet the conditions, or None if MariaDB's index finds them faster."""
        found = [
            self._equal(position, argument)
            for (position, operator), argument in zip(self._scan.conditions, arguments, strict=True)
            if operator == "=" and position != ROWID and not isinstance(argument, set)
            if argument is None or self._layout.codecs[position].accepts(argument)
        ]
        return min(found, key=len) if found else None if self._scan.indexed else self._rows

    def _equal(self, position: int, value: Stored) -> Sequence[FetchedRow]:
        if value is None:
            return ()
        column = self._layout.codecs[position].column
        is_text = column.sql_type.kind in CHARS and not column.is_encrypted
        key: Callable[..., object] = casefold_key(compared_on_server(column.sql_type.collation)) if is_text else _same
        index = self._indexes.get(position)
        if index is None:
            index, place = self._indexes.setdefault(position, {}), self._scan.fetched.index(position)
            for row in self._rows:
                if row[place] is not None:
                    index.setdefault(key(row[place]), []).append(row)
        return index.get(key(value), ())


def _same(value: object) -> object:
    return value
