"""Exports of queries keep BIT values and repeated names; an export to SQLite reports the definitions that it drops."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main


def test_query_results(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    def export(sql: str, form: str) -> tuple[str, str]:
        assert main(["export", "--path", str(tmp_path), "-D", "r", "--query", sql, "--format", form]) == 0
        out, err = capfd.readouterr()
        return out, err

    with database.connect(path=tmp_path, database="r") as db:
        db.execute("SET GLOBAL time_zone = '+00:00'")
        db.execute("CREATE TABLE t (a BIT(1), b BIT(8), c BIT(64))")
        db.execute("INSERT INTO t VALUES (1, 53, 18446744073709551615), (0, 49, NULL)")
        assert export("SELECT * FROM t", "csv") == ("a,b,c\r\n1,53,18446744073709551615\r\n0,49,\r\n", "")
        assert export("SELECT MAX(b) b FROM t", "jsonl") == ('{"b": 53}\n', "")
        out, err = export("SELECT 1 id, 2 id, 3 id_2", "jsonl")
        assert out == '{"id": 1, "id_3": 2, "id_2": 3}\n' and "written as id_3" in err
        db.execute("SET GLOBAL group_concat_max_len = 5")
        assert "warning 1260" in export("SELECT GROUP_CONCAT(c + 0) FROM t", "csv")[1]
        db.execute("SET GLOBAL time_zone = '+05:30'")
        assert "time zone +05:30" in export("SELECT NOW()", "csv")[1]


@pytest.mark.parametrize(("name", "delimiter"), [("t.xlsx", ""), ("t.csv", " "), ("t.csv", ":"), ("t.csv", ".")])
def test_numbers_and_dates_come_back(name: str, delimiter: str, tmp_path: Path) -> None:
    options = ["--path", str(tmp_path / "data"), "-D", "r", *(["--delimiter", delimiter] if delimiter else [])]
    with database.connect(path=tmp_path / "data", database="r") as db:
        db.execute("CREATE TABLE s (d DOUBLE, f FLOAT, at DATETIME)")
        db.execute("CREATE TABLE t LIKE s")
        db.execute("INSERT INTO s VALUES (1000000000000002, 3.4028234e38, NOW()), (0.1e0 + 0.2e0, -1.5, NOW())")
        assert main(["export", "s", "-o", str(tmp_path / name), *options]) == 0
        assert main(["import", str(tmp_path / name), *options]) == 0
        assert len(list(db.query("SELECT 1 FROM s NATURAL JOIN t"))) == 2


def test_definitions_that_sqlite_does_not_get(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    export = ["export", "--path", str(tmp_path / "data"), "-D", "r", "--replace", "-o", str(tmp_path / "r.sqlite")]
    with database.connect(path=tmp_path / "data", database="r") as db:
        db.execute(
            "CREATE TABLE a (n INT CHECK (n > 0), g INT AS (n + 1), d INT DEFAULT (n * 2), j JSON, "
            "at TIMESTAMP NULL ON UPDATE CURRENT_TIMESTAMP, pw TEXT HASHED, c TEXT COMMENT 'HASHED')"
        )
        db.execute("ALTER TABLE a ENABLE ROW LEVEL SECURITY")
        db.execute("CREATE TRIGGER tr BEFORE INSERT ON a FOR EACH ROW SET NEW.n = 1")
        assert main(export) == 0
        assert [line.removeprefix("left out: ") for line in capfd.readouterr().err.splitlines()] == [
            "a.g: its generation expression; the present values are kept",
            "a.d: its default (`n` * 2)",
            "a.at: its ON UPDATE clause",
            "a.pw: HASHED; the file has its hashes, as ordinary text",
            "a: its row policies",
            "a: CHECK (`n` > 0)",
            "a.j: the check that its values are valid JSON",
            "a: the collation utf8mb4_general_ci of pw, c; SQLite ignores only the case of ASCII letters",
            "tr: a trigger",
        ]
        db.execute("CREATE TABLE A (n INT)")
        assert main(export) == 1 and "would have the same name in SQLite" in capfd.readouterr().err


def test_definers_other_than_root_are_kept(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    with database.connect(path=tmp_path / "data", database="d") as db:
        db.execute("CREATE DEFINER = ann VIEW limited AS SELECT 1")
        db.execute("CREATE DEFINER = ann SQL SECURITY INVOKER VIEW invoked AS SELECT 1")
        db.execute("CREATE DEFINER = ann FUNCTION f() RETURNS INT RETURN 1")
        db.execute("CREATE VIEW of_root AS SELECT 1")
    assert main(["export", "--data", str(tmp_path / "data"), "-D", "d", "-o", str(tmp_path / "d.sql")]) == 0
    assert "left out" not in capfd.readouterr().err
    script = (tmp_path / "d.sql").read_text()
    assert script.count("DEFINER=`ann`@`%`") == 3 and "root" not in script.replace("of_root", "")


@pytest.mark.parametrize("sql", ["TRUNCATE t", "/* old */ DROP TABLE t", "DELETE FROM t"])
def test_a_query_without_a_result_changes_nothing(tmp_path, sql):
    with database.connect(path=tmp_path, database="r") as db:
        db.execute("CREATE TABLE t SELECT 1 AS a")
    assert main(["export", "--path", str(tmp_path), "-D", "r", "--query", sql]) == 1
    with database.connect(path=tmp_path, database="r") as db:
        assert len(list(db.query("SELECT a FROM t"))) == 1


LONG = ("12345678901234567890.0123456789", "18446744073709551615", "18446744073709551614")


def test_numbers_and_json_null(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """Values that a format cannot hold are kept in another way, or reported."""

    def export(*options: str) -> tuple[str, str]:
        assert main(["export", "--path", str(tmp_path / "data"), "-D", "r", *options]) == 0
        out, err = capfd.readouterr()
        return out, err

    with database.connect(path=tmp_path / "data", database="r") as db:
        db.execute("CREATE TABLE a (d DECIMAL(30,10), u BIGINT UNSIGNED, b BIT(64), e DECIMAL(19,4), f FLOAT(12,2))")
        db.execute(f"INSERT INTO a VALUES ({', '.join(LONG)}, 1.5, 1234567.25)")
        db.execute("CREATE TABLE b (j JSON, f FLOAT DEFAULT 1.2345678)")
        db.execute("INSERT INTO b (j) VALUES ('null'), (NULL)")
        _, err = export("-o", str(tmp_path / "r.sqlite"))
        assert [line.split(": ")[1] for line in err.splitlines()] == ["a.d", "a.u", "a.b", "b.j"]
        with closing(sqlite3.connect(tmp_path / "r.sqlite")) as file:
            assert file.execute("SELECT * FROM a").fetchall() == [(*LONG, 1.5, 1234567.25)]
        assert export("a")[0].endswith(",1234567.25\r\n")
        assert "f: any digits of this FLOAT" in export("--query", "SELECT f FROM b")[1]
        assert export("--query", "SELECT f FROM a") == ("f\r\n1234567.25\r\n", "")
        assert "b.j: the difference between JSON null (1 of" in export("b", "--format", "jsonl")[1]
        assert "query.j: the structure of text" in export("--query", "SELECT j FROM b", "--format", "jsonl")[1]
        assert "DEFAULT 1.2345677614212036" in export("b", "--format", "sql")[0]
