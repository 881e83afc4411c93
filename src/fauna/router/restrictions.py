"""Additional checks on a query node for accounts without all privileges.

A standalone server enforces these rules while it runs the statement.  A data node runs everything with all privileges, so the
query node decides from the syntax tree, and refuses with error 1235 what it cannot decide.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.access.subjects import GOVERNING
from fauna.catalog.schema import Table, View
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast, parse, parse_expression
from fauna.parser.ast.partitions import ExchangePartition, TableToPartition
from fauna.parser.ast.routines import AlterRoutine
from fauna.parser.ast.triggers import DropTrigger
from fauna.parser.trees import walk
from fauna.router.classify import Route, innermost
from fauna.router.rewrite.plain_text import must_have_plain_names
from fauna.router.rewrite.row_conditions import RowConditions
from fauna.router.set_statement import is_stored_call
from fauna.session.accounts.names import lacks
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.session.session import Session

_OF_A_WHOLE_TABLE: Final = (*ANY_OF_ROWS, "ALTER", "DROP", "INDEX")
_CHANGING_NAMES: Final = (ast.CreateView, ast.CreateProcedure, AlterRoutine)


def check(session: Session, statement: ast.Statement, *, hashed: bool, in_routine: bool) -> None:
    """Check a statement whose declared privileges are held.  hashed: some table has a HASHED column."""
    guarded = hashed or session.catalog.is_secured
    if not isinstance(statement, ast.CreateProcedure):
        _must_not_depend_on_with_scope(session, statement)
        _must_not_list_through_views(session, statement, session.database or "", restricted=True)
    if isinstance(statement, ast.CreateTable) and statement.temporary:
        _must_not_hide(session, _key(session, statement.table), untracked=in_routine and guarded)
    elif not isinstance(statement, ast.DropTable):
        for key in session.temporaries.by_name:
            _must_not_hide(session, key, untracked=False)
    if isinstance(statement, (ast.AlterTable, ast.RenameTable)):
        _check_alteration(session, statement, may_be_temporary=in_routine and guarded)
    elif isinstance(statement, DropTrigger):  # the local catalog has no triggers, so the table is not known
        schema, name = _key(session, statement.trigger)
        if lacks(session, RequiredPrivilege("TRIGGER", schema)):
            raise error("TABLEACCESS_DENIED", "TRIGGER", *session.security.account, schema, name)
    elif isinstance(statement, ast.Flush):
        must_hold(session, [RequiredPrivilege("LOCK TABLES", _key(session, name)[0]) for name in statement.tables])
        must_hold(session, [RequiredPrivilege("SELECT", *_key(session, name), ()) for name in statement.tables])
    elif isinstance(statement, ast.AdminTables) and statement.action == "CHECKSUM":
        tables = _tables(session, statement.tables)
        must_see_all(session, tables, "CHECKSUM TABLE")
        must_hold(
            session,
            [RequiredPrivilege("SELECT", each.schema, each.name, tuple([c.name for c in each.columns])) for each in tables],
        )
    elif isinstance(statement, ast.Explain):
        _must_not_count_hidden_rows(session, statement)
    elif isinstance(statement, ast.CreateProcedure) and statement.kind == "FUNCTION":
        _must_not_look_built_in(statement.procedure.name)
    if in_routine and (isinstance(statement, _CHANGING_NAMES) or _renames_view(session, statement)):
        raise unsupported("creating or renaming a view in a routine on a cluster, unless the account has all privileges")


def check_several(session: Session, statements: Sequence[tuple[Route, str]]) -> None:
    """Check the definitions of a text with several statements: all are authorised before the first one runs."""
    for _, text in statements:
        statement = innermost(parse(text, session.scope.flags))
        creates_temporary = isinstance(statement, ast.CreateTable) and statement.temporary
        renames = bool(renamed_tables(statement)) and (session.catalog.is_secured or _renames_view(session, statement))
        if creates_temporary and session.catalog.is_secured or renames or isinstance(statement, _CHANGING_NAMES):
            raise unsupported("this DDL statement in a multi-statement query, on a cluster; send it separately")


def check_charset(session: Session, text: str) -> None:
    """Check a text in another character set than UTF-8."""
    if session.variables.values["character_set_client"] == "swe7" and not text.isascii():
        raise unsupported("swe7 letters on a cluster, because a data node would read their codes as quotes and backslashes")
    if not text.isascii():
        must_have_plain_names(text, session.scope.flags)


def _key(session: Session, name: ast.TableName) -> tuple[str, str]:
    schema = name.schema or session.database
    if schema is None:
        raise error("NO_DB")
    return schema, name.name


def _tables(session: Session, names: Sequence[ast.TableName]) -> list[Table]:
    found = [session.catalog.relation(*_key(session, name)) for name in names]
    return [each for each in found if isinstance(each, Table)]


def must_hide_nothing(session: Session) -> None:
    """Check a statement into which policies were written: the server would take a temporary table for one that they read."""
    for key in session.temporaries.by_name:
        if session.storage.catalog.relation(*key) is not None:
            raise unsupported(f"row policies on a cluster while a temporary table shadows the table {key[1]}")


def _must_not_hide(session: Session, key: tuple[str, str], *, untracked: bool) -> None:
    """Refuse a temporary table with the name of a real one, unless nothing is gained when either is taken for the other.

    untracked: a routine makes it, so `must_hide_nothing` would not know of it."""
    real = session.storage.catalog.relation(*key)
    if real is None:
        return
    is_guarded = untracked or RowConditions(session, matches={}).hold_on(real) or _has_hashes(real)
    if is_guarded or any(lacks(session, RequiredPrivilege(privilege, *key)) for privilege in _OF_A_WHOLE_TABLE):
        raise unsupported(
            f"a temporary table that shadows the table {key[1]} on a cluster when the account has restricted access"
        )


def _has_hashes(relation: object) -> bool:
    return isinstance(relation, Table) and any(column.is_hashed for column in relation.columns)


def renamed_tables(statement: ast.Statement) -> list[ast.TableName]:
    """Return the old names of the tables that a statement renames."""
    if isinstance(statement, ast.RenameTable):
        return [before for before, _ in statement.renames]
    if isinstance(statement, ast.AlterTable) and any(isinstance(each, ast.RenameTableTo) for each in statement.actions):
        return [statement.table]
    return []


def _renames_view(session: Session, statement: ast.Statement) -> bool:
    found = [session.catalog.relation(*_key(session, name)) for name in renamed_tables(statement)]
    return any(each is not None and not isinstance(each, Table) for each in found)


def _check_alteration(session: Session, statement: ast.AlterTable | ast.RenameTable, *, may_be_temporary: bool) -> None:
    if any(may_be_temporary or _key(session, name) in session.temporaries.by_name for name in renamed_tables(statement)):
        raise unsupported("renaming a temporary table on a cluster, unless the account has all privileges")
    if isinstance(statement, ast.AlterTable):
        moved = [each.table for each in statement.actions if isinstance(each, (ExchangePartition, TableToPartition))]
        for table in _tables(session, [statement.table, *moved]):
            if table.row_security.enabled:
                must_hold(session, [RequiredPrivilege(privilege, table.schema, table.name) for privilege in GOVERNING])
            _must_not_reveal_hashes(session, table, statement.actions, moves=bool(moved))
    for table in _tables(session, renamed_tables(statement)):  # the account may hold DECRYPT on the new name
        _must_not_reveal_hashes(session, table, (), moves=True)


def _must_not_reveal_hashes(session: Session, table: Table, actions: tuple[object, ...], *, moves: bool) -> None:
    """Require DECRYPT where a default, a check, a unique key or a new type could copy or quote the hashes."""
    named = {str(each).lower() for node in walk(actions) for each in _column_names(node)}
    for column in table.columns:
        if column.is_hashed and (moves or column.name.lower() in named):
            must_hold(session, [RequiredPrivilege("DECRYPT", table.schema, table.name, (column.name,))])


def _column_names(node: object) -> Sequence[str]:
    if isinstance(node, ast.Name):
        return node.parts[-1:]
    if isinstance(node, (ast.ChangeColumn, ast.RenameColumn)):
        return (node.old_name,)
    return (node.column,) if isinstance(node, ast.KeyPart) and node.column else ()


def _must_not_depend_on_with_scope(session: Session, statement: ast.Statement) -> None:
    """Check nested WITH: MariaDB can mistake an outer WITH query's name for a table, which must then be harmless to read."""
    defined = _with_names(statement)
    for query in walk(statement) if defined else ():
        outer = defined - _with_names(query) if getattr(query, "with_", None) is not None else ()
        for name in walk(query) if outer else ():
            if isinstance(name, ast.TableName) and name.schema is None and name.name.lower() in outer and session.database:
                key = _key(session, name)
                if lacks(session, RequiredPrivilege("SELECT", *key)) or session.catalog.relation(*key) is not None:
                    raise unsupported(f"the nested WITH query {name.name} on a cluster when the account has restricted access")


def _must_not_list_through_views(session: Session, tree: object, schema: str, *, restricted: bool) -> None:
    """Refuse views on the data node's unfiltered information_schema if the reading account is `restricted`."""
    for name in [each.table for each in walk(tree) if isinstance(each, ast.NamedTable)]:
        if restricted and (name.schema or schema).lower() == "information_schema":
            raise unsupported("a view on information_schema on a cluster, unless the account has all privileges")
        view = session.catalog.relation(name.schema or schema, name.name)
        if isinstance(view, View):
            of_definer = session.instance.accounts.acl.definer_privileges(view.definer) is not None
            inside = restricted if view.security == "INVOKER" else of_definer
            _must_not_list_through_views(session, parse(view.text), view.schema, restricted=inside)


def _with_names(tree: object) -> Counter[str]:
    return Counter(each.name.lower() for each in walk(tree) if isinstance(each, ast.Cte))


def _must_not_count_hidden_rows(session: Session, statement: ast.Explain) -> None:
    rows = RowConditions(session)
    for name in walk(statement):
        if isinstance(name, ast.TableName) and rows.hold_on(session.catalog.relation(*_key(session, name))):
            raise unsupported("EXPLAIN and ANALYZE on a table with row policies, on a cluster: they count hidden rows")


def _must_not_look_built_in(name: str) -> None:
    """Refuse a function named like a built-in: a data node would take `TRIM (x)` for a call whose body was not checked."""
    try:
        is_ordinary = not name.isidentifier() or is_stored_call(parse_expression(f"{name}(1)"))
    except SqlError:
        is_ordinary = False
    if not is_ordinary:
        raise unsupported(f"a stored function named {name} on a cluster, because that is a keyword or a built-in function")
