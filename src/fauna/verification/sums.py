"""Multiset hashes, which tell whether two sets of rows are equal without comparing the rows.

The rows that a chain implies are a multiset: each INSERT adds a row and each DELETE removes one. Two multisets are equal when
the sums of their elements' keyed hashes are (Bellare and Micciancio's MSet-Add-Hash). The key is new in each run and never
leaves the verifying processes, so an attacker cannot choose colliding rows. Sums are additive, so ranges of blocks are folded
separately.

    row       H(row) = BLAKE2b-128, keyed, of the table's name and the encoded row, in its short form
    time      G(time) = BLAKE2b-128, keyed, of a commit's time
    alive     the sum of H over the current rows, mod P
    versions  the sum of H(row) · (G(row_start) - G(row_end)) over the row versions, mod P

A RESET empties its table. Its contribution to `versions` is the table's previous `alive` times G. That is linear in `alive`
before the range, so `Sums.follow` can add it when ranges are joined.

A row that is older than a column reads the column's default, but the chain has the row without it. The short form therefore
omits trailing values that equal their defaults. Distinct rows of one table with the same number of columns still differ.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from hashlib import blake2b
from typing import Any, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain.encoding import decode_row, encode_row, read_varint, text, value_end, varint
from fauna.sqltypes import Stored

P: Final = (1 << 127) - 1
"""The prime modulus of the sums."""
_WEIGHTS_MAX: Final = 20_000


_NULL: Final = b"\x00"


class TableHash:
    """The row hash of one table.

    state   the initial hash state
    ends    the suffixes of rows that have a shorter form
    """

    def __init__(self, state: Any, defaults: Sequence[bytes]) -> None:
        self.state = state
        self._defaults = defaults
        self.ends = tuple({_NULL, *defaults})

    def short(self, row: bytes) -> bytes:
        """Return an encoded row without the trailing values that equal the defaults of added columns."""
        count, at = read_varint(row, 0)
        starts: list[int] = []
        for _ in range(count):
            starts.append(at)
            at = value_end(row, at)
        defaults = self._defaults
        while count and row[starts[count - 1] : at] == (defaults[count - 1] if count <= len(defaults) else _NULL):
            count -= 1
            at = starts[count]
        return varint(count) + row[starts[0] : at] if count < len(starts) else row

    def whole(self, row: bytes) -> tuple[Stored, ...]:
        """Decode a row, restoring the values that `short` omitted."""
        values, _ = decode_row(row)
        return (*values, *[decode_row(b"\x01" + default)[0][0] for default in self._defaults[len(values) :]])


class Hashes:
    """The run's keyed hashes."""

    def __init__(self, key: bytes, defaults: Callable[[str], Sequence[bytes]] = lambda table: ()) -> None:
        """Use this hash key. `defaults` returns the encoded values of a table's columns in rows that predate them."""
        self._key = key
        self._defaults = defaults
        self._bases: dict[bytes, TableHash] = {}
        self._weights: BoundedCache[int, int] = BoundedCache(_WEIGHTS_MAX)
        self._time = blake2b(key=key, digest_size=16, person=b"time")

    def of_table(self, name: bytes) -> TableHash:
        """Return the initial state for `row_hash`. `name` is in UTF-8."""
        base = self._bases.get(name)
        if base is None:
            table = name.decode("utf-8", "surrogatepass")
            state = blake2b(text(table), key=self._key, digest_size=16, person=b"row")
            base = self._bases[name] = TableHash(state, self._defaults(table))
        return base

    def weight(self, time_us: int) -> int:
        """Return G(time)."""
        found = self._weights.get(time_us)
        if found is None:
            state = self._time.copy()  # the key is already hashed
            state.update(time_us.to_bytes(8, "big", signed=True))
            found = int.from_bytes(state.digest(), "big")
            self._weights.put(time_us, found)
        return found

    def of(self, *parts: Stored) -> int:
        """Return the keyed hash of a few values."""
        return int.from_bytes(blake2b(encode_row(parts), key=self._key, digest_size=16, person=b"values").digest(), "big")


def row_hash(base: TableHash, row: bytes) -> int:
    """Return H of an encoded row of the table of `base`."""
    if row.endswith(base.ends):
        row = base.short(row)
    state = base.state.copy()
    state.update(row)
    return int.from_bytes(state.digest(), "big")


def row_hash_of(base: TableHash, row: Sequence[Stored]) -> int:
    """Return H of a row of values."""
    return row_hash(base, encode_row(row))


def add_entries(hashes: Hashes, table: str, rows: Iterable[tuple[Any, ...]], places: Sequence[tuple[int, ...]]) -> list[int]:
    """Return, per index, the sum of the entries that the rows should have. `places` are each index's column positions."""
    base = hashes.of_table(table.encode("utf-8", "surrogatepass"))
    totals = [0] * len(places)
    for row in rows:
        for i in range(len(places)):
            totals[i] += row_hash_of(base, [row[place] for place in places[i]])
    return totals


def add_rows(hashes: Hashes, table: str, rows: Iterable[tuple[Any, ...]]) -> tuple[int, int]:
    """Return `alive` of the stored rows, and their count."""
    base = hashes.of_table(table.encode("utf-8", "surrogatepass"))
    total = count = 0
    for row in rows:
        total += row_hash(base, encode_row(row))
        count += 1
    return total % P, count


def add_versions(hashes: Hashes, table: str, rows: Iterable[tuple[Any, ...]]) -> tuple[int, int, int]:
    """Return `versions` of stored row versions (columns, row_start, row_end), their count, and how many have an invalid span."""
    base = hashes.of_table(table.encode("utf-8", "surrogatepass"))
    total = count = wrong = 0
    for row in rows:
        row_start, row_end = row[-2], row[-1]
        count += 1
        if not isinstance(row_start, int) or not isinstance(row_end, int):
            wrong += 1
            continue
        weight = hashes.weight(row_start)
        if row_end != CURRENT:
            weight -= hashes.weight(row_end)
            if row_end < row_start:
                wrong += 1
        total = (total + row_hash(base, encode_row(row[:-2])) * weight) % P
    return total, count, wrong


def add_kept_versions(hashes: Hashes, table: str, rows: Iterable[tuple[Any, ...]], pruned_us: int) -> tuple[int, int, int]:
    """Sum the row versions of a table whose changes are pruned up to the commit at `pruned_us`.

    Return `versions` without the row_start of the rows that existed then, the sum of those rows, and the sum of the current
    rows.
    """
    base = hashes.of_table(table.encode("utf-8", "surrogatepass"))
    total = then = now = 0
    for row in rows:
        row_start, row_end = row[-2], row[-1]
        if not isinstance(row_start, int) or not isinstance(row_end, int) or row_end <= pruned_us:
            continue  # an invalid time is reported elsewhere; an expired version is being pruned
        value = row_hash(base, encode_row(row[:-2]))
        if row_start > pruned_us:
            total += value * hashes.weight(row_start)
        else:
            then += value
        if row_end != CURRENT:
            total -= value * hashes.weight(row_end)
        else:
            now += value
    return total % P, then % P, now % P


class TableSums(NamedTuple):
    """The sums of one table over a range of blocks.

    alive, versions   see the module docstring; absolute after a RESET, otherwise increments
    reset             the weight of the first RESET; 0 if there is none
    pruned            the number of changes since the last RESET of which only the hash is left
    pruned_all        the same count over the whole range
    pruned_height, pruned_us   the last block with pruned changes, and its time; 0 if there is none
    whole_height      the first block with unpruned row changes; 0 if there is none
    """

    alive: int = 0
    versions: int = 0
    reset: int = 0
    pruned: int = 0
    pruned_all: int = 0
    pruned_height: int = 0
    pruned_us: int = 0
    pruned_reset: int = 0
    whole_height: int = 0


class Sums:
    """A mutable accumulator for `TableSums`."""

    __slots__ = (
        "alive", "delta", "pruned", "pruned_all", "pruned_height", "pruned_reset", "pruned_us", "reset", "touched", "versions",
        "whole_height",
    )  # fmt: skip

    def __init__(self) -> None:
        self.alive = 0
        self.versions = 0
        self.reset = 0
        self.pruned = 0
        self.pruned_all = 0
        self.pruned_height = 0
        self.pruned_us = 0
        self.pruned_reset = 0
        self.whole_height = 0
        self.delta = 0
        self.touched = False

    def end_block(self, weight: int) -> None:
        self.alive += self.delta
        self.versions = (self.versions + self.delta * weight) % P
        self.delta = 0
        self.touched = False

    def empty(self, weight: int, height: int) -> None:
        """Apply a RESET in a block of this weight."""
        self.alive += self.delta
        self.versions = (self.versions + (self.delta - self.alive) * weight) % P
        self.delta = self.alive = self.pruned = 0
        if not self.reset:
            self.reset = weight
        if self.pruned_height and height > self.pruned_height and not self.pruned_reset:
            self.pruned_reset = weight

    def plain(self) -> TableSums:
        return TableSums(
            self.alive % P, self.versions, self.reset, self.pruned, self.pruned_all, self.pruned_height, self.pruned_us,
            self.pruned_reset, self.whole_height,
        )  # fmt: skip

    def follow(self, later: TableSums) -> None:
        """Append the sums (from `plain`) of the following blocks."""
        if later.reset:
            self.versions = (self.versions + later.versions - self.alive * later.reset) % P
            self.alive, self.pruned = later.alive, later.pruned
            self.reset = self.reset or later.reset
        else:
            self.versions = (self.versions + later.versions) % P
            self.alive = (self.alive + later.alive) % P
            self.pruned += later.pruned
        self.pruned_all += later.pruned_all
        if later.pruned_height:
            self.pruned_height, self.pruned_us = later.pruned_height, later.pruned_us
            self.pruned_reset = later.pruned_reset
        elif self.pruned_height:
            self.pruned_reset = self.pruned_reset or later.reset
        self.whole_height = self.whole_height or later.whole_height
