"""Password changes: hashing, secondary passwords and reuse rules."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.access.accounts import stored_form
from fauna.access.acl import Name, StoredAccount
from fauna.access.passwords import (
    HASHED_BYTES_MAX,
    MYSQL_NATIVE_PASSWORD,
    NO_PASSWORD_MATCHES,
    PLUGINS,
    stored_password,
    verify_password,
)
from fauna.errors import error
from fauna.parser.ast.accounts import Authentication
from fauna.session.privileges.account_rules import DAY_S

if TYPE_CHECKING:
    from fauna.session.state import State

PREVIOUS_MAX: Final = 100  # previous passwords stored per account


class NewPasswords:
    """The new passwords of one statement.

    They are held in plain text until the change is made; `remember` then lets these accounts log in without TLS too.  Slow
    hashing is done once, although a change is computed twice.
    """

    def __init__(self, session: State) -> None:
        self._accounts = session.instance.accounts
        self._plain: dict[Name, str] = {}
        self._stored: dict[tuple[str, str], str] = {}
        self._compared: dict[tuple[str, str], bool] = {}

    def given(self, account: StoredAccount, how: Authentication) -> StoredAccount:
        """Return the account with this password.  As in MySQL, a secondary one stays until it is discarded or the plugin
        changes.
        """
        after, before = self._given(account, how), account.authentication_string
        if how.retains and before in ("", NO_PASSWORD_MATCHES):
            raise error("SECOND_PASSWORD_EMPTY", *account.name)
        if how.retains and after.plugin != account.plugin:
            raise error("PASSWORD_NOT_RETAINED", *account.name)
        if how.retains:
            return after.with_retained(before)
        stays = after.authentication_string and after.plugin == account.plugin and not account.document.until_flush
        return after if stays or after is account else after.with_retained("")

    def _given(self, account: StoredAccount, how: Authentication) -> StoredAccount:
        plugin = how.plugin or account.plugin or self._accounts.default_plugin
        if plugin not in PLUGINS:
            raise error("PLUGIN_IS_NOT_LOADED", plugin)
        if how.text is None:
            return _changed(account, plugin, "")
        if how.stored:
            if how.text in ("", NO_PASSWORD_MATCHES):
                return _changed(account, plugin, how.text)
            if how.plugin == MYSQL_NATIVE_PASSWORD and not how.text.startswith(("*", "$")):
                raise error("PASSWD_LENGTH", 41)
            found = stored_form(plugin, how.text, only=True)
            assert found is not None
            if found == (account.plugin, account.authentication_string):
                return account  # a dump repeats the password with the account's grants
            return _changed(account, *found)
        if not how.text:
            raise error("NOT_VALID_PASSWORD")
        if plugin != MYSQL_NATIVE_PASSWORD and len(how.text.encode()) > HASHED_BYTES_MAX:
            raise error("PASSWORD_TOO_LONG", HASHED_BYTES_MAX)
        self._must_be_new(account, how.text)
        self._plain[account.name] = how.text
        if (plugin, how.text) not in self._stored:
            self._stored[plugin, how.text] = stored_password(plugin, how.text)
        return _changed(account, plugin, self._stored[plugin, how.text])

    def _must_be_new(self, account: StoredAccount, password: str) -> None:
        """Raise error 3638 if PASSWORD HISTORY or PASSWORD REUSE INTERVAL forbids the password."""
        since_s = time.time() - int(account.document.options.get("password_reuse_days", 0)) * DAY_S
        last = int(account.document.options.get("password_history", 0))
        for number, (changed_s, stored) in enumerate(_past(account)):
            if (number < last or changed_s > since_s) and self._is(stored, password):
                raise error("PASSWORD_IN_HISTORY", *account.name)

    def _is(self, stored: str, password: str) -> bool:
        if (stored, password) not in self._compared:
            self._compared[stored, password] = bool(stored) and verify_password(stored, password)
        return self._compared[stored, password]

    def remember(self) -> None:
        """Add the new passwords to the authentication cache, after the change is made."""
        acl = self._accounts.acl
        for name, password in self._plain.items():
            if name in acl.accounts:
                self._accounts.known.remember(acl.accounts[name], password)


def _past(account: StoredAccount) -> tuple[tuple[int, str], ...]:
    """Return the change time and hash of each password, starting with the current one."""
    chosen_s = int(account.document.options.get("password_last_changed", 0)) or int(time.time())
    return ((chosen_s, account.authentication_string), *account.document.previous)


def _changed(account: StoredAccount, plugin: str, stored: str) -> StoredAccount:
    options, previous = account.document.options, account.document.previous
    if max(int(options.get("password_history", 0)), int(options.get("password_reuse_days", 0))) > 0:
        previous = _past(account)[:PREVIOUS_MAX]
    options = {**options, "password_last_changed": int(time.time())}
    document = replace(account.document, options=options, previous=previous, tokens=())
    return replace(account, plugin=plugin, authentication_string=stored, document=document)
