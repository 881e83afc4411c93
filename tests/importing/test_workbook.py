"""Imports of Excel workbooks and JSON, whose values are already typed."""

from __future__ import annotations

import json
import zipfile
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from openpyxl import Workbook
from openpyxl.styles.numbers import BUILTIN_FORMATS
from openpyxl.worksheet.formula import ArrayFormula

from fauna import database
from fauna.cli import main
from tests.importing.importer import Importer
from tests.importing.sources import values, workbook

ROWS = [
    ["id", "name", "born", "seen", "price", "active"],
    [1, "Zoë", date(1980, 1, 31), datetime(2024, 1, 31, 10, 11, 12), 1.234, True],
    [2, "007", date(1990, 2, 1), datetime(2024, 2, 1), 0.1 + 0.2, False],
    [3, None, None, None, 7, None],
]


def bring(path: Path, *options: str) -> int:
    return main(["import", str(path), "--path", str(path.parent / "data"), "--into", "shop.t", *options])


def stored(path: Path) -> list[tuple[Any, ...]]:
    with database.connect(path=path.parent / "data", database="shop") as db:
        return [tuple(row) for row in db.query("SELECT * FROM t")]


def test_a_workbook(tmp_path: Path) -> None:
    book = Workbook()
    book.active.append(["Read me"])
    sheet = book.create_sheet("People")
    for row in [["A report"], [], *ROWS]:
        sheet.append(row)
    book.save(tmp_path / "people.xlsx")
    assert bring(tmp_path / "people.xlsx") == 0
    assert stored(tmp_path / "people.xlsx") == [
        (1, "Zoë", date(1980, 1, 31), datetime(2024, 1, 31, 10, 11, 12), Decimal("1.234"), 1),
        (2, "007", date(1990, 2, 1), datetime(2024, 2, 1), Decimal("0.300"), 0),
        (3, None, None, None, Decimal(7), None),
    ]


def test_a_table_beside_the_edge(tmp_path: Path) -> None:
    book = Workbook()
    for number, row in enumerate([["id", "v", "w"], [1, "a"], [2, None, 5]], 3):
        for place, value in enumerate(row, 2):
            book.active.cell(number, place, value)
    book.save(tmp_path / "t.xlsx")
    assert bring(tmp_path / "t.xlsx") == 0 and stored(tmp_path / "t.xlsx") == [(1, "a", None), (2, None, 5)]


def test_formulas_without_values(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    book = Workbook()
    for row in [["a", "b"], [1, 2], [3, "=A2+1"]]:
        book.active.append(row)
    book.save(tmp_path / "t.xlsx")
    assert bring(tmp_path / "t.xlsx") == 1 and "line 3: the formula in B3 has no calculated value" in capsys.readouterr().err
    assert bring(tmp_path / "t.xlsx", "--sheet", "Other") == 1 and "there is no sheet 'Other'" in capsys.readouterr().err


@pytest.mark.parametrize("array", [False, True])
def test_json(array: bool, tmp_path: Path) -> None:
    objects = [{"id": 1, "v": "a\nb", "n": 1.234, "at": "2024-01-31"}, {"id": 2, "n": -5, "more": {"x": [1, "é"]}, "v": ""}]
    text = json.dumps(objects, indent=1) if array else "\n".join(map(json.dumps, objects))
    (tmp_path / "t.json").write_text(text)
    assert bring(tmp_path / "t.json") == 0
    assert stored(tmp_path / "t.json") == [
        (1, "a\nb", Decimal("1.234"), date(2024, 1, 31), None), (2, "", Decimal(-5), None, '{"x": [1, "é"]}'),
    ]  # fmt: skip


def test_no_json(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "t.jsonl").write_text('{"a": 1}\n{"a": \n')
    assert bring(tmp_path / "t.jsonl") == 1 and "line 2: invalid JSON" in capsys.readouterr().err


# Formats, links and damaged parts of workbooks, which the import reports or refuses.
@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        (b"<v>7<", b"<v>x<", "the cell A2 has an invalid value"),
        (b'r="A2"', b'r="A2" s="99"', "the cell A2 has a style"),
        (b't="n"><v>7</v>', b't="str"><f>A1</f>', "no calculated value"),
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


@pytest.mark.parametrize("number_format", ["Standaard", "Estándar", "Padrão", "Yleinen", "Allmänt", "Currency", "Comma"])
def test_a_word_is_no_date_format_and_an_empty_chart_sheet_is_skipped(importer: Importer, number_format: str) -> None:
    importer.clear()
    book = Workbook()
    for row in (["k", "v"], [1, 1234.56]):
        book.active.append(row)
    book.active["B2"].number_format = number_format
    book.create_chartsheet("plot")
    book.save(path := importer.file("t.xlsx"))
    assert not importer.run(path).refused
    assert importer.texts() == [("1", "1234.56")]


def test_a_huge_row_number_is_refused(importer: Importer) -> None:
    book = Workbook()
    book.active.append(["a", "b"])
    book.save(valid := importer.file("valid.xlsx"))
    with zipfile.ZipFile(valid) as source, zipfile.ZipFile(path := importer.file("t.xlsx"), "w") as copy:
        for name in source.namelist():
            copy.writestr(name, source.read(name).replace(b'<row r="1"', b'<row r="999999999999"'))
    assert "above the limit" in importer.run(path).told


@pytest.mark.parametrize(
    ("number_format", "stored"),
    [(r"0\.00", "1234"), ('0","00" m"', "1234"), (r"000\.00", "012.34"), (BUILTIN_FORMATS[44], "1234")],
)
def test_only_a_format_with_leading_zeros_changes_a_number(importer: Importer, number_format: str, stored: str) -> None:
    importer.clear()
    importer.run(workbook(importer, (1234, number_format)))
    assert values(importer) == [stored]


def test_a_long_number_that_the_writer_has_shortened_is_reported(importer: Importer) -> None:
    importer.clear()
    assert "16 digits" in importer.run(workbook(importer, (1234567890123456789, "General"))).told


def test_numbers_that_a_format_shows_as_dates_need_an_order(importer: Importer) -> None:
    shown = r"00\/00\/0000"
    importer.clear()
    outcome = importer.run(workbook(importer, (1012024, shown), (2012024, shown)), "--type", "v=date")
    assert outcome.refused and "--dates mdy" in outcome.told
    importer.run(workbook(importer, (1312024, shown), (2012024, shown)), "--type", "v=date")
    assert values(importer) == ["2024-01-31", "2024-02-01"]


@pytest.mark.parametrize("option", ["--skip-bad", "--skip-lines=2"])
def test_the_other_cells_of_an_uncalculated_array_formula(importer: Importer, tmp_path: Path, option: str) -> None:
    book = Workbook()
    for row in (["a", "b"], [1, ArrayFormula("B2:B3", "=A2:A3")], [2]):
        book.active.append(row)
    book.save(tmp_path / "t.xlsx")
    importer.clear()
    assert "B2:B3" in importer.run(tmp_path / "t.xlsx", option).told and importer.texts() == [("2", None)]
