"""Autocommit writes without a transaction object: implements `fauna.shard.shard.AutocommitWrites`.

Such a write takes no row locks and never waits. It runs only if the write lock is available and no transaction holds rows of
the tables that it changes; these stay barred until it has committed. Its foreign keys may rely on rows that others only read.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.shard.interrupt import Watch
from fauna.shard.row_locks import RowLocks
from fauna.shard.shard import Counted, Params, Written
from fauna.shard.sqlite.chain.block_sealer import Stamp
from fauna.shard.sqlite.connection import Mode
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.writer import Writer
from fauna.shard.write_lock import WriteQueue
from fauna.sqltypes import Ticket

_OWNER: Final = "a statement that is a transaction by itself"


class SqliteAutocommit:
    """The autocommit writes of a shard. Its state belongs to the holder of the write lock."""

    __slots__ = ("_bars_others", "_check_writable", "_locks", "_queue", "_table", "_writer")

    def __init__(self, writer: Writer, queue: WriteQueue, locks: RowLocks, check_writable: Callable[[], None]) -> None:
        self._writer = writer
        self._queue = queue
        self._locks = locks
        self._check_writable = check_writable
        self._table = ""
        self._bars_others = False

    def begin(self, table: str) -> bool:
        self._check_writable()
        locks = self._locks
        # The first test keeps an offering transaction from being displaced in vain.
        if locks.has_holders(table) or not self._queue.try_acquire():
            return False
        if not locks.bar_if_free(_OWNER, table):
            self._queue.release()
            return False
        self._table, self._bars_others = table, False
        return True

    def write(self, sql: str, params: Params, watch: Watch | None, *, inline: bool) -> Written | None:
        self._writer.begin()
        written = self._writer.write(sql, params, watch, inline=inline, mode=Mode.FIRST_WRITE)
        return written if self._meets_no_lock() else None

    def insert(self, sql: str, rows: list[Params], watch: Watch | None, *, inline: bool) -> bool:
        writer = self._writer
        writer.begin()
        reader = writer.reader_of_new_rows(self._table)
        if reader:
            return writer.insert(self._table, sql, rows, reader, watch, inline=inline) and self._meets_no_lock()
        for row in rows:
            writer.write(sql, row, watch, inline=inline, mode=Mode.FIRST_WRITE)
            if not self._meets_no_lock():
                return False
        return True

    def _meets_no_lock(self) -> bool:
        """Bar the other tables that the last statement has changed or relied on. Return False if it would have to wait."""
        writer, locks = self._writer, self._locks
        captured, relied_on, left_alone = writer.change_capture, writer.relied_on, writer.left_alone
        others = {change[0] for change in captured.changes if change[0] != self._table}
        if captured.whole or relied_on.tables or left_alone.rows:
            others.update(captured.whole, relied_on.tables, left_alone.tables, [key[0] for key in left_alone.rows])
        for table in others:
            self._bars_others = True
            if not locks.bar_if_free(_OWNER, table):
                return False
        if relied_on.rows and locks:
            self._bars_others = True
            locks.bar(_OWNER, {key[0] for key in relied_on.rows})
            return locks.blocked(_OWNER, relied_on.rows, shared=True) is None
        return True

    def commit(self, user: str, counter: Counted | None) -> Ticket | None:
        if counter is not None and not self._writer.apply(_change_of(counter)):
            return None
        return self._writer.commit(Stamp(0, user))

    def end(self) -> None:
        try:
            self._writer.rollback()
        finally:
            if self._bars_others:
                self._locks.unbar(_OWNER)
            else:
                self._locks.unbar_table(self._table)
            self._queue.release()


def _change_of(counter: Counted) -> Change:
    return counter.table, "UPDATE", counter.rowid, counter.rowid, counter.sql, counter.params
