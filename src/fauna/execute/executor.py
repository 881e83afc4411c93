"""The executor interface, between sessions with their plan steps (`plan.steps`) and a storage engine."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, Protocol

from fauna.execute.run import Args, Counts, Run
from fauna.nodes import immutable
from fauna.plan.parameters import ShardStatement
from fauna.plan.query import QueryPlan
from fauna.plan.steps import OnOneShard, ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, InsertPlan
from fauna.result.packets import PacketForms, Packets, PacketSource
from fauna.shard.shard import MatchCheck, Rows, Transaction


@immutable
class Locking:
    """The locking mode for the rows that a query reads.

    match   selects the rows to lock; None for all rows read
    shared  other transactions may take shared locks too
    inline  do not wait
    refreshes  the client gets the rows; see `shard.Statements.lock_query`
    """

    match: MatchCheck | None = None
    shared: bool = False
    inline: bool = False
    refreshes: bool = False


FOR_VALUE: Final = Locking(shared=True)
"""The mode of the subqueries of SET, IF and RETURN."""


class Executor(Protocol):
    """The interface that runs plan steps for one session.

    Another engine would implement it, along with the transactions passed to it.  An implementation guarantees that

      - reads on several shards see one snapshot, and writes commit on all shards or on none;
      - a failed statement has no effect on any shard;
      - `PlanOutdated` is raised if rows have moved since planning, and `NoSuchObject` if a definition has changed, both before
        anything is written;
      - with `inline`, nothing takes long: it raises `MustMove` or `MustWait` without changing anything.

    `statement` runs on one shard; a `GatherAndFinish` has its own statements.  Both are in SQLite's dialect, so another
    engine's statements must be compiled at planning time.
    """

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool,
    ) -> Rows:  # fmt: skip
        """Return the rows of a query.  transaction: None reads the latest committed state."""

    def packets(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> Packets | None:
        """Return all rows as packets, inline.  None, which an engine may always return, means that the caller must use `read`."""

    def packet_source(
        self, transaction: Transaction | None, step: OnOneShard, plan: QueryPlan, args: Args, forms: PacketForms
    ) -> PacketSource | None:
        """Return a source of packets, like `packets`, for a query that may take long."""

    def read_past(self, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool) -> Rows:
        """Return the rows of a query that reads only history, which is the same in every transaction."""

    def lock_and_read(
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args, locking: Locking,
    ) -> Rows:  # fmt: skip
        """Lock and read rows at the latest state, for FOR UPDATE, FOR SHARE and statements that will write them."""

    def lock(self, transaction: Transaction) -> None:
        """Begin a write, and check that its plan matches the catalog."""

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        """Insert the rows of plans that differ in the shape of their rows alone; `tail` are the arguments of the rest of the
        statement (ON DUPLICATE KEY UPDATE, a SELECT)."""

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        """Run UPDATE or DELETE on the shards of `step`."""
