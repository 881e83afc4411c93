"""Import of SQL dumps written by mysqldump, mariadb-dump, phpMyAdmin and similar tools."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.client.sql_lines import sql_lines
from fauna.client.statements import Piece, Splitter
from fauna.exporting.snapshot import is_faunadb, is_mariadb
from fauna.exporting.sql_text import masked
from fauna.importing import dump_syntax as syntax
from fauna.importing import invalid_members, sequence_tables
from fauna.importing.definitions import (
    NOT_SUPPORTED,
    TABLE_EXISTS,
    UNKNOWN_COLLATION,
    collation_notes,
    creation_failure,
    default_collation_notes,
    from_mysql,
    ineffective_program,
    make,
    missing_definer_notes,
    missing_parent_notes,
    pass_through_notes,
    run_in_dependency_order,
    unreadable_column_notes,
    with_explicit_null,
)
from fauna.importing.dump_losses import DumpOrigin
from fauna.importing.dump_syntax import first_words, is_trigger_or_event, name_in, summary
from fauna.importing.empty_database import SYSTEM_DATABASE, Databases
from fauna.importing.encodings import SAMPLE_BYTES, recognised
from fauna.importing.mysql_expressions import (
    default_collation,
    dialect_notes,
    difference_notes,
    has_expressions,
    listed,
    with_default_collation,
    with_json_types,
)
from fauna.importing.qualified_names import qualifiers_of_targets
from fauna.importing.renaming import with_database_renamed
from fauna.importing.report import Report, Table
from fauna.importing.substitutes import CHARSET_REPLACED, lost_encryption, with_local_sequences
from fauna.importing.target import as_text, value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Answer, Link

HEAD_BYTES: Final = 4096
UNKNOWN_CHARSET: Final = 1115
NO_SUCH_TABLE: Final = 1146
COMMIT_BYTES: Final = 16 << 20
# MySQL's warnings that mean that a value was changed.
_CHANGED_VALUES: Final = frozenset({1048, 1263, 1264, 1265, 1292, 1300, 1366, 1406})
# The warnings on rows that IGNORE skips, which are counted.
_SKIPPED_ROWS: Final = frozenset({1062, 1452, 1586, 3819, 4025})
# The warnings on deprecated syntax, the binary log, DELAYED and values for generated columns.  Any other one is reported.
_HARMLESS: Final = frozenset({1287, 1592, 1681, 1906, 3005, 3719})
_HANDLED: Final = _CHANGED_VALUES | _SKIPPED_ROWS | _HARMLESS
# The column types that lose decimals without a warning.
_ROUNDING_TYPE: Final = re.compile(r"(?:tiny|small|medium|big)?int|float|double\(|(?:datetime|timestamp|time)\b(?!\(6)")
_VIEW_SETTINGS: Final = ("sql_mode", "character_set_client", "collation_connection")
_INVALID_NUMBER_OR_DATE: Final = frozenset({1264, 1292})
_FOREIGN: Final = {
    b"PostgreSQL database dump": "from PostgreSQL, and only MySQL's SQL dialect is supported",
    b"PRAGMA foreign_keys": "from SQLite; import the database file itself instead",
    b"\nGO\r": "from SQL Server, and only MySQL's SQL dialect is supported",
}


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a dump import.

    into      the target database, if the dump names none or a different one
    encoding  the dump's encoding, overriding what the dump declares
    add       allow a database that is not empty
    skip_bad  continue after statements that fail
    triggers  False skips the triggers and events; True creates only those
    """

    into: str | None = None
    encoding: str | None = None
    add: bool = False
    skip_bad: bool = False
    triggers: bool | None = None


_Name = tuple[str, str]
"""The database and the name of a table or view."""


@dataclass(slots=True)
class _Run:
    link: Link
    name: str
    options: Options
    databases: Databases
    report: Report
    origin: DumpOrigin = field(default_factory=DumpOrigin)
    renamed: str | None = None  # the dump's own database, which `options.into` replaces
    database: str = ""
    rows: Counter[_Name] = field(default_factory=Counter)
    created: set[_Name] = field(default_factory=set)  # the tables that have the dump's own definition
    rounding: set[_Name] = field(default_factory=set)  # the other tables that have received values with decimals
    warned: set[tuple[_Name | None, int]] = field(default_factory=set)  # the reported warnings, by table and number
    stand_ins: set[_Name] = field(default_factory=set)  # the views whose real definition is still to come
    postponed: list[tuple[list[str], Piece]] = field(default_factory=list)  # views, each after its USE and SET
    size: int = 0
    not_created: dict[str, str] = field(default_factory=dict)  # by table: the reason
    sequences: set[str] = field(default_factory=set)
    sequence_tables: list[tuple[str, str]] = field(default_factory=list)  # by database and name
    has_collation: bool = False  # the dump records its database's
    has_programs: bool = False
    definers: set[str] = field(default_factory=set)  # of views and programs, quoted
    skipped: Counter[tuple[str, str]] = field(default_factory=Counter)  # by table and reason
    computing: list[str] = field(default_factory=list)  # the objects that have expressions
    source: str = ""  # the dump's own database, according to its comments or its last USE
    with_0900: set[str] = field(default_factory=set)  # the databases whose definitions name a 0900 collation
    refused_mode: Error | None = None  # why the script's current sql_mode is not in effect
    has_begun: bool = False  # the script, not the import, has started the open transaction
    has_written: bool = False  # in the open transaction
    has_split: bool = False  # the import has committed a part of that transaction

    def watched(self, lines: Iterator[bytes]) -> Iterator[bytes]:
        """Yield the lines, and recognise the comments that describe the source."""
        for number, line in enumerate(lines, 1):
            if not self.source and (source := syntax.SOURCE.match(line)):
                self.source = b"".join(source.groups(b"")).decode("utf-8", "replace")
                self.origin.is_export = source[3] is not None
            elif number == 2 and (collation := syntax.SOURCE_COLLATION.match(line)):
                self._set_defaults(b"COLLATE " + collation[1])
            self.origin.see_line(line)
            yield line

    def statement(self, piece: Piece, splitter: Splitter) -> None:
        if piece.unended and self.origin.lacks_end:
            self._failed(Error(0, "the dump ends in the middle of a statement, so the file is truncated"), piece)
            return
        if (
            self.options.triggers is not None
            and not syntax.SET.match(piece.sql)
            and is_trigger_or_event(piece) != self.options.triggers
        ):
            return
        if syntax.PAUSES_STATISTICS.match(piece.sql):
            return
        if syntax.REPLICATION.match(piece.sql):
            self.report.left_out.append(f"line {piece.line}: {summary(piece)}, a replication statement")
            return
        if syntax.SKIPPED_WRITE.match(piece.sql) and is_faunadb(self.link):
            self.report.left_out.append(f"line {piece.line}: {summary(piece)}, which is in a comment for another server version")
            return
        if self.refused_mode and (program := syntax.PROGRAM.match(piece.sql)) and program["kind"].upper() != b"VIEW":
            self._failed(self.refused_mode, piece)  # under another mode it would compute other results
            return
        self._before_transaction_control(piece)
        chosen = syntax.DATABASE.match(piece.sql)
        if chosen is not None and not self._choose(chosen, piece):
            return
        if not chosen:
            piece = self._with_known_databases(piece)
        if not self.database and not chosen and syntax.ABOUT_TABLES.match(piece.sql):
            self._enter_current(piece)
        for emptied in map(self._table_in, syntax.emptied_tables(piece.sql)):
            if (self.options.add or emptied in self.rows) and not (emptied[0] == SYSTEM_DATABASE and is_faunadb(self.link)):
                self._report_lost_rows(piece, emptied)
        insert = syntax.INSERT.match(piece.sql)
        if insert is not None and not self.link.in_transaction:
            self.link.run("START TRANSACTION")  # avoids one commit per row
        table = syntax.TABLE.match(piece.sql)
        if insert is None and default_collation(self.origin.version) and is_faunadb(self.link):
            piece = self._for_later_server(piece, is_table=table is not None)
        if insert is None and b"_0900_" in piece.sql:
            self.with_0900.add(self.database)
        if table is not None:
            self._define(piece, self._table_in(table), creates=table["verb"].upper() == b"CREATE")
        elif sequence := syntax.SEQUENCE.match(piece.sql):
            self._define_sequence(piece, name_in(sequence))
        else:
            piece = piece if insert else self._adapted(piece, splitter)
            self._run(piece, insert)
            if self.origin.version and (position := syntax.SETVAL.match(piece.sql)) and name_in(position) in self.sequences:
                sequence_tables.restart_before_start(self.link, name_in(position), int(position["value"]))
        if (
            self.origin.from_mysql_8
            and insert is None
            and (defined := table or syntax.PROGRAM.match(piece.sql))
            and is_mariadb(self.link)
        ):
            text = piece.sql.decode("utf-8", "replace")
            notes = default_collation_notes(text) + difference_notes(text)
            self.report.notes += [f"line {piece.line}: {name_in(defined)}: {note}" for note in notes]
        if syntax.SET.match(piece.sql):
            self.origin.see_settings(piece.sql)
            if syntax.WARNING_SETTINGS.search(piece.sql):
                _list_all_warnings(self.link)
            splitter.charset, splitter.backslash_escapes = self.link.text_rules()

    def _table_in(self, found: re.Match[bytes]) -> _Name:
        return syntax.database_in(found) or self.database, name_in(found)

    def _count(self, table: _Name) -> int:
        return int(value_of(self.link, f"SELECT COUNT(*) FROM {quote_name(*table)}") or 0)

    def _before_transaction_control(self, piece: Piece) -> None:
        """Keep the transactions in which the import batches rows from changing what the script's ROLLBACK undoes."""
        if self.link.in_transaction and syntax.MAY_ROLL_BACK.match(piece.sql):
            if not self.in_script_transaction():
                self.link.run("COMMIT")
            elif self.has_split and syntax.ROLLBACK.match(piece.sql):
                why = f"the import cannot roll back a transaction of over {COMMIT_BYTES >> 20} MiB; use `faunadb sql`"
                raise InterfaceError(0, f"{self.name}, line {piece.line}: {why}")
        if not self.link.in_transaction:
            self.has_begun = self.has_written = self.has_split = False
            self.size = 0

    def in_script_transaction(self) -> bool:
        """Tell whether the open transaction is the script's, rather than a batch of the import."""
        return self.has_begun or value_of(self.link, "SELECT @@autocommit + 0") == "0"

    def _with_known_databases(self, piece: Piece) -> Piece:
        """Treat a database that qualifies a written table as one that USE names: it must be empty, and `--into` replaces it."""
        into = self.options.into
        text = piece.sql.decode("utf-8", "surrogateescape")
        qualifiers = qualifiers_of_targets(text)
        for each in reversed(qualifiers):
            if into is None or each.database == into:
                self.databases.enter(each.database)
                self.database = self.database or each.database
                continue
            self._must_be_only_database(each.database, piece)
            text = text[: each.start] + quote_name(into) + text[each.end :]
        return replace(piece, sql=text.encode("utf-8", "surrogateescape")) if qualifiers else piece

    def _must_be_only_database(self, name: str, piece: Piece) -> None:
        """Record the database that `--into` replaces."""
        if self.renamed not in (None, name):
            raise InterfaceError(
                0, f"{self.name}, line {piece.line}: this dump contains several databases ({self.renamed}, {name}); "
                "import it without --into"
            )  # fmt: skip
        if self.renamed is None and name != self.options.into and (self.created or self.rows):
            merged = f"the database {name} and the earlier statements, which name none, are merged into {self.options.into}"
            self.report.notes.append(f"line {piece.line}: {merged}")
        self.renamed = name

    def _report_lost_rows(self, piece: Piece, table: _Name) -> None:
        """Report the rows of a table that the dump drops or empties."""
        with suppress(Error):  # it does not exist
            if count := self._count(table):
                if table in self.rows:
                    self.rows[table] = max(self.rows[table] - count, 0)
                self.report.notes.append(f"line {piece.line}: {summary(piece)} has removed {count:,} rows of the target")

    def _for_later_server(self, piece: Piece, *, is_table: bool) -> Piece:
        """Keep the meaning that a statement has on MySQL 8 or MariaDB 11."""
        text, collation = piece.sql.decode("utf-8", "surrogateescape"), default_collation(self.origin.version)
        if is_table and not self.has_collation and f"COLLATE={collation}" in text:
            self._set_defaults(f"COLLATE {collation}".encode(), is_guess=True)
        if syntax.SET.match(piece.sql):  # fractional seconds are truncated here by default
            text = re.sub(r",?\bTIME_TRUNCATE_FRACTIONAL\b", "", text)
        return replace(piece, sql=with_default_collation(text, self.origin.version).encode("utf-8", "surrogateescape"))

    def _adapted(self, piece: Piece, splitter: Splitter) -> Piece:
        """Return the statement with the target database in place of the dump's, and with MySQL's JSON types in a view."""
        into, source, sql = self.options.into, self.renamed or self.source, piece.sql
        if into and (altered := syntax.ALTER_DATABASE.match(sql)) and source in ("", name_in(altered)):
            sql = sql[: altered.start("name")] + quote_name(into).encode() + sql[altered.end("name") :]
        elif program := syntax.PROGRAM.match(sql):
            text = sql.decode("utf-8", "surrogateescape")
            self.computing.append(name_in(program))
            self.definers.update(syntax.DEFINER.findall(program[0].decode("utf-8", "replace")))
            self.has_programs |= program["kind"].upper() != b"VIEW"
            if self.database:
                text, notes = with_database_renamed(text, source, self.database, backslash_escapes=splitter.backslash_escapes)
                self.report.notes += [f"line {piece.line}: {name_in(program)}: {note}" for note in notes]
            if self.origin.from_mysql_8 and program["kind"].upper() == b"VIEW" and is_faunadb(self.link):
                text = with_json_types(text)
            sql = text.encode("utf-8", "surrogateescape")
        return replace(piece, sql=sql)

    def _set_defaults(self, clauses: bytes, *, is_guess: bool = False) -> None:
        """Give a database that `--into` has created the source's character set and collation."""
        into = self.options.into
        if into and (collation := syntax.COLLATE.search(clauses)):
            self.databases.expect_collation(into, collation[1].decode())
        self.has_collation |= bool(clauses.strip()) and not is_guess
        if into and clauses.strip() and self.databases.is_new(into):
            try:
                lost = make(self.link.run, f"ALTER DATABASE {quote_name(into)} {clauses.decode()}")
            except Error as problem:
                lost = [problem.message]
            self.report.left_out += [f"the database's collation: {what}" for what in lost]

    def _enter_current(self, piece: Piece) -> None:
        """Use the connection's current database, because the dump names none."""
        current = value_of(self.link, "SELECT DATABASE()")
        if current is None:
            raise InterfaceError(0, f"{self.name}, line {piece.line}: no database is selected; name one with --into NAME")
        self.databases.enter(current)
        self.database = current

    def _choose(self, chosen: re.Match[bytes], piece: Piece) -> bool:
        """Return whether to run a statement that names a database."""
        name = name_in(chosen)
        if self.options.into is not None:
            self._must_be_only_database(name, piece)
            self._set_defaults(b" ".join(syntax.TEXT_DEFAULTS.findall(piece.sql, chosen.end())))
            return False
        self.databases.enter(name)
        if collation := syntax.COLLATE.search(piece.sql, chosen.end()):
            self.databases.expect_collation(name, collation[1].decode())
        if self.options.add and syntax.DROPS_DATABASE.match(chosen["verb"]):
            self.report.notes.append(f"line {piece.line}: {summary(piece)} has removed any tables that {name} had")
        self.has_collation |= chosen["verb"].upper().startswith(b"CREATE")
        if chosen["verb"].upper().startswith((b"USE", b"CREATE")):
            self.database = self.source = name
        return True

    def _define(self, piece: Piece, name: _Name, *, creates: bool) -> None:
        """Run CREATE TABLE or ALTER TABLE, and report the clauses that do not take effect."""
        text, lost = piece.sql.decode("utf-8", "surrogateescape"), list[str]()
        table = name[1]
        if creates and self.origin.version:
            text = with_explicit_null(text)
        if "/*!" in text or "geomcollection" in text:
            text, lost = from_mysql(text) if is_mariadb(self.link) else (text, [])
        if self.options.into is not None:
            text = with_local_sequences(text, self.sequences)
            text, notes = with_database_renamed(text, self.renamed or self.source, self.options.into)
            self.report.notes += [f"line {piece.line}: {table}: {note}" for note in notes]
        try:
            lost += make(partial(self._run_definition, name, creates=creates), text) + lost_encryption(text)
        except Error as problem:
            if creates:
                problem = Error(problem.errno, creation_failure(table, problem))
                self.not_created[table] = f"line {piece.line}: {problem.message}"
            self._failed(problem, piece)
            return
        if name[0] == SYSTEM_DATABASE and is_faunadb(self.link):  # no table was created
            return
        if self.origin.charset == "binary" and CHARSET_REPLACED in lost:
            raise InterfaceError(0, f"{self.name}: {table} has gb18030 text; dump with --default-character-set=utf8mb4")
        self.report.left_out += [f"line {piece.line}: {table}: {what}" for what in lost]
        if self.options.encoding not in (None, "utf-8", "utf8") and syntax.BINARY_TYPE.search(masked(text)):
            self.report.notes.append(f"{table}: --encoding also converts, and so damages, binary values; dump with --hex-blob")
        losses = self.origin.see_table(table, piece.sql.decode("utf-8", "replace"), creates=creates)
        self.report.notes += [f"{table}: {note}" for note in losses]
        if creates and sequence_tables.is_sequence(text):
            self.sequence_tables.append((self.database, table))
        self.computing += [table] if has_expressions(text) else []

    def _define_sequence(self, piece: Piece, name: str) -> None:
        try:
            lost = make(self._run_text, piece.sql.decode("utf-8", "surrogateescape"))
        except Error as problem:
            self._failed(problem, piece)
            return
        self.sequences.add(name)
        self.report.left_out += [f"line {piece.line}: {what}" for what in lost]

    def _run_text(self, sql: str) -> Answer:
        return self.link.run_bytes(sql.encode("utf-8", "surrogateescape")).raise_pending_error()

    def _run_definition(self, table: _Name, sql: str, *, creates: bool) -> None:
        """Run CREATE TABLE or ALTER TABLE, either of which may convert rows."""
        answer = self._run_text(sql)
        if answer.warnings and (answer.affected_rows or self.rows.get(table)):
            self._look_at_warnings(sql.encode("utf-8", "surrogateescape"), answer)
        elif creates and answer.warnings and any(number == TABLE_EXISTS for number, _ in _warnings(self.link)):
            self.report.notes.append(f"{table[1]}: the table already exists, and keeps its definition instead of the dump's")
        elif creates:
            self.created.add(table)
        if (duplicates := re.search(r"Duplicates: (\d+)", answer.info)) and int(duplicates[1]):
            self.skipped[table[1], "IGNORE has removed because they break a key"] += int(duplicates[1])
            self.rows[table] = max(self.rows[table] - int(duplicates[1]), 0)

    def _run(self, piece: Piece, insert: re.Match[bytes] | None) -> None:
        sets_mode = syntax.SET.match(piece.sql) and not syntax.WRITES.match(piece.sql) and syntax.SQL_MODE.search(piece.sql)
        if sets_mode:
            self.refused_mode = None
        program = syntax.PROGRAM.match(piece.sql)
        view = (self.database, name_in(program)) if program and program["kind"].upper() == b"VIEW" else None
        self.stand_ins -= {view}
        try:
            answer = self.link.run_bytes(piece.sql).raise_pending_error()
            if answer.warnings and (insert is not None or syntax.WRITES.match(piece.sql)):
                self._look_at_warnings(piece.sql, answer, self._table_in(insert) if insert else None)
            elif answer.warnings and program:
                self.report.left_out += [
                    f"line {piece.line}: {summary(piece)}: {why}" for why in ineffective_program(self.link, answer)
                ]
        except Error as problem:
            if view and (self.stand_ins or self.postponed) and self.link.open:
                self.postponed.append((self._view_context(), piece))
            elif problem.errno not in (NOT_SUPPORTED, UNKNOWN_COLLATION, UNKNOWN_CHARSET) or not self._made_without(piece):
                self._failed(problem, piece)
                if sets_mode:
                    self.refused_mode = problem
            return
        if view and syntax.STAND_IN_VIEW.match(piece.sql):
            self.stand_ins.add(view)
        if syntax.BEGIN.match(piece.sql):
            self.has_begun, self.has_written, self.has_split, self.size = True, False, False, 0
        self.has_written |= answer.affected_rows > 0 and answer.shape is None
        if answer.affected_rows and syntax.DELETE.match(piece.sql):
            self.report.notes.append(
                f"line {piece.line}: {summary(piece)} has removed {answer.affected_rows:,} rows of the target"
            )
        if insert is not None:
            table = self._table_in(insert)
            self.rows[table] += self._added_rows(insert, answer)
            if self.options.add and table not in self.created and syntax.FRACTION.search(piece.sql, insert.end()):
                self.rounding.add(table)
            self.size += len(piece.sql)
            if self.size > COMMIT_BYTES and self.link.in_transaction:
                self.link.run("COMMIT")
                self.link.run("START TRANSACTION")  # for the script, its transaction is still open
                self.has_split, self.size = True, 0

    def _view_context(self) -> list[str]:
        """Return the statements that restore the session state on which CREATE VIEW depends."""
        values = [f"{name} = {quote_for_any_mode(value_of(self.link, f'SELECT @@{name}') or '')}" for name in _VIEW_SETTINGS]
        return ["SET NAMES utf8mb4", f"USE {quote_name(self.database)}", f"SET {', '.join(values)}"]

    def finish_views(self) -> None:
        """Create the views that failed on the column types of stand-ins, and report the stand-ins that remain."""
        self.report.left_out += [
            f"the view {name}: the dump has only its stand-in, which returns constants" for _, name in sorted(self.stand_ins)
        ]
        if not self.postponed:
            return
        current, problems = self._view_context(), dict[str, Error]()
        views = {str(place): view for place, view in enumerate(self.postponed)}

        def create(key: str) -> str:
            context, piece = views[key]
            for sql in context:
                self._run_text(sql)
            try:
                self._make(piece)
            except Error as problem:
                problems[key] = problem
                return problem.message
            return ""

        failed = run_in_dependency_order({key: key for key in views}, create)
        for sql in current:
            self._run_text(sql)
        for key in failed:
            self._failed(problems[key], views[key][1])

    def check_rows(self) -> None:
        """Report the losses that cause no warning: rows that are gone, and decimals that existing columns cannot hold."""
        for table in sorted(self.created & self.rows.keys()):
            with suppress(Error):  # the script has dropped or renamed it
                if (count := self._count(table)) < self.rows[table]:
                    self.report.notes.append(f"{table[1]}: it has {count:,} of the {self.rows[table]:,} rows that were written")
                    self.rows[table] = count
        for table in sorted(self.rounding):
            with suppress(Error):
                columns = self.link.run(f"SHOW COLUMNS FROM {quote_name(*table)}").rows
                if names := listed(as_text(row[0]) for row in columns if _ROUNDING_TYPE.match(as_text(row[1]))):
                    self.report.notes.append(
                        f"{table[1]}: the existing columns {names} drop any extra decimals or fractional seconds without a "
                        "warning; check that they have the source's types"
                    )

    def has_loaded_accounts(self) -> bool:
        return any(database == SYSTEM_DATABASE and count for (database, _), count in self.rows.items())

    def rows_by_name(self) -> Counter[str]:
        """Return the numbers of rows by table name, over all databases."""
        rows = Counter[str]()
        for (_, name), count in self.rows.items():
            rows[name] += count
        return rows

    def _added_rows(self, insert: re.Match[bytes], answer: Answer) -> int:
        """Return how many rows a statement has added, and count those that REPLACE or IGNORE has lost."""
        records = re.match(r"Records: (\d+)", answer.info)
        given, affected = int(records[1]) if records else 1, answer.affected_rows
        if insert["verb"].upper() == b"REPLACE" and affected > given:
            self.skipped[name_in(insert), "REPLACE has overwritten because their keys are equal here"] += affected - given
            return max(2 * given - affected, 0)
        if insert["ignore"] and affected < given:
            self.skipped[name_in(insert), "INSERT IGNORE has skipped because they break a key or check here"] += given - affected
        return affected

    def _made_without(self, piece: Piece) -> bool:
        """Retry a statement with another collation, or without an unsupported clause; return whether that worked."""
        try:
            self._make(piece)
        except Error:
            return False
        return True

    def _make(self, piece: Piece) -> None:
        left_out = make(self._run_text, piece.sql.decode("utf-8", "surrogateescape"))
        self.report.left_out += [f"line {piece.line}: {what}" for what in left_out]

    def _look_at_warnings(self, sql: bytes, answer: Answer, table: _Name | None = None) -> None:
        """Raise an error if the server changed a value to fit, as it does outside strict mode, which most dumps turn off.

        table  the target of an INSERT, whose other warnings are reported
        """
        warnings = _warnings(self.link)
        changed = [each for each in warnings if each[0] in _CHANGED_VALUES]
        if len(warnings) == answer.warnings:  # otherwise a warning that is not listed may be of a changed value
            changed = invalid_members.other_warnings(self.link, sql, changed)
        if changed and self.options.skip_bad:  # the statement has run, and cannot be left out any more
            self.report.notes.append(f"values were changed to fit their columns: {changed[0][1]} ({first_words(sql)})")
        elif changed:
            raise Error(*changed[0])
        others = [each for each in warnings if table and each[0] not in _HANDLED]
        if _has_unknown_warnings(answer, warnings):
            doubt = (
                "values may have been changed to fit their columns, because the statement has more warnings than the server "
                "lists; dump with a smaller --net-buffer-length"
            )
            if table and table not in self.created and not self.options.skip_bad:
                raise Error(0, doubt)
            others.append((0, doubt))
        for number, message in others:
            if (table, number) not in self.warned or table == (SYSTEM_DATABASE, "user"):  # each names another account
                self.warned.add((table, number))
                self.report.notes.append(f"{message} ({first_words(sql)})")

    def _failed(self, problem: Error, piece: Piece) -> None:
        message = f"line {piece.line}: {problem.message}"
        if problem.errno == NOT_SUPPORTED and not syntax.INSERT.match(piece.sql) or self.options.skip_bad and self.link.open:
            self.report.left_out.append(f"{message} ({summary(piece)})")
            return
        hint = _other_encoding(piece, problem) or "--skip-bad skips statements that fail"
        cause = next((why for table, why in self.not_created.items() if f".{table}'" in problem.message), None)
        if problem.errno == NO_SUCH_TABLE and cause is not None:
            message = cause
        if message in self.not_created.values():
            hint = _other_encoding(piece, problem) or "change its definition; --skip-bad leaves out the table with all its rows"
        hint = f"; the earlier statements are not undone ({hint})" if self.options.add else f"; nothing is imported ({hint})"
        hint += "; the accounts that the dump has loaded remain" * self.has_loaded_accounts()
        raise InterfaceError(0, f"{self.name}, {message}{hint}") from None


def _list_all_warnings(link: Link) -> None:
    """Override the settings that hide warnings.  A rounded DECIMAL or a lost time of day is only a note."""
    for setting in ("max_error_count = 65535", "sql_notes = 1", "note_verbosity = 'basic'"):
        with suppress(Error):  # MySQL requires a privilege for the first, and lacks the last
            link.run(f"SET {setting}")


def _warnings(link: Link) -> list[tuple[int, str]]:
    """Return the last statement's warnings.  The LIMIT overrides sql_select_limit."""
    return [(int(number), as_text(message)) for _, number, message in link.run("SHOW WARNINGS LIMIT 65535").rows]


def _has_unknown_warnings(answer: Answer, warnings: list[tuple[int, str]]) -> bool:
    """Tell whether the server has omitted warnings from the list, other than one for each row that IGNORE has skipped."""
    counts = re.search(r"(?:Duplicates: (\d+) +)?Warnings: (\d+)", answer.info)  # the protocol's own count has 16 bits
    duplicates, total = map(int, counts.groups("0")) if counts else (0, answer.warnings)
    skipped = sum(number in _SKIPPED_ROWS for number, _ in warnings)
    return total - len(warnings) > (max(duplicates - skipped, 0) if skipped else 0)


def import_dump(link: Link, path: Path, name: str, options: Options, progress: Callable[[float, str], None]) -> Report:
    """Run the statements of `path`.  On failure, restore the databases to their previous state unless `options` say otherwise."""
    databases = Databases(link, add=options.add)
    run = _Run(link, name, options, databases, Report(name, "SQL statements"))
    try:
        _into(run)
        _list_all_warnings(link)
        size = max(path.stat().st_size, 1)
        with path.open("rb") as file:
            splitter = Splitter()
            splitter.charset, splitter.backslash_escapes = link.text_rules()
            for piece in _pieces(run.watched(sql_lines(file, name, options.encoding)), splitter, name):
                run.statement(piece, splitter)
                progress(min(file.tell() / size, 1.0), f"{sum(run.rows.values()):,} rows")
        if link.in_transaction:
            if run.has_written and run.in_script_transaction():
                run.report.notes.append(
                    "the script ends in an open transaction, which the import has committed although a server would roll it "
                    "back; the file may be truncated"
                )
            link.run("COMMIT")
        run.finish_views()
        run.check_rows()
        for database, table in run.sequence_tables if is_faunadb(link) else ():
            if not sequence_tables.convert(link, database, table):
                run.report.left_out.append(f"the sequence {table}: the dump lacks its row, so it is an empty table")
    except BaseException:
        if link.open and not options.add:
            databases.take_back()
        raise
    run.report.database = run.database
    run.report.tables += [Table(table, rows, database=database) for (database, table), rows in run.rows.items()]
    run.report.left_out += [f"{table}: {count:,} of the rows, which {why}" for (table, why), count in run.skipped.items()]
    run.report.notes += _closing_notes(run)
    return run.report


def _closing_notes(run: _Run) -> Iterator[str]:
    yield from run.origin.closing_notes(run.rows_by_name())
    if run.origin.version and run.has_programs and not run.has_collation:
        collation = value_of(run.link, "SELECT @@collation_database")
        yield (
            f"the dump lacks its database's collation, so the variables of stored programs use {collation}; "
            "dump with --databases to keep it"
        )
    if run.has_loaded_accounts():
        yield (
            "the dump's accounts are loaded; check them with SHOW GRANTS, because _ and % in a grant's database name are "
            "wildcards here, and an account with an unsupported authentication plugin cannot log in"
        )
    yield from missing_definer_notes(run.link, run.definers)
    yield from run.databases.kept_collations()
    yield from pass_through_notes(run.link, run.created)
    yield from missing_parent_notes(run.link, run.created)
    yield from unreadable_column_notes(run.link, run.created)
    if run.with_0900:
        yield from collation_notes(run.link, run.with_0900, run.origin.version)
    if run.origin.version and is_faunadb(run.link):
        yield from dialect_notes(run.origin.version, run.computing)


def _into(run: _Run) -> None:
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


def _other_encoding(piece: Piece, problem: Error) -> str:
    """Return a hint for a statement that is not valid UTF-8, whatever it declares; otherwise ''."""
    if b"_binary '" in piece.sql or problem.errno in _INVALID_NUMBER_OR_DATE:
        return ""
    try:
        piece.sql.decode("utf-8")
        return ""
    except UnicodeDecodeError:
        lines = [line for line in piece.sql.splitlines() if not line.isascii()]
    found = recognised(b"\n".join(lines)[:SAMPLE_BYTES])
    shown = lines[0].decode(found or "ascii", "replace").strip()
    return f"the text is not UTF-8; --encoding {found} reads it as {shown[:40]!r}" if found else "the text is not UTF-8"
