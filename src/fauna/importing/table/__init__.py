"""Import of a tabular file in two passes: the first infers the column types, and the second writes the rows."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from fauna.catalog.literals import quote_name
from fauna.database import MAIN
from fauna.importing.files.cells import Notices
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.files.json_rows import NoRows
from fauna.importing.files.options import TableOptions
from fauna.importing.files.table_source import TableSource, opened
from fauna.importing.report import Report, Table
from fauna.importing.session_zone import UTC_ZONE, SessionZone, set_zone, zone_of
from fauna.importing.table.planning import adapt_to_created, name_columns, plan_columns
from fauna.importing.table.rows import BadRows, ConvertedRows, write_rows
from fauna.importing.table.scan import columns_of, scan_rows
from fauna.importing.table.staging import existing_columns, new_table
from fauna.importing.target import (
    has_transactions,
    set_modes,
    transaction,
    value_of,
)
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link
from fauna.link.server_kind import is_mariadb

__all__ = ["TableOptions", "import_table"]


def import_table(
    link: Link, path: Path, name: str, into: tuple[str | None, str], options: TableOptions, progress: Callable[[float, str], None]
) -> Report:
    """Import `path` atomically into the table `into` (database, table), creating the table if necessary."""
    database, table = into[0] or value_of(link, "SELECT DATABASE() LIMIT 1") or MAIN, into[1]
    try:
        source = opened(path, name, options)
    except NoRows as empty:
        if empty.left_out and options.rows is None or not existing_columns(link, database, table):
            raise
        _require_empty(link, database, table, options)
        return Report(name, "a table", database, {"form": "JSON"}, [Table(table)], left_out=empty.left_out)
    zone = zone_of(link)
    set_modes(link)
    known = existing_columns(link, database, table)
    source = replace(source, layout=source.layout.preferring({each.name for each in known}))
    if options.header is False and not {each.name.lower() for each in known} & set(source.layout.names):
        source = source.widened(len(known))
    ignored = options.skipped_columns
    source = replace(source, ignored=frozenset(at for at, each in enumerate(source.layout.names) if each.lower() in ignored))
    bad, notices = BadRows(), Notices(source.layout.header or source.layout.first)
    if source.types:  # its cells are written as in SQL
        options = replace(options, formulas=True, sums=True, conventions=replace(options.conventions, mark="."))
    seen = columns_of(source, options)
    source = name_columns(source, seen, known, options)
    total = scan_rows(source, seen, options, bad, notices, lambda count: progress(0.0, f"{count:,} rows scanned"))
    if source.layout.dubious and (options.skip_bad or not bad.count):
        shown = f"{name}, line {source.layout.header}: {', '.join(source.layout.written)[:60]!r}"
        raise InterfaceError(0, f"{shown} may be the column names or a row: give --header or --no-header")
    decisions, notes, key = plan_columns(source, seen, known, options)
    _report_slips(decisions, bad)
    if bad.count and not options.skip_bad:
        bad.stop(name, _suggested_options(source, decisions))
    if known:
        _require_empty(link, database, table, options)
    with transaction(link) if known else new_table(link, database, table, decisions, key) as made:
        if made and options.types:
            decisions = adapt_to_created(source, decisions, seen, existing_columns(link, database, made), options)
        rows = ConvertedRows(source, decisions, options, notices, SessionZone(link, zone if known else UTC_ZONE))
        atomic = has_transactions(link, database, made or table)
        try:
            count = write_rows(link, quote_name(database, made or table), rows, total, progress, atomic=atomic)
        except InterfaceError as problem:
            if atomic or made:
                raise
            kept = f"the earlier rows stay, because {table} has no transactions"
            raise InterfaceError(problem.errno, problem.message.replace("nothing is imported", kept)) from None
    set_zone(link, zone)
    columns = [(each.name, each.sql_type) for each in decisions if each.written]
    notes = [
        *source.notes,
        *(["--formulas applies only to delimited text"] if options.formulas and source.declares and not source.types else []),
        *source.layout.notes(),
        *notes,
        *(note for each in decisions for note in each.notes),
        *notices.notes(),
        *([] if is_mariadb(link) else _mysql_notes(columns)),
    ]
    margins = [str(number) for number, column in enumerate(seen, 1) if column.is_margin]
    notes += [f"columns without a name or a value are left out: {', '.join(margins)}"] if margins else []
    left_out = [*source.left_out, *rows.bad.listed()]
    return Report(name, "a table", database, source.recognised, [Table(table, count, columns)], notes, left_out)


def _mysql_notes(columns: list[tuple[str, str]]) -> Iterator[str]:
    """Report what MySQL changes without a warning, given the names and types of the columns."""
    for name, sql_type in columns:
        if max(name) > "\uffff":
            yield f"{name}: MySQL stores emoji and other four-byte characters of this name as ?"
        if sql_type.lower().startswith("json"):
            yield (
                f"{name}: MySQL sorts JSON members, drops duplicate ones, and may change the digits of a number from the 16th "
                "on; a text column keeps the documents as they are"
            )


def _suggested_options(source: TableSource, plans: list[ColumnPlan]) -> str:
    """Return the options that may help with a file's unreadable rows."""
    options = ["--skip-bad leaves these rows out"]
    if not source.layout.header and not source.sparse:
        options.append("--header reads the first row as column names")
    if any(plan.slips for plan in plans):
        options.append("--type COLUMN=text imports a column as text")
    elif not source.declares:
        options.append("--delimiter chooses another delimiter")
    return ", ".join(options)


def _require_empty(link: Link, database: str, table: str, options: TableOptions) -> None:
    if not options.add and value_of(link, f"SELECT 1 FROM {quote_name(database, table)} LIMIT 1") is not None:
        raise InterfaceError(0, f"{database}.{table} is not empty; use --add to append to it")


def _report_slips(decisions: list[ColumnPlan], bad: BadRows) -> None:
    reasons: dict[int, list[str]] = {}
    for column in decisions:
        for slip, why in column.slips:
            more = f" ({slip.count - 1:,} more)" if slip.count > 1 else ""
            reasons.setdefault(slip.line, []).append(f"{column.name} is {slip.value[:40]!r}, {why}{more}")
            bad.is_complete &= not more
    for line, found in sorted(reasons.items()):
        bad(line, "; ".join(found))
