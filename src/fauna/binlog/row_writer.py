"""The writing of logged rows to a shard's tables, with the foreign key actions that InnoDB runs and the server does not log.

The ledger of an outside server and the ledgers of data nodes both write through it. They differ in how they find a row, and in
what they do when it is not the expected one.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.catalog.cascaded_values import cascaded_by_innodb
from fauna.catalog.foreign_keys import in_checking_order
from fauna.catalog.schema import Catalog, Column, ForeignKey, Table
from fauna.sqltypes import Row

CHANGING_ACTIONS: Final = frozenset({"CASCADE", "SET NULL"})  # the foreign key actions that change child rows
_CHILDREN_AT_ONCE: Final = 1000


def is_stored(column: Column) -> bool:
    return not column.generated or column.stored


def acting_keys(catalog: Catalog, parent: Table) -> list[tuple[Table, ForeignKey]]:
    """Return the foreign keys with actions, in InnoDB's order. It runs none of a key whose parent has lost its index."""
    indexed = {part.column.lower() for index in (parent.primary_key, *parent.indexes) if index for part in index.parts[:1]}
    return [
        (child, key)
        for child, key in in_checking_order(catalog, parent.schema, parent.name)
        if CHANGING_ACTIONS & {key.on_delete, key.on_update} and key.ref_columns[0].lower() in indexed
    ]


class RowForm:
    """The rows of a table as tuples. A *held* row is one that `query` has returned, which ends with its rowid.

    names     the physical name of each value: those of `columns`, and then the hidden ones
    key       the places of the values that identify a row
    writable  the number of values that statements set; the shard computes the others, and writes return them
    insert    the statement that adds a row
    """

    insert: str

    def __init__(self, table: Table, columns: Sequence[Column], hidden: Sequence[str] = (), computed: int = 0) -> None:
        self.table, self.columns, self.key = table, columns, list[int]()
        self.names = [*[column.physical for column in columns], *hidden]
        self.writable = len(self.names) - computed
        self.returning = f" RETURNING {', '.join(self.names[self.writable :])}" if computed else ""
        self.query = f"SELECT {', '.join([*self.names, 'rowid'])} FROM {table.physical}"

    def places(self, columns: Sequence[str]) -> list[int] | None:
        """Return the places of columns in a row, or None if one of them is not stored."""
        found = [column.physical for column in map(self.table.column, columns) if column is not None and is_stored(column)]
        return [self.names.index(name) for name in found] if len(found) == len(columns) else None

    def order_of(self, key: ForeignKey) -> str:
        """Return the ORDER BY list in which InnoDB visits the rows that match one of this table's foreign keys."""
        table, named = self.table, [name.lower() for name in key.columns]
        indexes = [each.parts for each in table.indexes if each.kind not in ("FULLTEXT", "SPATIAL")]
        serving = next((each for each in indexes if [part.column.lower() for part in each[: len(named)]] == named), ())
        parts = [*serving[len(named) :], *(table.primary_key.parts if table.primary_key else ())]
        terms = [f"{self.names[at]}{' DESC' * part.descending}" for part in parts for at in self.places([part.column]) or ()]
        return ", ".join([*terms, *([self.names[at] for at in self.key] or ["rowid"])])

    def key_in(self, row: Row) -> Row:
        return tuple([row[at] for at in self.key])


class RowWriter[Form: RowForm](ABC):
    """The writer of rows in an open transaction."""

    @abstractmethod
    def read(self, sql: str, *params: Any) -> Sequence[Any]: ...

    @abstractmethod
    def write(self, sql: str, *params: Any) -> Sequence[Any]: ...

    @abstractmethod
    def form_of(self, table: Table) -> Form | None:
        """Return a table's form, or None if its rows are not being written."""

    @abstractmethod
    def keys_to(self, table: Table) -> Sequence[tuple[Table, ForeignKey]]:
        """Return those of `acting_keys` whose actions the binlog lacks."""

    @abstractmethod
    def note_action(self, parent: Table, child: Table, key: ForeignKey, *, deletes: bool, is_known: bool) -> None:
        """Note that a changed parent starts an action. It is not run unless `is_known`: the key's columns are all here."""

    def orders_children(self, table: Table) -> bool:
        """Tell whether an action visits this table's rows in InnoDB's order, which matters only if it leads to further ones."""
        return bool(self.keys_to(table))

    def put(self, form: Form, held: Row | None, row: Row | None, *, is_logged: bool = True) -> Sequence[Any]:
        """Replace a held row; None stands for no row. Return the computed values of the written row, if any."""
        physical = form.table.physical
        if row is None:
            return () if held is None else self.write(f"DELETE FROM {physical} WHERE rowid = ?", held[-1])
        if held is None:
            return self.write(form.insert, *row[: form.writable])
        if not (changed := [at for at in range(form.writable) if row[at] != held[at]]):
            return [held[form.writable : -1]]
        assigned = ", ".join([f"{form.names[at]} = ?" for at in changed])
        sql = f"UPDATE {physical} SET {assigned} WHERE rowid = ?{form.returning}"
        return self.write(sql, *[row[at] for at in changed], held[-1])

    def cascade(self, parent: Form, before: Row, after: Row | None) -> None:
        """Run the foreign key actions of a row that has been deleted or updated."""
        for table, key in self.keys_to(parent.table):
            action, child = key.on_delete if after is None else key.on_update, self.form_of(table)
            theirs, own = parent.places(key.ref_columns), child.places(key.columns) if child is not None else None
            old = [before[at] for at in theirs or ()]
            is_kept = bool(theirs) and after is not None and old == [after[at] for at in theirs or ()]
            if action not in CHANGING_ACTIONS or None in old or is_kept:
                continue
            self.note_action(parent.table, table, key, deletes=after is None, is_known=None not in (child, theirs, own))
            if child is None or theirs is None or own is None:
                continue
            new: dict[int, Any] | None = dict.fromkeys(own) if action == "SET NULL" else None
            if after is not None and action == "CASCADE":  # an unchanged part of the key keeps the child's spelling
                new = {
                    mine: cascaded_by_innodb(parent.columns[at].sql_type, child.columns[mine].sql_type, after[at])
                    for at, mine in zip(theirs, own, strict=True)
                    if after[at] != before[at]
                }
            for held in self._matching(child, key, own, old):
                row = None if new is None else tuple([new.get(at, value) for at, value in enumerate(held[:-1])])
                self.put(child, held, row, is_logged=False)
                self.cascade(child, held[:-1], row)

    def _matching(self, form: Form, key: ForeignKey, places: list[int], values: list[Any]) -> Iterator[Row]:
        """Yield rows as they are at their turn, because the action on one may change another."""
        condition = " AND ".join([f"{form.names[at]} = ?" for at in places])
        query = f"SELECT rowid FROM {form.table.physical} WHERE {condition}"
        if self.orders_children(form.table):
            rowids: Iterable[int] = [rowid for (rowid,) in self.read(f"{query} ORDER BY {form.order_of(key)}", *values)]
        else:
            rowids = self._in_pages(query, values)
        for rowid in rowids:
            yield from self.read(f"{form.query} WHERE {condition} AND rowid = ?", *values, rowid)

    def _in_pages(self, query: str, values: list[Any]) -> Iterator[int]:
        last = float("-inf")
        while found := self.read(f"{query} AND rowid > ? ORDER BY rowid LIMIT {_CHILDREN_AT_ONCE}", *values, last):
            yield from [rowid for (rowid,) in found]
            (last,) = found[-1]
