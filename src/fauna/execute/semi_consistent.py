"""The UPDATE of one table at READ COMMITTED, which waits for fewer transactions than its searches would, as in InnoDB.

Its subqueries see the latest commit. So does its own search, unless that uses a unique key or a secondary index: it passes over
uncommitted rows, and waits only for those whose committed version matches.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from dataclasses import replace
from itertools import batched
from typing import Final

from fauna.catalog.schema import Table
from fauna.execute.row_buffer import RowBuffer
from fauna.execute.run import Run
from fauna.plan.parameters import ShardStatement
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import MustMove, Row, Stored

_READS_MAX: Final = 5
_LOCKED_AT_ONCE: Final = 512


def passes_others(run: Run, table: Table, query: ShardStatement, params: Params, shards: Iterable[int]) -> bool:
    """Return whether the query for the rows to update must pass over uncommitted changes. Wait for those that it must not."""
    if not query.is_pure or query.calls:  # it cannot be repeated
        return False
    passed = list(query.searches())
    own = [search for search in passed if search.table == table.physical]
    if len(own) != 1:  # with a subquery of its own table, MariaDB runs it as a join, which locks
        return False
    awaited = []
    if own[0].is_indexed:
        passed.remove(own[0])
        awaited.append(replace(own[0], probe=None))
    writers = [run.transaction.writer(shard) for shard in shards]
    if not any(writer.would_wait(passed, params, inline=run.inline) for writer in writers):
        return False
    if run.inline:
        raise MustMove
    for writer in writers:
        if writer.would_wait(awaited, params, inline=False):
            writer.lock_searches(awaited, params, shared=False)
    return True


def locked_rows(
    run: Run, table: Table, read: Callable[[], Rows], rowid_at: int, shards_of: Callable[[Row], Sequence[int]]
) -> RowBuffer | None:
    """Read committed rows and lock them, until a read finds only locked ones. Return None if others keep adding rows."""
    context, locked = run.context, set[tuple[int, Stored]]()
    warnings, number = context.warnings_count, context.row
    for _ in range(_READS_MAX):
        with closing(read()) as found:
            rows = RowBuffer(found.fetch)
        new: dict[int, list[Stored]] = {}
        for row in rows:
            for shard in shards_of(row):
                if (shard, row[rowid_at]) not in locked:
                    locked.add((shard, row[rowid_at]))
                    new.setdefault(shard, []).append(row[rowid_at])
        if not new:
            return rows
        for shard in sorted(new):
            for rowids in batched(new[shard], _LOCKED_AT_ONCE, strict=False):
                run.transaction.writer(shard).claim(table.physical, rowids)
        context.discard_warnings(warnings)
        context.row = number
    return None
