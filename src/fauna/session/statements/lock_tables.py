"""LOCK TABLES, UNLOCK TABLES and the locks of FLUSH TABLES."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from fauna.catalog.schema import Table, View
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.query import QueryPlan
from fauna.result import Result
from fauna.session import table_access
from fauna.session.binding import bind_context
from fauna.session.instance.table_locks import EVERYTHING, Accesses, TableKey
from fauna.session.privileges.check import may_lock_views
from fauna.session.remote.table_locks import lock_clauses
from fauna.session.state import State
from fauna.session.system_tables import SYSTEM_TABLES
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.queries.query import find_relation
from fauna.sql.bind.security.row_policies import policies_for
from fauna.sql.bind.statement import bind_statement
from fauna.sqltypes import MustWait

_ALL_COLUMNS: Final = (ast.SelectItem(ast.Star(), None, "*"),)


def lock_tables(session: State, statement: ast.LockTables) -> Result:
    """Commit, release the session's table locks, and take the new ones together."""
    session.transactions.must_be_ordinary()
    held = session.table_locks.held_by(session.client.connection_id)
    if held is not None and EVERYTHING in held:  # the global read lock covers every READ lock
        if any(kind == "WRITE" for _, kind in statement.tables):
            raise error("CANT_UPDATE_WITH_READLOCK")
        return session.done()
    _commit(session)
    if held is not None:
        session.table_locks.release(session.client.connection_id)
    if session.remote is not None:
        session.remote.unlock_tables()
    wanted = _named_tables(session, statement)
    if any(wanted.values()):
        session.must_pass_read_only()
    _acquire(session, wanted, statement)
    return session.done()


def lock_for_flush(session: State, statement: ast.Flush) -> None:
    """Take the read locks of FLUSH TABLES … WITH READ LOCK or FOR EXPORT: on the named tables, or else on everything."""
    held = session.table_locks.held_by(session.client.connection_id)
    if held is not None and (EVERYTHING not in held or statement.tables) or _holds_remote_locks(session):
        raise error("LOCK_OR_ACTIVE_TRANSACTION")
    if held is None:
        _commit(session)
        named = ast.LockTables(tuple([(ast.NamedTable(name), "READ") for name in statement.tables]))
        _acquire(session, _named_tables(session, named) if statement.tables else {EVERYTHING: False}, named)


def unlock_tables(session: State, statement: ast.UnlockTables) -> Result:
    """Release the session's table locks; that commits, unless it held only the global read lock."""
    held = session.table_locks.held_by(session.client.connection_id)
    if held is not None and EVERYTHING not in held or _holds_remote_locks(session):
        _commit(session)
    if session.remote is not None:
        session.remote.unlock_tables()
    session.table_locks.release(session.client.connection_id)
    return session.done()


def unlock_if_dropped(session: State) -> None:
    """Leave LOCK TABLES mode once the last locked table has been dropped."""
    held = session.table_locks.held_by(session.client.connection_id)
    if not held or EVERYTHING in held:
        return
    if not any(key in SYSTEM_TABLES or session.storage.catalog.relation(*key) for key in held):
        unlock_tables(session, ast.UnlockTables())


def _holds_remote_locks(session: State) -> bool:
    return session.remote is not None and session.remote.holds_table_locks


def _commit(session: State) -> None:
    """Commit and wait: the next lock holder must see the commit, which is visible only once durable."""
    transactions = session.transactions
    if transactions.current is not None and not transactions.explicit:
        return  # a retry keeps the statement's own transaction, which reports the timeout or KILL of its wait
    ticket = transactions.commit()
    if ticket is not None:
        ticket.wait()


def _named_tables(session: State, statement: ast.LockTables) -> dict[TableKey, bool]:
    """Resolve the names; a view stands for itself and the tables that it reads."""
    wanted: dict[TableKey, bool] = {}
    aliases: set[TableKey] = set()
    for named, kind in statement.tables:
        schema, name = named.table.schema or session.database, named.table.name
        if schema is None:
            raise error("NO_DB")
        if (schema, named.alias or name) in aliases:
            raise error("NONUNIQ_TABLE", named.alias or name)
        aliases.add((schema, named.alias or name))
        system = session.catalog.system_schema(schema)
        is_system = (system, name.lower()) in SYSTEM_TABLES or schema == "mysql" and name in session.dump.columns
        relation = None if is_system else find_relation(session.catalog, schema, name)
        if isinstance(relation, Table) and relation.temporary:
            continue
        for key in _with_base_tables(session, (schema, name), relation, checked=True):
            wanted[key] = wanted.get(key, False) or kind == "WRITE"
    _add_policy_tables(session, wanted)
    return wanted


def _with_base_tables(session: State, key: TableKey, relation: object, *, checked: bool = False) -> list[TableKey]:
    if not isinstance(relation, View):
        return [key]
    query = ast.QueryStatement(ast.Select(_ALL_COLUMNS, ast.NamedTable(ast.TableName(schema=key[0], name=key[1]))))
    context = replace(bind_context(session, SlotTypes()), catalog=session.scope.catalog)  # no temporary table hides the view
    plan = bind_statement(context, query)
    assert isinstance(plan, QueryPlan)
    if checked:
        may_lock_views(session, plan.requirements)
    return [key, *table_access.accesses_of_plan(session, plan.requirements)]


def _add_policy_tables(session: State, wanted: dict[TableKey, bool]) -> None:
    """Add READ locks on what the row policies of the wanted tables read."""
    catalog, pending = session.storage.catalog, list(wanted)
    while pending:
        table = catalog.relation(*pending.pop())
        if not isinstance(table, Table) or not table.row_security.enabled:
            continue
        for named in _read_by_policies(session, table):
            for key in _with_base_tables(session, named, catalog.relation(*named)):
                if key not in wanted and catalog.relation(*key) is not None:
                    wanted[key] = False
                    pending.append(key)


def _read_by_policies(session: State, table: Table) -> Iterator[TableKey]:
    """Yield the tables and views in the policies that hold for the session."""
    subject, parse = session.security.subject(), bind_context(session, SlotTypes()).parse_view
    for command in ("SELECT", "INSERT", "UPDATE", "DELETE"):
        for text in [text for policy in policies_for(subject, table, command) or () for text in policy.texts]:
            named = [node.table for node in walk(parse(f"SELECT {text}")) if isinstance(node, ast.NamedTable)]
            yield from [(each.schema or table.schema, each.name) for each in named]


def _acquire(session: State, wanted: Accesses, statement: ast.LockTables) -> None:
    """Wait for other table locks, then for the transactions that have locked rows of these tables."""
    locks, number = session.table_locks, session.client.connection_id
    timeout_s = statement.wait_s if statement.wait_s is not None else float(session.variables.values["lock_wait_timeout"])
    timeout_s = session.watch.capped(timeout_s)
    if session.remote is not None:
        session.remote.lock_tables(lock_clauses(session.storage.catalog, wanted, statement, session.database), timeout_s)
        return
    try:
        table_access.request(session, wanted, timeout_s=timeout_s, locking=True)
        if session.instance.is_read_only:
            locks.grant(number)
        else:
            _drain(session, wanted, timeout_s)
    except MustWait:
        raise
    except BaseException:
        locks.release(number)
        raise


def _drain(session: State, wanted: Accesses, timeout_s: float) -> None:
    storage = session.storage
    transaction = session.transactions.for_definition()
    transaction.lock_wait_timeout_s = timeout_s
    transaction.lock()
    tables = [
        table.physical for table in storage.catalog.tables() if EVERYTHING in wanted or (table.schema, table.name) in wanted
    ]
    transaction.lock_tables(tables)
    transaction.redefined.update(tables)
    session.table_locks.grant(session.client.connection_id)
    # A writer that has passed its check finds another catalog, and is planned and checked again.
    storage.change_catalog(replace)
    session.transactions.end_statement()
