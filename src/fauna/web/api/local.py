"""The deployment in this process: a server, a query node, or the directory that `faunadb console` has opened."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final, Literal, Protocol

from fauna.access import api_tokens
from fauna.access.acl import ROOT, StoredAccount
from fauna.access.denied_errors import Who, must_hold
from fauna.access.hosts import LOCALHOST, fits
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.literals import quote_name
from fauna.catalog.values import text_of
from fauna.errors import SqlError, error, unsupported
from fauna.link.stored_values import bind_all
from fauna.metrics.endpoints import Monitor
from fauna.result import LocalInfile, Result
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.client_info import ClientInfo
from fauna.session.diagnostics import Diagnostics
from fauna.session.instance.instance import Instance
from fauna.session.privileges.account_rules import is_expired
from fauna.shard.chained import ChainedShard
from fauna.sqltypes import BYTES, OWN_FORMS, Kind, ResultColumn
from fauna.web import query
from fauna.web.api.deployment import LOOKBACK_MAX, Cells, Identity, Outcome, SessionState, Value, password_change
from fauna.web.api.documents import Column, Condition, Health, MysqlAddress, Topology
from fauna.web.api.pages import NUMERIC_TYPES
from fauna.web.login import Logins
from fauna.web.messages import HttpError, Request
from fauna.web.series import Series

_CHAIN_FEATURES: Final = ("history", "proofs")


class Session(query.Session, Protocol):
    """The part of `wire.backend.Session` that the API uses."""

    @property
    def database(self) -> str | None: ...
    @property
    def status(self) -> int: ...
    @property
    def diagnostics(self) -> Diagnostics: ...
    def close_prepared(self, statement_id: int) -> None: ...
    def system_variable(self, name: str, scope: str | None) -> object: ...
    def timed(self, errno: int) -> None: ...
    def refused(self, text: str, problem: SqlError) -> None: ...


class LocalDeployment:
    """An open instance as the API sees it.

    open_session  opens a session, as for a client of the MySQL port
    cluster       on a query node, returns the topology
    mysql         the address of the MySQL port; None if there is none
    """

    def __init__(
        self, instance: Instance, logins: Logins, open_session: Callable[[ClientInfo], Session], connection_id: Callable[[], int],
        series: Series, mysql: tuple[str, int] | None, cluster: Callable[[], Awaitable[Topology]] | None = None,
        monitor: Monitor | None = None,
    ) -> None:  # fmt: skip
        self._instance = instance
        self._logins = logins
        self._open_session = open_session
        self._connection_id = connection_id
        self._cluster = cluster
        self._monitor = monitor
        self._tokens = api_tokens.Index()
        self._heads: Mapping[int, int] = {}
        self._heights: Mapping[int, int] = {}
        self.series = series
        self.kind: Literal["embedded", "server", "cluster", "remote"] = (
            "cluster" if cluster else "server" if mysql else "embedded"
        )
        self.mysql = MysqlAddress(*mysql) if mysql else None
        self.data = None if mysql else str(instance.settings.data)

    @property
    def lacks(self) -> Mapping[str, str]:
        chain = self._instance.chain
        if chain is None:
            return dict.fromkeys(_CHAIN_FEATURES, "This database was created with the setting chain off.")
        return {} if chain.is_kept else dict.fromkeys(_CHAIN_FEATURES, "The cluster's data nodes run with --chain off.")

    # ── logins ──

    async def with_password(self, user: str, password: str, request: Request) -> Identity:
        await self._look_up(user, request)
        # Read first: if the password changes during the check, the login must end with the old one.
        account = self._instance.accounts.find(user, request.peer_host)
        await self._logins.verify(user, password, request)
        if account is None:
            raise _denied(user, request.peer_host)
        return Identity(user, request.peer_host, account.name, credential=_credential(account))

    async def with_token(self, token: str, request: Request) -> Identity:
        accounts, host = self._instance.accounts, request.peer_host
        await self._look_up("", request)
        found = self._tokens.find(accounts.acl, token, time.time())
        if found is None or not fits(found[0].host, host, accounts.host_names.of(host)):
            problem = _denied("", host)
            self._logins.admission.refused("", host, problem)
            raise problem
        account, stored = found
        identity = Identity(
            account.user, host, account.name, "read" if stored.scope == "read" else "write", _credential(account), stored.id
        )
        self.check(identity)
        self._logins.admission.must_admit(self._client(identity, request, 0, lambda: None))
        return identity

    async def _look_up(self, user: str, request: Request) -> None:
        looking_up = self._logins.admission.look_up(user, request.peer_host)
        if looking_up is not None:
            await looking_up

    def owner(self) -> Identity:
        return Identity(ROOT, LOCALHOST, None)

    def logged_in(self, identity: Identity) -> Identity:
        self._logins.admission.came(identity.user, identity.host)
        return replace(identity, is_audited=True)

    async def change_password(self, user: str, password: str, new: str, request: Request) -> None:
        connection = await self.connect(await self.with_password(user, password, request), request, lambda: None)

        def change() -> None:
            with closing(connection):
                for sql in password_change(new):
                    connection.execute(sql)
                    connection.finished(0)

        await asyncio.to_thread(change)

    def check(self, identity: Identity) -> None:
        if identity.account is None:
            return
        account = self._instance.accounts.acl.accounts.get(identity.account)
        if account is None or _credential(account) != identity.credential or identity.token in self._instance.accounts.revoking:
            raise _denied(identity.user, identity.host)
        if identity.token and not any(each.id == identity.token for each in api_tokens.valid(account, time.time())):
            raise _denied(identity.user, identity.host)
        if account.document.options.get("account_locked"):
            raise error("ACCOUNT_LOCKED")

    async def confirm(self, identity: Identity) -> None:
        """Do nothing: `check` reads the current account."""

    async def must_monitor(self, identity: Identity, request: Request) -> None:
        if identity.account is None:
            return
        self.check(identity)
        acl = self._instance.accounts.acl
        account = acl.accounts[identity.account]
        if is_expired(account.document.options):
            raise error("MUST_CHANGE_PASSWORD")
        granted_privileges = acl.granted_privileges(account.name, account.document.default_role)
        must_hold(granted_privileges, (RequiredPrivilege("PROCESS"),), Who(account.name, identity.host))

    # ── sessions ──

    async def connect(self, identity: Identity, request: Request, killed: Callable[[], None]) -> LocalConnection:
        if len(self._instance.sessions) >= self._instance.variables.values["max_connections"]:
            raise HttpError(503, error("CON_COUNT"), ("Retry-After", "1"))
        client = self._client(identity, request, self._connection_id(), killed)
        return LocalConnection(self._open_session(client), client.connection_id)

    @staticmethod
    def _client(identity: Identity, request: Request, connection_id: int, killed: Callable[[], None]) -> ClientInfo:
        return ClientInfo(
            connection_id, identity.user, identity.host, None, local_infile=True, attributes={"_client_name": "api"},
            disconnect=killed, tls_version="TLS" if request.tls_cipher else "", tls_cipher=request.tls_cipher,
            tls_certificate=request.tls_certificate, account=identity.account, timed=True, read_scope=identity.scope == "read",
            is_login_audited=identity.is_audited,
        )  # fmt: skip

    async def heights(self) -> Mapping[int, int]:
        heads = {shard.number: shard.height for shard in self._shards()}
        if heads != self._heads:
            with suppress(SqlError):  # a cluster's ledgers may be down
                self._heights = {**self._heights, **await asyncio.to_thread(self._of_accounts, self._heads, heads)}
                self._heads = heads
        return self._heights

    def _shards(self) -> Sequence[ChainedShard]:
        chain = self._instance.chain
        return chain.shards() if chain is not None and chain.is_kept else ()

    def _of_accounts(self, before: Mapping[int, int], heads: Mapping[int, int]) -> dict[int, int]:
        found = {}
        for number, head in heads.items():
            chain = self._shards()[number].chain
            for height in range(head, max(before.get(number, 0), head - LOOKBACK_MAX), -1):
                header = chain.header(height)
                if header is not None and header.user:
                    found[number] = height
                    break
        return found

    def health(self) -> Health:
        return Health(*self._monitor.health()) if self._monitor is not None else Health()

    async def cluster(self) -> Topology | None:
        return await self._cluster() if self._cluster is not None else None

    def close(self) -> None:
        """Do nothing: the process owns the instance."""


def _credential(account: StoredAccount) -> str:
    return f"{account.document.options.get('password_last_changed', '') or ''} {account.authentication_string}"


def _denied(user: str, host: str) -> SqlError:
    return error("ACCESS_DENIED", user, host, "YES")


class LocalConnection:
    """A session of this process, driven by the calling thread."""

    def __init__(self, session: Session, connection_id: int) -> None:
        self._session = session
        self._calls = BlockingCalls()
        self._prepared: int | None = None
        self.connection_id = connection_id

    def use(self, database: str) -> None:
        try:
            self._session.use(database)
        except SqlError as problem:
            self.refused(f"USE {quote_name(database)}", problem)
            raise

    def refused(self, sql: str, problem: SqlError) -> None:
        self._session.refused(sql, problem)

    def execute(self, sql: str, params: Sequence[Value] = ()) -> _LocalResult:
        session = self._session
        if not params:
            return self._result(partial(session.execute, sql))
        bound = bind_all(params, str(session.system_variable("collation_connection", None)))
        prepared = session.prepare(sql)
        self._prepared = prepared.statement_id
        if prepared.param_count != len(params):
            raise error("WRONG_ARGUMENTS", "EXECUTE")
        return self._result(partial(session.execute_prepared, prepared.statement_id, bound))

    def _result(self, execute: Callable[..., Result | LocalInfile]) -> _LocalResult:
        result = self._calls.result(partial(execute, inline=False))
        if isinstance(result, LocalInfile):
            raise unsupported("LOAD DATA LOCAL over HTTP")
        return _LocalResult(result, self._result)

    def finished(self, errno: int) -> None:
        self._session.timed(errno)
        prepared, self._prepared = self._prepared, None
        if prepared is not None:
            self._session.close_prepared(prepared)

    def state(self) -> SessionState:
        session = self._session
        last_commit = session.system_variable("last_commit", None)
        return SessionState.of(session.status, session.database, str(last_commit or "") or None)

    def conditions(self) -> list[Condition]:
        return [Condition(each.level, each.errno, each.message) for each in self._session.diagnostics.context.conditions.listed]

    def interrupt(self) -> None:
        self._session.interrupt()

    def close(self) -> None:
        self._session.close()


class _LocalResult:
    def __init__(self, result: Result, run: Callable[[Callable[..., Result]], _LocalResult]) -> None:
        self._result = result
        self._run = run
        self.columns = None if result.columns is None else [_described(column) for column in result.columns]
        self.rows = self._printed()

    def _printed(self) -> Iterator[Cells]:
        printers = [_printer(column) for column in self._result.columns or ()]
        for row in self._result.rows if printers else ():
            yield [None if value is None else text(value) for value, text in zip(row, printers, strict=True)]

    def outcome(self) -> Outcome:
        result = self._result
        warnings = result.final_warnings()
        return Outcome(result.affected_rows, result.insert_id, warnings, result.info)

    def following(self) -> _LocalResult | None:
        then = self._result.then
        return None if then is None else self._run(then)

    def close(self) -> None:
        self._result.close()


def _is_binary(column: ResultColumn) -> bool:
    return column.sql_type.kind in BYTES or column.sql_type.kind is Kind.BIT


def _described(column: ResultColumn) -> Column:
    name = ("" if column.form in OWN_FORMS else column.form) or column.sql_type.kind.name.lower()
    return Column(
        column.name, name, _is_binary(column), name in NUMERIC_TYPES, column.nullable, column.schema, column.org_table,
        column.org_name,
    )  # fmt: skip


def _printer(column: ResultColumn) -> Callable[[Any], str]:
    text = text_of(column.sql_type)

    def hexadecimal(value: Any) -> str:
        found = text(value)
        return found.hex() if isinstance(found, bytes) else str(found).encode("utf-8", "surrogateescape").hex()

    def characters(value: Any) -> str:
        found = text(value)
        return found.decode("utf-8", "replace") if isinstance(found, bytes) else str(found)

    return hexadecimal if _is_binary(column) else characters
