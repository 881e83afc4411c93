"""The dispatch table for statements without a plan.

It gives each kind's handler and required privileges, and whether it writes, ends the transaction or is slow.  SELECT, INSERT,
UPDATE and DELETE have plans: see `run_plans`.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

from fauna import deferred
from fauna.access.privileges import RequiredPrivilege
from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.errors import STOPPED, SqlError, error, unsupported
from fauna.parser import ast
from fauna.parser.ast import accounts as account_ast
from fauna.parser.ast import events as event_ast
from fauna.parser.ast import policies as policy_ast
from fauna.parser.ast import routines as routine_ast
from fauna.parser.ast import triggers as trigger_ast
from fauna.result import LocalInfile, Result
from fauna.session import table_access
from fauna.session.accounts.names import lacks
from fauna.session.audit import hooks
from fauna.session.call import session_state
from fauna.session.ddl import run_ddl
from fauna.session.privileges import required, required_show
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.clauses import with_clauses
from fauna.session.privileges.required import RequiredPrivileges, checked_when_run, nothing, on_server
from fauna.session.remote.limits import must_run_on_cluster
from fauna.session.state import State
from fauna.session.statements import set as set_statement
from fauna.session.statements import transaction
from fauna.session.status.session_counters import counted
from fauna.sql.parameter_substitution import filled
from fauna.sqltypes import MustMove

_WITH_WAIT: Final = (ast.AlterTable, ast.DropTable, ast.RenameTable, ast.TruncateTable)
_LOCK_TIMEOUTS: Final = ("lock_wait_timeout", "innodb_lock_wait_timeout")  # WAIT n and NOWAIT replace both
_LOCK_WAIT_S_MAX: Final = 31_536_000
# Statements whose parameters are substituted: they inspect their expressions, and are too rare to need reusable plans.
_FILLED = (*DDL_STATEMENTS, ast.Show, ast.Explain, ast.LoadData)
# Statements that keep the last statement's warnings, unless an expression of theirs reads a table.
_WITHOUT_TABLES: Final = frozenset({ast.SetStatement, ast.SetForStatement, ast.Do, ast.Use})
# Statements that `read_only` stops if the transaction has written.  A prepared XA transaction can always be committed.
_FREEING: Final = (ast.DropTable, ast.DropDatabase, ast.TruncateTable)
_COMMITS: Final = frozenset({ast.Commit, ast.XaPrepare, ast.XaCommit})
_ID_DIGITS_MAX: Final = 18
Run = Callable[[State, Any], Result | LocalInfile]


def _handler(module: str, function: str) -> Run:
    """Return a handler from a module of `fauna.session`, which is imported on first use."""
    return deferred.function(f"fauna.session.{module}", function)


def _replanned(run: Run) -> Run:
    """Return a handler that starts again after concurrent DDL, like a statement with a plan."""
    return lambda session, statement: session.guarded(lambda: run(session, statement))


class Kind(NamedTuple):
    """The handler and properties of a kind of statement.

    run           called with (session, syntax tree); the rest of the execution state is in `session.statement`
    requirements  derives the required privileges from the syntax tree; mandatory (see `privileges.required`)
    writes        a read-only server refuses it
    ends          it first commits the open transaction, which must not be an XA transaction
    long          it never runs on an event loop
    again         its warnings replace those of the last statement
    local         it writes only accounts, which a ledger does not take from its source
    """

    run: Run
    requirements: RequiredPrivileges
    writes: bool = False
    ends: bool = False
    long: bool = False
    again: bool = True
    local: bool = False


def run(session: State, statement: ast.Statement) -> Result | LocalInfile:
    """Run `statement`; raise error 1235 if it is not supported."""
    kind = KINDS.get(type(statement))
    if kind is None:
        raise unsupported(type(statement).__name__)
    if not isinstance(statement, _WITH_WAIT) or statement.wait_s is None:
        return _run_in_turn(session, statement, kind) if kind.writes else _run(session, statement, kind)
    values = session.variables.values
    before = {name: values[name] for name in _LOCK_TIMEOUTS}
    values.update(dict.fromkeys(_LOCK_TIMEOUTS, min(statement.wait_s, _LOCK_WAIT_S_MAX)))
    try:
        return _run_in_turn(session, statement, kind)
    finally:
        values.update(before)


def _run_in_turn(session: State, statement: ast.Statement, kind: Kind) -> Result | LocalInfile:
    if kind.writes and table_access.retires_table(statement):
        return table_access.in_turn(session, partial(_run, session, statement, kind))
    return _run(session, statement, kind)


def check_privileges(session: State, statement: ast.Statement) -> None:
    if session.security.granted_privileges is not None:
        must_hold(session, tuple(KINDS[type(statement)].requirements(session, statement)))


def _run(session: State, statement: ast.Statement, kind: Kind) -> Result | LocalInfile:
    running = session.statement
    if running.params and isinstance(statement, _FILLED):
        statement, running.params = filled(statement, dict(enumerate(running.params)), session.zone()), ()
    if session.client.read_scope or session.client.confined:
        from fauna.session.privileges import read_scope

        read_scope.must_allow_in_session(statement, has_token=session.client.read_scope)
    if session.remote is not None:
        must_run_on_cluster(statement)
        if kind.writes or isinstance(statement, ast.UnlockTables):
            session.remote.report_lost_locks()
    if kind.long and running.inline:
        raise MustMove
    if session.instance.audit.rules.on:
        hooks.stated(session, statement)
    if kind.writes:
        session.must_be_writable(local=kind.local or _sets_only_retention(statement))
    if kind.again:
        session.new_context(storing=False, keeps_warnings=type(statement) in _WITHOUT_TABLES)
    try:
        if kind.requirements is not nothing:
            check_privileges(session, statement)
        if kind.writes and table_access.is_restricted(session) and not session.client.applies_binlog:
            table_access.check_statement(session, statement, kind.requirements(session, statement))
    except SqlError:
        if kind.ends:
            _commit_before_refused(session, statement, kind)
        raise
    if type(statement) in _COMMITS or kind.ends and not kind.writes:
        table_access.check_commit(session)
    last_commit = session.transactions.last_commit
    before = last_commit.ticket
    result = _run_as_transaction(session, statement, kind) if kind.ends else kind.run(session, statement)
    if isinstance(result, Result) and result.durable is None and last_commit.ticket is not before:
        result.durable = last_commit.ticket  # a part of the statement has committed, as in ANALYZE UPDATE
    name = counted(statement)
    if name is not None:
        session.status_counters.counts[name] += 1
    if isinstance(result, Result) and result.columns and not session_state.is_call(statement):
        session.diagnostics.row_count = -1  # for any statement that returns rows
    return result


def _run_as_transaction(session: State, statement: ast.Statement, kind: Kind) -> Result | LocalInfile:
    """Run a statement with an implicit commit, which uses up SET TRANSACTION unless READ ONLY refuses the statement."""
    transactions = session.transactions
    if kind.writes and (transactions.next.is_read_only or not run_ddl.commits_first(session, statement)):
        return kind.run(session, statement)
    try:
        result = kind.run(session, statement)
    except SqlError:
        if kind.local:  # an account statement makes most of its checks before it commits
            _commit_before_refused(session, statement, kind)
        transactions.end_autocommit_read()
        raise
    transactions.end_autocommit_read()
    return result


def _commit_before_refused(session: State, statement: ast.Statement, kind: Kind) -> None:
    """Commit the open transaction: MariaDB does so before it checks such a statement's privileges and table locks."""
    transactions = session.transactions
    if not transactions.explicit or transactions.within or transactions.is_xa or session.is_held_read_only():
        return
    if (not kind.writes or run_ddl.commits_first(session, statement)) and (ended := transactions.commit()) is not None:
        ended.wait()


def _sets_only_retention(statement: ast.Statement) -> bool:
    if isinstance(statement, ast.AlterDatabase):
        return statement.retention is not None and statement == ast.AlterDatabase(statement.name, retention=statement.retention)
    if not isinstance(statement, ast.AlterTable) or statement.ignore or len(statement.actions) != 1:
        return False
    (action,) = statement.actions
    retention = action.options.retention if isinstance(action, ast.SetTableOptions) else None
    return retention is not None and action == ast.SetTableOptions(ast.TableOptions(retention=retention))


# ── short handlers ──


def _use(session: State, statement: ast.Use) -> Result:
    session.use(statement.database)
    if session.bodies.frame is not None:
        session.bodies.frame.used = session.database
    return session.done()


def _kill(session: State, statement: ast.Kill) -> Result:
    from fauna.session.evaluation import evaluate, plain_value

    value = plain_value(*evaluate(session, statement.connection))
    if isinstance(value, str) and value.isdecimal() and len(value) <= _ID_DIGITS_MAX:  # a driver has quoted the id
        value = int(value)
    if not isinstance(value, int):
        raise error("NO_SUCH_THREAD", value)
    may_kill_all = not lacks(session, RequiredPrivilege("CONNECTION ADMIN", instead=("SUPER",)))
    node = session.instance.node
    if node is not None and not node.is_local(value):
        if session.statement.inline:
            raise MustMove
        node.kill(value, None if may_kill_all else session.security.effective, query_only=statement.query_only)
        return session.done()
    owner = session.instance.sessions.owner(value)
    if owner is not None and owner != session.security.effective and not may_kill_all:
        raise error("KILL_DENIED", value)
    session.instance.sessions.kill(value, query_only=statement.query_only)
    return session.done()


def _do(session: State, statement: ast.Do) -> Result:
    """Compute the expressions in one query, so that a failure undoes what the functions of all of them have written."""
    from fauna.session.evaluation import evaluate_all

    if not statement.exprs:  # a prepared text that is only a comment
        return session.done()
    try:
        session.guarded(lambda: evaluate_all(session, statement.exprs))
    except SqlError as problem:
        reason = session.watch.stop_reason()
        if reason is None or problem.errno not in STOPPED or session.bodies.frame is not None:
            raise
        explicit = session.transactions.explicit
        session.transactions.statement_failed(problem)
        if explicit and not session.transactions.explicit:
            raise error("STOPPED_WITH_TRANSACTION", reason.message) from None
        session.diagnostics.context.warn_error(reason, "Error")  # as in MariaDB, an interrupted DO answers OK
    return session.done()


def _set_password(session: State, statement: ast.SetPassword) -> Result:
    from fauna.session.accounts import users

    if statement.settings is not None:
        set_statement.set_variables(session, statement.settings)
    return users.change_password(session, statement)


def _unsupported(session: State, statement: ast.Unsupported) -> Result:
    raise unsupported(statement.what)


def _define(session: State, statement: ast.Statement) -> Result:
    from fauna.session.accounts import dumped_system_tables

    if session.variables.values["sql_if_exists"] and hasattr(statement, "if_exists"):
        statement = replace(statement, if_exists=True)  # type: ignore[call-arg]
    if dumped_system_tables.defines(session, statement):
        return dumped_system_tables.skip_dump_ddl(session, statement)
    frees = isinstance(statement, _FREEING) or _sets_only_retention(statement)
    with session.storage.engine.space.freeing() if frees else nullcontext():
        result = session.guarded(lambda: run_ddl.run(session, statement))  # it may run a SELECT
    if isinstance(statement, ast.DropTable):
        from fauna.session.statements import lock_tables

        lock_tables.unlock_if_dropped(session)
    if isinstance(statement, ast.CreateDatabase) and session.dump.procedures:
        from fauna.session.accounts import dumped_procedures

        dumped_procedures.database_made(session, statement.name)
        result.warnings = session.diagnostics.context.warnings_count
    return result


def _alter_database(session: State, statement: ast.AlterDatabase) -> Result:
    result = _define(session, statement)
    if (statement.name or session.database) == session.database:
        session.adopt_database_collation()
    return result


def _create_routine(session: State, statement: ast.CreateProcedure) -> Result:
    from fauna.session.accounts import routine_grants

    name = statement.procedure.schema or session.database or "", statement.procedure.name
    before = session.storage.catalog.routine(statement.kind, *name)
    result = _define(session, statement)
    if before is None or not statement.if_not_exists:  # otherwise the routine may be another account's
        routine_grants.routine_made(session, statement)
    return result


def _drop_routine(session: State, statement: ast.DropProcedure) -> Result:
    from fauna.session.accounts import routine_grants

    result = _define(session, statement)
    routine_grants.routine_dropped(session, statement)
    return result


def _ddl(requirements: RequiredPrivileges, run: Run = _define) -> Kind:
    return Kind(run, with_clauses(requirements), writes=True, ends=True, long=True, again=False)


def _rebuilding(function: str, requirements: RequiredPrivileges) -> Kind:
    return Kind(_replanned(_handler("rebuild.statements", function)), requirements, writes=True, ends=True, long=True)


_CREATE_USER: Final = on_server("CREATE USER")


def _of_accounts(run: Run, requirements: RequiredPrivileges = _CREATE_USER) -> Kind:
    return Kind(run, with_clauses(requirements), writes=True, ends=True, long=True, local=True)


KINDS: Final[dict[type[ast.Statement], Kind]] = {
    # DDL
    ast.CreateTable: _ddl(required.create_table),
    ast.AlterTable: _ddl(required.alter_table),
    ast.DropTable: _ddl(required.drop_table),
    ast.TruncateTable: _ddl(required.truncate_table),
    ast.RenameTable: _ddl(required.rename_table),
    ast.CreateView: _ddl(required.create_view),
    ast.DropView: _ddl(required.drop_view),
    ast.CreateDatabase: _ddl(required.create_database),
    ast.AlterDatabase: _ddl(required.alter_database, _alter_database),
    ast.DropDatabase: _ddl(required.drop_database),
    ast.CreateSequence: _ddl(required.create_sequence),
    ast.DropSequence: _ddl(required.drop_sequence),
    ast.CreateProcedure: _ddl(required.create_routine, _create_routine),
    ast.DropProcedure: _ddl(required.drop_routine, _drop_routine),
    routine_ast.AlterRoutine: _ddl(required.alter_routine),
    trigger_ast.CreateTrigger: _ddl(required.create_trigger),
    trigger_ast.DropTrigger: _ddl(required.drop_trigger),
    event_ast.CreateEvent: _ddl(required.event, _handler("events.schedule", "define_event")),
    event_ast.AlterEvent: _ddl(required.event, _handler("events.schedule", "define_event")),
    event_ast.DropEvent: _ddl(required.event),
    policy_ast.CreatePolicy: _ddl(required.policy),
    policy_ast.AlterPolicy: _ddl(required.policy),
    policy_ast.DropPolicy: _ddl(required.policy),
    # transactions
    ast.StartTransaction: Kind(transaction.start, nothing, ends=True),
    ast.Commit: Kind(transaction.commit, nothing),
    ast.Rollback: Kind(transaction.rollback, nothing),
    ast.Savepoint: Kind(transaction.savepoint, nothing),
    ast.ReleaseSavepoint: Kind(transaction.release, nothing),
    ast.SetTransaction: Kind(transaction.set_transaction, required.set_transaction),
    ast.LockTables: Kind(_handler("statements.lock_tables", "lock_tables"), required.lock_tables, ends=True, long=True),
    ast.UnlockTables: Kind(_handler("statements.lock_tables", "unlock_tables"), nothing, long=True),
    ast.XaStart: Kind(_handler("statements.xa", "start"), nothing),
    ast.XaEnd: Kind(_handler("statements.xa", "end"), nothing),
    ast.XaPrepare: Kind(_handler("statements.xa", "prepare"), nothing, long=True),
    ast.XaCommit: Kind(_handler("statements.xa", "commit"), nothing, long=True),
    ast.XaRollback: Kind(_handler("statements.xa", "rollback"), nothing, long=True),
    ast.XaRecover: Kind(_handler("statements.xa", "recover"), nothing),
    # the session
    ast.SetStatement: Kind(set_statement.set_variables, checked_when_run),
    ast.SetForStatement: Kind(set_statement.set_for, checked_when_run),
    ast.Use: Kind(_use, checked_when_run),
    ast.Do: Kind(_do, checked_when_run, long=True),
    ast.PrepareStatement: Kind(_handler("statements.prepare", "prepare"), checked_when_run, again=False),
    ast.ExecuteStatement: Kind(_handler("statements.prepare", "execute"), checked_when_run, again=False),
    ast.ExecuteImmediate: Kind(_handler("statements.prepare", "execute"), checked_when_run, again=False),
    ast.DeallocateStatement: Kind(_handler("statements.prepare", "deallocate"), nothing, again=False),
    ast.CallProcedure: Kind(_handler("call.stored_procedures", "call"), checked_when_run, again=False),
    routine_ast.Compound: Kind(_handler("call.stored_procedures", "run_compound"), checked_when_run, again=False),
    # metadata
    ast.Show: Kind(_handler("statements.show", "show"), required_show.show, again=False),
    ast.Describe: Kind(_handler("statements.show", "show"), required_show.describe, again=False),
    ast.Explain: Kind(_replanned(_handler("explain.table", "explain")), checked_when_run, long=True),
    # rows
    ast.LoadData: Kind(_handler("statements.load_data", "start"), required.load_data, writes=True),
    ast.FlashbackTable: _rebuilding("tables_to_time", required.flashback_table),
    ast.FlashbackDatabase: _rebuilding("database_to_time", required.flashback_database),
    ast.UndropTable: _rebuilding("undrop_table", required.undrop_table),
    ast.UndropDatabase: _rebuilding("undrop_database", required.copy_database),
    ast.ForkDatabase: _rebuilding("fork", required.copy_database),
    ast.FlashbackTransaction: Kind(
        _replanned(_handler("flashback.transaction", "transaction")), checked_when_run, writes=True, ends=True, long=True
    ),
    # the server
    ast.AdminTables: Kind(
        _replanned(_handler("statements.table_maintenance", "admin_tables")), required.admin_tables, ends=True, long=True
    ),
    ast.Flush: Kind(_handler("statements.table_maintenance", "flush"), on_server("RELOAD"), ends=True, long=True),
    ast.Kill: Kind(_kill, checked_when_run),
    # accounts
    ast.SetPassword: Kind(_set_password, checked_when_run, writes=True, ends=True, long=True, local=True),
    account_ast.CreateUser: _of_accounts(_handler("accounts.users", "create_user")),
    account_ast.AlterUser: _of_accounts(_handler("accounts.users", "alter_user"), checked_when_run),
    account_ast.DropUser: _of_accounts(_handler("accounts.users", "drop_user")),
    account_ast.RenameUser: _of_accounts(_handler("accounts.users", "rename_user")),
    account_ast.CreateRole: _of_accounts(_handler("accounts.roles", "create_role"), required.create_role),
    account_ast.DropRole: _of_accounts(_handler("accounts.roles", "drop_role")),
    account_ast.Grant: _of_accounts(_handler("accounts.grants", "grant"), checked_when_run),
    account_ast.GrantProxy: _of_accounts(_handler("accounts.grants", "grant_proxy"), checked_when_run),
    account_ast.RevokeProxy: _of_accounts(_handler("accounts.grants", "revoke_proxy"), checked_when_run),
    account_ast.Revoke: _of_accounts(_handler("accounts.grants", "revoke"), checked_when_run),
    account_ast.RevokeAll: _of_accounts(_handler("accounts.grants", "revoke_all"), required.revoke_all),
    account_ast.GrantRole: _of_accounts(_handler("accounts.roles", "grant_role"), checked_when_run),
    account_ast.RevokeRole: _of_accounts(_handler("accounts.roles", "revoke_role"), checked_when_run),
    account_ast.SetDefaultRole: _of_accounts(_handler("accounts.roles", "set_default_role"), checked_when_run),
    account_ast.SetRole: Kind(_handler("accounts.roles", "set_role"), checked_when_run),
    ast.Unsupported: Kind(_unsupported, nothing),
}
"""The statement kinds, by the class of the syntax tree."""
