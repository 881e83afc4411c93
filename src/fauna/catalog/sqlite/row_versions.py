"""In which tables of a shard's history file the versions of rows are, which time travel reads.

Times are microseconds since 1970, UTC: of the commit that made a version (`row_start`), and of the one that ended it
(`row_end`).  The history file of each shard is attached to its connections as the schema `hist`, and has a table for every layout
that one of the shard's tables has had.
"""

from __future__ import annotations

from typing import Final, Protocol

SCHEMA: Final = "hist"
"""What that file is called on the connections."""
ROW_START: Final = "row_start"
ROW_END: Final = "row_end"
CURRENT: Final = (1 << 63) - 1
"""row_end of a version that nothing has ended."""


class Layout(Protocol):
    """One table of row versions, there on every shard.

    table               its name
    columns             physical names: the columns of the table that are not VIRTUAL, and `_rowid` if it has that
    row_start, row_end  no version in it was valid before the one, or is from the other on; both are times of DDL
    """

    @property
    def table(self) -> str: ...
    @property
    def columns(self) -> tuple[str, ...]: ...
    @property
    def row_start(self) -> int: ...
    @property
    def row_end(self) -> int: ...
