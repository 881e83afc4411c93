"""FLASHBACK TRANSACTION in a few SQL statements, for a large transaction whose rows no later commit has changed.

Such a transaction has no conflicts and has not been undone, and its rows are where it left them. Any other is undone row by row.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.row_versions import CHANGED_AT, CHANGED_SINCE
from fauna.chain.encoding import DELETE, INSERT, UPDATE, Header
from fauna.session.flashback.restoring import Source, restoring_sql
from fauna.session.flashback.steps import history_of, is_restored, table_named
from fauna.shard.shard import Transaction

if TYPE_CHECKING:
    from fauna.session.state import State

_CHANGES_MIN: Final = 200  # fewer are undone faster row by row than the later changes of their tables are read


class Part(NamedTuple):
    """A transaction's changes to one table on one shard.  may_lose_ids: later rows may have taken its hidden row ids."""

    table: Table
    shard: int
    time_us: int
    source: Source
    may_lose_ids: bool


def parts_of(session: State, headers: Sequence[Header]) -> list[Part] | None:
    """Return the parts of the transaction with these blocks, or None if it must be undone row by row."""
    if session.remote is not None or sum([header.changes for header in headers]) < _CHANGES_MIN:
        return None
    past, catalog, parts = history_of(session), session.storage.catalog, []
    if past.catalog_at(headers[0].time_us).slots.owners != catalog.slots.owners:
        return None
    for header in headers:
        for name, kinds in session.storage.shards[header.shard].past.versions.tables_changed(header.height).items():
            table = table_named(session, name)
            if not kinds <= {INSERT, UPDATE, DELETE}:
                return None
            if not is_restored(name, table):
                continue
            if table is None or table.dropped_columns or (layout := past.layouts(table.id)[-1]).row_start > header.time_us:
                return None
            source = Source(layout, f"v.{CHANGED_AT} = {header.time_us}", is_partial=True)
            parts.append(Part(table, header.shard, header.time_us, source, table.rowid_column is None and DELETE in kinds))
    return parts


def undo(session: State, transaction: Transaction, parts: Sequence[Part]) -> int | None:
    """Restore the rows and return their number, or None if a later commit is in the way.  The tables must be locked."""
    past = history_of(session)
    past.settle(past.now_us())
    if any(_has_changed_since(session, part) for part in parts):
        return None
    count = 0
    for part in parts:
        count += _value(session, part.shard, f"SELECT count(*) FROM {part.source.table} WHERE {part.source.condition}")
        transaction.writer(part.shard).exchange(restoring_sql(part.table, part.source), [part.table.physical])
    return count


def _has_changed_since(session: State, part: Part) -> bool:
    shards, table = session.storage.shards, part.source.table
    later = f"SELECT 1 FROM {table} WHERE v.{CHANGED_SINCE} = {part.time_us}"
    if not part.may_lose_ids:
        later += f" AND v.rowid IN (SELECT v.rowid FROM {table} WHERE {part.source.condition})"
    return any(
        not shards[shard].past.can_rewind(part.table.physical, part.time_us, session.watch)
        or _value(session, shard, f"SELECT EXISTS ({later})")
        for shard in (range(len(shards)) if part.may_lose_ids else (part.shard,))
    )


def _value(session: State, shard: int, sql: str) -> int:
    [(value,)] = session.storage.shards[shard].autocommit_query(sql, (), inline=False, watch=session.watch)
    assert isinstance(value, int)
    return value
