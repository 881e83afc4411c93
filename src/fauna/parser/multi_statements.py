"""Splitting of a multi-statement text at the semicolons that are outside quotes, comments and compound statements."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import islice
from typing import Final

from fauna.errors import SqlError
from fauna.parser.lexer import ANSI_QUOTES, GAP, NO_BACKSLASH_ESCAPES, string_pattern, tokenize
from fauna.parser.long_literals import LongText

_SCAN_FLAGS: Final = ANSI_QUOTES | NO_BACKSLASH_ESCAPES


def _statement_pattern(flags: int) -> re.Pattern[str]:
    double = string_pattern('"', NO_BACKSLASH_ESCAPES if flags & ANSI_QUOTES else flags)
    single = string_pattern("'", flags)
    # A dump wraps a program in an executable comment, which the comments and strings of its body do not end.
    program = (
        r"\*!\d++\s++(?i:(?:CREATE\s++)?(?:TRIGGER|EVENT|PROCEDURE|FUNCTION))\b"
        rf"(?:[^*/'\"`\#-]++|{single}|{double}|`[^`]*`|['\"`].*|(?:\#|--[ \t])[^\n]*?(?=\n|\*/\s*+(?:;|\Z)|\Z)"
        r"|/\*(?!M?!).*?(?:\*/|\Z)|\*(?!/)|[/-])*+(?:\*/|\Z)"
    )
    return re.compile(
        rf"['\"`\#;/-](?:(?<=;)|(?<='){single[1:]}|(?<=\"){double[1:]}|(?<=`)[^`]*`|(?<=\#)[^\n]*"
        rf"|(?<=-)-(?=[\x00-\x20]|\Z)[^\n]*|(?<=/){program}|(?<=/)\*.*?\*/|(?<=['\"`])[\s\S]*|(?<=/)\*[\s\S]*)",
        re.S,
    )


_STATEMENT_PATTERNS: Final[dict[int, re.Pattern[str]]] = {}


_HAS_BODY: Final = re.compile(
    rf"{GAP}(?:(?:CREATE|ALTER){GAP}(?:OR{GAP}REPLACE{GAP})?(?:DEFINER{GAP}={GAP}\S+{GAP})?(?:AGGREGATE{GAP})?"
    rf"(?:PROCEDURE|FUNCTION|TRIGGER|EVENT)|BEGIN{GAP}NOT{GAP}ATOMIC|IF|CASE|LOOP|WHILE|REPEAT|FOR)\b",
    re.I,
)
# A THEN that belongs to neither WHEN nor ELSEIF belongs to an IF statement; the word IF has other uses.
_OPENS: Final = {"BEGIN": 1, "CASE": 1, "LOOP": 1, "WHILE": 1, "THEN": 1, "WHEN": -1, "ELSEIF": -1}
_CLOSED_BY_NAME: Final = frozenset({"CASE", "LOOP", "WHILE", "REPEAT", "FOR"})
_BEFORE_COLUMN: Final = frozenset({".", ",", "SELECT", "SET", "WHERE", "BY", "AND", "OR", "AS", "=", "<", ">", "<=", ">="})


def _outer_words(text: str, flags: int) -> list[str]:
    """List the tokens outside parentheses; a group in parentheses is "()", or "(,)" if it is a list of expressions."""
    words: list[str] = []
    depth = 0
    for token in tokenize(text, flags):
        key = token.key
        if key == ")":
            depth = max(depth - 1, 0)
        elif depth == 0:
            words.append("()" if key == "(" else key)
        elif depth == 1 and key in (",", "SELECT") and words[-1] == "()":
            words[-1] = "(,)" if key == "," else "(SELECT)"
        if key == "(":
            depth += 1
    return words


def _blocks_opened(text: str, flags: int) -> int:
    """Count the compound statements that a text between two semicolons opens, minus those that it closes."""
    try:
        words = [";", *_outer_words(text, flags), ";", ";"]
    except SqlError:
        return 0
    opened = 0
    for before, word, after, then in zip(words, words[1:], words[2:], words[3:], strict=False):
        if before == "END" and word in _CLOSED_BY_NAME or word in ("BEGIN", "END") and before in _BEFORE_COLUMN:
            continue
        if word == "END":
            opened -= 1
        elif word == "REPEAT":
            opened += int(after != "(,)")
        elif word == "FOR":
            opened += int(then == "IN" and before != "VALUE")
        else:
            opened += _OPENS.get(word, 0)
    return opened


def split_statements(text: str, flags: int = 0) -> list[str]:
    """Return the statements of a text, without the semicolons between them.

    An empty statement between two semicolons is kept (the server answers 1065); what follows the last one is not.
    """
    if ";" not in text:
        return [text]
    if type(text) is LongText:
        return [LongText.of(statement, text.values) for statement in split_statements(str(text), flags)]
    statements: list[str] = []
    start = 0
    for end in _ends(text, flags):
        statements.append(text[start : end - 1].strip())
        start = end
    rest = text[start:].strip(" \t\r\n\0")
    if rest:
        statements.append(rest)
    while len(statements) > 1 and not statements[-1]:
        statements.pop()
    return statements


class Script:
    """The statements of a text that have not run yet.  It is true while there are any."""

    def __init__(self, text: str, flags: int) -> None:
        self._split(text, flags)

    def _split(self, text: str, flags: int) -> None:
        self._text, self._flags = text, flags
        self._statements = split_statements(text, flags)
        self._taken = 0

    def __bool__(self) -> bool:
        return self._taken < len(self._statements)

    def take(self, flags: int) -> str:
        """Return the next statement as it is read under `flags`, which the earlier statements may have changed."""
        if must_split_again(self._statements[self._taken], self._flags, flags):
            self._split(self._text[offset_after(self._text, self._taken, self._flags) :], flags)
        self._taken += 1
        return self._statements[self._taken - 1]


def must_split_again(statement: str, split_flags: int, flags: int) -> bool:
    """Tell whether a statement that was split off under `split_flags` may end elsewhere, or have other values, under `flags`."""
    return bool((split_flags ^ flags) & _SCAN_FLAGS) and (type(statement) is LongText or "\\" in statement)


def offset_after(text: str, count: int, flags: int) -> int:
    """Return the offset of what follows the first `count` statements, each of which ends with a semicolon."""
    return next(islice(_ends(text, flags), count - 1, None)) if count else 0


def _ends(text: str, flags: int) -> Iterator[int]:
    """Yield the offset after each semicolon that ends a statement."""
    flags &= _SCAN_FLAGS
    pattern = _STATEMENT_PATTERNS.get(flags)
    if pattern is None:
        pattern = _STATEMENT_PATTERNS[flags] = _statement_pattern(flags)
    start = piece = depth = 0
    for found in pattern.finditer(text):
        if found[0] != ";":
            continue
        if _HAS_BODY.match(text, start):  # semicolons within its BEGIN … END are its own
            depth += _blocks_opened(text[piece : found.start()], flags)
            piece = found.end()
            if depth > 0:
                continue
        start = piece = found.end()
        depth = 0
        yield start
