"""Query plans."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import field
from typing import Any, Final

from fauna.nodes import immutable
from fauna.plan.distribution import Distribution
from fauna.plan.merge import SortKey
from fauna.plan.parameters import ShardStatement, Supply
from fauna.plan.required_privileges import NO_REQUIRED_PRIVILEGES, RequiredPrivileges
from fauna.sqltypes import ResultColumn, Stored


@immutable
class ShortSort:
    """A query whose result, if short, FaunaDB sorts itself: SQLite would call back for each row's sort key and carry the
    rows through its sorter.  Measured for 100 rows of 120 characters: 65 µs instead of 180.

    statement   the query without ORDER BY and DISTINCT
    in_c        the equivalent `native.library.Sort`, for rows that C encodes as packets
    keys        most significant first; with `distinct` there is one, which is the whole row
    """

    statement: ShardStatement
    keys: tuple[SortKey, ...]
    distinct: bool
    in_c: Any


@immutable
class LockedRows:
    """The rows of a table that a locking read locks.  `find` selects their rowids in its first column; with several shards
    it selects those of all tables, in order.

    are_first_rows  with several shards: the query has a LIMIT, and reads this one table without a join
    """

    find: ShardStatement
    table: str
    are_first_rows: bool = False


INSIDE: Final = "INSIDE"
SKIP_LOCKED: Final = "SKIP LOCKED"
TAKEN: Final = "taken:"
"""The prefix, before a table's SQL alias, of the session value with the rowids that an `InnerLock` has locked there."""


@immutable
class QueryPlan:
    """The plan of a SELECT.

    locking  for FOR UPDATE / SHARE: "WAIT", "NOWAIT", "SKIP LOCKED" or a number of seconds; shared: FOR SHARE
    match    the rows to lock, by table; match_distribution finds those of all tables on several shards
    locks    the locks of its subqueries, innermost first; `locking` is `INSIDE` if there are no others
    count    SQL_CALC_FOUND_ROWS
    past     it reads only history, which is the same in every transaction
    notes    warnings issued on each run
    offset   computes its OFFSET, if it has one
    in_c     it may run in the C extension: see `sql.bind.queries.fastpath_eligibility`
    has_from one of its SELECTs has a row source
    all_locked    its `locks` cover every table that it reads
    may_overflow  it computes in 64 bits what may need more; a run then raises NarrowOverflow or Overflow to get a wider plan
    """

    statement: ShardStatement
    columns: tuple[ResultColumn, ...]
    tables: tuple[str, ...]
    locking: str = ""
    match: tuple[LockedRows, ...] = ()
    count: ShardStatement | None = None
    sequences: tuple[int, ...] = ()
    into: tuple[str, ...] = ()
    short_sort: ShortSort | None = None
    distribution: Distribution | None = None
    count_distribution: Distribution | None = None
    past: bool = False
    notes: tuple[tuple[str, ...], ...] = ()
    shared: bool = False
    match_distribution: Distribution | None = None
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    in_c: bool = False
    locks: tuple[InnerLock, ...] = ()
    offset: Callable[[Sequence[Stored], Supply], Stored] | None = None
    has_from: bool = True
    may_overflow: bool = False
    all_locked: bool = False
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen

    @property
    def opens_tables(self) -> bool:
        """Whether MariaDB would open a table for the query, and so clear the last statement's warnings."""
        return self.has_from or self.requirements.calls or bool(self.sequences)

    def found_rows(self, sent: int, args: Sequence[Stored], supply: Supply) -> int:
        """Return FOUND_ROWS() without SQL_CALC_FOUND_ROWS: the rows that were sent, and those that OFFSET skipped before them."""
        if self.offset is None or not sent:
            return sent
        skipped = self.offset(args, supply)
        return sent + skipped if isinstance(skipped, int) else sent


@immutable
class InnerLock:
    """A SELECT with a locking clause that is part of a statement: its rows are locked before the statement runs.

    plan     locks them, and gives their rowids in its first columns
    aliases  with SKIP LOCKED the SQL alias of the table of each of these columns: the statement reads no other rows there
    """

    plan: QueryPlan
    aliases: tuple[str, ...] = ()
