"""Choice of a MySQL type for an SQLite column.

SQLite does not enforce the declared type, so that type is used only if all values fit it; otherwise the values decide.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from fauna.importing.files.inference import SECOND_DIGITS
from fauna.importing.files.keys import KEY_CHARS
from fauna.importing.literals import family

INT_BITS: Final = {"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64}
VARCHAR_MAX: Final = 16_383
_DIGITS_MAX, _SCALE_MAX = 65, 30
SCALES: Final = (0, 1, 2, 3, 4, 6, 8, 10)
_PARTS: Final = re.compile(
    r"\s*(?P<word>[A-Za-z_ ]*?)\s*(?:\(\s*(?P<size>\d+)\s*(?:,\s*(?P<scale>\d+)\s*)?\))?\s*(?P<unsigned>unsigned)?\s*", re.I
)
_MOMENTS: Final = frozenset({"date", "datetime", "timestamp", "time"})
_TEXTS: Final = frozenset({"varchar", "char", "nvarchar", "nchar", "character", "varying character", "native character"})
_SHORT_BYTES: Final = 255
# The declared types that each type replaces without a note: synonyms, and the types that it only widens or adapts to a key.
_STANDS_FOR: Final = {
    "bigint": {*INT_BITS, "integer", "unsigned big int"},
    "tinyint": {"bool", "boolean"},
    "double": {"real", "float", "double precision"},
    "decimal": {"numeric"},
    "varchar": {*_TEXTS, "text", "clob"},
    "longtext": {*_TEXTS, "text", "clob", "tinytext", "mediumtext"},
    "varbinary": {"blob"},
    "longblob": {"blob", "tinyblob", "mediumblob"},
}
_SQL_TEMPORAL: Final = {
    "date": re.compile(r"\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::[\d.]+)?)?"),
    "time": re.compile(r"-?\d+:\d\d(?::[\d.]+)?"),
}


@dataclass(frozen=True, slots=True)
class ColumnStatistics:
    """Statistics of a column: the number of values in each storage class, and their bounds.

    moments        strings that are ISO 8601 dates or times
    days           those without a time of day
    zoned          those with a time zone
    scale          the fewest decimals that keep every number; None if no small scale does
    padded         a string ends with a space
    beyond_double  an integer has more digits than a DOUBLE keeps
    """

    integers: int = 0
    reals: int = 0
    texts: int = 0
    blobs: int = 0
    least: int = 0
    greatest: int = 0
    chars: int = 0
    moments: int = 0
    days: int = 0
    clocks: int = 0
    scale: int | None = None
    nulls: int = 0
    zoned: int = 0
    fractions: bool = False  # of a second
    second_digits: int = 0  # of those fractions, without trailing zeros
    padded: bool = False
    infinite: bool = False
    beyond_double: bool = False

    @property
    def count(self) -> int:
        return self.integers + self.reals + self.texts + self.blobs


def _word(declared: str) -> str:
    match = _PARTS.fullmatch(declared)
    return match["word"].lower() if match else ""


def _sizes(declared: str) -> tuple[int, int]:
    """Return a type's size and scale, each 0 if it has none."""
    match = _PARTS.fullmatch(declared)
    return (int(match["size"] or 0), int(match["scale"] or 0)) if match else (0, 0)


def _is_equivalent(declared: str, sql_type: str, facts: ColumnStatistics) -> bool:
    word, stored = _word(declared), _word(sql_type)
    if "unsigned" in declared.lower() and "UNSIGNED" not in sql_type and facts.least < 0:
        return False
    is_sized = _sizes(declared)[0] and stored not in (*INT_BITS, "double")
    return (word == stored or word in _STANDS_FOR.get(stored, ())) and not (is_sized and _sizes(declared) != _sizes(sql_type))


def keeps_value(value: object, sql_type: str) -> bool:
    """Check whether a column that accepts an SQLite value stores it without reinterpreting or cutting it."""
    kind = family(sql_type)
    if not isinstance(value, str):
        return value is None or kind == ("binary" if isinstance(value, bytes) else "number")
    if kind in _SQL_TEMPORAL:
        return _SQL_TEMPORAL[kind].fullmatch(value) is not None
    return kind != "number" and not 0 < _sizes(sql_type)[0] < len(value)


def is_temporal(declared: str) -> bool:
    return _word(declared) in _MOMENTS


def type_note(declared: str, sql_type: str, facts: ColumnStatistics) -> str | None:
    """Say why a column does not have the type that it declares, or what its type reinterprets."""
    counts = {"integer": facts.integers, "real": facts.reals, "text": facts.texts, "blob": facts.blobs}
    held = " and ".join(f"{count:,} {kind}" for kind, count in counts.items() if count) or "no"
    stored, meant = family(sql_type), family(declared)
    if stored == "text" and not facts.texts and facts.count:
        return f"{sql_type}, because no numeric type holds all of its {held} values exactly"
    if stored in ("text", "binary") and max(counts.values()) < facts.count:
        return f"{sql_type}, because it holds {held} values; they all compare and sort as strings now"
    notes = [f"{facts.zoned:,} times are converted from their zones to UTC"] if stored == "date" and facts.zoned else []
    if meant in ("number", "date", "time") and stored != meant:
        detail = ", not all in the form of ISO 8601 with at most 6 decimals" if meant != "number" and facts.texts else ""
        notes.append(f"{sql_type} instead of {declared}, because it holds {held} values{detail}")
    elif _word(declared) == "date" and sql_type.startswith("DATETIME"):
        notes.append(f"{sql_type} instead of {declared}, because some values have a time of day")
    elif _word(declared) in ("decimal", "numeric") and sql_type == "DOUBLE":
        notes.append(f"DOUBLE instead of {declared}, because some values have too many digits or binary rounding errors")
    elif _word(declared) in (*INT_BITS, "integer", "bool", "boolean") and facts.reals:
        notes.append(f"{sql_type} instead of {declared}, because it holds {held} values")
    elif declared and not _is_equivalent(declared, sql_type, facts):
        notes.append(f"{sql_type} instead of {declared}" + (f"; it holds {held} values" if facts.count else ""))
    elif sql_type.startswith("DECIMAL") and not _sizes(declared)[0]:
        notes.append(f"{sql_type}, which fits the present values and rounds later ones with more decimals")
    if sql_type.startswith("DECIMAL") and facts.reals and max(-facts.least, facts.greatest) * 10 ** (facts.scale or 0) >= 1e15:
        notes.append("a REAL is stored as the shortest decimal that identifies it, so digits after the 15th may change")
    return "; ".join(notes) or None


def is_narrower(sql_type: str, declared: str) -> bool:
    """Tell whether a string type has a smaller maximum length than the declared type."""
    return sql_type.startswith("VAR") and not 0 < _sizes(declared)[0] <= _sizes(sql_type)[0]


def type_of(declared: str, facts: ColumnStatistics, *, in_key: bool) -> str:
    """Return a type that holds all values unchanged.  All integer key columns get the same type, as foreign keys require."""
    match = _PARTS.fullmatch(declared)
    word = _word(declared)
    size, scale = _sizes(declared)
    if word == "varbinary" and facts.blobs == facts.count and max(facts.chars, 1) <= size <= _SHORT_BYTES:
        return f"VARBINARY({size})"
    if facts.blobs:
        return _binary(facts, in_key) if facts.blobs == facts.count else "LONGBLOB"
    if word in _MOMENTS - {"date"} and 0 < size <= SECOND_DIGITS and facts.second_digits <= size:
        if (facts.clocks if word == "time" else facts.moments) == facts.count:
            return f"{'TIME' if word == 'time' else 'DATETIME'}({size})"
    if facts.texts or facts.infinite:
        return _text(word, size, facts, in_key)
    if facts.reals or word in ("real", "double", "float", "double precision", "decimal", "numeric"):
        return _fraction(word, size, scale, facts)
    if facts.integers or "int" in word or "bool" in word:
        return _integer(word, size, facts, unsigned=bool(match and match["unsigned"]), in_key=in_key)
    if word in _MOMENTS:
        return word.upper()
    return _binary(facts, in_key) if "blob" in word or "binary" in word else _text(word, size, facts, in_key)


def _integer(word: str, size: int, facts: ColumnStatistics, *, unsigned: bool, in_key: bool) -> str:
    if 0 <= facts.least and facts.greatest <= 1 and ("bool" in word or (word, size) == ("tinyint", 1)):
        return "TINYINT(1)"
    bits = INT_BITS.get(word, 64)
    low, high = (0, 1 << bits) if unsigned else (-(1 << bits - 1), 1 << bits - 1)
    kept = word in INT_BITS and not in_key and low <= facts.least and facts.greatest < high
    return f"{word.upper()}{' UNSIGNED' if unsigned else ''}" if kept else "BIGINT"


def _fraction(word: str, size: int, scale: int, facts: ColumnStatistics) -> str:
    largest = max(abs(facts.least), abs(facts.greatest))
    whole = len(str(largest + (largest >> 52) * bool(facts.reals)))  # the REAL 1e23 is just below 10**23
    if word in ("decimal", "numeric") or facts.beyond_double:
        if facts.scale is not None and facts.scale <= scale <= _SCALE_MAX and whole + scale <= size <= _DIGITS_MAX:
            return f"DECIMAL({size},{scale})"
        scale = min(max(scale, facts.scale or 0, 0 if size else 2), _SCALE_MAX)
        if facts.scale is not None and whole + scale <= _DIGITS_MAX:
            return f"DECIMAL({min(max(size, whole + scale, 20), _DIGITS_MAX)},{scale})"
    return "LONGTEXT" if facts.beyond_double else "DOUBLE"


def _text(word: str, size: int, facts: ColumnStatistics, in_key: bool) -> str:
    if facts.texts and facts.texts == facts.count and word in _MOMENTS:
        if facts.days == facts.texts and word != "time":
            return "DATE" if word == "date" else "DATETIME"
        if facts.moments == facts.texts:
            return "DATETIME(6)" if facts.fractions or facts.chars > 20 else "DATETIME"
        if facts.clocks == facts.texts and word == "time":
            return "TIME(6)" if facts.fractions or facts.chars > 8 else "TIME"
    if word in _TEXTS and 0 < size <= VARCHAR_MAX and facts.chars <= size:
        return f"{'CHAR' if word == 'char' and size < 256 and not facts.padded else 'VARCHAR'}({size})"
    if in_key and facts.chars <= KEY_CHARS:
        return f"VARCHAR({255 if facts.chars <= 255 else KEY_CHARS})"
    return "LONGTEXT"


def _binary(facts: ColumnStatistics, in_key: bool) -> str:
    return f"VARBINARY({_SHORT_BYTES})" if in_key and facts.chars <= _SHORT_BYTES else "LONGBLOB"
