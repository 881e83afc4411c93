"""CREATE and DROP TEMPORARY TABLE inside a transaction, without making other writers wait until that ends.

A transaction with DDL of its own keeps the write lock.  The engine table is therefore created in a separate commit, which
agrees with MySQL, where ROLLBACK does not undo the creation either.  A dropped table only loses its name, because the write
set may have rows of it.  The next statement of this kind, or the next session to close, removes it from the engine.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.sqlite.store import save_statements
from fauna.parser import ast
from fauna.shard.engine_errors import EngineError

if TYPE_CHECKING:
    from fauna.catalog.schema import Table
    from fauna.ddl.planned import DdlPlan
    from fauna.session.state import State
    from fauna.shard.shard import Transaction


def define(session: State, statement: ast.Statement, plan: DdlPlan, transaction: Transaction) -> bool:
    """Do the work of the plan's script, under the write lock.  Return False, having done nothing, if the script must run."""
    creates = isinstance(statement, ast.CreateTable) and not statement.or_replace
    if not (creates or isinstance(statement, ast.DropTable)) or session.transactions.within or session.with_ddl is not None:
        return False
    if session.instance.is_read_only or session.statement.note is not None:
        return False  # the one seals no blocks, and the other's audit record belongs to the transaction
    sessions = session.instance.sessions
    script = [*(plan.script if creates else ()), *save_statements(session.storage.catalog, plan.catalog)]
    left, sessions.temporaries_left = sessions.temporaries_left, []
    unused = [table.physical for table in left]
    try:
        return transaction.writer(SINGLE_SHARD).define_autonomously(
            script, [each.physical for each in _new(session, plan)], unused
        )
    except EngineError as problem:
        raise problem.sql_error() from None
    finally:
        sessions.temporaries_left += [table for table in left if table.physical in unused]


@contextmanager
def dropped_on_failure(session: State, plan: DdlPlan) -> Iterator[None]:
    """Have the plan's new table removed if the block fails, because the session then never gets its name."""
    new = _new(session, plan)
    try:
        yield
    except BaseException:
        session.instance.sessions.temporaries_left += new
        raise


def _new(session: State, plan: DdlPlan) -> list[Table]:
    return [table for name, table in plan.temporaries.items() if name not in session.temporaries.by_name]
