"""Definitions and checksum queries for one MariaDB server.

Definitions come from information_schema, because SHOW CREATE also has values that rightly differ between servers, such as the
next AUTO_INCREMENT value and the status of an event.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Callable
from typing import Any, Final

from fauna.catalog.mariadb import ROW_KEY
from fauna.parser.deparse import quote_name, quote_string

Ask = Callable[[str], list[dict[str, Any]]]
_OWN: Final = "('mysql', 'sys', 'information_schema', 'performance_schema')"
# A system table, the kind, database and name of the object that a row describes, and the compared columns.
_SOURCES: Final = (
    ("SCHEMATA", "'database'", "SCHEMA_NAME", "''", "DEFAULT_COLLATION_NAME"),
    ("TABLES", "'table'", "TABLE_SCHEMA", "TABLE_NAME", "TABLE_TYPE, ENGINE, TABLE_COLLATION, TABLE_COMMENT"),
    ("COLUMNS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "ORDINAL_POSITION, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, COLUMN_DEFAULT, COLLATION_NAME, EXTRA, GENERATION_EXPRESSION"),
    ("STATISTICS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "INDEX_NAME, NON_UNIQUE, SEQ_IN_INDEX, COLUMN_NAME, COLLATION, SUB_PART, INDEX_TYPE"),
    ("CHECK_CONSTRAINTS", "'table'", "CONSTRAINT_SCHEMA", "TABLE_NAME", "CONSTRAINT_NAME, CHECK_CLAUSE"),
    ("KEY_COLUMN_USAGE", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "CONSTRAINT_NAME, COLUMN_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME"),
    ("REFERENTIAL_CONSTRAINTS", "'table'", "CONSTRAINT_SCHEMA", "TABLE_NAME", "CONSTRAINT_NAME, UPDATE_RULE, DELETE_RULE"),
    ("PARTITIONS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "PARTITION_NAME, SUBPARTITION_NAME, PARTITION_METHOD, PARTITION_EXPRESSION, PARTITION_DESCRIPTION"),
    ("VIEWS", "'table'", "TABLE_SCHEMA", "TABLE_NAME", "VIEW_DEFINITION, CHECK_OPTION, DEFINER, SECURITY_TYPE"),
    ("TRIGGERS", "'trigger'", "TRIGGER_SCHEMA", "TRIGGER_NAME",
     "EVENT_OBJECT_TABLE, EVENT_MANIPULATION, ACTION_TIMING, ACTION_ORDER, ACTION_STATEMENT, DEFINER"),
    # ROUTINES fails as a whole if MariaDB cannot load one function.
    ("mysql.proc", "LOWER(type)", "db", "name", "param_list, returns, body, definer"),
    ("EVENTS", "'event'", "EVENT_SCHEMA", "EVENT_NAME", "EVENT_DEFINITION, INTERVAL_VALUE, INTERVAL_FIELD, DEFINER"),
)  # fmt: skip


def label(kind: str, database: str, name: str) -> str:
    """Return the name of an object as the check reports it."""
    return f"{kind} {quote_name(database)}" + (f".{quote_name(name)}" if name else "")


def definition_hashes(ask: Ask) -> dict[str, str]:
    """Return a hash of each object's definition, by its `label`."""
    parts: defaultdict[str, list[str]] = defaultdict(list)
    for source, kind, database, name, columns in _SOURCES:
        selected = f"{kind} AS of_kind, {database} AS of_database, {name} AS of_name, {columns}"
        table = source if "." in source else f"information_schema.{source}"
        for row in ask(f"SELECT {selected} FROM {table} WHERE {database} NOT IN {_OWN}"):
            parts[label(row.pop("of_kind"), row.pop("of_database"), row.pop("of_name"))].append(repr([source, *row.values()]))
    return {each: hashlib.sha256("".join(sorted(rows)).encode()).hexdigest()[:16] for each, rows in parts.items()}


def stored_tables(ask: Ask) -> list[tuple[str, str, int, bool]]:
    """Return the database, name and size of each table that stores rows, and whether it has a key that identifies them."""
    keyed = {
        (row["TABLE_SCHEMA"], row["TABLE_NAME"])
        for row in ask(
            "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS "
            f"WHERE (COLUMN_KEY = 'PRI' OR COLUMN_NAME = '{ROW_KEY}' AND COLUMN_KEY <> '') AND TABLE_SCHEMA NOT IN {_OWN}"
        )
    }
    found = ask(
        "SELECT TABLE_SCHEMA, TABLE_NAME, DATA_LENGTH FROM information_schema.TABLES "
        f"WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND TABLE_SCHEMA NOT IN {_OWN}"
    )
    return [(database, name, int(size or 0), (database, name) in keyed) for database, name, size in map(dict.values, found)]


def checksum_query(ask: Ask, database: str, table: str) -> str:
    """Return a query for the row count and an order-independent checksum.

    CHECKSUM TABLE would depend on the row format and the server's version. Virtual columns are not stored, so they are left out.
    """
    columns = ask(
        "SELECT COLUMN_NAME FROM information_schema.COLUMNS "
        f"WHERE TABLE_SCHEMA = {quote_string(database)} AND TABLE_NAME = {quote_string(table)} "
        "AND EXTRA NOT LIKE '%VIRTUAL%' ORDER BY ORDINAL_POSITION"
    )
    values = ", ".join(["''", *(f"IFNULL(CRC32(CAST({quote_name(row['COLUMN_NAME'])} AS BINARY)), '')" for row in columns)])
    of_row = f"CAST(CONV(LEFT(MD5(CONCAT_WS(',', {values})), 15), 16, 10) AS UNSIGNED)"
    return f"SELECT COUNT(*) AS row_count, SUM({of_row}) AS total FROM {quote_name(database)}.{quote_name(table)}"
