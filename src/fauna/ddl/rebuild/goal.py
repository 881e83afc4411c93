"""The goal of a rebuild, and the draft in which a statement's changes are collected and then checked together."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import count
from typing import Literal, NamedTuple, Protocol

from fauna.catalog import difference
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import needs_row_key
from fauna.catalog.schema import Catalog, Database, ForeignKey, Relation, Sequence, Table, View
from fauna.catalog.type_changes import with_type_changes
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.foreign_keys import check_foreign_key
from fauna.ddl.planned import DdlContext
from fauna.ddl.rebuild.linked_keys import Links, is_linked
from fauna.errors import SqlError, error
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.plan.context import Warning_

OnConflict = Literal["", "SKIP", "OVERWRITE"]


class Version(NamedTuple):
    """A table's definition and rows at a time."""

    table: Table
    time_us: int


class Undone(NamedTuple):
    """The commit that a copy undoes while it keeps later work.

    left  the table as the commit left it
    rows  KEPT: the commit changed no stored value.  CONVERTED: its rows are not on record, and follow from the earlier ones.
    """

    left: Version
    rows: Literal["RECORDED", "KEPT", "CONVERTED"]


class Copy(NamedTuple):
    """A table with new storage.  It gets the rows of `source`, merged with those of `present` if a commit is `undone`."""

    table: Table
    source: Version
    present: Table | None
    undone: Undone | None


class Conflict(NamedTuple):
    """A later change of what the undone commit changed."""

    schema: str
    name: str
    what: str


@immutable
class Goal:
    """The outcome of a statement.

    sequences  the new sequences, each with the one whose value it continues
    unchecked  the foreign keys whose rows may lack parents, with their tables
    """

    before: Catalog
    after: Catalog
    copies: tuple[Copy, ...]
    sequences: tuple[tuple[Sequence, Sequence], ...]
    unchecked: tuple[tuple[Table, ForeignKey], ...]
    conflicts: tuple[Conflict, ...]
    warnings: tuple[Warning_, ...]

    @property
    def discarded(self) -> list[Table]:
        """The present tables whose storage goes."""
        return [each for each in difference.lost_tables(self.before, self.after) if self.after.table_by_id(each.id) is None]


class History(Protocol):
    """What planning needs to know about the past."""

    def last(self, then: Table) -> Table:
        """Return a table's present definition, or its last one if it was dropped."""
        ...

    def before(self, table: Table, ddl_us: int) -> Version:
        """Return the version that a DDL statement found."""
        ...

    def after(self, table: Table, ddl_us: int) -> Version | None:
        """Return the version that a DDL statement left, or None if it cannot be told apart from later commits."""
        ...

    def has_same_rows(self, version: Version, present: Table, *, if_quick: bool = False) -> bool:
        """Tell whether a present table with the same stored columns has exactly the rows of a version.

        if_quick  return False rather than compare all rows"""
        ...


class Wanted(NamedTuple):
    """A table of the goal, with linked foreign keys.

    source   None if it keeps the storage of `present`
    is_copy  it starts a lineage of its own, and the original is not affected
    is_past  it has exactly the rows that it had at the statement's moment
    """

    table: Table
    source: Version | None
    present: Table | None = None
    undone: Undone | None = None
    is_copy: bool = False
    is_past: bool = True


def plain(table: Table) -> Table:
    """Return a definition without what only its storage and its history need."""
    return replace(
        table, id=0, origin=0, next_column=0, created="", dropped_columns=(), dropped_secrets=(), row_key=False,
        columns=tuple([replace(column, type_changes=()) for column in table.columns]),
        indexes=tuple([replace(index, physical="") for index in table.indexes]),
        foreign_keys=tuple([replace(key, number=0) for key in table.foreign_keys]),
    )  # fmt: skip


def with_storage_of(table: Table, present: Table) -> Table:
    """Return `present` with those parts of `table` that do not affect how rows are stored.  It may lose indexes."""
    names = {index.name for index in table.indexes}
    indexes = [each for each in present.indexes if each.name in names or each is present.clustered_key]
    return replace(
        present, schema=table.schema, name=table.name, foreign_keys=table.foreign_keys, triggers=table.triggers,
        row_security=table.row_security, retention=table.retention, indexes=tuple(indexes),
    )  # fmt: skip


def is_stored_alike(table: Table, present: Table) -> bool:
    is_purged = not (table.retention and present.dropped_columns)  # retention could not remove the values of those
    return is_purged and plain(with_storage_of(table, present)) == plain(table)


def _later_than(created: str, now: str) -> str:
    """Return a new creation time.  It always differs, which tells a rebuild from ALTER TABLE and TRUNCATE."""
    return now if now > created else str(datetime.fromisoformat(created) + timedelta(seconds=1))


class Draft:
    """A goal in the making.  Removals take effect at once and additions in `finish`, so that objects can swap names.

    removed  the present tables that the statement drops, replaces or may find unchanged
    """

    def __init__(self, catalog: Catalog, context: DdlContext, history: History, on_conflict: OnConflict = "") -> None:
        self.before, self.history, self.on_conflict = catalog, history, on_conflict
        self.work = DdlWork(catalog, context)
        self.links = Links()
        self.conflicts: list[Conflict] = []
        self._tables: list[Wanted] = []
        self._others: list[tuple[View | Sequence, Sequence | None]] = []
        self.removed: list[Table] = []
        self._emptied: list[str] = []

    def remove(self, relation: Relation) -> None:
        self.work.remove(relation)
        if isinstance(relation, Table):
            self.removed.append(relation)

    def add_table(self, wanted: Wanted) -> None:
        if wanted.present is not None:
            self.remove(wanted.present)
        self._tables.append(wanted)

    def add_other(self, relation: View | Sequence, present: Relation | None, source: Sequence | None = None) -> None:
        """Add a view or a sequence.  A sequence continues from the value of `present`, or else from that of `source`."""
        if present is not None:
            self.remove(present)
        if isinstance(relation, Sequence) and isinstance(present, Sequence):
            relation, source = replace(relation, id=present.id), None
        self._others.append((relation, source))

    def put_database(self, database: Database) -> None:
        """Set a database's attributes, routines and events.  It keeps its relations, and is created if necessary."""
        present = self.work.catalog.database(database.name) or Database(database.name)
        wanted = replace(database, relations=present.relations, generation=present.generation)
        if wanted != self.work.catalog.database(database.name):
            self.work.catalog = self.work.catalog.with_database(wanted)

    def drop_if_empty(self, name: str) -> None:
        self._emptied.append(name)

    def is_overruled(self, schema: str, name: str, what: str) -> bool:
        """Record a conflict, and return whether the later change gives way."""
        self.conflicts.append(Conflict(schema, name, what))
        return self.on_conflict == "OVERWRITE"

    # ── finishing ──

    def finish(self) -> Goal:
        work = self.work
        sequences = [pair for relation, source in self._others for pair in self._put_other(relation, source)]
        taken = {lineage(table) for table in work.catalog.tables()}
        wanted = [each._replace(table=self._stored(each, taken)) for each in (*self._tables, *self._other_children())]
        tables, unchecked = self._put_tables(wanted)
        for name in self._emptied:
            database = work.catalog.databases[name]
            if not (database.relations or database.procedures or database.functions or database.events):
                work.catalog = work.catalog.without_database(name)
        copies = [
            Copy(table, each.source, each.present, each.undone)
            for table, each in zip(tables, wanted, strict=True) if each.source is not None
        ]  # fmt: skip
        notes = tuple(work.notes.items)
        return Goal(self.before, work.catalog, tuple(copies), tuple(sequences), tuple(unchecked), tuple(self.conflicts), notes)

    def _put_other(self, relation: View | Sequence, source: Sequence | None) -> Iterator[tuple[Sequence, Sequence]]:
        self._must_be_free(relation)
        if isinstance(relation, View):
            relation = replace(relation, on_server=False)
        elif source is not None:
            relation = replace(relation, id=self.work.new_id())
            yield relation, source
        self.work.put(relation)

    def _must_be_free(self, relation: Relation) -> None:
        self.work.writable_schema(ast.TableName(relation.name, relation.schema))
        self.work.check_name(relation.name)
        if self.work.is_taken(relation.schema, relation.name):
            raise error("TABLE_EXISTS", relation.name)

    def _other_children(self) -> list[Wanted]:
        """Take out the tables that the statement has not named, but whose parents it changes or brings back."""
        names = [(table.schema, table.name) for table in (*self.removed, *[each.table for each in self._tables])]
        children = {child.id: child for name in names for child, _ in self.work.catalog.references_to(*name)}
        for child in children.values():
            self.work.remove(child)
        return [Wanted(self.links.linked(child, self.before), None, child, is_past=False) for child in children.values()]

    def _stored(self, wanted: Wanted, taken: set[int]) -> Table:
        """Give a table its id, and what continues its history."""
        table, context = wanted.table, self.work.context
        if wanted.source is None:
            assert wanted.present is not None
            return with_storage_of(table, wanted.present)
        number, then = self.work.new_id(), wanted.source.table
        if wanted.is_copy or lineage(then) in taken:
            columns = tuple([replace(column, type_changes=()) for column in table.columns])
            table = replace(table, origin=0, columns=columns, dropped_secrets=(), created=context.now_utc[:19])
        else:
            last, kept = self.history.last(then), {column.number for column in table.columns}
            secrets = {*last.dropped_secrets, *[column.number for column in last.columns if column.secret]} - kept
            table = replace(
                with_type_changes(last, table, context.time_zone), origin=lineage(then),
                next_column=max(last.next_column, table.next_column), dropped_secrets=tuple(sorted(secrets)),
                created=_later_than(last.created, context.now_utc[:19]),
            )  # fmt: skip
        is_rowid = table.rowid_column is not None
        indexes = [
            replace(index, physical="" if index.kind == "PRIMARY" and is_rowid else f"i{number}_{at}")
            for at, index in enumerate(table.indexes, 1)
        ]
        row_key = context.on_cluster and needs_row_key(table, sharded=self.before.slots.shards > 1)
        return replace(table, id=number, indexes=tuple(indexes), dropped_columns=(), row_key=row_key)

    def _put_tables(self, wanted: list[Wanted]) -> tuple[list[Table], list[tuple[Table, ForeignKey]]]:
        """Put the tables into the catalog.  Return them as they are there, and the foreign keys that need a check of rows."""
        work = self.work
        by_lineage = {lineage(table): table for table in (*work.catalog.tables(), *[each.table for each in wanted])}
        successors = by_lineage | {lineage(each.source.table): each.table for each in wanted if each.source is not None}
        tables = []
        for each in wanted:
            self._must_be_free(each.table)
            find = (successors if each.is_past else by_lineage).get
            keys = [self.links.named(key, find) for key in each.table.foreign_keys]
            table = self._with_free_names(replace(each.table, foreign_keys=tuple(keys)), each)
            tables.append(each.present if each.present is not None and table == each.present else table)
            work.put(tables[-1])
        is_past = {table.id for table, each in zip(tables, wanted, strict=True) if each.is_past}
        unchecked = [
            (table, key)
            for table, each in zip(tables, wanted, strict=True) if work.context.foreign_key_checks
            for key, linked in zip(table.foreign_keys, each.table.foreign_keys, strict=True)
            if self._needs_check(table, key, is_past, had_parent=is_linked(linked))
        ]  # fmt: skip
        return tables, unchecked

    def _with_free_names(self, table: Table, wanted: Wanted) -> Table:
        """Rename the foreign keys whose names other tables have taken.  A copy beside its original gets no triggers."""
        catalog, keys = self.work.catalog, []
        others = [each.table for each in self._tables if each.present is not None and each.present is not wanted.present]
        used = {key.name.lower() for key in table.foreign_keys}
        names = (name for number in count(1) if (name := f"{table.name}_ibfk_{number}").lower() not in used)
        for key in table.foreign_keys:
            while catalog.owner_of_key(table.schema, key.name) is not None:
                key = replace(key, name=next(names))
            keys.append(key)
        triggers = []
        for trigger in table.triggers:
            is_taken = catalog.trigger(table.schema, trigger.name) is not None or any(
                other.schema == table.schema and trigger.name in [each.name for each in other.triggers] for other in others
            )
            if not is_taken:
                triggers.append(trigger)
            elif wanted.is_copy:
                self.work.notes.add("TRG_ALREADY_EXISTS", f"{table.schema}.{trigger.name}", level="Warning")
            else:
                raise error("TRG_ALREADY_EXISTS", f"{table.schema}.{trigger.name}")
        return replace(table, foreign_keys=tuple(keys), triggers=tuple(triggers))

    def _needs_check(self, table: Table, key: ForeignKey, is_past: set[int], *, had_parent: bool) -> bool:
        """Check a foreign key's definition, and return whether some of its rows may lack a parent."""
        parent = self.work.catalog.referenced_by(key)
        if not isinstance(parent, Table):
            if not had_parent:
                return False
            names = quote_name(table.schema, table.name), quote_name(key.ref_schema, key.ref_table)
            raise SqlError(
                1452, "23000",
                "Cannot add or update a child row: {} has a foreign key to {}, which would not exist; ".format(*names)
                + "restore that table too, or SET foreign_key_checks = 0",
            )  # fmt: skip
        if table.id in is_past and parent.id in is_past:
            return False
        kept = self.before.table_by_id(table.id)
        had = [self.before.referenced_by(each) for each in kept.foreign_keys if each.columns == key.columns] if kept else []
        if any(isinstance(each, Table) and each.id == parent.id for each in had):
            return False
        check_foreign_key(table, key, self.work.catalog, parent_required=True)
        return True
