"""The catalog in SQLite: one JSON row for each database, table, view and sequence, and one for the slot map.

    catalog_meta(version, next_id)                      one row
    catalog_entries(kind, schema, name, definition)     kind: 'database', 'table', 'view', 'sequence', 'procedure',
                                                        'function', 'event', 'slots'; 'account' and 'role' are
                                                        those of fauna.access
    auto_increment(table_id, next)                      see sqlite_schema

`save_statements` writes only what differs, to run in the transaction that runs the DDL's own script.  Every definition
carries `format`; a newer one than FORMAT is refused, so that an older program does not misread a file.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, Final
from typing import Literal as OneOf

from fauna.catalog import difference, events, partitioning, policies, triggers
from fauna.catalog.events import Event
from fauna.catalog.schema import (
    Catalog,
    Check,
    Column,
    Database,
    DroppedColumn,
    ForeignKey,
    Index,
    IndexPart,
    Parameter,
    Procedure,
    Relation,
    ScriptLine,
    Sequence,
    Table,
    TypeChange,
    View,
)
from fauna.catalog.slot_map import ONE_SHARD, SlotMap
from fauna.catalog.stored_fields import as_fields, as_stored
from fauna.errors import StartError
from fauna.sqltypes import Kind, SqlType, Stored
from fauna.upgrade.catalog_text import forget_table_names

FORMAT: Final = 2
"""The newest format, that of a table with `dropped_columns`.  All other definitions are written in format 1."""
ACCOUNT: Final = "account"
ROLE: Final = "role"
Entry = tuple[str, str, str, str | None]
"""A stored definition: its kind, database, name and JSON text.  In a list of changes, the text of a deleted one is None."""

SYSTEM_TABLES: Final[tuple[ScriptLine, ...]] = (
    (
        "CREATE TABLE IF NOT EXISTS catalog_meta (id INTEGER PRIMARY KEY CHECK (id = 1), version INTEGER NOT NULL, "
        "next_id INTEGER NOT NULL) STRICT",
        (),
    ),
    (
        "CREATE TABLE IF NOT EXISTS catalog_entries (kind TEXT NOT NULL, schema TEXT NOT NULL, name TEXT NOT NULL, "
        "definition TEXT NOT NULL, PRIMARY KEY (kind, schema, name)) STRICT, WITHOUT ROWID",
        (),
    ),
    ("CREATE TABLE IF NOT EXISTS auto_increment (table_id INTEGER PRIMARY KEY, next INTEGER NOT NULL) STRICT", ()),
    ("INSERT OR IGNORE INTO catalog_meta(id, version, next_id) VALUES (1, 0, 1)", ()),
)

LOAD_META: Final = "SELECT version, next_id FROM catalog_meta"
LOAD_ENTRIES: Final = "SELECT kind, schema, name, definition FROM catalog_entries"

# The tables whose ids are in a range, with their full-text and spatial indexes, which must be dropped separately.
FIND_TABLES_BETWEEN: Final = (
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '[ti][0-9]*' AND name NOT GLOB 'i*_*_*' "
    "AND CAST(substr(name, 2) AS INTEGER) BETWEEN ?1 AND ?2"
)

_SAVE: Final = "INSERT OR REPLACE INTO catalog_entries(kind, schema, name, definition) VALUES (?, ?, ?, ?)"
_DELETE: Final = "DELETE FROM catalog_entries WHERE kind = ? AND schema = ? AND name = ?"


# ── saving ───────────────────────────────────────────────────────────────────────────────────────────────────────


def save_statements(old: Catalog, new: Catalog) -> tuple[ScriptLine, ...]:
    """Return the statements that change the stored catalog from `old` to `new`."""
    if old is new:
        return ()
    script: list[ScriptLine] = [
        (_DELETE, (kind, schema, name)) if definition is None else (_SAVE, (kind, schema, name, definition))
        for kind, schema, name, definition in changed_entries(old, new)
    ]
    return (*script, ("UPDATE catalog_meta SET version = ?, next_id = ?", (new.version, new.next_id)))


def changed_entries(old: Catalog, new: Catalog) -> list[Entry]:
    """Return the entries that differ between two catalogs, the deleted ones first."""
    return [*_deleted_entries(old, new), *_saved_entries(old, new)]


def _deleted_entries(old: Catalog, new: Catalog) -> Iterator[Entry]:
    for name, database in old.databases.items():
        after = new.databases.get(name)
        if after is database:
            continue
        if after is None:
            yield "database", name, "", None
        for kind in _ROUTINES:
            left = after.routines(kind) if after is not None else {}
            yield from [(kind.lower(), name, key, None) for key in database.routines(kind) if key not in left]
        yield from [("event", name, key, None) for key in database.events if after is None or key not in after.events]
    for relation in difference.lost(old, new):
        now = new.relation(relation.schema, relation.name)
        if now is None or _kind(now) != _kind(relation):
            yield _kind(relation), relation.schema, relation.name, None


def _saved_entries(old: Catalog, new: Catalog) -> Iterator[Entry]:
    for name, database in new.databases.items():
        before = old.databases.get(name)
        if before is database:
            continue
        if before is None or _database_json(before) != _database_json(database):
            yield "database", name, "", _dump(_database_json(database))
        for kind in _ROUTINES:
            for key, procedure in database.routines(kind).items():
                if before is None or before.routines(kind).get(key) != procedure:
                    yield kind.lower(), name, key, _dump(_procedure_json(procedure))
        for key, event in database.events.items():
            if before is None or before.events.get(key) != event:
                yield "event", name, key, _dump(events.saved(event))
    for relation in difference.made(old, new):
        if old.relation(relation.schema, relation.name) != relation:
            yield _kind(relation), relation.schema, relation.name, _dump(_relation_json(relation))
    if old.slots != new.slots:
        yield "slots", "", "", _dump(new.slots.to_json())


def _kind(relation: Relation) -> str:
    return type(relation).__name__.lower()


def _dump(definition: dict[str, Any]) -> str:
    version = FORMAT if "dropped_columns" in definition else 1
    return json.dumps({"format": version, **definition}, ensure_ascii=False, separators=(",", ":"))


def _database_json(database: Database) -> dict[str, Any]:
    optional = {"generation": database.generation, "retention": database.retention}
    return {"collation": database.collation, "comment": database.comment} | {key: each for key, each in optional.items() if each}


def _relation_json(relation: Relation) -> dict[str, Any]:
    if isinstance(relation, Table):
        return _table_json(relation)
    if isinstance(relation, View):
        return {
            **_fields(relation, ("text", "check_option", "algorithm", "security", "definer", "updatable")),
            **_brief(relation, ("character_set_client", "collation_connection", "on_server", "mariadb_only")),
            "columns": list(relation.columns),
            "result_columns": [_column_json(column) for column in relation.result_columns],
        }
    return _fields(relation, ("id", "start", "increment", "minimum", "maximum", "cache", "cycle"))


def _procedure_json(procedure: Procedure) -> dict[str, Any]:
    saved = _fields(procedure, _PROCEDURE_FIELDS) | _brief(procedure, _PROCEDURE_SURROUNDINGS)
    if procedure.returns is not None:
        saved["returns"] = _parameter_json(procedure.returns)
    return {**saved, "parameters": [_parameter_json(each) for each in procedure.parameters]}


def _parameter_json(parameter: Parameter) -> list[Any]:
    saved = [parameter.name, _type_json(parameter.sql_type), parameter.text]
    return saved if parameter.mode == "IN" and not parameter.type_of else [*saved, parameter.mode, *parameter.type_of]


_ROUTINES: Final[tuple[OneOf["PROCEDURE", "FUNCTION"], ...]] = ("PROCEDURE", "FUNCTION")
_PROCEDURE_FIELDS: Final = (
    "name",
    "body",
    "sql_mode",
    "security",
    "comment",
    "definer",
    "created",
    "parameter_list",
    "deterministic",
    "data_access",
)
_PROCEDURE_SURROUNDINGS: Final = (
    "character_set_client",
    "collation_connection",
    "database_collation",
    "altered",
    "mariadb_only",
    "hides_builtin",
)
_TABLE_FIELDS: Final = ("id", "collation", "comment", "engine", "placement", "next_column", "created", "row_format")
_COLUMN_FIELDS: Final = (
    "name",
    "number",
    "nullable",
    "has_default",
    "default_expr",
    "default_text",
    "on_update_now",
    "auto_increment",
    "generated",
    "stored",
    "comment",
    "invisible",
    "declared_json",
    "declared",
    "secret",
)
_TYPE_FIELDS: Final = ("length", "scale", "unsigned", "zerofill", "collation", "wide")


def _fields(value: object, names: Iterable[str]) -> dict[str, Any]:
    return {name: getattr(value, name) for name in names}


def _brief(value: object, names: Iterable[str]) -> dict[str, Any]:
    """Return the fields that differ from the default, which is empty, zero or false."""
    return as_stored({name: field for name, field in _fields(value, names).items() if field})


def _table_json(table: Table) -> dict[str, Any]:
    dropped = [_brief(column, ("number", "required")) for column in table.dropped_columns]
    return {
        **_fields(table, _TABLE_FIELDS),
        **_brief(table, ("retention", "origin", "dropped_secrets", "row_key", "mariadb_only", "time_zone")),
        **({"dropped_columns": dropped} if dropped else {}),
        **policies.saved(table.row_security),
        **triggers.saved(table.triggers),
        **partitioning.saved(table.partitioning),
        "shard_key": list(table.shard_key),
        "columns": [_column_json(column) for column in table.columns],
        "indexes": [_index_json(index) for index in table.indexes],
        "foreign_keys": [_foreign_key_json(key) for key in table.foreign_keys],
        "checks": [
            _fields(check, ("name", "text", "column", *(() if check.enforced else ("enforced",)))) for check in table.checks
        ],
    }


def _column_json(column: Column) -> dict[str, Any]:
    saved = {**_brief(column, _COLUMN_FIELDS), "type": _type_json(column.sql_type)}
    if column.type_changes:
        saved["type_changes"] = [
            [_type_json(each.sql_type), each.time_zone, *filter(None, [each.declared])] for each in column.type_changes
        ]
    if isinstance(column.default, bytes):
        saved["default_hex"] = column.default.hex()
    elif column.default is not None:
        saved["default"] = column.default
    return saved


def _type_json(sql_type: SqlType) -> dict[str, Any]:
    saved = {"kind": sql_type.kind.name, **_brief(sql_type, _TYPE_FIELDS)}
    if sql_type.members:
        saved["members"] = list(sql_type.members)
    return saved


def _index_json(index: Index) -> dict[str, Any]:
    parts = [[part.column, part.length, part.descending] for part in index.parts]
    return {**_brief(index, ("name", "kind", "physical", "comment", "using", "generated", "words", "ignored")), "parts": parts}


def _foreign_key_json(key: ForeignKey) -> dict[str, Any]:
    return {
        **_fields(key, ("name", "ref_schema", "ref_table", "on_delete", "on_update", "number")),
        "columns": list(key.columns),
        "ref_columns": list(key.ref_columns),
    }


# ── loading ──────────────────────────────────────────────────────────────────────────────────────────────────────


def load(meta: tuple[int, int], rows: Iterable[tuple[str, str, str, str]]) -> Catalog:
    """Build the catalog from the rows of LOAD_META and LOAD_ENTRIES."""
    databases: dict[str, tuple[dict[str, Any], dict[str, Relation]]] = {}
    relations: list[Relation] = []
    of_databases: dict[str, dict[str, Event]] = {}
    routines: dict[tuple[str, str], dict[str, Procedure]] = {}
    slots = ONE_SHARD
    for kind, schema, name, definition in rows:
        if kind in (ACCOUNT, ROLE):
            continue
        saved = _parsed(kind, schema, name, definition)
        if kind == "database":
            databases[schema] = saved, {}
        elif kind == "slots":
            slots = SlotMap.from_json(saved)
        elif kind in ("procedure", "function"):
            routines.setdefault((kind, schema), {})[name] = _procedure(schema, saved)
        elif kind == "event":
            of_databases.setdefault(schema, {})[name] = events.loaded(schema, saved)
        else:
            relations.append(_relation(kind, schema, name, saved))
    for relation in relations:
        databases[relation.schema][1][relation.name] = relation
    made = {
        name: Database(
            name,
            saved["collation"],
            saved["comment"],
            of_database,
            routines.get(("procedure", name), {}),
            routines.get(("function", name), {}),
            of_databases.get(name, {}),
            saved.get("generation", 0),
            saved.get("retention", ""),
        )
        for name, (saved, of_database) in databases.items()
    }
    return Catalog(meta[0], meta[1], made, slots)


def with_entries(catalog: Catalog, entries: Iterable[Entry]) -> Catalog:
    """Apply changed entries, in any order.  Unchanged objects keep their identity, and the version stays."""
    version = catalog.version
    for kind, schema, name, definition in sorted(entries, key=_save_order):
        saved = _parsed(kind, schema, name, definition) if definition is not None else None
        database = catalog.database(schema)
        if kind == "slots":
            catalog = catalog.with_slots(SlotMap.from_json(saved) if saved is not None else ONE_SHARD)
        elif kind == "database" and saved is not None:
            catalog = catalog.with_database(replace(database or Database(schema), **{"generation": 0, "retention": "", **saved}))
        elif database is None:
            continue
        elif kind == "database":
            catalog = catalog.without_database(schema)
        elif kind in ("procedure", "function", "event"):
            catalog = catalog.with_database(_with_program(database, kind, name, saved))
        elif saved is not None:
            catalog = catalog.with_relation(_relation(kind, schema, name, saved))
        elif name in database.relations and _kind(database.relations[name]) == kind:
            catalog = catalog.without_relation(schema, name)
    return replace(catalog, version=version)


def _save_order(entry: Entry) -> tuple[bool, bool]:
    """Sort deletions first, and databases before their objects."""
    return entry[3] is not None, entry[0] != "database"


def _with_program(database: Database, kind: str, name: str, saved: dict[str, Any] | None) -> Database:
    programs = {key: each for key, each in getattr(database, f"{kind}s").items() if key != name}
    if saved is not None:
        programs[name] = events.loaded(database.name, saved) if kind == "event" else _procedure(database.name, saved)
    changes: dict[str, Any] = {f"{kind}s": programs}
    return replace(database, **changes)


def load_table(schema: str, name: str, definition: str) -> Table:
    """Build a table from its row of LOAD_ENTRIES."""
    return _table(schema, name, _parsed("table", schema, name, definition))


def load_tables(rows: Iterable[tuple[Stored, ...] | None]) -> list[Table]:
    """Build the tables among row images of catalog entries."""
    return [load_table(str(row[1]), str(row[2]), str(row[3])) for row in rows if row and row[0] == "table"]


def _parsed(kind: str, schema: str, name: str, definition: str) -> dict[str, Any]:
    saved: dict[str, Any] = json.loads(definition)
    if saved.pop("format") > FORMAT:
        raise StartError(
            f"The definition of {kind} {schema}.{name} was written by a newer version", "start the server with that version"
        )
    return saved


def _relation(kind: str, schema: str, name: str, saved: dict[str, Any]) -> Relation:
    if kind == "table":
        return _table(schema, name, saved)
    if kind == "view":
        columns = tuple(saved.pop("columns"))
        results = tuple(_column(column) for column in saved.pop("result_columns"))
        return View(schema, name, columns=columns, result_columns=results, **as_fields(saved))
    return Sequence(schema, name, **saved)


def _table(schema: str, name: str, saved: dict[str, Any]) -> Table:
    for each in (*saved["columns"], *saved["checks"]):
        forget_table_names(each)
    return Table(
        schema,
        name,
        columns=tuple(_column(column) for column in saved["columns"]),
        indexes=tuple(_index(index) for index in saved.pop("indexes")),
        foreign_keys=tuple(_foreign_key(key) for key in saved.pop("foreign_keys")),
        checks=tuple(Check(**check) for check in saved["checks"]),
        shard_key=tuple(saved.pop("shard_key", ())),
        dropped_secrets=tuple(saved.pop("dropped_secrets", ())),
        dropped_columns=tuple([DroppedColumn(**column) for column in saved.pop("dropped_columns", ())]),
        row_security=policies.loaded(saved),
        triggers=triggers.loaded(saved),
        partitioning=partitioning.loaded(saved),
        **{key: value for key, value in as_fields(saved).items() if key not in ("columns", "checks")},
    )


def _procedure(schema: str, saved: dict[str, Any]) -> Procedure:
    parameters = tuple([_parameter(each) for each in saved.pop("parameters")])
    returns = _parameter(saved.pop("returns")) if "returns" in saved else None
    return Procedure(schema, parameters=parameters, returns=returns, **as_fields(saved))


def _parameter(saved: list[Any]) -> Parameter:
    name, sql_type, text, *more = saved
    return Parameter(name, _type(sql_type), text, more[0] if more else "IN", tuple(more[1:]))


def _type(saved: dict[str, Any]) -> SqlType:
    members = tuple(saved.pop("members", ()))
    return SqlType(Kind[saved.pop("kind")], members=members, **saved)


def _column(saved: dict[str, Any]) -> Column:
    sql_type = saved.pop("type")
    default: Stored = saved.pop("default", None)
    if "default_hex" in saved:
        default = bytes.fromhex(saved.pop("default_hex"))
    nullable = saved.pop("nullable", False)
    changes = tuple([TypeChange(_type(target), *rest) for target, *rest in saved.pop("type_changes", ())])
    return Column(sql_type=_type(sql_type), nullable=nullable, default=default, type_changes=changes, **saved)


def _index(saved: dict[str, Any]) -> Index:
    return Index(parts=tuple(IndexPart(*part) for part in saved.pop("parts")), **saved)


def _foreign_key(saved: dict[str, Any]) -> ForeignKey:
    return ForeignKey(columns=tuple(saved.pop("columns")), ref_columns=tuple(saved.pop("ref_columns")), **saved)
