"""Import of a directory written by `faunadb export -o NAME/`: schema.sql and one data file per table."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from fauna.importing import dump
from fauna.importing.columns import Conventions
from fauna.importing.empty_database import Databases
from fauna.importing.report import Report, Table
from fauna.importing.table import TableOptions, import_table
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

SCHEMA: Final = "schema.sql"
_FORMS: Final = {"csv": ",", "tsv": "\t", "json": None, "jsonl": None}
_EMPTY_JSON_BYTES: Final = len("\ufeff[\n]\n".encode())


def import_directory(
    link: Link, directory: Path, name: str, into: str, *, delimiter: str | None, formulas: bool, add: bool,
    progress: Callable[[float, str], None],
) -> Report:  # fmt: skip
    """Import the directory into the database `into`, which must be new or empty.

    `delimiter` and `formulas` must match the options of the export.
    """
    files = sorted(path for path in directory.iterdir() if path.suffix[1:] in _FORMS)
    if not (directory / SCHEMA).exists():
        raise InterfaceError(0, f"{name} is a directory without {SCHEMA}; import its files one at a time")
    databases = Databases(link, add=add)
    report = Report(name, "an exported directory", into)
    exact = TableOptions(
        "utf-8-sig", ",", True, Conventions(".", "ymd"), sums=True, add=True, formulas=formulas, backslashes="plain"
    )

    def define(*, triggers: bool) -> None:
        chosen = dump.Options(into, add=True, triggers=triggers)
        schema = dump.import_dump(link, directory / SCHEMA, f"{name}/{SCHEMA}", chosen, lambda done, what: None)
        report.left_out += schema.left_out
        report.notes += schema.notes

    try:
        databases.enter(into)
        define(triggers=False)
        link.run("SET foreign_key_checks = 0")
        for number, path in enumerate(files):
            usual = _FORMS[path.suffix[1:]]
            if usual is None and path.stat().st_size <= _EMPTY_JSON_BYTES:
                report.tables.append(Table(unquote(path.stem)))
                continue
            options = replace(exact, delimiter=usual and (delimiter or usual))
            progress(number / len(files), path.name)
            done = import_table(link, path, str(path), (into, unquote(path.stem)), options, lambda done, what: None)
            report.tables += done.tables
        define(triggers=True)  # last, because the rows already show their effects
    except BaseException:
        if link.open and not add:
            databases.take_back()
        raise
    return report
