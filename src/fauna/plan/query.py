"""Query plans, and the rows that a run reads."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.ir.expressions import ParamSource
from fauna.plan.distribution import Distribution
from fauna.plan.parameters import ShardStatement, Supply, value_of
from fauna.plan.required_privileges import NO_REQUIRED_PRIVILEGES, RequiredPrivileges
from fauna.shard.shard import TableAccess
from fauna.sqltypes import ResultColumn, Stored


@dataclass(frozen=True, slots=True)
class AccessRule:
    """A table a statement reads; low and high bound the rowids, when the statement fixes them.  key: see `TableAccess`."""

    table: str
    low: ParamSource | None = None
    high: ParamSource | None = None
    key: tuple[tuple[str, ParamSource], ...] = ()


def accesses(rules: Sequence[AccessRule]) -> Callable[[Sequence[Stored], Supply], list[TableAccess]]:
    """Return a function that computes the rows read from a run's arguments."""
    if not any(r.low is not None or r.high is not None or r.key for r in rules):
        fixed = [TableAccess(r.table) for r in rules]
        return lambda args, supply: fixed
    makers = [(r.table, value_of(r.low) if r.low else None, value_of(r.high) if r.high else None, r.low == r.high) for r in rules]
    keys = [[(column, value_of(source)) for column, source in r.key] for r in rules]

    def build(args: Sequence[Stored], supply: Supply) -> list[TableAccess]:
        out = []
        for at, (table, low, high, same) in enumerate(makers):
            if keys[at]:
                values = [(column, value(args, supply)) for column, value in keys[at]]
                out.append(TableAccess(table, None, None, [(column, n) for column, n in values if isinstance(n, int)]))
                continue
            first = low(args, supply) if low else None
            last = first if same else high(args, supply) if high else None
            if isinstance(first, (int, type(None))) and isinstance(last, (int, type(None))):
                out.append(TableAccess(table, first, last))
            else:
                out.append(TableAccess(table))
        return out

    return build


@dataclass(frozen=True, slots=True)
class SortKey:
    """A sort key.  of_all: maps the texts of column `position` to values that sort like them.  NULL comes first."""

    position: int
    of_all: Callable[[list[str]], Sequence[Any]]
    nullable: bool
    descending: bool


@dataclass(frozen=True, slots=True)
class ShortSort:
    """A query whose result, if short, FaunaDB sorts itself: SQLite would call back for each row's sort key and carry the
    rows through its sorter.  Measured for 100 rows of 120 characters: 65 µs instead of 180.

    statement   the query without ORDER BY and DISTINCT
    in_c        the equivalent `native.library.Sort`, or None
    keys        most significant first; with `distinct` there is one, which is the whole row
    """

    statement: ShardStatement
    keys: tuple[SortKey, ...]
    distinct: bool
    in_c: Any = None


@dataclass(frozen=True, slots=True)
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


@dataclass(frozen=True, slots=True)
class QueryPlan:
    """The plan of a SELECT.

    locking  for FOR UPDATE / SHARE: "WAIT", "NOWAIT", "SKIP LOCKED" or a number of seconds; shared: FOR SHARE
    match    the rows to lock, by table; match_distribution finds those of all tables on several shards
    searched  with `match_distribution`, the conditions that it leaves behind: see `sql.bind.queries.search_conditions`
    locks    the locks of its subqueries, innermost first; `locking` is `INSIDE` if there are no others
    count    SQL_CALC_FOUND_ROWS
    past     it reads only history, which is the same in every transaction
    notes    warnings issued on each run
    offset   computes its OFFSET, if it has one
    in_c     it may run in the C extension: see `sql.bind.queries.fastpath_eligibility`
    has_from one of its SELECTs has a row source
    unique_row    for FOR UPDATE of one row by a unique key, `statement` with the rowid as a further column
    all_locked    its `locks` cover every table that it reads
    may_overflow  it computes in 64 bits what may need more; a run then raises NarrowOverflow or Overflow to get a wider plan
    """

    statement: ShardStatement
    columns: tuple[ResultColumn, ...]
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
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
    searched: tuple[LockedRows, ...] = ()
    unique_row: ShardStatement | None = None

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


@dataclass(frozen=True, slots=True)
class InnerLock:
    """A SELECT with a locking clause that is part of a statement: its rows are locked before the statement runs.

    plan     locks them, and gives their rowids in its first columns
    aliases  with SKIP LOCKED the SQL alias of the table of each of these columns: the statement reads no other rows there
    """

    plan: QueryPlan
    aliases: tuple[str, ...] = ()
