"""Shadow tables in SQLite. A shadow has the name of a temporary table, so it is in no block, backup or follower.

For ALTER TABLE, a scan copies the source in rowid order. A row that a commit changes behind the scan is *stale*; it is deleted
from the shadow, which makes it *missing*, and then copied again. Nothing is inserted while a row is stale, so a duplicate key
in the shadow is one in the latest state.
Once the shadow has caught up, it stands still while its indexes are filled (`sorted_index.py`), and then catches up again.

At the cutover the shadow's objects get their final names in `sqlite_schema`, which then reads as if the DDL script had
created them. The block records that script. For a rebuild it also needs every row, and those are encoded as they are copied.
"""

from __future__ import annotations

import json
import logging
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from itertools import chain, islice
from typing import Any, Final

import apsw

from fauna.catalog.sqlite import store
from fauna.chain.encoding import DELETE, INSERT, REWRITE, SCHEMA
from fauna.errors import FaunaError, SqlError
from fauna.shard.engine_errors import EngineError
from fauna.shard.full_disk import means_full
from fauna.shard.interrupt import Watch
from fauna.shard.shadow import RowRejected, ShadowOutdated, ShadowPlan
from fauna.shard.shard import Params, TransactionOptions
from fauna.shard.sqlite.chain.block_prefix import BlockPrefix, encode_changes
from fauna.shard.sqlite.chain.netting import encode_ddl
from fauna.shard.sqlite.chain.sealed_tables import read_layout
from fauna.shard.sqlite.connection import Handle, Mode
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.parts import ShardParts
from fauna.shard.sqlite.schema_edits import writable_schema
from fauna.shard.sqlite.sorted_index import LISTED, SortedIndex
from fauna.shard.sqlite.writer import ShardFile

_LOG: Final = logging.getLogger(__name__)
BATCH_S: Final = 0.02
"""The time for which a batch should hold the file."""
BATCH_ROWS: Final = (16, 8192)
"""The least and the greatest number of rows in a batch."""
_BATCH_BYTES: Final = 2 << 20
_CHUNK_ROWS: Final = 512
_VALUES_AT_ONCE: Final = 128
_BACKLOG_MAX: Final = 500_000
_DROP_WAIT_S: Final = 5.0
_FIRST_ROWID: Final = -(1 << 63)
_PAST_ROWIDS: Final = 1 << 63
_RENAME: Final = (
    "UPDATE sqlite_schema SET name = replace(name, ?1, ?2), tbl_name = replace(tbl_name, ?1, ?2), sql = replace(sql, ?1, ?2) "
    "WHERE instr(name, ?1) AND name NOT IN (?3, ?4)"
)

_Rows = list[tuple[Any, ...]]


class _Shadow:
    """The parts that all shadows share: batches on the write connection, the block's first changes, the cutover, the cleanup."""

    def __init__(self, shard: ShardParts, plan: ShadowPlan, terms: TransactionOptions, after: _Shadow | None = None) -> None:
        self._shard = shard
        self._writer: ShardFile = shard.file
        self._plan = plan
        self._terms = terms
        self._name = f"t{plan.id}"
        self._final_name = f"t{plan.final_id}"
        self._marker = f"{self._name}_edit"
        self._columns = ""  # empty until the table exists
        self.copied = 0
        self._prefix: BlockPrefix | None = None
        if plan.is_rebuild and self._writer.sealer is not None:
            self._prefix = after._prefix if after is not None and after._prefix is not None else BlockPrefix()
            self._prefix.add([encode_ddl(SCHEMA, plan.built[0])])

    def _create(self, script: Iterable[str]) -> None:
        for sql in script:
            self._run(sql)
        self._columns = read_layout(self._writer.handle.execute, self._name).columns

    def _read(self, condition: str, params: Params) -> _Rows:
        """Return rows of the shadow, each after its rowid, if the block needs them."""
        if self._prefix is None:
            return []
        return self._run(f"SELECT rowid, {self._columns} FROM {self._name} WHERE {condition}", params)

    # -- the cutover

    def offer(self) -> None:
        self._writer.prebuilt |= dict.fromkeys(self._plan.skipped, lambda sql: None)
        self._writer.prebuilt |= dict.fromkeys(self._plan.built, self._stand_in)

    def _stand_in(self, sql: str) -> None:
        """Have the effect of a statement of the DDL script whose object the shadow supplies."""
        is_first = sql == self._plan.built[0]
        if is_first:
            self._cut_over()
        if not is_first or self._prefix is None:
            self._writer.define(sql)

    def _cut_over(self) -> None:
        self._take_final_names([])

    def _take_final_names(self, last_changes: list[bytes]) -> None:
        """Rename the objects.  Only the transaction changes, so it may roll back and try again."""
        plan, sealer = self._plan, self._writer.sealer
        self._edit_schema([(_RENAME, (str(plan.id), str(plan.final_id), self._marker, "" if plan.is_rebuild else self._name))])
        if sealer is not None and self._prefix is not None:
            sealer.tables.redefine(self._final_name)
            sealer.prefix = self._prefix.ending_with(last_changes)

    def _edit_schema(self, script: list[tuple[str, Params]]) -> None:
        with writable_schema(self._writer.handle.connection, self._run, self._marker):
            for sql, params in script:
                self._run(sql, params)

    def close(self) -> None:
        if self._prefix is not None:
            self._prefix.close()
        self._terms = self._terms._replace(watch=Watch.ending_in(_DROP_WAIT_S))
        try:
            ids = (self._plan.id, self._plan.id)
            for (name,) in list(self._shard.autocommit_query(store.FIND_TABLES_BETWEEN, ids, inline=False)):
                with self._transaction():
                    self._run(f"DROP TABLE {name!s}")
        except FaunaError as problem:
            _LOG.warning("shard %d: ALTER TABLE left a shadow table, which the next start drops: %s", self._shard.number, problem)

    # -- the write connection

    def _transaction(self) -> AbstractContextManager[None]:
        return self._writer.upkeep(self._terms.watch)

    def _run(self, sql: str, params: Params = ()) -> _Rows:
        return self._run_each(sql, (tuple(params),))

    def _run_each(self, sql: str, bindings: Sequence[Params]) -> _Rows:
        """Run a statement once for each of `bindings`, without capturing its changes."""
        writer = self._writer
        connection = writer.handle.connection
        writer.handle.guard.start(self._terms.watch, inline=False, mode=Mode.FIRST_WRITE)
        connection.preupdate_hook(None)
        try:
            # Without the cache, apsw prepares the statement again for each row.
            return connection.executemany(sql, bindings, can_cache=len(bindings) > 1).fetchall()
        except apsw.Error as raised:
            raise translate(raised) from None
        finally:
            writer.handle.guard.start(None, inline=False)
            connection.preupdate_hook(writer.note if writer.has_written else None)  # the cutover is in an exclusive transaction


class FilledTable(_Shadow):
    """A table of CREATE TABLE … SELECT or of a rebuild: implements `fauna.shard.shadow.FilledShadow`."""

    def fill(self, rows: Sequence[Params]) -> None:
        done = 0
        while done < len(rows) or not self._columns:
            added: _Rows = []
            with self._transaction():
                if not self._columns:
                    self._create(self._plan.create)
                until_s = time.monotonic() + BATCH_S
                while done < len(rows):
                    chunk = rows[done : done + min(_CHUNK_ROWS, BATCH_ROWS[1])]
                    added += self._insert(chunk)
                    done += len(chunk)
                    if time.monotonic() >= until_s:
                        break
            if self._prefix is not None:
                self._prefix.add(encode_changes(INSERT, self._final_name, added))
        self.copied += done

    def _insert(self, rows: Sequence[Params]) -> _Rows:
        """Insert rows, and return them as stored if the block needs them."""
        if (at := self._plan.rowid_at) >= 0:
            self._insert_together(rows)
            return (
                [(row[at], *row) for row in rows]
                if self._plan.is_verbatim
                else self._read(LISTED, _listed(row[at] for row in rows))
            )
        if not self._writer.rows.shape(self._name).has_hidden_rowid:
            rowids = self._run_each(f"{self._plan.copy} RETURNING rowid", rows)
            return self._read(LISTED, _listed([rowid for (rowid,) in rowids]))
        self._run_each(self._plan.copy, rows)  # twice as fast, and SQLite numbers the rows consecutively
        return self._read("rowid > ?1", (self._writer.handle.connection.last_insert_rowid() - len(rows),))

    def _insert_together(self, rows: Sequence[Params]) -> None:
        """Insert many rows with each statement, which costs half as much."""
        width = len(rows[0])
        at_once = max(_VALUES_AT_ONCE // width, 1)
        whole = len(rows) - len(rows) % at_once
        if whole:
            sql = self._plan.copy + f", ({', '.join('?' * width)})" * (at_once - 1)
            self._run_each(sql, [tuple(chain.from_iterable(rows[at : at + at_once])) for at in range(0, whole, at_once)])
        if whole < len(rows):
            self._run_each(self._plan.copy, rows[whole:])


class ShadowTable(_Shadow):
    """The copy of a table that clients keep writing: implements `fauna.shard.shadow.Shadow`."""

    def __init__(
        self,
        shard: ShardParts,
        plan: ShadowPlan,
        terms: TransactionOptions,
        has_warned: Callable[[], bool],
        open_reader: Callable[[], Handle],
    ) -> None:
        """Start watching the source.  `terms` are those of each batch; `has_warned` tells whether a conversion has warned."""
        super().__init__(shard, plan, terms)
        self._has_warned = has_warned
        self._open_reader = open_reader
        self._indexes = [SortedIndex(shard, self._name, index) for index in plan.indexes]  # those not attached yet
        self._unfilled: list[SortedIndex] = []
        self._arrived = 0  # rows that have become stale since the last batch
        self.is_built = False
        self._next_rowid = _FIRST_ROWID
        self._stale: set[int] = set()
        self._missing: set[int] = set()
        self._batch_rows = BATCH_ROWS[0]
        self._commits = shard.watch_changes()

    def is_close(self) -> bool:
        self._read_commits()
        return self.is_built and len(self._stale) + len(self._missing) <= self._batch_rows

    def _read_commits(self) -> None:
        changed = self._commits.new_changes().get(self._plan.source, set())
        if changed is None or len(self._stale) + len(self._missing) > _BACKLOG_MAX:
            raise ShadowOutdated
        behind = [rowid for rowid in changed if rowid < self._next_rowid and rowid not in self._missing]
        self._stale.update(behind)
        self._arrived += len(behind)

    # -- batches

    def step(self) -> None:
        if self._unfilled:
            self._fill_index(self._unfilled[0])
        else:
            self._copy_batch()
        self._arrived = 0

    def _copy_batch(self) -> None:
        with self._transaction():
            self._read_commits()
            if not self._columns:
                self._create(self._script())
            started_s = time.monotonic()
            # A batch also takes as many rows as have changed since the last one, so that writers do not outrun the copy.
            limit = self._batch_rows + self._arrived
            stale = self._fitting(self._stale, limit)
            removed = self._remove(stale)
            self._stale -= stale
            self._missing |= stale
            again = set() if self._stale else self._fitting(self._missing, limit)
            self._missing -= again
            added = self._copy(LISTED, _listed(again)) if again else []
            if not self._missing and self._next_rowid != _PAST_ROWIDS:
                added += self._scan()
        if self._missing or self._next_rowid != _PAST_ROWIDS:
            wanted = int(self._batch_rows * min(BATCH_S / max(time.monotonic() - started_s, 1e-6), 2))
            self._batch_rows = min(max(wanted, self._batch_rows // 2, BATCH_ROWS[0]), BATCH_ROWS[1])
        else:  # the shadow equals the source as of this batch
            self._unfilled = list(self._indexes)
            self.is_built = not self._indexes
        if self._prefix is not None:
            self._prefix.add(self._changes(removed, added))

    def _script(self) -> list[str]:
        """Return the statements that create the shadow, with the sorted indexes still on their feeder tables."""
        later = {planned.create: index.create() for planned, index in zip(self._plan.indexes, self._indexes, strict=True)}
        return [sql for statement in self._plan.create for sql in later.get(statement, (statement,))]

    def _fill_index(self, index: SortedIndex) -> None:
        """Add one batch of entries.  The rows stay as they are until all indexes are attached."""
        with self._converting():
            if not index.is_sorted(min(self._batch_rows, _CHUNK_ROWS)):
                return
        with self._transaction():
            until_s = time.monotonic() + BATCH_S
            with self._converting():
                while count := index.add_chunk(self._run):
                    self.copied += count
                    if time.monotonic() >= until_s:
                        return
            self._unfilled.pop(0).close()
            if not self._unfilled:
                self._edit_schema([each.attach() for each in self._indexes])
                for each in self._indexes:
                    self._run(f"DROP TABLE {each.feeder}")
                self._indexes = []
                self._batch_rows = min(self._batch_rows, _CHUNK_ROWS)  # each row now costs a page of each index

    def _scan(self) -> _Rows:
        """Copy the next rows in rowid order."""
        first = self._next_rowid
        count, last = self._leading("rowid >= ?1", first, self._batch_rows)
        is_last = not count or not self._run(f"SELECT 1 FROM {self._plan.source} WHERE rowid > ?1 LIMIT 1", (last,))
        self._next_rowid = _PAST_ROWIDS if is_last else last + 1
        self.copied += count
        return self._copy("rowid BETWEEN ?1 AND ?2", (first, last))

    def _fitting(self, rowids: set[int], limit: int) -> set[int]:
        """Return at most `limit` of these rowids, and fewer if their rows are large."""
        some = list(islice(rowids, limit))
        count, last = self._leading(LISTED, json.dumps(some), len(some)) if some else (0, 0)
        rest = f"SELECT 1 FROM {self._plan.source} WHERE {LISTED} AND rowid > ?2 LIMIT 1"
        is_cut = count and self._run(rest, (json.dumps(some), last))
        return {rowid for rowid in some if rowid <= last or not is_cut}

    def _leading(self, condition: str, argument: int | str, limit: int) -> tuple[int, int]:
        """Return the count and the last rowid of the first source rows that meet the condition and fit in a batch."""
        plan = self._plan
        rows = f"SELECT rowid AS id, {plan.row_bytes} AS size FROM {plan.source} WHERE {condition} ORDER BY rowid LIMIT ?2"
        while True:
            ((count, last, size),) = self._run(f"SELECT count(*), max(id), total(size) FROM ({rows})", (argument, limit))
            if size <= _BATCH_BYTES or count == 1:
                return count, last or 0
            limit = count // 2

    def _remove(self, rowids: set[int]) -> _Rows:
        """Delete rows of the shadow, and return them if the block needs them."""
        if not rowids:
            return []
        listed = _listed(rowids)
        rows = self._read(LISTED, listed)
        self._run(f"DELETE FROM {self._name} WHERE {LISTED}", listed)
        return rows

    def _copy(self, condition: str, params: Params) -> _Rows:
        """Copy source rows, and return the copies if the block needs them."""
        with self._converting():
            self._run(f"{self._plan.copy} WHERE {condition}", params)
        return self._read(condition, params)

    @contextmanager
    def _converting(self) -> Iterator[None]:
        """Raise RowRejected if the block fails or warns."""
        try:
            yield
        except (EngineError, SqlError) as problem:
            if means_full(problem):
                raise
            raise RowRejected from problem
        if self._has_warned():
            raise RowRejected

    def _changes(self, removed: _Rows, added: _Rows) -> list[bytes]:
        return encode_changes(DELETE, self._final_name, removed) + encode_changes(REWRITE, self._final_name, added)

    def _cut_over(self) -> None:
        """Copy the last changes first."""
        self._read_commits()
        removed = self._remove(self._stale)
        added = self._copy(LISTED, _listed(self._stale | self._missing))
        self._take_final_names(self._changes(removed, added))

    # -- giving up

    def rehearse(self) -> None:
        with closing(self._open_reader()) as handle:
            try:
                handle.execute("PRAGMA query_only = OFF; BEGIN")
                for sql in self._plan.rehearsal:
                    handle.guard.start(self._terms.watch, inline=False)
                    handle.execute(re.sub("^CREATE TABLE ", "CREATE TEMP TABLE ", sql))
            except apsw.Error as raised:
                raise translate(raised) from None

    def close(self) -> None:
        for index in self._indexes:
            index.close()
        self._commits.close()
        super().close()


def _listed(rowids: Iterable[Any]) -> Params:
    return (json.dumps(list(rowids)),)
