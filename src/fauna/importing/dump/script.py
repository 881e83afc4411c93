"""Execution of a dump's statements on the target."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from fauna.access.acl import ROOT
from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.client.statements import Piece, Splitter
from fauna.exporting.definers import Definer
from fauna.foreign import Context, Note, Server, Tree, adapt
from fauna.foreign.collations import CHARSET_REPLACED
from fauna.foreign.creation import MIXED_COLLATIONS, create, make
from fauna.foreign.notes import has_expressions, legacy_text, notes_on
from fauna.importing.definitions import TABLE_EXISTS, ForeignKeyNames, creation_failure, ineffective_program, record, server_of
from fauna.importing.dump import sequence_tables, syntax
from fauna.importing.dump.accounts import DumpedAccounts, without_role_clauses
from fauna.importing.dump.failures import Failures
from fauna.importing.dump.losses import GEOMETRIES, DumpOrigin
from fauna.importing.dump.options import Options
from fauna.importing.dump.qualified_names import qualifiers_of_targets
from fauna.importing.dump.routine_rows import with_source_collations
from fauna.importing.dump.row_counts import RowCounts, TableName
from fauna.importing.dump.server_warnings import Warnings, last_warnings, list_all_warnings
from fauna.importing.dump.syntax import is_trigger_or_event, name_in, summary
from fauna.importing.dump.transactions import Transactions
from fauna.importing.dump.views import PendingViews
from fauna.importing.empty_database import Databases, holds_accounts
from fauna.importing.report import Report
from fauna.importing.target import STATEMENT_CHARS, too_large, value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Answer, Link
from fauna.parser.lexer import VARIABLE

_DATABASE_OPTIONS: Final = ("DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "COMMENT")
_BINARY_TYPES: Final = ("BLOB", "BINARY", "BIT")  # the ends of type names


@dataclass(slots=True)
class Script:
    """A running dump.  It adapts each statement to the target, runs it, and reports what does not take effect."""

    link: Link
    name: str
    options: Options
    databases: Databases
    report: Report
    origin: DumpOrigin = field(default_factory=DumpOrigin)
    renamed: str | None = None  # the dump's own database, which `options.into` replaces
    database: str = ""
    sequences: set[str] = field(default_factory=set)
    sequence_tables: list[tuple[str, str]] = field(default_factory=list)  # by database and name
    has_collation: bool = False  # the dump records its database's
    has_programs: bool = False
    definers: dict[tuple[str, str], Definer] = field(default_factory=dict)  # of views and programs, except root
    computing: list[str] = field(default_factory=list)  # the objects that have expressions
    source: str = ""  # the dump's own database, according to its comments or its last USE
    with_0900: set[str] = field(default_factory=set)  # the databases whose definitions name a 0900 collation
    refused_mode: Error | None = None  # why the script's current sql_mode is not in effect
    accounts: DumpedAccounts = field(default_factory=DumpedAccounts)
    routine_rows: list[str] = field(default_factory=list)  # the names in `mysql.proc`
    key_names: dict[str, ForeignKeyNames] = field(default_factory=lambda: defaultdict(ForeignKeyNames))  # by database
    target: Server = field(init=False)
    transactions: Transactions = field(init=False)
    counts: RowCounts = field(init=False)
    warnings: Warnings = field(init=False)
    failures: Failures = field(init=False)
    views: PendingViews = field(init=False)

    def __post_init__(self) -> None:
        self.target = server_of(self.link)
        self.failures = Failures(self.link, self.name, self.options, self.report, self.origin, self.computing)
        self.views = PendingViews(self.link, self.report, self.failures)
        self.transactions = Transactions(self.link, self.name)
        self.counts = RowCounts(self.link, self.report)
        self.warnings = Warnings(self.link, self.report, self.counts.created, self.options.skip_bad)

    def watched(self, lines: Iterator[bytes]) -> Iterator[bytes]:
        """Yield the lines, and recognise the comments that describe the source."""
        for number, line in enumerate(lines, 1):
            if not self.source and (source := syntax.SOURCE.match(line)):
                self.source = b"".join(source.groups(b"")).decode("utf-8", "replace")
                self.origin.is_export = source[3] is not None
            elif number == 2 and (collation := syntax.SOURCE_COLLATION.match(line)):
                self._set_defaults(b"COLLATE " + collation[1])
            elif definer := Definer.of_comment(line):
                self.definers[definer[:2]] = definer
            self.origin.see_line(line)
            yield line

    def statement(self, piece: Piece, splitter: Splitter) -> None:
        if piece.unended and self.origin.lacks_end:
            self.failures.skip_or_stop(Error(0, "the dump ends in the middle of a statement, so the file is truncated"), piece)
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
        account = syntax.ACCOUNT.match(piece.sql)
        in_both_dialects = account and "MariaDB" in self.origin.version  # mariadb-dump also writes MySQL's form
        if syntax.SKIPPED_WRITE.match(piece.sql) and not in_both_dialects and self.target.is_faunadb:
            self.report.left_out.append(f"line {piece.line}: {summary(piece)}, which is in a comment for another server version")
            return
        if self.refused_mode and (program := syntax.PROGRAM.match(piece.sql)) and program["kind"].upper() != b"VIEW":
            self.failures.skip_or_stop(self.refused_mode, piece)  # under another mode it would compute other results
            return
        self.transactions.before(piece)
        if account:
            self._change_account(piece)
            return
        chosen = syntax.DATABASE.match(piece.sql)
        if chosen is not None and not self._choose(chosen, piece):
            return
        if not chosen:
            piece = self._with_known_databases(piece)
        if not self.database and not chosen and syntax.ABOUT_TABLES.match(piece.sql):
            self._enter_current(piece)
        for emptied in map(self._table_in, syntax.emptied_tables(piece.sql)):
            if (self.options.add or emptied in self.counts.rows) and not holds_accounts(self.link, emptied[0]):
                self.counts.report_emptied(piece, emptied)
        insert = syntax.INSERT.match(piece.sql)
        if insert is not None:
            self.transactions.begin_batch()
            if name_in(insert) == "proc" and self.origin.version and holds_accounts(self.link, self._table_in(insert)[0]):
                piece = self._with_adapted_routines(piece)
            self._run(piece, insert)
        elif syntax.WRITES.match(piece.sql) and not syntax.TEXT_RULES.search(piece.sql):
            self._run(piece, None)
        else:
            self._adapt_and_run(piece, splitter)
        if syntax.SET.match(piece.sql):
            self.origin.see_settings(piece.sql)
            if syntax.WARNING_SETTINGS.search(piece.sql):
                list_all_warnings(self.link)
            splitter.charset, splitter.backslash_escapes = self.link.text_rules()

    @property
    def has_loaded_accounts(self) -> bool:
        return self.accounts.has_changed or self.counts.has_loaded_accounts()

    def _change_account(self, piece: Piece) -> None:
        """Run an account statement.  A refused MySQL statement is skipped and reported if it would only have added access."""
        from_mysql = self.origin.server.is_mysql_8 and self.target.is_mariadb
        if self.accounts.own_user is None:
            self.accounts.own_user = _own_user(self.link)
        if self.origin.version and self.accounts.omits(piece.sql, from_mysql=from_mysql):
            return
        sql, lost = without_role_clauses(piece.sql) if from_mysql else (piece.sql, [])
        self.report.left_out += [f"line {piece.line}: {clause}" for clause in lost]
        try:
            self.link.run_bytes(sql).raise_pending_error()
        except Error as problem:
            self.accounts.failed(piece.sql)
            if from_mysql and syntax.ADDS_ACCESS.match(piece.sql) and self.link.open:
                self.report.left_out.append(f"line {piece.line}: {problem.message} ({summary(piece)})")
            else:
                self.failures.skip_or_stop(problem, piece)
            return
        self.accounts.has_changed = True

    def _with_adapted_routines(self, piece: Piece) -> Piece:
        text, names = with_source_collations(piece.sql.decode("utf-8", "surrogateescape"), self.origin.version)
        self.routine_rows += names
        self.computing += names
        self.has_programs |= bool(names)
        if self.origin.sections is not None:
            self.origin.sections.add("routines")
        return replace(piece, sql=text.encode("utf-8", "surrogateescape"))

    def _table_in(self, found: re.Match[bytes]) -> TableName:
        return syntax.database_in(found) or self.database, name_in(found)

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
        if self.renamed is None and name not in (self.options.into, self.source) and (self.counts.created or self.counts.rows):
            merged = f"the database {name} and the earlier statements, which name none, are merged into {self.options.into}"
            self.report.notes.append(f"line {piece.line}: {merged}")
        self.renamed = name

    def _adapt_and_run(self, piece: Piece, splitter: Splitter) -> None:
        tree = Tree(piece.sql.decode("utf-8", "surrogateescape"), backslash_escapes=splitter.backslash_escapes)
        table, program, into = syntax.TABLE.match(piece.sql), syntax.PROGRAM.match(piece.sql), self.options.into
        context = Context(
            self.origin.server,
            self.target,
            self.renamed or self.source,
            self.database if program else into or "",
            lambda scope: value_of(self.link, f"SELECT @@collation_{scope}"),
            self.key_names[self._table_in(table)[0] if table else ""].is_taken,
            self.sequences if into else (),
            {*self.computing, *[name for _, name in self.counts.created]} if tree.kind == "VIEW" else (),
        )
        implied = context.source.default_collation()
        if table and implied and not self.has_collation and self.target.is_faunadb and f"COLLATE={implied}".encode() in piece.sql:
            self._set_defaults(f"COLLATE {implied}".encode(), is_guess=True)
        if into and tree.kind in ("DATABASE", "SCHEMA") and tree.name.key not in _DATABASE_OPTIONS:
            tree.name.text = quote_name(into) if context.database in ("", tree.name.value) else tree.name.text
        adapted, losses = adapt(tree, context)
        if "_0900_" in str(adapted):
            self.with_0900.add(self.database)
        subject = f"line {piece.line}" + (f": {name_in(named)}" if (named := table or program) else "")
        if table:
            if not self._define(piece, self._table_in(table), tree, adapted, losses):
                return
        elif not self._run(replace(piece, sql=str(adapted).encode("utf-8", "surrogateescape")), None):
            return
        record(self.report, subject, [*losses, *map(Note, notes_on(adapted, context))])
        if program:
            self._see_program(subject, name_in(program), tree)
        elif tree.kind == "SEQUENCE":
            self.sequences.add(tree.name.value)
        elif self.origin.version and (position := syntax.SETVAL.match(piece.sql)) and name_in(position) in self.sequences:
            sequence_tables.restart_before_start(self.link, name_in(position), int(position["value"]))

    def _see_program(self, subject: str, name: str, tree: Tree) -> None:
        self.computing.append(name)
        self.has_programs |= tree.kind != "VIEW"
        user = tree.top.find("DEFINER", "=").next.next
        if user.next.kind == VARIABLE and user.value != ROOT:
            self.definers.setdefault((user.value, user.next.value), Definer(user.value, user.next.value))
        if self.origin.server.is_other:
            charset = value_of(self.link, "SELECT @@character_set_client") or "utf8"
            record(self.report, subject, map(Note, legacy_text(str(tree), charset)))

    def _set_defaults(self, clauses: bytes, *, is_guess: bool = False) -> None:
        """Give a database that `--into` has created the source's character set and collation."""
        into = self.options.into
        if into and (collation := syntax.COLLATE.search(clauses)):
            self.databases.expect_collation(into, collation[1].decode())
        self.has_collation |= bool(clauses.strip()) and not is_guess
        if into and clauses.strip() and self.databases.is_new(into):
            try:
                lost = make(self.link.run, f"ALTER DATABASE {quote_name(into)} {clauses.decode()}", Context(target=self.target))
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

    def _define(self, piece: Piece, name: TableName, dumped: Tree, tree: Tree, losses: list[str]) -> bool:
        """Run an adapted CREATE TABLE or ALTER TABLE, and add to its `losses`; return whether it has defined a table."""
        table, creates = name[1], tree.verb == "CREATE"
        try:
            losses += create(partial(self._run_definition, name, creates=creates), tree)
        except Error as problem:
            if creates:
                problem = Error(problem.errno, creation_failure(table, problem))
                self.failures.not_created[table] = f"line {piece.line}: {problem.message}"
            self.failures.skip_or_stop(problem, piece)
            return False
        if holds_accounts(self.link, name[0]):
            return False
        if self.origin.charset == "binary" and CHARSET_REPLACED in losses:
            raise InterfaceError(0, f"{self.name}: {table} has gb18030 text; dump with --default-character-set=utf8mb4")
        is_binary = any(each.type.key.endswith(_BINARY_TYPES) or each.type.key.startswith(GEOMETRIES) for each in tree.columns)
        if is_binary and self.options.encoding not in (None, "utf-8", "utf8"):
            self.report.notes.append(f"{table}: --encoding also converts, and so damages, binary values; dump with --hex-blob")
        record(self.report, table, map(Note, self.origin.see_table(table, dumped)))
        self.key_names[name[0]].add(tree)
        if creates and tree.options.find("SEQUENCE", "=").next.next.text == "1":
            self.sequence_tables.append((self.database, table))
        self.computing += [table] if has_expressions(tree) else []
        return True

    def _run_text(self, sql: str) -> Answer:
        return self.link.run_bytes(sql.encode("utf-8", "surrogateescape")).raise_pending_error()

    def _run_definition(self, table: TableName, sql: str, *, creates: bool) -> None:
        """Run CREATE TABLE or ALTER TABLE, either of which may convert rows."""
        answer = self._run_text(sql)
        if answer.warnings and (answer.affected_rows or self.counts.rows.get(table)):
            self.warnings.check(sql.encode("utf-8", "surrogateescape"), answer)
        elif creates and answer.warnings and any(each.number == TABLE_EXISTS for each in last_warnings(self.link)):
            self.report.notes.append(f"{table[1]}: the table already exists, and keeps its definition instead of the dump's")
        elif creates:
            self.counts.created.add(table)
        self.counts.count_dropped_duplicates(table, answer)

    def _run(self, piece: Piece, insert: re.Match[bytes] | None) -> bool:
        """Run a statement; return False if it is left out."""
        sets_mode = syntax.SET.match(piece.sql) and not syntax.WRITES.match(piece.sql) and syntax.SQL_MODE.search(piece.sql)
        if sets_mode:
            self.refused_mode = None
        program = syntax.PROGRAM.match(piece.sql)
        view = (self.database, name_in(program)) if program and program["kind"].upper() == b"VIEW" else None
        self.views.stand_ins -= {view}
        try:
            if len(piece.sql) >= STATEMENT_CHARS and (refusal := too_large(self.link, "the statement", piece.sql)):
                raise refusal  # without its connection, the import could not be undone
            answer = self.link.run_bytes(piece.sql).raise_pending_error()
            if answer.warnings and (insert is not None or syntax.WRITES.match(piece.sql)):
                self.warnings.check(piece.sql, answer, self._table_in(insert) if insert else None)
            elif answer.warnings and program:
                self.report.left_out += [
                    f"line {piece.line}: {summary(piece)}: {why}" for why in ineffective_program(self.link, answer)
                ]
        except Error as problem:
            if view and self.views.postpone(piece, self.database) or problem.errno in MIXED_COLLATIONS and self._is_made(piece):
                return True
            self.failures.skip_or_stop(problem, piece)
            if sets_mode:
                self.refused_mode = problem
            return False
        if view and syntax.STAND_IN_VIEW.match(piece.sql):
            self.views.stand_ins.add(view)
        self.transactions.after(piece, answer, is_insert=insert is not None)
        if answer.affected_rows and syntax.DELETE.match(piece.sql):
            self.report.notes.append(
                f"line {piece.line}: {summary(piece)} has removed {answer.affected_rows:,} rows of the target"
            )
        if insert is not None:
            table = self._table_in(insert)
            self.counts.rows[table] += self.counts.added_rows(table, insert, answer)
            if self.options.add and table not in self.counts.created and syntax.FRACTION.search(piece.sql, insert.end()):
                self.counts.rounding.add(table)
        return True

    def finish_views(self) -> None:
        self.views.finish(self._run_text, self._make, self.database)

    def _is_made(self, piece: Piece) -> bool:
        try:
            self._make(piece)
        except Error:
            return False
        return True

    def _make(self, piece: Piece) -> None:
        record(self.report, f"line {piece.line}", create(self._run_text, Tree(piece.sql.decode("utf-8", "surrogateescape"))))


def _own_user(link: Link) -> str:
    """Return the importing user's name; '' in a new data directory, where that user has no account yet."""
    user = (value_of(link, "SELECT CURRENT_USER()") or "").rpartition("@")[0]
    with suppress(Error):  # the user may not read the table
        return value_of(link, f"SELECT MIN(user) FROM mysql.user WHERE user = {quote_for_any_mode(user)}") or ""
    return user
