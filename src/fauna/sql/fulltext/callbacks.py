"""SQLite callbacks for full-text indexes.

ft_words(rules, column, …)                          the tokens of a row, for the index
ft_search(rules, mode, text)                        the FTS5 expression for MATCH
ft_rank(index, name, rules, mode, text, counts)     a row's relevance, by the word counts or else by those of the index
ft_relevance(rules, mode, text, counts, column, …)  the relevance of a row that is in no index
ft_matches(rules, mode, text, column, …)            whether the search finds such a row
ft_index_counts(rules, mode, text, name)            the word counts of an index; see `relevance.counts_text`
ft_row_counts(rules, mode, text, column, …)         the word counts of one row
ft_among(counts, rows)                              the word counts of a table, given those of its candidates
ft_candidates(rules, mode, columns, text, floor)    the second argument of may_have_words; see `bind.queries.candidates`
a_ft_counts(counts)                                 the sum of word counts
a_ft_expanded(text, column, …, rules)               a text, followed by each distinct word of all rows
"""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from itertools import zip_longest
from operator import length_hint
from typing import Any, Final

import apsw

from fauna import deferred
from fauna.ir.operations import MAY_HAVE_WORDS, MAY_MEET
from fauna.shard.supervisor import supervised
from fauna.shard.work_meter import SLICE_BYTES, work_meter_of
from fauna.sql.fulltext.words import Rules, cut, indexer, is_found, runs, spelled

_COST: Final = 8  # the work for each character, relative to that of a usual function
_PHRASE: Final = deferred.pattern(r'"[^"\n]*"')


def register_fulltext(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        connection.create_scalar_function(name, _paced(connection, function), arguments, deterministic=True)
    connection.create_scalar_function("ft_index_counts", partial(_index_counts, connection), 4)
    for name, function, arguments in _OF_CANDIDATES:
        connection.create_scalar_function(name, function, arguments, deterministic=True)
    connection.create_aggregate_function("a_ft_counts", _summed_counts, 1)
    connection.create_aggregate_function("a_ft_expanded", _expanded, -1)
    connection.register_fts5_function("ft_rank", _ranking(connection))


def _paced(connection: apsw.Connection, function: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function of texts, so that long ones leave the event loop and obey the statement's limits."""
    meter = work_meter_of(connection)

    def run(rules: Any, *values: Any) -> Any:
        work = sum(map(length_hint, values)) * _COST
        meter.spend(work)
        if work < SLICE_BYTES or meter.watch is None or function in (_relevance, _matches):  # they keep state in a connection
            return function(rules, *values)
        return supervised(meter.watch, function, (rules, *values))

    return run


def _words(rules: Any, *columns: Any) -> str:
    return indexer(rules)(columns)


def _search(rules: Any, mode: Any, text: Any) -> str:
    from fauna.sql.fulltext.matching import NOTHING, search

    return NOTHING if text is None else search(_text(text), rules, mode).expression


def _relevance(rules: Any, mode: Any, text: Any, counts: Any, *columns: Any) -> float:
    from fauna.sql.fulltext.relevance import relevance_of

    return 0.0 if text is None else relevance_of(columns, _text(text), rules, mode, counts)


def _matches(rules: Any, mode: Any, text: Any, *columns: Any) -> bool:
    from fauna.sql.fulltext.relevance import matches

    return text is not None and matches(columns, _text(text), rules, mode)


def _row_counts(rules: Any, mode: Any, text: Any, *columns: Any) -> str | None:
    from fauna.sql.fulltext.matching import search
    from fauna.sql.fulltext.relevance import counts_of_row

    return None if text is None else counts_of_row(columns, search(_text(text), rules, mode), rules)


def _among(counts: Any, rows: Any) -> str | None:
    return None if counts is None else " ".join([str(rows), *counts.split()[1:]])


def _candidates(rules: Any, mode: Any, columns: Any, text: Any, floor: Any) -> str | None:
    from fauna.sql.fulltext.candidates import pattern_of

    is_needed = text is not None and isinstance(floor, (int, float)) and floor >= 0
    pattern = pattern_of(_text(text), rules, mode) if is_needed else None
    return pattern and json.dumps([json.loads(columns), pattern])


_FUNCTIONS: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("ft_words", _words, -1),
    ("ft_search", _search, 3),
    ("ft_relevance", _relevance, -1),
    ("ft_matches", _matches, -1),
    ("ft_row_counts", _row_counts, -1),
)
_OF_CANDIDATES: Final[tuple[tuple[str, Callable[..., Any], int], ...]] = (
    ("ft_among", _among, 2),
    ("ft_candidates", _candidates, 5),
    (MAY_HAVE_WORDS, lambda column, wanted: 1, 2),
    (MAY_MEET, lambda column, shape: 1, 2),
)


class _SummedCounts:
    def __init__(self) -> None:
        self._sums: list[int] = []

    def step(self, counts: Any) -> None:
        self._sums = list(map(sum, zip_longest(self._sums, map(int, (counts or "").split()), fillvalue=0)))

    def final(self) -> str | None:
        return " ".join(map(str, self._sums)) or None


def _summed_counts() -> Any:
    return _SummedCounts()


class _Expanded:
    """The aggregate of WITH QUERY EXPANSION, which collects each distinct word in its first spelling."""

    def __init__(self) -> None:
        self._texts: list[str] = []
        self._known: set[str] = set()

    def step(self, text: Any, *others: Any) -> None:
        *columns, dumped = others
        rules = Rules.load(dumped)
        if not self._texts:
            self._texts.append(_text(text))
            self._new_words(rules, _PHRASE.sub(" ", _text(text)))  # a word of a phrase may be found by itself now
        for column in filter(None, columns):
            self._texts += self._new_words(rules, column)

    def _new_words(self, rules: Rules, text: str) -> list[str]:
        new = []
        for word in runs(text, rules.ngram) if rules.ngram else cut(text):
            for spelling in filter(is_found, spelled(rules, (word,))):
                if spelling not in self._known:
                    self._known.add(spelling)
                    new.append(word)
        return new

    def final(self) -> str:
        return "\n".join(self._texts)


def _expanded() -> Any:
    return _Expanded()


def _text(value: Any) -> str:
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)


def _index_counts(connection: apsw.Connection, rules: Any, mode: Any, text: Any, name: Any, rows: int | None = None) -> Any:
    from fauna.sql.fulltext.matching import search
    from fauna.sql.fulltext.relevance import counts_text

    def count(expression: str = "") -> int:
        where, params = (f" WHERE {name} MATCH ?", (expression,)) if expression else ("", ())
        found: Any = connection.execute(f"SELECT count(*) FROM {name}{where}", params).fetchall()
        return int(found[0][0])

    return None if text is None else counts_text(search(_text(text), rules, mode), count() if rows is None else rows, count)


def _ranking(connection: apsw.Connection) -> Callable[..., Any]:
    def ranked(api: Any, name: Any, rules: Any, mode: Any, text: Any, counts: Any) -> float:
        from fauna.sql.fulltext.relevance import rank, weighed

        if api.aux_data is None:
            counts = counts or _index_counts(connection, rules, mode, text, name, api.row_count)
            api.aux_data = weighed(_text(text), rules, mode, counts)
        return rank(api, api.aux_data)

    return ranked
