"""Operand classes: the types of values, grouped by what both engines do alike with them.  Each class is one letter.

    i  signed integer         s  text                              D  DATE
    u  unsigned integer       c  text in a replaced collation      T  DATETIME; TIMESTAMP in a zone with one offset
    d  DECIMAL as stored      j  JSON text                         Z  TIMESTAMP in any other zone
    m  computed DECIMAL       e  ENUM                              t  TIME
    q  quotient               y  bytes                             Y  YEAR
    f  DOUBLE                 U  UUID                              g  geometry
    F  FLOAT                  b  BIT, or an integer with ZEROFILL  N  NULL
    o  text in a character set outside CHARSETS                    x  a value that is only stored and returned
    !  a value that never passes through

The engines agree on the value of an `m` but not on its trailing zeros, and on the displayed digits of a `q` but not on the rest.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.mariadb import SUBSTITUTE_COLLATIONS
from fauna.ir.expressions import ColumnRef, Const, Slot, Typed, extra_scale
from fauna.sql.bind.expressions.forms import form_of
from fauna.sql.bind.expressions.merge import NOT_FIXED
from fauna.sql.runtime.collation import is_supported
from fauna.sql.runtime.declared import GEOMETRIES
from fauna.sqltypes import BYTES, CHARS, FLOATS, INTEGERS, NULL_TYPE, Kind, SqlType

CHARSETS: Final = frozenset({"utf8mb4", "utf8mb3", "ascii", "latin1"})
"""The character sets whose texts are computed with.  In others, a character may have two codes or none."""
_OF_FORMS: Final = {"json": "j", "uuid": "U", **{word.lower(): "g" for word in GEOMETRIES}}
_OF_KINDS: Final = {
    Kind.NULL: "N", Kind.FLOAT: "F", Kind.DOUBLE: "f", Kind.DECIMAL: "d", Kind.YEAR: "Y", Kind.DATE: "D", Kind.TIME: "t",
    Kind.DATETIME: "T", Kind.TIMESTAMP: "T", Kind.ENUM: "e", Kind.SET: "x", Kind.BIT: "b", **dict.fromkeys(BYTES, "y"),
}  # fmt: skip


class Operand(NamedTuple):
    """A value as the allow-list sees it.

    is_column  it is a column, and not computed from one
    argument   the number of the literal or parameter that it is, whose value differs between executions
    fixed      the text of a literal that has no such number
    is_unindexed  it is a table's column that no index has
    """

    letter: str
    type: SqlType = NULL_TYPE
    is_column: bool = False
    argument: int | None = None
    fixed: str | None = None
    is_unindexed: bool = False

    @property
    def may_have_index(self) -> bool:
        return self.is_column and not self.is_unindexed

    @property
    def is_constant(self) -> bool:
        return self.argument is not None or self.fixed is not None


def operand_of(node: Typed, *, fixed_zone: bool) -> Operand:
    """Classify a bound value.  fixed_zone: the time zone has one offset, so that a local time names one instant."""
    letter = letter_of(node.type, form_of(node), fixed_zone=fixed_zone)
    if letter == "d" and (extra_scale(node) or isinstance(node, ColumnRef) and node.shown_as is not None):
        letter = "q"
    elif letter == "d" and not (isinstance(node, (Const, Slot)) or isinstance(node, ColumnRef) and node.column is not None):
        letter = "m"
    elif letter == "o" and isinstance(node, (Const, Slot)):  # the client's text, which is converted where it is used
        letter = "s"
    if not isinstance(node, ColumnRef) or node.table is None or node.column is None:
        return Operand(letter, node.type, isinstance(node, ColumnRef))
    indexed = {part.column.lower() for index in node.table.indexes for part in index.parts}
    return Operand(letter, node.type, True, is_unindexed=node.column.name.lower() not in indexed)


def letter_of(sql_type: SqlType, form: str, *, fixed_zone: bool) -> str:
    """Return the class of a column of this type and form (see `bind.expressions.forms`)."""
    kind = sql_type.kind
    if form:
        return _OF_FORMS.get(form, "!")
    if kind in INTEGERS:
        return "b" if sql_type.zerofill else "u" if sql_type.unsigned else "i"
    if kind in CHARS or kind in (Kind.ENUM, Kind.SET):
        if not is_supported(sql_type.collation):
            return "!"
        if charset_of(sql_type.collation).name not in CHARSETS:
            return "o"
        if kind in CHARS:
            return "c" if public_name(sql_type.collation) in SUBSTITUTE_COLLATIONS else "s"
    if kind is Kind.TIMESTAMP and not fixed_zone:
        return "Z"
    has_own_text = sql_type.zerofill and kind not in (Kind.YEAR, Kind.BIT) or kind in FLOATS and sql_type.scale < NOT_FIXED
    return "x" if has_own_text or sql_type.is_big_unsigned else _OF_KINDS[kind]
