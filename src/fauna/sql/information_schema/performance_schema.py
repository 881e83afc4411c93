"""performance_schema as it is in MariaDB while it is switched off, which is the default there: its tables are known, and empty.

Tools that monitor a server look into it; what there is to see here is in SHOW STATUS and information_schema.
"""

from __future__ import annotations

from functools import cache
from typing import Final

from fauna.ir.expressions import BoundSelect, Const, OutputColumn
from fauna.sql.information_schema import definitions
from fauna.sqltypes import BOOL_TYPE, ResultColumn, varchar

SCHEMA: Final = "performance_schema"
# mysqldump 8 asks for MySQL's histograms, of which there are none.
_HISTOGRAMS: Final = tuple(ResultColumn(name, varchar(64)) for name in ("SCHEMA_NAME", "TABLE_NAME", "COLUMN_NAME", "HISTOGRAM"))
_UNLISTED: Final = {(definitions.SCHEMA, "column_statistics"): _HISTOGRAMS}


@cache
def _tables() -> dict[str, tuple[ResultColumn, ...]]:
    return definitions.load("performance_definitions.json", SCHEMA)


def no_rows(schema: str, name: str) -> BoundSelect | None:
    """Return an empty query with the columns of this system table, or None if there is no such table."""
    columns = _tables().get(name) if schema == SCHEMA else _UNLISTED.get((schema, name))
    if columns is None:
        return None
    outputs = [OutputColumn(column.name, f"p{at}", Const(column.sql_type, True, None)) for at, column in enumerate(columns)]
    return BoundSelect(tuple(outputs), None, where=Const(BOOL_TYPE, False, 0))
