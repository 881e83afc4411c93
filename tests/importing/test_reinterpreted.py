"""Cells that can be read in several ways are kept, reported or refused."""

from __future__ import annotations

from datetime import datetime

import pytest
from openpyxl import Workbook

from tests.importing.importer import Importer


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
    first, second, units, times = importer.run(importer.directory / "t.xlsx").told.splitlines()
    assert first.startswith("column A shows a currency") and second.startswith("column B shows a currency")
    assert units.startswith("column A shows several currencies") and "milliseconds" in times and "line 3" in times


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
