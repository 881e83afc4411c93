"""The rows that InnoDB visits, and locks, before the rest of WHERE rejects them.  Pure.

    UPDATE job SET state = 'done' WHERE id = 7 AND state = 'running'

waits for the holder of row 7, who may be about to set that state.  Whichever index InnoDB chooses, it visits the rows that pass
all conditions on indexed columns.  Without such a condition it scans the table, for which its first row stands here.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Final

from fauna.ir import expressions as e
from fauna.plan.row_conditions import columns_in, implied_by, resolved
from fauna.plan.side_queries import SideQueries
from fauna.plan.table_references import Reference
from fauna.shard.searches import Visits
from fauna.sqltypes import BIGINT_TYPE

_ROWS_MAX: Final = 64


def visits_of(reference: Reference, where: e.Typed, unique: Collection[str], side: SideQueries) -> Visits | None:
    """Return None if WHERE rejects no visited row, or if these are unknown.  unique: the columns of a key that it fixes."""
    table = reference.source.table
    if table.row_security.enabled or table.temporary:  # a wait would reveal a hidden row
        return None
    indexed = unique or {table.by_name[part.column.lower()].physical for index in table.indexes for part in index.parts}
    terms, rejects = [], False
    for term in implied_by(where):
        names = {column.physical for column in columns_in(term)}
        if names and "_rowid_" not in names and names.isdisjoint(indexed):
            rejects = True
        elif names.issubset(indexed) and (known := resolved(term, reference.own_column)) is not None:
            terms.append(known)
        else:
            return None
    if not rejects:
        return None
    scans = not any(any(columns_in(term)) for term in terms)
    rowid = e.OutputColumn("", "k0", e.ColumnRef(BIGINT_TYPE, True, reference.alias, "_rowid_", "_rowid_"))
    limit = e.Const(BIGINT_TYPE, False, 1 if scans else _ROWS_MAX)
    rows = e.BoundSelect((rowid,), replace(reference.source, alias=reference.alias), e.condition_of(terms), limit=limit)
    return Visits(side.rows(rows), scans)
