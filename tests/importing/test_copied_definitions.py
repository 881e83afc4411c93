"""Views, stored programs and defaults mean the same after an import or an SQL export, or the difference is reported."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest
from argon2 import PasswordHasher

from fauna import database
from fauna.cli import main
from fauna.foreign import Context, Tree, adapt
from fauna.foreign.portable import portable_table
from fauna.importing.server import views as server_views
from fauna.link.exceptions import Error
from tests.harness import Server, faunadb, other_releases
from tests.importing.importer import Importer


class Copy:
    """The database `origin` on a server, and its copy in a data directory."""

    def __init__(self, server: Server, directory: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.server, self.file, self.data, self.capsys = server, directory / "origin.sql", directory / "data", capsys
        self.uri = f"mysql://root:{server.password}@{server.host}:{server.port}/origin"
        server.query("CREATE DATABASE origin COLLATE utf8mb4_bin")

    def prepare(self, *statements: str) -> None:
        with self.server.connect(database="origin", autocommit=True) as connection, connection.cursor() as cursor:
            for sql in statements:
                cursor.execute(sql)

    def run(self, way: str) -> str:
        """Import the database; return the notes and what is left out."""
        if way == "export":
            assert main(["export", "--uri", self.uri, "-o", str(self.file)]) == 0
        elif way == "dump":
            login = [f"-h{self.server.host}", f"-P{self.server.port}", "-uroot", f"--password={self.server.password}"]
            self.file.write_bytes(subprocess.check_output(["mariadb-dump", "--no-defaults", *login, "-RE", "-B", "origin"]))
        told = self.capsys.readouterr().err
        source = self.uri if way == "live" else str(self.file)
        assert main(["import", source, "--path", str(self.data), "--into", "copy", "--json"]) == 0
        report = json.loads(self.capsys.readouterr().out)
        return told + "\n".join(report["notes"] + report["left_out"])

    def rows(self, sql: str) -> list[tuple[Any, ...]]:
        with database.connect(path=self.data, database="copy") as db:
            return [tuple(row) for row in db.query(sql)]


@pytest.fixture
def copy(mariadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Iterator[Copy]:
    yield Copy(mariadb_server, tmp_path, capsys)
    mariadb_server.query("DROP DATABASE origin")


@pytest.mark.parametrize("way", ["live", "dump", "export"])
def test_a_renamed_copy_uses_its_own_tables_and_keeps_the_collation(copy: Copy, way: str) -> None:
    copy.prepare(
        "CREATE TABLE t (n INT)",
        "CREATE TABLE log (n INT)",
        "CREATE TRIGGER r AFTER INSERT ON t FOR EACH ROW INSERT INTO origin.log VALUES (NEW.n)",
        "CREATE FUNCTION f(s CHAR(1)) RETURNS INT DETERMINISTIC RETURN s = 'A'",
        "CREATE VIEW v AS SELECT n, origin.f('a') f FROM log",
    )
    assert "r: its references to the database origin now name copy" in copy.run(way)
    copy.rows("INSERT INTO t VALUES (7)")
    assert copy.rows("SELECT *, @@collation_database FROM v") == [(7, 0, "utf8mb4_bin")]


@pytest.mark.parametrize("way", ["live", "dump", "export"])
def test_a_copy_runs_with_the_rights_of_its_definer(copy: Copy, way: str) -> None:
    definer = "DEFINER = tenant@localhost"
    copy.prepare(
        "CREATE TABLE own (a INT)", "CREATE TABLE log (a INT, b INT)", "CREATE TABLE pay (n INT)", "INSERT INTO pay VALUES (90000)",
        "CREATE OR REPLACE USER tenant@localhost", "GRANT TRIGGER ON *.* TO tenant@localhost",
        "GRANT EXECUTE ON origin.* TO tenant@localhost", "GRANT SELECT ON origin.own TO tenant@localhost",
        "GRANT INSERT (a) ON origin.log TO tenant@localhost", f"CREATE {definer} PROCEDURE peek() SELECT * FROM pay",
        f"CREATE {definer} VIEW seen AS SELECT a FROM own", f"CREATE {definer} VIEW unseen AS SELECT n FROM pay",
        f"CREATE {definer} TRIGGER logged AFTER INSERT ON own FOR EACH ROW INSERT INTO log (a) VALUES (NEW.a)",
    )  # fmt: skip
    try:
        assert "`tenant`@`localhost` does not exist, so a locked account" in copy.run(way)
    finally:
        copy.server.query("DROP USER tenant@localhost")
    for sql in ("CALL peek()", "SELECT * FROM unseen"):
        with pytest.raises(Error, match="1142|1356|1370"):
            copy.rows(sql)
    if way != "dump":  # which does not record privileges
        copy.rows("INSERT INTO own VALUES (7)")
        assert copy.rows("SELECT * FROM seen JOIN log USING (a)") == [(7, None)]
    with faunadb.start(data=copy.data) as server:
        server.query("CREATE USER tenant@localhost IDENTIFIED BY 'its own'")
        assert len(server.query("SHOW GRANTS FOR tenant@localhost")) == 1
        with pytest.raises(pymysql.MySQLError, match="1396"):
            server.query("CREATE USER tenant@localhost")


def test_a_dump_alters_the_copy(copy: Copy) -> None:
    copy.prepare("CREATE FUNCTION f(s CHAR(1)) RETURNS INT DETERMINISTIC RETURN s = 'A'", "ALTER DATABASE origin CHARSET latin1")
    assert not copy.run("dump")
    assert copy.rows("SELECT f('a'), @@collation_database") == [(0, "latin1_swedish_ci")]


@pytest.mark.parametrize(
    ("old", "sql", "expected", "doubtful"),
    [
        ("a", "SELECT `a`.t.n, ba.n, @a # it's\nFROM a . t", "SELECT `b`.t.n, ba.n, @a # it's\nFROM `b` . t", False),
        ("a", "DEFINER=`a`@`%` PROCEDURE p() CALL a.p('a')", "DEFINER=`a`@`%` PROCEDURE p() CALL `b`.p('a')", False),
        ("a", "SELECT a.n FROM a.t a", None, True),
        ("a", "SELECT a.n FROM a.a", None, True),
        ("a", "EXECUTE IMMEDIATE 'DELETE FROM a.t'", None, True),
        ("old", "FOR EACH ROW SET @n = old.n", None, False),
        ("old", "FOR EACH ROW DELETE FROM old.t WHERE n = old.n", None, True),
    ],
)
def test_only_certain_references_are_renamed(old: str, sql: str, expected: str | None, doubtful: bool) -> None:
    head = "CREATE TRIGGER " if "EACH ROW" in sql else "CREATE " if "DEFINER" in sql else "CREATE PROCEDURE p() "
    tree, notes = adapt(Tree(head + sql), Context(database=old, into="b"))
    assert (str(tree), "may still use" in "".join(notes)) == (head + (expected or sql), doubtful)


def test_views_are_compared_without_side_effects(copy: Copy, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_views, "ROWS_MAX", 1)
    copy.prepare(
        "CREATE SEQUENCE s NOCACHE",
        "CREATE VIEW counter AS SELECT NEXTVAL(s) n",
        "CREATE VIEW above AS SELECT n FROM counter",
        "CREATE VIEW large AS SELECT 1 n UNION SELECT 2",
        "CREATE VIEW other AS SELECT 1 n, REGEXP_REPLACE('a', '(a)', '$1') r",
        "CREATE VIEW same AS SELECT 1e0 / 3 n, EXTRACT(DAY FROM d) d FROM (SELECT DATE '2020-01-01' d) q",
    )
    told = copy.run("live")
    assert "other: the values of r differ" in told and "same" not in told
    assert "the time: above, counter" in told and "large: its rows were not compared" in told
    assert copy.server.query("SELECT n FROM origin.counter")[0][0] == 1


@pytest.mark.parametrize("way", ["live", "export"])
def test_unusual_values(copy: Copy, way: str) -> None:
    copy.prepare(
        "SET sql_mode = 'ALLOW_INVALID_DATES'",
        "CREATE TABLE t (bad TEXT CHARSET cp1250, good TEXT CHARSET cp1250, d DATE)",
        "INSERT INTO t VALUES (0x81, 'ř?', '2020-02-31')",
        "CREATE FUNCTION f() RETURNS TEXT DETERMINISTIC RETURN 'a\r\n\\\\\r\n'",
    )
    told = copy.run(way)
    assert "t.bad: in 1 of its values" in told and "t.good" not in told
    assert copy.rows("SELECT good, CONCAT(d), f() FROM t") == [("ř?", "2020-02-31", "a\r\n\\\r\n")]
    assert way == "live" or b"\r" not in copy.file.read_bytes()


@pytest.mark.parametrize("default", ["x'FF'", "0xff", "-1.5"])
def test_mysql_gets_every_blob_default_in_parentheses(default: str) -> None:
    lines = "CREATE TABLE t (\n  `a` blob DEFAULT {},\n  `b` varbinary(9) DEFAULT {})"
    assert portable_table(lines.format(default, default)) == lines.format(f"({default})", default)


def test_stored_expressions_keep_json_booleans(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (j JSON DEFAULT (JSON_OBJECT('a', TRUE)), k TEXT AS (JSON_ARRAY(FALSE)))")
        db.execute("INSERT INTO t () VALUES ()")
        assert tuple(db.query("SELECT j->>'$.a', k FROM t")[0]) == ("true", "[false]")
        for expression in (
            "j->'$.a' = TRUE",
            "j->'$.a' IN (TRUE, 2)",
            "CAST(TRUE AS JSON)",
            "FALSE MEMBER OF (k)",
            "JSON_ARRAYAGG(TRUE)",
        ):
            db.execute(f"CREATE OR REPLACE VIEW v AS SELECT CONCAT({expression}) x FROM t")
            assert db.query("SELECT x FROM v")[0].x == db.query(f"SELECT CONCAT({expression}) x FROM t")[0].x, expression


@pytest.mark.long
@pytest.mark.parametrize("way", ["live", "mysqldump", "export"])
def test_json_from_mysql(way: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with other_releases.start("mysql84") as server:
        copy = Copy(server, tmp_path, capsys)
        copy.prepare(
            "CREATE TABLE t (n INT, j JSON, CHECK (j->'$[0]' <> 5))",
            """INSERT INTO t VALUES (1, '[9]'), (2, '["9"]'), (3, '[10]'), (4, '[true]'), (5, '[1]')""",
            "CREATE VIEW v AS SELECT n, j->'$[0]' = 9 a, j->'$[0]' = TRUE b, RANK() OVER (ORDER BY j->'$[0]') c FROM t",
            "CREATE VIEW w AS SELECT REGEXP_SUBSTR(n, 'z') s FROM t",
            "CREATE VIEW b AS SELECT HEX(UNHEX(MD5(n)) & UNHEX(MD5(1))) h FROM t",
            "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1 -- comment",
        )
        if way == "mysqldump":
            copy.file.write_bytes(other_releases.client("mysql84", server, "origin", dump=True))
        told = copy.run(way)
        assert "bit operators" in told and "REGEXP_SUBSTR" in told and "ignores the JSON type" in told and " v: " not in told
        assert copy.rows("SELECT * FROM v ORDER BY n") == list(server.query("SELECT * FROM origin.v ORDER BY n"))


def test_triggers_do_not_fire_for_the_rows_of_a_directory(copy: Copy, tmp_path: Path) -> None:
    trigger = "CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW SET NEW.n = NEW.n + 1"
    copy.prepare("CREATE TABLE t (n INT)", trigger, "INSERT INTO t VALUES (1)")
    copy.file = tmp_path / "files"
    assert main(["export", "--uri", copy.uri, "-o", f"{copy.file}/"]) == 0
    copy.run("directory")
    copy.rows("INSERT INTO t VALUES (1)")
    assert copy.rows("SELECT n FROM t") == [(2,), (2,)]


def test_a_truncated_dump_is_refused_or_reported(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t (n INT, g INT AS (n + 1) STORED)", "INSERT INTO t (n) VALUES (1), (2)", "CREATE TABLE u (n INT)")
    told = copy.run("dump")
    assert "t.g were computed again" in told and "truncated" not in told and "were written for" not in told
    whole, command = copy.file.read_bytes(), ["import", str(copy.file), "--path", str(copy.data), "--into", "cut"]
    copy.file.write_bytes(whole[: whole.index(b"(1,2)") + 5])
    assert main(command) == 1 and "the file is truncated" in copy.capsys.readouterr().err
    copy.file.write_bytes(whole[: whole.index(b"DROP TABLE IF EXISTS `u`")].replace(b"version\t10.11", b"version\t11.8"))
    assert main([*command, "--json"]) == 0
    notes = " ".join(json.loads(copy.capsys.readouterr().out)["notes"])
    assert "may be truncated" in notes and "the expressions in t were written for version 11.8" in notes


@pytest.mark.parametrize("way", ["live", "dump", "export"])
def test_the_invalid_enum_value_is_copied(copy: Copy, way: str) -> None:
    copy.prepare(
        "SET sql_mode = ''",
        "CREATE TABLE t (id INT PRIMARY KEY, e ENUM('a'))",
        "INSERT INTO t SELECT seq, IF(seq % 2, 'a', 'other') FROM seq_1_to_300",
    )
    copy.run(way)
    assert copy.rows("SELECT e + 0, COUNT(*) FROM t GROUP BY 1 ORDER BY 1") == [(0, 150), (1, 150)]


def test_an_unknown_member_in_a_dump_still_stops_the_import(importer: Importer) -> None:
    importer.clear()
    dump = "SET sql_mode = '';\nCREATE TABLE t (e ENUM('a'));\nINSERT INTO t VALUES (''), ('b');\n"
    assert "Data truncated for column 'e' at row 2" in importer.run(importer.file("t.sql", dump)).told


def test_a_dump_keeps_the_text_of_a_latin1_client(
    faunadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    copy = Copy(faunadb_server, tmp_path, capsys)
    try:
        with faunadb_server.connect(database="origin", charset="latin1") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (a VARCHAR(9))")
            cursor.execute("CREATE FUNCTION f() RETURNS VARCHAR(9) RETURN 'é'")
            cursor.execute("CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 'è'")
            cursor.execute("CREATE VIEW v AS SELECT 'ü' AS x")
        copy.run("dump")
    finally:
        faunadb_server.query("DROP DATABASE origin")
    with database.connect(path=copy.data, database="copy") as db:
        db.execute("INSERT INTO t VALUES ('')")
    assert copy.rows("SELECT f(), a, x FROM t, v") == [("é", "è", "ü")]


def test_a_table_without_transactions_gets_each_row_once(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t (a INT, b TINYINT) ENGINE=MyISAM")
    file = copy.file.with_name("t.csv")
    file.write_text("a,b\n1,2\n3,4\n5,999\n7,8\n")
    assert main(["import", str(file), "--uri", copy.uri]) == 1
    assert "has no transactions" in copy.capsys.readouterr().err
    copy.prepare("DELETE FROM t")
    assert main(["import", str(file), "--uri", copy.uri, "--skip-bad"]) == 0
    assert [int(row[0]) for row in copy.server.query("SELECT a FROM origin.t")] == [1, 3, 7]


@pytest.mark.parametrize("way", ["live", "dump", "export"])
def test_a_sequence_at_its_end_repeats_no_value(copy: Copy, way: str) -> None:
    copy.prepare("CREATE SEQUENCE s MAXVALUE 999", "CREATE SEQUENCE c START WITH 5 MAXVALUE 9 CYCLE", "DO NEXTVAL(s), NEXTVAL(c)")
    copy.run(way)
    assert copy.rows("SELECT NEXTVAL(c)") == [(1,)]
    with pytest.raises(Exception, match="has run out"):
        copy.rows("SELECT NEXTVAL(s)")


@pytest.mark.parametrize("way", ["live", "export"])
def test_a_global_limit_on_rows_does_not_apply(copy: Copy, way: str) -> None:
    copy.prepare("CREATE TABLE t AS SELECT seq AS a, seq AS b FROM seq_1_to_9", "SET GLOBAL sql_select_limit = 1")
    try:
        copy.run(way)
    finally:
        copy.server.query("SET GLOBAL sql_select_limit = DEFAULT")
    assert copy.rows("SELECT SUM(b) FROM t") == [(45,)]


def test_a_global_time_of_the_past_does_not_apply(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t WITH SYSTEM VERSIONING AS SELECT 1 AS a", "SET GLOBAL system_versioning_asof = '2020-01-01'")
    try:
        copy.run("live")
    finally:
        copy.server.query("SET GLOBAL system_versioning_asof = DEFAULT")
    assert copy.rows("SELECT a FROM t") == [(1,)]


def test_views_with_bytes_or_from_a_latin1_client(copy: Copy) -> None:
    copy.prepare("CREATE VIEW b AS SELECT HEX(_latin1 X'E9') AS x", "SET NAMES latin1", "CREATE VIEW l AS SELECT 'é' AS x")
    copy.run("live")
    assert copy.rows("SELECT b.x, l.x FROM b, l") == [("E9", "Ã©")]


def test_a_row_beyond_the_packet_limit_is_named(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t (a LONGTEXT)")
    file = copy.file.with_name("t.csv")
    file.write_text(f"a\nshort\n{'x' * (2 << 20)}\n")
    ((limit,),) = copy.server.query("SELECT @@max_allowed_packet")
    copy.server.query(f"SET GLOBAL max_allowed_packet = {1 << 20}")
    try:
        assert main(["import", str(file), "--uri", copy.uri, "--header"]) == 1
    finally:
        copy.server.query(f"SET GLOBAL max_allowed_packet = {limit}")
    assert "line 3: the row takes" in copy.capsys.readouterr().err


@pytest.mark.parametrize("way", ["live", "export"])
def test_columns_that_the_account_cannot_read_are_reported(copy: Copy, way: str) -> None:
    copy.prepare(
        "CREATE TABLE t (id INT PRIMARY KEY, h INT)", "CREATE USER narrow IDENTIFIED BY 'x'",
        "GRANT SELECT (id) ON t TO narrow", "GRANT SHOW VIEW, TRIGGER, EVENT ON origin.* TO narrow",
    )  # fmt: skip
    copy.uri = f"mysql://narrow:x@{copy.server.host}:{copy.server.port}/origin"
    try:
        assert "t: the values of 1 of its columns" in copy.run(way)
    finally:
        copy.server.query("DROP USER narrow")


def test_a_counter_beyond_bigint(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY)", f"INSERT INTO t VALUES ({2**63})")
    assert "AUTO_INCREMENT" in copy.run("live")
    assert copy.rows("INSERT INTO t VALUES () RETURNING id") == [(2**63 + 1,)]


def test_a_package_is_reported(copy: Copy) -> None:
    copy.prepare("SET sql_mode = ORACLE", "CREATE PACKAGE billing AS PROCEDURE pay; END")
    assert "the package billing" in copy.run("live")


def test_a_nullable_counter(copy: Copy) -> None:
    copy.prepare("CREATE TABLE t (n INT AUTO_INCREMENT NULL, KEY (n))", "INSERT INTO t VALUES (1)")
    assert not copy.run("live") and copy.rows("SHOW COLUMNS FROM t")[0][2] == "YES"


def test_a_failure_with_add_says_what_remains(copy: Copy) -> None:
    copy.prepare("CREATE TABLE a (n INT)", "CREATE TABLE t (n INT AUTO_INCREMENT NULL, KEY (n))")
    copy.prepare("INSERT INTO t VALUES (1)", "UPDATE t SET n = NULL")
    for cause, outcome in (("`n` holds NULL", "already copied remain"), ("a already exists", "nothing is imported")):
        assert main(["import", copy.uri, "--path", str(copy.data), "--add"]) == 1
        message = copy.capsys.readouterr().err
        assert cause in message and outcome in message


def test_the_check_of_a_dump_means_hashed(tmp_path):
    """Definitions as a cluster without the stored catalog prints them."""
    (tmp_path / "d.sql").write_text(
        "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';\n"
        "CREATE TABLE u (`pw` varchar(128) DEFAULT NULL CHECK (`pw` = '' or `pw` like '$argon2id$%'));\n"
        f"INSERT INTO u VALUES ('{PasswordHasher(2, 19456, 1).hash('abc')}');\n"
    )
    assert main(["import", str(tmp_path / "d.sql"), "--path", str(tmp_path / "data"), "-D", "d"]) == 0
    with database.connect(path=tmp_path / "data", database="d") as db:
        db.execute("INSERT INTO u VALUES ('abc'), ('other')")
        assert db.query("SELECT COUNT(*) FROM u WHERE pw = 'abc'")[0][0] == 2


# Collations, defaults and members that SHOW CREATE does not give exactly arrive all the same, or are reported.
SCHEMA = (
    "CREATE DATABASE exact COLLATE utf8mb4_unicode_ci",
    "USE exact",
    "SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci, sql_mode = ''",
    """CREATE TABLE t (id INT PRIMARY KEY, n INT, e VARCHAR(9) NOT NULL DEFAULT '😀?', d FLOAT NOT NULL DEFAULT 1.2345678,
    b VARBINARY(4) DEFAULT x'ff275c00', i ENUM('😀', 'b', 'c😎'), s SET('a', '😎', 'z'), g VARCHAR(9) DEFAULT (CONCAT('😀')),
    x INT AS (HEX(g) = HEX('😀')), v ENUM('a', ''), w SET('', 'a'))""",
    "INSERT INTO t (id, n, i, s, v, w) VALUES (1, 1, '😀', 'a,😎,z', 'zz', 1)",
    "CREATE VIEW v AS SELECT id FROM t WHERE IF(n = 1, 'ß', 'x') = 'ss'",
    "CREATE FUNCTION f(x VARCHAR(9)) RETURNS INT DETERMINISTIC RETURN ('ß' = 'ss') + (x = 'ss')",
    "CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW SET NEW.n = ('ß' = 'ss')",
    "ALTER DATABASE exact COLLATE utf8mb4_bin",
    "SET NAMES latin1",
    "CREATE VIEW l AS SELECT HEX('é') h",
    "CREATE FUNCTION h() RETURNS TEXT DETERMINISTIC RETURN HEX('é')",
)


def check_live_import(server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    uri = f"mysql://root:{server.password}@{server.host}:{server.port}/exact"
    try:
        with server.connect() as connection, connection.cursor() as cursor:
            for sql in SCHEMA:
                cursor.execute(sql)
        assert main(["import", uri, "--path", str(tmp_path / "data"), "--json"]) == 0
    finally:
        server.query("DROP DATABASE IF EXISTS exact")
    report = json.loads(capsys.readouterr().out)
    assert not report["left_out"]
    for note in ("the member 'c?' of the column `i`", "t.v: the invalid ENUM value", "t.w: SET values may lose"):
        assert note in "\n".join(report["notes"])
    with database.connect(path=tmp_path / "data", database="exact") as db:
        db.execute("INSERT INTO t (id, i, s) VALUES (2, '😀', '😎')")
        row = db.query("SELECT n, e, d + 0e0, b, i + 0, s + 0, g, x FROM t WHERE id = 2")[0]
        assert tuple(row) == (1, "😀?", 1.2345677614212036, b"\xff'\\\0", 1, 2, "😀", 1)
        row = db.query("SELECT (SELECT COUNT(*) FROM v), f('SS'), h, h(), @@collation_database FROM l")[0]
        assert tuple(row) == (2, 2, "C3A9", "C3A9", "utf8mb4_bin")


def test_from_mariadb(mariadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    check_live_import(mariadb_server, tmp_path, capsys)


@pytest.mark.long
def test_from_mysql(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with other_releases.start("mysql84") as server:
        check_live_import(server, tmp_path, capsys)


def test_notes_of_a_dump(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "old.sql").write_text(
        "-- Server version\t8.4.3\n"
        "CREATE TABLE `g` (\n  `n` int DEFAULT NULL,\n  `s` text,\n"
        "  `g` int AS ((if((`n` = 1),_utf8mb4'a',_utf8mb4'x') = _utf8mb4'A ')),\n"
        "  CHECK ((`s` in (_utf8mb4'a',_utf8mb4'b')))\n);\n"
        "/*!50001 CREATE ALGORITHM=UNDEFINED */\n/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */\n"
        "/*!50001 VIEW `v` AS select (_utf8mb4'a' = 'A ') AS `x` */;\n"
        "CREATE TABLE sv (id INT) WITH SYSTEM VERSIONING;\nINSERT INTO sv VALUES (1);\n"
    )
    assert main(["import", str(tmp_path / "old.sql"), "--path", str(tmp_path / "data"), "--into", "x", "--json"]) == 0
    generated, view, history, computed, dialect = json.loads(capsys.readouterr().out)["notes"]
    assert "g: `g` int" in generated and ": v: " in view and "utf8mb4_0900_ai_ci" in view
    assert dialect.startswith("the expressions in g, v were written for version 8.4.3")
    assert history.startswith("sv: the dump has no history") and "g.g were computed again" in computed
