"""Argument types for the parameters of a prepared statement."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

from fauna.sqltypes import SqlType, Stored


class Absent(Enum):
    """An indicator that replaces a value in bulk execution.  DEFAULT uses the column's default; IGNORE omits the column."""

    DEFAULT = 2
    IGNORE = 3


BulkRow = Sequence[tuple[SqlType, Stored] | Absent]
"""The arguments of one execution."""
