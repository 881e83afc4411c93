"""The shard interface: what `txn` and `session` may ask of one shard, whatever its engine.

Everything is synchronous and may be called from any thread, but one branch by one thread at a time.  A call
that cannot go on without waiting raises `MustWait(ticket)`, having done nothing; call it again once the
ticket is done.  A call with `inline=True` that turns out long raises `MustMove`, having done nothing; call
it again in a worker thread with `inline=False`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import AbstractContextManager
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, Final, NamedTuple, NoReturn, Protocol

from fauna.catalog.slot_map import SlotMap
from fauna.result.packets import PacketForm, PacketQuery, Packets, ShardPacketSource
from fauna.shard.deadlocks import Owner
from fauna.shard.interrupt import Watch
from fauna.shard.keyed_change import KeyedChange
from fauna.shard.lock_report import LockWait
from fauna.sqltypes import MustWait, Row, Stored, Ticket

Params = Sequence[Any]
"""Stored values, and objects that only the engine's registered functions understand."""


class Isolation(IntEnum):
    READ_UNCOMMITTED = 0  # behaves as READ COMMITTED
    READ_COMMITTED = 1
    REPEATABLE_READ = 2  # snapshot isolation, first committer wins
    SERIALIZABLE = 3


# For code that runs in every transaction: looking up a member of an enumeration costs as much as a function call.
READ_COMMITTED: Final = Isolation.READ_COMMITTED
REPEATABLE_READ: Final = Isolation.REPEATABLE_READ
SERIALIZABLE: Final = Isolation.SERIALIZABLE


# The classes of which each statement creates instances are immutable by convention: `frozen` triples the cost of creating one.
@dataclass(slots=True, unsafe_hash=True)
class TableAccess:
    """The part of a table that a query may read: an inclusive rowid range, where None means unbounded.

    key  leading columns of the primary key, each with the integer that all these rows have there
    """

    table: str
    low: int | None = None
    high: int | None = None
    key: Sequence[tuple[str, int]] = ()

    @property
    def is_one_row(self) -> bool:
        return self.low is not None and self.low == self.high


@dataclass(slots=True, unsafe_hash=True)
class MatchCheck:
    """The target rows of a write or locking read: `sql` selects their rowids in `table`.

    `sql` has the same conditions as the write. Run on the transaction's snapshot, it gives the rows that the client means,
    even if they no longer match at the latest state.

    skips_locked   for a locking read: rows locked by others are skipped; `sql` and the read test that with `operations.Free`
    chosen         explicit rowids, instead of `sql`, which is then ""
    looks          the read only searches for rows, and locks nothing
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


@dataclass(frozen=True, slots=True)
class FixedColumns:
    """The columns of a table that a condition equates with values that are the same for every row.

    params    by column, the position of its parameter
    computed  by column, the query for its value and the positions of that query's parameters
    rowid     the column that is the rowid, or ""
    """

    table: str
    params: dict[str, int]
    computed: dict[str, tuple[str, tuple[int, ...]]]
    rowid: str


@dataclass(frozen=True, slots=True)
class Into:
    """The target of an INSERT of one row of parameters: the table, and the column of each parameter.

    fillers  the statement's other columns, which are dropped ones, with their constant values"""

    table: str
    columns: tuple[str, ...]
    fillers: tuple[tuple[str, Stored], ...] = ()


@dataclass(slots=True, unsafe_hash=True)
class Written:
    """The result of a write. `changes` counts affected rows, without those of triggers; `rows` come from RETURNING."""

    changes: int
    last_rowid: int
    rows: Sequence[Row] = ()


@dataclass(frozen=True, slots=True)
class RowChange:
    """A row that a commit changed. `op` is INSERT, UPDATE or DELETE; a `rowid` of None means any row of the table."""

    position: int
    table: str
    op: str
    rowid: int | None


RAISE_AUTO_INCREMENT: Final = (
    "INSERT INTO auto_increment(next, table_id) VALUES (?1, ?2) ON CONFLICT(table_id) DO UPDATE SET next = max(next, ?1)"
)
"""Parameters: the next value and the table ID.  The counter never falls, because no lock keeps others from raising it first."""


class Counted(NamedTuple):
    """A row of a counter table, and the statement that advances it."""

    table: str
    rowid: int
    sql: str
    params: Params


class AutocommitWrites(Protocol):
    """The fast path for a write that is a transaction by itself and meets no lock: `begin`, a write with its commit, `end`.

    After False or None, the caller runs the statement in a transaction.  A commit is durable when its ticket is done.
    """

    def begin(self, table: str) -> bool:
        """Take the write lock for a write to this table, if that needs no wait.  After True, `end` must follow."""
        ...

    def write(self, sql: str, params: Params, watch: Watch | None, *, inline: bool) -> Written | None:
        """Run the statement, with its constraints and cascades.  Return None if it would have to wait for a row."""
        ...

    def insert(self, sql: str, rows: list[Params], watch: Watch | None, *, inline: bool) -> bool:
        """Run a plain INSERT without RETURNING for each row, in place of `write`.  Return False if one fails or would wait."""
        ...

    def commit(self, user: str, counter: Counted | None) -> Ticket | None:
        """Commit what `write` or `insert` has done, together with `counter`."""
        ...

    def end(self) -> None:
        """Undo what is not committed, and release the write lock."""
        ...


class RowOwnership(Protocol):
    """The assignment of rows to shards during resharding. `version` increases with each move."""

    @property
    def version(self) -> int: ...
    @property
    def are_moving(self) -> bool:
        """Return whether resharding is currently choosing rows to move."""
        ...

    def key_query(self, table: str) -> tuple[str, Callable[[Row], int]] | None:
        """Return, for a sharded table, the query for the shard key of `_rowid_ = ?1`, and a function from key to shard."""
        ...


class TransactionOptions(NamedTuple):
    """The options of a transaction. This is a tuple because one is created for each transaction.

    lock_wait_timeout_s   the timeout of its first wait
    watch      cancels its statements and waits
    two_phase  it may be prepared
    alone      it is a single statement, which the caller commits at once
    user       the account recorded in its block
    gated      it waits while the `StartGate` is closed
    overwrites  returns whether it may currently write and lock rows that others have changed since its snapshot
    """

    isolation: Isolation
    read_only: bool = False
    lock_wait_timeout_s: float = 50.0
    watch: Watch | None = None
    two_phase: bool = False
    alone: bool = False
    user: str = ""
    gated: bool = False
    overwrites: Callable[[], bool] | None = None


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
    """A transaction on any number of shards. Its part on one shard is a branch."""

    lock_wait_timeout_s: float  # for the next wait
    published: Callable[[], None] | None  # for DDL: `commit` calls it once the changes are visible, before others can write

    @property
    def is_open(self) -> bool:
        """Return False after commit, rollback, or an error that aborted the whole transaction."""
        ...

    @property
    def holds_lock(self) -> bool:
        """Return whether this transaction holds a shard's write lock."""
        ...

    @property
    def snapshots(self) -> Sequence[Snapshot]:
        """Return the snapshots of its branches; none if the row store checks conflicts itself."""
        ...

    @property
    def has_written(self) -> bool:
        """Return whether there is anything to commit."""
        ...

    @property
    def written(self) -> Sequence[int]:
        """Return the shards that have something to commit."""
        ...

    @property
    def is_large(self) -> bool:
        """Return whether the commit is too slow for the event loop."""
        ...

    @property
    def lock_owner(self) -> Owner:
        """Return the owner of the transaction's locks."""
        ...

    @property
    def changes_count(self) -> int:
        """Return the number of individually tracked row changes."""
        ...

    @property
    def spans_shards(self) -> bool:
        """Return False if the instance had only one shard when the transaction began."""
        ...

    @property
    def slots(self) -> SlotMap | None:
        """Return the slot map of the state that the transaction reads, or None for the current one."""
        ...

    @property
    def reads_latest(self) -> bool:
        """Return whether each statement reads the latest state (READ COMMITTED) instead of one snapshot."""
        ...

    def reader(self, shard: int) -> Statements:
        """Return the executor for queries on a shard."""
        ...

    def writer(self, shard: int) -> Statements:
        """Return the executor for writes on a shard, which reads the latest state once its branch is locked."""
        ...

    def lock(self) -> None:
        """Take every shard's write lock. Raise MustWait for one of them, or for the row that an earlier call waited for."""
        ...

    def pause(self) -> None:
        """Let others write unlocked rows until this transaction's next call. Optional between statements.

        It fails only if the engine does, and has then rolled the transaction back."""
        ...

    def reclaim_write_lock(self) -> bool:
        """Undo the `pause` of a large transaction before a statement. Return False if its changes must be replayed first."""
        ...

    def stop_waiting(self) -> None:
        """Withdraw the finished statement's lock requests, and pass on a write lock that was granted but not used."""
        ...

    def open_snapshot(self) -> None:
        """Open the snapshot if it is not open yet, at REPEATABLE READ and above."""
        ...

    def keep_snapshot(self) -> None:
        """Count everything as read, so that the open snapshot does not move past another transaction's commit."""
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

    def hold(self) -> Mapping[int, Branch]:
        """Hand the branches, by shard, over to the caller for XA PREPARE. May raise MustWait. Requires Terms(two_phase=True)."""
        ...

    def restarting(self) -> AbstractContextManager[None]:
        """Enclose work that starts again after MustWait: a wait on one shard rolls back all the others.

        The transaction must have no earlier statements."""
        ...

    def commit(self) -> Ticket:
        """Commit. The changes are visible and durable once the ticket is done; on a single shard they are visible on return."""
        ...

    def rollback(self) -> None:
        """Undo everything, free every lock, give up waiting.  Does nothing when the transaction is closed."""
        ...


class ParentKey(NamedTuple):
    """A foreign key whose `columns` are stored like the `referenced` columns of the parent `table`. The names are physical."""

    columns: tuple[str, ...]
    table: str
    referenced: tuple[str, ...]


class NewRow(NamedTuple):
    """The target of a deferred INSERT: the physical names of its table and of its values' columns, and its foreign keys.

    fillers  the values of the last `columns`, which are dropped ones; they follow the statement's values"""

    table: str
    columns: tuple[str, ...]
    parents: tuple[ParentKey, ...]
    fillers: tuple[Stored, ...] = ()


class Statements(Protocol):
    """The statement executor of a branch."""

    @property
    def branch(self) -> Branch: ...
    def query(self, sql: str, params: Params, reads: Sequence[TableAccess], *, inline: bool) -> Rows: ...
    def packets(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> Packets | None:
        """Run a query inline and encode all rows as packets. Return None, having done nothing, if this fast path does not
        apply.
        """
        ...

    def answer(self, query: PacketQuery, packet: bytes) -> Packets | None:
        """Run a query like `packets`, with the arguments taken from a client's packet."""
        ...

    def packet_source(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> ShardPacketSource | None:
        """Run a query like `packets`, for a long result that is streamed and not inline."""
        ...

    def lock_query(
        self,
        sql: str,
        params: Params,
        reads: Sequence[TableAccess],
        *,
        match: MatchCheck | None = None,
        inline: bool,
        shared: bool = False,
    ) -> Rows:
        """Lock the rows of `match` (None: all rows of the tables), then read the latest state, for FOR UPDATE or FOR SHARE.

        Raise error 1213 if others have changed one of the rows since the snapshot.
        """
        ...

    def read_row(self, table: str, rowid: int, sql: str, params: Params, *, inline: bool) -> Sequence[Row] | None:
        """Lock one row, whether or not it exists, and run `sql`, which reads only that row, at the latest state.

        Return None if the caller must use `lock` and `write` instead. Raise error 1213 if others have changed the row since
        the snapshot. May raise MustWait.
        """
        ...

    def defers_rows(self) -> bool:
        """Tell whether the transaction can lock and change one more row without the write lock."""
        ...

    def lock_unique_row(self, table: str, sql: str, params: Params, *, inline: bool) -> tuple[Any, ...] | None:
        """Run `sql`, which finds a row by a unique key and returns its rowid last, and lock that row without the write lock.

        Requires `defers_rows`. Return the query's row, which is that of the latest state, or None if there is none or the caller
        must use `lock`. The query must have no effects: it may read a version that the statement is not due to see. May raise
        MustWait.
        """
        ...

    def check_locked_row(self, table: str, rowid: int) -> None:
        """Raise error 1213 if others have changed the row of `lock_unique_row` since the snapshot, and that cannot move."""
        ...

    def write_row(self, op: str, table: str, rowid: int, sql: str, params: Params) -> None:
        """Defer an INSERT, UPDATE or DELETE of a row to the end of the transaction, after `read_row` of that row.

        `sql` must be unable to fail and have no other effect (no triggers, no changed unique key). Reads see the change at
        once.
        """
        ...

    def begin_insert(self) -> bool:
        """Take the write lock for `insert_row`, without waiting or replaying. After True, the caller must call `end_insert`."""
        ...

    def insert_row(
        self, new: NewRow, values: Sequence[Stored], counter: Counted | None, *, checks_parents: bool, inline: bool
    ) -> bool:  # fmt: skip
        """Check the keys of a new row, lock it and its parents, and defer its INSERT and `counter` like `write_row`.

        The values must be valid for their columns. Return False if the caller must use `lock` and `write`, which report errors
        and wait; some of the locks that they take may be held already.
        """
        ...

    def end_insert(self) -> None: ...

    def change_row(self, change: KeyedChange, rowid: int, params: Params) -> int:
        """Do `read_row` and `write_row` inline, and return an outcome from `keyed_change`. May raise MustWait.

        `params` are for `change.write` in an INSERT, otherwise for `change.select`.
        """
        ...

    def take_row_back(self) -> None:
        """Cancel the latest `change_row`, which returned CHANGED. The row stays locked."""
        ...

    def write(self, sql: str, params: Params, *, match: MatchCheck | None = None, inline: bool = False) -> Written: ...
    def write_many(self, sql: str, rows: Iterable[Params], into: Into | None = None) -> Written:
        """Run `sql` once per row, as one atomic statement. `into` describes a plain INSERT, which the engine may then batch."""
        ...

    def release_rows(self) -> None:
        """Release the row locks of a transaction that has neither written nor read under them; its later waits take none."""
        ...

    def await_rows(self, script: Sequence[tuple[str, Params]], tables: Collection[str]) -> None:
        """Raise MustWait while others have row locks that `execute_ddl` would wait for.  Changes nothing."""
        ...

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Iterable[str] = ()) -> None:
        """Run a DDL script atomically in this transaction. All rows of `tables` count as changed."""
        ...

    def define_autonomously(self, script: Sequence[tuple[str, Params]], new: Collection[str], unused: list[str]) -> bool:
        """Commit a DDL script on temporary tables apart from this transaction, which then need not keep the write lock.

        `new` are the tables that the script creates.  Those of `unused` in which no transaction has rows are dropped too, and
        removed from that list.  Return False, having done nothing, if the script must go through `execute_ddl`.
        """
        ...

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Iterable[str]) -> int:
        """Run row changes on `tables` as one statement, without foreign key checks or actions, and return the affected rows.

        The branch keeps its shard's write lock until it ends. May raise MustWait.
        """
        ...

    def claim(self, keys: Sequence[tuple[Hashable, ...]]) -> None:
        """Lock values of unique keys, whether a row has them or not.  A key: (table, index, values …) or (table, rowid)."""
        ...

    def lock_tables(self, tables: Set[str]) -> None:
        """Wait for the transactions that hold rows of these tables, and keep others from changing them until the end."""
        ...

    def await_keys(self, fixed: Sequence[FixedColumns], params: Params, *, shared: bool = False) -> None:
        """Wait for transactions that have written these values of unique keys, because no query finds their rows yet."""
        ...

    def await_matching(self, match: MatchCheck, *, inline: bool) -> None:
        """Wait for the holders of the matching rows after a write has failed on them: their next versions may not fail."""
        ...

    def finds(self, keys: Sequence[tuple[Hashable, ...]], sql: str, params: Params, *, inline: bool) -> bool:
        """Lock `keys`, then return whether the query finds a row.

        The query runs at the latest state, including this transaction's own changes.
        """
        ...

    def lock_violator(self, match: MatchCheck, *, inline: bool) -> bool:
        """Share-lock a row that makes a write violate a unique or foreign key, and return whether there is one.

        A row that is newer than the snapshot is no conflict, because the write is not applied."""
        ...

    def check_vacated(self, match: MatchCheck, *, inline: bool) -> None:
        """Check a primary key that is about to be written on another shard.

        If the snapshot still has a row with that key which others have removed, the transaction would see both rows.  The
        snapshot must then move, or error 1213 is raised."""
        ...

    def has_written_to(self, tables: Collection[str]) -> bool:
        """Return whether the branch may have changed a row of one of these tables."""
        ...


class Siblings(Hashable, Protocol):
    """The branches of a cross-shard transaction. Their snapshots are of the same moment, and move together."""

    def open_snapshot(self) -> None:
        """Open the snapshots that are not open yet."""
        ...

    @property
    def snapshots(self) -> Sequence[Snapshot]: ...

    def moved(self, tables: Collection[str] = ()) -> bool:
        """Move the snapshots to the latest state if all may move for a statement on `tables`. Return whether they moved."""
        ...

    def release_if_alone(self) -> bool:
        """Release all row locks and return True, if the transaction is one statement and has no changes and no write lock."""
        ...

    def snapshots_find(self, match: MatchCheck) -> bool:
        """Return whether the snapshot of any branch has a matching row."""
        ...

    def give_places_up(self, branch: Branch) -> None:
        """Withdraw the other branches' requests and unused grants of write locks, because `branch` is about to wait for its
        own.

        The transaction later takes the locks in order, which avoids deadlocks.
        """
        ...

    def release_for_wait(self, branch: Branch) -> None:
        """Undo the statement on the other branches and let others write there, because `branch` is about to wait for a row."""
        ...


class Snapshot(Protocol):
    """The snapshot of a branch, at REPEATABLE READ and above.

    conditions   those of the first writes and locking reads
    provisional  it is open, but no plain SELECT has fixed it yet
    """

    conditions: list[MatchCheck]
    provisional: bool

    def note_copied(self, tables: Iterable[str]) -> None:
        """Record that INSERT … SELECT has read these tables."""
        ...

    def has_outdated_copy(self, tables: Collection[str]) -> bool:
        """Return whether others have changed what INSERT … SELECT or a subquery has read of these tables."""
        ...

    @property
    def is_binding(self) -> bool:
        """Return whether a plain read has fixed the snapshot, so that writes are checked against it."""
        ...

    @property
    def is_fixed(self) -> bool:
        """Return whether it is open and not provisional."""
        ...

    def make_provisional(self) -> None:
        """Let an open snapshot move again, as if no plain SELECT had fixed it."""
        ...

    @property
    def needs_conditions(self) -> bool:
        """Return whether the running statement holds this shard's write lock, and must leave its conditions behind."""
        ...

    def note_search(self, match: MatchCheck) -> None:
        """Record a condition that may match more rows than the running statement locks."""
        ...

    def forget_conditions(self) -> None:
        """Drop the conditions of the running statement, which will run again after a wait."""
        ...

    def has_read(self, table: str) -> bool:
        """Tell whether a plain read has read the table from it."""
        ...

    def make_unreadable(self, table: str) -> None:
        """Make plain reads of the table fail with error 1412 until the snapshot moves."""
        ...

    def save_reads(self) -> Any:
        """Return a copy of the read set for `restore_reads`; None stands for an empty one."""
        ...

    def restore_reads(self, saved: Any) -> None:
        """Forget what has been read since `save_reads`, because the statement that read it will run again."""
        ...

    def is_outdated(self, tables: Iterable[str]) -> bool:
        """Tell whether others have changed one of the tables since it was opened."""
        ...

    def may_have_changed(self, table: str, rowid: int) -> bool:
        """Tell whether others have changed this row since the snapshot, or too many rows of its table to know."""
        ...

    def finds(self, match: MatchCheck) -> bool:
        """Return whether it has a matching row.  The query must be a lookup by a unique key."""
        ...

    def conflict(self) -> NoReturn:
        """Roll the transaction back with error 1213, because it depends on rows that others have changed."""
        ...

    def confirm(self) -> None:
        """Make a provisional snapshot final."""
        ...

    def open_all(self, reads: Sequence[TableAccess]) -> object:
        """Open the snapshot for a consistent read, together with the transaction's snapshots on other shards."""
        ...

    def may_move(self, tables: Collection[str] = ()) -> bool:
        """Return whether nothing that was read has changed and, if it is provisional, `tables` have no phantoms."""
        ...

    def move(self) -> None:
        """Move the snapshot to the latest state, if it is open."""
        ...


class Waiting(Protocol):
    """The lock wait of a branch."""

    @property
    def ticket(self) -> Ticket | None:
        """Return the ticket of an earlier call that still waits, or that was granted and has not been retried."""
        ...

    @property
    def for_lock(self) -> bool:
        """Return whether the wait is for the shard's write lock."""
        ...

    def give_place_up(self) -> None:
        """Stop waiting for the write lock, or pass it on if it was granted and is unused."""
        ...


class Branch(Transaction, Protocol):
    """A transaction on this shard."""

    @property
    def statements(self) -> Statements: ...
    @property
    def snapshot(self) -> Snapshot: ...
    @property
    def waiting(self) -> Waiting: ...
    @property
    def keeps_lock(self) -> bool:
        """Return whether the branch keeps the write lock until it ends, because row locks do not cover its work."""
        ...

    @property
    def is_worker(self) -> bool:
        """Return whether the branch has skipped rows that others had locked."""
        ...

    @property
    def reads_lock(self) -> bool:
        """Return whether the branch takes the write lock to read."""
        ...

    def release_rows(self) -> None:
        """Release all row locks. The branch must have no changes."""
        ...

    def keep_lock(self) -> None:
        """Keep the held write lock until the branch ends, even if it is prepared."""
        ...

    def write_ahead(self) -> None:
        """Do as much of the commit as possible before others must wait for it. An error undoes that work.

        Requires the write lock, and only `commit` may follow.
        """
        ...

    def commit(self, at_us: int = 0) -> Ticket:
        """Commit. `at_us` is the commit time that several shards share, or 0 for now."""
        ...

    def prepare(self, gtrid: str, shards: Sequence[int] = ()) -> PreparedBranch:
        """Run the first phase of two-phase commit with `shards`. The effects are durable once the result's `ticket` is done.

        The rows stay locked; the write lock is released if row locks are enough. Requires Terms(two_phase=True). Raises error
        1197 if more rows changed than can be tracked. May raise MustWait.
        """
        ...

    def record(self, gtrid: str, shards: Sequence[int]) -> RecordedBranch | None:
        """Prepare without a disk write on this shard: the commit decision's record will contain the changes.

        Return None if that is impossible. Otherwise call either `recorded` or the result's `leave` next.
        """
        ...

    def recorded(self) -> None:
        """Transfer the locks to the branch that `record` returned."""
        ...

    @property
    def has_locked(self) -> bool:
        """Return whether the branch holds locks that block others, even on rows that it has only read."""
        ...


class PreparedBranch(Protocol):
    """A prepared branch. Its rows stay locked until `commit` or `undo`, even across restarts."""

    @property
    def ticket(self) -> Ticket:
        """Return the ticket that is done when the branch is durably prepared."""
        ...

    @property
    def keeps_lock(self) -> bool:
        """Return whether the branch holds the shard's write lock until it ends."""
        ...

    def lock(self) -> None:
        """Take the write lock and apply the changes, without committing. May raise MustWait."""
        ...

    def lock_if_free(self) -> bool:
        """Do `lock` if the write lock is free; otherwise return False without waiting."""
        ...

    def pause(self) -> None:
        """Undo the work of `lock` and let others write."""
        ...

    def give_place_up(self) -> None:
        """Stop waiting for the write lock, or pass it on if it was granted and is unused."""
        ...

    def write_ahead(self) -> None:
        """Do as much of the commit as possible before others must wait. Requires the write lock; only `commit` may follow."""
        ...

    def commit(self, at_us: int = 0) -> Ticket:
        """Run the second phase. The changes are visible on return and durable once the ticket is done.

        After an error the branch is still prepared. May raise MustWait. `at_us` is the commit time that several shards share,
        or 0 for now.
        """
        ...

    def undo(self) -> Ticket:
        """Roll back, durably once the ticket is done. May raise MustWait."""
        ...


class RecordedBranch(PreparedBranch, Protocol):
    """A prepared branch whose only durable trace is the record of the commit decision."""

    @property
    def text(self) -> str:
        """Return the changes as JSON, for `PreparedBranches.restore`."""
        ...

    def leave(self) -> None:
        """Cancel the branch as if `record` had not been called."""
        ...

    def sync_before(self) -> None:
        """Make the earlier commits on this shard durable, unless a decision records them. Raise error 1180 if writes are
        refused.
        """
        ...


class PreparedBranches(Protocol):
    """The undecided prepared branches of a shard, by gtrid."""

    def restore(self, gtrid: str, text: str) -> None:
        """Recreate, during recovery, a branch that a decision records and the shard has lost."""
        ...

    def gtrids(self) -> list[str]:
        """Return the gtrids of the undecided branches, whose rows are locked."""
        ...

    def branch(self, gtrid: str) -> PreparedBranch:
        """Return the branch with this gtrid. Raise error 1397 if there is none."""
        ...

    def commit(self, gtrid: str, at_us: int = 0) -> Ticket:
        """Commit a branch by its gtrid, like `PreparedBranch.commit`."""
        ...

    def rollback(self, gtrid: str) -> None: ...
    def rows(self) -> Iterator[tuple[str, Mapping[str, Stored]]]:
        """Yield the table and non-generated columns of each row that the branches will leave here. Requires the write lock."""
        ...


class ChangeWatch(Protocol):
    def new_changes(self) -> dict[str, set[int] | None] | None:
        """Return the rowids changed since the last call, by table (None: any row), or None if they are no longer known.

        A change may be reported more than once.
        """
        ...

    def close(self) -> None: ...


class Shard(Protocol):
    @property
    def time_us(self) -> int:
        """Return the time of the latest block, or 0 if there is none."""
        ...

    @property
    def prepared(self) -> PreparedBranches: ...
    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> Rows:
        """Read the latest committed state, without a transaction. Inline calls must come from the event loop's thread."""
        ...

    def packets(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        """Run a query inline and encode all rows as packets. Return None, having done nothing, if this fast path does not
        apply.
        """
        ...

    def answer(self, query: PacketQuery, packet: bytes, watch: Watch | None) -> Packets | None:
        """Run a query like `packets`, with the arguments taken from a client's packet."""
        ...

    def packet_source(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> ShardPacketSource | None:
        """Run a query like `packets`, for a long result that is streamed and not inline."""
        ...

    @property
    def autocommit(self) -> AutocommitWrites: ...
    def locks_count(self, owner: Owner) -> int:
        """Return how many rows and values of unique keys `owner` has locked here."""
        ...

    def wait_of(self, owner: Owner) -> LockWait | None:
        """Return the owner's wait on this shard, if any."""
        ...

    def begin(self, terms: TransactionOptions, siblings: Siblings | None = None) -> Branch:
        """Begin a branch. `siblings` is its cross-shard transaction, whose branches share their locks."""
        ...

    def sealed_at(self, gtrid: str) -> int:
        """Return the time at which the transaction with this gtrid committed here, or 0."""
        ...

    def check_writable(self) -> None:
        """Raise error 1180 if writes are refused until the shard is reopened."""
        ...

    def refuse_writes(self, reason: str) -> None:
        """Make `check_writable`, and so every write, fail from now on."""
        ...

    def sync_pending(self) -> None:
        """Make all commits so far durable. Raise error 1180 if that cannot be guaranteed."""
        ...

    def watch_changes(self) -> ChangeWatch:
        """Remember what is committed from now on."""
        ...

    def changes(self, from_position: int) -> list[RowChange]:
        """Return the remembered row changes of the commits after `from_position`, oldest first."""
        ...

    def close(self) -> None: ...


def waited[T](call: Callable[[], T]) -> T:
    """Run `call` in a thread that may block, waiting and retrying after each MustWait."""
    while True:
        try:
            return call()
        except MustWait as waiting:
            waiting.ticket.wait()


def lock_now(branch: Branch) -> None:
    """Take the shard's write lock, blocking this thread."""
    waited(branch.lock)


class Begins(Protocol):
    """The part of the shard interface that begins transactions."""

    def begin(self, terms: TransactionOptions) -> Branch: ...


def locked(shard: Begins) -> Branch:
    """Begin a transaction and block until it holds the shard's write lock."""
    branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED, alone=True))
    lock_now(branch)
    return branch
