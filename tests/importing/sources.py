"""Sources to import from: servers, SQLite files and workbooks."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

from openpyxl import Workbook

from tests.harness import Server
from tests.importing.importer import Importer


def uri(server: Server, name: str = "") -> str:
    return f"mysql://root:{server.password}@{server.host}:{server.port}/{name}"


def workbook(importer: Importer, *cells: tuple[Any, str], book: Workbook | None = None) -> Path:
    """Write the columns `id` and `v`; each cell of `v` is a value and its number format."""
    book = book or Workbook()
    book.active["A1"], book.active["B1"] = "id", "v"
    for line, (value, number_format) in enumerate(cells, 2):
        book.active.cell(line, 1, line)
        book.active.cell(line, 2, value).number_format = number_format
    book.save(importer.file("t.xlsx"))
    return importer.directory / "t.xlsx"


def sqlite_file(importer: Importer, script: str) -> Path:
    path = importer.file("t.sqlite")
    with closing(sqlite3.connect(path)) as file:
        file.executescript(script)
    return path


def values(importer: Importer) -> list[Any]:
    return [value for (value,) in importer.texts("SELECT v FROM x.t")]
