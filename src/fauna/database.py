"""The Python SDK: `from fauna import database`.

    db = database.connect(uri="mysql://root:secret@127.0.0.1:3306/shop")   # a server, or
    db = database.connect(path="./shop-data", database="shop")             # embedded: in this process, no server

    for row in db.query("SELECT * FROM orders WHERE user_id = %s", (7,)):
        print(row["id"], row.total)

    with db.transaction(isolation="SERIALIZABLE") as tx:                   # COMMIT at the end, ROLLBACK on an exception
        tx.query("UPDATE stock SET n = n - 1 WHERE sku = %s", ("A1",))

    db.run(transfer, attempts=5)                                           # again when it ends in 1205 or 1213

Outside a transaction each statement commits by itself.  A `Database` is one connection, for one thread at a time.
"""

from __future__ import annotations

import random
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from types import TracebackType
from typing import Any, Final

from fauna.client.changes import ChangeEvent, ChangeStream
from fauna.client.executemany import run_many
from fauna.client.memory import NAME, new_name
from fauna.client.pool import Pool
from fauna.client.transaction_guard import TransactionGuard
from fauna.link.address import address_of, flag, refuse
from fauna.link.exceptions import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    not_supported,
)
from fauna.link.interface import Answer, Link, Runner, rows_of
from fauna.link.invalidation import first_keyword
from fauna.link.row import Row, Rows, row_class, unique_names
from fauna.settings import KEYS, Settings, with_key

__all__ = [
    "AsOf",
    "ChangeEvent", "ChangeStream", "DataError", "Database", "DatabaseError", "Error", "IntegrityError", "InterfaceError",
    "InternalError", "NotSupportedError", "OperationalError", "Pool", "ProgrammingError", "Row", "Rows", "Shards", "Stream",
    "Transaction", "connect", "pool",
]  # fmt: skip


ISOLATIONS: Final = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
MAIN: Final = "main"  # the default database when a framework names only the directory
RETRY_PAUSE_S: Final = 0.01  # doubled at each attempt, with jitter so that competing clients do not collide again
RETRY_PAUSE_MAX_S: Final = 1.0


def connect(
    uri: str | None = None,
    *,
    path: str | Path | None = None,
    host: str | None = None,
    port: int | None = None,
    user: str | None = None,
    password: str | None = None,
    database: str | None = None,
    settings: Settings | None = None,
    **options: Any,
) -> Database:
    """Connect to the server given by `uri` or `host` …, or open the embedded database in the directory `path`.

    Keyword arguments override the same parts of `uri`. In embedded mode, `database` is created if it does not exist.

    `options` for a server: tls, tls_ca, tls_cert, tls_key, connect_timeout, read_timeout, local_infile, found_rows,
    multi_statements (see `fauna.link.address.Address`). For an embedded database: local_infile, found_rows, multi_statements
    and, if the directory is encrypted, encrypt_key_file, encrypt_key_command or encrypt_key.
    """
    given = {"host": host, "port": port, "user": user, "password": password}
    return Database(open_link(uri, path, given, database, settings, options))


def pool(uri: str | None = None, *, size: int = 10, wait_s: float = 30.0, **options: Any) -> Pool[Database]:
    """Return a pool of at most `size` connections for threads; the other arguments are those of `connect`.

    With path=":memory:" all connections share one database until the pool is closed.
    """
    if str(options.get("path")) != NAME:
        return Pool(lambda: connect(uri, **options)._link, Database, size, wait_s)
    options["path"] = new_name()
    anchor = connect(uri, **options)
    return Pool(lambda: connect(uri, **options)._link, Database, size, wait_s, anchor.close)


def open_link(
    uri: str | None,
    path: str | Path | None,
    given: dict[str, Any],
    database: str | None,
    settings: Settings | None,
    options: dict[str, Any],
) -> Link:
    """Open the link that these `connect` arguments specify."""
    if path is not None:
        wrong = [name for name, value in {"uri": uri, **given}.items() if value is not None]
        if wrong:
            raise InterfaceError(0, f"path= (an embedded database) and {wrong[0]}= (a server) cannot be used together")
        return _open_embedded(path, database, settings, dict(options))
    if settings is not None:
        raise InterfaceError(0, "settings= applies only to an embedded database (path=), not to a server")
    from fauna.link.server_link import ServerLink

    return ServerLink(address_of(uri, {**given, "database": database, **options}))


def _open_embedded(path: str | Path, database: str | None, settings: Settings | None, options: dict[str, Any]) -> Link:
    from fauna.client import embedded_link

    if not isinstance(path, (str, Path)) or "\0" in str(path):
        raise InterfaceError(0, f"path= must be the name of a directory, not {path!r}")
    if database is not None and not isinstance(database, str):
        raise InterfaceError(0, f"database= must be a string, not {database!r}")
    if settings is not None and not isinstance(settings, Settings):
        raise InterfaceError(0, f"settings= must be a fauna.settings.Settings, not {settings!r}")
    flags = {name: flag(options.pop(name, None) or False) for name in ("local_infile", "multi_statements", "found_rows")}
    key = {name: options.pop(name, None) for name in KEYS}
    if settings is not None and any(value is not None for value in key.values()):
        raise InterfaceError(0, "when settings= is used, the encryption key must be given in the settings")
    refuse(options)
    for name, value in flags.items():
        if value not in (0, 1):
            raise InterfaceError(0, f"{name}= must be true or false, not {value!r}")
    return embedded_link.open_link(Path(path), database, settings or with_key(Path(path), key), **flags)


class Stream:
    """A streamed result, whose rows are read on demand in bounded memory.

    The connection is busy until the stream is closed or read to its end.
    """

    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self._row = answer.shape.row if answer.shape else Row
        self._rows = iter(answer.rows)
        self.columns = answer.shape.names if answer.shape else ()

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        for row in self._rows:
            return self._row(row)
        self._answer.raise_pending_error()
        raise StopIteration

    def close(self) -> None:
        """Close the stream. The rest of a procedure still runs, and any error from it is raised."""
        self._answer.close()
        self._answer.raise_pending_error()

    def __enter__(self) -> Stream:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self._answer.close() if kind else self.close()

    def __del__(self) -> None:
        self._answer.close()


class _Queries:
    """The query methods that connections and transactions share."""

    _runner: Runner

    def query(self, sql: str, params: Any = None) -> Rows:
        """Run one statement and return all its rows; if it has several results (CALL), those of the first.

        `params` are bound to `%s` (a sequence) or `%(name)s` (a mapping); a list among them fills `IN %s`.
        """
        return rows_of(self._runner.run(sql, params))

    def execute(self, sql: str, params: Any = None) -> int:
        """Run one statement and return the number of affected rows; for a CALL, those of the whole procedure."""
        return self._runner.run(sql, params).raise_pending_error().affected_rows

    def execute_many(self, sql: str, rows: Iterable[Any]) -> int:
        """Run a statement for each row of parameters, all or nothing, and return the total number of affected rows.

        INSERT … VALUES (…) is sent as multi-row statements.
        """
        return run_many(self._runner, sql, rows).affected_rows

    def stream(self, sql: str, params: Any = None) -> Stream:
        """Run one statement and return its rows one at a time, in bounded memory."""
        return Stream(self._runner.run(sql, params, stream=True))


class Transaction(_Queries):
    """An open transaction, from `db.transaction()`.

    Once it has ended, by its block or by an error that rolled it back, it refuses statements: they would commit on their own.
    """

    def __init__(self, link: Link, guard: TransactionGuard | None = None) -> None:
        self._link = link
        self._runner = self._guard = guard or TransactionGuard(link)
        self._savepoints = 0

    def execute_many(self, sql: str, rows: Iterable[Any]) -> int:
        with self._savepoint("fauna_many"):
            return super().execute_many(sql, rows)

    @contextmanager
    def savepoint(self) -> Iterator[Transaction]:
        """Open a savepoint; only this part of the transaction is rolled back if the block raises."""
        self._savepoints += 1
        with self._savepoint(f"fauna_{self._savepoints}"):
            yield self

    @contextmanager
    def _savepoint(self, name: str) -> Iterator[None]:
        self.execute(f"SAVEPOINT {name}")
        try:
            yield
        except BaseException:
            if not self._guard.has_ended() and self._link.in_transaction:
                self.execute(f"ROLLBACK TO SAVEPOINT {name}")
            raise
        if self._guard.has_ended() or self._link.in_transaction:  # DDL commits, which releases the savepoint
            self.execute(f"RELEASE SAVEPOINT {name}")


_MOMENT: Final = "system_versioning_asof"


class AsOf:
    """A read-only view of the database at a past time, from `db.as_of(…)`. Names are resolved as they were then."""

    def __init__(self, link: Link, moment: str | datetime | date) -> None:
        self._link = link
        self._form, self._value = _moment(moment)

    def query(self, sql: str, params: Any = None) -> Rows:
        """Run a SELECT like `Database.query`, as of this view's time."""
        return rows_of(self._link.run(*self._arranged(_select(sql), params)))

    def stream(self, sql: str, params: Any = None) -> Stream:
        """Run a SELECT like `Database.stream`, as of this view's time."""
        return Stream(self._link.run(*self._arranged(_select(sql), params), stream=True))

    def _arranged(self, sql: str, params: Any) -> tuple[str, Any]:
        """Add the time to a statement. If it has parameters, the time becomes one too, so the text is the same for all times."""
        if params is None:
            value = self._value
            return self._text(f"'{value}'" if isinstance(value, str) else f"{value:.6f}", sql), None
        if isinstance(params, Mapping):
            return self._text(f"%({_MOMENT})s", sql), {**params, _MOMENT: self._value}
        values = params if isinstance(params, (tuple, list)) else (params,)
        return self._text("%s", sql), (self._value, *values)

    def _text(self, value: str, sql: str) -> str:
        return f"SET STATEMENT system_versioning_asof = {self._form.format(value)} FOR {sql}"


def _moment(moment: str | datetime | date) -> tuple[str, str | Decimal]:
    """Return the SQL template for a point in time, and its value."""
    if isinstance(moment, datetime) and moment.tzinfo is not None:
        passed = moment - datetime(1970, 1, 1, tzinfo=UTC)
        return "FROM_UNIXTIME({})", Decimal(passed // timedelta(microseconds=1)).scaleb(-6)
    text = moment if isinstance(moment, str) else moment.isoformat(" ") if isinstance(moment, datetime) else moment.isoformat()
    if not re.fullmatch(r"[0-9T :.\-]+", text):
        raise ProgrammingError(0, f"invalid time {text!r}: expected 'YYYY-MM-DD hh:mm:ss'")
    return "{}", text.replace("T", " ")


def _select(sql: str) -> str:
    """Refuse anything but a query, because a write would change the present data."""
    if first_keyword(sql) not in ("SELECT", "WITH", "VALUES", "TABLE"):
        raise ProgrammingError(0, "as_of(…) supports only SELECT statements")
    return sql


def _must_be_faunadb(link: Link, what: str) -> None:
    version = str(next(iter(link.run("SELECT VERSION()").rows))[0])
    if "FaunaDB" not in version:
        raise not_supported(f"{what} on {version}")


class Shards:
    """Information on the data's distribution over shards: `db.shards`."""

    def __init__(self, link: Link) -> None:
        self._link = link

    def config(self) -> list[dict[str, Any]]:
        """Return a dict per shard with its number, engine, hash slots, rows, bytes and commits (the table fauna.shards)."""
        _must_be_faunadb(self._link, "shards.config()")
        answer = self._link.run("SELECT * FROM fauna.shards ORDER BY shard")
        assert answer.shape is not None
        return [dict(zip(answer.shape.names, row, strict=True)) for row in answer.rows]


class Database(_Queries):
    """A connection; see the module docstring."""

    def __init__(self, link: Link) -> None:
        self._runner = self._link = link
        self.shards = Shards(link)

    def execute_many(self, sql: str, rows: Iterable[Any]) -> int:
        guard = self._runner if isinstance(self._runner, TransactionGuard) else None
        if (guard is not None and guard.has_ended()) or self.in_transaction:
            return Transaction(self._link, guard).execute_many(sql, rows)
        with self.transaction():  # makes the statements atomic
            return super().execute_many(sql, rows)

    # ── transactions ───────────────────────────────────────────────────────────────────────────────────────────

    @contextmanager
    def transaction(self, isolation: str | None = None, *, read_only: bool = False) -> Iterator[Transaction]:
        """Open a transaction that commits when the block ends, and rolls back if it raises.

        `isolation` is READ COMMITTED, REPEATABLE READ (the default) or SERIALIZABLE.
        """
        if self.in_transaction:
            raise ProgrammingError(0, "a transaction is already open on this connection; use tx.savepoint() to nest one")
        if isolation is not None:
            self.execute(f"SET TRANSACTION ISOLATION LEVEL {_isolation(isolation)}")
        self.execute("START TRANSACTION READ ONLY" if read_only else "START TRANSACTION")
        guard, outer = TransactionGuard(self._link), self._runner
        self._runner = guard  # the connection's own statements belong to the transaction too
        try:
            yield Transaction(self._link, guard)
            guard.run("COMMIT")
        except BaseException:
            self._roll_back()
            raise
        finally:
            self._runner = outer
            guard.ended = ProgrammingError(0, "this transaction has ended: finish all its statements inside its block")

    def _roll_back(self) -> None:
        if self._link.open and self._link.in_transaction:
            try:
                self._link.run("ROLLBACK")
            except Error:
                # The connection is lost: the server rolls back.  What the caller must see is the first error.
                self._link.close()

    def run[Returned](
        self, work: Callable[[Transaction], Returned], *, attempts: int = 5, isolation: str | None = None
    ) -> Returned:
        """Run `work(tx)` in a transaction and return its value, retrying from the start after a retryable error.

        `work` must have no effects outside the database that are unsafe to repeat.
        """
        for attempt in range(1, attempts + 1):
            try:
                with self.transaction(isolation) as tx:
                    return work(tx)
            except Error as problem:
                if not problem.retryable or attempt == attempts:
                    raise
            time.sleep(pause_s(attempt))
        raise InterfaceError(0, "attempts must be at least 1")

    @property
    def in_transaction(self) -> bool:
        return self._link.open and self._link.in_transaction

    # ── history ──

    def changes(self, from_: str | datetime | None = None, tables: Iterable[str] = (), *, follow: bool = False) -> ChangeStream:
        """Iterate over committed changes. Each event is a dict in Debezium's envelope format with a `.position`.

        from_    where to start: after an event's position, at a block 'shard:height', at a time, 'start' or 'now'. The
                 default is 'start', or 'now' with `follow`
        tables   only these tables, as 'database.table' (or 'table' in the connection's database)
        follow   keep waiting for new changes instead of ending after the last one
        """
        return ChangeStream(self._link, from_, [self._qualified(table) for table in tables], follow=follow)

    def history(self, table: str, *key: Any) -> Rows:
        """Return the versions of the row with this primary key, newest first.

        Each has op, row_start, row_end (None for the current version), transaction, user and the table's columns. A deleted
        row has a `DELETE` version that names the user who deleted it. A column with one of the first five names gets the
        suffix `_2`.
        """
        marks = ", ".join(["%s"] * (1 + len(key)))
        versions = rows_of(self._link.run(f"CALL fauna.history({marks})", (table, *key)))
        versions.columns = tuple(unique_names(versions.columns))
        versions[:] = map(row_class(versions.columns), list(versions))
        return versions

    def as_of(self, moment: str | datetime | date) -> AsOf:
        """Return a view of the database at a past time: `db.as_of("2026-11-01").query("SELECT …")`.

        moment   text or a naive datetime in the session's time zone, or a datetime with a time zone
        """
        return AsOf(self._link, moment)

    def _qualified(self, table: str) -> str:
        if "." in table:
            return table
        database = next(iter(self._link.run("SELECT DATABASE()").rows))[0]
        if database is None:
            raise ProgrammingError(1046, "No database selected", "3D000")
        return f"{database}.{table}"

    def verify(self, table: str | None = None) -> Rows:
        """Check one table or all tables against the hash chain, without blocking writers.

        Result rows whose `state` is 'finding' describe differences; those with 'ok' name the shards that have none.
        """
        _must_be_faunadb(self._link, "verify()")
        return self.query("CALL fauna.verify(%s)", (table,))

    def create_function(
        self, name: str, function: Callable[..., Any] | None, *, arguments: Sequence[object] | None = None, returns: object = None
    ) -> None:
        """Register a Python function that SQL can call in an embedded database: SELECT name(column) FROM …

        The types come from its annotations, or from `arguments` and `returns`, as Python types or SQL text ("DECIMAL(10,2)").
        All connections to the directory can use it while the directory is open in this process. Pass None to remove it.
        """
        create = getattr(self._link, "create_function", None)
        if create is None:
            raise not_supported("create_function() on a server; use CREATE FUNCTION instead")
        create(name, function, arguments, returns)

    # ── the connection ─────────────────────────────────────────────────────────────────────────────────────────

    def ping(self) -> None:
        """Raise an error if the server does not respond."""
        self._link.ping()

    def interrupt(self) -> None:
        """Stop the running statement with error 1317. Call this from another thread."""
        self._link.interrupt()

    @property
    def open(self) -> bool:
        return self._link.open

    def close(self) -> None:
        """Close the connection and roll back any open transaction. Repeated calls do nothing."""
        self._link.close()

    def __enter__(self) -> Database:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self.close()


def pause_s(attempt: int) -> float:
    """Return the backoff delay before the next attempt of a transaction."""
    pause: float = min(RETRY_PAUSE_S * 2 ** (attempt - 1), RETRY_PAUSE_MAX_S)
    return pause * random.uniform(0.5, 1.5)


def _isolation(given: str) -> str:
    # Compared with the known names rather than passed on: it goes into statement text.
    name = " ".join(given.upper().replace("-", " ").replace("_", " ").split())
    if name not in ISOLATIONS:
        raise ProgrammingError(0, f"isolation must be one of {', '.join(ISOLATIONS)}, not {given!r}")
    return name
