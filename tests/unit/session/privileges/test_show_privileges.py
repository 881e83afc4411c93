"""SHOW statements for an account without privileges: an error, or only the few objects that it may see."""

from __future__ import annotations

from fauna.access.privileges import GrantedPrivileges
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.session.privileges import required_show
from fauna.session.privileges.check import must_hold
from fauna.session.session import Session
from fauna.sql.show import listings

FREE = {
    "AUTHORS", "CHARACTER SET", "COLLATION", "CONTRIBUTORS", "COUNT ERRORS", "COUNT WARNINGS", "DATABASES", "ENGINES", "ERRORS",
    "HELP", "OPEN TABLES", "PLUGINS", "PLUGINS SONAME", "PRIVILEGES", "PROCESSLIST", "PROFILE", "PROFILES", "STATUS", "USER_VARIABLES", "VARIABLES",
    "WARNINGS",
    # empty, or error 1360 or 1305: there are none
    "CLIENT_STATISTICS", "CREATE FUNCTION", "CREATE PACKAGE", "CREATE PACKAGE BODY", "CREATE TRIGGER", "INDEX_STATISTICS",
    "TABLE_STATISTICS", "USER_STATISTICS",
    # by the definitions that one may see
    "CREATE PROCEDURE", "FUNCTION STATUS", "PACKAGE BODY STATUS", "PACKAGE STATUS", "PROCEDURE STATUS",
}  # fmt: skip


def test_who_has_been_granted_nothing(session: Session) -> None:
    session.security.granted_privileges = GrantedPrivileges(())
    free = set()
    for what in {*listings._LISTS, *listings._FORMS}:
        statement = ast.Show(what, table=ast.TableName("t", "d"), database="d")
        try:
            must_hold(session, tuple(required_show.show(session, statement)))
        except SqlError as refused:
            assert refused.errno in (1044, 1142, 1227)
        else:
            free.add(what)
    assert free == FREE
