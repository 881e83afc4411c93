"""MariaDB's access-denied errors for a missing privilege."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from fauna.access.acl import Name
from fauna.access.privileges import GrantedPrivileges, RequiredPrivilege
from fauna.errors import SqlError, error


class Who(NamedTuple):
    """An account and its client's host, which some errors name instead of the account's host."""

    account: Name
    host: str


def must_hold(granted_privileges: GrantedPrivileges | None, requirements: Sequence[RequiredPrivilege], who: Who) -> None:
    """Raise the error for the first required privilege that is missing."""
    lacking = granted_privileges.first_lacking(requirements) if granted_privileges is not None else None
    if granted_privileges is not None and lacking is not None:
        raise _refusal(granted_privileges, lacking, requirements, who)


def _refusal(
    granted_privileges: GrantedPrivileges, requirement: RequiredPrivilege, requirements: Sequence[RequiredPrivilege], who: Who
) -> SqlError:
    user, database, name = who.account.user, requirement.database, requirement.table
    if not database:
        return error("SPECIFIC_ACCESS_DENIED", ", ".join((requirement.privilege, *requirement.instead)))
    if requirement.routine:
        return error("PROCACCESS_DENIED", requirement.privilege.lower(), *who.account, f"{database}.{name}")
    if not name:
        return error("DBACCESS_DENIED", *who.account, database)
    # For `*` (all columns) the error names the table, unless the privilege is missing on the first column.
    if requirement.columns and (
        len(requirement.columns) == 1 or granted_privileges.lacks(requirement._replace(columns=requirement.columns[:1]))
    ):
        return error("COLUMNACCESS_DENIED", requirement.privilege, user, who.host, requirement.columns[0], name)
    together = [each.privilege for each in requirements if each[1:4] == requirement[1:4] and granted_privileges.lacks(each)]
    return error("TABLEACCESS_DENIED", ", ".join(dict.fromkeys(together)), user, who.host, database, name)
