"""The ledger's own database, as its one writer uses it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.violations import explain_violation
from fauna.ddl.plan_ddl import plan_ddl
from fauna.errors import SqlError
from fauna.ledger.state import Name, State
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
from fauna.txn.history_gaps import Gaps

_CONNECTION_ID: Final = (1 << 31) - 1
_LOCK_WAIT_S: Final = 5.0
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

    Rows are written below the SQL layer, so triggers do not fire. `context.foreign_key_checks` switches foreign keys.
    """

    def __init__(self, instance: Instance) -> None:
        self.instance = instance
        self.shard = instance.storage.shards[0]
        self.context = StatementContext(strict=False, foreign_key_checks=False)
        self._session = Session(instance, ClientInfo(_CONNECTION_ID, "root", "localhost", None, applies_binlog=True))
        instance.sessions.closed(self._session)  # KILL must not reach it
        self.granted: dict[tuple[str, str], list[str]] = {}  # the GRANT statements that each stand-in has received
        self._branch: ExclusiveTransaction | None = None
        self._unsynced: Ticket | None = None
        self.gaps = GapRecorder(self.shard, Gaps() if instance.past is None else instance.past.gaps)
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
            this_thread.context = self.context
            self._branch = locked(self.shard, is_durable=False)
        return self._branch.statements

    def save(
        self, state: State, writer: Statements, catalog: Catalog, *, unfilled: Iterable[Name] = (), since_us: int = 0
    ) -> None:
        """Store the state, and put the tables that may differ from the source's into a gap.

        unfilled  new tables whose rows follow in the next commit
        since_us  the start of new gaps, if it is before now"""
        state.save(writer)
        relations = [catalog.relation(*name) for name in (*(state.stale - state.unverified), *unfilled)]
        if relations or self.gaps.has_open:
            table_ids = {each.id for each in relations if isinstance(each, Table)}
            self.gaps.record(writer, table_ids, since_us or self.now_us())

    def explained(self, problem: Exception) -> str:
        """Describe a failed write. The engine's own message names physical objects."""
        violation = explain_violation(self.catalog, str(problem))
        if violation is not None and violation.kind == "partition":
            return "none of the table's partitions accepts a row here; add a MAXVALUE partition or remove the row on the source"
        return str(problem)

    def now_us(self) -> int:
        """Return a time after all commits and historical reads so far."""
        return self.instance.storage.clock.next_us()

    def commit_state(self, state: State, since_us: int = 0) -> None:
        self.save(state, self.writer, self.catalog, since_us=since_us)
        self.commit()

    def commit(self) -> None:
        """Commit without waiting for the disk: a commit that a power failure undoes is read from the source again."""
        if self._branch is not None:
            self._unsynced = waited(self._branch.commit)
            self._branch = None
            self.gaps.settle()

    def rollback(self) -> None:
        branch, self._branch = self._branch, None
        if branch is not None:
            branch.rollback()
            self.gaps.settle()

    def sync(self) -> None:
        ticket, self._unsynced = self._unsynced, None
        if ticket is not None:
            ticket.wait()

    def enforce_checks(self, enforced: bool) -> None:
        """Switch CHECK constraints for all writes. The source has decided which rows are valid."""
        self.rollback()
        self.shard.enforce_checks(enforced)

    def block_readers(self, names: Iterable[Name]) -> None:
        """Make statements on these tables wait until `admit_readers`."""
        locks, wanted = self.instance.table_locks, dict.fromkeys(names, True)
        while wait := locks.request(_CONNECTION_ID, wanted, _LOCK_WAIT_S, locking=True):
            wait.wait()
        locks.grant(_CONNECTION_ID)

    def admit_readers(self) -> None:
        self.instance.table_locks.forget(_CONNECTION_ID)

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
        self.define(text, self.parse(text))

    def define(self, text: str, statement: ast.Statement, also: Callable[[Statements, Catalog], None] | None = None) -> None:
        """Run and commit DDL. `also` is called in its transaction with the new catalog."""
        assert self._branch is None
        session = self._session
        session.with_ddl = also

        def attempt() -> None:
            try:
                session.run_prepared(PreparedStatement(0, text, statement, 0), (), inline=False)
            finally:
                self.gaps.settle()

        with _as_link_errors():
            waited(attempt)

    def draft(self, text: str, catalog: Catalog) -> Catalog:
        """Return the catalog that a DDL statement would make of `catalog`, without running it."""
        statement = self.parse(text)
        self._session.new_context(storing=True)
        with _as_link_errors():
            return plan_ddl(statement, catalog, ddl_context(self._session)).catalog

    def close(self) -> None:
        self.rollback()
        self._session.close()
