"""The conflict check of a statement that finds its rows at the latest state, and then writes or locks them one by one.

Its writes miss two kinds of rows that others have changed since the snapshot: those that it leaves as they are, and those that
match only in the snapshot. InnoDB refuses the transaction for both.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

from fauna.errors import SqlError
from fauna.execute.run import Search
from fauna.execute.source_rows import unordered_digest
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
    if search is not None and _holds_in_snapshot(session, transaction, search, partial(_has_changed, outdated, targets)):
        outdated[0].conflict()


def check_written_rows(
    session: State, transaction: Transaction, targets: Sequence[tuple[str, int]], found: Iterable[Row], search: Search | None
) -> None:
    """Apply `check_found_rows` to an UPDATE or DELETE, which must also agree with what its transaction has copied."""
    if search is not None:
        _check_against_copy(session, transaction, targets, found, search)
    check_found_rows(session, transaction, targets, found, search)


def _check_against_copy(
    session: State, transaction: Transaction, targets: Sequence[tuple[str, int]], found: Iterable[Row], search: Search
) -> None:
    """Raise error 1213 if a write finds other rows than it would have when an earlier INSERT … SELECT read its tables.

    Otherwise "copy a batch, then delete it" would delete rows that it has not copied."""
    tables = [access.table for access in search[3]]
    outdated = next((each for each in transaction.snapshots if each.has_outdated_copy(tables)), None)
    if outdated is None:
        return
    latest = _digest_of_ids(targets, found)
    with reading.leaving_snapshot_provisional(session, transaction):
        differs = _holds_in_snapshot(session, transaction, search, lambda rows: _digest_of_ids(targets, rows) != latest)
    if differs:
        outdated.conflict()


def _holds_in_snapshot(session: State, transaction: Transaction, search: Search, test: Callable[[Iterable[Row]], bool]) -> bool:
    """Run the search on the snapshot, without warnings or effects on variables, and apply `test` to its rows."""
    context, variables = session.diagnostics.context, session.variables.save()
    muted, context.muted = context.muted, True
    try:
        with closing(reading.read(session, transaction, *search)) as rows:
            return test(rows)
    except SqlError, EngineError:
        if not transaction.is_open:
            raise
        return False  # an expression failed on an old row, which the statement itself does not evaluate
    finally:
        context.muted = muted
        session.variables.restore(variables)


def _digest_of_ids(targets: Sequence[tuple[str, int]], rows: Iterable[Row]) -> int:
    return unordered_digest([row[at] for _, at in targets] for row in rows)


def _has_changed(snapshots: Sequence[Snapshot], targets: Sequence[tuple[str, int]], rows: Iterable[Row]) -> bool:
    rowids = ((table, row[at]) for row in rows for table, at in targets)
    return any(isinstance(rowid, int) and each.may_have_changed(table, rowid) for table, rowid in rowids for each in snapshots)
