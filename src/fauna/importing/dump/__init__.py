"""Import of SQL dumps written by mysqldump, mariadb-dump, phpMyAdmin and similar tools."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.client.sql_lines import sql_lines
from fauna.client.statements import Piece, Splitter
from fauna.exporting.snapshot import NEUTRAL_SETTINGS
from fauna.foreign.notes import dialect_notes, listed
from fauna.importing import stand_ins
from fauna.importing.definitions import (
    collation_notes,
    hidden_function_notes,
    missing_parent_notes,
    scheduler_notes,
    unreadable_column_notes,
)
from fauna.importing.dump import sequence_tables
from fauna.importing.dump.options import Options
from fauna.importing.dump.script import Script
from fauna.importing.dump.server_warnings import list_all_warnings
from fauna.importing.empty_database import Databases
from fauna.importing.files.text_file import doubts_about_encoding
from fauna.importing.report import Report, Table
from fauna.importing.target import value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link
from fauna.link.server_kind import is_faunadb

__all__ = ["Options", "import_dump"]

HEAD_BYTES: Final = 4096
_FOREIGN: Final = {
    b"PostgreSQL database dump": "from PostgreSQL, and only MySQL's SQL dialect is supported",
    b"PRAGMA foreign_keys": "from SQLite; import the database file itself instead",
    b"\n<mysqldump xmlns": "in XML; dump without --xml",
    b"\nGO\r": "from SQL Server, and only MySQL's SQL dialect is supported",
}


def import_dump(link: Link, path: Path, name: str, options: Options, progress: Callable[[float, str], None]) -> Report:
    """Run the statements of `path`.  On failure, restore the databases to their previous state unless `options` say otherwise."""
    databases = Databases(link, add=options.add)
    run = Script(link, name, options, databases, Report(name, "SQL statements"))
    try:
        link.run(f"SET {NEUTRAL_SETTINGS}")
        _into(run)
        list_all_warnings(link)
        size = max(path.stat().st_size, 1)
        with path.open("rb") as file:
            splitter = Splitter()
            splitter.charset, splitter.backslash_escapes = link.text_rules()
            for piece in _pieces(run.watched(sql_lines(file, name, options.encoding)), splitter, name):
                run.statement(piece, splitter)
                progress(min(file.tell() / size, 1.0), f"{sum(run.counts.rows.values()):,} rows")
        run.report.notes += run.transactions.finish()
        run.finish_views()
        run.counts.check()
        for database, table in run.sequence_tables if is_faunadb(link) else ():
            if not sequence_tables.convert(link, database, table):
                run.report.left_out.append(f"the sequence {table}: the dump lacks its row, so it is an empty table")
    except BaseException as problem:
        if link.open and not options.add:
            databases.take_back()
        if isinstance(problem, Error) and run.has_loaded_accounts:
            raise InterfaceError(
                problem.errno, f"{problem.message}; the accounts that the dump has loaded remain on the server"
            ) from None
        raise
    run.report.database = run.database
    run.report.tables += [Table(table, rows, database=database) for (database, table), rows in run.counts.rows.items()]
    run.report.left_out += [f"{table}: {count:,} of the rows, which {why}" for (table, why), count in run.counts.skipped.items()]
    run.report.left_out += run.accounts.left_out()
    run.report.notes += _closing_notes(run)
    run.report.notes += doubts_about_encoding(path, name, options.encoding or "utf-8")
    return run.report


def _closing_notes(run: Script) -> Iterator[str]:
    yield from run.origin.closing_notes(run.counts.by_name())
    if run.origin.version and run.has_programs and not run.has_collation:
        collation = value_of(run.link, "SELECT @@collation_database")
        yield (
            f"the dump lacks its database's collation, so the variables of stored programs use {collation}; "
            "dump with --databases to keep it"
        )
    if run.routine_rows:
        yield (
            f"the routines {listed(run.routine_rows)} come from rows of mysql.proc: their variables get the database's present "
            "collation, and any that FaunaDB refuses is skipped; a dump with --databases and --routines is checked more closely"
        )
    if run.has_loaded_accounts:
        yield (
            "the dump's accounts are loaded, so your own user may now have the dump's password; check them with SHOW GRANTS, "
            "because --into does not rename a grant's database, _ and % in that name are wildcards here, and an account with an "
            "unsupported authentication plugin cannot log in"
        )
    if run.has_programs:
        yield from scheduler_notes(run.link, {run.database, *run.databases.names})
        yield from hidden_function_notes(run.link, {run.database, *run.databases.names})
    yield from stand_ins.provide(run.link, run.definers.values(), run.database)
    yield from run.databases.kept_collations()
    yield from missing_parent_notes(run.link, run.counts.created)
    yield from unreadable_column_notes(run.link, run.counts.created)
    if run.with_0900:
        yield from collation_notes(run.link, run.with_0900, run.origin.version)
    if run.origin.version and is_faunadb(run.link):
        yield from dialect_notes(run.origin.version, run.computing)


def _into(run: Script) -> None:
    if run.options.into is not None:
        run.databases.enter(run.options.into)
        run.link.run(f"CREATE DATABASE IF NOT EXISTS {quote_name(run.options.into)}")
        run.link.run(f"USE {quote_name(run.options.into)}")
        run.database = run.options.into


def _pieces(lines: Iterator[bytes], splitter: Splitter, name: str) -> Iterator[Piece]:
    head = b""
    for line in lines:
        if len(head) < HEAD_BYTES:
            head += line[:HEAD_BYTES]
            for mark, what in _FOREIGN.items():
                if mark in head:
                    raise InterfaceError(0, f"{name}: this dump is {what}")
        yield from splitter.feed(line)
    last = splitter.finish()
    if last is not None:
        yield last
