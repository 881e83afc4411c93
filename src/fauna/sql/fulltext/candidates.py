"""A regular expression for the texts that may have a word of a search, so that another server can leave out the rest.

A word is a run of characters whose spellings add up to it.  Either each of them is spelled with one character, and a sequence of
character classes finds the run, or one of them is not, and a class of those finds that one.
"""

from __future__ import annotations

from collections import defaultdict
from functools import lru_cache
from itertools import groupby
from typing import Final

from fauna.sql.fulltext.matching import search
from fauna.sql.fulltext.syntax import Mode
from fauna.sql.fulltext.words import Rules, cut, spelling_of

_LETTERS_MAX: Final = 8
_CHARACTERS_MAX: Final = 8000  # PCRE limits the size of a compiled pattern
_NO_PUNCTUATION: Final = r"(?![\x{2010}-\x{2027}])"  # spares quotes and dashes a walk through the longest class
_BEYOND_BMP: Final = r"\x{10000}-\x{1f2ff}\x{1fb00}-\x{10ffff}"  # without the pictographs, which are in no word


@lru_cache(maxsize=16)
def _by_spelling(collation: str) -> dict[str, str]:
    """Return the word characters of the Basic Multilingual Plane, by their spelling."""
    spell, found = spelling_of(collation), defaultdict[str, str](str)
    for character in "".join(cut("".join(map(chr, range(0x10000))) + "_")):
        found[spell(character)] += character
    return dict(found)


@lru_cache(maxsize=64)
def pattern_of(text: str, rules: str, mode: Mode) -> str | None:
    """Return a PCRE pattern that each row matches which the search finds or counts; None if there is no short one."""
    loaded = Rules.load(rules)
    words = {weight.alone.split('"')[1]: None for weight in search(text, rules, mode).weights if weight.counts}
    if loaded.ngram or "" in words or len(words) * _LETTERS_MAX > _CHARACTERS_MAX:
        return None
    characters = _by_spelling(loaded.collation)
    beginnings = [word[:_LETTERS_MAX] for word in words]
    runs = [
        "".join([f"[{_ranges(characters[letter])}]" for letter in each]) for each in beginnings if characters.keys() >= set(each)
    ]
    letters = set("".join(beginnings))
    uneven = [
        found for spelling, found in characters.items()
        if not spelling or len(spelling) > 1 and spelling[0] in letters
        and any(each[at:].startswith(spelling[: len(each) - at]) for each in beginnings for at in range(len(each)))
    ]  # fmt: skip
    pattern = "|".join([*runs, f"{_NO_PUNCTUATION}[{_ranges(''.join(uneven))}{_BEYOND_BMP}]"])
    return pattern if len(pattern) <= _CHARACTERS_MAX else None


def _ranges(characters: str) -> str:
    """Write the inside of a character class.  PCRE tries its items one by one."""
    runs = [[each for _, each in run] for _, run in groupby(enumerate(sorted(characters)), lambda pair: ord(pair[1]) - pair[0])]
    return "".join([run[0] if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in runs])
