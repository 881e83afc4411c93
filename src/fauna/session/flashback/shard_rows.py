"""The rows that FLASHBACK reads and writes on a cluster. They are found by MariaDB's key: row ids are the ledgers' own."""

from __future__ import annotations

import marshal
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from itertools import batched
from typing import Any, Final, cast

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.values import rounds_floats
from fauna.chain.encoding import decode_row, encode_row
from fauna.errors import unsupported
from fauna.rowstore.fetching import PAGE_ROWS_MAX, Fetcher
from fauna.rowstore.layout import Key, Layout, row_key_of, rowid_of
from fauna.rowstore.scans import plan_scan
from fauna.rowstore.shards.transaction import ShardedTransaction
from fauna.rowstore.statements import EXCLUSIVE
from fauna.rowstore.store import StoreTransaction
from fauna.shard.shard import Transaction
from fauna.shard.spool import Spool
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sqltypes import Row, Stored, from_unsigned

_REQUEST_CHARACTERS: Final = 1 << 18
_DELETED_AT_ONCE: Final = 512
Change = tuple[Row | None, Row | None]
"""The current and the earlier form of a row; None if it is absent."""


class SpooledChanges:
    """Any number of changes in a temporary file. They can be read repeatedly, by one iterator at a time."""

    def __init__(self) -> None:
        self._spool = Spool()
        self.rows = 0  # to delete and to insert

    def extend(self, changes: Iterable[Change]) -> None:
        for change in changes:
            self._spool.add(marshal.dumps(change))
            self.rows += sum([row is not None for row in change])

    def __iter__(self) -> Iterator[Change]:
        return map(marshal.loads, self._spool)

    def close(self) -> None:
        self._spool.close()


def _inexact_values(table: Table) -> list[str]:
    """Return advice for each kind of column in which an INSERT may store another value than the recorded one."""
    advice = []
    if any(column.generated and column.stored for column in table.columns):
        advice.append("for a generated value, set the time_zone and sql_mode of its write")
    if any(rounds_floats(column.sql_type) for column in table.columns):
        advice.append("FLOAT(M,D) and DOUBLE(M,D) would round a value from before the column had that type")
    return advice


class ShardRows:
    """A table's rows on one shard. A row has the `columns` of the table's versions; an id that MariaDB lacks is 0."""

    def __init__(self, transaction: Transaction, shard: int, table: Table, columns: Sequence[str]) -> None:
        if any(trigger.mariadb_only for trigger in table.triggers):
            raise unsupported(
                f"FLASHBACK of {table.name}, which has a trigger that only MariaDB understands "
                "(it uses a feature that FaunaDB lacks)"
            )
        self._transaction: object = transaction
        self._branch = cast(StoreTransaction, transaction).reader(shard).branch
        self._layout = layout = Layout(table, sharded=True)
        positions = {column.physical: at for at, column in enumerate(table.columns)} | {ROWID: layout.width}
        self._positions = [positions[name] for name in columns]
        self._fetched = [at for at in self._positions if at < len(layout.codecs)]

    def _values(self, row: Row) -> dict[int, Any]:
        values: dict[int, Any] = dict(zip(self._positions, row, strict=True))
        if self._layout.table.row_key:
            values[self._layout.width] = row_key_of(values[self._layout.width])
        return values

    def _row(self, positions: Sequence[int], fetched: Iterable[Stored]) -> Row:
        values = dict(zip(positions, fetched, strict=True))
        values[self._layout.width] = rowid_of(values[self._layout.width]) if self._layout.table.row_key else 0
        return tuple([values[at] for at in self._positions])

    def comparable(self, version: Row) -> Row:
        """Return a row of the ledger as `current` would."""
        return tuple([value if at in self._fetched else 0 for at, value in zip(self._positions, version, strict=True)])

    def key(self, row: Row) -> Key:
        values = self._values(row)
        return tuple([values[at] for at in self._layout.key])

    def current(self, row: Row) -> Row | None:
        """Lock and return the row that has exactly this row's key."""
        layout = self._layout
        found = next(iter(self._locked(f"{layout.row_condition(self.key(row))} LIMIT 1")), None)
        return found if found is not None and self.key(found) == self.key(row) else None

    def with_values(self, columns: Sequence[str], values: Sequence[Row]) -> list[Row]:
        """Lock and return the rows that have one of these combinations of values, by the columns' collations."""
        layout = self._layout
        if list(columns) == [ROWID]:
            return self._locked(layout.any_of([(row_key_of(cast(int, row_id)),) for (row_id,) in values]))
        by_name = {column.physical: layout.codecs[at] for at, column in enumerate(layout.table.columns)}
        codecs = [by_name[name] for name in columns]
        if len(codecs) == 1:
            return self._locked(f"{codecs[0].name} IN ({', '.join([codecs[0].literal(value) for (value,) in values])})")
        equal = [[f"{codec.name} = {codec.literal(value)}" for codec, value in zip(codecs, row, strict=True)] for row in values]
        return self._locked(" OR ".join(map(" AND ".join, equal)))

    def _locked(self, condition: str) -> list[Row]:
        layout, lock = self._layout, self._branch.before_scan(EXCLUSIVE)
        found = self._branch.fetch(layout, f"SELECT {layout.selected(self._fetched)} FROM {layout.name} WHERE {condition}{lock}")
        return [self._row(self._fetched, layout.decoded(self._fetched, raw).values()) for raw in found]

    def all(self) -> Iterator[Row]:
        """Lock and yield all rows."""
        layout, branch = self._layout, self._branch
        scan = plan_scan(layout, [], [], [at for at in self._fetched if at < layout.width])
        for fetched in Fetcher(branch.fetch, branch.numbers, PAGE_ROWS_MAX).rows(layout, scan, (), branch.before_scan(EXCLUSIVE)):
            yield self._row(scan.fetched, fetched)

    def lock_all(self) -> None:
        """Lock all rows and the gaps between them."""
        lock = self._branch.before_scan(EXCLUSIVE)
        list(self._branch.fetch(self._layout, f"SELECT COUNT(*) FROM {self._layout.name}{lock}"))

    def differences(self, versions: Iterable[Row]) -> Iterator[Change]:
        """Lock all rows, and yield the current and the earlier form of each that differs from these versions."""
        with closing(connect_to_scratch()) as connection:
            scratch: Any = connection
            scratch.execute("BEGIN; CREATE TEMP TABLE earlier (key BLOB PRIMARY KEY, row BLOB)")
            rows = ((encode_row(self.key(row)), encode_row(self.comparable(row))) for row in versions)
            scratch.executemany("INSERT INTO earlier VALUES (?, ?)", rows)
            for row in self.all():
                found = scratch.execute(
                    "DELETE FROM earlier WHERE key = ? RETURNING row", (encode_row(self.key(row)),)
                ).fetchall()
                earlier = decode_row(found[0][0])[0] if found else None
                if earlier != row:
                    yield row, earlier
            for (data,) in scratch.execute("SELECT row FROM earlier ORDER BY key"):
                yield None, decode_row(data)[0]

    def exchange(self, changes: Iterable[Change]) -> None:
        """Delete the current rows, and then insert the earlier ones. `changes` is iterated several times."""
        layout = self._layout

        def added() -> Iterator[Row]:
            return (row for _, row in changes if row)

        for keys in batched((self.key(row) for row, _ in changes if row), _DELETED_AT_ONCE, strict=False):
            self._branch.send(layout, [f"DELETE FROM {layout.name} WHERE {layout.any_of(keys)}"], strict=False)
        for texts in _in_requests(layout.row_text(cast(Any, self._values(row))) for row in added()):
            self._branch.send(layout, [layout.insert(texts)], strict=False)
        if (advice := _inexact_values(layout.table)) and any(self.current(row) != row for row in added()):
            raise unsupported(f"FLASHBACK that would not restore a row of {layout.table.name} exactly; {'; '.join(advice)}")
        if layout.table.auto_column is not None and isinstance(self._transaction, ShardedTransaction):
            for value in (self._values(row)[layout.auto] for row in added()):
                self._transaction.note_id(layout.table, from_unsigned(value) if isinstance(value, bytes) else int(value))
            self._transaction.raise_counters()
        if self._branch.notes_keys:
            raise unsupported("FLASHBACK while rows are moving between shards; try again when the move has finished")


def _in_requests(texts: Iterable[str]) -> Iterator[list[str]]:
    batch, size = [], 0
    for text in texts:
        batch.append(text)
        size += len(text)
        if size > _REQUEST_CHARACTERS:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch
