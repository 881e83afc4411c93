"""The ACL snapshot: all accounts, roles and grants at one moment.  It is immutable; a change creates a new snapshot.

A role consists of its own grants and the roles granted to it.  PUBLIC is a role that every account has.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import field, replace
from itertools import compress
from operator import is_not, or_
from typing import Final, NamedTuple

from fauna.access.hosts import fits, needs_host_name, rank
from fauna.access.passwords import NO_PASSWORD_MATCHES
from fauna.access.privilege_names import EVERYTHING
from fauna.access.privileges import GrantedPrivileges, Grants
from fauna.errors import error
from fauna.nodes import immutable

ROOT: Final = "root"
USER_CHARACTERS_MAX: Final = 128
"""The maximum length of a user name.  Further characters from a client are neither examined nor stored."""
PUBLIC: Final = "PUBLIC"
NO_PRIVILEGES: Final = GrantedPrivileges(())
Option = str | int | float | bool


class Name(NamedTuple):
    """The name of an account, or of a role, which has no host."""

    user: str
    host: str = ""

    def __str__(self) -> str:
        """Return the name as error messages show it."""
        return f"'{self.user}'@'{self.host}'" if self.host else f"'{self.user}'"


class ApiToken(NamedTuple):
    """A stored API token (see `api_tokens`). The times are in seconds since 1970."""

    id: str
    name: str
    scope: str
    created_s: int
    expires_s: int
    verifier: str


@immutable
class Document:
    """The stored properties of an account or role, apart from its password.

    grants        the privileges granted to it directly
    roles         the roles granted to it, each with whether it has WITH ADMIN OPTION
    default_role  the role that its sessions start with; "" for none
    options       login options, named as in MariaDB's mysql.global_priv
    proxies       accounts that it may act as, and whether it may grant that; used only by logins that name another account
    previous      password history, if reuse is restricted: the time and hash of each password, latest first
    retained      the hash of a secondary password that is also accepted; "" for none
    until_flush   whether FLUSH PRIVILEGES or a restart discards the secondary password
    tokens        its API tokens
    """

    grants: Grants = Grants()
    roles: Mapping[str, bool] = field(default_factory=dict)
    default_role: str = ""
    options: Mapping[str, Option] = field(default_factory=dict)
    previous: tuple[tuple[int, str], ...] = ()
    proxies: Mapping[Name, bool] = field(default_factory=dict)
    retained: str = ""
    until_flush: bool = False
    tokens: tuple[ApiToken, ...] = ()


STAND_IN: Final = "Stand-in for the definer of copied views and programs"
"""The comment that marks such an account."""
DEFAULT_ROOT_DOCUMENT: Final = Document(Grants(EVERYTHING))
"""The document of a root account that has none stored, because it dates from the first start."""


@immutable
class StoredAccount:
    """An account as stored.  authentication_string is MySQL's stored form for the plugin, never a password."""

    user: str
    host: str
    plugin: str
    authentication_string: str
    document: Document = Document()

    @property
    def name(self) -> Name:
        return Name(self.user, self.host)

    @property
    def is_stand_in(self) -> bool:
        """Tell whether this is only the locked definer of copied views and programs, which CREATE USER may replace."""
        options = self.document.options
        return bool(options.get("account_locked")) and STAND_IN in str(options.get("attribute", ""))

    @property
    def passwords(self) -> tuple[str, ...]:
        """Return the hashes of all accepted passwords, the current one first."""
        retained = self.document.retained
        return (self.authentication_string, retained) if retained else (self.authentication_string,)

    def with_retained(self, stored: str, *, until_flush: bool = False) -> StoredAccount:
        """Return a copy with this secondary password hash; "" means none."""
        return replace(self, document=replace(self.document, retained=stored, until_flush=until_flush))


@immutable
class AclSnapshot:
    """An immutable set of accounts, by user and host, and roles, by name.  PUBLIC appears once it has a grant."""

    accounts: Mapping[Name, StoredAccount]
    roles: Mapping[str, Document]
    _by_user: dict[str, list[StoredAccount]] = field(default_factory=dict, init=False, compare=False, repr=False)
    _names_hosts: list[bool] = field(default_factory=list, init=False, compare=False, repr=False)
    _granted_privileges: dict[tuple[Name, str], GrantedPrivileges | None] = field(
        default_factory=dict, init=False, compare=False, repr=False
    )

    def find(self, user: str, host: str, host_name: str = "") -> StoredAccount | None:
        """Return the account for a user connecting from `host`: the matching one with the most specific host.

        An account that accepts no password, such as MariaDB's local root, is skipped if another matches.
        """
        fitting = [each for each in self._open_to(user) if fits(each.host, host, host_name)]
        return next(
            (each for each in fitting if each.authentication_string != NO_PASSWORD_MATCHES), fitting[0] if fitting else None
        )

    def _open_to(self, user: str) -> list[StoredAccount]:
        """Return the accounts that `user` can match, including anonymous ones; for equal hosts the named account is first."""
        own, unnamed = self.of_user(user), self.of_user("")
        return sorted([*own, *unnamed], key=lambda each: rank(each.host), reverse=True) if user and unnamed else own

    @property
    def names_hosts(self) -> bool:
        """Return whether any account needs the client's host name for matching."""
        if not self._names_hosts:
            self._names_hosts.append(any(needs_host_name(name.host) for name in self.accounts))
        return self._names_hosts[0]

    def of_user(self, user: str) -> list[StoredAccount]:
        """Return the accounts with this user name, the most specific host first."""
        if not self._by_user:
            by_user: dict[str, list[StoredAccount]] = {}
            for account in self.accounts.values():
                by_user.setdefault(account.user, []).append(account)
            for accounts in by_user.values():
                if len(accounts) > 1:
                    accounts.sort(key=lambda each: rank(each.host), reverse=True)
            self._by_user.update(by_user)  # in one step, because other threads look up accounts concurrently
        return self._by_user.get(user, [])

    def document(self, name: Name) -> Document | None:
        if not name.host:
            return self.roles.get(name.user)
        account = self.accounts.get(name)
        return account.document if account is not None else None

    def documents(self) -> Iterator[tuple[Name, Document]]:
        """Yield the documents of all accounts and roles, sorted by name."""
        for name, account in sorted(self.accounts.items()):
            yield name, account.document
        for role, document in sorted(self.roles.items()):
            yield Name(role), document

    def differing(self, other: AclSnapshot) -> tuple[AclSnapshot, AclSnapshot]:
        """Return both snapshots without the accounts and roles that they share.  Unchanged entries are identical objects."""
        mine, theirs = _unshared(self.accounts, other.accounts)
        my_roles, their_roles = _unshared(self.roles, other.roles)
        return AclSnapshot(mine, my_roles), AclSnapshot(theirs, their_roles)

    # ── privileges ──

    def granted_privileges(self, name: Name, role: str = "") -> GrantedPrivileges | None:
        """Return the privileges of this account with `role` active, as the same object each time.  None means all
        privileges, WITH GRANT OPTION.  An account that does not exist has no privileges.
        """
        if (name, role) not in self._granted_privileges:
            self._granted_privileges[name, role] = self._granted_to(name, role)
        return self._granted_privileges[name, role]

    def definer_privileges(self, definer: str) -> GrantedPrivileges | None:
        """Return the privileges of the definer (`user@host`) of a view or procedure; a dropped account has none.

        A database that is only used embedded has no accounts, and its objects belong to root.
        """
        if self.is_role(definer):
            return self.granted_privileges(Name(definer[:-1]))
        account = self.definer(definer)
        if account is None:
            return None if definer.rpartition("@")[0] == ROOT else NO_PRIVILEGES
        return self.granted_privileges(account.name)

    def definer(self, definer: str) -> StoredAccount | None:
        """Return the account of the definer `user@host`, or the account that now matches that user and host."""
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
        """Return the grants of a role, including those of the roles granted to it."""
        from fauna.access.granting import merged

        document = self.roles[role]
        return merged([document.grants, *(self.roles[each].grants for each in self.reached(document))])

    def default_role(self, account: StoredAccount) -> str:
        """Return the account's default role if it is still granted, otherwise ""."""
        wanted = account.document.default_role
        return wanted if wanted in self.reached(account.document) else ""

    def lacks_role(self, name: Name, role: str) -> bool:
        """Tell whether an existing account is not granted a role.  An account is briefly missing during RENAME USER."""
        document = self.document(name)
        return document is not None and role not in self.reached(document)

    def reached(self, document: Document) -> list[str]:
        """Return the roles granted directly or indirectly, each once."""
        found: list[str] = []
        following = list(document.roles)
        while following:
            role = following.pop(0)
            if role not in found and role in self.roles:
                found.append(role)
                following[:0] = self.roles[role].roles
        return found

    # ── modified copies ──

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
        """Return a copy in which passwords that were replaced through the `mysql` tables are no longer accepted."""
        held = [each for each in self.accounts.values() if each.document.until_flush]
        return self.with_accounts([each.with_retained("") for each in held]) if held else self

    def without_roles(self, roles: Iterable[str]) -> AclSnapshot:
        """Return a copy in which these roles are dropped and revoked from all grantees."""
        gone = set(roles)
        left = {name: _without(document, gone) for name, document in self.roles.items() if name not in gone}
        accounts = {name: replace(each, document=_without(each.document, gone)) for name, each in self.accounts.items()}
        return AclSnapshot(accounts, left)

    def with_role_granted(self, role: str, to: Name, *, admin: bool) -> AclSnapshot:
        """Return a copy with the role granted; raise error 1961 if that creates a cycle."""
        document = self.document(to)
        assert document is not None
        if not to.host and (to.user == role or to.user in self.reached(self.roles[role])):
            raise error("CANNOT_GRANT_ROLE", role, to)
        roles = {**document.roles, role: admin or document.roles.get(role, False)}
        return self.with_document(to, replace(document, roles=roles))


def _unshared[Key, Value](old: Mapping[Key, Value], new: Mapping[Key, Value]) -> tuple[dict[Key, Value], dict[Key, Value]]:
    """Return the entries of each mapping that the other lacks or maps to a different object."""
    # A changed copy keeps the order, so only the entries that differ by position are looked up.
    moved = [
        *map(or_, map(is_not, old, new, strict=False), map(is_not, old.values(), new.values(), strict=False), strict=False),
        *[True] * abs(len(old) - len(new)),
    ]
    keys = [key for key in dict.fromkeys([*compress(old, moved), *compress(new, moved)]) if old.get(key) is not new.get(key)]
    return {key: old[key] for key in keys if key in old}, {key: new[key] for key in keys if key in new}


def _without(document: Document, gone: set[str]) -> Document:
    if gone.isdisjoint(document.roles) and document.default_role not in gone:
        return document
    roles = {role: admin for role, admin in document.roles.items() if role not in gone}
    return replace(document, roles=roles, default_role="" if document.default_role in gone else document.default_role)


NOBODY: Final = AclSnapshot({}, {})
