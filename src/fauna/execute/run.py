"""One run of a plan that writes: what it may use, and what it came to."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from fauna.catalog.schema import Table
from fauna.errors import SqlError
from fauna.execute.auto_increment import AutoIncrement
from fauna.execute.engine import COMPILER
from fauna.execute.row_ids import RowIds
from fauna.execute.triggers import Fire, no_triggers
from fauna.ir.row_statements import ReadRow
from fauna.plan.context import StatementContext
from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ConstantRefused, Parameters, ShardStatement, Supply
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import MatchCheck, Rows, Statements, TableAccess, Transaction, Written
from fauna.sqltypes import Row, Stored

Args = Sequence[Stored]


class Counts:
    """What a writing statement did.  insert_id goes into the OK packet, generated_id into LAST_INSERT_ID().  Written out,
    and not as a dataclass, because one is made for each statement that writes."""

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


class Read(Protocol):
    def __call__(
        self, statement: ShardStatement, distribution: Distribution | None, args: Args, reads: Sequence[TableAccess],
        lock: bool | MatchCheck, inline: bool = False,
    ) -> Rows: ...  # fmt: skip


@dataclass(slots=True)
class Run:
    """One run of a writing plan.

    shards   how many there are
    row_ids  gives hidden row ids, for plans that want them (`numbers_rows`)
    read     rows of a query; `lock`: locked, at the latest state, all that are read or those that match
    explain  turns an engine's complaint into MySQL's error, given the values of the row at fault
    must_be_current  raises NoSuchObject when the plan was made for an older catalog
    encrypted  what a DETERMINISTIC column of that secret name holds for a value
    stop_reason  the error of KILL or max_statement_time, if the statement is to stop
    fire     carries out triggers, of plans whose rows meet some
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
    is_repeatable_read: bool = False
    stop_reason: Callable[[], SqlError | None] | None = None
    fire: Fire = no_triggers


def check(run: Run, statement: ShardStatement, args: Args, table: str) -> MatchCheck:
    """Its conditions are those of the statement itself, which has warned of their constants."""
    muted, run.context.muted = run.context.muted, True
    try:
        return MatchCheck(statement.sql, statement.params.build(args, run.supply), table)
    finally:
        run.context.muted = muted


def assignments(params: Parameters, args: Args, supply: Supply) -> Sequence[Stored]:
    """The parameters of a statement whose SET has constants among them; raises ConstantRefused."""
    try:
        return params.build(args, supply)
    except SqlError as problem:
        raise ConstantRefused(problem) from None


def replaced(written: Written) -> int:
    return written.changes - sum(1 for (same,) in written.rows if same)


def whole_row(writer: Statements, table: Table, rowid: Stored) -> dict[str, Stored]:
    """A row as it is, by lower-case column name."""
    row = row_if_there(writer, table, rowid)
    assert row is not None
    return row


def row_if_there(writer: Statements, table: Table, rowid: Stored) -> dict[str, Stored] | None:
    text = COMPILER.row_statement(ReadRow(table, tuple([column.physical for column in table.columns])))
    for row in list(writer.query(text, (rowid,), (), inline=False)):
        return dict(zip([column.name.lower() for column in table.columns], row, strict=True))
    return None
