"""Imports of dumps made by the common dump programs."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from tests.harness import Server
from tests.importing import sample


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
