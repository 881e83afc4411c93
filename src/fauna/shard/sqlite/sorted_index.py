"""An index that is filled in key order over many transactions.

In rowid order, nearly every entry of a batch would rewrite another page. SQLite has no statement that adds entries to an
index alone, so the index starts as a partial index of an empty *feeder* table. A batch inserts its rows there, and deletes
them while the index's condition, `fauna_indexing()`, is false, which leaves their entries. The order only affects speed.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import closing
from typing import Final

from fauna.daemon_pool import DaemonPool
from fauna.shard.interrupt import Watch
from fauna.shard.shadow import ShadowIndex
from fauna.shard.shard import Params
from fauna.shard.spool import Spool
from fauna.shard.sqlite.parts import ShardParts

LISTED: Final = "rowid IN (SELECT value FROM json_each(?1))"
_SORT_POLL_S: Final = 0.02


class SortedIndex:
    """One index of the shadow `table`, whose rows must not change from the first `is_sorted` until the index is attached."""

    def __init__(self, shard: ShardParts, table: str, index: ShadowIndex) -> None:
        self._shard = shard
        self._table = table
        self._index = index
        self.feeder = f"{table}_{index.name}"
        self._watch = Watch()
        self._sorting: Future[Spool] | None = None
        self._chunks: Iterator[bytes] | None = None

    def create(self) -> tuple[str, str]:
        """Return the statements that create the feeder and the index."""
        columns = ", ".join([f"{name} {kind}" for name, kind in self._index.columns])
        index = self._index.create.replace(f" ON {self._table}(", f" ON {self.feeder}(", 1)
        return f"CREATE TABLE {self.feeder} ({columns}) STRICT", f"{index} WHERE fauna_indexing()"

    def attach(self) -> tuple[str, Params]:
        """Return the change of `sqlite_schema` that makes the finished index an ordinary one of the shadow."""
        index = self._index
        return "UPDATE sqlite_schema SET tbl_name = ?1, sql = ?2 WHERE name = ?3", (self._table, index.create, index.name)

    def is_sorted(self, chunk_rows: int) -> bool:
        """Wait briefly for the sort, which runs on a reader in another thread so that the caller can keep following commits."""
        if self._sorting is None:
            thread = DaemonPool(1, "fauna-index")
            self._sorting = thread.submit(self._sort, chunk_rows)
            thread.shutdown(wait=False)
        if self._chunks is None and wait([self._sorting], _SORT_POLL_S).done:
            self._chunks = iter(self._sorting.result())
        return self._chunks is not None

    def _sort(self, chunk_rows: int) -> Spool:
        sql, chunks = f"SELECT rowid FROM {self._table} ORDER BY {self._index.order}", Spool()
        try:
            with closing(self._shard.autocommit_query(sql, (), inline=False, watch=self._watch)) as rows:
                while found := rows.fetch(chunk_rows):
                    chunks.add(json.dumps([row[0] for row in found]).encode())
        except BaseException:
            chunks.close()
            raise
        return chunks

    def add_chunk(self, run: Callable[[str, Params], object]) -> int:
        """Add the next entries while the file is held.  Return their number, which is 0 once the index is complete."""
        assert self._chunks is not None
        chunk = next(self._chunks, b"")
        if not chunk:
            return 0
        guard, names = self._shard.file.handle.guard, ", ".join([name for name, _ in self._index.columns])
        guard.indexing = True
        try:
            run(
                f"INSERT INTO {self.feeder}(rowid, {names}) SELECT rowid, {names} FROM {self._table} WHERE {LISTED}",
                (chunk.decode(),),
            )
        finally:
            guard.indexing = False
        run(f"DELETE FROM {self.feeder} WHERE {LISTED}", (chunk.decode(),))  # without WHERE, SQLite would empty the index too
        return chunk.count(b",") + 1

    def close(self) -> None:
        self._watch.interrupt()
        if self._sorting is not None and self._sorting.exception() is None:
            self._sorting.result().close()
