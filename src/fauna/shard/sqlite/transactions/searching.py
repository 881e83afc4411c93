"""Step 1 of a write or a locking read: taking the latch, and locking the statement's searches.

Each call holds the latch while it uses the image, and no longer. Between calls, only the transaction's locks protect its rows.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.errors import FaunaError, SqlError
from fauna.shard.engine_errors import EngineError
from fauna.shard.searches import PROBED_KEYS_MAX, Order, Params, Search
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.transactions.image import Image
from fauna.shard.sqlite.transactions.locks import Blocked, Range, Table, all_rows
from fauna.shard.sqlite.transactions.reads import Reads
from fauna.shard.sqlite.transactions.states import OPEN
from fauna.shard.statement_thread import outside_statement
from fauna.sqltypes import MustMove, Row

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts, TransactionParts

BATCH_ROWS: Final = 512
"""The rows that a long statement writes or locks before it lets others have the latch."""
FAILURES: Final = (apsw.Error, FaunaError, EngineError)
_DDL_WAIT_MIN_S: Final = 1.0  # even with NOWAIT, because the statement's rows may not be locked at all


class Searching:
    """A transaction's access to the image of one shard."""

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
            self._latch.release()

    def _unlimited(self, sql: str, params: Params, limit: int | None = None, *, inline: bool = False) -> list[Row]:
        """Read the image. Unless `inline`, the query may take any time."""
        handle = self._image.handle
        with handle.guard.suspended():
            handle.guard.start(self.branch.watch, inline=inline)
            try:
                return self._image.rows(sql, params, limit)
            except apsw.Error as raised:
                if not handle.declare_versions(raised):
                    raise
            return self._image.rows(sql, params, limit)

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
        with suppress(MustMove, *FAILURES), guard.suspended():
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
