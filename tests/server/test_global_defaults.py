"""Clients store what they mean to, whatever the global autocommit and sql_mode are."""

import contextlib

import fauna
from fauna import database
from tests.harness import faunadb


def test_drivers_learn_the_defaults_from_the_greeting():
    with faunadb.start() as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t (s TEXT)")
        server.query("SET GLOBAL autocommit = 0, GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'")
        with contextlib.closing(server.connect(autocommit=True)) as connection:
            connection.cursor().execute("INSERT INTO d.t VALUES (%s)", ("a\\b",))
        with contextlib.closing(server.connect(autocommit=None)) as connection:
            assert not connection.get_autocommit() and connection.escape("a\\b") == "'a\\b'"
        uri = f"mysql://root:{server.password}@{server.host}:{server.port}/d"
        with database.connect(uri=uri) as db:
            db.execute("INSERT INTO t VALUES ('sdk')")
        with fauna.connect(uri=uri, autocommit=True) as connection:
            connection.cursor().execute("INSERT INTO t VALUES ('dbapi')")
        assert server.query("SELECT s FROM d.t ORDER BY s") == (("a\\b",), ("dbapi",), ("sdk",))


def test_an_embedded_connection_commits_each_statement(tmp_path):
    with database.connect(path=tmp_path, database="d") as first:
        first.execute("CREATE TABLE t (n INT)")
        first.execute("CREATE TABLE T (n INT)")
        first.execute("SET GLOBAL autocommit = 0")
        with database.connect(path=tmp_path, database="d") as second:
            second.execute("INSERT INTO t VALUES (1)")
            second.execute("INSERT INTO T VALUES (2)")
        assert [row["table"] for row in first.query("SELECT * FROM fauna.changes WHERE `table` = 't' AND op = 'c'")] == ["t"]
