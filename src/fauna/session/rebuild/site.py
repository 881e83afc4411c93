"""The interface through which a rebuild reads the present, stages tables and installs them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from fauna.catalog.schema import Catalog, Table
from fauna.catalog.schema import Sequence as SqlSequence
from fauna.catalog.sqlite.columns import ROWID
from fauna.ddl.rebuild.goal import Goal, Version
from fauna.result import Result
from fauna.sqltypes import Row

Batches = Iterator[Sequence[Row]]
"""Rows with the values of `stored_names`."""


def stored_names(table: Table) -> list[str]:
    """Return the physical names of a row's values: its hidden id if it has one, and all columns that are not VIRTUAL."""
    return [
        *[ROWID] * (table.rowid_column is None),
        *[each.physical for each in table.columns if each.stored or not each.generated],
    ]


class Counters(NamedTuple):
    """The next values of a goal's new tables and sequences, by id.  A sequence also has its number of cycles."""

    tables: Mapping[int, int]
    sequences: Mapping[int, tuple[int, int]]


class Site(Protocol):
    """One statement's work on a deployment.  What it has staged or holds is given up when its context ends."""

    @property
    def catalog(self) -> Catalog:
        """The catalog on which the statement is planned."""
        ...

    def hold(self, tables: Iterable[Table]) -> None:
        """Wait for the writers of present tables, and keep new ones waiting until the end."""
        ...

    def past_rows(self, version: Version) -> Batches: ...
    def present_rows(self, table: Table) -> Batches: ...
    def is_unwritten(self, version: Version) -> bool:
        """Return True if it is quick to tell that no commit has changed a present table's rows since."""
        ...

    def past_counter(self, version: Version) -> int: ...
    def present_counter(self, table: Table) -> int: ...
    def sequence_value(self, sequence: SqlSequence) -> tuple[int, int] | None:
        """Return a sequence's present or last value with its cycles, or None if that is not on record."""
        ...

    def begin(self, goal: Goal) -> None:
        """Prepare for `fill`.  Raise InterruptedByDdl if the goal must be planned again."""
        ...

    def fill(self, table: Table, rows: Batches) -> None: ...
    def install(self, goal: Goal, counters: Counters) -> Result:
        """Commit the goal, and return an empty result that carries the commit."""
        ...
