"""FLASHBACK is a commit of its own, which keys across shards constrain like any other."""

import pymysql
import pytest

from tests.harness import faunadb


@pytest.fixture
def cursor():
    with faunadb.start("--shards", "3") as server, server.connect() as connection, connection.cursor() as opened:
        opened.execute("CREATE DATABASE d")
        opened.execute("CREATE TABLE d.t (id INT PRIMARY KEY, name VARCHAR(9), UNIQUE KEY k (name(2)))")
        opened.execute("INSERT INTO d.t VALUES (0, 'ann')")
        opened.execute("DELETE FROM d.t")
        opened.execute("SELECT @@last_commit")
        yield opened


def test_it_commits_without_autocommit(cursor):
    [deletion] = cursor.fetchone()
    for sql in ("SET autocommit = 0", f"FLASHBACK TRANSACTION '{deletion}'", "ROLLBACK", "SELECT name FROM d.t"):
        cursor.execute(sql)
    assert cursor.fetchall() == (("ann",),)


def test_a_prefix_key_compares_by_its_collation(cursor):
    deletion = cursor.fetchone()
    for other in range(1, 8):
        cursor.execute("REPLACE INTO d.t VALUES (%s, 'ANY')", (other,))
        with pytest.raises(pymysql.IntegrityError, match="1062"):
            cursor.execute("FLASHBACK TRANSACTION %s", deletion)
    cursor.execute("ALTER TABLE d.t DROP KEY k")
    cursor.execute("INSERT INTO d.t VALUES (0, 'ann')")
    for _ in range(7):
        cursor.execute("UPDATE d.t SET id = id + 1 WHERE id > 0")
        with pytest.raises(pymysql.IntegrityError, match="1062"):
            cursor.execute("ALTER TABLE d.t ADD UNIQUE (name(2))")
