"""Text around a statement, very long statements, and statements that are stopped."""

from __future__ import annotations

import threading
import time
from typing import Any

import pymysql
import pytest
from pymysql.constants import CLIENT

from tests.harness import Server
from tests.unit.wire.raw_client import RawClient, ServerError

SLEEP = "SELECT SLEEP(20)"


@pytest.mark.parametrize(
    "text", ["/* x */", "-- x", "# x", "/* x */;", "-- x\n", "/*! */", "/*!50000 */;;", "DO 1;", "-- x\0", "DO 1\0"]
)
def test_a_comment_is_a_statement(server: Server, text: str) -> None:
    with RawClient(server.port, server.user, server.password) as client:
        assert client.ask(3, text.encode())[0] == 0
        assert client.ask(0x16, text.encode())[0] == 0


@pytest.mark.parametrize("text", ["", " ", ";", ";;", "\n;\t", "\0"])
def test_nothing_is_none(server: Server, text: str) -> None:
    with RawClient(server.port, server.user, server.password) as client:
        for command in (3, 0x16):
            with pytest.raises(ServerError) as caught:
                client.ask(command, text.encode())
            assert caught.value.errno == 1065


@pytest.mark.parametrize("padding", [0, 2_000_000])
def test_sql_mode_applies_to_the_rest_of_a_script(server: Server, padding: int) -> None:
    more = " " * padding
    text = (
        rf"SELECT 'é;\''; SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SELECT TRIM('{more}a\n\'); SELECT ';'; "
        rf"SET sql_mode = ''; SELECT TRIM('{more}b\'; c'); SELECT 'd'"
    )
    with server.connect(client_flag=CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
        cursor.execute(text)
        found = [*cursor.fetchall()]
        while cursor.nextset():
            found += cursor.fetchall()
    assert found == [("é;'",), ("a\\n\\",), (";",), ("b'; c",), ("d",)]


def test_a_script_that_ends_in_a_comment(server: Server) -> None:
    with server.connect(client_flag=CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT 1; SELECT 2;\n-- the end\n")
        found = [cursor.fetchall()]
        while cursor.nextset():
            found.append(cursor.fetchall())
        assert found == [((1,),), ((2,),), []]


def test_long_questions_and_their_names(server: Server) -> None:
    text = "a" * (17 << 20)
    with server.connect(max_allowed_packet=1 << 30) as connection, connection.cursor() as cursor:
        for _ in range(2):
            cursor.execute(f"SELECT '{text}', 2")
            assert cursor.fetchall() == ((text, 2),)
            assert cursor.description[0][0] == text[:255]
            with pytest.raises(pymysql.ProgrammingError):
                cursor.execute(f"SELEC '{text}'")
            cursor.execute(f"DO '{text}'")


def failure(cursor: Any, sql: str) -> int | None:
    try:
        cursor.execute(sql)
    except pymysql.MySQLError as problem:
        return int(problem.args[0])
    return None


def test_the_time_is_up(database: Server) -> None:
    with database.connect(database="drivers") as one, database.connect(database="drivers") as two:
        mine, other = one.cursor(), two.cursor()
        other.execute("CREATE TABLE t (id INT PRIMARY KEY, v INT)")
        other.execute("INSERT INTO t VALUES (1, 1)")
        other.execute("BEGIN")
        other.execute("UPDATE t SET v = 2")
        mine.execute("SET max_statement_time = 0.3")
        assert failure(mine, SLEEP) == 1969
        assert failure(mine, "SELECT id, SLEEP(20) FROM t") == 1969
        assert failure(mine, "UPDATE t SET v = 3") == 1969  # while it waits for the other's lock
        assert failure(mine, "DO SLEEP(20)") is None
        mine.execute("SET max_statement_time = 0")
        assert failure(mine, "SET STATEMENT max_statement_time = 0.2 FOR SELECT SLEEP(20)") == 1969
        mine.execute("SET innodb_lock_wait_timeout = 1")
        assert failure(mine, "UPDATE t SET v = 3") == 1205
        other.execute("ROLLBACK")


@pytest.mark.parametrize(("sql", "expected"), [(SLEEP, 1317), ("DO SLEEP(20)", None), ("SELECT GET_LOCK('drivers', 20)", None)])
def test_kill_query(server: Server, sql: str, expected: int | None) -> None:
    with server.connect() as one, server.connect() as two:
        killed, other = one.cursor(), two.cursor()
        other.execute("DO GET_LOCK('drivers', 0)")
        found: list[Any] = []
        thread = threading.Thread(target=lambda: found.append(failure(killed, sql)))
        thread.start()
        while not found:
            time.sleep(0.1)
            other.execute(f"KILL QUERY {one.thread_id()}")
        thread.join()
        assert found == [expected]
        if "GET_LOCK" in sql:
            assert killed.fetchall() == ((None,),)
        killed.execute("SELECT 1")
        assert killed.fetchall() == ((1,),)


def test_traffic_is_counted(server: Server) -> None:
    """Traffic includes both connected and disconnected clients."""

    def counted() -> dict[str, int]:
        return {
            name: int(value)
            for name, value in server.query("SHOW GLOBAL STATUS LIKE 'Bytes_%'")
            if name in ("Bytes_received", "Bytes_sent")
        }

    with server.connect() as connection, connection.cursor() as cursor:
        before = counted()
        cursor.execute(f"SELECT LENGTH('{'x' * 50_000}')")
        cursor.execute("SELECT REPEAT('x', 200000)")
        cursor.execute("DO 0")  # sent bytes count once TCP has acknowledged them, which the next request does
        during = counted()
    assert before["Bytes_received"] + 50_000 <= during["Bytes_received"] <= before["Bytes_received"] + 60_000
    assert before["Bytes_sent"] + 200_000 <= during["Bytes_sent"] <= before["Bytes_sent"] + 210_000
    time.sleep(0.1)
    after = counted()
    assert after["Bytes_received"] >= during["Bytes_received"] and after["Bytes_sent"] >= during["Bytes_sent"]
