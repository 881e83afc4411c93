"""The fast path for a repeated autocommit INSERT in an embedded database, from its Python values to the commit."""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING, Any

from fauna.catalog.schema import Table
from fauna.errors import SqlError
from fauna.execute.auto_increment import AutoIncrement
from fauna.plan.writing import InsertPlan
from fauna.session.fastpath.guard import may_run
from fauna.session.fastpath.point_write import keyed_write
from fauna.session.lifecycle import begin, end
from fauna.session.prepared_statement import KeyedWrite, PreparedStatement
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import Counted
from fauna.sqltypes import Stored, Ticket

if TYPE_CHECKING:
    from fauna.session.state import State


def cached_insert(session: State, statement: PreparedStatement) -> KeyedWrite | None:
    """Return the cached form for `insert_again` of a statement that has just run in autocommit mode."""
    plan = statement.last_plan
    if type(plan) is not InsertPlan or plan.returning is not None:
        return None
    if statement.written_by is not plan or statement.written_with:
        statement.written, statement.written_by, statement.written_with = keyed_write(session, statement), plan, b""
    return statement.written


def insert_again(session: State, kept: KeyedWrite, values: Any) -> tuple[int, Ticket] | None:
    """Run a cached INSERT with Python values, and commit it.

    Return the insert id, if one is reported, and a ticket for durability; or None, having done nothing, to fall back.
    """
    if (
        not may_run(session, kept.scope_key, kept.requirements)
        or session.scope.old_slots
        or session.instance.variables.values["read_only"]
    ):
        return None
    row = kept.stores.take(values, kept.constants)
    if row is None:
        return None
    statement = begin(session, kept.text, (), True, time())
    done: tuple[int, Ticket] | None = None
    try:
        if is_alone(session):
            session.new_context(storing=True)
            rowid = row[kept.key_at]
            if kept.counted is not None and not rowid:
                done = _insert_numbered(session, kept, kept.counted, row)
            elif rowid is not None and (kept.counted is None or _numbers(session).is_behind(kept.counted, rowid)):
                durable = _insert(session, kept, rowid, row, None)
                done = None if durable is None else (rowid if kept.counted is not None else 0, durable)
        statement.retried = done is None
        return done
    finally:
        end(session, statement, 1)


def _insert(session: State, kept: KeyedWrite, rowid: int, row: Sequence[Stored], counter: Counted | None) -> Ticket | None:
    try:
        durable = session.executor.insert_stored(kept.change, rowid, row, counter)
    except (SqlError, NoSuchObject):
        return None  # the general executor reports the error
    if durable is not None:
        session.diagnostics.row_count = 1
        session.status_counters.changed("INSERT", 1)
        session.transactions.end_autocommit_write(durable)
    return durable


def _insert_numbered(session: State, kept: KeyedWrite, table: Table, row: tuple[Stored, ...]) -> tuple[int, Ticket] | None:
    """Insert a row with an AUTO_INCREMENT value."""
    values, numbers = session.variables.values, _numbers(session)
    if values["auto_increment_increment"] != 1 or row[kept.key_at] == 0 and "NO_AUTO_VALUE_ON_ZERO" in values["sql_mode"]:
        return None
    number = numbers.take_alone(table)
    if not number:
        return None
    numbered = (*row[: kept.key_at], number, *row[kept.key_at + 1 :])
    durable = _insert(session, kept, number, numbered, numbers.kept_with(table, number))
    if durable is None:
        numbers.give_back(table, number)
        return None
    session.diagnostics.last_insert_id = number
    return number, durable


def _numbers(session: State) -> AutoIncrement:
    return session.instance.numbers.auto_increments


def is_alone(session: State) -> bool:
    """Return whether the statement is a transaction by itself."""
    transactions, statement = session.transactions, session.statement
    if (
        transactions.explicit
        or transactions.current is not None
        or transactions.is_xa
        or transactions.within
        or transactions.gathering
    ):
        return False
    if transactions.next.is_read_only:
        return False
    if session.instance.is_read_only or session.hashes.used or session.sequences.moved or transactions.attachments.lines:
        return False
    values = session.variables.values
    return bool(values["autocommit"]) and not (values["insert_id"] or statement.past_states or statement.note is not None)
