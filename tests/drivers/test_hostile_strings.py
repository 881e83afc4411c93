"""SQL injection: every driver's parameters store, find and return any string without executing it."""

from __future__ import annotations

import base64
import contextlib
import csv
import http.client
import io
import json
import ssl
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna import database
from tests.drivers import node_driver
from tests.drivers.hostile_strings import hostile
from tests.harness import Server, faunadb

Run = Callable[[str, Sequence[Any]], Sequence[Sequence[Any]]]
"""Runs a statement with `%s` for its parameters, commits, and gives its rows, if it has any."""
SEED = 20261223
AT_ONCE = 50
COUNTS = [pytest.param(400, id="short"), pytest.param(100_000, id="long", marks=pytest.mark.long)]
TABLES = [
    "CREATE TABLE strings (id INT PRIMARY KEY, s TEXT COLLATE utf8mb4_bin, b BLOB)",
    "CREATE TABLE canary (v INT PRIMARY KEY)", "INSERT INTO canary VALUES (1), (2)",
]  # fmt: skip


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with faunadb.start() as started:
        started.query("CREATE DATABASE drivers")
        for text in TABLES:
            started.query(text, database="drivers")
        yield started


def of_cursor(cursor: Any) -> Run:
    def run(sql: str, params: Sequence[Any]) -> Sequence[Sequence[Any]]:
        cursor.execute(sql, tuple(params))
        return list(cursor.fetchall()) if cursor.description else ()

    return run


@contextlib.contextmanager
def by_pymysql(server: Server) -> Iterator[Run]:
    with server.connect(database="drivers") as connection, connection.cursor() as cursor:
        yield of_cursor(cursor)


@contextlib.contextmanager
def by_mysqlclient(server: Server) -> Iterator[Run]:
    driver = pytest.importorskip("MySQLdb")
    options = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
    connection = driver.connect(**options, database="drivers", charset="utf8mb4", autocommit=True)
    with contextlib.closing(connection), contextlib.closing(connection.cursor()) as cursor:
        yield of_cursor(cursor)


@contextlib.contextmanager
def by_connector(server: Server, *, prepared: bool = False) -> Iterator[Run]:
    """The C extension truncates prepared-statement strings at a NUL with any server; the pure Python connector does not."""
    driver = pytest.importorskip("mysql.connector")
    options = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
    with contextlib.closing(
        driver.connect(**options, database="drivers", autocommit=True, charset="utf8mb4", use_pure=prepared)
    ) as connection:
        yield of_cursor(connection.cursor(prepared=prepared))


@contextlib.contextmanager
def by_prepared(server: Server) -> Iterator[Run]:
    with by_connector(server, prepared=True) as run:
        yield run


@contextlib.contextmanager
def by_sqlalchemy(server: Server) -> Iterator[Run]:
    alchemy = pytest.importorskip("sqlalchemy")
    engine = alchemy.create_engine(server.url(database="drivers"), isolation_level="AUTOCOMMIT")

    def run(sql: str, params: Sequence[Any]) -> Sequence[Sequence[Any]]:
        for number in range(len(params)):
            sql = sql.replace("%s", f":p{number}", 1)
        result = connection.execute(alchemy.text(sql), {f"p{number}": value for number, value in enumerate(params)})
        return list(result) if result.returns_rows else ()

    with contextlib.closing(engine.connect()) as connection:
        yield run
    engine.dispose()


def of_database(db: Any) -> Run:
    def run(sql: str, params: Sequence[Any]) -> Sequence[Sequence[Any]]:
        return [tuple(row) for row in db.query(sql, params)]

    return run


@contextlib.contextmanager
def by_sdk(server: Server) -> Iterator[Run]:
    with database.connect(server.url(scheme="mysql", database="drivers").partition("?")[0]) as db:
        yield of_database(db)


@contextlib.contextmanager
def by_https(server: Server) -> Iterator[Run]:
    context = ssl.create_default_context(cafile=server.directory / "server-cert.pem")
    login = base64.b64encode(f"{server.user}:{server.password}".encode()).decode()
    connection = http.client.HTTPSConnection("127.0.0.1", faunadb.http_port(server), context=context, timeout=60)

    def run(sql: str, params: Sequence[Any]) -> Sequence[Sequence[Any]]:
        given = [{"base64": base64.b64encode(each).decode()} if isinstance(each, bytes) else each for each in params]
        body = json.dumps({"sql": sql.replace("%s", "?"), "params": given, "database": "drivers"})
        connection.request("POST", "/query", body, {"Authorization": f"Basic {login}"})
        answer = [json.loads(line) for line in connection.getresponse().read().decode().split("\n") if line]
        assert "done" in answer[-1], answer[-1]
        if len(answer) == 1:
            return ()
        coded = [column["type"] == "blob" for column in answer[0]["columns"]]
        return [
            [base64.b64decode(value) if code else value for value, code in zip(row, coded, strict=True)] for row in answer[1:-1]
        ]

    with contextlib.closing(connection):
        yield run


def tell(run: Run, strings: Sequence[tuple[str, bytes]]) -> None:
    run("DELETE FROM strings", ())
    for first in range(0, len(strings), AT_ONCE):
        part = [(first + number, *each) for number, each in enumerate(strings[first : first + AT_ONCE])]
        run(f"INSERT INTO strings VALUES {', '.join(['(%s, %s, %s)'] * len(part))}", [value for row in part for value in row])
        stored = [tuple(row) for row in run("SELECT id, s, b FROM strings WHERE id >= %s ORDER BY id", (first,))]
        assert stored == part
        found = run(
            f"SELECT COUNT(*) FROM strings WHERE id >= %s AND s IN ({', '.join(['%s'] * len(part))})",
            (first, *[row[1] for row in part]),
        )
        assert found[0][0] == len(part)
    assert [row[0] for row in run("SELECT v FROM canary ORDER BY v", ())] == [1, 2]
    assert run("SELECT COUNT(*) FROM strings", ())[0][0] == len(strings)


@pytest.mark.parametrize("count", COUNTS)
@pytest.mark.parametrize("by", [by_pymysql, by_mysqlclient, by_connector, by_prepared, by_sqlalchemy, by_sdk, by_https])
def test_over_a_server(server: Server, by: Callable[[Server], contextlib.AbstractContextManager[Run]], count: int) -> None:
    with by(server) as run:
        tell(run, list(hostile(SEED, count)))


@pytest.mark.parametrize("count", COUNTS)
def test_in_the_process(tmp_path: Path, count: int) -> None:
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE drivers")
        db.execute("USE drivers")
        for text in TABLES:
            db.execute(text)
        tell(of_database(db), list(hostile(SEED, count)))


@pytest.mark.parametrize("count", COUNTS)
def test_mysql2(server: Server, tmp_path: Path, count: int) -> None:
    lines = [json.dumps([text, data.hex()]) for text, data in hostile(SEED, count)]
    (tmp_path / "strings").write_text("\n".join(lines), "utf-8")
    assert node_driver.run("hostile_strings.js", server, str(tmp_path / "strings")) == {"query": 0, "execute": 0}
    assert server.query("SELECT v FROM canary ORDER BY v", database="drivers") == ((1,), (2,))


@pytest.mark.parametrize(("charset", "codec"), [("gbk", "gbk"), ("sjis", "shift_jis"), ("big5", "big5")])
def test_where_a_character_ends_in_a_backslash(server: Server, charset: str, codec: str) -> None:
    """A quote after such a character is one, and not half of the next."""
    strings = []
    for text, _ in hostile(SEED, 2000):
        with contextlib.suppress(UnicodeEncodeError):
            if text.encode(codec).decode(codec) == text:
                strings.append((text, b"'"))
    assert len(strings) > 300 and any(b"\\" in text.encode(codec) and "\\" not in text for text, _ in strings)
    with server.connect(database="drivers", charset=charset) as connection, connection.cursor() as cursor:
        tell(of_cursor(cursor), strings)


@pytest.mark.parametrize("count", COUNTS)
def test_no_cell_of_a_csv_file_is_run(server: Server, count: int) -> None:
    """A spreadsheet reads the text, possibly after an apostrophe, and never as the start of a formula."""
    strings = list(hostile(SEED, count))
    with by_pymysql(server) as run:
        tell(run, strings)
    line = [
        sys.executable,
        "-m",
        "fauna",
        "sql",
        "-P",
        str(server.port),
        "-D",
        "drivers",
        "--csv",
        "-e",
        "SELECT id, -id, s FROM strings ORDER BY id",
    ]
    told = subprocess.run(
        line, capture_output=True, check=True, env=faunadb.environment() | {"FAUNADB_PASSWORD": server.password}
    )
    cells = list(csv.reader(io.StringIO(told.stdout.decode(), newline="")))
    assert cells[0] == ["id", "'-id", "s"] and len(cells) == count + 1
    for (number, minus, text), (wanted, _) in zip(cells[1:], strings, strict=True):
        assert int(number) == -int(minus) and text in (wanted, f"'{wanted}")
        assert text.strip(" \t\r\n\0\ufeff\u200f\u202e")[:1] not in {*"=+-@＝"} and text[:1] not in {*"\t\r\n"}


def test_a_text_that_is_no_text_is_refused(server: Server) -> None:
    for _, data in hostile(SEED, 300):
        try:
            data.decode()
        except UnicodeDecodeError:
            with pytest.raises(pymysql.MySQLError, match="1366"):
                server.query("INSERT INTO strings VALUES (-1, %s, NULL)", (data,), database="drivers")
            break
