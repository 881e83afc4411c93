"""Direct reads of a table on its shards, for estimates of its size."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.execute.table_sizes import COUNTED_MAX, Read, size_of
from fauna.shard.shard import Shard
from fauna.sqltypes import Row, Stored

if TYPE_CHECKING:
    from fauna.session.state import State


def estimated_rows(session: State, table: Table) -> int:
    """Estimate the number of rows; 0 under row policies, because the count would reveal hidden rows."""
    if session.remote is not None and not table.temporary and not table.row_security.enabled:
        counted = f"SELECT count(*) FROM (SELECT 1 FROM {table.physical} LIMIT {COUNTED_MAX})"  # sampling would read all rows
        return int(next(session.remote.query(counted, ()))[0] or 0)
    return 0 if table.row_security.enabled else size_of(table, readers_of(session, table)).rows


def readers_of(session: State, table: Table) -> list[Read]:
    """Return a reader for each shard that has rows of `table`.

    A temporary table is read through the session's transaction, which may have created it.
    """
    transaction = session.transactions.current
    if table.temporary and transaction is not None and transaction.is_open:
        reader = transaction.reader(SINGLE_SHARD)
        return [lambda sql, params: list(reader.query(sql, params, (), inline=False))]
    remote = session.remote
    if remote is not None:
        return [lambda sql, params: list(remote.query(sql, params))]
    shards = session.storage.shards
    return [partial(_read_of, shard) for shard in (shards if placement_of(table).kind == "HASH" else shards[:1])]


def _read_of(shard: Shard, sql: str, params: Sequence[Stored]) -> list[Row]:
    return list(shard.autocommit_query(sql, params, inline=False))
