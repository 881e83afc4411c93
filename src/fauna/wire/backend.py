"""What the wire needs from the layers above it, and nothing more.

`fauna.server.standalone` hands a `Backend` to the server; the tests hand it one that answers from memory.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Protocol

from fauna.errors import SqlError
from fauna.execute.run import Counts
from fauna.metrics.engine_counters import StatementStats
from fauna.result import LocalInfile, Result
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketForms, PacketQuery, Packets
from fauna.session.arguments import BulkRow
from fauna.session.charset import Charset
from fauna.session.client_info import ClientInfo
from fauna.session.state_changes import StateChanges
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
        """Of all that let in: `authentication_string` first."""
        ...


class Prepared(Protocol):
    """A prepared statement.  `columns` is None when it answers no result set."""

    @property
    def statement_id(self) -> int: ...
    @property
    def param_count(self) -> int: ...
    @property
    def columns(self) -> tuple[ResultColumn, ...] | None: ...


class FastPathWrite(Protocol):
    """What changes a row with the arguments in a packet.  updates: it is an UPDATE: the client is told how many rows matched."""

    @property
    def updates(self) -> bool: ...


class Session(Protocol):
    """One client's session.  Synchronous, used by one thread at a time, `interrupt` excepted.

    Any call but `interrupt` and `close` may raise an SqlError.  `execute` and `execute_prepared` may raise MustWait,
    and MustMove when `inline` is true.
    """

    @property
    def database(self) -> str | None: ...
    @property
    def killed(self) -> bool: ...
    @property
    def status(self) -> int: ...
    @property
    def status_counters(self) -> dict[str, int]:
        """What it has done, by the names of SHOW STATUS; zero where nothing is."""
        ...

    def timed(self) -> None:
        """A command that was not answered at once is over."""
        ...

    def answer_in(self, forms: PacketForms) -> None:
        """Queries may be answered in packets (`Result.packets`) from now on."""
        ...

    def read(self, data: bytes, start: int, charset: Charset) -> str: ...
    def split(self, text: str) -> list[str]: ...
    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile: ...
    def prepare(self, text: str) -> Prepared: ...
    def execute_prepared(self, statement_id: int, params: Sequence[Param], *, inline: bool) -> Result | LocalInfile: ...
    def execute_bulk(self, statement_id: int, rows: Sequence[BulkRow], *, inline: bool) -> Result: ...
    def fastpath_select(self, statement_id: int, query: PacketQuery, arguments_of: Callable[[bytes], Sequence[Stored]]) -> object:
        """What `answer` takes, for a statement that has just run; None: it cannot be answered so."""
        ...

    def answer(self, read: Any, packet: bytes) -> Packets | None:
        """Run a query with the arguments in a COM_STMT_EXECUTE.  None: nothing was done, `execute_prepared` is to be called."""
        ...

    def text_read(self, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery) -> tuple[object, str] | None:
        """The same as `fastpath_select` for a text that was answered with these columns, and the `text_template` of those like
        it."""
        ...

    def offload_socket(self, reads: Sequence[tuple[Any, OffloadedRead]], socket: OffloadedSocket) -> ReadOffload | None:
        """Have a reader thread answer these on the client's socket, each with what `answer` takes.  None: it stays here."""
        ...

    def count_offloaded(self, answered: OffloadedCounts, rows: int, all_stats: Sequence[tuple[StatementStats, int]]) -> None:
        """That thread has answered so many more, the last one with so many rows."""
        ...

    def fastpath_write(self, statement_id: int, types: bytes, codes: bytes) -> FastPathWrite | None:
        """What `write` takes, for a statement that has just run; None: it cannot be run so."""
        ...

    def write(self, kept: Any, packet: bytes) -> Counts | None:
        """Change a row with the arguments in a COM_STMT_EXECUTE.  None: it is not done, `execute_prepared` is to be called."""
        ...

    def close_prepared(self, statement_id: int) -> None: ...
    def must_be_free(self) -> None:
        """Before a command that is no statement: the error for who may do nothing now."""
        ...

    def use(self, database: str) -> None: ...
    def field_list(self, table: str, wild: str) -> tuple[ResultColumn, ...]: ...
    def statistics(self) -> str: ...
    def debug(self) -> None: ...
    def reset(self, *, inline: bool) -> None: ...
    def set_option(self, multi_statements: bool) -> None: ...
    def variable(self, name: str) -> object: ...
    @property
    def results_collation(self) -> str:
        """In which texts are announced; "": in the default one of character_set_results."""
        ...

    def state_changes(self) -> StateChanges | None: ...
    def interrupt(self) -> None: ...
    def close(self) -> None: ...


class Backend(Protocol):
    """The server behind the wire.  `account` is called on the event loop and must not block; what `look_up` gives is awaited
    before it."""

    @property
    def server_version(self) -> str: ...
    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None: ...
    def account(self, user: str, host: str) -> Account | None: ...
    def open_session(self, client: ClientInfo) -> Session: ...
    def refused(self, user: str, host: str, problem: SqlError) -> None:
        """Somebody could not log in, and is told this."""
        ...


def number(session: Session, name: str, default: int) -> int:
    """A session variable that is a number."""
    try:
        return int(str(session.variable(name)))
    except (SqlError, ValueError):
        return default
