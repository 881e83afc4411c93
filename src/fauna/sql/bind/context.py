"""The bind context: everything that binding may know about the catalog and the session."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import field

from fauna.access.subjects import Subject
from fauna.catalog.schema import Catalog, Table
from fauna.ir.expressions import BoundQuery, Typed
from fauna.nodes import immutable, mutable, replace
from fauna.parser import ast
from fauna.plan.compiler import Compiler
from fauna.plan.program_functions import ProgramFunction
from fauna.sql.bind.queries.locking_parts import LockingParts
from fauna.sql.bind.queries.searched_columns import SearchedColumns
from fauna.sql.bind.queries.times import Period, Times
from fauna.sql.bind.security.required_privileges import PrivilegeCollector
from fauna.sql.bind.trace import Trace
from fauna.sql.bind.used_variables import SystemVariables, UserVariables
from fauna.sql.functions.settings import DEFAULT_SETTINGS, FunctionSettings
from fauna.sqltypes import DEFAULT_COLLATION, ResultColumn, SqlType, Stored


@immutable
class SessionScope:
    """The part of a session's state that decides what a statement means; a plan is valid for one such scope.

    time_zone  canonical: 'UTC' whenever the zone never differs from it
    as_of      whether system_versioning_asof is set; its value is an argument of the plan
    client     character_set_client
    functions  the variables that functions depend on
    subject    the reader, if there are row policies
    """

    database: str | None = None
    sql_mode: frozenset[str] = frozenset()
    collation: str = DEFAULT_COLLATION
    time_zone: str = "UTC"
    div_precision_increment: int = 4
    found_rows: bool = False
    select_limit: int | None = None
    as_of: bool = False
    safe_updates: bool = False
    max_join_size: int | None = None
    version: str = ""
    client: str = "utf8mb4"
    subject: Subject | None = None
    functions: FunctionSettings = DEFAULT_SETTINGS
    max_allowed_packet: int = 1 << 30

    def for_stored_text(self, collation: str = DEFAULT_COLLATION) -> SessionScope:
        """Return the scope for the text of a view or a default, whose literals and patterns mean the same in every session."""
        return replace(self, collation=collation, sql_mode=self.sql_mode - {"NO_BACKSLASH_ESCAPES"})


class ListOutOfPlace(Exception):
    """The signal that a list was normalized into one literal but each constant matters, so the text must be parsed in full."""


class SlotTypes:
    """The types of a statement's arguments: normalized literals by index, then markers.

    lists: the literals that are whole lists.  exposed: see `literal_widths`.
    """

    __slots__ = ("exposed", "lists", "literals", "markers", "pinned", "used")

    def __init__(
        self, markers: Sequence[SqlType] = (), *, normalized: bool = False, lists: frozenset[int] = frozenset(),
        exposed: frozenset[int] = frozenset(),
    ) -> None:  # fmt: skip
        self.exposed = exposed
        self.markers = tuple(markers)
        self.literals = normalized
        self.lists = lists
        self.pinned: set[int] = set()
        self.used: set[int] = set()


@immutable
class RowPolicies:
    """The row policy state of binding.

    subject   the current user, or the definer inside a view; None sees all rows
    applying  ids of the tables whose row policies are being bound
    locked    this is the text of a view that a locking read names
    latest    while policies are applied to history, the period that their subqueries read
    """

    subject: Subject | None = None
    applying: tuple[int, ...] = ()
    locked: bool = False
    latest: Period | None = None


@immutable
class DeferredCheck:
    """A policy check that has to wait for BEFORE triggers: see `policy_checks`.

    needed, policies  of the account in whose name the table is written
    seen              the new row must be visible, too"""

    table_id: int
    command: str
    needed: PrivilegeCollector
    policies: RowPolicies
    seen: bool
    replaces: bool = False


@immutable
class RebindOptions:
    """Options for binding again, which a run of the first plan has shown to be necessary.

    wide              decimals are computed in 28 bytes from the start, because 64 bits overflowed
    constants_by_row  assigned constants, and those in CASE, IF and COALESCE, are converted per row, because one of them gives
                      a warning or an error
    """

    wide: bool = False
    constants_by_row: bool = False


@mutable
class BindContext:
    """The inputs of binding one statement, and the information collected meanwhile.

    catalog          a snapshot
    scope            see SessionScope
    slots            the statement's arguments
    parse_view       parses a view's text into its query; supplied by the caller
    info_tables      information_schema and fauna tables: (schema, name) -> columns
    users, system    user variables and system variables
    times            the times that tables are read as of
    compiler         the engine's SQL compiler
    again            see RebindOptions
    conditionals     the number of CASE, IF and COALESCE around the current expression
    statement        the statement being bound; None for a standalone expression
    tables           filled while binding: SQL alias -> table and the name that the statement gives it
    notes            filled while binding: warnings for each run, as conditions with their arguments
    needed           filled while binding: the required privileges
    policies         see RowPolicies
    program          functions of the program that embeds the database, by upper-case name
    evaluate         computes an expression of literals and variables; None without a session
    guards           filled while binding: the number of row policy conditions
    deferred_checks  filled while binding: see DeferredCheck
    locking          filled while binding: see LockingParts
    searched         filled while binding: see SearchedColumns
    remote           the tables are virtual tables over MariaDB: they have no indexes, upsert or RETURNING in SQLite
    measured         rows that are read are counted, for ANALYZE
    packs_lists      a long IN list may become one parameter; a table's definition cannot have parameters
    trace            filled while binding, if the caller gives one
    """

    catalog: Catalog
    scope: SessionScope
    slots: SlotTypes
    parse_view: Callable[[str], ast.Query]
    info_tables: Mapping[tuple[str, str], Sequence[ResultColumn]]
    users: UserVariables
    system: SystemVariables
    times: Times
    compiler: Compiler
    again: RebindOptions = RebindOptions()
    volatile: bool = False  # set when the plan must not be reused (user variables, sequences)
    sets_insert_id: bool | None = None  # the statement calls LAST_INSERT_ID(n); None until that matters
    limited: dict[str, BoundQuery] = field(default_factory=dict)  # by derived table alias: the query whose LIMIT is inside it
    word_counts: dict[tuple[str, str, Typed], Typed] = field(default_factory=dict)  # by index, mode and search
    alias_count: int = 0
    view_depth: int = 0
    statement: ast.Statement | None = None
    tables: dict[str, tuple[Table, str]] = field(default_factory=dict)
    notes: list[tuple[str, ...]] = field(default_factory=list)
    conditionals: int = 0
    needed: PrivilegeCollector = field(default_factory=PrivilegeCollector)
    policies: RowPolicies = RowPolicies()
    guards: int = 0
    deferred_checks: list[DeferredCheck] = field(default_factory=list)
    locking: LockingParts = field(default_factory=LockingParts)
    measured: bool = False
    packs_lists: bool = True
    remote: bool = False
    program: Mapping[str, ProgramFunction] = field(default_factory=dict)
    evaluate: Callable[[ast.Expr], Stored] | None = None
    searched: SearchedColumns = field(default_factory=SearchedColumns)
    trace: Trace | None = None
    row_count: Callable[[Table], int] = lambda table: 0  # an estimate, for max_join_size

    def new_alias(self) -> str:
        self.alias_count += 1
        return f"a{self.alias_count}"
