"""Comparing strings as MariaDB's collations do.

For: `compare`, `equal`, `sort_key`, `sort_keys`, `casefold_key` and `like` for a collation's name.  Not for: names and numbers
of collations (catalog.charsets), rules on which collation an operation uses (the binder), SQLite (`collation_callbacks`).

How.  A collation is a table from code point to weights and a PAD attribute.  A string's *key* is a str whose
characters are the weights, so that Python's own comparison compares them.  The tables were taken from MariaDB itself
(tools/collation_weights.py); expansions ('ß' is 'ss' in unicode_ci) are in them.  MySQL's 0900 tables and the contractions of
uca1400 (`contractions`) come from tools/uca_weights.py.  Both families have two revisions: see catalog.collation_revisions.

    PAD SPACE   the shorter key is continued with the weight of a space: 'a' = 'a  ', 'a\\t' < 'a'
    NO PAD      a prefix is smaller

Invariants: sort_key(a) < sort_key(b) exactly when compare(a, b) < 0, and keys do not depend on the other operand, so
they may be stored.  ASCII operands never load a table.

A collation that tells accents or case apart has several *levels*, each with a table: a later one decides only between strings
that the earlier ones call equal.  Python alone compares by these.

Character sets before Unicode have a table for each collation, or go by the bytes of their characters (`_ByCode`).

Known limits: the Myanmar and Thai collations, and the Czech ones of cp1250 and latin2, are known by name only: error 1235.
big5_chinese_ci sorts as it compares, by code; MariaDB's ORDER BY goes by strokes.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Mapping, Sequence
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Final

from fauna import deferred
from fauna.catalog.charsets import CHARSETS, charset_of, find_collation
from fauna.errors import error, unsupported
from fauna.parser.raw_text import raw
from fauna.sql.runtime.contractions import Contractions, language_contractions, uca1400_contractions
from fauna.sql.runtime.like_patterns import like_parts, like_test, without_repeated_percents

Compare = Callable[[str, str], int]
Fold = Callable[[str], str]

_BY_RULE: Final = 255
_PAGE: Final = 256
_LIKE_PATTERNS_MAX: Final = 1024
_PIECE_CHARACTERS: Final = 65_536
LIKE_CACHED_MAX: Final = 4096  # characters of a pattern that a cache may keep
_CONTROL: Final = b"\xff"
_LESS, _END, _GREATER = "\x01", "\x02", "\x03"  # after the weight of a space in a sort key: what follows its run
_SPACE_WITHIN, _SPACE_AT_END = (" " + _GREATER).encode(), (" " + _END).encode()


# ── weight tables ──────────────────────────────────────────────────────────────────────────────────────────────


def translated(text: str, table: Mapping[int, str]) -> str:
    """Apply `str.translate`, in pieces for a long text so that other threads can run."""
    if len(text) <= _PIECE_CHARACTERS:
        return text.translate(table)
    return "".join([text[at : at + _PIECE_CHARACTERS].translate(table) for at in range(0, len(text), _PIECE_CHARACTERS)])


def _weighed(text: str, table: dict[int, str]) -> str:
    """Return the weights of a text, with the table's contractions."""
    if isinstance(table, _ContractingTable) and (table.contractions.has_ascii_tails or not text.isascii()):
        return table.contractions.weigh(text, lambda stretch: translated(stretch, table))
    return translated(text, table)


def _identity_rule(code_point: int) -> str:
    return chr(code_point)


def _general_rule(code_point: int) -> str:
    return chr(code_point) if code_point <= 0xFFFF else "\ufffd"


def _unicode_520_rule(code_point: int) -> str:
    """Return the implicit weights of the Unicode collation algorithm."""
    base = 0xFBC0
    if 0x3400 <= code_point <= 0x4DB5:
        base = 0xFB80
    elif 0x4E00 <= code_point <= 0x9FA5 or 0xFA0E <= code_point <= 0xFA29:
        base = 0xFB40
    return chr(base + (code_point >> 15)) + chr((code_point & 0x7FFF) | 0x8000)


def _unicode_rule(code_point: int) -> str:
    return _unicode_520_rule(code_point) if code_point <= 0xFFFF else "\ufffd"


def _uca1400_rule(code_point: int) -> str:
    """Return the implicit weights as MariaDB's uca1400 collations have them; the tables hold every exception."""
    base = 0xFB40 if 0x4E00 <= code_point <= 0x9FFF else 0xFBC0
    if 0x3400 <= code_point <= 0x4DBF or 0x20000 <= code_point <= 0x3134A:
        base = 0xFB80
    return chr(base + (code_point >> 15)) + chr((code_point & 0x7FFF) | 0x8000)


def _uca0900_rule(code_point: int) -> str:
    """Return the implicit weights of Unicode 9.0; the tables hold every exception."""
    base = 0xFB40 if 0x4E00 <= code_point <= 0x9FD5 else 0xFBC0
    if 0x3400 <= code_point <= 0x4DB5 or 0x20000 <= code_point <= 0x2CEA1:
        base = 0xFB80
    return chr(base + (code_point >> 15)) + chr((code_point & 0x7FFF) | 0x8000)


_RULES: Final[dict[str, Callable[[int], str]]] = {
    "general": _general_rule,
    "unicode": _unicode_rule,
    "unicode_520": _unicode_520_rule,
    "uca1400": _uca1400_rule,
    "uca1400_accents": lambda code_point: "\x20",
    "uca1400_case": lambda code_point: "\x02",
    "uca0900": _uca0900_rule,
    "uca0900_accents": lambda code_point: "\x20",
    "uca0900_case": lambda code_point: "\x02",
}


class WeightTable(dict[int, str]):
    """A lazy mapping from code points to their weights, as strings. A page is unpacked on first use."""

    def __init__(self, name: str) -> None:
        super().__init__()
        packed = Path(__file__).parents[1].joinpath(f"collation_weights/{name}.bin").read_bytes()
        self._data = zlib.decompress(packed)
        # A language's table holds only what differs from the unicode one.
        self._rule = _table("unicode").__getitem__ if name in _LANGUAGES else _RULES.get(name, _identity_rule)
        self._pages = self._index()

    def _index(self) -> dict[int, int]:
        """Map each page number to the offset of its weight counts."""
        pages, pos = {}, 0
        while pos < len(self._data):
            pages[int.from_bytes(self._data[pos : pos + 2], "big")] = pos + 2
            counts = self._data[pos + 2 : pos + 2 + _PAGE]
            pos += 2 + _PAGE + 2 * sum(count for count in counts if count != _BY_RULE)
        return pages

    def __missing__(self, code_point: int) -> str:
        page = code_point >> 8
        start = self._pages.get(page)
        if start is None:
            self[code_point] = weights = self._rule(code_point)
            return weights
        counts = self._data[start : start + _PAGE]
        pos = start + _PAGE
        for point, count in enumerate(counts, page << 8):
            if count == _BY_RULE:
                self[point] = self._rule(point)
                continue
            values = [int.from_bytes(self._data[at : at + 2], "big") for at in range(pos, pos + 2 * count, 2)]
            self[point] = "".join(map(chr, values))
            pos += 2 * count
        return self[code_point]


class _ContractingTable(WeightTable):
    """A weight table with contractions."""

    def __init__(self, name: str, contractions: Contractions) -> None:
        super().__init__(name)
        self.contractions = contractions


class _ByCode(dict[int, str]):
    """The weights of a collation that orders by encoded bytes. With `is_ci`, ASCII letters are folded to upper case."""

    def __init__(self, charset: str, *, is_ci: bool) -> None:
        super().__init__()
        self._codec = CHARSETS[charset].codec
        self._is_ci = is_ci

    def __missing__(self, code_point: int) -> str:
        char = chr(code_point)
        if char.isascii():
            weights = char.upper() if self._is_ci else char
        elif code_point > 0xFFFF:
            weights = "?"  # none of these sets has it
        else:
            weights = raw(char, self._codec).decode("latin-1")
        self[code_point] = weights
        return weights


class _AllLevels(dict[int, str]):
    """A mapping from code points to their concatenated weights of several levels."""

    def __init__(self, names: list[str]) -> None:
        super().__init__()
        self._tables = [_table(name) for name in names]

    def __missing__(self, code_point: int) -> str:
        self[code_point] = weights = "".join(table[code_point] for table in self._tables)
        return weights


_BY_CODE: Final = "code:"  # a table's name: by the bytes in the character set that follows
_BY_CODE_CI: Final = "code_ci:"
_CONTRACTING: Final = "uca1400_v2"
_WITH_LEVELS: Final = ("uca0900", "uca1400", _CONTRACTING)  # these also have tables named …_accents and …_case


@lru_cache(maxsize=128)
def _table(name: str) -> dict[int, str]:
    if "+" in name:
        return _AllLevels(name.split("+"))
    if name.startswith(_CONTRACTING):
        suffix = name.removeprefix(_CONTRACTING)
        return _ContractingTable("uca1400" + suffix, uca1400_contractions(("", "_accents", "_case").index(suffix)))
    if name in _LANGUAGES and (pairs := language_contractions(name)) is not None:
        return _ContractingTable(name, pairs)
    kind, colon, charset = name.partition(":")
    return _ByCode(charset, is_ci=kind + colon == _BY_CODE_CI) if colon else WeightTable(name)


_LANGUAGES: Final = frozenset(
    """croatian croatian_mysql561 czech danish esperanto estonian german2 hungarian icelandic latvian lithuanian persian polish
    roman romanian sinhala slovak slovenian spanish spanish2 swedish turkish vietnamese""".split()
)
# Tables in which ASCII characters simply weigh what their upper-case letter does, and every character has one weight.
_UPPER_TABLES: Final = frozenset({"general", "latin1_swedish_ci"})


# ── collators ──────────────────────────────────────────────────────────────────────────────────────────────────

# What MySQL calls the collation within its character set -> weight table ('' for code points as they are).
_TABLES: Final = {
    "general_ci": "general",
    "general_nopad_ci": "general",
    "unicode_ci": "unicode",
    "unicode_nopad_ci": "unicode",
    "unicode_520_ci": "unicode_520",
    "unicode_520_nopad_ci": "unicode_520",
    **{
        f"{family}_{variant}": table
        for family, table in (
            ("0900_v2", "uca0900"),
            ("uca1400_v2", _CONTRACTING),
            ("uca1400_v2_nopad", _CONTRACTING),
            ("uca1400", "uca1400"),
            ("uca1400_nopad", "uca1400"),
        )
        for variant in ("ai_ci", "ai_cs", "as_ci", "as_cs")
    },
    "0900_ai_ci": "unicode_520",
    "0900_as_ci": "uca1400",
    "0900_as_cs": "uca1400",
    "0900_bin": "",
    "bin": "",
    "nopad_bin": "",
}
_UNICODE_CHARSETS: Final = frozenset({"utf8mb4", "utf8mb3", "ucs2", "utf16", "utf16le", "utf32", "ascii"})
_CODE_ORDER: Final = frozenset({
    "big5_chinese_ci", "cp932_japanese_ci", "eucjpms_japanese_ci", "euckr_korean_ci", "gb2312_chinese_ci", "sjis_japanese_ci",
    "ujis_japanese_ci",
})  # fmt: skip
_WITHOUT_TABLE: Final = frozenset({"cp1250_czech_cs", "latin2_czech_cs", "tis620_thai_ci"})


def _table_name(collation: str) -> str | None:
    """Return the weight table of a collation, '' for none needed; None when the collation cannot be compared by."""
    found = find_collation(collation)
    if found is None:
        raise error("UNKNOWN_COLLATION", collation)
    if found.name == "binary":
        return ""
    if found.charset not in _UNICODE_CHARSETS:
        return _own_table(found.charset, found.name.replace("_nopad", ""))
    short = found.name[len(found.charset) + 1 :]
    language = short.removesuffix("_ci")
    return language if language in _LANGUAGES else _TABLES.get(short)


def _own_table(charset: str, padded_name: str) -> str | None:
    if padded_name == "latin1_bin":
        return padded_name
    if padded_name.endswith("_bin"):
        return _BY_CODE + charset
    if padded_name in _CODE_ORDER:
        return _BY_CODE_CI + charset
    return None if padded_name in _WITHOUT_TABLE else padded_name


def is_supported(collation: str) -> bool:
    """Return whether strings can be compared in the collation; raise error 1273 for an unknown name."""
    return _table_name(collation) is not None


def _must_table(collation: str) -> str:
    table = _table_name(collation)
    if table is None:
        raise unsupported(f"COLLATE {collation}")
    return table


def levels_of(collation: str) -> tuple[str, ...]:
    """Return the tables of a collation that has several levels; () for one that has one."""
    table = _must_table(collation)
    if table not in _WITH_LEVELS or collation.endswith("ai_ci"):
        return ()
    accents = (f"{table}_accents",) if "_as_" in collation else ()
    return (table, *accents, *((f"{table}_case",) if collation.endswith("_cs") else ()))


def contractions_of(collation: str) -> Contractions | None:
    """Return the contractions of a collation's first level, or None if it has none."""
    table = _must_table(collation)
    return uca1400_contractions(0) if table == _CONTRACTING else language_contractions(table) if table in _LANGUAGES else None


def _levels_key(collation: str) -> Fold:
    """Return the key function of a collation with several levels: the key of each level, and a zero after it."""
    levels = levels_of(collation)
    # In MariaDB, NO PAD applies to the first level only.
    padded = levels if _pads(collation) else levels[1:] if levels[0] == _CONTRACTING else ()

    def level(text: str, table: str) -> str:
        weights = _table(table)
        key = _weighed(text, weights)
        return _padded_key(key.rstrip(weights[32]), weights[32]) if table in padded else key

    return lambda text: "\0".join([level(text, table) for table in levels])


def weight_string(collation: str, text: str) -> bytes:
    """Compute WEIGHT_STRING: the weights level by level, each with the byte length that MariaDB uses."""
    table, charset = _must_table(collation), charset_of(collation)
    if collation == "utf8mb4_0900_bin":
        return _bytes_of(text)
    if table == "":
        return b"".join(ord(char).to_bytes(3 if charset.holds_all else min(charset.maxlen, 2), "big") for char in text)
    separator = "\0" if table == "uca0900" else ""  # MySQL has one between levels, MariaDB none
    weights = separator.join(_weighed(text, _table(each)) for each in levels_of(collation) or (table,))
    size = 2 if charset.name in _UNICODE_CHARSETS and charset.maxlen > 1 else 1
    return b"".join((ord(weight) & 256**size - 1).to_bytes(size, "big") for weight in weights)


def _pads(collation: str) -> bool:
    found = find_collation(collation)
    return found is not None and found.pad


def _padded(a: str, b: str, space: str) -> int:
    """Compare two different keys, the shorter one continued with spaces."""
    if len(a) < len(b):
        a = a.ljust(len(b), space)
    elif len(b) < len(a):
        b = b.ljust(len(a), space)
    return -1 if a < b else a > b


@lru_cache(maxsize=512)
def compare(collation: str) -> Compare:
    """Return a function that compares two strings as MariaDB does, giving -1, 0 or 1."""
    table, pads = _must_table(collation), _pads(collation)
    if levels_of(collation):
        key = _levels_key(collation)
        return lambda a, b: 0 if a == b else _compare_code_points(key(a), key(b))
    if table == "":
        return _compare_code_points_padded if pads else _compare_code_points
    if table == "latin1_bin":
        return _compare_latin1_bin(pads)
    return _compare_upper(table, pads) if table in _UPPER_TABLES else _compare_weights(table, pads)


def _compare_latin1_bin(pads: bool) -> Compare:
    """Return a comparison by latin1 byte.  Only '€' and the others of 0x80 … 0x9F have different code points in Unicode."""
    by_code_point = _compare_code_points_padded if pads else _compare_code_points

    def compare_bytes(a: str, b: str) -> int:
        if not (a.isascii() and b.isascii()):
            weights = _table("latin1_bin")
            a, b = translated(a, weights), translated(b, weights)
        return by_code_point(a, b)

    return compare_bytes


def _compare_code_points(a: str, b: str) -> int:
    return 0 if a == b else -1 if a < b else 1


def _compare_code_points_padded(a: str, b: str) -> int:
    return 0 if a == b else _padded(a, b, " ")


def _compare_upper(table: str, pads: bool) -> Compare:
    """Build the comparison of a collation that has one weight per character and folds ASCII letters to upper case."""

    def compare_padded(a: str, b: str) -> int:
        if a == b:
            return 0
        if a.isascii() and b.isascii():
            a, b = a.upper(), b.upper()
        else:
            weights = _table(table)
            a, b = translated(a, weights), translated(b, weights)
        if len(a) != len(b):
            return _padded(a, b, " ")
        return -1 if a < b else a > b

    def compare_unpadded(a: str, b: str) -> int:
        if a == b:
            return 0
        if a.isascii() and b.isascii():
            a, b = a.upper(), b.upper()
        else:
            weights = _table(table)
            a, b = translated(a, weights), translated(b, weights)
        return -1 if a < b else a > b

    return compare_padded if pads else compare_unpadded


@lru_cache(maxsize=4)
def _ascii_ranks(table: str) -> tuple[bytes, bytes]:
    """Return a table that translates ASCII bytes to their ranks by weight, and the ignorable bytes.

    Translating bytes is several times faster in CPython than translating a str.
    """
    weights = _table(table)
    order = sorted({weights[point] for point in range(128)} - {""})
    rank = {weight: index for index, weight in enumerate(order)}
    ranks = bytes(rank.get(weights[point], 0) for point in range(128)) + bytes(range(128, 256))
    return ranks, bytes(point for point in range(128) if not weights[point])


def _compare_weights(table: str, pads: bool) -> Compare:
    ranks = ignorable = rank_space = b""
    weight_space = ""
    has_ascii_pairs = table in _LANGUAGES and language_contractions(table) is not None

    def load() -> None:
        nonlocal ranks, ignorable, rank_space, weight_space
        weight_space = _table(table)[32]
        ranks, ignorable = _ascii_ranks(table)
        rank_space = ranks[32:33]

    def compare_keys(a: str, b: str) -> int:
        if a == b:
            return 0
        if not ranks:
            load()
        if a.isascii() and b.isascii() and not has_ascii_pairs:
            left = a.encode().translate(ranks, ignorable)
            right = b.encode().translate(ranks, ignorable)
            if pads and len(left) != len(right):
                size = max(len(left), len(right))
                left, right = left.ljust(size, rank_space), right.ljust(size, rank_space)
            return -1 if left < right else left > right
        weights = _table(table)
        a, b = _weighed(a, weights), _weighed(b, weights)
        if pads and len(a) != len(b):
            return _padded(a, b, weight_space)
        return -1 if a < b else a > b

    return compare_keys


def equal(collation: str) -> Callable[[str, str], bool]:
    """Return a function that tests whether two strings are equal in the collation."""
    order = compare(collation)
    return lambda a, b: order(a, b) == 0


# ── keys ───────────────────────────────────────────────────────────────────────────────────────────────────────


def _key(table: str) -> Fold:
    """Return a string's weights."""
    if table == "":
        return _same
    upper_is_enough = table in _UPPER_TABLES

    def key(text: str) -> str:
        return text.upper() if upper_is_enough and text.isascii() else _weighed(text, _table(table))

    if table == "latin1_bin":
        return lambda text: text if text.isascii() else translated(text, _table(table))
    return key


def _same(text: str) -> str:
    return text


def weights_of_pages(collation: str) -> tuple[Callable[[int], list[str]] | None, bool]:
    """Return the weights by page of 256 characters (None if weights are code points), and whether the collation is PAD SPACE.

    One table cannot describe a collation with several levels: ValueError."""
    if levels_of(collation):
        raise ValueError(f"{collation} has several levels")
    name, pads = _must_table(collation), _pads(collation)
    if name == "":
        return None, pads
    weights = _table(name)
    return lambda page: [weights[point] for point in range(page * _PAGE, (page + 1) * _PAGE)], pads


def character_weights(collation: str) -> Mapping[int, str] | None:
    """Return the mapping from code points to weights, or None if the weights are the code points."""
    name = _character_table(collation)
    return None if name == "" else _table(name)


def primary_weights(collation: str) -> Mapping[int, str] | None:
    """Return the first-level weights.  Where they differ, they decide the order of two texts."""
    name = _must_table(collation)
    return None if name == "" else _table(name)


def _character_table(collation: str) -> str:
    """Return the table by which single characters are told apart: with several levels, that of all levels together."""
    return "+".join(levels_of(collation)) or _must_table(collation)


_PLAIN_TABLES: Final = _UPPER_TABLES | {"", "latin1_bin"}  # a space weighs a space


def _space(table: str) -> str:
    return " " if table in _PLAIN_TABLES else _table(table)[32]


@lru_cache(maxsize=512)
def casefold_key(collation: str) -> Fold:
    """Return a key function whose results are equal exactly for equal strings; use it for grouping and hashing, not ordering."""
    if levels_of(collation):
        return _levels_key(collation)
    table = _must_table(collation)
    key = _key(table)
    if not _pads(collation):
        return key
    space = _space(table)
    return lambda text: key(text).rstrip(space)


@lru_cache(maxsize=512)
def sort_key(collation: str) -> Callable[[str], bytes]:
    """Return a function that maps strings to bytes with the same order."""
    table = _must_table(collation)
    key = _levels_key(collation) if levels_of(collation) else _key(table)
    if collation == "binary":
        return _bytes_of
    if not _pads(collation) or levels_of(collation):
        return lambda text: key(text).encode("utf-8", "surrogatepass")
    space = _space(table)

    def padded(text: str) -> bytes:
        return _padded_key(key(text).rstrip(space), space).encode("utf-8", "surrogatepass")

    if table not in _PLAIN_TABLES:
        return padded
    weights = _ascii_weights(table)

    def quick(text: str) -> bytes:
        # ASCII with nothing below a space: what `_padded_key` gives then, without looking at each character.
        if text.isascii():
            weighed = text.encode().translate(weights)
            if weighed.find(_CONTROL) < 0:
                return weighed.rstrip(b" ").replace(b" ", _SPACE_WITHIN) + _SPACE_AT_END
        return padded(text)

    return quick


@lru_cache(maxsize=512)
def sort_keys(collation: str) -> Callable[[list[str]], Sequence[Any]]:
    """Return a function that computes sort keys for a list of texts, mostly in bulk.  Keys compare only within their list."""
    key = sort_key(collation)
    table = _must_table(collation)
    if collation == "binary" or not _pads(collation) or table not in _PLAIN_TABLES:
        return lambda texts: [key(text) for text in texts]
    weights = _ascii_weights(table)
    weights_of_lines = weights[:10] + b"\n" + weights[11:]

    def quick(texts: list[str]) -> Sequence[Any]:
        # Nothing weighs less than a space here, so a text that ends stands before one that goes on.
        together = "\n".join(texts)
        if together.isascii():
            lines = together.encode()
            weighed = lines.translate(weights_of_lines)
            if weighed.find(_CONTROL) < 0 and not _ends_with_space(weighed) and weighed.count(b"\n") == len(texts) - 1:
                return texts if weighed == lines else weighed.split(b"\n")
        return [key(text) for text in texts]

    return quick


def _ends_with_space(lines: bytes) -> bool:
    """Return whether any line ends with a space."""
    return lines.find(b" ") >= 0 and (lines.endswith(b" ") or lines.find(b" \n") >= 0)


def _ascii_weights(table: str) -> bytes:
    """Return a bytes.translate table of the ASCII weights from the space on; lower bytes become `_CONTROL`."""
    return _CONTROL * 32 + _key(table)("".join(map(chr, range(32, 128)))).encode() + _CONTROL * 128


def _bytes_of(value: str | bytes) -> bytes:
    return value if isinstance(value, bytes) else raw(value, "utf-8")


def _padded_key(key: str, space: str) -> str:
    """Build a sort key that orders as if the text were padded with infinitely many spaces.

    After each space stands how the first weight behind its run compares with a space; the end of the string is a space
    that only spaces follow.
    """
    if not key or min(key) >= space:
        return key.replace(space, space + _GREATER) + space + _END
    out: list[str] = []
    mark = _END
    for char in reversed(key):
        if char == space:
            out.append(mark)
        else:
            mark = _LESS if char < space else _GREATER
        out.append(char)
    return "".join(reversed(out)) + space + _END


# ── LIKE ───────────────────────────────────────────────────────────────────────────────────────────────────────


_BEYOND_BMP: Final = deferred.pattern("[\U00010001-\U0010ffff]")


class _Representatives(dict[int, str]):
    """A mapping from code points to one representative of all characters with equal weights; for ASCII, the upper-case letter."""

    def __init__(self, table: dict[int, str]) -> None:
        super().__init__()
        self._weights = table
        self._by_weights: dict[str, str] = {}
        for point in range(128):
            # Ignorable ones stand for themselves, so that `_fold` may leave ASCII texts to str.upper.
            upper = ord(chr(point).upper())
            letter = chr(upper) if table[upper] == table[point] else chr(point)
            self[point] = self._by_weights.setdefault(table[point], letter) if table[point] else letter

    def __missing__(self, code_point: int) -> str:
        weights = self._weights[code_point]
        # Characters that the table does not reach are equal in comparisons, yet LIKE tells them apart.
        found = chr(code_point) if weights == "\ufffd" else self._by_weights.setdefault(weights, chr(code_point))
        self[code_point] = found
        return found


@lru_cache(maxsize=32)
def _representatives(table: str) -> _Representatives:
    return _Representatives(_table(table))


@lru_cache(maxsize=128)
def _is_ascii_ci(table: str) -> bool:
    """Return whether ASCII letters equal their upper-case forms, and no other two ASCII characters are equal."""
    if table in _LANGUAGES or table in ("unicode", "unicode_520", *_WITH_LEVELS):
        return table not in ("turkish", "lithuanian")  # 'i' and 'I' are two letters; 'i' and 'y' are one
    weights = _table(table)
    uppers = {chr(point).upper() for point in range(128)}
    alike = all(weights[point] == weights[ord(chr(point).upper())] for point in range(128))
    return alike and len({weights[ord(upper)] for upper in uppers}) == len(uppers)


def _fold(table: str) -> Fold:
    """Return a function that folds each character to one representative, keeping lengths so that `_` matches one character."""
    if table in _PLAIN_TABLES:
        return _key(table)
    if not _is_ascii_ci(table):
        return lambda text: translated(text, _representatives(table))

    def fold(text: str) -> str:
        return text.upper() if text.isascii() else translated(text, _representatives(table))

    return fold


@lru_cache(maxsize=128)
def search_fold(collation: str) -> Fold:
    """Return the function that replaces each character by one that stands for all characters equal to it.

    It differs from LIKE's where a table ends at the BMP: all characters beyond it are equal, yet LIKE tells them apart."""
    table = _character_table(collation)
    fold = _fold(table)
    if _table(table)[0x10000] != "\ufffd":
        return fold
    return lambda text: fold(text if text.isascii() else _BEYOND_BMP.sub("\U00010000", text))


def folds_of_pages(collation: str) -> Callable[[int], list[str]] | None:
    """Return a function that gives LIKE's folded characters for a page of 256; None if folding changes nothing."""
    fold = _fold(_character_table(collation))
    return None if fold is _same else lambda page: [fold(chr(point)) for point in range(page * _PAGE, (page + 1) * _PAGE)]


def like(collation: str, pattern: str, escape: str = "\\") -> Callable[[str], bool]:
    """Return a function that matches texts against the LIKE pattern, character by character; trailing spaces count."""
    if len(pattern) <= LIKE_CACHED_MAX:
        return _like(collation, pattern, escape)
    # A long pattern is parsed only for a text that is long enough to match it.
    shortest = (len(pattern) - pattern.count("%")) // 2
    parsed = cache(lambda: _like.__wrapped__(collation, without_repeated_percents(pattern, escape), escape))
    return lambda text: len(text) >= shortest and parsed()(text)


@lru_cache(maxsize=_LIKE_PATTERNS_MAX)
def _like(collation: str, pattern: str, escape: str) -> Callable[[str], bool]:
    fold = _fold(_character_table(collation))
    parts = [fold(part) if part else part for part in like_parts(pattern, escape)]
    test = like_test(parts)
    if fold is _same:
        return test
    return lambda text: test(fold(text))


def without_wildcards(pattern: str, escape: str = "\\") -> str | None:
    """Return the only text that the LIKE pattern matches; None if it has wildcards."""
    match like_parts(pattern, escape):
        case [str(word)] if word:
            return word
    return None


def ilike(pattern: bytes, escape: bytes = b"\\") -> Callable[[bytes], bool]:
    """Build the test for LIKE on byte strings, which compares byte by byte."""
    test = like_test(list(like_parts(pattern.decode("latin-1"), escape.decode("latin-1"))))
    return lambda data: test(data.decode("latin-1"))
