"""Options take effect or are refused; codes, defaults and declared types are kept or reported."""

from __future__ import annotations

import zipfile
from contextlib import closing
from pathlib import Path

import apsw
import pytest
from openpyxl import Workbook

from fauna.cli import main
from tests.importing.importer import Importer


def export(importer: Importer, output: Path | str, *options: str) -> int:
    return main(["export", *options, "--path", str(importer.directory / "data"), "-D", "x", "-o", str(output)])


def sqlite_file(importer: Importer, script: str) -> Path:
    path = importer.file("t.sqlite")
    with closing(apsw.Connection(str(path))) as file:
        file.execute(script)
    return path


def test_codes_beside_plain_digits(importer: Importer) -> None:
    importer.clear()
    assert "a: text, because" in importer.run(importer.file("t.csv", "a,b\n12E3,12E3\n12000,-1\n")).told
    assert importer.texts() == [("12E3", "12000"), ("12000", "-1")]


@pytest.mark.parametrize(("option", "refused"), [("--skip-bad", False), ("--skip-lines=2", False), ("--skip-lines=3", True)])
def test_a_skipped_row_names_all_its_lines(option: str, refused: bool, importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", 'id,a\n1,"x\n2,y\n3,y\n4,"z"\n5,w\n'), option)
    assert outcome.refused == refused and "lines 2-5" in outcome.told


def test_options_without_effect(importer: Importer, tmp_path: Path) -> None:
    importer.clear()
    for path, option in [
        (sqlite_file(importer, "CREATE TABLE t (a)"), "--type=a=skip"),
        (importer.file("u.sql", "CREATE TABLE t (a INT);\nINSERT INTO t VALUES (1);\n"), "--no-header"),
        (importer.file("t.sql", "CREATE TABLE t (a INT);\n"), "--skip-lines=1"),
        (importer.file("t.csv", "a\n1\n"), "--sheet=s"),
        (importer.file("t.json", '[{"a":1}]'), "--no-quotes"),
    ]:
        importer.clear()
        outcome = importer.run(path, option)
        assert outcome.refused == option.startswith(("--type", "--skip-lines"))
        assert f"{option.partition('=')[0]} does not apply" in outcome.told
    assert export(importer, tmp_path / "x.sql", "--delimiter=;") == 0


def test_whole_numbers_in_float(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (f FLOAT)")
    assert "--round" in importer.run(importer.file("t.csv", "f\n123456790\n")).told
    assert not importer.run(importer.file("t.csv", "f\n123456792\n1.2345679e8\n100000000000\n0.1\n")).told


def test_workbook_formats_and_inline_values(importer: Importer, tmp_path: Path) -> None:
    book = Workbook()
    book.active.append(list("abcdef"))
    cells = [(5, "[<1]h:mm;0"), (0.5, "[<1]h:mm;0"), (0.5, "[>=1]0;h:mm"), (1234, "000,000"), (1234, "0,000"), (77, "0")]
    for place, (value, shown) in enumerate(cells, 1):
        book.active.cell(2, place, value).number_format = shown
    book.save(tmp_path / "u.xlsx")
    with zipfile.ZipFile(tmp_path / "u.xlsx") as saved, zipfile.ZipFile(tmp_path / "t.xlsx", "w") as changed:
        for name in saved.namelist():
            changed.writestr(name, saved.read(name).replace(b't="n"><v>77<', b't="inlineStr"><v>abc<'))
    importer.clear()
    assert "unit" not in importer.run(tmp_path / "t.xlsx").told
    assert importer.texts() == [("5", "12:00:00", "12:00:00", "001234", "1234", "abc")]


def test_blank_rows_of_a_workbook(importer: Importer, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    importer.clear("CREATE TABLE t (a TEXT)", "INSERT INTO t VALUES ('x'), (''), (NULL)")
    assert export(importer, tmp_path / "t.xlsx") == 0 and "empty strings (2)" in capfd.readouterr().err
    assert "empty rows" in importer.run(tmp_path / "t.xlsx", "--add").told


@pytest.mark.parametrize("name", ["t.csv", "t.json", "t.jsonl", "t.xlsx", "x/"])
@pytest.mark.parametrize("count", [0, 1])
def test_exports_come_back(name: str, count: int, importer: Importer, tmp_path: Path) -> None:
    create = "CREATE TABLE t (` a` INT, a FLOAT, `=x` TEXT, e ENUM('0x41', 'b') CHARSET binary)"
    importer.clear(create, *["INSERT INTO t VALUES (1, 123456792, '''=1', 1)"] * count)
    rows = importer.texts("SELECT *, a + 0e0 FROM t")
    assert export(importer, f"{tmp_path}/{name}", *(["--delimiter=;", "--formulas"] if name == "x/" else ["t"])) == 0
    importer.clear(*[create] * (name != "x/"))
    outcome = importer.run(tmp_path / name)
    assert not outcome.refused and "last line" not in outcome.told, outcome.told
    assert importer.texts("SELECT *, a + 0e0 FROM t") == rows


def test_sqlite_export(importer: Importer, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    importer.clear(
        r"CREATE TABLE t (a VARCHAR(9) DEFAULT 'a\\b\n''😀', z TEXT DEFAULT 'a\0', f FLOAT DEFAULT 1234567, g FLOAT DEFAULT 0.1, "
        "b VARBINARY(2) DEFAULT x'ff00', u BIGINT UNSIGNED DEFAULT 18446744073709551615, i BIT(3) DEFAULT 5, "
        "e ENUM('x') DEFAULT 'x', UNIQUE KEY k (u, (LOWER(a))), FULLTEXT (a))",
        "CREATE SEQUENCE s",
    )
    assert export(importer, tmp_path / "x.sqlite") == 0
    told = capfd.readouterr().err
    assert all(each in told for each in ("unique index k", "FULLTEXT", "ENUM members")) and "foreign key" not in told
    with closing(apsw.Connection(str(tmp_path / "x.sqlite"))) as file:
        rows = list(file.execute("INSERT INTO t DEFAULT VALUES; INSERT INTO t (a) VALUES ('b'); SELECT * FROM t"))
    assert rows[0] == ("a\\b\n'😀", "a\0", 1234567, 0.1, b"\xff\0", "18446744073709551615", 5, "x")


def test_sqlite_import(importer: Importer) -> None:
    script = """
        CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, c CHAR(3) DEFAULT 'a ', z CHAR(3), v VARBINARY(5) DEFAULT x'ff',
          r DEFAULT '007', k DATETIME DEFAULT 0, n INT DEFAULT '7', y YEAR, j JSON, b TEXT, s TIMESTAMP);
        INSERT INTO t VALUES (0, 'x', 'a' || char(0) || ' ', x'01', 1, NULL, 1, 2024, '{}', x'41', '2024-01-31 10:00:00');
        INSERT INTO t (id, c, r, k) VALUES (-1, 'x', 1, NULL);
        UPDATE sqlite_sequence SET seq = 50;
    """
    importer.clear()
    outcome = importer.run(sqlite_file(importer, script))
    assert {note.partition(":")[0] for note in outcome.told.splitlines()} == {f"t.{name}" for name in "rkyjbs"}
    assert outcome.types[3] == "VARBINARY(5)"
    importer.db.execute("INSERT INTO t () VALUES ()")
    rows = importer.texts("SELECT id, c, z, HEX(v) FROM t WHERE id >= 0 ORDER BY id")
    assert rows == [("0", "x", "a\0 ", "01"), ("51", "a ", None, "FF")]


TIMES = [
    "2024-07-01 12:00:00.25", "2024-11-03 05:30:00.00", "2024-11-03 06:30:00.50", "2024-11-03 07:00:00.00",
    "2024-03-10 07:00:00.00", "1970-01-01 00:00:01.00", "2038-01-19 03:14:07.00", "0000-00-00 00:00:00.00", None,
]  # fmt: skip


@pytest.mark.parametrize(("zone", "noon"), [("+05:30", "17:30:00"), ("America/New_York", "08:00:00")])
def test_defaults_and_triggers_use_the_servers_zone(zone: str, noon: str, importer: Importer) -> None:
    """An import into an existing table reads TIMESTAMP values as UTC, and runs defaults and triggers in the server's zone."""
    importer.clear(
        "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP(2) NULL, made DATETIME DEFAULT NOW(), clock TIME)",
        "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.clock = TIME(NEW.ts)",
        f"SET GLOBAL time_zone = '{zone}'",
        "SET time_zone = '+00:00'",
    )
    outcome = importer.run(importer.file("t.csv", "id,ts\n" + "".join(f"{n},{ts or ''}\n" for n, ts in enumerate(TIMES))))
    assert ("fixed offset" in outcome.told) == ("/" in zone), outcome.told
    for outside in ("1969-12-31 23:00:00", "2038-01-19 04:00:00"):
        assert importer.run(importer.file("t.csv", f"id,ts\n99,{outside}\n"), "--add").refused
    age = f"ABS(TIMESTAMPDIFF(MINUTE, made, CONVERT_TZ(NOW(), '+00:00', '{zone}')))"
    assert importer.texts(f"SELECT ts, {age} < 10 FROM t ORDER BY id") == [(ts, "1") for ts in TIMES]
    assert importer.texts("SELECT clock FROM t WHERE id = 0") == [(noon,)]
