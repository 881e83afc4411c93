"""FLASHBACK TABLE: the difference between a table and its row versions at an earlier time is applied."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Any, cast

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.lineage import lineage
from fauna.catalog.past_columns import protected_since
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Table, is_reserved
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import AS_OF, CHANGED_SINCE, ROW_END, Layout
from fauna.clock import shown
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.result import Result
from fauna.session.as_of import local_time
from fauna.session.evaluation import evaluate
from fauna.session.flashback.constraints import check_constraints
from fauna.session.flashback.preview import Difference, encoded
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
from fauna.session.system_time import named_time
from fauna.shard.shard import Transaction
from fauna.sql.bind.secrets.messages import checks_plaintext
from fauna.sql.distribute.place import spread_of

if TYPE_CHECKING:
    from fauna.session.state import State


def table(session: State, statement: ast.FlashbackTable) -> Result:
    text = str(evaluate(session, ast.Cast(statement.moment, ast.TypeName("CHAR")))[1])
    if local_time(text, session.zone()) is None:
        raise error("WRONG_SYSTEM_TIME", text[:128], "expected a date and time")
    time_us = named_time(session, text, session.zone())
    with own_transaction(session, statement.mode) as transaction:
        return _table(session, transaction, statement.tables[0], time_us, statement.mode)


def _table(session: State, transaction: Transaction, name: ast.TableName, time_us: int, mode: ast.FlashbackMode) -> Result:
    storage = session.storage
    schema = name.schema or session.database
    if schema is None:
        raise error("NO_DB")
    if (schema, name.name) in session.temporaries.by_name:
        raise error("VERS_NOT_VERSIONED", name.name)
    now = storage.catalog.relation(schema, name.name)
    if not isinstance(now, Table):
        raise error("NO_SUCH_TABLE", schema, name.name)
    if is_reserved(schema):
        raise error("DBACCESS_DENIED", *session.security.account, schema)
    must_see_all(session, [now], "FLASHBACK")
    if checks_plaintext(now):
        hide_values(session)
    past = history_of(session)
    lock_tables(session, transaction, [now])
    past.catch_up(time_us)
    catalog = past.catalog_at(time_us)
    then = catalog.relation(schema, name.name)
    if not isinstance(then, Table):
        raise error("WRONG_SYSTEM_TIME", shown(time_us), f"table {schema}.{name.name} did not exist at that time")
    _must_own_past(session, then, now)
    past.check_kept(then.id, time_us)
    if _form(session, then) != _form(session, now):
        raise unsupported(f"FLASHBACK TABLE to a time before the definition of {schema}.{name.name} was changed")
    spread = spread_of(storage.catalog, now)
    reads_each_shard = spread == "HASH" or spread == "BROADCAST" and session.remote is None
    if reads_each_shard and catalog.slots.owners != storage.catalog.slots.owners:
        raise unsupported(f"FLASHBACK TABLE to a time before rows of {schema}.{name.name} moved to other shards")
    layout = _layout(past.layouts(then.id), time_us)
    if session.remote is not None and layout is not None:
        return _table_on_cluster(session, transaction, now, layout, time_us, mode)
    changes = 0
    if layout is None:
        preview = previewed(mode, ())
    else:
        source = _source(session, then, now, layout, time_us)
        if then.rowid_column != now.rowid_column:
            _must_have_been_unique(session, transaction, now, source)
        preview = previewed(mode, _differences(session, transaction, now, source))
        for shard in range(len(storage.shards)):
            changes += transaction.writer(shard).exchange(restoring_sql(now, source), [now.physical])
    past.check_kept(then.id, time_us)  # again, now that the versions have been read
    check_constraints(session, transaction, [now])
    if preview is None and changes:
        advance_counters(session, transaction, [now])
    return finish(session, changes, preview)


def _source(session: State, then: Table, now: Table, layout: Layout, time_us: int) -> Source:
    """Choose where the rows come from.  The table must be locked."""
    past, watch = history_of(session), session.watch
    past.settle(past.now_us())
    if then.id == now.id and all(shard.past.can_rewind(now.physical, time_us, watch) for shard in session.storage.shards):
        return Source(layout, f"v.{CHANGED_SINCE} = {time_us}", is_partial=True)
    past.index(then.id, watch)
    return Source(layout, f"v.{AS_OF} = {time_us}", is_partial=False)


def _must_have_been_unique(session: State, transaction: Transaction, table: Table, source: Source) -> None:
    """Raise error 1062 if two rows of that time have the same value in today's row id column, by which rows are matched."""
    key = row_id_column(table)
    sql = f"SELECT {key} FROM {source.table} WHERE {source.condition} AND {key} NOT NULL GROUP BY 1 HAVING count(*) > 1 LIMIT 1"
    for shard in distinct_shards(session, table):
        for (value,) in transaction.writer(shard).lookup(sql).fetch(1):
            raise error("DUP_ENTRY", value, "PRIMARY")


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
        if lineage(then) != lineage(now) and any(column.is_encrypted for column in then.columns):
            raise unsupported(
                f"FLASHBACK TABLE of ENCRYPTED columns to a time when {now.schema}.{now.name} was a different "
                "table with the same name"
            )


def _form(session: State, table: Table) -> object:
    """Return a comparable description of the table's row format, and of what decides a row's id and shard."""
    columns = [
        (column.number, column.name, column.sql_type, column.declared, column.generated, column.nullable, column.secret)
        for column in table.columns
    ]
    bound = session.remote is not None or any(column.is_encrypted for column in table.columns)
    placement = placement_of(table)
    placed = (
        (placement.kind, [column.number for column in placement.columns]) if session.storage.catalog.slots.shards > 1 else None
    )
    return columns, [column.number for column in key_columns(table)] if bound else [], placed, table.rowid_column is None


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


def _table_on_cluster(
    session: State, transaction: Transaction, table: Table, layout: Layout, time_us: int, mode: ast.FlashbackMode
) -> Result:
    from fauna.session.flashback.shard_rows import ShardRows, SpooledChanges  # a standalone server never needs that module

    at, distinct = layout.columns.index(row_id_column(table)), distinct_shards(session, table)
    found: list[tuple[ShardRows, SpooledChanges]] = []
    with ExitStack() as spools:
        for shard in range(1 if placement_of(table).kind == "SINGLE" else session.storage.catalog.slots.shards):
            rows, changes = ShardRows(transaction, shard, table, layout.columns), spools.enter_context(closing(SpooledChanges()))
            versions: Any = chained_shards(session)[shard if shard in distinct else 0].past.versions
            then = versions.scan(layout.table, layout.columns, [(ROW_END, ">", time_us)], time_us)
            changes.extend(rows.differences(row[:-3] for row in then))
            found.append((rows, changes))
        pairs = (pair for _, changes in found[: len(distinct)] for pair in changes)
        forms = ((cast(Any, now or was)[at], encoded(now), encoded(was)) for now, was in pairs)
        preview = previewed(mode, (Difference(table, layout.columns, key, now, was, now) for key, now, was in forms))
        for rows, changes in found:
            exchange_on_cluster(session, rows, changes)
    check_constraints(session, transaction, [table])
    return finish(session, sum([changes.rows for _, changes in found]), preview)
