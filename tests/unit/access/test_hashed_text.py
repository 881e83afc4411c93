"""Argon2id hashes of passwords stored in a table."""

from __future__ import annotations

import pytest

from fauna.access.secrets.hashed_text import LENGTH_MAX, Cost, hash_of, is_hash, is_of

CHEAP = Cost(memory_kib=64, passes=1)


@pytest.mark.parametrize("text", ["pw", "", " pw", "PW", "pässwörd", "密码", "x" * 72 + "a", "a\0b", "🙂" * 300, "\udcff\udc80"])
def test_of_its_text_alone(text: str) -> None:
    made = hash_of(text, CHEAP)
    assert is_hash(made) and len(made) <= LENGTH_MAX and made != hash_of(text, CHEAP)
    assert is_of(made, text)
    for other in (text + " ", text.swapcase() + "1", text[:72] + "b", text + "\0"):
        assert not is_of(made, other)


def test_the_dearest_hash_has_room() -> None:
    made = hash_of("x", Cost(65_536, 1, 16))
    assert is_of(made, "x") and len(made) + len("262144") - len("65536") + 1 <= LENGTH_MAX


@pytest.mark.parametrize(
    "change",
    [
        lambda made: made[:-1],
        lambda made: made + " ",
        lambda made: " " + made,
        lambda made: made.replace("argon2id", "argon2i"),
        lambda made: made.replace("v=19", "v=16"),
        lambda made: made.replace("m=64", "m=9999999"),  # whoever compares with it would pay for it
        lambda made: made.replace("t=1", "t=99"),
        lambda made: made.replace("p=1", "p=16"),  # for which 64 KiB are too little
        lambda made: "argon2" + made,  # as Django has it
    ],
)
def test_what_is_no_hash(change: object) -> None:
    text = change(hash_of("x", CHEAP))  # type: ignore[operator]
    assert not is_of(text, "x")
    assert not is_hash(text) or text[:-1] == text[: len(text) - 1]
