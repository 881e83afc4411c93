"""Visibility of databases."""

from __future__ import annotations

from typing import Final

from fauna.access.acl import Name
from fauna.access.privileges import GrantedPrivileges
from fauna.access.visibility import may_use
from fauna.errors import error

INFORMATION_SCHEMA: Final = "information_schema"


def must_see(granted_privileges: GrantedPrivileges | None, account: Name, database: str) -> None:
    """Raise error 1044 if the account has no privilege in the database, whether or not it exists."""
    if granted_privileges is not None and database.lower() != INFORMATION_SCHEMA and not may_use(granted_privileges, database):
        raise error("DBACCESS_DENIED", *account, database)
