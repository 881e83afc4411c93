"""User names, passwords and options, by URI and by keyword: valid ones connect, and invalid ones raise a PEP 249 exception."""

from __future__ import annotations

import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

import fauna
from fauna import database
from fauna.link.address import Address, address_of, options_of
from fauna.wire.auth import auth_switch_request
from fauna.wire.framing import frame
from fauna.wire.handshake import handshake_v10
from fauna.wire.protocol import SERVER_CAPABILITIES
from tests.harness import Server, faunadb

PASSWORDS = ["pässwörd", "密码", "p@ss:w/ö?r#d %41+&🔑"]


@pytest.fixture(params=PASSWORDS)
def account(request: pytest.FixtureRequest, server: Server) -> Iterator[dict[str, Any]]:
    """root with another password, or on MariaDB a user of a name like it."""
    user = "root"
    with server.connect() as connection, connection.cursor() as cursor:
        if server.name == "mariadb":
            user = f"jö{PASSWORDS.index(request.param)}ß"
            cursor.execute("CREATE USER %s@'%%' IDENTIFIED BY %s", (user, request.param))
        else:
            cursor.execute("SET PASSWORD = PASSWORD(%s)", (request.param,))
    given = {"host": server.host, "port": server.port, "user": user, "password": request.param}
    yield given
    if server.name == "faunadb":
        with database.connect(**given) as db:
            db.execute(f"SET PASSWORD = PASSWORD('{server.password}')")


@pytest.mark.configurations("server")
def test_passwords_and_names_in_any_letters(account: dict[str, Any]) -> None:
    user, password, port = account["user"], account["password"], account["port"]
    uri = f"mysql://{quote(user, safe='')}:{quote(password, safe='')}@127.0.0.1:{port}"
    in_query = f"mysql://{quote(user)}@127.0.0.1:{port}?password={quote(password, safe='')}"
    for arguments in (account, account | {"password": password.encode()}, {"uri": uri}, {"uri": in_query}):
        with database.connect(**arguments) as db:
            assert db.query("SELECT USER()").scalar().startswith(f"{user}@")
    with fauna.connect(uri) as connection:
        assert connection.cursor().execute("SELECT 1").fetchone() == (1,)
    with pytest.raises(fauna.OperationalError) as caught:
        database.connect(**account | {"password": password + "x"})
    assert caught.value.errno == 1045
    environment = faunadb.environment()
    for options, more in (
        ([f"-p{password}", "-u", user, "-P", str(port)], {}),
        (["-u", user, "-P", str(port)], {"FAUNADB_PASSWORD": password}),
        (["--uri", uri], {}),
        (["--uri", uri], {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}),
    ):
        command = [sys.executable, "-m", "fauna", "sql", *options, "-e", "SELECT 40 + 2"]
        done = subprocess.run(command, capture_output=True, text=True, env=environment | more, check=False)
        assert (done.stdout.splitlines()[-1:], done.stderr) == (["42"], "")


def test_the_first_password_of_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(faunadb, "PASSWORD", "密码 pässwörd")
    with faunadb.start(data=tmp_path) as server, database.connect(
        host=server.host, port=server.port, password="密码 pässwörd"
    ) as db:  # fmt: skip
        assert db.query("SELECT 1").scalar() == 1


def test_what_a_uri_says() -> None:
    uri = "mariadb+pymysql://%C3%B6:p%40%25%2B@[::1]:3307/a%2Fb?connect_timeout=2.5&read_timeout=3&local_infile=yes&found_rows=0"
    assert address_of(uri, {}) == Address(
        "::1", 3307, "ö", "p@%+", "a/b", connect_timeout=2.5, read_timeout=3, local_infile=True, found_rows=False
    )
    assert options_of("mysql://h?password=123&user=007&database=1") == {
        "host": "h",
        "password": "123",
        "user": "007",
        "database": "1",
    }
    assert address_of("mysql://h", {"multi_statements": 1, "tls_ca": Path("ca.pem"), "port": 0}).tls_mode == "verify"


# Each of these is refused before anything is sent; the port is one that nobody answers on.
WRONG: list[dict[str, Any]] = [
    {"connect_timeout": 0}, {"connect_timeout": -1}, {"connect_timeout": "5"}, {"connect_timeout": 1e12}, {"connect_timeout": float("nan")},
    {"connect_timeout": True}, {"connect_timeout": []}, {"read_timeout": 0}, {"read_timeout": "x"}, {"read_timeout": float("inf")},
    {"password": 123}, {"password": ["x"]}, {"user": 5}, {"user": "a\0b"}, {"database": 5}, {"database": "a\0b"}, {"host": 5}, {"host": b"h"},
    {"host": "a\0b"}, {"host": "a..b"}, {"host": "x" * 300}, {"port": "x"}, {"port": "3306"}, {"port": 3306.0}, {"port": 65536}, {"port": -1}, {"port": True},
    {"tls": 1}, {"tls": []}, {"tls": "always"}, {"tls": "verify", "tls_ca": "/no/such/file"}, {"tls_ca": 5}, {"tls_ca": __file__},
    {"local_infile": "maybe"}, {"found_rows": 2}, {"multi_statements": []}, {"user": "\ud800"}, {"password": "\ud800"}, {"settings": 1}, {"path": 5},
    {"uri": 5}, {"uri": b"mysql://h"}, {"uri": ""}, {"nonsense": 1},
]  # fmt: skip
WRONG_URIS = [
    "?connect_timeout=0", "?connect_timeout=x", "?connect_timeout=nan", "?connect_timeout=-2.5", "?read_timeout=0", "?port=x", "?port=2.5", "?port=99999",
    "?tls=true", "?tls=1", "?tls_ca=/no/such/file", "?local_infile=2", "?found_rows=x", "?colour=red", "/a%00b", "?user=a%00b", "?host=a..b",
]  # fmt: skip


@pytest.mark.parametrize("connect", [database.connect, fauna.connect])
def test_wrong_values(connect: Any, silent_port: int) -> None:
    here = {"host": "127.0.0.1", "port": silent_port}
    for arguments in WRONG:
        with pytest.raises(fauna.InterfaceError):
            connect(**here | arguments)
            raise AssertionError(arguments)
    for rest in WRONG_URIS:
        with pytest.raises(fauna.InterfaceError):
            connect(f"mysql://127.0.0.1:{silent_port}{rest}")
            raise AssertionError(rest)
    for uri in ("mysql://[::1", "mysql://127.0.0.1:x/", "mysql://127.0.0.1:99999/", "mysql://a:b／c@127.0.0.1:1/", "//127.0.0.1"):
        with pytest.raises(fauna.InterfaceError):
            connect(uri)
            raise AssertionError(uri)
    with pytest.raises(fauna.OperationalError) as caught:
        connect(f"mysql://127.0.0.1:{silent_port}?connect_timeout=2.5&password=123")
    assert caught.value.errno == 2003


def test_wrong_values_embedded(tmp_path: Path) -> None:
    for arguments in (
        {"path": 5},
        {"path": "a\0b"},
        {"database": 5},
        {"settings": "x"},
        {"local_infile": "maybe"},
        {"tls": "off"},
        {"autocommit": "x"},
    ):
        with pytest.raises(fauna.InterfaceError):
            fauna.connect(**{"path": tmp_path} | arguments)
    for name in ("", "x" * 70, "a\0b"):
        with pytest.raises(fauna.Error):
            fauna.connect(path=tmp_path, database=name)


def test_autocommit_is_true_or_false(connect_args: dict[str, Any]) -> None:
    for wrong in ("yes", 2, []):
        with pytest.raises(fauna.InterfaceError):
            fauna.connect(**connect_args, autocommit=wrong)  # type: ignore[arg-type]
    with fauna.connect(**connect_args, autocommit=True) as connection, pytest.raises(fauna.InterfaceError):
        connection.autocommit = "off"  # type: ignore[assignment]


@pytest.mark.parametrize("way", ["mysql_clear_password", "dialog", "mysql_old_password"])
def test_who_asks_for_the_password_itself_gets_it_inside_tls_alone(way: str) -> None:
    came: list[bytes] = []

    def ask(listening: socket.socket) -> None:
        client, _ = listening.accept()
        with client:
            greeting = handshake_v10("10.11.0-MariaDB", 1, b"n" * 20, SERVER_CAPABILITIES, 45, 2, "mysql_native_password")
            client.sendall(frame(greeting, 0))
            came.append(client.recv(4096))
            client.sendall(frame(auth_switch_request(way, b"\x04Password: "), 2))
            came.append(client.recv(4096))

    with socket.create_server(("127.0.0.1", 0)) as listening:
        thread = threading.Thread(target=ask, args=(listening,))
        thread.start()
        with pytest.raises(fauna.OperationalError, match="only over TLS") as caught:
            database.connect(host="127.0.0.1", port=listening.getsockname()[1], password="a secret", tls="prefer")
        thread.join(10)
    assert caught.value.errno == 2061 and came[1:] == [b""]


def test_cached_statements_make_room_at_the_servers_limit() -> None:
    with faunadb.start() as server, database.connect(host=server.host, port=server.port, password=server.password) as db:
        db.execute("SET GLOBAL max_prepared_stmt_count = 3")
        assert [db.query(f"SELECT ? + {n}", [1])[0][0] for n in range(10)] == list(range(1, 11))
        with pytest.raises(fauna.Error, match="parameters in a compound statement"):
            db.execute("BEGIN NOT ATOMIC DO ?; END", [1])


def test_a_pool_lends_no_connection_from_before_a_restart(tmp_path) -> None:
    with faunadb.start(data=tmp_path) as first:
        pool = database.pool(host=first.host, port=first.port, user=first.user, password=first.password)
        with pool.connection(), pool.connection():
            pass
    with pool, faunadb.start(data=tmp_path, port=first.port), pool.connection() as db:
        assert db.query("SELECT 1").scalar() == 1


def test_session_settings_outlast_a_reset(connect_args: dict[str, Any]) -> None:
    options = {"time_zone": "+02:00", "sql_mode": "", "innodb_lock_wait_timeout": "7", "foreign_key_checks": False,
               "init_command": "SET @a = '5%;'; SET @b = @@time_zone"}  # fmt: skip
    select = "SELECT @@time_zone, @@sql_mode, @@innodb_lock_wait_timeout, @@foreign_key_checks, @a, @b"
    expected = [("+02:00", "", 7, 0, "5%;", "+02:00")]
    with database.pool(size=1, **connect_args, **options) as pool:
        for _ in range(2):
            with pool.connection() as db:
                assert db.query(select) == expected
                db.execute("SET time_zone = '+09:00', @a = 0")
    with fauna.connect(**connect_args, **options) as connection:
        assert connection.cursor().execute(select).fetchall() == expected
    with pytest.raises(fauna.Error, match="1298"):
        database.connect(**connect_args, time_zone="Nowhere")
    with pytest.raises(fauna.InterfaceError, match="sql_mode= must be"):
        database.connect(**connect_args, sql_mode=["ANSI"])
