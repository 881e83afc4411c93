"""The columns that a sequence has when it is read as a table."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Column
from fauna.sqltypes import Kind, SqlType

SEQUENCE_COMMENTS: Final = {
    "start_value": "start value when sequences is created or value if RESTART is used",
    "increment": "increment value",
    "cycle_option": "0 if no cycles are allowed, 1 if the sequence should begin a new cycle when maximum_value is passed",
    "cycle_count": "How many cycles have been done",
}
_BIGINT: Final = SqlType(Kind.BIGINT, 21)
_TYPES: Final = {
    "next_not_cached_value": _BIGINT, "minimum_value": _BIGINT, "maximum_value": _BIGINT, "start_value": _BIGINT,
    "increment": _BIGINT, "cache_size": _BIGINT.with_(unsigned=True),
    "cycle_option": SqlType(Kind.TINYINT, 1, unsigned=True), "cycle_count": _BIGINT,
}  # fmt: skip
SEQUENCE_COLUMNS: Final = tuple(
    [
        Column(name, at, sql_type, False, comment=SEQUENCE_COMMENTS.get(name, ""))
        for at, (name, sql_type) in enumerate(_TYPES.items(), 1)
    ]
)
