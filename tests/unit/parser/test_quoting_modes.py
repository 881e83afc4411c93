"""The scanners that skip quoted text agree with the lexer in every sql_mode."""

from random import Random

import pytest

from fauna.parser import parse
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.parser.multi_statements import split_statements

PIECES = ["\\", "*/", "/*!", "/*!50000 ", ";", "'", '"', "`", "-- ", "#", "a"]


def quoted(chance: Random, flags: int) -> str:
    quote, text = chance.choice("'\"`"), "a" + "".join(chance.choices(PIECES, k=3)).rstrip()
    has_escapes = not (flags & NO_BACKSLASH_ESCAPES or quote == "`" or quote == '"' and flags & ANSI_QUOTES)
    return quote + text.replace("\\", "\\\\" if has_escapes else "\\").replace(quote, quote * 2) + quote


@pytest.mark.parametrize("flags", [0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES, ANSI_QUOTES | NO_BACKSLASH_ESCAPES])
def test_bodies_and_statements_keep_their_text(flags):
    chance = Random(flags)
    for _ in range(300):
        comment = chance.choice(["", "-- it's\n", '# 5" */\n', "/* it's */"])
        first, second = [f"SELECT {comment} {quoted(chance, flags)}*/*b*/-3, {quoted(chance, flags)}" for _ in range(2)]
        assert parse(f"CREATE PROCEDURE p() {first} /*!50000 , 1*/, 2", flags).text == f"{first}  , 1, 2"
        assert split_statements(f"{first}; {second}", flags) == [first, second]
