"""The deployment of `faunadb console --uri`: a server that is reached over the MySQL protocol."""

from __future__ import annotations

import asyncio
import contextlib
import json
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import Any, Final, Literal

from fauna import background
from fauna.access.acl import Name
from fauna.bounded_cache import BoundedCache
from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.errors import SqlError, error
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.link.interface import Answer
from fauna.link.server_link import ServerLink
from fauna.link.stored_values import bind
from fauna.metrics.endpoints import UNAVAILABLE
from fauna.sqltypes import Kind
from fauna.web.api.deployment import LOOKBACK_MAX, Cells, Identity, Outcome, SessionState, Value, password_change
from fauna.web.api.documents import Column, Condition, Health, MysqlAddress, Topology
from fauna.web.api.logins import LOGINS_MAX
from fauna.web.api.pages import NUMERIC_TYPES
from fauna.web.messages import Request
from fauna.web.series import INTERVAL_S, Reading, Series

_BINARY: Final = 63  # the collation number of binary strings
_ENUM_FLAG: Final = 256
_SET_FLAG: Final = 2048
_TYPES: Final = {
    0: "decimal", 1: "tinyint", 2: "smallint", 3: "int", 4: "float", 5: "double", 6: "null", 7: "timestamp", 8: "bigint",
    9: "mediumint", 10: "date", 11: "time", 12: "datetime", 13: "year", 16: "bit", 245: "json", 246: "decimal", 255: "geometry",
}  # fmt: skip
_STRING_TYPES: Final = {15: ("varchar", "varbinary"), 253: ("varchar", "varbinary"), 254: ("char", "binary")}
_LEADING: Final = r"(?is)(?:[\s(]|(?:--|#)[^\n]*|/\*[^!].*?\*/|SET STATEMENT\b.*?\bFOR\b)*+"
_QUERY: Final = re.compile(_LEADING + r"(?:SELECT|SHOW|WITH|TABLE|VALUES|EXPLAIN|DESC|DESCRIBE)\b")
_DENIED: Final = (1044, 1045, 1142, 1227)
_MONITOR_S: Final = 10.0  # how long a check of the PROCESS privilege holds; each takes a connection
_MONITORS_MAX: Final = 100
_REVOKED: Final = (1045, 1130, 1698, 1820, 1862, 4151)  # the errors of a login that is no longer valid
_UNREACHABLE: Final = (1053, 2002, 2003, 2006, 2013)
_SILENT: Final = Health(UNAVAILABLE, "the server does not answer")
_SILENT_S: Final = 3 * INTERVAL_S
_VALID_S: Final = 5.0  # how long the check of an idle login holds; each takes a connection
_OF_ACCOUNT: Final = "SELECT height FROM fauna.blocks WHERE shard = ? AND height > ? AND user <> '' ORDER BY height DESC LIMIT 1"
_ACCOUNT: Final = "SELECT CURRENT_USER() LIMIT 1"
_STATUS: Final = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Questions', 'Threads_connected')"


@contextlib.contextmanager
def _sql_errors() -> Iterator[None]:
    try:
        yield
    except Error as problem:
        raise SqlError(problem.errno or 1105, problem.sqlstate, problem.message) from None


def _health_after(problem: Error) -> Health:
    """Return what an error of the console's own polling says about the server."""
    if problem.errno in _REVOKED:
        return Health()
    return _SILENT if problem.errno in _UNREACHABLE else Health("degraded", problem.message)


class RemoteDeployment:
    """A server, with the account of `address` as the owner. The constructor connects, and raises the link's errors."""

    def __init__(self, address: Address) -> None:
        self._address = address
        self._link = ServerLink(address)
        self._heads: dict[int, int] = {}
        self._heights: dict[int, int] = {}
        self._monitors: BoundedCache[Identity, tuple[float, SqlError | None]] = BoundedCache(_MONITORS_MAX)
        self._logins: BoundedCache[Identity, tuple[float, SqlError | None]] = BoundedCache(LOGINS_MAX)  # until when, and refusal
        self._confirming: set[asyncio.Task[None]] = set()
        self._health, self._polled_s = Health(), time.monotonic()
        self._is_denied = False
        self._polling: asyncio.Task[None] | None = None
        self.kind: Literal["embedded", "server", "cluster", "remote"] = "remote"
        self.mysql: MysqlAddress | None = None if address.unix_socket else MysqlAddress(address.host, address.port or 3306)
        self.data: str | None = None
        self.series = Series()
        self.lacks: Mapping[str, str] = {}
        try:
            self._link.run("SELECT 1 FROM fauna.blocks LIMIT 0")
        except Error as problem:
            if problem.errno == 1235:
                self.lacks = dict.fromkeys(("history", "proofs"), problem.message) | {
                    "topology": "The nodes of a cluster are shown by the console on a query node's HTTPS port."
                }

    def start(self) -> None:
        self._polling = background.start_task(self._poll(), "remote metrics")

    async def _poll(self) -> None:
        while True:
            try:
                self.series.add(await asyncio.to_thread(self._read))
                self._health = Health()
            except Error as problem:  # the series has a gap while the server is down
                self._health = _health_after(problem)
            self._polled_s = time.monotonic()
            await asyncio.sleep(INTERVAL_S)

    def health(self) -> Health:
        return self._health if time.monotonic() < self._polled_s + _SILENT_S else _SILENT

    def _read(self) -> Reading:
        if not self._link.open:
            self._link = ServerLink(self._address)
        status = {name: int(value) for name, value in self._link.run(_STATUS).rows}
        if not self.lacks and not self._is_denied:
            self._read_heights()
        commits = sum(self._heads.values()) if self._heads else None
        return Reading(status.get("Questions", 0), commits=commits, connections=status.get("Threads_connected"))

    def _read_heights(self) -> None:
        try:
            heads = {row[0]: row[1] for row in self._link.run("CALL fauna.chain_heads()").rows}
            for shard, head in heads.items() - self._heads.items():
                for (height,) in self._link.run(_OF_ACCOUNT, (shard, max(self._heads.get(shard, 0), head - LOOKBACK_MAX))).rows:
                    self._heights = {**self._heights, shard: height}
            self._heads = heads
        except Error as problem:
            if problem.errno not in _DENIED:
                raise
            self._is_denied = True  # not asked again, because each denial is audited

    async def with_password(self, user: str, password: str, request: Request) -> Identity:
        identity = Identity(user, request.peer_host, Name(user, "%"), credential=password)
        account = await self._ask(identity, _ACCOUNT)
        return self._accepted(replace(identity, account=Name(user, str(account[0][0]).rpartition("@")[2])))

    async def with_token(self, token: str, request: Request) -> Identity:
        raise error(
            "UNKNOWN_ERROR", "API tokens are accepted only by the server's own HTTPS port; log in here with a user and password"
        )

    def owner(self) -> Identity:
        return self._accepted(Identity(self._address.user, "localhost", None))

    def logged_in(self, identity: Identity) -> Identity:
        """Do nothing: the server records each connection."""
        return identity

    async def change_password(self, user: str, password: str, new: str, request: Request) -> None:
        await self._ask(Identity(user, request.peer_host, Name(user, "%"), credential=password), *password_change(new))

    def check(self, identity: Identity) -> None:
        """Raise the error of the latest attempt to log in, and begin another attempt if that one is old."""
        until_s, refusal = self._logins.get(identity) or (0.0, None)
        if refusal is not None:
            raise refusal.with_traceback(None)
        if time.monotonic() > until_s:
            confirming = asyncio.create_task(self.confirm(self._accepted(identity)))
            self._confirming.add(confirming)
            confirming.add_done_callback(self._confirming.discard)

    async def confirm(self, identity: Identity) -> None:
        with contextlib.suppress(SqlError), self._logging_in(identity):  # `check` raises it, if it concerns the login
            ((account,),) = await self._ask(identity, _ACCOUNT)
            if identity.account is not None and account.rpartition("@")[2] != identity.account.host:
                raise error("ACCESS_DENIED", identity.user, identity.host, "YES")

    def _accepted(self, identity: Identity) -> Identity:
        self._logins.put(identity, (time.monotonic() + _VALID_S, None))
        return identity

    @contextlib.contextmanager
    def _logging_in(self, identity: Identity) -> Iterator[None]:
        """Record the server's refusal of a login, for `check`."""
        try:
            yield
        except SqlError as problem:
            if problem.errno in _REVOKED:
                self._logins.put(identity, (0.0, problem))
            raise

    async def must_monitor(self, identity: Identity, request: Request) -> None:
        until_s, refusal = self._monitors.get(identity) or (0.0, None)
        if time.monotonic() > until_s:
            try:
                await self._ask(identity, "SELECT 1 FROM information_schema.innodb_trx LIMIT 1")
                refusal = None
            except SqlError as problem:
                if problem.errno not in _DENIED:
                    raise
                refusal = problem
            self._monitors.put(identity, (time.monotonic() + _MONITOR_S, refusal))
        if refusal is not None:
            raise refusal.with_traceback(None)

    async def _ask(self, identity: Identity, *statements: str) -> list[tuple[Any, ...]]:
        """Run statements on a connection of their own, and return the rows of the last."""

        def ask() -> list[tuple[Any, ...]]:
            with _sql_errors(), contextlib.closing(ServerLink(self._address_of(identity))) as link:
                return [list(link.run(sql).rows) for sql in statements][-1]

        return await asyncio.to_thread(ask)

    def _address_of(self, identity: Identity) -> Address:
        address = replace(self._address, local_infile=False, multi_statements=False)
        if identity.account is None:
            return address
        return replace(
            address, user=identity.user, password=identity.credential, database=None, tls=address.tls_mode, tls_cert=None,
            tls_key=None,
        )  # fmt: skip

    async def connect(self, identity: Identity, request: Request, killed: Callable[[], None]) -> RemoteConnection:
        with self._logging_in(identity), _sql_errors():
            return await asyncio.to_thread(RemoteConnection, self._address_of(identity), killed)

    async def heights(self) -> Mapping[int, int]:
        return self._heights

    async def cluster(self) -> Topology | None:
        return None

    def close(self) -> None:
        if self._polling is not None:
            self._polling.cancel()
        self._link.abandon()


class RemoteConnection:
    """A connection to the server. It uses the text protocol, so cells are exactly what the server prints."""

    def __init__(self, address: Address, killed: Callable[[], None]) -> None:
        self._link = ServerLink(address)
        self._killed = killed
        self._streaming = False
        self._is_outdated = False  # a statement has run since the state was read
        self._state = SessionState(False, address.database, None)
        self._conditions: list[Condition] = []
        self.connection_id = int(next(iter(self._link.run("SELECT CONNECTION_ID() LIMIT 1").rows))[0])

    def use(self, database: str) -> None:
        with _sql_errors():
            self._link.run(f"USE {quote_name(database)}")
        self._state = self._state._replace(database=database)

    def execute(self, sql: str, params: Sequence[Value] = ()) -> _RemoteResult:
        text = f"EXECUTE IMMEDIATE {quote_for_any_mode(sql)} USING {', '.join(map(_literal, params))}" if params else sql
        self._is_outdated, self._conditions = True, []
        with _sql_errors():
            answer = self._link.run(text, stream=True, as_text=True)
        self._streaming = answer.shape is not None
        return _RemoteResult(answer, self._link, may_stop=self._streaming and bool(_QUERY.match(sql)))

    def refused(self, sql: str, problem: SqlError) -> None:
        """Do nothing: only the server keeps statistics and an audit trail."""

    def finished(self, errno: int) -> None:
        self._streaming = False
        if not self._link.open:
            self._killed()

    def state(self) -> SessionState:
        self._read_state()
        return self._state if self._link.open else self._state._replace(in_transaction=False)

    def conditions(self) -> list[Condition]:
        self._read_state()
        return self._conditions

    def _read_state(self) -> None:
        if not self._is_outdated or self._streaming:
            return
        with contextlib.suppress(Error):
            self._link.ping()  # an error has no status flags, and PyMySQL drops those of a result set
            self._state = SessionState.of(self._link.status, self._state.database, self._state.last_commit)
            database, last_commit, conditions = map(_text, next(iter(self._link.run("CALL fauna.session_state()").rows)))
            self._state = self._state._replace(database=database, last_commit=last_commit)
            self._conditions, self._is_outdated = [Condition(*each) for each in json.loads(conditions or "[]")], False

    def interrupt(self) -> None:
        with contextlib.suppress(Error):  # the server is down or full, and the statement ends with its connection
            self._link.interrupt()

    def close(self) -> None:
        with contextlib.suppress(Error):
            self._link.close()


def _text(value: str | bytes | None) -> str | None:
    return (value.decode("utf-8", "replace") if isinstance(value, bytes) else value) or None


class _RemoteResult:
    """A result from the server. With `may_stop`, the statement has no effects, so closing it early interrupts it."""

    def __init__(self, answer: Answer, link: ServerLink, *, may_stop: bool) -> None:
        self._answer = answer
        self._link = link
        self._may_stop = may_stop
        self.columns = None if answer.shape is None else [_described(each) for each in answer.shape.definitions]
        self.rows = self._printed()

    def _printed(self) -> Iterator[Cells]:
        with _sql_errors():
            for row in self._answer.rows:
                yield [value.hex() if isinstance(value, bytes) else value for value in row]
        self._may_stop = False

    def outcome(self) -> Outcome:
        answer = self._answer
        if answer.shape is not None:
            return Outcome(0, 0, self._link.warnings, "")
        return Outcome(answer.affected_rows, answer.insert_id, answer.warnings, answer.info)

    def following(self) -> _RemoteResult | None:
        with _sql_errors():
            answer = self._answer.next()
        return None if answer is None else _RemoteResult(answer, self._link, may_stop=False)

    def close(self) -> None:
        with contextlib.suppress(Error):
            if self._may_stop and self.columns is not None:
                self._link.interrupt()
        with contextlib.suppress(Error):
            self._answer.close()


def _described(field: Any) -> Column:
    """Describe a column from PyMySQL's field descriptor."""
    is_string = field.type_code not in _TYPES
    binary = field.charsetnr == _BINARY and is_string
    if field.flags & (_ENUM_FLAG | _SET_FLAG):
        name = "enum" if field.flags & _ENUM_FLAG else "set"
    else:
        name = _TYPES.get(field.type_code) or _STRING_TYPES.get(field.type_code, ("text", "blob"))[binary]
    return Column(
        field.name, name, binary or name in ("bit", "geometry"), name in NUMERIC_TYPES, not field.flags & 1,
        bytes(field.db or b"").decode("utf-8", "replace"), field.org_table, field.org_name,
    )  # fmt: skip


def _literal(value: Value) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return f"X'{value.hex()}'"
    if isinstance(value, float):
        return f"{value:.17e}"
    if isinstance(value, Decimal):
        return f"{value:e}" if bind(value)[0].kind is Kind.DOUBLE else f"{value:f}"
    return quote_for_any_mode(value) if isinstance(value, str) else str(int(value))
