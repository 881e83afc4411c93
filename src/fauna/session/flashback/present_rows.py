"""The present rows of a table that FLASHBACK TRANSACTION reads and writes, in batches.  The table must be locked."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import closing
from itertools import batched, chain
from typing import TYPE_CHECKING, Final

from fauna.catalog.placement import placement_of
from fauna.catalog.sqlite.columns import ROWID, equal_key_part
from fauna.catalog.sqlite.dropped_columns import filler_literals, filler_names
from fauna.session.flashback.steps import distinct_shards, exchange_on_cluster, highest_row_id
from fauna.session.flashback.undo import ROW_ID, KeyPart, Undo, all_of, is_stored, key_names, key_terms, listed, same, stored_name
from fauna.shard.shard import Transaction
from fauna.sql.distribute.place import found_place, spread_of
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.session.flashback.shard_rows import ShardRows
    from fauna.session.state import State

_ADDED_ROWS: Final = 64  # their size is not known before they are read


class PresentRows:
    """The access to an undo's table on all shards.  What it reads goes into `found`, which has each row once."""

    def __init__(self, session: State, transaction: Transaction, undo: Undo) -> None:
        self._session, self._transaction, self._undo = session, transaction, undo
        self._shards = distinct_shards(session, undo.table) if spread_of(session.storage.catalog, undo.table) else range(1)
        self._has_ids = undo.table.row_key if undo.on_cluster else undo.table.rowid_column is None
        names, key = ", ".join(undo.names), ", ".join(key_terms(undo.key))
        undo.space.run(f"CREATE TEMP TABLE {undo.found} (id INTEGER PRIMARY KEY, shard, {ROW_ID}, {names})")
        undo.space.run(f"CREATE UNIQUE INDEX {undo.found}_key ON {undo.found} ({key})")

    # -- reading

    def find(self, key: Sequence[KeyPart], sql: str) -> None:
        """Read the rows whose `key`, or else whose hidden id, has the values that a query of the private tables returns."""
        for batch in self._undo.batches(sql):
            for shard in self._shards:
                if self._undo.on_cluster:
                    self._add(shard, self._remote(shard).with_values([stored_name(name) for name in key_names(key)], batch))
                    continue
                parts = [(column, length, f"v.column{at}") for at, (column, length) in enumerate(key, 1)]
                equal = [equal_key_part(column, length, f"t.{column.physical}", given) for column, length, given in parts]
                given = f"({_values(len(batch[0]), len(batch))}) AS v"
                source = f"{given} CROSS JOIN {self._undo.table.physical} AS t ON {all_of(equal or ['t._rowid_ = v.column1'])}"
                self._read(shard, source, tuple(chain.from_iterable(batch)))

    def scan(self) -> None:
        """Read all rows."""
        for shard in self._shards:
            if self._undo.on_cluster:
                self._add(shard, self._remote(shard).all())
            else:
                self._read(shard, f"{self._undo.table.physical} AS t", ())

    def _read(self, shard: int, source: str, params: Row) -> None:
        sql = f"SELECT NULL, {shard}, t._rowid_, {listed(self._undo.names, 't')} FROM {source}"
        with closing(self._transaction.writer(shard).lookup(sql, params)) as rows:
            while batch := rows.fetch(_ADDED_ROWS):
                self._undo.space.add(self._undo.found, batch, is_new=False)

    def _add(self, shard: int, rows: Iterable[Row]) -> None:
        for batch in batched(rows, _ADDED_ROWS, strict=False):
            self._undo.space.add(self._undo.found, [(None, shard, *row) for row in batch], is_new=False)

    def _remote(self, shard: int, names: Sequence[str] = ()) -> ShardRows:
        from fauna.session.flashback.shard_rows import ShardRows  # a standalone server never needs that module

        return ShardRows(self._transaction, shard, self._undo.table, [ROWID, *(names or self._undo.names)])

    def highest(self, name: str) -> int:
        """Return the greatest integer in a column, or 0."""
        sql = f"SELECT max({name}) FROM {self._undo.table.physical}"
        found = [row[0] for shard in self._shards for row in self._transaction.writer(shard).lookup(sql).fetch(1)]
        return max([0, *[each for each in found if isinstance(each, int)]])

    # -- writing

    def assign_row_ids(self) -> None:
        """Give the rows that come back hidden ids.

        One without a key keeps its own, unless another row has taken it.  So does one whose key the undo changes back."""
        undo = self._undo
        returning = f"SELECT n FROM {undo.plan} WHERE applies AND t IS NULL"
        if not self._has_ids or not undo.value(f"SELECT 1 FROM {undo.target} WHERE n IN ({returning}) LIMIT 1"):
            return
        if undo.has_no_key:
            self.find((), f"SELECT {ROW_ID} FROM {undo.target} WHERE n IN ({returning})")
            taken = f"SELECT 1 FROM {undo.found} AS t WHERE t.{ROW_ID} = x.{ROW_ID}"
            returning = f"SELECT n FROM {undo.target} AS x WHERE n IN ({returning}) AND EXISTS ({taken})"
        else:
            deleted = f"SELECT t FROM {undo.plan} WHERE applies AND n NOT IN (SELECT n FROM {undo.target})"
            freed = f"SELECT {ROW_ID} FROM {undo.found} WHERE id IN ({deleted})"
            returning = f"SELECT n FROM {undo.target} WHERE n IN ({returning}) AND NOT ifnull({ROW_ID} IN ({freed}), 0)"
        numbered = f"SELECT n, row_number() OVER (ORDER BY n) AS number FROM ({returning})"
        sql = f"UPDATE {undo.target} AS y SET {ROW_ID} = ? + r.number FROM ({numbered}) AS r WHERE r.n = y.n"
        undo.space.run(sql, (self._last_row_id(),))

    def _last_row_id(self) -> int:
        session, undo = self._session, self._undo
        if undo.on_cluster:  # below all ids that MariaDB and the query nodes assign, and above those of earlier undos
            return session.storage.clock.now_us() * 16
        taken = [highest_row_id(self._transaction, shard, undo.table) for shard in self._shards]
        if session.storage.catalog.slots.shards > 1:
            taken.append(session.instance.numbers.row_ids.next(undo.table))
        return max(*taken, undo.value(f"SELECT max({ROW_ID}) FROM {undo.target}") if undo.has_no_key else 0)

    def exchange(self) -> None:
        """Delete the rows that the plan changes, and then insert their targets."""
        undo, catalog = self._undo, self._session.storage.catalog
        is_copied = spread_of(catalog, undo.table) == "BROADCAST"
        plan = f"{undo.plan} AS p CROSS JOIN"
        removed = f"FROM {plan} {undo.found} AS t ON t.id = p.t WHERE p.applies"
        added = f"FROM {plan} {undo.target} AS x USING (n) WHERE p.applies"
        is_hashed = self._place()
        for shard in range(catalog.slots.shards) if is_copied else self._shards:
            old, new = (f"{removed} AND t.shard = {shard}", f"{added} AND x.shard = {shard}") if is_hashed else (removed, added)
            if undo.on_cluster:
                self._exchange_remote(shard, old, new)
            else:
                self._exchange_local(shard, old, new)

    def _place(self) -> bool:
        """Set the shard of each target, and return whether rows are distributed by a hash."""
        undo, catalog = self._undo, self._session.storage.catalog
        place = found_place(catalog, undo.table, 0)
        if place is None or spread_of(catalog, undo.table) != "HASH":
            return False
        names = [column.physical for column in placement_of(undo.table).columns] or [ROW_ID]
        undo.space.define("shard_", lambda *key: place.shard_of(key))
        stays = f"SELECT t.shard FROM {undo.found} AS t WHERE t.id = p.t AND {same(names, 't', 'x')}"
        shard = f"coalesce(({stays}), shard_({listed(names, 'x')}))"
        undo.space.run(f"UPDATE {undo.target} AS x SET shard = {shard} FROM {undo.plan} AS p WHERE p.n = x.n AND p.applies")
        return True

    def _exchange_local(self, shard: int, old: str, new: str) -> None:
        undo, table = self._undo, self._undo.table
        names = [ROW_ID] * self._has_ids + [column.physical for column in undo.written]
        insert = f"INSERT INTO {table.physical} ({', '.join([*map(stored_name, names), *filler_names(table)])})"
        for batch in undo.batches(f"SELECT t.{ROW_ID} {old}"):
            self._write(shard, f"DELETE FROM {table.physical} WHERE _rowid_ IN ({', '.join('?' * len(batch))})", batch)
        for batch in undo.batches(f"SELECT {', '.join([listed(names, 'x'), *filler_literals(table)])} {new}"):
            self._write(shard, f"{insert} {_values(len(batch[0]), len(batch))}", batch)

    def _write(self, shard: int, sql: str, rows: Sequence[Row]) -> None:
        self._transaction.writer(shard).exchange([(sql, tuple(chain.from_iterable(rows)))], [self._undo.table.physical])

    def _exchange_remote(self, shard: int, old: str, new: str) -> None:
        undo = self._undo
        names = [column.physical for column in undo.columns if is_stored(column)]
        rows = self._remote(shard, names)
        for batch in undo.batches(f"SELECT {listed([ROW_ID, *names], 't')} {old}"):
            exchange_on_cluster(self._session, rows, [(row, None) for row in batch])
        for batch in undo.batches(f"SELECT {listed([ROW_ID, *names], 'x')} {new}"):
            exchange_on_cluster(self._session, rows, [(None, rows.comparable(row)) for row in batch])


def _values(width: int, count: int) -> str:
    return "VALUES " + ", ".join([f"({', '.join('?' * width)})"] * count)
