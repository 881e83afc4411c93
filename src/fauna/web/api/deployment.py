"""The interfaces between the API and the database behind it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Final, Literal, NamedTuple, Protocol

from fauna.access.acl import Name
from fauna.catalog.literals import quote_text
from fauna.errors import SqlError
from fauna.session.state import STATUS_NO_BACKSLASH_ESCAPES
from fauna.web.api.documents import Column, Condition, Health, MysqlAddress, Scope, Topology
from fauna.web.messages import Request
from fauna.web.series import Series
from fauna.wire.protocol import SERVER_STATUS_AUTOCOMMIT, SERVER_STATUS_IN_TRANS

LOOKBACK_MAX: Final = 100
Value = None | bool | int | float | Decimal | str | bytes
Cells = Sequence[str | None]


@dataclass(frozen=True, slots=True)
class Identity:
    """An authenticated client.

    account     None for the user who started `faunadb console`
    credential  the proof of the login, which `Deployment.check` compares with the account
    token       the id of the API token that was presented, if any
    is_audited  the audit trail has this login, so its sessions add no records of their own
    """

    user: str
    host: str
    account: Name | None
    scope: Scope = "write"
    credential: str = field(default="", repr=False)
    token: str = ""
    is_audited: bool = False


def password_change(new: str) -> tuple[str, str]:
    """Return the statements that set the session's password. An expired password allows both."""
    return "SET sql_mode = ''", f"SET PASSWORD = PASSWORD({quote_text(new)})"


class TextResult(Protocol):
    """One result of a statement. The counts are final once `rows` is exhausted."""

    @property
    def columns(self) -> list[Column] | None: ...
    @property
    def rows(self) -> Iterator[Cells]: ...
    def outcome(self) -> Outcome: ...
    def following(self) -> TextResult | None:
        """Return the statement's next result, once `rows` is exhausted."""
        ...

    def close(self) -> None:
        """Discard the remaining rows. `following` may still be called."""
        ...


class Outcome(NamedTuple):
    affected_rows: int
    insert_id: int
    warnings: int
    info: str


class SessionState(NamedTuple):
    in_transaction: bool
    database: str | None
    last_commit: str | None
    autocommit: bool = True
    backslash_escapes: bool = True

    @classmethod
    def of(cls, status: int, database: str | None, last_commit: str | None) -> SessionState:
        """Return the state that goes with the protocol's status flags."""
        in_transaction, autocommit = bool(status & SERVER_STATUS_IN_TRANS), bool(status & SERVER_STATUS_AUTOCOMMIT)
        return cls(in_transaction, database, last_commit, autocommit, not status & STATUS_NO_BACKSLASH_ESCAPES)


class Connection(Protocol):
    """A SQL session. Its calls block and raise SqlError; only `interrupt` may overlap with another call."""

    @property
    def connection_id(self) -> int: ...
    def use(self, database: str) -> None: ...
    def execute(self, sql: str, params: Sequence[Value] = ()) -> TextResult: ...
    def finished(self, errno: int) -> None:
        """Record that the last statement has ended, with this error or 0."""
        ...

    def refused(self, sql: str, problem: SqlError) -> None:
        """Record a statement that the API itself has refused."""
        ...

    def state(self) -> SessionState: ...
    def conditions(self) -> list[Condition]: ...
    def interrupt(self) -> None: ...
    def close(self) -> None: ...


class Deployment(Protocol):
    """The database. Its methods are called on the event loop.

    lacks   the reason why a feature is missing, by the feature's name
    series  the recent metrics
    """

    kind: Literal["embedded", "server", "cluster", "remote"]
    mysql: MysqlAddress | None
    data: str | None

    @property
    def lacks(self) -> Mapping[str, str]: ...

    series: Series

    async def with_password(self, user: str, password: str, request: Request) -> Identity:
        """Authenticate a client; raise HttpError or SqlError if that fails."""
        ...

    async def with_token(self, token: str, request: Request) -> Identity: ...
    def owner(self) -> Identity:
        """Return the identity of the user who started `faunadb console`."""
        ...

    def logged_in(self, identity: Identity) -> Identity:
        """Record the login of a browser, and return the identity for its requests."""
        ...

    async def change_password(self, user: str, password: str, new: str, request: Request) -> None:
        """Replace a password, which may have expired; raise as `with_password` does."""
        ...

    def check(self, identity: Identity) -> None:
        """Raise SqlError if the login is no longer valid."""
        ...

    async def confirm(self, identity: Identity) -> None:
        """Bring the verdict of `check` up to date. Opening a session does so too."""
        ...

    async def must_monitor(self, identity: Identity, request: Request) -> None:
        """Raise SqlError unless the account has the PROCESS privilege."""
        ...

    async def connect(self, identity: Identity, request: Request, killed: Callable[[], None]) -> Connection:
        """Open a session. `killed` is called, from any thread, after KILL CONNECTION."""
        ...

    async def heights(self) -> Mapping[int, int]:
        """Return the height of each shard's latest block that an account has committed, if it is among the last LOOKBACK_MAX.

        The server's own commits are left out: they include audit records, which asking about a commit would add to.
        """
        ...

    def health(self) -> Health:
        """Return whether the database can serve statements now."""
        ...

    async def cluster(self) -> Topology | None:
        """Return the topology of the cluster, or None if the shards are embedded."""
        ...

    def close(self) -> None: ...
