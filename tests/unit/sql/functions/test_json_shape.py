"""Long JSON documents are validated without being built, by the same rules as the full parser."""

from __future__ import annotations

import json
import random

import pytest

from fauna.sql.functions import json_validity
from fauna.sql.functions.json_text import DEPTH_MAX, JsonError, is_json, parse_carefully


def document(rng: random.Random, depth: int) -> object:
    kind = rng.randrange(5 if depth else 2)
    if kind == 0:
        return rng.choice((1, -2.5e30, True, None))
    if kind == 1:
        return rng.choice(("", "[", '"', "\\", '\\"', "}{", "é漢", "a\nb"))
    if kind == 2:
        return {str(i): document(rng, depth - 1) for i in range(rng.randrange(3))}
    return [document(rng, depth - 1) for _ in range(rng.randrange(4))]


def is_json_by_the_parser(text: str) -> bool:
    try:
        parse_carefully(text)
    except JsonError:
        return False
    return True


def test_judges_as_the_parser_does(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_validity, "PIECE_BYTES", 5)
    monkeypatch.setattr("fauna.sql.functions.json_text._LONG", 0)
    rng = random.Random(7)
    for _ in range(1500):
        text = json.dumps(document(rng, 6), ensure_ascii=rng.random() < 0.5)
        if rng.random() < 0.5:
            at = rng.randrange(len(text))
            text = text[:at] + rng.choice(("", "]", "}", '"', "\\", "\0", ",", "1.", " ")) + text[at + 1 :]
        assert is_json(text) == is_json_by_the_parser(text), text


@pytest.mark.parametrize("pair", [("[", "]"), ('{"a":', "}"), ('[{"[":', "}]")])
def test_knows_how_deep_it_may_be(pair: tuple[str, str]) -> None:
    opening, closing = pair
    for depth in range(10, DEPTH_MAX + 3):
        text = "[" + opening * depth + '"x"' + closing * depth + "," + "0," * 800 + "1]"
        assert is_json(text) == is_json_by_the_parser(text), depth
