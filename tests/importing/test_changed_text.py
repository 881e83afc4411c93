"""A value or name that is stored with another text is reported, and a refusal says what remains."""

from __future__ import annotations

import zipfile
from pathlib import Path

import pytest
from openpyxl import Workbook
from openpyxl.worksheet.hyperlink import Hyperlink

from fauna.cli import main
from tests.importing.importer import Importer
from tests.importing.test_notations import sqlite_file


def export(importer: Importer, *options: str) -> int:
    return main(["export", "--path", str(importer.directory / "data"), "-D", "x", *options])


@pytest.mark.parametrize(
    ("sql_type", "cell", "stored", "told"),
    [
        ("", "2024.1.2", "2024.1.2", "may be versions"),
        ("", "2024.01.02", "2024-01-02", "'2024.01.02' as 2024-01-02"),
        ("", "1,234,567", "1234567", "another notation"),
        ("", "(45%)", "-45", "'(45%)' is -45"),
        ("DATE", "20240131", "2024-01-31", "another notation"),
        ("DATETIME", "45292,125", "2024-01-01 03:00:00", "date serials"),
        ("DATETIME", "2024-01-31T10:00:00.000", "2024-01-31 10:00:00", ""),
        ("INET6", "0:0::1", "::1", "another notation"),
        ("DOUBLE", "1.50", "1.5", ""),
        ("ENUM('red')", "RED", "red", "another notation"),
        ("SET('a','b')", "b,a,a", "a,b", "another notation"),
        ("SET('a','b')", "a,b", "a,b", ""),
    ],
)
def test_cells(importer: Importer, sql_type: str, cell: str, stored: str, told: str) -> None:
    importer.clear(*[f"CREATE TABLE t (k TEXT, v {sql_type})"] * bool(sql_type))
    outcome = importer.run(importer.file("t.csv", f"k;v\nx;{cell}\n"))
    assert told in outcome.told if told else not outcome.told
    assert importer.texts() == [("x", stored)]


@pytest.mark.parametrize(
    ("text", "told"), [("a,b\n1,2\na,b\n3,4\n", ": 1 of its rows"), ("a,d\nx,31.01.24\ny,29.02.00\n", "2024-01-31 or a code")]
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
    importer.run(importer.file("t.csv", 'a b c\nx  ""\n'), "--delimiter", " ")
    assert importer.texts() == [("x", None, "")]


def test_sqlite_values(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (g REAL, m REAL AS (g*(1+0.14)), n REAL AS (g*0.5), c TIME); INSERT INTO t VALUES (100, '3:45')"
    told = importer.run(sqlite_file(importer, script)).told
    assert "t.m: it is computed" in told and "t.n" not in told and "'3:45' as 03:45:00" in told


def test_sqlite_column_names(importer: Importer) -> None:
    importer.clear()
    script = f"""CREATE TABLE t ("x " INT UNIQUE CHECK ("x " > 0), x INT, {"y" * 70} INT, "" INT, "a  b" INT AS ("x " + 4));
        INSERT INTO t VALUES (1, 2, 3, 4); CREATE VIEW v AS SELECT "x " FROM t; CREATE VIEW broken AS SELECT * FROM gone"""
    outcome = importer.run(sqlite_file(importer, script))
    assert outcome.names == ["x_2", "x", "y" * 64, "column_5", "a  b"], outcome.told
    assert outcome.told.count("renamed") == 3 and "CHECK" not in outcome.told
    assert importer.texts("SELECT * FROM x.t, x.v") == [("1", "2", "3", "4", "5", "1")]


def test_a_failed_sqlite_import_removes_only_its_tables(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT)")
    assert importer.run(sqlite_file(importer, "CREATE TABLE s (a); CREATE TABLE t (a)"), "--add").refused
    assert importer.texts("SHOW TABLES FROM x") == [("t",)]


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


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        (b"<v>7<", b"<v>x<", "the cell A2 has an invalid value"),
        (b'r="A2"', b'r="A2" s="99"', "the cell A2 has a style"),
        (b'"gray125"', b'"x"', "styles are damaged"),
    ],
)
def test_a_damaged_workbook(importer: Importer, tmp_path: Path, old: bytes, new: bytes, told: str) -> None:
    book = Workbook()
    for row in (["a", "b"], [7, 8]):
        book.active.append(row)
    book.save(tmp_path / "good.xlsx")
    with zipfile.ZipFile(tmp_path / "good.xlsx") as good, zipfile.ZipFile(tmp_path / "t.xlsx", "w") as bad:
        for name in good.namelist():
            bad.writestr(name, good.read(name).replace(old, new))
    importer.clear()
    assert told in importer.run(tmp_path / "t.xlsx").told


def test_a_guessed_character_set_is_reported(importer: Importer) -> None:
    importer.clear()
    for cell in ("µg", "20°C", "Åsa", "£5"):
        outcome = importer.run(importer.file("t.csv", f"k,v\n1,{cell}\n".encode("cp1252")))
        assert outcome.refused and f"--encoding cp1252 reads '1,{cell}'" in outcome.told
    assert "--encoding" in importer.run(importer.file("t.csv", "id,city\n1,שלום ירושלים חיפה\n".encode("cp1255"))).told


def test_a_lone_surrogate_is_refused(importer: Importer) -> None:
    importer.clear()
    assert importer.run(importer.file("t.csv", "id,v\n1,+2AA-\n"), "--encoding", "utf-7").refused


def test_a_reference_that_only_sqlite_resolves_is_reported(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE p (k TEXT COLLATE NOCASE PRIMARY KEY); INSERT INTO p VALUES ('ä'), ('Ä'), ('a');
        CREATE TABLE c (k TEXT REFERENCES p); INSERT INTO c VALUES ('A')"""
    assert "no parent row for 1 of its rows" in importer.run(sqlite_file(importer, script)).told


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


def test_the_sequence_option_of_a_table_warns(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT) SEQUENCE=1")
    assert [row[:2] for row in importer.texts("SHOW WARNINGS")] == [("Warning", "1235")]


def test_a_sqlite_file_that_ends_inside_a_page_is_refused(importer: Importer) -> None:
    importer.clear()
    path = sqlite_file(importer, "CREATE TABLE t (n INT); INSERT INTO t VALUES (123456)")
    path.write_bytes(path.read_bytes()[:-1])
    outcome = importer.run(path)
    assert outcome.refused and "truncated" in outcome.told


@pytest.mark.parametrize(("value", "number_format"), [(301234567, r"\+49\ 0"), (5, r"\-0"), ("x", '"Mr "@')])
def test_text_that_a_cell_format_adds_is_reported(importer: Importer, value, number_format: str) -> None:
    importer.clear()
    book = Workbook()
    for row in (["k", "v"], [1, value]):
        book.active.append(row)
    book.active["B2"].number_format = number_format
    book.save(path := importer.file("t.xlsx"))
    assert "column B adds text" in importer.run(path).told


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


@pytest.mark.parametrize("number_format", ["Standaard", "Estándar", "Padrão", "Yleinen", "Allmänt", "Currency", "Comma"])
def test_a_word_is_no_date_format_and_an_empty_chart_sheet_is_skipped(importer: Importer, number_format: str) -> None:
    importer.clear()
    book = Workbook()
    for row in (["k", "v"], [1, 1234.56]):
        book.active.append(row)
    book.active["B2"].number_format = number_format
    book.create_chartsheet("plot")
    book.save(path := importer.file("t.xlsx"))
    assert "'plot'" in importer.run(path).told
    assert importer.texts() == [("1", "1234.56")]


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


def test_a_decimal_has_room_for_a_real_just_below_a_power_of_ten(importer: Importer) -> None:
    importer.clear()
    assert "after the 15th" in importer.run(sqlite_file(importer, "CREATE TABLE t (d DECIMAL); INSERT INTO t VALUES (1e23)")).told
    assert importer.texts() == [(f"{10**23}.00",)]


def test_zones_are_reported_also_when_a_sqlite_column_changes_its_type(importer: Importer) -> None:
    importer.clear()
    told = importer.run(sqlite_file(importer, "CREATE TABLE t (v TIME); INSERT INTO t VALUES ('2024-01-31 10:00:00+02:00')")).told
    assert "to UTC" in told and "instead of TIME" in told


def test_a_damaged_name_in_a_zip_archive_is_refused(importer: Importer) -> None:
    with zipfile.ZipFile(path := importer.file("t.zip"), "w") as archive:
        archive.writestr("é.csv", "a,b\n1,2\n")
    path.write_bytes(path.read_bytes().replace("é".encode(), b"\xff\xff", 1))
    assert importer.run(path).refused


def test_an_infinite_default_and_a_textual_counter_in_a_sqlite_file(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, r REAL DEFAULT 1e999); INSERT INTO t VALUES (1, 2);
        UPDATE sqlite_sequence SET seq = 'x'"""
    assert "its default 1e999" in importer.run(sqlite_file(importer, script)).told
    assert importer.texts() == [("1", "2")]


def test_merging_a_default_and_a_named_database_is_reported(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (n INT); INSERT INTO t VALUES (1); USE other; INSERT INTO t VALUES (9);"
    assert "are merged into x" in importer.run(importer.file("t.sql", script)).told


def test_an_export_ignores_a_database_whose_name_differs_in_case(importer: Importer, tmp_path: Path) -> None:
    importer.clear(
        "CREATE TABLE t SELECT 1 AS n", "CREATE DATABASE X", "CREATE TABLE X.t (stranger INT)",
        "CREATE TRIGGER X.stranger AFTER INSERT ON X.t FOR EACH ROW DO 1", "CREATE TRIGGER own AFTER INSERT ON t FOR EACH ROW DO 1",
        "CREATE EVENT X.stranger ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1",
    )  # fmt: skip
    code = export(importer, "-o", str(tmp_path / "x.sql"))
    importer.db.execute("DROP DATABASE X")
    assert code == 0 and "`own`" in (text := (tmp_path / "x.sql").read_text()) and "stranger" not in text


def test_narrowed_keys_and_date_arithmetic_in_a_sqlite_file_are_reported(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (a VARCHAR(700), b VARCHAR(700), s DATE, e DATE, PRIMARY KEY (a, b), CHECK (e - s <= 1))"
    told = importer.run(sqlite_file(importer, script)).told
    assert "a VARCHAR(384)" in told and "may accept different rows" in told


def test_a_huge_row_number_is_refused(importer: Importer) -> None:
    book = Workbook()
    book.active.append(["a", "b"])
    book.save(valid := importer.file("valid.xlsx"))
    with zipfile.ZipFile(valid) as source, zipfile.ZipFile(path := importer.file("t.xlsx"), "w") as copy:
        for name in source.namelist():
            copy.writestr(name, source.read(name).replace(b'<row r="1"', b'<row r="999999999999"'))
    assert "above the limit" in importer.run(path).told


def test_a_row_that_an_unquoted_delimiter_may_have_shifted_is_reported(importer: Importer) -> None:
    importer.clear()
    assert (
        "laptop | 1 | 299"
        in importer.run(importer.file("t.csv", "item,price,comment\npen,5,ok\nlaptop,1,299,\nbook,12,x\n")).told
    )


@pytest.mark.parametrize("zone", ["+02:00", "CET"])
def test_a_link_to_a_cell_and_an_unquoted_zone_are_reported(importer: Importer, zone: str) -> None:
    importer.clear()
    book = Workbook()
    for row in (["k", "v"], ["go", 45292.5]):
        book.active.append(row)
    book.active["A2"].hyperlink = Hyperlink("A2", location="Sheet!A1")
    book.active["B2"].number_format = f"yyyy-mm-dd hh:mm {zone}"
    book.save(path := importer.file("t.xlsx"))
    told = importer.run(path).told
    assert "hyperlinks" in told and zone in told
