"""Resolution of account and role names in statements."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fauna.access.acl import PUBLIC, ROOT, AclSnapshot, Name
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import error
from fauna.parser.ast.accounts import CURRENT_ROLE, CURRENT_USER, UNSAID, AccountName

if TYPE_CHECKING:
    from fauna.session.state import State

ROOT_EVERYWHERE: Final = Name(ROOT, "%")
LOCAL_ROOT: Final = Name(ROOT, "localhost")


def current_account(session: State) -> Name:
    """Return CURRENT_USER: the definer inside a definer's routine, else the session's own account."""
    return session.security.effective


def account_of(session: State, name: AccountName) -> Name:
    """Resolve the name as an account, never a role.  The account need not exist."""
    if name in (CURRENT_USER, CURRENT_ROLE):
        return current_account(session)
    return Name(name[0], "%" if name[1] == UNSAID else name[1])


def existing(session: State, account: Name) -> Name:
    """Resolve an account that must already exist: a missing `root`@`localhost`, which tutorials use, means `root`@`%`."""
    accounts = session.instance.accounts.acl.accounts
    return ROOT_EVERYWHERE if account == LOCAL_ROOT and LOCAL_ROOT not in accounts and ROOT_EVERYWHERE in accounts else account


def account_or_role(session: State, acl: AclSnapshot, name: AccountName) -> Name:
    """Resolve a name without a host as a role if that role exists, and otherwise as an account."""
    if name == CURRENT_ROLE:
        if not session.security.role:
            raise error("NONEXISTING_GRANT", *session.security.effective)
        return Name(session.security.role)
    if name[1] == UNSAID and name[0] in acl.roles and name[0] != PUBLIC:
        return Name(name[0])
    return Name(*name) if name == (PUBLIC, "") else account_of(session, name)


def definer_named(session: State, name: AccountName) -> Name:
    """Return the account or role that DEFINER = names."""
    if name == CURRENT_ROLE and not session.security.role:
        raise error("MALFORMED_DEFINER")
    return account_or_role(session, session.instance.accounts.acl, name)


def lacks(session: State, requirement: RequiredPrivilege) -> bool:
    return session.security.granted_privileges is not None and session.security.granted_privileges.lacks(requirement)


def could_hold(session: State, *requirements: RequiredPrivilege) -> bool:
    """Tell whether the session has all these privileges now, or would have them after some SET ROLE."""
    acl, security = session.instance.accounts.acl, session.security
    held = [security.granted_privileges]
    if (account := acl.accounts.get(security.effective)) is not None:
        held += [acl.granted_privileges(account.name, role) for role in acl.reached(account.document)]
    return any(each is None or each.first_lacking(requirements) is None for each in held)


def must_see_accounts(session: State) -> None:
    """Raise error 1044 unless the session may see other accounts, which as in MariaDB requires SELECT on `mysql`."""
    if lacks(session, RequiredPrivilege("SELECT", "mysql")):
        raise error("DBACCESS_DENIED", *session.security.effective, "mysql")
