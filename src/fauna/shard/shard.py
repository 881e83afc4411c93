"""The shard interface: what `txn` and `session` may ask of one shard, whatever its engine.

Everything is synchronous and may be called from any thread, but one transaction by one thread at a time.  A call that cannot go
on without waiting raises `MustWait(ticket)`, having changed nothing; the statement runs again once the ticket is done.  A call
with `inline=True` that turns out long raises `MustMove` in the same way; it is repeated in a worker thread.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from enum import IntEnum
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from fauna.catalog.slot_map import SlotMap
from fauna.nodes import immutable, mutable
from fauna.result.packets import PacketForm, Packets, ShardPacketSource
from fauna.shard.interrupt import Watch
from fauna.shard.searches import Params as Params
from fauna.shard.searches import Search
from fauna.shard.stamp import Stamp
from fauna.sqltypes import MustWait, Row, Ticket

if TYPE_CHECKING:
    from fauna.shard.lock_report import LockWait


class Isolation(IntEnum):
    READ_UNCOMMITTED = 0  # behaves as READ COMMITTED
    READ_COMMITTED = 1
    REPEATABLE_READ = 2  # plain reads see one snapshot
    SERIALIZABLE = 3


# For code that runs in every transaction: looking up a member of an enumeration costs as much as a function call.
READ_COMMITTED: Final = Isolation.READ_COMMITTED
REPEATABLE_READ: Final = Isolation.REPEATABLE_READ
SERIALIZABLE: Final = Isolation.SERIALIZABLE


class Planned(Protocol):
    """A compiled statement, with what the engine must know of it; see `plan.parameters.ShardStatement`."""

    @property
    def sql(self) -> str: ...
    @property
    def tables(self) -> Sequence[str]: ...
    @property
    def searches(self) -> Callable[[], Sequence[Search]]: ...
    @property
    def is_pure(self) -> bool: ...
    @property
    def calls(self) -> bool: ...
    @property
    def reads_past(self) -> bool: ...


class Lookup:
    """A `Planned` statement that is written by hand, and reads only what these searches of one table describe."""

    __slots__ = ("_searches", "sql", "tables")
    is_pure = True
    calls = reads_past = False

    def __init__(self, sql: str, *searches: Search) -> None:
        self.sql = sql
        self._searches = searches
        self.tables = tuple([search.table for search in searches[:1]])

    def searches(self) -> Sequence[Search]:
        return self._searches


# The classes of which each statement creates instances are immutable by convention: `frozen` triples the cost of creating one.
@immutable
class MatchCheck:
    """The target rows of a write or locking read: `sql` selects their rowids in `table`.

    skips_locked   for a locking read: rows locked by others are skipped; `sql` and the read test that with `operations.Free`
    chosen         explicit rowids, instead of `sql`, which is then ""
    looks          the read locks its searches, but no rows
    also           for a locking read of several tables: the target rows of the other tables
    """

    sql: str
    params: Params
    table: str
    skips_locked: bool = False
    chosen: frozenset[int] | None = None
    looks: bool = False
    also: tuple[MatchCheck, ...] = ()


LATEST: Final = MatchCheck("", (), "", looks=True)
"""The check of a locking read that locks no row, because its rows are locked before or afterwards."""


@mutable
class Written:
    """The result of a write. `changes` counts affected rows, without those of triggers; `rows` come from RETURNING."""

    changes: int
    last_rowid: int
    rows: Sequence[Row] = ()


class TransactionOptions(NamedTuple):
    """The options of a transaction. This is a tuple because one is created for each transaction.

    lock_wait_timeout_s   the timeout of its first wait
    watch      cancels its statements and waits
    alone      it is a single statement, which the caller commits at once
    user       the account recorded in its block
    checks_writes  returns whether a write that rests on a stale read is now error 1213
    """

    isolation: Isolation
    read_only: bool = False
    lock_wait_timeout_s: float = 50.0
    watch: Watch | None = None
    alone: bool = False
    user: str = ""
    checks_writes: Callable[[], bool] | None = None


class Rows(Protocol):
    """A result: an iterator of tuples of stored values, to be closed unless read to its end.

    ready  all rows are in memory: reading them does not block
    """

    @property
    def ready(self) -> bool: ...
    def __iter__(self) -> Iterator[Row]: ...
    def __next__(self) -> Row: ...
    def fetch(self, rows_max: int) -> list[Row]:
        """Return at most `rows_max` more rows, or an empty list at the end."""
        ...

    def close(self) -> None: ...


class Transaction(Protocol):
    """A transaction on any number of shards."""

    lock_wait_timeout_s: float  # for the next wait

    @property
    def is_open(self) -> bool:
        """Return False after commit, rollback, or an error that aborted the whole transaction."""
        ...

    @property
    def holds_lock(self) -> bool:
        """Return whether it keeps all other transactions from writing."""
        ...

    @property
    def has_written(self) -> bool: ...
    @property
    def written(self) -> Sequence[int]:
        """Return the shards that have something to commit."""
        ...

    @property
    def is_large(self) -> bool:
        """Return whether ending it is too slow for the event loop."""
        ...

    @property
    def changes_count(self) -> int: ...
    @property
    def locks_count(self) -> int: ...
    @property
    def lock_wait(self) -> LockWait | None: ...
    @property
    def slots(self) -> SlotMap | None:
        """Return the slot map of the state that the transaction reads, or None for the current one."""
        ...

    @property
    def reads_latest(self) -> bool:
        """Return whether each statement reads the latest state (READ COMMITTED) instead of one snapshot."""
        ...

    def reader(self, shard: int) -> Statements: ...
    def writer(self, shard: int) -> Statements: ...
    def lock(self) -> None:
        """Begin a statement that writes or locks, before its plan is checked against the catalog. May raise MustWait.

        If the plan is outdated after that, the statement gets `PlanOutdated` before it uses the table."""
        ...

    def pause(self, retried: bool) -> None:
        """End a client's statement. Unless that is `retried`, its lock request is withdrawn."""
        ...

    def open_snapshot(self, inline: bool = False) -> None:
        """Open the snapshot of REPEATABLE READ, if it is not open yet."""
        ...

    def savepoint(self, name: str) -> None: ...
    def rollback_to(self, name: str) -> None: ...
    def release(self, name: str) -> None: ...
    def begin_statement(self) -> None:
        """Begin a statement of several writes, all of which `end_statement` keeps or undoes."""
        ...

    def end_statement(self, *, keep: bool) -> None: ...
    def nested_statements(self) -> AbstractContextManager[None]:
        """Return a context in which other statements can run in the middle of the current one."""
        ...

    def commit(self) -> Ticket:
        """Commit. The changes are durable and visible once the ticket is done."""
        ...

    def rollback(self) -> None:
        """Undo everything, free every lock, give up waiting.  Does nothing when the transaction is closed."""
        ...


class ListingTransaction(Protocol):
    """What a transaction of the engine offers besides, unless it is exclusive. A cluster's does not."""

    def changed_rows(self) -> Iterator[tuple[int, str, tuple[str, ...], Row | None, Row | None]]:
        """Yield the shard, physical table, stored columns, and old and new row of each change so far."""
        ...


class ExclusiveTransaction(Transaction, Protocol):
    """A transaction that may run DDL. From `lock` on it is the only writer of its shards, until it ends or raises MustWait.

    After MustWait it has done nothing, and starts again.

    published   `commit` calls it once the changes are visible, before others can write
    is_durable  if cleared before `lock`, the commit is visible before its ticket is done
    redefined   the tables for which its commit outdates the plans of running statements
    is_private  set if it only creates and drops temporary tables
    """

    published: Callable[[], None] | None
    is_durable: bool
    is_private: bool
    redefined: set[str]

    @property
    def statements(self) -> Statements:
        """Return the statements of its first shard."""
        ...

    def lock_tables(self, tables: Collection[str], replaced: Collection[str] = ()) -> None:
        """Wait for the transactions with locks in `tables`, and for a while for those that have read a `replaced` table."""
        ...

    def commit(self, stamp: Stamp | None = None) -> Ticket:
        """Commit. `stamp` has the time and the names for its blocks, if they are not its own."""
        ...


class Statements(Protocol):
    """A transaction's statements on one shard."""

    @property
    def branch(self) -> Transaction: ...
    def query(self, statement: Planned, params: Params, *, inline: bool, snapshot: Any = None) -> Rows:
        """Run a plain query. At READ COMMITTED it sees `snapshot`, if several shards must show one state."""
        ...

    def packets(self, statement: Planned, params: Params, form: PacketForm) -> Packets | None:
        """Run a query inline and encode all rows as packets. Return None, having done nothing, if `query` must run it."""
        ...

    def packet_source(self, statement: Planned, params: Params, form: PacketForm) -> ShardPacketSource | None:
        """Run a query like `packets`, for a long result that is streamed and not inline."""
        ...

    def lock_query(
        self, statement: Planned, params: Params, *, match: MatchCheck | None = None, inline: bool, shared: bool = False,
        refreshes: bool = False,
    ) -> Rows:  # fmt: skip
        """Lock the query's searches and the rows of `match`, then read the latest state.

        Without `match`, an exclusive lock is on the whole tables. `refreshes`: the client gets these rows, so its earlier plain
        reads of them no longer count as stale."""
        ...

    def lookup(self, sql: str, params: Params = (), *, inline: bool = False) -> Rows:
        """Read the latest state without a search. The rows must be locked already, or else may be uncommitted ones."""
        ...

    def has_few(self, match: MatchCheck, *, inline: bool) -> bool:
        """Estimate whether the rows are few and quick to find, so that one call should write them all."""
        ...

    def finds(self, lookup: Planned, params: Params, claims: Sequence[Hashable] = (), *, inline: bool) -> bool:
        """Reserve unique values for this statement, and return whether the query for rowids finds a committed or own row."""
        ...

    def lock_first(self, lookup: Planned, params: Params, *, inline: bool) -> bool:
        """Return whether the query for rowids finds a committed or own row, and keep that row and its key as they are."""
        ...

    def check_vacated(self, lookup: Planned, params: Params) -> None:
        """Raise error 1213 if the snapshot has a row with a key that is free now, unless the engine can hide that row."""
        ...

    def would_wait(self, searches: Sequence[Search], params: Params, *, inline: bool) -> bool:
        """Return whether uncommitted changes of others may match one of these searches."""
        ...

    def lock_searches(self, searches: Sequence[Search], params: Params, *, inline: bool = False, shared: bool = True) -> None:
        """Lock what a following `write` reads besides its target."""
        ...

    def claim(self, table: str, keys: Sequence[Hashable], *, inline: bool = False) -> None:
        """Lock rowids, or values of unique keys as (index, values …), whether a row has them or not."""
        ...

    def lock_tables(self, tables: Collection[str], *, inline: bool = False) -> None:
        """Wait for the transactions with locks in these tables, and keep others out of them until the end."""
        ...

    def write(
        self, sql: str, params: Params, *, reads: Planned | None = None, inline: bool = False, renumbers: bool = False
    ) -> Written:  # fmt: skip
        """Run one atomic write. `reads` has its searches, unless it inserts or finds rows that are covered already.

        `renumbers`: it inserts a row whose hidden rowid the engine chooses."""
        ...

    def write_many(self, sql: str, rows: Iterable[Params], *, independent: bool = False, renumbers: bool = False) -> Written:
        """Run `sql` once per row, as one atomic statement.

        `independent`: it is a plain INSERT, whose rows can be computed before the earlier ones are written."""
        ...

    def insert_new(self, sql: str, rows: list[Params]) -> Written:
        """Run a plain INSERT for as many of the first rows as is cheap, even none. It stops before one that would fail."""
        ...

    def raise_counter(self, table_id: int, next_value: int) -> None:
        """Store a table's next AUTO_INCREMENT value with the commit, unless a higher one is stored."""
        ...

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Collection[str]) -> int:
        """Lock `tables`, and change their rows as one statement without foreign key checks or actions. Return the count."""
        ...

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Collection[str] = ()) -> None:
        """Run a DDL script atomically, in an exclusive transaction. It redefines `tables`."""
        ...

    def has_written_to(self, tables: Collection[str]) -> bool:
        """Return whether the transaction may have changed a row of one of these tables."""
        ...


class ChangeWatch(Protocol):
    def new_changes(self) -> dict[str, set[int] | None]:
        """Return the rowids changed since the last call, by table (None: any row). A change may be reported more than once."""
        ...

    def close(self) -> None: ...


class Shard(Protocol):
    @property
    def time_us(self) -> int:
        """Return the time of the latest block, or 0 if there is none."""
        ...

    def query(
        self, statement: Planned, params: Params, *, inline: bool, watch: Watch | None = None, snapshot: Any = None
    ) -> Rows:
        """Read a snapshot or the latest commit, without a transaction."""
        ...

    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> Rows:
        """Read the latest commit with a query that has no plan. The file must catch up first, so `query` is cheaper."""
        ...

    def packets(self, statement: Planned, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        """Like `Statements.packets`, as is the next."""
        ...

    def packet_source(
        self, statement: Planned, params: Params, form: PacketForm, watch: Watch | None
    ) -> ShardPacketSource | None: ...
    def begin(self, terms: TransactionOptions) -> Transaction: ...
    def begin_exclusive(self, terms: TransactionOptions) -> ExclusiveTransaction:
        """Begin an exclusive transaction on this shard alone."""
        ...

    def sealed_at(self, gtrid: str) -> int:
        """Return the time at which the transaction with this gtrid committed here, or 0."""
        ...

    def check_writable(self) -> None:
        """Raise error 1180 if writes are refused until the shard is reopened."""
        ...

    def enforce_checks(self, enforced: bool) -> None:
        """Switch CHECK constraints for the exclusive transactions that begin from now on."""
        ...

    def sync(self) -> None:
        """Make all commits so far durable, and readable in the file. Raise error 1180 if that cannot be guaranteed."""
        ...

    def watch_changes(self) -> ChangeWatch:
        """Remember what is committed from now on."""
        ...

    def close(self) -> None: ...


def waited[T](call: Callable[[], T]) -> T:
    """Run `call` in a thread that may block, waiting and retrying after each MustWait."""
    while True:
        try:
            return call()
        except MustWait as waiting:
            waiting.ticket.wait()


def locked(shard: Shard, *, is_durable: bool = True) -> ExclusiveTransaction:
    """Begin an exclusive transaction on a shard, and block until it is the only writer."""
    transaction = shard.begin_exclusive(TransactionOptions(READ_COMMITTED, alone=True))
    transaction.is_durable = is_durable
    waited(transaction.lock)
    return transaction
