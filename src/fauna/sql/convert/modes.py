"""Conversion modes, the label of the target column, and the reporting of conversion errors."""

from __future__ import annotations

from enum import Enum
from threading import get_ident
from typing import Final

from fauna.errors import error
from fauna.nodes import immutable
from fauna.plan.context import current

SHOWN_MAX: Final = 128  # of a value in a message
REFUSALS: Final = "refusals"
"""With a thread's id, the key in `StatementContext.scratch` of a list that takes the first error that `report` would raise in a
strict write: see `sql.runtime.assigned_values`."""


class Mode(Enum):
    """The purpose of a conversion.

    IMPLICIT  an operand of an expression
    COMPARED  an operand of a comparison, where text that is not a date is the zero date
    BITS      an operand of a bit operator, which is unsigned unless it is negative
    CAST      CAST or CONVERT
    STORE     an assignment to a column
    """

    IMPLICIT = "i"
    COMPARED = "m"
    BITS = "b"
    CAST = "c"
    STORE = "s"

    __hash__ = object.__hash__  # that of Enum is a Python function


@immutable
class StoreLabel:
    """The column that is assigned to, for messages."""

    schema: str
    table: str
    column: str


NO_LABEL: Final = StoreLabel("", "", "")


def shown(value: str | bytes) -> str:
    """Return a value as MariaDB's messages show it: printable, cut when long, and in three-byte UTF-8."""
    if isinstance(value, bytes):
        text = "".join(chr(byte) if 32 <= byte < 127 else f"\\x{byte:02X}" for byte in value[: SHOWN_MAX + 1])
    elif value.isprintable() and value.isascii():
        text = value
    else:
        text = "".join([_shown_character(char) for char in value[: SHOWN_MAX + 1]])
    return text if len(text) <= SHOWN_MAX else text[: SHOWN_MAX - 3] + "..."


def _shown_character(char: str) -> str:
    if char > "\uffff":
        return "?"
    control = char < " " and char not in "\t\n\r" or "\x7f" <= char <= "\x9f"
    return f"\\{ord(char):04X}" if control else char


def report(condition: str, *args: object) -> None:
    """Add a warning, or raise it as an error while a strict statement stores a value."""
    context = current()
    if context.storing and context.strict:
        raise error(condition, *args)
    if context.scratch and isinstance(refusals := context.scratch.get((REFUSALS, get_ident())), list) and not refusals:
        refusals.append(error(condition, *args))
    context.warn(condition, *args)


def note(condition: str, *args: object) -> None:
    current().warn(condition, *args, level="Note")


class Reporter:
    """An error reporter for assignments to one column.  Each method raises in strict mode, and otherwise warns and returns."""

    __slots__ = ("label",)

    def __init__(self, label: StoreLabel) -> None:
        self.label = label

    def _report(self, condition: str, *args: object) -> None:
        context = current()
        if context.strict:
            raise error(condition, *args)
        context.warn(condition, *args)

    def out_of_range(self) -> None:
        self._report("WARN_DATA_OUT_OF_RANGE", self.label.column, current().row)

    def truncated(self) -> None:
        self._report("WARN_DATA_TRUNCATED", self.label.column, current().row)

    def truncated_note(self) -> None:
        note("WARN_DATA_TRUNCATED", self.label.column, current().row)

    def too_long(self) -> None:
        """Report a string that is too long.  Outside strict mode it is cut, which is reported as a truncation."""
        condition = "DATA_TOO_LONG" if current().strict else "WARN_DATA_TRUNCATED"
        self._report(condition, self.label.column, current().row)

    def bits_too_long(self) -> None:
        condition = "DATA_TOO_LONG" if current().strict else "WARN_DATA_OUT_OF_RANGE"
        self._report(condition, self.label.column, current().row)

    def incorrect(self, what: str, value: str | bytes) -> None:
        """Report 1366: "Incorrect integer value: 'abc' for column …"."""
        label = self.label
        self._report("INCORRECT_FIELD_VALUE", what, shown(value), label.schema, label.table, label.column, current().row)

    def incorrect_temporal(self, what: str, value: str | bytes) -> None:
        """Report 1292 in strict mode, otherwise a truncation."""
        if not current().strict:
            self.truncated()
            return
        label = self.label
        raise error("INCORRECT_VALUE", what, shown(value), label.schema, label.table, label.column, current().row)

    def time_out_of_range(self, value: str | bytes) -> None:
        """Report 1292 in strict mode, otherwise an out-of-range value."""
        if not current().strict:
            self.out_of_range()
            return
        self.incorrect_temporal("time", value)
