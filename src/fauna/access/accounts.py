"""The account store: accounts and roles, stored as rows next to the catalog."""

from __future__ import annotations

import secrets
import string
import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from fauna.access import stored_documents
from fauna.access.acl import DEFAULT_ROOT_DOCUMENT, AclSnapshot, Document, Name, StoredAccount
from fauna.access.blocked_accounts import BlockedAccounts
from fauna.access.host_names import HostNames
from fauna.access.login_delays import LoginDelays
from fauna.access.password_cache import PasswordCache
from fauna.access.passwords import (
    CACHING_SHA2_PASSWORD,
    MYSQL_NATIVE_PASSWORD,
    PLUGINS,
    is_stored_password,
    stored_password,
    verify_password,
)
from fauna.access.subjects import Subjects
from fauna.catalog.schema import ScriptLine
from fauna.errors import error
from fauna.shard.shard import Isolation, Shard, TransactionOptions, waited

CREATE: Final = (
    "CREATE TABLE IF NOT EXISTS accounts (user TEXT NOT NULL, host TEXT NOT NULL, plugin TEXT NOT NULL, "
    "authentication_string TEXT NOT NULL, "
    "PRIMARY KEY (user, host)) STRICT, WITHOUT ROWID"
)
_LOAD: Final = "SELECT user, host, plugin, authentication_string FROM accounts"
_SAVE: Final = "INSERT OR REPLACE INTO accounts(user, host, plugin, authentication_string) VALUES (?1, ?2, ?3, ?4)"
_DELETE: Final = "DELETE FROM accounts WHERE user = ?1 AND host = ?2"


class Accounts:
    """The in-memory store of all accounts and roles, loaded when the instance opens.

    acl             the current ACL snapshot, replaced on each change
    known           the password cache, for logins without TLS
    default_plugin  used for an account that is created without a plugin
    published       called after each change
    agree           on a cluster: applies a change to all query nodes, and returns the argument for `keep`
    subjects        the subjects for which row policies are evaluated
    revoking        the ids of API tokens whose revocation is waiting to commit
    delays, host_names, blocked  state about login attempts
    """

    def __init__(self, shard: Shard, known: PasswordCache, default_plugin: str) -> None:
        self._shard = shard
        self.default_plugin = default_plugin
        self.known = known
        self._changing = threading.Lock()
        self.revoking: list[str] = []
        self.blocked = BlockedAccounts()
        self.delays = LoginDelays(ended=self._login_ended)
        self.host_names = HostNames()
        self.published: Callable[[], None] = lambda: None
        self.agree: Callable[[Callable[[AclSnapshot], AclSnapshot]], Callable[[AclSnapshot], AclSnapshot]] | None = None
        self.acl: AclSnapshot = AclSnapshot({}, {})
        self.reload()
        self.acl = self.acl.flushed()
        self.subjects: Subjects = Subjects(lambda: self.acl)

    def reload(self) -> None:
        """Reload the accounts and roles from storage."""
        shard = self._shard
        documents, roles = stored_documents.load(shard.autocommit_query(stored_documents.LOAD, (), inline=False))  # type: ignore[arg-type]
        accounts = {}
        for user, host, plugin, stored in shard.autocommit_query(_LOAD, (), inline=False):
            name = Name(str(user), str(host))
            document = documents.get(name, DEFAULT_ROOT_DOCUMENT if user == "root" else Document())
            accounts[name] = StoredAccount(*name, str(plugin), str(stored), document)
        self.acl = AclSnapshot(accounts, roles)
        self.published()

    def change(
        self, changed: Callable[[AclSnapshot], AclSnapshot], *, by: str = "", attachments: Sequence[ScriptLine] = ()
    ) -> None:
        """Apply `changed` to the accounts atomically and durably; nothing changes if it raises.

        by: the user recorded in the sealed block; attachments: statements to write in the same transaction.
        """
        self.keep(changed if self.agree is None else self.agree(changed), by, attachments)

    def keep(self, changed: Callable[[AclSnapshot], AclSnapshot], by: str = "", attachments: Sequence[ScriptLine] = ()) -> None:
        """Apply a change like `change`, but only to this instance."""
        with self._changing:
            branch = self._shard.begin(TransactionOptions(Isolation.READ_COMMITTED, user=by))
            try:
                after = changed(self.acl)
                old, new = self.acl.differing(after)
                for sql, params in [*_differences(old, new), *stored_documents.differences(old, new), *attachments]:
                    waited(partial(branch.writer(0).write, sql, params))
            except BaseException:
                branch.rollback()
                raise
            branch.commit().wait()
            self.acl = after
            self.published()

    def _login_ended(self, user: str, host: str, accepted: bool) -> None:
        self.blocked.ended(self.find(user, host), accepted=accepted)

    # ── one account ──

    def find(self, user: str, host: str) -> StoredAccount | None:
        """Return the account for a user connecting from `host`."""
        return self.acl.find(user, host, self.host_names.of(host))

    def owner(self, user: str, host: str) -> Name:
        """Return the account name of a program that has opened the data directory itself."""
        found = self.find(user, host)
        return found.name if found is not None else Name(user, host)

    @property
    def names(self) -> list[Name]:
        return sorted(self.acl.accounts)

    def set_password(self, user: str, host: str, password: str, plugin: str = "") -> None:
        """Create the account or change its password; only the verifier is stored.  A new root gets all privileges, others
        none.
        """
        name, plugin = Name(user, host), plugin or self.default_plugin
        stored = stored_password(plugin, password)

        def changed(acl: AclSnapshot) -> AclSnapshot:
            account = acl.accounts.get(name) or StoredAccount(
                *name, "", "", DEFAULT_ROOT_DOCUMENT if user == "root" else Document()
            )
            return acl.with_account(replace(account, plugin=plugin, authentication_string=stored))

        self.change(changed)
        self.known.remember(self.acl.accounts[name], password)

    def reset_root(self, password: str) -> None:
        """Recreate root with this password and all privileges, regardless of its current state."""
        self.change(lambda acl: acl.without_accounts([Name("root", "%")]))
        self.set_password("root", "%", password)

    def recall_password(self, user: str, host: str, password: str) -> None:
        """Add a password given at startup to the password cache, if it is still the account's password."""
        account = self.find(user, host)
        if account is not None and self.known.of(account) is None:
            if verify_password(account.authentication_string, password):
                self.known.remember(account, password)


def stored_form(plugin: str, password: str, *, only: bool) -> tuple[str, str] | None:
    """Return the plugin and hash of a password that is given in MySQL's stored form, or None for a plaintext one.

    only: raise error 1827 unless it is in stored form.  An unknown plugin is error 1524.
    """
    if plugin not in PLUGINS:
        raise error("PLUGIN_IS_NOT_LOADED", plugin)
    for form in (plugin, MYSQL_NATIVE_PASSWORD, CACHING_SHA2_PASSWORD):
        if is_stored_password(form, password):
            return form, password
    if only:
        raise error("PASSWORD_FORM")
    return None


def _differences(before: AclSnapshot, after: AclSnapshot) -> list[tuple[str, tuple[str, ...]]]:
    """Return the statements that update the stored passwords to those of `after`."""
    old, new = before.accounts, after.accounts
    gone = [(_DELETE, tuple(name)) for name in old if name not in new]
    return gone + [(_SAVE, _row(each)) for name, each in new.items() if name not in old or _row(old[name]) != _row(each)]


def _row(account: StoredAccount) -> tuple[str, ...]:
    return account.user, account.host, account.plugin, account.authentication_string


def new_password() -> str:
    """Generate a password for the first start: 20 letters and digits, about 119 bits."""
    return "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(20))
