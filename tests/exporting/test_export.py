"""Exported rows, as other programs read them."""

from __future__ import annotations

import csv
import io
import json
from pathlib import Path
from typing import Any

import pytest
from openpyxl import load_workbook

from fauna import database
from fauna.cli import main
from tests.harness import faunadb

TEXTS = [
    "=1+1",
    "'=1+1",
    "+49 30",
    "-",
    "@x",
    "\tx",
    "plain",
    "",
    None,
    " x ",
    '"quoted", "twice"',
    "line\nline",
    r"\N",
    "#5",
    "it's",
]


@pytest.fixture
def data(tmp_path: Path) -> Path:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT, n DECIMAL(9,3), j JSON, b BLOB)")
        db.execute_many("INSERT INTO t (v) VALUES (%s)", [(text,) for text in TEXTS])
        db.execute("""UPDATE t SET n = -1.234, j = '{"a": [1, null]}', b = X'FF00' WHERE id = 1""")
        db.execute("CREATE TABLE alone (v VARCHAR(9))")
        db.execute("INSERT INTO alone VALUES (NULL), (''), ('```'), ('x')")
    return tmp_path / "data"


def exported(data: Path, capfdbinary: pytest.CaptureFixture[bytes], *options: str) -> str:
    assert main(["export", "--path", str(data), "-D", "shop", *options]) == 0
    return capfdbinary.readouterr().out.decode()


def test_no_spreadsheet_runs_a_text(data: Path, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    rows = list(csv.reader(io.StringIO(exported(data, capfdbinary, "t"), newline="")))
    values = [row[1] for row in rows[1:]]
    assert values[:7] == ["'=1+1", "''=1+1", "'+49 30", "'-", "'@x", "'\tx", "plain"]
    assert rows[1][2:] == ["-1.234", '{"a": [1, null]}', "0xFF00"]
    rows = list(csv.reader(io.StringIO(exported(data, capfdbinary, "t", "--formulas"), newline="")))
    assert [row[1] for row in rows[1:]] == [text or "" for text in TEXTS]


@pytest.mark.parametrize("options", [[], ["--formulas"], ["--delimiter", ";"], ["--bom"], ["--format", "tsv"]])
def test_texts_come_back(options: list[str], data: Path, tmp_path: Path) -> None:
    assert main(["export", "--path", str(data), "-D", "shop", "t", "-o", str(tmp_path / "t.csv"), *options]) == 0
    with database.connect(path=data, database="shop") as db:
        rows = [tuple(row) for row in db.query("SELECT * FROM t")]
        db.execute("DELETE FROM t")
    formulas = [option for option in options if option == "--formulas"]
    assert main(["import", str(tmp_path / "t.csv"), "--path", str(data), "--into", "shop.t", "--decimal", ".", *formulas]) == 0
    with database.connect(path=data, database="shop") as db:
        assert [tuple(row) for row in db.query("SELECT * FROM t")] == rows


def test_a_column_alone(data: Path, tmp_path: Path) -> None:
    """NULL and an empty text are rows, though their lines have nothing to show."""
    assert main(["export", "--path", str(data), "-D", "shop", "-o", f"{tmp_path}/all/"]) == 0
    assert main(["import", f"{tmp_path}/all/", "--path", str(data), "--into", "again"]) == 0
    with database.connect(path=data, database="again") as db:
        assert [row[0] for row in db.query("SELECT v FROM alone")] == [None, "", "```", "x"]


def test_json_lines(data: Path, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    rows: list[dict[str, Any]] = [json.loads(line) for line in exported(data, capfdbinary, "t", "--format", "jsonl").splitlines()]
    assert rows[0] == {"id": 1, "v": "=1+1", "n": "-1.234", "j": {"a": [1, None]}, "b": "0xFF00"}
    assert [row["v"] for row in rows] == TEXTS


def test_ddl_is_refused_before_it_runs(data: Path) -> None:
    command = ["export", "--path", str(data), "-D", "shop", "--query"]
    assert main([*command, "/* by mistake */ drop table t"]) == 1
    assert main([*command, "SELECT COUNT(*) FROM t"]) == 0


def test_an_answer(data: Path, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    assert exported(data, capfdbinary, "--query", "SELECT COUNT(*) AS n, MAX(id) AS id FROM t") == "n,id\r\n15,15\r\n"


def test_a_file_that_is_there_stays(data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    target = tmp_path / "t.csv"
    target.write_text("mine")
    line = ["export", "--path", str(data), "-D", "shop", "t", "-o", str(target)]
    assert main(line) == 1 and "--replace" in capsys.readouterr().err and target.read_text() == "mine"
    assert main([*line[:-3], "nowhere", "-o", str(target), "--replace"]) == 1
    assert "'shop.nowhere' doesn't exist" in capsys.readouterr().err and target.read_text() == "mine"
    assert main([*line, "--replace"]) == 0 and target.read_text().startswith("id,v,n")
    assert [path.name for path in tmp_path.iterdir() if "partial" in path.name] == []


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["a", "b", "--format", "csv"], "several tables requires an output directory"),
        (["--query", "SELECT 1", "--format", "sql"], "the sql format writes tables to a single file"),
        (["--format", "sqlite"], "needs -o FILE"),
        (["a", "-o", "a.doc"], "cannot infer the format from the file name a.doc"),
        (["a", "--delimiter", ";;"], "--delimiter must be one character"),
    ],
)
def test_refused(words: list[str], message: str, data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["export", "--path", str(data), "-D", "shop", *words]) == 1
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("name", ["t.json", "t.xlsx"])
def test_formats_with_types(name: str, data: Path, tmp_path: Path) -> None:
    with database.connect(path=data, database="shop") as db:
        db.execute("ALTER TABLE t ADD big BIGINT, ADD at DATETIME(6), ADD span TIME, ADD d DOUBLE")
        db.execute(
            "UPDATE t SET big = 9007199254740993, at = '2025-03-17 01:02:03.25', span = '30:00:01', d = 1e0 / 3 WHERE id = 1"
        )
        db.execute("""UPDATE t SET v = CHAR(27, 13), j = '[0.10000000000000000001]', at = '1850-01-01' WHERE id = 8""")
        rows = [tuple(row) for row in db.query("SELECT * FROM t")]
        db.execute("CREATE TABLE again LIKE t")
        assert main(["export", "--path", str(data), "-D", "shop", "t", "-o", str(tmp_path / name)]) == 0
        assert main(["import", str(tmp_path / name), "--path", str(data), "--into", "shop.again"]) == 0
        assert [tuple(row) for row in db.query("SELECT * FROM again")] == rows
    assert (tmp_path / name).stat().st_mode & 0o077 == 0
    if name == "t.json":
        assert json.loads((tmp_path / name).read_text())[0]["v"] == "=1+1"
    else:
        first = load_workbook(tmp_path / name)["t"][2]
        assert [(cell.value, cell.data_type) for cell in first[:3]] == [(1, "n"), ("=1+1", "s"), (-1.234, "n")]


def test_a_workbook_has_a_sheet_for_each_table(data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    command = ["export", "--path", str(data), "-D", "shop", "-o", str(tmp_path / "all.xlsx")]
    assert main([*command, "--query", "SELECT REPEAT('x', 40000) AS v"]) == 1
    assert "a cell holds at most 32,767" in capsys.readouterr().err and not (tmp_path / "all.xlsx").exists()
    assert main(command) == 0 and load_workbook(tmp_path / "all.xlsx").sheetnames == ["alone", "t"]


# An export keeps the meaning of views and programs, and refuses the name of a missing table.
LITERALS = "CONCAT('a' = 'A', 'ä' = 'ae', LENGTH('ä'))"
COLLATIONS = {"utf8mb4_bin": "002", "latin1_german2_ci": "111", "utf8mb4_general_ci": "102"}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    path = tmp_path_factory.mktemp("definitions") / "data"
    with database.connect(path=path, database="d") as db:
        for name in COLLATIONS:
            db.execute(f"SET collation_connection = {name}")
            db.execute(f"CREATE TABLE t_{name} (s TEXT) SELECT 'Ж' AS s")
            db.execute(f"CREATE VIEW v_{name} AS SELECT {LITERALS} AS s")
            db.execute(f"CREATE FUNCTION f_{name}() RETURNS TEXT RETURN {LITERALS}")
            db.execute(f"CREATE TRIGGER x_{name} BEFORE UPDATE ON t_{name} FOR EACH ROW SET NEW.s = {LITERALS}")
    return ["--path", str(path), "-D", "d"]


@pytest.mark.parametrize("output", ["all.sql", "all/"])
def test_literals_keep_their_collation(source, tmp_path, output):
    assert main(["export", *source, "-o", f"{tmp_path}/{output}"]) == 0
    assert main(["import", "--path", str(tmp_path / "copy"), "-D", "copy", f"{tmp_path}/{output}"]) == 0
    with database.connect(path=tmp_path / "copy", database="copy") as db:
        assert db.query("SELECT s FROM t_utf8mb4_bin").scalar() == "Ж"
        for name, expected in COLLATIONS.items():
            db.execute(f"UPDATE t_{name} SET s = ''")
            assert list(db.query(f"SELECT t.s, v.s, f_{name}() FROM t_{name} t, v_{name} v")[0]) == [expected] * 3


@pytest.mark.parametrize("output", ["some.sql", "some/", "some.xlsx"])
def test_a_missing_table_is_refused(source, tmp_path, capsys, output):
    assert main(["export", *source, "t_utf8mb4_bin", "typo", "-o", f"{tmp_path}/{output}"]) != 0
    assert "typo" in capsys.readouterr().err and not list(tmp_path.iterdir())


@pytest.mark.long
def test_account_without_decrypt_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """Export and server import refuse to copy the masks of secret columns."""
    key = tmp_path / "master.key"
    key.touch(0o600)
    key.write_text("m" * 32)
    server = faunadb.start("--master-key-file", str(key))
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "m" * 32)
    monkeypatch.setenv("MYSQL_PWD", server.password)
    export = ["export", "--host", server.host, "--port", str(server.port), "-u", "u", "-D", "s"]
    source = f"mysql://u:{server.password}@{server.host}:{server.port}/s"
    commands = [
        [*export, "-o", str(tmp_path / "s.sql")],
        [*export, "--query", "SELECT b FROM p", "-o", str(tmp_path / "b.csv")],
        ["import", source, "--path", str(tmp_path / "data")],
    ]
    try:
        for sql in (
            "CREATE DATABASE s", "CREATE TABLE s.p (id INT PRIMARY KEY, b INT ENCRYPTED)", "INSERT INTO s.p VALUES (1, 77)",
            f"CREATE USER u IDENTIFIED BY '{server.password}'", "GRANT SELECT ON s.* TO u",
        ):  # fmt: skip
            server.query(sql)
        for command in commands:
            assert main(command) != 0
            assert "DECRYPT" in capfd.readouterr().err
        assert main([*export, "--query", "SELECT id FROM p"]) == 0
        server.query("GRANT DECRYPT ON s.* TO u")
        assert [main(command) for command in commands] == [0, 0, 0]
        assert "77" in (tmp_path / "s.sql").read_text()
    finally:
        server.stop()
