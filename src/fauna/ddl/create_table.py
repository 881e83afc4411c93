"""CREATE TABLE: from its elements, LIKE another table, AS SELECT; IF NOT EXISTS and OR REPLACE."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from fauna.catalog.literals import NAME_MAX, constant_text
from fauna.catalog.policies import RowSecurity
from fauna.catalog.retention import INHERITED, retention_of
from fauna.catalog.schema import Check, Column, Table, View
from fauna.catalog.sqlite.encrypted_columns import json_check
from fauna.catalog.values import implicit_default
from fauna.ddl import foreign_keys, hashed_columns, keys, policies
from fauna.ddl.column_definition import define_column, moved_columns
from fauna.ddl.column_revisions import in_revision_of_database
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.draft import Draft, finish
from fauna.ddl.placement_clause import place
from fauna.ddl.sqlite import tables
from fauna.ddl.sqlite.stored_expressions import with_time_zone
from fauna.errors import error, unsupported
from fauna.ir.expressions import RANDOM_FUNCTIONS
from fauna.parser import ast, parse_expression
from fauna.parser.ast.partitions import PartitionBy
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.forms import HASH, HASHED
from fauna.sql.collation_clause import resolve
from fauna.sql.column_types import sized_text
from fauna.sql.convert.timestamp import canonical_zone_name, lasting_name
from fauna.sql.runtime.declared import DECLARED
from fauna.sqltypes import BYTES, BYTES_MAX, CHARS, DEFAULT_COLLATION, Kind, SqlType, decimal_type

# Accepted engine names.  They do not affect storage; SHOW CREATE TABLE prints the one that was specified.
ENGINES: Final = {"innodb": "InnoDB", "myisam": "MyISAM", "aria": "Aria", "memory": "MEMORY", "heap": "MEMORY"}
TABLE_COMMENT_MAX: Final = 2048


def create_table(work: DdlWork, statement: ast.CreateTable) -> None:
    schema = work.writable_schema(statement.table)
    work.check_name(statement.table.name)
    if statement.or_replace:
        _check_replacement(work, statement, schema)
    if not _make_room(work, statement, schema):
        return
    if statement.like is not None:
        table, first = _like(work, statement, schema), 1
    else:
        table, first = _defined(work, statement, schema)
    table = with_time_zone(work.context, table)
    if statement.or_replace:  # without an origin, `lineage.continues` could take the table for a truncated or altered one
        table = replace(table, origin=table.id)
    work.put(table)
    work.script += tables.create_whole(table, work.context, first)


def _check_replacement(work: DdlWork, statement: ast.CreateTable, schema: str) -> None:
    """Refuse to make a table out of the one that it replaces."""
    from fauna.ddl.dependencies import uses_of

    name = statement.table.name
    if statement.if_not_exists:
        raise error("WRONG_USAGE", "OR REPLACE", "IF NOT EXISTS")
    existing = work.temporaries.get((schema, name)) if statement.temporary else work.catalog.relation(schema, name)
    like = statement.like
    if like is not None and (work.schema_of(like), like.name) == (schema, name) and work.find(like) is existing:
        raise error("NONUNIQ_TABLE", name)
    for use in uses_of(work, statement.query) if existing is not None and statement.query is not None else ():
        if use.relation is existing and use.view:
            raise error("VIEW_PREVENT_UPDATE", use.view, "CREATE", name)
        if use.relation is existing:
            raise error("UPDATE_TABLE_USED", name, "CREATE")


def _make_room(work: DdlWork, statement: ast.CreateTable, schema: str) -> bool:
    """Handle an existing relation with the same name; return whether the table should be created."""
    name = statement.table.name
    existing = work.temporaries.get((schema, name)) if statement.temporary else work.catalog.relation(schema, name)
    if existing is None and (statement.temporary or not work.is_taken(schema, name)):
        return True
    if statement.if_not_exists:
        work.notes.add("TABLE_EXISTS", name)
        return False
    if not statement.or_replace or existing is None:
        raise error("TABLE_EXISTS", name)
    if not isinstance(existing, Table):
        if isinstance(existing, View):
            raise error("IT_IS_A_VIEW", f"{schema}.{name}")
        raise error("TABLE_NAME_NOT_BASE", schema, name)
    from fauna.ddl import drop

    drop.check_unreferenced(work, existing, ())
    work.drop(existing)
    return True


def _like(work: DdlWork, statement: ast.CreateTable, schema: str) -> Table:
    assert statement.like is not None
    made = like(work, work.must_get_table(statement.like), schema, statement.table.name, temporary=statement.temporary)
    return replace(made, shard_key=(), placement="", retention=INHERITED, partitioning=None) if statement.temporary else made


def like(work: DdlWork, model: Table, schema: str, name: str, *, temporary: bool = False) -> Table:
    """Return a new table with the columns and keys of `model`."""
    number = work.new_id(temporary=temporary)
    indexes = tuple(
        replace(index, physical=f"i{number}_{at}" if index.physical else "") for at, index in enumerate(model.indexes, 1)
    )
    return replace(
        model,
        schema=schema,
        name=name,
        id=number,
        columns=moved_columns(model, schema, work.context),
        indexes=indexes,
        foreign_keys=(),
        temporary=temporary,
        created=work.context.now_utc[:19],
        origin=0,
        dropped_columns=(),
        row_security=RowSecurity(),
        triggers=(),
    )


def _defined(work: DdlWork, statement: ast.CreateTable, schema: str) -> tuple[Table, int]:
    database = work.catalog.databases[schema]
    options = statement.options
    collation = resolve(options.charset, options.collation, database.collation)
    base = Table(
        schema,
        statement.table.name,
        0,
        (),
        collation=collation,
        temporary=statement.temporary,
        created=work.context.now_utc[:19],
        engine=statement.temporary and work.context.temporary_engine or work.context.engine,
    )
    draft = Draft(with_options(work, base, options))
    add_elements(work, draft, statement.elements)
    if statement.query is not None:
        _add_selected(work, draft, statement)
    if not draft.columns:
        raise error("TABLE_MUST_HAVE_COLUMNS")
    draft.table = replace(draft.table, id=work.context.copy_id or work.new_id(temporary=statement.temporary))
    place(draft, options)
    hashed_columns.note_passwords(draft.columns, work.notes)
    table = finish(draft, work.catalog, work.context, work.notes)
    if isinstance(options.partition_by, PartitionBy):
        from fauna.ddl import partitions

        table = partitions.partitioned(table, options.partition_by, work.context)
    return policies.with_options(table, options, work.context), options.auto_increment or 1


def with_options(work: DdlWork, table: Table, options: ast.TableOptions) -> Table:
    """Apply the table options, except AUTO_INCREMENT, character sets and placement."""
    changes: dict[str, object] = {}
    if options.engine is not None:
        changes["engine"] = engine_name(options.engine)
    if options.comment is not None:
        if len(options.comment) > TABLE_COMMENT_MAX:
            raise error("TOO_LONG_TABLE_COMMENT", table.name, TABLE_COMMENT_MAX)
        changes["comment"] = options.comment
    if options.row_format is not None:
        changes["row_format"] = "" if options.row_format.upper() == "DEFAULT" else options.row_format.upper()
    if options.retention is not None:
        if table.temporary:
            raise unsupported("SYSTEM_VERSIONING_RETENTION of a temporary table, which has no history")
        changes["retention"] = retention_of(options.retention)
    if options.time_zone is not None:
        changes["time_zone"] = lasting_name(canonical_zone_name(options.time_zone))
        if work.context.on_cluster:
            work.notes.add("NOT_SUPPORTED_YET", "TIME_ZONE on a cluster, where the writer's time zone applies", level="Warning")
    if any(name.upper() == "SEQUENCE" and value == "1" for name, value in options.other):
        advice = "SEQUENCE=1, so this is an ordinary table; use CREATE SEQUENCE, or load the dump with faunadb import"
        work.notes.add("NOT_SUPPORTED_YET", advice, level="Warning")
    return replace(table, **changes) if changes else table  # type: ignore[arg-type]


def engine_name(written: str) -> str:
    """Return the canonical name of a storage engine; error 1286 for an unknown one."""
    name = ENGINES.get(written.lower())
    if name is None:
        raise error("UNKNOWN_STORAGE_ENGINE", written)
    return name


# ── elements ─────────────────────────────────────────────────────────────────────────────────────────────────────


def add_elements(work: DdlWork, draft: Draft, elements: Iterable[ast.TableElement]) -> None:
    for element in elements:
        if isinstance(element, ast.ColumnDef):
            add_column(work, draft, element, len(draft.columns))
        elif isinstance(element, ast.KeyDef):
            draft.keys.append(keys.define_key(element, work.notes))
        elif isinstance(element, ast.ForeignKeyDef):
            add_foreign_key(draft, element)
        else:
            draft.checks.append(Check(element.name or "", work.context.deparse(element.expr), enforced=element.enforced))


def add_column(work: DdlWork, draft: Draft, definition: ast.ColumnDef, at: int) -> Column:
    """Put a new column at a position, with the keys, checks and references of its own attributes."""
    column = define_column(definition, draft.next_number(), draft.table.collation, work.context, work.notes)
    column = in_revision_of_database(work, draft.table.schema, column)
    draft.columns.insert(at, column)
    add_attributes(work, draft, definition)
    return column


def add_attributes(work: DdlWork, draft: Draft, definition: ast.ColumnDef) -> None:
    draft.keys += keys.column_key(definition)
    draft.checks += column_checks(work, definition)
    if definition.references is not None:
        add_foreign_key(draft, ast.ForeignKeyDef(None, (definition.name,), definition.references))


def column_checks(work: DdlWork, definition: ast.ColumnDef) -> list[Check]:
    """Return a column's CHECK constraints.  A JSON column without one gets an implicit validity check.

    NOT NULL on a generated column becomes a check too."""
    checks = [Check(definition.name, work.context.deparse(c.expr), definition.name, c.enforced) for c in definition.checks]
    if definition.type.name == "JSON" and not checks:
        checks.append(Check(definition.name, json_check(definition.name), definition.name))
    if definition.generated is not None and definition.nullable is False:  # MariaDB has no such columns, and one check for each
        present: ast.Expr = ast.IsTest(ast.Name((definition.name,)), "NULL", negated=True)
        if checks and checks[-1].enforced:
            present = ast.Binary("AND", work.context.parse_expression(checks.pop().text), present)
        checks.append(Check(definition.name, work.context.deparse(present), definition.name))
    return checks


def add_foreign_key(draft: Draft, definition: ast.ForeignKeyDef) -> None:
    key = foreign_keys.define_foreign_key(definition, draft.table.schema)
    draft.foreign_keys.append(key)
    draft.keys.append(foreign_keys.key_for(key, key.name))


# ── AS SELECT ────────────────────────────────────────────────────────────────────────────────────────────────────


def _add_selected(work: DdlWork, draft: Draft, statement: ast.CreateTable) -> None:
    """Add the SELECT's columns after those that are only declared, and plan the INSERT that fills the table."""
    assert statement.query is not None
    selected = work.context.select_columns(statement.query)
    names = [name for name, *_ in selected]
    folded = {name.lower() for name in names}
    defined = draft.by_name()
    for each in draft.columns:
        if defined[each.name.lower()] is not each:
            raise error("DUP_FIELDNAME", each.name)
    columns = [column for column in draft.columns if column.name.lower() not in folded]
    number = draft.next_number()
    for name, sql_type, nullable, form, secret, origin in selected:
        column = defined.get(name.lower())
        if column is None:
            column = inheriting(selected_column(name, number, sql_type, nullable, form), origin)
            if secret and not column.secret:
                column = replace(column, secret=secret)
            number += 1
        columns.append(column)
    draft.columns = columns
    target = ast.TableName(statement.table.name, draft.table.schema)
    work.fill = ast.Insert(
        target,
        tuple(names),
        query=statement.query,
        replace=statement.query_duplicates == "REPLACE",
        ignore=statement.query_duplicates == "IGNORE",
    )


def inheriting(column: Column, origin: Column | None) -> Column:
    """Give a selected column the default and the comment of the table's column that it copies.

    AUTO_INCREMENT becomes DEFAULT 0."""
    if origin is None or origin.sql_type != column.sql_type:
        return column
    column = replace(column, comment=origin.comment, on_update_now=origin.on_update_now)
    if origin.auto_increment:
        return with_implicit_default(column)
    if origin.generated or origin.default_expr and not _is_copied(origin.default_expr):
        return column
    if origin.default is None and not origin.default_expr:
        return column
    return replace(
        column, has_default=True, default=origin.default, default_expr=origin.default_expr, default_text=origin.default_text
    )


def _is_copied(default_expr: str) -> bool:
    """Tell whether a selected column keeps this default.  MariaDB drops one that is random or names a column or sequence."""
    return not any(
        isinstance(node, (ast.Name, ast.TableName)) or isinstance(node, ast.Call) and node.name in RANDOM_FUNCTIONS
        for node in walk(parse_expression(default_expr))
    )


def with_implicit_default(column: Column) -> Column:
    """Make zero, or the empty string, the column's default."""
    value = implicit_default(column)
    return replace(column, has_default=True, default=value, default_text=constant_text(value, column.sql_type))


def selected_column(name: str, number: int, sql_type: SqlType, nullable: bool, form: str) -> Column:
    """Return a column that holds an expression's values.  For `form`, see `sql.bind.expressions.forms`."""
    if len(name) > NAME_MAX:
        raise error("WRONG_COLUMN_NAME", name)
    if form in (HASHED, HASH):
        null = "NULL" if nullable else ""
        return Column(name, number, sql_type, nullable, has_default=nullable, default_text=null, secret="HASHED")
    declared = form if form.upper() in DECLARED else ""
    if declared:
        sql_type = DECLARED[form.upper()]
    elif form == "long":
        sql_type = sized_text(
            Kind.BLOB if sql_type.kind in BYTES else Kind.TEXT, sql_type.length, sql_type.collation or DEFAULT_COLLATION
        )
    elif sql_type.kind is Kind.NULL:
        sql_type = SqlType(Kind.BINARY, 0, collation="binary")
    elif sql_type.kind in (Kind.VARCHAR, Kind.VARBINARY) and not sql_type.length:
        kind = Kind.CHAR if sql_type.kind is Kind.VARCHAR else Kind.BINARY
        sql_type = SqlType(kind, 0, collation=sql_type.collation or DEFAULT_COLLATION)
    elif sql_type.kind is Kind.DECIMAL:
        sql_type = decimal_type(sql_type.length, sql_type.scale, unsigned=sql_type.unsigned).with_(zerofill=sql_type.zerofill)
    elif sql_type.kind is Kind.VARBINARY:
        sql_type = sql_type.with_(unsigned=False)  # on a literal, the flag marks a possible number
    elif sql_type.kind in (Kind.TEXT, Kind.BLOB) and sql_type.length > BYTES_MAX[sql_type.kind]:  # of GROUP_CONCAT
        kind = Kind.MEDIUMTEXT if sql_type.kind is Kind.TEXT else Kind.MEDIUMBLOB
        sql_type = SqlType(kind, BYTES_MAX[kind], collation=sql_type.collation)
    elif sql_type.kind is Kind.JSON:
        sql_type = SqlType(Kind.LONGTEXT, 4_294_967_295, collation="utf8mb4_bin")
    elif sql_type.kind in (Kind.VARCHAR, Kind.CHAR) and sql_type.length > 16_383:
        sql_type = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=sql_type.collation)
    elif sql_type.kind in CHARS and not sql_type.collation:
        sql_type = sql_type.with_(collation=DEFAULT_COLLATION)
    if nullable:
        return Column(name, number, sql_type, True, has_default=True, default_text="NULL", declared=declared)
    return Column(name, number, sql_type, False, declared=declared)
