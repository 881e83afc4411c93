"""Row counts and column checksums, which prove that a table holds what was read from its source."""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.catalog import inet6
from fauna.exporting.snapshot import Column

_BATCH_ROWS: Final = 64


def row_hash(hashes: Iterable[int]) -> int:
    """Combine the hashes of a row's values.  A tuple's hash is nearly linear, so its sums could miss swapped values."""
    return hash(array("q", hashes).tobytes())


class Checksums:
    """The sums of the hashes of each column's values and of whole rows, which do not depend on the order of rows.

    Python's string hash is keyed for each process, so only checksums of one process are comparable."""

    def __init__(self, columns: Sequence[Column]) -> None:
        self.rows = 0
        self.negative_zeros: set[str] = set()  # the columns that have one, which counts as 0
        self._columns = columns
        self._sums = [0] * len(columns)
        self._stored_sum = 0  # of the rows without their generated columns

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
        """Return the columns that differ; all stored ones if only the pairing of their values does."""
        found = [column for column, ours, theirs in zip(self._columns, self._sums, other._sums, strict=True) if ours != theirs]
        if self._stored_sum != other._stored_sum and all(column.generated for column in found):
            return [column for column in self._columns if not column.generated]
        return found

    def _add(self, batch: list[tuple[Any, ...]]) -> None:
        if not batch:
            return
        self.rows += len(batch)
        hashes = []
        for place, values in enumerate(zip(*batch, strict=True)):
            if self._columns[place].is_floating:  # servers print the same number in different ways
                if "-0" in values:
                    self.negative_zeros.add(self._columns[place].name)
                values = tuple(value and repr(float(value) + 0.0) for value in values)
            elif self._columns[place].data_type == "inet6":
                values = tuple(value and inet6.as_embedded(value) for value in values)
            hashes.append([hash(value.encode() if isinstance(value, str) else value) for value in values])
        stored = [each for each, column in zip(hashes, self._columns, strict=True) if not column.generated]
        of_rows = list(map(row_hash, zip(*stored, strict=True))) or [0] * len(batch)
        self._stored_sum += sum(of_rows)
        for place, each in enumerate(hashes):
            self._sums[place] += sum(map(row_hash, zip(of_rows, each, strict=True)) if self._columns[place].generated else each)
