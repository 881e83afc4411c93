"""Seeded round trips: a random table, written by another library, is imported and read back equal, or the difference is reported."""

from __future__ import annotations

import contextlib
import csv
import json
import random
import re
import sqlite3
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal, InvalidOperation
from pathlib import Path
from typing import Any

import pytest
from openpyxl import Workbook

from fauna.importing.files import columns as statistics
from fauna.importing.files import delimited, text_file
from tests.importing.importer import Importer

Rows = list[list[Any]]
WORDS = ["plain", "two words", "a,b", "a;b", 'say "x"', "it's", "Zoë", "北京", "😀",
         "line\nline", "tab\tbed", "back\\slash", "#1"]  # fmt: skip
TRICKY = ["007", "1.10", "1.1", "1,200", "1e5", "true", "NA", "null", "-", "1.2.10", "01/02/03", "12:30", "5 kg", "+49", "(5)", " x ",
          "'-ish", "2025-03-17", "10.0.0.1", "\\N", "", "12", "$3"]  # fmt: skip
KINDS: list[Callable[[random.Random], Any]] = [
    lambda rng: rng.randint(-999, 999),
    lambda rng: rng.randint(-(2**63), 2**63 - 1) >> rng.randrange(40),
    lambda rng: round(rng.uniform(-1000, 1000), rng.randrange(5)),
    lambda rng: rng.random() * 10.0 ** rng.randint(-8, 20),
    lambda rng: rng.choice([1, 3, 2.5]) * 10.0 ** rng.randint(-300, 300),
    lambda rng: rng.random() < 0.5,
    lambda rng: date(1901, 1, 1) + timedelta(days=rng.randrange(70_000)),
    lambda rng: datetime(1971, 1, 1) + timedelta(milliseconds=rng.randrange(2 * 10**12)),
    lambda rng: time(rng.randrange(24), rng.randrange(60), rng.randrange(60), rng.choice([0, 250_000])),
    lambda rng: rng.choice(WORDS),
    lambda rng: rng.choice(TRICKY),
    lambda rng: rng.choice(WORDS) * rng.randrange(1, 90),
]
# Notes about the whole file, by the values that they account for.
GENERAL = {" x ": "spaces around", "\\N": "is read as NULL"}


def random_table(rng: random.Random) -> tuple[list[str], Rows]:
    count, columns = rng.randint(1, 12), []
    for _ in range(rng.randint(1, 6)):
        kind, nulls = rng.choice(KINDS), rng.choice([0, 0, 0.3])
        pool = [kind(rng) for _ in range(rng.choice([2, count]))]
        columns.append([None if rng.random() < nulls else rng.choice(pool) for _ in range(count)])
    names = ["id", *(f"c{place}" for place in range(len(columns)))]
    return names, [list(row) for row in zip(range(count), *columns, strict=True)]


def by_csv(path: Path, names: list[str], rows: Rows, rng: random.Random) -> None:
    with path.open("w", newline="", encoding="utf-8") as file:
        quoting = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        csv.writer(file, delimiter=rng.choice(",;\t"), quoting=quoting).writerows([names, *rows])


def by_pandas(path: Path, names: list[str], rows: Rows, rng: random.Random) -> None:
    frame = pytest.importorskip("pandas").DataFrame(rows, columns=names)
    for place, name in enumerate(names):  # pandas makes floats of integers beside NULL
        if frame[name].dtype.kind == "f":
            for row in rows:
                row[place] = None if row[place] is None else float(row[place])
    frame.to_csv(path, index=False)


def by_json(path: Path, names: list[str], rows: Rows, rng: random.Random) -> None:
    objects = [dict(zip(names, row, strict=True)) for row in rows]
    if rng.random() < 0.5:
        path.write_text("".join(json.dumps(each, default=str) + "\n" for each in objects))
    else:
        path.write_text(json.dumps(objects, default=str, indent=rng.choice([None, 2])))


def by_openpyxl(path: Path, names: list[str], rows: Rows, rng: random.Random) -> None:
    book = Workbook()
    for row in rows:  # openpyxl writes 16 digits
        row[:] = [float(f"{value:.15g}") if type(value) in (int, float) and len(repr(value)) > 15 else value for value in row]
    for row in [names, *rows]:
        book.active.append(row)
    book.save(path)


def by_sqlite(path: Path, names: list[str], rows: Rows, rng: random.Random) -> None:
    declared = {int: "INTEGER", float: "REAL", bool: "BOOLEAN", date: "DATE", datetime: "DATETIME", time: "TIME", str: "TEXT"}
    types = [next((declared[type(value)] for value in column if value is not None), "") for column in zip(*rows, strict=True)]
    with contextlib.closing(sqlite3.connect(path)) as file, file:
        file.execute(f"CREATE TABLE t ({', '.join(f'{name} {each}' for name, each in zip(names, types, strict=True))})")
        values = [[str(value) if isinstance(value, date | time) else value for value in row] for row in rows]
        file.executemany(f"INSERT INTO t VALUES ({', '.join('?' * len(names))})", values)


WRITERS = {"csv": by_csv, "jsonl": by_json, "xlsx": by_openpyxl, "sqlite": by_sqlite, "pandas.csv": by_pandas}


def equal(written: Any, stored: str | None, sql_type: str, *, untyped: bool) -> bool:
    """untyped: the file does not say whether a cell is a text, so that a text may come back as the value that it spells"""
    if written is None or stored is None:
        return written is stored or untyped and written == ""
    if isinstance(written, bool):
        return stored == str(int(written))
    if isinstance(written, int | float):
        return float(stored) == written if isinstance(written, float) else Decimal(stored) == written
    if isinstance(written, date | time):
        return type(written).fromisoformat(stored) == written
    if untyped and "CHAR" not in sql_type and "TEXT" not in sql_type:
        with contextlib.suppress(InvalidOperation):
            return {"true": "1"}.get(written, written) == stored or Decimal(written) == Decimal(stored)
    return bool(stored == written)


def round_trip(importer: Importer, ending: str, seed: int) -> bool:
    """Return whether the table was imported."""
    rng = random.Random(seed)
    names, rows = random_table(rng)
    path = importer.file(f"t.{ending}")
    WRITERS[ending](path, names, rows, rng)
    importer.clear()
    outcome = importer.run(path)
    if outcome.refused:
        assert ending != "sqlite" and re.search(r"--(?:type|decimal|dates|skip-lines|skip-bad) ", outcome.told), (seed, outcome)
        return False
    stored = importer.texts()
    assert outcome.names == names and len(stored) == len(rows), (seed, outcome)
    for row, found in zip(rows, stored, strict=True):
        for name, sql_type, written, value in zip(names, outcome.types, row, found, strict=True):
            if not equal(written, value, sql_type, untyped=ending.endswith("csv")):
                assert isinstance(written, str), (seed, name, written, value)
                note = "empty strings" if (ending, written) == ("xlsx", "") else GENERAL.get(written, f"{name}: ")
                assert note in outcome.told, (seed, name, written, value, outcome)
    return True


@pytest.mark.parametrize("ending", ["csv", "jsonl", "xlsx", "sqlite"])
def test_a_few_tables(ending: str, importer: Importer) -> None:
    assert sum(round_trip(importer, ending, seed) for seed in range(8)) >= 6


@pytest.mark.long
@pytest.mark.parametrize("ending", WRITERS)
def test_many_tables(ending: str, importer: Importer) -> None:
    assert sum(round_trip(importer, ending, seed) for seed in range(100, 400)) >= 240


CELLS = [
    ["1", "20", "-300", "0", "", "\\N"], ["1.5", "22.25", "0.125", "-7", "1e-05", "n/a"], ['"1,50"', '"22,25"', "3"],
    ["2024-01-31", "1999-12-01", "", '""'], ["2024-01-31T10:00:00Z", "2024-02-29T23:59:59.120Z"], ["31.01.2024", "01.02.2024"],
    ["2024-01-31 10:00:00", "2024-01-31 10:00:00.5"], ["true", "FALSE", ""], ["$5.00", '"$1,234.50"'], ["10:00", "1:02:03"],
    ["a", "it's", "'", '"a,b"', '"a""b"', '""""', '""', '"x\r\ny"', '"x\ny"', "é 1", "NULL", '"\\N"', '" "', "'=1", "", "a\\b"],
]  # fmt: skip
SLIPS = [
    "007",
    "2023-02-30",
    "x",
    " 1",
    '5" a',
    '"a"b',
    "1,2",
    "3.10",
    "1.234",
    "2024-01-31 24:00:00",
    "9" * 20,
    "\n",
    "a" * 300,
    "\1",
]


@pytest.mark.parametrize("seed", range(30))
def test_blocks_give_the_same_result_as_single_cells(importer, monkeypatch, seed: int) -> None:
    dice = random.Random(seed)
    columns = dice.sample(CELLS, 3)
    rows = [[str(number), *map(dice.choice, columns)] for number in range(60)]
    rows[:30] = [[str(number), *[each[0] for each in columns]] for number in range(30)]
    if seed % 2:
        dice.choice(rows[30:])[dice.randrange(4)] = dice.choice(SLIPS)
    path = importer.file("t.csv", "".join(",".join(row) + ("\n", "\r\n")[seed % 3 == 0] for row in [list("nabc"), *rows]))
    monkeypatch.setattr(text_file, "PIECE_CHARS", 500)
    monkeypatch.setattr(delimited, "_RETRY_LINES", 0)
    monkeypatch.setattr(statistics, "_SETTLED", 10)

    def result(first_block_line: int) -> object:
        monkeypatch.setattr(delimited, "SAMPLE_LINES", first_block_line)
        importer.clear()
        outcome = importer.run(path, "--delimiter", ",")
        return re.findall(r"line \d+|--[a-z-]+", outcome.told) if outcome.refused else (outcome.types, importer.texts())

    assert result(10) == result(1000)


def test_a_refused_row_of_a_block_is_named_by_its_line(importer) -> None:
    rows = [f'{999 if number == 1500 else number},"a\nb"\n' for number in range(2000)]
    importer.clear("CREATE TABLE t (id INT PRIMARY KEY, v TEXT)")
    outcome = importer.run(path := importer.file("t.csv", "id,v\n" + "".join(rows)))
    assert outcome.refused and "line 3002: Duplicate entry" in outcome.told and not importer.texts()
    assert "line 3002" in importer.run(path, "--skip-bad").told and len(importer.texts()) == 1999
