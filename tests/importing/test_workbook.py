"""Imports of Excel workbooks and JSON, whose values are already typed."""

from __future__ import annotations

import json
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from openpyxl import Workbook

from fauna import database
from fauna.cli import main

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
