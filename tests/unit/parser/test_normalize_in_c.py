"""C and Python give the same digest and literals for every text that C accepts."""

from random import Random

import pytest

from fauna import native
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.parser.normalize import normalize

USUAL = ["a", "t1", " ", " ", ",", "(", "=", ".", "`c 1`", "'x'", "'é😀 5'", "''", "7", "007", "999999999", "-", "*", "/", "\n"]
USUAL += ["12.50", "0.999999999"]
ODD = [*"'`\"\\#@$_?;éebxN\x00\x01\x07\udcff", "2147483648", "0x1", "1e5", "'--'", "'/*'", "`'`", "'\x01'", "`\x07`"]


@pytest.mark.skipif(native.compiled() is None, reason="needs the C extension")
def test_random_texts():
    dice, split = Random(1), native.compiled().split_literals
    texts = ["s " + "".join(dice.choices(USUAL * 6 + ODD, k=dice.randint(1, 9))) + " z" for _ in range(60_000)]
    accepted = {text: found for text in texts if (found := split(text)) is not None}
    assert len(accepted) > 5_000
    native.turn(False)
    try:
        for text, found in accepted.items():
            assert normalize(text, dice.choice([0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES]))[:2] == found, text
    finally:
        native.turn(True)
