"""The readable form of a statement digest: the text without literals and comments, for statistics and the slow log."""

from __future__ import annotations

import re
from collections.abc import Iterable
from os.path import commonprefix
from typing import Final

from fauna import deferred
from fauna.errors import SqlError
from fauna.parser import parse
from fauna.parser.lexer import END, ERROR, LITERALS, tokenize

CHARACTERS_MAX: Final = 1024
READ_MAX: Final = 4096
"""The number of characters of a statement that decide its digest text."""
UNREADABLE: Final = "(not valid SQL)"
_VALUE: Final = r"(?:-?\?|NULL|DEFAULT)"
_LIST: Final = deferred.pattern(rf"\b(IN|VALUES?) ?\( ?{_VALUE}(?: ?, ?{_VALUE})* ?(?:\)|[-, ]*\w*$)", re.I)
_MORE_ROWS: Final = deferred.pattern(rf"(?<=\(\.\.\.\))(?: ?, ?\( ?{_VALUE}(?: ?, ?{_VALUE})* ?\))*+(?: ?,[-(?, \w]*$)?", re.I)
# ORMs give each savepoint a new name, and those digests would evict all others.
_BEFORE_SAVEPOINT: Final = "((?:RELEASE )?SAVEPOINT|ROLLBACK(?: WORK)? TO(?: SAVEPOINT)?)"
_SAVEPOINT: Final = deferred.pattern(rf"^{_BEFORE_SAVEPOINT} .+", re.I | re.S)
_PLAIN_SAVEPOINT: Final = deferred.pattern(rf"{_BEFORE_SAVEPOINT} (?:\w+|`\w+`)", re.I | re.A)
# Text for which the lexer's rules are not needed: plain names, numbers and strings, and no comments.
_PLAIN_LITERAL: Final = r"'[^'\\]*+'(?!')|[0-9](?<![\w.][0-9])[0-9]*+(?:\.[0-9]++)?+(?![\w.'])"
_PLAIN_TEXT: Final = deferred.pattern(rf"(?:[ \t\r\n.,()=<>*+?]++|`[A-Za-z_]\w*+`|[A-Za-z_]\w*+(?!')|{_PLAIN_LITERAL})*+", re.A)
_PLAIN_LITERALS: Final = deferred.pattern(_PLAIN_LITERAL, re.A)


def digest_text(text: str, flags: int) -> str:
    """Return the statement with `?` for each literal, and `(...)` for the values of IN and VALUES, however many there are."""
    text = text[:READ_MAX]
    shown = " ".join(_PLAIN_LITERALS.sub("?", text).split()) if _PLAIN_TEXT.fullmatch(text) else without_literals(text, flags)
    upper = shown.upper()
    if "IN (" in upper or "IN(" in upper or "VALUE" in upper:
        shown = _MORE_ROWS.sub("", _LIST.sub(r"\1 (...)", shown))
    if found := _SAVEPOINT.match(shown):
        shown = f"{found[1]} ?"
    return shown[:CHARACTERS_MAX].encode("utf-8", "replace").decode() or UNREADABLE


def without_literals(text: str, flags: int) -> str:
    """Return the text's tokens, with `?` for each literal and one space for each gap; "" if it cannot be read."""
    try:
        tokens = tokenize(text, flags)
    except SqlError, ValueError:
        return ""
    parts: list[str] = []
    end = 0
    for token in tokens:
        if token.kind in (END, ERROR):  # an error is a quote that is not closed, perhaps because the text was cut
            break
        parts += [" " if token.start > end else "", "?" if token.kind in LITERALS else text[token.start : token.end]]
        end = token.end
    return "".join(parts).strip(" ;")


def savepoint_digest_text(text: str) -> str | None:
    """Return the digest text of a savepoint statement in its usual spelling, without the lexer; None for any other text."""
    found = _PLAIN_SAVEPOINT.fullmatch(text)
    return f"{found[1]} ?" if found is not None else None


def common_digest_text(text: str, possible_flags: Iterable[int]) -> str:
    """Return the digest text of a statement that was parsed under one of these flags.

    ANSI_QUOTES and NO_BACKSLASH_ESCAPES decide what a literal is, so the text ends where its valid readings disagree."""
    readings = {flags: digest_text(text, flags) for flags in possible_flags}
    texts = set(readings.values())
    if len(texts) > 1 and len(text) <= READ_MAX:
        texts = {shown for flags, shown in readings.items() if _is_valid(text, flags)} or texts
    return texts.pop() if len(texts) == 1 else commonprefix(list(texts)) + "..."


def _is_valid(text: str, flags: int) -> bool:
    try:
        parse(text, flags)
    except SqlError:
        return False
    return True
