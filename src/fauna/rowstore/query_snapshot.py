"""One snapshot for what a query reads without locks in a READ COMMITTED transaction.

InnoDB takes a new snapshot for each statement there, and a planned query fetches its pages in several. Another connection could
keep a snapshot, but would not see the transaction's own changes. So the pages are fetched again as one UNION ALL. If any page has
changed, the query runs again on the new pages, or fails if it has had effects. Its functions' queries are part of it.
"""

from __future__ import annotations

import hashlib
import marshal
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from itertools import accumulate
from typing import Final, NamedTuple, Protocol

from fauna.errors import error
from fauna.rowstore.layout import Layout
from fauna.rowstore.server import RawRow

Page = Sequence[RawRow]
Barrier = Callable[[Collection[int]], AbstractContextManager[None] | None]
"""A function that returns a context in which multi-shard commits on these shards wait, or None if they wait already."""
_PAGES_MAX: Final = 250_000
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
    """A page, or only its digest once the query has read too much to keep."""

    layout: Layout
    page: Page | None
    size: int
    digest: bytes = b""

    def equals(self, page: Page) -> bool:
        return _digest(page) == self.digest if self.page is None else list(map(tuple, self.page)) == list(map(tuple, page))


def _digest(page: Page) -> bytes:
    return hashlib.blake2b(marshal.dumps(list(map(tuple, page)), 2), digest_size=16).digest()  # version 2 ignores identity


class QuerySnapshot:
    """The pages that the passes of one query read."""

    def __init__(self) -> None:
        self._used: dict[Source, dict[str, _Fetched]] = {}  # by the running pass
        self._refetched: dict[Source, dict[str, _Fetched]] = {}
        self._from_one_union: set[Source] = set()
        self._written: set[int] = set()
        self._pages = self._bytes = 0
        self._has_differed = False  # one query has returned two different pages in this pass

    def page(self, source: Source, layout: Layout, query: str) -> Page:
        if layout.table.id in self._written:
            return source.fetch(layout, query)
        used = self._used.setdefault(source, {})
        known = used.get(query) or self._refetched.get(source, {}).get(query)
        page = known.page if known is not None and known.page is not None else source.fetch(layout, query)
        if query in used:
            self._has_differed |= used[query].page is None and not used[query].equals(page)
            return page
        size = estimated_bytes(page) + len(query)
        self._pages, self._bytes = self._pages + 1, self._bytes + size
        if self._pages > _PAGES_MAX:
            raise error("READ_SEVERAL_COMMITS", f"it needs more than {_PAGES_MAX} fetches")
        used[query] = _Fetched(layout, page, size) if self._bytes <= _BYTES_MAX else _Fetched(layout, None, size, _digest(page))
        return page

    def leave_out(self, table_ids: Collection[int]) -> None:
        """Stop following tables that a stored function of the query changes itself."""
        if not self._written.issuperset(table_ids):
            self._written.update(table_ids)
            for source, used in self._used.items():
                self._used[source] = {query: each for query, each in used.items() if each.layout.table.id not in table_ids}

    def confirm(self, barrier: Barrier) -> bool:
        """End a pass, and tell whether it has read one state. If not, the next pass gets newer pages."""
        passed, has_differed = {source: used for source, used in self._used.items() if used}, self._has_differed
        self._used, self._pages, self._bytes, self._has_differed = {}, 0, 0, False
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
        return not (changed or has_differed)

    def _refetch(self, source: Source, used: dict[str, _Fetched]) -> bool:
        """Fetch pages again, and tell whether they are unchanged."""
        latest: dict[str, _Fetched] = {}
        unions, is_unchanged = list(_unions(used)), True
        for queries in unions:
            union = PageUnion(queries)
            pages = union.pages(source.fetch_union(used[queries[0]].layout, union.text))
            for query, page in zip(queries, pages, strict=True):
                is_unchanged = is_unchanged and used[query].equals(page)
                if used[query].page is not None:
                    latest[query] = used[query]._replace(page=page)
        self._refetched[source] = latest
        (self._from_one_union.add if len(unions) == 1 else self._from_one_union.discard)(source)
        return is_unchanged


def _unions(used: dict[str, _Fetched]) -> Iterator[list[str]]:
    """Group queries into statements. A statement has one time zone and a limited size."""
    for zoned in (False, True):
        queries: list[str] = []
        widths: dict[str, int] = {}
        size = 0
        for query in [query for query, each in used.items() if each.layout.zoned == zoned]:
            shape = _shape(query)
            widths[shape.head] = shape.width
            size += used[query].size
            if queries and (len(queries) == _UNION_QUERIES_MAX or size > _BYTES_MAX or sum(widths.values()) > _UNION_COLUMNS_MAX):
                yield queries
                queries, widths, size = [], {shape.head: shape.width}, used[query].size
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
