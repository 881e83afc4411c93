"""Writes through views: whose privileges and row policies count, and LOAD DATA."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.harness import Server, faunadb
from tests.harness.server import PASSWORD

SETUP = f"""
DROP DATABASE IF EXISTS d; CREATE DATABASE d; USE d;
CREATE OR REPLACE USER owner IDENTIFIED BY '{PASSWORD}'; CREATE OR REPLACE USER clerk IDENTIFIED BY '{PASSWORD}';
CREATE TABLE doc (id INT PRIMARY KEY, team INT DEFAULT 1, body VARCHAR(20), secret INT DEFAULT 0);
INSERT INTO doc VALUES (1, 1, 'a', 11), (2, 1, 'b', 12), (3, 2, 'c', 13);
GRANT ALL ON d.* TO owner"""
VIEW = "VIEW v AS SELECT id AS nr, team, body, secret, secret + 1 AS hint FROM doc"
WRITES = [
    "INSERT INTO v (nr, body) VALUES (9, 'x')",
    "UPDATE v SET body = 'x' WHERE nr = 1",
    "DELETE FROM v WHERE nr = 1",
    "REPLACE INTO v (nr) VALUES (1)",
    "INSERT INTO v (nr) VALUES (1) ON DUPLICATE KEY UPDATE body = CONCAT(body, 'x')",
    "UPDATE v JOIN (SELECT 1 AS nr) x USING (nr) SET body = 'x'",
    "DELETE v FROM v JOIN (SELECT 1 AS nr) x USING (nr)",
]


@pytest.fixture(scope="module", params=["1", "4"])
def running(request: pytest.FixtureRequest) -> Iterator[Server]:
    with faunadb.start("--shards", request.param) as server:
        yield server


@pytest.fixture
def db(running: Server) -> Server:
    with running.connect() as connection, connection.cursor() as cursor:
        for sql in SETUP.split(";"):
            cursor.execute(sql)
    running.query(f"CREATE {VIEW}", user="owner", database="d")
    return running


def run(db: Server, user: str, *statements: str) -> Any:
    """Return the rows of the last statement, or the number of the first error."""
    try:
        return [db.query(sql, user=user, database="d", local_infile=True) for sql in statements][-1]
    except pymysql.MySQLError as problem:
        return problem.args[0]


@pytest.mark.parametrize("sql", WRITES)
def test_the_session_needs_the_view_and_the_definer_the_table(db: Server, sql: str) -> None:
    run(db, "root", "GRANT SELECT ON d.v TO clerk")
    assert run(db, "clerk", sql) == 1142
    run(db, "root", "GRANT INSERT, UPDATE, DELETE ON d.v TO clerk", "REVOKE INSERT, UPDATE, DELETE ON d.* FROM owner")
    assert run(db, "clerk", sql) == 1356
    before = run(db, "root", "GRANT ALL ON d.* TO owner", "SELECT * FROM doc ORDER BY id")
    assert run(db, "clerk", sql) == ()
    assert run(db, "root", "SELECT * FROM doc ORDER BY id") != before


@pytest.mark.parametrize("sql", WRITES)
def test_an_invoker_view_grants_nothing(db: Server, sql: str) -> None:
    run(
        db,
        "root",
        f"CREATE OR REPLACE SQL SECURITY INVOKER {VIEW}",
        "GRANT ALL ON d.v TO clerk",
        "GRANT SELECT ON d.doc TO clerk",
    )
    assert run(db, "clerk", sql) == 1356


def test_column_privileges_are_those_on_the_view(db: Server) -> None:
    run(db, "root", "GRANT SELECT (nr), UPDATE (body), INSERT (nr) ON d.v TO clerk")
    assert run(db, "clerk", "UPDATE v SET body = 'x' WHERE nr = 1", "INSERT INTO v (nr) VALUES (8) RETURNING nr") == ((8,),)
    for sql in (
        "UPDATE v SET secret = 1",
        "UPDATE v SET body = secret",
        "UPDATE v SET body = 'x' WHERE hint = 12",
        "INSERT INTO v (nr, body) VALUES (9, 'x')",
        "INSERT INTO v (nr) VALUES (9) RETURNING hint",
    ):
        assert run(db, "clerk", sql) == 1143, sql


def test_the_row_policies_of_the_definer_hold(db: Server) -> None:
    assert not run(
        db, "root", "REVOKE ALL ON d.* FROM owner", "GRANT SELECT, INSERT, UPDATE, DELETE ON d.* TO owner", "GRANT ALL ON d.v TO clerk",
        "ALTER TABLE doc ENABLE ROW LEVEL SECURITY", "CREATE POLICY reading ON doc FOR SELECT TO owner USING (TRUE)",
        "CREATE POLICY writing ON doc TO owner USING (team = 1)",
    )  # fmt: skip
    for user in ("clerk", "root"):
        assert run(db, user, "UPDATE v SET body = 'x'", "DELETE FROM v WHERE nr > 1") == ()
        assert run(db, user, "UPDATE v SET team = 2") == 1369
        assert run(db, user, "INSERT INTO v (nr, team) VALUES (7, 2)") == 1369
        assert run(db, user, "REPLACE INTO v (nr) VALUES (3)") == 1369
        assert run(db, user, "INSERT INTO v (nr) VALUES (3) ON DUPLICATE KEY UPDATE team = 1") == 1369
        assert run(db, "root", "SELECT id, team, body FROM doc ORDER BY id") == ((1, 1, "x"), (3, 2, "c"))


def test_a_condition_is_not_evaluated_on_rows_outside_the_view(db: Server) -> None:
    run(db, "root", "CREATE VIEW w AS SELECT id, team, secret FROM doc WHERE team + 0 = 1")
    assert run(db, "root", "UPDATE w SET team = 1 WHERE EXP(IF(secret = 13, 1000, 1)) > 0") == ()


def test_load_data(db: Server, tmp_path: Path) -> None:
    (file := tmp_path / "rows").write_text("p\t5\nq\t50\nr\t6\n")
    run(db, "root", "CREATE VIEW w AS SELECT body AS words, id AS nr FROM doc WHERE id < 10 WITH CHECK OPTION")
    loaded = run(db, "root", f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE w", "SELECT * FROM doc WHERE id > 3 ORDER BY id")
    assert loaded == ((5, 1, "p", 0), (6, 1, "r", 0))


def test_a_row_that_a_check_rejects_is_not_matched(db: Server) -> None:
    with db.connect(database="d", client_flag=pymysql.constants.CLIENT.FOUND_ROWS) as client, client.cursor() as cursor:
        cursor.execute("CREATE TABLE b (id INT PRIMARY KEY, n INT CHECK (n < 50))")
        cursor.execute("INSERT INTO b VALUES (1, 1), (2, 5), (3, 9)")
        cursor.execute("CREATE VIEW small AS SELECT * FROM b WHERE n < 10 WITH CHECK OPTION")
        assert cursor.execute("UPDATE IGNORE small SET n = n + 5") == 1
        assert cursor.execute("UPDATE IGNORE b SET n = n * 9") == 1
        assert cursor.execute("UPDATE IGNORE b SET id = 1") == 3
