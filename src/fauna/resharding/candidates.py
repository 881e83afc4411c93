"""Candidate rows for a move: a shard's rows in departing slots, found by one scan of each table and then from its changes.

The set may include rows that have been deleted or have changed slot. After `catch_up` with the slots
locked, none is missing.
"""

from __future__ import annotations

import json
from array import array
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice
from typing import Final

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.slot_map import SLOTS
from fauna.execute.engine import COMPILER
from fauna.plan.placement import RowsMove
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import Rows, Shard
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sql.distribute.place import rows_move, spread_tables
from fauna.sqltypes import Row

_ROWS: Final = 500
_SMALL_ROWS: Final = 2_000
_REST_S: Final = 0.002  # a pause after each chunk of rows, so that clients get the GIL


class Candidates:
    """The candidate rows of one shard. `rows_on` has the known count for each slot."""

    def __init__(self, shard: Shard, leaving: Sequence[bool], rest: Callable[[float], bool]) -> None:
        """Start tracking. `leaving` marks the departing slots; `rest` sleeps for the given seconds and returns True to stop."""
        self._shard = shard
        self._leaving = leaving
        self._rest = rest
        self._watch = shard.watch_changes()
        self._tables: dict[str, RowsMove] = {}  # the tables scanned so far, by physical name
        self._numbers: dict[str, int] = {}
        self._found = connect_to_scratch()
        self._found.execute("PRAGMA temp.journal_mode = OFF")
        self._found.execute(
            "CREATE TEMP TABLE found (slot INTEGER, number INTEGER, rowid_ INTEGER, PRIMARY KEY (slot, number, rowid_)) "
            "STRICT, WITHOUT ROWID"
        )
        self.rows_on = array("L", bytes(array("L").itemsize * SLOTS))

    def close(self) -> None:
        self._watch.close()
        self._found.close()

    def knows(self, catalog: Catalog) -> bool:
        """Return whether all tables of the catalog have been scanned."""
        return all(self._has_read(move) for move in _moves(catalog))

    def read(self, catalog: Catalog) -> None:
        """Scan the tables that have not been scanned yet."""
        for move in _moves(catalog):
            if not self._has_read(move) and self._read(move):
                self._tables[move.table] = move

    def read_small(self, catalog: Catalog) -> bool:
        """Scan the remaining tables while the slots are locked; return False if they are too large for that."""
        for move in _moves(catalog):
            if not self._has_read(move):
                rows = self._shard.autocommit_query(move.keys, (), inline=False)
                try:
                    found = rows.fetch(_SMALL_ROWS)
                    if len(found) == _SMALL_ROWS:
                        return False
                finally:
                    rows.close()
                self._add(move, found)
                self._tables[move.table] = move
        return True

    def _has_read(self, move: RowsMove) -> bool:
        known = self._tables.get(move.table)
        return known is not None and known.keys == move.keys

    def _read(self, move: RowsMove) -> bool:
        """Scan a table; return False if the scan did not finish."""
        try:
            rows = self._shard.autocommit_query(move.keys, (), inline=False)
        except NoSuchObject:
            return False  # it has just been dropped
        return self._add_all(move, rows)

    def _add_all(self, move: RowsMove, rows: Rows) -> bool:
        try:
            while batch := rows.fetch(_ROWS):
                self._add(move, batch)
                if self._rest(_REST_S):
                    return False
            return True
        finally:
            rows.close()

    def _add(self, move: RowsMove, rows: Sequence[Row]) -> None:
        number = self._numbers.setdefault(move.table, len(self._numbers))
        leaving, slot_of, on = self._leaving, move.slot_of, self.rows_on
        found = [(slot, number, row[0]) for row in rows if leaving[slot := slot_of(row)]]
        if not found:
            return
        with self._found:
            before = self._found.total_changes()
            self._found.executemany("INSERT OR IGNORE INTO found VALUES (?, ?, ?)", found)
            if self._found.total_changes() - before == len(found):
                for slot, _, _ in found:
                    on[slot] += 1
            else:
                for slot in {slot for slot, _, _ in found}:
                    (on[slot],) = next(self._found.execute("SELECT count(*) FROM found WHERE slot = ?", (slot,)))

    def catch_up(self) -> None:
        """Add the rows committed since the last call."""
        for table, rowids in self._watch.new_changes().items():
            move = self._tables.get(table)
            if move is None:
                continue
            if rowids is None:
                del self._tables[table]
                continue
            try:
                for chunk in _chunks(rowids):
                    self._add(move, list(self._shard.autocommit_query(move.keys_of, (json.dumps(chunk),), inline=False)))
            except NoSuchObject:  # it has been dropped since, or has other columns
                del self._tables[table]

    def rows_of(self, catalog: Catalog, slots: Collection[int]) -> Iterator[tuple[Table, RowsMove, list[int]]]:
        """Yield the row ids in these slots, table by table and at most a few hundred at a time."""
        wanted = json.dumps(list(slots))
        sql = "SELECT rowid_ FROM found WHERE number = ? AND slot IN (SELECT value FROM json_each(?)) ORDER BY rowid_"
        for table in spread_tables(catalog):
            number = self._numbers.get(table.physical)
            if number is not None:
                rowids = [row[0] for row in self._found.execute(sql, (number, wanted))]
                for chunk in _chunks(rowids):
                    yield table, rows_move(COMPILER, table), chunk

    def forget(self, slots: Sequence[int]) -> None:
        """Drop the candidates of slots that have moved."""
        self._found.execute("DELETE FROM found WHERE slot IN (SELECT value FROM json_each(?))", (json.dumps(list(slots)),))
        for slot in slots:
            self.rows_on[slot] = 0


def _moves(catalog: Catalog) -> list[RowsMove]:
    return [rows_move(COMPILER, table) for table in spread_tables(catalog)]


def _chunks(rowids: Sequence[int] | set[int]) -> Iterator[list[int]]:
    left = iter(rowids)
    while chunk := list(islice(left, _ROWS)):
        yield chunk
