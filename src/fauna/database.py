"""The Python SDK: `from fauna import database`.

    db = database.connect(uri="mysql://root:secret@127.0.0.1:3306/shop")   # a server, or
    db = database.connect(path="./shop-data", database="shop")             # embedded: in this process, no server

    for row in db.query(t"SELECT * FROM orders WHERE user_id = {user}"):   # or ("… = %s", (user,))
        print(row["id"], row.total)

    with db.transaction(isolation="SERIALIZABLE") as tx:                   # COMMIT at the end, ROLLBACK on an exception
        tx.query("UPDATE stock SET n = n - 1 WHERE sku = %s", ("A1",))

    db.run(transfer, attempts=5)                                           # again when it ends in 1205 or 1213

Outside a transaction each statement commits by itself.  A `Database` is one connection, for one thread at a time.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from datetime import date, datetime
from decimal import Decimal
from itertools import islice
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final

from fauna.client.changes import ChangeEvent, ChangeStream
from fauna.client.executemany import run_many
from fauna.client.lease import PooledLink
from fauna.client.memory import NAME, new_name
from fauna.client.plain_values import unix_time
from fauna.client.pool import Pool
from fauna.client.queries import Query, plain_query
from fauna.client.retries import retry
from fauna.client.session_setup import SessionSetup
from fauna.client.transaction_guard import TransactionGuard
from fauna.link.address import address_of, flag, options_of, refuse, typed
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
from fauna.link.interface import Answer, Link, Runner, Shape, rows_of
from fauna.link.invalidation import first_keyword
from fauna.link.row import Row, Rows, unique_names, unrounded
from fauna.settings import KEYS, Settings, with_key

if TYPE_CHECKING:
    from fauna.client.diff import Difference
    from fauna.client.undo import Commit, OnConflict, UndoPreview

__all__ = [
    "AsOf",
    "ChangeEvent", "ChangeStream", "DataError", "Database", "DatabaseError", "Error", "IntegrityError", "InterfaceError",
    "InternalError", "NotSupportedError", "OperationalError", "Pool", "ProgrammingError", "Row", "Rows", "Shards", "Stream",
    "Transaction", "connect", "pool",
]  # fmt: skip


ISOLATIONS: Final = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
MAIN: Final = "main"  # the default database when a framework names only the directory
ARROW_BATCH_ROWS: Final = 16_384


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
    and, if the directory is encrypted, encrypt_key_file, encrypt_key_command or encrypt_key. For both: any session variable,
    such as time_zone="+00:00", and init_command, which is SQL that every new session runs.
    """
    given = {"host": host, "port": port, "user": user, "password": password}
    return Database(open_link(uri, path, given, database, settings, options))


def pool(uri: str | None = None, *, size: int = 10, wait_s: float = 30.0, **options: Any) -> Pool[Database]:
    """Return a pool of at most `size` connections for threads; the other arguments are those of `connect`.

    With path=":memory:" all connections share one database until the pool is closed.
    """
    anchor = None
    if str(options.get("path")) == NAME:
        options["path"] = new_name()
        anchor = connect(uri, **options)
    return Pool(lambda: open_pooled(uri, options), Database, size, wait_s, anchor.close if anchor else None)


def open_pooled(uri: str | None, options: dict[str, Any]) -> PooledLink:
    """Open a connection for a pool, with these arguments of `connect`."""
    return PooledLink(connect(uri, **options)._link, SessionSetup.of(uri, options))


def open_link(
    uri: str | None,
    path: str | Path | None,
    given: dict[str, Any],
    database: str | None,
    settings: Settings | None,
    options: dict[str, Any],
) -> Link:
    """Open the link that these `connect` arguments specify, and set up its session."""
    if path is not None and (wrong := [name for name, value in {"uri": uri, **given}.items() if value is not None]):
        raise InterfaceError(0, f"path= (an embedded database) and {wrong[0]}= (a server) cannot be used together")
    setup = SessionSetup.of(uri, options)
    if path is not None:
        link = _open_embedded(path, database, settings, setup.others(options))
    elif settings is not None:
        raise InterfaceError(0, "settings= applies only to an embedded database (path=), not to a server")
    else:
        from fauna.link.server_link import ServerLink

        named = {name: value for name, value in {**given, "database": database, **options}.items() if value is not None}
        link = ServerLink(address_of(None, setup.others((options_of(uri) if uri is not None else {}) | named)))
    try:
        setup.apply(link)
    except BaseException:
        link.close()
        raise
    return link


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
    timeout_s = options.pop("connect_timeout", None)
    refuse(options)
    for name, value in flags.items():
        if value not in (0, 1):
            raise InterfaceError(0, f"{name}= must be true or false, not {value!r}")
    if timeout_s is not None:
        flags["connect_timeout"] = address_of(None, {"connect_timeout": typed("connect_timeout", timeout_s)}).connect_timeout
    return embedded_link.open_link(Path(path), database, settings or with_key(Path(path), key), **flags)


class Stream:
    """A streamed result, whose rows are read on demand in bounded memory.

    The connection is busy until the stream is closed or read to its end.
    """

    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self._row = answer.shape.row if answer.shape else Row
        self._rows = iter(answer.rows)
        self._ahead: deque[Row] = deque()  # read for a display or a schema, and not yet returned
        self._types = answer.shape.types if answer.shape else ()
        self.columns = answer.shape.names if answer.shape else ()

    def __iter__(self) -> Iterator[Row]:
        return self

    def __next__(self) -> Row:
        if self._ahead:
            return self._ahead.popleft()
        for row in self._rows:
            return self._row(row)
        self._answer.raise_pending_error()
        raise StopIteration

    def _peek(self, count: int) -> list[Row]:
        """Return the next rows without consuming them."""
        self._ahead.extend(map(self._row, islice(self._rows, max(0, count - len(self._ahead)))))
        return list(islice(self._ahead, count))

    def _rest(self) -> Rows:
        rows = Rows(self)
        rows.columns, rows._types = self.columns, self._types
        return rows

    def df(self) -> Any:
        """Read the remaining rows into a pandas DataFrame."""
        return self._rest().df()

    def arrow(self) -> Any:
        """Read the remaining rows into a pyarrow Table."""
        return self._rest().arrow()

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export the remaining rows as Arrow batches, which are read on demand."""
        from fauna.link.frames import arrow_reader

        batches = (unrounded(rows, self._types) for rows in iter(lambda: list(islice(self, ARROW_BATCH_ROWS)), []))
        reader = arrow_reader(unique_names(self.columns), self._types, self._peek(ARROW_BATCH_ROWS), batches)
        return reader.__arrow_c_stream__(requested_schema)

    def _repr_html_(self) -> str | None:
        from fauna.link.display import ROWS_SHOWN, html_table

        rows = self._peek(ROWS_SHOWN + 1)
        return html_table(self.columns, rows, None if len(rows) > ROWS_SHOWN else len(rows)) if self.columns else None

    def close(self) -> None:
        """Close the stream. The rest of a procedure still runs, and any error from it is raised."""
        self._ahead.clear()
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

    def _atomic(self) -> AbstractContextManager[object]:
        """Return a context whose statements take effect together or not at all."""
        raise NotImplementedError

    def query(self, sql: Query, params: Any = None) -> Rows:
        """Run one statement and return all its rows; if it has several results (CALL), those of the first.

        `sql` is a template, or a string with `params` for its `%s` (a sequence) or `%(name)s` (a mapping); a list among the
        values fills `IN %s`.
        """
        sql, params = plain_query(self._runner, sql, params)
        return rows_of(self._runner.run(sql, params))

    def execute(self, sql: Query, params: Any = None) -> int:
        """Run one statement and return the number of affected rows; for a CALL, those of the whole procedure."""
        sql, params = plain_query(self._runner, sql, params)
        return self._runner.run(sql, params).raise_pending_error().affected_rows

    def execute_many(self, sql: Query, rows: Iterable[Any]) -> int:
        """Run a statement for each row of parameters, all or nothing, and return the total number of affected rows.

        INSERT … VALUES (…) is sent as multi-row statements.
        """
        with self._atomic():
            return run_many(self._runner, sql, rows).affected_rows

    def insert(self, table: str, frame: Any) -> int:
        """Insert the rows of a pandas, Polars or Arrow table, all or nothing, and return their number.

        `table` is `name` or `database.name`. The frame's columns are matched to its columns by name.
        """
        return self._insert(table, frame, iter)

    def _insert(self, table: str, frame: Any, interruptible: Callable[[Iterable[Any]], Iterable[Any]]) -> int:
        from fauna.client.frame_insert import insert_frame, read_frame

        names, batches = read_frame(frame)
        with self._atomic():
            return insert_frame(self._runner, table, names, interruptible(batches))

    def stream(self, sql: Query, params: Any = None) -> Stream:
        """Run one statement and return its rows one at a time, in bounded memory."""
        return Stream(self._runner.run(*plain_query(self._runner, sql, params), stream=True))


class Transaction(_Queries):
    """An open transaction, from `db.transaction()`.

    Once it has ended, by its block or by an error that rolled it back, it refuses statements: they would commit on their own.
    """

    def __init__(self, link: Link, guard: TransactionGuard | None = None) -> None:
        self._link = link
        self._runner = self._guard = guard or TransactionGuard(link)
        self._savepoints = 0

    def _atomic(self) -> AbstractContextManager[object]:
        return self._savepoint("fauna_many")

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

    def query(self, sql: Query, params: Any = None) -> Rows:
        """Run a SELECT like `Database.query`, as of this view's time."""
        return rows_of(self._link.run(*self._arranged(sql, params)))

    def stream(self, sql: Query, params: Any = None) -> Stream:
        """Run a SELECT like `Database.stream`, as of this view's time."""
        return Stream(self._link.run(*self._arranged(sql, params), stream=True))

    def _arranged(self, query: Query, params: Any) -> tuple[str, Any]:
        """Add the time to a statement. If it has parameters, the time becomes one too, so the text is the same for all times."""
        sql, params = plain_query(self._link, query, params)
        _must_be_select(sql)
        if params is None:
            value = self._value
            return self._text(f"'{value}'" if isinstance(value, str) else f"{value:.6f}", sql), None
        if isinstance(params, Mapping):
            return self._text(f"%({_MOMENT})s", sql), {**params, _MOMENT: self._value}
        return self._text("%s", sql), (self._value, *params)

    def _text(self, value: str, sql: str) -> str:
        return f"SET STATEMENT system_versioning_asof = {self._form.format(value)} FOR {sql}"


def _moment(moment: str | datetime | date) -> tuple[str, str | Decimal]:
    """Return the SQL template for a point in time, and its value."""
    if isinstance(moment, datetime) and moment.tzinfo is not None:
        return "FROM_UNIXTIME({})", unix_time(moment)
    text = moment if isinstance(moment, str) else moment.isoformat(" ") if isinstance(moment, datetime) else moment.isoformat()
    if not re.fullmatch(r"[0-9T :.\-]+", text):
        raise ProgrammingError(0, f"invalid time {text!r}: expected 'YYYY-MM-DD hh:mm:ss'")
    return "{}", text.replace("T", " ")


def _must_be_select(sql: str) -> None:
    """Refuse anything but a query, because a write would change the present data."""
    if first_keyword(sql) not in ("SELECT", "WITH", "VALUES", "TABLE"):
        raise ProgrammingError(0, "as_of(…) supports only SELECT statements")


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

    def _atomic(self) -> AbstractContextManager[object]:
        guard = self._runner if isinstance(self._runner, TransactionGuard) else None
        if (guard is not None and guard.has_ended()) or self.in_transaction:
            return Transaction(self._link, guard)._atomic()
        return self.transaction()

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

        @retry(attempts=attempts)
        def attempt() -> Returned:
            with self.transaction(isolation) as tx:
                return work(tx)

        return attempt()

    @property
    def in_transaction(self) -> bool:
        return self._link.open and self._link.in_transaction

    # ── history ──

    def changes(
        self, from_: str | datetime | None = None, tables: Iterable[str] = (), *, follow: bool = False, format: str | None = None
    ) -> ChangeStream:
        """Iterate over committed changes. Each event is a dict with a `.position`.

        from_    where to start: after an event's position, at a block 'shard:height', at a time, 'start' or 'now'. The
                 default is 'start', or 'now' with `follow`
        tables   only these tables, as 'database.table' (or 'table' in the connection's database)
        follow   keep waiting for new changes instead of ending after the last one
        format   'debezium' for the events that Debezium's consumers read
        """
        return ChangeStream(self._link, from_, [self._qualified(table) for table in tables], follow=follow, format=format)

    def history(self, table: str, *key: Any) -> Rows:
        """Return the versions of the row with this primary key, newest first.

        Each has op, row_start, row_end (None for the current version), transaction, user and the table's columns. A deleted
        row has a `DELETE` version that names the user who deleted it. A column with one of the first five names gets the
        suffix `_2`.
        """
        marks = ", ".join(["%s"] * (1 + len(key)))
        answer = self._link.run(*plain_query(self._link, f"CALL fauna.history({marks})", (table, *key)))
        shape = answer.shape
        assert shape is not None
        columns = [column._replace(name=name) for column, name in zip(shape.columns, unique_names(shape.names), strict=True)]
        answer.shape = Shape.of(columns, shape.types)
        return rows_of(answer)

    def as_of(self, moment: str | datetime | date) -> AsOf:
        """Return a view of the database at a past time: `db.as_of("2026-11-01").query("SELECT …")`.

        moment   text or a naive datetime in the session's time zone, or a datetime with a time zone
        """
        return AsOf(self._link, moment)

    def commits(
        self, limit: int = 20, *, database: str | None = None, table: str | None = None, user: str | None = None,
        since: str | date | None = None, until: str | date | None = None,
    ) -> list[Commit]:  # fmt: skip
        """Return the latest commits that match, newest first. Times are given as for `as_of`."""
        from fauna.client import undo

        return undo.commits(self._link, limit, database, table, user, since, until)

    def preview_undo(self, commit: str, *, on_conflict: OnConflict = None, limit: int = 100) -> UndoPreview:
        """Return what `undo` would change, with at most `limit` of the rows, and change nothing."""
        from fauna.client import undo

        return undo.preview(self._link, commit, on_conflict, limit)

    def undo(self, commit: str, *, on_conflict: OnConflict = None, expect: str | None = None) -> str | None:
        """Undo a commit, and return the id of the commit that does so, or None if nothing had to change.

        on_conflict  keep ('skip') or replace ('overwrite') values that have changed again since, instead of raising error 1020
        expect       the `digest` of a preview; error 1020 is raised if the undo would now do something else
        """
        from fauna.client import undo

        return undo.undo(self._link, commit, on_conflict, expect)

    def diff(
        self, old: str, new: str | None = None, *, old_time: str | date | None = None, new_time: str | date | None = None,
        tables: Iterable[str] = (), rows: bool = True,
    ) -> Iterator[Difference]:  # fmt: skip
        """Iterate over the differences from the database `old` to `new`, which is the same one by default.

        old_time, new_time  read that side as of this time, given as for `as_of`
        tables              only these tables and views
        rows                compare rows too, and not only definitions
        """
        from fauna.client.definitions import Side
        from fauna.client.diff import differences
        from fauna.client.moments import instant

        if new is None and old_time is None and new_time is None:
            raise ProgrammingError(0, "diff() needs a second database or a time")
        was, now = (None if time is None else instant(self._link, time) for time in (old_time, new_time))
        names = [tables] if isinstance(tables, str) else list(tables)
        return differences(self._link, Side(old, was), Side(new or old, now), names, rows=rows)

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
        All connections of this process to the directory can use it, until the last one closes. Pass None to remove it.
        """
        create = getattr(self._link, "create_function", None)
        if create is None:
            raise not_supported("create_function() on a server; use CREATE FUNCTION instead")
        create(name, function, arguments, returns)

    # ── the connection ─────────────────────────────────────────────────────────────────────────────────────────

    def connection_options(self) -> dict[str, Any]:
        """Return the arguments with which a MySQL driver reaches this database: `pymysql.connect(**db.connection_options())`.

        An embedded database answers on a Unix socket while a connection like this one is open.
        """
        return self._link.connection_options()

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


def _isolation(given: str) -> str:
    # Compared with the known names rather than passed on: it goes into statement text.
    name = " ".join(given.upper().replace("-", " ").replace("_", " ").split())
    if name not in ISOLATIONS:
        raise ProgrammingError(0, f"isolation must be one of {', '.join(ISOLATIONS)}, not {given!r}")
    return name
