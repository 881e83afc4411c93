"""The engine's tables behind temporary tables, which are created and removed apart from the session's transaction.

A dropped table first loses only its name, because the open transaction may have changed its rows.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.errors import FaunaError
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import READ_COMMITTED, Params, TransactionOptions, waited
from fauna.sqltypes import MustWait

if TYPE_CHECKING:
    from fauna.catalog.schema import Table
    from fauna.session.state import State


def create(session: State, script: Sequence[tuple[str, Params]], replaced: Sequence[Table]) -> None:
    """Run the script of CREATE TEMPORARY TABLE, except that the tables which it replaces stay."""
    drops = {f"DROP TABLE {table.physical}" for table in replaced}
    if script:
        try:
            _define(session, [line for line in script if line[0] not in drops], session.variables.values["lock_wait_timeout"])
        except EngineError as problem:
            raise problem.sql_error() from None


def leave(session: State, tables: Sequence[Table]) -> None:
    """Note that these tables have no name any more."""
    session.instance.numbers.auto_increments.forget_tables(tables)
    if session.remote is None:  # on a query node they end with the session's connection
        session.instance.sessions.temporaries_left += tables


def remove_left(session: State) -> None:
    """Remove the nameless tables that no transaction uses. This never waits for DDL: the next call tries again."""
    sessions, shard = session.instance.sessions, session.storage.shards[SINGLE_SHARD]
    if not sessions.temporaries_left or session.transactions.within:
        return
    left, sessions.temporaries_left = sessions.temporaries_left, []
    unused = [table for table in left if not shard.is_in_use(table.physical)]
    with suppress(FaunaError, EngineError, MustWait):
        if unused:
            _define(session, [(f"DROP TABLE IF EXISTS {table.physical}", ()) for table in unused], 0.0)
            left = [table for table in left if table not in unused]
    sessions.temporaries_left += left


def _define(session: State, script: Sequence[tuple[str, Params]], wait_s: float) -> None:
    current = session.transactions.current
    if current is not None and current.holds_lock:  # a stored function of CREATE TABLE … SELECT
        current.writer(SINGLE_SHARD).execute_ddl(script)
        return
    terms = TransactionOptions(READ_COMMITTED, lock_wait_timeout_s=wait_s, watch=session.watch if wait_s else None)
    transaction = session.storage.shards[SINGLE_SHARD].begin_exclusive(terms)
    transaction.is_private, transaction.is_durable = True, False
    try:
        waited(transaction.lock)
        transaction.statements.execute_ddl(script)
        transaction.commit()
    finally:
        transaction.rollback()
