"""The row store of one session on a query node."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from fauna.catalog.mariadb import FROZEN
from fauna.catalog.schema import Catalog, Column, Table
from fauna.catalog.sqlite.store import SYSTEM_TABLES
from fauna.errors import SqlError, error
from fauna.execute.run import UniqueProbes
from fauna.rowstore.cascades import unlocked_parents
from fauna.rowstore.named_locks import RemoteLocks
from fauna.rowstore.sequences import RemoteSequences
from fauna.rowstore.server import COMMIT, TABLE_LOCKS, Effect, RawRow, Reply, Server, without_new_transaction
from fauna.shard.interrupt import Watch
from fauna.shard.shard import REPEATABLE_READ, Isolation, Params
from fauna.sqltypes import Row, Stored

if TYPE_CHECKING:
    from fauna.plan.steps import ReadStep
    from fauna.rowstore.engines import Engine, Engines
    from fauna.rowstore.query_snapshot import QuerySnapshot
    from fauna.rowstore.statements import RemoteStatements, Transaction

_POLL_INTERVAL_S: Final = 0.05


class RunningDdl(Protocol):
    """The DDL statement that the cluster is running; see `session.ddl.cluster_catalog.ClusterCatalog`."""

    @property
    def changing(self) -> frozenset[tuple[str, str]]: ...
    @property
    def may_build_indexes(self) -> bool: ...
    def await_change(self, wait_s: float) -> None: ...
    def await_definition(self, name: tuple[str, str], wait_s: float, stop: Callable[[], SqlError | None]) -> None: ...


class StoreTransaction(Protocol):
    """A row store's transaction, as far as it goes beyond `shard.Transaction`."""

    batches_inserts: bool
    isolation: Isolation

    @property
    def unique_probes(self) -> UniqueProbes | None: ...

    @property
    def locking_duplicates(self) -> Callable[[], AbstractContextManager[None]] | None:
        """See `execute.run.Run`."""
        ...

    @property
    def is_open(self) -> bool: ...
    def reader(self, shard: int) -> RemoteStatements: ...
    def writer(self, shard: int) -> RemoteStatements: ...
    def rollback(self) -> None: ...
    def writing_to(self, targets: Collection[str], *, locks_sources: bool) -> AbstractContextManager[None]: ...
    def reserve_ids(self, table: Table, columns: Sequence[Column], row: Sequence[Stored], count: int, lowest: int) -> int: ...
    def next_row_id(self, table: Table) -> int: ...

    def skip_source_locks(self, has_sources: bool) -> bool:
        """Let the next write read its sources without locks, if it then sees one committed state or asks for dirty reads.

        Return whether it does. has_sources: the write is known to read other tables."""
        ...

    def also_reading(self, shards: Sequence[int]) -> AbstractContextManager[None]:
        """Run a consistent read that these shards will run too, before `end_query` and with no write in between."""
        ...

    def placed(self, step: ReadStep) -> ReadStep:
        """Return the step by which a query without stored functions reads the present rows in this transaction."""
        ...

    def end_query(self) -> None: ...
    def lock_definitions(self, names: Collection[str]) -> None: ...

    def missing_barrier(self, shards: Collection[int]) -> AbstractContextManager[None] | None:
        """See `query_snapshot.Barrier`."""
        ...

    def searching_shards(self) -> AbstractContextManager[None]:
        """Run a statement that may lock rows on several shards; see `shards.missed_moves`."""
        ...


class SessionView(NamedTuple):
    """The parts of a session that its row store reads. `catalogs` returns the session's catalog and the latest one."""

    watch: Watch
    settings: Callable[[], Mapping[str, Any]]
    catalogs: Callable[[], tuple[Catalog, Catalog]]
    ddl: RunningDdl
    zone: Callable[[], str]
    settle_keys: Callable[[], None]


class RowStore:
    """A session's access to the rows of the cluster, and its temporary tables. One thread uses it at a time."""

    def __init__(self, server: Server, engines: Engines, session: SessionView) -> None:
        self.server = server
        self.watch = session.watch
        self.sequences = RemoteSequences(server, lambda: self.autocommit)
        self.named_locks = RemoteLocks(server, lambda: self.watch.deadline_s)
        self.temporary_writes = 0  # the number of statements that have written a temporary table
        self.running_catalog: Catalog | None = None  # the catalog of the innermost running plan
        self.query_snapshot: QuerySnapshot | None = None  # of the running query, inside a READ COMMITTED transaction
        self._catalog_before: Catalog | None = None  # loaded before the transaction on MariaDB began
        self._session = session
        self._engines = engines
        self._engine: Engine | None = None
        self._keeps_engine = False
        self._latest: Transaction | None = None
        self._reading: Transaction | None = None  # of a running query outside a transaction

    @property
    def settings(self) -> Mapping[str, Any]:
        return self._session.settings()

    @property
    def autocommit(self) -> bool:
        return bool(self.settings["autocommit"])

    @property
    def catalog(self) -> Catalog:
        return self._session.catalogs()[1]

    @property
    def planned_catalog(self) -> Catalog:
        return self._session.catalogs()[0] if self.running_catalog is None else self.running_catalog

    def table(self, number: int) -> Table | None:
        return self.planned_catalog.table_by_id(number) or self.catalog.table_by_id(number)

    def zone(self) -> str:
        return self._session.zone()

    def settle_keys(self) -> None:
        """Commit the new keys of ENCRYPTED values."""
        self._session.settle_keys()

    def is_changing(self, table: Table) -> bool:
        return (table.schema, table.name) in self._session.ddl.changing

    def note_catalog(self) -> None:
        """Remember the catalog before a statement that may begin a transaction on MariaDB."""
        if not self.server.has_transaction:
            self._catalog_before = self.catalog

    def may_be_newer_than_snapshot(self, table: Table) -> bool:
        """Tell whether DDL has changed a table since the open transaction began.  An unchanged table keeps its identity."""
        before, latest = self._catalog_before, self.catalog
        if before is None or before is latest or self.holds_table_locks:
            return False
        return before.table_by_id(table.id) is not latest.table_by_id(table.id)

    def must_plan(self, relations: Iterable[tuple[str, str]], *, writes: bool) -> bool:
        """Tell whether a statement on one shard needs the checks of `shards.one_shard`, and can be planned."""
        catalog = self.catalog
        if not writes and self._catalog_before is catalog or catalog.slots.shards > 1:
            return False
        tables = [each for name in relations if isinstance(each := catalog.relation(*name), Table) and not each.mariadb_only]
        if not writes:
            return any(map(self.may_be_newer_than_snapshot, tables))
        checks_keys = self.settings["foreign_key_checks"]
        return (
            any(each.foreign_keys and unlocked_parents(catalog, each, checks_keys) for each in tables)
            and not self.holds_table_locks
        )

    @property
    def is_frozen(self) -> bool:
        """Tell whether the running DDL statement no longer admits commits on the tables that it changes."""
        return FROZEN in self._session.ddl.changing

    def await_thaw(self) -> None:
        self.wait_while(lambda: self.is_frozen)

    def wait_while(self, is_closed: Callable[[], bool]) -> None:
        """Wait for the catalog to change; raise error 1205 after lock_wait_timeout."""
        deadline_s = time.monotonic() + float(self.settings["lock_wait_timeout"])
        while is_closed():
            reason = self.watch.stop_reason() or (error("LOCK_WAIT_TIMEOUT") if time.monotonic() > deadline_s else None)
            if reason is not None:
                raise reason
            self._session.ddl.await_change(_POLL_INTERVAL_S)

    def await_definition(self, table: Table, wait_s: float) -> None:
        self._session.ddl.await_definition((table.schema, table.name), wait_s, self.watch.stop_reason)

    @property
    def aborts(self) -> int:
        """Return the number of transactions that a deadlock or a failover has rolled back in this session."""
        return self.server.aborts

    def connections(self) -> list[tuple[int, int]]:
        """Return the shard and MariaDB's thread id of each of the session's connections.  Any thread may call this."""
        return []

    def maintain(self, action: str, table: str) -> Sequence[RawRow]:
        """Run CHECK, ANALYZE or OPTIMIZE on a table, given by its quoted name, and return the report."""
        return self.run(f"{action} TABLE {table}").rows

    def run(self, text: str) -> Reply:
        """Run a statement outside the row store's transactions, such as DDL under LOCK TABLES, and raise its error."""
        (reply,) = self.server.run([text], Effect.AUTOCOMMITS)
        if reply.error is not None:
            raise reply.error
        return reply

    # ── transactions ──

    def _transaction(self, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> Transaction:
        from fauna.rowstore.statements import Transaction  # a standalone server imports this module, but never needs that one

        return Transaction(self, isolation, lock_wait_timeout_s, alone=alone)

    def begin(self, isolation: Isolation, lock_wait_timeout_s: float, *, alone: bool) -> StoreTransaction:
        """Begin a transaction. alone: it lasts for one statement."""
        transaction = self._transaction(isolation, lock_wait_timeout_s, alone=alone)
        if self._reading is not None and self._reading is self._latest:
            transaction.take_over(self._reading)
        self._latest = transaction
        return transaction

    @property
    def _level(self) -> Isolation:
        return Isolation[str(self.settings["transaction_isolation"]).replace("-", "_")]

    def starting(self, isolation: Isolation) -> tuple[list[str], list[str]]:
        self.note_catalog()
        return self.starting_on(isolation, holds_table_locks=self.holds_table_locks)

    def starting_on(self, isolation: Isolation, *, holds_table_locks: bool) -> tuple[list[str], list[str]]:
        """Return the statements that begin a transaction on a connection, and those that follow its end."""
        level = (
            [] if isolation is self._level else [COMMIT, f"SET TRANSACTION ISOLATION LEVEL {isolation.name.replace('_', ' ')}"]
        )
        if holds_table_locks:  # START TRANSACTION would release them
            return [*level, "SET autocommit = 0"], [f"SET autocommit = {int(self.settings['autocommit'])}"]
        return [*level, "START TRANSACTION READ WRITE"], []

    def continuing(self, transaction: Transaction) -> Transaction:
        """Return the transaction in which a scan continues: its own, unless a stored function has taken that over."""
        return self._latest if transaction is self._reading and self._latest is not None else transaction

    @contextmanager
    def reading(
        self, transaction: StoreTransaction | None, shards: Collection[int] | None, level: Isolation = REPEATABLE_READ
    ) -> Iterator[StoreTransaction]:
        """Provide the transaction in which a query sees one state: the given one, the open one, or one of its own.

        shards  the shards that the query reads; None if it may read any
        level   the isolation level of a transaction of its own"""
        transaction = transaction or (self._latest if self._latest is not None and self._latest.is_open else None)
        if transaction is not None:
            yield transaction
            return
        reading = self._reading = self._latest = self._transaction(level, self._lock_wait_s, alone=True)
        try:
            yield reading
        finally:
            self._reading = None
            if self._latest is reading:
                reading.rollback()

    @property
    def _lock_wait_s(self) -> float:
        return float(self.settings["innodb_lock_wait_timeout"])

    def query(self, table: Table, sql: str, params: Params) -> list[Row]:
        """Run a short query on each shard that has rows of the table."""
        return list(self.rows(table, sql, params))

    def rows(self, table: Table, sql: str, params: Params) -> Iterator[Row]:
        """Yield a query's rows from each shard that has rows of the table."""
        shards = self.shards_of(table)
        with self.reading(None, shards) as reading:
            for shard in shards:
                yield from reading.reader(shard).lookup(sql, params)

    def query_plan(self, sql: str, params: Params) -> Iterator[Row]:
        """Return SQLite's plan for a query."""
        with self.reading(None, (0,)) as reading:
            return reading.reader(0).lookup(f"EXPLAIN QUERY PLAN {sql}", params)

    def shards_of(self, table: Table) -> Sequence[int]:
        """Return the shards that together have each row of the table once."""
        return (0,)

    # ── LOCK TABLES ──

    def all_servers(self) -> Iterable[Server]:
        return (self.server,)

    @property
    def has_lost_locks(self) -> bool:
        return any(server.has_lost_locks for server in self.all_servers())

    def report_lost_locks(self) -> None:
        """Raise the pending error about lost locks, before work that may use other connections than the one that held them."""
        for server in self.all_servers():
            if server.has_lost_locks:
                server.run(["DO 0"], Effect.READS)

    @property
    def holds_table_locks(self) -> bool:
        return self.server.holds(TABLE_LOCKS)

    def lock_tables(self, locks: Sequence[str], timeout_s: float) -> None:
        """Take table locks, each given as in LOCK TABLES. No transaction may be open."""
        self.unlock_tables()
        if locks:
            self.server.hold(TABLE_LOCKS, taken=True)
            try:
                with without_new_transaction(self.server, autocommit=self.autocommit):
                    self._control(f"LOCK TABLES {', '.join(locks)} WAIT {max(math.ceil(timeout_s), 0)}")
            except BaseException:
                self.server.hold(TABLE_LOCKS, taken=False)
                raise

    def unlock_tables(self) -> None:
        if self.holds_table_locks:
            self._control("UNLOCK TABLES")
            self.server.hold(TABLE_LOCKS, taken=False)

    def _control(self, text: str) -> None:
        problem = self.server.run([text], Effect.READS)[0].error
        if problem is not None:
            raise self.watch.stop_reason() or problem

    # ── the SQLite connection ──

    @property
    def local(self) -> Engine | None:
        return self._engine if self._keeps_engine else None

    @contextmanager
    def engine(self, *, keeps: bool = False) -> Iterator[Engine]:
        borrowed = self._engine is None
        engine = self._engine = self._engine or self._engines.take()
        try:
            if keeps and not self._keeps_engine:
                self._keeps_engine = True
                for sql, params in SYSTEM_TABLES:
                    engine.control(sql, params)
            yield engine
        finally:
            if borrowed and not self._keeps_engine:
                self._engine = None
                self._engines.give(engine)

    def close(self) -> None:
        self.server.close()

    def reset(self) -> None:
        """Drop the temporary tables, and forget the locks of a connection that is being reset."""
        engine, self._engine = self._engine, None
        self._keeps_engine = False
        self.named_locks.forget()
        if engine is not None:
            engine.close()
