"""Operations on the rows that a rebuild copies."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from hashlib import blake2b
from operator import itemgetter
from typing import Final

from fauna.access.secrets.column_secrets import ColumnSecrets
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import quote_name
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.session.rebuild.site import Batches, stored_names
from fauna.shard.shard import Rows
from fauna.sql.distribute.place import shard_of, spread_of
from fauna.sqltypes import Row, Stored

_FIRST_BATCH_ROWS: Final = 16
_BATCH_ROWS: Final = 4096
_BATCH_BYTES: Final = 2 << 20
_SAMPLES: Final = 8


def batch_rows(last: Sequence[Row]) -> int:
    """Return the number of rows for the batch that follows this one."""
    if not last:
        return _FIRST_BATCH_ROWS
    sampled = last[:: max(len(last) // _SAMPLES, 1)]
    size = max([sum([len(value) for value in row if isinstance(value, (str, bytes))]) for row in sampled])
    return max(min(4 * len(last), _BATCH_ROWS, _BATCH_BYTES // (size + 1)), 1)


def fetched(rows: Rows) -> Batches:
    with closing(rows):
        batch: Sequence[Row] = ()
        while batch := rows.fetch(batch_rows(batch)):
            yield batch


def regrouped(batches: Batches) -> Batches:
    """Join small batches, since each costs a transaction."""
    rows: list[Row] = []
    wanted = _FIRST_BATCH_ROWS
    for batch in batches:
        rows += batch
        if len(rows) >= wanted:
            yield rows
            rows, wanted = [], batch_rows(rows)
    if rows:
        yield rows


def projected(batches: Batches, names: Sequence[str], wanted: Sequence[str]) -> Batches:
    """Yield the `wanted` values of rows whose values have these names."""
    if list(names) == list(wanted):
        return batches
    places = [names.index(name) for name in wanted]
    pick: Callable[[Row], Row] = itemgetter(*places) if len(places) > 1 else lambda row: (row[places[0]],)
    return (list(map(pick, batch)) for batch in batches)


def fingerprint(table: Table, batches: Iterable[Sequence[Row]]) -> tuple[int, int]:
    """Return the number of rows, and a hash of their values that does not depend on their order or their hidden ids."""
    first, count, total = int(table.rowid_column is None), 0, 0
    for batch in batches:
        count += len(batch)
        total += sum([int.from_bytes(blake2b(ascii(row[first:]).encode(), digest_size=16).digest()) for row in batch])
    return count, total


def by_shard(catalog: Catalog, table: Table) -> Callable[[Sequence[Row]], Iterator[tuple[int, Sequence[Row]]]]:
    """Return the function that divides a batch among the shards."""
    spread, placement, names = spread_of(catalog, table), placement_of(table), stored_names(table)
    if spread != "HASH":
        shards = range(catalog.slots.shards) if spread == "BROADCAST" else (SINGLE_SHARD,)
        return lambda batch: ((shard, batch) for shard in shards)
    owner, key = shard_of(catalog, placement), [names.index(column.physical) for column in placement.columns]
    key = key or [names.index(ROWID if table.rowid_column is None else table.rowid_column.physical)]

    def divided(batch: Sequence[Row]) -> Iterator[tuple[int, Sequence[Row]]]:
        parts: dict[int, list[Row]] = {}
        for row in batch:
            parts.setdefault(owner([row[at] for at in key]), []).append(row)
        return iter(parts.items())

    return divided


def encrypted_for(table: Table, source: Table, batches: Batches, secrets: ColumnSecrets) -> Batches:
    """Encrypt the values of a table that starts its own history with its own keys.  A shredded value stays as it is."""
    if lineage(table) == lineage(source) or not any(column.is_encrypted for column in table.columns):
        return batches
    names = stored_names(table)
    key = [names.index(column.physical) for column in key_columns(table)]
    columns = [
        (names.index(new.physical), quote_name(new.name), source.secret_name(old), table.secret_name(new), new.is_deterministic)
        for old, new in zip(source.columns, table.columns, strict=True) if new.is_encrypted
    ]  # fmt: skip
    columns.sort(key=lambda each: not each[-1])  # the others are bound to the stored primary key

    def converted(old: Row) -> Row:
        row: list[Stored] = list(old)
        for at, name, was, now, is_deterministic in columns:
            if is_deterministic:
                row[at] = secrets.refer(old[at], was, now)
            elif (value := secrets.decrypt(old[at], was, *[old[part] for part in key])) is not None:
                row[at] = secrets.encrypt(value, name, now, *[row[part] for part in key])
        return tuple(row)

    return (list(map(converted, batch)) for batch in batches)
