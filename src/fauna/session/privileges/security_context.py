"""The security context of a session: the account and role in whose name it acts, and their privileges."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from fauna.access.accounts import Accounts
from fauna.access.acl import NO_PRIVILEGES, AclSnapshot, Name
from fauna.access.privileges import GrantedPrivileges
from fauna.access.subjects import Subject
from fauna.session.privileges.account_rules import is_restricted

if TYPE_CHECKING:
    from fauna.session.client_info import ClientInfo


class Principal(NamedTuple):
    """The identity whose privileges apply.  definer: `user@host`, or "" for the login account; role: the active role, or ""."""

    definer: str
    role: str


class SecurityContext:
    """The security context.  Views, routines, triggers and events change the principal only through `switch`.

    account             the login account; access decisions use `effective` instead
    definer, role       see Principal
    restricted          each statement is checked first: the session is killed, its password has expired, or it has limits
    granted_privileges  the principal's current privileges; None means all, with no checks needed
    of_statement        inside a function or trigger, the privileges of the statement that it is part of
    audited             reads and writes may have to be recorded
    may_decrypt         tells whether a column's plaintext is visible, given its database, table and name
    policy_for          the principal for which a row policy is calling a stored function; None outside of such a call
    """

    def __init__(self, accounts: Accounts, client: ClientInfo, is_audited: Callable[[], bool]) -> None:
        self._accounts = accounts
        self._is_audited = is_audited
        self._client = client
        self._lock = threading.Lock()  # keeps a concurrent `ask` from storing a former principal's privileges
        self._dropped_in: AclSnapshot | None = None  # the first snapshot without the account
        self.account: Name = client.account or accounts.owner(client.user, client.host)
        self.role: str = ""
        self.definer: str = ""
        self.granted_privileges: GrantedPrivileges | None = None
        self.of_statement: GrantedPrivileges | None = None
        self.restricted = False
        self.audited = False
        self.may_decrypt: Callable[[str, str, str], bool]
        self.policy_for: Principal | None = None

    def begin(self) -> float:
        """Reset the role to the default.  Return the account's statement time limit in seconds, or 0 if it has none of its
        own.
        """
        acl = self._accounts.acl
        account = acl.accounts.get(self.account) if self._client.account is not None else None
        self.role = acl.default_role(account) if account is not None else ""
        return float(account.document.options.get("max_statement_time", 0)) if account is not None else 0.0

    @property
    def principal(self) -> Principal:
        return Principal(self.definer, self.role)

    @property
    def effective(self) -> Name:
        """Return the account that CURRENT_USER names. An account that was recreated under the same name does not count."""
        if self.definer:
            return self._account_of(self.definer)
        return self.account if self._dropped_in is None else Name(self.account.user, "(dropped)")

    def _account_of(self, definer: str) -> Name:
        found = self._accounts.acl.definer(definer)
        user, _, host = definer.rpartition("@")
        return found.name if found is not None else Name(user, host)

    def is_other_account(self, definer: str) -> bool:
        """Tell whether an object's definer differs from the effective account.  "" means that it runs as its caller."""
        return bool(definer) and self._account_of(definer) != self.effective

    def principal_of(self, definer: str) -> Principal:
        """Return the principal inside an object of that definer.  As in MariaDB, only the definer keeps an active role there."""
        if not definer or definer == self.definer:
            return self.principal
        return Principal(definer, self.role if self.role and self._account_of(definer) == self.effective else "")

    def switch(self, principal: Principal, granted_privileges: GrantedPrivileges | None, acl: AclSnapshot | None) -> None:
        """Act as `principal`.  `granted_privileges`, its privileges in `acl`, are used only if that is still the current
        snapshot."""
        with self._lock:
            self.definer, self.role = principal
            self.granted_privileges = granted_privileges if acl is self._accounts.acl else self._granted_privileges()

    def renamed(self, name: Name) -> None:
        """Follow RENAME USER, after which the old name is missing as if it had been dropped."""
        self.account = name
        if self._dropped_in is not None and name in self._dropped_in.accounts:
            self._dropped_in = None

    def ask(self, *, killed: bool) -> None:
        """Reload the current privileges of the account and the role."""
        with self._lock:
            if self._client.account is not None:
                acl = self._accounts.acl
                account = acl.accounts.get(self.account)
                self.restricted = killed or (account is not None and is_restricted(account.document.options))
                if account is None and self._dropped_in is None:
                    self._dropped_in = acl
            self.granted_privileges = self._granted_privileges()
        self.audited = self._is_audited()

    def _granted_privileges(self) -> GrantedPrivileges | None:
        """Return the principal's privileges, after deactivating a role that it no longer has."""
        acl = self._accounts.acl
        if self.role and acl.lacks_role(self.effective, self.role):
            self.role = ""
        if self.definer:
            return acl.granted_privileges(self.effective, self.role) if self.role else acl.definer_privileges(self.definer)
        if self._client.account is None:
            return None
        return acl.granted_privileges(self.account, self.role) if self._dropped_in is None else NO_PRIVILEGES

    def subject(self) -> Subject:
        """Return the subject for which row policies are evaluated now."""
        subjects = self._accounts.subjects
        if self.definer and not self.role:
            return subjects.definer(self.definer)
        if self.definer or self._client.account is not None:
            return subjects.of(self.effective, self.role)
        return subjects.program(self.account)
