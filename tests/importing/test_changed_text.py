"""A value or name that is stored with another text is reported, and a refusal says what remains."""

from __future__ import annotations

import zipfile
from pathlib import Path

import openpyxl
import pytest

from fauna.cli import main
from tests.importing.importer import Importer


def export(importer: Importer, *options: str) -> int:
    return main(["export", "--path", str(importer.directory / "data"), "-D", "x", *options])


@pytest.mark.parametrize(
    ("sql_type", "cell", "stored", "told"),
    [
        ("", "2024.1.2", "2024.1.2", "may be versions"),
        ("", "2024.01.02", "2024-01-02", "'2024.01.02' as 2024-01-02"),
        ("", "1,234,567", "1234567", "another notation"),
        ("", "1.23456789012345E+018", "1234567890123450000", "may have shortened"),
        ("", "(45%)", "-45", "'(45%)' is -45"),
        ("DATE", "20240131", "2024-01-31", "another notation"),
        ("DATETIME", "45292,125", "2024-01-01 03:00:00", "date serials"),
        ("DATETIME", "2024-01-31T10:00:00.000", "2024-01-31 10:00:00", ""),
        ("INET6", "0:0::1", "::1", "another notation"),
        ("FLOAT", "1234567.12", "1234570", "as 1234567.125"),
        ("FLOAT", "0.1", "0.1", ""),
        ("DOUBLE", "0.10000000000000001", "0.1", "as 0.1"),
        ("DOUBLE", "5.", "5", ""),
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
    importer.run(importer.file("t.csv", 'a b c\nx  ""\n'), "--delimiter", " ")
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


def test_a_guessed_character_set_is_reported(importer: Importer) -> None:
    importer.clear()
    for cell in ("µg", "20°C", "Åsa", "£5"):
        outcome = importer.run(importer.file("t.csv", f"k,v\n1,{cell}\n".encode("cp1252")))
        assert outcome.refused and f"--encoding cp1252 reads '1,{cell}'" in outcome.told
    assert "--encoding" in importer.run(importer.file("t.csv", "id,city\n1,שלום ירושלים חיפה\n".encode("cp1255"))).told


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
def test_recoded_text_in_a_binary_column_is_reported(importer: Importer, encoding: str) -> None:
    importer.clear("CREATE TABLE t (a INT, b BLOB)")
    told = importer.run(importer.file("t.csv", "a,b\n1,ÿ\n".encode(encoding)), "--encoding", encoding).told
    assert ("stored as UTF-8" in told) == (encoding != "utf-8")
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
    importer.run(importer.file("t.csv", "\n".join(lines).encode(encoding)))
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


@pytest.mark.parametrize("cell", ["1990", "n/a", "", "\\N"])
def test_a_header_that_may_be_a_row_is_reported(importer: Importer, cell: str) -> None:
    importer.clear()
    assert "may be a value" in importer.run(importer.file("t.csv", f"Bob,{cell}\nAl,85\nCy,70\n")).told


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
    importer.run(importer.file("t.csv", "v\né\n"), "--encoding", "utf8mb4")
    assert importer.texts() == [("é",)]


def test_a_decimal_comma_is_not_taken_for_the_delimiter(importer: Importer) -> None:
    importer.clear()
    path = importer.file("t.csv", "1,50\n2,05\n")
    assert "--delimiter ';'" in importer.run(path, "--decimal", ",").told
    importer.run(path, "--decimal", ",", "--delimiter", ";")
    assert importer.texts() == [("1.50",), ("2.05",)]


def test_symbols_of_windows_big5(importer: Importer) -> None:
    importer.clear()
    text = "我們今天下午在臺北市的學校開會～大家都可以來參加這個活動‧費用￥"
    importer.run(importer.file("t.csv", f"k,v\nx,{text}\n".encode("cp950")))
    assert importer.texts() == [("x", text)]


def test_a_euro_sign_of_latin_9_stops_the_import(importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "id,v\n1,Köln\n2,München\n3,5 €\n".encode("iso8859_15")))
    assert outcome.refused and "iso8859_15 reads '3,5 €'" in outcome.told


def test_a_guess_shows_the_symbols_of_later_lines(importer: Importer) -> None:
    importer.clear()
    assert "symbols '€½'" in importer.run(importer.file("t.csv", "id,v\n1,Köln\n2,München\n3,5 €\n4,½\n".encode("cp1252"))).told


def test_a_first_row_of_null_markers_is_data(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "country,risk\nNA,None\nDE,Low\n"))
    assert importer.texts() == [("NA", "None"), ("DE", "Low")]


@pytest.mark.parametrize("name", ["t.csv", "t.sql"])
@pytest.mark.parametrize(("actual", "note"), [("cp1252", "--encoding cp1252"), ("utf-8", "may be UTF-8")])
def test_a_given_encoding_that_does_not_fit(importer: Importer, name: str, actual: str, note: str) -> None:
    importer.clear()
    text = "k,v\nx,a €\n" if name == "t.csv" else "CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('a €');"
    assert note in importer.run(importer.file(name, text.encode(actual)), "--encoding", "latin1").told


@pytest.mark.parametrize("cell", ["1,234", "1.234", "1,234 kg"])
@pytest.mark.parametrize("spaced", ["  {}", "{}\t", " " * 40 + "{} "])
def test_spaces_do_not_hide_an_ambiguous_number(importer: Importer, cell: str, spaced: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", f'k;v\nx;"{spaced.format(cell)}"\n'), "--type", "v=DOUBLE")
    assert outcome.refused and "choose the decimal mark" in outcome.told


def test_a_decimal_point_that_few_values_decide(importer: Importer) -> None:
    importer.clear()
    assert "as in line 4: '1.5'" in importer.run(importer.file("t.csv", "k;v\na;1.234\nb;5.001\nc;1.5\n")).told


@pytest.mark.parametrize(("first", "stored"), [("1970", "2045 2005 2000 0000 1999"), ("1901", "1945 1905 2000 0000 1999")])
def test_two_digit_years_in_a_year_column(importer: Importer, first: str, stored: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "v\n45\n05\n00\n0000\n1999\n"), "--type", "v=YEAR", "--first-year", first)
    assert [year for (year,) in importer.texts()] == stored.split() and f"45 as {stored[:4]}" in outcome.told


def test_one_long_row_in_a_file_without_a_header(importer: Importer) -> None:
    importer.clear()
    assert "line 3" in importer.run(importer.file("t.csv", "1;2\n3;4\n5;6;7\n"), "--skip-bad").told
    assert importer.texts() == [("1", "2"), ("3", "4")]


def test_trailing_blank_lines_of_one_column_with_a_quoted_delimiter(importer: Importer) -> None:
    importer.clear()
    assert "empty rows are left out (line 3: '' and 1 more)" in importer.run(importer.file("t.csv", 'name\n"Doe, J"\n\n\n')).told


@pytest.mark.parametrize("value", ["10.0.0.1", "2024-01", "1 23"])
def test_a_header_with_a_leading_digit_may_be_a_row(importer: Importer, value: str) -> None:
    importer.clear()
    assert f"{value!r} may be a value" in importer.run(importer.file("t.csv", f"x,{value}\ny,{value}\n")).told


@pytest.mark.parametrize("content", ["Ann,Rome\nBob,Oslo\n", "x,inf\ny,1.5\nz,2.5\n"])
def test_a_header_without_evidence_is_reported(importer: Importer, content: str) -> None:
    importer.clear()
    assert "--no-header imports it as a row" in importer.run(importer.file("t.csv", content)).told


@pytest.mark.parametrize(
    ("cells", "stored", "told"),
    [
        ("1 234,5|1 234|12", "1234.5|1234.0|12.0", "is 1234.5"),
        ("555 123 456|555 123 457", "555 123 456|555 123 457", "phone numbers"),
        ("$ 5.00|$ -|$ (6.00)", "5.00|0.00|-6.00", "'$ -' is 0"),
        ("R$ 5,50|R$ 6,00", "5.50|6.00", "'R$' is removed"),
        ("-0|1,234,567", "0|1234567", "'1,234,567' as 1234567"),
        ("a\0b|c", "a\0b|c", "NUL characters"),
    ],
)
def test_columns(importer: Importer, cells: str, stored: str, told: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "k;v\n" + "".join(f"a;{cell}\n" for cell in cells.split("|"))))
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
    importer.run(importer.file("t.csv", '"a","b"\n"x",""\n"y",\n"",""\n'))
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
    assert ("is read as NULL" in importer.run(importer.file("t.csv", content)).told) == (stored is None)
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
