"""The source's table definitions: translated for FaunaDB, tried on a draft catalog, and compared with the ledger's."""

from __future__ import annotations

from dataclasses import replace
from typing import Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Catalog, Check, Column, Database, ForeignKey, Index, Relation, Sequence, Table
from fauna.importing.definitions import dropped_default_notes, from_mysql, make
from fauna.ledger.dialects import adapted_table
from fauna.ledger.errors import CannotFollow
from fauna.ledger.generated_columns import stored_names, with_ordinary_columns
from fauna.ledger.lost_members import with_known_members
from fauna.ledger.source import Listing, Source, is_transient
from fauna.ledger.state import Name, State, listed
from fauna.ledger.target import Target
from fauna.ledger.unlogged_effects import CHANGING_ACTIONS, enforces_keys
from fauna.link.exceptions import Error
from fauna.sql.runtime.collation import is_supported
from fauna.sqltypes import CHARS, INTEGERS, Kind, SqlType

ENGINES: Final = frozenset({"innodb", "myisam", "aria", "memory", "csv", "archive", "rocksdb"})
"""The storage engines whose rows change only through their own table."""
CHANGED_MEANWHILE: Final = frozenset({1049, 1054, 1146, 1305, 1347, 1360, 1412, 1539, 4089, 4091})
"""The errors for an object that was dropped or altered after it was listed."""
_STRICTER_HERE: Final = frozenset({f"{charset}_chinese{pad}_ci" for charset in ("big5", "gb2312") for pad in ("", "_nopad")})
"""The collations in which the source takes a few characters for equal that FaunaDB tells apart."""


class Definition(NamedTuple):
    """A table or a sequence: the statements that create it, their result, and how that differs from the source's."""

    statements: list[str]
    relation: Relation
    notes: list[str]
    uncomputed: tuple[str, ...] = ()  # see `State.uncomputed`


def qualified(name: Name) -> str:
    return f"{quote_name(name[0])}.{quote_name(name[1])}"


def sequences_first(tables: dict[Name, Listing]) -> list[Name]:
    """Return the tables and sequences in an order in which they can be created."""
    return sorted([name for name in tables if tables[name].kind != "VIEW"], key=lambda name: tables[name].kind != "SEQUENCE")


class Translator:
    """The reader of definitions. Its draft catalog holds only sequences, which the defaults of tables may use.

    known  the catalog that supplies the members which the source shows as question marks; by default, the ledger's
    """

    def __init__(self, source: Source, target: Target, state: State, known: Catalog | None = None) -> None:
        self._known = known or target.catalog
        self._source, self._target, self._state = source, target, state
        self._catalog = Catalog(next_id=target.catalog.next_id)
        for database in target.catalog.databases.values():
            sequences = {name: each for name, each in database.relations.items() if isinstance(each, Sequence)}
            self._catalog = self._catalog.with_database(Database(database.name, relations=sequences))

    def read(self, name: Name, listing: Listing) -> Definition:
        """Return a definition; raise CannotFollow if the ledger cannot hold the table."""
        shown, notes = self._source.definitions(name[0]), list[str]()
        text = shown.shown("SEQUENCE", name[1]) if listing.kind == "SEQUENCE" else shown.table_definition(name[1], notes)
        if listing.kind == "SYSTEM VERSIONED":
            raise _refusal(name, "it is system-versioned")
        if listing.engine.lower() not in ENGINES:
            raise _refusal(name, f"the binlog does not describe the rows of the engine {listing.engine}")
        if "/* mariadb-5.3 */" in text:
            raise _refusal(name, "it stores times in an old format, which ALTER TABLE … FORCE converts")
        if isinstance(ours := self._known.relation(*name), Table):
            text = with_known_members(text, ours, notes)
        text = adapted_table(text, self._source.version)
        if not self._source.is_mariadb:
            text, lost = from_mysql(text)
            notes += [*lost, *dropped_default_notes(text)]
        try:
            definition = self._with_stored_columns(name, text, notes)
        except Error as problem:
            raise _refusal(name, problem.message) from None
        if isinstance(definition.relation, Table):
            self._check(name, definition.relation)
            collations, is_replaced = _acting_collations(definition.relation), " is replaced by " in "".join(definition.notes)
            if collations and is_replaced or not collations.isdisjoint(_STRICTER_HERE):
                effect = "its foreign key actions can miss rows whose keys are equal only in the source's collation"
                definition.notes.append(f"{listed([name])}: {effect}")
        return definition

    def _with_stored_columns(self, name: Name, text: str, notes: list[str]) -> Definition:
        """Draft a definition. Its STORED columns are ordinary ones if FaunaDB refuses them or has computed other values."""
        stored = stored_names(text)
        if not stored or name not in self._state.uncomputed:
            try:
                return self._drafted(name, text, list(notes))
            except Error as problem:
                if not stored:
                    raise
                notes = [*notes, f"its STORED generated columns become ordinary columns: {problem.message}"]
        return self._drafted(name, with_ordinary_columns(text), notes)._replace(uncomputed=stored)

    def current(self, names: set[Name]) -> dict[Name, Relation | None]:
        """Return the source's present tables with these names, or None for a free name. Omit those that cannot be read."""
        found: dict[Name, Relation | None] = {}
        for name in names:
            try:
                listing = self._source.listing(name)
                found[name] = self.read(name, listing).relation if listing else None
            except CannotFollow:
                continue
            except Error as problem:
                if is_transient(problem):
                    raise
        self._source.release_tables()
        return found

    def _check(self, name: Name, table: Table) -> None:
        for held in [column.sql_type for column in table.columns]:
            if held.kind in CHARS and not is_supported(held.collation):
                raise _refusal(name, f"FaunaDB does not support the collation {held.collation}")
        for key in table.foreign_keys:
            if not self._state.follows((key.ref_schema, key.ref_table)):
                raise _refusal(name, f"its foreign key {key.name} refers to a table that is not followed")

    def _drafted(self, name: Name, text: str, notes: list[str]) -> Definition:
        catalog, statements = self._catalog, []
        if catalog.database(name[0]) is None:
            catalog = catalog.with_database(Database(name[0]))
        catalog = catalog.without_relation(*name)

        def draft(sql: str) -> None:
            nonlocal catalog
            catalog = self._target.draft(sql, catalog)
            statements.append(sql)

        self._target.use(name[0])
        notes += make(draft, text)
        relation = catalog.relation(*name)
        assert relation is not None
        if isinstance(relation, Sequence):
            self._catalog = catalog
        return Definition(statements, relation, [f"{listed([name])}: left out or changed: {note}" for note in notes])


def _acting_collations(table: Table) -> set[str]:
    """Return the collations of the text columns by which foreign key actions find this table's rows."""
    acting = [key for key in table.foreign_keys if not CHANGING_ACTIONS.isdisjoint((key.on_delete, key.on_update))]
    types = [table.by_name[name.lower()].sql_type for key in acting for name in key.columns]
    return {each.collation for each in types if each.kind in CHARS}


def _refusal(name: Name, reason: str) -> CannotFollow:
    return CannotFollow(f"the table {listed([name])} cannot be followed: {reason}; change it, or use --ignore '{listed([name])}'")


def is_same(ours: Relation | None, theirs: Relation | None) -> bool:
    """Return whether two definitions differ at most in what has no effect on rows or their display, such as internal numbers."""
    return _essentials(ours) == _essentials(theirs)


def has_same_structure(ours: Relation | None, theirs: Relation | None) -> bool:
    """Return `is_same` without the texts of expressions and partition bounds, which MariaDB may print in another spelling."""
    return is_same(_without_expressions(ours), _without_expressions(theirs)) and _partitions(ours) == _partitions(theirs)


def _partitions(relation: Relation | None) -> list[str] | None:
    partitioning = relation.partitioning if isinstance(relation, Table) else None
    return None if partitioning is None else [each.name for each in partitioning.partitions]


def _without_expressions(relation: Relation | None) -> Relation | None:
    if not isinstance(relation, Table):
        return relation
    columns = [
        replace(each, generated=each.generated and "?", default_expr=each.default_expr and "?") for each in relation.columns
    ]
    checks = [replace(each, text=each.column.lower() or each.name) for each in relation.checks]
    return replace(relation, columns=tuple(columns), checks=tuple(checks), partitioning=None)


def has_same_layout(ours: Table, theirs: Table) -> bool:
    """Return whether two tables differ at most in what can be corrected without replacing a column or its type."""
    return _layout(ours) == _layout(theirs)


def display_width(held: SqlType) -> int:
    """Return an integer's width if it has a meaning: for ZEROFILL, and for BOOLEAN. MySQL does not show other widths."""
    is_boolean = held.kind is Kind.TINYINT and held.length == 1 and not held.unsigned
    return held.length if held.kind in INTEGERS and (held.zerofill or is_boolean) else 0


def indexes_of(table: Table) -> dict[object, Index]:
    """Return the indexes in order, each under the attributes that are compared."""
    return {(each.name.lower(), each.kind, each.parts): each for each in table.indexes}


def foreign_keys_of(table: Table) -> dict[object, ForeignKey]:
    """Return the foreign keys, each under the attributes that are compared."""
    return {
        (each.name, tuple(map(str.lower, each.columns)), each.ref_schema, each.ref_table, tuple(map(str.lower, each.ref_columns)),
         f"{each.on_delete}, {each.on_update}".replace("NO ACTION", "RESTRICT")): each
        for each in table.foreign_keys
    }  # fmt: skip


def _essentials(relation: Relation | None) -> object:
    if not isinstance(relation, Table):
        return replace(relation, id=0) if isinstance(relation, Sequence) else relation
    columns, checks = [attributes_of(each) for each in relation.columns], set(map(identity_of, relation.checks))
    keys = set(indexes_of(relation)), set(foreign_keys_of(relation)), enforces_keys(relation)
    return _layout(relation), columns, checks, keys, relation.partitioning


def identity_of(check: Check) -> tuple[str, str]:
    """Return the compared attributes of a check. A later DROP needs the name of one that does not belong to a column."""
    return "" if check.column else check.name.lower(), check.clause


def attributes_of(column: Column) -> object:
    """Return the compared attributes of a column that are not part of the table's layout."""
    held = column.sql_type
    return display_width(held), held.members, column.default, column.default_expr, column.on_update_now, column.generated


def _storage(held: SqlType) -> object:
    if held.members:
        return held.kind, held.collation, len(held.members)
    return held.with_(length=0) if held.kind in INTEGERS else held


def _layout(table: Table) -> object:
    columns = [
        (each.name, _storage(each.sql_type), each.declared, each.nullable, each.auto_increment,
         bool(each.generated) and not each.stored, each.invisible)
        for each in table.columns
    ]  # fmt: skip
    return columns, table.collation
