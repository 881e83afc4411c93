"""The execution context of a write plan, and its result counts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Column, Table
from fauna.errors import SqlError
from fauna.execute.auto_increment import AutoIncrement
from fauna.execute.engine import COMPILER
from fauna.execute.row_ids import RowIds
from fauna.execute.triggers import Fire, no_triggers
from fauna.ir.row_statements import ReadRow
from fauna.nodes import mutable
from fauna.plan.context import StatementContext
from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ShardStatement, Supply
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import MatchCheck, Params, Rows, Statements, Transaction, Written
from fauna.sql.bind.table_columns import table_columns
from fauna.sqltypes import Row, Stored

Args = Sequence[Stored]


class Counts:
    """The result of a write.  insert_id goes into the OK packet, generated_id into LAST_INSERT_ID().  It is not a dataclass,
    for speed: every write creates one.
    """

    __slots__ = ("affected", "changed", "duplicates", "generated_id", "insert_id", "matched", "records", "rows")

    def __init__(self, affected: int = 0, matched: int = 0, changed: int = 0, records: int = 0, insert_id: int = 0) -> None:
        self.affected = affected
        self.matched = matched
        self.changed = changed
        self.records = records
        self.duplicates = 0
        self.insert_id = insert_id
        self.generated_id = 0
        self.rows: list[Row] = []


def update_counts(context: StatementContext, *, found_rows: bool) -> Counts:
    """Return the counts of an UPDATE that the engine has run."""
    return Counts(context.matched if found_rows else context.changed, context.matched, context.changed)


def upsert_affected(changed: int | None, *, found_rows: bool) -> int:
    """Return the affected rows for one row that ON DUPLICATE KEY UPDATE has matched.  changed: None if IGNORE has skipped it."""
    return 2 if changed else 1 if changed is not None and found_rows else 0


class Read(Protocol):
    def __call__(
        self, statement: ShardStatement, distribution: Distribution | None, args: Args,
        latest: bool, inline: bool = False,
    ) -> Rows: ...  # fmt: skip


Probe = tuple[int, str, Params]
"""A lookup of a unique value: the shard, the query and its parameters."""


class UniqueProbes(Protocol):
    """Batched lookups of unique values, for shards on which each request costs a round trip."""

    def are_free(self, probes: Sequence[Probe]) -> bool:
        """Return True if no lookup finds a row or a lock. This neither waits nor reserves the values."""
        ...

    def check_again(self, shard: int, sql: str, params: Params) -> None:
        """Repeat a lookup before the statement ends, which finds a concurrent writer of the same value."""
        ...


@mutable
class Run:
    """The context of one execution of a write plan.

    shards           the number of shards
    row_ids          assigns hidden row ids, for plans that need them (`numbers_rows`)
    read             runs a query; it locks its searches and reads the latest rows if `latest`, or if the isolation level says so
    explain          turns an engine error into MySQL's error, given the values of the offending row
    must_be_current  raises NoSuchObject if the plan was made for an older catalog
    encrypted        returns the ciphertext of a value in the DETERMINISTIC column with that secret name
    stop_reason      returns the error of KILL or max_statement_time, if the statement must stop
    semi_consistent  it is an UPDATE of one table at READ COMMITTED, on embedded shards; see semi_consistent.py
    fire             runs triggers, for plans whose rows have any
    undos            in a trigger on the event loop, collects what to call if the enclosing statement starts again
    reserve_ids      on a cluster, reserves AUTO_INCREMENT values; `autos` then serves only temporary tables
    next_row_id      on a cluster, replaces `row_ids`
    unique_probes    on a cluster with several shards, looks up many unique values at once
    locking_duplicates  on a cluster, if a search for a missing row locks its gap: a context in which an insert locks the row
                     that it conflicts with, so that upserts can insert first
    """

    transaction: Transaction
    shards: int
    row_ids: RowIds
    read: Read
    supply: Supply
    context: StatementContext
    autos: AutoIncrement
    explain: Callable[[EngineError, Table, Sequence[Stored] | None, Sequence[Any]], SqlError]
    must_be_current: Callable[[], None]
    encrypted: Callable[[Stored, str], Stored]
    found_rows: bool = False
    zero_is_value: bool = False
    inline: bool = False
    auto_increment_increment: int = 1
    auto_increment_offset: int = 1
    forced_id: int = 0  # SET insert_id
    stop_reason: Callable[[], SqlError | None] | None = None
    fire: Fire = no_triggers
    undos: list[Callable[[], None]] | None = None
    reserve_ids: Callable[[Table, Sequence[Column], Sequence[Stored], int, int], int] | None = None
    next_row_id: Callable[[Table], int] | None = None
    unique_probes: UniqueProbes | None = None
    locking_duplicates: Callable[[], AbstractContextManager[None]] | None = None
    semi_consistent: bool = False

    @property
    def numbers_plainly(self) -> bool:
        """Whether `autos` has all counters, and they count in ones."""
        return self.reserve_ids is None and self.auto_increment_increment == 1 and not self.forced_id

    def counts_ids(self, table: Table) -> bool:
        """Tell whether `autos` has the table's counter."""
        return self.reserve_ids is None or table.temporary


def check(run: Run, statement: ShardStatement, args: Args, table: str) -> MatchCheck:
    """Build a MatchCheck with warnings muted, because the statement itself has warned about the same constants."""
    muted, run.context.muted = run.context.muted, True
    try:
        return MatchCheck(statement.sql, statement.params.build(args, run.supply), table)
    finally:
        run.context.muted = muted


def replaced(written: Written) -> int:
    return written.changes - sum(1 for (same,) in written.rows if same)


def whole_row(writer: Statements, table: Table, rowid: Stored, *, inline: bool = False) -> dict[str, Stored]:
    """Return the current values of a row, by lower-case column name."""
    row = find_row(writer, table, rowid, inline=inline)
    assert row is not None
    return row


def find_row(writer: Statements, table: Table, rowid: Stored, *, inline: bool = False) -> dict[str, Stored] | None:
    known = table_columns(table)
    if not known.row_sql:
        known.row_sql = COMPILER.row_statement(ReadRow(table, tuple([column.physical for column in table.columns])))
    rows = list(writer.lookup(known.row_sql, (rowid,), inline=inline))
    return dict(zip(table.by_name, rows[0], strict=True)) if rows else None


def shard_after_move(run: Run, table: Table, rowid: Stored, shard: int) -> int | None:
    """Return the shard to which a cascade or a trigger has moved a row that is missing from `shard`; None if it is deleted.

    A row keeps its rowid when it moves, and no two shards have the same rowid of a table."""
    if run.shards == 1 or table.temporary or placement_of(table).kind != "HASH" or not placement_of(table).columns:
        return None
    others = [each for each in run.transaction.written if each != shard]
    return next((each for each in others if find_row(run.transaction.writer(each), table, rowid) is not None), None)
