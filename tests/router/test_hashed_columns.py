"""HASHED columns on a cluster: data nodes store only hashes, and a login query works as on a standalone server."""

from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from fauna import database
from tests.harness.statements import run
from tests.router.cluster import Cluster

LOG_IN = "SELECT * FROM users WHERE username = %s AND password = %s"
TABLE = (
    "CREATE TABLE users (id INT AUTO_INCREMENT PRIMARY KEY, username VARCHAR(50) UNIQUE, password VARCHAR(50) NOT NULL HASHED)"
)


@pytest.fixture
def ann(group: Cluster, client: pymysql.Connection) -> Iterator[pymysql.Connection]:
    run(client, TABLE, "INSERT INTO users (username, password) VALUES ('ann', 'correct horse'), ('bob', 'it''s \\\\ him')")
    run(client, "CREATE OR REPLACE USER ann IDENTIFIED BY 'pw'", "GRANT SELECT, INSERT, UPDATE, DELETE ON relay.* TO ann")
    with group.node.connect(user="ann", password="pw", database="relay", autocommit=True) as connection:
        yield connection
    run(client, "DROP USER ann")


def test_logging_in(group: Cluster, client: pymysql.Connection, ann: pymysql.Connection) -> None:
    for connection, shown in ((client, "$argon2id$"), (ann, "<secret>")):
        with connection.cursor() as cursor:
            cursor.execute(LOG_IN, ("ann", "correct horse"))
            assert str(cursor.fetchall()[0][2]).startswith(shown)
            assert cursor.execute(LOG_IN, ("bob", "it's \\ him")) == 1
            assert cursor.execute(LOG_IN, ("bob", "correct horse")) == cursor.execute(LOG_IN, ("ann", "Correct horse")) == 0
    run(ann, "UPDATE users SET password = 'another' WHERE username = 'ann' AND password = 'correct horse'")
    assert run(ann, "SELECT username FROM users WHERE password = 'another'") == (("ann",),)
    stored = group.server.query("SELECT password FROM relay.users")
    assert all(text.startswith("$argon2id$") for [text] in stored)
    with pytest.raises(pymysql.MySQLError, match="CONSTRAINT"):  # as from a node that does not know of the column yet
        group.server.query("INSERT INTO relay.users (password) VALUES ('plain')")


def test_a_trigger_on_the_column_is_not_left_to_mariadb(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    for body in ("SET NEW.username = OLD.password = 'a'", "SET NEW.password = 'plain'"):
        with pytest.raises(pymysql.MySQLError) as refused:
            run(client, f"CREATE TRIGGER b BEFORE UPDATE ON users FOR EACH ROW {body}")
        assert refused.value.args[0] == 1235, body


def test_by_prepared_statements(group: Cluster, ann: pymysql.Connection) -> None:
    with database.connect(host="127.0.0.1", port=group.node.port, user="ann", password="pw", database="relay") as db:
        for name, password in (("carl", "ünsafe ' \\"), ("dora", "x" * 100)):
            db.query("INSERT INTO users (username, password) VALUES (%s, %s)", (name, password))
            assert [row.username for row in db.query(LOG_IN, (name, password))] == [name]
            assert not list(db.query(LOG_IN, (name, password + " ")))


def test_no_other_use_tells_of_the_hashes(client: pymysql.Connection, ann: pymysql.Connection) -> None:
    run(client, "CREATE VIEW seen AS SELECT id, password FROM users", "CREATE TABLE t (a VARCHAR(200))")
    for text in (
        "SELECT MAX(password) FROM users", "SELECT id FROM users ORDER BY password", "SET @x = (SELECT MIN(password) FROM users)",
        "SELECT id FROM users WHERE password LIKE '$%'",
    ):  # fmt: skip
        with pytest.raises(pymysql.MySQLError) as refused:
            run(ann, text)
        assert refused.value.args[0] == 1235, text
    assert run(ann, "SELECT COUNT(password) FROM users WHERE password IS NOT NULL") == ((2,),)
    assert run(ann, "SELECT id FROM users WHERE password = 'x' OR id = 1") == ((1,),)
    for text in ("INSERT INTO t SELECT password FROM users", "UPDATE users SET username = password WHERE id = 1"):
        with pytest.raises(pymysql.MySQLError, match=r"DECRYPT .* column 'password'"):
            run(ann, text)
    for text in (
        "SELECT p FROM (SELECT password AS p FROM users) x", "SELECT password FROM seen", "DELETE FROM users RETURNING password",
    ):  # fmt: skip
        assert run(ann, text) == (("<secret>",),) * 2, text
