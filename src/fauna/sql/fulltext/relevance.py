"""InnoDB's relevance formula: the sum, over the words, of the frequency times the square of the rarity."""

from __future__ import annotations

import math
import struct
import threading
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any, Final

import apsw

from fauna.sql.fulltext.matching import Search, search
from fauna.sql.fulltext.syntax import Mode
from fauna.sql.fulltext.words import indexer

OPTIONS: Final = """content='', contentless_delete=1, tokenize="ascii tokenchars '_-'\""""
"""The FTS5 options of every index, whose input is already tokenized and separated by spaces."""
_IN_ALL: Final = math.log10(1.0001)  # as rare as a word is that every row has
_FLOAT: Final = struct.Struct("f")
Count = Callable[[str], int]
"""A function that counts the rows matching an expression."""


def rarity(rows: int, having: int) -> float:
    """Return a word's inverse document frequency, whose square is the weight of each occurrence."""
    return _IN_ALL if having >= rows or not having else math.log10(rows / having)


def weighed(found: Search, rows: int, count: Count) -> list[tuple[int, float, float]]:
    """Return (phrase number, weight per occurrence, bonus for presence) for each phrase that affects the relevance."""
    return [
        (number, rarity(rows, count(weight.alone)) ** 2 if weight.counts else 0.0, weight.adds)
        for number, weight in enumerate(found.weights) if weight.counts or weight.adds
    ]  # fmt: skip


def by_mentions(found: Search) -> list[tuple[int, float, float]]:
    """Return the weights to use without statistics of other rows: each occurrence counts 1."""
    return [(number, float(weight.counts), weight.adds) for number, weight in enumerate(found.weights)]


def rank(api: Any, weights: Sequence[tuple[int, float, float]]) -> float:
    """Return the relevance of FTS5's current row, in single precision like InnoDB's."""
    relevance = 0.0
    for number, mention, adds in weights:
        mentions = sum(map(len, api.phrase_locations(number)))
        if mentions:
            relevance = _single(relevance + _single(mentions * mention) + adds)
    return relevance


def _single(value: float) -> float:
    return float(_FLOAT.unpack(_FLOAT.pack(value))[0])


class _Alone(threading.local):
    """An index for one row at a time. It opens on first use, because an open connection prevents configuring SQLite."""

    def __init__(self) -> None:
        self.weights: list[tuple[int, float, float]] = []

    @cached_property
    def connection(self) -> apsw.Connection:
        connection = apsw.Connection(":memory:")
        connection.execute(f"CREATE VIRTUAL TABLE i USING fts5(words, {OPTIONS})")
        connection.register_fts5_function("found", lambda api, *_: rank(api, self.weights))
        return connection


_alone = _Alone()


def relevance_of(texts: Sequence[str | None], text: str, rules: str, mode: Mode) -> float:
    """Return the relevance of a row with these texts without statistics of other rows: each occurrence counts 1."""
    found = search(text, rules, mode)
    if not found.weights:
        return 0.0
    if found.any_of is not None:
        return float(sum([found.any_of.get(word, 0) for word in indexer(rules)(texts).split(" ")]))
    run = _alone.connection.execute
    _alone.weights = by_mentions(found)
    run("INSERT INTO i(rowid, words) VALUES (1, ?)", (indexer(rules)(texts),))
    try:
        rows = run("SELECT found(i) FROM i WHERE i MATCH ?", (found.expression,)).fetchall()
    finally:
        run("DELETE FROM i WHERE rowid = 1")
    return float(rows[0][0]) if rows else 0.0  # type: ignore[arg-type]
