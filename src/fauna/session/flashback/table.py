"""FLASHBACK … TO TIMESTAMP while no definition has changed: only the rows that differ are written, in one transaction."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Any, cast

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.lineage import lineage
from fauna.catalog.past_columns import protected_since
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.row_versions import AS_OF, CHANGED_SINCE, ROW_END, Layout
from fauna.ddl.rebuild.goal import plain
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.result import Result
from fauna.session.flashback.constraints import check_constraints
from fauna.session.flashback.preview import Difference, Preview, encoded
from fauna.session.flashback.restoring import Source, missing, outdated, restored_columns, restoring_sql, row_id_column
from fauna.session.flashback.steps import (
    advance_counters,
    chained_shards,
    distinct_shards,
    exchange_on_cluster,
    finish,
    history_of,
    lock_tables,
    own_transaction,
    previewed,
)
from fauna.session.privileges.check import hide_values, must_hold
from fauna.session.privileges.row_visibility import must_read_past, must_see_all
from fauna.shard.engine_errors import InterruptedByDdl
from fauna.shard.shard import Transaction
from fauna.sql.bind.secrets.messages import checks_plaintext
from fauna.sql.distribute.place import spread_of

if TYPE_CHECKING:
    from fauna.session.state import State


def may_restore(session: State, past: Catalog, pairs: Sequence[tuple[Table, Table | None]]) -> bool:
    """Tell whether each table of the catalog `past` has the definition and the shards of the present one beside it."""
    present = session.storage.catalog

    def is_alike(then: Table, now: Table) -> bool:
        is_bound = lineage(then) != lineage(now) and any(column.is_encrypted for column in then.columns)
        has_moved = spread_of(present, now) != "" and past.slots.owners != present.slots.owners
        return plain(then) == plain(now) and then.row_key == now.row_key and not (is_bound or has_moved)

    return all(now is not None and is_alike(then, now) for then, now in pairs)


def restore(session: State, pairs: Sequence[tuple[Table, Table]], time_us: int, mode: ast.FlashbackMode) -> Result:
    """Give each present table the rows that the earlier one beside it had at that time."""
    tables, past = [now for _, now in pairs], history_of(session)
    must_see_all(session, tables, "FLASHBACK")
    if any(map(checks_plaintext, tables)):
        hide_values(session)
    for then, now in pairs:
        _must_own_past(session, then, now)
        past.check_kept(then.id, time_us)
    with own_transaction(session, mode) as transaction:
        lock_tables(session, transaction, tables)
        if any(session.storage.catalog.table_by_id(table.id) is not table for table in tables):
            raise InterruptedByDdl("a table has been redefined")
        found = [(then, now, layout) for then, now in pairs if (layout := _layout(past.layouts(then.id), time_us)) is not None]
        if session.remote is not None:
            changes, preview = _on_cluster(session, transaction, [each[1:] for each in found], time_us, mode)
        else:
            sources = [(now, _source(session, then, now, layout, time_us)) for then, now, layout in found]
            preview = previewed(mode, (row for each in sources for row in _differences(session, transaction, *each)))
            script = [line for each in sources for line in restoring_sql(*each)]
            names = [table.physical for table in tables]
            changes = sum([transaction.writer(shard).exchange(script, names) for shard in range(len(session.storage.shards))])
        for then, _ in pairs:
            past.check_kept(then.id, time_us)  # again, now that the versions have been read
        check_constraints(session, transaction, tables)
        if preview is None and changes and session.remote is None:
            advance_counters(session, transaction, tables)
        return finish(session, changes, preview)


def _source(session: State, then: Table, now: Table, layout: Layout, time_us: int) -> Source:
    """Choose where the rows come from.  The table must be locked."""
    past, watch = history_of(session), session.watch
    past.settle(past.now_us())
    if then.id == now.id and all(shard.past.can_rewind(now.physical, time_us, watch) for shard in session.storage.shards):
        return Source(layout, f"v.{CHANGED_SINCE} = {time_us}", is_partial=True)
    past.index(then.id, watch)
    return Source(layout, f"v.{AS_OF} = {time_us}", is_partial=False)


def _must_own_past(session: State, then: Table, now: Table) -> None:
    """Refuse rows of another table that had the name, unless the session may see all of them in plain text."""
    last = must_read_past(session, then).table
    if last.id != now.id:
        must_see_all(session, [last], "FLASHBACK")
        must_hold(
            session, [RequiredPrivilege(DECRYPT, last.schema, last.name, (each.name,)) for each in last.columns if each.secret]
        )
        if protected_since(then, last):
            raise unsupported(
                f"FLASHBACK TABLE of {now.schema}.{now.name} to values that have since been dropped, hashed or encrypted"
            )


def _layout(layouts: Sequence[Layout], time_us: int) -> Layout | None:
    return next((each for each in layouts if each.row_start <= time_us < each.row_end), None)


def _differences(session: State, transaction: Transaction, table: Table, source: Source) -> Iterator[Difference]:
    """Yield the rows that `restoring_sql` changes, in an order that depends only on the data."""
    columns, key = restored_columns(table, source.layout), row_id_column(table)
    now, then = (", ".join([f"{alias}.{column}" for column in columns]) for alias in "tv")
    queries = (
        f"SELECT {now}, {then} {outdated(table, source)} ORDER BY t.{key}",
        f"SELECT {'NULL, ' * len(columns)}{then} {missing(table, source)} ORDER BY v.{key}",
    )
    at = columns.index(key)
    for shard in distinct_shards(session, table):
        for sql in queries:
            with closing(transaction.writer(shard).lookup(sql)) as rows:
                for row in rows:
                    halves = [half if half[at] is not None else None for half in (row[: len(columns)], row[len(columns) :])]
                    row_id = (halves[0] or halves[1] or row)[at]
                    assert isinstance(row_id, int)
                    current, restored = map(encoded, halves)
                    yield Difference(table, columns, row_id, current, restored, current)


def _on_cluster(
    session: State, transaction: Transaction, tables: Sequence[tuple[Table, Layout]], time_us: int, mode: ast.FlashbackMode
) -> tuple[int, Preview | None]:
    from fauna.session.flashback.shard_rows import ShardRows, SpooledChanges  # a standalone server never needs that module

    found: list[tuple[ShardRows, SpooledChanges]] = []
    shown: list[tuple[Table, Layout, SpooledChanges]] = []

    def differences() -> Iterator[Difference]:
        for table, layout, changes in shown:
            at = layout.columns.index(row_id_column(table))
            for now, was in changes:
                yield Difference(table, layout.columns, cast(Any, now or was)[at], encoded(now), encoded(was), encoded(now))

    with ExitStack() as spools:
        for table, layout in tables:
            distinct = distinct_shards(session, table)
            for shard in range(1 if placement_of(table).kind == "SINGLE" else session.storage.catalog.slots.shards):
                rows, changes = (
                    ShardRows(transaction, shard, table, layout.columns),
                    spools.enter_context(closing(SpooledChanges())),
                )
                versions: Any = chained_shards(session)[shard if shard in distinct else 0].past.versions
                then = versions.scan(layout.table, layout.columns, [(ROW_END, ">", time_us)], time_us)
                changes.extend(rows.differences(row[:-3] for row in then))
                found.append((rows, changes))
                shown += [(table, layout, changes)] * (shard in distinct)
        preview = previewed(mode, differences())
        for rows, changes in found:
            exchange_on_cluster(session, rows, changes)
    return sum([changes.rows for _, changes in found]), preview
