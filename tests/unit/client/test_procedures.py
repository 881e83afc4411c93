"""CALL by the SDK and the PEP 249 module: all of a procedure runs, whatever is fetched, on a server and embedded."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

import pytest

import fauna
from fauna import database

# The same call with a bound value and as a text: two protocols on a server, two ways into a session.
bound_and_text = pytest.mark.parametrize(
    "call", [lambda n: ("CALL p(%s)", (n,)), lambda n: (f"CALL p({n})", None)], ids=["bound", "text"]
)


@pytest.fixture
def numbers(db: database.Database) -> database.Database:
    db.execute("CREATE TABLE t (n INT PRIMARY KEY)")
    db.execute(
        "CREATE PROCEDURE p(a INT) BEGIN SELECT a, 'x' AS s; INSERT INTO t VALUES (a); SELECT n FROM t ORDER BY n; INSERT INTO t VALUES (a + 100); END"
    )
    return db


@pytest.fixture
def cursor(numbers: database.Database, connect_args: dict[str, Any]) -> Iterator[fauna.Cursor]:
    connection = fauna.connect(**connect_args, autocommit=True)
    yield connection.cursor()
    connection.close()


def stored(db: database.Database) -> list[int]:
    return [row.n for row in db.query("SELECT n FROM t ORDER BY n")]


@bound_and_text
def test_all_of_it_runs_before_anything_is_fetched(
    numbers: database.Database, cursor: fauna.Cursor, call: Callable[[int], Any]
) -> None:
    cursor.execute(*call(1))
    assert stored(numbers) == [1, 101]
    assert cursor.fetchall() == [(1, "x")]
    assert cursor.nextset() is True and cursor.fetchall() == [(1,)]
    assert cursor.nextset() is True and cursor.description is None
    assert cursor.nextset() is None
    cursor.execute(*call(2))
    cursor.execute("SELECT 7")  # what was not fetched does not get into the next answer
    assert cursor.fetchall() == [(7,)] and cursor.nextset() is None
    cursor.connection.cursor().execute(*call(3)).close()
    cursor.execute(*call(4))
    cursor.connection.close()
    assert stored(numbers) == [1, 2, 3, 4, 101, 102, 103, 104]


@bound_and_text
def test_by_the_sdk(numbers: database.Database, call: Callable[[int], Any]) -> None:
    assert numbers.query(*call(1)) == [(1, "x")]
    numbers.execute(*call(2))
    assert list(numbers.stream(*call(3))) == [(3, "x")]
    with numbers.stream(*call(4)):
        pass
    forgotten = numbers.stream(*call(5))
    del forgotten
    numbers.execute_many("CALL p(%s)", [(6,), (7,)])
    assert stored(numbers) == [*range(1, 8), *range(101, 108)]


def test_execute_tells_what_a_procedure_has_affected(db: database.Database) -> None:
    db.execute("CREATE TABLE t (n INT PRIMARY KEY, v INT)")
    db.execute("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
    bodies = {
        "changes": ("UPDATE t SET v = v + 1", 3),
        "looks": ("SELECT * FROM t", 0),
        "reads_first": ("BEGIN SELECT * FROM t; UPDATE t SET v = v + 1 WHERE n > 1; END", 2),
        "reads_last": ("BEGIN UPDATE t SET v = v + 1; SELECT * FROM t WHERE n = 1; END", 3),
        "changes_twice": ("BEGIN UPDATE t SET v = v + 1; UPDATE t SET v = 0 WHERE n = 3; END", 4),
    }
    for name, (body, affected) in bodies.items():
        db.execute(f"CREATE PROCEDURE {name}() {body}")
        assert db.execute(f"CALL {name}()") == affected, name
    assert db.execute("SELECT * FROM t") == 3
    assert db.execute("INSERT INTO t VALUES (4, 4), (5, 5) RETURNING n") == 2


@bound_and_text
def test_an_error_in_a_later_statement_is_told(
    numbers: database.Database, cursor: fauna.Cursor, call: Callable[[int], Any]
) -> None:
    numbers.execute("INSERT INTO t VALUES (101)")
    calls: list[Callable[[], Any]] = [
        lambda: numbers.query(*call(1)), lambda: numbers.execute(*call(1)), lambda: list(numbers.stream(*call(1))),
        lambda: numbers.stream(*call(1)).close(), lambda: cursor.execute(*call(1)).connection.commit(),
        lambda: [cursor.execute(*call(1)), cursor.execute("SELECT 1")], lambda: cursor.connection.cursor().execute(*call(1)).close(),
    ]  # fmt: skip
    for each in calls:
        with pytest.raises(fauna.IntegrityError):
            each()
        assert stored(numbers) == [1, 101]
        numbers.execute("DELETE FROM t WHERE n = 1")
    cursor.execute(*call(1))
    assert cursor.fetchall() == [(1, "x")]
    assert cursor.nextset() and cursor.fetchall() == [(1,), (101,)]
    with pytest.raises(fauna.IntegrityError):
        cursor.nextset()
    assert cursor.nextset() is None
    assert cursor.execute("SELECT 2").fetchall() == [(2,)]


@bound_and_text
def test_in_a_transaction(numbers: database.Database, connect_args: dict[str, Any], call: Callable[[int], Any]) -> None:
    with pytest.raises(ZeroDivisionError), numbers.transaction() as tx:
        tx.query(*call(1))
        assert tx.query("SELECT COUNT(*) FROM t").scalar() == 2
        raise ZeroDivisionError
    assert stored(numbers) == []
    with fauna.connect(**connect_args) as connection:
        connection.cursor().execute(*call(1))
        connection.rollback()
        connection.cursor().execute(*call(2))
    assert stored(numbers) == [2, 102]


def test_rows_that_are_streamed_while_the_procedure_is_to_write(db: database.Database) -> None:
    db.execute("CREATE TABLE big (n INT PRIMARY KEY, s VARCHAR(100))")
    db.execute_many("INSERT INTO big VALUES (%s, %s)", [(n, "x" * 100) for n in range(5000)])
    db.execute("CREATE PROCEDURE q() BEGIN SELECT * FROM big; DELETE FROM big WHERE n >= 10; SELECT COUNT(*) FROM big; END")
    with db.stream("CALL q()") as rows:
        assert sum(1 for _ in rows) == 5000
    assert db.query("SELECT COUNT(*) FROM big").scalar() == 10
    with db.stream("CALL q()") as rows:
        next(rows)
        with pytest.raises(fauna.ProgrammingError, match="stream"):
            db.query("SELECT 1")
    assert db.query("SELECT COUNT(*) FROM big").scalar() == 10


def test_waiting_for_a_lock_in_the_middle(numbers: database.Database, connect_args: dict[str, Any]) -> None:
    numbers.execute("INSERT INTO t VALUES (1), (2)")
    numbers.execute("CREATE PROCEDURE w(a INT) BEGIN SELECT a; DELETE FROM t WHERE n = a; SELECT COUNT(*) FROM t; END")
    for n in (1, 2):
        with database.connect(**connect_args) as other:
            other.execute("BEGIN")
            other.execute("UPDATE t SET n = n + 10 WHERE n = %s", (n,))
            thread = threading.Thread(target=lambda: numbers.query("CALL w(%s)", (2,)))  # the same text and value each time
            thread.start()
            other.execute("ROLLBACK")
            thread.join()
    assert stored(numbers) == [1]
    numbers.execute("INSERT INTO t VALUES (2)")
    numbers.query("CALL w(%s)", (2,))
    assert stored(numbers) == [1]


def test_callproc(numbers: database.Database, cursor: fauna.Cursor) -> None:
    given = [1]
    returned = cursor.callproc("p", given)
    assert returned == [1] and returned is not given
    assert cursor.fetchall() == [(1, "x")] and cursor.nextset() and cursor.fetchall() == [(1,)]
    schema = numbers.query("SELECT DATABASE()").scalar()
    assert cursor.callproc(f"{schema}.p", (2,)) == (2,)
    assert cursor.callproc(f"`{schema}`.`p`", ("3",)) == ("3",)
    numbers.execute("CREATE PROCEDURE `o``d%s d`() INSERT INTO t VALUES (50)")
    assert cursor.callproc("`o``d%s d`") == () and cursor.nextset() is None
    assert stored(numbers) == [1, 2, 3, 50, 101, 102, 103]
    for name, parameters, errno in (("nothing", (), 1305), ("p", (), 1318), ("p", (1, 2), 1318)):
        with pytest.raises(fauna.Error) as caught:
            cursor.callproc(name, parameters)
        assert caught.value.errno == errno
    for name, wrong in (("p); DROP TABLE t; --", (1,)), ("a.b.c", ()), ("", ()), (None, ()), ("p", 1), ("p", "12")):
        with pytest.raises(fauna.Error):
            cursor.callproc(name, wrong)  # type: ignore[arg-type]
    assert len(stored(numbers)) == 7


def test_inside_a_running_event_loop(numbers: database.Database) -> None:
    numbers.execute(
        "CREATE PROCEDURE z() BEGIN SELECT SLEEP(0.01); INSERT INTO t VALUES (GET_LOCK('client', 1)); DO SLEEP(0.01); END"
    )

    async def program() -> None:
        assert numbers.query("CALL z()").scalar() == 0
        assert numbers.query("SELECT SLEEP(0.01), %s", (5,)) == [(0, 5)]
        assert list(numbers.stream("SELECT SLEEP(0.01)")) == [(0,)]

    asyncio.run(program())
    assert stored(numbers) == [1]


def hands_out(connection: fauna.Connection) -> None:
    cursor = connection.cursor()
    cursor.execute(
        "CREATE PROCEDURE o(a INT, OUT b VARCHAR(9), INOUT d DATETIME) BEGIN SELECT a; SET b = a + 1, d = d + INTERVAL 1 DAY; END"
    )
    assert cursor.callproc("o", (7, None, datetime(2020, 1, 1))) == (7, "8", datetime(2020, 1, 2))
    assert cursor.fetchall() == [(7,)] and cursor.nextset() and cursor.nextset() is None


def test_what_a_procedure_hands_out(db: database.Database, connect_args: dict[str, Any]) -> None:
    with fauna.connect(**connect_args) as connection:
        hands_out(connection)


def test_what_a_procedure_of_mariadb_hands_out(mariadb_server: Any) -> None:
    server = mariadb_server
    with server.database("handed_out"), fauna.connect(
        host=server.host, port=server.port, user="root", password=server.password, database="handed_out"
    ) as connection:  # fmt: skip
        hands_out(connection)


def test_settings_of_a_procedure_are_its_own(db: database.Database) -> None:
    db.execute("CREATE PROCEDURE s() BEGIN SET sql_mode = 'ANSI_QUOTES'; SET NAMES latin1; SELECT @@sql_mode; END")
    asked = "SELECT @@sql_mode, @@character_set_client, @@character_set_connection, @@collation_connection"
    before = db.query(asked)
    assert db.query("CALL s()").scalar() == "ANSI_QUOTES"
    assert db.query(asked) == before


def test_several_statements_in_a_text(numbers: database.Database, connect_args: dict[str, Any]) -> None:
    with fauna.connect(**connect_args, autocommit=True, multi_statements=True) as connection:
        cursor = connection.cursor()
        cursor.execute("INSERT INTO t VALUES (1); SELECT ';'; CALL p(2); SELECT 8")
        found = [cursor.rowcount]
        while cursor.nextset():
            found.append(cursor.fetchall() if cursor.description else cursor.rowcount)
        assert found[:2] == [1, [(";",)]] and found[-1] == [(8,)]
        cursor.execute(r"SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SELECT 'a\'; SET sql_mode = DEFAULT; SELECT 'b\';'")
        assert cursor.nextset() and cursor.fetchall() == [("a\\",)]
        assert cursor.nextset() and cursor.nextset() and cursor.fetchall() == [("b';",)]
        cursor.execute("SELECT 1; INSERT INTO t VALUES (1); INSERT INTO t VALUES (9)")
        with pytest.raises(fauna.IntegrityError):
            cursor.nextset()
    assert stored(numbers) == [1, 2, 102]
