"""`seq_1_to_10_step_3`: tables of numbers that are there in every database without being made, as MariaDB's engine SEQUENCE has
them.  They are in no catalog; a table of that name in the catalog comes first."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Column, Index, IndexPart, Table
from fauna.errors import SqlError, error
from fauna.sqltypes import UBIGINT_TYPE

ENGINE: Final = "SEQUENCE"
_NAME: Final = re.compile(r"seq_([0-9]+)_to_([0-9]+)(?:_step_([0-9]+))?", re.ASCII)
_COLUMNS: Final = (Column("seq", 1, UBIGINT_TYPE, False),)
_INDEXES: Final = (Index("PRIMARY", "PRIMARY", (IndexPart("seq"),)),)


def numbers_of(schema: str, name: str) -> tuple[int, int, int] | None:
    """First, last and step of the table of that name; None if it names no such table."""
    found = _NAME.fullmatch(name)
    if found is None or schema.lower() == "information_schema":
        return None
    return int(found[1]), int(found[2]), int(found[3] or 1)


def number_table(schema: str, name: str) -> Table | None:
    """What is shown of the table of that name; None if it names no such table."""
    if numbers_of(schema, name) is None:
        return None
    return Table(schema, name, 0, _COLUMNS, _INDEXES, engine=ENGINE)


def is_fixed(schema: str, name: str) -> SqlError:
    """The refusal of whatever would change such a table."""
    return error("ILLEGAL_HA", ENGINE, schema, name)
