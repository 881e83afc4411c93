"""The full-text tokenizer: it splits texts into words or n-grams, and folds equal ones to one spelling."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache, lru_cache
from itertools import chain
from typing import Final

from fauna import deferred
from fauna.long_strings import PIECE
from fauna.nodes import immutable
from fauna.sql.runtime.collation import character_weights

MARK: Final = "-"
"""The prefix of tokens that only phrases find: stop words, and words that are too short or too long."""
STOP_WORDS: Final = tuple(
    "a about an are as at be by com de en for from how i in is it la of on or that the this to was what when where who will with "
    "und the www".split()
)
"""InnoDB's, as information_schema.INNODB_FT_DEFAULT_STOPWORD lists them."""
_PRIVATE: Final = 0xF0000
_PLAIN: Final = "0123456789_abcdefghijklmnopqrstuvwxyz"
_WORD: Final = "[{0}]{{2,}}|[{0}](?!')"  # InnoDB's search leaves out the l of l'amour
_ASCII_WORD: Final = re.compile(_WORD.format("0-9A-Za-z_"))
_NGRAM_ENDS: Final = deferred.pattern(r"[\x00-/:-@\[-^`{-\x7f]+")
_SEPARATOR: Final = deferred.pattern(r"[\x00-/:-@]")
Spell = Callable[[str], str]


@immutable
class Rules:
    """The tokenizer settings of an index, fixed when it is created.

    collation  the columns' collation, which decides which words are equal
    ngram      the n-gram length; 0 for words
    shortest, longest   the length limits of words that are searchable by themselves
    stops      whether stop words are excluded from that
    columns    the number of indexed columns
    own_stops  the custom stop words as a JSON array; "" for InnoDB's
    """

    collation: str
    ngram: int = 0
    shortest: int = 3
    longest: int = 84
    stops: bool = True
    columns: int = 1
    own_stops: str = ""

    def dump(self) -> str:
        """Serialize the rules for the catalog and for SQLite's functions."""
        text = f"{self.collation} {self.ngram} {self.shortest} {self.longest} {int(self.stops)} {self.columns}"
        return f"{text} {self.own_stops}" if self.own_stops else text

    def stopping(self, words: Iterable[str]) -> Rules:
        """Return the rules with these stop words instead of InnoDB's."""
        return replace(self, own_stops=json.dumps(sorted(set(words)), separators=(",", ":")))

    @staticmethod
    @lru_cache(maxsize=1024)
    def load(text: str) -> Rules:
        collation, *others = text.split(maxsplit=6)
        ngram, shortest, longest, stops, columns = map(int, others[:5])
        return Rules(collation, ngram, shortest, longest, bool(stops), columns, *others[5:])


class _Spelling(dict[int, str]):
    """A mapping from code points to their encoded weights: an equal ASCII letter or digit if possible, never an FTS5
    separator."""

    def __init__(self, collation: str) -> None:
        super().__init__()
        weights = character_weights(collation)
        self._weights: Callable[[int], str] = chr if weights is None else weights.__getitem__
        self._short: dict[str, str] = {}
        for letter in _PLAIN:
            self._short.setdefault(self._weights(ord(letter)), letter)

    def __missing__(self, code_point: int) -> str:
        weights = self._weights(code_point)
        found = self._short.get(weights) or "".join([self._short.get(weight) or _in_private_plane(weight) for weight in weights])
        self[code_point] = found
        return found


def _in_private_plane(weight: str) -> str:
    """Move ASCII and surrogate weights to a private-use plane, so that FTS5 neither splits nor case-folds them."""
    point = ord(weight)
    return chr(_PRIVATE + point) if point < 0x80 or 0xD800 <= point < 0xE000 else weight


@lru_cache(maxsize=64)
def _spelling(collation: str) -> tuple[Spell, bool]:
    """Return a collation's folding function, and whether `str.lower` is equivalent to it for ASCII."""
    table = _Spelling(collation)
    letters = "".join(map(chr, range(128)))
    plain = all(letter.translate(table) == letter.lower() for letter in letters if letter.isalnum() or letter == "_")
    return (lambda text: text.translate(table)), plain


def spelling_of(collation: str) -> Spell:
    """Return a collation's folding function, which folds each character by itself."""
    return _spelling(collation)[0]


@cache
def _word() -> re.Pattern[str]:
    """Build the pattern of a word: letters, digits and underscores, with their combining marks."""
    import unicodedata

    points = chain(range(0x300, 0x20000), range(0xE0000, 0xE1000))  # the other planes have no marks
    marks = [point for point in points if unicodedata.category(chr(point))[0] == "M"]
    runs: list[list[int]] = []
    for point in marks:
        if runs and runs[-1][1] == point - 1:
            runs[-1][1] = point
        else:
            runs.append([point, point])
    return re.compile(_WORD.format("\\w" + "".join([f"{chr(first)}-{chr(last)}" for first, last in runs])))


def cut(text: str) -> list[str]:
    """Return the words of a text, as they are written."""
    return (_ASCII_WORD if text.isascii() else _word()).findall(text)


def runs(text: str, size: int) -> Iterator[str]:
    """Yield every run of so many characters between those of ASCII that are neither letters nor digits."""
    for part in _NGRAM_ENDS.split(text):
        yield from (part[first : first + size] for first in range(len(part) - size + 1))


def spelled(rules: Rules, words: Iterable[str]) -> list[str]:
    """Fold words as the index stores them, and mark those that are not searchable by themselves."""
    spell, _ = _spelling(rules.collation)
    stops = _stop_words(rules.collation, rules.own_stops) if rules.stops else frozenset()
    if rules.ngram:
        return [MARK + word if _has_stop(word, stops) else word for word in map(spell, words)]
    low, high = rules.shortest, rules.longest
    return [
        (spelling if spelling not in stops else MARK + spelling) if low <= len(word) <= high else MARK + spelling[:high]
        for word in words if (spelling := spell(word))
    ]  # fmt: skip


def _has_stop(run: str, stops: frozenset[str]) -> bool:
    return any(run[first:last] in stops for first in range(len(run)) for last in range(first + 1, len(run) + 1))


@lru_cache(maxsize=64)
def _stop_words(collation: str, own: str) -> frozenset[str]:
    spell, _ = _spelling(collation)
    return frozenset(map(spell, json.loads(own) if own else STOP_WORDS))


def is_found(word: str) -> bool:
    """Return whether a word returned by `spelled` is searchable by itself."""
    return not word.startswith(MARK)


def border(number: int) -> str:
    """Return the word between column `number`, from 1, and the next: no phrase goes over it."""
    return f"{MARK}{MARK}{number}"


@lru_cache(maxsize=256)
def indexer(rules: str) -> Callable[[Sequence[str | None]], str]:
    """Return a function that turns a row's texts into the input of its index."""
    loaded = Rules.load(rules)
    of_piece = _words_of(loaded)

    def words(text: str) -> str:
        return of_piece(text) if len(text) <= PIECE else " ".join(filter(None, map(of_piece, _pieces(text))))

    if loaded.columns == 1:
        return lambda texts: words(texts[0] or "")

    def joined(texts: Sequence[str | None]) -> str:
        parts = [words(texts[0] or "")]
        for number, text in enumerate(texts[1:], 1):
            parts += [border(number), words(text or "")]
        return " ".join(parts)

    return joined


def _pieces(text: str) -> Iterator[str]:
    """Split a long text after separators, so that other threads run between two pieces."""
    start = 0
    while found := _SEPARATOR.search(text, start + PIECE):
        yield text[start : found.end()]
        start = found.end()
    yield text[start:]


def _words_of(rules: Rules) -> Spell:
    if rules.ngram:
        return lambda text: " ".join(spelled(rules, runs(text, rules.ngram)))
    _, plain = _spelling(rules.collation)
    stops = _stop_words(rules.collation, rules.own_stops) if rules.stops else frozenset()
    low, high = rules.shortest, rules.longest

    def words(text: str) -> str:
        if not plain or not text.isascii():
            return " ".join(spelled(rules, cut(text)))
        found = _ASCII_WORD.findall(text.lower())
        return " ".join([word if low <= len(word) <= high and word not in stops else MARK + word[:high] for word in found])

    return words
