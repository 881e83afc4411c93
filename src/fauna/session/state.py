"""Session state that lasts between statements: identity, variables, current database and transaction.

Each family of statements is a module of functions that take this state.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Protocol

from fauna import native
from fauna.access.privileges import RequiredPrivilege
from fauna.access.secrets.hashes import Hashes
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Catalog
from fauna.errors import error
from fauna.parser import ast
from fauna.plan.context import SessionCalls, StatementContext, size_limits, this_thread
from fauna.plan.hidden_values import HIDING
from fauna.plan.plan import Plan
from fauna.plan.program_functions import ProgramFunctions
from fauna.result import LocalInfile, Result
from fauna.result.packets import PacketForms
from fauna.session.call.unfinished_calls import UnfinishedCalls
from fauna.session.diagnostics import Diagnostics, known
from fauna.session.instance.table_locks import TableLocks
from fauna.session.named_locks import SessionLocks
from fauna.session.plan_scope import PlanScope, meaning_of, variables_of_plans
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.privileges.security_context import SecurityContext
from fauna.session.privileges.visibility import must_see
from fauna.session.routines.cache import RoutineCache
from fauna.session.sequences import SessionSequences
from fauna.session.statement import Params, Statement
from fauna.session.status.digests import Digests
from fauna.session.status.session_counters import StatusCounters
from fauna.session.system_tables import SYSTEM_SCHEMAS
from fauna.session.temporary_tables import TemporaryTables
from fauna.session.transactions import Transactions
from fauna.session.variables import SessionVariables
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Statements
from fauna.sql.convert.timestamp import is_utc, zone
from fauna.sql.functions.information import leave_the_event_loop
from fauna.sql.functions.user_locks import LOCKS
from fauna.sqltypes import MustMove, SqlType, Stored

if TYPE_CHECKING:
    from fauna.execute.executor import Executor
    from fauna.rowstore.store import RowStore
    from fauna.session.client_info import ClientInfo
    from fauna.session.instance.instance import Instance
    from fauna.session.remote.stamped_commits import StampedCommits

STATUS_IN_TRANSACTION = 0x0001
STATUS_AUTOCOMMIT = 0x0002
STATUS_NO_BACKSLASH_ESCAPES = 0x0200


def status_of(values: Mapping[str, Any]) -> int:
    """Return the protocol's status flags that follow from the variables."""
    status = STATUS_AUTOCOMMIT if values["autocommit"] else 0
    return status | STATUS_NO_BACKSLASH_ESCAPES if "NO_BACKSLASH_ESCAPES" in values["sql_mode"] else status


class NamedStatements(Protocol):
    """The statements of PREPARE name FROM …"""

    def name(self, name: str, text: str) -> PreparedStatement: ...
    def must_named(self, name: str, command: str) -> PreparedStatement: ...
    def once(self, text: str) -> PreparedStatement: ...
    def drop(self, name: str) -> None: ...


class LoadedDump:
    """The parts of a dump that a session keeps until a later statement of the dump needs them.

    columns     the columns of the `mysql` tables, as the dump defined them
    procedures  the routines of databases that do not exist yet, by database
    """

    __slots__ = ("columns", "procedures")

    def __init__(self) -> None:
        self.columns: dict[str, tuple[str, ...]] = {}
        self.procedures: dict[str, list[Mapping[str, Any]]] = {}


class State:
    """The state of one client's session, used by one thread at a time.

    security         the session's identity and privileges
    asked            a generation that rises whenever the privileges are reloaded
    statement        the running or last statement
    scope            the plan scope that `current_scope` last computed
    temporaries      the session's temporary tables, by schema and lower-case name
    remote           on a query node, the session's row store
    executor         runs the session's plans
    hashes           the hashes computed for the running statement
    packet_forms     the encodings in which the front end takes results as packets, if it does
    buffers_rows     the front end reads all rows of the next result at once, in the same thread
    status_counters  the counters for SHOW STATUS
    digests          where its statements are timed; None for the server's own sessions
    bodies           the linked bodies of routines and triggers
    functions        the Python functions that it can call
    with_ddl         is called in the transaction of a DDL statement, with the new catalog
    """

    def __init__(self, instance: Instance, client: ClientInfo) -> None:
        self.instance: Instance = instance
        self.storage = instance.storage
        self.table_locks: TableLocks = instance.table_locks
        self.set_count = 0  # see `wire.backend.Session`
        self.client: ClientInfo = client
        self.security: SecurityContext = SecurityContext(
            instance.accounts, client, lambda: instance.audit.rules.asks_of_rows(client.user)
        )
        self.asked: native.Generation = native.generation()
        self.watch: Watch = Watch(instance.settings.max_statement_memory)
        self.status_counters: StatusCounters = StatusCounters()
        self.digests: Digests | None = instance.sessions.digests if client.account is not None or client.timed else None
        self.watch.waited = self.status_counters.waited_for_row
        self.watch.worked = self.status_counters.worked
        self.hashes: Hashes = Hashes(instance.means.hashing, leave_the_event_loop)
        self.packet_forms: PacketForms | None = None
        self.buffers_rows = False
        self.killed = False
        self.with_ddl: Callable[[Statements, Catalog], None] | None = None
        self.database: str | None = None
        self.temporaries = TemporaryTables()
        self.calls = UnfinishedCalls()
        self.bodies = RoutineCache()
        self.functions: ProgramFunctions = instance.functions
        self.dump: LoadedDump = LoadedDump()
        self.named: NamedStatements
        self.executor: Executor
        self.statement: Statement = Statement("", (), False, time.time())
        self.statement.runs = False
        self.routed: Statement | None = None  # on a query node: the running statement, unless this session answers it
        self.untimed: Statement | None = None  # a statement whose result is not complete; see `statement_timing`
        self.diagnostics: Diagnostics = Diagnostics()
        self.scope: PlanScope
        self.used_flags: set[int] = set()  # the parser flags of all its scopes so far
        self.outer_sql_mode: str | None = None  # the one that SET STATEMENT has replaced; drivers escape strings by it
        self.scope_is_old = True
        self.remote: RowStore | None = instance.node.open_store(self) if instance.node is not None else None
        self.forget()
        self.current_scope()
        if client.interactive:
            self.variables.values["wait_timeout"] = self.variables.values["interactive_timeout"]

    def forget(self) -> None:
        """Reset everything that a client can set.  The transaction must have ended."""
        client = self.client
        locks = SessionLocks(LOCKS if self.remote is None else self.remote.named_locks, client.connection_id)
        self.variables: SessionVariables = SessionVariables(self.instance.variables, locks)
        self.variables.values["pseudo_thread_id"] = client.connection_id
        if not client.knows_autocommit:
            self.variables.values["autocommit"] = True
        self.variables.apply_handshake(client.charset_collation_id)
        most_s = self.security.begin()
        if most_s:
            self.variables.values["max_statement_time"] = most_s
        self.refresh_privileges()
        self.sequences: SessionSequences = SessionSequences(self.instance.numbers.sequences, self.variables.last_values)
        self._calls = SessionCalls(
            self.now, self.watch.stop_reason, lambda: not self.statement.inline, self.sequences, self.hashes,
            lambda *column: self.security.may_decrypt(*column), self.stored_function, self.bodies.variable, self._may_mask,
            locks, lambda: self.security.policy_for is not None,
        )  # fmt: skip
        user = f"{client.user}@{client.host}"
        self.transactions: Transactions = Transactions(self.storage, user, self.variables, self.watch, self._transaction_ended)
        if self.remote is not None:
            self.transactions.remote, self.sequences.remote = self.remote, self.remote.sequences
            from fauna.session.remote.stamped_commits import StampedCommits

            self.stamped_commits: StampedCommits = StampedCommits()

    def disconnect(self) -> None:
        """Refuse all further statements, and close the client's connection soon.  Any thread may call this."""
        self.killed = self.security.restricted = True
        self.refresh_privileges()  # stops a worker thread that serves its socket
        self.client.disconnect()

    def refresh_privileges(self) -> None:
        """Reload the privileges of the account and role.  Any thread may call this after an account has changed."""
        self.security.ask(killed=self.killed)
        self.scope_is_old = True
        self.asked.rise()

    @property
    def catalog(self) -> Catalog:
        """The catalog as this session sees it."""
        return self.seen(self.storage.catalog)

    def seen(self, catalog: Catalog) -> Catalog:
        """Return the instance's catalog as this session sees it."""
        pinned = self.bodies.pinned
        if pinned is not None:
            catalog = self.bodies.merged(pinned, catalog)
        if self.scope.old_slots:
            catalog = replace(catalog, slots=self.scope.slots)
        own = self.temporaries.by_name
        return catalog.with_temporaries(own) if own else catalog

    def _may_mask(self) -> bool:
        return bool(self.variables.values["mask_secrets"])

    def scope_changed(self) -> None:
        """Invalidate the plan scope after a variable, the database or the temporary tables have changed."""
        self.scope_is_old = True

    def current_scope(self) -> PlanScope:
        catalog = self.storage.catalog
        if not self.scope_is_old and self.scope.catalog is catalog:
            return self.scope
        self.scope_is_old = False  # later changes are seen by the next call
        values = self.variables.values
        settings, flags, home, strict, division_by_zero, dates = meaning_of(
            variables_of_plans(values), self.database, self.variables.literal_collation, self.zone(), self.client.found_rows
        )
        if catalog.is_secured:
            settings = replace(settings, subject=self.security.subject())
        self.watch.counts_stats = settings.subject is None or settings.subject.holds_everything
        transaction = self.transactions.current
        slots = transaction.slots if transaction is not None else None
        slots = slots if slots is not None else catalog.slots
        own = self.temporaries.version if self.temporaries.by_name else 0
        self.diagnostics.reusable = None
        self.used_flags.add(flags)
        pinned = self.bodies.pinned
        programs = catalog if pinned is None or self.bodies.merged(pinned, catalog) is catalog else pinned
        versions = (catalog.version, programs.version, slots.version, own, self.functions.signatures)
        self.scope = PlanScope(
            settings,
            self.instance.plans.scope_key((settings, versions)),
            catalog,
            slots,
            slots is not catalog.slots,
            flags,
            status_of(values if self.outer_sql_mode is None else {**values, "sql_mode": self.outer_sql_mode}),
            home,
            strict,
            division_by_zero,
            dates,
        )
        return self.scope

    def zone(self) -> str:
        """Return the session's time zone, normalizing every spelling of UTC to "UTC"."""
        name = str(self.variables.values["time_zone"])
        if name == "SYSTEM":
            return "UTC" if is_utc(name) else self.instance.variables.system_zone
        return "UTC" if name in ("+00:00", "-00:00", "UTC") else name

    @property
    def status(self) -> int:
        status = self.current_scope().status if self.scope_is_old else self.scope.status
        return status | STATUS_IN_TRANSACTION if self.transactions.explicit else status

    def system_variable(self, name: str, scope: str | None) -> object:
        if name in ("last_insert_id", "identity"):
            return known(self.diagnostics.last_insert_id, "LAST_INSERT_ID")
        if name == "warning_count":
            return self.diagnostics.context.conditions.count
        if name == "error_count":
            return self.diagnostics.context.conditions.errors
        if name == "in_transaction":
            return int(self.transactions.explicit)
        if name == "last_commit":
            node = self.instance.node if self.remote is not None else None
            return self.transactions.last_commit.name() if node is None else node.last_commit(self.stamped_commits)
        if name == "timestamp":
            return self.variables.values["timestamp"] or time.time()
        return self.variables.get(name, scope)

    def must_be_current(self) -> None:
        """Force a new plan if the catalog has changed.

        Raise error 1213 if rows have moved since the transaction's snapshot.
        """
        if self.scope.catalog is not self.storage.catalog:
            raise NoSuchObject("the catalog changed")
        if self.scope.old_slots:
            self.transactions.rollback()
            raise error("LOCK_DEADLOCK")

    def _transaction_ended(self, *, committed: bool) -> None:
        if self.scope.old_slots:
            self.scope_is_old = True
        self.sequences.transaction_ended()
        if self.temporaries.uncommitted:
            if not committed:
                self.temporaries.rolled_back()
            self.temporaries.uncommitted = False
        if self.transactions.attachments.lines:
            self.attachments_left(committed=committed)

    def attachments_left(self, *, committed: bool) -> None:
        """Handle the audit records that an ended or prepared transaction did not commit."""
        raise NotImplementedError

    def new_context(self, *, storing: bool, keeps_warnings: bool = False) -> StatementContext:
        """Return the context of the statement that starts now; its warnings replace those of the last statement.

        keeps_warnings: the statement uses no table, so it replaces them only if it has warnings of its own.
        """
        self.statement.has_context = True
        last, scope = self.diagnostics, self.scope
        context = None if self.statement.hides_values else last.reusable
        if (
            context is not None
            and context is last.context
            and not (context.warnings_count or context.earlier.count or context.scratch)
        ):
            # The last statement left nothing that SHOW WARNINGS or a function might still need.
            context.strict = scope.strict
            context.storing = storing
            context.row = 1
            context.matched = context.changed = context.left_out = 0
            context.insert_id = None
            context.null_fails = True
            context.row_muting = context.muted = False
            context.user_variables = self.variables.user_defined
            this_thread.context = context
            return context
        return self._fresh_context(storing, keeps_warnings)

    def _fresh_context(self, storing: bool, keeps_warnings: bool) -> StatementContext:
        """Create a context, when the last one cannot be reused."""
        last, scope, values = self.diagnostics, self.scope, self.variables.values
        context = StatementContext(
            scope.strict,
            scope.division_by_zero,
            scope.dates,
            storing,
            1,
            self.variables.user_defined,
            foreign_key_checks=values["foreign_key_checks"],
            limits=size_limits(values["group_concat_max_len"], values["max_allowed_packet"]),
            session=self._calls,
        )
        if keeps_warnings and self.bodies.frame is None:  # a routine's interpreter applies this rule itself
            context.earlier = last.context.conditions
        if self.statement.hides_values:
            context.scratch[HIDING] = None
        context.warnings_max = values["max_error_count"]
        context.notes = values["sql_notes"] and "basic" in values["note_verbosity"]
        context.in_one_thread = self.statement.calls or self.transactions.within > 0
        last.context = last.reusable = context
        this_thread.context = context
        return context

    def now(self, *, utc: bool = False) -> str:
        """Return the statement's start time as 'YYYY-MM-DD HH:MM:SS.ffffff'."""
        moment = self.variables.values["timestamp"] or self.statement.started_s
        stamp = datetime.fromtimestamp(moment, UTC)
        name = str(self.variables.values["time_zone"])
        if not utc and self.zone() != "UTC":
            stamp = stamp.astimezone(zone(name))
        return stamp.isoformat(" ", "microseconds")[:26]

    def must_be_writable(self, *, local: bool = False) -> None:
        """Raise error 1290 on a follower or a ledger. A ledger allows `local` writes: accounts, checkpoints and retention."""
        if self.storage.read_only or self.instance.is_ledger and not (local or self.client.applies_binlog):
            raise error("OPTION_PREVENTS_STATEMENT", "--read-only")

    def is_held_read_only(self) -> bool:
        """Tell whether `read_only` stops the session's writes.  A function or trigger has the privileges of its statement."""
        if not self.instance.variables.values["read_only"]:
            return False
        held = self.security.of_statement if self.transactions.within else self.security.granted_privileges
        return held is not None and held.lacks(RequiredPrivilege("READ_ONLY ADMIN"))

    def must_pass_read_only(self) -> None:
        """Raise error 1290 if `read_only` stops the session's writes."""
        if self.is_held_read_only():
            raise error("OPTION_PREVENTS_STATEMENT", "--read-only")

    def sequences_ready(self, numbers: Sequence[int]) -> None:
        """Ensure that the statement's sequences have reserved values."""
        self.must_be_writable()
        self.must_pass_read_only()
        if numbers and self.transactions.is_read_only:
            raise error("READ_ONLY_TRANSACTION")
        if numbers and self.statement.inline:  # SETVAL, or running out of values, waits for a commit
            raise MustMove
        for number in numbers:
            if not self.sequences.ready(number):
                self.sequences.reserve(number, self.transactions.current)

    def sequences_moved(self) -> None:
        """Persist the changes made by SETVAL."""
        while self.sequences.moved:
            self.sequences.reserve(self.sequences.moved.pop(), self.transactions.current)

    def use(self, database: str) -> None:
        """Set the default database; raise error 1044 if it is not visible, or 1049 if it does not exist."""
        must_see(self.security.granted_privileges, self.security.account, database)
        if not self.has_database(database):
            raise error("WRONG_DB_NAME" if len(database) > NAME_MAX else "BAD_DB", database)
        found = self.catalog.database(database)
        before, self.database = self.database, database if found is not None else database.lower()
        self.variables.schema_chosen = True
        self.adopt_database_collation()
        if self.database != before:
            self.scope_changed()

    def adopt_database_collation(self) -> None:
        """Set collation_database and character_set_database to those of the default database."""
        found = self.catalog.database(self.database) if self.database else None
        if found is not None:
            self.variables.values["collation_database"] = found.collation
            self.variables.values["character_set_database"] = self.database_charset()

    def database_charset(self) -> str:
        """Return the character set of the default database, or that of the server if there is none."""
        found = self.catalog.database(self.database) if self.database else None
        return str(self.variables.values["character_set_server"]) if found is None else found.collation.partition("_")[0]

    def has_database(self, name: str | None) -> bool:
        return name is not None and (self.catalog.database(name) is not None or name.lower() in SYSTEM_SCHEMAS)

    @property
    def results_collation(self) -> str:
        return self.variables.results_collation

    def variable(self, name: str) -> object:
        return self.variables.get(name)

    def done(self, *, affected: int = 0, insert_id: int = 0, info: str = "") -> Result:
        """Return an OK result for a statement without a plan."""
        self.diagnostics.row_count = affected
        result = Result(None, None, self.diagnostics.context.warnings_count, self.status)
        return result.after(affected, insert_id, info) if affected or insert_id or info else result

    # ── methods that Session implements ──

    def timed(self, errno: int) -> None:
        """Note that the front end has sent the last statement's result, or the error `errno` in its place."""
        raise NotImplementedError

    def stored_function(self, schema: str, name: str, text: str, signature: str, values: tuple[Any, ...]) -> Stored:
        """Return the value of a stored function; see `SessionCalls`."""
        raise NotImplementedError

    def supply(self, name: str) -> Any:
        """Return the value of a SessionValue: a stored value, or an object for the engine's functions."""
        raise NotImplementedError

    def run_statement(self, statement: ast.Statement, params: Params, inline: bool) -> Result | LocalInfile:
        """Run any statement from its syntax tree, without caching plans."""
        raise NotImplementedError

    def run_inner(self, statement: ast.Statement) -> Result | LocalInfile:
        """Run a nested statement; its plan is cached as long as its syntax tree is."""
        raise NotImplementedError

    def run_cached(self, statement: PreparedStatement, params: Params) -> Result:
        """Run a nested statement whose plans are cached in `statement`."""
        raise NotImplementedError

    def run_named(self, statement: PreparedStatement, params: Params) -> Result | LocalInfile:
        """Run the statement that EXECUTE names, with bound parameters."""
        raise NotImplementedError

    def plan_prepared(self, statement: PreparedStatement, types: tuple[SqlType, ...], args: Sequence[Stored]) -> Plan:
        """Return the plan, possibly cached, for parameters of these types."""
        raise NotImplementedError

    def guarded[Found](self, attempt: Callable[[], Found]) -> Found:
        """Plan and run; retry if the schema changed, a DECIMAL did not fit 64 bits, or a sequence ran out of reserved values."""
        raise NotImplementedError
