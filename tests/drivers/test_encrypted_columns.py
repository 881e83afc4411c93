"""ENCRYPTED columns are transparent to clients: each driver's scenario runs with all non-key columns encrypted."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.drivers import asyncmy_story, node_driver, story
from tests.harness import Server, faunadb


def secret(create: str) -> str:
    """The table with all columns but the first ENCRYPTED; what is unique is DETERMINISTIC."""
    key, *columns = create.removesuffix(")").split(", ")
    return ", ".join([key, *[f"{each} ENCRYPTED{' DETERMINISTIC' * ('UNIQUE' in each)}" for each in columns]]) + ")"


@pytest.fixture(scope="module")
def encrypting(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    key = tmp_path_factory.mktemp("key") / "master.key"
    key.write_text("5a" * 32)
    key.chmod(0o600)
    with faunadb.start("--master-key-file", str(key), "--shards", "4") as server:
        yield server


@pytest.fixture
def database(encrypting: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    monkeypatch.setattr(story, "CREATE", secret(story.CREATE))
    monkeypatch.setattr(asyncmy_story, "CREATE", story.CREATE)
    with encrypting.database("drivers"):
        yield encrypting


def options(server: Server) -> dict[str, Any]:
    named = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
    return named | {"database": "drivers", "charset": "utf8mb4"}


@pytest.mark.long
def test_pymysql(database: Server) -> None:
    story.tell(lambda: pymysql.connect(**options(database)), pymysql)


@pytest.mark.long
def test_mysqlclient(database: Server) -> None:
    module = pytest.importorskip("MySQLdb")
    story.tell(lambda: module.connect(**options(database)), module)


def test_mysql_connector(database: Server) -> None:
    module = pytest.importorskip("mysql.connector")
    how = options(database) | {"use_pure": True, "collation": "utf8mb4_general_ci"}
    story.tell(lambda: module.connect(**how), module, prepared={"prepared": True})


def test_asyncmy_s(database: Server) -> None:
    asyncio.run(asyncmy_story.tell(database))


def test_mysql2(database: Server) -> None:
    if not (node_driver.NODE / "node_modules" / "mysql2").is_dir():
        pytest.skip("Node or its package mysql2 is not installed (make test installs it)")
    arguments = [database.host, str(database.port), database.user, database.password, "drivers", "ENCRYPTED"]
    told = subprocess.run(
        ["node", "story.js", *arguments], cwd=node_driver.NODE, capture_output=True, text=True, timeout=120, check=False
    )
    assert (told.stdout.strip(), told.stderr) == ("told", "")


def test_sqlalchemy(database: Server) -> None:
    sqlalchemy = pytest.importorskip("sqlalchemy")
    url = sqlalchemy.URL.create(
        "mysql+pymysql", database.user, database.password, database.host, database.port, "drivers", {"charset": "utf8mb4"}
    )
    engine = sqlalchemy.create_engine(url)
    with engine.begin() as connection:
        connection.exec_driver_sql(story.CREATE)
        connection.exec_driver_sql("CREATE TABLE login (id INT PRIMARY KEY, password VARCHAR(128) HASHED)")
        person = sqlalchemy.Table("person", sqlalchemy.MetaData(), autoload_with=connection)
        login = sqlalchemy.Table("login", sqlalchemy.MetaData(), autoload_with=connection)
        names = story.COLUMNS.split(", ")
        connection.execute(person.insert(), [dict(zip(names, story.ROW, strict=True))])
        row = connection.execute(sqlalchemy.select(*[person.c[name] for name in names]).where(person.c.born < "2000-01-01")).one()
        assert story.normal(row)[:6] == list(story.ROW)[:6]
        connection.execute(login.insert(), [{"id": 1, "password": "x"}, {"id": 2, "password": "y"}])
        assert connection.execute(sqlalchemy.select(login.c.id).where(login.c.password == "y")).all() == [(2,)]
    engine.dispose()


def test_dumped_and_loaded(database: Server, tmp_path: Path) -> None:
    """The dump has CHECK constraints and HASHED and ENCRYPTED columns, as `mariadb-dump` writes them."""
    logged_in = ["-h", database.host, "-P", str(database.port), "-u", database.user, f"-p{database.password}"]
    with database.connect(database="drivers", autocommit=True) as connection, connection.cursor() as cursor:
        cursor.execute(story.CREATE)
        cursor.execute(f"INSERT INTO person ({story.COLUMNS}) VALUES ({', '.join(['%s'] * len(story.ROW))})", story.ROW)
        cursor.execute("CREATE TABLE s (id INT PRIMARY KEY, n INT ENCRYPTED CHECK (n > 3), p TEXT HASHED)")
        cursor.execute("INSERT INTO s VALUES (1, 4, 'x'), (2, NULL, NULL)")
        try:
            dumped = subprocess.run(["mariadb-dump", *logged_in, "drivers"], capture_output=True, check=True).stdout
        except FileNotFoundError:
            pytest.skip("the client of MariaDB is not installed")
        with database.database("loaded"):
            subprocess.run(["mariadb", *logged_in, "loaded"], input=dumped, check=True)
            for table in ("person", "s"):
                cursor.execute(f"SELECT * FROM drivers.{table} ORDER BY id")
                rows = cursor.fetchall()
                cursor.execute(f"SELECT * FROM loaded.{table} ORDER BY id")
                assert cursor.fetchall() == rows
                cursor.execute(f"SHOW CREATE TABLE loaded.{table}")
                assert "ENCRYPTED" in cursor.fetchone()[1]
            with pytest.raises(pymysql.Error, match="4025"):
                cursor.execute("INSERT INTO loaded.s VALUES (3, 3, NULL)")
