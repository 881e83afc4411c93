"""The session and server state that information_schema reads."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.access.acl import NOBODY, AclSnapshot
from fauna.access.privileges import GrantedPrivileges, RequiredPrivilege
from fauna.access.visibility import on_column, sees_all_routines, sees_all_tables, sees_column, sees_constraints
from fauna.catalog.events import Event
from fauna.catalog.schema import Catalog, Column, Procedure, Table, View
from fauna.nodes import immutable
from fauna.sql.information_schema.name_filters import ALL, Names, Wanted
from fauna.sqltypes import Row, SqlType, Stored

if TYPE_CHECKING:
    from fauna.sql.information_schema.open_transactions import OpenTransaction

COUNTED: Final = frozenset({"TABLE_ROWS", "AVG_ROW_LENGTH", "DATA_LENGTH", "INDEX_LENGTH", "CARDINALITY"})
"""The columns that are told from the tables' own rows."""
NUMBERED: Final = "AUTO_INCREMENT"
"""The column that is told from what the shards have given out."""


@immutable
class TableStatistics:
    """Estimates: rows, bytes of the table and of its indexes."""

    rows: int = 0
    data_bytes: int = 16384
    index_bytes: int = 0


@immutable
class Process:
    """A connection, for PROCESSLIST."""

    id: int
    user: str
    host: str
    database: str | None
    command: str = "Sleep"
    time_s: int = 0
    state: str = ""
    info: str | None = None
    time_ms: float = 0.0
    progress: float = 0.0  # percent


@immutable
class SystemVariable:
    """A row of SYSTEM_VARIABLES; scope is 'GLOBAL', 'SESSION' or 'SESSION ONLY'."""

    name: str
    session_value: str | None
    global_value: str | None
    default: str | None = None
    scope: str = "SESSION"
    type: str = "VARCHAR"
    help: str = ""
    read_only: bool = False


ALL_ON_COLUMN: Final = "select,insert,update,references"


def _no_statistics(table: Table) -> TableStatistics:
    return TableStatistics()


def _no_rows(table: Table) -> Mapping[tuple[int, int], int]:
    return {}


def _no_number(table: Table) -> int:
    return 0


def _nothing(scope: str) -> Iterable[tuple[str, str]]:
    return ()


@immutable
class InfoContext:
    """The session and server state from which information_schema rows are computed.

    catalog              the session's view, including its temporary tables
    statistics           returns a table's statistics; called once per table
    now                  'YYYY-MM-DD HH:MM:SS'
    next_auto_increment  returns a table's next AUTO_INCREMENT value; 0 if unknown
    variables, status    (scope 'GLOBAL' or 'SESSION') -> (name, value) pairs, in any order; None for a lost insert id
    processes            the connections that the user may see
    user_variables       the session's user variables: name, type, value
    user, role           the session's account and its active role
    acl                  all accounts and roles
    wanted               a hint at the rows needed; other rows may be produced too
    names_of             returns a catalog's name index, which may be cached
    granted_privileges   the privileges of the session; None means all
    is_hidden            tells whether a database of this name exists but is not in `catalog`
    last_executed        returns an event's last run since the server started
    transactions         the open transactions
    partition_rows       a table's row counts, by partition and subpartition position
    view_columns         returns a view's present columns
    for_mysqldump        `mysql` is listed, and empty: MySQL's mysqldump --all-databases dumps nothing until it finds that name
    innodb_rows          returns the rows of one of `innodb.OF_DATA_NODES`
    """

    catalog: Catalog
    user: tuple[str, str] = ("root", "localhost")
    database: str | None = None
    statistics: Callable[[Table], TableStatistics] = _no_statistics
    variables: Callable[[str], Iterable[tuple[str, str | None]]] = _nothing
    status: Callable[[str], Iterable[tuple[str, str]]] = _nothing
    system_variables: Callable[[], Iterable[SystemVariable]] = lambda: ()
    processes: Callable[[], Iterable[Process]] = lambda: ()
    acl: AclSnapshot = NOBODY
    role: str = ""
    now: Callable[[], str] = lambda: "1970-01-01 00:00:00"
    server_version: str = "10.11.14-MariaDB-FaunaDB"
    wanted: Wanted = ALL
    next_auto_increment: Callable[[Table], int] = _no_number
    names_of: Callable[[Catalog], Names] = Names
    granted_privileges: GrantedPrivileges | None = None
    is_hidden: Callable[[str], bool] = lambda name: False
    last_executed: Callable[[Event], str | None] = lambda event: None
    user_variables: Callable[[], Iterable[tuple[str, SqlType, Stored]]] = lambda: ()
    transactions: Callable[[], Iterable[OpenTransaction]] = lambda: ()
    partition_rows: Callable[[Table], Mapping[tuple[int, int], int]] = _no_rows
    view_columns: Callable[[View], tuple[Column, ...]] = lambda view: view.result_columns
    time_zone: str = "UTC"
    for_mysqldump: bool = False
    innodb_rows: Callable[[str], Iterable[Row]] = lambda name: ()

    @property
    def sees_accounts(self) -> bool:
        """Return whether the session may see other accounts."""
        return self.granted_privileges is None or not self.granted_privileges.lacks(RequiredPrivilege("SELECT", "mysql"))

    def sees_processes(self) -> bool:
        """Return whether the session may see the activity of other accounts."""
        return self.granted_privileges is None or not self.granted_privileges.lacks(RequiredPrivilege("PROCESS"))

    def narrowed(self, wanted: Wanted, columns: Collection[str]) -> InfoContext:
        """Narrow the context to `wanted`.  Of the COUNTED and NUMBERED columns, only those in `columns` are computed."""
        return replace(
            self,
            wanted=wanted,
            statistics=_no_statistics if COUNTED.isdisjoint(columns) else self.statistics,
            partition_rows=_no_rows if COUNTED.isdisjoint(columns) else self.partition_rows,
            next_auto_increment=self.next_auto_increment if NUMBERED in columns else _no_number,
        )

    def sees_body(self, procedure: Procedure) -> bool:
        """Return whether the session may see a routine's body: as its definer, or with the privilege to see all routines."""
        if self.granted_privileges is None or sees_all_routines(self.granted_privileges):
            return True
        definer = self.acl.definer(procedure.definer)
        return definer is not None and definer.name == self.user

    def sees_text(self, view: View) -> bool:
        requirements = [RequiredPrivilege(privilege, view.schema, view.name, ()) for privilege in ("SELECT", "SHOW VIEW")]
        return self.granted_privileges is None or self.granted_privileges.first_lacking(requirements) is None

    def sees_key(self, schema: str, table: str, columns: Iterable[str]) -> bool:
        """Return whether the session may see a key, which needs a privilege on each of its columns."""
        return self.granted_privileges is None or all(
            sees_column(self.granted_privileges, schema, table, column) for column in columns
        )

    def sees_constraints(self, schema: str, table: str) -> bool:
        return self.granted_privileges is None or sees_constraints(self.granted_privileges, schema, table)

    def sees_checks(self, schema: str) -> bool:
        return self.granted_privileges is None or sees_all_tables(self.granted_privileges, schema)

    def on_column(self, schema: str, table: str, column: str) -> str:
        """Return the privileges on a column as COLUMNS and SHOW FULL COLUMNS list them; "" if the column is hidden."""
        if self.granted_privileges is None:
            return ALL_ON_COLUMN
        return ",".join(on_column(self.granted_privileges, schema, table, column)).lower()

    @property
    def names(self) -> Names:
        """Return the catalog's name indexes."""
        return self.names_of(self.catalog)
