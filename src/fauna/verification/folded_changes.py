"""Per-table sums over the changes of blocks. This is the hot loop of verification, and works on bytes only."""

from __future__ import annotations

from hashlib import sha256
from typing import Final

from fauna.catalog import retention_history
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
from fauna.errors import FaunaError
from fauna.sqltypes import Row
from fauna.verification.sums import Hashes, Sums, row_hash

CATALOG: Final = b"catalog_entries"
"""The catalog table. Its changes count as DDL, like SCHEMA changes."""


class FoldedChanges:
    """An accumulator for the changes of blocks.

    tables      the sums by UTF-8 table name
    schema      (height, time, statement) of each DDL statement
    retentions  the changes of tables and databases that decide about retention
    frontier    the Merkle frontier over the changes of the latest block
    defines     whether the latest block contains DDL
    """

    def __init__(self, hashes: Hashes) -> None:
        self._hashes = hashes
        self.tables: dict[bytes, Sums] = {}
        self.schema: list[tuple[int, int, str]] = []
        self.retentions: list[retention_history.Change] = []
        self.frontier = Frontier()
        self.defines = False
        self._height = self._time_us = self._weight = 0  # of the latest block
        self._touched: list[Sums] = []
        self._catalog = Sums()
        self._were: list[Row] = []
        self._are: list[Row] = []

    def begin(self, height: int, time_us: int) -> None:
        """Start a block. Call `end` even if it cannot be read completely."""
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
        """Add consecutive whole changes from a payload. Raise Malformed or IndexError if they are invalid."""
        frontier = self.frontier
        at, size = 0, len(data)
        while at < size:
            length = data[at]
            at += 1
            if length > 127:
                length, at = read_varint(data, at - 1)
            end = at + length
            if end > size or not length:
                raise Malformed(f"expected {length} bytes, found {size - at}")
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
                self._record_definitions(change)
            base = self._hashes.of_table(name)
            if kind == INSERT or kind == REWRITE:
                sums.delta += row_hash(base, change[begin:])
            elif kind == UPDATE:
                middle = skip_row(change, begin)
                sums.delta += row_hash(base, change[middle:]) - row_hash(base, change[begin:middle])
            elif kind == DELETE:
                sums.delta -= row_hash(base, change[begin:])
            else:
                raise Malformed(f"unknown kind of change {kind}")

    def _record_definitions(self, encoded: bytes) -> None:
        change = decode_change(encoded)
        self._were += _readable(change.row_before)
        self._are += _readable(change.row_after)

    def _end_retentions(self) -> None:
        if not self._were and not self._are:
            return  # as in almost every block
        self.retentions += retention_history.changes_of(self._time_us, self._were, self._are)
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


def _readable(row: Row | None) -> list[Row]:
    """Return a catalog row in a list, if it defines a table or a database and can be read."""
    try:
        return [row] if row and retention_history.changes_of(0, [], [row]) else []
    except AttributeError, LookupError, TypeError, ValueError, FaunaError:
        return []  # reported when the catalog is read
