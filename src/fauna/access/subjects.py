"""Subjects: the identities for which row policies are evaluated."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fauna.access.acl import PUBLIC, AclSnapshot, Name
from fauna.access.privileges import GrantedPrivileges, RequiredPrivilege
from fauna.catalog.schema import Table

GOVERNING: Final = ("ALTER", "GRANT OPTION")
"""The privileges that let an account change a table's policies, and therefore exempt it from them."""


def current_role(principal: Name, active_role: str) -> str | None:
    """Return the value of CURRENT_ROLE().  A role that acts as a definer has no host, and is its own current role."""
    return (active_role if principal.host else principal.user) or None


class Subject:
    """An account with its active role.  The object is reused until any account changes, and is part of the plan cache key."""

    def __init__(
        self, subjects: Subjects, acl: AclSnapshot, name: Name, role: str, granted_privileges: GrantedPrivileges | None
    ) -> None:
        self.name = name
        self.role = role
        self._acl = acl
        self.definer = subjects.definer
        self._granted_privileges = granted_privileges
        document = acl.document(name)
        granted = acl.reached(document) if document is not None else []
        taken = [role, *acl.reached(acl.roles[role])] if role in granted else []
        if not name.host:  # a role as a definer has the roles that are granted to it
            taken = granted
        if PUBLIC in acl.roles:  # every account has the privileges of these roles without activating them
            taken = [*taken, *acl.reached(acl.roles[PUBLIC])]
        self._taken = {name, *[Name(each) for each in taken]}
        self._granted = {*self._taken, *[Name(each) for each in granted]}

    @property
    def holds_everything(self) -> bool:
        return self._granted_privileges is None

    def bypasses_policies(self, table: Table) -> bool:
        """Return whether the subject bypasses the table's policies: it has all privileges, or it has ALTER and GRANT OPTION
        on the table and the policies are not forced.
        """
        if self._granted_privileges is None:
            return True
        security = table.row_security
        requirements = [RequiredPrivilege(privilege, table.schema, table.name, level=security.level) for privilege in GOVERNING]
        return not security.forced and self._granted_privileges.first_lacking(requirements) is None

    def knows_all(self, names: Iterable[tuple[str, str]]) -> bool:
        """Return whether all these accounts and roles exist."""
        return all(self._acl.document(Name(*name)) is not None for name in names)

    def is_among(self, names: Iterable[tuple[str, str]], *, restrictive: bool) -> bool:
        """Return whether a policy for `names` applies.  A permissive policy needs an active role, as privileges do.  A
        restrictive one applies to every granted role, so switching roles cannot evade it.
        """
        mine = self._granted if restrictive else self._taken
        return any(Name(*name) in mine for name in names)


class Subjects:
    """A cache of the subjects for the current ACL snapshot."""

    def __init__(self, acl: Callable[[], AclSnapshot]) -> None:
        self._acl = acl
        self._known: tuple[AclSnapshot, dict[tuple[str, ...], Subject]] = (acl(), {})

    def of(self, name: Name, role: str) -> Subject:
        """Return the subject of a session."""
        return self._find("", *name, role)

    def definer(self, name: str) -> Subject:
        """Return the subject of the definer (`user@host`) of a view or procedure."""
        return self._find("definer", name)

    def program(self, name: Name) -> Subject:
        """Return the subject of an embedding program, which has direct access to all data."""
        return self._find("program", *name)

    def _find(self, *key: str) -> Subject:
        acl, (of, known) = self._acl(), self._known
        if of is not acl:
            known = {}
            self._known = (acl, known)
        found = known.get(key)
        return found if found is not None else known.setdefault(key, self._made(acl, key))

    def _made(self, acl: AclSnapshot, key: tuple[str, ...]) -> Subject:
        if key[0] == "definer":
            user, _, host = key[1].rpartition("@")
            account = acl.definer(key[1])
            name = account.name if account is not None else Name(user, host)
            return Subject(self, acl, name, "", acl.definer_privileges(key[1]))
        name = Name(key[1], key[2])
        if key[0] == "program":
            return Subject(self, acl, name, "", None)
        return Subject(self, acl, name, key[3], acl.granted_privileges(name, key[3]))
