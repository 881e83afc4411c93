"""Search for the rows that differ when a table's sums do.

The first pass recomputes the sums in many buckets, by row hash. The second compares all rows in some of the differing buckets
between the chain and the file. Both passes read the whole chain; memory is bounded by the buckets.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import apsw

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain.encoding import (
    DELETE,
    INSERT,
    RESET,
    REWRITE,
    UPDATE,
    decode_change,
    decode_header,
    encode_row,
)
from fauna.errors import FaunaError
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.verification.sums import Hashes, P, TableHash, row_hash

BUCKETS: Final = 1 << 14
BUCKETS_SHOWN: Final = 64
TABLES_MAX: Final = 16

Place = tuple[int, str]
"""A block's height, and its transaction."""
RowsOf = Callable[[str], Iterator[tuple[Any, ...]]]
"""A function that returns the rows of a table by name."""


@dataclass(slots=True)
class Difference:
    """A row as sealed and as stored (None if absent). `place` is the block that sealed it."""

    place: Place
    sealed: tuple[Any, ...] | None
    stored: tuple[Any, ...] | None


@dataclass(slots=True)
class _Suspect:
    table: str
    base: TableHash
    alive: list[int] = field(default_factory=lambda: [0] * BUCKETS)
    versions: list[int] = field(default_factory=lambda: [0] * BUCKETS)
    differ: frozenset[int] = frozenset()
    rows: dict[bytes, int] = field(default_factory=dict)
    places: dict[bytes, Place] = field(default_factory=dict)
    spans: dict[bytes, list[list[int]]] = field(default_factory=dict)


class RowLocator:
    """The search for differing rows or row versions in the tables of one shard."""

    def __init__(self, blocks: apsw.Connection, hashes: Hashes, tables: Iterable[str], height: int) -> None:
        """Compare with the chain up to `height`."""
        self._reader = BlockReader(blocks)
        self._hashes = hashes
        self._height = height
        names = list(tables)[:TABLES_MAX]
        self._suspects = {name: _Suspect(name, hashes.of_table(name.encode("utf-8", "surrogatepass"))) for name in names}
        self.more: set[str] = set()
        """The tables with more differing rows than are reported."""

    def rows(self, stored: RowsOf, keys: Callable[[str], Sequence[int]]) -> Iterator[tuple[str, Difference]]:
        """Yield the rows that differ from the chain. `stored` returns a table's rows and `keys` its key columns."""
        self._sum()
        for suspect in self._suspects.values():
            sums = suspect.alive
            for _, value in self._hashed(suspect, stored(suspect.table)):
                sums[value % BUCKETS] -= value
            self._choose(suspect, sums)
        self._collect()
        for suspect in self._suspects.values():
            there: dict[bytes, int] = {}
            for row, value in self._hashed(suspect, stored(suspect.table)):
                if value % BUCKETS in suspect.differ:
                    there[row] = there.get(row, 0) + 1
            yield from self._differing_rows(suspect, there, keys(suspect.table))

    def rows_beside(
        self, known: RowsOf, stored: RowsOf, keys: Callable[[str], Sequence[int]]
    ) -> Iterator[tuple[str, Difference]]:
        """Yield the rows that differ from `known`, which takes the place of the chain."""
        for suspect in self._suspects.values():
            sums = suspect.alive
            for rows, sign in ((known, 1), (stored, -1)):
                for _, value in self._hashed(suspect, rows(suspect.table)):
                    sums[value % BUCKETS] += sign * value
            self._choose(suspect, sums)
            there: dict[bytes, int] = {}
            for rows, counts in ((known, suspect.rows), (stored, there)):
                for row, value in self._hashed(suspect, rows(suspect.table)):
                    if value % BUCKETS in suspect.differ:
                        counts[row] = counts.get(row, 0) + 1
            yield from self._differing_rows(suspect, there, keys(suspect.table))

    def versions(self, stored: RowsOf) -> Iterator[tuple[str, Difference]]:
        """Yield the row versions in `stored` that differ from the chain, with row_start and row_end as their last columns."""
        self._sum()
        weight = self._hashes.weight
        for suspect in self._suspects.values():
            sums = suspect.versions
            for row in _with_spans(stored(suspect.table)):
                value = row_hash(suspect.base, encode_row(row[:-2]))
                span = weight(row[-2]) - (weight(row[-1]) if row[-1] != CURRENT else 0)
                sums[value % BUCKETS] = (sums[value % BUCKETS] - value * span) % P
            self._choose(suspect, sums)
        self._collect()
        for suspect in self._suspects.values():
            found: dict[bytes, list[list[int]]] = {}
            for row in _with_spans(stored(suspect.table)):
                encoded = suspect.base.short(encode_row(row[:-2]))
                if row_hash(suspect.base, encoded) % BUCKETS in suspect.differ and row[-2] != row[-1]:
                    found.setdefault(encoded, []).append([row[-2], row[-1]])
            yield from self._differing_versions(suspect, found)

    # -- passes

    def _hashed(self, suspect: _Suspect, rows: Iterable[tuple[Any, ...]]) -> Iterator[tuple[bytes, int]]:
        for row in rows:
            encoded = suspect.base.short(encode_row(row))
            yield encoded, row_hash(suspect.base, encoded)

    def _choose(self, suspect: _Suspect, sums: list[int]) -> None:
        differ = [i for i, value in enumerate(sums) if value % P]
        if len(differ) > BUCKETS_SHOWN:
            self.more.add(suspect.table)
        suspect.differ = frozenset(differ[:BUCKETS_SHOWN])

    def _events(self) -> Iterator[tuple[_Suspect, Place, int, int, bytes, bytes]]:
        """Yield (suspect, block, time, kind, old row, new row) for each change to a suspect table."""
        for height in range(1, self._height + 1):
            try:
                for block in self._reader.blocks(height, height):
                    header = decode_header(block.header)
                    place = (height, header.transaction)
                    for encoded in self._reader.changes(block):
                        change = decode_change(encoded)
                        suspect = self._suspects.get(change.table)
                        if suspect is not None:
                            before, after = (suspect.base.short(row) if row else row for row in (change.before, change.after))
                            yield suspect, place, header.time_us, change.kind, before, after
            except apsw.Error, FaunaError, TypeError, UnicodeDecodeError:
                continue  # already reported

    def _sum(self) -> None:
        weight = self._hashes.weight
        for suspect, _, time_us, kind, before, after in self._events():
            g = weight(time_us)
            alive, versions = suspect.alive, suspect.versions
            if kind == RESET:
                for i in range(BUCKETS):
                    versions[i] = (versions[i] - alive[i] * g) % P
                suspect.alive = [0] * BUCKETS
            if kind in (UPDATE, DELETE):
                value = row_hash(suspect.base, before)
                alive[value % BUCKETS] -= value
                versions[value % BUCKETS] = (versions[value % BUCKETS] - value * g) % P
            if kind in (INSERT, UPDATE, REWRITE):
                value = row_hash(suspect.base, after)
                alive[value % BUCKETS] += value
                versions[value % BUCKETS] = (versions[value % BUCKETS] + value * g) % P

    def _collect(self) -> None:
        for suspect, place, time_us, kind, before, after in self._events():
            if kind == RESET:
                suspect.rows.clear()
                for spans in suspect.spans.values():
                    while _end(spans, time_us):
                        pass
            if kind in (UPDATE, DELETE) and row_hash(suspect.base, before) % BUCKETS in suspect.differ:
                suspect.rows[before] = suspect.rows.get(before, 0) - 1
                suspect.places[before] = place
                _end(suspect.spans.setdefault(before, []), time_us)
            if kind in (INSERT, UPDATE, REWRITE) and row_hash(suspect.base, after) % BUCKETS in suspect.differ:
                suspect.rows[after] = suspect.rows.get(after, 0) + 1
                suspect.places[after] = place
                suspect.spans.setdefault(after, []).append([time_us, CURRENT])

    # -- row-by-row comparison

    def _differing_rows(
        self, suspect: _Suspect, there: dict[bytes, int], keys: Sequence[int]
    ) -> Iterator[tuple[str, Difference]]:
        sealed: dict[tuple[Any, ...], tuple[bytes, Place]] = {}
        stored: dict[tuple[Any, ...], bytes] = {}
        for row in {**suspect.rows, **there}:
            count = suspect.rows.get(row, 0) - there.get(row, 0)
            values = suspect.base.whole(row)
            key = tuple([values[i] for i in keys if i < len(values)])
            if count > 0:
                sealed[key] = row, suspect.places.get(row, (0, ""))
            elif count < 0:
                stored[key] = row
        for key in {**sealed, **stored}:
            was, now = sealed.get(key), stored.get(key)
            place = was[1] if was is not None else suspect.places.get(now, (0, "")) if now is not None else (0, "")
            whole = suspect.base.whole
            yield suspect.table, Difference(place, whole(was[0]) if was else None, whole(now) if now is not None else None)

    def _differing_versions(self, suspect: _Suspect, found: dict[bytes, list[list[int]]]) -> Iterator[tuple[str, Difference]]:
        for row in {**suspect.spans, **found}:
            wanted = _joined(suspect.spans.get(row, []))
            there = _joined(found.get(row, []))
            place = suspect.places.get(row, (0, ""))
            values = suspect.base.whole(row)
            missing = [span for span in wanted if span not in there]
            extra = [span for span in there if span not in wanted]
            for i in range(max(len(missing), len(extra))):
                yield (
                    suspect.table,
                    Difference(
                        place,
                        (*values, *missing[i]) if i < len(missing) else None,
                        (*values, *extra[i]) if i < len(extra) else None,
                    ),
                )


def _with_spans(rows: Iterable[tuple[Any, ...]]) -> Iterator[tuple[Any, ...]]:
    """Filter out the row versions whose times are damaged."""
    return (row for row in rows if isinstance(row[-2], int) and isinstance(row[-1], int))


def _joined(spans: Iterable[Sequence[int]]) -> list[list[int]]:
    """Merge adjacent time spans, which arise when a column is added."""
    joined: list[list[int]] = []
    for begin, end in sorted(tuple(span) for span in spans if span[0] != span[1]):
        if joined and joined[-1][1] == begin:
            joined[-1][1] = end
        else:
            joined.append([begin, end])
    return joined


def _end(spans: list[list[int]], time_us: int) -> bool:
    """End the version that has not ended, if there is one."""
    for span in reversed(spans):
        if span[1] == CURRENT:
            span[1] = time_us
            return True
    return False
