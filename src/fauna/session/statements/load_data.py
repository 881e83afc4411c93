"""LOAD DATA LOCAL INFILE: the records of the client's file, inserted by an ordinary INSERT plan."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import fields, is_dataclass, replace
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, cast

from fauna import native
from fauna.access.secrets.hashes import HashesPending
from fauna.catalog.charsets import charset_of, must_charset
from fauna.catalog.schema import Column, Table
from fauna.errors import STOPPED, SqlError, error, unsupported
from fauna.execute.bulk_insert import FileRows
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.parser.trees import replaced
from fauna.plan.context import StatementContext
from fauna.plan.writing import InsertPlan
from fauna.result import LocalInfile, Result
from fauna.session import run_plans, table_access
from fauna.session.audit import hooks
from fauna.session.binding import bind, bind_context
from fauna.session.failures import failed
from fauna.session.fastpath.bulk_insert import stored_fields
from fauna.session.routines.replans import RestartCaller, prepare_restart
from fauna.session.statements.loaded_bytes import ExactBytes
from fauna.session.statements.loaded_values import INVALID_BYTES, ColumnField, report_invalid_text, variable_reader, variable_type
from fauna.session.statements.rewindable_file import RewindableFile
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.shard import Transaction
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.expressions.merge import display_length
from fauna.sql.bind.writes.insert_target import loaded_table
from fauna.sql.convert.plain import UTF8_SETS
from fauna.sql.infile.layout import Layout
from fauna.sql.infile.records import Front, records
from fauna.sql.infile.text import RAW, FileText, separator
from fauna.sql.user_variables import kept
from fauna.sqltypes import BLOBS, BYTES, BYTES_MAX, CHARS, STRINGS, TEXTS, Kind, MustWait, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

BLOB_WIDTH: Final = 256  # the width of a TEXT column in a fixed-width row
DOUBLE_WIDTH: Final = 22
FRONT_ROWS: Final = 512
HASHED_AHEAD_BYTES: Final = 16 * 1024 * 1024  # of a file, held in memory meanwhile
_RESTARTS_MAX: Final = 8
_PASSWORD: Final = SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")


@immutable
class Target:
    """The destination of a field: a column or a user variable.  A generated column takes no field."""

    column: Column | None = None
    variable: str = ""


def start(session: State, statement: ast.LoadData) -> Any:
    """Ask the client for the file; the rows are inserted when its bytes come."""
    if not statement.local:
        raise unsupported("LOAD DATA without LOCAL")
    if not session.instance.variables.values["local_infile"]:
        raise error("LOCAL_INFILE_DISABLED")
    if not session.client.local_infile:
        raise error("UNKNOWN_ERROR", "LOAD DATA LOCAL is switched off at the client")
    load = _Load(session, statement)
    return LocalInfile(statement.filename, load.run)


def as_insert(session: State, statement: ast.LoadData) -> ast.Insert:
    """Return the INSERT whose privileges a LOAD DATA needs."""
    return _Load(session, statement).insert


class _Load:
    """A LOAD DATA statement, checked before the file is requested."""

    def __init__(self, session: State, statement: ast.LoadData) -> None:
        self.session = session
        self.statement = statement
        self.table = loaded_table(bind_context(session, SlotTypes()), statement.table)
        self.targets = [_whole(target) for target in _targets(self.table, statement)]
        self.file = FileText(must_charset(statement.charset or str(session.variables.values["character_set_database"])))
        self.variable_type = variable_type(self.file, "" if statement.charset else session.variables.values["collation_database"])
        self.layout = self._layout()
        self._ready: list[Any] = []  # see `FileRows`
        self.copies: list[tuple[int, Column | None]] = []  # further arguments: a field for a column, or its invalid bytes
        self.lossy: list[tuple[int, Column]] = []  # the fields that an expression reads as text for a character column
        self.insert = self._insert()

    def _layout(self) -> Layout:
        statement = self.statement
        fixed = not statement.fields_terminated and not statement.fields_enclosed
        escape = statement.fields_escaped
        if escape is None:
            escape = "" if "NO_BACKSLASH_ESCAPES" in self.session.variables.values["sql_mode"] else "\\"
        if any(len(char.encode("utf-8", "surrogateescape")) > 1 for char in (escape, statement.fields_enclosed)):
            raise error("WRONG_FIELD_TERMINATORS")
        line_end, skipped = statement.lines_terminated, statement.ignore_lines
        if line_end and line_end == statement.fields_terminated:
            line_end, skipped = "", 0  # lines have no separate terminator, and none are skipped
        widths = tuple([_width(target) for target in self.targets]) if fixed else ()
        if fixed and not line_end and any(_is_long(target) for target in self.targets):
            raise error("BLOBS_AND_NO_TERMINATED")
        return Layout(
            tuple([_has_characters(target) for target in self.targets]),
            separator(statement.fields_terminated),
            separator(line_end),
            separator(statement.lines_starting),
            separator(statement.fields_enclosed),
            separator(escape),
            skipped,
            widths,
            sum(BLOB_WIDTH if _is_long(target) else width for target, width in zip(self.targets, widths, strict=False)),
        )

    def _insert(self) -> ast.Insert:
        """Return an INSERT with one marker for each field.

        It has IGNORE even for REPLACE: omitting a column without a default is a warning, never an error.
        """
        statement = self.statement
        markers: dict[str, ast.Expr] = {}  # by '@name', or by the name of a column that SET has not changed yet
        values: dict[str, ast.Expr] = {}
        assigned = [_column(self.table, assignment.column) for assignment in statement.assignments]
        for i, target in enumerate(self.targets):
            column = target.column
            if column is None:
                markers[f"@{target.variable}"] = ast.Marker(i)
            elif not column.generated:
                values[column.name] = ast.Marker(i)
                if column.secret or column in assigned:  # INSERT itself reads the others as columns
                    markers[column.name.lower()] = ast.Marker(i)
        for assignment in statement.assignments:
            column = _column(self.table, assignment.column)
            value = self._copied(column, _with_fields(assignment.value, markers))
            before = values.pop(column.name, None)  # compute it after its inputs
            if before is not None and column.name.lower() not in markers:
                value = _with_fields(assignment.value, {**markers, column.name.lower(): before})
            values[column.name] = self._reading_variables(column, value)
            markers.pop(column.name.lower(), None)
        replacing = statement.duplicates == "REPLACE"
        return ast.Insert(statement.table, tuple(values), (tuple(values.values()),), replace=replacing, ignore=True)

    def _copied(self, column: Column, value: ast.Expr) -> ast.Expr:
        """Convert the field in `SET name = @field` as if the column had been named in the column list."""
        if not isinstance(value, ast.Marker) or self.targets[value.index].column is not None:
            return value
        if column.generated or column.is_hashed or column.sql_type.kind is Kind.TIMESTAMP and not column.nullable:
            return value  # INSERT converts these itself; for such a TIMESTAMP, NULL means the current time
        return self._copy(value.index, column)

    def _copy(self, field: int, column: Column | None = None) -> ast.Marker:
        self.copies.append((field, column))
        return ast.Marker(len(self.targets) + len(self.copies) - 1)

    def _reading_variables(self, column: Column, value: ast.Expr) -> ast.Expr:
        """Let an assignment read the fields of variables with their own collation, and with their invalid bytes."""
        if self.file.binary:
            return value
        variables = {at for at, target in enumerate(self.targets) if target.column is None}
        rewriter = ExactBytes(variables, self._copy)
        value = rewriter.rewritten(value, is_stored_as_bytes=column.sql_type.kind in BYTES and not column.is_hashed)
        if column.sql_type.kind in CHARS or column.is_hashed:
            self.lossy += [(field, column) for field in sorted(rewriter.as_text)]
        # A bare parameter would yield to the connection's collation, as a literal does.
        text = ast.TypeName("CHAR", charset=self.file.charset.name, collation=self.variable_type.collation)
        with_casts = replaced(
            value, lambda node: ast.Cast(node, text) if isinstance(node, ast.Marker) and node.index in variables else None
        )
        return cast(ast.Expr, with_casts)

    def run(self, pieces: Iterator[bytes]) -> Result:
        """Load the file. A lock wait or a new plan in a trigger undoes the statement, which then starts again in this thread."""
        session = self.session
        session.statement.inline = False  # the file arrives in a thread that may wait
        file, variables = RewindableFile(pieces), session.variables.save()
        restarts = 0
        try:
            while True:
                try:
                    return self._load(file.from_start())
                except RestartCaller as restart:
                    if not file.can_rewind or restarts >= _RESTARTS_MAX:
                        raise error("UNKNOWN_ERROR", "LOAD DATA could not be restarted; load the file in smaller parts") from None
                    prepare_restart(session, restart, restarts)
                    session.variables.restore(variables)
                    restarts += 1
                    continue
                except MustWait as waiting:
                    if not file.can_rewind:
                        raise error("LOCK_WAIT_TIMEOUT") from None
                    ticket = waiting.ticket
                session.variables.restore(variables)
                session.transactions.pause(retried=True)
                with contextlib.suppress(SqlError):  # the next attempt reports it
                    ticket.wait()
        except NoSuchObject:  # other statements are planned again, but the fields were matched to the old columns
            raise failed(session, error("TABLE_DEF_CHANGED")) from None
        except BaseException as problem:  # noqa: BLE001
            raise failed(session, problem) from None
        finally:
            if session.statement.note is not None:
                hooks.ended(session)
            file.close()
            session.transactions.pause()

    def _load(self, pieces: Iterator[bytes]) -> Result:
        session, replacing = self.session, self.insert.replace
        plan = self._plan()
        if session.security.audited:
            hooks.planned(session, plan)
        if table_access.is_restricted(session):
            table_access.check_plan(session, plan.requirements)
        pieces = self._hashed_ahead(plan, pieces) if plan.requirements.hashes else pieces
        plan, transaction = self._locked_with_current(plan)
        context = session.new_context(storing=True)
        context.strict = context.null_fails = context.strict and replacing
        self._warn(plan, context)
        if plan.sequences:
            session.sequences_ready(plan.sequences)
        plan, front = self._plain(plan)
        self._ready = []
        rows = self._rows(pieces, context, front)
        if plan.triggered or plan.requirements.calls:  # their bodies see the record's variables, and the earlier rows
            plan, rows = replace(plan, triggered=True), self._with_variables(rows)
        with session.hashes.at_once():
            run, file = run_plans.run_of(session, transaction, context), [(plan, FileRows(rows, self._ready))]
            counts = run_plans.written(session, plan, run, lambda run: session.executor.insert(run, file, ()))
        run_plans.keep_generated_id(session, plan, session.diagnostics.context, counts)
        session.status_counters.count("Innodb_rows_inserted", counts.records - (0 if replacing else counts.duplicates))
        counts.insert_id = 0
        deleted, skipped = (counts.duplicates, 0) if replacing else (0, counts.duplicates)
        info = f"Records: {counts.records}  Deleted: {deleted}  Skipped: {skipped}  Warnings: {context.warnings_count}"
        return run_plans.finished(session, counts, info, None)

    def _plan(self) -> InsertPlan:
        self.session.statement.constants_by_row = True  # the file cannot be read again with a second plan
        plan = bind(self.session, self.insert, self._types(), wide=True)
        assert isinstance(plan, InsertPlan)
        return replace(plan, ignore=not self.insert.replace)

    def _locked_with_current(self, plan: InsertPlan) -> tuple[InsertPlan, Transaction]:
        """Begin the write, and plan again if DDL on other tables has outdated the plan."""
        session = self.session
        try:
            return plan, _locked(session, plan)
        except NoSuchObject:
            if loaded_table(bind_context(session, SlotTypes()), self.statement.table) != self.table:
                raise
        plan = self._plan()
        return plan, _locked(session, plan)

    def _hashed_ahead(self, plan: InsertPlan, pieces: Iterator[bytes]) -> Iterator[bytes]:
        """Hash the passwords at the start of the file before the table is locked, and return the whole file."""
        values, session, hashes = plan.rows[0].values, self.session, self.session.hashes
        if values is None:
            return pieces  # the engine hashes them row by row
        begun: list[bytes] = []
        size = 0
        for piece in pieces:
            begun.append(piece)
            size += len(piece)
            if size >= HASHED_AHEAD_BYTES:
                break
        context = session.new_context(storing=True)
        context.muted, context.strict = True, False  # warnings are reported when the rows are written
        while True:
            try:
                with hashes.ahead():
                    for args in self._rows(iter(begun), context):
                        values.build(args, session.supply)
            except HashesPending:
                hashes.begin(session.watch.stop_reason).ticket.wait()
                continue
            except SqlError as problem:
                if problem.errno in STOPPED:
                    raise
            return chain(begun, pieces)

    def _types(self) -> tuple[SqlType, ...]:
        """Return the argument types: the fields as their columns store them, followed by the copies."""
        fields = [target.column.sql_type if target.column is not None else self.variable_type for target in self.targets]
        return (*fields, *[column.sql_type if column is not None else INVALID_BYTES for _, column in self.copies])

    def _warn(self, plan: InsertPlan, context: StatementContext) -> None:
        """Add the warnings about the statement itself."""
        statement = self.statement
        separators = (statement.fields_terminated, statement.lines_terminated, statement.lines_starting)
        if not all(separator.isascii() for separator in (*separators, statement.fields_enclosed, statement.fields_escaped or "")):
            context.warn("WARN_NON_ASCII_SEPARATOR")
        for condition, *parts in plan.notes:
            if context.strict and condition == "GENERATED_COLUMN_NON_DEFAULT":
                raise error(condition, *parts)
            context.warn(condition, *parts)

    # ── records to arguments ───────────────────────────────────────────────────────────────────────────────────────

    def _rows(self, pieces: Iterator[bytes], context: StatementContext, front: Front | None = None) -> Iterator[Sequence[Stored]]:
        """Yield a list of arguments for each record, or a tuple of stored values for a row that `front` has read."""
        file, table, now = self.file, self.table, self.session.now()
        columns = [
            ColumnField(file, table, target.column, context, _now_of(now, target.column)) if target.column is not None else None
            for target in self.targets
        ]
        copies = [
            (at, ColumnField(file, table, column, context, "", named=True).read if column is not None else file.invalid_bytes)
            for at, column in self.copies
        ]
        variable = variable_reader(file)
        readers = [column.read if column is not None else variable for column in columns]
        count, fixed = len(readers), bool(self.layout.widths)
        row: list[Stored] = []
        try:
            for record, more in _stoppable(records(pieces, self.layout, file.charset.name, front), context):
                if more is None:
                    ready = self._ready
                    ready += record
                    while ready:
                        row = ready.pop(0)
                        number, left_out = context.row, context.left_out
                        yield row
                        if context.left_out > left_out:
                            context.row = number
                    continue
                row = [read(field) for read, field in zip(readers, record, strict=False)]
                if len(row) < count:
                    row += [None if column is None else column.missing(fixed=fixed) for column in columns[len(row) :]]
                row += [read(record[at] if at < len(record) else None) for at, read in copies]
                for at, lossy in self.lossy:
                    report_invalid_text(file, table, lossy, record[at] if at < len(record) else None)
                number, left_out = context.row, context.left_out
                yield row
                if context.left_out > left_out:  # not counted
                    context.row = number
                elif more:
                    if context.strict:
                        raise error("WARN_TOO_MANY_RECORDS", number)
                    context.warn("WARN_TOO_MANY_RECORDS", number)
        finally:
            self._keep_variables(row)

    def _plain(self, plan: InsertPlan) -> tuple[InsertPlan, Front | None]:
        """Return the plan that takes stored rows, and the reader of plain lines, if all fields go to columns."""
        library, layout = native.compiled(), self.layout
        columns = [target.column for target in self.targets if target.column is not None]
        if self.copies or self.statement.assignments or len(columns) < len(self.targets):
            return plan, None
        if plan.table.columns != self.table.columns:  # a view
            return plan, None
        stored = stored_fields(self.session, plan, columns, utf8=self.file.charset.name in UTF8_SETS)
        if stored is None or layout.escape and layout.escape == layout.quote:
            return plan, None
        made, supply = library.Stores(stored.stores, stored.places), self.session.supply
        constants = tuple([make((), supply) for make in stored.constants])
        separators = tuple([each.encode(RAW) for each in (layout.field_end, layout.line_end, layout.quote, layout.escape)])
        read_lines: Callable[..., tuple[Sequence[object], int]] = library.read_lines
        encoded: list[tuple[str, bytes]] = [("", b"")]

        def front(text: str, at: int) -> tuple[Sequence[object], int]:
            if text.isascii():
                return read_lines(made, constants, text, at, separators, FRONT_ROWS)
            if encoded[0][0] is not text:
                encoded[0] = text, text.encode(RAW)
            return read_lines(made, constants, encoded[0][1], at, separators, FRONT_ROWS)

        values = plan.rows[0].values
        assert values is not None
        build = values.build
        as_stored = replace(values, build=lambda args, supply: args if type(args) is tuple else build(args, supply))
        return replace(plan, rows=(replace(plan.rows[0], values=as_stored),)), front

    def _with_variables(self, rows: Iterator[Sequence[Stored]]) -> Iterator[Sequence[Stored]]:
        for row in rows:
            self._keep_variables(row)
            yield row

    def _keep_variables(self, row: Sequence[Stored]) -> None:
        """Set the user variables to a record's fields."""
        named = {target.variable: value for target, value in zip(self.targets, row, strict=False) if target.variable}
        if named:
            sql_type = self.variable_type
            self.session.variables.user_defined.update({name: kept(sql_type, value) for name, value in named.items()})
            self.session.scope_changed()


def _now_of(now: str, column: Column) -> str:
    """Truncate the time to the column's precision."""
    scale = column.sql_type.scale
    return now[: 20 + scale] if scale else now[:19]


def _stoppable(found: Iterator[Any], context: StatementContext) -> Iterator[Any]:
    """Yield the records, stopping on KILL QUERY."""
    interrupted = context.session.interrupted
    for number, record in enumerate(found):
        if (not number & 1023 or record[1] is None) and interrupted is not None and interrupted():
            raise error("QUERY_INTERRUPTED")
        yield record


def _locked(session: State, plan: InsertPlan) -> Transaction:
    """Begin the write, and return its transaction.  This thread waits, because the file is already being sent."""
    while True:
        try:
            return run_plans.locked(session, plan)
        except MustWait as waiting:
            with contextlib.suppress(SqlError):  # the next attempt reports it
                waiting.ticket.wait()


# ── field targets ──


def _whole(target: Target) -> Target:
    """Let a HASHED column take text of any length, regardless of the size of its hash."""
    column = target.column
    return Target(replace(column, sql_type=_PASSWORD)) if column is not None and column.is_hashed else target


def _targets(table: Table, statement: ast.LoadData) -> list[Target]:
    if not statement.columns:
        return [Target(column) for column in table.columns if not column.invisible]
    return [
        Target(variable=each.name.lower()) if isinstance(each, ast.UserVariable) else Target(_column(table, each))
        for each in statement.columns
    ]


def _column(table: Table, name: ast.Expr) -> Column:
    assert isinstance(name, ast.Name)
    found = table.column(name.parts[-1])
    if found is None or len(name.parts) > 1 and name.parts[-2].lower() != table.name.lower():
        raise error("BAD_FIELD", ".".join(name.parts), "SELECT")
    return found


def _has_characters(target: Target) -> bool:
    return target.column is not None and target.column.sql_type.kind in STRINGS - BYTES


def _is_long(target: Target) -> bool:
    return target.column is not None and target.column.sql_type.kind in BLOBS | TEXTS | {Kind.JSON}


def _width(target: Target) -> int:
    """Return the width of a field in a fixed-width row, in bytes."""
    if target.column is None:
        raise error("LOAD_FROM_FIXED_SIZE_ROWS_TO_VAR")
    sql_type = target.column.sql_type
    if _is_long(target):
        return 65535
    if sql_type.kind is Kind.DOUBLE:
        return DOUBLE_WIDTH
    return display_length(sql_type) * (charset_of(sql_type.collation).maxlen if _has_characters(target) else 1)


def _with_fields(node: Any, markers: dict[str, ast.Expr]) -> Any:
    """Replace the record's fields in `node` with markers; a subquery keeps its own columns."""
    if isinstance(node, ast.UserVariable):
        return markers.get(f"@{node.name.lower()}", node)
    if isinstance(node, ast.Name):
        return markers.get(node.parts[-1].lower(), node)
    if isinstance(node, ast.Query):
        markers = {name: marker for name, marker in markers.items() if name.startswith("@")}
    if isinstance(node, tuple):
        return tuple(_with_fields(item, markers) for item in node)
    if is_dataclass(node) and not isinstance(node, type):
        given = {f.name: getattr(node, f.name) for f in fields(node)}
        changes = {name: new for name, old in given.items() if (new := _with_fields(old, markers)) is not old}
        return replace(node, **changes) if changes else node
    return node
