"""The fast path for short statements: C runs them on one connection without releasing the GIL, and returns packets or rows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, Protocol

import apsw

from fauna.metrics.engine_counters import SORTED, StatementStats
from fauna.native.library import Query
from fauna.result.packets import PacketForm, Packets
from fauna.sqltypes import MustMove, Row

PACKETS_BYTES_MAX: Final = 256 * 1024
"""The size limit of one result. A longer result is streamed."""
_ROWS_BYTES_MAX: Final = 1 << 20


class StatsCounter(Protocol):
    """The receiver of the statistics of a connection's running statement."""

    def worked(self, stats: StatementStats) -> None: ...
    def forget_stats(self) -> None: ...


class PacketReader:
    """The query runner in C. Its methods return None, having done nothing, when the query must take the general path."""

    __slots__ = ("_connection", "_counter", "_kept_max", "_queries", "_rows_max")

    def __init__(self, connection: apsw.Connection, counter: StatsCounter, *, kept_max: int, rows_max: int) -> None:
        """Create the runner. `kept_max` is the number of cached prepared queries."""
        self._connection = connection
        self._counter = counter
        self._queries: dict[str, Query] = {}
        self._kept_max = kept_max
        self._rows_max = rows_max

    def packets(self, sql: str, params: Sequence[Any], form: PacketForm) -> Packets | None:
        """Return all rows as packets."""
        query = self._queries.get(sql) or self._prepared(sql)
        if query is None:
            return None
        data = query.rows(params, form.format, form.sequence, self._rows_max, PACKETS_BYTES_MAX, form.sort)
        if data is None:
            self._counter.forget_stats()
            return None
        if form.sort is not None:
            self._counter.worked(SORTED)
        return data, query.count

    def write(self, sql: str, params: Sequence[Any]) -> bool:
        """Run a short write that returns no rows. Return False, having done nothing, if apsw must run it."""
        query = self._queries.get(sql) or self._prepared(sql)
        return query is not None and not query.columns and query.tuples(params, 0, 0) is not NotImplemented

    def rows(self, sql: str, params: Sequence[Any]) -> list[Row] | None:
        """Return all rows of a short query, or raise MustMove. Return None, having done nothing, if apsw must run it."""
        query = self._queries.get(sql) or self._prepared(sql)
        rows = NotImplemented if query is None else query.tuples(params, self._rows_max, _ROWS_BYTES_MAX)
        if rows is None:
            raise MustMove
        return None if rows is NotImplemented else rows

    def _prepared(self, sql: str) -> Query | None:
        if len(self._queries) >= self._kept_max:
            self.close()
        query = self.once(sql)
        if query is not None:
            self._queries[sql] = query
        return query

    def once(self, sql: str) -> Query | None:
        """Prepare a query without caching it."""
        try:
            return Query(self._connection, sql)
        except ValueError:  # the general path reports SQLite's error
            return None

    def close(self) -> None:
        """Finalize the cached queries, so that the connection can be closed."""
        for query in self._queries.values():
            query.close()
        self._queries = {}
