"""Imports of dumps made by the common dump programs."""

from __future__ import annotations

import random
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from fauna.foreign import Context, Tree, adapt
from fauna.foreign import Server as Release
from fauna.importing.dump import Options, import_dump
from fauna.link.exceptions import Error
from fauna.link.sql_text import masked
from tests.harness import Server, faunadb
from tests.importing import sample
from tests.importing.importer import Importer, Outcome


@pytest.fixture(scope="module")
def source(mariadb_server: Server) -> Iterator[Server]:
    with database.connect(uri=uri(mariadb_server)) as db:
        sample.fill(db._link, "old_shop")
        yield mariadb_server
        db.execute("DROP DATABASE old_shop")


def uri(server: Server) -> str:
    return f"mysql://root:{server.password}@{server.host}:{server.port}"


def dumped(server: Server, *options: str) -> bytes:
    program = shutil.which("mariadb-dump") or shutil.which("mysqldump")
    if program is None:
        pytest.skip("there is no mariadb-dump")
    login = ["--no-defaults", f"-h{server.host}", f"-P{server.port}", "-uroot", f"-p{server.password}"]
    return subprocess.run([program, *login, *options], capture_output=True, check=True).stdout


@pytest.mark.parametrize(
    "options",
    [
        ["old_shop"],
        ["--databases", "old_shop"],
        ["--hex-blob", "--skip-extended-insert", "old_shop"],
        ["--default-character-set=latin1", "old_shop", "city", "old", "--where=id < 5"],
        ["--default-character-set=gbk", "old_shop", "link", "--where=a < 3"],
        ["--default-character-set=binary", "old_shop"],
    ],
    ids=lambda options: options[0],
)
def test_mariadb_dump(options: list[str], source: Server, tmp_path: Path) -> None:
    (tmp_path / "dump.sql").write_bytes(dumped(source, *options))
    assert main(["import", str(tmp_path / "dump.sql"), "--path", str(tmp_path / "data"), "--into", "new_shop"]) == 0
    with database.connect(uri=uri(source)) as there, database.connect(path=tmp_path / "data") as here:
        expected, found = sample.content(there._link, "old_shop"), sample.content(here._link, "new_shop")
    for table, (rows, floats, _) in found.items():
        filtered = any(option.startswith("--where") for option in options)
        assert rows == [row for row in expected[table][0] if not filtered or row in rows] and rows or table == "nothing", table
        assert floats == expected[table][1] or table == "person"  # mariadb-dump rounds them
    if not filtered:
        assert found.keys() == expected.keys()


CHINESE = "CREATE TABLE `客户` (id INT, `姓名` VARCHAR(9));\nINSERT INTO `客户` VALUES (1,'张三'),(2,'李四');\n"


class Here:
    """An embedded database, and imports into it."""

    def __init__(self, directory: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self._directory = directory
        self._capsys = capsys

    def bring(self, text: str | bytes, *options: str) -> tuple[int, str]:
        path = self._directory / "dump.sql"
        path.write_bytes(text.encode() if isinstance(text, str) else text)
        code = main(["import", str(path), "--path", str(self._directory / "data"), *options])
        return code, self._capsys.readouterr().err

    def rows(self, sql: str) -> list[tuple[object, ...]]:
        with database.connect(path=self._directory / "data") as db:
            return [tuple(row) for row in db.query(sql)]


@pytest.fixture
def here(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Here:
    return Here(tmp_path, capsys)


def test_a_wrong_character_set_is_named(here: Here) -> None:
    code, err = here.bring(CHINESE.encode("gbk"), "--into", "shop")
    assert code == 1 and "--encoding gb18030 reads it as" in err
    assert here.bring(CHINESE.encode("gbk"), "--into", "shop", "--encoding", "gb18030") == (0, "")
    assert here.rows("SELECT `姓名` FROM shop.`客户`") == [("张三",), ("李四",)]


def test_all_or_nothing(here: Here) -> None:
    code, err = here.bring(
        "CREATE TABLE t (a INT);\nINSERT INTO t VALUES (1);\nINSERT INTO nowhere VALUES (1);", "--into", "shop"
    )
    assert code == 1 and "line 3: Table 'shop.nowhere' doesn't exist; nothing is imported" in err
    assert here.rows("SHOW DATABASES LIKE 'shop'") == []
    code, err = here.bring(
        "CREATE TABLE t (a INT);\nINSERT INTO nowhere VALUES (1);\nINSERT INTO t VALUES (2);", "--into", "shop", "--skip-bad"
    )
    assert code == 0 and "left out: line 2" in err and here.rows("SELECT a FROM shop.t") == [(2,)]


def test_what_is_there_stays(here: Here) -> None:
    dump = "DROP DATABASE IF EXISTS shop; CREATE DATABASE shop; USE shop; CREATE TABLE t (a INT); INSERT INTO t VALUES (1);"
    assert here.bring(dump)[0] == 0
    code, err = here.bring(dump.replace("(1)", "(2)"))
    assert code == 1 and "the database shop already exists and contains t" in err and here.rows("SELECT a FROM shop.t") == [(1,)]
    assert here.bring(dump.replace("(1)", "(2)"), "--add")[0] == 0 and here.rows("SELECT a FROM shop.t") == [(2,)]


def test_values_that_would_be_changed(here: Here) -> None:
    code, err = here.bring("SET sql_mode = '';\nCREATE TABLE t (a VARCHAR(2));\nINSERT INTO t VALUES ('long');", "--into", "shop")
    assert code == 1 and "line 3: Data truncated for column 'a'" in err


def test_what_there_is_not_is_left_out_and_told(here: Here) -> None:
    dump = "CREATE TABLE t (a INT);\nDELIMITER ;;\nCREATE SERVER s FOREIGN DATA WRAPPER mysql OPTIONS (HOST 'a') ;;\nDELIMITER ;"
    code, err = here.bring(dump + "\nINSERT INTO t VALUES (5);", "--into", "shop")
    assert code == 0 and "left out: line 3" in err and "CREATE SERVER" in err and here.rows("SELECT a FROM shop.t") == [(5,)]


def test_triggers_come_with_their_table(here: Here) -> None:
    dump = "CREATE TABLE t (a INT);\nINSERT INTO t VALUES (5);\nDELIMITER ;;\nCREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW BEGIN SET NEW.a = 1; END ;;\nDELIMITER ;"
    assert here.bring(dump, "--into", "shop")[0] == 0
    assert here.rows("SELECT a FROM shop.t") == [(5,)] and here.rows("SELECT trigger_name FROM information_schema.triggers") == [
        ("r",)
    ]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("--\n-- PostgreSQL database dump\n--\nSET lock_timeout = 0;", "this dump is from PostgreSQL"),
        ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;", "import the database file itself"),
        ("CREATE TABLE t (a INT);", "no database is selected; name one with --into NAME"),
    ],
)
def test_refused(text: str, message: str, here: Here) -> None:
    code, err = here.bring(text)
    assert code == 1 and message in err


def test_phpmyadmin(here: Here) -> None:
    """Keys come behind the rows, and a table stands in for a view until it is made."""
    dump = """\
-- phpMyAdmin SQL Dump
SET SQL_MODE = "NO_AUTO_VALUE_ON_ZERO";
START TRANSACTION;
SET time_zone = "+00:00";
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET NAMES utf8mb4 */;
CREATE DATABASE IF NOT EXISTS `old` DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci;
USE `old`;
DELIMITER $$
CREATE DEFINER=`bob`@`%` PROCEDURE `count_all` ()   BEGIN
SELECT COUNT(*) FROM items;
END$$
DELIMITER ;
-- --------------------------------------------------------
CREATE TABLE `items` (
  `id` int(11) NOT NULL,
  `pic` blob DEFAULT NULL
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;
INSERT INTO `items` (`id`, `pic`) VALUES
(1, 0xfffe00),
(2, NULL);
CREATE TABLE `v` (
`id` int(11)
);
DROP TABLE IF EXISTS `v`;
CREATE ALGORITHM=UNDEFINED DEFINER=`bob`@`%` SQL SECURITY INVOKER VIEW `v`  AS SELECT `items`.`id` AS `id` FROM `items` ;
ALTER TABLE `items`
  ADD PRIMARY KEY (`id`);
ALTER TABLE `items`
  MODIFY `id` int(11) NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=3;
COMMIT;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
"""
    note = (
        "note: the definer `bob`@`%` does not exist, so a locked account runs its views and programs, "
        "with no privileges until you GRANT them; CREATE USER replaces that account\n"
    )
    code, told = here.bring(dump)
    first, rest = told.split("\n", 1)
    assert (code, rest) == (0, note) and first.startswith("note: the dump does not name its server")
    assert here.rows("SELECT * FROM old.items") == [(1, b"\xff\xfe\0"), (2, None)]
    assert here.rows("SELECT * FROM old.v") == [(1,), (2,)]


def test_mysql_8(here: Here) -> None:
    dump = """\
-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)
/*!50503 SET NAMES utf8mb4 */;
SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN;
SET @@SESSION.SQL_LOG_BIN= 0;
SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '3E11FA47-71CA-11E1-9E33-C80AA9429562:1-5';
CREATE TABLE `o` (
  `id` int unsigned NOT NULL AUTO_INCREMENT,
  `d` varchar(20) COLLATE utf8mb4_sv_0900_as_cs DEFAULT NULL,
  `h` int DEFAULT '5' /*!80023 INVISIBLE */,
  PRIMARY KEY (`id`),
  FULLTEXT KEY `words` (`d`)
) ENGINE=InnoDB AUTO_INCREMENT=3 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci
/*!50100 PARTITION BY RANGE (`id`)
(PARTITION p0 VALUES LESS THAN (100) ENGINE = InnoDB) */;
LOCK TABLES `o` WRITE;
/*!40000 ALTER TABLE `o` DISABLE KEYS */;
INSERT INTO `o` (`id`, `d`) VALUES (1,'\u4e2d\u6587'),(2,_binary 'ab');
/*!40000 ALTER TABLE `o` ENABLE KEYS */;
UNLOCK TABLES;
SET @@SESSION.SQL_LOG_BIN = @MYSQLDUMP_TEMP_LOG_BIN;
"""
    code, err = here.bring(dump, "--into", "shop")
    assert code == 0 and here.rows("SELECT id, d FROM shop.o") == [(1, "\u4e2d\u6587"), (2, "ab")]
    for told in ("GTID_PURGED", "utf8mb4_sv_0900_as_cs is replaced by utf8mb4_nopad_bin"):
        assert told in err
    assert here.rows("SELECT id FROM shop.o PARTITION (p0)") == [(1,), (2,)]


def test_clauses_that_only_mysql_has(here: Here) -> None:
    dump = """\
CREATE TABLE `t` (
  `a` int DEFAULT NULL COMMENT '/*!80023 INVISIBLE */',
  `h` int DEFAULT NULL /*!80023 INVISIBLE */,
  `p` point /*!80003 SRID 4326 */ DEFAULT NULL,
  `g` geomcollection DEFAULT NULL,
  `j` json DEFAULT NULL,
  `e` varchar(9) COLLATE utf8mb4_uca1400_swedish_as_ci,
  UNIQUE KEY `z` ((cast(json_extract(`j`,_utf8mb4'$.a') as unsigned array))),
  UNIQUE KEY `twice` (((`a` * 2))),
  KEY `k` (`a`) /*!80000 INVISIBLE */,
  CONSTRAINT `t_chk_1` CHECK ((`a` > 0)) /*!80016 NOT ENFORCED */
) ENGINE=InnoDB;
INSERT INTO `t` VALUES (-2,NULL,NULL,NULL,NULL);
"""
    code, err = here.bring(dump, "--into", "shop")
    assert code == 0 and err.count("left out: ") == 3
    for told in ("SRID 4326 of the column `p`", "uniqueness is no longer enforced", "is replaced by utf8mb4_uca1400_as_ci"):
        assert told in err
    assert "UNIQUE KEY `twice`" in here.rows("SHOW CREATE TABLE shop.t")[0][1]


@pytest.mark.parametrize("separately", [False, True], ids=["mariadb-dump", "phpMyAdmin"])
def test_the_foreign_key_names_of_mariadb_12(here: Here, separately: bool) -> None:
    dump = "-- Server version\t12.3.2-MariaDB\nCREATE TABLE `p` (`id` int PRIMARY KEY);\n"
    for table, names in {"a": ["1", "2", "owner"], "b": ["Owner", "1", "b_ibfk_2", "2"]}.items():
        keys = [f"CONSTRAINT `{name}` FOREIGN KEY (`n`) REFERENCES `p` (`id`)" for name in names]
        rest = f"); ALTER TABLE `{table}` ADD {', ADD '.join(keys)}" if separately else f", {', '.join(keys)})"
        dump += f"CREATE TABLE `{table}` (`n` int, KEY (`n`){rest};\n"
    code, err = here.bring(dump + "ALTER TABLE a DROP FOREIGN KEY `2`;", "--into", "shop")
    assert code == 0 and err.count("is renamed") == 5 and "b: the foreign key `1` is renamed to `b_ibfk_1`" in err
    names = here.rows("SELECT constraint_name FROM information_schema.referential_constraints ORDER BY 1")
    assert [name for (name,) in names] == ["a_ibfk_1", "b_ibfk_1", "b_ibfk_2", "b_ibfk_3", "b_ibfk_4", "owner"]


def test_a_tree_prints_any_text_exactly() -> None:
    pieces = (
        "CREATE TABLE ALTER ADD t ( ( ) ) , , ' ` \" /*!50100 /*!80000 */ /*M! -- \n KEY CONSTRAINT AS DEFAULT 0x1 . ; \\".split(
            " "
        )
    )
    generator = random.Random(1)
    for _ in range(1000):
        sql = generator.choice(["", "CREATE TABLE t (", "ALTER TABLE t ADD "]) + " ".join(generator.choices(pieces, k=9))
        assert str(Tree(sql)) == sql
        assert str(adapt(Tree(sql), Context(Release("8.4.2")))[0]) == sql or "/*!80000" in sql


def test_a_table_that_cannot_be_created_is_named(here: Here) -> None:
    dump = "CREATE TABLE t (a INT, s TIMESTAMP(6) AS ROW START);\nINSERT INTO t (a) VALUES (1);"
    code, err = here.bring(dump, "--into", "shop")
    assert code == 1 and "line 1: the table t cannot be created" in err and "with all its rows" in err


def test_the_default_collations_of_mariadb_11(here: Here) -> None:
    dump = """\
/*M!999999\\- enable the sandbox mode */
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop` /*!40100 DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_uca1400_ai_ci */;
USE `shop`;
CREATE TABLE `t` (`a` varchar(9) DEFAULT NULL) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_uca1400_ai_ci;
INSERT INTO `t` VALUES ('Émile');
/*!50001 SET collation_connection      = utf8mb3_uca1400_ai_ci */;
/*!50001 SET collation_connection      = utf8mb4_uca1400_ai_ci */;
/*!50001 CREATE VIEW `v` AS select `t`.`a` AS `a` from `t` where `t`.`a` = 'emile' */;
"""
    assert here.bring(dump) == (0, "") and here.rows("SELECT a FROM shop.v") == [("Émile",)]


# A script's settings and omissions that change the result of its import are reported.
TABLE, ROW = "CREATE TABLE t (f FLOAT, g FLOAT(9, 2));\n", "INSERT INTO t VALUES (1, 2);\n"


def told(importer: Importer, script: str) -> str:
    importer.clear()
    outcome = importer.run(importer.file("t.sql", script))
    assert not outcome.refused, outcome.told
    return outcome.told


@pytest.mark.parametrize(
    ("script", "is_open"),
    [
        (ROW, False),
        (f"BEGIN; {ROW}", True),
        (f"START TRANSACTION; {ROW} COMMIT; {ROW}", False),
        (f"SET autocommit = 0; {ROW}", True),
        (f"SET autocommit = 0; {ROW} COMMIT; SELECT * FROM t;", False),
    ],
)
def test_an_open_transaction(importer: Importer, script: str, is_open: bool) -> None:
    assert ("open transaction" in told(importer, TABLE + script)) == is_open


def test_rounded_floats(importer: Importer) -> None:
    assert "the values of t.f may be rounded" in told(importer, "-- Server version 8.4.2\n" + TABLE + ROW)
    assert not told(importer, TABLE + ROW)


def test_a_program_is_not_created_under_another_mode(importer: Importer) -> None:
    script = """SET sql_mode = 'SIMULTANEOUS_ASSIGNMENT'; SET @saved_sql_mode = '';
        CREATE PROCEDURE p() UPDATE t SET f = g, g = f; SET sql_mode = @saved_sql_mode; CREATE PROCEDURE q() SELECT 1;"""
    assert "(CREATE PROCEDURE p)" in told(importer, TABLE + ROW + script)
    assert importer.texts("SELECT routine_name FROM information_schema.routines WHERE routine_schema = 'x'") == [("q",)]


@pytest.mark.parametrize("column", ["INT AS (a) STORED NOT NULL", "JSON AS (a) NOT NULL", "INT AS (a) NOT NULL CHECK (b > 0)"])
def test_constraints_of_a_generated_column(importer: Importer, column: str) -> None:
    script = f"CREATE TABLE t (a INT NOT SECONDARY, id INT AS (1) STORED, b {column},\n PRIMARY KEY (id));"
    assert "it is a unique key" in told(importer, script + "INSERT INTO t (a) VALUES (1);")
    with pytest.raises(Error, match="`t.b` failed"):
        importer.db.execute("UPDATE x.t SET a = NULL")


@pytest.mark.parametrize(
    ("attribute", "note"),
    [("COLLATE utf8mb4_0900_ai_ci", "MySQL's weights"), ("DEFAULT '?'", "emoji"), ("CHARACTER SET sjis", "sjis codes")],
)
def test_text_that_may_differ_from_the_source(importer: Importer, attribute: str, note: str) -> None:
    script = f"CREATE TABLE t (s CHAR(1) {attribute}); INSERT INTO t VALUES ('a');"
    assert note in told(importer, "-- Server version 11.8.2-MariaDB\n" + script)
    assert not told(importer, script)


def test_letter_pairs_of_unicode_9(importer: Importer) -> None:
    query = "SELECT UPPER('აéı' COLLATE utf8mb4_0900_ai_ci), UPPER('ა' COLLATE utf8mb4_uca1400_ai_ci)"
    assert importer.texts(query) == [("აÉI", "Ა")]


@pytest.mark.parametrize(
    ("charset", "column", "note"),
    [
        ("utf8", "text", "the dump is in utf8"), ("binary", "char(1) DEFAULT 'é'", "garbled"), ("utf8mb4", "point", "longitude"),
        ("utf8mb4", "int AUTO_INCREMENT", "allows NULL"), ("utf8mb4", "int NOT NULL AUTO_INCREMENT", ""),
        ("utf8mb4", "enum('b','a ')", "ends in a space"), ("utf8mb4", "set('','a')", "is empty"),
        ("utf8mb4", "enum('a b','c') DEFAULT 'a b'", ""),
    ],
)  # fmt: skip
def test_what_a_dump_program_may_have_lost(importer: Importer, charset: str, column: str, note: str) -> None:
    key = ", KEY (c)" * ("AUTO" in column)
    table = f"CREATE TABLE t (\n  `c` {column}{key}) AUTO_INCREMENT=2 CHARSET=utf8mb4; INSERT INTO t VALUES ();"
    notes = told(importer, f"-- Server version 8.4.2\n/*!50503 SET NAMES {charset} */;\n{table}")
    assert note in notes and bool(note) == bool(notes)


@pytest.mark.parametrize(
    ("script", "count"),
    [(f"{ROW} ROLLBACK;", "1"), (f"{ROW} SET autocommit = 0; {ROW} ROLLBACK;", "1"), (f"BEGIN; {ROW} ROLLBACK;", "0")],
)
def test_rollback_undoes_only_the_scripts_own_transaction(importer: Importer, script: str, count: str) -> None:
    told(importer, TABLE + script)
    assert importer.texts("SELECT COUNT(*) FROM x.t") == [(count,)]


def test_rollback_of_a_partly_committed_transaction(importer: Importer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fauna.importing.dump.transactions.COMMIT_BYTES", 10)
    importer.clear()
    assert "cannot roll back" in importer.run(importer.file("t.sql", f"{TABLE} BEGIN; {ROW} ROLLBACK;")).told


@pytest.mark.parametrize(
    ("omitted", "note"),
    [
        ("", ""), ("-- Dumping routines for database 'x'", "without --routines, so"), ("SET time_zone='+00:00';", "--tz-utc"),
        ("ENGINE=InnoDB", "no table options"), ("SET NAMES utf8mb4;", "no character set"),
    ],
)  # fmt: skip
def test_options_of_a_dump_program_that_omit_something(importer: Importer, omitted: str, note: str) -> None:
    script = (
        "-- MySQL dump 10.13  Distrib 8.4.2, for Linux\n-- Server version 8.4.2\nSET NAMES utf8mb4; SET time_zone='+00:00';\n"
        "CREATE TABLE t (at TIMESTAMP) ENGINE=InnoDB; INSERT INTO t VALUES ('2024-01-01');\n"
        "-- Dumping events for database 'x'\n-- Dumping routines for database 'x'\n-- Dump completed\n"
    )
    notes = told(importer, script.replace(omitted, ""))
    assert note in notes and bool(note) == bool(notes)


@pytest.mark.parametrize(("setting", "name"), [("sql_mode = 'ANSI'", '"t"'), ("NAMES binary, sql_mode = ''", "`t`")])
def test_the_invalid_enum_value_in_other_kinds_of_dump(importer: Importer, setting: str, name: str) -> None:
    told(importer, f"SET {setting}; CREATE TABLE {name} (e ENUM('a')); INSERT INTO {name} VALUES (''), ('a');")
    assert importer.texts("SELECT e + 0 FROM x.t") == [("0",), ("1",)]


@pytest.mark.parametrize("name", ['"c"', "c"])
def test_notes_do_not_depend_on_backticks(importer: Importer, name: str) -> None:
    table = f"SET sql_mode = 'ANSI'; CREATE TABLE t (\n  {name} set('','a')); INSERT INTO t VALUES ();"
    assert "is empty" in told(importer, "-- Server version 8.4.2\n" + table)


def test_an_existing_database_with_another_collation(importer: Importer) -> None:
    assert "instead of the source's latin1_bin" in told(importer, "CREATE DATABASE old COLLATE latin1_bin;" + TABLE + ROW)


def test_an_event_from_a_mysql_replica(importer: Importer) -> None:
    assert not told(importer, TABLE + ROW + "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE ON REPLICA DO DELETE FROM t;")
    assert importer.texts("SELECT status FROM information_schema.events") == [("SLAVESIDE_DISABLED",)]


@pytest.mark.parametrize("value", ["5", "500"])
def test_the_position_of_a_sequence(importer: Importer, value: str) -> None:
    told(importer, f"-- Server version 11.8.2-MariaDB\nCREATE SEQUENCE `s` START 100; DO SETVAL(`s`, {value}, 0);{TABLE}{ROW}")
    assert importer.texts("SELECT NEXTVAL(x.s)") == [(value,)]


def test_gb18030_and_a_full_text_index(importer: Importer) -> None:
    table = "CREATE TABLE t (s TEXT CHARACTER SET gb18030 COLLATE gb18030_chinese_ci, FULLTEXT KEY (s));"
    notes = told(importer, f"-- Server version 8.4.2\n{table} INSERT INTO t VALUES ('中😀');")
    assert "the character set gb18030" in notes and "stopwords" in notes and importer.texts() == [("中😀",)]
    importer.clear()
    assert importer.run(importer.file("t.sql", "SET NAMES gb18030;" + TABLE + ROW)).refused
    assert "has gb18030 text" in importer.run(importer.file("t.sql", "SET NAMES binary;" + table)).told


@pytest.mark.parametrize("output", ["named.sql", "named/"])
def test_the_export_of_a_named_sequence(importer: Importer, output: str) -> None:
    importer.clear(TABLE, ROW, "CREATE SEQUENCE s START 4")
    data = str(importer.directory / "data")
    assert main(["export", "--path", data, "-D", "x", "t", "s", "-o", f"{importer.directory}/{output}"]) == 0
    importer.clear()
    importer.run(importer.directory / output)
    assert importer.texts("SELECT NEXTVAL(x.s)") == [("4",)]


@pytest.mark.parametrize("kind", ["ENUM", "SET"])
def test_binary_members_beyond_latin1(importer: Importer, kind: str) -> None:
    told(importer, f"CREATE TABLE t (e {kind}('a', '€', '中') CHARSET binary); INSERT INTO t VALUES (2), ('中');")
    assert importer.texts("SELECT HEX(e) FROM x.t") == [("E282AC",), ("E4B8AD",)]


def added(importer: Importer, columns: str, script: str) -> Outcome:
    importer.clear(f"CREATE TABLE t ({columns})")
    return importer.run(importer.file("t.sql", script), "--add")


@pytest.mark.parametrize("setting", ["SQL_NOTES=0", "NOTE_VERBOSITY=0", "max_error_count=0"])
@pytest.mark.parametrize(("column", "value"), [("DECIMAL(8, 2)", "1.234"), ("DATE", "'2020-01-01 12:34:56'")])
def test_a_dump_cannot_hide_a_changed_value(importer: Importer, setting: str, column: str, value: str) -> None:
    assert added(importer, f"c {column}", f"/*!40111 SET @a=1, {setting} */; INSERT INTO t VALUES ({value});").refused


@pytest.mark.parametrize(("value", "refused"), [("a", False), ("ab", True)])
def test_more_warnings_than_are_listed(importer: Importer, monkeypatch: pytest.MonkeyPatch, value: str, refused: bool) -> None:
    monkeypatch.setattr("fauna.importing.dump.list_all_warnings", lambda link: link.run("SET max_error_count = 2"))
    script = "INSERT IGNORE INTO t VALUES " + "(1, ''), " * 5 + f"(2, '{value}');"
    outcome = added(importer, "id INT PRIMARY KEY, s CHAR(1)", script)
    assert outcome.refused == ("--net-buffer-length" in outcome.told) == refused


@pytest.mark.parametrize(
    ("script", "note"),
    [
        ("INSERT INTO t VALUES (1, '10:00:00.000');", ""),
        ("INSERT INTO t VALUES (1, '10:00:00.5');", "columns a, b drop any extra decimals"),
        ("SET sql_mode = ''; INSERT INTO t (b) VALUES (NULL);", "'a' doesn't have a default"),
        ("CREATE TABLE IF NOT EXISTS t (a INT); INSERT INTO t (a) VALUES (1);", "keeps its definition"),
        ("INSERT INTO t (a) VALUES (1); DROP TABLE IF EXISTS u, t;", "has removed 1 rows"),
    ],
)
def test_losses_in_an_existing_table(importer: Importer, script: str, note: str) -> None:
    outcome = added(importer, "a INT NOT NULL, b TIME", script)
    assert not outcome.refused and note in outcome.told and bool(note) == bool(outcome.told)


@pytest.mark.parametrize("rest", [f"{ROW} ALTER IGNORE TABLE t ADD UNIQUE (f);", f"BEGIN; {ROW} ROLLBACK;"])
def test_the_summary_counts_the_rows_that_remain(importer: Importer, rest: str) -> None:
    importer.clear()
    report = import_dump(importer.db._link, importer.file("t.sql", TABLE + ROW + rest), "t", Options("x"), lambda *_: None)
    assert [table.rows for table in report.tables] == [1] and len(report.notes + report.left_out) == 1


def shown_table(columns: str) -> str:
    return f"-- Server version 8.4.2\nCREATE TABLE t (\n  `c` {columns}\n); INSERT INTO t VALUES ();\n"


@pytest.mark.parametrize(
    ("columns", "note", "value"),
    [
        ("int", "`c` has no default in the source", None), ("text", "", None), ("int DEFAULT NULL", "", None),
        ("int NOT NULL INVISIBLE AUTO_INCREMENT,\n  `d` text,\n  KEY (c)", "", "1"),
        ("text CHARACTER SET ascii,\n  `d` text CHARACTER SET cp1250", "cp1250 codes", None),
        ("char(2) CHARACTER SET gb18030 DEFAULT 0x9439FC36", "gb18030", "😀"),
        ("char(2) CHARACTER SET cp1250 DEFAULT 0xE981", "unassigned cp1250 codes", "é?"),
        ("char(30) COLLATE utf8mb4_sv_0900_ai_ci DEFAULT 'utf8mb4_sv_0900_ai_ci'", "is replaced", "utf8mb4_sv_0900_ai_ci"),
    ],
)  # fmt: skip
def test_defaults_as_mysql_shows_them(importer: Importer, columns: str, note: str, value: str | None) -> None:
    notes = told(importer, shown_table(columns))
    assert note in notes and bool(note) == bool(notes) and importer.texts("SELECT c FROM x.t") == [(value,)]


def test_a_counter_still_allows_null(importer: Importer) -> None:
    told(importer, shown_table("int AUTO_INCREMENT,\n  KEY (c)") + "UPDATE t SET c = NULL;")
    assert importer.texts() == [(None,)]


@pytest.mark.parametrize("comment", ["insufficient privileges to SHOW CREATE PROCEDURE `p`", "failed on view `v`:", "WHERE:  c"])
def test_comments_on_omissions(importer: Importer, comment: str) -> None:
    assert "lacks a part of its source" in told(importer, shown_table("text") + f"-- {comment}\n")


def test_into_replaces_every_spelling_of_the_database(importer: Importer) -> None:
    script = """/*!40000 DROP DATABASE IF EXISTS t*/; USE t; SET sql_mode = 'ANSI_QUOTES'; CREATE TABLE t (a INT);
        CREATE INDEX i ON t.t (a); CREATE TRIGGER t.g BEFORE INSERT ON t.t FOR EACH ROW SET NEW.a = 7;
        INSERT INTO "t"."t" VALUES (1);"""
    assert not told(importer, script) and importer.texts() == [("7",)]


def test_views_over_stand_ins(importer: Importer) -> None:
    script = TABLE + ROW + "".join(f"/*!50001 CREATE VIEW `{name}` AS SELECT \n 1 AS `g`*/;\n" for name in "abyz")
    script += """DROP VIEW a; SET collation_connection = latin1_bin; CREATE VIEW a AS SELECT ST_X(g) g, 'a' = 'A' e FROM z;
        SET NAMES utf8mb4; DROP VIEW b; CREATE VIEW b AS SELECT * FROM a; DROP VIEW z; CREATE VIEW z AS SELECT POINT(3, 4) g;"""
    assert told(importer, script) == "the view y: the dump has only its stand-in, which returns constants"
    assert importer.texts("SELECT * FROM x.b") == [("3", "0")]
    importer.clear()
    assert importer.run(importer.file("t.sql", script.replace("POINT(3, 4)", "1"))).refused


def test_compressed_columns_and_transaction_ids_in_a_dump(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE `t` (
  `z` text /*M!100301 COMPRESSED*/ CHARACTER SET latin1 COLLATE latin1_bin DEFAULT NULL,
  `s` bigint(20) unsigned GENERATED ALWAYS AS ROW START,
  `e` bigint(20) unsigned GENERATED ALWAYS AS ROW END,
  PERIOD FOR SYSTEM_TIME (`s`, `e`)
) ENGINE=InnoDB WITH SYSTEM VERSIONING;
INSERT INTO t VALUES ('é', 7, 18446744073709551615);"""
    assert "ordinary columns" in importer.run(importer.file("t.sql", script)).told
    assert importer.texts("SELECT HEX(z), s, e FROM x.t") == [("E9", "7", "18446744073709551615")]


@pytest.mark.parametrize(
    ("settings", "element", "told"),
    [
        ("foreign_key_checks = 0", "FOREIGN KEY (n) REFERENCES elsewhere.p (id)", "foreign key to elsewhere.p"),
        ("sql_mode = ''", "g INT UNSIGNED AS (n - 5) VIRTUAL", "t.g: this generated column cannot be read"),
        ("@OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_FIELD_OPTIONS'", "KEY (n)", "ON UPDATE may be missing"),
    ],
)
def test_a_dumped_table_that_will_behave_differently_is_reported(importer: Importer, settings, element, told) -> None:
    importer.clear()
    script = f"SET {settings}; CREATE TABLE t (n INT, {element}); INSERT INTO t (n) VALUES (1); SET sql_mode = DEFAULT;"
    assert told in importer.run(importer.file("t.sql", script)).told


def test_a_float_default_and_a_missing_definer_in_a_dump_are_reported(importer: Importer) -> None:
    importer.clear()
    script = """-- Server version 8.4.0
CREATE TABLE `e` (`f` float DEFAULT '1.23457'); CREATE TABLE t (n INT); INSERT INTO t VALUES (1);
CREATE DEFINER=`gone`@`%` VIEW v AS SELECT 1; CREATE DEFINER=`root`@`localhost` VIEW w AS SELECT 1;"""
    told = importer.run(importer.file("t.sql", script)).told
    assert "FLOAT default" in told and "`gone`@`%` does not exist" in told and "`root`" not in told


def test_a_dump_of_all_databases_from_mysql(importer: Importer, capsys) -> None:
    importer.clear()
    script = """/*!50606 SET GLOBAL INNODB_STATS_AUTO_RECALC=OFF */;
USE x; CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (2);
USE mysql; DROP TABLE IF EXISTS role_edges; CREATE TABLE role_edges (n INT);
LOCK TABLES role_edges WRITE; ALTER TABLE role_edges DISABLE KEYS; INSERT INTO role_edges VALUES (1); UNLOCK TABLES;"""
    assert main(["import", str(importer.file("t.sql", script)), "--path", str(importer.directory / "data")]) == 0
    printed = capsys.readouterr()
    assert "x.t: 2 rows" in printed.out and "mysql.role_edges were skipped" in printed.err
    assert importer.texts("SELECT @@innodb_stats_auto_recalc + 0") == [("1",)]


def test_merging_a_default_and_a_named_database_is_reported(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (n INT); INSERT INTO t VALUES (1); USE other; INSERT INTO t VALUES (9);"
    assert "are merged into x" in importer.run(importer.file("t.sql", script)).told


def mysql_dump(importer: Importer, elements: list[str], values: str) -> Outcome:
    importer.clear()
    table = ",\n  ".join(elements)
    script = (
        f"-- Server version 8.4.2\nSET sql_mode = '';\nCREATE TABLE `t` (\n  {table}\n);\nINSERT INTO t (c) VALUES {values};\n"
    )
    return importer.run(importer.file("t.sql", script))


@pytest.mark.parametrize(
    ("sql_type", "value", "stored"),
    [
        ("tinyint(1)", "true", "1"),
        ("int", '"7"', "7"),
        ("decimal(8,2)", '"9.90"', "9.90"),
        ("date", '"2020-01-02"', "2020-01-02"),
    ],
)
def test_generated_columns_convert_json_as_mysql_does(importer: Importer, sql_type: str, value: str, stored: str) -> None:
    generated = f"`g` {sql_type} GENERATED ALWAYS AS (json_extract(`c`,_utf8mb4'$[0]')) STORED"
    assert "to fit" not in mysql_dump(importer, ["`c` json", generated], f"('[{value}]')").told
    assert importer.texts("SELECT g FROM x.t") == [(stored,)]


def test_each_generated_column_that_was_changed_to_fit_is_named(importer: Importer) -> None:
    generated = [f"`{name}` int GENERATED ALWAYS AS (`c`) STORED" for name in "gh"]
    told = mysql_dump(importer, ["`c` text", *generated], "('a'), ('b')").told
    assert [told.count(f"column {name} was changed to fit") for name in "gh"] == [1, 1]


def test_a_duplicate_key_names_the_replaced_collation(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` char(5) COLLATE utf8mb4_es_0900_ai_ci UNIQUE"], "('pena'), ('peña')")
    assert outcome.refused and "utf8mb4_es_0900_ai_ci is replaced" in outcome.told and "--skip-bad" not in outcome.told


def test_an_unknown_check_function_and_general1400_are_reported(importer: Importer) -> None:
    checks = ["CONSTRAINT `a` CHECK (json_schema_valid('{}',`c`))", "CONSTRAINT `b` CHECK (`c` <> '')"]
    told = mysql_dump(importer, ["`c` text COLLATE utf8mb4_general1400_as_ci", *checks], "('1')").told
    assert "the check `a`" in told and "replaced by utf8mb4_uca1400_as_ci" in told
    assert "CONSTRAINT `b`" in importer.texts("SHOW CREATE TABLE x.t")[0][1]


@pytest.mark.parametrize(
    ("element", "is_reported"),
    [("`g` date GENERATED ALWAYS AS (cast(`c` as date))", True), ("CHECK (hour(`c`) < 9)", True), ("KEY `k` (`c`)", False)],
)
def test_expressions_on_a_timestamp_are_reported(importer: Importer, element: str, is_reported: bool) -> None:
    outcome = mysql_dump(importer, ["`c` timestamp NULL", element], "('2020-01-01')")
    assert not outcome.refused and ("TIMESTAMP `c` in UTC" in outcome.told) == is_reported


def test_json_table_columns_from_mariadb_11_have_the_databases_collation(importer: Importer) -> None:
    importer.clear("ALTER DATABASE x COLLATE utf8mb4_bin")
    view = """SELECT DISTINCT a FROM JSON_TABLE('["a","A"]', '$[*]' COLUMNS (`a` varchar(9) PATH '$')) j"""
    script = f"""-- Server version 11.8.3-MariaDB
        CREATE VIEW v AS {view}; CREATE TABLE t (a TEXT); INSERT INTO t SELECT * FROM v;
        CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DELETE FROM t;"""
    assert "event_scheduler" in importer.run(importer.file("t.sql", script)).told
    assert sorted(importer.texts()) == [("A",), ("a",)]


def test_ordinary_rounding_in_a_generated_column_is_not_reported(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` decimal(8,2)", "`g` decimal(8,2) GENERATED ALWAYS AS (`c` * 1.19) STORED"], "(9.99)")
    assert "to fit" not in outcome.told and importer.texts() == [("9.99", "11.89")]


def test_the_implicit_default_of_on_update_is_reported(importer: Importer) -> None:
    assert "the zero date" in mysql_dump(importer, ["`c` datetime NOT NULL ON UPDATE CURRENT_TIMESTAMP"], "('2020-01-01')").told


@pytest.mark.parametrize(("query", "is_reported"), [("t", True), ("`a` as (select 1), `t` (`n`)", True), ("other", False)])
def test_a_with_query_that_has_a_tables_name_is_reported(importer: Importer, query: str, is_reported: bool) -> None:
    importer.clear()
    script = shown_table("text") + f"CREATE VIEW v AS with {query} as (select 1) select 1 from t;"
    outcome = importer.run(importer.file("t.sql", script))
    assert not outcome.refused and ("WITH query" in outcome.told) == is_reported


def test_a_spatial_index_on_a_generated_column_is_omitted(importer: Importer) -> None:
    elements = ["`c` int", "`p` point GENERATED ALWAYS AS (point(`c`,`c`)) STORED NOT NULL", "SPATIAL KEY `k` (`p`)"]
    assert "SPATIAL KEY `k`" in mysql_dump(importer, elements, "(3)").told
    assert importer.texts("SELECT ST_X(p) FROM x.t") == [("3",)]


def test_a_statement_above_the_packet_limit_undoes_the_import(tmp_path, capsys) -> None:
    path = tmp_path / "t.sql"
    path.write_text(f"CREATE TABLE t (a LONGTEXT); INSERT INTO t VALUES ('{'x' * (2 << 20)}'); INSERT INTO t VALUES ('y');")
    with faunadb.start() as server:
        server.query("SET GLOBAL max_allowed_packet = 1048576")
        command = ["import", str(path), "--uri", f"mysql://root:{server.password}@127.0.0.1:{server.port}", "--into", "large"]
        assert main(command) == 1 and "max_allowed_packet" in capsys.readouterr().err
        assert not server.query("SHOW DATABASES LIKE 'large'")
        assert main([*command, "--skip-bad"]) == 0
        assert server.query("SELECT a FROM large.t") == (("y",),)


def test_a_parameter_named_offset(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE t (a INT); INSERT INTO t VALUES (1), (2), (3);
        CREATE FUNCTION f(offset INT) RETURNS TEXT RETURN (SELECT CONCAT('offset', a) FROM t ORDER BY a LIMIT 1 OFFSET offset);
        CREATE FUNCTION g(Offset INT) RETURNS INT RETURN (SELECT a FROM t ORDER BY a LIMIT offset, 1);"""
    assert "reserved word" in importer.run(importer.file("t.sql", script)).told
    assert importer.texts("SELECT x.f(1), x.g(2)") == [("offset2", "3")]


def test_a_mariadb_comment_in_a_program_of_mysql_is_not_run(importer: Importer) -> None:
    importer.clear()
    script = """-- Server version 8.4.2
        CREATE TABLE t (a TEXT);
        /*!50003 CREATE*/ /*!50003 TRIGGER `g` BEFORE INSERT ON t FOR EACH ROW SET new.a = CONCAT('/*M!' /*M! , 'c' */) */;
        INSERT INTO t VALUES ('');"""
    importer.run(importer.file("t.sql", script))
    assert importer.texts() == [("/*M!",)]


@pytest.mark.parametrize(
    ("options", "distinct"), [("DEFAULT CHARSET=utf8mb4", "2"), ("COLLATE utf8mb4_bin CHARSET=utf8mb4", "3")]
)
def test_a_table_that_a_program_creates_has_the_default_collation(importer: Importer, options: str, distinct: str) -> None:
    importer.clear()
    script = f"""-- Server version 8.4.2
        CREATE PROCEDURE p() CREATE TABLE t (a VARCHAR(9)) {options};
        CALL p(); INSERT INTO t VALUES ('ß'), ('s'), ('S');"""
    importer.run(importer.file("t.sql", script))
    assert importer.texts("SELECT COUNT(DISTINCT a) FROM x.t") == [(distinct,)]


@pytest.mark.parametrize(
    ("version", "value", "collation"),
    [
        ("11.8.2-MariaDB", "COLLATION(p)", "utf8mb3_uca1400_ai_ci"),
        ("8.4.2", "COLLATION(p)", "utf8mb3_general_ci"),
        ("8.4.2", "(SELECT COLLATION(a) FROM JSON_TABLE('1', '$' COLUMNS (a CHAR(9) PATH '$')) j)", "utf8mb4_unicode_ci"),
    ],
)
def test_collations_that_a_program_implies(importer: Importer, version: str, value: str, collation: str) -> None:
    importer.clear()
    script = f"""-- Server version {version}
        CREATE TABLE t (a INT); INSERT INTO t VALUES (1); SET collation_connection = utf8mb4_unicode_ci;
        CREATE FUNCTION f(p VARCHAR(9) CHARSET utf8) RETURNS TEXT RETURN {value};"""
    importer.run(importer.file("t.sql", script))
    assert importer.texts("SELECT x.f('')") == [(collation,)]


def test_invalid_json_is_named_as_a_cause(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` json"], "('')")
    assert outcome.refused and "invalid JSON" in outcome.told


def test_a_member_that_the_dump_has_lost(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` enum('a?') NOT NULL"], "('a😀')")
    assert outcome.refused and "import from the running server" in outcome.told


def test_the_collation_of_mysql_metadata(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` char(2) COLLATE utf8mb3_tolower_ci UNIQUE"], "('e'), ('é')")
    assert not outcome.refused and "utf8mb3_tolower_ci is replaced" in outcome.told


def test_a_functional_index_that_refuses_a_row(importer: Importer) -> None:
    outcome = mysql_dump(importer, ["`c` varchar(9) NOT NULL", "KEY `k` ((cast(`c` as signed)))"], "('1.6')")
    assert outcome.refused and "functional index" in outcome.told


def test_current_role_is_a_name_in_mysql(importer: Importer) -> None:
    script = """-- Server version 8.4.2
        CREATE TABLE t (`current_role` INT); INSERT INTO t VALUES (5);
        CREATE FUNCTION f() RETURNS TEXT RETURN (SELECT CONCAT_WS(' ', current_role, CURRENT_ROLE(), 'current_role') FROM t);"""
    told(importer, script)
    assert importer.texts("SELECT x.f()") == [("5 current_role",)]


@pytest.mark.parametrize("name", ["nvl", "add_months", "nextval", "concat", "total"])
def test_a_function_that_a_built_in_one_hides(importer: Importer, name: str) -> None:
    script = f"CREATE FUNCTION `{name}`(a INT) RETURNS INT RETURN a;"
    assert ("reach the built-in" in told(importer, TABLE + ROW + script)) == (name != "total")


@pytest.mark.parametrize("parameter", ["json", "int"])
def test_a_json_variable_in_a_document(importer: Importer, parameter: str) -> None:
    script = f"-- Server version 8.4.2\n{TABLE}{ROW}CREATE FUNCTION h(j {parameter}) RETURNS json RETURN json_object('a', j);"
    assert ("as a string" in told(importer, script)) == (parameter == "json")


def test_a_dump_without_comments(importer: Importer) -> None:
    script = "/*!40101 SET @saved_cs_client = @@character_set_client */;" + TABLE + ROW
    assert "does not name its server" in told(importer, script)
    assert "does not name its server" not in told(importer, "-- Server version 8.4.2\n" + script)


def test_a_double_with_more_digits_than_a_literal(importer: Importer) -> None:
    assert "cut to 1e65" in mysql_dump(importer, ["`c` double(255,0) NOT NULL"], f"({10**200})").told
    assert float(importer.texts()[0][0]) == 1e200


@pytest.mark.parametrize("charset", ["latin1", "utf8mb4"])
def test_a_program_in_a_legacy_character_set(importer: Importer, charset: str) -> None:
    script = f"-- Server version 8.4.2\n{TABLE}{ROW}SET character_set_client = {charset};\nCREATE PROCEDURE `é`() DO 1;"
    assert ("name and comment may be garbled" in told(importer, script)) == (charset == "latin1")


def test_a_hidden_function_in_an_earlier_database_with_add(importer: Importer, capsys) -> None:
    importer.clear()
    path = importer.file("t.sql", "USE x; CREATE FUNCTION nvl(a INT) RETURNS INT RETURN a; CREATE DATABASE later; USE later;")
    assert main(["import", str(path), "--path", str(importer.directory / "data"), "--add"]) == 0
    assert "reach the built-in" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("version", "collation", "equal"),
    [("8.4.2", "0900_ai_ci", "1"), ("11.8.3-MariaDB", "uca1400_ai_ci", "1"), ("11.8.3-MariaDB", "general_ci", "0")],
)
def test_convert_beside_a_column(importer: Importer, version: str, collation: str, equal: str) -> None:
    compared = "convert(trim(l) using utf8mb4) = s"
    script = f"""-- Server version {version}
        ALTER DATABASE x COLLATE utf8mb4_bin;
        CREATE TABLE a (s VARCHAR(9) COLLATE utf8mb4_{collation}, l VARCHAR(9) CHARSET latin1, g INT AS ({compared}));
        INSERT INTO a (s, l) VALUES ('ss', 'ß');
        CREATE VIEW t AS SELECT g, {compared} x, char(97 using utf8mb4) y, 'convert(l using utf8mb4)' z FROM a;"""
    told(importer, script)
    assert importer.texts() == [(equal, equal, "a", "convert(l using utf8mb4)")]


@pytest.mark.parametrize("tail", ["'", "'a\\'b", "'a\\", '"a\\"b'])
def test_a_string_that_is_cut_is_masked_in_one_piece(tail: str) -> None:
    """Otherwise every escaped quote would start a scan to the end of the text."""
    mask = masked(f"x {tail}")
    assert len(mask) == len(tail) + 2 and "a" not in mask


@pytest.mark.parametrize(
    ("expression", "collation"),
    [("json_array(convert(j using utf8mb4))", "bin"), ("convert(s using utf16)", "bin"), ("convert(s using utf8)", "general_ci")],
)
def test_convert_that_a_cast_cannot_replace(expression: str, collation: str) -> None:
    context = Context(Release("11.8.3-MariaDB"), collation_of=lambda _: f"utf8mb4_{collation}")
    assert str(adapt(Tree(expression), context)[0]) == expression


@pytest.mark.parametrize("operator", ["in", "not in"])
def test_a_check_that_looks_for_a_json_value_in_a_list(importer: Importer, operator: str) -> None:
    check = f"CONSTRAINT `k` CHECK ((json_extract(`c`,_utf8mb4'$.s') {operator} (_utf8mb4'a',_utf8mb4'b')))"
    assert mysql_dump(importer, ["`c` json NOT NULL", check], """('{"s": "a"}')""").refused == (operator == "not in")


def test_an_event_that_ends_after_2038(importer: Importer) -> None:
    script = """/*!50106 CREATE*/ /*!50106 EVENT `e` ON SCHEDULE EVERY 1 DAY ENDS '2099-01-01 00:00:00' DISABLE DO DO 1 */;
        CREATE TABLE t (name TEXT, ends DATETIME); INSERT INTO t SELECT event_name, ends FROM information_schema.events;"""
    assert "the event has no end" in told(importer, script) and importer.texts() == [("e", None)]
