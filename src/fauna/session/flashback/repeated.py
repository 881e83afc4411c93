"""Detection of a transaction that has been undone already, from the versions of its rows.

Equal values do not show it: after the undo, another transaction may have made the same change again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.clock import shown
from fauna.errors import error
from fauna.session.flashback.steps import Undo, chained_shards, distinct_shards, history_of
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_COMPARED_MAX: Final = 200  # a commit that reverses so many rows, from all over the transaction, counts as its undo


class _Row(NamedTuple):
    """A row that a transaction has written or removed.  values: those that an undo restores exactly, by physical name."""

    table_id: int
    values: tuple[tuple[str, Stored], ...]


def must_not_be_undone(session: State, name: str, time_us: int, undone: Sequence[Undo]) -> None:
    """Raise error 1020 if a later commit has reversed all changes of the transaction, unless that commit was undone in turn."""
    tables = {undo.table.id: undo.table for undo in undone}
    written = Counter({_row(undo, undo.expected) for undo in undone if undo.expected is not None})
    written.subtract({_row(undo, undo.wanted) for undo in undone if undo.wanted is not None})
    changes = sorted([(row, count > 0) for row, count in written.items() if count], key=repr)
    reversals: set[int] | None = None
    for row, is_written in changes[:: len(changes) // _COMPARED_MAX + 1]:
        periods = _periods(session, tables[row.table_id], row)
        edges = {end if is_written else start for start, end in periods} - {CURRENT}
        # A row that only moves to another shard is there before and after.
        found = {us for us in edges if us > time_us and _holds(periods, us - 1) != _holds(periods, us)}
        reversals = found if reversals is None else reversals & found
        if not reversals:
            return
    if reversals and not history_of(session).undone.get(max(reversals)):
        raise error("ALREADY_UNDONE", name, shown(max(reversals)))


def _row(undo: Undo, values: Sequence[Stored]) -> _Row:
    names = {column.physical for column in undo.table.columns if not column.generated} | set(_key(undo.table))
    return _Row(undo.table.id, tuple([pair for pair in zip(undo.columns, values, strict=True) if pair[0] in names]))


def _key(table: Table) -> list[str]:
    return [column.physical for column in key_columns(table)] or [ROWID]


def _periods(session: State, table: Table, row: _Row) -> list[tuple[int, int]]:
    """Return the start and end of each version that has the row's values."""
    values, found = dict(row.values), []
    for number in distinct_shards(session, table):
        versions = chained_shards(session)[number].past.versions
        for layout in versions.layouts(table.physical)[-1:]:
            for *stored, start, end in versions.of_row(layout, {name: values[name] for name in _key(table)}):
                if values.items() <= dict(zip(layout.columns, stored, strict=True)).items():
                    found.append((start, end))
    return found


def _holds(periods: Sequence[tuple[int, int]], time_us: int) -> bool:
    return any(start <= time_us < end for start, end in periods)
