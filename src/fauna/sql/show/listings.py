"""The listings of SHOW and DESCRIBE, computed from information_schema and the catalog.

`show` answers every form.  LIKE is applied here.  A WHERE clause needs the binder: the result then carries `filter`, a
query that gives the positions of the rows that stay; the caller runs it and takes `result.kept(positions)`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import field, replace
from functools import lru_cache, partial
from typing import Final
from typing import Literal as OneOf

from fauna.catalog.charsets import find_charset
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.number_table import number_table
from fauna.catalog.schema import Column, Database, Relation, Table, View, is_reserved
from fauna.catalog.schema import Sequence as SequenceObject
from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS
from fauna.catalog.values import column_type_text, text_of, type_text
from fauna.errors import error, unsupported
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.plan.context import Warning_
from fauna.sql import fauna_schema
from fauna.sql.information_schema import (
    MYSQL_TABLES,
    SCHEMA,
    TABLES,
    InfoContext,
    InfoTable,
    find,
    mysql_tables,
    objects,
    routines,
)
from fauna.sql.information_schema.creation_context import creation_settings, database_collation
from fauna.sql.information_schema.definitions import COLLATION, type_of
from fauna.sql.information_schema.info_context import ALL_ON_COLUMN
from fauna.sql.information_schema.innodb import monitor
from fauna.sql.information_schema.name_filters import Wanted, in_database, one_table
from fauna.sql.information_schema.triggers import may_know
from fauna.sql.runtime.collation import like, without_wildcards
from fauna.sql.show import create, triggers
from fauna.sql.show import routines as show_routines
from fauna.sql.show.privileges import PRIVILEGES
from fauna.sqltypes import CHARS, Kind, ResultColumn, Row, SqlType, Stored

PROCESS_INFO_MAX: Final = 100


@immutable
class ShowContext:
    """The state that SHOW reads.

    info      the catalog with temporary tables, the current database, statistics, variables and connections
    warnings  the last statement's warnings, and their counts by level before the list was truncated
    replica   on a follower, the values of SHOW SLAVE STATUS by column
    sql_mode  the mode for which SHOW CREATE writes its statements
    """

    info: InfoContext
    warnings: Sequence[Warning_] = ()
    warnings_count: int = 0
    errors_count: int = 0
    replica: Mapping[str, Stored] | None = None
    sql_mode: frozenset[str] = frozenset()
    quotes: bool = True  # sql_quote_show_create


@immutable
class ShowResult:
    columns: tuple[ResultColumn, ...]
    rows: list[Row] = field(default_factory=list)
    filter: ast.Query | None = None

    def kept(self, positions: Iterable[int]) -> list[Row]:
        """Return the rows at these positions, in their own order."""
        return [self.rows[at] for at in sorted(positions)]


def show(statement: ast.Show | ast.Describe, context: ShowContext) -> ShowResult:
    """Return the result of SHOW or DESCRIBE; raise MySQL's error for an object that does not exist."""
    if isinstance(statement, ast.Describe):
        statement = ast.Show("COLUMNS", table=statement.table, like=statement.pattern)
    listing = _LISTS.get(statement.what)
    if listing is not None:
        return _listed(listing, statement, context)
    form = _FORMS.get(statement.what)
    if form is None:
        raise unsupported(f"SHOW {statement.what}")
    result = form(statement, context)
    if statement.what in _REQUOTED:
        ansi = "ANSI_QUOTES" in context.sql_mode
        rows = [(row[0], create.requoted(str(row[1]), ansi=ansi, always=context.quotes), *row[2:]) for row in result.rows]
        result = replace(result, rows=rows)
    result = _in_creation_charset(result)
    return _filtered(result, statement, 0)


def _in_creation_charset(result: ShowResult) -> ShowResult:
    """Give a definition the character set of the client that created it.

    A dump reads the definition without conversion, and declares that character set for it.
    """
    names = [column.name for column in result.columns]
    if "character_set_client" not in names or len(result.rows) != 1:
        return result
    charset = find_charset(str(result.rows[0][names.index("character_set_client")]))
    if charset is None or charset.codec == "utf-8" or charset.name == "binary":
        return result
    columns = [
        replace(column, sql_type=replace(column.sql_type, collation=charset.default_collation))
        if column.name.startswith(("Create ", "SQL Original"))
        else column
        for column in result.columns
    ]
    return replace(result, columns=tuple(columns))


_REQUOTED: Final = frozenset({"CREATE TABLE", "CREATE VIEW", "CREATE SEQUENCE", "CREATE DATABASE"})
"""A procedure is written for the sql_mode that it was made in."""


# ── LIKE and WHERE ───────────────────────────────────────────────────────────────────────────────────────────────


def _filtered(result: ShowResult, statement: ast.Show, column: int) -> ShowResult:
    rows = result.rows
    matches = _matching(statement)
    if matches is not None:
        rows = [row for row in rows if matches(str(row[column]))]
    if statement.where is None or not rows:
        return replace(result, rows=rows)
    return replace(result, rows=rows, filter=_filter_query(result.columns, rows, statement.where))


def _matching(statement: ast.Show) -> Callable[[str], bool] | None:
    """Return the LIKE filter for names, or None.  Database and table names are case-sensitive, as on Linux."""
    if statement.like is None or statement.what in _LIKE_IS_A_NAME:
        return None
    in_any_case = like(COLLATION, statement.like)
    if statement.what not in _NAMES_WITH_CASE:
        return in_any_case
    matches = like("utf8mb3_bin", statement.like)
    return lambda name: matches(name) or name == SCHEMA and in_any_case(name)


_NAMES_WITH_CASE: Final = frozenset({"DATABASES", "TABLES", "TABLE STATUS", "OPEN TABLES", "TRIGGERS"})
_LIKE_IS_A_NAME: Final = frozenset({"ENGINE STATUS", "ENGINE MUTEX", "ENGINE LOGS"})
_POSITION: Final = "position of the row"


def _filter_query(columns: Sequence[ResultColumn], rows: Sequence[Row], where: ast.Expr) -> ast.Query:
    """Build the query that filters a listing: SELECT position FROM (VALUES …) AS shown(position, columns …) WHERE …"""
    writers = [text_of(column.sql_type) for column in columns]
    values = tuple(
        (_number(at), *(_literal(value, writer) for value, writer in zip(row, writers, strict=True)))
        for at, row in enumerate(rows)
    )
    names = (_POSITION, *(column.name for column in columns))
    source = ast.DerivedTable(ast.ValuesQuery(values), "shown", names)
    item = ast.SelectItem(ast.Name((_POSITION,)), None, _POSITION)
    return ast.Select((item,), source, where)


def _number(value: int) -> ast.Literal:
    return ast.Literal(ast.LiteralKind.INTEGER, value)


def _literal(value: Stored, writer: Callable[[Stored], str | bytes]) -> ast.Expr:
    if value is None:
        return ast.Literal(ast.LiteralKind.NULL)
    if isinstance(value, int):
        return _number(value)
    text = writer(value)
    return ast.Literal(ast.LiteralKind.STRING, text if isinstance(text, str) else text.decode("utf-8", "replace"))


# ── lists taken from information_schema ──────────────────────────────────────────────────────────────────────────


@immutable
class _List:
    """A SHOW statement defined over an information_schema table.

    table   the information_schema table
    fields  (displayed name, column) pairs
    scope   the level at which rows are selected: '', 'database' or 'table'
    like    the position of the field that LIKE filters
    only    a (column, value) pair that every row must have
    """

    table: str
    fields: tuple[tuple[str, str], ...]
    scope: str = ""
    like: int = 0
    only: tuple[str, str] | None = None


def _same_names(table: str) -> tuple[tuple[str, str], ...]:
    return tuple((column.name.capitalize(), column.name) for column in TABLES[table].columns)


_PLUGINS: Final = (
    ("Name", "PLUGIN_NAME"), ("Status", "PLUGIN_STATUS"), ("Type", "PLUGIN_TYPE"), ("Library", "PLUGIN_LIBRARY"),
    ("License", "PLUGIN_LICENSE"),
)  # fmt: skip
_ROUTINES: Final = (
    ("Db", "ROUTINE_SCHEMA"),
    ("Name", "ROUTINE_NAME"),
    ("Type", "ROUTINE_TYPE"),
    ("Definer", "DEFINER"),
    ("Modified", "LAST_ALTERED"),
    ("Created", "CREATED"),
    ("Security_type", "SECURITY_TYPE"),
    ("Comment", "ROUTINE_COMMENT"),
    ("character_set_client", "CHARACTER_SET_CLIENT"),
    ("collation_connection", "COLLATION_CONNECTION"),
    ("Database Collation", "DATABASE_COLLATION"),
)

_LISTS: Final[dict[str, _List]] = {
    "DATABASES": _List("SCHEMATA", (("Database", "SCHEMA_NAME"),)),
    "TABLES": _List("TABLES", (("Tables_in_", "TABLE_NAME"), ("Table_type", "TABLE_TYPE")), "database"),
    "TABLE STATUS": _List(
        "TABLES",
        (
            ("Name", "TABLE_NAME"),
            ("Engine", "ENGINE"),
            ("Version", "VERSION"),
            ("Row_format", "ROW_FORMAT"),
            ("Rows", "TABLE_ROWS"),
            ("Avg_row_length", "AVG_ROW_LENGTH"),
            ("Data_length", "DATA_LENGTH"),
            ("Max_data_length", "MAX_DATA_LENGTH"),
            ("Index_length", "INDEX_LENGTH"),
            ("Data_free", "DATA_FREE"),
            ("Auto_increment", "AUTO_INCREMENT"),
            ("Create_time", "CREATE_TIME"),
            ("Update_time", "UPDATE_TIME"),
            ("Check_time", "CHECK_TIME"),
            ("Collation", "TABLE_COLLATION"),
            ("Checksum", "CHECKSUM"),
            ("Create_options", "CREATE_OPTIONS"),
            ("Comment", "TABLE_COMMENT"),
            ("Max_index_length", "MAX_INDEX_LENGTH"),
            ("Temporary", "TEMPORARY"),
        ),
        "database",
    ),
    "INDEX": _List(
        "STATISTICS",
        (
            ("Table", "TABLE_NAME"),
            ("Non_unique", "NON_UNIQUE"),
            ("Key_name", "INDEX_NAME"),
            ("Seq_in_index", "SEQ_IN_INDEX"),
            ("Column_name", "COLUMN_NAME"),
            ("Collation", "COLLATION"),
            ("Cardinality", "CARDINALITY"),
            ("Sub_part", "SUB_PART"),
            ("Packed", "PACKED"),
            ("Null", "NULLABLE"),
            ("Index_type", "INDEX_TYPE"),
            ("Comment", "COMMENT"),
            ("Index_comment", "INDEX_COMMENT"),
            ("Ignored", "IGNORED"),
        ),
        "table",
    ),
    "ENGINES": _List(
        "ENGINES",
        (
            ("Engine", "ENGINE"),
            ("Support", "SUPPORT"),
            ("Comment", "COMMENT"),
            ("Transactions", "TRANSACTIONS"),
            ("XA", "XA"),
            ("Savepoints", "SAVEPOINTS"),
        ),
    ),
    "CHARACTER SET": _List(
        "CHARACTER_SETS",
        (
            ("Charset", "CHARACTER_SET_NAME"),
            ("Description", "DESCRIPTION"),
            ("Default collation", "DEFAULT_COLLATE_NAME"),
            ("Maxlen", "MAXLEN"),
        ),
    ),
    "COLLATION": _List(
        "COLLATIONS",
        (
            ("Collation", "COLLATION_NAME"),
            ("Charset", "CHARACTER_SET_NAME"),
            ("Id", "ID"),
            ("Default", "IS_DEFAULT"),
            ("Compiled", "IS_COMPILED"),
            ("Sortlen", "SORTLEN"),
        ),
    ),
    "USER_VARIABLES": _List("user_variables", (("Variable_name", "VARIABLE_NAME"), ("Value", "VARIABLE_VALUE"))),
    "PLUGINS": _List("PLUGINS", _PLUGINS),
    "PLUGINS SONAME": _List("PLUGINS", _PLUGINS, "", 3),
    "TRIGGERS": _List(
        "TRIGGERS",
        (
            ("Trigger", "TRIGGER_NAME"),
            ("Event", "EVENT_MANIPULATION"),
            ("Table", "EVENT_OBJECT_TABLE"),
            ("Statement", "ACTION_STATEMENT"),
            ("Timing", "ACTION_TIMING"),
            ("Created", "CREATED"),
            ("sql_mode", "SQL_MODE"),
            ("Definer", "DEFINER"),
            ("character_set_client", "CHARACTER_SET_CLIENT"),
            ("collation_connection", "COLLATION_CONNECTION"),
            ("Database Collation", "DATABASE_COLLATION"),
        ),
        "database",
        2,
    ),
    "EVENTS": _List(
        "EVENTS",
        (
            ("Db", "EVENT_SCHEMA"),
            ("Name", "EVENT_NAME"),
            ("Definer", "DEFINER"),
            ("Time zone", "TIME_ZONE"),
            ("Type", "EVENT_TYPE"),
            ("Execute at", "EXECUTE_AT"),
            ("Interval value", "INTERVAL_VALUE"),
            ("Interval field", "INTERVAL_FIELD"),
            ("Starts", "STARTS"),
            ("Ends", "ENDS"),
            ("Status", "STATUS"),
            ("Originator", "ORIGINATOR"),
            ("character_set_client", "CHARACTER_SET_CLIENT"),
            ("collation_connection", "COLLATION_CONNECTION"),
            ("Database Collation", "DATABASE_COLLATION"),
        ),
        "database",
        1,
    ),
    "PROCEDURE STATUS": _List("ROUTINES", _ROUTINES, "", 1, ("ROUTINE_TYPE", "PROCEDURE")),
    "FUNCTION STATUS": _List("ROUTINES", _ROUTINES, "", 1, ("ROUTINE_TYPE", "FUNCTION")),
    "PACKAGE STATUS": _List("ROUTINES", _ROUTINES, "", 1, ("ROUTINE_TYPE", "PACKAGE")),
    "PACKAGE BODY STATUS": _List("ROUTINES", _ROUTINES, "", 1, ("ROUTINE_TYPE", "PACKAGE BODY")),
    **{
        name: _List(name, _same_names(name))
        for name in ("CLIENT_STATISTICS", "INDEX_STATISTICS", "TABLE_STATISTICS", "USER_STATISTICS")
    },
}


def _listed(listing: _List, statement: ast.Show, context: ShowContext) -> ShowResult:
    info, wanted = _scoped(listing, statement, context)
    table = TABLES[listing.table]
    fields = listing.fields[:1] if statement.what == "TABLES" and not statement.full else listing.fields
    positions = [table.position(column) for _, column in fields]
    info = info.narrowed(info.wanted, [column for _, column in fields])
    if listing.only is not None:
        wanted = {**wanted, listing.only[0]: listing.only[1]}
    tests = [(table.position(name), value) for name, value in wanted.items()]
    rows = [tuple([row[at] for at in positions]) for row in table.rows(info) if all(row[at] == value for at, value in tests)]
    if statement.what in ("TABLES", "TABLE STATUS", "DATABASES"):
        rows.sort(key=lambda row: str(row[0]))
    headings = [_heading(shown, statement, info) for shown, _ in fields]
    columns = tuple([_headed(listing.table, at, name) for at, name in zip(positions, headings, strict=True)])
    return _filtered(ShowResult(columns, rows), statement, listing.like)


@lru_cache(maxsize=1024)
def _headed(table: str, at: int, name: str) -> ResultColumn:
    return replace(TABLES[table].columns[at], name=name)


def _heading(shown: str, statement: ast.Show, info: InfoContext) -> str:
    """Build the column heading, in which SHOW DATABASES and SHOW TABLES include the database and the pattern."""
    if shown == "Tables_in_":
        shown += statement.database or info.database or ""
    elif shown != "Database":
        return shown
    return f"{shown} ({statement.like})" if statement.like is not None else shown


def _scoped(listing: _List, statement: ast.Show, context: ShowContext) -> tuple[InfoContext, dict[str, str]]:
    """Restrict the context to the objects that SHOW names; also return the column values that select them."""
    info = context.info
    if listing.scope == "database":
        schema = _must_get_database(statement.database, info)
        wanted = _tables_wanted(statement, info, schema) if listing.table == "TABLES" else in_database(info.catalog, schema)
        column = {"TRIGGERS": "TRIGGER_SCHEMA", "EVENTS": "EVENT_SCHEMA"}.get(listing.table, "TABLE_SCHEMA")
        return replace(info, wanted=wanted), {column: schema}
    if listing.scope == "table":
        assert statement.table is not None
        schema, relation = _must_get_relation(statement.table, info)
        wanted = one_table(info.catalog, schema, relation.name)
        if isinstance(relation, Table) and not wanted.relations:
            wanted = replace(wanted, relations=[relation])
        info = replace(info, wanted=wanted)
        return info, {"TABLE_SCHEMA": schema, "TABLE_NAME": relation.name}
    return info, {}


def _tables_wanted(statement: ast.Show, info: InfoContext, schema: str) -> Wanted:
    """Return the table filter of SHOW TABLES and SHOW TABLE STATUS."""
    matches = _matching(statement)
    if matches is None:
        return in_database(info.catalog, schema)
    name = without_wildcards(statement.like or "")
    return one_table(info.catalog, schema, name) if name is not None else in_database(info.catalog, schema, matches)


def _must_get_database(name: str | None, info: InfoContext) -> str:
    name = name or info.database
    if name is None:
        raise error("NO_DB")
    if name.lower() == SCHEMA:
        return SCHEMA
    if info.catalog.database(name) is None and not (is_reserved(name) or info.is_hidden(name)):
        raise error("BAD_DB", name)
    return name


def _must_get_relation(table: ast.TableName, info: InfoContext) -> tuple[str, Relation | InfoTable]:
    schema = table.schema or info.database
    if schema is None:
        raise error("NO_DB")
    if schema.lower() == SCHEMA:
        own = find(table.name)
        if own is None:
            raise error("UNKNOWN_TABLE", table.name, SCHEMA)
        return SCHEMA, own
    system = schema if info.is_hidden(schema) else schema.lower()
    if system == fauna_schema.SCHEMA:
        columns = fauna_schema.COLUMNS.get(table.name.lower())
        if columns is None:
            raise error("NO_SUCH_TABLE", fauna_schema.SCHEMA, table.name)
        return fauna_schema.SCHEMA, InfoTable(table.name.lower(), columns, lambda context: ())
    if system == mysql_tables.SCHEMA and table.name.lower() in MYSQL_TABLES:
        return mysql_tables.SCHEMA, MYSQL_TABLES[table.name.lower()]
    relation = info.catalog.relation(schema, table.name) or number_table(schema, table.name)
    if relation is None:
        if info.catalog.database(schema) is None and not is_reserved(schema):
            raise error("BAD_DB", schema) if table.schema else error("NO_SUCH_TABLE", schema, table.name)
        raise error("NO_SUCH_TABLE", schema, table.name)
    return schema, relation


# ── columns ──────────────────────────────────────────────────────────────────────────────────────────────────────


def _heads(*specs: tuple[str, str], required: bool = True) -> tuple[ResultColumn, ...]:
    """Build result columns from (name, type) pairs. A type that ends in '?' is nullable."""
    return tuple(ResultColumn(name, type_of(text.removesuffix("?")), text.endswith("?") or not required) for name, text in specs)


_COLUMN_HEADS: Final = _heads(
    ("Field", "varchar(64)"),
    ("Type", "longtext"),
    ("Collation", "varchar(64)?"),
    ("Null", "varchar(3)"),
    ("Key", "varchar(3)"),
    ("Default", "longtext?"),
    ("Extra", "varchar(80)"),
    ("Privileges", "varchar(80)"),
    ("Comment", "varchar(1024)"),
)
_BRIEF: Final = (0, 1, 3, 4, 5, 6)


def _columns(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    _, relation = _must_get_relation(statement.table, context.info)
    keys: dict[str, str] = {}
    if isinstance(relation, InfoTable):
        privileges: Callable[[Column], str] = lambda _: "select"  # noqa: E731
        columns: Sequence[Column] = [Column(c.name, at, c.sql_type, c.nullable) for at, c in enumerate(relation.columns, 1)]
    elif isinstance(relation, Table):
        privileges = partial(_on_column, context.info, relation)
        columns, keys = relation.declared_columns, objects.column_keys(relation)
    else:
        privileges = partial(_on_column, context.info, relation)
        columns = context.info.view_columns(relation) if isinstance(relation, View) else SEQUENCE_COLUMNS
    rows: list[Row] = [
        _column_row(create.in_time_zone(column, context.info.time_zone), keys.get(column.name, ""), held)
        for column in columns
        if (held := privileges(column))
    ]
    if statement.full:
        return ShowResult(_COLUMN_HEADS, rows)
    return ShowResult(tuple(_COLUMN_HEADS[at] for at in _BRIEF), [tuple(row[at] for at in _BRIEF) for row in rows])


def _on_column(info: InfoContext, relation: Relation, column: Column) -> str:
    if isinstance(relation, Table) and relation.temporary:
        return ALL_ON_COLUMN
    return info.on_column(relation.schema, relation.name, column.name)


def _column_row(column: Column, key: str, privileges: str) -> Row:
    sql_type = column.sql_type
    is_text = (sql_type.kind in CHARS or sql_type.kind in (Kind.ENUM, Kind.SET)) and not column.declared
    return (
        column.name,
        column_type_text(column),
        public_name(sql_type.collation) if is_text else None,
        "YES" if column.nullable else "NO",
        key,
        objects.shown_default(column),
        objects.extra(column),
        privileges,
        column.comment,
    )


# ── SHOW CREATE ──────────────────────────────────────────────────────────────────────────────────────────────────


@lru_cache(maxsize=64)
def _created(kind: str, *more: str) -> tuple[ResultColumn, ...]:
    return _heads((kind, "varchar(64)"), (f"Create {kind}", "varchar(1024)"), *((name, "varchar(64)") for name in more))


_NO_OPTIONS: Final = frozenset({"ANSI", "NO_TABLE_OPTIONS"})


def _create_table(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    _, relation = _must_get_relation(statement.table, context.info)
    if isinstance(relation, View):
        return _create_view(statement, context)
    if isinstance(relation, Table):
        bare = not _NO_OPTIONS.isdisjoint(context.sql_mode)
        shown = create.without_options(create.table_in_time_zone(relation, context.info.time_zone), context.sql_mode)
        following = context.info.next_auto_increment(relation)
        if not bare and not context.sql_mode.isdisjoint(("MYSQL323", "MYSQL40")):
            text = create.for_old_mysql(shown, following)
        else:
            text = create.show_create_table(shown, following, bare=bare)
    elif isinstance(relation, SequenceObject):
        text = _sequence_as_table(relation)
    else:
        text = _info_table_text(relation)
    return ShowResult(_created("Table"), [(relation.name, text)])


def _info_table_text(table: InfoTable) -> str:
    lines = ",\n".join(
        f"  `{column.name}` {type_text(column.sql_type)}{'' if column.nullable else ' NOT NULL'}" for column in table.columns
    )
    return f"CREATE TEMPORARY TABLE `{table.name}` (\n{lines}\n) ENGINE=MEMORY DEFAULT CHARSET=utf8mb3 COLLATE={COLLATION}"


def _sequence_as_table(sequence: SequenceObject) -> str:
    whole = create.show_create_table(Table(sequence.schema, sequence.name, 0, SEQUENCE_COLUMNS))
    return whole[: whole.rindex(") ENGINE")] + ") ENGINE=InnoDB SEQUENCE=1"


def _create_view(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    schema, relation = _must_get_relation(statement.table, context.info)
    if not isinstance(relation, View):
        raise error("WRONG_OBJECT", schema, statement.table.name, "VIEW")
    text = create.show_create_view(relation, context.info.catalog, context.info.database)
    row = (relation.name, text, *creation_settings(relation))
    return ShowResult(_created("View", "character_set_client", "collation_connection"), [row])


def _create_sequence(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    schema, relation = _must_get_relation(statement.table, context.info)
    if not isinstance(relation, SequenceObject):
        raise error("NOT_SEQUENCE", schema, statement.table.name)
    return ShowResult(_created("Table"), [(relation.name, create.show_create_sequence(relation))])


def _create_database(statement: ast.Show, context: ShowContext) -> ShowResult:
    name = _must_get_database(statement.database, context.info)
    database = context.info.catalog.database(name)
    if database is None:
        database = Database(name, COLLATION)
    text = create.show_create_database(database, if_not_exists=statement.if_not_exists)
    return ShowResult(_created("Database"), [(name, text)])


def _create_stored(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    name, schema = statement.table.name, statement.table.schema or context.info.database
    if not name:
        raise error("SP_WRONG_NAME", name)
    if schema is None:
        raise error("NO_DB")
    kind: OneOf["PROCEDURE", "FUNCTION"] = "PROCEDURE" if statement.what.endswith("PROCEDURE") else "FUNCTION"
    procedure = context.info.catalog.routine(kind, schema, name)
    if procedure is None:
        raise error("SP_DOES_NOT_EXIST", kind, name)
    seen = context.info.sees_body(procedure)
    text = show_routines.show_create_routine(procedure, name) if seen else None
    collation = database_collation(procedure, context.info.catalog)
    row = (name, routines.sql_mode_of(procedure), text, *creation_settings(procedure), collation)
    word = kind.capitalize()
    heads = (word, "sql_mode", f"Create {word}", "character_set_client", "collation_connection", "Database Collation")
    return ShowResult(_heads(*((head, "varchar(1024)" if head.startswith("Create") else "varchar(64)") for head in heads)), [row])


_MADE: Final = (
    ("character_set_client", "varchar(32)"), ("collation_connection", "varchar(64)"), ("Database Collation", "varchar(64)"),
)  # fmt: skip


def _create_trigger(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    schema, name = statement.table.schema or context.info.database, statement.table.name
    if schema is None:
        raise error("NO_DB")
    found = context.info.catalog.trigger(schema, name)
    if found is None or not may_know(context.info, "TRIGGER", schema, found[0].name):
        raise error("TRG_DOES_NOT_EXIST")
    trigger = found[1]
    heads = _heads(
        ("Trigger", "varchar(64)"), ("sql_mode", "varchar(1024)"), ("SQL Original Statement", "varchar(1024)"), *_MADE,
        ("Created", "datetime(2)"),
    )  # fmt: skip
    row = (
        trigger.name, trigger.sql_mode, triggers.show_create_trigger(trigger), trigger.character_set_client,
        trigger.collation_connection, trigger.database_collation, trigger.created,
    )  # fmt: skip
    return ShowResult(heads, [row])


def _create_event(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    schema, name = statement.table.schema or context.info.database, statement.table.name
    if schema is None:
        raise error("NO_DB")
    event = context.info.catalog.event(schema, name)
    if event is None:
        raise error("EVENT_DOES_NOT_EXIST", name)
    heads = _heads(
        ("Event", "varchar(64)"), ("sql_mode", "varchar(1024)"), ("time_zone", "varchar(64)"), ("Create Event", "varchar(1024)"),
        *_MADE,
    )  # fmt: skip
    row = (
        event.name, event.sql_mode, event.time_zone, triggers.show_create_event(event), event.character_set_client,
        event.collation_connection, event.database_collation,
    )  # fmt: skip
    return ShowResult(heads, [row])


def _create_routine(statement: ast.Show, context: ShowContext) -> ShowResult:
    assert statement.table is not None
    kind = statement.what.removeprefix("CREATE ")
    if not statement.table.name:
        raise error("SP_WRONG_NAME", "")
    raise error("SP_DOES_NOT_EXIST", kind, statement.table.name)


# ── the server ───────────────────────────────────────────────────────────────────────────────────────────────────


def _variables(statement: ast.Show, context: ShowContext) -> ShowResult:
    source = context.info.variables if statement.what == "VARIABLES" else context.info.status
    rows: list[Row] = [*sorted(source(statement.scope or "SESSION"), key=lambda item: item[0].lower())]
    matches = _matching(statement)
    if matches is not None and any(value is None and matches(str(name)) for name, value in rows):
        raise error("VALUE_LOST", "LAST_INSERT_ID")
    return ShowResult(_heads(("Variable_name", "varchar(64)"), ("Value", "varchar(4096)")), rows)


def _warnings(statement: ast.Show, context: ShowContext) -> ShowResult:
    listed = [item for item in context.warnings if statement.what == "WARNINGS" or item.level == "Error"]
    if statement.limit is not None:
        skip = _limit_value(statement.limit.offset, 0)
        listed = listed[skip : skip + _limit_value(statement.limit.count, len(listed))]
    heads = _heads(("Level", "varchar(7)"), ("Code", "int(4) unsigned"), ("Message", "varchar(512)"))
    return ShowResult(heads, [(item.level, item.errno, item.message) for item in listed])


def _limit_value(expr: ast.Expr | None, default: int) -> int:
    return expr.value if isinstance(expr, ast.Literal) and isinstance(expr.value, int) else default


def _count(statement: ast.Show, context: ShowContext) -> ShowResult:
    word = "warning" if statement.what == "COUNT WARNINGS" else "error"
    count = context.warnings_count if word == "warning" else context.errors_count
    return ShowResult(_heads((f"@@session.{word}_count", "bigint(21) unsigned?")), [(count,)])


_PROCESS_HEADS: Final = _heads(
    ("Id", "bigint(11)"),
    ("User", "varchar(128)"),
    ("Host", "varchar(64)"),
    ("db", "varchar(64)?"),
    ("Command", "varchar(16)"),
    ("Time", "int(7)"),
    ("State", "varchar(30)?"),
    ("Info", "longtext?"),
) + (ResultColumn("Progress", SqlType(Kind.FLOAT, 7, 3), False),)


def _processlist(statement: ast.Show, context: ShowContext) -> ShowResult:
    rows: list[Row] = []
    for item in context.info.processes():
        info = item.info if item.info is None or statement.full else item.info[:PROCESS_INFO_MAX]
        rows.append((item.id, item.user, item.host, item.database, item.command, item.time_s, item.state, info, item.progress))
    return ShowResult(_PROCESS_HEADS, rows)


def _engine_status(statement: ast.Show, context: ShowContext) -> ShowResult:
    heads = _heads(("Type", "varchar(10)"), ("Name", "varchar(512)"), ("Status", "varchar(10)"))
    return ShowResult(heads, [("InnoDB", "", monitor(context.info))] if statement.what == "ENGINE STATUS" else [])


def _binary_logs(statement: ast.Show, context: ShowContext) -> ShowResult:
    raise error("NO_BINARY_LOGGING")


def _empty(*specs: tuple[str, str]) -> Callable[[ast.Show, ShowContext], ShowResult]:
    heads = _heads(*specs)
    return lambda statement, context: ShowResult(heads, [])


_SLAVE_HEADS: Final = _heads(
    ("Slave_IO_State", "varchar(30)"), ("Master_Host", "varchar(766)"), ("Master_User", "varchar(385)"),
    ("Master_Port", "int(7) unsigned"), ("Connect_Retry", "int(10)"), ("Slave_IO_Running", "varchar(10)"),
    ("Slave_SQL_Running", "varchar(3)"), ("Last_Errno", "int(4)"), ("Last_Error", "varchar(1024)"),
    ("Master_SSL_Allowed", "varchar(7)"), ("Master_SSL_CA_File", "varchar(1024)"), ("Seconds_Behind_Master", "bigint(10)?"),
    ("Master_SSL_Verify_Server_Cert", "varchar(3)"), ("Last_IO_Errno", "int(4)"), ("Last_IO_Error", "varchar(1024)"),
    ("Last_SQL_Errno", "int(4)"), ("Last_SQL_Error", "varchar(1024)"), ("Master_Server_Id", "int(10) unsigned"),
    ("Using_Gtid", "varchar(15)"), ("Parallel_Mode", "varchar(15)"), ("Slave_SQL_Running_State", "varchar(64)"),
)  # fmt: skip


def _slave_status(statement: ast.Show, context: ShowContext) -> ShowResult:
    """Return the columns of MariaDB's SHOW SLAVE STATUS that apply to FaunaDB."""
    found = context.replica
    return ShowResult(_SLAVE_HEADS, [tuple([found[head.name] for head in _SLAVE_HEADS])] if found is not None else [])


def _privileges(statement: ast.Show, context: ShowContext) -> ShowResult:
    return ShowResult(_heads(("Privilege", "varchar(10)"), ("Context", "varchar(15)"), ("Comment", "varchar(64)")), PRIVILEGES)


_PEOPLE: Final = (("Name", "varchar(40)"), ("Location", "varchar(40)"), ("Comment", "varchar(512)"))

_FORMS: Final[dict[str, Callable[[ast.Show, ShowContext], ShowResult]]] = {
    "COLUMNS": _columns,
    "CREATE TABLE": _create_table,
    "CREATE VIEW": _create_view,
    "CREATE SEQUENCE": _create_sequence,
    "CREATE DATABASE": _create_database,
    "CREATE PROCEDURE": _create_stored,
    "CREATE FUNCTION": _create_stored,
    **{f"CREATE {kind}": _create_routine for kind in ("PACKAGE", "PACKAGE BODY")},
    "CREATE TRIGGER": _create_trigger,
    "CREATE EVENT": _create_event,
    "PRIVILEGES": _privileges,
    "VARIABLES": _variables,
    "STATUS": _variables,
    "WARNINGS": _warnings,
    "ERRORS": _warnings,
    "COUNT WARNINGS": _count,
    "COUNT ERRORS": _count,
    "PROCESSLIST": _processlist,
    "ENGINE STATUS": _engine_status,
    "ENGINE MUTEX": _engine_status,
    "ENGINE LOGS": _engine_status,
    "BINARY LOGS": _binary_logs,
    "OPEN TABLES": _empty(
        ("Database", "varchar(64)"), ("Table", "varchar(64)"), ("In_use", "bigint(1)"), ("Name_locked", "bigint(4)")
    ),
    "MASTER STATUS": _empty(
        ("File", "varchar(512)"),
        ("Position", "bigint(20) unsigned"),
        ("Binlog_Do_DB", "varchar(255)"),
        ("Binlog_Ignore_DB", "varchar(255)"),
    ),
    "BINLOG EVENTS": _empty(
        ("Log_name", "varchar(20)"),
        ("Pos", "bigint(20) unsigned"),
        ("Event_type", "varchar(20)"),
        ("Server_id", "int(10) unsigned"),
        ("End_log_pos", "bigint(20) unsigned"),
        ("Info", "varchar(20)"),
    ),
    "SLAVE STATUS": _slave_status,
    "SLAVE HOSTS": _empty(
        ("Server_id", "int(10) unsigned"), ("Host", "varchar(20)"), ("Port", "int(7) unsigned"), ("Master_id", "int(10) unsigned")
    ),
    "PROFILE": _empty(("Status", "varchar(30)"), ("Duration", "decimal(9,6)")),
    "PROFILES": _empty(("Query_ID", "int(10) unsigned"), ("Duration", "double"), ("Query", "varchar(40)")),
    "HELP": _empty(("name", "varchar(64)"), ("is_it_category", "varchar(1)")),  # as where the help tables are not filled
    "AUTHORS": _empty(*_PEOPLE),
    "CONTRIBUTORS": _empty(*_PEOPLE),
}
ANSWERED: Final = frozenset({*_LISTS, *_FORMS})
"""The kinds of SHOW that `show` supports."""
