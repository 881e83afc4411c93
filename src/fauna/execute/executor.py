"""What sessions ask of shards.  Above are plans and what is done with them (`plan.steps`), below is an engine."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from fauna.execute.run import Args, Counts, Run
from fauna.plan.context import StatementContext
from fauna.plan.parameters import ShardStatement
from fauna.plan.query import QueryPlan
from fauna.plan.steps import OnOneShard, ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, InsertPlan
from fauna.result.packets import PacketForms, Packets, PacketSource
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.keyed_change import KeyedChange
from fauna.shard.shard import Counted, MatchCheck, Rows, TableAccess, Transaction
from fauna.sqltypes import Ticket


class RowsMoved(NoSuchObject):
    """The plan looks for rows where they are no more: the statement is planned anew."""

    def __init__(self) -> None:
        super().__init__("rows have moved to other shards")


@dataclass(frozen=True, slots=True)
class Locking:
    """How the rows that a query reads are locked.

    match   those that it aims at; None: all that are read
    shared  others may look, and lock them so too
    inline  without waiting"""

    match: MatchCheck | None = None
    shared: bool = False
    inline: bool = False


LOCKED: Final = Locking()


class Executor(Protocol):
    """Carries out the steps of plans, for one session.

    Another engine provides this, and the transactions that are handed to it.  It has to see to it that

      - what is read on several shards is of one moment, and what is written there is committed on all or on none;
      - a statement that fails has done nothing, on any shard;
      - `RowsMoved` is raised when rows have gone to another shard since the plan was made, and `NoSuchObject` when a definition
        has changed: both before anything is written;
      - `inline`, nothing takes long: it raises `MustMove` or `MustWait`, with nothing done.

    `statement` is what runs on one shard; a `GatherAndFinish` has statements of its own.  Both are in SQLite's words: what
    another engine runs in their place has to be written when the plan is made.  `reads` says which rows are read.
    """

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], *, inline: bool,
    ) -> Rows:  # fmt: skip
        """The rows of a query.  transaction: None reads the latest committed state."""

    def packets(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> Packets | None:
        """As `read`, inline: all rows, as packets.  None: nothing was done, and the rows are to be read; an engine may always say
        so."""

    def packet_source(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> PacketSource | None:
        """The same for a query that may take long."""

    def read_past(self, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool) -> Rows:
        """The rows of a query that reads past states alone, which are the same in every transaction."""

    def lock_and_read(
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], locking: Locking,
    ) -> Rows:  # fmt: skip
        """FOR UPDATE and FOR SHARE, and the rows that a statement is going to write: locked, at the latest state."""

    def lock(self, transaction: Transaction, step: WriteOnShards) -> None:
        """Before a statement writes there: until it is over nobody else does, and the plan is that of the catalog as it is."""

    def write_row(
        self, transaction: Transaction, context: StatementContext, plan: InsertPlan | ChangePlan, args: Args
    ) -> Counts | None:
        """Within a transaction, of a plan that names one row by its key (`point`): do it without `lock`.  None: nothing was done,
        and the statement has to go the general way; an engine may always say so."""

    def insert_alone(self, context: StatementContext, plan: InsertPlan, args: Args) -> tuple[Counts, Ticket] | None:
        """The same for an INSERT that is a transaction by itself, which is committed on return."""

    def insert_stored(self, change: KeyedChange, rowid: int, values: Args, counter: Counted | None) -> Ticket | None:
        """The same for values as their columns store them; durable when the ticket is done.  counter: see `Shard.insert_row`."""

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        """Insert the rows of plans that differ in the shape of their rows alone; `tail` are the arguments of the rest of the
        statement (ON DUPLICATE KEY UPDATE, a SELECT)."""

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        """UPDATE and DELETE, on the shards of `step`, which are locked."""
