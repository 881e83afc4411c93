"""Import of a directory written by `faunadb export -o NAME/`: schema.sql and one data file per table."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from fauna.exporting.tables import DELIMITER_COMMENT, FORMULAS_COMMENT, SCHEMA, SIZE_COMMENT
from fauna.importing import dump
from fauna.importing.empty_database import Databases
from fauna.importing.files.column_plans import COMPUTED
from fauna.importing.files.columns import Conventions
from fauna.importing.report import Report
from fauna.importing.session_zone import set_zone, zone_of
from fauna.importing.table import TableOptions, import_table
from fauna.importing.target import orphan_notes
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

_FORMS: Final = {"csv": ",", "tsv": "\t", "json": None, "jsonl": None, "parquet": None}
_CREATED: Final = re.compile(r"^CREATE TABLE `((?:[^`]|``)+)`", re.MULTILINE)
_SPLIT_WRONGLY: Final = re.compile(r"no column of the file|expected \d+ cells")
_SKIPS_TABLE: Final = re.compile(r"; --skip-bad leaves out the table[\w ]*")  # true only of a dump
_SIZE: Final = re.compile(rf"^{SIZE_COMMENT}(\d+) (\S+)$", re.MULTILINE)
_DELIMITER: Final = re.compile(rf"^{DELIMITER_COMMENT}(\S+)$", re.MULTILINE)


def import_directory(
    link: Link, directory: Path, name: str, into: str, *, delimiter: str | None, formulas: bool, add: bool,
    progress: Callable[[float, str], None], rounds: bool = False, skip_bad: bool = False,
) -> Report:  # fmt: skip
    """Import the directory into the database `into`, which must be new or empty.

    `delimiter` and `formulas` override the options that the export has recorded.
    """
    files = sorted(path for path in directory.iterdir() if path.suffix[1:] in _FORMS)
    if not (directory / SCHEMA).exists():
        raise InterfaceError(0, f"{name} is a directory without {SCHEMA}; import its files one at a time")
    if twice := [stem for stem, count in Counter(path.stem for path in files).items() if count > 1]:
        raise InterfaceError(0, f"{name} has several files for the table {unquote(twice[0])}; delete all but one")
    script = (directory / SCHEMA).read_text("utf-8", "replace")
    if not delimiter and (recorded := _DELIMITER.search(script)):
        delimiter = unquote(recorded[1])
    formulas = formulas or f"\n{FORMULAS_COMMENT}\n" in script
    zone = zone_of(link)
    databases = Databases(link, add=add)
    report = Report(name, "an exported directory", into)
    exact = TableOptions(
        "utf-8-sig", ",", header=1, conventions=Conventions(".", "ymd"), sums=True, add=True, formulas=formulas,
        rounds=rounds, skip_bad=skip_bad, quotes=True,
    )  # fmt: skip

    def define(*, triggers: bool) -> None:
        chosen = dump.Options(into, add=True, skip_bad=skip_bad, triggers=triggers)
        try:
            schema = dump.import_dump(link, directory / SCHEMA, f"{name}/{SCHEMA}", chosen, lambda done, what: None)
        except InterfaceError as problem:
            raise InterfaceError(problem.errno, _SKIPS_TABLE.sub("", problem.message)) from None
        if missing := next((what for what in schema.left_out if "cannot be created" in what), None):
            raise InterfaceError(0, f"{name}/{SCHEMA}, {missing}; change its definition")
        report.left_out += schema.left_out
        report.notes += schema.notes

    if add:
        _require_new_tables(link, into, script)
    try:
        databases.enter(into)
        define(triggers=False)
        edits = list(_unmatched(directory, script, files))
        report.notes += edits
        link.run("SET foreign_key_checks = 0")
        set_zone(link, zone)
        for number, path in enumerate(files):
            usual = _FORMS[path.suffix[1:]]
            options = replace(exact, delimiter=usual and (delimiter or usual), backslashes=usual and "plain")
            options = replace(options, encoding=None) if path.suffix == ".parquet" else options
            progress(number / len(files), path.name)
            try:
                done = import_table(link, path, str(path), (into, unquote(path.stem)), options, lambda done, what: None)
            except InterfaceError as problem:
                hint = "; if the export had --delimiter, give it again" * bool(_SPLIT_WRONGLY.search(problem.message))
                raise InterfaceError(problem.errno, problem.message + hint) from None
            report.tables += done.tables
            report.notes += [f"{path.name}: {note}" for note in done.notes if not note.endswith(COMPUTED)]
            report.left_out += [f"{path.name}: {what}" for what in done.left_out]
        if edits or rounds or report.left_out:
            report.notes += orphan_notes(link, into, _tables_of(script))
        define(triggers=True)  # last, because the rows already show their effects
    except BaseException as failure:
        if link.open and not add:
            databases.take_back()
        if add and isinstance(failure, InterfaceError):
            kept = "the tables that were created and filled so far stay, because of --add"
            raise InterfaceError(failure.errno, failure.message.replace("nothing is imported", kept)) from None
        raise
    return report


def _tables_of(schema: str) -> set[str]:
    return {table.replace("``", "`") for table in _CREATED.findall(schema)}


def _require_new_tables(link: Link, database: str, schema: str) -> None:
    rows = link.run("SELECT table_name FROM information_schema.tables WHERE table_schema = ?", (database,)).rows
    if existing := _tables_of(schema) & {str(row[0]) for row in rows}:
        table = f"{database}.{min(existing)}"
        hint = f"drop it, or append the rows of its file with `faunadb import FILE --into {table} --add`"
        raise InterfaceError(0, f"the table {table} already exists; nothing is imported; {hint}")


def _unmatched(directory: Path, schema: str, files: list[Path]) -> Iterator[str]:
    """Report the tables without a data file, the files without a table, and the files that have changed their size."""
    tables, stems = _tables_of(schema), {unquote(path.stem) for path in files}
    sizes = {unquote(table): int(size) for size, table in _SIZE.findall(schema)}
    for path in files:
        if (size := sizes.get(unquote(path.stem))) not in (None, path.stat().st_size):
            yield f"{path.name} had {size:,} bytes when it was exported; it has been edited or truncated"
    for table in sorted(tables - stems):
        yield f"{table} has no rows, because the directory has no data file for it"
    for table in sorted(stems - tables):
        yield f"{table} is not in {SCHEMA}; a new table gets inferred types"
    for path in sorted({*directory.iterdir()} - {*files, directory / SCHEMA}):
        yield f"{path.name} is ignored"
