"""The temporary tables of a query node after ROLLBACK, which undoes their rows but must not undo their creation.

The engine table is created inside the transaction.  After a rollback it is recreated, empty, before the
next write or when a query finds it missing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD

if TYPE_CHECKING:
    from fauna.ddl.planned import DdlPlan
    from fauna.session.state import State
    from fauna.shard.shard import Statements, Transaction


def restore(session: State) -> bool:
    """Recreate the session's missing temporary tables; return False if none is missing."""
    if not session.temporaries.by_name or session.remote is None:
        return False
    writer = session.transactions.for_writing(read_only_ok=True).writer(SINGLE_SHARD)
    found = make_missing(session, writer)
    session.transactions.end_statement()
    return found


def before_write(session: State, transaction: Transaction) -> None:
    """Recreate missing tables now. A write that found one missing would already have used up ids and sequence values."""
    writer = transaction.writer(SINGLE_SHARD)
    make_missing(session, writer)
    session.temporaries.may_be_lost = False


def keep_counters(session: State, plan: DdlPlan, transaction: Transaction) -> None:
    """Load the AUTO_INCREMENT counters of new temporary tables into memory, where a rollback leaves their start values."""
    for name, table in plan.temporaries.items():
        if table.auto_column is not None and session.temporaries.by_name.get(name) is not table:
            session.instance.numbers.auto_increments.state(table, transaction, 1)


def make_missing(session: State, writer: Statements) -> bool:
    """Recreate missing temporary tables."""
    from fauna.ddl.sqlite import tables

    if not session.temporaries.by_name:
        return False
    from fauna.session.ddl.ddl_context import ddl_context

    names = ", ".join(f"'{table.physical}'" for table in session.temporaries.by_name.values())
    query = f"SELECT name FROM sqlite_schema WHERE name IN ({names})"
    present_names = {name for (name,) in writer.lookup(query)}
    missing = [table for table in session.temporaries.by_name.values() if table.physical not in present_names]
    context = ddl_context(session)
    for table in missing:
        session.temporaries.uncommitted = True
        writer.execute_ddl(tables.create_whole(table, context), (table.physical,))
    return bool(missing)
