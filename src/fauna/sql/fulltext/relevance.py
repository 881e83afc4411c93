"""InnoDB's relevance formula: the sum, over the words, of the frequency times the square of the rarity."""

from __future__ import annotations

import math
import struct
import threading
from collections import Counter
from collections.abc import Callable, Sequence
from functools import cached_property, lru_cache
from typing import Any, Final

import apsw

from fauna.sql.fulltext.matching import Search, search
from fauna.sql.fulltext.syntax import Mode
from fauna.sql.fulltext.words import indexer

OPTIONS: Final = """content='', contentless_delete=1, tokenize="ascii tokenchars '_-'\""""
"""The FTS5 options of every index, whose input is already tokenized and separated by spaces."""
_IN_ALL: Final = math.log10(1.0001)  # as rare as a word is that every row has
_FLOAT: Final = struct.Struct("f")
Weights = Sequence[tuple[int, float, float]]
"""The number, the weight per occurrence and the bonus for presence of each phrase that affects the relevance."""


def rarity(rows: int, having: int) -> float:
    """Return a word's inverse document frequency, whose square is the weight of each occurrence."""
    return _IN_ALL if having >= rows or not having else math.log10(rows / having)


def counts_text(found: Search, rows: int, count: Callable[[str], int]) -> str:
    """Return the word counts of some rows: their number, and how many have each phrase.  Those of disjoint rows add up."""
    return " ".join(map(str, [rows, *[count(weight.alone) if weight.counts else 0 for weight in found.weights]]))


def counts_of_row(texts: Sequence[str | None], found: Search, rules: str) -> str:
    words = set(indexer(rules)(texts).split(" "))

    def count(phrase: str) -> int:
        _, word, wildcard = phrase.split('"')
        return any(each.startswith(word) for each in words) if wildcard else word in words

    return counts_text(found, 1, lambda phrase: int(count(phrase)))


@lru_cache(maxsize=512)
def weighed(text: str, rules: str, mode: Mode, counts: str | None) -> Weights:
    """Return the weights of a search for a table's word counts.  Without them, each occurrence counts 1."""
    rows, *having = map(int, (counts or "0").split())
    return [
        (number, weight.counts * (rarity(rows, having[number]) ** 2 if having else 1.0), weight.adds)
        for number, weight in enumerate(search(text, rules, mode).weights) if weight.counts or weight.adds
    ]  # fmt: skip


def rank(api: Any, weights: Weights) -> float:
    """Return the relevance of FTS5's current row."""
    return _total(weights, lambda number: sum(map(len, api.phrase_locations(number))))


def _total(weights: Weights, mentions_of: Callable[[int], int]) -> float:
    """Add up a row's relevance, in single precision like InnoDB."""
    relevance = 0.0
    for number, mention, adds in weights:
        if mentions := mentions_of(number):
            relevance = _single(relevance + _single(mentions * mention) + adds)
    return relevance


def _single(value: float) -> float:
    return float(_FLOAT.unpack(_FLOAT.pack(value))[0])


class _Alone(threading.local):
    """An index for one row at a time. It opens on first use, because an open connection prevents configuring SQLite."""

    def __init__(self) -> None:
        self.weights: Weights = ()

    @cached_property
    def connection(self) -> apsw.Connection:
        connection = apsw.Connection(":memory:")
        connection.execute(f"CREATE VIRTUAL TABLE i USING fts5(words, {OPTIONS})")
        connection.register_fts5_function("found", lambda api, *_: rank(api, self.weights))
        return connection


_alone = _Alone()


def relevance_of(texts: Sequence[str | None], text: str, rules: str, mode: Mode, counts: str | None = None) -> float:
    """Return the relevance of a row with these texts, which is in no index."""
    return _relevance(texts, search(text, rules, mode), rules, weighed(text, rules, mode, counts))


def matches(texts: Sequence[str | None], text: str, rules: str, mode: Mode) -> bool:
    """Tell whether a search finds such a row.  Its relevance can be 0 all the same, because `<` and `~` lower it."""
    found = search(text, rules, mode)
    return _relevance(texts, found, rules, [(number, 1.0, 0.0) for number in range(len(found.weights))]) > 0


def _relevance(texts: Sequence[str | None], found: Search, rules: str, weights: Weights) -> float:
    if not found.weights:
        return 0.0
    if found.is_any_word:
        words = Counter(indexer(rules)(texts).split(" "))
        return _total(weights, lambda number: words[found.weights[number].alone[1:-1]])
    run = _alone.connection.execute
    _alone.weights = weights
    run("INSERT INTO i(rowid, words) VALUES (1, ?)", (indexer(rules)(texts),))
    try:
        rows = run("SELECT found(i) FROM i WHERE i MATCH ?", (found.expression,)).fetchall()
    finally:
        run("DELETE FROM i WHERE rowid = 1")
    return float(rows[0][0]) if rows else 0.0  # type: ignore[arg-type]
