"""Typical SQLAlchemy use through create_engine("faunadb:…"): embedded, in memory and on a server."""

from __future__ import annotations

import asyncio
import contextlib
import subprocess
import sys
import threading
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Any

import pytest

import fauna
from fauna import database

sa = pytest.importorskip("sqlalchemy")
from sqlalchemy import orm  # noqa: E402
from sqlalchemy.ext import asyncio as sa_asyncio  # noqa: E402

from tests.drivers.sqlalchemy_story import Base, reflect, write_and_read  # noqa: E402


def test_orm(url: str) -> None:
    engine = sa.create_engine(url)
    Base.metadata.create_all(engine)
    Base.metadata.create_all(engine)  # finds that all exists
    write_and_read(engine)
    reflect(engine)
    Base.metadata.drop_all(engine)
    assert sa.inspect(engine).get_table_names() == []
    engine.dispose()


STOCK = sa.Table("stock", sa.MetaData(), sa.Column("id", sa.Integer, primary_key=True), sa.Column("n", sa.Integer))


def stock(url: str, **options: Any) -> Any:
    """An engine with one row in the table."""
    engine = sa.create_engine(url, **options)
    STOCK.metadata.create_all(engine)
    with engine.begin() as connection:
        connection.execute(STOCK.insert(), {"id": 1, "n": 0})
    return engine


def test_threads(url: str) -> None:
    engine = stock(url, pool_size=2, max_overflow=2)

    def work() -> None:
        for _ in range(10):
            with engine.begin() as connection:
                connection.execute(STOCK.update().values(n=STOCK.c.n + 1))

    threads = [threading.Thread(target=work) for _ in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    with engine.connect() as connection:
        assert connection.scalar(sa.select(STOCK.c.n)) == 60
    engine.dispose()


def test_isolation(url: str) -> None:
    engine = stock(url)
    with engine.connect() as reader, engine.connect() as writer:
        assert reader.get_isolation_level() == "REPEATABLE READ"
        assert reader.scalar(sa.select(STOCK.c.n)) == 0
        writer = writer.execution_options(isolation_level="AUTOCOMMIT")
        assert writer.execute(STOCK.update().values(n=1)).rowcount == 1
        assert reader.scalar(sa.select(STOCK.c.n)) == 0
        reader.rollback()
        reader.execution_options(isolation_level="READ COMMITTED")
        assert reader.scalar(sa.select(STOCK.c.n)) == 1
        writer.execute(STOCK.update().values(n=2))
        assert reader.scalar(sa.select(STOCK.c.n)) == 2
        assert writer.execute(STOCK.update().values(n=2)).rowcount == 1  # matched, though nothing changes
    with engine.connect() as again:  # what was set has not stayed
        assert again.get_isolation_level() == "REPEATABLE READ"
        again.execute(STOCK.update().values(n=3))
        again.rollback()
        assert again.scalar(sa.select(STOCK.c.n)) == 2
    engine.dispose()


def test_large_results(url: str) -> None:
    engine = stock(url)
    with engine.begin() as connection:
        connection.execute(STOCK.insert(), [{"id": n, "n": n} for n in range(2, 3001)])
    with engine.connect() as connection:
        rows = connection.execution_options(yield_per=100).execute(sa.select(STOCK).order_by(STOCK.c.id))
        assert rows.cursor.rowcount == -1
        assert sum(1 for _ in rows) == 3000
        rows = connection.execution_options(stream_results=True).execute(sa.select(STOCK))
        assert rows.fetchone() is not None
        connection.commit()  # which ends what was being read
        assert connection.scalar(sa.select(sa.func.count()).select_from(STOCK)) == 3000
        rows = connection.execution_options(stream_results=True).execute(sa.select(STOCK))
    with engine.connect() as connection:
        assert connection.scalar(sa.text("SELECT 1")) == 1
    engine.dispose()


def test_async_engine(url: str) -> None:
    async def story() -> None:
        engine = sa_asyncio.create_async_engine(url)
        async with engine.begin() as connection:
            await connection.run_sync(STOCK.metadata.create_all)
            await connection.execute(STOCK.insert(), [{"id": n, "n": 0} for n in range(1, 6)])

        async def add(row: int) -> None:
            async with sa_asyncio.AsyncSession(engine) as session, session.begin():
                await session.execute(STOCK.update().where(STOCK.c.id == row).values(n=STOCK.c.n + 1))
                await session.execute(sa.text("SELECT SLEEP(0.05)"))

        await asyncio.gather(*(add(n % 5 + 1) for n in range(20)))
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.1), engine.begin() as connection:
                await connection.execute(STOCK.update().values(n=99))
                await connection.execute(sa.text("SELECT SLEEP(30)"))
        async with engine.connect() as connection:
            assert await connection.scalar(sa.select(sa.func.sum(STOCK.c.n))) == 20
            rows = await connection.stream(sa.select(STOCK.c.id).order_by(STOCK.c.id))
            assert [row.id async for row in rows] == [1, 2, 3, 4, 5]
        await engine.dispose()

    asyncio.run(story())


def test_pandas(url: str) -> None:
    pandas = pytest.importorskip("pandas")
    engine = sa.create_engine(url)
    frame = pandas.DataFrame({
        "name": ["Ann", "Zoë", None], "n": [1, 2, 3], "part": [0.5, None, 2.25], "ok": [True, False, True],
        "at": pandas.to_datetime(["2026-01-02 03:04:05", None, "1999-12-31 00:00:00"]),
    })  # fmt: skip
    assert frame.to_sql("people", engine, index=False) == 3
    assert frame.to_sql("people", engine, index=False, if_exists="append", method="multi") == 3
    read = pandas.read_sql("SELECT * FROM people WHERE n < %(n)s ORDER BY n LIMIT 3", engine, params={"n": 3})
    assert read["name"].tolist() == ["Ann", "Ann", "Zoë"]
    assert read["at"].iloc[0] == pandas.Timestamp("2026-01-02 03:04:05")
    assert pandas.read_sql_table("people", engine)["part"].sum() == 5.5
    assert sum(len(part) for part in pandas.read_sql("people", engine, chunksize=4)) == 6
    frame.to_sql("people", engine, if_exists="replace")
    assert len(pandas.read_sql("people", engine)) == 3
    engine.dispose()


MIGRATION_ENVIRONMENT = """
from alembic import context
from tests.dialects.test_sqlalchemy import STOCK
connection = context.config.attributes["connection"]
context.configure(connection=connection, target_metadata=STOCK.metadata)
with context.begin_transaction():
    context.run_migrations()
"""


def test_alembic(url: str, tmp_path: Path) -> None:
    pytest.importorskip("alembic")
    from alembic import command
    from alembic.config import Config

    config = Config(str(tmp_path / "alembic.ini"))
    config.set_main_option("script_location", str(tmp_path / "migrations"))
    command.init(config, str(tmp_path / "migrations"))
    (tmp_path / "migrations" / "env.py").write_text(MIGRATION_ENVIRONMENT)
    engine = sa.create_engine(url)

    def run(step: Any, *arguments: Any, **options: Any) -> None:
        with engine.begin() as connection:
            config.attributes["connection"] = connection
            step(config, *arguments, **options)

    run(command.revision, "stock", autogenerate=True)
    run(command.upgrade, "head")
    assert sorted(sa.inspect(engine).get_table_names()) == ["alembic_version", "stock"]
    run(command.check)  # nothing differs
    run(command.downgrade, "base")
    assert sa.inspect(engine).get_table_names() == ["alembic_version"]
    engine.dispose()


def test_where_the_data_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    engine = sa.create_engine("faunadb:///./data?database=shop&charset=utf8mb4")
    monkeypatch.chdir("/")
    with engine.connect() as connection:
        assert connection.scalar(sa.text("SELECT DATABASE()")) == "shop"
    engine.dispose()
    stock(f"faunadb:///{tmp_path}/data").dispose()
    with database.connect(path=tmp_path / "data", database="main") as db:
        assert db.query("SELECT n FROM stock").scalar() == 0


def test_a_database_in_memory_lasts_as_long_as_its_engine() -> None:
    engine = stock("faunadb://", poolclass=sa.NullPool)
    other = sa.create_engine("faunadb:///:memory:")
    assert sa.inspect(engine).get_table_names() == ["stock"]
    assert sa.inspect(other).get_table_names() == []
    engine.dispose()
    assert sa.inspect(engine).get_table_names() == []
    for each in (engine, other):
        each.dispose()


def test_a_connection_that_has_gone_is_replaced(tmp_path: Path) -> None:
    engine = stock(f"faunadb:///{tmp_path}/data", pool_pre_ping=True)
    with engine.connect() as connection:
        connection.connection.dbapi_connection.close()
        with pytest.raises(sa.exc.InterfaceError) as told:
            connection.execute(sa.select(STOCK))
        assert told.value.connection_invalidated
    with engine.connect() as connection:
        gone = connection.connection.dbapi_connection
    gone.close()
    with engine.connect() as connection:
        assert connection.scalar(sa.select(STOCK.c.n)) == 0
    engine.dispose()


def test_wrong_options_are_named() -> None:
    with pytest.raises(sa.exc.InterfaceError, match="unknown connection option 'colour'"):
        sa.create_engine("faunadb:///:memory:?colour=red").connect()


def test_another_dialect_over_the_module(tmp_path: Path) -> None:
    """An application can connect this way if it does not want the package's dialect."""
    connect = partial(fauna.connect, path=tmp_path, database="d")
    engine = sa.create_engine("mysql+pymysql://", module=fauna, creator=connect)
    Base.metadata.create_all(engine)
    write_and_read(engine)
    engine.dispose()


def test_errors_and_values(url: str) -> None:
    engine = stock(url)
    with engine.connect() as connection:
        with pytest.raises(sa.exc.IntegrityError) as told:
            connection.execute(STOCK.insert(), {"id": 1, "n": 0})
        assert told.value.orig.args[0] == 1062
        connection.rollback()
        with pytest.raises(sa.exc.ProgrammingError):
            connection.execute(sa.text("SELECT * FROM missing"))
        value = connection.scalar(sa.text("SELECT CAST(:a AS DECIMAL(20,10)) + 0.1"), {"a": Decimal("1.0000000001")})
        assert value == Decimal("1.1000000001")
        assert connection.scalar(sa.text("SELECT '100%' LIKE '%!%' ESCAPE '!'")) == 1
        assert connection.scalar(sa.text("SELECT CONCAT('%s', :a, '%')"), {"a": "%(x)s"}) == "%s%(x)s%"
    engine.dispose()


def test_the_entry_points_name_what_there_is() -> None:
    """Check the entry points as pip would write them, since the package may be running from source."""
    code = "from fauna.dialects.sqlalchemy import FaunaDialect; import fauna.client.pytest_plugin"
    subprocess.run([sys.executable, "-c", code], check=True)
    project = (Path(__file__).parents[2] / "pyproject.toml").read_text()
    assert 'faunadb = "fauna.dialects.sqlalchemy:FaunaDialect"' in project
    assert 'faunadb = "fauna.client.pytest_plugin"' in project


def test_session_per_request(tmp_path: Path) -> None:
    """Sessions of many threads, one after the other, each in a thread that ends."""
    engine = stock(f"faunadb:///{tmp_path}/data")
    make = orm.scoped_session(orm.sessionmaker(engine))
    found: list[int] = []

    def request() -> None:
        found.append(make().scalar(sa.select(STOCK.c.n)))
        make.remove()

    for _ in range(30):
        thread = threading.Thread(target=request)
        thread.start()
        thread.join()
    assert found == [0] * 30
    assert engine.pool.checkedout() == 0
    engine.dispose()


def with_query(url: str, query: str) -> str:
    return f"{url}{'&' if '?' in url else '?'}{query}"


def test_session_settings_and_values_of_other_libraries(url: str) -> None:
    numpy = pytest.importorskip("numpy")
    engine = sa.create_engine(with_query(url, "innodb_snapshot_isolation=off&time_zone=+02:00&init_command=SET @a%3D1"))
    table = sa.Table("log", sa.MetaData(), sa.Column("n", sa.Integer), sa.Column("at", sa.DateTime(timezone=True)))
    table.create(engine)
    with engine.begin() as connection:
        assert connection.execute(sa.text("SELECT @@innodb_snapshot_isolation, @a")).one() == (0, 1)
        connection.execute(table.insert(), [{"n": numpy.int64(n), "at": datetime(2024, 1, 1, tzinfo=UTC)} for n in range(2)])
        found = connection.execute(
            table.select().where(table.c.at == datetime(2024, 1, 1, tzinfo=UTC), table.c.n == numpy.int8(1))
        )
        assert found.all() == [(1, datetime(2024, 1, 1, 2))]
    engine.dispose()


@pytest.mark.parametrize("savepoint", [False, True])
def test_retry(url: str, savepoint: bool) -> None:
    engine, attempts = stock(url), []
    increment = STOCK.update().values(n=STOCK.c.n + 1)

    @fauna.retry(attempts=3)
    def conflicting(conflicts: int) -> None:
        with orm.Session(engine) as session, session.begin(), session.begin_nested() if savepoint else contextlib.nullcontext():
            attempts.append(session.scalar(sa.select(STOCK.c.n)))
            if len(attempts) <= conflicts:
                with engine.begin() as other:
                    other.execute(increment)
            session.execute(increment if conflicts else STOCK.insert().values(id=1))

    conflicting(2)
    assert attempts == [0, 1, 2]
    with pytest.raises(sa.exc.OperationalError):
        conflicting(99)
    with pytest.raises(sa.exc.IntegrityError):
        conflicting(0)
    assert attempts == [0, 1, 2, 3, 4, 5, 6]
    engine.dispose()


def test_retry_with_an_event_loop(url: str) -> None:
    engine = sa_asyncio.create_async_engine(url)

    @fauna.retry
    async def increment() -> None:
        async with sa_asyncio.AsyncSession(engine) as session, session.begin():
            await session.execute(STOCK.update().values(n=await session.scalar(sa.select(STOCK.c.n)) + 1))

    async def story() -> None:
        async with engine.begin() as connection:
            await connection.run_sync(STOCK.create)
            await connection.execute(STOCK.insert().values(id=1, n=0))
        await asyncio.gather(*[increment() for _ in range(5)])
        async with engine.connect() as connection:
            assert await connection.scalar(sa.select(STOCK.c.n)) == 5
        await engine.dispose()

    asyncio.run(story())
