"""Privileges required by SHOW, DESCRIBE and USE.  Listings require none, because they are filtered by visibility."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.access.acl import Name
from fauna.access.privileges import RequiredPrivilege
from fauna.access.visibility import is_granted, may_list
from fauna.catalog.schema import View
from fauna.errors import error
from fauna.parser import ast
from fauna.session.accounts.names import lacks
from fauna.session.privileges.required import ANY_OF_TABLE, on_server
from fauna.session.privileges.visibility import INFORMATION_SCHEMA, must_see

if TYPE_CHECKING:
    from fauna.session.state import State

_TABLE_S_OWN: Final = tuple([name for name in ANY_OF_TABLE if name != "DELETE HISTORY"])
_IN_DATABASE: Final = frozenset({"TABLES", "TABLE STATUS", "TRIGGERS"})
_SERVER_S: Final = {
    "MASTER STATUS": on_server("SUPER", "BINLOG MONITOR"),
    "BINARY LOGS": on_server("SUPER", "BINLOG MONITOR"),
    "BINLOG EVENTS": on_server("SUPER", "BINLOG MONITOR"),
    "SLAVE STATUS": on_server("SUPER", "SLAVE MONITOR"),
    "SLAVE HOSTS": on_server("REPLICATION MASTER ADMIN"),
    "ENGINE STATUS": on_server("PROCESS"),
    "ENGINE MUTEX": on_server("PROCESS"),
    "ENGINE LOGS": on_server("PROCESS"),
}
# These have only what the account may see, or check for themselves.
_FILTERED: Final = frozenset({
    "DATABASES", "OPEN TABLES", "PROCESSLIST", "PROCEDURE STATUS", "FUNCTION STATUS", "PACKAGE STATUS", "PACKAGE BODY STATUS",
    "CREATE PROCEDURE", "CREATE FUNCTION", "CREATE PACKAGE", "CREATE PACKAGE BODY", "CREATE TRIGGER", "GRANTS", "CREATE USER",
    "POLICIES", "CREATE POLICY", "CLIENT_STATISTICS", "INDEX_STATISTICS", "TABLE_STATISTICS", "USER_STATISTICS",
})  # fmt: skip
_PUBLIC: Final = frozenset({
    "ENGINES", "CHARACTER SET", "COLLATION", "USER_VARIABLES", "PLUGINS", "PLUGINS SONAME", "PRIVILEGES", "VARIABLES", "STATUS",
    "WARNINGS", "ERRORS", "COUNT WARNINGS", "COUNT ERRORS", "PROFILE", "PROFILES", "HELP", "AUTHORS", "CONTRIBUTORS",
})  # fmt: skip


def show(session: State, statement: ast.Show) -> Iterator[RequiredPrivilege]:
    what, table = statement.what, statement.table
    if what in _SERVER_S:
        yield from _SERVER_S[what](session, statement)
    elif table is not None and what in ("COLUMNS", "INDEX"):
        yield from _columns(session, _full(session, table, statement.database))
    elif table is not None and what in ("CREATE TABLE", "CREATE VIEW", "CREATE SEQUENCE"):
        yield from _definition(session, *_full(session, table, None), what)
    elif what == "CREATE EVENT" and table is not None:
        yield RequiredPrivilege("EVENT", _database(session, table.schema))
    elif what == "EVENTS":
        yield RequiredPrivilege("EVENT", _database(session, statement.database))
    elif what in _IN_DATABASE:
        database, granted_privileges = _database(session, statement.database), session.security.granted_privileges
        if (
            granted_privileges is not None
            and database.lower() != INFORMATION_SCHEMA
            and not may_list(granted_privileges, database)
        ):
            raise error("DBACCESS_DENIED", *session.security.effective, database)
    elif what == "CREATE DATABASE":
        client = Name(session.security.effective.user, session.client.host)
        must_see(session.security.granted_privileges, client, _database(session, statement.database))
    elif what not in _FILTERED and what not in _PUBLIC and _is_answered(what):
        raise error("SPECIFIC_ACCESS_DENIED", "ALL PRIVILEGES")  # no privileges are declared for it


def describe(session: State, statement: ast.Describe) -> Iterator[RequiredPrivilege]:
    return _columns(session, _full(session, statement.table, None))


def _columns(session: State, name: tuple[str, str]) -> Iterator[RequiredPrivilege]:
    """Require a privilege for showing columns; any grant on the table itself suffices."""
    if (
        session.security.granted_privileges is not None
        and not _is_free(session, *name)
        and not is_granted(session.security.granted_privileges, *name)
    ):
        yield RequiredPrivilege("SELECT", *name)


def _definition(session: State, schema: str, name: str, what: str) -> Iterator[RequiredPrivilege]:
    if _is_free(session, schema, name):
        return
    if what == "CREATE VIEW":
        yield RequiredPrivilege("SELECT", schema, name, ())
    else:
        requirement = RequiredPrivilege("SHOW", schema, name, None, instead=_TABLE_S_OWN)
        yield requirement
        if lacks(session, requirement):
            return
    if what == "CREATE VIEW" or isinstance(session.catalog.relation(schema, name), View):
        yield RequiredPrivilege("SHOW VIEW", schema, name)


def _is_free(session: State, schema: str, name: str) -> bool:
    return schema.lower() == INFORMATION_SCHEMA or (schema, name) in session.temporaries.by_name


def _database(session: State, name: str | None) -> str:
    name = name or session.database
    if name is None:
        raise error("NO_DB")
    return name


def _full(session: State, table: ast.TableName, database: str | None) -> tuple[str, str]:
    return _database(session, database or table.schema), table.name


def _is_answered(what: str) -> bool:
    from fauna.sql.show.listings import ANSWERED  # on first use, which keeps it out of an idle server's memory

    return what in ANSWERED
