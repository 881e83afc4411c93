"""BEGIN, COMMIT, ROLLBACK, SAVEPOINT, SET TRANSACTION."""

from __future__ import annotations

from typing import Any

from fauna.errors import error
from fauna.parser import ast
from fauna.result import Result
from fauna.session.instance.table_locks import EVERYTHING
from fauna.session.state import State
from fauna.session.statements.set import assign_globals
from fauna.session.variables import global_changes
from fauna.shard.shard import Isolation
from fauna.sqltypes import MustMove, MustWait, Ticket


def _move_if_long(session: State) -> None:
    """Raise MustMove if ending the transaction would take too long for the event loop."""
    if session.statement.inline and session.transactions.takes_long:
        raise MustMove


def start(session: State, statement: ast.StartTransaction) -> Result:
    _move_if_long(session)
    remote = session.remote
    if remote is not None and session.statement.inline and (statement.consistent_snapshot or remote.holds_table_locks):
        raise MustMove
    ticket = session.transactions.commit()
    if remote is not None:
        remote.unlock_tables()
    if ticket is not None and not ticket.done() and statement.consistent_snapshot:
        raise MustWait(ticket)  # the commit is visible only then
    if session.table_locks.active:
        _release_table_locks(session, ticket)
    session.transactions.begin(read_only=statement.read_only, consistent_snapshot=statement.consistent_snapshot)
    result = session.done()
    result.durable = ticket
    return result


def _release_table_locks(session: State, committed: Ticket | None) -> None:
    """Release the locks of LOCK TABLES at BEGIN; the global read lock stays."""
    locks, number = session.table_locks, session.client.connection_id
    held = locks.held_by(number)
    if held is not None and EVERYTHING not in held:
        if committed is not None and not committed.done():
            raise MustWait(committed)
        locks.release(number)


def _complete(session: State, statement: ast.Commit | ast.Rollback, ended: tuple[Isolation | None, bool | None]) -> Result:
    """Apply AND CHAIN and RELEASE, or completion_type where the statement is silent.

    ended  the level and the access mode of the transaction that has ended"""
    transactions = session.transactions
    transactions.end_autocommit_read()
    default = session.variables.values["completion_type"]
    if statement.chain or statement.chain is None and default == "CHAIN":
        transactions.next.isolation, read_only = ended
        transactions.begin(read_only=read_only)
    if statement.release or statement.release is None and default == "RELEASE":
        session.disconnect()
        if session.bodies.frame is not None:
            session.watch.interrupt()  # no handler may continue the program
            raise error("CONNECTION_KILLED")
    return session.done()


def commit(session: State, statement: ast.Commit) -> Result:
    _move_if_long(session)
    ended = session.transactions.characteristics()
    ticket = session.transactions.commit()
    result = _complete(session, statement, ended)
    result.durable = ticket
    return result


def rollback(session: State, statement: ast.Rollback) -> Result:
    _move_if_long(session)
    if statement.savepoint is not None:
        session.transactions.rollback_to(statement.savepoint)
        session.temporaries.rolled_back()
        return session.done()
    ended = session.transactions.characteristics()
    session.transactions.rollback()
    return _complete(session, statement, ended)


def savepoint(session: State, statement: ast.Savepoint) -> Result:
    session.transactions.savepoint(statement.name)
    return session.done()


def release(session: State, statement: ast.ReleaseSavepoint) -> Result:
    session.transactions.release(statement.name)
    return session.done()


def set_transaction(session: State, statement: ast.SetTransaction) -> Result:
    if statement.scope is None:
        session.transactions.set_next(statement.isolation, statement.read_only)
        return session.done()
    if statement.scope == "GLOBAL" and session.instance.node is not None and session.statement.inline:
        raise MustMove
    new_globals: dict[str, Any] = {}
    isolation = statement.isolation and statement.isolation.replace(" ", "-")
    for name, value in (("transaction_isolation", isolation), ("transaction_read_only", statement.read_only)):
        if value is None:
            continue
        if statement.scope == "GLOBAL":
            new_globals.update(global_changes(name, value))
        else:
            session.variables.set(name, value)
            session.transactions.session_default_changed(name)
    assign_globals(session, new_globals)
    return session.done()
