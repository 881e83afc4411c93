"""Stored functions that define or use tables while CREATE TABLE … SELECT fills one."""

from __future__ import annotations

import pymysql
import pytest

from tests.harness import Server


def test_a_function_drops_its_temporary_table(server: Server) -> None:
    with server.database("filling") as name, server.connect(database=name) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE a SELECT 1 AS n UNION SELECT 2")
        cursor.execute(
            "CREATE FUNCTION f() RETURNS INT BEGIN CREATE TEMPORARY TABLE s (n INT); DROP TEMPORARY TABLE s; RETURN 1; END"
        )
        assert cursor.execute("CREATE TABLE b SELECT f() AS n FROM a") == 2
        assert cursor.execute("INSERT INTO b SELECT f() FROM a") == 2


def test_a_function_uses_the_table_that_is_replaced(server: Server) -> None:
    with server.database("filling") as name, server.connect(database=name) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE a (n INT)")
        cursor.execute("CREATE FUNCTION f() RETURNS INT BEGIN INSERT INTO a VALUES (1); RETURN 1; END")
        with pytest.raises(pymysql.MySQLError, match="1093"):
            cursor.execute("CREATE OR REPLACE TABLE a SELECT f() AS n")
        assert cursor.execute("SELECT * FROM a") == 0
