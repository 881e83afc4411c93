"""SCHEMATA, TABLES, COLUMNS, STATISTICS, VIEWS, PARTITIONS: what the catalog holds."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from fauna.access.visibility import sees_all_tables
from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.literals import quote_name
from fauna.catalog.partitioning import Partitioning
from fauna.catalog.schema import Column, Database, Index, Relation, Sequence, Table, View
from fauna.catalog.values import column_type_text
from fauna.sql import fauna_schema
from fauna.sql.information_schema import mysql_tables
from fauna.sql.information_schema.creation_context import creation_settings
from fauna.sql.information_schema.definitions import COLLATION, SCHEMA
from fauna.sql.information_schema.info_context import ALL_ON_COLUMN, InfoContext, TableStatistics
from fauna.sql.information_schema.name_filters import users_databases
from fauna.sql.runtime.declared import GEOMETRIES
from fauna.sqltypes import BLOBS, BYTES, CHARS, FLOATS, INTEGERS, TEXTS, Kind, ResultColumn, Row, SqlType, to_unsigned

CATALOG: Final = "def"
_INTEGER_DIGITS: Final = {Kind.TINYINT: 3, Kind.SMALLINT: 5, Kind.MEDIUMINT: 7, Kind.INT: 10}


# ── which ────────────────────────────────────────────────────────────────────────────────────────────────────────


def databases(context: InfoContext) -> Iterator[Database]:
    wanted = context.wanted.databases
    yield from wanted if wanted is not None else users_databases(context.catalog)


def relations(context: InfoContext) -> Iterator[Relation]:
    """Yield tables, views and sequences, by database and name, temporary tables too."""
    if context.wanted.relations is not None:
        yield from context.wanted.relations
        return
    for database in databases(context):
        for name in sorted(database.relations):
            yield database.relations[name]


def _base_tables(context: InfoContext) -> Iterator[Table]:
    for relation in relations(context):
        if isinstance(relation, Table):
            yield relation


# ── rows ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def schemata(context: InfoContext) -> Iterator[Row]:
    if context.wanted.own:
        yield CATALOG, SCHEMA, "utf8mb3", COLLATION, None, ""
    if context.for_mysqldump:
        yield CATALOG, mysql_tables.SCHEMA, "utf8mb3", COLLATION, None, ""
    for database in databases(context):
        collation = database.collation
        yield CATALOG, database.name, charset_of(collation).name, collation, None, database.comment


def tables(context: InfoContext, own: Mapping[str, tuple[ResultColumn, ...]]) -> Iterator[Row]:
    """Yield the rows of TABLES.  `own` holds information_schema's tables; those of `fauna` are listed only on request."""
    listed = [(SCHEMA, name) for name in own if context.wanted.own_table(name)] if context.wanted.own else []
    if context.wanted.fauna:
        listed = [(fauna_schema.SCHEMA, name) for name in fauna_schema.COLUMNS]
    # mysqldump sees `mysql` as empty unless it asks for a table by name.
    is_dumped = context.for_mysqldump and all(map(context.wanted.own_table, mysql_tables.COLUMNS))
    if (
        context.wanted.mysql
        and not is_dumped
        and (context.granted_privileges is None or sees_all_tables(context.granted_privileges, mysql_tables.SCHEMA))
    ):
        listed = [(mysql_tables.SCHEMA, name) for name in mysql_tables.COLUMNS if context.wanted.own_table(name)]
    for schema, name in listed:
        yield (
            CATALOG,
            schema,
            name,
            "SYSTEM VIEW",
            "MEMORY",
            11,
            "Fixed",
            None,
            0,
            0,
            0,
            0,
            0,
            None,
            context.now(),
            None,
            None,
            COLLATION,
            None,
            "",
            "",
            0,
            "Y",
        )
    for relation in relations(context):
        if isinstance(relation, Table):
            if not relation.temporary:
                yield _table_row(relation, context)
        else:
            yield _other_row(relation, context)


def _table_row(table: Table, context: InfoContext) -> Row:
    statistics = context.statistics(table)
    average = statistics.data_bytes // statistics.rows if statistics.rows else 0
    next_value = context.next_auto_increment(table) if table.auto_column is not None else 0
    return (
        CATALOG,
        table.schema,
        table.name,
        "BASE TABLE",
        table.engine,
        10,
        _row_format(table),
        statistics.rows,
        average,
        statistics.data_bytes,
        0,
        statistics.index_bytes,
        0,
        to_unsigned(next_value) or None,
        table.created or None,
        None,
        None,
        table.collation,
        None,
        _create_options(table),
        table.comment,
        0,
        "N",
    )


def _create_options(table: Table) -> str:
    words = [f"row_format={table.row_format}"] if table.row_format else []
    words += [f"system_versioning_retention='{table.retention}'"] if table.retention else []
    return " ".join([*words, "partitioned"] if table.shard_key or table.partitioning is not None else words)


def _row_format(table: Table) -> str:
    return table.row_format.capitalize() if table.row_format else "Dynamic"


def _other_row(relation: View | Sequence, context: InfoContext) -> Row:
    if isinstance(relation, View):
        return CATALOG, relation.schema, relation.name, "VIEW", *(None,) * 16, "VIEW", None, None
    collation = context.catalog.databases[relation.schema].collation
    return (
        CATALOG,
        relation.schema,
        relation.name,
        "SEQUENCE",
        "InnoDB",
        10,
        "Fixed",
        1,
        16384,
        16384,
        0,
        0,
        0,
        None,
        None,
        None,
        None,
        collation,
        None,
        "",
        "",
        0,
        "N",
    )


def columns(context: InfoContext, own: Mapping[str, tuple[ResultColumn, ...]]) -> Iterator[Row]:
    from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS

    if context.wanted.own:
        for name, of_table in own.items():
            if context.wanted.own_table(name):
                yield from _own_columns(SCHEMA, name, of_table)
    if context.wanted.mysql:
        for name, of_table in mysql_tables.COLUMNS.items():
            if context.wanted.own_table(name):
                yield from _own_columns(mysql_tables.SCHEMA, name, of_table)
    for relation in relations(context):
        if isinstance(relation, Table):
            keys = column_keys(relation)
            for at, column in enumerate(relation.declared_columns, 1):
                yield from _column(context, relation, at, column, keys.get(column.name, ""))
        else:
            found = context.view_columns(relation) if isinstance(relation, View) else SEQUENCE_COLUMNS
            for at, column in enumerate(found, 1):
                yield from _column(context, relation, at, column, "")


def _column(context: InfoContext, relation: Relation, at: int, column: Column, key: str) -> Iterator[Row]:
    from fauna.sql.show.create import in_time_zone

    temporary = isinstance(relation, Table) and relation.temporary
    privileges = ALL_ON_COLUMN if temporary else context.on_column(relation.schema, relation.name, column.name)
    if privileges:
        yield column_row(relation.schema, relation.name, at, in_time_zone(column, context.time_zone), key, privileges)


def _own_columns(schema: str, table: str, of_table: Iterable[ResultColumn]) -> Iterator[Row]:
    for at, result in enumerate(of_table, 1):
        column = Column(result.name, at, result.sql_type, result.nullable)
        row = column_row(schema, table, at, column, "", "select")
        yield (*row[:5], None, *row[6:])


def column_row(schema: str, table: str, at: int, column: Column, key: str, privileges: str = ALL_ON_COLUMN) -> Row:
    sql_type = column.sql_type
    characters, octets = _lengths(sql_type) if not column.declared else (None, None)
    precision, scale = _numbers(sql_type)
    is_text = (sql_type.kind in CHARS or sql_type.kind in (Kind.ENUM, Kind.SET)) and not column.declared
    timed = sql_type.kind in (Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP)
    return (
        CATALOG,
        schema,
        table,
        column.name,
        at,
        column_default(column),
        "YES" if column.nullable else "NO",
        column.declared or data_type(sql_type),
        characters,
        octets,
        precision,
        scale,
        sql_type.scale if timed else None,
        charset_of(sql_type.collation).name if is_text else None,
        public_name(sql_type.collation) if is_text else None,
        column_type_text(column),
        key,
        extra(column),
        privileges,
        column.comment,
        "ALWAYS" if column.generated else "NEVER",
        column.generated or None,
    )


def data_type(sql_type: SqlType) -> str:
    return "longtext" if sql_type.kind is Kind.JSON else sql_type.kind.name.lower()


def column_default(column: Column) -> str | None:
    """Return COLUMN_DEFAULT: the text of the DEFAULT clause, NULL as a word; None when there is no default."""
    if column.generated:
        return "NULL"
    return column.default_text or None


def shown_default(column: Column) -> str | None:
    """Return the Default of SHOW COLUMNS: constants without their quotes, except of TEXT and BLOB columns."""
    text = column.default_text
    if column.generated or not text or (text == "NULL" and column.default is None):
        return None
    kind = column.sql_type.kind
    if not text.startswith("'") or column.default_expr or kind in TEXTS or kind in BLOBS:
        return text
    return _unescaped(text[1:-1].replace("''", "'"))


def _unescaped(text: str) -> str:
    if "\\" not in text:
        return text
    letters = {"n": "\n", "r": "\r", "0": "\0", "Z": "\x1a"}
    made, at = [], 0
    while at < len(text):
        if text[at] == "\\" and at + 1 < len(text):
            at += 1
            made.append(letters.get(text[at], text[at]))
        else:
            made.append(text[at])
        at += 1
    return "".join(made)


def extra(column: Column) -> str:
    from fauna.sql.show.create import on_update_text

    words = []
    if column.auto_increment:
        words.append("auto_increment")
    if column.on_update_now:
        words.append(f"on update {on_update_text(column)}")
    if column.generated:
        words.append("STORED GENERATED" if column.stored else "VIRTUAL GENERATED")
    if column.invisible:
        words.append("INVISIBLE")
    if column.secret:
        words.append(column.secret)
    return ", ".join(words)


def _lengths(sql_type: SqlType) -> tuple[int | None, int | None]:
    """Return a string type's maximum length in characters and in bytes."""
    kind = sql_type.kind
    if kind in TEXTS or kind in BLOBS or kind is Kind.JSON:
        return sql_type.length, sql_type.length
    if kind in BYTES:
        return sql_type.length, sql_type.length
    if kind in CHARS or kind in (Kind.ENUM, Kind.SET):
        return sql_type.length, sql_type.length * charset_of(sql_type.collation).maxlen
    return None, None


def _numbers(sql_type: SqlType) -> tuple[int | None, int | None]:
    kind = sql_type.kind
    if kind is Kind.BIGINT:
        return (20 if sql_type.unsigned else 19), 0
    if kind in INTEGERS:
        return _INTEGER_DIGITS[kind], 0
    if kind is Kind.DECIMAL:
        return sql_type.length, sql_type.scale
    if kind in FLOATS:
        fixed = sql_type.scale < 31
        return sql_type.length or (12 if kind is Kind.FLOAT else 22), sql_type.scale if fixed else None
    return (sql_type.length, None) if kind is Kind.BIT else (None, None)


def column_keys(table: Table) -> dict[str, str]:
    """Return COLUMN_KEY by column: PRI, UNI or MUL."""
    keys: dict[str, str] = {}
    primary = table.clustered_key
    for index in table.indexes:
        first = index.parts[0].column
        if index is not primary:
            alone = index.unique and len(index.parts) == 1
            if alone or first not in keys:
                keys[first] = "UNI" if alone else "MUL"
    if primary is not None:
        keys |= {part.column: "PRI" for part in primary.parts}
    return keys


def _nullable(table: Table, name: str) -> bool:
    column = table.column(name)
    return column is not None and column.nullable


def statistics(context: InfoContext) -> Iterator[Row]:
    for table in _base_tables(context):
        if not table.indexes:
            continue
        rows = context.statistics(table).rows
        for index in table.indexes:
            if not context.sees_key(table.schema, table.name, [part.column for part in index.parts]):
                continue
            for at, part in enumerate(index.parts, 1):
                yield (
                    CATALOG,
                    table.schema,
                    table.name,
                    0 if index.unique else 1,
                    table.schema,
                    index.name,
                    at,
                    None if table.expression_of(part) else part.column,
                    None if index.kind == "FULLTEXT" else "D" if part.descending else "A",
                    None if index.kind in ("FULLTEXT", "SPATIAL") else rows,
                    part.length,
                    None,
                    "YES" if _nullable(table, part.column) else "",
                    index_type(index),
                    "",
                    index.comment,
                    "YES" if index.ignored else "NO",
                )


def index_type(index: Index) -> str:
    if index.kind in ("FULLTEXT", "SPATIAL"):
        return index.kind
    return "HASH" if index.using == "HASH" else "BTREE"


def views(context: InfoContext) -> Iterator[Row]:
    from fauna.sql.show.create import view_text

    for relation in relations(context):
        if isinstance(relation, View):
            yield (
                CATALOG,
                relation.schema,
                relation.name,
                view_text(relation, context.catalog, None) if context.sees_text(relation) else "",
                relation.check_option or "NONE",
                "YES" if relation.updatable else "NO",
                relation.definer,
                relation.security,
                *creation_settings(relation),
                relation.algorithm,
            )


def geometry_columns(context: InfoContext) -> Iterator[Row]:
    """List GEOMETRY_COLUMNS. Geometry types are numbered as in well-known binary."""
    for table in _base_tables(context):
        for column in table.columns:
            if column.declared.upper() in GEOMETRIES and context.on_column(table.schema, table.name, column.name):
                names, kind = (CATALOG, table.schema, table.name), GEOMETRIES.index(column.declared.upper())
                yield (*names, "", *names, column.name, 1, kind, 2, 0, 0)


def _partitions_of(table: Table, by: Partitioning, found: TableStatistics, rows: Mapping[tuple[int, int], int]) -> Iterator[Row]:
    from fauna.catalog.partitions import description, shown_expression

    columns = " COLUMNS" if not by.expression and by.method != "KEY" else ""
    method = f"{'LINEAR ' if by.linear else ''}{by.method}{columns}"
    sub = by.subpartitioning
    sub_method, sub_subject = (f"{'LINEAR ' if sub.linear else ''}{sub.method}", sub.subject) if sub else (None, None)
    average = found.data_bytes // found.rows if found.rows else 0
    for at, each in enumerate(by.partitions):
        subs: tuple[tuple[str | None, str], ...] = by.subs_of(each) or ((None, each.comment),)
        for sub_at, (sub_name, comment) in enumerate(subs):
            count = rows.get((at, sub_at), 0)
            yield (
                CATALOG,
                table.schema,
                table.name,
                each.name,
                sub_name,
                at + 1,
                sub_at + 1 if sub else None,
                method,
                sub_method,
                shown_expression(by),
                sub_subject,
                description(by, each),
                count,
                average if count else 0,
                max(count * average, 16384),
                None,
                0,
                0,
                table.created or None,
                None,
                None,
                None,
                comment,
                "default",
                None,
            )


def partitions(context: InfoContext) -> Iterator[Row]:
    """Yield a row per partition or unpartitioned table.  PARTITION BY KEY alone is one partition, as slots have no names."""
    for table in _base_tables(context):
        if table.temporary:
            continue
        found = context.statistics(table)
        if table.partitioning is not None:
            yield from _partitions_of(table, table.partitioning, found, context.partition_rows(table))
            continue
        average = found.data_bytes // found.rows if found.rows else 0
        columns = ",".join(quote_name(name) for name in table.shard_key) or None
        partition = ("p0", None, 1, None, "KEY", None, columns, None, None) if columns else (None,) * 9
        yield (
            CATALOG,
            table.schema,
            table.name,
            *partition,
            found.rows,
            average,
            found.data_bytes,
            None,
            found.index_bytes,
            0,
            table.created or None,
            None,
            None,
            None,
            "",
            "default" if columns else "",
            None,
        )
