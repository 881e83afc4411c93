"""Protocol commands require the same privileges as on MariaDB, so they cannot bypass a statement's checks."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import closing

import pymysql
import pytest

from fauna.wire import protocol
from tests.harness import Server

Connection = pymysql.Connection  # type: ignore[type-arg]
ACCOUNTS = {
    "nobody": (),
    "some": ("GRANT SELECT ON shop.part TO some",),
    "old": ("GRANT ALL ON *.* TO old", "ALTER USER old PASSWORD EXPIRE"),
}
COMMANDS = {
    "init_db": (protocol.COM_INIT_DB, b"shop"),
    "field_list item": (protocol.COM_FIELD_LIST, b"item\0"),
    "field_list part": (protocol.COM_FIELD_LIST, b"part\0"),
    "refresh": (protocol.COM_REFRESH, b"\1"),
    "statistics": (protocol.COM_STATISTICS, b""),
    "process_info": (protocol.COM_PROCESS_INFO, b""),
    "debug": (protocol.COM_DEBUG, b""),
    "ping": (protocol.COM_PING, b""),
    "set_option": (protocol.COM_SET_OPTION, b"\0\0"),
    "reset": (protocol.COM_RESET_CONNECTION, b""),
    "prepare item": (protocol.COM_STMT_PREPARE, b"SELECT * FROM shop.item"),
    "prepare part": (protocol.COM_STMT_PREPARE, b"SELECT * FROM shop.part"),
    "kill root": (protocol.COM_PROCESS_KILL, b""),
    "kill nobody": (protocol.COM_PROCESS_KILL, b"\xff\xff\xff\0"),
}
EXPECTED = {
    "nobody": {
        "init_db": 1044, "field_list item": 1046, "field_list part": 1046, "refresh": 1227, "debug": 1227, "prepare item": 1142,
        "prepare part": 1142, "kill root": 1095, "kill nobody": 1094,
    },
    "some": {"field_list item": 1142, "refresh": 1227, "debug": 1227, "prepare item": 1142, "kill root": 1095, "kill nobody": 1094},
    "old": dict.fromkeys(COMMANDS.keys() - {"ping"}, 1820),
}  # fmt: skip


@pytest.fixture
def root(server: Server) -> Iterator[Connection]:
    with closing(server.connect()) as root, root.cursor() as cursor:
        for text in "DROP DATABASE IF EXISTS shop", "CREATE DATABASE shop", "CREATE TABLE shop.item (id INT, price INT)":
            cursor.execute(text)
        cursor.execute("CREATE TABLE shop.part (id INT)")
        if server.name == "mariadb":
            cursor.execute("SET GLOBAL disconnect_on_expired_password = 0")
        for user, statements in ACCOUNTS.items():
            cursor.execute(f"CREATE OR REPLACE USER {user} IDENTIFIED BY 'pw'")
            for text in statements:
                cursor.execute(text)
        yield root
        cursor.execute("DROP USER nobody, some, old")
        cursor.execute("DROP DATABASE shop")


def answered(connection: Connection, command: int, argument: bytes = b"") -> int:
    """The number of the error, 0 for none."""
    connection._execute_command(command, argument)  # type: ignore[attr-defined]
    try:
        connection._read_packet()  # type: ignore[attr-defined]
    except pymysql.MySQLError as problem:
        return int(problem.args[0])
    return 0


@pytest.mark.parametrize("user", ACCOUNTS)
def test_commands(server: Server, root: Connection, user: str) -> None:
    found = {}
    for name, (command, argument) in COMMANDS.items():
        with closing(server.connect(user=user, password="pw")) as connection:
            if user == "some":
                connection.select_db("shop")
            found[name] = answered(
                connection, command, argument or (struct.pack("<I", root.thread_id()) if "kill" in name else b"")
            )
    assert {name: errno for name, errno in found.items() if errno} == EXPECTED[user]
    root.ping(reconnect=False)


def test_no_other_command_does_anything(server: Server, root: Connection) -> None:
    """An account without privileges is refused for every command number."""
    if server.name == "mariadb":
        return
    known = {number for name, number in vars(protocol).items() if name.startswith("COM_")}
    for command in set(range(256)) - known:
        with closing(server.connect(user="nobody", password="pw")) as connection:
            assert answered(connection, command, b"\1\0\0\0") in (1047, 1227, 1235), command
