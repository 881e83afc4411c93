"""Client character sets: values, table and column names, and error messages make the round trip in each.

A connection selects its character set in the handshake, with SET NAMES, and again after a reset or a change of user.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymysql
import pytest
from pymysql.constants import CLIENT

import fauna
from tests.drivers import node_driver
from tests.harness import Server

# By set: Python's codec, a name, and a text.  The second byte of '乗' is a backslash in GBK; 'ÿ' is 0xFF, 'Ъ' a space's cousin.
SETS = {
    "latin1": ("cp1252", "été", "é€ß ÿ 'x' \\ \"y\""),
    "cp1251": ("cp1251", "имя", "Жук №5, ёж 'x' \\"),
    "gbk": ("gbk", "名字", "中文 乗乗 測試 'x' \\ 乗"),
    "koi8r": ("koi8_r", "имя", "Привет, ёж Ъ 'x' \\"),
}
PICTURE = bytes(range(256)) + b"\xff\xfe'\\\x81\x5c\x81'\x98"
COM_RESET_CONNECTION = 0x1F

charsets = pytest.mark.parametrize("charset", SETS)


def tell(connection: Any, charset: str, server: Server) -> None:
    """Write and read through `connection`, which speaks `charset`, and look at it with another one that speaks UTF-8."""
    codec, name, text = SETS[charset]
    cursor = connection.cursor()
    cursor.execute(f"DROP TABLE IF EXISTS `{name}`")
    cursor.execute(
        f"CREATE TABLE `{name}` (id INT PRIMARY KEY, `{name}` TEXT CHARACTER SET utf8mb4, own TEXT CHARACTER SET {charset}, b BLOB)"
    )
    cursor.execute(f"INSERT INTO `{name}` VALUES (%s, %s, %s, %s), (%s, %s, %s, %s)", (1, text, text, PICTURE, 2, "a", None, b""))
    cursor.execute(f"SELECT `{name}`, own, b, %s FROM `{name}` WHERE `{name}` = %s AND own = %s", (text, text, text))
    assert list(cursor.fetchall()) == [(text, text, PICTURE, text)]
    assert [column[0] for column in cursor.description][:3] == [name, "own", "b"]
    cursor.execute("SET @text = %s", (text,))
    cursor.execute(f"PREPARE s FROM 'SELECT own, ? FROM `{name}` WHERE own = ?'")
    cursor.execute("EXECUTE s USING @text, @text")
    assert list(cursor.fetchall()) == [(text, text)]
    cursor.execute(f"INSERT INTO `{name}` (id, b) VALUES (3, '{name}')")
    cursor.execute(f"DROP TABLE IF EXISTS `{name}x`")
    cursor.execute("SHOW WARNINGS")  # an error's own text is UTF-8 to PyMySQL and a crash to mysqlclient; Node's clients read it
    assert f"{name}x" in cursor.fetchall()[0][2]
    connection.commit()
    rows = server.query(f"SELECT id, `{name}`, HEX(own), b FROM drivers.`{name}` ORDER BY id")
    own = text.encode(codec).hex().upper()
    assert rows == ((1, text, own, PICTURE), (2, "a", None, b""), (3, None, None, name.encode(codec)))


class ByHandshake(pymysql.Connection):
    """PyMySQL sends SET NAMES too; this one leaves it at the handshake."""

    def set_character_set(self, charset: str, collation: str | None = None) -> None:
        pass


def pymysql_connection(server: Server, charset: str, make: Callable[..., Any] = pymysql.connect) -> Any:
    options = server.connect_options() | {"charset": charset, "database": "drivers", "autocommit": None}
    return contextlib.closing(make(**options))


@charsets
def test_pymysql(database: Server, charset: str) -> None:
    with pymysql_connection(database, charset) as connection:
        tell(connection, charset, database)


@charsets
def test_pymysql_by_the_handshake_alone(database: Server, charset: str) -> None:
    with pymysql_connection(database, charset, ByHandshake) as connection:
        tell(connection, charset, database)


@charsets
def test_pymysql_after_a_reset(database: Server, charset: str) -> None:
    with pymysql_connection(database, charset, ByHandshake) as connection:
        connection.query("SET NAMES greek")
        connection._execute_command(COM_RESET_CONNECTION, b"")
        connection._read_ok_packet()
        tell(connection, charset, database)


def test_the_collation_of_the_handshake(database: Server) -> None:
    options = database.connect_options() | {"charset": "utf8mb4", "collation": "utf8mb4_bin"}
    with contextlib.closing(pymysql.connect(**options)) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT 'é' = 'e', @@collation_connection")
        assert cursor.fetchall() == ((0, "utf8mb4_bin"),)


def mysqlclient(server: Server, **options: Any) -> Any:
    driver = pytest.importorskip("MySQLdb")
    given = {"host": server.host, "port": server.port, "user": server.user, "password": server.password, "database": "drivers"}
    return contextlib.closing(driver.connect(**(given | options)))


@charsets
def test_mysqlclient(database: Server, charset: str) -> None:
    with mysqlclient(database, charset=charset) as connection:
        connection.encoding = SETS[charset][0]
        tell(connection, charset, database)


@charsets
def test_mysqlclient_by_the_handshake_and_after_a_change_of_user(database: Server, charset: str, tmp_path: Path) -> None:
    defaults = tmp_path / "client.cnf"
    defaults.write_text(f"[client]\ndefault-character-set={charset}\n")
    with mysqlclient(database, read_default_file=str(defaults)) as connection:
        connection.encoding = SETS[charset][0]
        connection.query("SET NAMES greek")
        connection.change_user(database.user, database.password, "drivers")
        connection.autocommit(False)
        tell(connection, charset, database)


@charsets
@pytest.mark.parametrize("client", ["mysql2", "mariadb"])
@pytest.mark.configurations("client")
def test_node(database: Server, charset: str, client: str) -> None:
    _, name, text = SETS[charset]
    text = text.replace("€", "")  # their latin1 is ISO 8859-1
    found = node_driver.run("character_sets.js", database, "drivers", client, charset, name, text)
    row = {name: text, "own": text, "b": "ff00fe27"}
    for way, answers in found.items():
        told = answers.pop("told")
        assert told or (client, way) == ("mysql2", "names"), way  # it reads errors in the set of the handshake
        assert answers == {"query": [row], "execute": [row]}, way
    assert len(found) == (4 if client == "mariadb" else 3)


def test_binary_strings(database: Server) -> None:
    """SET NAMES binary makes a dump's images and strings travel as bytes in both directions."""
    options = database.connect_options() | {"charset": "latin1", "database": "drivers"}
    with contextlib.closing(pymysql.connect(**options)) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (id INT, b BLOB, u VARCHAR(20) CHARACTER SET utf8mb4, l VARCHAR(20) CHARACTER SET latin1)")
        cursor.execute("SET NAMES binary")
        connection.use_unicode = False
        picture = PICTURE.decode("latin-1").translate(str.maketrans({"'": "\\'", "\\": "\\\\", "\0": "\\0"}))
        connection.query(b"INSERT INTO t VALUES (1, '%b', 'a\xc3\xa9', 'a\xe9'), (2, '', '', '')" % picture.encode("latin-1"))
        connection.query("SELECT b, u, l FROM t ORDER BY id")
        result = connection.store_result() if hasattr(connection, "store_result") else connection._result
        assert result.rows[0] == (PICTURE, b"a\xc3\xa9", b"a\xe9")
    assert database.query("SELECT b, u, l FROM drivers.t WHERE id = 1") == ((PICTURE, "aé", "aé"),)


def test_strings_as_they_are(database: Server) -> None:
    """The metadata names the character set that is sent if character_set_results is NULL, as Connector/J sets it."""
    database.query(
        "CREATE TABLE drivers.t (u VARCHAR(9) CHARACTER SET utf8mb4, l VARCHAR(9) CHARACTER SET latin1, e ENUM('é') CHARACTER SET latin1)"
    )
    database.query("INSERT INTO drivers.t VALUES ('é', 'é', 'é')")
    with contextlib.closing(pymysql.connect(**database.connect_options(), database="drivers")) as connection:
        cursor = connection.cursor()
        for results, announced, sent in (
            ("NULL", [45, 8, 8], ["c3a9", "e9", "e9"]),
            ("binary", [63, 63, 63], ["c3a9", "e9", "e9"]),
        ):
            cursor.execute(f"SET character_set_results = {results}")
            connection._execute_command(3, "SELECT u, l, e FROM t")
            count = connection._read_packet()._data
            assert count == b"\x03"
            definitions = [connection._read_packet(pymysql.protocol.FieldDescriptorPacket) for _ in range(3)]
            assert [each.charsetnr for each in definitions] == announced
            connection._read_packet()
            row = connection._read_packet()
            assert [row.read_length_coded_string().hex() for _ in range(3)] == sent
            connection._read_packet()


def test_a_client_cannot_speak_utf16(database: Server) -> None:
    with contextlib.closing(database.connect()) as connection, connection.cursor() as cursor:
        for statement in ("SET NAMES utf16", "SET NAMES ucs2", "SET character_set_client = utf32"):
            with pytest.raises(pymysql.MySQLError) as refused:
                cursor.execute(statement)
            assert refused.value.args[0] == 1231
        cursor.execute("SELECT 'é'")
        assert cursor.fetchall() == (("é",),)


def test_session_tracking(database: Server) -> None:
    """A statement's OK packet reports the variables that it set."""
    told = []

    class Tracking(pymysql.Connection):
        def _read_packet(self, *args: Any) -> Any:
            packet = super()._read_packet(*args)
            told.append(packet._data)
            return packet

    options = database.connect_options() | {"client_flag": 1 << 23 | CLIENT.MULTI_STATEMENTS, "database": "drivers"}
    with contextlib.closing(Tracking(**options)) as connection, connection.cursor() as cursor:

        def changes(statement: str) -> dict[bytes, bytes]:
            told.clear()
            cursor.execute(statement)
            return tracked(told[0])

        names = changes("SET NAMES koi8r")
        assert names == dict.fromkeys([b"character_set_client", b"character_set_connection", b"character_set_results"], b"koi8r")
        assert changes("SET time_zone = '+01:00', autocommit = 0") == {b"time_zone": b"+01:00", b"autocommit": b"OFF"}
        assert changes("SET character_set_results = NULL") == {b"character_set_results": b""}
        assert changes("USE drivers") == {b"": b"drivers"}
        assert changes("SET @a = 1, sql_mode = ''") == {}
        with pytest.raises(pymysql.MySQLError):
            cursor.execute("SET time_zone = '+02:00', nonsense = 1")
        assert changes("DO 1") == {}
        cursor.execute("SET session_track_system_variables = 'sql_mode'")
        assert changes("SET sql_mode = 'ANSI_QUOTES', time_zone = '+03:00'") == {b"sql_mode": b"ANSI_QUOTES"}
        cursor.execute("SET session_track_schema = 0")
        assert changes("USE drivers") == {}


def tracked(packet: bytes) -> dict[bytes, bytes]:
    """Variables by name, and the database under ''; each length is one byte here."""
    status = int.from_bytes(packet[3:5], "little")
    if not status & 1 << 14:
        return {}
    assert packet[7] == 0, "no text before it"
    data, found = packet[9:], {}
    assert packet[8] == len(data)
    while data:
        kind, size = data[0], data[1]
        body, data = data[2 : 2 + size], data[2 + size :]
        name = body[1 : 1 + body[0]]
        if kind == 0:
            found[name] = body[2 + len(name) :]
        else:
            assert kind == 1
            found[b""] = name
    return found


def test_what_a_set_lacks(database: Server) -> None:
    """Question marks in values; in errors the character's number, so that it can be found."""
    database.query("CREATE TABLE drivers.t (u VARCHAR(9) UNIQUE)")
    database.query("INSERT INTO drivers.t VALUES ('中')")
    with pymysql_connection(database, "latin1") as connection, connection.cursor() as cursor:
        cursor.execute("SELECT u FROM t")
        assert cursor.fetchall() == (("?",),)
        with pytest.raises(pymysql.MySQLError) as refused:
            cursor.execute("INSERT INTO t SELECT u FROM t")
        assert refused.value.args == (1062, "Duplicate entry '\\4E2D' for key 'u'")
        cursor.execute("SET character_set_results = swe7")  # which has no backslash
        with pytest.raises(pymysql.MySQLError) as refused:
            cursor.execute("INSERT INTO t SELECT u FROM t")
        assert refused.value.args == (1062, "Duplicate entry '.4E2D' for key 'u'")


@charsets
def test_the_sdk_goes_on_after_set_names(database: Server, charset: str) -> None:
    """Literals are in the set; what goes over the line stays readable."""
    _, name, text = SETS[charset]
    options = {"host": database.host, "port": database.port, "user": database.user, "password": database.password}
    with contextlib.closing(fauna.connect(**options, database="drivers", autocommit=True)) as connection:
        cursor = connection.cursor()
        cursor.execute(f"CREATE TABLE t (`{name}` TEXT CHARACTER SET {charset})")
        for setting in (f"SET NAMES {charset}", f"set @x = 1, names '{charset}'", f"SET CHARACTER SET {charset}"):
            cursor.execute(setting)
            cursor.execute("DELETE FROM t")
            cursor.execute("INSERT INTO t VALUES (%s), ('" + name + "')", (text,))
            cursor.execute(f"SELECT `{name}`, '{name}' FROM t")
            assert cursor.fetchall() == [(text, name), (name, name)]
        cursor.execute(f"SET NAMES {charset}")
        cursor.execute("SELECT CHARSET('x')")
        assert cursor.fetchall() == [(charset,)]


@pytest.mark.parametrize("padding", [0, 2_000_000])
def test_set_names_applies_to_the_rest_of_a_multi_statement_text(database: Server, padding: int) -> None:
    options = database.connect_options() | {"client_flag": CLIENT.MULTI_STATEMENTS, "charset": "latin1"}
    shown = f"SELECT HEX(CONVERT(LEFT('é{' ' * padding}', 1) USING utf8mb4))"
    with contextlib.closing(pymysql.connect(**options)) as connection, connection.cursor() as cursor:
        cursor.execute(f"{shown}; SET NAMES utf8mb4; {shown}; SET NAMES latin1; {shown}".encode())
        found = [*cursor.fetchall()]
        while cursor.nextset():
            found += cursor.fetchall()
    assert found == [("C383",), ("C3A9",), ("C383",)]


@pytest.mark.parametrize("setting", ["NAMES utf8mb4", "character_set_results = utf8mb4", "character_set_results = NULL"])
def test_later_results_of_a_multi_statement_text_follow_its_set(database: Server, setting: str) -> None:
    options = database.connect_options() | {"client_flag": CLIENT.MULTI_STATEMENTS, "charset": "latin1", "use_unicode": False}
    shown = "SELECT _utf8mb4 x'C3A9'"
    with contextlib.closing(pymysql.connect(**options)) as connection, connection.cursor() as cursor:
        cursor.execute(f"{shown}; SET {setting}; {shown}; SET NAMES latin1; {shown}")
        found = [*cursor.fetchall()]
        while cursor.nextset():
            found += cursor.fetchall()
    assert found == [(b"\xe9",), ("é".encode(),), (b"\xe9",)]
