"""The history of one row by primary key: its values, their periods and the transactions that wrote them.

A table that ALTER rebuilds gets a new id and layout, but its columns keep their numbers. Versions are collected from all
layouts and shown in all columns that the table has had.
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from fauna.catalog.lineage import continues, present_table
from fauna.catalog.past_columns import protected_since
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import CURRENT, ROW_START, Layout
from fauna.catalog.values import keeps_values, text_of
from fauna.chain.encoding import Header
from fauna.changes.json_values import shortest_single
from fauna.changes.key_arguments import stored_key_part
from fauna.errors import SqlError, error
from fauna.shard.chained import ChainedShard
from fauna.shard.interrupt import Watch
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.timestamp import as_local_time
from fauna.sql.runtime.declared import TEXTUAL, bytes_of
from fauna.sqltypes import BYTES, DOUBLE_TYPE, Kind, SqlType, Stored, from_unsigned
from fauna.txn.history import Past

_TEXT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation="utf8mb4_general_ci")
_INSERT: Final = "INSERT"
_UPDATE: Final = "UPDATE"
_DELETED: Final = "DELETE"
_ALTER: Final = "ALTER"

Key = Sequence[tuple[SqlType, Stored]]


@dataclass(frozen=True, slots=True)
class Secrets:
    """Callbacks for secret columns.

    reveal  returns a secret column's value for the caller, from a row keyed by physical names; secrecy follows today's
            definition
    find    returns the stored form of a value in the DETERMINISTIC column with that secret name
    today   returns a table's latest definition, even if renamed; it may refuse the caller
    """

    reveal: Callable[[Table, Column, Mapping[str, Stored]], Stored] = lambda table, column, row: None
    find: Callable[[Stored, str], Stored] = lambda value, name: value
    today: Callable[[Table], Table] = lambda table: table


_UNKNOWN: Final = Secrets()


@dataclass(frozen=True, slots=True)
class Version:
    """A version of a row.

    row_end_us     None while the version is current
    op             INSERT, UPDATE, ALTER (DDL rewrote the row), or DELETE, whose values are only the key
    table, stored  the table at that time and the row by physical names; None for a DELETE
    """

    op: str
    row_start_us: int
    row_end_us: int | None
    transaction: str
    user: str
    values: tuple[Stored, ...]
    table: Table | None
    stored: Mapping[str, Stored]


@dataclass(frozen=True, slots=True)
class RowHistory:
    """A row's history: the names and types of its `columns`, its `versions`, newest first, and its table's ids."""

    columns: tuple[tuple[str, SqlType], ...]
    versions: Sequence[Version]
    table_ids: Sequence[int]


@dataclass(frozen=True, slots=True)
class _Definition:
    table: Table
    row_start: int
    row_end: int


@dataclass(frozen=True, slots=True)
class _Found:
    """A stored version. `values` is keyed by column number; for `table` and `stored`, see `Version`.

    is_redefined  the version begins with a definition of its own table; DDL on another table can only update it
    """

    row_start: int
    row_end: int
    shard: int
    values: Mapping[int, tuple[SqlType, Stored]]
    table: Table
    stored: Mapping[str, Stored]
    is_redefined: bool


def row_history(
    shards: Sequence[ChainedShard], past: Past, schema: str, name: str, key: Key, secrets: Secrets = _UNKNOWN, zone: str = "UTC",
    watch: Watch | None = None,
) -> RowHistory:  # fmt: skip
    """Return a row's history, which may take long. A TIMESTAMP in `key` is a local time of `zone`.

    Raise error 1146 if the table never existed, 1105 if the key does not match the primary key, and 1032 if the row never
    existed.
    """
    past.catch_up(past.now_us())
    definitions = _definitions(shards[SINGLE_SHARD], past, schema, name)
    latest = next(each.table for each in reversed(definitions) if (each.table.schema, each.table.name) == (schema, name))
    today = secrets.today(latest)
    past.must_have_history(latest.id)
    secret = {number for each in definitions for number in protected_since(each.table, today)}
    names = _key_columns(latest, key)
    defined_at = {each.row_start for each in definitions}
    for table_id in {each.table.id for each in definitions}:
        past.index(table_id, watch)
    found: list[_Found] = []
    for shard in shards if placement_of(latest).kind == "HASH" else shards[:1]:
        for each in {each.table.id: each.table for each in definitions}:
            for layout in shard.past.versions.layouts(f"t{each}"):
                table = _table_at(definitions, each, layout.row_start)
                found += _versions(shard, layout, table, latest, names, key, secrets, secret, zone, defined_at)
    begins_us = past.begins_us  # a removed shard had some of the earlier versions
    found = _since_unique([each for each in found if each.row_end > begins_us], names)
    if not found:
        shown = ", ".join([str(value) for _, value in key])
        raise error("NO_SUCH_ROW", f"{schema}.{name}", shown)
    columns = _columns(latest, definitions)
    # Rebuilt row versions all begin at the last pruned commit, whichever commit wrote them.
    pruned = {time_us for table_id in {each.table.id for each in found} for time_us in past.kept_from_on_shards(table_id)}
    versions = [
        replace(each, transaction="", user="") if each.row_start_us in pruned and each.table is not None else each
        for each in _merged(shards, found, columns, names, zone)
    ]
    table_ids = sorted({each.table.id for each in definitions})
    return RowHistory(tuple([(column.name, sql_type) for column, sql_type in columns]), versions, table_ids)


def _since_unique(found: Sequence[_Found], names: Sequence[Column]) -> list[_Found]:
    """Drop the versions up to the last time at which several rows had the key, before it became the primary key."""
    key = [(column.number, column.sql_type) for column in names]
    earlier = [each for each in found if [(column.number, column.sql_type) for column in key_columns(each.table)] != key]
    shared_until = latest_end = 0
    for each in sorted(earlier, key=lambda version: version.row_start):
        if each.row_start < latest_end:
            shared_until = max(shared_until, min(latest_end, each.row_end))
        latest_end = max(latest_end, each.row_end)
    return [each for each in found if each.row_end > shared_until]


def _definitions(first: ChainedShard, past: Past, schema: str, name: str) -> list[_Definition]:
    """Return the table's definitions under all its names, oldest first. If several tables have had the name, use the last."""
    catalogs = first.past.catalogs
    named = catalogs.tables_named(schema, name)
    if not named:
        raise error("NO_SUCH_TABLE", schema, name)
    waiting = {_number(named[-1][0])}
    found: list[_Definition] = []
    seen: set[int] = set()
    while waiting:
        number = waiting.pop()
        seen.add(number)
        of_number = [
            _Definition(store.load_table(of_schema, of_name, text), int(row_start), int(row_end))
            for of_schema, of_name, text, row_start, row_end in catalogs.definitions_of(number)
        ]
        found += of_number
        began = of_number[0]
        before = catalogs.ended_at(began.table.schema, began.table.name, began.row_start)
        earlier = [store.load_table(began.table.schema, began.table.name, definition) for definition in before]
        if began.table.origin and not earlier:  # one statement may have rebuilt and renamed it
            with suppress(SqlError):  # the history begins later
                earlier += filter(None, [present_table(past.catalog_at(began.row_start - 1), began.table)])
        waiting |= {each.id for each in earlier if continues(each, began.table)} - seen  # a rebuilt table has another id
    return sorted(found, key=lambda each: each.row_start)


def _number(definition: str) -> int:
    return int(json.loads(definition)["id"])


def _table_at(definitions: Sequence[_Definition], number: int, time_us: int) -> Table:
    of_number = [each for each in definitions if each.table.id == number]
    return next((each.table for each in of_number if each.row_start <= time_us < each.row_end), of_number[0].table)


def _key_columns(table: Table, key: Key) -> list[Column]:
    """Return the columns that the key's values belong to; none if the key is the row id."""
    primary = table.primary_key
    columns = [table.by_name[part.column.lower()] for part in primary.parts] if primary is not None else []
    if len(key) != max(1, len(columns)):
        what = ", ".join([column.name for column in columns]) or "none; give the row number instead"
        raise error(
            "UNKNOWN_ERROR",
            f"expected one value for each primary key column of {table.schema}.{table.name} ({what}), got {len(key)}",
        )
    return columns


def _versions(
    shard: ChainedShard, layout: Layout, table: Table, latest: Table, names: Sequence[Column], key: Key, secrets: Secrets,
    secret_now: set[int], zone: str, defined_at: set[int],
) -> Iterator[_Found]:  # fmt: skip
    """Yield the versions in one layout. `secret_now` has the numbers of the columns that are protected today."""
    by_number = {column.physical: column for column in table.columns}
    if not names:
        number = store_conversion(key[0][0], SqlType(Kind.BIGINT, 20), StoreLabel(latest.schema, latest.name, "_rowid"))
        wanted = {"_rowid": key[0][1] if number is None else number(key[0][1])} if "_rowid" in layout.columns else {}
    else:
        wanted = {}
        for column, (source, value) in zip(names, key, strict=True):
            there = by_number.get(column.physical)
            if there is None or column.physical not in layout.columns:
                return
            try:
                if column.declared in TEXTUAL and there.sql_type.kind in BYTES:  # ALTER TABLE has read its bytes
                    part = bytes_of(stored_key_part(source, value, latest, column, zone), column.declared)
                else:
                    part = stored_key_part(source, value, latest, there, zone)
                wanted[column.physical] = secrets.find(part, table.secret_name(there)) if there.is_deterministic else part
            except SqlError:
                if there.sql_type == column.sql_type:
                    raise
                return  # no row can have had that key then
    if not wanted:
        return
    secret = secret_now | {column.number for column in table.columns if column.secret}
    for *row, row_start, row_end in shard.past.versions.of_row(layout, wanted):
        stored: dict[str, Stored] = {**dict(zip(layout.columns, row, strict=True)), ROW_START: row_start}
        values = {
            column.number: (column.sql_type, secrets.reveal(table, column, stored) if column.number in secret else stored[name])
            for name, column in by_number.items() if name in stored
        }  # fmt: skip
        is_redefined = row_start == layout.row_start or row_start in defined_at
        yield _Found(int(row_start), int(row_end), shard.number, values, table, stored, is_redefined)


def _columns(latest: Table, definitions: Sequence[_Definition]) -> list[tuple[Column, SqlType]]:
    """Return the table's current columns, then its former ones. A column whose old values do not fit its type is text."""
    columns = {column.number: column for column in latest.declared_columns}
    types = {column.number: column.sql_type for column in latest.declared_columns}
    for each in reversed(definitions):
        for column in each.table.declared_columns:
            known = types.get(column.number)
            if known is None:
                taken = {other.name.lower() for other in columns.values()}
                names = itertools.chain([column.name], (f"{column.name}_{number}" for number in itertools.count(2)))
                name = next(name for name in names if name.lower() not in taken)
                columns[column.number], types[column.number] = replace(column, name=name), column.sql_type
            elif known is not _TEXT and not keeps_values(column.sql_type, known):
                types[column.number] = _TEXT
    return [(column, types[number]) for number, column in columns.items() if not column.generated or column.stored]


def _merged(
    shards: Sequence[ChainedShard],
    found: list[_Found],
    columns: Sequence[tuple[Column, SqlType]],
    names: Sequence[Column],
    zone: str,
) -> list[Version]:
    """Merge the stored versions into one sequence, newest first."""
    merged: list[Version] = []
    headers = _headers(shards, found)
    ended_on = {each.row_end: each.shard for each in reversed(found)}

    def deleted(last: Version, until_us: int | None) -> Version:
        assert last.row_end_us is not None
        return _deleted(headers[ended_on[last.row_end_us]][last.row_end_us], last, until_us, columns, names)

    for each in sorted(found, key=lambda version: (version.row_start, version.row_end)):
        values = tuple([_value(each.values.get(column.number), sql_type, zone) for column, sql_type in columns])
        end = None if each.row_end == CURRENT else each.row_end
        before = merged[-1] if merged else None
        until = (before.row_end_us or CURRENT) if before is not None else 0
        follows = until >= each.row_start  # a cluster copies a row to its new shard before it deletes the original
        if before is not None and follows and before.values == values and not _was_written(before, each):
            if each.row_end >= until:  # otherwise the move was undone
                merged[-1] = replace(before, row_end_us=end, table=each.table, stored=each.stored)  # the row only moved
            continue
        if before is not None and before.row_end_us is not None and not follows:
            merged.append(deleted(before, each.row_start))
        header = headers[each.shard][each.row_start]
        op = _INSERT if not follows else _ALTER if header.schema == header.height and each.is_redefined else _UPDATE
        merged.append(Version(op, each.row_start, end, header.transaction, header.user, values, each.table, each.stored))
    if merged[-1].row_end_us is not None:
        merged.append(deleted(merged[-1], None))
    merged.reverse()
    return merged


def _was_written(before: Version, after: _Found) -> bool:
    """Tell whether a stored value has changed, which the caller's masks may not show.  ALTER re-encrypts equal values."""
    if before.table is None or before.table.id != after.table.id:
        return False
    names = {column.physical for column in after.table.columns} & before.stored.keys() & after.stored.keys()
    return any(before.stored[name] != after.stored[name] for name in names)


def _deleted(
    header: Header, last: Version, until_us: int | None, columns: Sequence[tuple[Column, SqlType]], names: Sequence[Column]
) -> Version:
    at_us = last.row_end_us
    assert at_us is not None
    keys = {column.number for column in names}
    values = tuple([
        value if column.number in keys else None for (column, _), value in zip(columns, last.values, strict=True)
    ])  # fmt: skip
    return Version(_DELETED, at_us, until_us, header.transaction, header.user, values, None, {})


def _headers(shards: Sequence[ChainedShard], found: Sequence[_Found]) -> dict[int, dict[int, Header]]:
    """Return the headers of the blocks that began and ended the versions, by shard and time."""
    times: dict[int, set[int]] = {}
    for each in found:
        times.setdefault(each.shard, set()).update((each.row_start, each.row_end))
    headers = {}
    for number, of_shard in times.items():
        with closing(shards[number].chain.open()) as chain:
            headers[number] = chain.headers_at(sorted(of_shard - {CURRENT}))
    return headers


def _value(found: tuple[SqlType, Stored] | None, shown_as: SqlType, zone: str) -> Stored:
    if found is None or found[1] is None:
        return None
    return found[1] if shown_as is not _TEXT else _text(*as_local_time(*found, zone))


def _text(sql_type: SqlType, value: Any) -> str:
    """Return a value of a column that has had several types, as text that tells it from all others of its type."""
    if sql_type.kind is Kind.BIT:
        return str(from_unsigned(value) if isinstance(value, bytes) else value)
    if sql_type.kind is Kind.FLOAT:
        return str(text_of(DOUBLE_TYPE)(shortest_single(value)))
    text = bytes(value) if sql_type.kind in BYTES else text_of(sql_type)(value)
    try:
        return text.decode() if isinstance(text, bytes) else text
    except UnicodeDecodeError as problem:
        return f"0x{problem.object.hex()}"
