"""Plan execution on a query node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final, TypeVar, cast

from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Table
from fauna.errors import SqlError, unsupported
from fauna.execute.bulk_insert import BulkRows
from fauna.execute.executor import Executor, Locking, RowsMoved
from fauna.execute.run import Args, Counts, Run
from fauna.plan.parameters import ShardStatement
from fauna.plan.steps import ReadStep, WriteOnShards
from fauna.plan.writing import ChangePlan, DeletePlan, InsertPlan, UpdatePlan
from fauna.rowstore.store import RowStore
from fauna.rowstore.table_names import names_tables
from fauna.shard.shard import Rows, TableAccess, Transaction
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.rowstore.statements import Transaction as RemoteTransaction
    from fauna.session.state import State

_RESTARTS_MAX: Final = 5
_Found = TypeVar("_Found")


class RemoteRows:
    """The `execute.executor.Executor` for a row store. It has no fast paths. `writes` runs the row logic of writes."""

    def __init__(self, session: State, store: RowStore, writes: Executor) -> None:
        self._session = session
        self._store = store
        self._writes = writes
        self._restarts = 0

    def read(
        self, transaction: Transaction | None, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], *, inline: bool,
    ) -> Rows:  # fmt: skip
        session = self._session
        if inline and names_tables(statement.sql):
            raise MustMove
        params = statement.params.build(args, session.supply)
        if inline:
            return session.instance.means.without_tables.query(statement.sql, params, inline=True, watch=session.watch)
        if transaction is not None:
            return transaction.reader(SINGLE_SHARD).query(statement.sql, params, reads, inline=False)
        return self._restarting(lambda: self._store.query(statement.sql, params))

    def lock_and_read(
        self, transaction: Transaction, step: ReadStep, statement: ShardStatement, args: Args,
        reads: Sequence[TableAccess], locking: Locking,
    ) -> Rows:  # fmt: skip
        if locking.inline:
            raise MustMove
        params, writer = statement.params.build(args, self._session.supply), transaction.writer(SINGLE_SHARD)
        return writer.lock_query(statement.sql, params, reads, match=locking.match, inline=False, shared=locking.shared)

    def read_past(self, step: ReadStep, statement: ShardStatement, args: Args, *, inline: bool) -> Rows:
        raise unsupported("FOR SYSTEM_TIME on a cluster")

    def lock(self, transaction: Transaction, step: WriteOnShards) -> None:
        if self._session.statement.inline:
            raise MustMove
        self._session.must_be_current()

    def insert(self, run: Run, plans: Sequence[tuple[InsertPlan, Iterable[Args]]], tail: Args) -> Counts:
        is_repeatable = all(isinstance(rows, (list, tuple, BulkRows)) for _, rows in plans)  # unlike a client's file
        transaction = cast("RemoteTransaction", run.transaction)
        outer, transaction.batches_inserts = transaction.batches_inserts, not any(_reads_between_rows(each) for each, _ in plans)
        try:
            return self._writing(run, [plans[0][0].table], lambda: self._writes.insert(run, plans, tail), is_repeatable)
        finally:
            transaction.batches_inserts = outer

    def change(self, run: Run, plan: ChangePlan, args: Args, step: WriteOnShards) -> Counts:
        tables = [plan.table] if isinstance(plan, (UpdatePlan, DeletePlan)) else [target.table for target in plan.targets]
        return self._writing(run, tables, lambda: self._writes.change(run, plan, args, step), True)

    def _writing(self, run: Run, tables: Sequence[Table], write: Callable[[], Counts], is_repeatable: bool) -> Counts:
        if run.inline:
            raise MustMove
        transaction = cast("RemoteTransaction", run.transaction)
        outer, transaction.targets = transaction.targets, [table.physical for table in tables]
        run.reserve_ids = transaction.reserve_ids
        try:
            return self._restarting(write) if is_repeatable else write()
        finally:
            transaction.targets = outer

    def _restarting(self, run: Callable[[], _Found]) -> _Found:
        """Have the session repeat an autocommit statement that a deadlock or a failover has rolled back."""
        transactions, server = self._session.transactions, self._store.server
        if transactions.explicit or transactions.within:
            return run()
        aborts, restarts, self._restarts = server.aborts, self._restarts, 0
        try:
            return run()
        except SqlError as problem:
            if server.aborts == aborts or restarts >= _RESTARTS_MAX or problem.errno != 1213:
                raise
            self._restarts = restarts + 1
            raise RowsMoved from None

    def _no_fast_path(self, *arguments: object) -> None:
        return None

    packets = packet_source = write_row = insert_alone = insert_stored = _no_fast_path


def _reads_between_rows(plan: InsertPlan) -> bool:
    return plan.requirements.calls or any(row.evaluate is not None and names_tables(row.evaluate.sql) for row in plan.rows)
