"""What planning a DDL statement is given and what it gives."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from fauna.catalog.schema import TEMPORARY_IDS, Catalog, Column, ScriptLine, Secret, Table
from fauna.errors import CONDITIONS
from fauna.parser import ast
from fauna.parser.ast.accounts import AccountName
from fauna.plan.context import Warning_
from fauna.sql.fulltext.words import Rules
from fauna.sqltypes import DEFAULT_COLLATION, SqlType, Stored

Temporaries = Mapping[tuple[str, str], Table]
STRICT_MODES = frozenset({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"})


class SelectedColumn(NamedTuple):
    """form    see `sql.bind.forms`
    secret  of a table's ENCRYPTED column: a copy is not to have in plain text what was encrypted
    origin  the table's column, if that is what is selected
    """

    name: str
    sql_type: SqlType
    nullable: bool
    form: str
    secret: Secret = ""
    origin: Column | None = None


@dataclass(frozen=True, slots=True)
class DefinerPrivileges:
    """What the session may do to a table besides changing it, and who it may name.

    must_govern         raises for who may not decide about the row policies of a table
    grantee             the account or the role that a policy's TO names, which exists
    must_have_master_key  raises when there is none to encrypt a column with
    may_decrypt         whether the session may see what a column holds, given its database, table and name
    """

    must_govern: Callable[[Table], None] = lambda table: None
    grantee: Callable[[AccountName], tuple[str, str]] = lambda name: name
    must_have_master_key: Callable[[], object] = lambda: None
    may_decrypt: Callable[[str, str, str], bool] = lambda database, table, column: True


class HiddenRowIds(Protocol):
    """See `execute.row_ids.RowIds`."""

    def take_for_rows(self, table: Table, of: Table) -> int | None: ...
    def go_past(self, table: Table, other: Table) -> None: ...


def _no_value(expr: ast.Expr) -> tuple[SqlType, Stored]:
    raise AssertionError("the definition has no expressions")


@dataclass(frozen=True, slots=True)
class DdlContext:
    """What planning may know of the session, and the functions of the SQL layer that it needs (the catalog is below
    that layer, so they are handed in).

    compile_expression  (table, expr) -> SQLite text over the table's physical column names, and its type; only
                        deterministic expressions
    deparse             MariaDB's normalised text of an expression
    parse_expression    the way back
    convert_constant    stored form of a constant as a value of a column of that type and name; raises when it does not fit
    store_expression    (source type, target type, SQLite text, column) -> SQLite text that converts, raising as an
                        assignment in strict mode does
    select_columns      of a query
    evaluate            type and value of an expression that names no column
    character_set_client, collation_connection  which views and procedures keep
    time_zone           the session's
    auto_increment      the session's auto_increment_increment and auto_increment_offset
    compile_instant     as compile_expression, for a TIMESTAMP column: a value of that type is in UTC
    compile_default     (table, default, for a TIMESTAMP column) -> text that fills existing rows; NOW() becomes a constant
    now_utc, now_local  'YYYY-MM-DD HH:MM:SS.ffffff'
    temporaries         the session's temporary tables
    temporary_id        a number for a new one, from TEMPORARY_IDS: unlike other ids it is in no catalog
    is_cheap_to_copy    whether a table's rows are so few, and definitions so many, that a copy costs less than what SQLite does
                        to add a column: it reads every definition there is again
    must_be_setting     error 1193 for a name that no system variable has
    words               how new full-text indexes cut texts; ngram: for those WITH PARSER ngram
    row_ids             who numbers the rows of tables that are on several shards
    of_server           it is the server itself that defines: also in the databases that are its own
    """

    database: str | None
    compile_expression: Callable[[Table, ast.Expr], tuple[str, SqlType]]
    deparse: Callable[[ast.Expr], str]
    parse_expression: Callable[[str], ast.Expr]
    convert_constant: Callable[[ast.Expr, SqlType, str], Stored]
    store_expression: Callable[[SqlType, SqlType, str, str], str]
    select_columns: Callable[[ast.Query], Sequence[SelectedColumn]]
    sql_mode: frozenset[str] = STRICT_MODES
    time_zone: str = field(default="UTC", kw_only=True)
    auto_increment: tuple[int, int] = field(default=(1, 1), kw_only=True)
    compile_instant: Callable[[Table, ast.Expr], tuple[str, SqlType]] | None = field(default=None, kw_only=True)
    compile_default: Callable[[Table, ast.Expr, bool], tuple[str, SqlType]] | None = field(default=None, kw_only=True)
    now_utc: str = "1970-01-01 00:00:00.000000"
    now_local: str = ""
    foreign_key_checks: bool = True
    collation_server: str = field(default=DEFAULT_COLLATION, kw_only=True)
    engine: str = field(default="InnoDB", kw_only=True)
    temporary_engine: str | None = field(default=None, kw_only=True)
    definer_privileges: DefinerPrivileges = DefinerPrivileges()
    character_set_client: str = "utf8mb4"
    collation_connection: str = DEFAULT_COLLATION
    user: tuple[str, str] = ("root", "localhost")
    temporaries: Temporaries = field(default_factory=dict)
    temporary_id: Callable[[], int] = lambda: TEMPORARY_IDS + secrets.randbits(48)
    is_cheap_to_copy: Callable[[Table], bool] = lambda table: False
    of_server: bool = False
    must_be_setting: Callable[[str], object] = lambda name: None
    words: Callable[[], Rules] = lambda: Rules("", ngram=2)
    evaluate: Callable[[ast.Expr], tuple[SqlType, Stored]] = _no_value
    row_ids: HiddenRowIds | None = None

    @property
    def strict(self) -> bool:
        return bool(STRICT_MODES & self.sql_mode)


@dataclass(frozen=True, slots=True)
class OrderedCopy:
    """`old` is copied to the table with the id `copy`.  The order matters if a row meets `condition`, which is SQLite text."""

    old: Table
    copy: int
    condition: str


@dataclass(frozen=True, slots=True)
class DdlPlan:
    """catalog      the next catalog; the same object when nothing changes (IF NOT EXISTS)
    script          SQLite statements, to run in order in one transaction on each shard
    warnings        for the session's list
    fill            CREATE TABLE … SELECT: the INSERT to run after the script, in the same transaction
    temporaries     the session's temporary tables afterwards
    commits         whether the statement commits the open transaction (not for temporary tables)
    database        what USE should become: None after the current database was dropped
    affected_rows   for the client; when count_rows is not empty, what that query gives after the script has run
    hashes          the script hashes what is in a column
    ordered_copy    the script copies a table with a result that depends on the order of its rows
    """

    catalog: Catalog
    script: tuple[ScriptLine, ...] = ()
    warnings: tuple[Warning_, ...] = ()
    fill: ast.Insert | None = None
    temporaries: Temporaries = field(default_factory=dict)
    commits: bool = True
    database: str | None = None
    affected_rows: int = 0
    count_rows: str = ""
    hashes: bool = False
    ordered_copy: OrderedCopy | None = None


class Notes:
    """The warnings of one statement, gathered while it is planned."""

    def __init__(self) -> None:
        self.items: list[Warning_] = []

    def add(self, condition: str, *args: object, level: str = "Note") -> None:
        errno, _, template = CONDITIONS[condition]
        self.items.append(Warning_(level, errno, template.format(*args)))
