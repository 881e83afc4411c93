"""Redaction of secrets in statement text.

The process list, the audit trail and error messages all use it.  It tokenizes the text the same way as the server did.
"""

from __future__ import annotations

import re
from collections.abc import Set
from itertools import pairwise
from typing import Final, Literal

from fauna import deferred
from fauna.catalog.schema import MASK
from fauna.catalog.secret_names import WORD
from fauna.errors import SqlError
from fauna.parser.lexer import (
    ANSI_QUOTES,
    DECIMAL,
    END,
    ERROR,
    FLOAT,
    INTEGER,
    LITERALS,
    OP,
    QUOTED,
    STRING,
    VARIABLE,
    Token,
    tokenize,
)
from fauna.parser.lexer import WORD as WORD_TOKEN

Hidden = Literal["passwords", "strings", "values"]
"""The kind of literal to redact: strings in password positions, all strings, or numbers too."""
READ_MAX: Final = 65_536
"""The maximum number of characters that are examined, and shown if anything is redacted."""
_MAY_HAVE_PASSWORD: Final = deferred.pattern(r"\b(?:IDENTIFIED|PASSWORD)\b", re.I)
_HAS_ARGUMENTS: Final = deferred.pattern(r"\A\W*EXECUTE\b", re.I)  # the prepared statement may name a secret column
_BEFORE_NAMES: Final = frozenset({"USER", "ROLE", "FOR", "TO", "FROM", "EXISTS"})
_HIDDEN: Final = {"passwords": LITERALS, "strings": LITERALS - {INTEGER, DECIMAL, FLOAT}, "values": LITERALS}


def secrets_in(text: str, names: Set[str] = frozenset()) -> Hidden | None:
    """Return what to redact in a statement: values for a secret column, passwords, or nothing.  names: in lower case, see
    `catalog.secret_names`.
    """
    if names and (len(text) > READ_MAX or _HAS_ARGUMENTS.search(text) or any(w.lower() in names for w in WORD.findall(text))):
        return "values"
    return "passwords" if _MAY_HAVE_PASSWORD.search(text) else None


def without_secrets(text: str, flags: int, names: Set[str] = frozenset()) -> str:
    """Return the text with its secrets redacted.  flags: the lexer flags of the session that sent it."""
    hidden = secrets_in(text, names)
    return text if hidden is None else without(hidden, text, flags)


def masked(text: str, flags: int, *, hidden: Hidden, characters_max: int) -> str:
    """Return the text redacted and truncated, for callers that must hide literals even if no secret is detected."""
    if hidden != "passwords" or _MAY_HAVE_PASSWORD.search(text):
        text = without(hidden, text, flags)
    return text if len(text) <= characters_max else text[:characters_max]


def without(hidden: Hidden, text: str, flags: int) -> str:
    """Redact the `hidden` literals.  flags: the lexer flags that the server used, so that a quote in a comment or after a
    backslash is not mistaken for a string boundary.

    The statement may have been parsed under another sql_mode, so a word in double quotes always counts as a string, and
    everything after a doubtful quote is redacted.
    """
    is_cut, text = len(text) > READ_MAX, text[:READ_MAX]
    try:
        tokens = tokenize(text, flags & ~ANSI_QUOTES)
    except SqlError, ValueError:
        return MASK
    doubtful = _first_doubtful(tokens, is_cut=is_cut)
    parts: list[str] = []
    end = 0
    for at, token in enumerate(tokens):
        if token.start > end:
            parts.append(" ")  # comments are dropped, because they may contain anything
        end = token.end
        if token.kind == ERROR or at == doubtful:
            parts.append(MASK)
            break
        is_secret = token.kind in _HIDDEN[hidden] and not (hidden == "passwords" and _is_name(tokens, at))
        is_secret = is_secret or token.kind in (WORD_TOKEN, QUOTED) and _is_misquoted_password(tokens, at)
        parts.append(f"'{MASK}'" if is_secret else text[token.start : token.end])
    return "".join(parts).strip()


def has_doubtful_quote(text: str, flags: int) -> bool:
    """Return whether a quote in the text seems to end a string too early or too late, as in `'O'Hara'`."""
    try:
        return _first_doubtful(tokenize(text[:READ_MAX], flags & ~ANSI_QUOTES), is_cut=False) is not None
    except SqlError, ValueError:
        return True


def _first_doubtful(tokens: list[Token], *, is_cut: bool) -> int | None:
    """Return the place of the first string after which strings and the SQL between them may have changed places."""
    is_unclosed = not is_cut and any(token.kind == ERROR for token in tokens)
    for at, (token, after) in enumerate(pairwise(tokens)):
        if token.kind == STRING and (is_unclosed or token.end == after.start and after.kind not in (OP, VARIABLE, END)):
            return at
    return None


def _is_misquoted_password(tokens: list[Token], at: int) -> bool:
    """Return whether a name stands where IDENTIFIED BY needs a string."""
    return [token.key for token in tokens[max(at - 2, 0) : at]] == ["IDENTIFIED", "BY"] and tokens[at].key != "PASSWORD"


def _is_name(tokens: list[Token], at: int) -> bool:
    """Return whether the token is the name of a user or role."""
    if tokens[at].kind != STRING:
        return False
    after = tokens[at + 1]
    is_before_host = after.kind == VARIABLE or after.kind == OP and after.key == "@"
    return is_before_host or at > 0 and tokens[at - 1].key in _BEFORE_NAMES
