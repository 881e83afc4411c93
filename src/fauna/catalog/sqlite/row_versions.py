"""The tables of row versions, which time travel reads.

Times are microseconds since 1970 UTC: `row_start` is the commit that created a version, and `row_end` the one that ended it.
SQL reads a virtual table in the schema `hist` for every layout that a table has had.
"""

from __future__ import annotations

from typing import Final, Protocol

SCHEMA: Final = "hist"
AS_OF: Final = "as_of"
"""A hidden column: the condition `as_of = t` selects the versions that were valid at t."""
CHANGED_SINCE: Final = "changed_since"
"""A hidden column, if `Past.can_rewind`: `changed_since = t` selects by rowid each row that has changed after t, as it was at t.

Its columns are NULL if it did not exist."""
ROW_START: Final = "row_start"
ROW_END: Final = "row_end"
CURRENT: Final = (1 << 63) - 1
"""The row_end of a current version."""


class Layout(Protocol):
    """A table of row versions, which exists on every shard.

    table               its name
    columns             physical names: the table's columns that are not VIRTUAL, and `_rowid` if it has one
    row_start, row_end  the times of the DDL statements between which its versions were valid
    """

    @property
    def table(self) -> str: ...
    @property
    def columns(self) -> tuple[str, ...]: ...
    @property
    def row_start(self) -> int: ...
    @property
    def row_end(self) -> int: ...
