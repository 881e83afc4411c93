"""Import of a consistent snapshot of a database from a running MySQL or MariaDB server."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.exporting.definers import definers
from fauna.exporting.programs import Program, programs
from fauna.exporting.snapshot import Column, Snapshot, is_generated
from fauna.exporting.visibility import hidden_objects
from fauna.foreign import Context, Note, Tree, adapt
from fauna.foreign.creation import create, make, run_in_dependency_order
from fauna.foreign.notes import dialect_notes, has_expressions, legacy_text, notes_on, wide_doubles
from fauna.foreign.portable import set_sql_mode
from fauna.foreign.tables import FLAT_GEOMETRY, nullable_counter
from fauna.importing import invalid_members, stand_ins
from fauna.importing.definitions import (
    CHECK_FAILED,
    EXPRESSION_ADVICE,
    EXPRESSION_ERRORS,
    FAILED_CHECK_ADVICE,
    TABLE_EXISTS,
    ForeignKeyNames,
    collation_notes,
    creation_failure,
    duplicate_cause,
    hidden_function_notes,
    ineffective_program,
    missing_parent_notes,
    record,
    scheduler_notes,
    server_of,
)
from fauna.importing.empty_database import Databases
from fauna.importing.report import Report, Table
from fauna.importing.server.checksums import Checksums
from fauna.importing.server.system_zone import zone_on
from fauna.importing.server.views import view_notes
from fauna.importing.target import RefusedRow, Row, insert, set_modes, value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link
from fauna.link.server_kind import is_faunadb, is_mariadb

_TRANSACTIONAL: Final = frozenset({"innodb", "rocksdb", "tokudb", "ndbcluster", "xtradb", ""})
_DUPLICATE_MEMBER: Final = 1291
_UNREAD_MEMBERS: Final = (
    " (the source shows emoji and the like as ?, so such a member can be read only from a row that holds it; "
    "store each member in a row, or make the column VARCHAR in the source)"
)
_UNDONE: Final = "nothing is imported"
_KEPT: Final = "with --add, the tables and rows that were already copied remain"
_DIVISION_BY_ZERO: Final = 1365
_INVALID_GEOMETRY: Final = 1416
_CHANGED: Final = 1412  # a table was altered after the snapshot began


def import_server(
    link: Link, source: Link, name: str, database: str, into: str, *, add: bool, progress: Callable[[float, str], None],
    warn: Callable[[str], None] | None = None,
) -> Report:  # fmt: skip
    """Copy `database` from `source` into the database `into`, which must be new or empty, and verify every table.

    name  the source server's name in messages
    warn  is called, before copying starts, with the objects that the source account cannot see
    """
    report = Report(f"{name}/{database}", "a server's database", into)
    databases = Databases(link, add=add)
    has_started = False
    try:
        old = Snapshot(source, database)
        report.left_out += hidden_objects(old)
        if warn is not None:
            for hidden in report.left_out:
                warn(hidden)
        databases.enter(into)
        set_modes(link, backslash_escapes=True)
        report.left_out += _make_database(link, old, into)
        databases.expect_collation(into, old.collation())
        report.notes += databases.kept_collations()
        _must_have_free_names(link, old, report)
        has_started = True
        link.run("SET foreign_key_checks = 0")
        _bring(link, old, report, progress)
        link.run("SET foreign_key_checks = 1")
    except BaseException as problem:
        if link.open and not add:
            databases.take_back()
        if not isinstance(problem, Error):
            raise
        message = problem.message
        if problem.errno == _CHANGED:
            message = f"{report.source}: a table was altered during the import; {_UNDONE}; run the import again"
        if add and has_started:
            message = message.replace(_UNDONE, _KEPT) if _UNDONE in message else f"{message}; {_KEPT}"
        if message == problem.message:
            raise
        raise InterfaceError(0, message) from None
    return report


def _must_have_free_names(link: Link, old: Snapshot, report: Report) -> None:
    """Refuse a table that the target already has, before anything is copied."""
    objects = old.objects()
    for (name,) in list(link.run("SHOW TABLES").rows):
        if objects.get(name, "VIEW") != "VIEW":
            raise InterfaceError(
                TABLE_EXISTS, f"{report.source}: the table {name} already exists in the target; drop or rename it; {_UNDONE}"
            )


def _make_database(link: Link, old: Snapshot, into: str) -> list[str]:
    creation = f"CREATE DATABASE IF NOT EXISTS {quote_name(into)} COLLATE {quote_plain(old.collation())}"
    lost = make(link.run, creation, Context(target=server_of(link)))
    link.run(f"USE {quote_name(into)}")
    query = "SELECT schema_comment FROM information_schema.schemata WHERE schema_name = DATABASE() AND schema_comment <> ''"
    options = []
    with suppress(Error):  # only MariaDB 10.5 and later have them
        options = [f"the database's comment {comment[:80]!r}" for comment in old.strings(query)]
    query = "SELECT options FROM information_schema.schemata_extensions WHERE schema_name = DATABASE()"
    with suppress(Error):  # only MySQL 8.0.22 and later have this view
        if not old.is_mariadb and "READ ONLY=1" in old.strings(query):
            options.append("the database's READ ONLY option, so the copy accepts writes")
    return [f"the database's collation: {what}" for what in lost] + options


def _context(link: Link, old: Snapshot, into: str) -> Context:
    collation_of = {"database": old.collation()}.get
    return Context(server_of(old.link), server_of(link), old.database, into, collation_of, relations=old.objects())


def _bring(link: Link, old: Snapshot, report: Report, progress: Callable[[float, str], None]) -> None:
    objects, sizes, versioned = old.objects(), old.sizes(), old.versioned()
    tables = [name for name, kind in objects.items() if kind in ("BASE TABLE", "SYSTEM VERSIONED")]
    total, done = max(sum(sizes[table][0] for table in tables), 1), 0
    sequences = [name for name, kind in objects.items() if kind == "SEQUENCE"]
    computing, key_names = [], ForeignKeyNames()
    context = replace(_context(link, old, ""), sequences=sequences, is_key_taken=key_names.is_taken)
    for name in sequences:
        report.left_out += make(link.run, old.shown("SEQUENCE", name), context)
        link.run(old.position(name))
    for name in tables:
        if sizes[name][1] not in _TRANSACTIONAL:
            report.notes.append(
                f"{name}: may be inconsistent with the other tables, because {sizes[name][1]} has no transactions"
            )
        if name in versioned:
            report.left_out.append(f"{name}: the history of its rows; the current rows are imported")

        def on_progress(count: int, done: int = done, name: str = name) -> None:
            progress(min((done + count) / total, 1.0), f"{name}: {count:,} rows")

        key_names.add(tree := _create_table(link, old, name, context, report))
        if has_expressions(tree):
            computing.append(name)
        report.left_out += old.unreadable(name) + old.unconvertible(name)
        report.notes += old.empty_members(name)
        report.tables.append(copy_rows(link, old, name, report, on_progress, stable=sizes[name][1] in _TRANSACTIONAL))
        done += sizes[name][0]
    collation = value_of(link, "SELECT @@collation_connection") or ""
    computing += bring_programs(link, old, report)
    views = _bring_views(link, old, [name for name, kind in objects.items() if kind == "VIEW"], report)
    _set_collation(link, collation, context)
    report.notes += stand_ins.provide(link, definers(old), report.database)
    if views:
        progress(1.0, "comparing the views")
        report.notes += view_notes(link, old, views)
    created = {(report.database, name) for name in tables}
    report.notes += scheduler_notes(link, [report.database])
    report.notes += hidden_function_notes(link, [report.database])
    report.notes += missing_parent_notes(link, created)
    if is_faunadb(link):
        [version] = old.strings("SELECT VERSION()")
        report.notes += collation_notes(link, [report.database], version)
        report.notes += dialect_notes(version, [*computing, *views])


def _bring_views(link: Link, old: Snapshot, names: list[str], report: Report) -> dict[str, str]:
    """Create the views; return the source's definitions of those that the target accepts."""
    views, context = old.views(names, report.left_out), _context(link, old, report.database)

    def create_view(name: str) -> str:
        tree, losses = adapt(Tree(views[name]), context)
        try:
            losses += _set_collation(link, old.shown("VIEW", name, 3), context) + create(link.run, tree)
        except Error as problem:
            return problem.message
        record(report, f"the view {name}", [*losses, *map(Note, notes_on(tree, context))])
        return ""

    failed = run_in_dependency_order({name: name for name in views}, create_view)
    report.left_out += [f"the view {name}: {why}" for name, why in failed.items()]
    return {name: text for name, text in views.items() if name not in failed}


def _set_collation(link: Link, collation: str, context: Context) -> list[str]:
    """Set the character set and collation of literals; return what the target lacks."""
    try:
        return make(link.run, f"SET collation_connection = {quote_plain(collation)}", context)
    except Error as problem:
        link.run("SET NAMES utf8mb4")
        return [f"the collation {collation} of its literals: {problem.message}"]


def _create_table(link: Link, old: Snapshot, name: str, context: Context, report: Report) -> Tree:
    """Create the table, and return its definition."""
    tree = Tree(old.table_definition(name, report.notes))
    counter = column.name.text if (column := nullable_counter(tree)) else ""
    if counter and old.strings(f"SELECT 1 FROM {quote_name(name)} WHERE {counter} IS NULL LIMIT 1"):
        raise InterfaceError(
            0, f"{report.source}, {name}: the AUTO_INCREMENT column {counter} holds NULL, which an INSERT replaces by a number; "
            f"number those rows or remove AUTO_INCREMENT in the source; {_UNDONE}"
        )  # fmt: skip
    tree, losses = adapt(tree, context)
    if context.source.is_mysql and context.target.is_mariadb and not any(FLAT_GEOMETRY in each for each in losses):
        report.notes += _spatial_notes(old, name)
    try:
        losses += create(link.run, tree)
    except Error as problem:
        hint = _UNREAD_MEMBERS * (problem.errno == _DUPLICATE_MEMBER and "?" in problem.message)
        raise InterfaceError(problem.errno, f"{report.source}: {creation_failure(name, problem)}{hint}; {_UNDONE}") from None
    record(report, name, [*losses, *map(Note, [*notes_on(tree, context), *wide_doubles(tree)])])
    return tree


def _spatial_notes(old: Snapshot, table: str) -> list[str]:
    return [
        f"{table}.{column.name} has values with a spatial reference system: {FLAT_GEOMETRY}"
        for column in old.columns(table)
        if column.is_geometry
        and old.strings(f"SELECT 1 FROM {quote_name(table)} WHERE ST_SRID({quote_name(column.name)}) <> 0 LIMIT 1")
    ]


def copy_rows(link: Link, old: Snapshot, name: str, report: Report, progress: Callable[[int], None], *, stable: bool) -> Table:
    """Copy and verify a table's rows.  `stable` means that the table is transactional, so a second read finds the same rows."""
    columns = sorted(_columns(link, old, name), key=lambda column: column.generated)
    stored = [column for column in columns if not column.generated]
    table, read = Table(name), Checksums(columns)
    head = f"INSERT INTO {quote_name(name)} ({', '.join(quote_name(column.name) for column in stored)}) VALUES"
    set_modes(link, strict=not invalid_members.are_in_table(old, name, stored))
    retried: list[RefusedRow] = []

    def leave_strict_mode(row: RefusedRow) -> None:
        """Accept a row whose generated column or check raises a warning.  The checksums find any changed value."""
        if retried or not row.sql or len(stored) == len(columns) and row.problem.errno != _DIVISION_BY_ZERO:
            raise row
        set_modes(link, strict=False)
        try:
            link.run(row.sql)
        except Error:
            raise row from None
        retried.append(row)

    try:
        with old.rows(name, columns) as rows:
            for inserted in insert(link, head, literals(read.passing(rows), stored), leave_strict_mode):
                table.rows = inserted + len(retried)
                progress(table.rows)
    except RefusedRow as row:
        raise _refusal(row, name, stored, report) from None
    set_modes(link, backslash_escapes=True)
    count = int(old.strings(f"SELECT COUNT(*) FROM {quote_name(name)}")[0]) if stable else read.rows
    try:
        written = checksums_of(link, quote_name(name), columns)
    except Error as problem:
        advice = f" ({EXPRESSION_ADVICE})" if problem.errno in EXPRESSION_ERRORS else ""
        reason = f"the copy cannot be read: {problem.message}{advice}"
        raise InterfaceError(problem.errno, f"{report.source}, {name}: {reason}; {_UNDONE}") from None
    if retried and (differing := ", ".join(column.name for column in written.differing(read))):
        raise _refusal(retried[0], name, stored, report, f", and the values of {differing} would differ from the source's")
    _verify(written, read, count, name, report)
    report.notes += [
        f"{name}, row {row.place}: {row.problem.message}; such rows are copied exactly, but strict mode may refuse to update them"
        for row in retried
    ]
    report.notes += [f"{name}.{column}: -0 is stored as 0" for column in sorted(read.negative_zeros - written.negative_zeros)]
    table.verified = True
    return table


def _refusal(row: RefusedRow, table: str, stored: list[Column], report: Report, effect: str = "") -> InterfaceError:
    is_deep = any(each.data_type == "json" and f"`{table}.{each.name}` failed" in row.problem.message for each in stored)
    reason = row.problem.message + " (a JSON column allows 31 levels of nesting; make it LONGTEXT in the source)" * is_deep
    if row.problem.errno == CHECK_FAILED and not is_deep:
        reason += f" ({FAILED_CHECK_ADVICE})"
    if row.problem.errno in EXPRESSION_ERRORS and not any(f"`{each.name}`" in row.problem.message for each in stored):
        reason += f" ({EXPRESSION_ADVICE})"
    if row.problem.errno == _INVALID_GEOMETRY:
        reason += " (ADD COLUMN … NOT NULL leaves values of length 0, which no INSERT accepts; replace them in the source)"
    if cause := duplicate_cause(row.problem, table, report.left_out):
        reason += f" ({cause})"
    return InterfaceError(0, f"{report.source}, {table}, row {row.place}: {reason}{effect}; {_UNDONE}")


def _columns(link: Link, old: Snapshot, table: str) -> list[Column]:
    """Return the source's columns; one counts as generated only if the target computes it too."""
    columns = old.columns(table, computed=True)
    if not any(column.generated for column in columns):
        return columns
    computed = {row[0] for row in link.run(f"SHOW COLUMNS FROM {quote_name(table)}").rows if is_generated(str(row[5]))}
    return [replace(column, generated=column.name in computed) for column in columns]


def checksums_of(link: Link, rows: str, columns: list[Column]) -> Checksums:
    """Return the checksums of columns. `rows` is the SQL that follows FROM."""
    found = Checksums(columns)
    selected = ", ".join(column.selected for column in columns)
    answer = link.run(f"SELECT {selected} FROM {rows}", stream=True, as_text=True)
    try:
        deque(found.passing(answer.rows), maxlen=0)
    finally:
        answer.close()
    return found


def note_differing_generated(table: str, columns: Iterable[Column], report: Report) -> None:
    notes = [f"{table}.{column.name}: the values of this generated column differ from those in the source" for column in columns]
    report.notes += [note for note in notes if note not in report.notes]


def _verify(written: Checksums, read: Checksums, count: int, table: str, report: Report) -> None:
    """Stop if stored values differ from the source's; generated columns that differ are reported."""
    differing = written.differing(read)
    stored = ", ".join(column.name for column in differing if not column.generated)
    if written.rows != count:
        problem = f"the source has {count:,} rows, but {written.rows:,} were copied"
    elif stored:
        problem = f"the values of {stored} differ from the source's after the copy"
    else:
        note_differing_generated(table, differing, report)
        return
    raise InterfaceError(0, f"{report.source}, {table}: {problem}; {_UNDONE}")


def literals(rows: Iterator[tuple[Any, ...]], columns: list[Column]) -> Iterator[Row]:
    """Yield the literals of `columns`, with which each row begins."""
    writers = [_floating if column.is_floating else _number if column.is_number else _literal for column in columns]
    for number, row in enumerate(rows, 1):
        yield number, ",".join(["NULL" if value is None else write(value) for value, write in zip(row, writers, strict=False)])


def _number(value: str | bytes) -> str:
    return value if isinstance(value, str) else _literal(value)


def _floating(value: str | bytes) -> str:
    """Return a literal with an exponent; without one it would be a DECIMAL, which has a limited number of digits."""
    return f"{value}e0" if isinstance(value, str) and "e" not in value else _number(value)


def _literal(value: str | bytes) -> str:
    return f"X'{value.hex()}'" if isinstance(value, bytes) else quote_plain(value)


def bring_programs(link: Link, old: Snapshot, report: Report) -> list[str]:
    """Copy the stored programs, and return their names."""
    before = value_of(link, "SELECT @@sql_mode") or "", value_of(link, "SELECT @@time_zone") or "SYSTEM"
    created, common = [], _context(link, old, report.database)
    for program in programs(old, report.left_out):
        context = replace(common, collation_of={"connection": program.collation, "database": program.database_collation}.get)
        tree, losses = adapt(Tree(program.text, backslash_escapes=program.backslash_escapes), context)
        notes = [
            *notes_on(tree, context),
            *legacy_text(program.text, program.collation.partition("_")[0]) * context.source.is_other,
        ]
        if "??" in program.text and not program.collation.startswith("utf8mb4"):
            notes.append("the source may show characters outside its creator's character set as ?; a dump keeps them")
        try:
            zone = zone_on(link, old.link, program.time_zone) if is_faunadb(link) else program.time_zone
            _set(link, program.sql_mode, zone or before[1])
            losses += _create_program(link, program, tree, context) + list(map(Note, notes))
            created.append(program.name)
        except Error as problem:
            losses = [problem.message]
        record(report, f"{program.what} {program.name}", losses)
    _set(link, *before)
    return created


def _create_program(link: Link, program: Program, tree: Tree, context: Context) -> list[str]:
    """Create the program with its original collations.  Its variables take the database's collation at creation time."""
    lost = _set_collation(link, program.collation, context)
    current = value_of(link, "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = DATABASE()")
    if current == program.database_collation:
        return lost + ineffective_program(link, link.run(str(tree)))
    alter = f"ALTER DATABASE {quote_name(value_of(link, 'SELECT DATABASE()') or '')} COLLATE"
    try:
        lost += make(link.run, f"{alter} {quote_plain(program.database_collation)}", context)
    except Error as problem:
        lost += ineffective_program(link, link.run(str(tree)))
        return [*lost, f"the collation {program.database_collation} of its variables: {problem.message}"]
    try:
        lost += ineffective_program(link, link.run(str(tree)))
    finally:
        link.run(f"{alter} {quote_plain(current or '')}")
    return lost


def _set(link: Link, sql_mode: str, time_zone: str) -> None:
    if is_mariadb(link):  # which truncates fractional seconds by default
        sql_mode = ",".join(mode for mode in sql_mode.split(",") if mode != "TIME_TRUNCATE_FRACTIONAL")
    link.run(f"{set_sql_mode(sql_mode)}, time_zone = {quote_plain(time_zone)}")
