"""The shard interface: what `txn` and `session` may ask of one shard, whatever its engine.

Everything is synchronous and may be called from any thread, but one branch by one thread at a time.  A call
that cannot go on without waiting raises `MustWait(ticket)`, having done nothing; call it again once the
ticket is done.  A call with `inline=True` that turns out long raises `MustMove`, having done nothing; call
it again in a worker thread with `inline=False`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, Final, NamedTuple, NoReturn, Protocol, TypeVar

from fauna.catalog.slot_map import SlotMap
from fauna.result.packets import PacketForm, PacketQuery, Packets, PacketSource
from fauna.shard.deadlocks import Owner
from fauna.shard.interrupt import Watch
from fauna.shard.keyed_change import KeyedChange
from fauna.shard.lock_report import LockWait
from fauna.sqltypes import MustWait, Row, Stored, Ticket

Params = Sequence[Any]
"""Stored values, and objects that only the functions understand which the engine was opened with."""


class Isolation(IntEnum):
    READ_UNCOMMITTED = 0  # behaves as READ COMMITTED
    READ_COMMITTED = 1
    REPEATABLE_READ = 2  # snapshot isolation, first committer wins
    SERIALIZABLE = 3


@dataclass(frozen=True, slots=True)
class TableAccess:
    """What a query may read of a table: a rowid range, inclusive; None is open, both None the whole table."""

    table: str
    low: int | None = None
    high: int | None = None

    @property
    def is_one_row(self) -> bool:
        return self.low is not None and self.low == self.high


@dataclass(frozen=True, slots=True)
class MatchCheck:
    """The rows that a write (or a locking read) aims at: `sql` selects their rowids in `table`.

    It has the same conditions as the write.  Asked of the transaction's snapshot it tells which rows the
    client means, though at the latest state they may match no more.

    skips_locked   of a locking read: rows that others have locked are passed over, which `sql` and the read tell by
                   `operations.Free`
    chosen         instead of `sql`, which is "": these rowids.  looks: for finding them, nothing is locked
    also           of a locking read of several tables: the rows of the others
    """

    sql: str
    params: Params
    table: str
    skips_locked: bool = False
    chosen: frozenset[int] | None = None
    looks: bool = False
    also: tuple[MatchCheck, ...] = ()


LATEST: Final = MatchCheck("", (), "", looks=True)
"""Of a locking read that locks no row: what it needs is locked before, or after."""


@dataclass(frozen=True, slots=True)
class Into:
    """Of an INSERT that writes one row of its parameters: the table, and the column that each parameter is for."""

    table: str
    columns: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Written:
    """changes: rows inserted, updated or deleted, without those of triggers; rows: of a RETURNING clause."""

    changes: int
    last_rowid: int
    rows: Sequence[Row] = ()


@dataclass(frozen=True, slots=True)
class RowChange:
    """One row that a commit changed.  `op` is INSERT, UPDATE or DELETE; `rowid` None: any row of the table."""

    position: int
    table: str
    op: str
    rowid: int | None


class Counted(NamedTuple):
    """A row of a table of counters, and the statement that raises it."""

    table: str
    rowid: int
    sql: str
    params: Params


class RowOwnership(Protocol):
    """Which rows are whose, while rows move from shard to shard.  version: higher with each move."""

    @property
    def version(self) -> int: ...
    @property
    def are_moving(self) -> bool:
        """Whether somebody looks just now which rows can be moved."""
        ...

    def key_query(self, table: str) -> tuple[str, Callable[[Row], int]] | None:
        """Of a table whose rows are spread: what selects the shard key of the row with `_rowid_ = ?1`, and the key's shard."""
        ...


class Terms(NamedTuple):
    """On what terms a transaction begins: as a tuple, since one is made for each.

    lock_wait_timeout_s   of its first wait
    watch      stops its statements, and its waits
    two_phase  it may be prepared
    alone      it is one statement, which the caller commits at once
    user       in whose name it is sealed
    gated      it is of those that wait while the `StartGate` is closed
    overwrites tells whether it may now write and lock rows that others have changed since its snapshot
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
        """The next rows, at most `rows_max`; an empty list at the end."""
        ...

    def close(self) -> None: ...


class Transaction(Protocol):
    """A transaction, on however many shards.  A branch is one on a single shard."""

    lock_wait_timeout_s: float  # for the next wait
    published: Callable[[], None] | None  # it has DDL: called by `commit`, when others can see it and before they can write

    @property
    def is_open(self) -> bool:
        """False after commit, after rollback, and after an error that took the whole transaction with it."""
        ...

    @property
    def holds_lock(self) -> bool:
        """Whether this transaction has a shard's write lock."""
        ...

    @property
    def has_written(self) -> bool:
        """Whether there is anything to commit."""
        ...

    @property
    def written(self) -> Sequence[int]:
        """The shards on which there is."""
        ...

    @property
    def is_large(self) -> bool:
        """Whether its commit is too much for the event loop."""
        ...

    @property
    def lock_owner(self) -> Owner:
        """In whose name it locks."""
        ...

    @property
    def changes_count(self) -> int:
        """How many row changes it has made, as far as they are told apart."""
        ...

    @property
    def spans_shards(self) -> bool:
        """False: it is on the only shard that there was when it began."""
        ...

    @property
    def slots(self) -> SlotMap | None:
        """Where the rows are in what it reads; None: where they are now."""
        ...

    @property
    def reads_latest(self) -> bool:
        """READ COMMITTED: each statement reads the state of its own time, not all of them one snapshot."""
        ...

    def reader(self, shard: int) -> Statements:
        """What runs queries there."""
        ...

    def writer(self, shard: int) -> Statements:
        """What writes there, or reads the latest state once its branch is locked."""
        ...

    def lock(self) -> None:
        """Take every shard's write lock, or raise MustWait: for one, or for the row that an earlier call waited for."""
        ...

    def pause(self) -> None:
        """Between two statements: others may write rows that this transaction has not locked.  Optional, and never an error;
        the transaction goes on with its next call."""
        ...

    def stop_waiting(self) -> None:
        """The statement has ended: withdraw its lock requests, and pass on a write lock that was granted but not used."""
        ...

    def open_snapshot(self) -> None:
        """From REPEATABLE READ on: fix the state that is read from now on, if it is not fixed yet."""
        ...

    def keep_snapshot(self) -> None:
        """Count everything as read, so that the open snapshot does not move past another transaction's commit."""
        ...

    def savepoint(self, name: str) -> None: ...
    def rollback_to(self, name: str) -> None: ...
    def release(self, name: str) -> None: ...
    def begin_statement(self) -> None:
        """Several writes that are one statement follow: `end_statement` keeps them or undoes them all."""
        ...

    def end_statement(self, *, keep: bool) -> None: ...
    def aside(self) -> AbstractContextManager[None]:
        """Others run inside, in the middle of a statement that is being carried out."""
        ...

    def hold(self) -> Mapping[int, Branch]:
        """For XA PREPARE: the branches to prepare, by shard, which are the caller's from now on.  May raise MustWait.  Needs
        Terms(two_phase=True)."""
        ...

    def retreat(self) -> None:
        """After MustWait: undo what has been done on the shards that are not waited for, and have nothing locked there."""
        ...

    def commit(self) -> Ticket:
        """Visible to others and durable once the ticket is done; on one shard visible on return."""
        ...

    def rollback(self) -> None:
        """Undo everything, free every lock, give up waiting.  Does nothing when the transaction is closed."""
        ...


class Statements(Protocol):
    """What runs statements on a branch."""

    @property
    def branch(self) -> Branch: ...
    def query(self, sql: str, params: Params, reads: Sequence[TableAccess], *, inline: bool) -> Rows: ...
    def packets(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> Packets | None:
        """The same, inline, with all rows written as packets.  None: not by this way, and nothing was done."""
        ...

    def answer(self, query: PacketQuery, packet: bytes) -> Packets | None:
        """The same for the arguments in a client's packet."""
        ...

    def packet_source(self, sql: str, params: Params, reads: Sequence[TableAccess], form: PacketForm) -> PacketSource | None:
        """The same for a long result, which is not inline."""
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
        """FOR UPDATE / FOR SHARE: lock the rows of `match` (None: whatever the tables hold), then read the latest state; 1213 if
        it names a row that others have changed since the snapshot."""
        ...

    def read_row(self, table: str, rowid: int, sql: str, params: Params, *, inline: bool) -> Sequence[Row] | None:
        """Lock one row, whether it exists or not, and run `sql`, which reads nothing else, at the latest state; 1213 if others
        have changed the row since the snapshot.  None: not now, use `lock` and `write`.  May raise MustWait."""
        ...

    def write_row(self, op: str, table: str, rowid: int, sql: str, params: Params) -> None:
        """After `read_row` of that row: INSERT, UPDATE or DELETE it at the transaction's end.  `sql` does so, cannot fail then,
        and has no effect but that (no triggers, no keys but the rowid); until then reads see it done."""
        ...

    def change_row(self, change: KeyedChange, rowid: int, params: Params) -> int:
        """Both, inline: one of `keyed_change`'s outcomes.  params: of `change.write` for INSERT, else of `change.select`.  May
        raise MustWait."""
        ...

    def take_row_back(self) -> None:
        """The latest `change_row`, which has CHANGED one, is not to be done; the row stays locked."""
        ...

    def write(self, sql: str, params: Params, *, match: MatchCheck | None = None, inline: bool = False) -> Written: ...
    def write_many(self, sql: str, rows: Iterable[Params], into: Into | None = None) -> Written:
        """`sql` once for each row, as one statement: all or nothing.  into: what it does, where it is an INSERT that does nothing
        else; an engine may then write many at once."""
        ...

    def release_rows(self) -> None:
        """Release the row locks of a transaction that has neither written nor read under them."""
        ...

    def await_rows(self, script: Sequence[tuple[str, Params]], tables: Collection[str]) -> None:
        """Raise MustWait while others have row locks that `execute_ddl` would wait for.  Changes nothing."""
        ...

    def execute_ddl(self, script: Sequence[tuple[str, Params]], tables: Iterable[str] = ()) -> None:
        """All or nothing, in this transaction.  `tables` are taken to be changed in every row."""
        ...

    def exchange(self, script: Iterable[tuple[str, Params]], tables: Iterable[str]) -> int:
        """Run statements that change rows of `tables`, as one, and without what foreign keys would do or say about it; how many
        rows they have changed.  The branch keeps its shard's write lock to its end.  May raise MustWait."""
        ...

    def claim(self, keys: Sequence[tuple[Hashable, ...]]) -> None:
        """Lock values of unique keys, whether a row has them or not.  A key: (table, index, values …) or (table, rowid)."""
        ...

    def finds(self, keys: Sequence[tuple[Hashable, ...]], sql: str, params: Params, *, inline: bool) -> bool:
        """Whether the query has a row at the latest state, this transaction's own included, once nobody else has `keys`."""
        ...

    def has_written_to(self, tables: Collection[str]) -> bool:
        """Whether it may have changed a row of one of these."""
        ...


class Siblings(Hashable, Protocol):
    """The branches of a transaction over several shards.  Their snapshots are of one moment: they move together."""

    def open_snapshot(self) -> None:
        """Open those that are not open yet."""
        ...

    def moved(self) -> bool:
        """Move them to now, if nothing that any has read is different then; whether that was done."""
        ...

    def give_places_up(self, branch: Branch) -> None:
        """`branch` is going to wait for its shard's write lock: the others are to wait for theirs no more, nor to have one that
        they were given meanwhile and do not use yet.  Who goes on takes the locks in order, and so waits for nobody behind."""
        ...

    def let_go(self, branch: Branch) -> None:
        """`branch` is going to wait for a row: undo what the others have done of the statement, and let others write there."""
        ...


class Snapshot(Protocol):
    """What a branch reads from REPEATABLE READ on.

    conditions   of the writes and locking reads before the first plain read
    provisional  it was opened for these conditions, and nothing has been read from it"""

    conditions: list[MatchCheck]
    provisional: bool

    @property
    def is_binding(self) -> bool:
        """Whether a plain read has fixed it, and writes are checked against it."""
        ...

    def is_outdated(self, tables: Iterable[str]) -> bool:
        """Tell whether others have changed one of the tables since it was opened."""
        ...

    def conflict(self) -> NoReturn:
        """Roll the transaction back with error 1213, because it depends on rows that others have changed."""
        ...

    def confirm(self) -> None:
        """Make a provisional snapshot final."""
        ...

    def may_move(self) -> bool:
        """Whether nothing that it has read is different now."""
        ...

    def move(self) -> None:
        """Read the state of now from here on, if it is open."""
        ...


class Waiting(Protocol):
    """What a branch waits for."""

    @property
    def ticket(self) -> Ticket | None:
        """An earlier call waits for it still, or has been granted it and was not made again yet."""
        ...

    @property
    def for_lock(self) -> bool:
        """Whether that is the shard's write lock."""
        ...

    def give_place_up(self) -> None:
        """Wait for the write lock no more, or hand it on if it has been granted and is not used yet."""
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
        """Whether it will have the write lock until its end: row locks are not enough for what it did."""
        ...

    @property
    def is_worker(self) -> bool:
        """Whether it has passed over rows that others have locked."""
        ...

    @property
    def reads_lock(self) -> bool:
        """Whether it takes the write lock to read."""
        ...

    def keep_lock(self) -> None:
        """Have the write lock, which it holds, until its end, prepared or not."""
        ...

    def write_ahead(self) -> None:
        """With the write lock, when nothing but `commit` is to follow: do what can be done of it before others have to wait for
        it.  On an error it is undone."""
        ...

    def commit(self, at_us: int = 0) -> Ticket:
        """at_us: the time of the commit, when that is the same on several shards; 0: now."""
        ...

    def prepare(self, gtrid: str, shards: Sequence[int] = ()) -> PreparedBranch:
        """First phase: once the `ticket` of what is given is done, the effects are durable and can be redone.  The rows stay
        locked; the shard's write lock does not, where row locks are enough.  Needs Terms(two_phase=True); 1197 when it has
        changed more rows than it keeps track of.  May raise MustWait.  shards: of all that will commit together."""
        ...

    def record(self, gtrid: str, shards: Sequence[int]) -> RecordedBranch | None:
        """In the place of `prepare`: what the decision to commit is to record, and then nothing else has to be on disk.  None: it
        cannot be.  Either `recorded` follows, or `leave` of what is given."""
        ...

    def recorded(self) -> None:
        """What it has locked is from now on the branch's that `record` gave."""
        ...

    @property
    def has_locked(self) -> bool:
        """Whether others must wait for it, be it for rows that it has only read."""
        ...


class PreparedBranch(Protocol):
    """A transaction on this shard that is prepared: its rows stay locked until `commit` or `undo`, also over restarts."""

    @property
    def ticket(self) -> Ticket:
        """Done when it is durably prepared."""
        ...

    @property
    def keeps_lock(self) -> bool:
        """Whether it has the shard's write lock until its end."""
        ...

    def lock(self) -> None:
        """Take the write lock, and do all but commit.  May raise MustWait."""
        ...

    def lock_if_free(self) -> bool:
        """As `lock`, when nobody has the write lock; else False, and nothing is waited for."""
        ...

    def pause(self) -> None:
        """What `lock` did is undone: others may write."""
        ...

    def give_place_up(self) -> None:
        """Wait for the write lock no more, or hand it on if it has been granted and is not used yet."""
        ...

    def write_ahead(self) -> None:
        """With the write lock, when nothing but `commit` is to follow: do what can be done of it before others have to wait for
        it."""
        ...

    def commit(self, at_us: int = 0) -> Ticket:
        """Second phase: visible on return, durable once the ticket is done.  After an error it is still prepared.  May raise
        MustWait.  at_us: the time of the commit, when that is the same on several shards; 0: now."""
        ...

    def undo(self) -> Ticket:
        """Roll back: it is durably gone once the ticket is done.  May raise MustWait."""
        ...


class RecordedBranch(PreparedBranch, Protocol):
    """As one that is prepared, but nothing on disk tells of it until the decision's record does."""

    @property
    def text(self) -> str:
        """JSON, for `PreparedBranches.restore`."""
        ...

    def leave(self) -> None:
        """It will not be recorded: as if it had not been asked for."""
        ...

    def sync_before(self) -> None:
        """What it may rest on here is on disk, or in the record of a decision.  Error 1180 when nothing may be written."""
        ...


class PreparedBranches(Protocol):
    """What is prepared on a shard and undecided, by gtrid."""

    def restore(self, gtrid: str, text: str) -> None:
        """After a start: prepare what a decision's record tells of, and the shard has lost."""
        ...

    def gtrids(self) -> list[str]:
        """Whoever wants to write what they have written waits."""
        ...

    def branch(self, gtrid: str) -> PreparedBranch:
        """The one that is prepared under this name; 1397 for an unknown one."""
        ...

    def commit(self, gtrid: str, at_us: int = 0) -> Ticket:
        """For whoever has the name alone; else as that of the branch."""
        ...

    def rollback(self, gtrid: str) -> None: ...
    def rows(self) -> Iterator[tuple[str, Mapping[str, Stored]]]:
        """The rows that they will leave here: table, and its columns but the computed ones.  By the holder of the write lock."""
        ...


class ChangeWatch(Protocol):
    def news(self) -> dict[str, set[int] | None] | None:
        """The rows that were changed since it was asked last, by table; None: any row of it.  None for all: it is not known any
        more.  What was told may be told again."""
        ...

    def close(self) -> None: ...


class Shard(Protocol):
    @property
    def time_us(self) -> int:
        """Of the latest block; 0 without one."""
        ...

    @property
    def prepared(self) -> PreparedBranches: ...
    def autocommit_query(self, sql: str, params: Params, *, inline: bool, watch: Watch | None = None) -> Rows:
        """Read the latest committed state, without a transaction.  Inline: from one thread only, the loop's."""
        ...

    def packets(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> Packets | None:
        """The same, inline, with all rows written as packets.  None: not by this way, and nothing was done."""
        ...

    def answer(self, query: PacketQuery, packet: bytes, watch: Watch | None) -> Packets | None:
        """The same for the arguments in a client's packet."""
        ...

    def packet_source(self, sql: str, params: Params, form: PacketForm, watch: Watch | None) -> PacketSource | None:
        """The same for a long result, which is not inline."""
        ...

    def insert_row(
        self, table: str, rowid: int, sql: str, params: Params, user: str, must_be_current: Callable[[], None],
        counter: Counted | None = None,
    ) -> Ticket | None:  # fmt: skip
        """INSERT a row as all that a transaction does, and commit that; `sql` is as for `Statements.write_row`.  must_be_current:
        called when nobody else writes.  counter: what is kept with the row.  None: nothing was done, use a transaction; an engine
        may always say so."""
        ...

    def locks_count(self, owner: Owner) -> int:
        """How many rows and values of unique keys it has locked here."""
        ...

    def wait_of(self, owner: Owner) -> LockWait | None:
        """What it waits for here."""
        ...

    def begin(self, terms: Terms, siblings: Siblings | None = None) -> Branch:
        """siblings: the transaction over several shards of which this is one branch; what one of them has locked, all have."""
        ...

    def sealed_at(self, gtrid: str) -> int:
        """The time at which a transaction of this name was committed here; 0: it has not been."""
        ...

    def check_writable(self) -> None:
        """Error 1180 when nothing may be written any more until the shard is opened again."""
        ...

    def refuse_writes(self, reason: str) -> None:
        """From now on `check_writable` fails, and whoever wants to write with it."""
        ...

    def sync_pending(self) -> None:
        """Everything committed so far is on disk.  Error 1180 when that is not known any more."""
        ...

    def watch_changes(self) -> ChangeWatch:
        """Remember what is committed from now on."""
        ...

    def changes(self, from_position: int) -> list[RowChange]:
        """Row changes of the commits after `from_position`, oldest first, as far as they are remembered."""
        ...

    def close(self) -> None: ...


T = TypeVar("T")


def waited(call: Callable[[], T]) -> T:
    """What the call comes to, in a thread that may wait: it is made again as often as it says MustWait."""
    while True:
        try:
            return call()
        except MustWait as waiting:
            waiting.ticket.wait()


def lock_now(branch: Branch) -> None:
    """Take the shard's write lock; this thread waits for it."""
    waited(branch.lock)


class Begins(Protocol):
    """A shard, as far as it begins transactions."""

    def begin(self, terms: Terms) -> Branch: ...


def locked(shard: Begins) -> Branch:
    """A transaction of its own that has the shard's write lock; this thread waits for it."""
    branch = shard.begin(Terms(Isolation.READ_COMMITTED, alone=True))
    lock_now(branch)
    return branch
