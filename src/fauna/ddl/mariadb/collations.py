"""The collations of a cluster's table that only MariaDB has. Pure."""

from __future__ import annotations

from fauna.catalog.schema import Table
from fauna.sql.runtime.collation import is_supported
from fauna.sqltypes import CHARS


def unsupported_collations(table: Table) -> set[str]:
    """Return the collations in which FaunaDB cannot compare the table's texts. Its statements must then pass through."""
    used = {column.sql_type.collation for column in table.columns if column.sql_type.kind in CHARS}
    return {collation for collation in used if not is_supported(collation)}
