"""Objects that only MariaDB understands, which earlier releases could create.  No new ones are made.

They are recorded with `mariadb_only` set, so that listings and dumps have them.  Tables and views are read back from MariaDB
(`importing`); an upgrade plans a routine or trigger with an empty body in place of its own.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Final, NamedTuple, TypeGuard

from fauna.catalog import difference
from fauna.catalog.schema import Catalog, Table
from fauna.ddl.mariadb.collations import unsupported_collations
from fauna.ddl.mariadb.plan import Change
from fauna.ddl.mariadb.script import Name, Script, Step
from fauna.ddl.planned import DdlPlan
from fauna.errors import SqlError, unsupported
from fauna.parser import ast, parse, parse_body, parse_flags_of
from fauna.parser.ast.partitions import ExchangePartition, PartitionToTable, TableToPartition
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.deparse import quote_string
from fauna.parser.trees import walk
from fauna.router.backend.settings import SHARED
from fauna.session.variable_definitions import VARIABLES, must_variable
from fauna.session.variables import checked
from fauna.sql.bind.expressions.functions import is_built_in
from fauna.sql.runtime.collation import is_supported

UNSUPPORTED_LOCALLY: Final = frozenset({1115, 1193, 1235, 1273, 1305, 1901, 4161})
"""The errors for a character set, variable, feature, collation, function or type that FaunaDB lacks."""
Planner = Callable[[ast.Statement, Catalog], DdlPlan]
_OF_OTHER_TABLES: Final = (ast.RenameTableTo, ExchangePartition, PartitionToTable, TableToPartition)
_OF_THE_CLIENT: Final = frozenset({"CONNECTION_ID", "USER", "SESSION_USER", "SYSTEM_USER", "CURRENT_USER", "CURRENT_ROLE"})
_USER_VARIABLES: Final = (ast.UserVariable, ast.AssignVariable, ast.SetUserVariable)
_WITH_OWN_SYNTAX: Final = ("COLUMN_ADD", "COLUMN_CREATE", "COLUMN_DELETE")  # MariaDB does not list these as functions
_ANY_TYPE: Final = ast.TypeName("LONGBLOB")
_NO_OPTIONS: Final = ast.TableOptions()


class MariadbOnlyTable(NamedTuple):
    script: Script
    name: Name


def refused_settings(statement: ast.Statement) -> list[str]:
    """List the system variables to which a routine or trigger assigns a constant that query nodes refuse."""
    refused = []
    for node in walk(statement):
        if isinstance(node, ast.SetSystemVariable) and isinstance(node.value, ast.Literal) and node.name.lower() in VARIABLES:
            try:
                checked(must_variable(node.name), node.value.value)
            except SqlError:
                refused.append(node.name.lower())
    return refused


def needs_server(statement: ast.Statement, server_functions: Collection[str]) -> bool:
    """Tell whether a routine or trigger uses a built-in function or a collation that only MariaDB has."""
    windowed = {node.function.name for node in walk(statement) if isinstance(node, ast.WindowCall)}
    functions = {*server_functions, *_WITH_OWN_SYNTAX} - windowed
    return any(
        isinstance(node, ast.Call) and node.schema is None and not is_built_in(node.name) and node.name in functions
        or isinstance(node, ast.Collate) and _is_only_on_server(node.collation)
        for node in walk(statement)
    )  # fmt: skip


def declares_server_collation(statement: ast.Statement, database_collation: str) -> bool:
    """Tell whether a routine or trigger declares text that only MariaDB can compare."""
    types = [node for node in walk(statement) if isinstance(node, ast.TypeName) and node.name.endswith(("CHAR", "TEXT"))]
    collations = {each.collation or database_collation for each in types if each.collation or not each.charset}
    return any(map(_is_only_on_server, collations))


def is_self_contained(statement: ast.Statement) -> bool:
    """Tell whether the statement defines a function that needs no table, other routine or session, and so can run anywhere."""
    if not isinstance(statement, ast.CreateProcedure) or statement.returns is None or needs_client_session(statement):
        return False
    return not any(
        isinstance(node, (ast.TableName, ast.CallProcedure)) or isinstance(node, ast.Call) and not is_built_in(node.name)
        for node in walk(statement.body)
    )


def _is_only_on_server(collation: str) -> bool:
    try:
        return not is_supported(collation.lower())
    except SqlError:
        return False


def needs_client_session(statement: ast.Statement) -> bool:
    """Tell whether the object would see the account or the variables of a backend connection instead of the client's.

    A procedure may use user variables, because dynamic SQL needs them.
    """
    is_procedure = isinstance(statement, ast.CreateProcedure) and statement.returns is None
    return any(
        isinstance(node, ast.Call) and node.schema is None and node.name in _OF_THE_CLIENT
        or isinstance(node, _USER_VARIABLES) and not is_procedure
        or isinstance(node, ast.SetStatement) and any(map(_sets_system_variable, node.items))
        for node in walk(statement)
    )  # fmt: skip


def _sets_system_variable(item: object) -> bool:
    """Tell whether an assignment would outlast the routine on the backend connection, unknown to the query node."""
    return isinstance(item, ast.SetSystemVariable) and item.name.lower() in SHARED - {"sql_mode"}


def plan_program(statement: ast.CreateProcedure | CreateTrigger, catalog: Catalog, plan: Planner) -> DdlPlan:
    """Plan a MariaDB-only routine or trigger."""
    if isinstance(statement, CreateTrigger):
        planned = plan(replace(statement, body=parse_body("BEGIN END", 0)), catalog)
        for table in difference.made_tables(catalog, planned.catalog):
            marked = [
                replace(each, mariadb_only=True) if each.name == statement.trigger.name else each for each in table.triggers
            ]
            planned = replace(planned, catalog=planned.catalog.with_relation(replace(table, triggers=tuple(marked))))
        return planned
    empty = replace(
        statement,
        body=parse_body("BEGIN END" if statement.returns is None else "RETURN NULL", 0),
        parameters=tuple([replace(each, type=_ANY_TYPE) for each in statement.parameters]),
        returns=statement.returns and replace(statement.returns, type=_ANY_TYPE),
        aggregate=False,
    )
    planned = plan(empty, catalog)
    key = statement.procedure.name.lower()
    for database in [each for each in planned.catalog.databases.values() if each is not catalog.database(each.name)]:
        routines = {**database.routines(statement.kind), key: replace(database.routines(statement.kind)[key], mariadb_only=True)}
        changed = replace(database, procedures=routines) if statement.returns is None else replace(database, functions=routines)
        planned = replace(planned, catalog=planned.catalog.with_database(changed))
    return planned


def as_written(statement: ast.AlterTable, text: str, sql_mode: str, change: Change) -> MariadbOnlyTable | None:
    """Return the script that sends the client's own text; None if that could lose something that MariaDB does not know."""
    name = change.resolve(statement.table)
    if not _is_text_of(statement, text, sql_mode) or needs_client_session(statement):
        return None
    nodes = list(walk(statement))
    named = [change.before.relation(*change.resolve(node)) for node in nodes if isinstance(node, ast.TableName)]
    if any(isinstance(each, Table) and _is_protected(each) for each in named) or any(map(_is_own_syntax, nodes)):
        return None
    step = Step(text, settings=f"sql_mode = {quote_string(sql_mode)}", database=change.database or "")
    return MariadbOnlyTable(Script(step, watched=(name,), time_zone=change.time_zone), name)


def _is_text_of(statement: ast.Statement, text: str, sql_mode: str) -> bool:
    try:
        return parse(text, parse_flags_of(sql_mode), markers=False) == statement
    except SqlError:
        return False


def must_be_readable(change: Change) -> None:
    """Refuse a new collation that only MariaDB has."""
    known = {each for table in difference.lost_tables(change.before, change.after) for each in unsupported_collations(table)}
    for table in difference.made_tables(change.before, change.after):
        for collation in sorted(unsupported_collations(table) - known):
            raise unsupported(f"COLLATE {collation}")


def _is_protected(table: Table) -> bool:
    return any(column.secret for column in table.columns) or table.row_security.enabled or bool(table.row_security.policies)


def _is_own_syntax(node: object) -> bool:
    if isinstance(node, ast.TableOptions):
        ours = (node.retention, node.row_security, node.row_security_forced, node.shard_key)
        return ours != (None,) * 4 or bool(node.policies or node.placement) or (node.engine or "InnoDB").lower() != "innodb"
    return isinstance(node, _OF_OTHER_TABLES) or isinstance(node, ast.ColumnDef) and bool(node.secret)


def alters_mariadb_only_table(statement: ast.Statement, change: Change) -> TypeGuard[ast.AlterTable]:
    """Tell whether the statement changes what the catalog only approximates."""
    if not isinstance(statement, ast.AlterTable) or change.resolve(statement.table) in change.temporaries:
        return False
    table = change.before.relation(*change.resolve(statement.table))
    return isinstance(table, Table) and bool(table.mariadb_only) and not all(map(_keeps_definition, statement.actions))


def _keeps_definition(action: object) -> bool:
    if isinstance(action, ast.SetTableOptions):
        return replace(action.options, row_security=None, row_security_forced=None) == _NO_OPTIONS
    return isinstance(action, (ast.RenameTableTo, ast.EnableKeys))
