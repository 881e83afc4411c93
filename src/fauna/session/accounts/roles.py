"""Role statements: CREATE ROLE, DROP ROLE, GRANT, REVOKE and SET ROLE."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from fauna.access.acl import PUBLIC, USER_CHARACTERS_MAX, AclSnapshot, Document, Name
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import SqlError, error
from fauna.parser.ast.accounts import (
    CURRENT_ROLE,
    CURRENT_USER,
    CreateRole,
    DropRole,
    GrantRole,
    RevokeRole,
    SetDefaultRole,
    SetRole,
)
from fauna.result import Result
from fauna.session.accounts.changed_accounts import cannot, change, done_with_notes
from fauna.session.accounts.names import account_of, account_or_role, lacks
from fauna.session.accounts.policy_grantees import must_be_unnamed
from fauna.session.privileges.definers import act_as
from fauna.session.privileges.security_context import Principal

if TYPE_CHECKING:
    from fauna.session.state import State


def create_role(session: State, statement: CreateRole) -> Result:
    """Run CREATE ROLE.  The creator may grant the role, unless the statement names another administrator."""
    notes: list[SqlError] = []
    for role in statement.roles:
        if role.upper() in ("", "NONE", PUBLIC):
            raise error("INVALID_ROLE", role.upper())
        must_be_short(role, "user name", USER_CHARACTERS_MAX)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        present_names = [role for role in statement.roles if role in acl.roles]
        if present_names and not (statement.or_replace or statement.if_not_exists):
            raise cannot("CREATE ROLE", map(Name, present_names))
        notes[:] = [error("ROLE_CREATE_EXISTS", f"'{role}'") for role in present_names if not statement.or_replace]
        admin = account_or_role(session, acl, statement.admin)
        if statement.admin != CURRENT_USER and acl.document(admin) is None:
            notes.append(error("NO_SUCH_USER", admin.user, admin.host or "%"))
        made = [role for role in statement.roles if role not in present_names or statement.or_replace]
        replaced = [role for role in made if role in present_names]
        must_be_unnamed(session, "CREATE ROLE", [Name(role) for role in replaced])  # its members would lose it
        acl = acl.without_roles(replaced)
        for role in made:
            acl = acl.with_document(Name(role), Document())
            if acl.document(admin) is not None:
                acl = acl.with_role_granted(role, admin, admin=True)
        return acl

    change(session, changed)
    return done_with_notes(session, notes)


def must_be_short(text: str, what: str, most: int) -> None:
    """Raise error 1470 if the text is longer than `most` characters."""
    if len(text) > most:
        raise error("WRONG_STRING_LENGTH", text[:67] + "..." if len(text) > 70 else text, what, most)


def drop_role(session: State, statement: DropRole) -> Result:
    """Run DROP ROLE.  Grantees lose the role immediately."""
    notes: list[SqlError] = []

    def changed(acl: AclSnapshot) -> AclSnapshot:
        missing = [role for role in statement.roles if role not in acl.roles or role == PUBLIC]
        if missing and not statement.if_exists:
            raise cannot("DROP ROLE", map(Name, missing))
        must_be_unnamed(session, "DROP ROLE", [Name(role) for role in statement.roles if role not in missing])
        notes[:] = [error("ROLE_DROP_EXISTS", f"'{role}'") for role in missing]
        return acl.without_roles([role for role in statement.roles if role not in missing])

    change(session, changed)
    return done_with_notes(session, notes)


def grant_role(session: State, statement: GrantRole) -> Result:
    def changed(acl: AclSnapshot) -> AclSnapshot:
        may_grant_roles(session, acl, statement.roles)
        for each in statement.to:
            if each == CURRENT_ROLE and not session.security.role:
                raise error("INVALID_ROLE", "NONE")
            name = account_or_role(session, acl, each)
            if name == Name(PUBLIC) and PUBLIC not in acl.roles:
                acl = acl.with_document(name, Document())
            if acl.document(name) is None:
                raise error("PASSWORD_NO_MATCH")
            for role in statement.roles:
                acl = acl.with_role_granted(role, name, admin=statement.admin_option)
        return acl

    change(session, changed)
    return session.done()


def revoke_role(session: State, statement: RevokeRole) -> Result:
    def changed(acl: AclSnapshot) -> AclSnapshot:
        may_grant_roles(session, acl, statement.roles)
        for each in statement.of:
            name = account_or_role(session, acl, each)
            document = acl.document(name)
            for role in statement.roles:
                if document is None or role not in document.roles:
                    raise error("CANNOT_REVOKE_ROLE", role, name)
                kept = {**document.roles, role: False}
                if not statement.admin_only:
                    del kept[role]
                document = replace(document, roles=kept)
                acl = acl.with_document(name, document)
        return acl

    change(session, changed)
    return session.done()


def may_grant_roles(session: State, acl: AclSnapshot, roles: tuple[str, ...]) -> None:
    """Require the roles WITH ADMIN OPTION, or all privileges."""
    document = acl.document(session.security.effective) or Document()
    reached = [document, *(acl.roles[role] for role in acl.reached(document))]
    for role in roles:
        if role not in acl.roles or role == PUBLIC:
            raise error("INVALID_ROLE", role)
        if not (session.security.granted_privileges is None or any(each.roles.get(role, False) for each in reached)):
            raise error("ACCESS_DENIED_HERE", *session.security.effective)


# ── active role ──


def set_role(session: State, statement: SetRole) -> Result:
    """Run SET ROLE.  The session's privileges change immediately."""
    if statement.role is not None:
        _must_have(session, session.security.effective, statement.role)
    act_as(session, Principal(session.security.definer, statement.role or ""))
    return session.done()


def set_default_role(session: State, statement: SetDefaultRole) -> Result:
    """Run SET DEFAULT ROLE, which sets the role that new sessions start with."""
    name = account_of(session, statement.user)
    if name != session.security.effective and lacks(session, RequiredPrivilege("UPDATE", "mysql")):
        raise error("DBACCESS_DENIED", *session.security.effective, "mysql")

    def changed(acl: AclSnapshot) -> AclSnapshot:
        document = acl.document(name)
        if document is None:
            raise error("PASSWORD_NO_MATCH")
        if statement.role is not None:
            _must_have(session, name, statement.role)
        return acl.with_document(name, replace(document, default_role=statement.role or ""))

    change(session, changed)
    return session.done()


def _must_have(session: State, name: Name, role: str) -> None:
    acl = session.instance.accounts.acl
    document = acl.document(name)
    if role not in acl.roles or role == PUBLIC:
        raise error("INVALID_ROLE", role)
    if document is None and session.client.account is None:
        return  # an embedded session
    if document is None or role not in document.roles:
        if lacks(session, RequiredPrivilege("SELECT", "mysql")) and role not in acl.reached(document or Document()):
            raise error("INVALID_ROLE", role)
        raise error("ROLE_NOT_GRANTED", name.user, name.host, role)
