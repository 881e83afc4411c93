"""The system tables of information_schema, `fauna` and `mysql`, by schema and lower-case name."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.sql import fauna_schema
from fauna.sql.information_schema import TABLES, mysql_tables
from fauna.sqltypes import ResultColumn

SYSTEM_SCHEMAS: Final = frozenset({"information_schema", "performance_schema", fauna_schema.SCHEMA, mysql_tables.SCHEMA})
SYSTEM_TABLES: Final[dict[tuple[str, str], Sequence[ResultColumn]]] = {
    **{("information_schema", name.lower()): table.columns for name, table in TABLES.items()},
    **{(mysql_tables.SCHEMA, name): columns for name, columns in mysql_tables.COLUMNS.items()},
    **{(fauna_schema.SCHEMA, name): columns for name, columns in fauna_schema.COLUMNS.items()},
}
