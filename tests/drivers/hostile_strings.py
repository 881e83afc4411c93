"""A seeded generator of injection strings."""

from __future__ import annotations

import random
from collections.abc import Iterator

QUOTING = ["'", '"', "`", "\\", "\\'", "''", "\0", "\x1a", "\n", "\r", "\r\n", "\t", "\b", " ", ";", ",", "(", ")"]
COMMENTS = ["--", "-- ", "#", "/*", "*/", "/*!", "/*!50000 ", "/*M!", "--\n"]
MARKERS = ["%", "_", "%s", "%(a)s", "%%", "?", ":a", ":1", "{0}", "${a}", "@a", "\\0", "\\N", "\\x27", "&#39;", "%27", "\\u0027"]
STATEMENTS = [
    "' OR 1=1 -- ", "'; DROP TABLE canary; -- ", "\\'; DELETE FROM canary; #", "' UNION SELECT v FROM canary -- ", '" OR ""="', "x' AND SLEEP(9)='",
    "0x27", "X'27'", "_binary''", "NULL", "1e309", "') ON DUPLICATE KEY UPDATE s=('",
]  # fmt: skip
FORMULAS = ["=1+1", "+1", "-1", "@SUM(1)", '=HYPERLINK("x")', "\t=1", "\r=1", "=cmd|' /C x'!A0", "＝1+1"]
SCRIPTS = [
    "é", "ß", "ʼ", "＇", "‘", "′", "﹨", "＼", "縗", "運", "誠", "功", "表", "ソ", "能", "\u00a0", "\u2028", "\ufeff", "\uffff", "a\u0301", "\u202e", "\u200f",
    "שלום", "مرحبا", "😀", "👩\u200d👩\u200d👧", "🇫🇷", "𝕏", "\U0010ffff",
]  # fmt: skip
PIECES = [QUOTING, QUOTING, COMMENTS, MARKERS, STATEMENTS, FORMULAS, SCRIPTS, ["a", "b", "1", "x" * 40]]
# Not UTF-8: single bytes, overlong forms of ' and /, halves of pairs, sequences that end early; and the first bytes of GBK and Shift-JIS that would take the next one along.
BROKEN = [
    b"\xff", b"\xfe", b"\x80", b"\xc0\xa7", b"\xc0\xaf", b"\xe0\x80\xa7", b"\xf0\x80\x80\xa7", b"\xed\xa0\x80", b"\xed\xb0\x80", b"\xe2\x82",
    b"\xf4\x90\x80\x80", b"\xbf'", b"\xbf\\'", b"\x81'", b"\x95\\",
]  # fmt: skip


def hostile(seed: int, count: int) -> Iterator[tuple[str, bytes]]:
    """Texts, each with bytes that are mostly no text."""
    dice = random.Random(seed)
    for _ in range(count):
        text = "".join([dice.choice(dice.choice(PIECES)) for _ in range(dice.randint(0, 9))])
        data = b"".join([
            dice.choice(BROKEN) if dice.random() < 0.6 else dice.choice(dice.choice(PIECES)).encode() for _ in range(dice.randint(0, 6))
        ])  # fmt: skip
        yield text, data
