"""The catalog's data structures: databases, tables, columns, keys, views and sequences.

A `Catalog` is immutable; DDL creates the next one with a higher `version`.  Column and key names are case-insensitive.
Database and table names are case-sensitive, as in MySQL on Linux (lower_case_table_names=0).

The physical name of a table is `t<id>`, and that of a column `c<number>`.  Numbers are never reused within a table, so a
rename changes only the catalog.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Sequence as Sequence_
from dataclasses import field, replace
from types import MappingProxyType
from typing import Final
from typing import Literal as OneOf

from fauna.catalog import inet6
from fauna.catalog.events import Event
from fauna.catalog.partitioning import Partitioning
from fauna.catalog.policies import RowSecurity
from fauna.catalog.slot_map import ONE_SHARD, SlotMap
from fauna.catalog.triggers import Trigger, Triggers
from fauna.nodes import immutable
from fauna.sqltypes import CHARS, DEFAULT_COLLATION, INTEGERS, Kind, SqlType, Stored

FUNCTIONAL_PREFIX: Final = "!hidden!"
"""The name prefix of the hidden columns behind functional key parts."""
MASK: Final = "<secret>"
"""The text shown in place of a secret value."""
# A column's protection attribute; '' for a plain column.
Secret = OneOf["", "HASHED", "ENCRYPTED", "ENCRYPTED DETERMINISTIC"]


@immutable
class TypeChange:
    """A conversion of a column's values by ALTER TABLE: the new type, and the zone in which it read or made a TIMESTAMP.

    declared  as in `Column`; an earlier release did not record it"""

    sql_type: SqlType
    time_zone: str = "UTC"
    declared: str = ""


@immutable
class Column:
    """A table column.

    default        the stored value of a constant default (None: NULL or no default; see has_default)
    default_expr   a default expression in MariaDB's normalized form, e.g. 'current_timestamp(3)', 'uuid()'
    default_text   the default as SHOW CREATE TABLE prints it; '' without a DEFAULT clause
    on_update_now  ON UPDATE CURRENT_TIMESTAMP
    generated      the generation expression; `stored` means STORED or PERSISTENT rather than VIRTUAL
    declared       the printed name ('uuid', 'point' …) of a type that is stored as another (`sql.runtime.declared`)
    secret         the HASHED or ENCRYPTED attribute: values are not stored as written, and reading them needs a privilege
    type_changes   the conversions of its values, oldest first (`catalog.type_changes`)
    """

    name: str
    number: int
    sql_type: SqlType
    nullable: bool = True
    has_default: bool = False
    default: Stored = None
    default_expr: str = ""
    default_text: str = ""
    on_update_now: bool = False
    auto_increment: bool = False
    generated: str = ""
    stored: bool = False
    comment: str = ""
    invisible: bool = False
    declared_json: bool = False
    declared: str = ""
    secret: Secret = ""
    type_changes: tuple[TypeChange, ...] = ()

    @property
    def physical(self) -> str:
        return f"c{self.number}"

    @property
    def is_functional(self) -> bool:
        """Return whether this is the hidden column of a functional key part."""
        return self.invisible and bool(self.generated) and self.name.startswith(FUNCTIONAL_PREFIX)

    @property
    def is_hashed(self) -> bool:
        return self.secret == "HASHED"

    @property
    def is_encrypted(self) -> bool:
        return self.secret.startswith("ENCRYPTED")

    @property
    def is_deterministic(self) -> bool:
        """Return whether equal values have equal ciphertexts."""
        return self.secret == "ENCRYPTED DETERMINISTIC"

    @property
    def is_folded(self) -> bool:
        """Return whether this is a DETERMINISTIC text column whose collation treats different strings as equal."""
        collation = self.sql_type.collation
        return self.is_deterministic and self.sql_type.kind in CHARS and not collation.endswith("_nopad_bin")


_FILLERS: Final[Mapping[str, Stored]] = {"": None, "INTEGER": 0, "ANY": 0, "REAL": 0.0, "TEXT": "0", "BLOB": b""}


@immutable
class DroppedColumn:
    """A column that an instant DROP COLUMN has left in the stored rows.

    required  its storage class if it is NOT NULL; otherwise ''
    """

    number: int
    required: str = ""

    @property
    def physical(self) -> str:
        return f"c{self.number}"

    @property
    def filler(self) -> Stored:
        """The value of new rows.  It satisfies SQLite's NOT NULL, and the check of a JSON column."""
        return _FILLERS[self.required]


@immutable
class IndexPart:
    column: str  # name
    length: int | None = None
    descending: bool = False


@immutable
class Index:
    """An index.  A primary key is named 'PRIMARY'.  `physical` is the SQLite index's name, or '' if the key is the rowid."""

    name: str
    kind: OneOf["PRIMARY", "UNIQUE", "INDEX", "FULLTEXT", "SPATIAL"]
    parts: tuple[IndexPart, ...]
    physical: str = ""
    comment: str = ""
    using: str = ""
    generated: bool = False  # created for a foreign key; dropped if another index can serve
    words: str = ""  # the tokenizer of a FULLTEXT key; see sql.fulltext.words.Rules
    ignored: bool = False  # IGNORED: kept up to date, and not to be named in a hint

    @property
    def unique(self) -> bool:
        return self.kind in ("PRIMARY", "UNIQUE")

    @property
    def physical_by_sort_key(self) -> str:
        """The name of the SQLite index that serves the order of UUID and INET columns.  It need not exist."""
        return f"{self.physical}o"

    @property
    def physical_of_empty(self) -> str:
        """The name of the SQLite index that keeps empty byte strings unique in a prefix key.  It need not exist."""
        return f"{self.physical}e"


@immutable
class ForeignKey:
    name: str
    columns: tuple[str, ...]
    ref_schema: str
    ref_table: str
    ref_columns: tuple[str, ...]
    on_delete: OneOf["RESTRICT", "CASCADE", "SET NULL", "NO ACTION"] = "RESTRICT"
    on_update: OneOf["RESTRICT", "CASCADE", "SET NULL", "NO ACTION"] = "RESTRICT"
    number: int = 0  # within its table: names the triggers fk<table id>_<number>_…


@immutable
class Check:
    name: str
    text: str  # MariaDB's normalised text, as SHOW CREATE TABLE prints it
    column: str = ""  # set for a column check (printed with its column)
    enforced: bool = True

    @property
    def clause(self) -> str:
        return f"CHECK ({self.text})" + ("" if self.enforced else " NOT ENFORCED")


@immutable
class Table:
    """A base table.

    rowid_column          the column that is the SQLite rowid (a one-column integer primary key), if the rowid is not hidden
    shard_key, placement  as declared; `placement.placement_of` returns the effective placement.  `shard_key` holds the
                          columns of PARTITION BY KEY, and is empty for the default (the primary key).
    dropped_columns       the columns that SQLite's table with this id still has, in the order in which they were dropped
    row_key               on a cluster, MariaDB's table has the hidden key column `mariadb.ROW_KEY`
    mariadb_only          on a cluster, MariaDB's SHOW CREATE TABLE if only MariaDB understands it; the rest is an approximation
    """

    schema: str
    name: str
    id: int
    columns: tuple[Column, ...]
    indexes: tuple[Index, ...] = ()
    foreign_keys: tuple[ForeignKey, ...] = ()
    checks: tuple[Check, ...] = ()
    collation: str = DEFAULT_COLLATION
    comment: str = ""
    engine: str = "InnoDB"
    shard_key: tuple[str, ...] = ()
    placement: OneOf["", "BROADCAST", "SINGLE"] = ""
    next_column: int = 1
    created: str = ""  # UTC
    temporary: bool = False
    row_format: str = ""  # as written: 'DYNAMIC' …
    origin: int = 0  # its id before ALTER or TRUNCATE first changed it, to which its encrypted values are bound; 0: its own
    dropped_secrets: tuple[int, ...] = ()  # numbers of the columns that were secret when dropped: their past stays masked
    retention: str = ""  # the history retention, e.g. '90 days'; '' is the database's
    row_security: RowSecurity = RowSecurity()
    triggers: Triggers = ()
    partitioning: Partitioning | None = None
    row_key: bool = False
    mariadb_only: str = ""
    time_zone: str = ""  # in which generated columns and checks convert TIMESTAMPs; '' if none does, or an old release made them
    dropped_columns: tuple[DroppedColumn, ...] = ()
    by_name: Mapping[str, Column] = field(default_factory=dict, compare=False, repr=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "by_name", MappingProxyType({c.name.lower(): c for c in self.columns}))

    @property
    def physical(self) -> str:
        return f"t{self.id}"

    def secret_name(self, column: Column) -> str:
        """Return the permanent name of an encrypted column's keys, followed by the collation if `column.is_folded`."""
        name = f"{self.origin or self.id}.{column.number}"
        name = f"{name} {column.sql_type.collation}" if column.is_folded else name
        return name + inet6.SECRET_SUFFIX if inet6.is_respelled(column.declared) else name

    def column(self, name: str) -> Column | None:
        return self.by_name.get(name.lower())

    @property
    def declared_columns(self) -> tuple[Column, ...]:
        """Return the columns that users see, without the hidden ones of functional key parts."""
        return tuple([column for column in self.columns if not column.is_functional])

    def expression_of(self, part: IndexPart) -> str:
        """Return the expression of a functional key part; "" for a column."""
        column = self.column(part.column)
        return column.generated if column is not None and column.is_functional else ""

    @property
    def primary_key(self) -> Index | None:
        for index in self.indexes:
            if index.kind == "PRIMARY":
                return index
        return None

    @property
    def clustered_key(self) -> Index | None:
        """The key that InnoDB orders rows by: the primary key, or else the first unique key of whole NOT NULL columns."""
        return self.primary_key or next((index for index in self.indexes if self._can_cluster(index)), None)

    def _can_cluster(self, index: Index) -> bool:
        return index.unique and not any(p.length is not None or self.by_name[p.column.lower()].nullable for p in index.parts)

    @property
    def rowid_column(self) -> Column | None:
        """The column that is SQLite's rowid: a primary key of one integer column that is not BIGINT UNSIGNED."""
        key = self.primary_key
        if key is None or len(key.parts) != 1:
            return None
        column = self.column(key.parts[0].column)
        assert column is not None
        fits = column.sql_type.kind in INTEGERS and not (column.sql_type.kind is Kind.BIGINT and column.sql_type.unsigned)
        return column if fits and not column.generated and not column.is_encrypted else None

    @property
    def auto_column(self) -> Column | None:
        return next((c for c in self.columns if c.auto_increment), None)


@immutable
class View:
    schema: str
    name: str
    text: str  # the SELECT as written (re-parsed when used, names resolved against `schema`)
    columns: tuple[str, ...] = ()
    check_option: OneOf["", "CASCADED", "LOCAL"] = ""
    algorithm: str = "UNDEFINED"
    security: OneOf["DEFINER", "INVOKER"] = "DEFINER"
    definer: str = "root@localhost"
    result_columns: tuple[Column, ...] = ()  # names and types, as of creation
    updatable: bool = True  # by its form: rows of it are rows of base tables
    character_set_client: str = ""  # the creator's setting; '' in older catalogs
    collation_connection: str = ""  # the collation of its literals
    on_server: bool = False  # on a cluster, MariaDB has it too; see `mariadb.is_on_server`
    mariadb_only: str = ""  # on a cluster, MariaDB's text of the query if only MariaDB understands it


@immutable
class Sequence:
    """A sequence.  Its next value is stored in the physical table `s<id>`, not in the catalog."""

    schema: str
    name: str
    id: int
    start: int = 1
    increment: int = 1
    minimum: int = 1
    maximum: int = 9223372036854775806
    cache: int = 1000
    cycle: bool = False

    @property
    def physical(self) -> str:
        return f"s{self.id}"


Relation = Table | View | Sequence


@immutable
class Parameter:
    """A routine parameter.

    text     the type as written
    mode     'IN', 'OUT' or 'INOUT'
    type_of  the [database.]table.column whose type it takes at each call; `sql_type` is then the NULL type
    """

    name: str
    sql_type: SqlType
    text: str
    mode: str = "IN"
    type_of: tuple[str, ...] = ()

    @property
    def is_row(self) -> bool:
        """Return whether the type is ROW (…) or ROW TYPE OF; `sql_type` is then the NULL type."""
        return self.text[:3].upper() == "ROW"


@immutable
class Procedure:
    """A stored procedure, or a stored function if it has the return type `returns`.

    body            its text, parsed again when called, under the sql_mode it was made with
    parameter_list  the parameters as written, for SHOW CREATE PROCEDURE"""

    schema: str
    name: str
    parameters: tuple[Parameter, ...]
    body: str
    sql_mode: str = ""
    security: str = "DEFINER"
    comment: str = ""
    definer: str = "root@localhost"
    created: str = ""  # UTC
    parameter_list: str = ""
    deterministic: bool = False
    data_access: str = "CONTAINS SQL"
    character_set_client: str = ""  # the creator's setting, applied at run time; '' in older catalogs
    collation_connection: str = ""
    database_collation: str = ""  # at creation time
    returns: Parameter | None = None
    altered: str = ""  # UTC; '': never
    mariadb_only: bool = False  # on a cluster, only MariaDB understands the body, and runs it
    hides_builtin: bool = False  # a migrated function that takes precedence over the built-in of the same name

    @property
    def kind(self) -> OneOf["PROCEDURE", "FUNCTION"]:
        return "PROCEDURE" if self.returns is None else "FUNCTION"


@immutable
class Database:
    """A database and its objects.  `procedures`, `functions` and `events` are keyed by lower-case name.

    generation  the catalog version at which CREATE OR REPLACE created it, which distinguishes it from its predecessor; else 0
    retention   that of its tables without their own; '' is the server's
    """

    name: str
    collation: str = DEFAULT_COLLATION
    comment: str = ""
    relations: Mapping[str, Relation] = field(default_factory=dict)
    procedures: Mapping[str, Procedure] = field(default_factory=dict)
    functions: Mapping[str, Procedure] = field(default_factory=dict)
    events: Mapping[str, Event] = field(default_factory=dict)
    generation: int = 0
    retention: str = ""

    def routines(self, kind: OneOf["PROCEDURE", "FUNCTION"]) -> Mapping[str, Procedure]:
        return self.procedures if kind == "PROCEDURE" else self.functions


class _Lookup:
    """Secondary indexes over a catalog's tables: by id, and by foreign key parent.

    Like a catalog it is immutable, and each version is derived from the previous one, so that DDL need not scan every table.
    """

    __slots__ = ("by_id", "children", "key_owners", "secured")

    def __init__(self) -> None:
        self.by_id: dict[int, Table] = {}
        self.children: dict[tuple[str, str], list[tuple[Table, ForeignKey]]] = {}  # in the order in which the tables were made
        self.key_owners: dict[tuple[str, str], str] = {}  # the table of a foreign key, by schema and lower-case name
        self.secured: frozenset[int] = frozenset()  # ids of the tables whose row policies hold

    @classmethod
    def of(cls, databases: Mapping[str, Database]) -> _Lookup:
        found = cls()
        for database in databases.values():
            for relation in database.relations.values():
                if isinstance(relation, Table):
                    found._add(relation)
        for keys in found.children.values():
            keys.sort(key=_age)
        return found

    def exchanged(self, lost: Iterable[Relation | None], made: Relation | None = None) -> _Lookup:
        """Return the next version, without `lost` and with `made`."""
        old = [relation for relation in lost if isinstance(relation, Table)]
        new = [made] if isinstance(made, Table) else []
        if not old and not new:
            return self
        following = _Lookup()
        following.by_id, following.children, following.key_owners = dict(self.by_id), dict(self.children), dict(self.key_owners)
        parents = {(key.ref_schema, key.ref_table) for table in (*old, *new) for key in table.foreign_keys}
        gone = {id(table) for table in old}
        for parent in parents:
            following.children[parent] = [found for found in self.children.get(parent, ()) if id(found[0]) not in gone]
        following.secured = self.secured - {table.id for table in old}
        for table in old:
            if following.by_id.get(table.id) is table:  # else it has another name already
                del following.by_id[table.id]
            for key in table.foreign_keys:
                name = table.schema, key.name.lower()
                if following.key_owners.get(name) == table.name:
                    del following.key_owners[name]
        for table in new:
            following._add(table)
        for parent in parents:
            following.children[parent].sort(key=_age)
        return following

    def _add(self, table: Table) -> None:
        self.by_id[table.id] = table
        if table.row_security.enabled:
            self.secured |= {table.id}
        for key in table.foreign_keys:
            self.children.setdefault((key.ref_schema, key.ref_table), []).append((table, key))
            self.key_owners[table.schema, key.name.lower()] = table.name


def _age(found: tuple[Table, ForeignKey]) -> tuple[int, int]:
    return found[0].id, found[1].number


@immutable
class Catalog:
    """An immutable version of all definitions.  `slots` maps the rows of sharded tables to shards.

    `on_cluster` is set in a query node's catalog, whose tables are on MariaDB servers.
    `_lookup` is carried from one version to the next, so code that changes `databases` must update it too.
    """

    version: int = 0
    next_id: int = 1
    databases: Mapping[str, Database] = field(default_factory=dict)
    slots: SlotMap = ONE_SHARD
    on_cluster: bool = False
    _lookup: _Lookup | None = field(default=None, compare=False, repr=False)
    _shared: Catalog | None = field(default=None, compare=False, repr=False)

    def with_slots(self, slots: SlotMap) -> Catalog:
        return replace(self, version=self.version + 1, slots=slots)

    def database(self, name: str) -> Database | None:
        return self.databases.get(name)

    def system_schema(self, name: str) -> str:
        """Return the key for looking up system tables and procedures: the name in lower case, unless a database has this name."""
        return name if name in self.databases else name.lower()

    def relation(self, schema: str, name: str) -> Relation | None:
        database = self.databases.get(schema)
        return database.relations.get(name) if database else None

    def with_relation(self, relation: Relation) -> Catalog:
        """Return the next version, with `relation` added or replacing the one with the same name."""
        database = self.databases[relation.schema]
        old = database.relations.get(relation.name)
        changed = replace(database, relations={**database.relations, relation.name: relation})
        databases = {**self.databases, database.name: changed}
        return replace(self, version=self.version + 1, databases=databases, _lookup=self._found().exchanged([old], relation))

    def without_relation(self, schema: str, name: str) -> Catalog:
        database = self.databases[schema]
        left = dict(database.relations)
        old = left.pop(name, None)
        databases = {**self.databases, schema: replace(database, relations=left)}
        return replace(self, version=self.version + 1, databases=databases, _lookup=self._found().exchanged([old]))

    def procedure(self, schema: str, name: str) -> Procedure | None:
        return self.routine("PROCEDURE", schema, name)

    def routine(self, kind: OneOf["PROCEDURE", "FUNCTION"], schema: str, name: str) -> Procedure | None:
        database = self.databases.get(schema)
        return database.routines(kind).get(name.lower()) if database else None

    def event(self, schema: str, name: str) -> Event | None:
        database = self.databases.get(schema)
        return database.events.get(name.lower()) if database else None

    def trigger(self, schema: str, name: str) -> tuple[Table, Trigger] | None:
        """Return the named trigger and its table.  Trigger names are case-sensitive, like table names."""
        database = self.databases.get(schema)
        for relation in database.relations.values() if database else ():
            if isinstance(relation, Table):
                for trigger in relation.triggers:
                    if trigger.name == name:
                        return relation, trigger
        return None

    def with_database(self, database: Database) -> Catalog:
        databases = {**self.databases, database.name: database}
        before = self.databases.get(database.name)
        same = before.relations is database.relations if before is not None else not database.relations
        return replace(self, version=self.version + 1, databases=databases, _lookup=self._lookup if same else None)

    def without_database(self, name: str) -> Catalog:
        left = dict(self.databases)
        lookup = self._found().exchanged(left.pop(name).relations.values())
        return replace(self, version=self.version + 1, databases=left, _lookup=lookup)

    def tables(self) -> Iterator[Table]:
        """Yield every base table of every database."""
        for database in self.databases.values():
            for relation in database.relations.values():
                if isinstance(relation, Table):
                    yield relation

    def _found(self) -> _Lookup:
        """Return the lookup indexes.  A loaded catalog builds them on first use; later versions derive theirs."""
        lookup = self._lookup
        if lookup is None:
            lookup = _Lookup.of(self.databases) if self._shared is None else self._lookup_with_temporaries(self._shared)
            object.__setattr__(self, "_lookup", lookup)
        return lookup

    def _lookup_with_temporaries(self, shared: Catalog) -> _Lookup:
        """Return the shared lookup plus the temporary tables. A hidden base table keeps its id and its foreign keys."""
        lookup = shared._found()
        for table in self.tables():
            if table.temporary:
                lookup = lookup.exchanged((), table)
        return lookup

    def table_by_id(self, table_id: int) -> Table | None:
        return self._found().by_id.get(table_id)

    def owner_of_key(self, schema: str, name: str) -> str | None:
        """Return the table that has the named foreign key.  The name is unique within a database."""
        return self._found().key_owners.get((schema, name.lower()))

    @property
    def tables_count(self) -> int:
        return len(self._found().by_id)

    @property
    def is_secured(self) -> bool:
        """Return whether any table has row-level security enabled."""
        return bool(self._found().secured)

    def secured_tables(self) -> list[Table]:
        lookup = self._found()
        return [lookup.by_id[number] for number in sorted(lookup.secured)]

    def references_to(self, schema: str, name: str) -> Sequence_[tuple[Table, ForeignKey]]:
        """Return the foreign keys that reference the base table of this name, with their child tables."""
        return self._found().children.get((schema, name), ())

    def children_of(self, table: Table) -> Sequence_[tuple[Table, ForeignKey]]:
        """Return `references_to` this table. A temporary table has none, even with the name of a parent."""
        return () if table.temporary else self.references_to(table.schema, table.name)

    def referenced_by(self, key: ForeignKey) -> Relation | None:
        """Return what a foreign key names as its parent, which is never a temporary table."""
        return self.without_temporaries().relation(key.ref_schema, key.ref_table)

    def with_temporaries(self, temporaries: Mapping[tuple[str, str], Table]) -> Catalog:
        """Return a session's view of the catalog, in which its temporary tables hide base tables of the same name."""
        databases = dict(self.databases)
        for (schema, name), table in temporaries.items():
            if schema in databases:
                database = databases[schema]
                databases[schema] = replace(database, relations={**database.relations, name: table})
        return replace(self, databases=databases, _lookup=None, _shared=self.without_temporaries())

    def without_temporaries(self) -> Catalog:
        """Return the catalog that all sessions share, in which views and row policies find their tables."""
        return self._shared or self


ScriptLine = tuple[str, tuple[Stored, ...]]

# Temporary tables have ids from here up: none of them is known to the catalog, and after a crash all are garbage.
TEMPORARY_IDS = 1 << 40
# The shadow tables of online DDL are temporary tables with ids from here up.
SHADOW_IDS: Final = 1 << 50
RESERVED_DATABASES: Final = frozenset({"information_schema", "mysql", "performance_schema", "sys", "fauna"})


def is_reserved(database: str) -> bool:
    """Return whether this is a system database.  As in MySQL, the name information_schema is case-insensitive."""
    return database in RESERVED_DATABASES or database.lower() == "information_schema"
