"""Queries that C runs on one connection, from their arguments to the packets of their rows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol

import apsw

from fauna.metrics.engine_counters import SORTED, StatementStats
from fauna.result.packets import PacketForm, PacketQuery, Packets

if TYPE_CHECKING:
    from fauna.native.library import Query

PACKETS_BYTES_MAX: Final = 256 * 1024
"""Of one result: a longer one is read in pieces."""


class StatsCounter(Protocol):
    """Of the statement that runs on a connection."""

    def worked(self, stats: StatementStats) -> None: ...
    def forget_stats(self) -> None: ...


class PacketReader:
    """What it gives is None when the query has to go another way, which finds out why; nothing has been done then."""

    __slots__ = ("_connection", "_counter", "_kept_max", "_library", "_queries", "_rows_max")

    def __init__(self, library: Any, connection: apsw.Connection, counter: StatsCounter, *, kept_max: int, rows_max: int) -> None:
        """library: `fauna.native`'s.  kept_max: so many queries stay prepared."""
        self._library = library
        self._connection = connection
        self._counter = counter
        self._queries: dict[str, Query] = {}
        self._kept_max = kept_max
        self._rows_max = rows_max

    def packets(self, sql: str, params: Sequence[Any], form: PacketForm) -> Packets | None:
        """All rows."""
        query = self._queries.get(sql) or self._prepared(sql)
        if query is None:
            return None
        data = query.rows(params, form.format, form.sequence, self._rows_max, PACKETS_BYTES_MAX, form.sort)
        return self._answered(data, query, form)

    def answer(self, wanted: PacketQuery, packet: bytes) -> Packets | None:
        """All rows, for the arguments in a client's packet."""
        query = self._queries.get(wanted.sql) or self._prepared(wanted.sql)
        if query is None:
            return None
        form = wanted.form
        data = query.answer(
            packet, wanted.codes, wanted.types, form.format, form.sequence, self._rows_max, PACKETS_BYTES_MAX, form.sort
        )
        return self._answered(data, query, form)

    def _answered(self, data: bytes | None, query: Query, form: PacketForm) -> Packets | None:
        if data is None:
            self._counter.forget_stats()
            return None
        if form.sort is not None:
            self._counter.worked(SORTED)
        return Packets(data, query.count, form.sequence)

    def _prepared(self, sql: str) -> Query | None:
        if len(self._queries) >= self._kept_max:
            self.close()
        query = self.once(sql)
        if query is not None:
            self._queries[sql] = query
        return query

    def once(self, sql: str) -> Query | None:
        """One that is not kept."""
        try:
            query: Query = self._library.Query(self._connection, sql)
        except ValueError:  # what is wrong with it, SQLite tells the other way
            return None
        return query

    def close(self) -> None:
        """The connection can be closed."""
        for query in self._queries.values():
            query.close()
        self._queries = {}
