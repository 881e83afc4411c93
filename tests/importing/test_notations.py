"""Workbook formats, date notations, escapes, encodings and SQLite definitions that an import must keep or report."""

from __future__ import annotations

import os
import threading
import zipfile
from decimal import Decimal
from pathlib import Path

import pytest
from openpyxl import Workbook
from openpyxl.utils.datetime import CALENDAR_MAC_1904

from fauna.importing import literals
from fauna.importing.files import numbers
from fauna.importing.files.number_formats import code_text
from tests.importing.importer import Importer
from tests.importing.sources import sqlite_file, values, workbook


@pytest.mark.parametrize(
    ("number_format", "value", "shown"),
    [
        ("0####", "1234", "01234"),
        ("0####", "12345", None),
        ('0#" "##" "##" "##" "##', "612345678", "06 12 34 56 78"),
        (r"[<=99999]00000;00000\-0000", "1234", "01234"),
        (r"[<=99999]00000;00000\-0000", "12345678", "01234-5678"),
        ('000"."000"."000"-"00', "191", "000.000.001-91"),
        ("00000;@", "123", "00123"),
        ("00000", "0", "00000"),
        ('"0"#', "171", "0171"),
        ("00000_)", "12", "00012"),
        ("[$-409]00000", "12", "00012"),
        (r"00\.000\.000\/0000\-00", "191", "00.000.000/0001-91"),
        (r"\(000\)\ 000\-0000", "301234567", "(030) 123-4567"),
        ("000.00", "5.5", "005.50"),
        ("000.00", "5.125", "005.125"),
        *[(each, "5", None) for each in ("General", "0", "0.00", "#,##0", "00%", "00.0E+00", '"$"00', "# ?/10", '0" m"', "@")],
        ("00000", "-5", None),
    ],
)
def test_formats_with_leading_zeros(number_format: str, value: str, shown: str | None) -> None:
    assert code_text(Decimal(value), number_format) == shown


def test_a_code_is_text_unless_the_column_is_numeric(importer: Importer) -> None:
    path = workbook(importer, (1234, "0####"), (123, '000"."000'))
    importer.clear()
    assert not importer.run(path).refused and values(importer) == ["01234", "000.123"]
    importer.clear("CREATE TABLE t (id INT, v DECIMAL(9,3))")
    assert "leading zeros" in importer.run(path).told and values(importer) == ["1234.000", "123.000"]


@pytest.mark.parametrize(
    ("format_id", "value", "stored"), [(31, 45000, "2023-03-15"), (81, 45000, "2023-03-15"), (32, 0.5, "12:00:00")]
)
def test_built_in_east_asian_formats(importer: Importer, format_id: int, value: float, stored: str) -> None:
    path = workbook(importer, (value, "mm-dd-yy"))
    with zipfile.ZipFile(path) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in parts.items():
            archive.writestr(name, content.replace(b'numFmtId="14"', b'numFmtId="%d"' % format_id))
    importer.clear()
    assert not importer.run(path).refused and values(importer) == [stored]


def test_a_time_of_24_hours(importer: Importer) -> None:
    importer.clear()
    assert importer.run(workbook(importer, (0.5, "h:mm"), (1, "h:mm"), (1.25, "h:mm"))).types[1] == "TIME"
    assert values(importer) == ["12:00:00", "24:00:00", "30:00:00"]


def test_day_numbers_of_the_1904_calendar(importer: Importer) -> None:
    book = Workbook()
    book.epoch = CALENDAR_MAC_1904
    importer.clear("CREATE TABLE t (id INT, v DATE)")
    assert "45000 is 2027-03-16" in importer.run(workbook(importer, (45000, "General"), book=book)).told
    assert values(importer) == ["2027-03-16"]


@pytest.mark.parametrize("other", ["05.03.2024 13:30", "25-03-2024 13:30"])
def test_one_notation_does_not_decide_the_order_of_another(importer: Importer, other: str) -> None:
    importer.clear()
    path = importer.file("t.csv", f"id,v\n1,1/2/2024 1:30 PM\n2,{other}\n")
    assert "1/2/2024 1:30 PM can be 2024-02-01 13:30:00 or 2024-01-02 13:30:00" in importer.run(path).told
    assert not importer.run(path, "--dates", "dmy").refused and values(importer)[0] == "2024-02-01 13:30:00"


def test_escapes_outside_quotes(importer: Importer) -> None:
    lines = ["id\tv", "1\tC:\\\\x", "2\tl1\\nl2", "3\ta\\\tb\\\nc\\\n", "4\t\\N", "5\t\\\\N", '6\t"q\\"r"', "7\tend\\\\"]
    importer.clear()
    assert not importer.run(importer.file("t.tsv", "\n".join(lines) + "\n"), "--backslashes", "escape").refused
    assert values(importer) == ["C:\\x", "l1\nl2", "a\tb\nc\n", None, "\\N", 'q"r', "end\\"]
    importer.clear()
    assert "outside quotes stay" in importer.run(importer.file("t.csv", 'id,v\n1,"a\\"b"\n2,C:\\x\n')).told


@pytest.mark.parametrize("cell", ["", "n/a"])
def test_null_does_not_become_the_current_time(importer: Importer, cell: str) -> None:
    importer.clear("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TIMESTAMP NOT NULL)")
    path = importer.file("t.csv", f"id,v\n1,{cell}\n,2024-01-31 10:00:00\n")
    outcome = importer.run(path)
    assert outcome.refused and "would store the current time" in outcome.told
    assert "empty cells get the next AUTO_INCREMENT value" in importer.run(path, "--skip-bad").told
    assert values(importer) == ["2024-01-31 10:00:00"]


def test_negative_amounts_in_parentheses(importer: Importer) -> None:
    importer.clear()
    assert not importer.run(importer.file("t.csv", 'id,v\n1,"$1,234.50"\n2,($8.00)\n')).refused
    assert values(importer) == ["1234.50", "-8.00"]
    assert numbers.stripped("(8,50 €)") == ("-8,50", "€") and numbers.stripped("($-8)") == ("", "")


@pytest.mark.parametrize(
    ("text", "codec"),
    [("Уфа", "koi8_r"), ("5 €\n1,cœur\n2,été", "iso8859_15"), ("5 €\n1,café\n2,crème", "iso8859_15")],
)
def test_an_uncertain_encoding_is_asked_for(importer: Importer, text: str, codec: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", f"id,v\n0,{text}\n".encode(codec)))
    assert outcome.refused and f"--encoding {codec}" in outcome.told


@pytest.mark.parametrize(
    ("columns", "row", "stored", "told"),
    [
        ("u INT UNSIGNED, v AS (u - 5)", "1", "-4", "no longer computed"),
        ("r INT, v AS (r * r)", "4000000000", "1.6e19", "no longer computed"),
        ("r INT, v AS (r * r * r * 0 + 1)", "4000000", "1", "no longer computed"),
        ("p DECIMAL(10,2), q DECIMAL(10,2), v AS (p - q) STORED", "0.3, 0.1", "0.2", "decimal arithmetic"),
        ("v DECIMAL(10,2)", "0.3 - 0.1", "0.19999999999999998", "DOUBLE instead of DECIMAL(10,2)"),
        ("v DATE", "'2024-01-31 10:00'", "2024-01-31 10:00:00", "DATETIME instead of DATE"),
    ],
)
def test_sqlite_columns_that_change(importer: Importer, columns: str, row: str, stored: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(sqlite_file(importer, f"CREATE TABLE t ({columns}); INSERT INTO t VALUES ({row})")).told
    assert values(importer) == [stored]


@pytest.mark.parametrize(
    ("column", "pair"),
    [
        ("DATETIME PRIMARY KEY", ["2024-01-01 10:00:00", "2024-01-01T10:00:00"]),
        ("DATETIME UNIQUE", ["2024-01-01", "2024-01-01 00:00:00.000"]),
        ("TIME UNIQUE", ["10:00", "10:00:00"]),
    ],
)
def test_sqlite_keys_that_would_become_equal(importer: Importer, column: str, pair: list[str]) -> None:
    importer.clear()
    path = sqlite_file(importer, f"CREATE TABLE t (v {column}); INSERT INTO t VALUES ('{pair[0]}'), ('{pair[1]}')")
    assert "unique values would be equal" in importer.run(path).told
    assert sorted(values(importer)) == pair


@pytest.mark.parametrize(
    ("cells", "is_refused", "told"),
    [
        ("15/01/24 31/04/24", True, "only if the year comes first (line 3"),
        ("15.01.24 29.02.23", True, "only if the year comes first (line 3"),
        ("13/01/24 14/01/24 01/13/24 01/02/24", True, "several orders"),
        ("99/01/24 01/02/03", False, "read as year, month, day"),
        ("01/02/2024 01/13/2024", False, "month, day, year, the only order that fits line 3"),
    ],
)
def test_one_date_never_decides_the_order_silently(importer: Importer, cells: str, is_refused: bool, told: str) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "\n".join(["v", *cells.split()])), "--skip-bad")
    assert outcome.refused == is_refused and told in outcome.told


def test_an_ambiguous_point_in_declared_text(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (id INT, v INT)")
    assert "12.000 or 12000" in importer.run(workbook(importer, ("12.000", "@"), ("950", "@"))).told
    assert "read as a decimal point" in importer.run(importer.file("t.json", '[{"id": 1, "v": "12.000"}]')).told


@pytest.mark.parametrize("name", ["t.csv", "t.sql"])
def test_utf16_without_a_byte_order_mark(importer: Importer, name: str) -> None:
    importer.clear()
    assert "-le or -be" in importer.run(importer.file(name, "SELECT 1,2;\n".encode("utf-16-le")), "--encoding", "utf-16").told


def test_sqlite_definitions_that_only_the_application_understands(importer: Importer) -> None:
    importer.clear()
    path = sqlite_file(importer, "CREATE TABLE t (v TEXT COLLATE NOCASE UNIQUE); INSERT INTO t VALUES ('a'), ('B'), ('c')")
    content = path.read_bytes()
    path.write_bytes(content.replace(b"NOCASE", b"LOCAL\xe9"))
    assert "not UTF-8" in importer.run(path).told
    path.write_bytes(content.replace(b"NOCASE", b"LOCALE"))
    assert "the collation LOCALE" in importer.run(path).told
    assert sorted(values(importer)) == ["B", "a", "c"]


@pytest.mark.parametrize(
    ("content", "option", "told"),
    [
        ("id,t,T\n1,5,300\n", "--type=T=skip", "'T' is renamed to T_2"),
        ("id,a\n1,x\n2,y\n3,z\n", "--skip-lines=2,4", "line 2: '1 x' and 1 more"),
        ("id,a\n1,x\n", "--skip-lines=3-99999999999", "at most 10,000,000 lines"),
        ("1,,2\n3,,4\n", "--no-header", "without a name or a value are left out: 2"),
    ],
)
def test_options_leave_nothing_out_unnoticed(importer: Importer, content: str, option: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(importer.file("t.csv", content), option).told


def test_nan_among_json_strings(importer: Importer) -> None:
    importer.clear()
    assert "NaN is read as NULL" in importer.run(importer.file("t.json", '[{"v": "NaN"}, {"v": "a"}, {"v": NaN}]')).told
    assert values(importer) == ["NaN", "a", None]


@pytest.mark.parametrize(
    ("cells", "option", "told"),
    [
        ("a b #REF!", "--skip-bad", "errors are stored as text"),
        ("3.9 3.10", "--header", "3.10 is not 3.1"), ("3.9 3.10", "--type=v=number", "become equal numbers"),
        ("99-Mar-02", "--header", "only if the year comes first"), ("99-Mar-02", "--dates=ymd", "two-digit years"),
        ("a b true", "--header", "some values are booleans"), ("a", "--type=v=BINARY(3)", "pads shorter values"),
    ],
)  # fmt: skip
def test_values_that_their_type_changes(importer: Importer, cells: str, option: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(importer.file("t.csv", "id,v\n" + "".join(f"1,{each}\n" for each in cells.split())), option).told


def test_a_pipe_and_repeated_skip_lines(importer: Importer, tmp_path: Path) -> None:
    importer.clear()
    os.mkfifo(pipe := tmp_path / "t.csv")
    threading.Thread(target=pipe.write_text, args=("id,v\n1,a\n2,b\n3,c\n",), daemon=True).start()
    importer.run(pipe, "--skip-lines=2", "--skip-lines=4")
    assert values(importer) == ["b"]


def test_sqlite_attributes_of_keys_and_generated_columns(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE t (id INTEGER PRIMARY KEY, v INT, w INT AS (v + 1) NOT NULL) WITHOUT ROWID;
        CREATE INDEX i ON t (v DESC);
        CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO u VALUES (9223372036854775807)"""
    assert not importer.run(sqlite_file(importer, script)).told
    [(_, shown)] = importer.texts("SHOW CREATE TABLE x.t")
    assert "AUTO_INCREMENT" not in shown and "`v` DESC" in shown and "`w` is not null" in shown.lower()


@pytest.mark.parametrize(("written", "stored"), [("81234567890123.46", "81234567890123.46"), ("0.10000000000000001", "0.1")])
def test_a_cell_with_more_digits_than_a_double(importer: Importer, written: str, stored: str) -> None:
    importer.clear()
    path = workbook(importer, (7.25, "General"))
    with zipfile.ZipFile(path) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in parts.items():
            archive.writestr(name, content.replace(b"<v>7.25", b"<v>" + written.encode()))
    importer.run(path)
    assert values(importer) == [stored]


@pytest.mark.parametrize(
    ("other", "told"),
    [('"a": {"b": [{"v": 2}]}', "--rows a.b or --rows a.b_2"), ('"c": {"d": {"e": {"f": {"g": 1}}}}', "c.d.e.f")],
)
def test_no_member_beside_the_rows_is_overlooked(importer: Importer, other: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(importer.file("t.json", f'{{"a.b": [{{"v": 1}}], {other}}}')).told


@pytest.mark.parametrize(
    ("column", "value", "fits"),
    [
        ("DOUBLE(30,20)", "-0.1", False), ("DOUBLE(30,20)", "-0.5", True), ("DOUBLE(10,2)", "-0.1", True),
        ("ENUM('a?', 'e')", "é", False), (r"ENUM('a\\b', 'e')", "é", False), (r"ENUM('a\\b', 'e')", r"a\b", True),
    ],
)  # fmt: skip
def test_values_that_the_server_would_replace(importer: Importer, column: str, value: str, fits: bool) -> None:
    importer.clear(f"CREATE TABLE t (id INT, v {column})")
    assert importer.run(importer.file("t.csv", f"id,v\n1,{value}\n")).refused != fits


@pytest.mark.parametrize(
    ("column", "value", "literal"),
    [("enum('e','é')", "é", "2"), ("enum('e','é')", "E", "'E'"), ("set('a','e','é')", "é,a", "5"), ("enum('?')", "👍", "'👍'")],
)
def test_exact_members_are_written_by_number(column: str, value: str, literal: str) -> None:
    assert literals.for_texts(column, formulas=False, decodes=False)(value) == literal


def test_the_63rd_member_of_a_set(importer: Importer) -> None:
    importer.clear(f"CREATE TABLE t (id INT, v SET{tuple(f'm{at}' for at in range(64))})")
    importer.run(importer.file("t.csv", 'id,v\n1,"m0,m62"\n'))
    assert values(importer) == ["m0,m62"]


def test_a_skipped_column_may_have_uncalculated_formulas(importer: Importer) -> None:
    importer.clear()
    path = workbook(importer, ("=1+1", "General"), ("=1+2", "General"))
    assert importer.run(path, "--type=id=skip").refused
    importer.run(path, "--type=v=skip")
    assert importer.texts() == [("2",), ("3",)]


@pytest.mark.parametrize("separator", ["\n1;", " "])
def test_a_late_word_rules_out_a_character_set(importer: Importer, separator: str) -> None:
    importer.clear()
    content = "id;v\n1;" + separator.join(["Kraków"] * 30_000 + ["Łódź Gdańsk"])
    outcome = importer.run(importer.file("t.csv", content.encode("cp1250")))
    assert "cp1250" in outcome.told if outcome.refused else values(importer)[-1].endswith("Łódź Gdańsk")


def test_a_last_column_whose_first_value_comes_late(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.csv", "1,2,\n" * 300 + "3,4,5\n"))
    assert importer.texts()[-1] == ("3", "4", "5")


def test_a_scaled_double_is_rounded_once(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a DOUBLE(10,2), b FLOAT(10,0))")
    assert "rounded" in importer.run(importer.file("t.csv", "a,b\n97.5952,2.59\n"), "--round").told
    assert importer.texts() == [("97.60", "3")]


def test_contradicting_options_are_refused(importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.csv", "day\n01/02/2024\n"), "--dates", "dmy", "--dates", "mdy")
    assert outcome.refused and "--dates has two different values" in outcome.told
