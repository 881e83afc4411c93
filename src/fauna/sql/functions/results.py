"""Type rules: what a function returns, given what its arguments are.

Lengths are those that MariaDB 10.11 reports in a column definition; they decide the wire type of a string (VARCHAR up
to 65,535 bytes, then the TEXT families), so drivers see them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.charsets import charset_of
from fauna.nodes import immutable
from fauna.sql.functions.registry import ArgInfo, TypeRule
from fauna.sqltypes import BYTES, BYTES_MAX, CHARS, DATE_TYPE, INT_WIDTHS, INTEGERS, STRINGS, Kind, SqlType, decimal_type

BLOB_WIDTH: Final = 16_777_216  # MariaDB's MAX_BLOB_WIDTH: "as long as it gets"
FRACTION_MAX: Final = 6
NOT_FIXED: Final = 31


def bytes_per_char(collation: str) -> int:
    """Return the most bytes one character takes in the character set of `collation`; '' is taken for utf8mb4."""
    return charset_of(collation).maxlen


def width(sql_type: SqlType) -> int:
    """Return characters that a value of this type takes as text, at most."""
    kind = sql_type.kind
    if kind in INTEGERS:
        return sql_type.length or INT_WIDTHS[kind][sql_type.unsigned]
    if kind is Kind.DECIMAL:
        return sql_type.length + (sql_type.scale > 0) + (not sql_type.unsigned)
    if kind is Kind.ENUM:
        return max((len(member) for member in sql_type.members), default=0)
    if kind is Kind.SET:
        return sum(len(member) + 1 for member in sql_type.members) - 1 if sql_type.members else 0
    if kind in STRINGS:
        if sql_type.length or kind not in BYTES_MAX:
            return sql_type.length
        return BYTES_MAX[kind] // bytes_per_char(sql_type.collation)
    if kind is Kind.TIME:
        return 10 + (sql_type.scale + 1 if sql_type.scale else 0)
    if kind in (Kind.DATETIME, Kind.TIMESTAMP):
        return 19 + (sql_type.scale + 1 if sql_type.scale else 0)
    if kind in (Kind.FLOAT, Kind.DOUBLE) and sql_type.scale < NOT_FIXED:
        return sql_type.length
    return {Kind.NULL: 0, Kind.FLOAT: 12, Kind.DOUBLE: 22, Kind.YEAR: 4, Kind.DATE: 10, Kind.BIT: (sql_type.length + 7) // 8}[
        kind
    ]


def collation_of(args: Sequence[ArgInfo]) -> str:
    """Return 'binary' if any argument is a byte string; otherwise '', which makes the binder aggregate their collations."""
    return "binary" if any(arg.type.kind in BYTES for arg in args) else ""


def string_type(chars: int, collation: str = "") -> SqlType:
    """Return a string of up to `chars` characters (bytes, when binary), of the smallest family that MariaDB would take."""
    chars = min(chars, BLOB_WIDTH)
    size = chars * bytes_per_char(collation)
    binary = collation == "binary"
    if size >= 16_777_216:
        kind = Kind.LONGBLOB if binary else Kind.LONGTEXT
    elif size >= 65_536:
        kind = Kind.MEDIUMBLOB if binary else Kind.MEDIUMTEXT
    elif size == 65_535:
        kind = Kind.BLOB if binary else Kind.TEXT
    else:
        kind = Kind.VARBINARY if binary else Kind.VARCHAR
    return SqlType(kind, chars, collation=collation)


def fixed(sql_type: SqlType) -> TypeRule:
    """Build a type rule that always gives this type."""
    return lambda _args: sql_type


def int_type(length: int) -> TypeRule:
    return fixed(SqlType(Kind.INT, length))


def bigint_type(length: int, *, unsigned: bool = False) -> TypeRule:
    return fixed(SqlType(Kind.BIGINT, length, unsigned=unsigned))


def double_rule(_args: Sequence[ArgInfo]) -> SqlType:
    return SqlType(Kind.DOUBLE, 23, NOT_FIXED)


def text_of(chars: int) -> TypeRule:
    """Build the type rule for a string of a fixed maximum length in the connection's collation."""
    return fixed(string_type(chars))


def bytes_of(size: int) -> TypeRule:
    return fixed(string_type(size, "binary"))


def same_width(strings: int = 1) -> TypeRule:
    """Return a rule whose length is that of the first argument.  It gives bytes if one of the first `strings` arguments does."""
    return lambda args: string_type(width(args[0].type), collation_of(args[:strings]))


def sum_of_widths(first: int = 0, *, separator: bool = False) -> TypeRule:
    """Return a rule whose length is the sum of the lengths of the arguments from `first` on."""

    def rule(args: Sequence[ArgInfo]) -> SqlType:
        chars = sum(width(arg.type) for arg in args[first:])
        if separator and len(args) > 2:
            chars += width(args[0].type) * (len(args) - 2)
        return string_type(chars, collation_of(args))

    return rule


def constant_int(arg: ArgInfo) -> int | None:
    """Return the argument's value as an integer when it is a constant, else None."""
    if arg.type.kind not in INTEGERS:
        return None
    value = arg.constant()
    return value if isinstance(value, int) else None


def date_rule(_args: Sequence[ArgInfo]) -> SqlType:
    return DATE_TYPE


@immutable
class DateText(ArgInfo):
    """A text that a date function returns. `fraction` is its maximum number of fractional digits."""

    fraction: int


def fraction_of(arg: ArgInfo, *, as_time: bool = False) -> int:
    """Return digits of a second of `arg` taken as a datetime (or a time), at most 6: a string that is not constant may have 6."""
    kind = arg.type.kind
    if kind in (Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP, Kind.DECIMAL):
        return min(arg.type.scale, FRACTION_MAX)
    if kind in STRINGS:
        return arg.fraction if isinstance(arg, DateText) else fraction_of_constant(arg.constant(), as_time=as_time)
    return min(decimals_of(arg), FRACTION_MAX) if kind in (Kind.FLOAT, Kind.DOUBLE) else 0


def fraction_of_constant(value: object, *, as_time: bool) -> int:
    from fauna.sql.functions.temporal_parse import datetime_fields, time_fields

    if isinstance(value, bytes):
        value = value.decode("latin-1")
    if not isinstance(value, str):
        return FRACTION_MAX
    if as_time:
        time = time_fields(value)
        return time.digits if time else FRACTION_MAX
    parsed = datetime_fields(value)
    return parsed.digits if parsed else FRACTION_MAX


def decimals_of(arg: ArgInfo) -> int:
    """Return digits after the point of `arg` taken as a number; 31 or more: not fixed."""
    kind = arg.type.kind
    if kind in (Kind.TIME, Kind.DATETIME, Kind.TIMESTAMP, Kind.DECIMAL, Kind.FLOAT, Kind.DOUBLE):
        return arg.type.scale
    return NOT_FIXED if kind in STRINGS else 0


def integer_or_decimal(digits: int, scale: int, length: int) -> SqlType:
    """Return a number of seconds: BIGINT when whole, else DECIMAL (always narrow: it is a scaled int)."""
    if scale == 0:
        return SqlType(Kind.BIGINT, length)
    return decimal_type(digits + scale, scale, wide=False)


# Calls whose result is JSON to the functions that build JSON: it goes in as it is, not as a quoted string.
JSON_RESULTS: Final = frozenset(
    {
        "JSON",
        "JSON_EXTRACT",
        "JSON_QUERY",
        "JSON_OBJECT",
        "JSON_ARRAY",
        "JSON_SET",
        "JSON_INSERT",
        "JSON_REPLACE",
        "JSON_REMOVE",
        "JSON_ARRAY_APPEND",
        "JSON_ARRAY_INSERT",
        "JSON_MERGE",
        "JSON_MERGE_PRESERVE",
        "JSON_MERGE_PATCH",
        "JSON_COMPACT",
        "JSON_LOOSE",
        "JSON_DETAILED",
        "JSON_PRETTY",
        "JSON_NORMALIZE",
        "JSON_ARRAYAGG",
        "JSON_OBJECTAGG",
        "JSON_SEARCH",
    }
)


def type_letter(sql_type: SqlType, made_by: str = "", *, boolean: bool | None = None) -> str:
    """Return the letter of one argument for functions with `pass_types`.

    made_by   the function that the argument is a call of, upper case
    boolean   whether it is a comparison, a logical expression, TRUE or FALSE; None: not known, so an INT(1) is taken for one.
    """
    kind = sql_type.kind
    if boolean or (boolean is None and kind is Kind.INT and sql_type.length == 1):
        return "b"
    if kind in INTEGERS:
        return "i"
    if kind in CHARS or kind in (Kind.ENUM, Kind.SET):
        return "j" if kind is Kind.JSON or made_by in JSON_RESULTS else "s"
    if kind in BYTES:
        return "x"
    return {
        Kind.NULL: "n",
        Kind.YEAR: "i",
        Kind.BIT: "i",
        Kind.DECIMAL: "d",
        Kind.FLOAT: "r",
        Kind.DOUBLE: "r",
        Kind.DATE: "D",
        Kind.DATETIME: "T",
        Kind.TIMESTAMP: "T",
        Kind.TIME: "t",
    }[kind]


def octets(info: ArgInfo) -> int:
    return width(info.type) * (bytes_per_char(info.type.collation) if info.type.kind in STRINGS else 1)
