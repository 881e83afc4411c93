"""An open instance as the front ends see it."""

from __future__ import annotations

from collections.abc import Coroutine, Mapping, Sequence
from typing import Any

from fauna.access.acl import StoredAccount
from fauna.access.change_stream_privileges import required_for_stream
from fauna.access.denied_errors import Who, must_hold
from fauna.access.hosts import LOCALHOST
from fauna.access.login_delays import LoginDelays
from fauna.access.password_cache import PasswordCache
from fauna.errors import SqlError, error
from fauna.nodes import replace
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.privileges.account_rules import is_expired, refusal
from fauna.session.privileges.visible_changes import VisibleChanges
from fauna.session.session import Session
from fauna.session.state import status_of
from fauna.session.status.global_counters import Counters
from fauna.session.variable_definitions import SERVER_VERSION


class InstanceBackend:
    """Implementation of the backends of `wire.backend` and `web.server`."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self.server_version = SERVER_VERSION
        self.counters: Counters = instance.sessions.counters
        self.known_passwords: PasswordCache = instance.accounts.known
        self.login_delays: LoginDelays = instance.accounts.delays

    @property
    def status(self) -> int:
        return status_of(self._instance.variables.values)

    def variables(self) -> Mapping[str, Any]:
        """Return the current values of the global variables."""
        return self._instance.variables.values

    @property
    def files_per_snapshot(self) -> int:
        """Return how many open files a client's snapshot may need: the database file and the WAL of each shard."""
        return 2 * len(self._instance.storage.shards)

    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None:
        """Return a host name lookup to await before calling `account`, or None if none is needed.

        The lookup is done if any account's host is a name, so its timing does not reveal which account that is.
        """
        accounts = self._instance.accounts
        if host == LOCALHOST or not accounts.acl.names_hosts or accounts.host_names.is_known(host):
            return None
        return accounts.host_names.learn(host)

    def account(self, user: str, host: str) -> StoredAccount | None:
        """Return the account, or None if it is unknown or has no password. Raise error 3955 or 4150 if it is blocked."""
        accounts = self._instance.accounts
        found = accounts.find(user, host)
        if found is None or not found.authentication_string:
            return None
        refused = accounts.blocked.refusal(accounts.acl, found, host, int(self._instance.variables.values["max_password_errors"]))
        if refused is not None:
            self.refused(user, host, refused)
            raise refused
        return found

    def open_session(self, client: ClientInfo) -> Session:
        """Open a session for an authenticated client; raise an error if the account may not connect now."""
        try:
            account = self._proved(client)
            self._instance.sessions.admission.admit(account, client, self._instance.sessions.count_of)
            session = Session(self._instance, replace(client, account=account.name))
        except SqlError as problem:
            self.refused(client.user, client.host, problem)
            raise
        if not client.is_login_audited:
            self._instance.audit.connected(client.user, client.host, client.connection_id)
        return session

    def must_admit(self, client: ClientInfo) -> None:
        """Apply the admission checks to an authenticated client that needs no session."""
        refused = refusal(self._proved(client), client)
        if refused is not None:
            raise refused

    def must_read_changes(self, user: str, host: str, tables: Sequence[str]) -> None:
        """Raise an error unless the user may read these tables' changes. It is called repeatedly during a stream."""
        acl = self._instance.accounts.acl
        account = self._instance.accounts.find(user, host)
        if account is None:
            raise error("ACCESS_DENIED", user, host, "YES")
        if is_expired(account.document.options):
            raise error("MUST_CHANGE_PASSWORD")
        granted_privileges = acl.granted_privileges(account.name, account.document.default_role)
        must_hold(granted_privileges, required_for_stream(tables), Who(account.name, host))

    def _proved(self, client: ClientInfo) -> StoredAccount:
        """Return the client's account; raise error 1045 if it was dropped after the client authenticated."""
        accounts = self._instance.accounts
        found = accounts.acl.accounts.get(client.account) if client.account else accounts.find(client.user, client.host)
        if found is None:
            raise error("ACCESS_DENIED", client.user, client.host, "YES")
        return found

    def came(self, user: str, host: str) -> None:
        """Audit the connection of a client that reads a change stream over HTTPS."""
        self._instance.audit.connected(user, host, 0)

    def refused(self, user: str, host: str, problem: SqlError) -> None:
        """Audit a failed login."""
        self._instance.audit.refused(user, host, problem.errno)

    def change_source(self, user: str, host: str) -> VisibleChanges | None:
        chain = self._instance.chain
        return VisibleChanges(self._instance, chain.changes, user, host) if chain is not None else None
