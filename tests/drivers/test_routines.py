"""SQL/PSM procedures and functions over the protocol: endless loops, lock waits, privileges, and dump and reload."""

from __future__ import annotations

import threading
import time
from typing import Any

import pymysql
import pytest

from tests.drivers.programs.mariadb_client import client
from tests.drivers.result_sets import results
from tests.golden import script
from tests.harness import Server

ENDLESS = (
    "CREATE PROCEDURE endless() BEGIN DECLARE i INT DEFAULT 0; DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET i = 0; "
    "WHILE TRUE DO SET i = i + 1; END WHILE; END",
    "CREATE FUNCTION never() RETURNS INT BEGIN l: LOOP ITERATE l; END LOOP; RETURN 1; END",
    "CREATE PROCEDURE dynamic() LOOP EXECUTE IMMEDIATE 'DO 1'; END LOOP",
)


@pytest.mark.parametrize("sql", ["CALL endless()", "SELECT never()", "CALL dynamic()"])
def test_an_endless_loop_is_ended(database: Server, sql: str) -> None:
    if database.name == "mariadb" and sql == "CALL dynamic()":
        pytest.skip("MariaDB does not always end a loop of EXECUTE IMMEDIATE")
    with database.connect(database="drivers") as one, database.connect(database="drivers") as two:
        looping, other = one.cursor(), two.cursor()
        for text in ENDLESS:
            looping.execute(text)
        looping.execute("SET max_statement_time = 0.2")
        with pytest.raises(pymysql.MySQLError) as timed_out:
            looping.execute(sql)
        assert timed_out.value.args[0] == 1969
        looping.execute("SET max_statement_time = 0")
        failures: list[int] = []

        def loop() -> None:
            with pytest.raises(pymysql.MySQLError) as killed:
                looping.execute(sql)
            failures.append(killed.value.args[0])

        thread = threading.Thread(target=loop)
        thread.start()
        state = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = %s AND INFO = %s"
        while not results(other, state % (one.thread_id(), f"'{sql}'"))[0][0][0]:
            time.sleep(0.01)
        other.execute(f"KILL QUERY {one.thread_id()}")
        thread.join(30)
        assert failures == [1317]
        assert results(looping, "SELECT 1") == [((1,),)]


def test_a_wait_goes_on_where_it_was(database: Server) -> None:
    with database.connect(database="drivers") as one, database.connect(database="drivers") as two:
        calling, holding = one.cursor(), two.cursor()
        calling.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        calling.execute("INSERT INTO t VALUES (1, 0), (2, 0)")
        calling.execute(
            "CREATE PROCEDURE p() BEGIN DECLARE k INT DEFAULT 0; SET k = k + 1; INSERT INTO t VALUES (10, k); SET k = k + 1; "
            "UPDATE t SET n = n + k WHERE id = 2; SET k = k + 1; SELECT k; END"
        )
        calling.execute(
            "CREATE FUNCTION f(v INT) RETURNS INT BEGIN INSERT INTO t VALUES (v, 0); UPDATE t SET n = n + 1 WHERE id = 2; RETURN v; END"
        )
        for sql, given in (("CALL p()", 3), ("SELECT f(20)", 20)):
            holding.execute("BEGIN")
            holding.execute("UPDATE t SET n = n + 100 WHERE id = 2")
            found: list[Any] = []
            thread = threading.Thread(target=lambda sql=sql, found=found: found.append(results(calling, sql)))
            thread.start()
            thread.join(0.3)
            assert not found
            holding.execute("COMMIT")
            thread.join(30)
            assert found == [[((given,),)]]
        assert results(calling, "SELECT * FROM t ORDER BY id") == [((1, 0), (2, 203), (10, 1), (20, 0))]


def test_a_dump_and_back(database: Server) -> None:
    """A shop that rents films, with its functions and procedures."""
    story = script.load("routines/film_rental").statements
    asked = [each.sql for each in story if each.sql.startswith(("CALL", "SELECT"))]
    with database.connect(database="drivers") as connection:
        cursor = connection.cursor()
        for each in story[: next(at for at, each in enumerate(story) if each.sql in asked)]:
            cursor.execute(each.sql)
        before = [results(cursor, sql) for sql in asked]
        dumped = client(database, "--routines", "drivers", program="mariadb-dump")
        assert dumped.returncode == 0, dumped.stderr
        with database.database("again"):
            loaded = client(database, "again", given=dumped.stdout)
            assert loaded.returncode == 0, loaded.stderr
            cursor.execute("USE again")
            assert [results(cursor, sql) for sql in asked] == before
            cursor.execute("USE drivers")


def test_rights(database: Server) -> None:
    with database.connect(database="drivers") as connection:
        cursor = connection.cursor()
        for sql in (
            "CREATE TABLE secret (a INT)", "INSERT INTO secret VALUES (7)",
            "CREATE FUNCTION theirs() RETURNS INT RETURN (SELECT a FROM secret)",
            "CREATE FUNCTION own() RETURNS INT SQL SECURITY INVOKER RETURN (SELECT a FROM secret)",
            "CREATE USER caller IDENTIFIED BY 'Caller-1'",
        ):  # fmt: skip
            cursor.execute(sql)
        try:
            options = {**database.connect_options(), "user": "caller", "password": "Caller-1"}
            cursor.execute("GRANT EXECUTE ON FUNCTION drivers.own TO caller")
            with pymysql.connect(database="drivers", **options) as other:
                asking = other.cursor()
                for sql, errno in {
                    "SELECT theirs()": 1370, "SELECT own()": 1142, "CREATE FUNCTION f() RETURNS INT RETURN 1": 1044,
                    "DROP FUNCTION own": 1370,
                }.items():  # fmt: skip
                    with pytest.raises(pymysql.MySQLError) as refused:
                        asking.execute(sql)
                    assert refused.value.args[0] == errno, sql
                cursor.execute("GRANT EXECUTE ON FUNCTION drivers.theirs TO caller")
                assert results(asking, "SELECT theirs()") == [((7,),)]
        finally:
            cursor.execute("DROP USER caller")
