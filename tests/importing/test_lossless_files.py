"""A file gives the right rows, or a message with the cause and the option that decides."""

from __future__ import annotations

import shlex
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from openpyxl import Workbook

from fauna import database
from fauna.cli import main
from tests.importing.importer import Importer


@pytest.mark.parametrize(
    ("cells", "options", "sql_type", "stored", "told"),
    [
        ("2e-07|4e-07", "", "DECIMAL(10,7)", "0.0000002|0.0000004", ""),
        ("0.5|7.5e-80", "", "DOUBLE", "0.5|7.5e-80", ""),
        ("2.5E8|3e2|+1.5", "", "DECIMAL(10,1)", "250000000.0|300.0|1.5", ""),
        ("1e999|1.5", "", "VARCHAR(255)", None, "no numeric type keeps all digits"),
        ("9" * 70, "", "VARCHAR(255)", None, "no numeric type keeps all digits"),
        ("12E3|47E1", "", "VARCHAR(255)", None, "identifiers"),
        ("7,654,321,000|1,000", "", "BIGINT", "7654321000|1000", ""),
        ("12.345.678|1.000", "", "INT", "12345678|1000", ""),
        ("10.200.100.150|10.0.0.1", "", "VARCHAR(255)", None, "addresses"),
        ("555.010.199", "", "VARCHAR(255)", None, "phone numbers"),
        ("003.1|250.0", "", "VARCHAR(255)", None, "begin with a zero"),
        ("3.1|3.10", "", "VARCHAR(255)", None, "would become equal"),
        ("7 Elm|9 Oak", "", "VARCHAR(255)", None, ""),
        ("10²|10³", "", "VARCHAR(255)", None, ""),
        ('5|""|6', "", "INT", "5||6", "read as NULL"),
        ("2,50|3,10", "--decimal .", "VARCHAR(255)", None, "--decimal 'v=,'"),
        ("2,50|3,10", "--decimal . --decimal v=,", "DECIMAL(10,2)", "2.50|3.10", ""),
        ("00:00:07.5|31:00:00", "", "TIME(1)", "00:00:07.5|31:00:00.0", ""),
        ("4/30/82", "", "DATE", "1982-04-30", "1970 to 2069"),
        ("4/30/52", "--first-year 1970", "DATE", "2052-04-30", "1970 to 2069"),
        ("4/30/52", "--first-year 1930", "DATE", "1952-04-30", "1930 to 2029"),
        ("2.7.18|3.11.14", "--dates dmy", "VARCHAR(255)", None, "versions"),
        ("25-03-17", "--dates ymd", "DATE", "2025-03-17", "two-digit years"),
        ("2025-03-17T01:02:03.123456789+01:00", "--type 'v=DATETIME(6)'", "DATETIME(6)", "2025-03-17 00:02:03.123456", "cut"),
        (" a|b", "", "VARCHAR(255)", "a|b", "spaces around unquoted cells"),
    ],
)
def test_a_column(cells: str, options: str, sql_type: str, stored: str | None, told: str, importer: Importer) -> None:
    importer.clear()
    text = "n;v\n" + "".join(f"1;{cell}\n" for cell in cells.split("|"))
    outcome = importer.run(importer.file("t.csv", text), *shlex.split(options))
    assert outcome.types[1:] == [sql_type] and told in outcome.told and bool(told) == bool(outcome.told), outcome
    assert "|".join(row[1] or "" for row in importer.texts()) == (stored or cells)


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("t.csv", "a;b\n1,50;47.376\n", "--decimal 'b=.'"),
        ("t.csv", "a,b\n31/01/2025,01/02/2025\n", "--dates dmy or --dates mdy"),
        ("t.csv", "a,b\n1,25-03-17\n", "--dates ymd"),
        ("t.csv", "a,b\n1,11-22-33\n", "--type 'b=text'"),
        ("t.csv", "a,b\n1,2025-03-17T01:02:03.1234567Z\n", "more than 6 fractional digits"),
        ("t.csv", "a,b\n1,1.5\n2,2.5\n3,inf\n", "no numeric column can hold"),
        ("t.csv", "a,b\nx,y,z\nu,v,w\n", "--header-line 1"),
        ("t.csv", "n;s\n1;Třebíč\n".encode("cp1250"), "--encoding cp1250 reads"),
        ("t.csv", "n;s\n1;İnegöl\n2;Iğdır\n".encode("cp1254"), "--encoding cp1254 reads"),
        ("t.csv", "n;s\n1;覃堃\n".encode("gbk"), "the character set is ambiguous"),
        ("t.csv", "a,b\nx,4/30/68\n1,4/30/82\n", "--first-year 1930"),
        ("t.csv", "a,b\n1,01.02.2024\n", "--dates dmy or --dates mdy"),
        ("t.tsv", 'a\tb\n"x\t1\ny"\t2\n', "--quotes or --no-quotes"),
        ("t.csv", "Al,,\nBo,y,1\n", "or a row (--no-header)"),
        ("t.json", '{"a": [{"x": 1}], "b": [{"x": 2}]}', "--rows a or --rows b"),
        ("t.json", '{"a": {"0": 1}, "b": {"0": 2}}', "orient='records'"),
        ("t.jsonl", '{"a": "x"}\n{"a": "\\ud800"}\n', "line 2: a string contains half of a surrogate pair"),
    ],
)
def test_refused(name: str, content: str | bytes, message: str, importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file(name, content))
    assert outcome.refused and message in outcome.told, outcome


@pytest.mark.parametrize(
    ("text", "options", "names", "rows"),
    [
        ("a,b,\nx,y,z\nu,v,w\n", "--header", "a b column_3", 2),
        ("a,,\nx,y,z\nu,v,w\n", "--header", "a column_2 column_3", 2),
        ("Al,,\nBo,y,1\n", "--no-header", "column_1 column_2 column_3", 2),
        ("a,\nx,y\nu,v\n", "--header", "a column_2", 2),
        (",a\nx,y\nu,v\n", "--header", "column_1 a", 2),
        (",0\n0,x\n1,y\n", "", "column_1 0", 2),
        ("# a,b\nx,y\nu,v\n", "--header", "a b", 2),
        ("a,b,b\nx,1,2\n", "", "a b b_2", 1),
        ("a\n2,5\n3\n", "", "a", 2),
        ("7,,,\n8,x,y,z\n9,u,v,w\n", "", "column_1 column_2 column_3 column_4", 3),
        ("x,1985\ny,1990\n", "", "column_1 column_2", 2),
        ("a,2024,2025\nx,1,2\n", "", "a 2024 2025", 1),
        (",,,a\n,,,x\n", "--header", "a", 1),
        ("Sales,\na,b\nx,1\n", "", "a b", 1),
        ("from,to\na,b\nx,y\n", "--header-line 2", "a b", 1),
        ('a\tb\n"x\t1\ny"\t2\n', "--no-quotes", "a b", 2),
        ('[["a", "b"], [1, "x"]]', "", "a b", 1),
        ('// by hand\n{"a": 1}\n{"a": 2}\n', "", "a", 2),
        ('{"page": 1, "result": {"items": [{"a": 1}, {"a": 2}]}}', "", "a", 2),
        ('{\n"a": 1\n}\n{\n"a": 2\n}\n', "", "a", 2),
    ],
)
def test_no_row_is_lost(text: str, options: str, names: str, rows: int, importer: Importer) -> None:
    importer.clear()
    outcome = importer.run(importer.file("t.txt", text), *options.split())
    assert outcome.names == names.split() and len(importer.texts()) == rows, outcome


def test_json_keeps_its_types(importer: Importer) -> None:
    importer.clear()
    text = '{"s": "2.50", "f": "\'=x", "o": {"n": 0.10000000000000000001}, "e": 1E2}\n{"s": "7", "f": "true", "o": [], "e": ""}'
    assert importer.run(importer.file("t.jsonl", text)).types == ["VARCHAR(255)", "VARCHAR(255)", "JSON", "INT"]
    assert importer.texts() == [("2.50", "'=x", '{"n": 0.10000000000000000001}', "100"), ("7", "true", "[]", None)]


def test_a_workbook_keeps_its_types_and_names_other_sheets(importer: Importer) -> None:
    importer.clear()
    book = Workbook()
    book.active.append(["a", "b"])
    book.active.append([1, 2])
    book.active.sheet_state = "hidden"
    sheet = book.create_sheet("shown")
    sheet.append([None, None, None, None, "zip", "text", "small", "span"])
    sheet.append([None, None, None, None, 501, "1,200", 2e-6, timedelta(hours=30, milliseconds=250)])
    sheet["E2"].number_format = "00000"
    book.active = 1
    book.save(importer.file("t.xlsx"))
    assert "the sheet 'Sheet' (hidden)" in importer.run(importer.directory / "t.xlsx").told
    assert importer.texts() == [("00501", "1,200", "0.000002", "30:00:00.25")]


@pytest.mark.parametrize(
    ("sql_type", "cells", "option", "stored"),
    [
        ("DECIMAL(6,2)", "$5|€5", "--type v=number", "5.00|5.00"),
        ("DECIMAL(6,2)", "0.005", "--round", "0.01"),
        ("INT", "2.7", "--round", "3"),
        ("FLOAT", "16777217", "--round", "16777200"),
        ("YEAR", "24", "--round", "2024"),
        ("DATE", "2025-03-17 23:59:00", "--round", "2025-03-17"),
        ("TIME", "01:02:03.9", "--round", "01:02:03"),
    ],
)
def test_an_existing_column_changes_nothing_untold(
    sql_type: str, cells: str, option: str, stored: str, importer: Importer
) -> None:
    importer.clear(f"CREATE TABLE t (v {sql_type})")
    path = importer.file("t.csv", "v\n" + cells.replace("|", "\n"))
    refusal = importer.run(path)
    assert refusal.refused and option.split()[0] in refusal.told and not importer.texts()
    assert importer.run(path, *option.split()).told.startswith("v: ")
    assert "|".join(row[0] for row in importer.texts()) == stored


def test_a_wide_table_with_a_key(importer: Importer) -> None:
    importer.clear()
    path = importer.file("t.csv", ",".join(f"q{number}" for number in range(80)) + "\n" + ",".join(["yes"] * 80))
    assert "--primary-key 'id=auto'" in importer.run(path, "--header", "--primary-key", "id").told
    assert not importer.run(path, "--primary-key", "q0,q1,q2,q3").refused
    assert "Duplicate entry" in importer.run(path, "--add").told
    assert not importer.run(path, "--primary-key", "id=auto", "--header", "--into", "x.u").refused
    assert importer.texts("SELECT id, q79 FROM x.u") == [("1", "yes")]


def test_the_default_database(tmp_path: Path) -> None:
    (tmp_path / "people.csv").write_text("a\n1\n")
    assert main(["import", str(tmp_path / "people.csv"), "--path", str(tmp_path / "data")]) == 0
    with database.connect(path=tmp_path / "data") as db:
        assert db.query("SELECT a FROM main.people")[0][0] == 1


# Cells that can be read in several ways are kept, reported or refused.
@pytest.mark.parametrize(
    ("cell", "kept", "escaped"),
    [(r"\d+\.x", r"\d+\.x", "d+.x"), (r'{""a"":""x\"y""}', r'{"a":"x\"y"}', '{"a":"x"y"}')],
)
def test_doubtful_backslashes_stop(cell: str, kept: str, escaped: str, importer: Importer) -> None:
    path = importer.file("t.csv", f'id,p\n1,"a \\"x\\" b"\n2,"{cell}"\n')
    importer.clear()
    refusal = importer.run(path)
    assert refusal.refused and "line 3" in refusal.told and "--backslashes keep" in refusal.told
    importer.run(path, "--backslashes", "keep")
    importer.run(path, "--backslashes", "escape", "--add")
    assert [row[1] for row in importer.texts()] == [r"a \"x\" b", kept, 'a "x" b', escaped]


def test_escapes_are_reported(importer: Importer) -> None:
    importer.clear()
    told = importer.run(importer.file("t.csv", 'id,p\n1,"a \\"x\\" \\\\"\n2,"C:\\new"\n')).told
    assert "read as escapes" in told and "control characters" in told and "line 3" in told
    assert [row[1] for row in importer.texts()] == ['a "x" \\', "C:\new"]


def test_an_object_is_no_column_name(importer: Importer) -> None:
    importer.clear()
    importer.run(importer.file("t.json", '[{"a":1}]\n[{"a":2}]\n'))
    assert importer.texts() == [('{"a": 1}',), ('{"a": 2}',)]


def test_a_json_string_is_decoded_only_on_request(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (j JSON)")
    path = importer.file("t.jsonl", '{"j":"[1]"}\n')
    assert "stay strings" in importer.run(path).told
    assert "are decoded" in importer.run(path, "--add", "--type", "j=json").told
    assert importer.texts() == [('"[1]"',), ("[1]",)]


def test_spreadsheet_days(importer: Importer) -> None:
    importer.clear()
    assert "others are not (line 2: '2024-01-31')" in importer.run(importer.file("t.csv", "id,v\n1,2024-01-31\n2,45000\n")).told
    importer.clear("CREATE TABLE t (id INT, v DATE)")
    assert "45000 is 2023-03-15" in importer.run(importer.file("t.csv", "id,v\n1,2024\n2,45000\n"), "--skip-bad").told


def test_what_a_workbook_loses(importer: Importer) -> None:
    importer.clear()
    book = Workbook()
    sheet = book.active
    for row in [("a", "b", "t"), (5, 5, datetime(2024, 1, 1, 1, 1, 1, 123000)), (5, 5, datetime(2024, 1, 1, 1, 1, 1, 123456))]:
        sheet.append(row)
    for place, shown in {"A2": "[$$-409]0.00", "A3": "[$€-407]0.00", "B2": "[$$-409]0.00", "B3": '"$"0_)'}.items():
        sheet[place].number_format = shown
    book.save(importer.file("t.xlsx"))
    (times,) = importer.run(importer.directory / "t.xlsx").told.splitlines()
    assert "milliseconds" in times and "line 3" in times and [row[:2] for row in importer.texts()] == [("5", "5")] * 2


def test_spaces_beyond_a_text_column(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (v TINYTEXT)")
    assert "would round or cut it" in importer.run(importer.file("t.csv", f'v\n"{"a" * 255} "\n')).told


def test_geometry_in_hexadecimal(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (g POINT)")
    importer.run(importer.file("t.csv", "g\n0x000000000101000000000000000000F03F0000000000000040\n"))
    assert importer.texts("SELECT ST_AsText(g) FROM x.t") == [("POINT(1 2)",)]


def test_numbers_as_column_names(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (`1` INT, `2` INT)")
    path = importer.file("t.csv", "1,2\n5,6\n")
    assert "use --header to" in importer.run(path).told
    assert not importer.run(path, "--header").refused and importer.texts() == [("5", "6")]
