"""Checks of a statement against table locks and the global `read_only` variable."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NoReturn

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session.instance.table_locks import EVERYTHING, NO_TABLE, Accesses, TableKey
from fauna.sqltypes import MustWait
from fauna.ticket import TimedWait

if TYPE_CHECKING:
    from fauna.session.state import State

_WRITING: Final = frozenset({"INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER", "INDEX", "TRIGGER"})
_ROUTINES: Final = ("mysql", "proc")
# The only DDL statements that a session may run while it holds table locks.
_UNDER_LOCK: Final = frozenset({
    "CreateTable", "AlterTable", "DropTable", "TruncateTable", "CreateTrigger", "DropTrigger", "LoadData", "FlashbackTable",
})  # fmt: skip


def is_restricted(session: State) -> bool:
    """Tell whether a write has to be checked."""
    return session.table_locks.active or bool(session.instance.variables.values["read_only"])


def accesses_of_plan(session: State, requirements: RequiredPrivileges, *, writes: bool = False) -> dict[TableKey, bool]:
    """List the non-temporary tables of a plan. A view's table is never temporary, even if a temporary table has its name."""
    own = _without_temporaries(session, [*requirements.tables, *requirements.columns])
    return _accesses([*own, *[each for view in requirements.views for each in view.requirements]], writes=writes)


def _without_temporaries(session: State, requirements: Iterable[RequiredPrivilege]) -> list[RequiredPrivilege]:
    return [each for each in requirements if (each.database, each.table) not in session.temporaries.by_name]


def _accesses(requirements: Iterable[RequiredPrivilege], *, writes: bool = False) -> dict[TableKey, bool]:
    """List the tables in the required privileges; `writes` counts all of them as written."""
    found: dict[TableKey, bool] = {}
    for requirement in requirements:
        key = (requirement.database, requirement.table)
        if requirement.table and not requirement.routine:
            found[key] = found.get(key, writes) or requirement.privilege in _WRITING
    return found


def check_plan(session: State, requirements: RequiredPrivileges, *, writes: bool = False) -> None:
    """Check a query or a write.  writes: it locks the rows that it reads exclusively."""
    wanted = accesses_of_plan(session, requirements, writes=writes)
    for key in session.table_locks.reserved_by(session.client.connection_id) if session.transactions.within else ():
        if key in wanted:  # a function of CREATE TABLE … SELECT must not see the half-filled table
            raise error("NO_SUCH_TABLE", *key)
    if session.instance.is_ledger:
        _check_ledger_read(session, requirements, wanted)
    _check(session, wanted)


def _check_ledger_read(session: State, requirements: RequiredPrivileges, names: Iterable[TableKey]) -> None:
    """Refuse to read values that may not be those of a ledger's source. A historical query checks its own times."""
    past, statement, zone = session.instance.past, session.statement, session.current_scope().settings.time_zone
    for table in [session.storage.catalog.relation(*name) for name in names]:
        if not isinstance(table, Table) or past is None:
            continue
        if not (statement.past_states or statement.past_ranges) and (gap := past.gaps.at(table.id, CURRENT - 1)):
            raise error("IN_HISTORY_GAP", f"{gap}; try again when Follower_stale no longer lists {table.schema}.{table.name}")
        if table.time_zone and zone not in ("UTC", "+00:00"):
            required = [*requirements.columns, *[each for view in requirements.views for each in view.requirements]]
            read = {name for each in required if each[1:3] == (table.schema, table.name) for name in each.columns or ()}
            if any(each is not None and each.generated and not each.stored for each in map(table.column, read)):
                raise unsupported(f"a VIRTUAL column of {table.name} on a ledger, in a time_zone other than '+00:00'")


def check_statement(session: State, statement: ast.Statement, requirements: Iterable[RequiredPrivilege]) -> None:
    """Check a writing statement that has no plan."""
    wanted, is_ddl = _accesses(_without_temporaries(session, requirements)), retires_table(statement)
    if type(statement).__name__ in _UNDER_LOCK:
        named = None
        if isinstance(statement, ast.AlterTable):  # its new name and its parents need not be locked
            named = statement.table.schema or session.database or "", statement.table.name
        _check(session, wanted, named, is_ddl=is_ddl)
        return
    wanted = {NO_TABLE: True, **wanted}
    if isinstance(statement, ast.DropDatabase) or isinstance(statement, ast.CreateDatabase) and statement.or_replace:
        wanted[statement.name, ""] = True
    elif isinstance(statement, ast.FlashbackTransaction):
        wanted[EVERYTHING] = True
    held = session.table_locks.held_by(session.client.connection_id)
    if held is not None and held.get(_ROUTINES) and isinstance(statement, ast.CreateProcedure):
        request(session, wanted)  # a dump's rows of `mysql.proc` become routines while it holds that table
        return
    if held is not None and EVERYTHING not in held:
        raise error("LOCK_OR_ACTIVE_TRANSACTION")
    _check(session, wanted, is_ddl=is_ddl)


def retires_table(statement: ast.Statement) -> bool:
    """Tell whether the statement only renames, empties or drops tables, and so runs before the writes that waited with it."""
    if isinstance(statement, ast.AlterTable):
        return all(isinstance(action, ast.RenameTableTo) for action in statement.actions)
    return isinstance(statement, (ast.RenameTable, ast.TruncateTable, ast.DropTable))


def in_turn[T](session: State, run: Callable[[], T]) -> T:
    """Make one attempt at a statement that `retires_table`.  It keeps its turn through waits, except for rows: the
    transactions that hold those must be able to go on."""
    keeps = False
    try:
        return run()
    except MustWait as waiting:
        keeps = isinstance(waiting.ticket, TimedWait)
        raise
    finally:
        if not keeps:
            session.table_locks.end_turn(session.client.connection_id)


def check_commit(session: State) -> None:
    """Roll back and raise error 1290 if the transaction has written permanent tables before `read_only` was set."""
    transaction = session.transactions.current
    if transaction is None or not session.is_held_read_only() or not transaction.is_open:
        return
    tables = {table.physical for table in session.storage.catalog.tables()}
    if any(transaction.writer(shard).has_written_to(tables) for shard in transaction.written):
        if not session.transactions.is_xa:  # only XA statements end such a transaction
            session.transactions.rollback()
        raise error("OPTION_PREVENTS_STATEMENT", "--read-only")


def _check(session: State, wanted: dict[TableKey, bool], named: TableKey | None = None, *, is_ddl: bool = False) -> None:
    """Check the accesses.  Under LOCK TABLES all of these tables must be locked, or only `named` if that is given."""
    writes = [key for key, written in wanted.items() if written]
    if writes:
        session.must_pass_read_only()
    locks = session.table_locks
    if not locks.active:
        return
    held = locks.held_by(session.client.connection_id)
    if held is not None:
        _must_be_held(held, {key: wanted[key] for key in wanted if named in (None, key) and _obeys_locks(session, held, key)})
    _add_children(session, wanted, writes)
    request(session, wanted, is_ddl=is_ddl)


def _obeys_locks(session: State, held: Accesses, key: TableKey) -> bool:
    """Tell whether the session's own locks restrict its use of a table.

    The tables of a function need not be locked, and a trigger may write even one that is locked for reading."""
    if not session.transactions.within or EVERYTHING in held:
        return True
    return key in held and not any(body.surroundings.of_write for body in session.bodies.running)


def _must_be_held(held: Accesses, wanted: Accesses) -> None:
    for key, writes in wanted.items():
        if EVERYTHING in held:
            if writes:
                raise error("CANT_UPDATE_WITH_READLOCK")
        elif key not in held:
            raise error("TABLE_NOT_LOCKED", key[1])
        elif writes and not held[key]:
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", key[1])


def _add_children(session: State, wanted: dict[TableKey, bool], written: list[TableKey]) -> None:
    """Count the tables that foreign key actions may change as written."""
    while written:
        for child, key in session.storage.catalog.references_to(*written.pop()):
            if {key.on_delete, key.on_update} & {"CASCADE", "SET NULL"} and not wanted.get((child.schema, child.name)):
                wanted[child.schema, child.name] = True
                written.append((child.schema, child.name))


def request(
    session: State, wanted: Accesses, *, timeout_s: float | None = None, locking: bool = False, reserving: bool = False,
    is_ddl: bool = False,
) -> None:  # fmt: skip
    """Return if no other session's lock excludes the access; else undo the statement and raise MustWait."""
    watch, transactions = session.watch, session.transactions
    if timeout_s is None:
        timeout_s = float(session.variables.values["lock_wait_timeout"])
    timeout_s = watch.capped(timeout_s)
    current = None if locking else transactions.current
    wait = session.table_locks.request(
        session.client.connection_id, wanted, timeout_s, in_transaction=current is not None, locking=locking, is_ddl=is_ddl,
        reserving=reserving, overtakes=current is not None and current.holds_lock,
    )  # fmt: skip
    if wait is not None:
        _wait(session, wait)


def must_hold_no_locks(session: State) -> None:
    """Raise error 1192 under LOCK TABLES."""
    held = session.table_locks.held_by(session.client.connection_id)
    if held is not None and EVERYTHING not in held or session.remote is not None and session.remote.holds_table_locks:
        raise error("LOCK_OR_ACTIVE_TRANSACTION")


def await_writing(session: State, tables: Iterable[TableKey]) -> None:
    """Block until no other session's lock keeps this one from writing these tables."""
    _awaited(partial(_check, session, {NO_TABLE: True, **dict.fromkeys(tables, True)}))


def await_reservation(session: State, tables: Iterable[TableKey]) -> None:
    """Block until the session has a pending reservation that keeps others from writing these tables."""
    _awaited(partial(request, session, dict.fromkeys(tables, False), reserving=True))


def _awaited(attempt: Callable[[], None]) -> None:
    while True:
        try:
            return attempt()
        except MustWait as waiting:
            with suppress(SqlError):  # the next attempt raises it
                waiting.ticket.wait()


def _wait(session: State, wait: TimedWait) -> NoReturn:
    session.transactions.statement_failed()
    session.watch.stop_waiting = wait.interrupt
    if session.watch.interrupted:
        wait.interrupt()
    raise MustWait(wait)
