"""Long texts are matched in steps, and short ones by a regular expression: both give the same answers."""

from __future__ import annotations

import random

from fauna.sql.runtime.like_patterns import _matches_in_steps, like_parts, like_test


def test_both_ways_agree() -> None:
    chance = random.Random(1)
    for _ in range(3000):
        parts = like_parts("".join(chance.choices("aab%%_\\", k=chance.randrange(7))), "\\")
        text = "".join(chance.choices("aab%", k=chance.randrange(7)))
        assert _matches_in_steps(parts, text) == like_test(parts)(text), (parts, text)


def test_a_match_may_span_two_search_windows(monkeypatch) -> None:
    chance = random.Random(2)
    patterns = [like_parts("%" + "".join(chance.choices("ab__%", k=7)) + "%", "\\") for _ in range(500)]
    whole = [like_test(parts) for parts in patterns]
    monkeypatch.setattr("fauna.sql.runtime.like_patterns._STEPS_MAX", 12)
    for parts, expected in zip(patterns, whole, strict=True):
        text = "".join(chance.choices("ab\n", k=chance.randrange(30)))
        assert _matches_in_steps(parts, text) == expected(text), (parts, text)
