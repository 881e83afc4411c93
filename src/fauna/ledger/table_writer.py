"""Application of row events to one table, with a comparison of every before-image."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from itertools import islice, repeat
from typing import Final

from fauna.binlog.events import Rows
from fauna.binlog.rows import RowDecoder
from fauna.binlog.table_map import TableMap
from fauna.catalog.schema import Catalog, Column, ForeignKey, Sequence, Table
from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS
from fauna.ledger.errors import Mismatch, OtherGeneratedValue
from fauna.ledger.generated_columns import stored_generated
from fauna.ledger.unlogged_effects import (
    acting_keys,
    depends_on_order,
    lacks_parent_index,
    may_follow_action,
    may_have_several_parents,
)
from fauna.shard.engine_errors import NotNullViolation, RaisedByTrigger, UniqueViolation
from fauna.shard.shard import Statements, Written
from fauna.sqltypes import CHARS, INT64_MAX, Row, Stored

_BULK_ROWS_MIN: Final = 16
VIOLATIONS: Final = {
    UniqueViolation: "a unique key",
    NotNullViolation: "NOT NULL",
    RaisedByTrigger: "a foreign key or the partition bounds",
}


def source_columns(table: Table) -> list[Column]:
    """Return the columns that a copy reads. The ledger computes the generated ones among them too, and compares the values."""
    return [column for column in table.columns if not column.generated or column.stored]


def _are_equal(numbered: list[tuple[int, Column]]) -> str:
    """Return the condition that columns hold exactly the parameters with their numbers. It uses no index."""
    held = [f"+{each.physical}" + (" COLLATE BINARY" if each.sql_type.kind in CHARS else "") for _, each in numbered]
    return f"+(({', '.join(held)}) IS ({', '.join([f'?{number}' for number, _ in numbered])}))"


def _returning(columns: list[Column], first: int) -> str:
    """Return the clause that compares the generated ones of these columns, whose parameters start at `first`; '' if none is."""
    numbered = [(number, each) for number, each in enumerate(columns, first) if each.generated]
    return f" RETURNING {_are_equal(numbered)}" if numbered else ""


def _must_agree(table: Table, written: Written) -> None:
    if not all(is_equal for (is_equal,) in written.rows):
        raise OtherGeneratedValue((table.schema, table.name))


class Inserter:
    """The writer of new rows, which have the values of `columns`. It compares those of generated columns."""

    def __init__(self, table: Table, columns: list[Column]) -> None:
        written = {column.physical: f"?{number}" for number, column in enumerate(columns, 1) if not column.generated}
        self._table, self._compares = table, len(written) < len(columns)
        values = f"({', '.join(written)}) VALUES ({', '.join(written.values())})" if written else "DEFAULT VALUES"
        self._sql = f"INSERT INTO {table.physical} {values}{_returning(columns, 1)}"
        self.auto_place = next((place for place, column in enumerate(columns) if column.auto_increment), None)

    def insert(self, writer: Statements, rows: list[Row]) -> None:
        if len(rows) >= _BULK_ROWS_MIN and not self._compares:
            writer.write_many(self._sql, rows)
        else:
            for row in rows:
                _must_agree(self._table, writer.write(self._sql, row))
        self.advance_counter(writer, rows)

    def advance_counter(self, writer: Statements, rows: Iterable[Row]) -> None:
        """Keep AUTO_INCREMENT above these rows, so that a promoted ledger does not reuse the id of a deleted row."""
        if self.auto_place is not None:
            values = [row[self.auto_place] or 0 for row in rows]
            highest = max([INT64_MAX if isinstance(value, bytes) else int(value) for value in values], default=0)
            raise_counter(writer, self._table.id, highest + 1)


def raise_counter(writer: Statements, table_id: int, next_id: int) -> None:
    writer.write("UPDATE auto_increment SET next = ?1 WHERE table_id = ?2 AND next < ?1", (min(next_id, INT64_MAX), table_id))


class TableWriter:
    """The writer of one table's row events. Its statements match only a row that equals the before-image exactly.

    The columns that the source generates are *derived*. A before-image does not identify a row by them, because MariaDB may
    compute them again for it.

    uncomputed       the names of the derived columns that are ordinary ones here
    switches_checks  tells whether a trigger or a function may change foreign_key_checks"""

    def __init__(
        self, catalog: Catalog, table: Table, logged: TableMap, uncomputed: Collection[str], switches_checks: Callable[[], bool]
    ) -> None:
        self._switches_checks = switches_checks
        self.relation = table
        self.catalog = catalog
        declared = table.declared_columns
        self._derived = derived = stored_generated(table) or [each for each in declared if each.name in uncomputed]
        self._derived_bits = sum([1 << place for place, each in enumerate(declared) if each in derived])
        self._is_uncomputed = bool(uncomputed)
        given = [each for each in declared if not each.generated and each not in derived]
        self._decoder = RowDecoder(logged, [replace(each, generated="?") if each in derived else each for each in declared])
        self._derived_decoder = RowDecoder(logged, None, [each if each in derived else None for each in declared])
        self._inserter, self._plain_inserter = Inserter(table, [*given, *derived]), Inserter(table, given)
        self._names = [column.physical for column in given]
        self._places = {column.name.lower(): place for place, column in enumerate(given)}
        self._is_order_dependent = {each: depends_on_order(catalog, table, each) for each in ("DELETE", "UPDATE")}
        self._where = _exact_row(table, given, any_of_equal=not uncomputed)

    def apply(self, writer: Statements, event: Rows, *, may_be_reordered: bool) -> None:
        """Apply an event, or raise Mismatch after applying a part of it.

        may_be_reordered  the source may have run it before an event of another table that it has logged earlier"""
        images = self._decoder.images(event)
        keys = acting_keys(self.catalog, self.relation, event.operation) if event.operation != "INSERT" else []
        shared = [key for key in keys if event.cascades and may_have_several_parents(self.relation, key)]
        try:
            if event.operation == "INSERT":
                self._insert(writer, images, self._derived_values(event))
            elif event.operation == "DELETE":
                for before in images:
                    self._delete(writer, before, may_be_reordered)
                    self._check_actions(writer, keys, shared, before, None)
            else:
                derived = islice(self._derived_values(event) or repeat(()), 1, None, 2)
                for before, after in zip(images, images, strict=True):
                    self._update(writer, before, after, next(derived))
                    self._check_actions(writer, keys, shared, before, after)
        except (UniqueViolation, NotNullViolation, RaisedByTrigger) as problem:
            raise Mismatch(f"a logged {event.operation} violates {VIOLATIONS[type(problem)]}") from None

    def _derived_values(self, event: Rows) -> Iterator[Row] | None:
        """Return the derived values of each image, or None if there are none or the source has omitted them."""
        if not self._derived:
            return None
        if not self.lacks_derived(event):
            return self._derived_decoder.images(event)
        if self._is_uncomputed:
            raise Mismatch(f"a logged {event.operation} lacks the values of its STORED generated columns")
        return None

    def lacks_derived(self, event: Rows) -> bool:
        """Tell whether an event omits derived values, as MariaDB 11.8 does from a statement's first changed row on."""
        return event.operation != "DELETE" and any(self._derived_bits & ~present for present in event.present)

    def _insert(self, writer: Statements, rows: Iterator[Row], derived: Iterator[Row] | None) -> None:
        if derived is None:
            self._plain_inserter.insert(writer, list(rows))
        else:
            self._inserter.insert(writer, [row + values for row, values in zip(rows, derived, strict=True)])

    def _check_actions(
        self, writer: Statements, keys: list[ForeignKey], shared: list[ForeignKey], before: Row, after: Row | None
    ) -> None:
        """Raise Mismatch if the foreign key actions of a changed row may have had another effect on the source."""
        for key in keys:
            places = [self._places[name.lower()] for name in key.ref_columns if name.lower() in self._places]
            if after is not None and all(before[place] == after[place] for place in places):
                continue
            if self._switches_checks():
                raise Mismatch("a trigger or a function may have switched a foreign key action off or on")
            if self._is_order_dependent["DELETE" if after is None else "UPDATE"]:
                raise Mismatch("foreign keys that share a column have actions whose result depends on their order")
            if key in shared and lacks_parent_index(self.relation, key):
                raise Mismatch(f"the foreign key {key.name} refers to columns without an index")
            if key in shared and places:
                equal = " AND ".join([f"{self._names[place]} = ?{number}" for number, place in enumerate(places, 1)])
                sql, values = f"SELECT 1 FROM {self.relation.physical} WHERE {equal} LIMIT 1", [before[place] for place in places]
                if list(writer.lookup(sql, tuple(values))):
                    raise Mismatch(f"the rows of the foreign key {key.name} have several parents")

    def _delete(self, writer: Statements, before: Row, may_be_reordered: bool) -> None:
        """Delete a row. MySQL can log it after its parent, whose foreign key action has then removed or changed it here."""
        table = self.relation
        try:
            self._change(writer, f"DELETE FROM {table.physical}", before)
        except Mismatch:
            places = self._key_places()
            if not (may_be_reordered and places and may_follow_action(self.catalog, table)):
                raise
            key = {self._names[place]: before[place] for place in places}
            writer.write(
                f"DELETE FROM {table.physical} WHERE {' AND '.join([f'{name} = ?' for name in key])}", tuple(key.values())
            )

    def _key_places(self) -> list[int]:
        """Return the places of the columns of a unique key without NULLs, or [] if there is none."""
        for index in [each for each in self.relation.indexes if each.unique]:
            names = [part.column.lower() for part in index.parts]
            if all(name in self._places and not self.relation.by_name[name].nullable for name in names):
                return [self._places[name] for name in names]
        return []

    def _update(self, writer: Statements, before: Row, after: Row, derived: Row) -> None:
        if not after:  # the table has only generated columns
            return
        changed = [place for place, value in enumerate(after) if value != before[place]] or [0]
        names, returning = [self._names[place] for place in changed], ""
        if self._is_uncomputed:
            names += [column.physical for column in self._derived]
        elif derived:
            returning = _returning(self._derived, len(before) + len(changed) + 1)
        assigned = ", ".join([f"{name} = ?{number}" for number, name in enumerate(names, len(before) + 1)])
        params = (*before, *[after[place] for place in changed], *derived)
        self._change(writer, f"UPDATE {self.relation.physical} SET {assigned}", params, returning)
        if self._inserter.auto_place in changed:
            self._inserter.advance_counter(writer, [after])

    def _change(self, writer: Statements, head: str, params: Row, returning: str = "") -> None:
        written = writer.write(f"{head} WHERE {self._where}{returning}", params)
        if written.changes != 1:
            raise Mismatch("a row that the source changed is missing or has other values")
        _must_agree(self.relation, written)


def _exact_row(table: Table, columns: list[Column], *, any_of_equal: bool) -> str:
    """Return the condition for the row with the values ?1, ?2 …. Only key columns are compared in a way that uses an index.

    If several rows have them, it matches one if `any_of_equal`, and otherwise none."""
    chosen = "rowid" if any_of_equal else "iif(count(*) = 1, rowid, NULL)"
    if not columns:  # all rows are equal
        return f"rowid = (SELECT {chosen} FROM {table.physical} LIMIT 1)"
    keys = [table.primary_key] if table.primary_key else table.indexes
    indexed = {part.column.lower() for key in keys for part in key.parts}
    terms = [f"{each.physical} IS ?{number}" for number, each in enumerate(columns, 1) if each.name.lower() in indexed]
    condition = " AND ".join([*terms, _are_equal(list(enumerate(columns, 1)))])
    return condition if table.primary_key else f"rowid = (SELECT {chosen} FROM {table.physical} WHERE {condition} LIMIT 1)"


class SequenceWriter:
    """The writer of a sequence, which MariaDB logs as a table of one row whenever it reserves values."""

    def __init__(self, sequence: Sequence, logged: TableMap) -> None:
        self.relation = sequence
        self._decoder = RowDecoder(logged, SEQUENCE_COLUMNS)

    def apply(self, writer: Statements, event: Rows, *, may_be_reordered: bool) -> None:
        ours = self.relation
        for row in self._decoder.images(event):
            if (row[1], row[2], row[4], bool(row[6])) != (ours.minimum, ours.maximum, ours.increment, ours.cycle):
                raise Mismatch("an INSERT has changed the sequence's definition")
            set_sequence(writer, self.relation, row[0], row[-1])


def set_sequence(writer: Statements, sequence: Sequence, following: Stored, cycles: Stored) -> None:
    writer.write(f"UPDATE {sequence.physical} SET next = ?1, cycles = ?2", (following, cycles))
