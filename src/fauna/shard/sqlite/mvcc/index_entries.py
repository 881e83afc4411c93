"""Rows that match a condition in the snapshot, but have since left the secondary index range that the statement searches.

InnoDB never visits such a row, so another transaction's change to it is no conflict.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence, Set
from contextlib import closing
from typing import Final

from fauna.shard.shard import MatchCheck, Params
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.mvcc.mixed_mode import visible_key
from fauna.shard.sqlite.open_results import OpenResults
from fauna.sqltypes import Row

_SEARCH: Final = re.compile(r"SEARCH \w+ USING (?:COVERING )?INDEX (\w+) \((.*)\)", re.ASCII)
_COLUMN: Final = re.compile(r"\bc\d+\b", re.ASCII)


def have_left_index(
    snapshot: Handle, results: OpenResults, match: MatchCheck, changed: Set[int], latest: Callable[[str, Params], Sequence[Row]]
) -> bool:
    """Tell whether each `changed` row that matches in the snapshot was deleted, or has other values in the searched columns.

    `latest` runs a query at the latest state."""
    columns = _searched_columns(snapshot, match)
    if not columns:
        return False
    with closing(results.query(snapshot, match.sql, match.params, inline=False)) as rows:
        rowids = [row[0] for row in rows if row[0] in changed]
    entry = f'SELECT {", ".join(columns)} FROM "{match.table}" WHERE rowid = ?'
    for rowid in rowids:
        with closing(results.query(snapshot, entry, (rowid,), inline=False)) as rows:
            if list(rows) == list(latest(entry, (rowid,))):
                return False
    return True


def _searched_columns(snapshot: Handle, match: MatchCheck) -> list[str]:
    """Return the columns by which the query searches a secondary index; none if it has any other plan."""
    snapshot.guard.start(None, inline=False)
    connection = snapshot.connection
    steps = connection.execute(f"EXPLAIN QUERY PLAN {match.sql}", match.params).fetchall()
    search = _SEARCH.fullmatch(str(steps[0][3])) if len(steps) == 1 else None
    if search is None:
        return []
    indexed = [name for (name,) in connection.execute("SELECT name FROM pragma_index_info(?) ORDER BY seqno", (search[1],))]
    return [] if indexed == visible_key(connection, match.table) else _COLUMN.findall(search[2])
