"""The standard privilege tables.  An account sees its own grants, and those of all accounts if it may read `mysql`."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.access.acl import Document, Name
from fauna.access.privileges import GRANT_OPTION, Privileges
from fauna.parser.privilege_words import PRIVILEGES
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sqltypes import Row

_CATALOG = "def"


def _seen(context: InfoContext) -> Iterator[tuple[str, Document]]:
    """Yield the visible grantees, as 'user'@'host', with their documents."""
    for name, account in context.acl.accounts.items():
        if context.sees_accounts or name == context.user:
            yield str(name), account.document


def _each(privileges: Privileges) -> Iterator[tuple[str, str]]:
    """Yield the privileges, each with whether it may be granted."""
    grantable = "YES" if GRANT_OPTION in privileges else "NO"
    named = [each for each in PRIVILEGES if each in privileges] or ["USAGE"]
    for privilege in named:
        yield privilege, grantable


def user_privileges(context: InfoContext) -> Iterator[Row]:
    for grantee, document in _seen(context):
        for privilege, grantable in _each(document.grants.server):
            yield grantee, _CATALOG, privilege, grantable


def schema_privileges(context: InfoContext) -> Iterator[Row]:
    """Yield the rows of SCHEMA_PRIVILEGES, the only one of these tables that includes roles, as in MariaDB."""
    roles = [(f"'{role}'@''", document) for role, document in context.acl.roles.items() if context.sees_accounts]
    for grantee, document in (*_seen(context), *roles):
        for database, privileges in document.grants.databases.items():
            for privilege, grantable in _each(privileges):
                yield grantee, _CATALOG, database, privilege, grantable


def table_privileges(context: InfoContext) -> Iterator[Row]:
    for grantee, document in _seen(context):
        for (database, table), privileges in document.grants.tables.items():
            for privilege, grantable in _each(privileges):
                yield grantee, _CATALOG, database, table, privilege, grantable


def column_privileges(context: InfoContext) -> Iterator[Row]:
    for grantee, document in _seen(context):
        for (database, table, column), privileges in document.grants.columns.items():
            grantable = "YES" if GRANT_OPTION in document.grants.tables.get((database, table), ()) else "NO"
            for privilege, _ in _each(privileges):
                yield grantee, _CATALOG, database, table, column, privilege, grantable


def applicable_roles(context: InfoContext) -> Iterator[Row]:
    """Yield the roles that the account may set, and the roles granted to those."""
    acl, name = context.acl, Name(*context.user)
    document = acl.document(name)
    if document is None:
        return
    holders = [("@".join(name), document), *((role, acl.roles[role]) for role in acl.reached(document))]
    for grantee, holder in holders:
        for role, admin in holder.roles.items():
            default = ("YES" if role == holder.default_role else "NO") if holder is document else None
            yield grantee, role, "YES" if admin else "NO", default


def enabled_roles(context: InfoContext) -> Iterator[Row]:
    """Yield the active role and the roles granted to it; NULL if there is none."""
    acl = context.acl
    if context.role not in acl.roles:
        yield (None,)
        return
    yield (context.role,)
    for role in acl.reached(acl.roles[context.role]):
        yield (role,)
