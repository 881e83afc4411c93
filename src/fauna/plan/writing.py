"""What the plans of INSERT, UPDATE and DELETE are."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.ir.expressions import ParamSource, Slot
from fauna.plan.distribution import Distribution, Route
from fauna.plan.parameters import BuildOne, Parameters, ShardStatement, Supply
from fauna.plan.placement import RowMove, RowPlace, Spread, SpreadKey
from fauna.plan.query import InnerLock
from fauna.plan.references import ChildAction, ParentCheck
from fauna.plan.required_privileges import NO_REQUIRED_PRIVILEGES, RequiredPrivileges
from fauna.shard.shard import Into, TableAccess
from fauna.sqltypes import ResultColumn, Stored


@dataclass(frozen=True, slots=True)
class RowProgram:
    """One row of VALUES: the columns' stored values as parameters; `evaluate` computes them first when an
    expression needs the engine."""

    values: Parameters | None
    evaluate: ShardStatement | None
    distribution: Distribution | None = None
    reads_target: bool = False  # it has to see the rows before it
    assigns: bool = False  # it may set user variables


@dataclass(frozen=True, slots=True)
class PointWrite:
    """How to write the one row that a statement fixes by its rowid, in a table without triggers, checks and other unique keys.

    table     its name on the shards
    rowid     the row's number; anything but an int: the statement fixes none after all
    key       where that comes from
    select    finds the row: for UPDATE whether it changes, then its new values; for INSERT and DELETE anything
    write     does it, given the new values, then (except INSERT) the rowid
    required  positions among the values that may not be NULL
    shard_of  the shard, given a tuple of the row's number; None: the first
    given     the arguments that a column is set to, if nothing but an assignment is made of them
    """

    table: str
    rowid: BuildOne
    key: ParamSource
    select: ShardStatement
    write: str
    required: tuple[int, ...] = ()
    shard_of: Callable[[Sequence[Stored]], int] | None = None
    given: tuple[tuple[Slot, Column], ...] = ()


@dataclass(frozen=True, slots=True)
class SelectedRows:
    """The rows of INSERT … SELECT: what is written, behind a column that counts them.

    reads_target   the query reads the table that is written
    is_repeatable  it does, and running it twice gives the same rows and has no other effect
    """

    statement: ShardStatement
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
    reads_target: bool
    distribution: Distribution | None
    is_repeatable: bool


@dataclass(frozen=True, slots=True)
class RowQuery:
    """A query about one row that is being written.  It may read other tables on any shard.

    It takes the statement's arguments, and the row's values by `ROW_VALUE`; the last of those is the rowid."""

    statement: ShardStatement
    distribution: Distribution | None


@dataclass(frozen=True, slots=True)
class ViewCheck:
    """WITH CHECK OPTION: `query` returns a row if the written row is still in the view."""

    schema: str
    view: str
    query: RowQuery


@dataclass(frozen=True, slots=True)
class UpsertByRow:
    """ON DUPLICATE KEY UPDATE as a lookup followed by an INSERT or an UPDATE: for triggers, which have to see both rows before
    anything is written, and for updates that concern other shards.

    finds    of each unique key, in the order in which they count: its columns, and what gives the rows that have its value
    values   what is set: given the new row's values, and the number of the row that is there; a `RowQuery` where
             subqueries may read other shards
    target   how that one is then updated
    returned what RETURNING gives of it, by its number; "": there is no RETURNING
    """

    finds: tuple[tuple[tuple[str, ...], str], ...]
    values: ShardStatement | RowQuery
    target: TargetUpdate
    returned: str


@dataclass(frozen=True, slots=True)
class Upsert:
    """ON DUPLICATE KEY UPDATE.

    sql       as `InsertPlan.insert`, with ON CONFLICT DO UPDATE.  It returns, after what RETURNING asks for, the AUTO_INCREMENT
              column of a table that has one, and the rowid when there are `keys` or `parents`
    params    behind the values of the row
    keys      unique keys of which it sets columns, that have to be looked for on other shards
    parents   foreign keys likewise, that are kept at the query node
    order     all unique keys, the one first whose row is updated when several are taken; nothing where one shard sees to that
    by_row    replaces `sql` where it is set
    """

    sql: str
    params: Parameters
    keys: tuple[SpreadKey, ...]
    parents: tuple[ParentCheck, ...]
    order: tuple[SpreadKey, ...]
    by_row: UpsertByRow | None = None


@dataclass(frozen=True, slots=True)
class Replacement:
    """REPLACE: how the rows go that stand in the way.

    delete      may return of each whether it is the same as the new one; "" if a key has a generated column
    positions   among the values, of its parameters
    finds       the same row by row: see `UpsertByRow`
    """

    delete: str
    positions: tuple[int, ...]
    finds: tuple[tuple[tuple[str, ...], str], ...]


@dataclass(frozen=True, slots=True)
class InsertPlan:
    """INSERT and REPLACE.

    columns     written, in the order of the values
    rows        of VALUES; selected: of a SELECT
    insert      `INSERT INTO t(…) VALUES (?1 … ?n)`, with RETURNING when asked
    auto        position of the AUTO_INCREMENT column among the values, or -1
    place       None: the first shard
    spread_keys   what has to be looked for on other shards; late_keys: whose columns the engine computes
    parents, children   foreign keys that are kept here
    numbers_rows  the hidden row id is one more parameter, right after the values: with several shards the node gives it
    triggered     each row meets triggers; undefaulted: columns that are not given and have no default: NULL, or a
                  number to come, unless a trigger sets them
    """

    table: Table
    columns: tuple[Column, ...]
    rows: tuple[RowProgram, ...]
    selected: SelectedRows | None
    insert: str
    upsert: Upsert | None = None
    replacement: Replacement | None = None
    ignore: bool = False
    auto: int = -1
    returning: tuple[ResultColumn, ...] | None = None
    point: PointWrite | None = None
    notes: tuple[tuple[str, ...], ...] = ()
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    place: RowPlace | None = None
    numbers_rows: bool = False
    spread_keys: tuple[SpreadKey, ...] = ()
    late_keys: tuple[SpreadKey, ...] = ()
    parents: tuple[ParentCheck, ...] = ()
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False
    undefaulted: frozenset[str] = frozenset()
    locks: tuple[InnerLock, ...] = ()
    returned: RowQuery | None = None  # RETURNING with a subquery; `insert` then returns the rowid
    view_check: ViewCheck | None = None
    generated: RowQuery | None = None  # the generated columns of a new row, where its keys are needed before it is written
    policy_check: RowQuery | None = None  # fails for a row that policies refuse as BEFORE triggers have left it

    @property
    def into(self) -> Into | None:
        """What `insert` does, if it only writes a row, and nothing else is written between two: a function may, while it is asked
        for the next."""
        if self.returning is not None or self.requirements.calls or any(column.secret for column in self.columns):
            return None
        names = [column.physical for column in self.columns]
        return Into(self.table.physical, (*names, ROWID) if self.numbers_rows else tuple(names))

    @property
    def is_plain(self) -> bool:
        """Whether it only inserts: no IGNORE, REPLACE, ON DUPLICATE KEY UPDATE, RETURNING, SELECT or triggers."""
        special = self.upsert is not None or self.replacement is not None or self.selected is not None or self.triggered
        return not (self.ignore or special) and self.returning is None and self.view_check is None


@dataclass(frozen=True, slots=True)
class UpdatePlan:
    """UPDATE of one table in one statement: counts come from `um()`, called once per matching row.

    auto      position of the AUTO_INCREMENT column among the assignments, or -1
    preview   selects rowid and new values of `preview_columns` (lower case), to find what broke a unique key
    """

    table: Table
    statement: ShardStatement
    match: ShardStatement
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
    ignore: bool = False
    auto: int = -1
    preview: ShardStatement | None = None
    preview_columns: tuple[str, ...] = ()
    point: PointWrite | None = None
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    spread: Spread = ""
    route: Route | None = None
    notes: tuple[tuple[str, ...], ...] = ()
    locks: tuple[InnerLock, ...] = ()


@dataclass(frozen=True, slots=True)
class TargetUpdate:
    """One table of an UPDATE by rowid.  The select gives, from column `first` on: rowid, new values of `columns`.

    place  where the rows are, as they were; its positions are in what the select gives; None: on the first shard
    move   when columns of the shard key are set
    spread_keys, parents, children   of which columns are set
    triggered   each row meets triggers
    values      computes a row's new values just before it is written; the select then gives the rowid alone
    """

    table: Table
    sql: str
    first: int
    width: int
    columns: tuple[str, ...] = ()
    place: RowPlace | None = None
    move: RowMove | None = None
    spread_keys: tuple[SpreadKey, ...] = ()
    parents: tuple[ParentCheck, ...] = ()
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False
    view_check: ViewCheck | None = None
    values: RowQuery | None = None
    policy_checks: tuple[RowQuery, ...] = ()  # fail for a written row that policies refuse, if BEFORE triggers set columns


@dataclass(frozen=True, slots=True)
class TargetDelete:
    """One table of a DELETE by rowid, which the select gives at `position`."""

    table: Table
    sql: str
    position: int
    place: RowPlace | None = None
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False


@dataclass(frozen=True, slots=True)
class RowwiseUpdatePlan:
    """UPDATE of several tables, or with ORDER BY/LIMIT, subqueries or triggers: rows are found first, then written by rowid.

    match  the rows of one table that are wanted, so that these alone are locked; None: whatever is read, unless
    found_alone   the rows that `select` finds are all that has to be locked; if it `reads_others`, by a worker alone: that one
                  waits for no other worker's rows"""

    select: ShardStatement
    targets: tuple[TargetUpdate, ...]
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
    ignore: bool = False
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    distribution: Distribution | None = None
    notes: tuple[tuple[str, ...], ...] = ()
    match: ShardStatement | None = None
    found_alone: bool = False
    reads_others: bool = False
    locks: tuple[InnerLock, ...] = ()
    is_multi: bool = False  # written with a list of tables


@dataclass(frozen=True, slots=True)
class DeletePlan:
    table: Table
    statement: ShardStatement
    match: ShardStatement
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
    returning: tuple[ResultColumn, ...] | None = None
    ignore: bool = False
    point: PointWrite | None = None
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    spread: Spread = ""
    route: Route | None = None
    locks: tuple[InnerLock, ...] = ()


@dataclass(frozen=True, slots=True)
class RowwiseDeletePlan:
    """DELETE from several tables, or with ORDER BY/LIMIT or triggers: the select gives one rowid per target.

    match, found_alone, reads_others   as above
    returning    of a DELETE from one table; from `returned_from` on the rows have its values
    limit_at     where the rows have the LIMIT, which counts only rows that IGNORE does not skip; -1: `select` applies it
    """

    select: ShardStatement
    targets: tuple[TargetDelete, ...]
    reads: Callable[[Sequence[Stored], Supply], list[TableAccess]]
    ignore: bool = False
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    distribution: Distribution | None = None
    match: ShardStatement | None = None
    returning: tuple[ResultColumn, ...] | None = None
    returned_from: int = 0
    limit_at: int = -1
    found_alone: bool = False
    reads_others: bool = False
    locks: tuple[InnerLock, ...] = ()
    is_multi: bool = False  # written with a list of tables


RowwisePlan = RowwiseUpdatePlan | RowwiseDeletePlan
ChangePlan = UpdatePlan | DeletePlan | RowwisePlan
