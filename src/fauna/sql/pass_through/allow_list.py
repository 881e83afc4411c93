"""The operations that FaunaDB and MariaDB compute alike, for operands of the classes in `operands`.

A pattern is a regular expression over the letters of the operands, in order.  Besides the classes, `K` is a keyword such as
an interval's unit.  An entry's `texts` restrict the values of operands, which must then be literals or parameters.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cache
from typing import Final, NamedTuple

from fauna.sql.pass_through.operands import Operand
from fauna.sqltypes import Kind


class Entry(NamedTuple):
    """The operands that an operation may have.  texts: by position, a regular expression for the operand's value."""

    pattern: str
    texts: tuple[tuple[int, str], ...] = ()

    def takes(self, letters: str) -> bool:
        return re.fullmatch(self.pattern, letters) is not None


def _entries(*rows: tuple[str, str] | tuple[str, str, dict[int, str]]) -> dict[str, Entry]:
    return {name: Entry(row[1], tuple(row[2].items()) if len(row) > 2 else ()) for row in rows for name in row[0].split()}


_TRUTH: Final = "[iubN]"
_DIGIT: Final = r"\d"
_PATH: Final = r'\$(\.[A-Za-z_]\w*|\."[\w -]+"|\[\d{1,9}\])*'
_NUMERIC_FORMAT: Final = r"(%[YymdHis]|[-/:. T\d])+"
_SAME_CLASS: Final = "[iN]+|[uN]+|[idmN]+|[fN]+|[sN]+|[scN]+|[DN]+|[TN]+|[yN]+"
CHOICE: Final = "CHOICE"
"""The entry for the values from which COALESCE, IFNULL, IF and CASE choose."""

EVERYWHERE: Final = _entries(
    ("AND OR XOR NOT IS_TRUE", f"{_TRUTH}+"),
    ("IS_NULL ISNULL", "."),
    ("+ - *", "[iudmf]{2}"),
    ("/", "[id]{2}|[idf]f|f[id]"),
    ("NEGATE", "[idmf]"),
    ("ABS SIGN FLOOR CEIL CEILING", "[iudf]"),
    ("ROUND TRUNCATE", "[idm]i?", {1: _DIGIT}),
    ("& |", "[iu]{2}"),
    (CHOICE, _SAME_CLASS),
    ("GREATEST LEAST", "i+|u+|[idm]+|f+"),
    ("CONCAT CONCAT_WS", "[scDTiudN]*[sc][scDTiudN]*"),
    ("LOWER UPPER LCASE UCASE TRIM LTRIM RTRIM REVERSE", "[sc]"),
    ("LENGTH OCTET_LENGTH MD5 SHA1 SHA CRC32", "[scy]"),
    ("CHAR_LENGTH CHARACTER_LENGTH HEX", "[scyo]"),
    ("SHA2", "[scy]i", {1: "224|256|384|512"}),
    ("LEFT RIGHT", "[sc]i"),
    ("SUBSTRING SUBSTR MID", "[sc]ii?"),
    ("DATE YEAR MONTH DAY DAYOFMONTH QUARTER", "[DT]"),
    ("HOUR MINUTE SECOND", "T"),
    ("EXTRACT", "K[DT]", {0: "YEAR|QUARTER|MONTH|DAY"}),
    ("DATEDIFF", "[DT]{2}"),
    ("DATE_ADD DATE_SUB", "[DT]iK", {2: "YEAR|MONTH|WEEK|DAY|HOUR|MINUTE|SECOND"}),
    ("TIMESTAMPDIFF", "K[DT]{2}", {0: "WEEK|DAY|HOUR|MINUTE|SECOND"}),
    ("DATE_FORMAT", "[DT][sc]", {1: _NUMERIC_FORMAT}),
    ("CAST_SIGNED", "[iu]"),
    ("CAST_UNSIGNED", "[iu]"),
    ("CAST_DECIMAL", "[iudm]"),
    ("CAST_CHAR", "[iudscDT]"),
    ("CAST_DATE", "[DT]"),
    ("JSON_VALID", "[scj]"),
    ("JSON_UNQUOTE JSON_TYPE JSON_LENGTH", "j"),
    ("JSON_EXTRACT JSON_VALUE", "j[sc]", {1: _PATH}),
)
"""The entries for statements, generated columns and checks."""

COPY_DATES: Final = frozenset({"DATE", "CAST_DATE", CHOICE})
"""The entries that do not apply to dates under NO_ZERO_DATE or NO_ZERO_IN_DATE."""

IN_STATEMENTS: Final = _entries(
    ("COUNT", "[^!q]?"),
    ("SUM", "[iudm]"),
    ("AVG", "[iud]"),
    ("MIN MAX", "[iudmfsDTt]"),
    ("NOW UTC_TIMESTAMP", "i?", {0: "[0-6]"}),
    ("CURDATE UTC_DATE UNIX_TIMESTAMP RAND UUID", ""),
    ("SLEEP", "[id]"),
)
"""The further entries for statements."""

IN_QUERIES: Final = _entries(("% MOD DIV", "[iu]{2}"))
"""The entries whose warnings a strict write turns into errors, so that the order of evaluation would show there."""

IN_DEFINITIONS: Final = IN_QUERIES | _entries(
    ("+ - *", "[iudmqfF]{2}"),
    ("/", "[iudm]{2}|[iudmfF][fF]|[fF][iudm]"),
    ("ROUND TRUNCATE", "[iudmq]i?", {1: _DIGIT}),
    ("ABS SIGN FLOOR CEIL CEILING", "[iudmqfF]"),
    ("SQRT", "[iudf]"),
    ("LPAD RPAD", "[sciu]i[sc]", {1: r"\d{1,3}"}),
    ("REPLACE", "[sc]{3}", {2: "(?s:.*)"}),
    ("SUBSTRING_INDEX", "[sc]{2}i", {2: r"\d{1,4}"}),
    ("WEEK YEARWEEK", "[DT]i", {1: "[0-7]"}),
    ("UNHEX", "[sc]"),
    ("REGEXP", "[sciu][sc]", {1: r"([ -z|~]|\{\d+(,\d*)?\})+"}),
    ("UNIX_TIMESTAMP", "Z"),
    ("TO_DAYS DAYOFWEEK WEEKDAY DAYOFYEAR", "[DT]"),
    ("CAST_SIGNED CAST_UNSIGNED", "[iuscj]"),
    ("CAST_CHAR", "[iudscjDT]"),
    ("COLLATE", "[sc]"),
    ("CAST_DECIMAL", "[iudmqscj]"),
    ("JSON_EXTRACT JSON_VALUE", "[scj][sc]", {1: _PATH}),
    ("JSON_ARRAY", "[iuscjN]*"),
    ("JSON_OBJECT", "([sc][iuscjN])*"),
    ("POINT", "[idf]{2}"),
    ("ST_X ST_Y", "g"),
)
"""The further entries for generated columns and checks, which read one row without an index or a temporary table."""

KEYS: Final = frozenset("iubdmfFsyeUDTtYN")
"""The classes by which rows are sorted, grouped and told apart; so is a column of class `c`."""
RESULTS: Final = KEYS | frozenset("cjxog")
"""The classes of a query's columns; the outermost query may also return a `q`."""

# ── assignments ──────────────────────────────────────────────────────────────────────────────────────────────────

_NUMBERS: Final = "iudfF"
CONSTANT_STORES: Final = {
    "N": "iubdfFscjeyUDTtYxo", "s": "iudfFscjeyUDTtYxo", "c": "iudfFscjeyUDTtYxo", "y": "scjybo",
    "i": f"{_NUMBERS}bscYx", "u": f"{_NUMBERS}bscx", "d": f"{_NUMBERS}scx", "f": f"{_NUMBERS}x", "F": "fF",
    "D": "DT", "T": "DT", "t": "t",
}  # fmt: skip
"""For a literal or parameter of each class, the classes of the columns that it may be assigned to."""
STORES: Final = {
    "i": f"{_NUMBERS}sc", "u": f"{_NUMBERS}sc", "d": f"{_NUMBERS}sc", "m": "iud", "f": "fF", "F": "fF",
    "s": "scjey", "c": "scjey", "j": "scj", "e": "sc", "y": "y", "D": "DT", "T": "DT", "t": "t", "U": "U",
}  # fmt: skip
"""The same for other values.  A column may also be copied to one of the same type."""
GENERATED_STORES: Final = STORES | {
    "m": _NUMBERS,
    "q": "iud",
    "s": "scjeyiud",
    "c": "scjeyiud",
    "j": "scjiud",
    "g": "g",
    "Z": "Z",
}
"""The same for the expression of a generated column."""

# ── comparisons ──────────────────────────────────────────────────────────────────────────────────────────────────

INTEGER_TEXT: Final = r"-?\d{1,15}"
_DATE_TEXT: Final = r"[1-9]\d{3}-((0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31)"
_LEAP_DAY_TEXT: Final = r"(19|20)(0[48]|[2468][048]|[13579][26])-02-29"
_TIME_TEXT: Final = r"([01]\d|2[0-3]):[0-5]\d:[0-5]\d"
_UUID_TEXT: Final = r"(?i:[\da-f]{8}-?[\da-f]{4}-?[1-7][\da-f]{3}-?[\da-f]{4}-?[\da-f]{12})"
_DOUBLE_DIGITS: Final = 15
# The classes that are compared with each other, each with those of the literals and parameters that they are compared with.
COMPARED: Final = {
    "iudm": "iudfsc", "idfF": "idf", "b": "iu", "Y": "i", "s": "sc", "c": "sc", "e": "sc", "y": "ysc", "U": "sc",
    "o": "sc", "DT": "DTsc", "t": "tsc",
}  # fmt: skip
COMPARED_IN_DEFINITIONS: Final = COMPARED | {"iudmq": "iud", "iudmfF": "iudf", "sc": "sc", "Z": ""}


def constant_text(values: Sequence[Operand], constant: Operand) -> str | None:
    """Return a regular expression for the values of a constant that is compared with `values`; None if it may have any.

    MariaDB rounds a constant to a column's type if it searches an index, and the engines disagree on malformed texts."""
    letter, scale = values[0].letter, min([each.type.scale for each in values])
    fraction = rf"(\.\d{{0,{scale}}}0*)?"
    if letter in "DT":
        has_time = all(each.letter == "T" for each in values)
        return f"({_DATE_TEXT}|{_LEAP_DAY_TEXT})" + (f"( {_TIME_TEXT}{fraction})?" if has_time else r"( 00:00:00(\.0*)?)?")
    if letter in "tUY":
        return {"t": _TIME_TEXT + fraction, "U": _UUID_TEXT, "Y": r"19[1-9]\d|20\d\d"}[letter]
    if letter == "b":
        return r"\d{1,15}"
    if constant.letter in "iu" or not all(each.letter in "iudm" for each in values):
        return None
    if constant.letter == "d":
        return rf"-?\d+{fraction}" if any(each.is_column for each in values) else None
    if any(each.type.kind is Kind.DECIMAL and each.type.length > _DOUBLE_DIGITS for each in values):
        return r"(?!)"  # MariaDB compares them as DOUBLE
    return rf"-?\d{{1,{_DOUBLE_DIGITS - scale or 1}}}{fraction}" if scale else INTEGER_TEXT


@cache
def matcher(text: str) -> re.Pattern[str]:
    """Compile an expression of this module for values."""
    return re.compile(text, re.ASCII)
