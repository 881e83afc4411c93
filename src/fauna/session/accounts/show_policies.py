"""SHOW POLICIES, SHOW CREATE POLICY and the rows of `fauna.policies`, for tables on which the session has any privilege."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Table
from fauna.errors import error
from fauna.parser import ast
from fauna.result import Result
from fauna.session.accounts.names import lacks
from fauna.sql import fauna_schema
from fauna.sql.show.policies import row, show_create_policy
from fauna.sqltypes import ResultColumn, Row, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_ANY: Final = ("INSERT", "UPDATE", "DELETE", "ALTER", "DROP")
_CREATED: Final = (ResultColumn("Policy", varchar(64), False), ResultColumn("Create Policy", varchar(65_535), False))


def rows(session: State) -> Iterator[Row]:
    for table in sorted(session.storage.catalog.tables(), key=lambda each: (each.schema, each.name)):
        if table.row_security.policies and _may_know(session, table):
            for policy in sorted(table.row_security.policies, key=lambda each: each.name):
                yield row(table, policy)


def _may_know(session: State, table: Table) -> bool:
    return not lacks(session, RequiredPrivilege("SELECT", table.schema, table.name, (), instead=_ANY))


def show(session: State, statement: ast.Show) -> Result:
    if statement.what == "CREATE POLICY":
        return _create(session, statement)
    wanted = statement.table
    database = (wanted.schema if wanted is not None else None) or session.database
    if database is None:
        raise error("NO_DB")
    if wanted is not None:
        _must_get(session, wanted)
    found = [each for each in rows(session) if each[0] == database and (wanted is None or each[1] == wanted.name)]
    columns = fauna_schema.COLUMNS["policies"]
    return Result(columns, iter(found), status=session.status, ready=True)


def _must_get(session: State, name: ast.TableName) -> Table:
    database = name.schema or session.database
    if database is None:
        raise error("NO_DB")
    table = session.catalog.relation(database, name.name)
    if not isinstance(table, Table) or not _may_know(session, table):
        raise error("NO_SUCH_TABLE", database, name.name)
    return table


def _create(session: State, statement: ast.Show) -> Result:
    assert statement.table is not None and statement.like is not None
    table = _must_get(session, statement.table)
    policy = next((each for each in table.row_security.policies if each.name.lower() == str(statement.like).lower()), None)
    if policy is None:
        raise error("SP_DOES_NOT_EXIST", "POLICY", statement.like)
    return Result(_CREATED, iter([(policy.name, show_create_policy(table, policy))]), status=session.status, ready=True)
