"""The ledger's own database, as its one writer uses it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Catalog, Table, is_reserved
from fauna.catalog.sqlite.violations import explain_violation
from fauna.ddl.plan_ddl import plan_ddl
from fauna.errors import SqlError
from fauna.ledger.dating import Dating
from fauna.ledger.state import Name, load_state
from fauna.link.exceptions import from_sql_error
from fauna.parser import ast, parse
from fauna.plan.context import StatementContext, this_thread
from fauna.session.client_info import ClientInfo
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.instance.instance import Instance
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.session import Session
from fauna.shard.shard import ExclusiveTransaction, Statements, locked, waited
from fauna.sqltypes import Ticket
from fauna.txn.gap_recorder import GapRecorder
from fauna.txn.history_gaps import FIRST_COPY_US

_CONNECTION_ID: Final = (1 << 31) - 1
_DEFAULTS: Final[dict[str, str | float]] = {
    "sql_mode": "ALLOW_INVALID_DATES", "time_zone": "+00:00", "collation_connection": "utf8mb4_general_ci",
    "foreign_key_checks": "OFF", "character_set_client": "utf8mb4", "timestamp": 0.0,
}  # fmt: skip


@contextmanager
def _as_link_errors() -> Iterator[None]:
    try:
        yield
    except SqlError as problem:
        raise from_sql_error(problem) from None


class Target:
    """The writer: a session for DDL, whose errors are those of a link, and one transaction at a time for rows.

    Rows are written below the SQL layer, so neither triggers nor foreign keys act. Each commit stores `state`, and puts the
    tables that it doubts into a gap.
    """

    def __init__(self, instance: Instance) -> None:
        self.instance = instance
        self.shard = instance.storage.shards[0]
        self._context = StatementContext(strict=False, foreign_key_checks=False)
        self._session = Session(instance, ClientInfo(_CONNECTION_ID, "root", "localhost", None, applies_binlog=True))
        instance.sessions.closed(self._session)  # KILL must not reach it
        self.granted: dict[tuple[str, str], list[str]] = {}  # the GRANT statements that each stand-in has received
        self._branch: ExclusiveTransaction | None = None
        self._unsynced: Ticket | None = None
        self.dating, self.state = Dating(instance), load_state(self.shard)
        self.gaps = GapRecorder(self.shard, self.dating.past.gaps)
        self.gaps.create_table()
        self.dating.past.gaps.load(self.shard)
        self.verified_us: dict[Name, int] = {}  # the times of comparisons since `State.verified_us`
        self._settled = False, -1
        self._lineages: dict[int, int] = {}  # of the ids that unverified tables have had
        self._backdated: set[Name] = set()
        self._settle()
        self.use("")

    @property
    def catalog(self) -> Catalog:
        return self.instance.storage.catalog

    # ── rows ──

    @property
    def in_transaction(self) -> bool:
        return self._branch is not None

    @property
    def writer(self) -> Statements:
        """The statements of the open transaction, which begins on first use."""
        if self._branch is None:
            this_thread.context = self._context
            self._branch = locked(self.shard, is_durable=False)
        return self._branch.statements

    def save(self, writer: Statements, catalog: Catalog) -> None:
        state = self.state
        state.save(writer)
        doubted = catalog.tables() if state.copies_all else [catalog.relation(*name) for name in state.stale | state.unverified]
        tables = {
            each.id: (each.schema, each.name) for each in doubted if isinstance(each, Table) and not is_reserved(each.schema)
        }
        # A rebuilt table has another id. The gap of its earlier one stays open for the same verdict.
        lineages = {each.id: lineage(each) for name in state.unverified if isinstance(each := catalog.relation(*name), Table)}
        self._lineages = {key: each for key, each in self._lineages.items() if each in lineages.values()} | lineages
        if tables or self.gaps.has_open:
            self.gaps.record(
                writer, tables.keys() | self._lineages, FIRST_COPY_US if state.is_incomplete else self.dating.upcoming_us
            )
        for table_id, name in tables.items():
            if name in self._backdated and (since_us := self.verified_us.get(name, state.verified_us)):
                self.gaps.extend(writer, table_id, since_us + 1)
        self._backdated = set()

    def confirm(self, table: Table, time_us: int) -> None:
        """Note that a table equals the source's at this time, and erase its open gap."""
        self.verified_us[name := (table.schema, table.name)] = time_us
        if name in self.state.unverified:
            self.state.unverified -= {name}
            for table_id in {table.id, *[key for key, each in self._lineages.items() if each == lineage(table)]}:
                self.gaps.erase(self.writer, table_id)

    def mark_differing(self, names: Iterable[Name]) -> None:
        """Make tables stale for a difference that may have existed since their last comparison."""
        doubted = self.state.stale | self.state.unverified
        self.state.mark(names, self.catalog, stale=True)
        self._backdated |= self.state.stale - doubted

    def explained(self, problem: Exception) -> str:
        """Describe a failed write. The engine's own message names physical objects."""
        violation = explain_violation(self.catalog, str(problem))
        if violation is not None and violation.kind == "partition":
            return "none of the table's partitions accepts a row here; add a MAXVALUE partition or remove the row on the source"
        return str(problem)

    def commit_state(self) -> None:
        self.save(self.writer, self.catalog)
        self.commit()

    def commit(self) -> None:
        """Commit without waiting for the disk: a commit that a power failure undoes is read from the source again."""
        if self._branch is not None:
            self._unsynced = waited(self._branch.commit)
            self._branch = None
            self._settle()

    def rollback(self) -> None:
        branch, self._branch = self._branch, None
        if branch is not None:
            branch.rollback()
            self._settle()

    def sync(self) -> None:
        ticket, self._unsynced = self._unsynced, None
        if ticket is not None:
            ticket.wait()

    def _settle(self) -> None:
        """Let readers see the committed gaps."""
        if self.gaps.settle():
            self.instance.storage.growth.happened()
        if self._settled != (settled := (self.gaps.has_open, self.catalog.version)):
            self._settled = settled
            self.instance.table_locks.restrict_reads(settled[0] or any(each.time_zone for each in self.catalog.tables()))

    # ── definitions ──

    def use(self, database: str, **variables: str | float) -> None:
        """Set the default database, which need not exist, and the session variables for the next statements."""
        session = self._session
        session.database = database or None
        session.adopt_database_collation()
        session.scope_changed()
        with _as_link_errors():
            for name, value in (_DEFAULTS | variables).items():
                session.variables.set(name, value)

    def parse(self, text: str) -> ast.Statement:
        with _as_link_errors():
            return parse(text, self._session.current_scope().flags, markers=False)

    def run(self, text: str) -> None:
        self.define(text, self.parse(text), self.save)

    def define(self, text: str, statement: ast.Statement, also: Callable[[Statements, Catalog], None]) -> None:
        """Run and commit DDL. `also` is called in its transaction with the new catalog."""
        assert self._branch is None
        session = self._session
        session.with_ddl = also

        def attempt() -> None:
            try:
                session.run_prepared(PreparedStatement(0, text, statement, 0), (), inline=False)
            finally:
                self._settle()

        with _as_link_errors():
            waited(attempt)

    def draft(self, text: str, catalog: Catalog) -> Catalog:
        """Return the catalog that a DDL statement would make of `catalog`, without running it."""
        statement = self.parse(text)
        self._session.new_context(storing=True)
        with _as_link_errors():
            return plan_ddl(statement, catalog, ddl_context(self._session)).catalog

    def release(self) -> None:
        """Let the database date its own commits, and be read without a ledger's restrictions."""
        self.dating.close()
        self.instance.table_locks.restrict_reads(False)

    def close(self) -> None:
        self.rollback()
        self._session.close()
