"""Online CREATE TABLE … SELECT: the query reads a snapshot without locks, and its rows go into a shadow table in batches.

This applies on one shard, to a query that has no effects and need not lock what it reads.  If the table refuses a row or warns
of it, the statement runs again with writers blocked, which reports the row's number and the duplicate entry.
"""

from __future__ import annotations

import marshal
from collections.abc import Iterator
from contextlib import closing
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import SINGLE_SHARD
from fauna.ddl.planned import DdlPlan
from fauna.ddl.sqlite.shadows import of_new_table
from fauna.errors import STOPPED, SqlError, error
from fauna.parser import ast
from fauna.plan.context import current
from fauna.plan.writing import InsertPlan, SelectedRows
from fauna.session import table_access
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.ddl.online_ddl import STARTS_MAX, NotReady, OnlineDdl, shadow_id
from fauna.session.privileges import required
from fauna.shard.engine_errors import EngineError, Overflow
from fauna.shard.full_disk import means_full
from fauna.shard.shadow import FilledShadow, RowRejected, ShadowOutdated
from fauna.shard.shard import Isolation, Rows, Transaction
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.session.state import State

_FETCHED_ROWS: Final = 256
_BATCH_ROWS: Final = 4096
_BATCH_BYTES: Final = 2 << 20


class OnlineCreate(OnlineDdl[FilledShadow]):
    """The state of one CREATE TABLE … SELECT across its attempts."""

    def __init__(self, session: State, statement: ast.CreateTable) -> None:
        super().__init__(session, "CREATE TABLE")
        self._statement = statement
        self._selected: SelectedRows | None = None
        self._sources: set[str] = set()  # the physical tables that the copy reads
        self._context = session.diagnostics.context  # that of the copy, which has its warnings

    def _check_table_access(self) -> None:
        table_access.check_statement(self._session, self._statement, required.create_table(self._session, self._statement))

    def prepare(self, plan: DdlPlan, transaction: Transaction) -> None:
        if self._plan is None:
            return
        if len(self._session.storage.shards) > 1:
            raise ShadowOutdated
        if plan.fill is None:  # IF NOT EXISTS, and another session has created the table
            return
        if not set(self._plan.built) <= {sql for sql, _ in plan.script}:
            raise ShadowOutdated
        self._shadows[0].offer()

    def filled(self, plan: DdlPlan, insert: InsertPlan, transaction: Transaction) -> int | None:
        """Return the number of rows that the shadow has brought, or None if `insert` must run.  The script has run.

        The current context is that of `insert`, and gets the warnings of the copy."""
        selected, context = insert.selected, current()
        assert selected is not None
        if self._plan is None:
            if self._starts and self._sources != set(selected.statement.tables):
                raise error("TABLE_DEF_CHANGED")  # another start would copy what TRUNCATE or RENAME has left
            if self._starts < STARTS_MAX and self._needs_no_lock(insert, selected):
                self._start(plan, insert, selected, transaction)
            return None
        if of_new_table(ddl_context(self._session), insert.table, insert.insert, self._plan.id) != self._plan:
            raise ShadowOutdated
        context.warnings, context.warnings_count = list(self._context.warnings), self._context.warnings_count
        return self._shadows[0].copied

    def _needs_no_lock(self, insert: InsertPlan, selected: SelectedRows) -> bool:
        session = self._session
        level = session.transactions.next.level
        locks_reads = level is Isolation.REPEATABLE_READ and not session.variables.values["innodb_snapshot_isolation"]
        if level is Isolation.SERIALIZABLE or locks_reads or session.statement.past_states:
            return False
        is_plain = not (insert.reads_back or insert.requirements.calls or any(each.secret for each in insert.columns))
        is_plain = is_plain and not insert.ignore and insert.replacement is None and insert.auto < 0
        return is_plain and not selected.has_effects

    def _start(self, plan: DdlPlan, insert: InsertPlan, selected: SelectedRows, transaction: Transaction) -> None:
        session, sources = self._session, set(selected.statement.tables)
        if not any(self._is_large(table, 1, transaction) for table in sources):
            return
        shadow = of_new_table(ddl_context(session), insert.table, insert.insert, shadow_id())
        if shadow is None or not set(shadow.built) <= {sql for sql, _ in plan.script}:
            return
        self._selected, self._sources, self._context = selected, sources, current()
        terms = self._begin(shadow, plan, transaction)
        self._shadows.append(session.storage.shards[SINGLE_SHARD].filled_shadow(shadow, terms))
        raise NotReady

    def _copy(self) -> None:
        assert self._selected is not None
        session, statement = self._session, self._selected.statement
        self._show("Sending data", 0.0)
        self._context.row = 0  # the query counts
        params, shard = statement.params.build((), session.supply), session.storage.shards[SINGLE_SHARD]
        try:
            with closing(shard.autocommit_query(statement.sql, params, inline=False, watch=session.watch)) as rows:
                for batch in _batches(rows):
                    self._check_cancelled()
                    self._fill(batch)
        except EngineError as problem:
            if isinstance(problem, Overflow) or means_full(problem):
                raise
            raise RowRejected from problem

    def _fill(self, rows: list[Row]) -> None:
        warnings = self._context.warnings_count
        try:
            self._shadows[0].fill(rows)
        except SqlError as problem:
            if problem.errno in STOPPED or means_full(problem):
                raise
            raise RowRejected from problem
        if self._context.warnings_count > warnings:
            raise RowRejected

    def _rehearse(self) -> None:
        self._starts = STARTS_MAX


def _batches(rows: Rows) -> Iterator[list[Row]]:
    """Yield the values to write, at least once.  Rows fetched before an error of the query come first, as they may be refused."""
    batch: list[Row] = []
    size = 0
    try:
        while found := rows.fetch(min(_FETCHED_ROWS, _BATCH_ROWS)):
            batch += [row[1:] for row in found]
            size += len(marshal.dumps(found))  # much faster than adding up the lengths
            if len(batch) >= _BATCH_ROWS or size >= _BATCH_BYTES:
                yield batch
                batch, size = [], 0
    except SqlError:
        yield batch
        raise
    yield batch
