"""The values that ON UPDATE CASCADE may assign to a child column whose type differs from the parent's."""

from __future__ import annotations

from typing import NamedTuple

from fauna.catalog.charsets import charset_of, string_codec
from fauna.catalog.values import keeps_values
from fauna.sqltypes import BYTES, CHARS, INT64_MAX, INTEGERS, Kind, SqlType, Stored, integer_range


class Fit(NamedTuple):
    """The bounds of a value, or of a string's length.  A value outside them makes the key refuse the parent's change.

    trims  the child is a CHAR, which keeps no trailing spaces"""

    low: int
    high: int
    is_length: bool = False
    trims: bool = False

    def stored(self, value: Stored) -> Stored:
        return value.rstrip(" ") if self.trims and isinstance(value, str) else value

    def allows(self, value: Stored) -> bool:
        if isinstance(value, (str, bytes)):
            return self.is_length and self.low <= len(value) <= self.high
        return value is None or self.low <= value <= self.high

    def stored_sql(self, value: str) -> str:
        return f"rtrim({value}, ' ')" if self.trims else value

    def refuses_sql(self, value: str) -> str:
        return f"{f'length({value})' if self.is_length else value} NOT BETWEEN {self.low} AND {self.high}"


def fit_of(parent: SqlType, child: SqlType) -> Fit | None:
    """Return None if the child holds every value of the parent as it is."""
    if keeps_values(parent, child):
        return None
    if child.kind in CHARS or child.kind in BYTES:
        return Fit(child.length if child.kind is Kind.BINARY else 0, child.length, True, child.kind is Kind.CHAR)
    if child.kind in INTEGERS and not child.is_big_unsigned:
        return Fit(*integer_range(child))
    if child.kind is Kind.ENUM:
        return Fit(0, len(child.members))
    bits = len(child.members) if child.kind is Kind.SET else child.length
    return Fit(0, min((1 << bits) - 1, INT64_MAX)) if child.kind in (Kind.SET, Kind.BIT) and bits < 64 else None


def cascaded_by_innodb(parent: SqlType, child: SqlType, value: Stored) -> Stored:
    """Return the child's value after InnoDB's own cascade, which copies the parent's bytes with their padding.

    InnoDB pads a CHAR(n) to n bytes, or to its largest size if a space takes more than one byte."""
    if not isinstance(value, str) or child.kind not in CHARS:
        return value
    if child.kind is Kind.CHAR:
        return value.rstrip(" ")
    if parent.kind is not Kind.CHAR:
        return value
    codec = string_codec(parent.collation)
    space = len(" ".encode(codec))
    size = parent.length * (charset_of(parent.collation).maxlen if space > 1 else 1)
    return value + " " * ((size - len(value.encode(codec, "replace"))) // space)
