"""The interfaces that the protocol layer needs from the layers above it.

`instance_backend` is the `Backend` of a server; the tests use an in-memory one.
"""

from __future__ import annotations

from collections.abc import Coroutine, Sequence
from typing import Any, Protocol

from fauna.errors import SqlError
from fauna.metrics.engine_counters import StatementStats
from fauna.result import LocalInfile, Result
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketForms, PacketQuery, Replies
from fauna.session.arguments import BulkRow
from fauna.session.charset import Charset
from fauna.session.client_info import ClientInfo
from fauna.session.state_changes import StateChanges
from fauna.session.statement import Batch
from fauna.session.status.session_counters import StatusCounters
from fauna.sqltypes import ResultColumn, SqlType, Stored

Param = tuple[SqlType, Stored]


class Account(Protocol):
    """A row of the account store; `authentication_string` in MySQL's stored form (see `auth`)."""

    @property
    def user(self) -> str: ...
    @property
    def host(self) -> str: ...
    @property
    def plugin(self) -> str: ...
    @property
    def authentication_string(self) -> str: ...
    @property
    def passwords(self) -> tuple[str, ...]:
        """Return the stored forms of all valid passwords, `authentication_string` first."""
        ...


class Prepared(Protocol):
    """A prepared statement. `columns` is None if it returns no result set."""

    @property
    def statement_id(self) -> int: ...
    @property
    def param_count(self) -> int: ...
    @property
    def columns(self) -> tuple[ResultColumn, ...] | None: ...


class Session(Protocol):
    """A client's session. It is synchronous and used by one thread at a time, except for `interrupt`.

    Any call but `interrupt` and `close` may raise an SqlError. `execute` and `execute_prepared` may raise MustWait, and
    MustMove when `inline` is true.
    """

    @property
    def database(self) -> str | None: ...
    @property
    def killed(self) -> bool: ...
    @property
    def running_text(self) -> str: ...
    @property
    def status(self) -> int: ...
    @property
    def status_counters(self) -> StatusCounters: ...

    def timed(self, errno: int) -> None:
        """Record that the last statement's result has been sent, or the error `errno` in its place."""
        ...

    def answer_in(self, forms: PacketForms) -> None:
        """Allow later queries to return encoded packets (`Result.packets`)."""
        ...

    def lexer_flags(self) -> int:
        """Return the flags of the session's sql_mode, under which `read` and `split` work."""
        ...

    def read(self, data: bytes, start: int, charset: Charset) -> str: ...
    def split(self, text: str) -> list[str]: ...
    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile: ...
    def answer(self, text: str, inline: bool, replies: Replies | None) -> bytes | Result | LocalInfile:
        """Do `execute`. With `replies`, the whole reply may be returned instead, and is then timed already."""
        ...

    def answer_prepared(
        self, statement: Any, params: Sequence[Param], inline: bool, replies: Replies | None
    ) -> bytes | Result | LocalInfile:
        """Do `execute_prepared` for what `prepare` has returned, with `replies` as in `answer`."""
        ...

    def prepare(self, text: str) -> Prepared: ...
    def execute_prepared(self, statement_id: int, params: Sequence[Param], *, inline: bool) -> Result | LocalInfile: ...
    def execute_bulk(self, statement_id: int, rows: Sequence[BulkRow], *, inline: bool) -> Result: ...
    def prepared_read(self, statement_id: int, columns: tuple[ResultColumn, ...], query: PacketQuery) -> object:
        """Return the plan that `offload_socket` takes for a statement that returned these columns, or None if it has none."""
        ...

    def text_read(self, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery) -> tuple[object, str] | None:
        """Return the plan, as `prepared_read` does, for a text that returned these columns, and its `text_template`."""
        ...

    def offload_socket(self, reads: Sequence[tuple[Any, OffloadedRead]], socket: OffloadedSocket) -> ReadOffload | None:
        """Offload the socket to a worker thread that serves these reads, each with its plan. Return None if that is refused."""
        ...

    def count_offloaded(
        self, answered: OffloadedCounts, rows: int, all_stats: Sequence[tuple[StatementStats, int]], batches: Sequence[Batch]
    ) -> None:
        """Count the SELECTs that the worker thread has served; `rows` is the row count of the last one."""
        ...

    def close_prepared(self, statement_id: int) -> None: ...
    def must_be_free(self) -> None:
        """Raise an error if the session may do nothing now. Call this before a command that is not a statement."""
        ...

    def use(self, database: str) -> None: ...
    def field_list(self, table: str, wild: str) -> tuple[ResultColumn, ...]: ...
    def statistics(self) -> str: ...
    def debug(self) -> None: ...
    def reset(self, *, inline: bool) -> None: ...
    def set_option(self, multi_statements: bool) -> None: ...
    def variable(self, name: str) -> object: ...
    @property
    def set_count(self) -> int:
        """Return the number of SET statements that the session has begun, including those of routines."""
        ...

    @property
    def results_collation(self) -> str:
        """Return the collation announced for text columns; "" means the default of character_set_results."""
        ...

    def state_changes(self) -> StateChanges | None: ...
    def interrupt(self) -> None: ...
    def close(self) -> None: ...


class Backend(Protocol):
    """The server behind the protocol layer.

    `account` is called on the event loop and must not block. The lookup that `look_up` returns is awaited before it.
    """

    @property
    def server_version(self) -> str: ...
    @property
    def status(self) -> int:
        """Return the status flags of a new session, by which drivers escape strings and decide whether to set autocommit."""
        ...

    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None: ...
    def account(self, user: str, host: str) -> Account | None: ...
    def open_session(self, client: ClientInfo) -> Session: ...
    def refused(self, user: str, host: str, problem: SqlError) -> None:
        """Record a failed login and the error sent to the client."""
        ...


def number(session: Session, name: str, default: int) -> int:
    """Return a numeric session variable, or `default` if it cannot be read."""
    try:
        return int(str(session.variable(name)))
    except SqlError, ValueError:
        return default
