"""The interface between a row store and its session on the MariaDB server."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from fauna.errors import SqlError, error

if TYPE_CHECKING:  # a standalone server imports this module, but never needs these
    from fauna.cluster.chain.stamp import CommitStamp
    from fauna.rowstore.steps import Steps

RawRow = Sequence[bytes | None]
TABLE_LOCKS: Final = "locks of LOCK TABLES"
COMMIT: Final = "COMMIT AND NO CHAIN NO RELEASE"
ROLLBACK: Final = "ROLLBACK AND NO CHAIN NO RELEASE"
WITHOUT_TIME_LIMIT: Final = "SET STATEMENT max_statement_time=0 FOR"
_INTERRUPTED: Final = 1317
_NUMBER: Final = re.compile(rb"[0-9]+")


class Effect(Enum):
    """What a request does, which decides how the loss of its reply is reported."""

    READS = "reads"
    TAKES_NAMED_LOCK = "takes a named lock"  # a deadlock then leaves the transaction open
    WRITES = "writes"  # inside a transaction
    COMMITS = "commits"
    ROLLS_BACK = "rolls back"
    AUTOCOMMITS = "autocommits"  # it may change data outside a transaction, as DDL does
    WRITES_AND_COMMITS = "writes and commits"  # a whole transaction


class CannotPeek(Exception):
    """The signal that another connection cannot tell which rows are free for a transaction."""


class Evicted(SqlError):
    """The error of a statement that has not run, because a definition changed while it was waiting for a table lock."""

    def __init__(self) -> None:
        changed = error("TABLE_DEF_CHANGED")
        super().__init__(changed.errno, changed.sqlstate, changed.message)


class Reply(NamedTuple):
    """The reply to one statement. Rows may precede an error.  `info` is the text of an OK packet.

    `warnings` are the rows of SHOW WARNINGS, if the sender has asked for them."""

    rows: Sequence[RawRow] = ()
    affected: int = 0
    error: SqlError | None = None
    info: bytes = b""
    warnings: Sequence[RawRow] = ()
    insert_id: int = 0


def counts_of_update(reply: Reply) -> tuple[int, int]:
    """Return the matched and the changed rows. Which of them `affected` counts depends on the flags of the connection."""
    matched, changed, _ = map(int, _NUMBER.findall(reply.info or b"0 0 0"))  # an impossible condition gives no text
    return matched, changed


Pending = Callable[[], list[Reply]]
"""A function that waits for the replies to a request. It must be called once, before the connection is used again."""


class Server(Protocol):
    """A session's connection to the primary. Texts and results are in utf8mb4."""

    def run(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> list[Reply]:
        """Run the statements in one round trip, up to the first that fails, and block until they have replied.

        With `check`, they run only under the latest catalog: it is called before each attempt, and raises if they are outdated.
        Raise SqlError if there is no reply, for example after a failover, and MustMove in a statement on the event loop."""
        ...

    def start(self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None) -> Pending:
        """Do what `run` does, without waiting for the replies."""
        ...

    def requesting(
        self, statements: Sequence[str], effect: Effect, check: Callable[[], None] | None = None
    ) -> Steps[list[Reply]]:
        """Do what `run` does, as steps, which the event loop may run too."""
        ...

    def complete[Result](self, steps: Steps[Result]) -> Result:
        """Run steps on any connections, and block until they end. Raise MustMove on the event loop."""
        ...

    def abandon(self) -> None:
        """Give up the connection, which rolls back and releases everything. This does not block."""
        ...

    def close(self) -> None:
        """End the session. This does not block."""
        ...

    def settings_changed(self) -> None:
        """Note that the connection's autocommit setting may differ from the session's."""
        ...

    def hold(self, state: str, *, taken: bool) -> None:
        """Record whether the connection has state, described for the client, that another one could not get."""
        ...

    def holds(self, state: str) -> bool:
        """Tell whether the connection still has that state."""
        ...

    @property
    def has_transaction(self) -> bool:
        """Tell whether MariaDB has begun a transaction on the connection, or its loss is yet to be reported."""
        ...

    @property
    def has_lost_locks(self) -> bool:
        """Tell whether table or named locks were lost with a connection. The next request then fails with that error."""
        ...

    @property
    def aborts(self) -> int:
        """Return the number of transactions that a deadlock or a failover has rolled back in this session."""
        ...


class ShardServer(Server, Protocol):
    """A connection to the primary of one of several shards.

    on_wait   is called in the requesting thread, a few times per second, while a request has no reply
    requests  the number of requests so far
    """

    on_wait: Callable[[], None] | None
    requests: int

    @property
    def author(self) -> str | None:
        """Return the account that commits are stamped with, or None if the shard keeps no chain."""
        ...

    def stamp(self) -> CommitStamp:
        """Return a new stamp for a commit on this shard."""
        ...

    @property
    def thread(self) -> int:
        """Return MariaDB's id of the connection, or 0 if there is none."""
        ...

    @property
    def is_retired(self) -> bool:
        """Tell whether the shard was removed; its number may belong to another replica group now."""
        ...

    def assume(self, assignments: Mapping[str, str]) -> None:
        """Have the next request make these assignments, by variable, unless the connection has them. They may stay."""
        ...

    def detach(self) -> ShardServer:
        """Hand the connection, with its transaction, to a new object that belongs to no session."""
        ...

    def stop(self) -> None:
        """Interrupt the running request. This does not block."""
        ...


def ask(server: Server, *statements: str, effect: Effect = Effect.READS) -> list[Reply]:
    """Run statements in one round trip, and raise the first error."""
    return checked(server.run(statements, effect))


@contextmanager
def without_new_transaction(server: Server, *, autocommit: bool) -> Iterator[None]:
    """Run requests that belong to no transaction of the session, and end the one that MariaDB begins for them without autocommit.

    The session's COMMIT would not end it, so the next transaction would inherit its isolation level and access mode."""
    begins = not (autocommit or server.has_transaction)
    try:
        yield
    finally:
        if begins:
            ask(server, ROLLBACK, effect=Effect.ROLLS_BACK)


def asking(server: Server, *statements: str, effect: Effect = Effect.READS) -> Steps[list[Reply]]:
    """Do what `ask` does, as steps."""
    return checked((yield from server.requesting(statements, effect)))


def checked(replies: list[Reply]) -> list[Reply]:
    if replies[-1].error is not None:
        raise replies[-1].error
    return replies


def together[Result](
    starts: Sequence[Callable[[], Callable[[], Result]]], on_error: Callable[[], None] = lambda: None
) -> list[Result]:
    """Start requests on different connections, and wait for them all, even after an error. Then raise the first error."""
    waits, results, problems = [], [], []
    try:
        for start in starts:
            waits.append(start())  # noqa: PERF401 (those that have started are needed after an error)
    finally:
        for wait in waits:
            try:
                results.append(wait())
            except Exception as problem:  # noqa: BLE001 (raised below)
                problems.append(problem)
                if len(problems) == 1:
                    on_error()
    if problems:
        raise problems[0]
    return results


def first_row(server: Server, query: str, effect: Effect = Effect.READS, *, waits: bool = False) -> RawRow:
    """Run a query that returns one row, and raise its error. waits: it may be interrupted, and then returns NULL."""
    (reply,) = server.run([f"{WITHOUT_TIME_LIMIT} {query}"], effect)
    if reply.error is not None:
        if waits and reply.error.errno == _INTERRUPTED:
            return (None,)
        raise reply.error
    return reply.rows[0]
