"""The recording of gaps: the periods in which a table may have had the wrong rows. Reads AS OF such a time fail."""

from __future__ import annotations

from collections.abc import Set
from typing import Final, cast

from fauna.shard.chained import ChainedShard
from fauna.shard.shard import Statements, locked
from fauna.txn.history_gaps import FIRST_COPY_US, GAPS_TABLE, Gaps, has_table

_PER_TABLE_MAX: Final = 1000  # beyond it, the two oldest gaps become one
_CREATE: Final = (
    f"CREATE TABLE {GAPS_TABLE} (id INTEGER PRIMARY KEY, table_id INTEGER NOT NULL, start_us INTEGER NOT NULL, "
    "end_height INTEGER) STRICT"
)
_INDEX: Final = f"CREATE INDEX {GAPS_TABLE}_by_table ON {GAPS_TABLE} (table_id)"
_EXTEND: Final = f"UPDATE {GAPS_TABLE} SET start_us = min(start_us, ?1) WHERE table_id = ?2 AND end_height IS NULL"
_END: Final = f"UPDATE {GAPS_TABLE} SET end_height = ?1 WHERE table_id = ?2 AND end_height IS NULL"


class GapRecorder:
    """The writer of a shard's gaps. `settle` must follow the end of each transaction in which `record` was called."""

    def __init__(self, shard: ChainedShard, gaps: Gaps) -> None:
        self._shard, self._gaps = shard, gaps
        self._changed: set[int] = set()
        self._open = self._read_open()

    def create_table(self) -> None:
        if not has_table(self._shard, GAPS_TABLE):
            branch = locked(self._shard)
            try:
                branch.statements.execute_ddl([(_CREATE, ()), (_INDEX, ())])
                branch.commit().wait()
            finally:
                branch.rollback()

    @property
    def has_open(self) -> bool:
        return bool(self._open)

    def record(self, writer: Statements, table_ids: Set[int], start_us: int) -> None:
        """Make exactly these tables be in a gap from this transaction on. A new gap starts at `start_us`."""
        self._changed |= self._open ^ table_ids
        for table_id in sorted(self._open - table_ids):
            writer.write(_END, (self._shard.height + 1, table_id))  # the transaction is the only writer
        for table_id in sorted(table_ids - self._open):
            self._gaps.begin(table_id, start_us)
            writer.write(f"INSERT INTO {GAPS_TABLE} (table_id, start_us) VALUES (?1, ?2)", (table_id, start_us))
            _limit(writer, table_id)
        self._open = set(table_ids)

    def extend(self, writer: Statements, table_id: int, start_us: int) -> None:
        """Make a table's open gap start at `start_us` at the latest."""
        self._changed.add(table_id)
        writer.write(_EXTEND, (start_us, table_id))

    def erase(self, writer: Statements, table_id: int) -> None:
        """Remove a table's open gap, because its rows have proved right."""
        self._changed.add(table_id)
        self._open.discard(table_id)
        writer.write(f"DELETE FROM {GAPS_TABLE} WHERE table_id = ?1 AND end_height IS NULL", (table_id,))

    def settle(self) -> bool:
        """Make the gaps in memory equal to the committed ones, and return whether any has changed."""
        if has_changed := bool(self._changed):
            self._gaps.load(self._shard, self._changed)
            self._changed, self._open = set(), self._read_open()
        return has_changed

    def _read_open(self) -> set[int]:
        sql = f"SELECT table_id FROM {GAPS_TABLE} WHERE end_height IS NULL"
        rows = self._shard.autocommit_query(sql, (), inline=False) if has_table(self._shard, GAPS_TABLE) else ()
        return {cast(int, row[0]) for row in rows}


def _limit(writer: Statements, table_id: int) -> None:
    sql = f"SELECT id, start_us FROM {GAPS_TABLE} WHERE table_id = ?1 AND start_us > {FIRST_COPY_US} ORDER BY id"
    rows = list(writer.lookup(sql, (table_id,)))
    if len(rows) > _PER_TABLE_MAX:
        writer.write(f"DELETE FROM {GAPS_TABLE} WHERE id = ?1", (rows[0][0],))
        writer.write(f"UPDATE {GAPS_TABLE} SET start_us = ?1 WHERE id = ?2", (rows[0][1], rows[1][0]))
