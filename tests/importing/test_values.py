"""Type inference for a single imported value."""

from __future__ import annotations

import io
import re
import sqlite3
import zipfile
from contextlib import closing
from datetime import datetime
from pathlib import Path

import openpyxl
import pytest
from openpyxl import Workbook

from fauna.cli import main
from fauna.importing.files import dates, encodings, numbers
from tests.importing.importer import Importer, Outcome


@pytest.mark.parametrize(
    ("value", "point", "comma"),
    [
        ("12", "12", "12"),
        ("-3.5", "-3.5", None),
        ("1,234", "1234", "1.234"),
        ("1.234", "1.234", "1234"),
        ("0.123", "0.123", None),
        ("1.234.567,89", None, "1234567.89"),
        ("1,234,567.89", "1234567.89", None),
        ("1\xa0234,5", None, "1234.5"),
        ("1'234.50", "1234.50", None),
        ("1.25E+01", "12.5", None),
        ("(12.5)", "-12.5", None),
        ("12.5-", "-12.5", None),
        ("\u2212" + "3", "-3", "-3"),
        ("\uff11\uff12", "12", "12"),
        ("$5", "5", "5"),
        ("-$5", "-5", "-5"),
        ("12 kg", "12", "12"),
        ("007", None, None),
        ("A12", None, None),
        ("1,2,3", None, None),
        ("12,34.5", None, None),
    ],
)
def test_numbers(value: str, point: str | None, comma: str | None) -> None:
    for mark, expected in ((".", point), (",", comma)):
        if expected is None:
            with pytest.raises(ValueError):
                numbers.number(value, mark)
        else:
            assert numbers.number(value, mark) == expected


@pytest.mark.parametrize(
    ("value", "readings"),
    [
        ("2024-01-31", {"": "2024-01-31"}),
        ("31/01/2024", {"dmy": "2024-01-31"}),
        ("1/31/2024 1:30 PM", {"mdy": "2024-01-31 13:30:00"}),
        ("01/02/2024", {"dmy": "2024-02-01", "mdy": "2024-01-02"}),
        ("01.02.2024", {"dmy": "2024-02-01", "mdy": "2024-01-02"}),
        ("01/02/03", {"dmy": "2003-02-01", "mdy": "2003-01-02", "ymd": "2001-02-03"}),
        ("31 Jan 2024", {"": "2024-01-31"}),
        ("January 31st, 2024", {"": "2024-01-31"}),
        ("2024\u5e741\u670831\u65e5", {"": "2024-01-31"}),
        ("2024-01-31T23:30:00-05:00", {"": "2024-02-01 04:30:00"}),
        ("2024-01-31 12:00 AM", {"": "2024-01-31 00:00:00"}),
    ],
)
def test_dates(value: str, readings: dict[str, str]) -> None:
    found = dates.moment(value)
    assert found is not None and {order: found.literal(order) for order in found.orders} == readings


@pytest.mark.parametrize(
    "value", ["2024-02-30", "31/31/2024", "5 Foo 2024", "2024-01-31 25:00", "1-2", "version 2", "2024-01-31 13:00 PM"]
)
def test_no_dates(value: str) -> None:
    assert dates.moment(value) is None


@pytest.mark.parametrize(
    ("codec", "text"),
    [
        ("cp1252", "J\u00fcrgen M\u00fcller,K\u00f6ln\nAna\u00efs,Gen\u00e8ve"),
        ("cp1252", "2;caf\u00e9"),
        ("cp1252", "It\u2019s,don\u2019t"),
        ("cp1252", "\u201cGr\u00f6\u00dfe\u201d,5 m\u00b2,20 \u00b0C,3 \u20ac"),
        ("cp1250", "\u0141ukasz \u017bak,\u0141\u00f3d\u017a\n\u015awi\u0119ty,Gda\u0144sk"),
        ("cp1251", "\u0418\u0432\u0430\u043d \u041f\u0435\u0442\u0440\u043e\u0432,\u041c\u043e\u0441\u043a\u0432\u0430"),
        ("gb18030", "1,\u4e2d\u6587"),
        ("big5", "\u5f35\u4e09,\u81fa\u5317"),
        ("cp932", "\u5c71\u7530\u592a\u90ce,\u6771\u4eac\n\u30b9\u30ba\u30ad,\u5927\u962a"),
        ("cp949", "\uae40\ucca0\uc218,\uc11c\uc6b8\n\ubc15\uc601\ud76c,\ubd80\uc0b0"),
    ],
)
def test_character_sets(codec: str, text: str) -> None:
    found, _ = encodings.readings(text.encode(codec))
    assert text.encode(codec).decode(found[0]) == text


# Values that a server or a workbook library would change silently are kept, reported or refused.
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
        ("01.02.2024", [], None, "--dates dmy"),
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
    import_sheet(importer, [(1299.5, f"#,##0.00 {unit}"), (450, f"0.0 {unit}")])
    assert importer.texts("SELECT v FROM x.t") == [("1299.5",), ("450.0",)]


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
    assert not importer.run(importer.file("t.csv", "\n".join(["line", *values])), "--header").refused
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
        (("<v>7</v>", '<f t="array" ref="B2:B3">A2:A3</f><v>7</v>'), "={A2:A3}"),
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


# A value or name that is stored with another text is reported, and a refusal says what remains.
def export(importer: Importer, *options: str) -> int:
    return main(["export", "--path", str(importer.directory / "data"), "-D", "x", *options])


@pytest.mark.parametrize(
    ("sql_type", "cell", "stored", "told"),
    [
        ("", "2024.1.2", "2024.1.2", "may be versions"),
        ("", "2024.01.02", "2024-01-02", ""),
        ("", "1,234,567", "1234567", ""),
        ("", "1.23456789012345E+018", "1234567890123450000", "may have shortened"),
        ("", "(45%)", "-45", "'%' is removed"),
        ("DATE", "20240131", "2024-01-31", ""),
        ("DATETIME", "45292,125", "2024-01-01 03:00:00", "date serials"),
        ("DATETIME", "2024-01-31T10:00:00.000", "2024-01-31 10:00:00", ""),
        ("INET6", "0:0::1", "::1", ""),
        ("FLOAT", "1234567.12", "1234570", ""),
        ("FLOAT", "0.1", "0.1", ""),
        ("DOUBLE", "0.10000000000000001", "0.1", ""),
        ("DOUBLE", "5.", "5", ""),
        ("DOUBLE", "1.50", "1.5", ""),
        ("ENUM('red')", "RED", "red", ""),
        ("SET('a','b')", "b,a,a", "a,b", ""),
        ("SET('a','b')", "a,b", "a,b", ""),
    ],
)
def test_cells(importer: Importer, sql_type: str, cell: str, stored: str, told: str) -> None:
    importer.clear(*[f"CREATE TABLE t (k TEXT, v {sql_type})"] * bool(sql_type))
    outcome = importer.run(importer.file("t.csv", f"k;v\nx;{cell}\n"))
    assert told in outcome.told if told else not outcome.told
    assert importer.texts() == [("x", stored)]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("n,2024-01-01\na,1\nb,2\nc,3\n", "--header reads"),
        ("a,b\n1,2\na,b\n3,4\n", ": 1 of its rows"),
        ("a,d\nx,31.01.24\ny,29.02.00\n", "2024-01-31 or a code"),
    ],
)
def test_refusals(importer: Importer, text: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(importer.file("t.csv", text)).told


def test_json_values(importer: Importer, capfd: pytest.CaptureFixture[str]) -> None:
    importer.clear("CREATE TABLE t (j JSON NOT NULL)")
    assert "stored as 'null'" in importer.run(importer.file("t.json", '[{"j": null}]')).told
    assert importer.texts() == [("null",)]
    export(importer, "--query", "SELECT JSON_OBJECT('a', 1) j", "--format", "json")
    assert "may be JSON" in capfd.readouterr().err


def test_unusual_delimiters(importer: Importer) -> None:
    importer.clear()
    assert [export(importer, "--query", "SELECT NULL a, NULL b", "--delimiter", each) for each in "\\N;"] == [1, 1, 0]
    importer.run(importer.file("t.csv", 'a b c\nx  ""\n'), "--delimiter", " ", "--header")
    assert importer.texts() == [("x", None, "")]


def test_auto_increment_survives_sqlite(importer: Importer, tmp_path: Path) -> None:
    importer.clear("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)", "INSERT INTO t VALUES (41)", "DELETE FROM t")
    export(importer, "-o", str(tmp_path / "t.db"))
    importer.clear()
    importer.run(tmp_path / "t.db")
    importer.db.execute("INSERT INTO x.t VALUES (NULL)")
    assert importer.texts() == [("42",)]


def test_a_directory_with_skipped_rows(importer: Importer, tmp_path: Path) -> None:
    importer.clear(
        "CREATE TABLE p (id INT PRIMARY KEY)", "CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id))",
        "INSERT INTO p VALUES (1), (2)", "INSERT INTO c VALUES (1), (2), (NULL)",
    )  # fmt: skip
    export(importer, "-o", f"{tmp_path}/")
    told = importer.run(tmp_path, "--add", "--skip-bad").told
    assert "x.c already exists" in told and "--skip-bad" not in told
    (tmp_path / "p.csv").write_bytes(b"id\r\n1\r\nx\r\n")
    importer.clear()
    assert "c: p has no parent row for 1 of" in importer.run(tmp_path, "--skip-bad").told


def test_a_character_set_needs_evidence(importer: Importer) -> None:
    importer.clear()
    for cell in ("µg", "20°C", "Åsa", "£5"):
        outcome = importer.run(importer.file("t.csv", f"k,v\n1,{cell}\n".encode("cp1252")))
        assert outcome.refused and f"--encoding cp1252 reads '1,{cell}'" in outcome.told
    importer.run(importer.file("t.csv", "id,city\n1,שלום ירושלים חיפה\n".encode("cp1255")))
    assert importer.texts() == [("1", "שלום ירושלים חיפה")]


def test_a_lone_surrogate_is_refused(importer: Importer) -> None:
    importer.clear()
    assert importer.run(importer.file("t.csv", "id,v\n1,+2AA-\n"), "--encoding", "utf-7").refused


def test_the_sequence_option_of_a_table_warns(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT) SEQUENCE=1")
    assert [row[:2] for row in importer.texts("SHOW WARNINGS")] == [("Warning", "1235")]


def test_a_damaged_name_in_a_zip_archive_is_refused(importer: Importer) -> None:
    with zipfile.ZipFile(path := importer.file("t.zip"), "w") as archive:
        archive.writestr("é.csv", "a,b\n1,2\n")
    path.write_bytes(path.read_bytes().replace("é".encode(), b"\xff\xff", 1))
    assert importer.run(path).refused


def test_an_export_ignores_a_database_whose_name_differs_in_case(importer: Importer, tmp_path: Path) -> None:
    importer.clear(
        "CREATE TABLE t SELECT 1 AS n", "CREATE DATABASE X", "CREATE TABLE X.t (stranger INT)",
        "CREATE TRIGGER X.stranger AFTER INSERT ON X.t FOR EACH ROW DO 1", "CREATE TRIGGER own AFTER INSERT ON t FOR EACH ROW DO 1",
        "CREATE EVENT X.stranger ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1",
    )  # fmt: skip
    code = export(importer, "-o", str(tmp_path / "x.sql"))
    importer.db.execute("DROP DATABASE X")
    assert code == 0 and "`own`" in (text := (tmp_path / "x.sql").read_text()) and "stranger" not in text


def test_a_row_that_an_unquoted_delimiter_may_have_shifted_is_reported(importer: Importer) -> None:
    importer.clear()
    assert (
        "laptop | 1 | 299"
        in importer.run(importer.file("t.csv", "item,price,comment\npen,5,ok\nlaptop,1,299,\nbook,12,x\n")).told
    )


def test_code_fences_are_reported(importer: Importer) -> None:
    importer.clear()
    assert "code fences" in importer.run(importer.file("t.csv", "```csv\na,b\n1,2\n3,4\n```\n")).told
    assert importer.texts() == [("1", "2"), ("3", "4")]


def test_commas_in_a_single_column_of_a_tsv_file_are_text(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.tsv", "name\nDoe, J\nRoe, K\nPoe\n"))
    assert importer.texts() == [("Doe, J",), ("Roe, K",), ("Poe",)]


@pytest.mark.parametrize("encoding", ["utf-8", "latin1", "utf-16"])
def test_text_in_a_binary_column_is_utf8(importer: Importer, encoding: str) -> None:
    importer.clear("CREATE TABLE t (a INT, b BLOB)")
    importer.run(importer.file("t.csv", "a,b\n1,ÿ\n".encode(encoding)), "--encoding", encoding)
    assert importer.texts("SELECT HEX(b) FROM x.t") == [("C3BF",)]


def test_a_header_that_is_shorter_than_its_rows_is_reported(importer: Importer) -> None:
    importer.clear()
    assert "row labels" in importer.run(importer.file("t.csv", "price,qty\n0,10,5\n1,20,6\n"), "--header-line", "1").told


@pytest.mark.parametrize(
    ("cells", "is_reported"),
    [
        (['"Heroes"', '5" disk'], True),
        (['say "hi"', '"Heroes"'], True),
        (['"5"" disk"', '"a"'], False),
        (['5" disk', "a"], False),
    ],
)
def test_quotes_that_may_be_text_are_reported(importer: Importer, cells: list[str], is_reported: bool) -> None:
    importer.clear()
    told = importer.run(importer.file("t.tsv", "id\tv\n" + "".join(f"1\t{cell}\n" for cell in cells))).told
    assert ("--no-quotes" in told) == is_reported


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("lines", [("город", "Москва", "Казань"), ("都市", "東京", "大阪")])
def test_utf16_without_a_byte_order_mark(importer: Importer, encoding: str, lines: tuple[str, ...]) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "\n".join(lines).encode(encoding)), "--header")
    assert importer.texts() == [(line,) for line in lines[1:]]


def test_narrower_rows_are_not_skipped_as_titles(importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "n,v\n" + "1,2\n" * 12 + "1,2,3\n" * 40))
    assert outcome.refused and "--skip-lines 1-13" in outcome.told


def test_an_exact_column_name_wins_and_joined_digits_are_reported(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (price INT, q11 INT, q2_1 INT)")
    told = importer.run(importer.file("t.csv", "price %,price,q1_1,q2 1\n1,2,3,4\n")).told
    assert "does not have them: price %" in told and "'q1_1' is imported into 'q11'" in told and "q2" not in told
    assert importer.texts() == [("2", "3", "4")]


def test_the_closest_column_name_wins_and_an_ambiguous_one_stops(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (q1_11 INT, q11_1 INT, unit_price INT, `unit_price_%` INT)")
    assert importer.run(importer.file("t.csv", "q111,unit price\n1,2\n")).refused
    importer.run(importer.file("t.csv", "q1 11,unit price\n1,2\n"))
    assert importer.texts() == [("1", None, "2", None)]


def test_dates_that_are_equal_in_every_order_need_no_option(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "k;v\nx;01/01/2024\ny;02/02/2025\n"))
    assert importer.texts() == [("x", "2024-01-01"), ("y", "2025-02-02")]
    importer.clear()
    assert "line 3: 01/02/2024 can be" in importer.run(importer.file("t.csv", "k;v\nx;01/01/2024\ny;01/02/2024\n")).told


def test_a_group_of_thousands_has_no_trailing_zeros(importer: Importer) -> None:
    importer.clear()
    assert "trailing zeros" not in importer.run(importer.file("t.csv", "k;v\nx;2,500\ny;3.5\n")).told
    assert importer.texts() == [("x", "2500.0"), ("y", "3.5")]


@pytest.mark.parametrize(
    "content",
    [
        *(f"Bob,{cell}\nAl,85\nCy,70\n" for cell in ("1990", "n/a", "", "\\N", "inf")),
        *(f"x,{cell}\ny,{cell}\nz,{cell}\n" for cell in ("10.0.0.1", "2024-01", "1 23")),
        "Ann,Rome\nBob,Oslo\nCy,Bern\n",
    ],
)
def test_a_header_that_may_be_a_row_stops_the_import(importer: Importer, content: str) -> None:
    importer.clear()
    outcome = importer.run(path := importer.file("t.csv", content))
    assert outcome.refused and "--header or --no-header" in outcome.told
    assert not importer.run(path, "--no-header", "--type=column_2=text").refused and len(importer.texts()) == 3


@pytest.mark.parametrize(
    ("content", "option"), [("name,city\nAnn,Rome", "--add"), ("Name,Mail\nAnn,a@b", "--add"), ("A,B\nX,Y", "--type=b=text")]
)
def test_a_header_above_text_that_is_certain(importer: Importer, content: str, option: str) -> None:
    importer.clear()
    assert not importer.run(importer.file("t.csv", content), option).refused and len(importer.texts()) == 1


def test_a_refusal_names_the_convention_that_was_given(importer: Importer) -> None:
    importer.clear()
    assert "mark of --decimal" in importer.run(importer.file("t.csv", "a;b\n1.5;2\n1.234,5;3\n"), "--decimal", ",").told


def test_the_exact_spelling_of_a_name_takes_precedence(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (name TEXT)")
    assert "'Name' is name_2" in importer.run(importer.file("t.csv", "Name,name\nwrong,right\n")).told
    assert importer.texts() == [("right",)]


def test_an_unnamed_last_column_with_a_late_value(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "a,b,\n" + "1,2,\n" * 300 + "3,4,x\n"))
    assert importer.texts()[-1] == ("3", "4", "x")


def test_html_is_refused(importer: Importer) -> None:
    importer.clear()
    assert "HTML" in importer.run(importer.file("t.xls", "<html><table><tr><td>1,2</td></tr></table>")).told


def test_an_export_to_sqlite_omits_a_foreign_key_to_another_database(importer: Importer, capfd) -> None:
    importer.clear(
        "CREATE DATABASE elsewhere", "CREATE TABLE elsewhere.p (id INT PRIMARY KEY)", "CREATE TABLE p (id INT PRIMARY KEY)",
        "CREATE TABLE t (p INT, FOREIGN KEY (p) REFERENCES elsewhere.p (id) ON DELETE CASCADE)",
    )  # fmt: skip
    path = importer.directory / "keys.sqlite"
    assert export(importer, "-o", str(path)) == 0
    assert "elsewhere.p" in capfd.readouterr().err and b"REFERENCES" not in path.read_bytes()


def test_an_export_of_one_view_keeps_its_definer(importer: Importer, capfd) -> None:
    importer.clear("CREATE DEFINER = ann VIEW v AS SELECT 1 a", "CREATE DEFINER = bob VIEW w AS SELECT 1 a")
    assert export(importer, "v", "--format", "sql") == 0
    script = capfd.readouterr().out
    assert "DEFINER=`ann`@" in script and '-- Definer: ["ann"' in script and "bob" not in script


def test_spaces_around_a_name_are_reported(importer: Importer) -> None:
    importer.clear()
    assert "' EUR'" in importer.run(importer.file("t.csv", "Price, EUR\n1,5\n2,25\n")).told


def test_type_is_not_recommended_for_an_existing_column(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (v DATE)")
    told = importer.run(importer.file("t.csv", "v\n01/02/03\n")).told
    assert "--dates" in told and "--type" not in told


def test_mysqls_name_of_utf8(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "v\né\n"), "--encoding", "utf8mb4", "--header")
    assert importer.texts() == [("é",)]


def test_a_decimal_comma_is_not_taken_for_the_delimiter(importer: Importer) -> None:
    importer.clear()
    path = importer.file("t.csv", "1,50\n2,05\n")
    assert "--delimiter ';'" in importer.run(path, "--decimal", ",").told
    importer.run(path, "--decimal", ",", "--delimiter", ";")
    assert importer.texts() == [("1.50",), ("2.05",)]


def test_a_euro_sign_of_latin_9_stops_the_import(importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "id,v\n1,Köln\n2,München\n3,5 €\n".encode("iso8859_15")))
    assert outcome.refused and "iso8859_15 reads '3,5 €'" in outcome.told


def test_a_first_row_of_null_markers_is_data(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "country,risk\nNA,None\nDE,Low\n"))
    assert importer.texts() == [("NA", "None"), ("DE", "Low")]


@pytest.mark.parametrize("name", ["t.csv", "t.sql"])
@pytest.mark.parametrize(("actual", "note"), [("cp1252", "--encoding cp1252"), ("utf-8", "may be UTF-8")])
def test_a_given_encoding_that_does_not_fit(importer: Importer, name: str, actual: str, note: str) -> None:
    importer.clear()
    text = "k,v\n1,a €\n" if name == "t.csv" else "CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('a €');"
    assert note in importer.run(importer.file(name, text.encode(actual)), "--encoding", "latin1").told


@pytest.mark.parametrize("cell", ["1,234", "1.234", "1,234 kg"])
@pytest.mark.parametrize("spaced", ["  {}", "{}\t", " " * 40 + "{} "])
def test_spaces_do_not_hide_an_ambiguous_number(importer: Importer, cell: str, spaced: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", f'k;v\nx;"{spaced.format(cell)}"\n'), "--type", "v=DOUBLE")
    assert outcome.refused and "choose the decimal mark" in outcome.told


def test_a_decimal_point_that_few_values_decide(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "k;v\na;1.234\nb;5.001\nc;1.5\n"))
    assert [value for _, value in importer.texts()] == ["1.234", "5.001", "1.500"]


@pytest.mark.parametrize(("first", "stored"), [("1970", "2045 2005 2000 0000 1999"), ("1901", "1945 1905 2000 0000 1999")])
def test_two_digit_years_in_a_year_column(importer: Importer, first: str, stored: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "v\n45\n05\n00\n0000\n1999\n"), "--type", "v=YEAR", "--first-year", first)
    assert [year for (year,) in importer.texts()] == stored.split() and f"45 as {stored[:4]}" in outcome.told


def test_one_long_row_in_a_file_without_a_header(importer: Importer) -> None:
    importer.clear()
    assert "line 3" in importer.run(importer.file("t.csv", "1;2\n3;4\n5;6;7\n"), "--skip-bad").told
    assert importer.texts() == [("1", "2"), ("3", "4")]


def test_spaces_around_cells_can_be_kept(importer: Importer) -> None:
    rows = [(str(number), f"{' ' * (number % 3)}a{' ' * (number % 5 == 0)}") for number in range(1000)]
    importer.clear()
    importer.run(importer.file("t.csv", "".join(f"{','.join(row)}\n" for row in [("id", "name"), *rows])), "--keep-spaces")
    assert importer.texts("SELECT * FROM x.t ORDER BY id") == rows


def test_trailing_blank_lines_of_one_column_with_a_quoted_delimiter(importer: Importer) -> None:
    importer.clear()
    assert "empty rows are left out (line 3: '' and 1 more)" in importer.run(importer.file("t.csv", 'name\n"Doe, J"\n\n\n')).told


@pytest.mark.parametrize(
    ("cells", "stored", "told"),
    [
        ("1 234,5|1 234|12", "1234.5|1234.0|12.0", ""),
        ("555 123 456|555 123 457", "555 123 456|555 123 457", "phone numbers"),
        ("$ 5.00|$ -|$ (6.00)", "5.00|0.00|-6.00", "'$' is removed"),
        ("R$ 5,50|R$ 6,00", "5.50|6.00", "'R$' is removed"),
        ("-0|1,234,567", "0|1234567", ""),
        ("a\0b|c", "a\0b|c", ""),
    ],
)
def test_columns(importer: Importer, cells: str, stored: str, told: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "k;v\n" + "".join(f"a;{cell}\n" for cell in cells.split("|"))), "--header")
    assert [value for _, value in importer.texts()] == stored.split("|") and told in outcome.told


def test_a_sheet_without_a_header_whose_last_column_is_empty(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT, b INT, c INT)")
    book = openpyxl.Workbook()
    book.active.append([1, 2, None])
    book.save(importer.directory / "t.xlsx")
    assert "read as empty" in importer.run(importer.directory / "t.xlsx", "--no-header").told
    assert importer.texts() == [("1", "2", None)]


def test_an_emoji_counts_twice_in_a_workbook_cell(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (v LONGTEXT)", "INSERT INTO t VALUES (REPEAT('😀', 20000))")
    assert export(importer, "t", "-o", str(importer.directory / "long.xlsx")) == 1


def test_quoted_empty_strings_differ_from_null_even_if_all_text_is_quoted(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", '"a","b"\n"x",""\n"y",\n"",""\n'), "--header")
    assert importer.texts() == [("x", ""), ("y", None), ("", "")]


def test_an_empty_page_of_json_rows(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT)")
    outcome = importer.run(importer.file("t.json", '{"data": [], "total": 0}'), "--rows", "data")
    assert not outcome.refused and "total" in outcome.told and not importer.texts()


@pytest.mark.parametrize("valid", [1, 9000])
def test_the_line_of_an_invalid_byte(importer: Importer, valid: int) -> None:
    importer.clear()
    path = importer.directory / "t.csv"
    path.write_bytes(b"k,v\n" + "1,é\n".encode() * valid + b"2,\xff\n")
    assert f"line {valid + 2}: the text is not utf-8" in importer.run(path, "--encoding", "utf-8").told


@pytest.mark.parametrize(("content", "stored"), [('"a","b"\n"x",""\n', None), ('"a,1","b,1"\n"x,y",""\n', "")])
def test_only_a_writer_that_quotes_plain_words_writes_null_as_an_empty_string(importer: Importer, content, stored) -> None:
    importer.clear()
    assert ("is read as NULL" in importer.run(importer.file("t.csv", content), "--header").told) == (stored is None)
    assert importer.texts()[0][1] == stored


@pytest.mark.parametrize("columns", ["column_2 INT, column_1 INT", "column_1 INT, a INT"])
def test_generated_names_do_not_prevent_matching_by_position(importer: Importer, columns: str) -> None:
    importer.clear(f"CREATE TABLE t ({columns})")
    assert "by position" in importer.run(importer.file("t.csv", "1,2\n"), "--no-header").told
    assert importer.texts() == [("1", "2")]


def test_an_exported_directory_whose_only_column_is_named_like_a_comment(importer: Importer, tmp_path: Path) -> None:
    importer.clear("CREATE TABLE t (`# a` INT)", "INSERT INTO t VALUES (1), (2)")
    assert export(importer, "-o", f"{tmp_path}/out/") == 0
    importer.clear()
    assert main(["import", str(tmp_path / "out"), "--path", str(importer.directory / "data"), "--into", "x"]) == 0
    assert importer.texts() == [("1",), ("2",)]


def test_short_rows_at_the_start_of_a_file_without_a_header(importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "1,2\n" * 9 + "1,2,3\n" * 20), "--no-header")
    assert outcome.refused and "--skip-lines 1-9" in outcome.told


def test_names_that_differ_only_beyond_the_length_limit(importer: Importer) -> None:
    importer.clear()
    path = importer.file("t.csv", f"{'q' * 64}a,{'q' * 64}b\n1,2\n")
    assert "check that order" not in importer.run(path).told
    assert "check that order" in importer.run(path, "--add").told
