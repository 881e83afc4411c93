"""Statement classification: the syntax tree decides whether a query node forwards, answers or refuses a statement."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Any, Final

from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.ast import policies as policy_ast
from fauna.parser.ast.events import AlterEvent, CreateEvent
from fauna.parser.ast.partitions import PartitionToTable, TableToPartition
from fauna.parser.ast.routines import AlterRoutine, Compound, GetDiagnostics
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.query import counts_found_rows
from fauna.router.backend.session import COMMIT, DDL, READ, ROLLBACK, WRITE, Command
from fauna.router.references import StatementReferences
from fauna.router.set_statement import must_be_client_settable
from fauna.session.statements.dispatch import KINDS
from fauna.session.system_tables import SYSTEM_SCHEMAS
from fauna.sql.routines.allowed import plain_statements


class RouteKind(Enum):
    """The destination of a statement.

    BACKEND  the primary, as text
    HERE     the query node's local session
    LISTS    the primary if the account may see everything; else the local session, which filters by visibility
    LAST     the destination of the previous statement
    SET, USE, NAMED, KILL, POLICY  both; see `shared_statements`
    """

    BACKEND = "backend"
    HERE = "here"
    LISTS = "lists"
    LAST = "last"
    SET = "set"
    USE = "use"
    NAMED = "named"
    KILL = "kill"
    POLICY = "policy"


class ReadAt(Enum):
    """The server that runs a statement if the client has asked for replica reads.

    PRIMARY   the default, because a replica has none of the session's variables, locks or insert id
    REPLICA   a query that depends only on tables and settings
    PREVIOUS  a query about the previous statement, which only the server that ran it can answer
    """

    PRIMARY = "primary"
    REPLICA = "replica"
    PREVIOUS = "previous"


@dataclass(frozen=True, slots=True)
class Route:
    """The route of a statement.

    command    the properties of the backend command
    variables  user variables that it may set
    leaves     unrestorable state that it creates on its connection, as described to the client when it is lost
    takes      such state that it removes
    defines    the objects that it creates, alters or drops, as `schema_tracker.Named`; None is the session's database
    after      one of these four, or `calls`, is set, so there is work to do after it has run
    written    its text is rewritten before it is sent; see `dialect`
    calls      the procedures that it calls, as (database, name); their bodies are checked for every caller
    locks      the relations that it reads with a locking clause, in the same form
    secured    row policies apply to its tables for this client; see `rewrite.row_security`
    counted    the SHOW STATUS counters of its statements
    read_at    where it runs with replica reads
    """

    way: RouteKind
    command: Command = READ
    variables: tuple[str, ...] = ()
    leaves: tuple[str, ...] = ()
    takes: tuple[str, ...] = ()
    defines: tuple[tuple[str | None, str, str], ...] = ()
    written: bool = False
    calls: tuple[tuple[str | None, str], ...] = ()
    locks: tuple[tuple[str | None, str], ...] = ()
    secured: bool = False
    counted: tuple[str, ...] = ()
    read_at: ReadAt = ReadAt.PRIMARY
    after: bool = field(init=False, default=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "after", bool(self.variables or self.leaves or self.takes or self.defines or self.calls))

    @property
    def is_plain(self) -> bool:
        """Return whether the statement is forwarded unchanged and needs no follow-up work."""
        return self.way is RouteKind.BACKEND and not (self.after or self.written or self.secured)

    @property
    def is_repeatable(self) -> bool:
        """Return whether the statement is a read that changes nothing, not even in its session."""
        return self.read_at is ReadAt.REPLICA


HERE: Final = Route(RouteKind.HERE)
STATUS: Final = Route(RouteKind.HERE)
"""The route of SHOW STATUS, compared by identity: the primary's counters are fetched first."""
_HERE_AFTER_COMMIT: Final = Route(RouteKind.HERE, COMMIT)
_READS: Final = Route(RouteKind.BACKEND)
_WRITES: Final = Route(RouteKind.BACKEND, WRITE)
_LISTS: Final = HERE
_LISTED: Final = frozenset({"information_schema"})
_OF_VALUES: Final = (ast.QueryStatement, ast.Do, ast.SetStatement)
_NAMING_TABLES: Final = (ast.RenameTableTo, PartitionToTable, TableToPartition)
_LOCKS: Final = "locks of GET_LOCK"
_TABLE_LOCKS: Final = "locks of LOCK TABLES"
_SHOWN_HERE: Final = frozenset({
    "GRANTS", "CREATE USER", "CREATE VIEW", "PRIVILEGES", "PROCESSLIST", "VARIABLES", "PLUGINS",
    "PROFILES", "POLICIES", "CREATE POLICY", "ENGINES", "DATABASES",
    "CREATE PROCEDURE", "CREATE FUNCTION",
})  # fmt: skip
# The local session would describe the query node as if it were a data node. Each statement has what to use instead.
_SHOWN_ELSEWHERE: Final = {
    "SLAVE STATUS": "faunadb cluster status", "MASTER STATUS": "faunadb cluster status", "BINARY LOGS": "faunadb backup",
    "ENGINE STATUS": "SHOW GLOBAL STATUS or information_schema.INNODB_TRX",
}  # fmt: skip
_SHOWN_LAST: Final = frozenset({"WARNINGS", "ERRORS", "COUNT WARNINGS", "COUNT ERRORS"})
# Tables of information_schema about accounts, sessions and settings, which the query nodes own.
_INFORMATION_HERE: Final = frozenset({
    "processlist", "user_privileges", "schema_privileges", "table_privileges", "column_privileges", "applicable_roles",
    "enabled_roles", "global_variables", "session_variables", "system_variables", "global_status", "session_status", "schemata",
    "views", "plugins", "engines",
})  # fmt: skip


def route_of(statement: ast.Statement, database: str) -> Route:
    """Return a statement's route; raise error 1235 if a cluster does not support it.

    `database` is the session's database if that is a system schema, else "".
    """
    kind = type(statement)
    if kind in _FIXED:
        return _FIXED[kind]
    special = _SPECIAL.get(kind)
    if special is not None:
        return special(statement, database)
    if isinstance(statement, DDL_STATEMENTS):
        return _definition(statement, database) if getattr(statement, "temporary", False) else _HERE_AFTER_COMMIT
    return _HERE_AFTER_COMMIT if KINDS[kind].ends else HERE


def innermost(statement: ast.Statement) -> ast.Statement:
    """Return the statement that SET STATEMENT … FOR runs, or the statement itself."""
    while isinstance(statement, ast.SetForStatement):
        statement = statement.statement
    return statement


def locks_taken(used: StatementReferences) -> tuple[str, ...]:
    """Return what `Route.leaves` has for a statement that calls GET_LOCK."""
    return (_LOCKS,) if "GET_LOCK" in used.calls else ()


def _query(statement: ast.Statement, database: str) -> Route:
    used = StatementReferences(statement)
    system, others = _schemas(used, database)
    if system and not others:
        if _names(used) & {"global_status", "session_status"}:
            return STATUS
        return HERE if system - _LISTED or _names(used) & _INFORMATION_HERE else _LISTS
    if not others and not used.needs_server and (used.asks_for_client or used.asks_for_node):
        return HERE
    leaves = locks_taken(used)
    takes = (_LOCKS,) if "RELEASE_ALL_LOCKS" in used.calls else ()
    writes = used.takes_values or used.calls_stored
    if not (leaves or takes or writes or used.assigned):
        return replace(_READS, read_at=_read_at(statement, used))
    return Route(RouteKind.BACKEND, WRITE if writes else READ, tuple(used.assigned), leaves, takes)


def _read_at(statement: ast.Statement, used: StatementReferences) -> ReadAt:
    if not isinstance(statement, ast.QueryStatement) or used.reads_session_state or counts_found_rows(statement.query):
        return ReadAt.PRIMARY
    return ReadAt.PREVIOUS if used.reads_diagnostics else ReadAt.REPLICA


def _schemas(used: StatementReferences, database: str) -> tuple[set[str], set[str]]:
    """Return the system schemas and the other schemas used.  Raise error 1235 for a mix that the data node cannot serve."""
    schemas = {schema or database for schema in used.schemas}
    system, others = schemas & SYSTEM_SCHEMAS, schemas - SYSTEM_SCHEMAS
    if others and (system - _LISTED or system and _names(used) & _INFORMATION_HERE):
        raise unsupported("combining tables of accounts, sessions or settings with other tables on a cluster")
    return system, others


def _names(used: StatementReferences) -> set[str]:
    return {name for _, name in used.tables}


def _writing(statement: ast.Statement, database: str) -> Route:
    used = StatementReferences(statement)
    system, others = _schemas(used, database)
    if system and not others:
        return HERE  # which refuses it
    leaves = locks_taken(used)
    return Route(RouteKind.BACKEND, WRITE, tuple(used.assigned), leaves) if used.assigned or leaves else _WRITES


def _call(statement: ast.CallProcedure, database: str) -> Route:
    schema = statement.name[0].lower() if len(statement.name) > 1 else database
    if schema in SYSTEM_SCHEMAS:
        raise unsupported(f"CALL {schema}.{statement.name[-1]} on a cluster")
    called = statement.name[0] if len(statement.name) > 1 else None, statement.name[-1]
    return replace(_writing(statement, ""), calls=(called,))


def _load(statement: ast.LoadData, database: str) -> Route:
    if not statement.local:
        raise unsupported("LOAD DATA without LOCAL on a cluster")
    return _writing(statement, database)


def _inner(statement: Any, database: str) -> Route:
    """Route EXPLAIN or SET STATEMENT … FOR by its inner statement."""
    for setting in getattr(statement, "settings", ()):
        must_be_client_settable(setting.name)
    route = route_of(statement.statement, database)
    if route.way in (RouteKind.SET, RouteKind.USE, RouteKind.NAMED, RouteKind.KILL, RouteKind.POLICY):
        raise unsupported(
            "SET STATEMENT for this statement on a cluster (it cannot apply to SET, USE, KILL, dynamic SQL or policy statements)"
        )
    return route


def _flush(statement: ast.Flush, database: str) -> Route:
    """Route FLUSH.  A global read lock is refused: it would block the writes that the primary needs to keep its lease."""
    if not statement.read_lock:
        return _HERE_AFTER_COMMIT
    if not statement.tables or _schemas(StatementReferences(statement), database)[0]:
        raise unsupported("FLUSH TABLES WITH READ LOCK of all tables or of system tables, on a cluster")
    return Route(RouteKind.BACKEND, COMMIT, leaves=(_TABLE_LOCKS,))


def _definition(statement: Any, database: str) -> Route:
    if _secures(statement):
        return Route(RouteKind.POLICY)
    used = StatementReferences(statement)
    defined = tuple(defined_by(statement))
    if {(each[0] or database).lower() for each in defined} & SYSTEM_SCHEMAS:
        return HERE  # which refuses it
    _schemas(used, database)
    stored = StatementReferences(replace(statement, query=None)) if isinstance(statement, ast.CreateTable) else used
    if stored.asks_for_client:
        raise unsupported("CURRENT_USER() and similar functions in defaults, views and procedures on a cluster")
    if isinstance(statement, (ast.CreateProcedure, CreateTrigger, CreateEvent, AlterEvent)) and statement.body is not None:
        _must_go_there(statement.body)
    if isinstance(statement, ast.CreateTable) and statement.temporary:
        return Route(RouteKind.BACKEND, WRITE, leaves=(_temporary(statement.table),))
    takes = tuple(map(_temporary, statement.tables)) if isinstance(statement, ast.DropTable) else ()
    if isinstance(statement, ast.DropTable) and statement.temporary:
        return Route(RouteKind.BACKEND, WRITE, takes=takes)
    return Route(RouteKind.BACKEND, DDL, takes=takes, defines=defined)


def _must_go_there(body: ast.Statement) -> None:
    """Refuse a procedure body unless all its statements can run on a data node."""
    for statement in plain_statements(body):
        if isinstance(statement, ast.SetStatement):
            if any(isinstance(item, ast.SetSystemVariable) and item.scope == "GLOBAL" for item in statement.items):
                raise unsupported("SET GLOBAL in a procedure on a cluster")
            for item in statement.items:
                if isinstance(item, ast.SetSystemVariable) and item.name.lower() == "sql_log_bin":
                    must_be_client_settable(item.name)
        elif isinstance(statement, (ast.QueryStatement, ast.Do)) and not StatementReferences(statement).asks_for_client:
            continue
        elif route_of(statement, "").way not in (
            RouteKind.BACKEND,
            RouteKind.LAST,
            RouteKind.LISTS,
            RouteKind.SET,
            RouteKind.NAMED,
        ):
            raise unsupported(f"{type(statement).__name__} in a procedure on a cluster")


def defined_by(statement: Any) -> Iterator[tuple[str | None, str, str]]:
    """Yield the objects that a DDL statement changes."""
    if isinstance(statement, (ast.CreateDatabase, ast.AlterDatabase, ast.DropDatabase)):
        yield statement.name, "", ""
    elif isinstance(statement, (ast.CreateProcedure, ast.DropProcedure)):
        yield statement.procedure.schema, statement.procedure.name, statement.kind
    elif isinstance(statement, AlterRoutine):
        yield statement.routine.schema, statement.routine.name, statement.kind
    elif not isinstance(statement, ast.TruncateTable) and not _only_enables_keys(statement):
        named = [getattr(statement, part) for part in ("table", "view", "sequence") if hasattr(statement, part)]
        for part in ("tables", "views", "sequences"):
            named += getattr(statement, part, ())
        named += [name for pair in getattr(statement, "renames", ()) for name in pair]
        named += [action.table for action in getattr(statement, "actions", ()) if isinstance(action, _NAMING_TABLES)]
        for name in named:
            yield name.schema, name.name, ""


def _secures(statement: ast.Statement) -> bool:
    """Return whether the statement only sets row security options, which the data node does not know."""
    if not isinstance(statement, ast.AlterTable) or len(statement.actions) != 1:
        return False
    [action] = statement.actions
    if not isinstance(action, ast.SetTableOptions):
        return False
    options = action.options
    alone = ast.TableOptions(row_security=options.row_security, row_security_forced=options.row_security_forced)
    return options == alone != ast.TableOptions()


def _only_enables_keys(statement: ast.Statement) -> bool:
    """Return whether the statement only enables or disables keys, as dumps do around the rows of a locked table."""
    return isinstance(statement, ast.AlterTable) and all(isinstance(action, ast.EnableKeys) for action in statement.actions)


def _temporary(table: ast.TableName) -> str:
    return f"temporary table {table.name}"


def _show(statement: ast.Show, database: str) -> Route:
    if statement.what == "STATUS":
        return STATUS
    if statement.what in _SHOWN_ELSEWHERE:
        raise unsupported(f"SHOW {statement.what} on a cluster; use {_SHOWN_ELSEWHERE[statement.what]}")
    if statement.what in _SHOWN_HERE or (statement.database or database).lower() in SYSTEM_SCHEMAS:
        return HERE
    return Route(RouteKind.LAST) if statement.what in _SHOWN_LAST else _LISTS


def _compound(statement: Compound, database: str) -> Route:
    """Route SIGNAL, or an IF around it, with which a dump of accounts checks who is loading it."""
    others = any(not isinstance(each, _OF_VALUES) for each in plain_statements(statement.body))
    others = others or isinstance(statement.body, GetDiagnostics)
    used = StatementReferences(statement)
    if others or used.needs_server or _schemas(used, database)[1]:  # the tables here have no rows
        raise unsupported("BEGIN NOT ATOMIC and other compound statements on a cluster")
    return HERE


def _refused(what: str) -> Callable[[Any, str], Route]:
    def refuse(statement: ast.Statement, database: str) -> Route:
        raise unsupported(f"{what} on a cluster")

    return refuse


_FIXED: Final[dict[type, Route]] = {
    ast.StartTransaction: Route(RouteKind.BACKEND, COMMIT),
    ast.Commit: Route(RouteKind.BACKEND, COMMIT),
    ast.Savepoint: _READS,
    ast.ReleaseSavepoint: _READS,
    ast.LockTables: Route(RouteKind.BACKEND, COMMIT, leaves=(_TABLE_LOCKS,)),
    ast.UnlockTables: Route(RouteKind.BACKEND, COMMIT, takes=(_TABLE_LOCKS,)),
    ast.SetStatement: Route(RouteKind.SET),
    ast.SetTransaction: Route(RouteKind.SET),
    ast.Use: Route(RouteKind.USE),
    ast.Describe: _LISTS,
    ast.Kill: Route(RouteKind.KILL),
    **dict.fromkeys((policy_ast.CreatePolicy, policy_ast.AlterPolicy, policy_ast.DropPolicy), _HERE_AFTER_COMMIT),
    ast.PrepareStatement: Route(RouteKind.NAMED),
    ast.ExecuteStatement: Route(RouteKind.NAMED),
    ast.ExecuteImmediate: Route(RouteKind.NAMED),
    ast.DeallocateStatement: Route(RouteKind.NAMED),
}
_SPECIAL: Final[dict[type, Callable[[Any, str], Route]]] = {
    ast.QueryStatement: _query,
    ast.Do: _query,
    **dict.fromkeys((ast.Insert, ast.Update, ast.Delete, ast.AdminTables), _writing),
    ast.CallProcedure: _call,
    Compound: _compound,
    ast.LoadData: _load,
    ast.Explain: _inner,
    ast.SetForStatement: _inner,
    ast.Rollback: lambda statement, _: _READS if statement.savepoint else Route(RouteKind.BACKEND, ROLLBACK),
    ast.Show: _show,
    ast.Flush: _flush,
    **dict.fromkeys((ast.XaStart, ast.XaEnd, ast.XaPrepare, ast.XaCommit, ast.XaRollback, ast.XaRecover), _refused("XA")),
    **dict.fromkeys((ast.FlashbackTable, ast.FlashbackTransaction), _refused("FLASHBACK")),
}
