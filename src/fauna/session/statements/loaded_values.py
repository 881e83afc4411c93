"""Conversion of file fields to column values, with the warnings of LOAD DATA.

A missing field differs from an empty one: the column gets its type's zero value, or NULL if that is its default.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.catalog import triggers
from fauna.catalog.charsets import SHOWN_BYTES, charset_of, unfit_bytes
from fauna.catalog.schema import Column, Table
from fauna.catalog.values import implicit_default
from fauna.errors import error
from fauna.plan.context import StatementContext
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.modes import Reporter
from fauna.sql.infile.records import RECORD_MAX
from fauna.sql.infile.text import RAW, FileText, shown
from fauna.sql.runtime.declared import checked
from fauna.sqltypes import BYTES, BYTES_MAX, CHARS, STRINGS, Kind, SqlType, Stored, varchar

Read = Callable[[str | None], Stored]
Convert = Callable[[Stored], Stored]
_TEXT: Final = varchar(65535, "utf8mb4_general_ci")
_BYTES: Final = SqlType(Kind.VARBINARY, 65535, collation="binary")
INVALID_BYTES: Final = SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB], collation="binary")
"""The type of `FileText.invalid_bytes` as an argument."""


class ColumnField:
    """The conversion of one field of each record for a column.

    now    the current time, as a NOT NULL TIMESTAMP column takes it
    named  the column is in SET instead of the column list, which changes the warning for NULL
    """

    def __init__(
        self, file: FileText, table: Table, column: Column, context: StatementContext, now: str, *, named: bool = False
    ) -> None:
        self.column = column
        self.context = context
        self._now = now
        self._named = named
        self._is_checked_later = bool(triggers.of(table.triggers, "BEFORE", "INSERT"))  # a trigger may replace a NULL
        self.read = self._reader(file, StoreLabel(table.schema, table.name, column.name))

    def missing(self, *, fixed: bool) -> Stored:
        """Return the value for a line that ended early.  With `fixed` (fixed-width rows), it is never NULL."""
        if self._named:
            return self._null()
        self._fails("WARN_TOO_FEW_RECORDS", self.context.row)
        column = self.column
        if column.auto_increment or column.nullable and not fixed and (column.default_expr or column.default is None):
            return None
        return self._zero()

    def _null(self) -> Stored:
        column = self.column
        if column.nullable or column.auto_increment or self._is_checked_later:
            return None
        if self._named:
            self._fails("BAD_NULL", column.name)
            return implicit_default(column)
        if column.sql_type.kind is not Kind.TIMESTAMP:
            self._fails("WARN_NULL_TO_NOTNULL", column.name, self.context.row)
        return self._zero()

    def _fails(self, condition: str, *args: object) -> None:
        """Add a warning, or raise it as an error in strict mode."""
        if self.context.strict:
            raise error(condition, *args)
        self.context.warn(condition, *args)

    def _zero(self) -> Stored:
        column = self.column
        if column.sql_type.kind is Kind.TIMESTAMP and not column.nullable:
            return self._now
        if column.sql_type.kind is Kind.ENUM:
            return 0
        return implicit_default(column)

    def _reader(self, file: FileText, label: StoreLabel) -> Read:
        column, null = self.column, self._null
        target = column.sql_type
        convert = store_conversion(_TEXT, target, label)
        if target.kind in BYTES or target.kind is Kind.BIT or file.binary and target.kind not in STRINGS:
            convert = store_conversion(_BYTES, target, label)
            return _bytes_reader(convert, null)
        if column.declared:
            return self._declared(file, checked(column.declared, label))
        own = FileText(charset_of(target.collation)) if file.binary and target.kind in STRINGS else file
        text = _character_text(own, target, Reporter(label), self.context) if target.kind in CHARS else None

        def read(field: str | None) -> Stored:
            if field is None:
                return null()
            if field.isascii():
                return convert(field) if convert is not None else field
            if text is not None:
                return text(field, convert)
            value = shown(own.text_of(field))
            return convert(value) if convert is not None else value

        return read

    def _declared(self, file: FileText, check: Callable[[Stored], Stored]) -> Read:
        """Return the reader for UUID, INET4 and INET6."""
        lost = None if self.column.nullable else self._zero()

        def read(field: str | None) -> Stored:
            if field is None:
                return self._null()
            value = check(field if field.isascii() else shown(file.text_of(field)))
            return lost if value is None else value

        return read


def _bytes_reader(convert: Convert | None, null: Callable[[], Stored]) -> Read:
    assert convert is not None
    return lambda field: null() if field is None else convert(field.encode(RAW))


def variable_type(file: FileText, preferred: str) -> SqlType:
    """Return the type of a user variable that receives a field.  It has the `preferred` collation if that suits the file."""
    is_suitable = bool(preferred) and charset_of(preferred) is file.charset
    return _BYTES if file.binary else varchar(65535, preferred if is_suitable else file.charset.default_collation)


def variable_reader(file: FileText) -> Read:
    """Return the reader of a field for a user variable."""
    if file.binary:
        return lambda field: None if field is None else field.encode(RAW)
    return lambda field: field if field is None or field.isascii() else shown(file.text_of(field))


def report_invalid_text(file: FileText, table: Table, column: Column, field: str | None) -> None:
    """Report condition 1366 if a field from which the column is computed has invalid bytes."""
    if field is not None and file.invalid_bytes(field) is not None:
        text = file.text_of(field)
        _report(file, Reporter(StoreLabel(table.schema, table.name, column.name)), text[_first_difference(shown(text), text) :])


def _first_difference(fitted: str, text: str) -> int:
    return next(at for at, (char, was) in enumerate(zip(fitted, text, strict=True)) if char != was)


def _report(file: FileText, reporter: Reporter, text: str) -> None:
    rest = file.bytes_of(text)
    reporter.incorrect("string", rest if len(rest) <= SHOWN_BYTES else rest[:SHOWN_BYTES] + b"...")


def _character_text(
    file: FileText, target: SqlType, reporter: Reporter, context: StatementContext
) -> Callable[[str, Convert | None], Stored]:
    """Return the reader for a character column.  Invalid or unsupported characters give question marks and condition 1366."""
    charset = charset_of(target.collation)
    reach = target.length if target.kind in (Kind.CHAR, Kind.VARCHAR) else RECORD_MAX  # the truncated part is not checked

    def read(field: str, convert: Convert | None) -> Stored:
        text = file.text_of(field)
        fitted = shown(text)
        if not charset.holds_all and (found := unfit_bytes(charset, fitted)) is not None:
            fitted = found[0]
        if fitted == text:
            return convert(text) if convert is not None else text
        first = _first_difference(fitted, text)
        if first >= reach:
            return convert(fitted) if convert is not None else fitted
        _report(file, reporter, text[first:])
        context.muted = True  # one warning for one value
        try:
            return convert(fitted) if convert is not None else fitted
        finally:
            context.muted = False

    return read
