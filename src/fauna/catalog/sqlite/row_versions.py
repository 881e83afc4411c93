"""The tables of row versions in a shard's history file, which time travel reads.

Times are microseconds since 1970 UTC: `row_start` is the commit that created a version, and `row_end` the one that ended it.
Each shard's history file is attached to its connections as the schema `hist`, and has a table for every layout that one of
the shard's tables has had.
"""

from __future__ import annotations

from typing import Final, Protocol

SCHEMA: Final = "hist"
"""The schema name under which the history file is attached."""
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
