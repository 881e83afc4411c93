"""The inputs and outputs of DDL planning."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import field
from typing import TYPE_CHECKING, NamedTuple, Protocol

from fauna.catalog.schema import TEMPORARY_IDS, Catalog, Column, ScriptLine, Secret, Table
from fauna.errors import CONDITIONS
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.parser.ast.accounts import AccountName
from fauna.plan.context import Warning_
from fauna.sql.fulltext.words import Rules
from fauna.sqltypes import DEFAULT_COLLATION, SqlType, Stored

if TYPE_CHECKING:
    from fauna.shard.shadow import ShadowPlan

Temporaries = Mapping[tuple[str, str], Table]
STRICT_MODES = frozenset({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"})


class SelectedColumn(NamedTuple):
    """A result column of the query in CREATE TABLE … SELECT or CREATE VIEW.

    form    see `sql.bind.expressions.forms`
    secret  the encryption of the selected column, so that a copy does not store its values in plain text
    origin  the table column, if the item is a plain column reference
    """

    name: str
    sql_type: SqlType
    nullable: bool
    form: str
    secret: Secret = ""
    origin: Column | None = None


@immutable
class DefinerPrivileges:
    """Callbacks for the privilege checks and account lookups that DDL planning needs.

    must_govern           raises an error unless the session may manage the table's row policies
    grantee               resolves a name in a policy's TO clause to an existing account or role
    must_have_master_key  raises an error if there is no master key for column encryption
    may_decrypt           tells whether the session may read a column's plaintext, given its database, table and name
    could_decrypt         tells the same for the session with any of its account's roles
    """

    must_govern: Callable[[Table], None] = lambda table: None
    grantee: Callable[[AccountName], tuple[str, str]] = lambda name: name
    must_have_master_key: Callable[[], object] = lambda: None
    may_decrypt: Callable[[str, str, str], bool] = lambda database, table, column: True
    could_decrypt: Callable[[str, str, str], bool] = lambda database, table, column: True


class HiddenRowIds(Protocol):
    """An allocator of hidden row ids; see `execute.row_ids.RowIds`."""

    def take_for_rows(self, table: Table, of: Table) -> int | None: ...
    def advance_past(self, table: Table, other: Table) -> None: ...


def _no_value(expr: ast.Expr) -> tuple[SqlType, Stored]:
    raise AssertionError("the definition has no expressions")


@immutable
class DdlContext:
    """The session state and the SQL-layer functions that DDL planning needs.

    compile_expression  (table, deterministic expr) -> SQLite text over physical column names, and its type
    deparse             returns MariaDB's normalized text of an expression
    parse_expression    the inverse of `deparse`
    convert_constant    returns the stored value of a constant for a column type and name; raises if it does not fit
    store_expression    (source type, target type, SQLite text, column) -> SQLite text that converts like a strict assignment
    select_columns      returns the columns of a query
    evaluate            returns the type and value of an expression without column references
    character_set_client, collation_connection  the settings that views and procedures record
    time_zone           the session's time zone
    auto_increment      the session's auto_increment_increment and auto_increment_offset
    compile_for_column  like compile_expression, for a generated column, or for a default that fills existing rows
    compile_key_part    like compile_expression, for a functional index, whose values must suit every session
    now_utc, now_local  'YYYY-MM-DD HH:MM:SS.ffffff'
    temporaries         the session's temporary tables
    temporary_id        returns an id for a new temporary table from TEMPORARY_IDS, which no catalog contains
    is_cheap_to_copy    tells whether copying a table costs less than SQLite's ADD COLUMN, which rereads the whole schema
    drops_instantly     DROP COLUMN may leave a column in SQLite's table
    must_be_setting     raises error 1193 for an unknown system variable
    words               the tokenizer rules for new full-text indexes; ngram: for those WITH PARSER ngram
    row_ids             allocates row ids for tables that span several shards
    copy_id             the id that online DDL has reserved for the rebuilt or new table, or 0
    of_server           the server itself issues the statement, and may change system databases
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
    compile_for_column: Callable[[Table, ast.Expr, Column], tuple[str, SqlType]] | None = field(default=None, kw_only=True)
    compile_key_part: Callable[[Table, ast.Expr], tuple[str, SqlType]] | None = field(default=None, kw_only=True)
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
    drops_instantly: bool = field(default=False, kw_only=True)
    on_cluster: bool = field(default=False, kw_only=True)
    of_server: bool = False
    must_be_setting: Callable[[str], object] = lambda name: None
    words: Callable[[], Rules] = lambda: Rules("", ngram=2)
    evaluate: Callable[[ast.Expr], tuple[SqlType, Stored]] = _no_value
    row_ids: HiddenRowIds | None = None
    copy_id: int = 0

    @property
    def strict(self) -> bool:
        return bool(STRICT_MODES & self.sql_mode)


@immutable
class OrderedCopy:
    """A copy of `old` to the table with the id `copy`, whose order matters if a row meets the SQLite `condition`."""

    old: Table
    copy: int
    condition: str


class OnlineCopy(NamedTuple):
    """The part of a script that reads all rows of `source`.  `shadow` plans a shadow table for it, given that table's id."""

    source: Table
    shadow: Callable[[int], ShadowPlan]


@immutable
class DdlPlan:
    """The plan of a DDL statement.

    catalog        the next catalog; the same object if nothing changes (IF NOT EXISTS)
    script         SQLite statements to run in order, in one transaction on each shard
    warnings       warnings to add to the session
    fill           for CREATE TABLE … SELECT, the INSERT to run after the script in the same transaction
    temporaries    the session's temporary tables afterwards
    commits        whether the statement commits the open transaction (not for temporary tables)
    database       the new current database; None if it was dropped
    affected_rows  the count for the client; if count_rows is set, that query supplies it after the script
    hashes         the script hashes a column's values
    ordered_copy   the script copies a table with a result that depends on the order of its rows
    online         the work that can be done before the script, while clients write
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
    online: OnlineCopy | None = None


class Notes:
    """The warnings of one statement, gathered while it is planned."""

    def __init__(self) -> None:
        self.items: list[Warning_] = []

    def add(self, condition: str, *args: object, level: str = "Note") -> None:
        errno, _, template = CONDITIONS[condition]
        self.items.append(Warning_(level, errno, template.format(*args)))
