"""The statements of a transaction on one shard. Writes and locking reads take the four steps that the package describes.

Each call holds the latch while it uses the image, and no longer. Between calls, only the transaction's locks protect its rows.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import batched, islice
from typing import Any, Final, cast

import apsw

from fauna.errors import STOPPED, FaunaError, SqlError, error
from fauna.ir.operations import Free
from fauna.native.library import has_large
from fauna.result.packets import PacketForm, Packets
from fauna.shard.engine_errors import EngineError, NoSuchObject, RaisedByTrigger, UniqueViolation
from fauna.shard.memory_rows import MemoryRows
from fauna.shard.searches import PROBED_KEYS_MAX, Order, Params, Search
from fauna.shard.shard import SERIALIZABLE, MatchCheck, Planned, Written
from fauna.shard.sqlite import skip_locked
from fauna.shard.sqlite.compile.conditions import free
from fauna.shard.sqlite.connection import LARGE_BYTES, Mode
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.fastpath_reader import PacketReader
from fauna.shard.sqlite.fastpath_stream import PacketStream
from fauna.shard.sqlite.parts import ShardParts, TransactionParts
from fauna.shard.sqlite.reader_pool import AnyRows
from fauna.shard.sqlite.transactions.image import Capture, Image
from fauna.shard.sqlite.transactions.locks import Blocked, Range, Reference, Table, all_rows
from fauna.shard.sqlite.transactions.reads import Reads, briefly
from fauna.shard.sqlite.transactions.snapshots import Snapshot
from fauna.shard.sqlite.transactions.states import OPEN
from fauna.shard.statement_thread import outside_statement
from fauna.sqltypes import MustMove, Row

BATCH_ROWS: Final = 512
"""The rows that a long statement writes or locks before it lets others have the latch."""
_SAMPLED_ROWS: Final = 16
_DDL_WAIT_MIN_S: Final = 1.0  # even with NOWAIT, because the statement's rows may not be locked at all
_WRITE: Final = Mode.FIRST_WRITE
_FAILURES: Final = (apsw.Error, FaunaError, EngineError)


class Statements:
    """Implements `shard.Statements`."""

    __slots__ = ("_image", "_latch", "_mutex", "_reads", "_shard", "branch")

    def __init__(self, transaction: TransactionParts, shard: ShardParts) -> None:
        self.branch: Any = transaction
        self._shard = shard
        self._image: Image = shard.image
        self._reads: Reads = shard.reads
        self._latch = shard.engine.latch
        self._mutex = shard.engine.mutex

    def _enter(self, inline: bool) -> None:
        """Take the latch, with the image ready for writing. The caller releases it."""
        transaction, image = self.branch, self._image
        if transaction.wait is not None or transaction.state is not OPEN:
            transaction.resume()
        if not self._latch.acquire(False):
            transaction.engine.take_latch(transaction.watch, inline)
        if self._shard.exclusive is None and image.is_open and image.connection.in_transaction:
            return
        try:
            with self._mutex:
                if (holder := self._shard.exclusive) is not None:
                    transaction.wait_for(Blocked(None, (holder,)), max(transaction.lock_wait_timeout_s, _DDL_WAIT_MIN_S))
            self._shard.open_image(transaction.watch, inline)
        except BaseException:
            self._latch.release()
            raise

    def _locked[Found](self, inline: bool, work: Callable[[], Found]) -> Found:
        """Do work that changes no row under the latch."""
        self._enter(inline)
        try:
            return work()
        except apsw.Error as raised:
            raise MustMove if inline and isinstance(raised, apsw.TooBigError) else translate(raised) from None
        except SqlError as problem:
            raise self.branch.failure(problem) from None
        finally:
            if self._image.handle.has_versions:
                self._image.drop()
            self._latch.release()

    # -- plain reads

    def query(self, statement: Planned, params: Params, *, inline: bool, snapshot: Snapshot | None = None) -> AnyRows:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return self.lock_query(statement, params, inline=inline, shared=True)
        snapshot = transaction.note_read(statement, params, inline) or snapshot
        return self._reads.query(statement, params, transaction, snapshot, transaction.watch, inline)

    def packets(self, statement: Planned, params: Params, form: PacketForm) -> Packets | None:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return None
        snapshot = transaction.note_read(statement, params, True)
        return self._reads.packets(statement, params, form, transaction, snapshot, transaction.watch)

    def packet_source(self, statement: Planned, params: Params, form: PacketForm) -> PacketStream | None:
        transaction = self.branch
        if transaction.terms.isolation is SERIALIZABLE:
            return None
        snapshot = transaction.note_read(statement, params, False)
        return self._reads.packet_source(statement, params, form, transaction, snapshot, transaction.watch)

    def lookup(self, sql: str, params: Params = (), *, inline: bool = False) -> AnyRows:
        if inline:
            found = self._locked(True, partial(self._reads.in_image, sql, params, self.branch.watch, True))
            assert found is not None
            return found
        limit = self._shard.settings.inline_rows
        rows = self._locked(False, partial(self._unlimited, sql, params, limit + 1))
        if len(rows) <= limit:
            return MemoryRows(rows)
        return self._reads.on_file(sql, params, None, self.branch, None, self.branch.watch, False)

    def _unlimited(self, sql: str, params: Params, limit: int | None = None, *, inline: bool = False) -> list[Row]:
        """Read the image. Unless `inline`, the query may take any time."""
        handle = self._image.handle
        with handle.guard.suspended():
            handle.guard.start(self.branch.watch, inline=inline)
            try:
                return self._image.rows(sql, params, limit)
            except apsw.Error as raised:
                if not handle.attach_versions(raised):
                    raise
            return self._image.rows(sql, params, limit)

    def has_few(self, match: MatchCheck, *, inline: bool) -> bool:
        def count() -> bool:
            guard = self._image.handle.guard
            outer, guard.held_stats = guard.held_stats, []
            try:
                attempt = partial(self._unlimited, match.sql, match.params, BATCH_ROWS + 1, inline=True)
                rows = briefly(self._image.handle, attempt)
            except apsw.TooBigError:
                return False
            except _FAILURES:
                return True  # the write reports it
            finally:
                guard.held_stats = outer
            return rows is not None and len(rows) <= BATCH_ROWS

        return self._locked(inline, count)

    def has_written_to(self, tables: Collection[str]) -> bool:
        transaction = self.branch
        return any(table.name in tables and transaction.has_changed(table) for table in transaction.footprints)

    # -- step 1

    def _lock_searches(self, searches: Sequence[Search], params: Params, *, shared: bool, keeps: bool = True) -> None:
        transaction, image = self.branch, self._image
        if searches and searches[0].orders is not None:
            best = self._best_order(searches[0].orders(), params)
            searches = (*best, *searches[len(best) :])
        for search in searches:
            table = image.tables.get(search.table) or image.table(search.table)
            if not search.skips and table.is_logged:  # a temporary table has one user
                wanted = table.range_of(search, params)
                if search.probe is not None or search.bound is not None:
                    wanted = self._narrowed(table, search, wanted, params)
                with self._mutex:
                    transaction.lock_range(table, wanted, shared=shared, keeps=keeps)

    def _best_order(self, orders: Sequence[Order], params: Params) -> Sequence[Search]:
        best, fewest = orders[0], PROBED_KEYS_MAX + 1
        for order in orders if len(orders) > 1 else ():
            size: Any = self._side(order.size.sql, order.size.params(params))
            if size and size[0][0] < fewest:
                best, fewest = order, size[0][0]
                if order.is_indexed:
                    break
        return best.searches

    def _lock_visited(self, searches: Sequence[Search], params: Params, *, shared: bool, is_empty: bool, writes: bool) -> None:
        """Lock the rows that a statement has rejected, if its result `is_empty`: a holder may be about to make one match.

        At READ COMMITTED these are only rows that an index finds, and a write only waits for them. A statement whose result is
        unknown waits for the row of its unique key."""
        transaction = self.branch
        if not searches or (search := searches[0]).visits is None:
            return
        table = self._image.table(search.table)
        keeps = is_empty and (not transaction.reads_latest or search.is_indexed and not writes)
        is_shared = len(table.users) > (transaction in table.users)
        is_awaited = search.is_unique or is_empty and search.is_indexed
        if not (keeps and not transaction.is_alone or is_shared and is_awaited):
            return
        visits = search.visits()
        if visits is not None and (not visits.scans or keeps and not transaction.is_alone):
            rowids = [row[0] for row in self._side(visits.query.sql, visits.query.params(params)) or ()]
            with self._mutex:
                (transaction.lock_found if keeps else transaction.await_rows)(table, rowids, shared=shared)

    def _lock_index_key(self, search: Search, params: Params, shared: bool) -> None:
        """Lock the value of a secondary unique key by which a row has been found."""
        table = self._image.table(search.table)
        with self._mutex:
            self.branch.lock_found(table, (table.index_key(search.columns, [params[at] for at in search.places]),), shared=shared)

    def _narrowed(self, table: Table, search: Search, wanted: Range, params: Params) -> Range:
        """Restrict a search to the keys that it looks up, and end it at the last row within its LIMIT."""
        if (probe := search.probe) is not None and (keys := self._side(probe.query.sql, probe.query.params(params))) is not None:
            probed = table.with_values(probe.columns, keys)
            probed.tests, wanted = (wanted.has,) if search.columns or wanted.tests else (), probed
        if (bound := search.bound) is not None and (last := self._side(bound.last.sql, bound.last.params(params))):
            wanted.tests += (table.test(bound.within, params, last[0]),)
        return wanted

    def _side(self, sql: str, params: Params) -> list[Row] | None:
        """Return the rows of a search's own query, or None if they are many or slow to find."""
        guard = self._image.handle.guard
        with suppress(MustMove, *_FAILURES), guard.suspended():
            guard.start(None, inline=True)
            guard.checks_left *= 8
            rows = outside_statement(self._image.rows, sql, params, PROBED_KEYS_MAX + 1)
            return rows if len(rows) <= PROBED_KEYS_MAX else None
        return None

    def would_wait(self, searches: Sequence[Search], params: Params, *, inline: bool) -> bool:
        transaction = self.branch
        named = [(self._shard.tables.get(search.table), search) for search in searches]
        used = [(table, search) for table, search in named if table and len(table.users) > (transaction in table.users)]

        def test() -> bool:
            with self._mutex:
                ranges = [(table, table.range_of(search, params)) for table, search in used]
                return any(table.blocks_search(transaction, wanted, None, shared=True) for table, wanted in ranges)

        return bool(used) and self._locked(inline, test)

    def lock_searches(self, searches: Sequence[Search], params: Params, *, inline: bool = False, shared: bool = True) -> None:
        self._locked(inline, partial(self._lock_searches, searches, params, shared=shared))

    def _under_mutex(self, inline: bool, name: str, lock: Callable[[Table], object]) -> None:
        def work() -> None:
            table = self._image.table(name)
            with self._mutex:
                lock(table)

        self._locked(inline, work)

    def claim(self, table: str, keys: Sequence[Hashable], *, inline: bool = False) -> None:
        self._under_mutex(inline, table, lambda found: self.branch.lock_found(found, keys, shared=False))

    def lock_tables(self, tables: Collection[str], *, inline: bool = False) -> None:
        for name in sorted(tables):
            self._under_mutex(inline, name, self.branch.lock_table)

    def lock_where(self, table: str, columns: tuple[str, ...], test: Callable[[Row], bool]) -> None:
        def lock(found: Table) -> None:
            pick = found.picker(columns)
            self.branch.lock_range(found, all_rows(lambda row: len(key := pick(row)) < len(columns) or test(key)), shared=False)

        self._under_mutex(False, table, lock)

    # -- locking reads

    def lock_query(
        self, statement: Planned, params: Params, *, match: MatchCheck | None = None, inline: bool, shared: bool = False,
        refreshes: bool = False,
    ) -> AnyRows:  # fmt: skip
        transaction, searches = self.branch, statement.searches()
        if match is None and not shared:  # its rows cannot be named
            self.lock_tables(statement.tables, inline=inline)
            for name in statement.tables if refreshes else ():
                self._refresh(name, (None,))
        matches = [] if match is None else [_by_number(each) for each in (match, *match.also)]
        if match is not None and match.skips_locked:
            return self._locked(inline, partial(self._lock_free, statement, params, matches, shared, inline, refreshes))
        if match is not None and match.looks:
            matches = []
        is_brief = not (statement.calls or statement.reads_past) and (inline or statement.is_pure)
        self._enter(inline)
        try:
            # One row that is locked by its unique key needs no search.
            by_key = len(searches) == len(matches) == 1 and searches[0].is_unique
            if by_key and is_brief and searches[0].is_secondary:
                found = self._reads.in_image(matches[0].sql, matches[0].params, transaction.watch, False)
                if found is not None and found.rows:
                    self._lock_index_key(searches[0], params, shared)
            if not (by_key and is_brief and self._lock_few(matches[0], shared, refreshes, False)):
                self._lock_searches(searches, params, shared=shared or not matches)
                if is_brief:
                    counts = [self._lock_few(each, shared, refreshes, inline) for each in matches]
                    matches = [each for each, count in zip(matches, counts, strict=True) if count is None]
                    if match is not None and not match.chosen and counts in ([], [0]):
                        self._lock_visited(searches, params, shared=shared or not counts, is_empty=bool(counts), writes=False)
            else:
                matches = []
            if is_brief and not matches and (rows := self._reads.in_image(statement.sql, params, transaction.watch, inline)):
                return rows
        except SqlError as problem:
            raise transaction.failure(problem) from None
        finally:
            self._latch.release()
        for each in matches:
            with closing(self._latest(each.sql, each.params, statement.tables or (each.table,), inline)) as many:
                while batch := many.fetch(BATCH_ROWS):
                    self._locked(inline, partial(self._lock_found, each.table, batch, shared, refreshes))
        return self._latest(statement.sql, params, statement.tables, inline)

    def lock_by_key(
        self, statement: Planned, find: str, params: Params, form: PacketForm | None, *, inline: bool, shared: bool
    ) -> Packets | list[Row] | None:
        """Do `lock_query` for a pure query with one unique search, whose rowid `find` selects with the same parameters.

        Return the row as packets in `form`, or else in a list. None means that `lock_query` must do it."""
        transaction, image = self.branch, self._image
        self._enter(inline)
        try:
            handle, name = image.handle, statement.tables[0]
            if image.depth:
                return None
            handle.guard.start(transaction.watch, inline=inline)
            rowids = handle.in_c.rows(find, params)
            if not rowids:
                return None
            table = image.tables.get(name) or image.table(name)
            if table.shape.secondary and (search := statement.searches()[0]).is_secondary:
                self._lock_index_key(search, params, shared)
            with self._mutex:
                transaction.lock_rows(table, rowids[0], shared=shared)
            if transaction.stale is not None:
                transaction.stale.refreshed.add((name, rowids[0][0]))
            in_c: PacketReader = handle.in_c
            return in_c.rows(statement.sql, params) if form is None else in_c.packets(statement.sql, params, form)
        except apsw.Error, EngineError, MustMove:
            return None
        except SqlError as problem:
            if transaction.wait is None and problem.errno not in (*STOPPED, 1205, 1213):
                return None  # it may be due to an uncommitted row
            raise transaction.failure(problem) from None
        finally:
            self._latch.release()

    def _latest(self, sql: str, params: Params, tables: Collection[str], inline: bool) -> AnyRows:
        """Read rows that locked searches cover, without the latch."""
        return self._reads.on_file(sql, params, tables, self.branch, None, self.branch.watch, inline)

    def _lock_few(self, match: MatchCheck, shared: bool, refreshes: bool, inline: bool) -> int | None:
        """Lock the rows that a short query finds in the image, and return their number; None if it is long."""
        found = self._reads.in_image(match.sql, match.params, self.branch.watch, inline)
        if found is not None and found.rows:
            self._lock_found(match.table, found.rows, shared, refreshes)
        return None if found is None else len(found.rows)

    def _lock_found(self, name: str, rows: Sequence[Row], shared: bool, refreshes: bool) -> None:
        table, rowids = self._image.tables.get(name) or self._image.table(name), [row[0] for row in rows if row[0] is not None]
        with self._mutex:
            self.branch.lock_found(table, rowids, shared=shared)
        if refreshes and self.branch.stale is not None:
            self._refresh(name, (None,) if self.branch.footprints[table].is_whole else rowids)

    def _refresh(self, table: str, rowids: Iterable[Hashable]) -> None:
        stale = self.branch.stale
        if stale is not None:
            stale.refreshed.update([(table, rowid) for rowid in rowids])

    def _lock_free(
        self, statement: Planned, params: Params, matches: Sequence[MatchCheck], shared: bool, inline: bool, refreshes: bool
    ) -> MemoryRows:
        """Lock and read the matching rows that no other transaction holds, for SKIP LOCKED.

        If a table that it does not lock has uncommitted rows, it reads the latest commit instead of waiting for them."""
        transaction, image, skipped = self.branch, self._image, {each.table for each in matches}
        others = [search for search in statement.searches() if search.table not in skipped]
        read: Callable[[str, Params], list[Row]] = partial(self._unlimited, inline=inline)
        if statement.is_pure and self.would_wait(others, params, inline=inline):
            read = partial(self._all_latest, tables={*statement.tables, *skipped}, inline=inline)
            with self._mutex:
                for search in others:
                    transaction.await_rows(image.table(search.table), (), shared=True)  # keeps DDL out
        else:
            self._lock_searches(others, params, shared=True, keeps=False)
        locked: dict[str, list[Any] | None] = {}
        with self._mutex:
            for name in skipped:
                users = [each for each in image.table(name).users.values() if each.owner is not transaction]
                keys = [key for each in users for key in (*each.rows, *(() if shared else each.shares)) if type(key) is int]
                locked[name] = None if any(each.is_whole for each in users) else keys
        with skip_locked.all_but(lambda name: locked.get(name, ())):
            if matches[0].looks:
                return MemoryRows(read(statement.sql, params))
            found = [(each.table, read(each.sql, each.params)) for each in matches]
        taken: dict[str, set[Any]] = {name: set() for name in skipped}
        for name, rows in found:
            self._lock_found(name, rows, shared, refreshes)
            taken[name].update([row[0] for row in rows if row[0] is not None])
        with skip_locked.only(taken.__getitem__):
            return MemoryRows(read(statement.sql, params))

    def _all_latest(self, sql: str, params: Params, *, tables: Collection[str], inline: bool) -> list[Row]:
        with closing(self._latest(sql, params, tables, inline)) as rows:
            return list(rows)

    def finds(self, lookup: Planned, params: Params, claims: Sequence[Hashable] = (), *, inline: bool) -> bool:
        def work() -> bool:
            table = self._image.table(lookup.tables[0])
            with self._mutex:
                self.branch.claim_values(table, claims)
            return bool(self._first(table, lookup, params, inline))

        return self._locked(inline, work)

    def _first(self, table: Table, lookup: Planned, params: Params, inline: bool) -> list[Row]:
        """Wait for the changes that add or remove a row with a key, and return the first such row's rowid."""
        for search in lookup.searches():
            wanted, entry = table.range_of(search, params), table.picker(search.uses)
            with self._mutex:
                self.branch.lock_range(table, wanted, shared=True, keeps=False, entry=entry)
        return self._unlimited(lookup.sql, params, 1, inline=inline)

    def lock_first(self, lookup: Planned, params: Params, *, inline: bool) -> bool:
        def work() -> bool:
            table = self._image.table(lookup.tables[0])
            found = self._first(table, lookup, params, inline)
            with self._mutex:
                for row, search in zip(found, lookup.searches(), strict=False):
                    self.branch.lock_entry(table, row[0], search.columns, table.picker(search.uses))
            return bool(found)

        return self._locked(inline, work)

    def check_vacated(self, lookup: Planned, params: Params) -> None:
        transaction, snapshot = self.branch, self.branch.snapshot
        if snapshot is not None and self._shard.table(lookup.tables[0]).last_commit > snapshot.position:
            with closing(self._reads.query(lookup, params, transaction, snapshot, transaction.watch, False)) as rows:
                is_seen = bool(rows.fetch(1))
            if is_seen:  # its later reads would find the key on both shards
                raise transaction.failure(error("SNAPSHOT_CONFLICT")) from None

    # -- writes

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
            if isinstance(failed, apsw.Error) and handle.attach_versions(failed):
                return self.write(sql, params, reads=reads, inline=inline, renumbers=renumbers)
            raise transaction.failure(self._undone(failed, capture, mark, sql, params, searches, inline)) from None
        finally:
            if saved is not None:
                guard.restore(saved)
            elif handle.has_versions or not image.is_open:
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


def _by_number(match: MatchCheck) -> MatchCheck:
    """Return a check for the chosen rows that exist here and, with SKIP LOCKED, are free."""
    if match.chosen is None:
        return match
    sql = f"SELECT rowid FROM {match.table} WHERE rowid IN (SELECT value FROM json_each(?1))"
    if match.skips_locked:
        sql += f" AND {free(Free(match.table), ('rowid',))}"
    return MatchCheck(sql, (json.dumps(sorted(match.chosen)),), match.table, match.skips_locked)
