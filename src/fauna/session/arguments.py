"""What a client binds to the parameters of a prepared statement."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

from fauna.sqltypes import SqlType, Stored


class Absent(Enum):
    """In place of a value, in a bulk.  DEFAULT: the column's default; IGNORE: the column is not named, so UPDATE leaves it."""

    DEFAULT = 2
    IGNORE = 3


BulkRow = Sequence[tuple[SqlType, Stored] | Absent]
"""One set of arguments."""
