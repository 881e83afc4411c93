"""Values that a server or a workbook library would change silently are kept, reported or refused."""

from __future__ import annotations

import io
import re
import sqlite3
import zipfile
from contextlib import closing
from datetime import datetime
from pathlib import Path

import pytest
from openpyxl import Workbook

from fauna.cli import main
from tests.importing.importer import Importer, Outcome


@pytest.mark.parametrize(
    ("cell", "options", "stored", "told"),
    [
        ("", ["--type", "v=TIMESTAMP NOT NULL"], None, "the current time"),
        ("", ["--type", "v=TIMESTAMP", "--primary-key", "v"], None, "the current time"),
        ("", ["--type", "v=SERIAL"], "1", "AUTO_INCREMENT"),
        ("2.75", ["--type", "v=INT8", "--type", "k=skip", "--primary-key", "id=auto"], "3", "rounded"),
        ("1.234", ["--type", "v=FLOAT8"], None, "--decimal"),
        ('"a "', ["--type", "v=NCHAR(3)"], "a", "rounded or cut"),
        ('"abc\t"', ["--type", "v=VARCHAR(3)"], "abc", "rounded or cut"),
        ('"abc\n"', ["--type", "v=CHAR(3)"], "abc", "rounded or cut"),
        ("1234567.89", ["--type", "v=FLOAT(12,2)"], "1234567.88", "rounded or cut"),
        ("12345678901234567.89", ["--type", "v=DOUBLE(20,2)"], "12345678901234568.00", "rounded or cut"),
        ("-1", ["--type", "v=BIT(64)"], None, "no such value"),
        ("0x65", ["--type", "v=BIT(8)"], b"e", ""),
        ("true", ["--type", "v=YEAR"], "2001", "rounded or cut"),
        ("0000-01-01", ["--type", "v=DATE"], "0000-01-01", ""),
        ("é", ["--type", "v=ENUM('e')"], None, "no such value"),
        ("+1", ["--type", "v=ENUM('e')"], None, "no such value"),
        ("B,it's", ["--type", "v=SET('it''s','b')"], "it's,b", ""),
        ("01.02.2024", [], "2024-02-01", "day, month, year"),
        ("24-Jan-31", ["--dates", "ymd"], "2024-01-31", "two-digit"),
        ("2024-01-01 14:00-16:00", [], "2024-01-01 14:00-16:00", ""),
        ("2024-01-01 14:00+05:99", [], "2024-01-01 14:00+05:99", ""),
        ("1.23457E+15", [], "1234570000000000", "shortened"),
    ],
)
def test_csv_cells(cell: str, options: list[str], stored: str | bytes | None, told: str, importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", f"k;v\n1;{cell}\n"), *options)
    assert told in outcome.told
    if stored is None:
        assert outcome.refused and not importer.texts("SHOW TABLES")
    else:
        assert importer.texts("SELECT v FROM t") == [(stored,)]


def test_names_that_differ(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (`price $` INT, `काम` INT)")
    assert importer.run(importer.file("t.csv", "price $,कम\n1,2\n")).refused
    assert "'price €' is imported into 'price $'" in importer.run(importer.file("t.csv", "price €,काम\n1,2\n")).told


def test_absent_and_duplicate_json_members(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT, b INT DEFAULT 7)")
    told = importer.run(importer.file("t.json", '{"data": [{"a": 0}], "data": [{"a": 1}, {"b": 2}]}')).told
    assert "duplicate member 'data'" in told and "b: empty cells get NULL" in told and "a: empty" not in told


def import_sheet(
    importer: Importer, cells: list[tuple[float, str]], *, mac: bool = False, edit: tuple[str, str] = ("", "")
) -> Outcome:
    """Import numbers with their formats, after applying the substitution `edit` to the workbook's XML."""
    book, saved, path = Workbook(), io.BytesIO(), importer.file("t.xlsx")
    if mac:
        book.epoch = datetime(1904, 1, 1)
    book.active.append(["k", "v"])
    for row, (value, number_format) in enumerate(cells, 2):
        book.active.append([row, value])
        book.active.cell(row, 2).number_format = number_format
    book.save(saved)
    with zipfile.ZipFile(saved) as old, zipfile.ZipFile(path, "w") as new:
        for name in old.namelist():
            new.writestr(name, re.sub(*edit, old.read(name).decode()))
    importer.clear()
    return importer.run(path)


@pytest.mark.parametrize(
    ("value", "number_format", "mac", "stored"),
    [
        (-0.25, "h:mm", True, "-06:00:00"),
        (-1.25, "h:mm", False, "-30:00:00"),
        (0, "yyyy-mm-dd", True, "1904-01-01"),
        (0, "yyyy-mm-dd", False, "0"),
        (59, "yyyy-mm-dd", False, "1900-02-28"),
        (60, "yyyy-mm-dd", False, "60"),
        (61, "yyyy-mm-dd", False, "1900-03-01"),
        (20240131, "yyyy-mm-dd", False, "20240131"),
    ],
)
def test_serial_dates(value: float, number_format: str, mac: bool, stored: str, importer: Importer) -> None:
    told = import_sheet(importer, [(value, number_format)], mac=mac).told
    assert importer.texts() == [("2", stored)] and ("outside the calendar" in told) == stored.isdigit()


def test_iso_dates_keep_their_zone_and_digits(importer: Importer) -> None:
    import_sheet(importer, [(7, "0")], edit=('t="n"><v>7', 't="d"><v>2024-01-01T10:00:00.123456+02:00'))
    assert importer.texts() == [("2", "2024-01-01 08:00:00.123456")]


def test_cells_and_rows_out_of_order(importer: Importer) -> None:
    cells = [(7, "0"), (8, "0")]
    import_sheet(importer, cells, edit=('(<c r="A2".*?</c>)(<c r="B2".*?</c>)', r"\2\1"))
    assert importer.texts() == [("2", "7"), ("3", "8")]
    assert "row 3 is stored after row 4" in import_sheet(importer, cells, edit=('<row r="2"', '<row r="4"')).told
    assert import_sheet(importer, cells, edit=('r="B2"', 'r="A2"')).refused


def test_units_written_with_backslashes(importer: Importer) -> None:
    assert "g after kg" in import_sheet(importer, [(1, r"0\ \k\g"), (2, r"0\ \g")]).told


def test_sqlite_definitions(importer: Importer) -> None:
    path = importer.file("t.sqlite")
    with closing(sqlite3.connect(path)) as file:
        file.executescript(
            "CREATE TABLE t (a INT UNIQUE ON CONFLICT REPLACE, b DATETIME(3), c TIME(1), d DECIMAL(5,1) DEFAULT 1.25, "
            "e DATETIME DEFAULT '2024-01-01 10:00:00.5', f INT DEFAULT .5);"
            "INSERT INTO t VALUES (1.5, '2024-01-01 10:00:00.123', '10:00:00.25', 1, NULL, 1)"
        )
    importer.clear()
    outcome = importer.run(path, "--into", "x")
    assert outcome.types[:3] == ["DOUBLE", "DATETIME(3)", "TIME(6)"]
    for note in ("ON CONFLICT REPLACE", "DOUBLE instead of INT", "t.d: its default", "t.e: its default", "t.f: its default"):
        assert note in outcome.told


@pytest.mark.parametrize("unit", ["USD", "SEK", "EUR", "m"])
def test_a_number_with_an_unquoted_unit_is_no_date(unit: str, importer: Importer) -> None:
    outcome = import_sheet(importer, [(1299.5, f"#,##0.00 {unit}"), (450, f"0.0 {unit}")])
    assert unit in outcome.told and importer.texts("SELECT v FROM x.t") == [("1299.5",), ("450.0",)]


def test_the_escapes_of_shared_strings_are_decoded_once(importer: Importer) -> None:
    importer.clear()
    book, saved, path = Workbook(), io.BytesIO(), importer.file("t.xlsx")
    for row in [["k", "v"], [1, "FIRST"], [2, "ax005F_b"]]:
        book.active.append(row)
    book.save(saved)
    with zipfile.ZipFile(saved) as old, zipfile.ZipFile(path, "w") as new:
        for name in old.namelist():
            new.writestr(name, old.read(name).replace(b"FIRST", b"_x005F_x000D_"))
    importer.run(path)
    assert importer.texts("SELECT v FROM t") == [("_x000D_",), ("ax005F_b",)]


@pytest.mark.parametrize(
    ("check", "is_reported"), [("a > 5", True), ("n << 1 < 10", True), ("length(a) < 5 AND a <> '' AND n > 0", False)]
)
def test_a_check_with_another_meaning_than_in_sqlite(
    check: str, is_reported: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with closing(sqlite3.connect(tmp_path / "a.sqlite")) as file:
        file.execute(f"CREATE TABLE t (a TEXT, n INT, CHECK ({check}))")
    assert main(["import", str(tmp_path / "a.sqlite"), "--path", str(tmp_path / "data"), "--into", "a", "--json"]) == 0
    assert ("may accept different rows" in capsys.readouterr().out) == is_reported


@pytest.mark.parametrize("values", [["int x;", "int y;"], ["Dear John,", "how are you"], ["a|", "b;", "c,"]])
def test_the_last_character_of_a_single_column_is_kept(values: list[str], importer: Importer) -> None:
    importer.clear()
    assert not importer.run(importer.file("t.csv", "\n".join(["line", *values]))).refused
    assert importer.texts() == [(value,) for value in values]


@pytest.mark.parametrize(
    ("content", "told"),
    [
        ("k,v\n1,Köln Müller Straße Größe\n2,Düsseldorf über Gießen\n".encode("cp1252") + "3,Köln\n".encode(), "may be UTF-8"),
        (b"v\n1\n2\n\n\n", "empty rows"),
        (b'k,v\n1, "x"\n', "spaces"),
        (b"t.csv".ljust(257, b"\0") + b"ustar\0", "tar archive"),
    ],
)
def test_doubtful_files(content: bytes, told: str, importer: Importer) -> None:
    importer.clear()
    assert told in importer.run(importer.file("t.csv", content)).told


def test_microseconds_of_a_time_of_day_are_reported(importer: Importer) -> None:
    assert "rounded to milliseconds" in import_sheet(importer, [((36_000 + 20e-6) / 86_400, "h:mm:ss")]).told


def test_a_date_before_1900_is_reported(importer: Importer) -> None:
    assert "before 1900" in import_sheet(importer, [(-3530, "yyyy-mm-dd")]).told


@pytest.mark.parametrize(
    ("edit", "told"),
    [
        ((r"schemas.openxmlformats.org/(spreadsheetml|officeDocument)/2006", r"purl.oclc.org/ooxml/\1"), "Strict"),
        (("<v>7</v>", '<f t="array" ref="B2:B3">A2:A3</f><v>7</v>'), "array formula"),
    ],
)
def test_doubtful_workbooks(edit: tuple[str, str], told: str, importer: Importer) -> None:
    assert told in import_sheet(importer, [(7, "0"), (0, "0")], edit=edit).told


def test_an_escaped_surrogate_pair_is_one_character(importer: Importer) -> None:
    import_sheet(importer, [(7, "0")], edit=('t="n"><v>7</v>', 't="inlineStr"><is><t>_xD83D__xDE00_</t></is>'))
    assert importer.texts() == [("2", "😀")]


def test_a_carriage_return_in_an_escaped_file_is_reported(importer: Importer) -> None:
    importer.clear()
    assert "carriage return" in importer.run(importer.file("t.tsv", b"k\tv\n1\ta\r\n"), "--backslashes", "escape").told
