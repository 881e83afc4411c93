"""information_schema: the catalog and the server as tables.

For: `TABLES`, every table of MariaDB's information_schema with its columns, and its rows as a function of an
`InfoContext`; whoever runs a query over one loads the rows it needs.  `find` looks a table up in any case.
Not for: SHOW (sql/show/listings.py is built on this), deciding what a user may see.

Invariants
- Column names, types and nullability are MariaDB 10.11's, recorded in definitions.json.
- Rows are computed when asked for and never kept; a row's values are stored values of its columns' types.
- `InfoContext.wanted` only saves work: callers filter all the same.
- A query reads them as virtual tables (`virtual_tables`), which make no row that its conditions leave out.

Known limits: tables of features that do not exist here (InnoDB's internals, except on a cluster) are empty; sizes are
estimates of the `statistics` callable; `uca1400` collations are not listed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from operator import methodcaller
from typing import Final

from fauna import deferred
from fauna.nodes import immutable
from fauna.sql.information_schema import definitions, innodb, mysql_tables, server
from fauna.sql.information_schema.info_context import (
    InfoContext,
    Process,
    SystemVariable,
    TableStatistics,
)
from fauna.sqltypes import ResultColumn, Row

__all__ = ["MYSQL_TABLES", "SCHEMA", "TABLES", "InfoContext", "InfoTable", "Process", "SystemVariable", "TableStatistics", "find"]

SCHEMA: Final = definitions.SCHEMA


@immutable
class InfoTable:
    name: str
    columns: tuple[ResultColumn, ...]
    rows: Callable[[InfoContext], Iterable[Row]]

    def position(self, column: str) -> int:
        return next(at for at, each in enumerate(self.columns) if each.name == column)


def _rows(module: str, function: str) -> Callable[..., Iterable[Row]]:
    """Return a function from a module of this package, which is imported on first use."""
    return deferred.function(f"{__name__}.{module}", function)


_COLUMNS: Final = definitions.load()

_ROWS: Final[dict[str, Callable[[InfoContext], Iterable[Row]]]] = {
    "SCHEMATA": _rows("objects", "schemata"),
    "TABLES": lambda context: _rows("objects", "tables")(context, _COLUMNS),
    "COLUMNS": lambda context: _rows("objects", "columns")(context, _COLUMNS),
    "STATISTICS": _rows("objects", "statistics"),
    "VIEWS": _rows("objects", "views"),
    "PARTITIONS": _rows("objects", "partitions"),
    "GEOMETRY_COLUMNS": _rows("objects", "geometry_columns"),
    "ROUTINES": _rows("routines", "routines"),
    "PARAMETERS": _rows("routines", "parameters"),
    "TRIGGERS": _rows("triggers", "triggers"),
    "EVENTS": _rows("triggers", "events"),
    "KEY_COLUMN_USAGE": _rows("constraints", "key_column_usage"),
    "TABLE_CONSTRAINTS": _rows("constraints", "table_constraints"),
    "REFERENTIAL_CONSTRAINTS": _rows("constraints", "referential_constraints"),
    "CHECK_CONSTRAINTS": _rows("constraints", "check_constraints"),
    "ENGINES": server.engines,
    "CHARACTER_SETS": server.character_sets,
    "COLLATIONS": server.collations,
    "COLLATION_CHARACTER_SET_APPLICABILITY": server.collation_applicability,
    "SESSION_VARIABLES": server.variables("SESSION"),
    "GLOBAL_VARIABLES": server.variables("GLOBAL"),
    "SESSION_STATUS": server.status("SESSION"),
    "GLOBAL_STATUS": server.status("GLOBAL"),
    "SYSTEM_VARIABLES": server.system_variables,
    "PROCESSLIST": server.processlist,
    "INNODB_TRX": innodb.transactions,
    "INNODB_LOCKS": innodb.locks,
    "INNODB_LOCK_WAITS": innodb.lock_waits,
    **{name: methodcaller("innodb_rows", name) for name in innodb.OF_DATA_NODES},
    "USER_PRIVILEGES": _rows("privilege_tables", "user_privileges"),
    "SCHEMA_PRIVILEGES": _rows("privilege_tables", "schema_privileges"),
    "TABLE_PRIVILEGES": _rows("privilege_tables", "table_privileges"),
    "COLUMN_PRIVILEGES": _rows("privilege_tables", "column_privileges"),
    "APPLICABLE_ROLES": _rows("privilege_tables", "applicable_roles"),
    "PLUGINS": server.plugins,
    "ALL_PLUGINS": server.plugins,
    "KEYWORDS": server.keywords,
    "INNODB_FT_DEFAULT_STOPWORD": server.stop_words,
    "SQL_FUNCTIONS": server.sql_functions,
    "ENABLED_ROLES": _rows("privilege_tables", "enabled_roles"),
    "user_variables": server.user_variables,
}

TABLES: Final[dict[str, InfoTable]] = {
    name: InfoTable(name, columns, _ROWS.get(name, server.nothing)) for name, columns in _COLUMNS.items()
}
_MYSQL_ROWS: Final = {**mysql_tables.ROWS, "proc": _rows("routines", "proc"), "event": _rows("triggers", "event_rows")}
MYSQL_TABLES: Final[dict[str, InfoTable]] = {
    name: InfoTable(name, columns, _MYSQL_ROWS[name]) for name, columns in mysql_tables.COLUMNS.items()
}
"""The tables of the `mysql` database."""
_BY_FOLDED: Final = {name.upper(): table for name, table in TABLES.items()}


def find(name: str) -> InfoTable | None:
    """Find a table by name, ignoring case as MySQL does."""
    return _BY_FOLDED.get(name.upper())
