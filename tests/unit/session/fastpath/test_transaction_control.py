"""The fast path recognizes transaction control statements exactly as the parser does."""

from __future__ import annotations

import pytest

from fauna.parser import parse
from fauna.session.fastpath.transaction_control import WORDS_CHARACTERS_MAX, of_savepoint, of_words

TEXTS = ("BEGIN", "begin work", "Start Transaction", "COMMIT", "commit work;", "RollBack", "ROLLBACK WORK")


@pytest.mark.parametrize("text", TEXTS)
def test_as_parsed(text: str) -> None:
    assert len(text) <= WORDS_CHARACTERS_MAX
    assert of_words(text) == parse(text, 0)


@pytest.mark.parametrize("text", ["BEG\u0131N", "COMMIT AND CHAIN", "BEGIN NOT ATOMIC", "COMMIT;;", "", "START"])
def test_left_to_the_parser(text: str) -> None:
    assert of_words(text) is None


@pytest.mark.parametrize("text", ["SAVEPOINT `s140_x1`", "RELEASE SAVEPOINT `S1`", "SAVEPOINT `1`", f"SAVEPOINT `{'s' * 64}`"])
def test_savepoints_as_parsed(text: str) -> None:
    assert of_savepoint(text) == parse(text, 0)


@pytest.mark.parametrize("text", ["SAVEPOINT ``", "SAVEPOINT `a``b`", "SAVEPOINT `a` b", "RELEASE `a`", "SAVEPOINT `a`\n;"])
def test_savepoints_left_to_the_parser(text: str) -> None:
    assert of_savepoint(text) is None
