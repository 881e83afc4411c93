"""Privileges and visibility follow GRANT, REVOKE and DROP during a session, as on MariaDB."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pymysql
import pytest

from tests.harness import Server
from tests.harness.statements import run
from tests.oracle.privileges import PASSWORD, connected, outcome

SCHEMA = (
    "CREATE DATABASE shop", "CREATE DATABASE other",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, price INT, name VARCHAR(10))",
    "CREATE TABLE shop.part (id INT PRIMARY KEY, item INT)",
    "CREATE TABLE other.item (id INT PRIMARY KEY)",
    "INSERT INTO shop.item VALUES (1, 10, 'a'), (2, 20, 'b')",
    f"CREATE USER somebody IDENTIFIED BY '{PASSWORD}'", f"CREATE USER maker IDENTIFIED BY '{PASSWORD}'",
)  # fmt: skip
Connection = pymysql.Connection  # type: ignore[type-arg]


@pytest.fixture
def root(server: Server) -> Iterator[Connection]:
    with closing(server.connect(autocommit=True)) as root:
        run(root, "DROP DATABASE IF EXISTS shop", "DROP DATABASE IF EXISTS other", "DROP USER IF EXISTS somebody, maker", *SCHEMA)
        yield root
        run(root, "DROP DATABASE shop", "DROP DATABASE other", "DROP USER IF EXISTS somebody, maker")


@pytest.fixture
def somebody(server: Server, root: Connection) -> Iterator[Connection]:
    with closing(connected(server)) as connection:
        yield connection


def rows(connection: Connection, text: str) -> list[tuple[object, ...]]:
    with connection.cursor() as cursor:
        cursor.execute(text)
        return list(cursor.fetchall())


def test_revoked_while_connected(root: Connection, somebody: Connection) -> None:
    run(root, "GRANT SELECT ON shop.item TO somebody")
    run(somebody, "PREPARE p FROM 'SELECT price FROM shop.item WHERE id = ?'", "SET @id = 1")
    assert rows(somebody, "EXECUTE p USING @id") == [(10,)]
    run(root, "REVOKE SELECT ON shop.item FROM somebody")
    for text in ("EXECUTE p USING @id", "SELECT price FROM shop.item WHERE id = 1"):
        assert outcome(somebody, text) == (1142, "SELECT command denied to user somebody for table `shop`.`item`")
    run(root, "GRANT SELECT (id) ON shop.item TO somebody")
    assert outcome(somebody, "EXECUTE p USING @id")[0] == 1143


def test_in_a_transaction_what_was_written_stays(root: Connection, somebody: Connection) -> None:
    run(root, "GRANT SELECT, INSERT ON shop.part TO somebody")
    run(somebody, "BEGIN", "INSERT INTO shop.part VALUES (1, 1)")
    run(root, "REVOKE INSERT ON shop.part FROM somebody")
    assert outcome(somebody, "INSERT INTO shop.part VALUES (2, 2)")[0] == 1142
    run(somebody, "COMMIT")
    assert rows(root, "SELECT * FROM shop.part") == [(1, 1)]


def test_dropped_with_an_open_session(root: Connection, somebody: Connection) -> None:
    run(root, "GRANT SELECT ON shop.item TO somebody")
    assert len(rows(somebody, "SELECT * FROM shop.item")) == 2
    run(root, "DROP USER somebody")
    assert outcome(somebody, "SELECT * FROM shop.item")[0] == 1142
    assert rows(somebody, "SELECT 1") == [(1,)]


def test_a_view_and_a_procedure_have_the_rights_of_their_definer(server: Server, root: Connection, somebody: Connection) -> None:
    run(root, "GRANT ALL ON shop.* TO maker")
    with closing(pymysql.connect(host=server.host, port=server.port, user="maker", password=PASSWORD)) as maker:
        run(maker, "CREATE VIEW shop.seen AS SELECT id FROM shop.item", "CREATE PROCEDURE shop.find () SELECT id FROM shop.item")
    run(root, "GRANT SELECT ON shop.seen TO somebody", "GRANT EXECUTE ON PROCEDURE shop.find TO somebody")
    assert rows(somebody, "SELECT * FROM shop.seen") == rows(somebody, "CALL shop.find()") == [(1,), (2,)]
    run(root, "REVOKE SELECT ON shop.* FROM maker")
    assert outcome(somebody, "SELECT * FROM shop.seen")[0] == outcome(root, "SELECT * FROM shop.seen")[0] == 1356
    assert outcome(somebody, "CALL shop.find()") == (1142, "SELECT command denied to user maker for table `shop`.`item`")
    run(root, "DROP USER maker")
    assert outcome(root, "SELECT * FROM shop.seen")[0] == outcome(somebody, "CALL shop.find()")[0] == 1449


def test_who_makes_a_procedure_may_call_and_drop_it(root: Connection, somebody: Connection) -> None:
    run(root, "GRANT CREATE ROUTINE ON shop.* TO somebody", "GRANT CREATE ROUTINE ON shop.* TO maker")
    run(somebody, "CREATE PROCEDURE shop.one () SELECT 1")
    assert rows(somebody, "CALL shop.one()") == [(1,)]
    run(root, "GRANT EXECUTE ON PROCEDURE shop.one TO maker")
    run(somebody, "DROP PROCEDURE shop.one")
    run(root, "CREATE PROCEDURE shop.one () SELECT 2")
    assert outcome(somebody, "CALL shop.one()")[0] == 1370
    assert not any("EXECUTE" in str(row) for row in rows(root, "SHOW GRANTS FOR maker"))


def test_a_temporary_table_hides_one_that_may_not_be_read(root: Connection, somebody: Connection) -> None:
    run(root, "GRANT CREATE TEMPORARY TABLES ON shop.* TO somebody")
    run(
        somebody, "CREATE TEMPORARY TABLE shop.item (x INT)", "INSERT INTO shop.item VALUES (7)", "UPDATE shop.item SET x = x + 1"
    )
    assert rows(somebody, "SELECT x FROM shop.item WHERE x > 1") == [(8,)]
    run(somebody, "DROP TEMPORARY TABLE shop.item")
    assert outcome(somebody, "SELECT * FROM shop.item")[0] == 1142


def test_what_is_in_views_and_procedures(root: Connection, somebody: Connection) -> None:
    run(root, "CREATE VIEW shop.seen AS SELECT id FROM shop.item", "CREATE PROCEDURE shop.one () SELECT 1")
    run(root, "GRANT SELECT, EXECUTE, CREATE ROUTINE ON shop.* TO somebody")
    run(somebody, "CREATE PROCEDURE shop.two () SELECT 2")
    bodies = "SELECT routine_name, routine_definition FROM information_schema.routines WHERE routine_schema = 'shop' ORDER BY 1"
    assert rows(somebody, bodies) == [("one", None), ("two", "SELECT 2")]
    assert rows(somebody, "SHOW CREATE PROCEDURE shop.one")[0][2] is None
    text = "SELECT view_definition FROM information_schema.views WHERE table_schema = 'shop'"
    assert rows(somebody, text) == [("",)]
    run(root, "GRANT SHOW VIEW ON shop.seen TO somebody")
    assert "select" in str(rows(somebody, text)[0][0]).lower()


def test_others_are_killed_with_a_privilege(server: Server, root: Connection, somebody: Connection) -> None:
    other = connected(server)
    assert outcome(somebody, f"KILL QUERY {root.thread_id()}") == (1095, f"You are not owner of thread {root.thread_id()}")
    assert outcome(somebody, f"KILL {other.thread_id()}") == (0, "")
    run(root, "GRANT CONNECTION ADMIN, PROCESS ON *.* TO somebody")
    with closing(connected(server)) as again:  # for MariaDB, where the server's privileges count from then on
        assert outcome(again, f"KILL QUERY {root.thread_id()}") == (0, "")
        assert ("root",) in rows(again, "SELECT DISTINCT user FROM information_schema.processlist")


def test_load_data(server: Server, root: Connection, tmp_path: Path) -> None:
    file = tmp_path / "part.txt"
    file.write_text("7\t1\n")
    load = f"LOAD DATA LOCAL INFILE '{file}' {{}} INTO TABLE shop.part"
    with closing(server.connect(user="somebody", password=PASSWORD, local_infile=True)) as somebody:
        assert outcome(somebody, load.format(""))[0] == 1142
        run(root, "GRANT INSERT ON shop.part TO somebody")
        assert outcome(somebody, load.format("")) == (0, "")
        assert outcome(somebody, load.format("REPLACE")) == (
            1142,
            "DELETE command denied to user somebody for table `shop`.`part`",
        )
        assert outcome(somebody, load.format("").replace("LOCAL ", "")) == (
            1045,
            "Access denied for user somebody (using password: YES)",
        )


SEEN = {
    "SHOW DATABASES": [("information_schema",), ("shop",)],
    "SHOW TABLES FROM shop": [("item",)],
    "SHOW COLUMNS FROM shop.item": ["id", "price"],
    "SELECT schema_name FROM information_schema.schemata": [("information_schema",), ("shop",)],
    "SELECT table_name FROM information_schema.tables WHERE table_schema IN ('shop', 'other')": [("item",)],
    "SELECT column_name, privileges FROM information_schema.columns WHERE table_schema = 'shop'": [
        ("id", "select"), ("price", "select,update"),
    ],
    "SELECT routine_name FROM information_schema.routines WHERE routine_schema = 'shop'": [],
    "SELECT DISTINCT user FROM information_schema.processlist": [("somebody",)],
}  # fmt: skip


def test_lists_have_what_one_may_see(root: Connection, somebody: Connection) -> None:
    run(root, "CREATE PROCEDURE shop.one () SELECT 1")
    run(root, "GRANT SELECT (id, price), UPDATE (price) ON shop.item TO somebody")
    found = {text: sorted(rows(somebody, text)) for text in SEEN}
    found["SHOW COLUMNS FROM shop.item"] = [row[0] for row in found["SHOW COLUMNS FROM shop.item"]]  # type: ignore[misc]
    assert found == SEEN


def test_a_foreign_key_does_not_tell_of_hidden_tables(faunadb_server: Server) -> None:
    """MariaDB tells the name of the table that refers to a row; MySQL does not."""
    with closing(faunadb_server.connect(autocommit=True)) as root:
        run(root, "DROP USER IF EXISTS somebody, maker", *SCHEMA, "INSERT INTO shop.part VALUES (1, 1)")
        run(root, "ALTER TABLE shop.part ADD CONSTRAINT secret FOREIGN KEY (item) REFERENCES shop.item (id)")
        run(root, "GRANT SELECT, DELETE, DROP ON shop.item TO somebody")
        with closing(connected(faunadb_server)) as somebody:
            told = "Cannot delete or update a parent row: a foreign key constraint fails"
            assert outcome(somebody, "DELETE FROM shop.item WHERE id = 1") == (1451, told)
            run(somebody, "DELETE IGNORE FROM shop.item WHERE id = 1")
            assert rows(somebody, "SHOW WARNINGS") == [("Warning", 1451, told)]
            assert outcome(somebody, "TRUNCATE TABLE shop.item") == (
                1701,
                "Cannot truncate a table referenced in a foreign key constraint",
            )
            run(root, "GRANT SELECT ON shop.part TO somebody")
            assert "`secret`" in outcome(somebody, "DELETE FROM shop.item WHERE id = 1")[1]
            run(somebody, "DELETE IGNORE FROM shop.item WHERE id = 1")
            assert "`secret`" in str(rows(somebody, "SHOW WARNINGS"))
        run(root, "DROP DATABASE shop", "DROP DATABASE other", "DROP USER somebody, maker")
