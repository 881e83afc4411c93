"""Application of row events, with a comparison of every before-image."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from itertools import batched
from typing import Any, Final

from fauna.binlog.events import Rows
from fauna.binlog.row_writer import CHANGING_ACTIONS, RowForm, RowWriter, acting_keys, is_stored
from fauna.binlog.rows import RowDecoder
from fauna.binlog.table_map import TableMap, read_columns
from fauna.bounded_cache import BoundedCache
from fauna.catalog import schema
from fauna.catalog.charsets import COLLATIONS_BY_ID
from fauna.catalog.schema import ForeignKey, Table
from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS
from fauna.ledger.errors import Mismatch, OtherGeneratedValue
from fauna.ledger.state import Name
from fauna.ledger.target import Target
from fauna.shard.engine_errors import NotNullViolation, RaisedByTrigger, UniqueViolation
from fauna.shard.shard import Statements
from fauna.sqltypes import CHARS, INT64_MAX, Row, Stored

_BULK_ROWS_MIN: Final = 16
_TABLES_CACHED: Final = 1024
_STRICTER_HERE: Final = ("big5_chinese", "gb2312_chinese")  # in these, the source takes more characters for equal
VIOLATIONS: Final = {UniqueViolation: "a unique key", NotNullViolation: "NOT NULL", RaisedByTrigger: "the partition bounds"}


class TableForm(RowForm):
    """The stored columns of a table. Those that the source generates are *derived*, and come last.

    A before-image does not identify a row by them, because MariaDB may compute them again for it.

    uncomputed  the names of the derived columns that are ordinary ones here
    """

    def __init__(self, table: Table, uncomputed: Collection[str] = ()) -> None:
        stored = [each for each in table.declared_columns if is_stored(each)]
        self.derived = [each for each in stored if each.generated or each.name in uncomputed]
        self.given = [each for each in stored if each not in self.derived]
        super().__init__(table, self.given + self.derived, computed=0 if uncomputed else len(self.derived))
        self.name = table.schema, table.name
        keys = [self.places([part.column for part in index.parts]) for index in table.indexes if index.unique]
        self.key = next((key for key in keys if key and not any(self.columns[at].nullable for at in key)), [])
        self.auto_place = next((place for place, column in enumerate(self.given) if column.auto_increment), None)
        names = self.names[: self.writable]
        values = f"({', '.join(names)}) VALUES ({', '.join(['?'] * len(names))})" if names else "DEFAULT VALUES"
        self.insert = f"INSERT INTO {table.physical} {values}{self.returning}"
        # The first comparisons use an index. The others keep apart what a collation calls equal.
        indexed = {
            part.column.lower() for key in ([table.primary_key] if table.primary_key else table.indexes) for part in key.parts
        }
        terms = [f"{each.physical} IS ?{n}" for n, each in enumerate(self.given, 1) if each.name.lower() in indexed]
        held = ", ".join([f"+{each.physical}{' COLLATE BINARY' * (each.sql_type.kind in CHARS)}" for each in self.given])
        wanted = ", ".join([f"?{n + 1}" for n in range(len(self.given))])
        self.find = (
            f"{self.query} WHERE {' AND '.join([*terms, f'+(({held or 1}) IS ({wanted or 1}))'])} LIMIT {1 + bool(uncomputed)}"
        )

    def must_agree(self, computed: Sequence[Row], row: Row) -> None:
        """Compare the values that a write has computed with a logged row's, if it has them."""
        if self.writable < len(row) and tuple(computed[0]) != row[self.writable :]:
            raise OtherGeneratedValue(self.name)

    def insert_all(self, writer: Statements, rows: list[Row]) -> None:
        if len(rows) >= _BULK_ROWS_MIN and not self.returning:
            writer.write_many(self.insert, rows)
        else:
            for row in rows:
                self.must_agree(writer.write(self.insert, row[: self.writable]).rows, row)
        self.advance_counter(writer, rows)

    def advance_counter(self, writer: Statements, rows: Iterable[Row]) -> None:
        """Keep AUTO_INCREMENT above these rows, so that a promoted ledger does not reuse the id of a deleted row."""
        if self.auto_place is not None:
            values = [row[self.auto_place] or 0 for row in rows]
            highest = max([INT64_MAX if isinstance(value, bytes) else int(value) for value in values], default=0)
            raise_counter(writer, self.table.id, highest + 1)


def raise_counter(writer: Statements, table_id: int, next_id: int) -> None:
    writer.write("UPDATE auto_increment SET next = ?1 WHERE table_id = ?2 AND next < ?1", (min(next_id, INT64_MAX), table_id))


class Images:
    """The decoder of a table's row events. Its creation raises LayoutMismatch.

    other_collations  the columns in which the source may take other values for equal than FaunaDB
    """

    def __init__(self, form: TableForm, logged: TableMap) -> None:
        declared = form.table.declared_columns
        self._given = RowDecoder(logged, [replace(each, generated="?") if each in form.derived else each for each in declared])
        self._derived = RowDecoder(logged, None, [each if each in form.derived else None for each in declared])
        self._derived_bits = sum([1 << place for place, each in enumerate(declared) if each in form.derived])
        self.other_collations = {
            column.name.lower()
            for column, each in zip(declared, read_columns(logged), strict=False) if column.sql_type.kind in CHARS
            if each.collation_id not in COLLATIONS_BY_ID or column.sql_type.collation.startswith(_STRICTER_HERE)
        }  # fmt: skip

    def lacks_derived(self, event: Rows) -> bool:
        """Tell whether an event omits derived values, as MariaDB 11.8 does from a statement's first changed row on."""
        return any(self._derived_bits & ~present for present in event.present)

    def of(self, event: Rows) -> Iterable[Row]:
        if not self._derived_bits or self.lacks_derived(event):
            return self._given.images(event)
        return (given + derived for given, derived in zip(self._given.images(event), self._derived.images(event), strict=True))


class TableWriter(RowWriter[TableForm]):
    """The writer of row events, for one catalog.

    doubt            is told of a table that may have changed in another way on the source, and why
    switches_checks  tells whether a trigger or a function may change foreign_key_checks
    unchecked        the tables that have got rows without foreign key checks since their last comparison
    """

    def __init__(
        self, target: Target, doubt: Callable[[set[Name], str], None], switches_checks: Callable[[], bool], unchecked: set[Name]
    ) -> None:
        self.catalog, self._target = target.catalog, target
        self._doubt, self._switches_checks, self._unchecked = doubt, switches_checks, unchecked
        self._forms: dict[int, TableForm] = {}  # like the next, bounded by the catalog
        self._keys: dict[int, list[tuple[Table, ForeignKey]]] = {}
        self._images: BoundedCache[TableMap, Images] = BoundedCache(_TABLES_CACHED)
        self._other_collations: set[str] = set()  # of the table of the event that is being applied

    def read(self, sql: str, *params: Any) -> Sequence[Any]:
        return list(self._target.writer.lookup(sql, params))

    def write(self, sql: str, *params: Any) -> Sequence[Any]:
        return self._target.writer.write(sql, params).rows

    def form_of(self, table: Table) -> TableForm | None:
        if table.id not in self._forms:
            self._forms[table.id] = TableForm(table, self._target.state.uncomputed.get((table.schema, table.name), ()))
        return None if self._forms[table.id].name in self._target.state.stale else self._forms[table.id]

    def keys_to(self, table: Table) -> Sequence[tuple[Table, ForeignKey]]:
        """Only InnoDB runs actions, and not for a partitioned table."""
        if table.id not in self._keys:
            has_keys = table.engine.lower() == "innodb" and table.partitioning is None and not table.shard_key
            self._keys[table.id] = acting_keys(self.catalog, table) if has_keys else []
        return self._keys[table.id]

    def note_action(self, parent: Table, child: Table, key: ForeignKey, *, deletes: bool, is_known: bool) -> None:
        """Doubt an action that may miss rows, or reach one that another session wrote between the action and its commit."""
        name, named = (child.schema, child.name), {each.lower() for each in key.ref_columns}
        is_unique = any({part.column.lower() for part in each.parts} <= named for each in parent.indexes if each.unique)
        if not (is_known and is_unique) or name in self._unchecked or named & self._other_collations or self._switches_checks():
            self._doubt({name}, f"the action of the foreign key {key.name} may have changed other rows on the source")

    def apply(self, table: Table, event: Rows, *, may_be_reordered: bool) -> bool:
        """Apply an event, or raise Mismatch after applying a part of it. Return whether it lacks generated values.

        may_be_reordered  the source may have run it before an event of another table that it has logged earlier"""
        form = self.form_of(table)
        assert form is not None
        images = self._images.get(event.table) or self._images.put(event.table, Images(form, event.table))
        self._other_collations = images.other_collations
        lacks_values = event.operation != "DELETE" and images.lacks_derived(event)
        if lacks_values and not form.returning:
            raise Mismatch(f"a logged {event.operation} lacks the values of its STORED generated columns")
        if not event.foreign_key_checks and event.operation != "DELETE":
            self._unchecked.add(form.name)
            if event.table.is_mariadb and not event.unique_checks and not self.read(f"{form.query} LIMIT 1"):
                self._doubt({form.name}, "MariaDB undoes a failed load into an empty table, but logs its rows")
        try:
            if event.operation == "INSERT":
                form.insert_all(self._target.writer, list(images.of(event)))
            else:
                for before, *after in batched(images.of(event), len(event.present), strict=True):
                    self._change(form, before, after[0] if after else None, event, may_be_reordered)
        except (UniqueViolation, NotNullViolation, RaisedByTrigger) as problem:
            raise Mismatch(f"a logged {event.operation} violates {VIOLATIONS[type(problem)]}") from None
        return lacks_values

    def _change(self, form: TableForm, before: Row, after: Row | None, event: Rows, may_be_reordered: bool) -> None:
        found = self.read(form.find, *before[: len(form.given)])
        is_child = may_be_reordered and any(key.on_delete in CHANGING_ACTIONS for key in form.table.foreign_keys)
        if not found and after is None and is_child and form.key:  # MySQL can log a child's deletion after its parent's
            condition = " AND ".join([f"{form.names[at]} = ?" for at in form.key])
            found = self.read(f"{form.query} WHERE {condition}", *form.key_in(before))
        elif len(found) != 1:
            raise Mismatch("a row that the source changed is missing or has other values")
        for held in found:
            computed = self.put(form, held, after)
            if after is not None:
                form.must_agree(computed, after)
                if form.auto_place is not None and after[form.auto_place] != before[form.auto_place]:
                    form.advance_counter(self._target.writer, [after])
            if event.cascades:
                self.cascade(form, held[:-1], after and (*after[: form.writable], *(computed[0] if form.returning else ())))
            elif self.keys_to(form.table) and self._switches_checks():
                self._doubt({form.name}, "a trigger or a function may have switched foreign key checks on")


def apply_to_sequence(writer: Statements, ours: schema.Sequence, event: Rows) -> None:
    """Apply the event of a sequence, which MariaDB logs as a table of one row whenever it reserves values."""
    for row in RowDecoder(event.table, SEQUENCE_COLUMNS).images(event):
        if (row[1], row[2], row[4], bool(row[6])) != (ours.minimum, ours.maximum, ours.increment, ours.cycle):
            raise Mismatch("an INSERT has changed the sequence's definition")
        set_sequence(writer, ours, row[0], row[-1])


def set_sequence(writer: Statements, sequence: schema.Sequence, following: Stored, cycles: Stored) -> None:
    writer.write(f"UPDATE {sequence.physical} SET next = ?1, cycles = ?2", (following, cycles))
