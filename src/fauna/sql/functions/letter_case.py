"""UPPER and LOWER.  They replace one character by one, so 'ß' stays, and they know only the letter pairs of the collation."""

from __future__ import annotations

from functools import cache, partial
from typing import Final

from fauna.catalog.charsets import charset_of
from fauna.long_strings import by_pieces
from fauna.sql.functions.registry import Arg, Function, register
from fauna.sql.functions.results import same_width
from fauna.sql.runtime.collation import equal

_TURKISH_UPPER: Final = {"i": "İ"}
_TURKISH_LOWER: Final = {"I": "ı"}
_UNPAIRED_IN_LATIN1: Final = "ÿŸœŒšŠžŽ"
_BMP_END: Final = 0x10000
_CACHED_MAX: Final = 8192  # characters for each collation and direction


def _partner(char: str, to_upper: bool) -> str:
    """Return the character in the other case according to Unicode, or itself."""
    if not to_upper:
        return char.lower()[0]
    upper = char.upper()
    return upper if len(upper) == 1 else char


def _is_pair(char: str, partner: str, collation: str) -> bool:
    """Tell whether a collation knows the two characters as the cases of one letter."""
    if not collation or "_uca1400_" in collation:
        return True
    if "_0900_" in collation:  # Unicode 9
        return char in "İı\u0345" or equal("utf8mb4_0900_v2_ai_ci")(char, partner)
    charset = charset_of(collation)
    if not charset.name.startswith(("utf", "ucs")):
        return bool(partner.encode(charset.codec, "ignore")) and not (charset.name == "latin1" and char in _UNPAIRED_IN_LATIN1)
    # These collations follow older Unicode versions, which had no Georgian capitals, for example.
    if char in "İı":
        return True
    if "_520_" in collation:
        return equal("utf8mb4_unicode_520_ci")(char, partner)
    return ord(char) < _BMP_END and (char in "\u2126\u212a\u212b" or equal("utf8mb4_general_ci")(char, partner))


class _CaseTable(dict[int, str]):
    """A table for `str.translate` that is filled on demand."""

    def __init__(self, collation: str, to_upper: bool) -> None:
        self._collation, self._to_upper = collation, to_upper
        if "turkish" in collation:
            self.update(str.maketrans(_TURKISH_UPPER if to_upper else _TURKISH_LOWER))

    def __missing__(self, code: int) -> str:
        char = chr(code)
        partner = _partner(char, self._to_upper)
        result = partner if partner != char and _is_pair(char, partner, self._collation) else char
        if len(self) < _CACHED_MAX:
            self[code] = result
        return result


_table_of: Final = cache(_CaseTable)


def _change_case(to_upper: bool, text: str | bytes, collation: str = "") -> str | bytes:
    """Compute UPPER or LOWER.  Stored generated columns may pass no collation; their indexes rely on all of Unicode's pairs."""
    if isinstance(text, bytes):
        return text
    if text.isascii() and "turkish" not in collation:
        return text.upper() if to_upper else text.lower()
    table = _table_of(collation, to_upper)
    return by_pieces(lambda piece: piece.translate(table), text)


for _name, _synonym in (("LOWER", "LCASE"), ("UPPER", "UCASE")):
    _call = partial(_change_case, _name == "UPPER")
    register(Function(_name, (Arg.STRING,), 1, 1, same_width(), _call, bytes_too=True, collate_args=True), _synonym)
