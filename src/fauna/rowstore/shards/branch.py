"""The part of a transaction that runs on one shard of several."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any, Final, Protocol

from fauna.catalog.schema import Catalog, Table
from fauna.errors import SqlError, error
from fauna.execute.run import Counts
from fauna.rowstore.direct_writes import DirectWrite
from fauna.rowstore.engines import Engine
from fauna.rowstore.fetching import UNPAGED
from fauna.rowstore.layout import Key, Layout
from fauna.rowstore.pushed_queries import PushedQuery
from fauna.rowstore.query_snapshot import Page, QuerySnapshot, estimated_bytes
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.server import COMMIT, TABLE_LOCKS, CannotPeek, Effect, RawRow, Reply, checked
from fauna.rowstore.shards import moving_rows
from fauna.rowstore.shards.connections import Coordination, ShardConnections
from fauna.rowstore.shards.deadlocks import Connection, Label, is_victim
from fauna.rowstore.shards.logged import LoggedTransaction
from fauna.rowstore.shards.missed_moves import Moves, Search, keeps_key_when_moved, spread_unique_columns
from fauna.rowstore.shards.parallel_reads import ParallelReads
from fauna.rowstore.shards.pinned_tables import PinnedTables
from fauna.rowstore.shards.redo_log import RedoLog
from fauna.rowstore.statements import EXCLUSIVE, EXCLUSIVE_IF_FREE, LOCKING_CLAUSES, SHARED_LOCK, RemoteStatements, Transaction
from fauna.rowstore.steps import Steps
from fauna.shard.shard import Isolation, Lookup, Params, Planned

_SET: Final = "SET STATEMENT "
_LOCKS_BY_KEY: Final = tuple([f" LIMIT {UNPAGED}{lock}" for lock in (SHARED_LOCK, EXCLUSIVE)])
_PROBE_CHARACTERS: Final = 1 << 18  # in one request
_LOCKED_BYTES_MAX: Final = 1 << 20
_NOT_TO_REPEAT: Final = (1205, 1317)  # a lock wait has timed out, or the statement was killed on the server
_USABLE_PLAIN_INDEX: Final = "Non_unique AND Seq_in_index = 1 AND Ignored = 'NO'"
_requests: Final = itertools.count(1)


class Whole(Protocol):
    """The transaction that a branch belongs to; see `transaction.ShardedTransaction`."""

    store: ShardConnections
    node: Coordination
    isolation: Isolation
    alone: bool
    lock_wait_timeout_s: float
    age: int
    numbers: list[RowNumbers]
    pinned: PinnedTables
    parallel: ParallelReads
    search: Search | None
    moves: Moves

    @property
    def has_snapshot(self) -> bool: ...
    def may_read(self, shard: int) -> bool: ...
    def all_branches(self) -> Sequence[Branch]: ...
    def before_consistent_read(self, shard: int) -> None: ...
    def indexes_before_snapshot(self, table: Table) -> Collection[str] | None: ...
    def use(self, shard: int) -> None: ...
    def locking_connections(self, besides: int) -> tuple[Connection, ...]: ...
    def check_again(self, shard: int, sql: str, params: Params) -> None: ...
    def note_id(self, table: Table, value: int) -> None: ...
    def next_row_id(self, table: Table) -> int: ...
    def must_fit(self) -> None: ...
    def abort(self, reason: SqlError) -> SqlError: ...


class _ShardHost:
    """The `statements.Host` of a branch: the session's row store, with one shard's server."""

    def __init__(self, whole: Whole, shard: int) -> None:
        store = self._store = whole.store
        self.server = store.server_of(shard)
        self.watch = store.watch
        self.table, self.zone, self.settle_keys = store.table, store.zone, store.settle_keys
        self.is_changing, self.await_definition = store.is_changing, store.await_definition
        self.await_thaw = store.await_thaw
        self._shard = shard

    @property
    def is_frozen(self) -> bool:
        return self._store.is_frozen

    @property
    def settings(self) -> Mapping[str, Any]:
        return self._store.settings

    @property
    def catalog(self) -> Catalog:
        return self._store.catalog

    @property
    def query_snapshot(self) -> QuerySnapshot | None:
        return self._store.query_snapshot

    @property
    def local(self) -> Engine | None:
        return self._store.local if self._shard == 0 else None

    def starting(self, isolation: Isolation) -> tuple[list[str], list[str]]:
        return self._store.starting_on(isolation, holds_table_locks=self.server.holds(TABLE_LOCKS))

    def continuing(self, transaction: Transaction) -> Transaction:
        return transaction

    def engine(self, *, keeps: bool = False) -> AbstractContextManager[Engine]:
        return self._store.engine(keeps=keeps)


class Branch(LoggedTransaction):
    """A transaction on one shard's primary. The branch of shard 0 also has the savepoints of the temporary tables.

    redo     its writes
    probes   if not None, scans find nothing, and their queries are collected here for `finds_nothing`
    has_committed  it has committed in the request of a guard
    """

    releases_tables = False  # `PinnedTables` could not tell which shards have released a table

    def __init__(self, whole: Whole, shard: int) -> None:
        host = _ShardHost(whole, shard)
        super().__init__(host, whole.isolation, whole.lock_wait_timeout_s, alone=whole.alone)
        self.whole = whole
        self.shard = shard
        self.server = host.server
        self.numbers = whole.numbers[shard]
        self.redo = RedoLog()
        self.has_committed = False
        self.probes: list[str] | None = None
        self._locked: dict[int, dict[str, Page]] = {}  # by table and query
        self._locked_bytes = 0
        self._plain_indexes: dict[int, list[str]] = {}  # by table; the table's metadata lock keeps them current
        self._has_locks_in: set[int] = set()  # the tables in which it may have locked rows
        self._direct_requests = -1  # the server's count of requests, as long as direct writes are all that the branch has run
        self._label: Label | None = None
        self._is_victim = False

    @property
    def locks_sources(self) -> bool:
        """Return True: without locks, a write could read half of another transaction."""
        return True

    def next_row_id(self, table: Table) -> int:
        return self.whole.next_row_id(table)

    def reader(self, shard: int) -> BranchStatements:
        return BranchStatements(self, latest=self.alone and bool(self.targets))

    def writer(self, shard: int) -> BranchStatements:
        return BranchStatements(self, latest=True)

    # ── requests ──

    def settings_for(
        self, layout: Layout, statements: Sequence[str] = (), *, strict: bool = False, **overrides: object
    ) -> dict[str, object]:
        # With this setting MariaDB would take a snapshot of its own at the first locking read.
        checks = self.whole.has_snapshot and not self.alone and self.host.settings["innodb_snapshot_isolation"]
        return super().settings_for(layout, statements, strict=strict, **{"innodb_snapshot_isolation": int(checks), **overrides})

    def before_scan(self, lock: str) -> str:
        if self.probes is not None:
            return SHARED_LOCK
        if self.isolation is Isolation.SERIALIZABLE:
            lock = lock or SHARED_LOCK
        if lock:
            self.whole.use(self.shard)
        else:
            self.whole.before_consistent_read(self.shard)
        return lock

    def new_indexes(self, layout: Layout) -> tuple[str, ...]:
        """Return the shard's indexes that may be newer than the snapshot.

        An index that InnoDB has built beside writers lacks old row versions, yet it can serve a snapshot from during the build.
        Unique indexes are built while their table is closed."""
        known = self.whole.indexes_before_snapshot(layout.table)
        if known is None:
            return ()
        self.whole.parallel.keep_to_own_shard()
        if layout.table.id not in self._plain_indexes:
            texts = [layout.pinning, f"SHOW INDEX FROM {layout.name} WHERE {_USABLE_PLAIN_INDEX}"]
            rows = self.run_on(layout, texts, Effect.READS, self.prefix(layout))[-1].rows
            self._plain_indexes[layout.table.id] = [(row[2] or b"").decode() for row in rows]
        return tuple([name for name in self._plain_indexes[layout.table.id] if name.lower() not in known])

    def fetch(self, layout: Layout, query: str) -> Sequence[RawRow]:
        if self.probes is None:
            search = self.whole.search
            if search is None or not query.endswith((SHARED_LOCK, EXCLUSIVE)) or not _may_miss(layout.table, query):
                return self._page(layout, query)
            search.before_scan(layout.table, query, self.shard)
            page = self._page(layout, query)
            if page and layout.key and query.endswith(_LOCKS_BY_KEY):
                search.found_only_row(layout.table, query)
            return page
        self.probes.append(f"{self.prefix(layout, innodb_snapshot_isolation=0)}{query} NOWAIT")
        return ()

    def _page(self, layout: Layout, query: str) -> Sequence[RawRow]:
        if layout.key and not layout.long and query.endswith(_LOCKS_BY_KEY):
            return self._locked_row(layout, query)
        page = self.whole.parallel.page(self, layout, query)
        return page if page is not None else super().fetch(layout, query)

    def fetch_locking_copies(self, layout: Layout, query: str) -> Sequence[RawRow]:
        """Lock in shard order, as writes do. A shared lock then needs only the copy that it reads.

        The first shard's page has no row that was inserted meanwhile. A write needs its own copy, which it may have changed."""
        pages = []
        for branch in self.whole.all_branches():
            self.whole.use(branch.shard)
            pages.append(branch.fetch(layout, query))
        return pages[self.shard if layout.table.physical in self.targets else 0]

    def lock_free_copies(self, layout: Layout, key: Key) -> bool:
        query = f"SELECT 1 FROM {layout.name} WHERE {layout.row_condition(key)} LIMIT 1{EXCLUSIVE_IF_FREE}"
        for branch in self.whole.all_branches():
            self.whole.use(branch.shard)
            if branch is not self and not branch.fetch(layout, query):
                return False
        return True

    def finds_nothing(self, probes: Sequence[str]) -> bool:
        """Tell whether these queries meet no row and no lock. They run on another connection, so they keep no locks."""
        self.whole.use(self.shard)
        self._check_cancelled()
        with self.whole.node.shards.admin_connection(self.shard) as server:
            return not any(reply.error is not None or reply.rows for reply in server.run(probes, Effect.READS))

    def peek(self, layout: Layout, query: str) -> Sequence[RawRow]:
        store = self.whole.store
        # The other connection would skip the branch's own rows.
        if layout.table.id in self._has_locks_in or self.isolation is Isolation.SERIALIZABLE or store.holds_table_locks:
            raise CannotPeek
        self._check_cancelled()
        with self.whole.node.shards.admin_connection(self.shard) as server:
            text = self.prefix(layout, innodb_snapshot_isolation=0, lock_wait_timeout=0) + query
            (reply,) = server.run([text], Effect.READS, partial(self._must_be_planned, layout.table))
        if reply.error is not None:
            raise CannotPeek
        return reply.rows

    def _must_be_planned(self, table: Table) -> None:
        store = self.whole.store
        if store.is_changing(table) or store.catalog.table_by_id(table.id) is not table:
            raise CannotPeek

    def _locked_row(self, layout: Layout, query: str) -> Page:
        """Lock a row by a unique key, once: only this branch can change it then.  Foreign keys look up the same parents often."""
        page = self._locked.get(layout.table.id, {}).get(query)
        if page is None:
            page = super().fetch(layout, query)
            self._locked_bytes += estimated_bytes(page) + len(query)
            if self._locked_bytes > _LOCKED_BYTES_MAX:
                self._locked, self._locked_bytes = {}, 0
            elif page:
                self._locked.setdefault(layout.table.id, {})[query] = page
        return page

    def start_fetch(self, layout: Layout, query: str) -> Callable[[], Page | None]:
        self._check_cancelled()
        pending = self.whole.pinned.start_using(layout.table, partial(self.start, [self.prefix(layout) + query], Effect.READS))

        def page() -> Page | None:
            replies = pending()
            self._check_cancelled()
            return self._checked(layout, replies)[0].rows if replies is not None else None

        return page

    def send(self, layout: Layout, statements: Sequence[str], *, strict: bool) -> list[Reply]:
        self.whole.use(self.shard)
        self._locked.pop(layout.table.id, None)
        replies = super().send(layout, statements, strict=strict)
        self.log(layout, statements, replies, strict=strict)
        self.whole.moves.note(layout.table, self.shard, statements)
        self.whole.must_fit()
        is_copy = layout.table.placement == "BROADCAST" and self.shard > 0
        return [reply._replace(warnings=()) for reply in replies] if is_copy else replies

    def note_keys(self, layout: Layout, keys: Sequence[Key]) -> None:
        for statement in moving_rows.inserts([(moving_rows.UNFILED, key) for key in keys], layout):
            self.send(layout, [statement], strict=True)

    @property
    def notes_keys(self) -> bool:
        return self.whole.store.planned_catalog.slots.moving

    def run_on(self, layout: Layout, statements: Sequence[str], effect: Effect, prefix: str) -> list[Reply]:
        if effect is Effect.WRITES or statements[-1].endswith(LOCKING_CLAUSES):
            self._has_locks_in.add(layout.table.id)
        with self._labelled(prefix) as labelled:
            return super().run_on(layout, statements, effect, labelled)

    def writing_directly(self, write: DirectWrite, check: Callable[[], None], guard: str) -> Steps[Counts | None]:
        """Run a direct write. Return None if MariaDB has refused it and has undone only the statement.

        guard  if not empty, a query after whose success the branch commits in the same request"""
        layout, author = write.layout, self.server.author
        stamp = [self.server.stamp().savepoint()] if guard and author is not None else []
        ending = [guard, *stamp, COMMIT] if guard else []
        self._direct_requests = self.server.requests + 1 if self.has_read_nothing else -1
        self._check_cancelled()
        self._locked.pop(layout.table.id, None)
        tables = [layout.table, *[table for table, _ in write.parents]]
        self._has_locks_in.update([table.id for table in tables])
        texts = [*[query for _, query in write.parents], write.text]
        with self._labelled(self.short_prefix(layout)) as prefix:
            effect = Effect.WRITES_AND_COMMITS if guard else Effect.WRITES
            replies = yield from self.requesting([*[prefix + text for text in texts], *ending], effect, check)
        reply, ended = replies[: len(texts)][-1], replies[len(texts) :]
        for table in tables:
            self.whole.pinned.pin(table)
        if reply.error is not None:
            self._raise_unless_refused(reply.error)
            return None
        counts = write.counts(reply)
        self._note_commit(ending, ended)
        # A row that the statement has not changed may be unlocked, and differ when recovery runs.
        if counts.changed and not self.has_committed:
            self.changes_count += counts.changed
            self.log(layout, [write.text], [reply], strict=True)
            self.whole.moves.note(layout.table, self.shard, [write.text])
        return counts

    def reading_directly(self, query: PushedQuery, text: str, lock: str, check: Callable[[], None]) -> Steps[Page | None]:
        """Run a direct read. Return None if MariaDB has refused it, and the transaction goes on."""
        layout = next(iter(query.layouts.values()))
        self._check_cancelled()
        prefix = self.short_prefix(layout)
        if lock:
            self.whole.use(self.shard)
            self._has_locks_in.add(layout.table.id)
            with self._labelled(prefix) as labelled:
                (reply,) = yield from self.requesting([labelled + text + lock], Effect.READS, check)
        else:
            (reply,) = yield from self.requesting([prefix * self.alone + text], Effect.READS, check)
        if reply.error is None:
            return reply.rows
        self._raise_unless_refused(reply.error)
        return None

    def _raise_unless_refused(self, problem: SqlError) -> None:
        """Raise the error of a direct statement, unless the planned statement can run next and explain it."""
        self._check_cancelled()
        if problem.errno in _NOT_TO_REPEAT or not self.is_open:
            raise problem

    @property
    def has_read_nothing(self) -> bool:
        """Tell whether a consistent read would be the first on the connection since the branch began."""
        return not self.whole.has_snapshot and (not self.begun or self.server.requests == self._direct_requests)

    def committing_after(self, guard: str) -> Steps[None]:
        """Commit if a query succeeds, in one request."""
        ending = [guard, COMMIT]
        self._note_commit(ending, (yield from self.requesting(ending, Effect.COMMITS, None)))

    def _note_commit(self, ending: Sequence[str], replies: list[Reply]) -> None:
        """Evaluate the replies to statements that end with COMMIT; an error of an earlier one leaves the branch open."""
        if ending and len(replies) == len(ending):
            checked(replies)
            self.begun, self.has_committed = False, True

    @contextmanager
    def _labelled(self, prefix: str) -> Iterator[str]:
        """Provide a request's prefix, with a label by which a deadlock with the transaction's other branches can be found."""
        others = self.whole.locking_connections(besides=self.shard)
        if others:
            self._label = Label(self.whole.age, next(_requests), others)
            self.server.on_wait = self._detect_deadlock
            prefix = f"{_SET}{self._label.comment()} {prefix.removeprefix(_SET)}"
        try:
            yield prefix
        finally:
            self.server.on_wait = None
            if self._is_victim:
                raise self.whole.abort(error("LOCK_DEADLOCK"))

    def _detect_deadlock(self) -> None:
        assert self._label is not None
        if self._is_victim or is_victim(self._label, self.whole.node.waits.current()):
            self._is_victim = True
            self.server.stop()

    def _request_on(self, layout: Layout, statements: Sequence[str], effect: Effect) -> list[Reply]:
        return self.whole.pinned.using(layout.table, lambda check: self.request(statements, effect, check))

    def restore_after_end(self, statement: str) -> None:
        """Have a statement run after COMMIT or ROLLBACK."""
        self._restoring = [*self._restoring, statement]

    # ── savepoints and the end ──

    def rollback_to(self, name: str | None) -> None:
        self._locked.clear()
        self._plain_indexes.clear()
        super().rollback_to(name)

    def committing(self, *stamp: str) -> Steps[None]:
        """Commit, or raise the reason why that has failed or may have failed. `stamp` replaces the connection's own."""
        if not self.is_open:
            raise error("TRANSACTION_LOST")
        if self.begun:
            yield from self._committing(*stamp)
        self._end_local("COMMIT")

    def _end_local(self, statement: str) -> None:
        """Leave the temporary tables to the whole transaction, whose outcome may differ from this branch's."""
        self._ended = True
        self._savepoints.clear()


class BranchStatements(RemoteStatements):
    """The `shard.Statements` of a branch."""

    branch: Branch

    def finds(self, lookup: Planned, params: Params, claims: Sequence[Hashable] = (), *, inline: bool) -> bool:
        """Tell whether this shard has a unique value. If not, the statement checks again after it has written the value."""
        found = self.has_value(lookup.sql, params)
        if not found:
            self.branch.whole.check_again(self.branch.shard, lookup.sql, params)
        return found

    def check_vacated(self, lookup: Planned, params: Params) -> None:
        """Read the snapshot with the own changes. `finds` has found no row, so any row there has been removed by others."""
        whole = self.branch.whole
        if whole.may_read(self.branch.shard) and not self.branch.alone:
            if RemoteStatements(self.branch, latest=False).query(lookup, params, inline=False).fetch(1):
                raise whole.abort(error("SNAPSHOT_CONFLICT"))

    def has_value(self, sql: str, params: Params) -> bool:
        """Look a value up at the latest state.

        The branch's own locking read would lock the gap of a missing value, and so deadlock with every writer that inserts on
        this shard and looks on the branch's. It is used only after a probe has met a row or a lock."""
        return not self.are_free([(sql, params)]) and bool(
            self.lock_query(Lookup(sql), params, inline=False, shared=True).fetch(1)
        )

    def are_free(self, lookups: Sequence[tuple[str, Params]]) -> bool:
        """Probe for several values, in as few requests as their size allows."""
        branch, characters = self.branch, 0
        probes = branch.probes = list[str]()
        try:
            for sql, params in lookups:
                known = len(probes)
                self.lookup(sql, params)
                characters += sum(map(len, probes[known:]))
                if characters > _PROBE_CHARACTERS:
                    if not branch.finds_nothing(probes):
                        return False
                    probes.clear()
                    characters = 0
            return not probes or branch.finds_nothing(probes)
        finally:
            branch.probes = None

    @contextmanager
    def _atomic(self, execution: Any) -> Iterator[None]:
        local = self.branch.whole.store.local
        had_changes = local is not None and local.in_transaction
        try:
            with super()._atomic(execution):
                yield
                execution.writer.flush(with_keys=True)
            if execution.writer.highest_id is not None:
                self.branch.whole.note_id(*execution.writer.highest_id)
        finally:
            if had_changes and local is not None and not local.in_transaction:  # an interruption has rolled them back
                self.branch.rollback()


def _may_miss(table: Table, query: str) -> bool:
    """Tell whether a locking scan of several shards can miss a row that MariaDB would find."""
    return keeps_key_when_moved(table) or query.endswith(_LOCKS_BY_KEY) and bool(spread_unique_columns(table))
