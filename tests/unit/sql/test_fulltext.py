"""Tokenizing and matching for full-text search; the comparisons with MariaDB are in tests/golden/sql/fulltext."""

from __future__ import annotations

from collections.abc import Iterator

import apsw
import pytest

from fauna.errors import SqlError
from fauna.sql.fulltext.callbacks import register_fulltext
from fauna.sql.fulltext.relevance import OPTIONS, relevance_of
from fauna.sql.fulltext.words import Rules, indexer

GENERAL = "utf8mb4_general_ci"


def words(text: str, rules: Rules) -> list[str]:
    return indexer(rules.dump())([text]).split()


@pytest.mark.parametrize(
    ("collation", "text", "expected"),
    [
        (GENERAL, "École ÉCOLE ecole", ["ecole"] * 3),
        ("utf8mb4_bin", "École école", ["École", "école"]),
        ("utf8mb4_unicode_ci", "Straße STRASSE", ["strasse"] * 2),
        (GENERAL, "the fox, to be: 3.14", ["-the", "fox", "-to", "-be", "-3", "-14"]),
        (GENERAL, "rock'n'roll l'amour foo_bar", ["rock", "roll", "amour", "foo_bar"]),
        (GENERAL, "x" * 85, ["-" + "x" * 84]),
        (GENERAL, "", []),
    ],
)
def test_words(collation: str, text: str, expected: list[str]) -> None:
    assert words(text, Rules(collation)) == expected


def test_lengths_and_stop_words_are_the_indexs_own() -> None:
    assert words("to go on", Rules(GENERAL, shortest=2)) == ["-to", "go", "-on"]
    assert words("to go on", Rules(GENERAL, shortest=2, stops=False)) == ["to", "go", "on"]


# What MySQL's manual says of the ngram parser, with other examples.
@pytest.fixture
def runs() -> Iterator[apsw.Connection]:
    connection = apsw.Connection(":memory:")
    register_fulltext(connection)
    connection.execute(f"CREATE VIRTUAL TABLE i USING fts5(words, {OPTIONS})")
    texts = ("数据库管理", "数据 分析", "图书馆的数字资源", "東京都の天気", "京都の寺", "xyz", "xy yz", "wxyzv")
    for number, text in enumerate(texts, 1):
        connection.execute("INSERT INTO i(rowid, words) VALUES (?, ?)", (number, indexer(NGRAMS.dump())([text])))
    yield connection
    connection.close()


NGRAMS = Rules(GENERAL, ngram=2)


def test_runs_of_characters_stop_at_spaces_and_at_stop_words() -> None:
    assert words("wxyz", NGRAMS) == ["wx", "xy", "yz"]
    assert words("wx yz", NGRAMS) == ["wx", "yz"]
    assert words("w xy", NGRAMS) == ["xy"]
    assert words("wxyz", Rules(GENERAL, ngram=3)) == ["wxy", "xyz"]
    assert words("cab", NGRAMS) == ["-ca", "-ab"]  # `a` is a stop word
    assert words("数据库", NGRAMS) == ["数据", "据库"]


@pytest.mark.parametrize(
    ("mode", "text", "expected"),
    [
        ("NATURAL", "数据", {1, 2}),
        ("NATURAL", "数据库", {1, 2}),  # any of its runs
        ("BOOLEAN", "数据库", {1}),  # all of them, next to each other
        ("BOOLEAN", "+数据 -管理", {2}),
        ("BOOLEAN", "京都", {4, 5}),
        ("BOOLEAN", "東京都", {4}),
        ("BOOLEAN", "数*", {1, 2, 3}),  # shorter than a run: runs that begin so
        ("BOOLEAN", "数据库*", {1}),  # longer: the star says nothing
        ("BOOLEAN", '"xyz"', {6, 7, 8}),
        ("BOOLEAN", "数", set()),
        ("NATURAL", "。", set()),
    ],
)
def test_searching_runs(runs: apsw.Connection, mode: str, text: str, expected: set[int]) -> None:
    found = runs.execute("SELECT rowid FROM i WHERE i MATCH ft_search(?, ?, ?)", (NGRAMS.dump(), mode, text)).fetchall()
    assert {row[0] for row in found} == expected


def test_relevance_without_an_index() -> None:
    rules = Rules(GENERAL, columns=2).dump()
    assert relevance_of(["fox and fox", "hound"], "fox hound", rules, "NATURAL") == 3
    assert relevance_of(["fox", None], "+fox -hound", rules, "BOOLEAN") == 1
    assert relevance_of(["fox", "hound"], "+fox -hound", rules, "BOOLEAN") == 0
    assert relevance_of(["quick", "fox"], '"quick fox"', rules, "BOOLEAN") == 0  # no phrase goes over two columns


def test_what_costs_too_much_is_refused() -> None:
    rules = Rules(GENERAL).dump()
    assert relevance_of(["fox"], " ".join(f"w{n}" for n in range(20_000)) + " fox", rules, "NATURAL") == 1
    with pytest.raises(SqlError):
        relevance_of(["fox"], "(" * 5000 + "fox" + ")" * 5000, rules, "BOOLEAN")
