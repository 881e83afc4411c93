"""The source's table definitions: translated for FaunaDB, tried on a draft catalog, and compared with the ledger's."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Catalog, Check, Column, Database, ForeignKey, Index, Relation, Sequence, Table
from fauna.catalog.values import type_text
from fauna.foreign import Context, Server, Tree, adapt
from fauna.foreign.creation import create
from fauna.foreign.expressions import rounded_times
from fauna.foreign.notes import dropped_defaults, has_expressions
from fauna.ledger.dialects import warnings
from fauna.ledger.errors import CannotFollow
from fauna.ledger.source import Listing, Source
from fauna.ledger.state import Name, listed
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.runtime.collation import is_supported
from fauna.sqltypes import CHARS, INTEGERS, Kind, SqlType

ENGINES: Final = frozenset({"innodb", "myisam", "aria", "memory", "csv", "archive", "rocksdb"})
"""The storage engines whose rows change only through their own table."""
CHANGED_MEANWHILE: Final = frozenset({1049, 1054, 1146, 1305, 1347, 1360, 1412, 1539, 4089, 4091})
"""The errors for an object that was dropped or altered after it was listed."""


class Definition(NamedTuple):
    """A table or a sequence: the statements that create it, their result, and how that differs from the source's."""

    statements: list[str]
    relation: Relation
    notes: list[str]
    uncomputed: tuple[str, ...] = ()  # see `State.uncomputed`


def qualified(name: Name) -> str:
    return f"{quote_name(name[0])}.{quote_name(name[1])}"


class Translator:
    """The reader of definitions. Its draft catalog holds only sequences, which the defaults of tables may use."""

    def __init__(self, source: Source, target: Target) -> None:
        self._source, self._target, self._state = source, target, target.state
        self._key_owners: dict[Name, str] = {}  # the drafted tables, by database and foreign key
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
        tree, context = Tree(text), Context(Server(self._source.version), is_key_taken=partial(self._is_key_taken, name[0]))
        expressions = {listed([name]): text} if has_expressions(tree) else {}
        tree, losses = adapt(tree, context)
        notes += losses
        if not self._source.is_mariadb:
            tree, _ = adapt(tree, context, [rounded_times])
            notes += dropped_defaults(tree)
        try:
            definition = self._with_stored_columns(name, Tree(self._with_known_members(name, str(tree))), notes)
        except Error as problem:
            raise _refusal(name, problem.message) from None
        definition.notes.extend(warnings(self._source.version, expressions))
        if isinstance(table := definition.relation, Table):
            self._check(name, table)
            self._key_owners |= {(name[0], key.name.lower()): name[1] for key in table.foreign_keys}
            if any(column.generated and not column.stored for column in table.declared_columns):
                definition.notes.append(f"{listed([name])}: FaunaDB computes its VIRTUAL columns, and does not compare them")
        return definition

    def _is_key_taken(self, database: str, table: str, key: str) -> bool:
        """Tell whether another table keeps a foreign key's name: a drafted one, or one that has it here and on the source."""
        if self._key_owners.get((database, key.lower()), table) != table:
            return True
        found = self._target.catalog.database(database)
        for name, other in found.relations.items() if found else ():
            is_owner = isinstance(other, Table) and any(key.lower() == each.name.lower() for each in other.foreign_keys)
            if is_owner and name != table and self._source.listing((database, name)):
                shown = self._source.definitions(database).shown("TABLE", name)
                return any(key.lower() == each.name.value.lower() for each in Tree(shown).of_kind("FOREIGN"))
        return False

    def _with_known_members(self, name: Name, text: str) -> str:
        """Restore the ENUM and SET members whose four-byte characters the source shows as question marks."""
        ours = self._target.catalog.relation(*name)
        for column in ours.columns if isinstance(ours, Table) else ():
            held, label = column.sql_type, quote_name(column.name)
            shown = ["".join(["?" if each > "\uffff" else each for each in member]) for member in held.members]
            for theirs in walk(self._target.parse(text)) if tuple(shown) != held.members else ():
                if isinstance(theirs, ast.ColumnDef) and theirs.name == column.name and (found := theirs.type.members):
                    known = [held.members[at] if [each] == shown[at : at + 1] else each for at, each in enumerate(found)]
                    old, new = [f"{label} {type_text(held.with_(members=tuple(each)))}" for each in (found, known)]
                    text = text.replace(old, new, 1)
        return text

    def _with_stored_columns(self, name: Name, tree: Tree, notes: list[str]) -> Definition:
        """Draft a definition. Its STORED columns are ordinary ones if FaunaDB refuses them or has computed other values.

        A value can depend on the writer's time zone or other settings, which the binlog lacks."""
        stored = [column for column in tree.columns if column.find("GENERATED") and column.has("STORED")]
        if not stored or name not in self._state.uncomputed:
            try:
                return self._drafted(name, tree, list(notes))
            except Error as problem:
                if not stored:
                    raise
                notes = [*notes, f"its STORED generated columns become ordinary columns: {problem.message}"]
        for column in stored:
            column.find("GENERATED").to(column.find("STORED")).replace()
        return self._drafted(name, tree.edited(), notes)._replace(uncomputed=tuple([column.name.value for column in stored]))

    def current(self, name: Name) -> Definition | None:
        """Return the source's present table or sequence with this name, or None if there is none that the ledger can hold."""
        try:
            listing = self._source.listing(name)
            return self.read(name, listing) if listing and listing.kind != "VIEW" else None
        except CannotFollow:
            return None
        except Error as problem:
            if problem.errno not in CHANGED_MEANWHILE:
                raise
            return None

    def _check(self, name: Name, table: Table) -> None:
        for held in [column.sql_type for column in table.columns]:
            if held.kind in CHARS and not is_supported(held.collation):
                raise _refusal(name, f"FaunaDB does not support the collation {held.collation}")
        for key in table.foreign_keys:
            if not self._state.follows((key.ref_schema, key.ref_table)):
                raise _refusal(name, f"its foreign key {key.name} refers to a table that is not followed")

    def _drafted(self, name: Name, tree: Tree, notes: list[str]) -> Definition:
        catalog, statements = self._catalog, []
        if catalog.database(name[0]) is None:
            catalog = catalog.with_database(Database(name[0]))
        catalog = catalog.without_relation(*name)

        def draft(sql: str) -> None:
            nonlocal catalog
            catalog = self._target.draft(sql, catalog)
            statements.append(sql)

        self._target.use(name[0])
        notes += create(draft, tree)
        relation = catalog.relation(*name)
        assert relation is not None
        if isinstance(relation, Sequence):
            self._catalog = catalog
        return Definition(statements, relation, [f"{listed([name])}: left out or changed: {note}" for note in notes])


def _refusal(name: Name, reason: str) -> CannotFollow:
    return CannotFollow(f"the table {listed([name])} cannot be followed: {reason}; change it, or use --ignore '{listed([name])}'")


def is_same(ours: Relation | None, theirs: Relation | None) -> bool:
    """Return whether two definitions differ at most in what has no effect on rows or their display, such as internal numbers."""
    return _essentials(ours) == _essentials(theirs)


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
    columns, checks = [attributes_of(each) for each in relation.declared_columns], set(map(identity_of, relation.checks))
    keys = set(indexes_of(relation)), set(foreign_keys_of(relation)), relation.engine.lower() == "innodb", relation.shard_key
    return _layout(relation), columns, checks, keys, relation.partitioning


def identity_of(check: Check) -> tuple[str, str]:
    """Return the compared attributes of a check. A later DROP needs the name of one that does not belong to a column."""
    return "" if check.column else check.name.lower(), check.clause


def attributes_of(column: Column) -> object:
    """Return the compared attributes of a column that are not part of the table's layout."""
    held = column.sql_type
    return display_width(held), column.default, column.default_expr, column.on_update_now, column.generated


def layout_of(column: Column) -> object:
    held = column.sql_type.with_(length=0) if column.sql_type.kind in INTEGERS else column.sql_type
    is_virtual = bool(column.generated) and not column.stored
    return column.name, held, column.declared, column.nullable, column.auto_increment, is_virtual, column.invisible


def _layout(table: Table) -> object:
    return [layout_of(each) for each in table.declared_columns], table.collation
