"""DDL execution: a statement is planned and run in an exclusive transaction, which also writes the catalog rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from fauna.access.secrets.hashes import HashesPending
from fauna.catalog import difference
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.schema import Sequence as SqlSequence
from fauna.ddl.plan_ddl import plan_ddl
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.parser.ast.events import AlterEvent, CreateEvent, DropEvent
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.context import StatementContext
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.plan.writing import InsertPlan
from fauna.result import Result
from fauna.session import run_plans, table_access
from fauna.session.audit import hooks
from fauna.session.binding import bind, bind_context
from fauna.session.ddl import lost_temporary_tables, temporary_files
from fauna.session.privileges.check import hide_values, must_hold, must_keep_masks
from fauna.session.privileges.definers import definer_of, note_missing, with_kept_clauses
from fauna.session.statements.hash_wait import awaited
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import ExclusiveTransaction, Transaction, waited
from fauna.sql.bind.context import SlotTypes
from fauna.sqltypes import MustMove, MustWait

if TYPE_CHECKING:
    from fauna.ddl.planned import DdlPlan
    from fauna.session.ddl.cluster_catalog import Claim
    from fauna.session.ddl.online_ddl import OnlineDdl
    from fauna.session.state import State

# With this many tables, adding a column copies the table: SQLite's reload of the schema would take longer than the copy.
_MANY_TABLES = 50
_ROWS_COPIED_MAX = 100
_OF_EVENTS = (CreateEvent, AlterEvent, DropEvent, ast.DropDatabase)
_CHILDREN_COPIED_MAX = 8  # child tables whose foreign key triggers are recreated


def run(session: State, statement: ast.Statement) -> Result:
    """Commit the open transaction and run a DDL statement atomically."""
    from fauna.sql.bind.secrets.messages import checks_plaintext

    if session.statement.inline:
        raise MustMove
    temporary = _temporary(session, statement)
    ends_transaction = commits_first(session, statement)
    if ends_transaction:
        _commit_open_transaction(session, statement, temporary=temporary)
    if isinstance(statement, ast.AlterTable):
        altered = session.catalog.relation(*_key(session, statement.table))
        if isinstance(altered, Table) and checks_plaintext(altered):
            hide_values(session)
    define = partial(_run, session, statement, temporary=temporary, ends_transaction=ends_transaction)
    if not isinstance(statement, ast.CreateTable) or statement.query is None:
        return define()
    if not (temporary and _changes_nothing(session, statement)):
        _check_sources(session, statement.query)
    cluster = session.instance.cluster
    if temporary or cluster is None and len(session.storage.shards) == 1:
        return define()
    # The table is committed before its rows. The reservation is pending at first: a table that it replaces may be in use.
    table_access.request(session, {_key(session, statement.table): True}, reserving=True)
    try:
        with cluster.reserving() if cluster is not None else nullcontext() as claim:
            return define(claim=claim)
    finally:
        session.table_locks.end_reservation(session.client.connection_id)


def _check_sources(session: State, query: ast.Query) -> None:
    if session.table_locks.active:
        table_access.check_plan(session, bind(session, ast.QueryStatement(query)).requirements)


def _key(session: State, name: ast.TableName) -> tuple[str, str]:
    return name.schema or session.database or "", name.name


def _run(
    session: State, statement: ast.Statement, *, temporary: bool, ends_transaction: bool, claim: Claim | None = None
) -> Result:
    if not temporary and session.instance.cluster is not None:
        on_cluster = session.instance.cluster.define(session, statement, partial(_plan_on_cluster, session), claim)
        if on_cluster.commits:
            return _finish_on_cluster(session, statement, on_cluster)
    if temporary and _changes_nothing(session, statement):  # so it needs no lock, and leaves the transaction as it is
        if session.transactions.is_read_only:
            raise error("READ_ONLY_TRANSACTION")
        _plan_without_rows(session, statement, session.storage.catalog)
        return session.done()
    if temporary:
        session.transactions.must_open_tables()
        if session.transactions.is_xa and session.remote is not None:
            raise unsupported("CREATE and DROP TEMPORARY TABLE in an XA transaction on a cluster")
    attempt = partial(_run_locked, session, statement, temporary=temporary, ends_transaction=ends_transaction)
    if temporary:
        is_outside = _is_outside_transactions(session, statement, ends_transaction=ends_transaction)
        try:
            with session.transactions.keeping_next() if is_outside else nullcontext():
                if session.remote is None and isinstance(statement, (ast.CreateTable, ast.DropTable)):
                    return _define_temporary(session, statement, joins=not (is_outside or ends_transaction))
                return attempt(None)
        except SqlError, EngineError:
            if ends_transaction and session.transactions.explicit and not session.transactions.within:
                session.transactions.rollback()  # with autocommit off, the statement has begun this one itself
            raise
    online = _online(session, statement)
    return attempt(None) if online is None else online.run(attempt)


def _define_temporary(session: State, statement: ast.CreateTable | ast.DropTable, *, joins: bool) -> Result:
    """Run CREATE or DROP TEMPORARY TABLE, which no rollback undoes.  Only the rows of a SELECT belong to the transaction."""
    transactions = session.transactions
    transaction = transactions.for_writing() if joins else None
    context = session.new_context(storing=True)
    plan = _plan(session, statement, session.storage.catalog, context, lambda table: False)
    new = [table for name, table in plan.temporaries.items() if session.temporaries.by_name.get(name) is not table]
    dropped = [table for name, table in session.temporaries.by_name.items() if plan.temporaries.get(name) is not table]
    temporary_files.create(session, plan.script if new else (), dropped)
    affected = insert_id = 0
    try:
        if plan.fill is not None and transaction is not None:
            session.executor.lock(transaction)
            affected, insert_id = _fill(session, transaction, plan)
    except BaseException:
        temporary_files.leave(session, new)
        raise
    durable = transactions.end_statement()
    _take_over(session, plan)
    temporary_files.leave(session, dropped)
    temporary_files.remove_left(session)
    info = f"Records: {affected}  Duplicates: 0  Warnings: {context.warnings_count}"
    result = session.done(affected=affected, insert_id=insert_id, info=info if _counts_records(statement) else "")
    result.durable = durable
    return result


def _is_outside_transactions(session: State, statement: ast.Statement, *, ends_transaction: bool) -> bool:
    """Tell whether DDL on a temporary table neither joins nor begins a transaction: it writes no rows, and none is open."""
    transactions = session.transactions
    fills = isinstance(statement, ast.CreateTable) and statement.query is not None
    return not (fills or ends_transaction or transactions.explicit or transactions.within or transactions.is_read_only)


def _online(session: State, statement: ast.Statement) -> OnlineDdl[Any] | None:
    """Return the state of a statement that may do its long work in shadow tables."""
    if session.transactions.within or session.instance.is_ledger:
        return None
    if isinstance(statement, ast.AlterTable):
        from fauna.session.ddl.online_alter import OnlineAlter

        return OnlineAlter(session, statement)
    if isinstance(statement, ast.CreateTable) and statement.query is not None and session.remote is None:
        from fauna.session.ddl.online_create import OnlineCreate

        return OnlineCreate(session, statement)
    return None


def commits_first(session: State, statement: ast.Statement) -> bool:
    """Return whether DDL commits the open transaction.  On temporary tables, only CREATE and DROP TEMPORARY do not."""
    is_plain_drop = isinstance(statement, ast.DropTable) and not statement.temporary and not session.transactions.within
    always = isinstance(statement, (ast.AlterTable, ast.TruncateTable, CreateTrigger))
    return always or is_plain_drop or not _temporary(session, statement)


def _run_locked(
    session: State, statement: ast.Statement, online: OnlineDdl[Any] | None, *, temporary: bool, ends_transaction: bool
) -> Result:
    """Lock the shards, then plan, run and commit the statement."""
    from fauna.session.ddl import cross_shard_keys
    from fauna.sql.distribute.place import spread_of

    joins = (
        temporary
        and session.remote is not None
        and not _is_outside_transactions(session, statement, ends_transaction=ends_transaction)
    )
    transaction = (
        cast(ExclusiveTransaction, session.transactions.for_writing()) if joins else session.transactions.for_definition()
    )
    transaction.lock_wait_timeout_s = min(transaction.lock_wait_timeout_s, float(session.variables.values["lock_wait_timeout"]))
    transaction.lock()
    if session.remote is not None:
        lost_temporary_tables.make_missing(session, transaction.writer(SINGLE_SHARD))
    context = session.new_context(storing=True)
    is_cheap = partial(_is_cheap_to_copy, session, transaction)
    plan = _plan(session, statement, session.storage.catalog, context, is_cheap, online.copy_id if online is not None else 0)
    if session.transactions.within and not plan.commits:
        plan = _emptying(session, plan)
    shards = range(len(session.storage.shards)) if plan.commits else (SINGLE_SHARD,)
    sequence = _altered_sequence(session, statement)
    if sequence is not None:
        plan = replace(plan, script=(*session.instance.numbers.sequences.release(sequence.id), *plan.script))

    def publish() -> None:
        """Publish the new catalog.  The locks must be held, or it could replace a later catalog."""
        counters, temporaries = session.instance.numbers.auto_increments, session.temporaries.by_name
        counters.forget(session.storage.catalog, plan.catalog)
        counters.forget_tables([table for name, table in temporaries.items() if plan.temporaries.get(name) is not table])
        if plan.commits:
            session.storage.publish(plan.catalog)
        if sequence is not None:
            session.instance.numbers.sequences.forget(sequence.id)

    if plan.commits:
        transaction.published = publish
    cross_shard_keys.check(session.storage.catalog, plan.catalog)
    if online is not None:
        online.prepare(plan, transaction)
    read = 0  # source rows of a copy in which IGNORE may skip rows
    lost = difference.lost_tables(session.storage.catalog, plan.catalog) if plan.count_rows else []
    counted = shards[:1] if any(spread_of(session.storage.catalog, table) == "BROADCAST" for table in lost) else shards
    if plan.ordered_copy is not None and not context.strict:
        read = _count(transaction, f"SELECT count(*) FROM {plan.ordered_copy.old.physical}", counted)
    with online.running_script() if online is not None else nullcontext():
        _run_script(session, transaction, plan, shards)
    if session.with_ddl is not None:
        session.with_ddl(transaction.writer(SINGLE_SHARD), plan.catalog)
    affected = _count(transaction, plan.count_rows, counted) if plan.count_rows else plan.affected_rows
    skipped = max(read - affected, 0) if plan.count_rows else 0
    affected += skipped
    if plan.fill is not None and len(shards) > 1:
        return _fill_over_shards(session, statement, plan)
    insert_id = 0
    if plan.fill is not None:
        affected, insert_id = _fill(session, transaction, plan, online)
    if not plan.commits:
        publish()
        if session.remote is not None:
            lost_temporary_tables.keep_counters(session, plan, transaction)
            session.temporaries.uncommitted = True
    commits = (plan.commits or ends_transaction) and session.transactions.explicit
    with session.storage.publishing if plan.commits else nullcontext():
        durable = session.transactions.commit() if commits else session.transactions.end_statement()
    if isinstance(statement, _OF_EVENTS):
        session.instance.event_runs.changed()
    _take_over(session, plan)
    info = f"Records: {affected}  Duplicates: {skipped}  Warnings: {context.warnings_count}"
    result = session.done(affected=affected, insert_id=insert_id, info=info if _counts_records(statement) else "")
    result.durable = durable
    return result


def _altered_sequence(session: State, statement: ast.Statement) -> SqlSequence | None:
    if not isinstance(statement, ast.CreateSequence) or not statement.alter:
        return None
    found = session.storage.catalog.relation(*_key(session, statement.sequence))
    return found if isinstance(found, SqlSequence) else None


def _commit_open_transaction(session: State, statement: ast.Statement, *, temporary: bool) -> None:
    session.transactions.must_be_ordinary()
    if not temporary:
        session.transactions.must_be_outermost()
    if session.transactions.explicit:
        _refuse_early(session, statement)
        ended = session.transactions.commit()
        if ended is not None:
            ended.wait()
    if session.transactions.next.is_read_only and not temporary:
        raise error("READ_ONLY_TRANSACTION")


def _refuse_early(session: State, statement: ast.Statement) -> None:
    """Raise the errors that precede the implicit commit.  Any other recurs when the statement is planned under its locks."""
    from fauna.session.ddl.early_errors import is_early

    try:
        _plan_without_rows(session, statement, session.storage.catalog)
    except SqlError as problem:
        if is_early(problem, statement):
            raise


def _plan_without_rows(session: State, statement: ast.Statement, draft: Catalog) -> DdlPlan:
    return _plan(session, statement, draft, session.new_context(storing=True), lambda table: False)


def _plan_on_cluster(session: State, statement: ast.Statement, draft: Catalog) -> DdlPlan:
    """Plan on the latest stored catalog, in which tables may have been reserved since the statement was checked."""
    plan, reserved = _plan_without_rows(session, statement, draft), session.table_locks.reserved
    if reserved and (changed := {(each.schema, each.name) for each in difference.lost_tables(draft, plan.catalog)} & reserved):
        table_access.request(session, dict.fromkeys(changed, True))
    if isinstance(statement, ast.CreateTable) and statement.query is not None and reserved - {_key(session, statement.table)}:
        _check_sources(session, statement.query)
    return plan


def _finish_on_cluster(session: State, statement: ast.Statement, plan: DdlPlan) -> Result:
    """Bring the session in line with a statement that the cluster's catalog has committed."""
    if plan.fill is not None:
        result = _fill_over_shards(session, statement, plan)
        hooks.committed_on_cluster(session)
        return result
    hooks.committed_on_cluster(session)
    _take_over(session, plan)
    info = f"Records: {plan.affected_rows}  Duplicates: 0  Warnings: {session.diagnostics.context.warnings_count}"
    return session.done(affected=plan.affected_rows, info=info if _counts_records(statement) else "")


def _follow_database(session: State, plan: DdlPlan) -> None:
    """Take the plan's current database.  A session that has dropped its own falls back to the server's character set."""
    if plan.database is None and session.database is not None:
        values = session.variables.values
        values["collation_database"] = values["collation_server"]
        values["character_set_database"] = values["character_set_server"]
    session.database = plan.database
    session.scope_changed()


def _take_over(session: State, plan: DdlPlan) -> None:
    """Give the session the plan's temporary tables and current database."""
    session.temporaries.by_name = dict(plan.temporaries)
    session.variables.schema_chosen = session.variables.schema_chosen or session.database != plan.database
    _follow_database(session, plan)


def _plan(
    session: State, statement: ast.Statement, catalog: Catalog, context: StatementContext, is_cheap: Callable[[Table], bool],
    copy_id: int = 0,
) -> DdlPlan:  # fmt: skip
    """Plan the statement, and put its warnings into `context`."""
    from fauna.ddl.planned import STRICT_MODES
    from fauna.session.ddl.ddl_context import ddl_context, view_columns
    from fauna.session.ddl.stored_expressions import independent_of_session

    planning = replace(ddl_context(session), is_cheap_to_copy=is_cheap, copy_id=copy_id)
    if isinstance(statement, ast.AlterTable) and statement.ignore:
        context.strict = False
        planning = replace(planning, sql_mode=planning.sql_mode - STRICT_MODES)
    context.null_fails = context.strict
    statement = independent_of_session(statement, session.current_scope().settings)
    if isinstance(statement, ast.CreateView):
        statement = with_kept_clauses(session, statement)
    if isinstance(statement, (ast.CreateView, ast.CreateProcedure, CreateTrigger, CreateEvent, AlterEvent)):
        columns_of = partial(view_columns, session, statement)
        planning = replace(planning, user=definer_of(session, statement.definer), select_columns=columns_of)
    plan = plan_ddl(statement, catalog, planning)
    if isinstance(statement, (ast.CreateProcedure, CreateTrigger, CreateEvent)) and statement.definer is not None:
        note_missing(session, "@".join(planning.user))
    if isinstance(statement, ast.CreateProcedure) and statement.returns:
        from fauna.sql.bind.expressions.functions import is_built_in

        if is_built_in(statement.procedure.name.upper()):
            context.warn("NATIVE_FCT_NAME_COLLISION", statement.procedure.name, level="Note")
    for warning in plan.warnings:
        context.add(warning)
    return plan


def _run_script(session: State, transaction: ExclusiveTransaction, plan: DdlPlan, shards: Sequence[int]) -> None:
    from fauna.session.ddl import cross_shard_keys
    from fauna.session.ddl.on_shards import run_on_shards

    try:
        with session.hashes.ahead() if plan.hashes and plan.commits else nullcontext():
            run_on_shards(session.storage, transaction, plan, shards, session.catalog)
        cross_shard_keys.find_duplicates(session, transaction, plan.catalog)
        cross_shard_keys.find_orphans(session, transaction, plan.catalog)
    except HashesPending:
        session.transactions.rollback()
        raise awaited(session) from None
    session.hashes.forget()
    if session.statement.note is not None:
        hooks.sealed(session)


def _emptying(session: State, plan: DdlPlan) -> DdlPlan:
    """Have the script delete the rows of the temporary tables that it drops, on a query node.

    SQLite drops no table while the statement that called a function is reading on the same connection."""
    kept = {table.physical for table in plan.temporaries.values()}
    dropped = [table.physical for table in session.temporaries.by_name.values() if table.physical not in kept]
    emptying = {f"DROP TABLE {table}": f"DELETE FROM {table} WHERE 1" for table in dropped}
    return replace(plan, script=tuple([(emptying.get(sql, sql), params) for sql, params in plan.script]))


def _count(transaction: Transaction, sql: str, shards: Sequence[int]) -> int:
    counts = [list(transaction.writer(shard).lookup(sql)) for shard in shards]
    return sum([int(rows[0][0]) for rows in counts])  # type: ignore[arg-type, misc]


def _counts_records(statement: ast.Statement) -> bool:
    """Return whether the result reports the number of copied rows, even if it is zero."""
    if isinstance(statement, ast.AlterTable):
        return not all(isinstance(action, ast.RenameTableTo) for action in statement.actions)
    return isinstance(statement, ast.CreateTable) and statement.query is not None


def _is_cheap_to_copy(session: State, transaction: Transaction, table: Table) -> bool:
    from fauna.sql.distribute.place import is_spread

    catalog = session.storage.catalog
    if catalog.tables_count < _MANY_TABLES or len(catalog.children_of(table)) > _CHILDREN_COPIED_MAX:
        return False
    shards = range(len(session.storage.shards)) if is_spread(catalog, table) else (SINGLE_SHARD,)
    more = f"SELECT 1 FROM {table.physical} LIMIT 1 OFFSET {_ROWS_COPIED_MAX}"
    return not any(transaction.writer(shard).lookup(more).fetch(1) for shard in shards)


def _fill_over_shards(session: State, statement: ast.Statement, plan: DdlPlan) -> Result:
    """Run CREATE TABLE … SELECT on several shards or a cluster: commit the table, then fill it in a second transaction.

    The table is dropped before any exception leaves.
    After a crash between the two transactions, a cluster drops the table, and embedded shards keep it empty."""
    assert isinstance(statement, ast.CreateTable)
    session.table_locks.grant_reservation(session.client.connection_id)
    session.transactions.commit() if session.transactions.explicit else session.transactions.end_statement()
    _follow_database(session, plan)
    try:
        affected, insert_id = waited(partial(_fill_committed, session, plan))
        durable = session.transactions.commit() if session.transactions.explicit else session.transactions.end_statement()
    except BaseException:
        session.transactions.rollback()
        with nullcontext() if session.instance.cluster is None else suppress(SqlError):  # a cluster's recovery drops it too
            _drop_unfilled(session, statement.table, plan)
        raise
    if durable is not None:
        durable.wait()  # the reservation lasts until the rows are visible
    info = f"Records: {affected}  Duplicates: 0  Warnings: {session.diagnostics.context.warnings_count}"
    result = session.done(affected=affected, insert_id=insert_id, info=info)
    result.durable = durable
    return result


def _fill_committed(session: State, plan: DdlPlan) -> tuple[int, int]:
    transaction = session.transactions.for_writing()
    try:
        transaction.lock()
        return _fill(session, transaction, plan)
    except MustWait:
        session.transactions.pause(retried=True)
        raise


def _drop_unfilled(session: State, name: ast.TableName, plan: DdlPlan) -> None:
    """Drop the base table, not a temporary one that hides it, and wait until that is visible.

    The name may belong to another table by now, if the reservation was revoked or a query node of an older release ignored it."""
    if session.instance.cluster is not None:
        session.instance.cluster.refresh()
    made, found = (catalog.relation(*_key(session, name)) for catalog in (plan.catalog, session.storage.catalog))
    if not (isinstance(made, Table) and isinstance(found, Table) and found.id == made.id):
        return
    session.watch.clear()  # the interruption of the statement must not stop its cleanup
    temporaries, session.temporaries.by_name = session.temporaries.by_name, {}
    session.scope_changed()
    try:
        dropped = waited(partial(run, session, ast.DropTable((name,))))
    finally:
        session.temporaries.by_name = temporaries
        session.scope_changed()
    if dropped.durable is not None:
        dropped.durable.wait()


def _temporary(session: State, statement: ast.Statement) -> bool:
    """Return whether the statement affects only temporary tables, and so commits nothing."""
    if isinstance(statement, (ast.CreateTable, ast.DropSequence)):
        return statement.temporary
    if isinstance(statement, ast.DropTable):
        return statement.temporary or bool(statement.tables) and all(_is_temporary(session, t) for t in statement.tables)
    named = getattr(statement, "table", None)
    return isinstance(named, ast.TableName) and _is_temporary(session, named)


def _changes_nothing(session: State, statement: ast.Statement) -> bool:
    """Return whether a statement that says TEMPORARY can only give a note or an error."""
    if isinstance(statement, ast.CreateTable):
        return statement.if_not_exists and _is_temporary(session, statement.table)
    if isinstance(statement, ast.DropTable):
        return not any(_is_temporary(session, table) for table in statement.tables)
    return isinstance(statement, ast.DropSequence)


def _is_temporary(session: State, name: ast.TableName) -> bool:
    return _key(session, name) in session.temporaries.by_name


def _fill(session: State, transaction: Transaction, plan: DdlPlan, online: OnlineDdl[Any] | None = None) -> tuple[int, int]:
    """Run the INSERT of CREATE TABLE … SELECT against the new catalog. Return the row count and the insert id."""
    from fauna.session import locking_reads
    from fauna.sql.bind.queries.inner_locks import inner_locks
    from fauna.sql.bind.writes.insert import InsertBinder

    assert plan.fill is not None
    catalog = plan.catalog.with_temporaries(plan.temporaries)
    context = bind_context(session, SlotTypes())
    context.catalog = plan.catalog if plan.commits else catalog
    binder = InsertBinder(context, plan.fill)  # targets the new table, even if a temporary one hides it
    # The query sees only the temporary tables that already exist, so the new one does not hide a source of the same name.
    earlier = {name: table for name, table in plan.temporaries.items() if name in session.temporaries.by_name}
    context.catalog = plan.catalog.with_temporaries(earlier)
    context.statement, context.locking.collects = plan.fill, True
    insert = binder.bind()
    assert isinstance(insert, InsertPlan)
    if session.security.audited:
        for requirement in context.needed.found().each():
            if requirement.privilege == "SELECT":
                hooks.read(session, requirement.database, requirement.table)
    insert = replace(insert, requirements=RequiredPrivileges((), (), (), calls=bool(context.needed.functions)))
    must_hold(session, [requirement for requirement in context.needed.columns if requirement.privilege == DECRYPT])
    must_keep_masks(session, context.needed.hashes.copies)
    statement = session.new_context(storing=True)
    for condition, *parts in insert.notes:
        statement.warn(condition, *parts)
    if insert.ignore:
        statement.strict = False
    statement.null_fails = statement.strict
    locks = inner_locks(context)
    if online is not None and not (locks or context.needed.hashes.any or context.needed.sequences):
        copied = online.filled(plan, insert, transaction)
        if copied is not None:
            return copied, 0
    run = run_plans.run_of(session, transaction, statement)
    run = replace(run, explain=partial(run_plans.explain, session, catalog=catalog))
    if locks:
        run = locking_reads.with_parts_locked(session, run, locks, ())
    with session.hashes.at_once():
        counts = session.executor.insert(run, [(insert, ((),))], ())
    run_plans.keep_generated_id(session, insert, statement, counts)
    return counts.affected, counts.insert_id


def drop_temporaries(session: State) -> None:
    """Drop the temporary tables of a closing session."""
    tables = list(session.temporaries.by_name.values())
    if tables or session.remote is not None:
        session.temporaries.by_name = {}
    temporary_files.leave(session, tables)
    if session.remote is not None:
        session.remote.reset()
    elif not session.instance.sessions.closing:
        temporary_files.remove_left(session)
