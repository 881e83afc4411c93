"""Row counts and column checksums, which prove that a table holds what was read from its source."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.catalog import inet6
from fauna.exporting.snapshot import Column

_BATCH_ROWS: Final = 64


class Checksums:
    """The sum of the hashes of each column's values, which does not depend on the order of rows.

    Python's string hash is keyed for each process, so only checksums of one process are comparable."""

    def __init__(self, columns: Sequence[Column]) -> None:
        self.rows = 0
        self.negative_zeros: set[str] = set()  # the columns that have one, which counts as 0
        self._columns = columns
        self._sums = [0] * len(columns)

    def passing(self, rows: Iterable[tuple[Any, ...]]) -> Iterator[tuple[Any, ...]]:
        """Yield the rows, and add them to the checksums."""
        batch: list[tuple[Any, ...]] = []
        for row in rows:
            yield row
            batch.append(row)
            if len(batch) == _BATCH_ROWS:
                self._add(batch)
                batch = []
        self._add(batch)

    def differing(self, other: Checksums) -> list[Column]:
        return [column for column, ours, theirs in zip(self._columns, self._sums, other._sums, strict=True) if ours != theirs]

    def _add(self, batch: list[tuple[Any, ...]]) -> None:
        self.rows += len(batch)
        for place, values in enumerate(zip(*batch, strict=True)):
            if self._columns[place].is_floating:  # servers print the same number in different ways
                if "-0" in values:
                    self.negative_zeros.add(self._columns[place].name)
                values = tuple(value and repr(float(value) + 0.0) for value in values)
            elif self._columns[place].data_type == "inet6":
                values = tuple(value and inet6.as_embedded(value) for value in values)
            self._sums[place] += sum([hash(value.encode() if isinstance(value, str) else value) for value in values])
