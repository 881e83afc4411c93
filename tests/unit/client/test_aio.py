"""The asyncio SDK, on a server and embedded: the event loop is not blocked, and a cancelled task leaks nothing."""

from __future__ import annotations

import asyncio
import gc
import itertools
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from fauna import aio, database

Given = dict[str, Any]


@pytest.fixture
def run(connect_args: Given) -> Callable[[Callable[[aio.Database], Awaitable[None]]], None]:
    """Runs a coroutine function with a connection, and a table `t` with two rows."""

    def run(story: Callable[[aio.Database], Awaitable[None]]) -> None:
        async def told() -> None:
            async with aio.connect(**connect_args) as db:
                await db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
                assert await db.execute_many("INSERT INTO t VALUES (%s, %s)", [(1, 10), (2, 20)]) == 2
                await story(db)

        asyncio.run(told())

    return run


def test_calls(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        rows = await db.query("SELECT id, n FROM t WHERE n > %s ORDER BY id", (5,))
        assert [(row.id, row["n"]) for row in rows] == [(1, 10), (2, 20)]
        async with db.transaction("SERIALIZABLE") as tx:
            assert await tx.execute("UPDATE t SET n = 0 WHERE id = 1") == 1
            with pytest.raises(ZeroDivisionError):
                async with tx.savepoint():
                    await tx.execute("UPDATE t SET n = 99")
                    raise ZeroDivisionError
        with pytest.raises(database.ProgrammingError):
            async with db.transaction() as tx:
                await tx.execute("DELETE FROM t")
                await tx.query("SELECT * FROM missing")
        assert (await db.query("SELECT SUM(n) FROM t")).scalar() == 20
        await db.ping()

    run(story)


def test_the_loop_goes_on(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        asleep = asyncio.create_task(db.query("SELECT SLEEP(0.3)"))
        ticks = 0
        while not asleep.done():
            await asyncio.sleep(0.01)
            ticks += 1
        assert ticks > 3
        assert (await asleep).scalar() == 0

    run(story)


def test_a_cancelled_statement_ends(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        begun = time.monotonic()
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.1), db.transaction() as tx:
                await tx.execute("UPDATE t SET n = 0")
                await tx.query("SELECT SLEEP(30)")
        assert time.monotonic() - begun < 20
        assert not db.in_transaction
        assert (await db.query("SELECT SUM(n) FROM t")).scalar() == 30

    run(story)


def test_a_stream(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        await db.execute_many("INSERT INTO t VALUES (%s, 0)", [(n,) for n in range(10, 510)])
        assert [row.id async for row in db.stream("SELECT id FROM t WHERE id >= %s ORDER BY id", (10,))] == list(range(10, 510))
        async with db.stream("SELECT id FROM t") as rows:
            async for _ in rows:
                break
        assert (await db.query("SELECT COUNT(*) FROM t")).scalar() == 502

    run(story)


def test_again_after_a_conflict(run: Any, connect_args: Given) -> None:
    async def story(db: aio.Database) -> None:
        async def add(pool: aio.Pool) -> None:
            async def work(tx: aio.Transaction) -> None:
                n = (await tx.query("SELECT n FROM t WHERE id = 1 FOR UPDATE")).scalar()
                await tx.execute("UPDATE t SET n = %s WHERE id = 1", (n + 1,))

            async with pool.connection() as mine:
                await mine.run(work, attempts=20)

        async with aio.pool(**connect_args, size=3) as pool:
            await asyncio.gather(*(add(pool) for _ in range(10)))
        assert (await db.query("SELECT n FROM t WHERE id = 1")).scalar() == 20

    run(story)


def test_a_pool_in_memory() -> None:
    async def story() -> None:
        async with aio.pool(path=":memory:", database="d", size=2, wait_s=0.05) as pool:
            async with pool.connection() as one, pool.connection() as other:
                await one.execute("CREATE TABLE t (id INT PRIMARY KEY)")
                await other.execute("INSERT INTO t VALUES (1)")
                with pytest.raises(database.OperationalError, match="waiting for a free connection"):
                    async with pool.connection():
                        pass
            async with pool.connection() as db:
                assert (await db.query("SELECT * FROM t")).scalar() == 1
        with pytest.raises(database.InterfaceError, match="closed"):
            async with pool.connection():
                pass

    asyncio.run(story())


def test_what_cannot_be_opened() -> None:
    async def story() -> None:
        with pytest.raises(database.InterfaceError, match="unknown connection option"):
            await aio.connect(path=":memory:", colour="red")

    asyncio.run(story())


def test_cancellation_at_any_step_leaves_whole_transactions(connect_args: Given) -> None:
    dice = random.Random(1)

    async def transfer(pool: aio.Pool) -> None:
        async with pool.connection() as db, db.transaction() as tx:
            await tx.execute("UPDATE t SET n = n - 1 WHERE id = 1")
            async with tx.savepoint():
                await tx.execute("UPDATE t SET n = n + 1 WHERE id = 2")

    async def story() -> None:
        async with aio.pool(**connect_args, size=1) as pool:
            async with pool.connection() as db:
                await db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
                await db.execute("INSERT INTO t VALUES (1, 0), (2, 0)")
            for _ in range(60):
                cancelled = asyncio.create_task(transfer(pool))
                for _ in range(dice.randrange(25)):
                    time.sleep(0.001)  # lets the worker get ahead of the event loop
                    await asyncio.sleep(0)
                while cancelled.cancel():
                    await asyncio.sleep(dice.choice((0, 0.001)))
                async with pool.connection() as db, db.transaction() as tx:
                    await tx.execute("INSERT INTO t VALUES (3, 1)")
                    del cancelled
                    gc.collect(1)
                    assert (await tx.query("SELECT @@in_transaction, SUM(n) FROM t")).first() == (1, 1)
                    await tx.execute("DELETE FROM t WHERE id = 3")

    asyncio.run(story())


def test_doubles_with_fixed_decimals_are_rounded_everywhere(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        await db.execute("CREATE TABLE f (g DOUBLE(8,2), h FLOAT(7,2), n INT)")
        await db.execute("INSERT INTO f VALUES (0.1, 19.99, 1), (0.2, 19.99, 2), (0, 19.99, 4)")
        found = await db.query("SELECT SUM(g), MAX(h * 2), MAX(h), STDDEV_POP(n) FROM f")
        assert tuple(found.first()) == (0.3, 39.98, 19.99, 1.2472)

    run(story)


def test_no_statement_of_an_ended_transaction_commits(run: Any, connect_args: Given) -> None:
    async def story(db: aio.Database) -> None:
        if "FaunaDB" not in (await db.query("SELECT VERSION()")).scalar():
            await db.execute("SET innodb_snapshot_isolation = ON")
        with pytest.raises(database.Error) as refused:
            async with aio.connect(**connect_args) as other, db.transaction() as tx:
                await tx.query("SELECT * FROM t")
                await other.execute("UPDATE t SET n = 11 WHERE id = 1")
                with pytest.raises(database.Error):
                    async with tx.savepoint():
                        await tx.execute("UPDATE t SET n = 12 WHERE id = 1")
                with pytest.raises(database.Error):
                    await tx.execute("INSERT INTO t VALUES (3, 30)")
        assert refused.value.errno in (1213, 1020)
        with pytest.raises(database.ProgrammingError):
            await tx.execute("INSERT INTO t VALUES (4, 40)")
        assert await db.query("SELECT n FROM t ORDER BY id") == [(11,), (20,)]

    run(story)


def test_a_savepoint_undoes_only_its_own_task(run: Any) -> None:
    async def part(tx: aio.Transaction, *keys: int) -> None:
        async with tx.savepoint():
            await asyncio.gather(*[tx.execute("INSERT INTO t VALUES (%s, 0)", (key,)) for key in keys])

    async def story(db: aio.Database) -> None:
        async with db.transaction() as tx:
            await asyncio.gather(
                part(tx, 3, 1, 6, 7, 8), part(tx, 4), tx.execute("INSERT INTO t VALUES (5, 0)"), return_exceptions=True
            )
        assert await db.query("SELECT id FROM t ORDER BY id") == [(1,), (2,), (4,), (5,)]

    run(story)


def test_execute_many_is_atomic_in_a_transaction_and_when_cancelled(run: Any) -> None:
    async def story(db: aio.Database) -> None:
        async with db.transaction() as tx:
            await tx.execute("INSERT INTO t VALUES (3, 0)")
            with pytest.raises(database.IntegrityError):
                await tx.execute_many("INSERT INTO t VALUES (%s, 0)", [(key,) for key in (*range(10, 700), 1)])
        loop = asyncio.get_running_loop()

        def rows() -> Any:
            yield from ((key,) for key in range(10, 700))
            loop.call_soon_threadsafe(endless.cancel)
            yield from ((key,) for key in itertools.count(700))

        endless = asyncio.create_task(db.execute_many("INSERT INTO t VALUES (%s, 0)", rows()))
        with pytest.raises(asyncio.CancelledError):
            await endless
        assert await db.query("SELECT id FROM t ORDER BY id") == [(1,), (2,), (3,)]

    run(story)


LEFT_BEHIND = [
    "SET @tenant = 7, autocommit = 0, time_zone = '+05:00', sql_mode = 'NO_BACKSLASH_ESCAPES'", "SET NAMES latin1",
    "SET SESSION TRANSACTION READ ONLY", "CREATE TEMPORARY TABLE t (id INT)", "DO GET_LOCK('pooled', 0)", "LOCK TABLES t READ",
    "USE information_schema", "SET ROLE pooled", "START TRANSACTION", "INSERT INTO t VALUES (NULL)",
]  # fmt: skip
SESSION = (
    "SELECT @tenant, @@autocommit, @@time_zone, @@sql_mode, @@collation_connection, @@tx_read_only, @@in_transaction, DATABASE(), "
    "CURRENT_ROLE(), LAST_INSERT_ID(), IS_USED_LOCK('pooled'), (SELECT MIN(id) FROM t), (SELECT COUNT(*) FROM other), %s"
)


def test_each_borrower_of_a_pool_gets_a_fresh_session(connect_args: Given, db: database.Database) -> None:
    db.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY) SELECT 1 AS id")
    db.execute("CREATE TABLE other (id INT)")
    db.execute("CREATE OR REPLACE ROLE pooled")
    with database.connect(**connect_args) as new:
        fresh = new.query(SESSION, ("名",))

    async def story() -> None:
        async with aio.pool(**connect_args, size=1) as pool:
            for statement in LEFT_BEHIND:
                async with pool.connection() as mine:
                    assert await mine.query(SESSION, ("名",)) == fresh
                    await mine.execute(statement)
            async with pool.connection() as mine:
                assert await mine.query(SESSION, ("名",)) == fresh

    asyncio.run(story())
    with database.pool(**connect_args, size=1) as pool:
        for statement in LEFT_BEHIND:
            with pool.connection() as mine:
                mine.execute(statement)
            with pool.connection() as mine:
                assert mine.query(SESSION, ("名",)) == fresh, statement
                unread = mine.stream("SELECT * FROM t") if "INSERT" in statement else None
        with pool.connection() as mine:
            assert unread is not None and mine.query(SESSION, ("名",)) == fresh
    db.execute("DROP ROLE pooled")


@pytest.mark.filterwarnings("error::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("is_prepared", [False, True])
def test_a_returned_connection_is_refused(connect_args: Given, is_prepared: bool) -> None:
    with database.pool(**connect_args, size=1) as pool:
        with pool.connection() as old:
            with old.transaction() as ended:
                pass
            unfinished = old.transaction()
            tx, past, changes = unfinished.__enter__(), old.as_of("2020-01-01"), old.changes()
            rows = old.stream("SELECT %s UNION SELECT 2", (1,)) if is_prepared else old.stream("SELECT 1 UNION SELECT 2")
            next(rows)
        with pool.connection() as new, new.transaction():
            for use in (
                lambda: old.query("SELECT 1"), lambda: old.execute_many("DO %s", [(1,)]), lambda: old.stream("SELECT 1"),
                lambda: tx.execute("DO 1"), lambda: ended.execute("DO 1"), lambda: past.query("SELECT 1"), rows.__next__,
                rows.__next__, changes.__next__, old.ping, old.interrupt, old.shards.config, lambda: old.create_function("f", None),
                lambda: unfinished.__exit__(None, None, None),
            ):  # fmt: skip
                with pytest.raises(database.InterfaceError, match="returned to its pool"):
                    use()
            rows.close()
            old.close()
            assert not old.open and new.query("SELECT @@in_transaction").scalar() == 1
    del rows, use
    gc.collect()


def test_a_returned_asynchronous_connection_is_refused(connect_args: Given, caplog: pytest.LogCaptureFixture) -> None:
    async def story() -> None:
        async with aio.pool(**connect_args, size=1) as pool:
            async with pool.connection() as old:
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(old.query("SELECT SLEEP(30) UNION SELECT SLEEP(30)"), 0.1)
                async with old.transaction() as tx:
                    pass
                rows, unread, past = old.stream("SELECT 1 UNION SELECT 2"), old.stream("SELECT 1"), old.as_of("2020-01-01")
                await anext(rows)
            async with pool.connection() as new:
                for use in (old.query("SELECT 1"), tx.execute("DO 1"), past.query("SELECT 1"), anext(rows), anext(unread)):
                    with pytest.raises(database.InterfaceError, match="returned to its pool"):
                        await use
                await rows.close()
                await old.close()
                assert (await new.query("SELECT 1")).scalar() == 1

    asyncio.run(story())
    assert [record for record in caplog.records if record.name == "asyncio"] == []
