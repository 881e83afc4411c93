"""Every privilege × every kind of statement × granted or not, on MariaDB and on FaunaDB in the same run: the same answers."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import closing

import pymysql
import pytest

from fauna.wire import protocol
from tests.harness import Server
from tests.oracle.privileges import HIDDEN, TOLD, answers

# Who holds a privilege of the server alone sees no database here; MariaDB lists the tables of any, and shows none.
LISTS = {f"SHOW {what} FROM shop" for what in ("TABLES", "TABLE STATUS", "TRIGGERS")}


def test_every_privilege_and_statement(mariadb_server: Server, faunadb_server: Server) -> None:
    expected, found = answers(mariadb_server), answers(faunadb_server)
    different = {case: (answer, found[case]) for case, answer in expected.items() if found[case] != answer}
    allowed = {case for case in different if case[1] in LISTS and found[case][0] == 1044}
    allowed |= {case for case, (theirs, ours) in different.items() if (theirs[0], ours[0]) == (TOLD, HIDDEN)}
    assert {case: both for case, both in different.items() if case not in allowed} == {}
    refused = sum(number != 0 for number, _ in expected.values())
    assert 1000 < refused < len(expected) - 500  # each way is tried


# Protocol commands require the same privileges as on MariaDB, so they cannot bypass a statement's checks.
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
def owner(server: Server) -> Iterator[Connection]:
    with closing(server.connect()) as owner, owner.cursor() as cursor:
        for text in "DROP DATABASE IF EXISTS shop", "CREATE DATABASE shop", "CREATE TABLE shop.item (id INT, price INT)":
            cursor.execute(text)
        cursor.execute("CREATE TABLE shop.part (id INT)")
        if server.name == "mariadb":
            cursor.execute("SET GLOBAL disconnect_on_expired_password = 0")
        for user, statements in ACCOUNTS.items():
            cursor.execute(f"CREATE OR REPLACE USER {user} IDENTIFIED BY 'pw'")
            for text in statements:
                cursor.execute(text)
        yield owner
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
def test_commands(server: Server, owner: Connection, user: str) -> None:
    found = {}
    for name, (command, argument) in COMMANDS.items():
        with closing(server.connect(user=user, password="pw")) as connection:
            if user == "some":
                connection.select_db("shop")
            found[name] = answered(
                connection, command, argument or (struct.pack("<I", owner.thread_id()) if "kill" in name else b"")
            )
    assert {name: errno for name, errno in found.items() if errno} == EXPECTED[user]
    owner.ping(reconnect=False)


def test_no_other_command_does_anything(server: Server, owner: Connection) -> None:
    """An account without privileges is refused for every command number."""
    if server.name == "mariadb":
        return
    known = {number for name, number in vars(protocol).items() if name.startswith("COM_")}
    for command in set(range(256)) - known:
        with closing(server.connect(user="nobody", password="pw")) as connection:
            assert answered(connection, command, b"\1\0\0\0") in (1047, 1227, 1235), command


PASSWORD = "Some-Pass_word1"
SCHEMA = (
    "CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT CHECK (a < 9), b INT, KEY ka (a), KEY kab (a, b))",
    "CREATE TABLE shop.u (id INT PRIMARY KEY, tid INT, FOREIGN KEY (tid) REFERENCES shop.t (id))",
    "CREATE VIEW shop.v AS SELECT a FROM shop.t", "CREATE PROCEDURE shop.p () SELECT 1",
)  # fmt: skip
GRANTS = (
    "", "SELECT ON shop.*", "SELECT (a) ON shop.t", "SELECT (id, a, b) ON shop.t", "INSERT (b) ON shop.t",
    "REFERENCES (a) ON shop.t", "UPDATE ON shop.t", "INDEX ON shop.t", "SELECT ON shop.v", "EXECUTE ON PROCEDURE shop.p",
    "EXECUTE ON shop.*", "CREATE ON shop.*", "CREATE TEMPORARY TABLES ON shop.*", "PROCESS ON *.*", "SUPER ON *.*",
    "EXECUTE ON *.*", "TRIGGER ON *.*", "SELECT ON *.*",
)  # fmt: skip
STATEMENTS = (
    "SHOW TABLES FROM shop", "SHOW FULL TABLES FROM shop", "SHOW TRIGGERS FROM shop", "SHOW TABLES FROM nothing",
    "SHOW INDEX FROM shop.t", "SHOW COLUMNS FROM shop.t", "SHOW CREATE TABLE shop.v", "SHOW CREATE VIEW shop.v",
    "SHOW CREATE DATABASE shop", "USE shop",
    "SELECT sql_mode FROM information_schema.routines WHERE routine_schema = 'shop'",
    "SELECT index_name, column_name FROM information_schema.statistics WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name, table_name FROM information_schema.table_constraints WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name, column_name FROM information_schema.key_column_usage WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = 'shop'",
    "SELECT table_name FROM information_schema.check_constraints WHERE constraint_schema = 'shop'",
    "SELECT table_name, column_name, privileges FROM information_schema.columns WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SHOW CREATE PROCEDURE shop.p",
)  # fmt: skip


def told(server: Server, grant: str) -> list[object]:
    server.query(f"CREATE OR REPLACE USER looker IDENTIFIED BY '{PASSWORD}'")
    if grant:
        server.query(f"GRANT {grant} TO looker")
    answers: list[object] = []
    with closing(server.connect(user="looker", password=PASSWORD)) as connection, connection.cursor() as cursor:
        for statement in STATEMENTS:
            try:
                cursor.execute(statement)
                answers.append(str(cursor.fetchall()).replace("127.0.0.1", "localhost"))
            except pymysql.MySQLError as problem:
                answers.append((problem.args[0], problem.args[1].replace("127.0.0.1", "localhost")))
    return answers


def test_who_is_told_what(mariadb_server: Server, faunadb_server: Server) -> None:
    """Visibility in SHOW and information_schema for each single privilege, compared with MariaDB."""
    different = []
    try:
        for server in (mariadb_server, faunadb_server):
            server.query("DROP DATABASE IF EXISTS shop")
            for text in SCHEMA:
                server.query(text)
        for grant in GRANTS:
            answers = zip(STATEMENTS, told(mariadb_server, grant), told(faunadb_server, grant), strict=True)
            different += [(grant, statement, expected, found) for statement, expected, found in answers if expected != found]
    finally:
        for server in (mariadb_server, faunadb_server):
            server.query("DROP DATABASE shop")
            server.query("DROP USER looker")
    assert not different, "\n".join(map(str, different))
