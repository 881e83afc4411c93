"""Encryption in transit: an eavesdropper sees no planted value with TLS, and without TLS only what the guide says."""

from __future__ import annotations

import base64
import http.client
import json
import shutil
import ssl
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna import database
from tests.harness import NotAvailable, Server, faunadb, mariadb
from tests.harness.recorder import Recorder
from tests.unit.web.running_web import basic

ROOT = "Planted-of-root"
SECRET = "Planted-Secret"
CREATE = (
    "CREATE TABLE {} (id INT PRIMARY KEY, password VARCHAR(99) HASHED, mail VARCHAR(99) ENCRYPTED DETERMINISTIC, "
    "s TEXT ENCRYPTED, plain TEXT)"
)
WORK: tuple[tuple[str, tuple[object, ...]], ...] = (
    ("INSERT INTO {} VALUES (%s, %s, %s, %s, %s)", (1, f"{SECRET} 1", f"{SECRET} 2", f"{SECRET} 3", f"{SECRET} 4")),
    ("SELECT mail, s, plain FROM {} WHERE mail = %s AND password = %s", (f"{SECRET} 2", f"{SECRET} 1")),
    (f"CREATE USER {{}} IDENTIFIED BY '{SECRET} 5'", ()),
    (f"SET PASSWORD FOR {{}} = PASSWORD('{SECRET} 6')", ()),
    ("DROP USER {}", ()),
)
ROW = (f"{SECRET} 2", f"{SECRET} 3", f"{SECRET} 4")
Work = Callable[[Server, int, str, bool], None]
"""A client workload, given the server, a port, a table name and whether to use TLS."""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("FAUNADB_MASTER_KEY", "a" * 64)
        started = faunadb.start("--max-connections", "50", data=tmp_path_factory.mktemp("data"))
    with started:
        started.query("CREATE DATABASE d")
        started.query("ALTER USER root IDENTIFIED BY %s", (ROOT,))
        started.password = ROOT
        yield started


def tells(data: bytes) -> bool:
    """Return whether a planted value is readable as plain text, UTF-16, hexadecimal or base64."""
    for planted in ROOT.encode(), SECRET.encode():
        forms = [planted, planted.decode().encode("utf-16-le"), planted.hex().encode(), planted.hex().upper().encode()]
        forms += [base64.b64encode(b"\0" * before + planted)[4:16] for before in range(3)]
        if any(form in data for form in forms):
            return True
    return False


def run(cursor: Any, name: str) -> None:
    for sql, args in WORK:
        cursor.execute(sql.format(name), args)
        rows = list(cursor.fetchall()) if sql.startswith("SELECT") else []
        assert [tuple(map(_text, row)) for row in rows] == ([ROW] if rows else []) and bool(rows) is sql.startswith("SELECT")


def _text(value: object) -> object:
    return value.decode() if isinstance(value, (bytes, bytearray)) else value


def by_pymysql(server: Server, port: int, name: str, tls: bool) -> None:
    options: dict[str, Any] = {"ssl_ca": str(certificate(server))} if tls else {"ssl_disabled": True}
    with pymysql.connect(host="localhost", port=port, user="root", password=ROOT, database="d", **options) as connection:
        run(connection.cursor(), name)


def by_mysqlclient(server: Server, port: int, name: str, tls: bool) -> None:
    driver = pytest.importorskip("MySQLdb")
    options: dict[str, Any] = {"ssl": {"ca": str(certificate(server))}} if tls else {"ssl_mode": "DISABLED"}
    connection = driver.connect(host="127.0.0.1", port=port, user="root", password=ROOT, database="d", **options)
    run(connection.cursor(), name)
    connection.close()


def by_connector(server: Server, port: int, name: str, tls: bool) -> None:
    """Run the workload with prepared statements."""
    driver = pytest.importorskip("mysql.connector")
    options: dict[str, Any] = {"ssl_ca": str(certificate(server)), "ssl_verify_cert": True} if tls else {"ssl_disabled": True}
    options |= {"use_pure": True, "collation": "utf8mb4_general_ci"}
    with driver.connect(host="127.0.0.1", port=port, user="root", password=ROOT, database="d", **options) as connection:
        run(connection.cursor(prepared=True), name)


def by_sdk(server: Server, port: int, name: str, tls: bool) -> None:
    options = {"tls_ca": str(certificate(server))} if tls else {"tls": "off"}
    with database.connect(host="127.0.0.1", port=port, user="root", password=ROOT, database="d", **options) as db:
        for sql, args in WORK:
            rows = [tuple(row) for row in db.query(sql.format(name), args)]
            assert not sql.startswith("SELECT") or rows == [ROW]


def by_mariadb(server: Server, port: int, name: str, tls: bool) -> None:
    program = shutil.which("mariadb")
    if program is None:
        pytest.skip("MariaDB's client is not installed")
    given = [f"--ssl-ca={certificate(server)}"] if tls else ["--skip-ssl"]
    line = [program, "--no-defaults", *given, "-h", "127.0.0.1", "-P", str(port), "-u", "root", "-NB", "d"]
    text = ";\n".join(sql.format(name).replace("%s", "'{}'").format(*args) for sql, args in WORK)
    done = subprocess.run(
        line, input=text, capture_output=True, text=True, env={"MYSQL_PWD": ROOT, "PATH": "/usr/bin"}, check=True, timeout=60
    )
    assert done.stdout == "\t".join(ROW) + "\n"


CLIENTS = [by_pymysql, by_mysqlclient, by_connector, by_sdk, by_mariadb]


def certificate(server: Server) -> Path:
    return server.directory / "server-cert.pem"


@pytest.mark.parametrize("work", CLIENTS, ids=lambda each: each.__name__)
def test_with_tls_nothing_is_told(server: Server, work: Work) -> None:
    name = f"with_{work.__name__}"
    server.query(CREATE.format(name), database="d")
    with Recorder(server.port) as way:
        work(server, way.port, name, True)
    assert len(way.sent) > 1000 and len(way.received) > 1000
    assert not tells(way.sent) and not tells(way.received)
    assert name.encode() not in way.sent


@pytest.mark.parametrize("work", CLIENTS, ids=lambda each: each.__name__)
def test_without_tls_statements_and_rows_are_told_and_the_log_in_is_not(server: Server, work: Work) -> None:
    """Control test: the recorder does see unencrypted traffic."""
    name = f"without_{work.__name__}"
    server.query(CREATE.format(name), database="d")
    with Recorder(server.port) as way:
        work(server, way.port, name, False)
    for number in range(1, 7):
        assert f"{SECRET} {number}".encode() in way.sent
    for number in range(2, 5):
        assert f"{SECRET} {number}".encode() in way.received
    assert ROOT.encode() not in way.sent + way.received


def test_https(server: Server) -> None:
    name = "by_https"
    server.query(CREATE.format(name), database="d")
    context = ssl.create_default_context(cafile=certificate(server))
    with Recorder(faunadb.http_port(server)) as way:
        for sql, args in WORK:
            connection = http.client.HTTPSConnection("localhost", way.port, context=context, timeout=60)
            body = json.dumps({"sql": sql.format(name).replace("%s", "?"), "params": args, "database": "d"})
            connection.request("POST", "/query", body, basic(("root", ROOT)))
            response = connection.getresponse()
            told = response.read().decode()
            assert response.status == 200, told
            assert not sql.startswith("SELECT") or json.dumps(list(ROW), separators=(",", ":")) in told
    assert len(way.sent) > 1000 and len(way.received) > 1000
    assert not tells(way.sent) and not tells(way.received) and name.encode() not in way.sent


def test_who_must_use_tls_and_does_not_has_told_no_password(tmp_path: Path) -> None:
    with faunadb.start("--require-secure-transport", "true", data=tmp_path / "data") as server, Recorder(server.port) as way:
        with pytest.raises(pymysql.err.MySQLError) as raised:
            pymysql.connect(host="127.0.0.1", port=way.port, user="root", password=ROOT, ssl_disabled=True)
        assert raised.value.args[0] == 3159
    assert b"root" in way.sent and not tells(way.sent)


def test_our_client_and_a_server_without_tls() -> None:
    """A MariaDB as it is after its installation."""
    try:
        server = mariadb.start()
    except NotAvailable as problem:
        pytest.skip(str(problem))
    with server:
        for options in {"tls": "require"}, {"tls": "verify"}, {"tls_ca": "/etc/ssl/certs/ca-certificates.crt"}:
            with Recorder(server.port) as way, pytest.raises(database.OperationalError, match="TLS|SSL"):
                database.connect(host="127.0.0.1", port=way.port, user="root", password=server.password, **options)
            assert way.sent == b""
        with Recorder(server.port) as way:
            with database.connect(host="127.0.0.1", port=way.port, user="root", password=server.password, tls="prefer") as db:
                assert [tuple(row) for row in db.query("SELECT %s", (SECRET,))] == [(SECRET,)]
        assert SECRET.encode() in way.sent and server.password.encode() not in way.sent
