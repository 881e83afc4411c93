"""What the changes of blocks add up to, table by table.  The hot loop of verification, on bytes alone."""

from __future__ import annotations

import json
from collections.abc import Sequence
from hashlib import sha256
from typing import Final

from fauna.chain.encoding import (
    DELETE,
    INSERT,
    PRUNED,
    RESET,
    REWRITE,
    SCHEMA,
    UPDATE,
    Malformed,
    decode_change,
    read_varint,
    skip_row,
)
from fauna.chain.merkle import Frontier
from fauna.sqltypes import Stored
from fauna.verification.sums import Hashes, Sums, row_hash

CATALOG: Final = b"catalog_entries"
"""The table whose changes are definitions, as SCHEMA is."""


class FoldedChanges:
    """tables      by name, in UTF-8
    schema      (height, time, statement) of each change of definitions
    retentions  (time, the table's id, the retention that it has from then on; None: there is no such table any more), of tables
                that have one before or after
    frontier    of the Merkle tree over the changes of the latest block
    defines     whether definitions are among these
    """

    def __init__(self, hashes: Hashes) -> None:
        self._hashes = hashes
        self.tables: dict[bytes, Sums] = {}
        self.schema: list[tuple[int, int, str]] = []
        self.retentions: list[tuple[int, int, str | None]] = []
        self.frontier = Frontier()
        self.defines = False
        self._height = self._time_us = self._weight = 0  # of the latest block
        self._touched: list[Sums] = []
        self._catalog = Sums()
        self._were: dict[int, str | None] = {}
        self._are: dict[int, str | None] = {}

    def begin(self, height: int, time_us: int) -> None:
        """A block; `end` it, however far it can be read."""
        self._height, self._time_us = height, time_us
        self._weight = self._hashes.weight(time_us)
        self.frontier = Frontier()
        self.defines = False

    def end(self) -> None:
        for sums in self._touched:
            sums.end_block(self._weight)
        self._touched.clear()
        self._end_retentions()

    def add(self, data: bytes) -> None:
        """Whole changes, one after another, as a payload has them.  Malformed, or IndexError, when they are not."""
        frontier = self.frontier
        at, size = 0, len(data)
        while at < size:
            length = data[at]
            at += 1
            if length > 127:
                length, at = read_varint(data, at - 1)
            end = at + length
            if end > size or not length:
                raise Malformed(f"{length} bytes are announced, {size - at} are there")
            change = data[at:end]
            at = end
            kind = change[0]
            begin = change[1] + 2
            if begin > 129:
                begin = read_varint(change, 1)[0] + read_varint(change, 1)[1]
            if kind >= RESET:
                self._rare(kind, change)
                continue
            frontier.add(sha256(b"\x00" + change).digest())
            name = change[2 if change[1] < 128 else read_varint(change, 1)[1] : begin]
            sums = self.tables.get(name)
            if sums is None:
                sums = self.tables[name] = Sums()
            if not sums.touched:
                sums.touched = True
                self._touched.append(sums)
                sums.whole_height = sums.whole_height or self._height
                if name == CATALOG:
                    self.defines = True
                    self._catalog = sums
            while change[begin] > 127:
                begin += 1
            begin += 1
            if sums is self._catalog:
                self._note_retention(change)
            base = self._hashes.of_table(name)
            if kind == INSERT or kind == REWRITE:
                sums.delta += row_hash(base, change[begin:])
            elif kind == UPDATE:
                middle = skip_row(change, begin)
                sums.delta += row_hash(base, change[middle:]) - row_hash(base, change[begin:middle])
            elif kind == DELETE:
                sums.delta -= row_hash(base, change[begin:])
            else:
                raise Malformed(f"there is no kind of change {kind}")

    def _note_retention(self, encoded: bytes) -> None:
        """A change of the catalog: what a table's retention was before it, and is after it."""
        change = decode_change(encoded)
        for row, noted in ((change.row_before, self._were), (change.row_after, self._are)):
            found = _retention_in(row) if row is not None else None
            if found is not None:
                noted[found[0]] = found[1]

    def _end_retentions(self) -> None:
        if not self._were and not self._are:
            return  # as in almost every block
        for number in self._were.keys() | self._are.keys():
            was, now = self._were.get(number), self._are.get(number)
            if was != now and (was or now):
                self.retentions.append((self._time_us, number, now))
        self._were.clear()
        self._are.clear()

    def _rare(self, kind: int, encoded: bytes) -> None:
        change = decode_change(encoded)
        if kind == PRUNED:
            self.frontier.add(change.leaf)
        else:
            self.frontier.add(sha256(b"\x00" + encoded).digest())
        if kind == SCHEMA:
            self.defines = True
            self.schema.append((self._height, self._time_us, change.statement))
            return
        name = change.table.encode("utf-8", "surrogatepass")
        sums = self.tables.get(name)
        if sums is None:
            sums = self.tables[name] = Sums()
        if kind == RESET:
            sums.empty(self._weight, self._height)
        else:
            sums.pruned += 1
            sums.pruned_all += 1
            sums.pruned_height, sums.pruned_us, sums.pruned_reset = self._height, self._time_us, 0


def _retention_in(row: Sequence[Stored]) -> tuple[int, str] | None:
    """The id and the retention of the table that a row of the catalog defines; None: it defines something else."""
    try:
        if row[0] != "table":
            return None
        definition = json.loads(str(row[3]))
        return int(definition["id"]), str(definition.get("retention", ""))
    except (IndexError, KeyError, TypeError, ValueError):
        return None  # whoever reads the catalog says so
