"""Plans of INSERT, UPDATE and DELETE."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import field
from typing import TYPE_CHECKING, Any

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import Typed
from fauna.ir.statements import Delete, Update
from fauna.nodes import immutable
from fauna.plan.distribution import Distribution, Route
from fauna.plan.parameters import Parameters, ShardStatement
from fauna.plan.query import InnerLock
from fauna.plan.required_privileges import NO_REQUIRED_PRIVILEGES, RequiredPrivileges
from fauna.shard.searches import Search
from fauna.sqltypes import ResultColumn, Stored

if TYPE_CHECKING:
    from fauna.plan.placement import CrossShardKey, RowMove, RowPlace, Spread
    from fauna.plan.references import ChildAction, ParentCheck


@immutable
class RowProgram:
    """A row of VALUES: the columns' stored values as parameters; `evaluate` computes them first if an expression needs the
    engine.
    """

    values: Parameters | None
    evaluate: ShardStatement | None
    distribution: Distribution | None = None
    reads_target: bool = False  # it has to see the rows before it
    assigns: bool = False  # it may set user variables
    nodes: tuple[Typed, ...] = ()  # the values, unless a default or a check reads the whole row


@immutable
class SelectedRows:
    """The rows of INSERT … SELECT: a counter column, followed by the values to write.

    reads_target   the query reads the table that is written
    has_effects    running it does more than give rows: it may set a variable, take a named lock or call a stored function
    in_turn        computes that row from one of `statement`, just before it is written
    """

    statement: ShardStatement
    reads_target: bool
    distribution: Distribution | None
    has_effects: bool
    in_turn: InTurn | None = None


@immutable
class RowQuery:
    """A query about one row that is being written.  It may read other tables on any shard.

    It takes the statement's arguments, and the row's values by `ROW_VALUE`; the last of those is the rowid."""

    statement: ShardStatement
    distribution: Distribution | None


@immutable
class InTurn:
    """The values and conditions of a write that are computed just before each row is written: see `sql.bind.writes.in_turn`.

    query     takes the values of a found row from position `first` on; it returns no row if the row fails a condition
    limit_at  the position of the LIMIT, which counts only the rows that pass; -1 if the search for the rows applies it
    """

    query: RowQuery
    first: int
    limit_at: int


@immutable
class ViewCheck:
    """WITH CHECK OPTION: `query` returns a row if the written row is still in the view.

    joined  for an UPDATE of a join view, the positions in the statement's select of the other tables' rowids; `query` takes
            these rowids first, so that it tests the view's row that the statement has matched"""

    schema: str
    view: str
    query: RowQuery
    joined: tuple[int, ...] = ()


@immutable
class UpsertByRow:
    """ON DUPLICATE KEY UPDATE as a lookup followed by an INSERT or an UPDATE: for triggers, which have to see both rows
    before anything is written, and for updates that concern other shards.

    values    computes the assigned values from the new row and the existing rowid; a `RowQuery` if subqueries may read other
              shards
    target    updates the existing row
    returned  selects RETURNING by rowid; "" if there is no RETURNING
    parents   for each of `Upsert.finds`: the foreign keys that the new row must satisfy although it conflicts on that key
    """

    values: ShardStatement | RowQuery
    target: TargetUpdate
    returned: str
    parents: tuple[tuple[ParentCheck, ...], ...]


@immutable
class KeyLookup:
    """The query for the rowids that have a value of a unique key.  columns: its parameters, by lower-case name."""

    columns: tuple[str, ...]
    sql: str
    search: Search


@immutable
class Upsert:
    """ON DUPLICATE KEY UPDATE.

    sql       like `InsertPlan.insert`, with ON CONFLICT DO UPDATE.  After the RETURNING values it returns the AUTO_INCREMENT
              column, if any, and the rowid if there are `keys` or `parents`
    params    follow the values of the row
    searches  returns those of the subqueries in `sql`, for `params` alone
    keys      the updated unique keys that must be checked on other shards
    parents   the updated foreign keys that are enforced above the engine
    order     all unique keys, in the order that decides which conflicting row is updated; empty if one shard decides
    finds     for each unique key, in order of precedence
    by_row    replaces `sql` if set
    """

    sql: str
    params: Parameters
    searches: Callable[[], tuple[Search, ...]]
    keys: tuple[CrossShardKey, ...]
    parents: tuple[ParentCheck, ...]
    order: tuple[CrossShardKey, ...]
    finds: tuple[KeyLookup, ...]
    by_row: UpsertByRow | None = None


@immutable
class Replacement:
    """The deletion of conflicting rows for REPLACE.

    delete      may return for each row whether it equals the new one; "" if a key has a generated column
    positions   the positions of its parameters among the values
    searches    those of `delete` and of `identical`, one for each key
    finds       the row-by-row alternative: see `Upsert`
    identical   where `delete` cannot return anything, the query that does; `delete` then takes only the key's values
    policy_check  fails if row policies protect a conflicting row; it runs once that row is locked
    """

    delete: str
    positions: tuple[int, ...]
    searches: tuple[Search, ...]
    finds: tuple[KeyLookup, ...]
    identical: str = ""
    policy_check: RowQuery | None = None


@immutable
class InsertPlan:
    """The plan of INSERT and REPLACE.

    columns       the written columns, in the order of the values
    rows          the rows of VALUES; selected: those of a SELECT
    insert        `INSERT INTO t(…) VALUES (?1 … ?n)`, with RETURNING if requested
    auto          the position of the AUTO_INCREMENT column among the values, or -1
    place         None for the first shard
    spread_keys   unique keys to check on other shards; late_keys: those whose columns the engine computes
    parents, children   foreign keys that are enforced above the engine
    numbers_rows  the hidden row id is a parameter after the values; with several shards the instance assigns it
    triggered     each row runs triggers
    undefaulted   omitted columns without a default: NULL or a number yet to be generated, unless a trigger sets them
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
    notes: tuple[tuple[str, ...], ...] = ()
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    place: RowPlace | None = None
    numbers_rows: bool = False
    spread_keys: tuple[CrossShardKey, ...] = ()
    late_keys: tuple[CrossShardKey, ...] = ()
    parents: tuple[ParentCheck, ...] = ()
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False
    undefaulted: frozenset[str] = frozenset()
    locks: tuple[InnerLock, ...] = ()
    returned: RowQuery | None = None  # RETURNING with a subquery; `insert` then returns the rowid
    returns_last: bool = False  # RETURNING reads other rows, and so follows the AFTER triggers
    view_check: ViewCheck | None = None
    generated: RowQuery | None = None  # the generated columns of a new row, where its keys are needed before it is written
    policy_check: RowQuery | None = None  # fails for a row that policies refuse as BEFORE triggers have left it
    has_unbounded_cost: bool = False  # writing a row computes a CHECK, a generated column or full-text entries
    echoed: tuple[int, ...] = ()  # RETURNING only repeats the values at these positions; `insert` then returns nothing
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen

    @property
    def reads_back(self) -> bool:
        """Return whether RETURNING needs each row from the engine, so that rows cannot be written in batches."""
        return self.returning is not None and not self.echoed

    def echo(self, row: Sequence[Stored]) -> tuple[Stored, ...]:
        """Return the RETURNING values of a numbered row, for a plan that has `echoed`."""
        return tuple([row[position] for position in self.echoed])

    @property
    def has_independent_rows(self) -> bool:
        """Return whether `insert` only stores its parameters, and a row can be computed before the earlier ones are written."""
        if self.reads_back or self.requirements.calls or self.has_unbounded_cost or any(column.secret for column in self.columns):
            return False
        return self.selected.in_turn is None if self.selected is not None else not any(row.reads_target for row in self.rows)

    @property
    def is_plain(self) -> bool:
        """Return whether it only inserts: no IGNORE, REPLACE, ON DUPLICATE KEY UPDATE, RETURNING, SELECT or triggers."""
        special = self.upsert is not None or self.replacement is not None or self.selected is not None or self.triggered
        return not (self.ignore or special) and self.returning is None and self.view_check is None


@immutable
class UpdatePlan:
    """UPDATE of one table in one statement: counts come from `um()`, called once per matching row.

    auto      position of the AUTO_INCREMENT column among the assignments, or -1
    preview   selects rowid and new values of `preview_columns` (lower case), to find what broke a unique key
    among_rowids  compiles the statement for batches of the rows that `match` has found; None on a cluster
    typed     on a cluster, the typed form of `statement`, from which the row store may write it for MariaDB
    """

    table: Table
    statement: ShardStatement
    match: ShardStatement
    ignore: bool = False
    auto: int = -1
    preview: ShardStatement | None = None
    preview_columns: tuple[str, ...] = ()
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    spread: Spread = ""
    route: Route | None = None
    notes: tuple[tuple[str, ...], ...] = ()
    locks: tuple[InnerLock, ...] = ()
    typed: Update | None = None
    among_rowids: Callable[[], ShardStatement] | None = None
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen


@immutable
class TargetUpdate:
    """A target table of an UPDATE by rowid.  From column `first` on, the select returns the rowid and the new `columns`.

    place       locates the rows before the update, by positions in the select's output; None for the first shard
    move        set if shard key columns are assigned
    spread_keys, parents, children   the keys whose columns are assigned
    triggered   each row runs triggers
    in_turn     computes a row's new values just before it is written, instead of the select
    """

    table: Table
    sql: str
    first: int
    width: int
    columns: tuple[str, ...] = ()
    place: RowPlace | None = None
    move: RowMove | None = None
    spread_keys: tuple[CrossShardKey, ...] = ()
    parents: tuple[ParentCheck, ...] = ()
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False
    view_check: ViewCheck | None = None
    in_turn: InTurn | None = None
    policy_checks: tuple[RowQuery, ...] = ()  # fail for a written row that policies refuse
    carried: tuple[str, ...] = ()  # the `columns` that are written only because a trigger may assign them
    sql_if_assigned: str = ""  # replaces `sql` once a trigger has assigned an ON UPDATE column, which then counts as a change
    needs_old_row: bool = True  # False if the row stays in place, no update is skipped, and its AFTER triggers name only NEW


@immutable
class TargetDelete:
    """A target table of a DELETE by rowid, which the select returns at `position`."""

    table: Table
    sql: str
    position: int
    place: RowPlace | None = None
    children: tuple[ChildAction, ...] = ()
    triggered: bool = False


@immutable
class RowwiseUpdatePlan:
    """UPDATE of several tables, or with ORDER BY/LIMIT, subqueries or triggers: rows are found first, then written by rowid.

    reads_others  the search depends on tables that are neither written nor locked by a subquery
    """

    select: ShardStatement
    targets: tuple[TargetUpdate, ...]
    ignore: bool = False
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    distribution: Distribution | None = None
    notes: tuple[tuple[str, ...], ...] = ()
    reads_others: bool = False
    locks: tuple[InnerLock, ...] = ()
    is_multi: bool = False  # written with a list of tables
    joins: bool = False  # it has several tables, in such a list or in a view
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen


@immutable
class DeletePlan:
    table: Table
    statement: ShardStatement
    match: ShardStatement
    returning: tuple[ResultColumn, ...] | None = None
    ignore: bool = False
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    spread: Spread = ""
    route: Route | None = None
    locks: tuple[InnerLock, ...] = ()
    typed: Delete | None = None  # as in `UpdatePlan`
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen


@immutable
class RowwiseDeletePlan:
    """DELETE from several tables, or with ORDER BY/LIMIT or triggers: the select gives one rowid per target.

    returning    RETURNING of a single-table DELETE; its values start at column `returned_from`
    limit_at     the column with the LIMIT, which counts only rows that IGNORE does not skip; -1 if `select` applies it
    in_turn      tests a row, and computes the values of RETURNING, just before the row is deleted
    """

    select: ShardStatement
    targets: tuple[TargetDelete, ...]
    ignore: bool = False
    sequences: tuple[int, ...] = ()
    requirements: RequiredPrivileges = NO_REQUIRED_PRIVILEGES
    distribution: Distribution | None = None
    returning: tuple[ResultColumn, ...] | None = None
    returned_from: int = 0
    limit_at: int = -1
    locks: tuple[InnerLock, ...] = ()
    is_multi: bool = False  # written with a list of tables
    in_turn: InTurn | None = None
    path: list[Any] = field(default_factory=list, compare=False)  # the function that runs it, once chosen


RowwisePlan = RowwiseUpdatePlan | RowwiseDeletePlan
ChangePlan = UpdatePlan | DeletePlan | RowwisePlan


def has_lax_sources(plan: InsertPlan | ChangePlan) -> bool:
    """Tell whether InnoDB reads a write's sources without locks at READ COMMITTED: in INSERT … SELECT and a one-table UPDATE."""
    if isinstance(plan, InsertPlan):
        return plan.selected is not None
    return isinstance(plan, UpdatePlan) or isinstance(plan, RowwiseUpdatePlan) and not plan.joins
