"""Implicit number tables such as `seq_1_to_10_step_3`, as in MariaDB's SEQUENCE engine.

They exist in every database without being in the catalog.  A real table with the same name takes precedence.
"""

from __future__ import annotations

import re
from typing import Final

from fauna import deferred
from fauna.catalog.schema import Column, Index, IndexPart, Table
from fauna.errors import SqlError, error
from fauna.sqltypes import UBIGINT_TYPE

ENGINE: Final = "SEQUENCE"
_NAME: Final = deferred.pattern(r"seq_([0-9]+)_to_([0-9]+)(?:_step_([0-9]+))?", re.ASCII)
_COLUMNS: Final = (Column("seq", 1, UBIGINT_TYPE, False),)
_INDEXES: Final = (Index("PRIMARY", "PRIMARY", (IndexPart("seq"),)),)


def numbers_of(schema: str, name: str) -> tuple[int, int, int] | None:
    """Return the first value, last value and step of a number table; None if the name is not one."""
    found = _NAME.fullmatch(name)
    if found is None or schema.lower() == "information_schema":
        return None
    return int(found[1]), int(found[2]), int(found[3] or 1)


def number_table(schema: str, name: str) -> Table | None:
    """Return the definition of a number table; None if the name is not one."""
    if numbers_of(schema, name) is None:
        return None
    return Table(schema, name, 0, _COLUMNS, _INDEXES, engine=ENGINE)


def number_table_error(schema: str, name: str) -> SqlError:
    """Return the error for an attempt to change a number table."""
    return error("ILLEGAL_HA", ENGINE, schema, name)
