"""`faunadb mcp`, used through the client of the package `mcp`."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main, mcp
from fauna.settings import Settings
from tests.harness import faunadb
from tests.harness.agent import SHOP, ToolFailed, agent_on, checksums, interfere, make_and_undo_mistakes


@pytest.fixture(scope="module", params=["a directory", "a server with four shards"])
def place(request, tmp_path_factory):
    """The arguments of `database.connect`. The agent's server joins this process on the directory."""
    if request.param == "a directory":
        found = {"path": tmp_path_factory.mktemp("mcp"), "database": "shop"}
        with database.connect(**found):
            yield found
    else:
        with faunadb.start("--shards", "4") as server:
            server.query("CREATE DATABASE shop")
            yield {"host": server.host, "port": server.port, "user": server.user, "password": server.password, "database": "shop"}


@pytest.fixture(scope="module")
def agent(place):
    with agent_on(place, "--write") as found:
        yield found


@pytest.fixture
def db(place):
    with database.connect(**place) as connection:
        for sql in ("CREATE OR REPLACE DATABASE shop", "USE shop", *SHOP):
            connection.execute(sql)
        yield connection


@pytest.mark.parametrize("count", [12, pytest.param(100, marks=pytest.mark.long)])
def test_bad_writes_are_applied_and_undone(agent, db, count):
    make_and_undo_mistakes(agent, db, count)
    assert {row.state for row in db.verify()} <= {"ok", "note"}


def test_a_commit_after_the_preview_stops_only_a_write_whose_outcome_it_changes(agent, db):
    interfere(agent, db)


def test_a_preview_shows_what_is_applied(agent, db):
    preview = agent("preview_write", sql="UPDATE orders SET total = 0 WHERE code = 'o1' -- 100% sure?")
    logged, order = sorted(preview["changes"], key=lambda each: each["table"])
    assert order == {"table": "shop.orders", "op": "UPDATE", "key": {"code": "o1"}, "before": {"total": 1}, "after": {"total": 0}}
    assert [each["generated"] for each in preview["tables"]] == [["id"], []]
    applied = agent.apply(preview)
    [stored] = db.query("SELECT id, CAST(at AS CHAR) FROM log")
    assert [(each["after"]["id"], each["after"]["at"]) for each in applied["changes"] if each["op"] == "INSERT"] == [stored]
    assert logged["after"]["at"] == stored[1]
    assert agent("history", table="orders", limit=1)["commits"][0]["id"] == applied["commit"]
    assert [each["total"] for each in agent("history", table="orders", key=["o1"])["versions"]] == [0, 1]
    with pytest.raises(ToolFailed, match="has been used"):
        agent.apply(preview)
    assert agent.apply(agent("preview_write", sql="DELETE FROM orders WHERE total < 0"))["commit"] is None
    db.execute("UPDATE orders SET total = 7 WHERE code = 'o1'")
    assert agent("preview_undo", commit=applied["commit"])["preview_id"] is None
    agent.apply(agent("preview_undo", commit=applied["commit"], on_conflict="overwrite"))
    assert agent("query", sql="SELECT total FROM orders WHERE code = 'o1'")["rows"] == [[1]]


def test_a_fork_is_made_and_undone(agent, db):
    commit = agent("fork", database="shop", to="trial")["commit"]
    assert [each.name for each in db.diff("shop", "trial")] == []
    agent.apply(agent("preview_undo", commit=commit))
    assert not db.query("SHOW DATABASES LIKE 'trial'")


def test_what_could_not_be_undone_is_refused(agent, db, tmp_path):
    for sql in (
        "CREATE SEQUENCE s",
        "CREATE FUNCTION wipe() RETURNS INT BEGIN DELETE FROM notes; RETURN 1; END",
        "CREATE FUNCTION tune() RETURNS INT BEGIN SET GLOBAL max_connections = 7; RETURN 1; END",
        "CREATE FUNCTION skip() RETURNS INT RETURN SETVAL(s, 500)",
        "CREATE PROCEDURE clear() DELETE FROM notes",
        "CREATE TRIGGER tuned BEFORE DELETE ON log FOR EACH ROW SET @a = tune()",
        "INSERT INTO log (total) VALUES (1)",
        "CREATE TABLE brief (a INT) SYSTEM_VERSIONING_RETENTION = '1 minute'",
    ):
        db.execute(sql)
    state = "SELECT @@global.max_connections, next_not_cached_value, (SELECT MAX(height) FROM fauna.blocks) FROM s"
    before = db.query(state)
    neither = (
        "DROP TABLE notes", "CREATE USER eve", "GRANT ALL ON *.* TO root", "SET GLOBAL max_connections = 7", "COMMIT",
        "SET SESSION TRANSACTION READ WRITE", "CALL clear()", "CALL fauna.prune()", "CALL fauna.shred('notes', 1)",
        "ALTER TABLE notes SYSTEM_VERSIONING_RETENTION = '1 second'", "SELECT 1; DELETE FROM notes", "/*! DROP TABLE notes */",
        "DELETE FROM notes; COMMIT", "SELECT 1 /*!; DELETE FROM notes */", f"SELECT 1 INTO OUTFILE '{tmp_path}/out'",
        "EXECUTE IMMEDIATE 'DELETE FROM notes'", "BEGIN NOT ATOMIC DELETE FROM notes; END", "ANALYZE DELETE FROM notes",
        "SET STATEMENT tx_read_only = 0 FOR SELECT wipe()", "SELECT wipe()", "SELECT tune()", "SELECT skip()", "SELECT NEXTVAL(s)",
        "SELECT GET_LOCK('a', 1)", "SELECT * FROM notes FOR UPDATE", "DELETE FROM log", "INSERT INTO notes VALUES (skip(), '')",
        "INSERT INTO brief VALUES (1)", "",
    )  # fmt: skip
    for tool, sql in [("query", "DELETE FROM notes"), *[(tool, sql) for tool in ("query", "preview_write") for sql in neither]]:
        with pytest.raises(ToolFailed, match=r"ERROR (1064|1065|1227|1235|1792)|runs one|takes one|not available"):
            agent(tool, sql=sql)
    assert db.query(state) == before and not list(tmp_path.iterdir())
    db.execute("INSERT INTO notes SELECT a.total, b.code FROM orders a JOIN orders b")
    with pytest.raises(ToolFailed, match="other rows each time"):
        agent("preview_write", sql="DELETE FROM notes ORDER BY RAND() LIMIT 200")


def test_an_account_reads_within_its_privileges_and_the_bounds(place, db):
    for sql in (
        "CREATE OR REPLACE USER ann IDENTIFIED BY 'a long password'", "GRANT SELECT, UPDATE ON orders TO ann",
        "GRANT SELECT (id, name) ON customers TO ann",
    ):  # fmt: skip
        db.execute(sql)
    ann = place | {"user": "ann", "password": "a long password"}
    with agent_on(ann, "--max-rows=5", "--max-bytes=2000") as agent:
        assert agent.tools() == ["search_schema", "query", "history"]
        found = agent("search_schema", text="CUSTOMER")
        assert found["tables"] == ["shop.customers", "shop.orders"] and "credit" not in json.dumps(found)
        assert {each["name"] for commit in agent("history")["commits"] for each in commit["changed"]} == {"orders"}
        with pytest.raises(ToolFailed, match="ERROR 1142"):
            agent("query", sql="SELECT * FROM notes")
        for sql in ("SELECT * FROM orders", "SELECT a.code FROM orders a, orders b, orders c, orders d, orders e LIMIT 3000000"):
            found = agent("query", sql=sql)
            assert (len(found["rows"]), found["truncated"]) == (5, True)
        found = agent("query", sql="SELECT REPEAT('é', 100000), REPEAT(X'FF', 100000) FROM orders")
        assert found["truncated"] and 500 < len(json.dumps(found, ensure_ascii=False).encode()) < 2100
        assert agent("query", sql="SELECT @@max_statement_time")["rows"] == [[250]]
    sums = checksums(db)
    with database.connect(**_login(db, ann)) as own, own.transaction():
        own.execute("UPDATE orders SET total = 0")
        with pytest.raises(database.Error, match="SELECT command denied"):  # for the trigger's table
            own.query("CALL fauna.changed_rows('UPDATE orders SET total = 0')")
        own.execute("ROLLBACK AND CHAIN")
    assert checksums(db) == sums


def _login(db, account: dict) -> dict:
    socket = {"unix_socket": db.connection_options()["unix_socket"]} if "path" in account else {}
    return {name: value for name, value in account.items() if name != "path"} | socket


def test_a_database_without_history_is_not_written(tmp_path):
    with database.connect(path=tmp_path, database="d", settings=Settings(data=tmp_path, chain=False)) as db:
        with pytest.raises(database.Error, match="could not be undone, because the database has no chain"):
            db.execute("CALL fauna.confine('DELETE FROM t')")


def test_a_wrong_start_is_explained(tmp_path: Path, capsys, monkeypatch):
    assert main(["mcp", "--data", str(tmp_path / "absent")]) == main(["mcp", "--max-rows", "0"]) == 1
    monkeypatch.setattr(mcp, "find_spec", lambda name: None)
    assert main(["mcp", "--data", str(tmp_path)]) == 1
    printed = capsys.readouterr()
    assert all(text in printed.err for text in ("holds no database", "--max-rows", "faunasql[mcp]")) and not printed.out
