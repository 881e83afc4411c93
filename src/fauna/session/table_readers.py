"""Direct reads of a table on its shards, for estimates of its size."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.execute.table_sizes import COUNTED_MAX, Read, estimate_of, rows_in, size_of
from fauna.shard.shard import Shard
from fauna.sqltypes import Row, Stored

if TYPE_CHECKING:
    from fauna.plan.fetch_order import TableEstimate
    from fauna.session.state import State


def estimated_rows(session: State, table: Table) -> int:
    """Estimate the number of rows; 0 under row policies, because the count would reveal hidden rows."""
    if session.remote is not None and not table.temporary and not table.row_security.enabled:
        counted = f"SELECT count(*) FROM (SELECT 1 FROM {table.physical} LIMIT {COUNTED_MAX})"  # sampling would read all rows
        return sum([int(count or 0) for (count,) in session.remote.query(table, counted, ())])
    return 0 if table.row_security.enabled else size_of(table, readers_of(session, table)).rows


def table_estimate(session: State, table_id: int) -> TableEstimate:
    """Return the figures by which a distributed query chooses its lookups.  No client sees them."""
    from fauna.plan.fetch_order import TableEstimate

    table = session.storage.catalog.table_by_id(table_id)
    if table is None:  # a temporary table
        return TableEstimate(COUNTED_MAX, {})
    return session.instance.means.estimates.get(table_id, partial(_measured, session, table))


def _measured(session: State, table: Table) -> TableEstimate:
    cluster = session.instance.cluster
    if cluster is not None:  # InnoDB's estimate, which needs no snapshot on the shards that the query does not read
        return estimate_of(table, max(cluster.statistics().of(table).sizes.rows, 1), 1, {})
    readers = readers_of(session, table)
    statistics = session.storage.shards[SINGLE_SHARD].statistics.published().get(table.physical, {})
    return estimate_of(table, rows_in(table, readers), len(readers), statistics)


def readers_of(session: State, table: Table) -> list[Read]:
    """Return a reader for each shard that has rows of `table`.

    A temporary table is read through the session's transaction, which may have created it.
    """
    transaction = session.transactions.current
    if table.temporary and transaction is not None and transaction.is_open:
        reader = transaction.reader(SINGLE_SHARD)
        return [lambda sql, params: list(reader.lookup(sql, params))]
    remote = session.remote
    if remote is not None:
        return [partial(remote.query, table)]
    shards = session.storage.shards
    return [partial(_read_of, shard) for shard in (shards if placement_of(table).kind == "HASH" else shards[:1])]


def _read_of(shard: Shard, sql: str, params: Sequence[Stored]) -> list[Row]:
    return list(shard.autocommit_query(sql, params, inline=False))
