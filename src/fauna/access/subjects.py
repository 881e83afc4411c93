"""Who reads and writes rows, as row policies tell accounts apart."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from fauna.access.acl import PUBLIC, AclSnapshot, Name
from fauna.access.privileges import GrantedPrivileges, RequiredPrivilege

GOVERNING: Final = ("ALTER", "GRANT OPTION")
"""The privileges on a table with which one may decide about its policies, and to whom they therefore say nothing."""


class Subject:
    """An account with the role that it has taken.  While no account changes it is the same object each time, which is part of
    what plans are kept by."""

    def __init__(
        self, subjects: Subjects, acl: AclSnapshot, name: Name, role: str, granted_privileges: GrantedPrivileges | None
    ) -> None:
        self.name = name
        self.role = role
        self.definer = subjects.definer
        self._granted_privileges = granted_privileges
        document = acl.document(name)
        granted = acl.reached(document) if document is not None else []
        taken = [role, *acl.reached(acl.roles[role])] if role in granted else []
        if not name.host:  # a role as a definer has the roles that are granted to it
            taken = granted
        if PUBLIC in acl.roles:  # every account has the privileges of these roles without taking them
            taken = [*taken, *acl.reached(acl.roles[PUBLIC])]
        self._taken = {name, *[Name(each) for each in taken]}
        self._granted = {*self._taken, *[Name(each) for each in granted]}

    @property
    def holds_everything(self) -> bool:
        return self._granted_privileges is None

    def passes_by(self, schema: str, table: str, *, forced: bool) -> bool:
        """Whether no policy of the table is for it: it holds everything; or it may both alter the table and grant on it, and so
        change the policies, unless they are forced on such accounts, too."""
        if self._granted_privileges is None:
            return True
        requirements = [RequiredPrivilege(privilege, schema, table) for privilege in GOVERNING]
        return not forced and self._granted_privileges.first_lacking(requirements) is None

    def is_among(self, names: Iterable[tuple[str, str]], *, restrictive: bool) -> bool:
        """What allows rows is for who has taken the role, as its privileges are; what forbids them is for all who have been
        granted it: nobody gets rid of it by taking another."""
        mine = self._granted if restrictive else self._taken
        return any(Name(*name) in mine for name in names)


class Subjects:
    """Of the accounts that there are now."""

    def __init__(self, acl: Callable[[], AclSnapshot]) -> None:
        self._acl = acl
        self._known: tuple[AclSnapshot, dict[tuple[str, ...], Subject]] = (acl(), {})

    def of(self, name: Name, role: str) -> Subject:
        """A session's."""
        return self._find("", *name, role)

    def definer(self, name: str) -> Subject:
        """Who has made a view or a procedure, `user@host`."""
        return self._find("definer", name)

    def program(self, name: Name) -> Subject:
        """Who has the files itself, and all that is in them."""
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
