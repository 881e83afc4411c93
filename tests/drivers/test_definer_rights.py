"""Inside a definer's routine or view the current account is the definer, and GRANT gives away no more than is held."""

from __future__ import annotations

import pymysql
import pytest

PASSWORD = "a long password"


@pytest.fixture
def owner(server):
    """Runs a statement as `own`, who holds everything on the database `shop_1` and on `gift\\_%`, and nothing on `closed`."""
    with server.database("shop_1"), server.database("closed"):
        for sql in (
            f"CREATE OR REPLACE USER own IDENTIFIED BY '{PASSWORD}', friend IDENTIFIED BY '{PASSWORD}'",
            "GRANT ALL ON `shop\\_1`.* TO own WITH GRANT OPTION",
            "GRANT SELECT ON `gift\\_%`.* TO own WITH GRANT OPTION",
            "CREATE TABLE closed.t (s TEXT)",
        ):
            server.query(sql)
        yield lambda sql: server.query(sql, user="own", password=PASSWORD, database="shop_1")
        server.query("DROP USER own, friend")


def errno_of(run, sql):
    try:
        run(sql)
    except pymysql.MySQLError as problem:
        return problem.args[0]
    return None


def test_what_a_definers_procedure_creates_is_the_definers(server, owner):
    owner("CREATE PROCEDURE make() CREATE VIEW made AS SELECT 1 AS a")
    server.query("CALL shop_1.make()")
    assert server.query("SELECT DEFINER FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'shop_1'") == (("own@%",),)


def test_an_invoker_function_in_a_view_has_the_rights_of_the_views_definer(server, owner):
    owner("CREATE FUNCTION peek() RETURNS INT SQL SECURITY INVOKER RETURN (SELECT COUNT(*) FROM closed.t)")
    owner("CREATE VIEW own_view AS SELECT peek() AS n")
    assert errno_of(server.query, "SELECT * FROM shop_1.own_view") == 1356
    server.query("CREATE VIEW shop_1.root_view AS SELECT shop_1.peek() AS n")
    assert owner("SELECT * FROM root_view") == ((0,),)


@pytest.mark.parametrize(
    ("sql", "errno"),
    [
        ("GRANT SELECT ON `gift\\_a%`.* TO friend", None),
        ("GRANT SELECT ON `gift\\__`.* TO friend", None),
        ("GRANT SELECT ON `gift_%`.* TO friend", 1044),
        ("GRANT SELECT ON `gift%`.* TO friend", 1044),
        ("GRANT SELECT ON `gift\\_a`.* TO friend WITH MAX_QUERIES_PER_HOUR 1", 1044),
        ("GRANT SELECT ON `gift\\_a`.* TO friend REQUIRE SSL", 1044),
        ("BEGIN NOT ATOMIC DECLARE x TYPE OF closed.t.s; END", 1142),
        ("BEGIN NOT ATOMIC DECLARE x ROW TYPE OF closed.t; END", 1142),
    ],
)
def test_needs_a_privilege(owner, sql, errno):
    assert errno_of(owner, sql) == errno
