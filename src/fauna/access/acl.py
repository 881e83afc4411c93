"""The accounts and roles that there are at one moment, and what each may do.  Nothing here changes: a new one is made.

A role is what it has been granted, and the roles that it has been granted; PUBLIC is one that everybody has.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import compress
from operator import is_not, or_
from typing import Final, NamedTuple, TypeVar

from fauna.access.granting import merged
from fauna.access.hosts import fits, names_somebody, rank
from fauna.access.passwords import NOBODY_S
from fauna.access.privilege_names import EVERYTHING
from fauna.access.privileges import GrantedPrivileges, Grants
from fauna.errors import error

ROOT: Final = "root"
USER_CHARACTERS_MAX: Final = 128
"""No account has a longer name: what a client says beyond is not looked at, nor kept."""
PUBLIC: Final = "PUBLIC"
NO_PRIVILEGES: Final = GrantedPrivileges(())
Option = str | int | float | bool
_Key = TypeVar("_Key")
_Value = TypeVar("_Value")


class Name(NamedTuple):
    """Of an account, or of a role, which has no host."""

    user: str
    host: str = ""

    def __str__(self) -> str:
        """As errors show it."""
        return f"'{self.user}'@'{self.host}'" if self.host else f"'{self.user}'"


@dataclass(frozen=True, slots=True)
class Document:
    """What is kept of an account or a role besides its password.

    grants        its own
    roles         that it has been granted, and whether WITH ADMIN OPTION
    default_role  which its sessions have from the start; "": none
    options       how it may log in: the words of MariaDB's mysql.global_priv
    proxies       accounts that it may act as, and whether it may grant that; only logins that name another account use it
    previous      passwords, where they may not be taken again: when each was chosen and what was stored of it, the latest first
    retained      what is stored of a second password that lets in too; "": none
    until_flush   whether FLUSH PRIVILEGES, or the next start, ends that
    """

    grants: Grants = Grants()
    roles: Mapping[str, bool] = field(default_factory=dict)
    default_role: str = ""
    options: Mapping[str, Option] = field(default_factory=dict)
    previous: tuple[tuple[int, str], ...] = ()
    proxies: Mapping[Name, bool] = field(default_factory=dict)
    retained: str = ""
    until_flush: bool = False


ROOT_S: Final = Document(Grants(EVERYTHING))
"""Of a root that nothing is written of: it has been there from the first start."""


@dataclass(frozen=True, slots=True)
class StoredAccount:
    """authentication_string is MySQL's stored form for the plugin; never a password."""

    user: str
    host: str
    plugin: str
    authentication_string: str
    document: Document = Document()

    @property
    def name(self) -> Name:
        return Name(self.user, self.host)

    @property
    def passwords(self) -> tuple[str, ...]:
        """What is stored of each that lets in: the present one first."""
        retained = self.document.retained
        return (self.authentication_string, retained) if retained else (self.authentication_string,)

    def with_retained(self, stored: str, *, until_flush: bool = False) -> StoredAccount:
        """stored: "" for no second password."""
        return replace(self, document=replace(self.document, retained=stored, until_flush=until_flush))


@dataclass(frozen=True, slots=True)
class AclSnapshot:
    """accounts by user and host; roles by name, PUBLIC among them once it has been granted something."""

    accounts: Mapping[Name, StoredAccount]
    roles: Mapping[str, Document]
    _by_user: dict[str, list[StoredAccount]] = field(default_factory=dict, init=False, compare=False, repr=False)
    _names_hosts: list[bool] = field(default_factory=list, init=False, compare=False, repr=False)
    _granted_privileges: dict[tuple[Name, str], GrantedPrivileges | None] = field(
        default_factory=dict, init=False, compare=False, repr=False
    )

    def find(self, user: str, host: str, host_name: str = "") -> StoredAccount | None:
        """The account for a user connecting from `host`: of those that let him in the one whose host says most.

        One that no password opens, as MariaDB's root for its own machine, is passed over if there is another."""
        fitting = [each for each in self._open_to(user) if fits(each.host, host, host_name)]
        return next((each for each in fitting if each.authentication_string != NOBODY_S), fitting[0] if fitting else None)

    def _open_to(self, user: str) -> list[StoredAccount]:
        """Accounts without a user name are everybody's; of two with one host that of the user's name comes first."""
        own, unnamed = self.of_user(user), self.of_user("")
        return sorted([*own, *unnamed], key=lambda each: rank(each.host), reverse=True) if user and unnamed else own

    @property
    def names_hosts(self) -> bool:
        """Whether a client's name decides about any account."""
        if not self._names_hosts:
            self._names_hosts.append(any(names_somebody(name.host) for name in self.accounts))
        return self._names_hosts[0]

    def of_user(self, user: str) -> list[StoredAccount]:
        """The accounts of this name, the ones whose host says most first."""
        if not self._by_user:
            by_user: dict[str, list[StoredAccount]] = {}
            for account in self.accounts.values():
                by_user.setdefault(account.user, []).append(account)
            for accounts in by_user.values():
                if len(accounts) > 1:
                    accounts.sort(key=lambda each: rank(each.host), reverse=True)
            self._by_user.update(by_user)  # at once: other threads look accounts up meanwhile
        return self._by_user.get(user, [])

    def document(self, name: Name) -> Document | None:
        if not name.host:
            return self.roles.get(name.user)
        account = self.accounts.get(name)
        return account.document if account is not None else None

    def documents(self) -> Iterator[tuple[Name, Document]]:
        """Of all accounts and roles, by name."""
        for name, account in sorted(self.accounts.items()):
            yield name, account.document
        for role, document in sorted(self.roles.items()):
            yield Name(role), document

    def differing(self, other: AclSnapshot) -> tuple[AclSnapshot, AclSnapshot]:
        """Return both rosters without the accounts and roles that they share.  What a change leaves alone is the same object."""
        mine, theirs = _unshared(self.accounts, other.accounts)
        my_roles, their_roles = _unshared(self.roles, other.roles)
        return AclSnapshot(mine, my_roles), AclSnapshot(theirs, their_roles)

    # ── what they may do ──

    def granted_privileges(self, name: Name, role: str = "") -> GrantedPrivileges | None:
        """Of a session of this account that has taken `role`; the same object each time.  None: everything, WITH GRANT OPTION.
        An account that does not exist, or not any more, may do nothing."""
        if (name, role) not in self._granted_privileges:
            self._granted_privileges[name, role] = self._granted_to(name, role)
        return self._granted_privileges[name, role]

    def definer_privileges(self, definer: str) -> GrantedPrivileges | None:
        """Of `user@host`, as it was written down with a view or a procedure; nothing, when there is no such account any more.

        A database that only programs open has no accounts, and what is made there is root's."""
        if self.is_role(definer):
            return self.granted_privileges(Name(definer[:-1]))
        account = self.definer(definer)
        if account is None:
            return None if definer.rpartition("@")[0] == ROOT else NO_PRIVILEGES
        return self.granted_privileges(account.name)

    def definer(self, definer: str) -> StoredAccount | None:
        """The account that `user@host` was written down for, or who has taken its place."""
        user, _, host = definer.rpartition("@")
        return None if self.is_role(definer) else self.accounts.get(Name(user, host)) or self.find(user, host)

    def is_role(self, definer: str) -> bool:
        """Tell whether a definer is a role, which is written `role@`."""
        return definer.endswith("@") and definer[:-1] in self.roles

    def _granted_to(self, name: Name, role: str) -> GrantedPrivileges | None:
        account = self.accounts.get(name)
        if account is None and (name.host or name.user not in self.roles):
            return NO_PRIVILEGES
        grants = [self.of_role(name.user) if account is None else account.document.grants]
        if role and account is not None and role in self.reached(account.document):
            grants.append(self.of_role(role))
        if PUBLIC in self.roles:
            grants.append(self.of_role(PUBLIC))
        return None if any(each.server >= EVERYTHING for each in grants) else GrantedPrivileges(tuple(grants))

    def of_role(self, role: str) -> Grants:
        """What it has been granted, and the roles that it has."""
        document = self.roles[role]
        return merged([document.grants, *(self.roles[each].grants for each in self.reached(document))])

    def default_role(self, account: StoredAccount) -> str:
        """As long as it has it."""
        wanted = account.document.default_role
        return wanted if wanted in self.reached(account.document) else ""

    def reached(self, document: Document) -> list[str]:
        """The roles that it has been granted, and those that they have, each once."""
        found: list[str] = []
        following = list(document.roles)
        while following:
            role = following.pop(0)
            if role not in found and role in self.roles:
                found.append(role)
                following[:0] = self.roles[role].roles
        return found

    # ── others in its place ──

    def with_document(self, name: Name, document: Document) -> AclSnapshot:
        if not name.host:
            return replace(self, roles={**self.roles, name.user: document})
        return self.with_account(replace(self.accounts[name], document=document))

    def with_account(self, account: StoredAccount) -> AclSnapshot:
        return self.with_accounts([account])

    def with_accounts(self, accounts: Iterable[StoredAccount]) -> AclSnapshot:
        return replace(self, accounts={**self.accounts, **{each.name: each for each in accounts}})

    def without_accounts(self, names: Iterable[Name]) -> AclSnapshot:
        gone = set(names)
        return replace(self, accounts={name: each for name, each in self.accounts.items() if name not in gone})

    def flushed(self) -> AclSnapshot:
        """The same where passwords that were replaced in `mysql` no longer let in."""
        held = [each for each in self.accounts.values() if each.document.until_flush]
        return self.with_accounts([each.with_retained("") for each in held]) if held else self

    def without_roles(self, roles: Iterable[str]) -> AclSnapshot:
        """Nobody has them any more."""
        gone = set(roles)
        left = {name: _without(document, gone) for name, document in self.roles.items() if name not in gone}
        accounts = {name: replace(each, document=_without(each.document, gone)) for name, each in self.accounts.items()}
        return AclSnapshot(accounts, left)

    def with_role_granted(self, role: str, to: Name, *, admin: bool) -> AclSnapshot:
        """Error 1961 when that would close a circle."""
        document = self.document(to)
        assert document is not None
        if not to.host and (to.user == role or to.user in self.reached(self.roles[role])):
            raise error("CANNOT_GRANT_ROLE", role, to)
        roles = {**document.roles, role: admin or document.roles.get(role, False)}
        return self.with_document(to, replace(document, roles=roles))


def _unshared(old: Mapping[_Key, _Value], new: Mapping[_Key, _Value]) -> tuple[dict[_Key, _Value], dict[_Key, _Value]]:
    """Return the entries of each that the other lacks, or has another object for."""
    # A changed copy keeps the order, so only the entries that differ by position are looked up.
    moved = [*map(or_, map(is_not, old, new), map(is_not, old.values(), new.values())), *[True] * abs(len(old) - len(new))]
    keys = [key for key in dict.fromkeys([*compress(old, moved), *compress(new, moved)]) if old.get(key) is not new.get(key)]
    return {key: old[key] for key in keys if key in old}, {key: new[key] for key in keys if key in new}


def _without(document: Document, gone: set[str]) -> Document:
    if gone.isdisjoint(document.roles) and document.default_role not in gone:
        return document
    roles = {role: admin for role, admin in document.roles.items() if role not in gone}
    return replace(document, roles=roles, default_role="" if document.default_role in gone else document.default_role)


NOBODY: Final = AclSnapshot({}, {})
