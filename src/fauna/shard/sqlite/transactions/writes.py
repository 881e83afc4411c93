"""Steps 2 to 4 of a write: running it in the image, locking what it has changed, and undoing it if it must wait or fails."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import batched, islice
from typing import Any, Final, cast

import apsw

from fauna.errors import STOPPED, SqlError, error
from fauna.native.library import has_large
from fauna.shard.engine_errors import EngineError, NoSuchObject, RaisedByTrigger, UniqueViolation
from fauna.shard.searches import Params, Search
from fauna.shard.shard import Planned, Written
from fauna.shard.sqlite.connection import LARGE_BYTES, Mode
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.transactions.image import Capture
from fauna.shard.sqlite.transactions.locks import Reference, Table, all_rows
from fauna.shard.sqlite.transactions.searching import BATCH_ROWS, Searching
from fauna.sqltypes import MustMove, Row

_WRITE: Final = Mode.FIRST_WRITE
_SAMPLED_ROWS: Final = 16


class Writes(Searching):
    __slots__ = ()

    def write(
        self, sql: str, params: Params, *, reads: Planned | None = None, inline: bool = False, renumbers: bool = False
    ) -> Written:  # fmt: skip
        transaction, image = self.branch, self._image
        self._enter(inline)
        changes, handle, connection, depth, guard = (
            transaction.changes,
            image.handle,
            image.connection,
            image.depth,
            image.handle.guard,
        )
        mark, outer, capture = changes.spilled + len(changes.tail), image.capture, Capture(self._overflow)
        searches: Sequence[Search] = ()
        saved = guard.save() if depth else None
        try:
            if reads is not None:
                searches = reads.searches()
                if len(searches) != 1 or not searches[0].is_unique:  # the lock of a row with that key is enough
                    self._lock_searches(searches, params, shared=False)
                    searches = ()
            guard.start(transaction.watch, inline=inline, mode=_WRITE)
            image.capture, image.depth = capture, depth + 1
            try:
                rows: Any = ()
                is_short = inline or (searches or reads is None) and not has_large(params)
                if depth or not (is_short and handle.in_c.write(sql, params)):
                    rows = connection.execute(sql, params, can_cache=inline or not has_large(params)).fetchall()
            finally:
                image.capture, image.depth, guard.timed = outer, depth, False
            changed = connection.changes()
            if renumbers and capture.rows:
                image.renumber(capture)
            written = Written(changed, connection.last_insert_rowid(), rows)
            if reads is not None and not (capture.rows or capture.matched or len(changes) > mark):
                self._lock_visited(reads.searches(), params, shared=False, is_empty=True, writes=True)
                self._lock_searches(searches, params, shared=False)
            elif searches and searches[0].is_secondary:
                self._lock_index_key(searches[0], params, False)
            self._take(capture)
            return written
        except BaseException as failed:  # noqa: BLE001 (it is raised again, translated)
            if isinstance(failed, apsw.Error) and handle.declare_versions(failed):
                return self.write(sql, params, reads=reads, inline=inline, renumbers=renumbers)
            raise transaction.failure(self._undone(failed, capture, mark, sql, params, searches, inline)) from None
        finally:
            if saved is not None:
                guard.restore(saved)
            elif not image.is_open:
                image.drop()
            self._latch.release()

    def _take(self, capture: Capture, inserted: list[Any] | None = None) -> None:
        """Add what was captured or `inserted` to the transaction's changes, and take step 3 for it."""
        transaction, image = self.branch, self._image
        changes = inserted or image.take_changes(capture)
        must_spill = transaction.changes.add(changes)
        matched, parents = capture.matched, capture.parents
        if matched or parents:
            capture.matched, capture.parents = [], []
        if capture.problem is None:
            with self._mutex:
                transaction.lock_changes(changes)
                if matched:
                    for name, rowid in matched:
                        transaction.lock_matched(image.table(name), rowid)
                if parents:
                    self._hold(parents, changes)
        if must_spill:
            transaction.spill()
        if capture.problem is not None and image.capture is not capture:
            raise capture.problem

    def _hold(self, parents: list[Any], changes: list[Any]) -> None:
        """Share-lock parent rows, by each key to which the changed tables refer."""
        transaction, image = self.branch, self._image
        references: Sequence[Reference] = ()
        by_table: dict[str, list[int]] = {}
        for name, rowid in parents:
            by_table.setdefault(name, []).append(rowid)
        for name, rowids in by_table.items():
            parent = image.tables.get(name) or image.table(name)
            if not parent.has_secondary_children:
                transaction.lock_rows(parent, rowids, shared=True)
                continue
            references = references or [each for table in {change[0] for change in changes} for each in table.parents]
            for columns in [each.other_columns for each in references if each.other == name] or [()]:
                for rowid in rowids:
                    transaction.share_key(parent, rowid, columns)

    def _overflow(self, capture: Capture) -> None:
        try:
            self._take(capture)
        except Exception as problem:  # noqa: BLE001 (SQLite's hook cannot fail)
            capture.problem = problem

    def _undone(
        self, failed: BaseException, capture: Capture, mark: int, sql: str, params: Params, searches: Sequence[Search],
        inline: bool,
    ) -> BaseException:  # fmt: skip
        """Take step 4, and return what to raise. An error that may be due to another's uncommitted row becomes a wait."""
        transaction, image = self.branch, self._image
        if isinstance(failed, apsw.Error):
            failed = MustMove() if inline and isinstance(failed, apsw.TooBigError) else translate(failed)
        failed = capture.problem or failed
        if not image.connection.in_transaction:  # SQLite has rolled back everything, as it does to stop a write
            image.drop()
            transaction.undo(mark)
            return failed
        changes = image.take_changes(capture)
        transaction.changes.add(changes)
        is_about_rows = transaction.wait is None and _depends_on_rows(failed)
        try:
            try:
                if is_about_rows:
                    self._await_related(changes, capture, failed)
            finally:
                transaction.undo(mark, forced=True)
            if is_about_rows and image.is_open:
                self._lock_searches(searches, params, shared=False)
                if isinstance(failed, UniqueViolation):
                    self._lock_duplicates(sql, params, failed)
        except Exception as instead:  # noqa: BLE001 (MustWait, or an error that comes first)
            return instead
        return failed

    def _await_related(self, changes: list[Any], capture: Capture, failed: BaseException) -> None:
        transaction = self.branch
        with self._mutex:
            transaction.lock_changes(changes)
            self._hold(capture.parents, changes)
            if isinstance(failed, RaisedByTrigger):
                if capture.unread:
                    table = self._image.table(capture.unread)
                    for reference in (*table.parents, *table.children):
                        transaction.lock_range(self._image.table(reference.other), all_rows(), shared=True, keeps=False)
                for table, _, old, new in changes[-1:]:
                    self._lock_related(table, table.parents, new, old)
                    self._lock_related(table, table.children, old, new)

    def _lock_related(self, table: Table, references: Sequence[Reference], row: Row | None, other: Row | None) -> None:
        """Keep a missing parent missing, or restricting children present, for the keys in which `row` and `other` differ."""
        for reference in references:
            key = table.picker(reference.columns)
            if row is not None and (other is None or key(other) != key(row) or not reference.columns):
                related = self._image.table(reference.other)
                self.branch.lock_range(related, related.with_values(reference.other_columns, (key(row),)), shared=True)

    def _lock_duplicates(self, sql: str, params: Params, problem: UniqueViolation) -> None:
        """Share-lock the rows that have caused a duplicate key. If another transaction has written one, it may not stay."""
        transaction = self.branch
        if not transaction.is_alone or len(transaction.engine.open) > (transaction in transaction.engine.open):
            for name, rowid in self._image.rows_in_the_way(sql, params):
                table = self._image.table(name)
                with self._mutex:
                    transaction.share_key(table, rowid, problem.columns, waits_in_turn=False)

    def write_many(self, sql: str, rows: Iterable[Params], *, independent: bool = False, renumbers: bool = False) -> Written:
        transaction, total, done = self.branch, Written(0, 0), 0
        transaction.begin_statement()
        try:
            for batch in _in_batches(iter(rows), BATCH_ROWS if independent else 1):
                self._must_go_on()
                done += 1
                first = (
                    self._write_row(sql, batch[0], done, renumbers)
                    if len(batch) == 1
                    else self._write_batch(sql, batch, done, renumbers)
                )
                total.changes, total.last_rowid = total.changes + first.changes, first.last_rowid
                done += len(batch) - 1
        except BaseException:
            transaction.end_statement(keep=False)
            raise
        transaction.end_statement(keep=True)
        return total

    def _write_row(self, sql: str, row: Params, number: int, renumbers: bool) -> Written:
        try:
            return self.write(sql, row, renumbers=renumbers)
        except EngineError as failed:
            failed.row, failed.values = number, row
            raise

    def _write_batch(self, sql: str, batch: list[Params], number: int, renumbers: bool) -> Written:
        """Insert rows in few calls. One that fails is written alone, which explains it and knows whether to wait."""
        at = last_rowid = 0
        while at < len(batch):
            written = self.insert_new(sql, batch, at)
            if not written.changes:
                written = self._write_row(sql, batch[at], number + at, renumbers)
            at, last_rowid = at + max(written.changes, 1), written.last_rowid
        return Written(at, last_rowid)

    def insert_new(self, sql: str, rows: list[Params], start: int = 0) -> Written:
        transaction, capture = self.branch, Capture(self._overflow)
        self._enter(False)
        mark, changes = len(transaction.changes), list[Any]()
        try:
            changes = self._image.insert_plainly(sql, rows, start, capture)
            if not changes:
                return Written(0, 0)
            self._take(capture, changes)
            return Written(len(changes), cast(int, changes[-1][1]))
        except BaseException as failed:  # noqa: BLE001 (it is raised again, translated)
            if changes and len(transaction.changes) == mark:  # interrupted before they were recorded
                self._image.drop()
            transaction.undo(mark)
            raise transaction.failure(translate(failed) if isinstance(failed, apsw.Error) else failed) from None
        finally:
            self._latch.release()

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Collection[str]) -> int:
        self.lock_tables(tables)
        transaction, guard, changes = self.branch, self._image.handle.guard, 0
        transaction.begin_statement()
        try:
            for batch in batched(script, BATCH_ROWS // 4, strict=False):
                self._must_go_on()
                self._enter(False)
                try:
                    for sql, params in batch:
                        guard.replaying = True
                        changes += self.write(sql, params).changes
                finally:
                    guard.replaying = False
                    self._latch.release()
        except BaseException:
            transaction.end_statement(keep=False)
            raise
        transaction.end_statement(keep=True)
        return changes

    def _must_go_on(self) -> None:
        watch = self.branch.watch
        if watch is not None and (reason := watch.stop_reason()) is not None:
            raise reason

    def raise_counter(self, table_id: int, next_value: int) -> None:
        if not self._shard.settings.is_temporary(f"t{table_id}"):
            counters, key = self.branch.counters, (self._shard, table_id)
            counters[key] = max(counters.get(key, 0), next_value)

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Collection[str] = ()) -> None:
        raise error("UNKNOWN_ERROR", "DDL needs an exclusive transaction")


def _depends_on_rows(problem: BaseException) -> bool:
    """Return whether a write's failure may be due to the rows that it has met."""
    if isinstance(problem, SqlError):
        return problem.errno not in (*STOPPED, 1205, 1213)
    return isinstance(problem, EngineError) and not isinstance(problem, NoSuchObject)


def _in_batches(rows: Iterator[Params], size: int) -> Iterator[list[Params]]:
    """Yield rows in batches. The rows before one that cannot be computed come first, because one of them may fail too."""
    while True:
        batch: list[Params] = []
        try:
            for row in rows:  # only every `_SAMPLED_ROWS`th is measured
                batch.append(row)
                if len(batch) == size or sum([len(each) for each in row if type(each) in (str, bytes)]) > LARGE_BYTES >> 6:
                    break
                batch.extend(islice(rows, min(_SAMPLED_ROWS - 1, size - len(batch))))
                if len(batch) == size:
                    break
        except SqlError as problem:
            if batch and problem.errno not in (*STOPPED, 1205, 1213):
                yield batch
            raise
        if not batch:
            return
        yield batch
