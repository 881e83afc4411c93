"""Definitions and values that mean something else on MySQL or MariaDB 11, and the comparison before a promotion."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, followed, run, uri

only_mysql = pytest.mark.parametrize("running_source", [pytest.param("mysql84", marks=pytest.mark.long)], indirect=True)
only_mariadb = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)


@contextmanager
def promoted(source: Server, before: str, after: str) -> Iterator[Server]:
    """Provide a promoted ledger that has copied the effects of one script and followed those of another."""
    run(source, before)
    with followed(source, "--promote") as pair:
        pair.catch_up()
        for statement in after.split(";;"):
            run(source, statement)
            pair.must_be_equal()
        source.query("SET GLOBAL read_only = ON")
        try:
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        yield pair.ledger


def outcome(server: Server, sql: str) -> object:
    try:
        return server.query(sql, database="d")
    except pymysql.MySQLError as problem:
        return "a failed check" if problem.args[0] in (3819, 4025) else problem.args[0]


PROGRAMS = """CREATE TABLE t (a VARCHAR(9) CHARSET utf8mb4); INSERT INTO t VALUES ('a');
    CREATE FUNCTION e(x VARCHAR(9) CHARSET utf8mb4) RETURNS INT DETERMINISTIC RETURN x = CONCAT(x, x'CC81');
    CREATE FUNCTION g(x VARCHAR(9) CHARSET utf8mb4) RETURNS INT READS SQL DATA RETURN (SELECT COUNT(*) FROM t WHERE a = x);
    CREATE VIEW v AS SELECT a FROM t, JSON_TABLE('["A"]', '$[*]' COLUMNS (j VARCHAR(9) PATH '$')) k WHERE a = j"""
# A script, and statements that must have the same outcome on both servers after it.
SCRIPTS = {
    "programs": (PROGRAMS, "SELECT e('e')", "SELECT g('a')", "SELECT * FROM v"),
    "a redefined column with a check": (
        "CREATE TABLE t (q INT CHECK (q >= 0));; ALTER TABLE t MODIFY q BIGINT", "INSERT INTO t VALUES (-5)"
    ),
    "a view whose table returns": (
        "CREATE TABLE b (a INT); CREATE VIEW v AS SELECT a FROM b; DROP TABLE b;; CREATE TABLE b (a INT)", "SELECT * FROM v"
    ),
}  # fmt: skip


@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "logged"])
@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.long] * ("view" not in name)) for name in SCRIPTS])
def test_a_promoted_ledger_answers_as_the_source(source: Server, name: str, is_copied: bool) -> None:
    script, *statements = SCRIPTS[name]
    first, _, rest = script.partition(";;") if is_copied else ("", "", script)
    with promoted(source, first, rest) as ledger:
        assert [outcome(ledger, each) for each in statements] == [outcome(source, each) for each in statements]


@only_mysql
@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "logged"])
def test_json_booleans_in_generated_columns(source: Server, is_copied: bool) -> None:
    script = """CREATE TABLE t (j JSON, s BOOLEAN AS (j->'$.b') STORED, v BOOLEAN AS (j->'$.b'));
        INSERT INTO t (j) VALUES ('{"b": true}')"""
    with promoted(source, script * is_copied, script * (not is_copied)) as ledger:
        assert ledger.query("""INSERT INTO d.t (j) VALUES ('{"b": true}') RETURNING s, v""") == ((1, 1),)


@pytest.mark.parametrize("running_source", [pytest.param("mariadb118", marks=pytest.mark.long)], indirect=True)
@pytest.mark.parametrize("chosen", ["", "utf8mb4=utf8mb4_bin,latin1=latin1_bin"])
def test_the_default_collations_of_a_session(pair: Pair, chosen: str) -> None:
    pair.follow(
        f"SET character_set_collations = '{chosen}'; CREATE TABLE w (a CHAR(5), b CHAR(5) CHARSET latin1) CHARSET utf8mb4"
    )
    query = "SELECT collation_name FROM information_schema.columns WHERE table_schema = 'd' ORDER BY column_name"
    assert pair.ledger.query(query) == pair.source.query(query)


@only_mysql
def test_every_character_of_gb18030(pair: Pair) -> None:
    points = [point for point in range(0x21, 0x10400) if not 0xD800 <= point < 0xE000]
    pair.follow("CREATE TABLE g (a TEXT, c CHAR(3), e ENUM('模式', '女')) CHARSET gb18030", copies=True)
    with pair.following(), closing(pair.source.connect(database="d")) as connection:
        for start in range(0, len(points), 100):
            ask(connection, "INSERT INTO g VALUES (%s, '一', '女')", ["".join(map(chr, points[start : start + 100]))])
    with followed(pair.source) as later:
        later.must_be_equal()


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
def test_a_delete_of_parents_and_children_needs_no_copy(pair: Pair, action: str) -> None:
    pair.follow(
        f"""CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2), (3);
        CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE {action});
        INSERT INTO c VALUES (1, 1), (2, 2), (3, 2), (4, 3);
        DELETE p, c FROM p JOIN c ON c.p = p.id WHERE p.id = 1; DELETE c, p FROM c STRAIGHT_JOIN p ON c.p = p.id WHERE c.id = 2"""
    )


def test_a_table_is_not_created_in_place_of_a_view_that_was_left_out(source: Server) -> None:
    run(source, "CREATE TABLE b (a INT); CREATE VIEW v AS SELECT a FROM b; DROP TABLE b")
    with followed(source) as pair:
        run(source, "CREATE TABLE IF NOT EXISTS v (z INT)")
        pair.must_be_equal()


def test_a_recursive_view_is_left_out(source: Server) -> None:
    run(source, "CREATE TABLE a (id INT); CREATE VIEW c AS SELECT id FROM a; RENAME TABLE c TO tmp, a TO c, tmp TO a")
    run(source, "RENAME TABLE c TO kept, a TO c, kept TO z; RENAME TABLE c TO a")
    with followed(source) as pair:
        pair.must_be_equal()
    run(source, "DROP VIEW a")


@only_mariadb
def test_promotion_finds_definitions_that_the_binlog_lacks(source: Server) -> None:
    unlogged = "SET sql_log_bin = 0; ALTER TABLE t ADD UNIQUE (n); CREATE VIEW v AS SELECT n FROM t; DROP TABLE gone"
    run(source, "CREATE TABLE t (n INT); CREATE TABLE gone (n INT); INSERT INTO t VALUES (1)")
    with followed(source) as pair:
        pair.ledger.stop()
        run(source, unlogged + "; SET GLOBAL read_only = ON")
        try:
            with faunadb.follow(source, "--promote", data=pair.ledger.directory) as ledger:
                Pair(source, ledger).wait(lambda status: not status)
                found = [outcome(ledger, each) for each in ("INSERT INTO t VALUES (1)", "SELECT * FROM v", "SELECT * FROM gone")]
                assert found == [1062, ((1,),), 1146]
        finally:
            source.query("SET GLOBAL read_only = OFF")


@only_mariadb
def test_a_restored_ledger_continues_unless_it_was_changed(
    pair: Pair, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pair.follow("CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
    pair.ledger.query("CREATE OR REPLACE USER later IDENTIFIED BY 'secret'")
    assert main(["backup", str(tmp_path / "backup"), "--uri", uri(pair.ledger)]) == 0
    for name in ("same", "changed"):
        assert main(["restore", str(tmp_path / "backup"), "--data", str(tmp_path / name)]) == 0
    pair.follow("UPDATE t SET n = 2")
    with faunadb.follow(pair.source, data=tmp_path / "same") as ledger:
        assert Pair(pair.source, ledger).catch_up()["copies"] == "0"
        assert ledger.query("SELECT n FROM d.t FOR SYSTEM_TIME ALL ORDER BY n") == ((1,), (2,))
    assert main(["sql", "--path", str(tmp_path / "changed"), "-e", "INSERT INTO d.t VALUES (3)"]) == 0
    assert main(["follow", uri(pair.source), "--data", str(tmp_path / "changed"), "--port", "0", "--http", "off"]) == 1
    assert "have changed since" in capsys.readouterr().err
