"""The interface of shadow tables, in which online DDL builds a table or its indexes while clients write the original."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from fauna.shard.shard import Params


class ShadowIndex(NamedTuple):
    """A B-tree index of a shadow: its statement, its key as an ORDER BY list, and the names and types of its columns."""

    name: str
    create: str
    order: str
    columns: tuple[tuple[str, str], ...]


class ShadowPlan(NamedTuple):
    """The engine statements of a shadow table.  Each row has the rowid of its source row, if there is a source.

    id, final_id  the number in the names of its objects, and the one that replaces it at the cutover
    source        the physical table that is copied; empty for a `FilledShadow`
    create        the statements that create it with its indexes, the table first
    indexes       those of the indexes that are filled after the rows, in key order
    copy          an INSERT … SELECT of all rows, to which a WHERE clause can be appended; without a source, the INSERT of a row
    row_bytes     an expression for the approximate size of a source row
    is_rebuild    it becomes the new table; otherwise only its indexes are kept, and pass to the source
    skipped       the statements of the DDL script, other than those of `create`, whose work the shadow has done
    rehearsal     statements that meet the errors of the script in its order, but write only tables that they create
    rowid_at      the place of the rowid among the values that a `FilledShadow` is given, or -1 if SQLite assigns it
    is_verbatim   those values are the whole stored row
    """

    id: int
    final_id: int
    source: str
    create: tuple[str, ...]
    indexes: tuple[ShadowIndex, ...]
    copy: str
    row_bytes: str
    is_rebuild: bool
    skipped: frozenset[str]
    rehearsal: tuple[str, ...]
    rowid_at: int = -1
    is_verbatim: bool = False

    @property
    def built(self) -> list[str]:
        """The statements of the DDL script whose objects the shadow supplies."""
        kept = self.create if self.is_rebuild else self.create[1:]
        return [sql.replace(str(self.id), str(self.final_id)) for sql in kept]


class ShadowOutdated(Exception):
    """The source was redefined, or so many of its rows changed at once that their rowids are unknown."""


class RowRejected(Exception):
    """A committed row gave an error or a warning when it was copied."""


class AnyShadow(Protocol):
    """A shadow table on one shard, for one thread.

    copied  the number of rows and index entries written so far, each counted once
    """

    copied: int

    def offer(self) -> None:
        """Have the DDL script of the exclusive transaction use the shadow.  A rollback withdraws the offer."""
        ...

    def close(self) -> None:
        """Drop what a cutover has not taken.  If that is not possible now, the next start does it."""
        ...


class FilledShadow(AnyShadow, Protocol):
    """A new table whose rows the caller supplies."""

    def fill(self, rows: Sequence[Params]) -> None:
        """Insert rows, in short transactions of their own.  After an exception, only `close` may be called."""
        ...


class Shadow(AnyShadow, Protocol):
    """The copy of a table.  After an exception from `step`, only `rehearse` and `close` may be called."""

    @property
    def is_built(self) -> bool:
        """Return whether the shadow has been complete, so that only recent changes are left."""
        ...

    def is_close(self) -> bool:
        """Return whether one batch would bring the shadow up to date.  May raise ShadowOutdated."""
        ...

    def step(self) -> None:
        """Copy one batch in a transaction of its own.  May raise ShadowOutdated or RowRejected."""
        ...

    def rehearse(self) -> None:
        """Run the plan's rehearsal on the latest state, in temporary tables and without a lock, and raise its error if any."""
        ...
