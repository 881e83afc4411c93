"""One snapshot for what a query reads without locks in a READ COMMITTED transaction.

InnoDB takes a new snapshot for each statement there, and a planned query fetches its pages in several. Another connection could
keep a snapshot, but would not see the transaction's own changes. So the pages are fetched again as one UNION ALL. If any page has
changed, the query runs again on the new pages.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from itertools import accumulate
from typing import Final, NamedTuple, Protocol

from fauna.rowstore.layout import Layout
from fauna.rowstore.server import RawRow

Page = Sequence[RawRow]
Barrier = Callable[[Collection[int]], AbstractContextManager[None] | None]
"""A function that returns a context in which multi-shard commits on these shards wait, or None if they wait already."""
_PAGES_MAX: Final = 4096
_BYTES_MAX: Final = 64 << 20
_CELL_BYTES: Final = 48  # Python's overhead
_UNION_QUERIES_MAX: Final = 256
_UNION_COLUMNS_MAX: Final = 2000
_SELECT: Final = "SELECT "
_SYNTAX: Final = re.compile(r"`[^`]*`|'[^']*'|[(),]| FROM | WHERE ")


class Source(Protocol):
    """A transaction on one MariaDB server."""

    shard: int

    def fetch(self, layout: Layout, query: str) -> Page: ...

    def fetch_union(self, layout: Layout, query: str) -> Page:
        """Run a query on tables that the transaction has read, all of which are `zoned` like this one."""
        ...


class _Fetched(NamedTuple):
    layout: Layout
    page: Page


class QuerySnapshot:
    """The pages that the passes of one query read. A query that reads too much is left unchecked."""

    def __init__(self) -> None:
        self._used: dict[Source, dict[str, _Fetched]] = {}  # by the running pass
        self._refetched: dict[Source, dict[str, _Fetched]] = {}
        self._from_one_union: set[Source] = set()
        self._pages = self._bytes = 0

    def page(self, source: Source, layout: Layout, query: str) -> Page:
        if self._pages > _PAGES_MAX or self._bytes > _BYTES_MAX:
            self._used, self._refetched = {}, {}
            return source.fetch(layout, query)
        used = self._used.setdefault(source, {})
        if query not in used:
            used[query] = self._refetched.get(source, {}).get(query) or _Fetched(layout, source.fetch(layout, query))
            self._pages, self._bytes = self._pages + 1, self._bytes + estimated_bytes(used[query].page)
        return used[query].page

    def confirm(self, barrier: Barrier) -> bool:
        """End a pass, and tell whether it has read one state. If not, the next pass gets newer pages."""
        passed, self._used, self._pages, self._bytes = self._used, {}, 0, 0
        self._from_one_union &= passed.keys()
        shards = [source.shard for source in passed]
        holding = barrier(shards) if len(shards) > 1 else None
        doubtful = [
            source for source, used in passed.items()
            if not (source in self._from_one_union and used.keys() <= self._refetched[source].keys())
            if len(used) > 1 or holding is not None
        ]  # fmt: skip
        if doubtful and holding is not None:  # only the pages from one hold of the barrier agree
            doubtful, self._refetched, self._from_one_union = [*passed], {}, set()
        with holding if doubtful and holding is not None else nullcontext():
            changed = [source for source in doubtful if not self._refetch(source, passed[source])]
        return not changed

    def _refetch(self, source: Source, used: dict[str, _Fetched]) -> bool:
        """Fetch pages again, and tell whether they are unchanged."""
        latest: dict[str, _Fetched] = {}
        unions = list(_unions(used))
        for queries in unions:
            union = PageUnion(queries)
            pages = union.pages(source.fetch_union(used[queries[0]].layout, union.text))
            latest.update({query: used[query]._replace(page=page) for query, page in zip(queries, pages, strict=True)})
        self._refetched[source] = latest
        (self._from_one_union.add if len(unions) == 1 else self._from_one_union.discard)(source)
        return all(latest[query].page == list(map(tuple, each.page)) for query, each in used.items())


def _unions(used: dict[str, _Fetched]) -> Iterator[list[str]]:
    """Group queries into statements. A statement has one time zone and a limited size."""
    for zoned in (False, True):
        queries: list[str] = []
        widths: dict[str, int] = {}
        for query in [query for query, each in used.items() if each.layout.zoned == zoned]:
            shape = _shape(query)
            widths[shape.head] = shape.width
            if queries and (len(queries) == _UNION_QUERIES_MAX or sum(widths.values()) > _UNION_COLUMNS_MAX):
                yield queries
                queries, widths = [], {shape.head: shape.width}
            queries.append(query)
        if queries:
            yield queries


class _Shape(NamedTuple):
    """A query's text before its WHERE, the position of its FROM, and the number of its columns."""

    head: str
    from_at: int
    width: int


def _shape(query: str) -> _Shape:
    depth, from_at, width = 0, 0, 1
    for found in _SYNTAX.finditer(query):
        token = found[0]
        depth += (token == "(") - (token == ")")
        if depth == 0 and token == " WHERE ":
            return _Shape(query[: found.start()], from_at, width)
        if depth == 0 and not from_at:
            from_at, width = found.start() if token == " FROM " else 0, width + (token == ",")
    return _Shape(query, from_at, width)


class PageUnion:
    """One statement for several queries. Only queries with the same head share columns, so that no value is converted."""

    def __init__(self, queries: Sequence[str]) -> None:
        shapes = list(map(_shape, queries))
        widths = {shape.head: shape.width for shape in shapes}
        starts, total = dict(zip(widths, accumulate(widths.values(), initial=0), strict=False)), sum(widths.values())
        self._columns = [slice(1 + starts[shape.head], 1 + starts[shape.head] + shape.width) for shape in shapes]
        parts = []
        for number, (query, shape) in enumerate(zip(queries, shapes, strict=True)):
            before, after = "NULL, " * starts[shape.head], ", NULL" * (total - starts[shape.head] - shape.width)
            parts.append(f"({_SELECT}{number}, {before}{query[len(_SELECT) : shape.from_at]}{after}{query[shape.from_at :]})")
        self.text = " UNION ALL ".join(parts)

    def pages(self, rows: Page) -> list[list[RawRow]]:
        """Split the reply. MariaDB sends each query's rows as it finds them, and so in their order."""
        pages: list[list[RawRow]] = [[] for _ in self._columns]
        for row in rows:
            number = int(row[0] or 0)
            pages[number].append(tuple(row[self._columns[number]]))
        return pages


def estimated_bytes(page: Page) -> int:
    step = len(page) // 16 + 1
    return step * sum([len(cell or b"") + _CELL_BYTES for row in page[::step] for cell in row])
