"""How well a text fits one language's alphabet.  Text that is decoded with a wrong character set mixes several.  Pure."""

from __future__ import annotations

import re
from collections import Counter
from typing import Final

# The letters beyond ASCII of languages in Latin script.
WESTERN: Final = ("àâæçéèêëîïôœùûüÿ", "äöüßé", "áéíñóúüªº", "áàâãçéêíóôõúªº", "àèéìòù", "åäöé", "æøåé", "àçèéíïòóúü")
LATIN: Final = (
    *WESTERN, "áðéíóúýþæö", "áčďéěíňóřšťúůýž", "áäčďéíĺľňóôŕšťúýž", "ąćęłńóśźż", "áéíóöőúüű", "ăâîşţ", "čćđšž", "çğıİöşüâîû",
    "ąčęėįšųūž", "āčēģīķļņšūž", "äöõüšž",
)  # fmt: skip


def _span(first: int, last: int) -> str:
    return "".join(map(chr, range(first, last + 1)))


_CYRILLIC: Final = _span(0x430, 0x44F)
_ALL: Final = (
    *LATIN, _CYRILLIC + "ёў", _CYRILLIC + "ґєії", _CYRILLIC + "ђјљњћџѓќѕ",
    _span(0x390, 0x3CE), _span(0x5B0, 0x5F4), _span(0x60C, 0x6D2), _span(0xE01, 0xE5B),  # Greek, Hebrew, Arabic, Thai
)  # fmt: skip
_PUNCTUATION: Final = re.compile(r"(?<=\w)’|[\xa0–—…€£°µ²³®™]|(?<!\w)[«»“”„]|[«»“”„](?!\w)")
_OTHER_SCRIPT: Final = "[\u0370-\u0e7f]"
_MIXED_SCRIPTS: Final = re.compile(f"(?<=[A-Za-z]){_OTHER_SCRIPT}|{_OTHER_SCRIPT}(?=[A-Za-z])")
_ISOLATED_SIGN: Final = re.compile(r"(?<![^\W\d])[\xa1-\xbf×÷\u2010-\u2122](?![^\W\d])")


def _lower(char: str) -> str:
    return char if char == "İ" else char.lower()


def is_one_language(text: str, alphabets: tuple[str, ...]) -> bool:
    letters = {_lower(char) for char in set(text) if char > "\x7f" and char.isalpha() and char != "µ"}
    return any(letters <= set(alphabet) for alphabet in alphabets)


def misfits(text: str) -> int:
    """Count the characters that are foreign to the closest alphabet, or to the script or letter case of their word."""
    inner_capitals = sum(a.islower() and b.isupper() and not (a + b).isascii() for a, b in zip(text, text[1:], strict=False))
    text = _ISOLATED_SIGN.sub(" ", _PUNCTUATION.sub(" ", text))
    counts = [(_lower(char), count) for char, count in Counter(text).items() if char > "\x7f"]
    foreign = min(sum(count for char, count in counts if char not in alphabet) for alphabet in _ALL)
    return foreign + inner_capitals + len(_MIXED_SCRIPTS.findall(text))
