"""The Python SDK for asyncio: `from fauna import aio`.

    async with aio.connect(path="./shop-data", database="shop") as db:      # the arguments of database.connect
        for row in await db.query("SELECT * FROM orders WHERE user_id = %s", (7,)):
            print(row["id"], row.total)
        async with db.transaction() as tx:                                  # COMMIT at the end, ROLLBACK on an exception
            await tx.execute("UPDATE stock SET n = n - 1 WHERE sku = %s", ("A1",))

    pool = aio.pool(path="./shop-data", database="shop")                    # one connection for each task
    async with pool.connection() as db: ...

The calls are awaitable versions of those in `fauna.database`. A statement runs in its connection's thread, so the event loop
is not blocked. Cancelling a task interrupts its statement.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, nullcontext
from contextvars import ContextVar
from datetime import date, datetime
from functools import partial
from itertools import islice
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet

from fauna import database
from fauna.client.lease import Lease, PooledLink, take_idle
from fauna.client.memory import NAME, new_name
from fauna.client.queries import Query
from fauna.client.retries import retry
from fauna.client.worker_thread import WorkerThread
from fauna.link.exceptions import InterfaceError, OperationalError
from fauna.link.row import Row, Rows

if TYPE_CHECKING:
    from fauna.client.diff import Difference
    from fauna.client.undo import Commit, UndoPreview

__all__ = ["AsOf", "Database", "Pool", "Stream", "Transaction", "connect", "pool"]


STREAMED_ROWS: Final = 100  # rows fetched at a time
_SAVEPOINTS: Final[ContextVar[tuple[asyncio.Lock, ...]]] = ContextVar("savepoints", default=())
"""The savepoint blocks that a task is inside, or was started in."""


def connect(uri: str | None = None, **options: Any) -> Connecting:
    """Connect with the arguments of `database.connect`. Await the result, or use it in `async with`, which closes it."""
    return Connecting(partial(database.connect, uri, **options))


def pool(uri: str | None = None, *, size: int = 10, wait_s: float = 30.0, **options: Any) -> Pool:
    """Return a pool of at most `size` connections for tasks; the other arguments are those of `database.connect`."""
    return Pool(uri, size, wait_s, options)


class Connecting:
    """A pending connection from `connect`: an awaitable and an async context manager."""

    def __init__(self, connect: Callable[[], database.Database]) -> None:
        self._connect = connect
        self._opened: Database | None = None

    def __await__(self) -> Generator[Any, None, Database]:
        return self._open().__await__()

    async def _open(self) -> Database:
        worker = WorkerThread()
        try:
            return Database(await worker.run(self._connect), worker)
        except BaseException:
            worker.end()
            raise

    async def __aenter__(self) -> Database:
        self._opened = await self._open()
        return self._opened

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._opened is not None:
            await self._opened.close()


class Stream:
    """A streamed result, whose rows are read on demand in bounded memory: `async for row in db.stream(…)`.

    The connection is busy until all rows are read or `close` is called, which `async with` does.
    """

    def __init__(self, worker: WorkerThread, begin: Callable[[], database.Stream]) -> None:
        self._worker = worker
        self._begin = begin
        self._stream: database.Stream | None = None
        self._fetched: list[Row] = []

    def __aiter__(self) -> Stream:
        return self

    async def __anext__(self) -> Row:
        self._worker.refuse_if_ended()
        if not self._fetched:
            self._fetched = await self._worker.run(self._fetch)
            self._fetched.reverse()
        if not self._fetched:
            raise StopAsyncIteration
        return self._fetched.pop()

    def _begun(self) -> database.Stream:
        if self._stream is None:
            self._stream = self._begin()
        return self._stream

    def _fetch(self) -> list[Row]:
        return list(islice(self._begun(), STREAMED_ROWS))

    def _rest(self) -> Rows:
        stream = self._begun()
        stream._ahead.extendleft(self._fetched)
        self._fetched = []
        return stream._rest()

    async def df(self) -> Any:
        """Read the remaining rows into a pandas DataFrame."""
        return await self._worker.run(lambda: self._rest().df())

    async def arrow(self) -> Any:
        """Read the remaining rows into a pyarrow Table."""
        return await self._worker.run(lambda: self._rest().arrow())

    async def close(self) -> None:
        """Close the stream. The rest of a procedure still runs, and any error from it is raised."""
        self._fetched = []
        if self._stream is not None and self._worker.is_running:
            await self._worker.run(self._stream.close)

    async def __aenter__(self) -> Stream:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()


class _Queries:
    """The query methods that connections and transactions share."""

    _blocking: database.Database | database.Transaction
    _worker: WorkerThread

    def _turn(self) -> AbstractAsyncContextManager[object]:
        """Return the context in which the current task may run a statement."""
        return nullcontext()

    async def query(self, sql: Query, params: Any = None) -> Rows:
        async with self._turn():
            return await self._worker.run(self._blocking.query, sql, params)

    async def execute(self, sql: Query, params: Any = None) -> int:
        async with self._turn():
            return await self._worker.run(self._blocking.execute, sql, params)

    async def execute_many(self, sql: Query, rows: Iterable[Any]) -> int:
        async with self._turn():
            return await self._worker.run(self._blocking.execute_many, sql, self._worker.until_cancelled(rows))

    async def insert(self, table: str, frame: Any) -> int:
        async with self._turn():
            return await self._worker.run(self._blocking._insert, table, frame, self._worker.until_cancelled)

    def stream(self, sql: Query, params: Any = None) -> Stream:
        return Stream(self._worker, lambda: self._blocking.stream(sql, params))


class Transaction(_Queries):
    """An open transaction, from `db.transaction()`."""

    def __init__(self, blocking: database.Transaction, worker: WorkerThread) -> None:
        self._blocking: database.Transaction = blocking
        self._worker = worker
        self._levels = [asyncio.Lock()]  # that of the transaction, and one for each open savepoint
        self._undone: WeakSet[asyncio.Lock] = WeakSet()  # savepoints that were rolled back, while a task is still inside

    @asynccontextmanager
    async def _turn(self) -> AsyncIterator[None]:
        """Hold the lock of the innermost level that the task is inside. An open savepoint holds that of its parent."""
        inside = _SAVEPOINTS.get()
        async with next((level for level in reversed(self._levels) if level in inside), self._levels[0]):
            if not self._undone.isdisjoint(inside):
                raise InterfaceError(
                    0, "this savepoint was rolled back: await all its statements before leaving its `async with` block"
                )
            yield

    @asynccontextmanager
    async def savepoint(self) -> AsyncIterator[Transaction]:
        """Open a savepoint; only this part of the transaction is rolled back if the block raises.

        Tasks outside the block wait for its end, or its rollback would undo their statements too.
        """
        level, outer = asyncio.Lock(), _SAVEPOINTS.get()
        async with self._turn(), _entered(self._worker, self._blocking.savepoint()):
            self._levels.append(level)
            _SAVEPOINTS.set((*outer, level))
            try:
                yield self
            except BaseException:
                self._undone.add(level)
                raise
            finally:
                _SAVEPOINTS.set(outer)
                self._levels.remove(level)


class AsOf:
    """A read-only view of the database at a past time, from `db.as_of(…)`."""

    def __init__(self, blocking: database.AsOf, worker: WorkerThread) -> None:
        self._blocking = blocking
        self._worker = worker

    async def query(self, sql: Query, params: Any = None) -> Rows:
        return await self._worker.run(self._blocking.query, sql, params)


class Database(_Queries):
    """An asynchronous connection.

    Its statements run one at a time, whichever task issues them, so tasks that use transactions need their own connections
    from a pool.
    """

    def __init__(self, blocking: database.Database, worker: WorkerThread) -> None:
        self._blocking: database.Database = blocking
        self._worker = worker
        worker.interrupt = blocking.interrupt

    @asynccontextmanager
    async def transaction(self, isolation: str | None = None, *, read_only: bool = False) -> AsyncIterator[Transaction]:
        """Open a transaction that commits when the block ends, and rolls back if it raises or its task is cancelled."""
        async with _entered(self._worker, self._blocking.transaction(isolation, read_only=read_only)) as blocking:
            yield Transaction(blocking, self._worker)

    async def run[Returned](
        self, work: Callable[[Transaction], Awaitable[Returned]], *, attempts: int = 5, isolation: str | None = None
    ) -> Returned:
        """Run `await work(tx)` in a transaction, retrying from the start after a retryable error."""

        @retry(attempts=attempts)
        async def attempt() -> Returned:
            async with self.transaction(isolation) as tx:
                return await work(tx)

        return await attempt()

    async def history(self, table: str, *key: Any) -> Rows:
        return await self._worker.run(self._blocking.history, table, *key)

    def as_of(self, moment: str | datetime | date) -> AsOf:
        return AsOf(self._blocking.as_of(moment), self._worker)

    async def commits(self, limit: int = 20, **filters: Any) -> list[Commit]:
        return await self._worker.run(partial(self._blocking.commits, limit, **filters))

    async def preview_undo(self, commit: str, **options: Any) -> UndoPreview:
        return await self._worker.run(partial(self._blocking.preview_undo, commit, **options))

    async def undo(self, commit: str, **options: Any) -> str | None:
        return await self._worker.run(partial(self._blocking.undo, commit, **options))

    async def diff(self, old: str, new: str | None = None, **options: Any) -> AsyncIterator[Difference]:
        found = await self._worker.run(partial(self._blocking.diff, old, new, **options))
        while batch := await self._worker.run(lambda: list(islice(found, STREAMED_ROWS))):
            for each in batch:
                yield each

    async def verify(self, table: str | None = None) -> Rows:
        return await self._worker.run(self._blocking.verify, table)

    async def create_function(
        self, name: str, function: Callable[..., Any] | None, *, arguments: Sequence[object] | None = None, returns: object = None
    ) -> None:
        await self._worker.run(lambda: self._blocking.create_function(name, function, arguments=arguments, returns=returns))

    async def connection_options(self) -> dict[str, Any]:
        return await self._worker.run(self._blocking.connection_options)

    async def ping(self) -> None:
        await self._worker.run(self._blocking.ping)

    @property
    def in_transaction(self) -> bool:
        return self._blocking.in_transaction

    @property
    def open(self) -> bool:
        return self._blocking.open

    async def close(self) -> None:
        """Close the connection and roll back any open transaction. Repeated calls do nothing."""
        try:
            if self._blocking.open:
                await self._worker.finish(self._blocking.close)
        finally:
            self._worker.end()

    async def __aenter__(self) -> Database:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()


@asynccontextmanager
async def _entered(worker: WorkerThread, manager: Any) -> AsyncIterator[Any]:
    """Enter and exit a blocking context manager in the worker thread.

    A manager that was entered is exited wherever a cancellation strikes. Left to the garbage collector, it would roll back
    whichever transaction the connection has by then.
    """
    stack = ExitStack()
    try:
        yield await worker.run(stack.enter_context, manager)
        await worker.run(stack.close)
    except BaseException as problem:
        if worker.is_running:  # otherwise the connection is closed
            await worker.finish(stack.__exit__, type(problem), problem, problem.__traceback__)
        raise


class Pool:
    """A connection pool for the tasks of one event loop. Connections are opened on demand and reused."""

    def __init__(self, uri: str | None, size: int, wait_s: float, options: dict[str, Any]) -> None:
        if size < 1:
            raise InterfaceError(0, f"size= must be at least 1, not {size}")
        self._in_memory = str(options.get("path")) == NAME
        self._uri = uri
        self._options = {**options, "path": new_name()} if self._in_memory else options
        self._wait_s = wait_s
        self._free: list[PooledLink] = []
        self._places = asyncio.Semaphore(size)
        self._anchor: Database | None = None  # keeps an in-memory database alive
        self._closed = False

    @asynccontextmanager
    async def connection(self) -> AsyncIterator[Database]:
        """Check out a connection for the block; raise OperationalError if none becomes free in time.

        Afterwards its session is reset, which rolls back a transaction left open, and any use of it is an InterfaceError.
        """
        if self._closed:
            raise InterfaceError(0, "the pool is closed")
        try:
            async with asyncio.timeout(self._wait_s):
                await self._places.acquire()
        except TimeoutError:
            raise OperationalError(
                1040, f"timed out after {self._wait_s:g} s waiting for a free connection in the pool"
            ) from None
        worker = WorkerThread()  # the caller's own, so that its cancellations and its `close` reach no later one
        try:
            pooled = take_idle(self._free) or await self._open(worker)
            lease = Lease(pooled.link)
            try:
                yield Database(database.Database(lease), worker)
            finally:
                await self._give_back(pooled, lease, worker)
        finally:
            worker.end()
            self._places.release()

    async def _open(self, worker: WorkerThread) -> PooledLink:
        if self._in_memory and self._anchor is None:
            self._anchor = await connect(self._uri, **self._options)
        return await worker.run(database.open_pooled, self._uri, self._options)

    async def _give_back(self, pooled: PooledLink, lease: Lease, worker: WorkerThread) -> None:
        if not worker.is_running:  # the caller has closed the connection
            return
        try:
            await worker.finish(pooled.take_back, lease)
        finally:
            if self._closed:
                await worker.finish(pooled.link.close)
            elif pooled.link.open:
                self._free.append(pooled)

    async def close(self) -> None:
        """Close the idle connections now, and the others when they are returned."""
        self._closed = True
        while self._free:
            await Database(database.Database(self._free.pop().link), WorkerThread()).close()
        anchor, self._anchor = self._anchor, None
        if anchor is not None:
            await anchor.close()

    async def __aenter__(self) -> Pool:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()
