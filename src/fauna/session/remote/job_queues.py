"""`LIMIT n … SKIP LOCKED` on several shards of a cluster, where each shard would lock n rows of its own.

The query first runs on connections that keep no locks. The transaction then locks the rows that it has found, by key.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from itertools import islice
from typing import TYPE_CHECKING, Final

from fauna.execute.executor import Locking
from fauna.plan.query import QueryPlan
from fauna.rowstore.server import CannotPeek
from fauna.session import reading
from fauna.shard.shard import MatchCheck, Transaction
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_ROWS_MAX: Final = 1000


def lock_first_free(session: State, transaction: Transaction, plan: QueryPlan, args: Sequence[Stored]) -> MatchCheck | None:
    """Lock the rows of a query on one table, and return them; None if the query has to lock what it scans."""
    table, find = plan.match[0].table, plan.match[0].find
    if not plan.match[0].are_first_rows or session.statement.calls or plan.count:
        return None

    def rowids(match: MatchCheck) -> frozenset[int]:
        locking = Locking(match, plan.shared, session.statement.inline)
        with closing(reading.lock_and_read(session, transaction, find, plan.match_distribution, args, locking)) as rows:
            return frozenset([row[0] for row in islice(rows, _ROWS_MAX + 1) if isinstance(row[0], int)])

    context = session.diagnostics.context
    muted, context.muted = context.muted, True  # the query itself reports the warnings
    try:
        free = rowids(MatchCheck("", (), table, True, looks=True))
        chosen = MatchCheck("", (), table, True, free)
        return chosen if 0 < len(free) <= _ROWS_MAX and rowids(chosen) == free else None  # another worker may have been faster
    except CannotPeek:
        return None
    finally:
        context.muted = muted
