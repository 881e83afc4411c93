"""The rows of the slots that resharding moves: finding them, and moving them while all tables are frozen."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Sequence, Set
from itertools import chain, islice
from typing import Final

from fauna.catalog.mariadb import has_generated_key
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.slot_map import SLOTS, SlotMap
from fauna.errors import SqlError, unsupported
from fauna.router.metadata.ddl_connection import Stop
from fauna.router.shards.generated_values import Row
from fauna.router.shards.rows import Rows, copied
from fauna.rowstore.layout import Key, Layout, rowid_of
from fauna.rowstore.server import COMMIT, ROLLBACK, Effect, RawRow, ask
from fauna.rowstore.shards import moving_rows
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import MOVING_ROWS
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import CHARS

_ENTRIES_AT_ONCE: Final = 2000
_LONG_ROWS_AT_ONCE: Final = 50
_DUPLICATE: Final = 1062
_AFTER: Final = "(slot > {0} OR slot = {0} AND id > {1})"


class SlotRows:
    """The sharded tables of one catalog.  `layouts` has them by their tags in `moving_rows`."""

    def __init__(self, shards: Shards, catalog: Catalog, stop: Stop = lambda: None) -> None:
        layouts = [Layout(each, sharded=True) for each in catalog.tables() if not each.placement]
        self.layouts = {moving_rows.tag_of(layout): layout for layout in layouts}
        self._shards = shards
        self._rows = Rows(shards, stop)

    def scan(self, shard: int, layout: Layout, target: SlotMap) -> None:
        """Add an entry for each row of a table that has to leave the shard."""
        rows = self._rows.scan(shard, layout.table, (*layout.key, *layout.shard_key))
        while batch := list(islice(rows, _ENTRIES_AT_ONCE)):
            self._write(shard, list(moving_rows.inserts(_leaving(layout, batch, shard, target), layout)))

    def file(self, shard: int, target: SlotMap, *, is_frozen: bool) -> None:
        """Replace the committed entries that writers have added by entries under the slots of their rows."""
        while entries := self._entries(shard, f"slot = {moving_rows.UNFILED}", "" if is_frozen else " SKIP LOCKED"):
            filed: list[str] = []
            for layout, keys in self._by_table(entries):
                rows = self._rows.find(shard, layout, keys, (*layout.key, *layout.shard_key))
                filed += moving_rows.inserts(_leaving(layout, rows, shard, target), layout)
            self._write(shard, [*filed, _deletion(entries)])
            if len(entries) < _ENTRIES_AT_ONCE:
                return

    def counts(self, shard: int) -> list[int]:
        """Return the number of entries of each slot."""
        counts = [0] * SLOTS
        with self._shards.admin_connection(shard) as server:
            for slot, count in ask(server, f"SELECT slot, COUNT(*) FROM {MOVING_ROWS} WHERE slot >= 0 GROUP BY slot")[0].rows:
                counts[int(slot or 0)] = int(count or 0)
        return counts

    def move(self, source: int, target: int, slots: Sequence[int]) -> int:
        """Move the rows of these slots to `target`, and return their number.

        Rows are copied before they are deleted with their entries, so a repetition after a crash completes the work."""
        moved, wanted = 0, frozenset(slots)
        while entries := self._entries(source, f"slot IN ({', '.join(map(str, slots))})", ""):
            deletes = []
            for layout, keys in self._by_table(entries):
                for rows in self._whole_rows(source, layout, keys, wanted):
                    self._rows.insert(layout.table, rows, lambda row: (target,), "REPLACE")
                    deletes.append(self._deletion_of(layout, rows))
                    moved += len(rows)
            self._write(source, [*deletes, _deletion(entries)])
        return moved

    def rehearse(self, source: int, target: int, slots: Sequence[int]) -> None:
        """Raise error 1235 if `move` would fail on a row, change it or replace another. A move cannot be undone."""
        for layout in self.layouts.values():
            writes = self._trial_writes(source, target, slots, layout)
            if has_generated_key(layout.table) or _has_collated_key(layout.table):
                self._must_not_collide(target, layout, writes)
            elif layout.stored_generated or any(codec.may_refuse for codec in layout.codecs):
                deque(writes, maxlen=0)  # producing the writes checks the values

    def _trial_writes(self, source: int, target: int, slots: Sequence[int], layout: Layout) -> Iterator[str]:
        """Yield the writes that copy a table's rows without REPLACE, each row once, although it may have several entries."""
        wanted, tag, last = frozenset(slots), moving_rows.tag_of(layout), (-1, 0)
        seen: set[Key] = set()
        of_table = f"slot IN ({', '.join(map(str, slots))}) AND tag = {tag}"
        while entries := self._entries(source, f"{of_table} AND {_AFTER.format(*last)} ORDER BY slot, id", ""):
            last = int(entries[-1][0] or 0), int(entries[-1][1] or 0)
            [(_, keys)] = self._by_table(entries)
            for rows in self._whole_rows(source, layout, keys, wanted):
                new = [row for row in rows if _key(layout, row) not in seen]
                seen.update([_key(layout, row) for row in new])
                yield from [text for _, text in self._rows.inserts(layout.table, new, lambda row: (target,))]

    def _must_not_collide(self, shard: int, layout: Layout, writes: Iterable[str]) -> None:
        try:
            with self._shards.admin_connection(shard) as server:
                for statement in chain(["START TRANSACTION"], writes):
                    ask(server, statement, effect=Effect.WRITES)
                ask(server, ROLLBACK, effect=Effect.ROLLS_BACK)
        except SqlError as problem:
            if problem.errno != _DUPLICATE:
                raise
            key = problem.message.rpartition(" for key ")[2]
            raise unsupported(
                f"moving rows of {layout.name} that would get equal values in a key on the new shard, which computes "
                f"generated columns again and compares texts itself; change one of the rows (key {key})"
            ) from None

    def _deletion_of(self, layout: Layout, rows: Sequence[Row]) -> str:
        found = layout.any_of([_key(layout, row) for row in rows])
        return f"{self._rows.prefix(layout)}DELETE FROM {layout.name} WHERE {found}"

    def _whole_rows(self, shard: int, layout: Layout, keys: Sequence[Key], slots: Set[int]) -> Iterator[list[Row]]:
        """Yield batches of the rows that have these keys and belong to these slots."""
        step = _LONG_ROWS_AT_ONCE if layout.long else len(keys)
        for start in range(0, len(keys), step):
            found = self._rows.find(shard, layout, keys[start : start + step], copied(layout))
            if rows := [row for slot, row in _slots(layout, found) if slot in slots]:
                yield rows

    def _entries(self, shard: int, condition: str, waiting: str) -> Sequence[RawRow]:
        query = f"SELECT slot, id, tag, row_key FROM {MOVING_ROWS} WHERE {condition} LIMIT {_ENTRIES_AT_ONCE} FOR UPDATE{waiting}"
        with self._shards.admin_connection(shard) as server:
            return ask(server, query)[0].rows

    def _by_table(self, entries: Sequence[RawRow]) -> list[tuple[Layout, list[Key]]]:
        """Return the distinct keys by table.  The entries of a table that DDL has changed or dropped have no meaning."""
        keys: dict[int, dict[Key, None]] = {}
        for _, _, tag, stored in entries:
            keys.setdefault(int(tag or 0), {})[moving_rows.key_in(stored or b"")] = None
        return [(self.layouts[tag], list(found)) for tag, found in keys.items() if tag in self.layouts]

    def _write(self, shard: int, statements: Sequence[str]) -> None:
        if statements:
            with self._shards.admin_connection(shard) as server:
                ask(server, "START TRANSACTION", *statements, effect=Effect.WRITES)
                ask(server, COMMIT, effect=Effect.COMMITS)


def _key(layout: Layout, row: Row) -> Key:
    return tuple([row[at] for at in layout.key])


def _slots(layout: Layout, rows: Sequence[Row]) -> list[tuple[int, Row]]:
    slot = slot_function([layout.table.columns[at] for at in layout.shard_key], casefold_key)
    return [(slot([row[at] for at in layout.shard_key] or [rowid_of(row[layout.width])]), row) for row in rows]


def _leaving(layout: Layout, rows: Sequence[Row], shard: int, target: SlotMap) -> list[tuple[int, Key]]:
    return [(slot, _key(layout, row)) for slot, row in _slots(layout, rows) if target.owners[slot] != shard]


def _deletion(entries: Sequence[RawRow]) -> str:
    ids: dict[int, list[str]] = {}
    for slot, id_, *_ in entries:
        ids.setdefault(int(slot or 0), []).append(str(int(id_ or 0)))
    conditions = [f"slot = {slot} AND id IN ({', '.join(each)})" for slot, each in ids.items()]
    return f"DELETE FROM {MOVING_ROWS} WHERE {' OR '.join(conditions)}"


def _has_collated_key(table: Table) -> bool:
    """Tell whether a unique key has text, in which MariaDB may find two values equal that the query node has told apart."""
    types = [table.by_name[part.column.lower()].sql_type for index in table.indexes if index.unique for part in index.parts]
    return any(each.kind in CHARS and not each.collation.endswith("_bin") for each in types)
