"""Detection of a transaction that has been undone already, from the later changes of its rows.

Equal values do not show it: after the undo, another transaction may have made the same change again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.encrypted_columns import key_columns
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
    compared = dict(changes[:: len(changes) // _COMPARED_MAX + 1])
    reversals: set[int] | None = None
    for rows in (list(compared)[:1], list(compared)[1:]):  # most often, the first row has no reversal
        for row, turns in _turns(session, tables, rows, time_us).items():
            # A row that only moves to another shard ends and begins at the same time.
            found = {us for us, count in turns.items() if (count < 0 if compared[row] else count > 0)}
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


def _turns(session: State, tables: Mapping[int, Table], rows: Sequence[_Row], time_us: int) -> dict[_Row, Counter[int]]:
    """Return, by row and later commit, how many versions with those values the commit began, less those that it ended."""
    found = {row: Counter[int]() for row in rows}
    for table in tables.values():
        own = [dict(row.values) for row in rows if row.table_id == table.id]
        keys = list({tuple(key.values()): key for key in [{name: row[name] for name in _key(table)} for row in own]}.values())
        for number in distinct_shards(session, table) if own else ():
            versions = chained_shards(session)[number].past.versions
            for layout in versions.layouts(table.physical)[-1:]:
                for us, values, sign in versions.turns(layout, keys, time_us):
                    stored = dict(zip(layout.columns, values, strict=True))
                    if (turns := found.get(_Row(table.id, tuple([(name, stored[name]) for name in own[0]])))) is not None:
                        turns[us] += sign
    return found
