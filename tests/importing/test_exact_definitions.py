"""Collations, defaults and members that SHOW CREATE does not give exactly arrive all the same, or are reported."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from tests.harness import Server, other_releases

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
    generated, view, history, dialect = json.loads(capsys.readouterr().out)["notes"]
    assert "g: `g` int" in generated and ": v: " in view and "utf8mb4_0900_ai_ci" in view
    assert dialect.startswith("the expressions in g, v were written for version 8.4.3")
    assert history.startswith("sv: the dump has no history")
