"""The conflict check of a statement that finds its rows at the latest state, and then writes or locks them one by one.

Its writes miss two kinds of rows that others have changed since the snapshot: those that it leaves as they are, and those that
match only in the snapshot. InnoDB refuses the transaction for both.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import closing
from typing import TYPE_CHECKING

from fauna.errors import SqlError
from fauna.execute.run import Search
from fauna.session import reading
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import Snapshot, Transaction
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.session.state import State


def check_found_rows(
    session: State, transaction: Transaction, targets: Sequence[tuple[str, int]], found: Iterable[Row], search: Search | None
) -> None:
    """Raise error 1213 if others have changed a row of `found`, or one that `search` finds in the snapshot.

    targets  physical table names, each with the position of its rowid in these rows
    search   the query of `found`; None if it must not run again
    """
    snapshots, tables = transaction.snapshots, [table for table, _ in targets]
    outdated = [each for each in snapshots if each.is_binding and each.is_outdated(tables)]
    if not outdated or all(each.may_move() for each in snapshots):  # the transaction could as well have begun now
        return
    if _has_changed(outdated, targets, found):
        outdated[0].conflict()
    if search is None:
        return
    context, variables = session.diagnostics.context, session.variables.save()
    muted, context.muted = context.muted, True
    try:
        with closing(reading.read(session, transaction, *search)) as rows:
            is_changed = _has_changed(outdated, targets, rows)
    except (SqlError, EngineError):
        if not transaction.is_open:
            raise
        return  # an expression failed on an old row, which the statement itself does not evaluate
    finally:
        context.muted = muted
        session.variables.restore(variables)
    if is_changed:
        outdated[0].conflict()


def _has_changed(snapshots: Sequence[Snapshot], targets: Sequence[tuple[str, int]], rows: Iterable[Row]) -> bool:
    rowids = ((table, row[at]) for row in rows for table, at in targets)
    return any(isinstance(rowid, int) and each.may_have_changed(table, rowid) for table, rowid in rowids for each in snapshots)
