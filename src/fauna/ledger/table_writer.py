"""Application of row events to one table, with a comparison of every before-image."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fauna.binlog.events import Rows
from fauna.binlog.rows import RowDecoder
from fauna.binlog.table_map import TableMap
from fauna.catalog.schema import Catalog, Column, ForeignKey, Sequence, Table
from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS
from fauna.ledger.errors import Mismatch
from fauna.ledger.unlogged_effects import acting_keys, lacks_parent_index, may_have_several_parents
from fauna.shard.engine_errors import NotNullViolation, RaisedByTrigger, UniqueViolation
from fauna.shard.shard import Into, Statements
from fauna.sqltypes import CHARS, INT64_MAX, Row, Stored

_BULK_ROWS_MIN: Final = 16
_VIOLATIONS: Final = {UniqueViolation: "a unique key", NotNullViolation: "NOT NULL", RaisedByTrigger: "a foreign key"}


def written_columns(table: Table) -> list[Column]:
    """Return the columns whose values come from the source. The ledger computes the generated ones."""
    return [column for column in table.columns if not column.generated]


class Inserter:
    """The writer of new rows, which have the values of `written_columns`."""

    def __init__(self, table: Table) -> None:
        columns = written_columns(table)
        self._table_id = table.id
        self._into = Into(table.physical, tuple([column.physical for column in columns]))
        markers = ", ".join([f"?{number + 1}" for number in range(len(columns))])
        values = f"({', '.join(self._into.columns)}) VALUES ({markers})" if columns else "DEFAULT VALUES"
        self._sql = f"INSERT INTO {table.physical} {values}"
        self.auto_place = next((place for place, column in enumerate(columns) if column.auto_increment), None)

    def insert(self, writer: Statements, rows: list[Row]) -> None:
        if len(rows) >= _BULK_ROWS_MIN:
            writer.write_many(self._sql, rows, self._into)
        else:
            for row in rows:
                writer.write(self._sql, row)
        self.advance_counter(writer, rows)

    def advance_counter(self, writer: Statements, rows: Iterable[Row]) -> None:
        """Keep AUTO_INCREMENT above these rows, so that a promoted ledger does not reuse the id of a deleted row."""
        if self.auto_place is not None:
            values = [row[self.auto_place] or 0 for row in rows]
            highest = max([INT64_MAX if isinstance(value, bytes) else int(value) for value in values], default=0)
            raise_counter(writer, self._table_id, highest + 1)


def raise_counter(writer: Statements, table_id: int, next_id: int) -> None:
    writer.write("UPDATE auto_increment SET next = ?1 WHERE table_id = ?2 AND next < ?1", (min(next_id, INT64_MAX), table_id))


class TableWriter:
    """The writer of one table's row events. Its statements match only a row that equals the before-image exactly.

    switches_checks  tells whether a trigger or a function may change foreign_key_checks"""

    def __init__(self, catalog: Catalog, table: Table, logged: TableMap, switches_checks: Callable[[], bool]) -> None:
        self._switches_checks = switches_checks
        self.relation = table
        self.catalog = catalog
        self._decoder = RowDecoder(logged, table.declared_columns)
        self._inserter = Inserter(table)
        self._names = [column.physical for column in written_columns(table)]
        self._places = {column.name.lower(): place for place, column in enumerate(written_columns(table))}
        self._where = _exact_row(table)

    def apply(self, writer: Statements, event: Rows) -> None:
        """Apply an event, or raise Mismatch after applying a part of it."""
        images = self._decoder.images(event)
        keys = acting_keys(self.catalog, self.relation, event.operation) if event.operation != "INSERT" else []
        shared = [key for key in keys if event.cascades and may_have_several_parents(self.relation, key)]
        try:
            if event.operation == "INSERT":
                self._inserter.insert(writer, list(images))
            elif event.operation == "DELETE":
                for before in images:
                    self._change(writer, f"DELETE FROM {self.relation.physical}", before)
                    self._check_actions(writer, keys, shared, before, None)
            else:
                for before, after in zip(images, images, strict=True):
                    self._update(writer, before, after)
                    self._check_actions(writer, keys, shared, before, after)
        except (UniqueViolation, NotNullViolation, RaisedByTrigger) as problem:
            raise Mismatch(f"a logged {event.operation} violates {_VIOLATIONS[type(problem)]}") from None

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
            if key in shared and lacks_parent_index(self.relation, key):
                raise Mismatch(f"the foreign key {key.name} refers to columns without an index")
            if key in shared and places:
                equal = " AND ".join([f"{self._names[place]} = ?{number}" for number, place in enumerate(places, 1)])
                sql, values = f"SELECT 1 FROM {self.relation.physical} WHERE {equal} LIMIT 1", [before[place] for place in places]
                if list(writer.query(sql, tuple(values), (), inline=False)):
                    raise Mismatch(f"the rows of the foreign key {key.name} have several parents")

    def _update(self, writer: Statements, before: Row, after: Row) -> None:
        if not after:  # the table has only generated columns
            return
        changed = [place for place, value in enumerate(after) if value != before[place]] or [0]
        assigned = ", ".join([f"{self._names[place]} = ?{number}" for number, place in enumerate(changed, len(before) + 1)])
        self._change(writer, f"UPDATE {self.relation.physical} SET {assigned}", (*before, *[after[place] for place in changed]))
        if self._inserter.auto_place in changed:
            self._inserter.advance_counter(writer, [after])

    def _change(self, writer: Statements, head: str, params: Row) -> None:
        if writer.write(f"{head} WHERE {self._where}", params).changes != 1:
            raise Mismatch("a row that the source changed is missing or has other values")


def _exact_row(table: Table) -> str:
    """Return the condition for one row with the values ?1, ?2 …. Only key columns are compared in a way that uses an index."""
    columns = written_columns(table)
    if not columns:  # all rows are equal
        return f"rowid = (SELECT rowid FROM {table.physical} LIMIT 1)"
    keys = [table.primary_key] if table.primary_key else table.indexes
    indexed = {part.column.lower() for key in keys for part in key.parts}
    terms = [f"{each.physical} IS ?{number}" for number, each in enumerate(columns, 1) if each.name.lower() in indexed]
    held = ", ".join([f"+{each.physical}" + (" COLLATE BINARY" if each.sql_type.kind in CHARS else "") for each in columns])
    terms.append(f"+(({held}) IS ({', '.join([f'?{number + 1}' for number in range(len(columns))])}))")
    condition = " AND ".join(terms)
    return condition if table.primary_key else f"rowid = (SELECT rowid FROM {table.physical} WHERE {condition} LIMIT 1)"


class SequenceWriter:
    """The writer of a sequence, which MariaDB logs as a table of one row whenever it reserves values."""

    def __init__(self, sequence: Sequence, logged: TableMap) -> None:
        self.relation = sequence
        self._decoder = RowDecoder(logged, SEQUENCE_COLUMNS)

    def apply(self, writer: Statements, event: Rows) -> None:
        ours = self.relation
        for row in self._decoder.images(event):
            if (row[1], row[2], row[4], bool(row[6])) != (ours.minimum, ours.maximum, ours.increment, ours.cycle):
                raise Mismatch("an INSERT has changed the sequence's definition")
            set_sequence(writer, self.relation, row[0], row[-1])


def set_sequence(writer: Statements, sequence: Sequence, following: Stored, cycles: Stored) -> None:
    writer.write(f"UPDATE {sequence.physical} SET next = ?1, cycles = ?2", (following, cycles))
